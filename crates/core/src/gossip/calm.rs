//! Detects that nothing happens in a mesh of medium size, so that it can gossip less.
//!
//! Changes of state are pushed at once. So while all is well, digests only carry heartbeats and new
//! latencies.

use crate::context::Context;
use crate::limits::{
    CALM_AFTER, CALM_PARTNERS, CALM_PROBE_RATE_MIN, CALM_PUBLISH_INTERVALS, GOSSIP_PAUSE_MAX,
};
use crate::util::time::Time;

/// When something last happened.
#[derive(Debug)]
pub(crate) struct Calm {
    disturbed_at: Time,
}

impl Calm {
    pub(super) fn new(now: Time) -> Self {
        Self { disturbed_at: now }
    }

    /// Call this when a probe failed, lost a packet or jumped in latency, and when a node or a pair
    /// changed its state.
    pub(crate) fn disturb(&mut self, now: Time) {
        self.disturbed_at = now;
    }

    /// Whether nothing has happened for a while, in a mesh that can do with fewer digests.
    pub(crate) fn holds(&self, cx: &Context) -> bool {
        cx.now.time.since(self.disturbed_at) >= CALM_AFTER && can_spare_digests(cx)
    }
}

fn can_spare_digests(cx: &Context) -> bool {
    let (config, partners) = (&cx.config, cx.members.present());
    CALM_PARTNERS.contains(&partners)
        // With rules, news takes more hops, and few probes may test a node.
        && cx.members.rules().is_empty()
        // A node outside gossip gets each row from its source.
        && cx.members.present_gossipers() == partners
        && partners as f64 >= CALM_PROBE_RATE_MIN * cx.planned_interval().as_secs_f64()
        && config.gossip_interval <= GOSSIP_PAUSE_MAX
        && config.publish_interval >= config.gossip_interval * CALM_PUBLISH_INTERVALS
}
