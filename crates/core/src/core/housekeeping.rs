//! Regular maintenance, about once a second.

use tracing::{info, warn};

use super::Core;
use crate::context::counters::EventKind;
use crate::context::liveness::Status;
use crate::context::members::Slot;
use crate::context::{Context, Timer};
use crate::limits::{
    HOUSEKEEPING_INTERVAL, HOUSEKEEPING_SLACK, LEFT_MAX, LEFT_RETAINED, UNPROVEN_FORGET_AFTER,
};
use crate::membership::Membership;

impl Core {
    pub(super) fn housekeeping(&mut self) {
        let Self { cx, membership, schedule, publisher, gossip, tracer, ecmp, .. } = self;
        let latest = cx.now.time + HOUSEKEEPING_INTERVAL + HOUSEKEEPING_SLACK;
        cx.deadlines.timers.set(Timer::Housekeeping, latest);
        cx.members.update_shape();
        let pause = gossip.pause_between_messages(cx);
        cx.local_health.expect_pause(pause);
        notice_isolation(membership, cx);
        if cx.load.look() {
            publisher.publish_sooner(cx);
            schedule.reschedule(cx);
        }
        gossip.rows.collect_garbage(&cx.members, publisher.roster(), cx.now.time);
        let rows = gossip.partner_rows(cx);
        membership.find_vouchers(&rows, cx);
        if cx.members.unproven() > 0 && !membership.yields() && gossip.may_begin(cx) {
            for slot in membership.slow_nodes_to_call(|slot| gossip.is_exchanging(slot), cx) {
                gossip.begin_exchange(slot, cx);
            }
        }
        cx.dial_limiter.expire(cx.now.time);
        membership.expect_stored(cx);
        membership.resume_baseline(cx);
        membership.end_replaced(cx);
        membership.end_unlisted(&rows, cx);
        membership.explain_ends(&rows, cx);
        membership.expire_ends(cx);
        membership.report_targets(cx);
        cx.report(&rows);
        tracer.compare(cx);
        ecmp.send(cx);
        self.queue_flow_trace();
        self.update_calm(&rows);
        self.poll_service_checks(&rows);
        self.poll_never_tests();
        self.follow();
        for slot in self.cx.members.other_slots() {
            self.maintain_member(slot);
            self.follow();
        }
        self.limit_left();
    }

    /// Forgets the nodes that left first, if there are too many. Those that failed before they left
    /// go last, because an incident may be open about them.
    fn limit_left(&mut self) {
        let members = &self.cx.members;
        let left = members.others().filter(|(_, member)| member.left_long_ago(self.cx.now.time));
        let mut left: Vec<_> = left.collect();
        if left.len() <= LEFT_MAX {
            return;
        }
        let present = members.others().filter(|(_, member)| member.is_present()).count();
        left.sort_by_key(|(_, of)| (of.pair.failing_since().is_some(), of.liveness.since()));
        left.truncate(left.len().saturating_sub(LEFT_MAX.max(present)));
        let surplus: Vec<_> = left.into_iter().map(|(slot, _)| slot).collect();
        for slot in surplus {
            self.cx.forget(slot);
            self.follow();
        }
    }

    fn maintain_member(&mut self, slot: Slot) {
        let Self { cx, membership, publisher, gossip, .. } = self;
        let now = cx.now;
        gossip.rows.expire(slot, now.time);
        let Some(member) = cx.members.get(slot) else {
            return;
        };
        if member.left_long_ago(now.time) && publisher.index_of(slot).is_some() {
            publisher.roster_shrank();
        }
        let silence = member.liveness.silence(now);
        // After a long suspend of this host, many nodes seem to have been silent for just as long.
        // Some of them can be reached again soon, so they are not forgotten at once.
        let grace = UNPROVEN_FORGET_AFTER.min(cx.config.retain_nodes);
        // The end of a node that died long ago counts from its last heartbeat. The reason for the
        // end may arrive later.
        let lost_at = member.lost_at.unwrap_or_default();
        let changed_at = member.liveness.since().max(member.learned_at).max(lost_at);
        let changed_just_now = now.time.since(changed_at) <= grace;
        let is_missed = membership.is_missed(slot, now.time);
        let is_only_a_name =
            !member.known && !is_missed && silence > UNPROVEN_FORGET_AFTER && !changed_just_now;
        let longest = match member.liveness.status() {
            Status::Left => cx.config.retain_nodes.min(LEFT_RETAINED),
            _ => cx.config.retain_nodes,
        };
        let is_retained = member.is_present() || silence <= longest || changed_just_now;
        if is_only_a_name || !is_retained {
            return cx.forget(slot);
        }
        membership.confirm_missing(slot, cx);
        self.detector.check_silence(slot, cx);
    }
}

/// Detects that this bot receives nothing from others, and that it does again.
fn notice_isolation(membership: &Membership, cx: &mut Context) {
    // After a long cut, this bot considers all others dead. That does not end the isolation.
    let goes_on = cx.local_health.is_isolated() && cx.local_health.receives_nothing();
    let isolated = (cx.receives_nothing() || goes_on) && !membership.yields();
    if !cx.local_health.set_isolated(isolated) {
        return;
    }
    if isolated {
        warn!("this bot isn't receiving anything from other nodes; its own network may be down");
    } else {
        info!("this bot is receiving messages from other nodes again");
    }
    cx.record_event(if isolated { EventKind::Isolated } else { EventKind::Heard });
}
