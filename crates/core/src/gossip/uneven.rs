//! The pace of gossip where the rules spread it unevenly: at crowded nodes and at mute ones.
//!
//! A crowded node gets no pushes, and a limited number of digests from all its callers together. A
//! mute node gets its digests more often than the usual pace would bring them.

use std::time::Duration;

use super::Gossip;
use crate::context::Context;
use crate::limits::{
    ANSWERS_RATE_SHARE, HUB_DIGESTS_PER_SECOND, MUTE_VISIT_INTERVAL, WATCH_INTERVAL,
};

/// A mute node may wait for so many regular visits, because its callers choose it at random.
const VISITS_MISSED: u32 = 4;

impl Gossip {
    /// Sends a digest to one of the crowded partners, if it is the turn of this bot.
    pub(super) fn exchange_with_hub(&mut self, cx: &mut Context) {
        let round = cx.members.shape().hub_round();
        if round.is_zero() || cx.now.time < self.hub_digest_at {
            return;
        }
        let hubs = cx.members.partners(|member| member.is_crowded);
        let Some(hub) = cx.rng.choice(hubs) else { return };
        // Hubs are few, and all others get their news from them.
        let pause = if cx.members.me().is_crowded { cx.config.gossip_interval } else { round };
        self.hub_digest_at = cx.now.time + pause.mul_f64(0.5 + cx.rng.f64());
        self.begin_exchange(hub, cx);
    }

    /// How much longer than without rules this bot may wait for a message from any other one.
    pub(crate) fn pause_between_messages(&self, cx: &Context) -> Duration {
        let members = &cx.members;
        let mut dialled = members.others().map(|(_, of)| of).filter(|of| of.is_dialled);
        if members.rules().is_empty() || dialled.any(|of| of.is_expected() && !of.is_crowded) {
            Duration::ZERO
        } else if members.me().is_mute {
            MUTE_VISIT_INTERVAL.max(members.shape().hub_round()) * VISITS_MISSED
        } else {
            WATCH_INTERVAL
        }
    }

    /// The time in which the hubs can pass the rows of all nodes on to all their spokes, within the
    /// gossip rate. Zero for a hub, and in a mesh without crowded or many mute nodes.
    pub(crate) fn relay_time(&self, cx: &Context) -> Duration {
        let spokes = cx.members.shape().nodes_per_hub();
        if spokes == 0.0 || cx.members.me().is_crowded {
            return Duration::ZERO;
        }
        let bytes = spokes * cx.members.len() as f64 * self.rows.average_len(&cx.members);
        let rate = cx.config.gossip_rate_max as f64 * ANSWERS_RATE_SHARE;
        Duration::from_secs_f64(bytes / rate).max(cx.members.heartbeat_delay())
    }
}

/// The pause between two regular digests. It is shorter than `usual` if this bot must visit many
/// mute nodes.
pub(super) fn digest_pause(usual: Duration, cx: &Context) -> Duration {
    if !dials_mute_nodes(cx) {
        return usual;
    }
    let needed = MUTE_VISIT_INTERVAL.div_f64(cx.members.shape().mute_per_caller());
    usual.min(needed.max(Duration::from_secs_f64(1.0 / HUB_DIGESTS_PER_SECOND)))
}

pub(super) fn dials_mute_nodes(cx: &Context) -> bool {
    cx.members.shape().mute_per_caller() > 0.0
        && cx.members.others().any(|(_, member)| member.is_mute && member.is_partner())
}
