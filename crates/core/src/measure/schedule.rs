//! Schedules the probes and records their results. Every pair is measured, spread over time and
//! within a budget, without a coordinator.

use std::sync::Arc;
use std::time::Duration;

use crate::context::counters::{EventKind, Histogram, Refusal};
use crate::context::member::Member;
use crate::context::members::Slot;
use crate::context::output::Packets;
use crate::context::per_member::PerMember;
use crate::context::probes_in_flight::{Full, Lane, ProbeOutcome, Probing, Purpose};
use crate::context::{Context, SHORTEST_TURN, Timer};
use crate::detector::liveness::Status;
use crate::limits::{ARRIVAL_SPREAD_PER_NODE, DEAD_DIAL_INTERVAL_OTHERS, LARGE_ROUND_PAUSE};
use crate::measure::mtu::MtuDiscovery;
use crate::measure::pair::{PairSummary, ProbeResult, Urgency};
use crate::measure::series::{Attempt, Outcome};
use crate::membership::identity::NodeName;
use crate::row::cell::Failure;
use crate::row::section::attempts::Flaw;
use crate::row::section::failure_detail::FailureDetail;
use crate::util::priority_queue::Queue;
use crate::util::time::Time;

/// Longest random delay of the first probe of a new pair. Without it, bots that start together
/// would dial each other at the same instant.
const FIRST_PROBE_SPREAD: Duration = Duration::from_millis(100);
/// If this host could not carry out the first probe of a pair in time, it tries again after about
/// this share of the configured interval.
const DISCARDED_RETRY: f64 = 1.0 / 3.0;

/// After this many probes of a pair in a row that this host could not carry out in time, a failure
/// is recorded. A problem that lasts this long must be visible.
const DISCARDED_IN_A_ROW_MAX: u32 = 5;

/// How long before its turn a pair may be measured, right after another pair. A tenth of the
/// interval is the limit if that is shorter.
const EARLY_MAX: Duration = Duration::from_millis(300);
/// How many pairs in a row may be measured early. A host that measures hundreds of pairs per second
/// has to answer other bots in between.
const EARLY_IN_A_ROW_MAX: u32 = 8;

/// The most pairs in one batch. The default budget allows this many probes at once.
const BATCH_MAX: u32 = 12;

/// Why a pair gets its next turn. A turn is the time of a scheduled probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TurnReason {
    /// The node is new, or was restarted.
    New,
    /// The node came back while an attempt was failing, or a verification of it had no result. Or a
    /// connection was accepted without an answer, and a probe with large packets follows.
    AtOnce,
    /// The node was suspected or dead, and is alive again.
    Back,
    /// This host could not carry out a probe of the pair in time.
    Discarded,
    /// A probe failed although the node is just back, so one of the two hosts may have been busy.
    FailedWhileBack,
    /// The current turn has come, and the next regular one follows.
    Regular,
    /// The node answered a probe that many bots sent at the same time.
    AnsweredInStep,
    /// The address of the node must not be dialled before this time.
    NotBefore(Time),
    /// The pair interval became shorter.
    Shorter,
}

/// A pair that gets its next turn.
#[derive(Clone, Copy, Debug)]
struct ScheduledPair {
    slot: Slot,
    /// The interval at which this bot measures it.
    interval: Duration,
    /// Whether its node takes part in gossip.
    can_gossip: bool,
}

/// The position of a pair in the queue. The lowest rank goes first: pairs that were never measured,
/// then those that have waited longest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct QueueRank {
    was_measured: bool,
    due: Time,
}

/// Pairs that are measured right after each other.
#[derive(Clone, Copy, Debug, Default)]
struct ProbeBatch {
    /// When the latest of them was due.
    latest_due: Time,
    /// When all of them are due next.
    next_due: Time,
    pairs: u32,
}

