//! The pace of gossip where the rules spread it unevenly: at crowded nodes, at mute ones, and at the
//! few nodes that connect large groups.
//!
//! A crowded node gets no pushes, and a limited number of digests from all its callers together. A
//! mute node gets its digests more often than the usual pace would bring them.

use std::collections::BTreeMap;
use std::time::Duration;

use super::Gossip;
use super::replication::NEWS_RESERVE;
use crate::context::Context;
use crate::context::members::Slot;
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

    /// Sends a digest to a partner of another role, so often that all bots of this role together
    /// send one to each role at every other tick. A gateway has few partners outside its zone, and
    /// would rarely choose them among the many inside.
    pub(super) fn exchange_with_other_role(&mut self, cx: &mut Context) {
        if cx.members.rules().is_empty() {
            return;
        }
        let mine = &cx.members.me().role;
        let alike = cx.members.all().filter(|(_, of)| of.is_present() && of.role == *mine).count();
        let mut by_role: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for slot in cx.members.partners(|member| member.can_gossip && !member.is_crowded) {
            if let Some(member) = cx.members.get(slot).filter(|member| member.role != *mine) {
                by_role.entry(&member.role).or_default().push(slot);
            }
        }
        let turn = cx.rng.usize(..by_role.len().max(2 * alike));
        let Some(partners) = by_role.into_values().nth(turn) else { return };
        if let Some(partner) = cx.rng.choice(partners) {
            std::mem::swap(&mut self.cursor, &mut self.other_role_cursor);
            self.begin_exchange(partner, cx);
            std::mem::swap(&mut self.cursor, &mut self.other_role_cursor);
        }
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

/// How much of its `credit` this bot spends on rows for a peer that it has called. A hub brings a
/// spoke only news. The other rows go with its answers, of which all spokes get the same number.
pub(crate) fn rows_for(peer: Slot, credit: f64, cx: &Context) -> f64 {
    let is_spoke = cx.members.get(peer).is_some_and(|peer| peer.is_caller && !peer.is_crowded);
    if is_spoke && cx.members.me().is_crowded { credit.min(NEWS_RESERVE as f64) } else { credit }
}

/// The pause between two regular digests. It is shorter than `normal` if this bot must visit many
/// mute nodes.
pub(super) fn digest_pause(normal: Duration, cx: &Context) -> Duration {
    if !dials_mute_nodes(cx) {
        return normal;
    }
    let needed = MUTE_VISIT_INTERVAL.div_f64(cx.members.shape().mute_per_caller());
    normal.min(needed.max(Duration::from_secs_f64(1.0 / HUB_DIGESTS_PER_SECOND)))
}

pub(super) fn dials_mute_nodes(cx: &Context) -> bool {
    cx.members.shape().mute_per_caller() > 0.0
        && cx.members.others().any(|(_, member)| member.is_mute && member.is_partner())
}
