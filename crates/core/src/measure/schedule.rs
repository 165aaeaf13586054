//! Schedules the probes. Every pair is measured, spread over time and within a budget, without a
//! coordinator.
//!
//! `turns.rs` chooses when a pair is due. This file queues the pairs that are due and orders their
//! probes. `results.rs` records how the probes end.

mod results;
mod turns;

use std::time::Duration;

use crate::context::counters::Refusal;
use crate::context::member::Member;
use crate::context::members::Slot;
use crate::context::per_member::PerMember;
use crate::context::probes_in_flight::{Full, Lane, Purpose};
use crate::context::{Context, Timer};
use crate::limits::LARGE_ROUND_PAUSE;
use crate::pair::mtu::MtuDiscovery;
use crate::util::histogram::Histogram;
use crate::util::priority_queue::Queue;
use crate::util::time::Time;

pub(crate) use self::turns::TurnReason;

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

/// The position of a pair in the queue. The lowest rank goes first: pairs that were never measured,
/// then those that have waited longest. The order of the fields decides that.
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

impl Schedule {
    /// How late this bot noticed its turns.
    pub(crate) fn delay(&self) -> Histogram {
        self.delay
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
}