impl ProbeBatch {
    /// Whether a pair may join that was `due`, and would otherwise be measured next at `own_turn`.
    fn accepts(&self, due: Time, own_turn: Time, cx: &Context) -> bool {
        let interval = cx.pair_interval();
        let follows = due > cx.now.time || due == self.latest_due;
        // The pair must not be measured much earlier or later than planned.
        let shift = own_turn.since(self.next_due).max(self.next_due.since(own_turn));
        let is_near = shift <= interval / 5;
        // If the budget is nearly used up, batches would wait for each other.
        let probes_per_interval = (cx.config.probe_rate_max * interval.as_secs_f64()) as usize;
        let has_budget = 2 * cx.members.present_known() <= probes_per_interval;
        follows && is_near && has_budget && cx.load.keeps_up() && self.pairs < BATCH_MAX
    }
}

/// The turns of one pair.
#[derive(Debug, Default)]
struct PairTurns {
    /// When large packets are tried.
    mtu: MtuDiscovery,
    /// How many scheduled probes in a row were discarded because this host was late.
    discarded: u32,
    /// Whether the last turn came early, because of an event that many bots saw at the same time.
    /// Once the node answers, the next turn is random. Otherwise these bots would probe it in step.
    in_step: bool,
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

/// When each pair is measured.
#[derive(Debug, Default)]
pub(crate) struct Schedule {
    /// Pairs that are due and wait for capacity or for the budget.
    ready: Queue<Slot, QueueRank>,
    turns: PerMember<PairTurns>,
    /// How late this bot noticed its turns.
    delay: Histogram,
    /// When the latest probe was ordered.
    fired_at: Time,
    /// How many turns in a row were taken early.
    early_turns: u32,
    batch: ProbeBatch,
    /// A search for the largest packet that reaches a node is running. There is one at a time.
    seeks_largest: bool,
    /// After this time, every pair tries large packets once.
    large_round_at: Time,
}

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
}

impl Schedule {
    /// How late this bot noticed its turns.
    pub(crate) fn delay(&self) -> Histogram {
        self.delay
    }

    /// Sets the next turn of a pair.
    pub(crate) fn give_turn(&mut self, slot: Slot, reason: TurnReason, cx: &mut Context) {
        let Some(member) = cx.members.get(slot) else { return };
        let pair = ScheduledPair {
            slot,
            interval: cx.probe_interval(member),
            can_gossip: member.can_gossip,
        };
        let now = cx.now.time;
        match reason {
            // All bots learn of a new node at the same time, and all of them probe it.
            TurnReason::New => {
                let spread_of_all = ARRIVAL_SPREAD_PER_NODE * cx.members.present_known() as u32;
                let spread = cx.load.stretched(FIRST_PROBE_SPREAD).max(spread_of_all);
                self.turn_within(pair, spread, cx);
            }
            TurnReason::AtOnce => self.turn_within(pair, cx.load.stretched(FIRST_PROBE_SPREAD), cx),
            TurnReason::Back => self.turn_after_return(pair, cx),
            TurnReason::Discarded => self.turn_after_discarded(slot, cx),
            TurnReason::FailedWhileBack => {
                let turn = now + cx.shortest_round().mul_f64(1.0 + cx.rng.f64());
                cx.deadlines.turns.set_earlier(slot, turn);
            }
            TurnReason::Regular => {
                let share = SHORTEST_TURN + 2.0 * (1.0 - SHORTEST_TURN) * cx.rng.f64();
                cx.deadlines.turns.set(slot, now + pair.interval.mul_f64(share));
            }
            TurnReason::AnsweredInStep => self.turn_out_of_step(pair, cx),
            // Add a random delay. A host that gets its CPU time in slices could otherwise be late
            // every time.
            TurnReason::NotBefore(time) => {
                cx.deadlines.turns.set(slot, time + FIRST_PROBE_SPREAD.mul_f64(cx.rng.f64()));
            }
            TurnReason::Shorter => turn_within_interval(pair, cx),
        }
    }

    /// Gives a pair a turn at a random time within `spread`. A node outside gossip has a limit of
    /// probes per second, so its probes are spread over a whole interval.
    fn turn_within(&mut self, pair: ScheduledPair, spread: Duration, cx: &mut Context) {
        self.turns.get_mut(pair.slot).in_step = pair.can_gossip;
        let spread = if pair.can_gossip { spread } else { pair.interval };
        let turn = cx.now.time + spread.mul_f64(cx.rng.f64());
        cx.deadlines.turns.set_earlier(pair.slot, turn);
    }

