//! Results of probes.

use std::sync::Arc;

use super::Core;
use crate::context::PeerDeadline;
use crate::context::counters::Refusal;
use crate::context::output::{ProbeId, ProbeReport};
use crate::context::probes_in_flight::{ProbeOutcome, Purpose};
use crate::detector::confirm_death;
use crate::measure::schedule::TurnReason;
use crate::message::{Answer, Response};
use crate::pair::Urgency;
use crate::row::cell::Failure;
use crate::row::section::failure_detail::FailureDetail;

impl Core {
    /// Handles a probe that has been unanswered for longer than usual.
    pub(super) fn probe_slow(&mut self, id: ProbeId) {
        let Self { cx, detector, schedule, .. } = self;
        let Some(slot) = cx.probes.get(id).map(|probing| probing.slot) else {
            return;
        };
        // The peer that requested this probe does not wait any longer. A late answer is still
        // evidence for this bot.
        if let Some(request) = cx.probes.stop_waiting(id) {
            let answer = Answer::Failed(Failure::Timeout);
            return cx.reply(request, Response::IndirectProbe(answer));
        }
        if !cx.local_health.is_starved(cx.now.time) {
            cx.probes.set_overdue(id);
            schedule.fire_ready(cx);
        }
        detector.attempt_overdue(slot, id.0, cx);
    }

    /// Handles the end of a probe. Each step below informs one machine.
    pub(super) fn probe_ended(&mut self, id: ProbeId, report: ProbeReport) {
        let cx = &mut self.cx;
        let now = cx.now;
        cx.deadlines.peers.cancel(PeerDeadline::SlowProbe(id));
        let Some(probing) = cx.probes.remove(id) else {
            return;
        };
        let slot = probing.slot;
        let (report, detail) = report.apart();
        if probing.purpose == Purpose::Largest {
            if self.schedule.largest_found(slot, detail, cx) {
                self.publisher.pair_changed(slot, Urgency::Detail, cx);
            }
            return;
        }
        let timeout = cx.config.probe_timeout;
        let member = cx.members.get(slot);
        let Some(outcome) = member.map(|member| probing.evaluate(&report, member, timeout)) else {
            // The node is no longer a member. This is no evidence about this host.
            if let Purpose::IndirectProbe(request) = probing.purpose {
                cx.reply(request, Response::IndirectProbe(Answer::Unknown));
            }
            return self.schedule.fire_ready(cx);
        };
        let under_way = cx.probes.under_way() + 1;
        if let ProbeOutcome::Reached(timing) | ProbeOutcome::OtherIncarnation(timing) = &outcome {
            // Use the time of the answer. The report may have waited for a second request that was
            // never answered.
            let answered_at = probing.begun(now) + timing.resolve + timing.total();
            cx.local_health.handle_contact(answered_at.min(now.time));
            if let Some(member) = cx.members.get_mut(slot) {
                Arc::make_mut(&mut member.pair).answered(probing.sent_at(timing));
            }
        }
        match &outcome {
            ProbeOutcome::Reached(timing) => {
                self.membership.prove(slot, cx);
                cx.reached_since(slot, probing.sent_at(timing));
                self.follow();
                self.gossip.tell_removed(slot, &mut self.cx);
                self.detector.overdue_answered(slot, id.0, &mut self.cx);
            }
            ProbeOutcome::OtherIncarnation(_) => self.membership.identify(slot, cx),
            ProbeOutcome::Failed(kind) if kind.is_answer() => {
                cx.local_health.handle_contact(now.time);
            }
            ProbeOutcome::Discarded => {
                cx.refuse(Refusal::ProbeDiscarded);
                cx.local_health.handle_discarded(now.time);
                self.schedule.give_turn(slot, TurnReason::Discarded, cx);
            }
            ProbeOutcome::Failed(_) => {}
        }
        let Self { cx, detector, schedule, publisher, gossip, tracer, ecmp, .. } = self;
        let lost = matches!(outcome, ProbeOutcome::Reached(timing) if timing.has_retransmissions());
        if lost || outcome.failure().is_some() {
            gossip.calm.disturb(now.time);
        }
        let is_discarded = matches!(outcome, ProbeOutcome::Discarded);
        cx.load.ended(id, is_discarded, under_way, cx.outbox.latest());
        match probing.purpose {
            // The outage of a dead node goes on, so its failures are recorded as well.
            Purpose::Schedule | Purpose::Dial => {
                let others_work = ecmp.was_answered_after(slot, probing.ordered_at)
                    || cx
                        .members
                        .get(slot)
                        .is_some_and(|member| member.pair.was_answered_after(probing.ordered_at));
                let is_intermittent = others_work && outcome.failure() == Some(Failure::Timeout);
                let detail = detail.or(is_intermittent.then_some(FailureDetail::Intermittent));
                if let Some(recorded) = schedule.record(&probing, &outcome, detail, cx) {
                    if recorded.urgency != Urgency::None {
                        gossip.calm.disturb(now.time);
                    }
                    publisher.pair_changed(slot, recorded.urgency, cx);
                    if probing.purpose == Purpose::Schedule {
                        publisher.attempted(slot, recorded.flaw, recorded.is_long, now.time);
                    }
                    tracer.recorded(slot, recorded.failure, cx);
                    ecmp.recorded(&probing, recorded.failure, cx);
                    if let Some(failure) = recorded.failure {
                        detector.attempt_failed(slot, failure, cx);
                        confirm_death(slot, probing.ordered_at, cx);
                    }
                    if probing.purpose == Purpose::Schedule {
                        self.watch_for_trouble(slot, recorded.flaw, recorded.urgency);
                    }
                }
            }
            Purpose::Evidence | Purpose::Largest => {}
            Purpose::Verification(number) => detector.probed(slot, number, outcome.failure(), cx),
            Purpose::IndirectProbe(request) => {
                let answer = match outcome {
                    ProbeOutcome::Reached(_) => Answer::Reached,
                    ProbeOutcome::Failed(kind) => Answer::Failed(kind),
                    ProbeOutcome::OtherIncarnation(_) => Answer::Failed(Failure::Identity),
                    ProbeOutcome::Discarded => Answer::Unknown,
                };
                cx.reply(request, Response::IndirectProbe(answer));
            }
        }
        self.follow();
        self.schedule.fire_ready(&mut self.cx);
        let is_regular =
            probing.purpose == Purpose::Schedule && matches!(outcome, ProbeOutcome::Reached(_));
        if is_regular && !self.leaving {
            self.schedule.probe_next_early(&mut self.cx);
        }
    }
}
