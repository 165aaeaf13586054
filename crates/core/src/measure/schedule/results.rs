//! Records the results of probes, and schedules the further probes that a result calls for.

use std::sync::Arc;

use super::{DISCARDED_IN_A_ROW_MAX, PairTurns, Schedule, TurnReason};
use crate::context::Context;
use crate::context::counters::EventKind;
use crate::context::liveness::Status;
use crate::context::members::Slot;
use crate::context::probes_in_flight::{Lane, ProbeOutcome, Probing, Purpose};
use crate::identity::NodeName;
use crate::limits::LONG_ATTEMPT;
use crate::pair::packets::Packets;
use crate::pair::series::{Attempt, Outcome};
use crate::pair::{PairSummary, ProbeResult, Urgency};
use crate::row::cell::Failure;
use crate::row::section::attempts::Flaw;
use crate::row::section::failure_detail::FailureDetail;

/// A recorded result, as it concerns other parts of the core.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RecordedAttempt {
    /// How urgently peers need to learn it.
    pub(crate) urgency: Urgency,
    /// How the attempt to reach the node failed. `None` if it was answered, or failed because of
    /// this host.
    pub(crate) failure: Option<Failure>,
    /// Its flaw, if it has one.
    pub(crate) flaw: Option<Flaw>,
    /// Whether it was answered, but only after [`LONG_ATTEMPT`].
    pub(crate) is_long: bool,
}

impl Schedule {
    /// Records the result of a scheduled probe, or of a dial of a dead node. Returns `None` if
    /// there is nothing to record.
    pub(crate) fn record(
        &mut self,
        probing: &Probing,
        outcome: &ProbeOutcome,
        detail: Option<FailureDetail>,
        cx: &mut Context,
    ) -> Option<RecordedAttempt> {
        let now = cx.now;
        let slot = probing.slot;
        let member = cx.members.get_mut(slot)?;
        // A bot that stops ends the probes that are under way.
        if outcome.failure().is_some() && member.liveness.status() == Status::Left {
            return None;
        }
        let turns = self.turns.get_mut(slot);
        let attempt = turns.attempt_to_record(outcome, probing.purpose)?;

        let before = member.pair.summary();
        let flaw = member.pair.flaw(attempt, probing.packets);
        let result = ProbeResult { attempt, detail, packets: probing.packets };
        let pair = Arc::make_mut(&mut member.pair);
        let urgency = pair.record(result, probing.ordered_at, probing.begun(now), now);
        let after = pair.summary();
        let name = member.record.name.clone();

        let is_answered = matches!(attempt, Attempt::Ok(_));
        if is_answered && turns.in_step && probing.purpose == Purpose::Schedule {
            self.give_turn(slot, TurnReason::AnsweredInStep, cx);
        }
        record_path_change(name, before.outcome, after.outcome, cx);
        cx.report_path(slot);
        self.follow_large_packets(probing, before, after, cx);
        // A failure of this host is no evidence about the node.
        let failure = match attempt {
            Attempt::Failed(kind) if kind != Failure::Local => Some(kind),
            _ => None,
        };
        if failure.is_some() {
            self.follow_failure(probing, cx);
        }
        let is_long = matches!(attempt, Attempt::Ok(timing) if timing.total() >= LONG_ATTEMPT);
        Some(RecordedAttempt { urgency, failure, flaw, is_long })
    }

    /// Acts on what a recorded probe shows about large packets.
    fn follow_large_packets(
        &mut self,
        probing: &Probing,
        before: PairSummary,
        after: PairSummary,
        cx: &mut Context,
    ) {
        if before.loses_large != after.loses_large {
            cx.report_large(probing.slot, after.loses_large);
            self.try_large_everywhere(cx.now.time);
        }
        let Some(detail) = after.detail else { return };
        if detail.is_large_lost() && detail.packet_bytes_max().is_none() {
            self.seek_largest(probing.slot, cx);
        }
        // The connection was accepted, but no answer came. The timeout is published now. Another
        // probe finds out whether large packets are lost, before an incident names the cause.
        if detail == FailureDetail::Accepted
            && probing.packets == Packets::Normal
            && cx.load.keeps_up()
        {
            self.give_turn(probing.slot, TurnReason::AtOnce, cx);
        }
    }

    /// Acts on a probe that failed to reach its node.
    fn follow_failure(&mut self, probing: &Probing, cx: &mut Context) {
        let now = cx.now;
        let Some(member) = cx.members.get(probing.slot) else { return };
        if !member.proven {
            cx.dial_limiter.failed(&member.record.target, None, now.time);
        }
        if !member.is_present() {
            return;
        }
        // If the node came back while this attempt was under way, the failure belongs to the time
        // before that, and does not show a broken path.
        if member.liveness.since() > probing.begun(now) {
            self.give_turn(probing.slot, TurnReason::AtOnce, cx);
        } else if member.can_gossip && member.flaps(now.time) {
            self.give_turn(probing.slot, TurnReason::FailedWhileBack, cx);
        }
    }

    /// Starts a search for the largest packet that reaches a node, if the limits allow it.
    fn seek_largest(&mut self, slot: Slot, cx: &mut Context) {
        if self.seeks_largest || cx.probes.admit(Lane::Largest, cx.now.time).is_err() {
            return;
        }
        let probe = cx.order_probe_with(slot, Purpose::Largest, Packets::Largest);
        self.seeks_largest = probe.is_some();
    }

    /// Handles the end of the search for the largest packet that reaches a node. Returns whether
    /// the known size changed.
    pub(crate) fn largest_found(
        &mut self,
        slot: Slot,
        detail: Option<FailureDetail>,
        cx: &mut Context,
    ) -> bool {
        self.seeks_largest = false;
        let Some(member) = cx.members.get_mut(slot) else { return false };
        let Some(bytes_max) = detail.and_then(FailureDetail::packet_bytes_max) else {
            return false;
        };
        Arc::make_mut(&mut member.pair).found_largest(bytes_max)
    }
}

impl PairTurns {
    /// Counts discarded probes, and returns the attempt to record. `None` if there is none.
    fn attempt_to_record(&mut self, outcome: &ProbeOutcome, purpose: Purpose) -> Option<Attempt> {
        let attempt = match outcome {
            ProbeOutcome::Reached(timing) | ProbeOutcome::OtherIncarnation(timing) => {
                Attempt::Ok(*timing)
            }
            ProbeOutcome::Failed(kind) => Attempt::Failed(*kind),
            ProbeOutcome::Discarded if purpose == Purpose::Schedule => {
                self.discarded += 1;
                if self.discarded < DISCARDED_IN_A_ROW_MAX {
                    return None;
                }
                Attempt::Failed(Failure::Local)
            }
            ProbeOutcome::Discarded => return None,
        };
        if attempt != Attempt::Failed(Failure::Local) {
            self.discarded = 0;
        }
        Some(attempt)
    }
}

/// Records the event if a path fails or recovers.
fn record_path_change(name: NodeName, before: Outcome, after: Outcome, cx: &mut Context) {
    match (before, after) {
        (Outcome::Unknown | Outcome::Ok, Outcome::Failed(kind)) => {
            cx.record_event(EventKind::PathFailed(name, kind));
        }
        (Outcome::Failed(_), Outcome::Ok) => {
            cx.record_event(EventKind::PathRecovered(name));
        }
        _ => {}
    }
}