    /// Measures a node soon that is alive again. If the path from this bot is broken, it must know
    /// that, or it suspects a node that others can reach.
    ///
    /// A host that does not keep up waits for the usual turn if the latest probe was answered
    /// recently. If the node flaps, the host picks a random time within one interval. Without this,
    /// all bots would probe an overloaded node at once, and all probes would time out. All bots
    /// would lose the node, and probe it at once again after its next heartbeat.
    fn turn_after_return(&mut self, pair: ScheduledPair, cx: &mut Context) {
        let now = cx.now.time;
        let Some(member) = cx.members.get_mut(pair.slot) else { return };
        let flaps = member.flaps(now);
        member.revived_at = Some(now);
        let usual_turn = member.pair.main().answered_latest().map(|begun| begun + pair.interval);
        let later_turn = match usual_turn {
            Some(turn) if turn > now => Some(turn),
            _ if flaps => Some(now + pair.interval.mul_f64(cx.rng.f64())),
            _ => None,
        };
        match later_turn {
            Some(turn) if !cx.load.keeps_up() => cx.deadlines.turns.set_earlier(pair.slot, turn),
            _ => self.give_turn(pair.slot, TurnReason::New, cx),
        }
    }

    /// Repeats a discarded probe early if the state of the pair is unknown: it was never measured,
    /// or its failure is from before its node came back.
    ///
    /// This is safe on a host that does not keep up, too. After a few such probes a failure is
    /// recorded, and the window limits how many probes are in flight.
    fn turn_after_discarded(&mut self, slot: Slot, cx: &mut Context) {
        let now = cx.now.time;
        let Some(member) = cx.members.get(slot) else { return };
        let is_outdated = member.flaps(now)
            && member.pair.has_failed()
            && self.turns.get_mut(slot).discarded < DISCARDED_IN_A_ROW_MAX;
        let is_unknown = member.pair.main().latest().is_none() || is_outdated;
        if !is_unknown || cx.deadlines.turns.at(slot).is_none() {
            return;
        }
        let share = DISCARDED_RETRY * (0.5 + cx.rng.f64());
        let turn = now + cx.config.probe_interval.mul_f64(share);
        cx.deadlines.turns.set_earlier(slot, turn);
        if !member.proven {
            cx.dial_limiter.probe_discarded(&member.record.target, turn);
        }
    }

    /// Gives a pair a turn at a random time of its interval. Otherwise the burst of probes after a
    /// start or an outage would return one interval later, and all bots would miss a fault that
    /// begins in between.
    fn turn_out_of_step(&mut self, pair: ScheduledPair, cx: &mut Context) {
        let turn = cx.now.time + pair.interval.mul_f64(1.0 - SHORTEST_TURN + cx.rng.f64());
        // If an earlier turn remains, the pair is still in step.
        let has_earlier_turn = cx.deadlines.turns.at(pair.slot).is_some_and(|at| at < turn);
        self.turns.get_mut(pair.slot).in_step = has_earlier_turn;
        cx.deadlines.turns.set_earlier(pair.slot, turn);
    }

    /// Applies a shorter pair interval. Pairs that would wait longer get a turn within the new
    /// interval.
    pub(crate) fn reschedule(&mut self, cx: &mut Context) {
        for slot in cx.members.other_slots() {
            self.give_turn(slot, TurnReason::Shorter, cx);
        }
    }

    pub(crate) fn unschedule(&mut self, slot: Slot, cx: &mut Context) {
        cx.deadlines.turns.cancel(slot);
        self.ready.cancel(slot);
    }

    /// Handles the turn of a pair.
    pub(crate) fn turn_due(&mut self, slot: Slot, due: Time, cx: &mut Context) {
        self.early_turns = 0;
        if cx.members.get(slot).is_some_and(Member::is_present) {
            let delay = cx.now.time.since(due);
            self.delay.observe(delay);
            cx.load.began_late(delay);
        }
        self.take_turn(slot, due, cx);
    }

    /// Queues a pair. It is measured as soon as the limits allow.
    fn take_turn(&mut self, slot: Slot, due: Time, cx: &mut Context) {
        let Some(member) = cx.members.get(slot).filter(|member| member.is_present()) else {
            return;
        };
        if self.ready.at(slot).is_none() {
            let was_measured = member.pair.main().latest().is_some();
            self.ready.set(slot, QueueRank { was_measured, due });
        }
        self.fire_ready(cx);
    }

    /// Orders the probes that are due, as far as the budget allows. Pairs that were never measured
    /// go first.
    pub(crate) fn fire_ready(&mut self, cx: &mut Context) {
        while let Some((rank, slot)) = self.ready.first() {
            if cx.probes.under_way() >= cx.load.window() {
                return;
            }
            let allowed_at = self.next_probe_at(cx);
            if allowed_at > cx.now.time {
                return cx.deadlines.timers.set(Timer::Budget, allowed_at);
            }
            if cx.probes.free(Lane::Schedule) == 0 {
                return;
            }
            self.ready.cancel(slot);
            self.fire(slot, rank.due, cx);
        }
        cx.deadlines.timers.cancel(Timer::Budget);
    }

    /// When the next probe may begin.
    ///
    /// Waking up for a probe costs as much as the probe itself. So if the budget is used up, the
    /// schedule pauses until the budget allows several probes. These must not disturb each other.
    /// Each waits for the end of the one before, but at most for half of the average time between
    /// two probes.
    fn next_probe_at(&self, cx: &mut Context) -> Time {
        let now = cx.now.time;
        let is_paused = cx.deadlines.turns_paused_until > now;
        if !is_paused && matches!(cx.probes.room(Lane::Schedule, now), Err(Full::Budget(_))) {
            cx.deadlines.turns_paused_until = now + cx.probes.refill_time(now);
        }
        let paused_until = cx.deadlines.turns_paused_until;
        if cx.probes.under_way() == 0 || !cx.load.keeps_up() {
            return paused_until;
        }
        let wait_max = Duration::from_secs_f64(0.5 / cx.config.probe_rate_max);
        paused_until.max(self.fired_at + wait_max)
    }

    /// Measures the next pair now if its turn is near, because waking up for it later costs as much
    /// as the measurement. Only one pair is measured at a time, so that the probes do not disturb
    /// each other.
    pub(crate) fn probe_next_early(&mut self, cx: &mut Context) {
        if self.early_turns >= EARLY_IN_A_ROW_MAX
            || !cx.load.keeps_up()
            || cx.probes.under_way() > 0
        {
            return;
        }
        let Some((due, slot)) = cx.deadlines.turns.first() else { return };
        let early_by = due.since(cx.now.time);
        // Nodes outside gossip have a limit on how often they are measured.
        let can_gossip = cx.members.get(slot).is_some_and(|member| member.can_gossip);
        if !can_gossip || early_by > EARLY_MAX.min(cx.pair_interval() / 10) {
            return;
        }
        self.early_turns += 1;
        cx.deadlines.turns.cancel(slot);
        self.take_turn(slot, due, cx);
    }

    /// Moves the next turn of a pair that is measured now. If it follows other pairs, it gets their
    /// next turn, so that a few wake-ups serve all pairs. Otherwise the turn counts from when this
    /// one was `due`, so that an early pair is not measured too often.
    fn join_batch(&mut self, slot: Slot, due: Time, cx: &mut Context) {
        let Some(own_turn) = cx.deadlines.turns.at(slot) else { return };
        let can_gossip = cx.members.get(slot).is_some_and(|member| member.can_gossip);
        if can_gossip && self.batch.accepts(due, own_turn, cx) {
            self.batch.latest_due = due;
            self.batch.pairs += 1;
        } else {
            let next_due = own_turn + due.since(cx.now.time);
            self.batch = ProbeBatch { latest_due: due, next_due, pairs: 1 };
        }
        cx.deadlines.turns.set(slot, self.batch.next_due);
    }

    /// Orders the probe of a pair, if its address may be dialled.
    fn fire(&mut self, slot: Slot, due: Time, cx: &mut Context) {
        let Some(member) = cx.members.get(slot).filter(|member| member.is_present()) else {
            return;
        };
        if member.is_spared(cx.now.time) {
            return self.give_turn(slot, TurnReason::NotBefore(member.spared_until), cx);
        }
        let proven = member.proven;
        let target = member.record.target.clone();
        self.give_turn(slot, TurnReason::Regular, cx);
        self.join_batch(slot, due, cx);
        if cx.probes.is_scheduled(slot) {
            return;
        }
        if !proven && let Err(not_before) = cx.dial_limiter.admit(&target, cx.now.time) {
            cx.refuse(Refusal::UnprovenDial);
            return self.give_turn(slot, TurnReason::NotBefore(not_before), cx);
        }
        cx.probes.spend(Lane::Schedule, cx.now.time);
        self.fired_at = cx.now.time;
        let Some(member) = cx.members.get(slot) else { return };
        // Instances are random, so pairs do not try large packets in step.
        let spread = cx.record().instance.0 ^ member.record.instance.0;
        let mtu = &mut self.turns.get_mut(slot).mtu;
        let packets = mtu.next(&member.pair, spread, self.large_round_at, cx.now.time);
        cx.order_probe_with(slot, Purpose::Schedule, packets);
    }

    /// Makes a pair try large packets at its next turn, because a message to the node hung.
    pub(crate) fn try_large(&mut self, slot: Slot) {
        self.turns.get_mut(slot).mtu.hint();
    }

    /// Makes every pair try large packets at its next turn, because they are lost somewhere.
    pub(crate) fn try_large_everywhere(&mut self, now: Time) {
        let is_first = self.large_round_at == Time::ZERO;
        if is_first || now.since(self.large_round_at) >= LARGE_ROUND_PAUSE {
            self.large_round_at = now;
        }
    }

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
        Some(RecordedAttempt { urgency, failure, flaw })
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
            && probing.packets == Packets::Usual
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

/// Brings the turn of a pair forward if it is more than an interval away.
fn turn_within_interval(pair: ScheduledPair, cx: &mut Context) {
    let now = cx.now.time;
    let Some(member) = cx.members.get(pair.slot) else { return };
    let Some(turn) = cx.deadlines.turns.at(pair.slot) else { return };
    let mut interval = pair.interval;
    // A pair may have failed only because this host was overloaded. It does not wait for a long
    // interval.
    if pair.can_gossip && member.pair.failing_since().is_some() {
        interval = interval.min(cx.shortest_round());
    }
    if turn > now + interval.mul_f64(1.1) {
        cx.deadlines.turns.set(pair.slot, now + interval.mul_f64(cx.rng.f64()));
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

/// Dials a dead member. These dials and the seeds heal a partition.
pub(crate) fn dial_dead(slot: Slot, cx: &mut Context) {
    let now = cx.now.time;
    let Some(member) = cx.members.get(slot) else { return };
    let is_dead = member.liveness.status() == Status::Dead;
    let may_return = member.removed && !member.is_present();
    if !(is_dead || may_return) || member.record.target.is_unknown() {
        return;
    }
    let spread = 0.9 + 0.2 * cx.rng.f64();
    let admitted = cx.probes.admit(Lane::Dial, now);
    let pause = match admitted {
        // Many members are dead. Each waits for the budget, so that living members are still
        // measured. This is too frequent for `dial_interval`, which looks at all members.
        Err(Full::Budget(wait)) => wait.max(Duration::from_millis(10)).mul_f64(1.0 + cx.rng.f64()),
        _ if member.removed => DEAD_DIAL_INTERVAL_OTHERS.mul_f64(spread),
        _ => cx.dial_interval(slot).mul_f64(spread),
    };
    cx.deadlines.timers.set(Timer::Dial(slot), now + pause);
    if admitted.is_err() {
        return;
    }
    if member.proven || cx.dial_limiter.admit(&member.record.target, now).is_ok() {
        cx.order_probe(slot, Purpose::Dial);
    }
}
