//! Chooses the time of the next probe of a pair.

use std::time::Duration;

use super::{DISCARDED_IN_A_ROW_MAX, ProbeBatch, Schedule};
use crate::context::members::Slot;
use crate::context::{Context, SHORTEST_TURN};
use crate::limits::ARRIVAL_SPREAD_PER_NODE;
use crate::util::time::Time;

/// Longest random delay of the first probe of a new pair. Without it, bots that start together
/// would dial each other at the same instant.
const FIRST_PROBE_SPREAD: Duration = Duration::from_millis(100);
/// If this host could not carry out the first probe of a pair in time, it tries again after about
/// this share of the configured interval.
const DISCARDED_RETRY: f64 = 1.0 / 3.0;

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

impl Schedule {
    /// Sets the next turn of a pair, if it is required.
    pub(crate) fn give_turn(&mut self, slot: Slot, reason: TurnReason, cx: &mut Context) {
        let Some(member) = cx.members.get(slot).filter(|member| member.is_dialled) else {
            return self.unschedule(slot, cx);
        };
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
        if member.known && !flaps {
            // If this bot started during the outage, the address has only failed so far.
            cx.dial_limiter.end_pause(&member.record.target, now);
        }
        let normal_turn = member.pair.main().answered_latest().map(|begun| begun + pair.interval);
        let later_turn = match normal_turn {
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

    /// Multiplies the time until each turn by `factor`, so that the turns stay in their order, and
    /// evenly spread over a new interval.
    pub(crate) fn stretch(&mut self, factor: f64, cx: &mut Context) {
        let now = cx.now.time;
        for slot in cx.members.other_slots() {
            if let Some(turn) = cx.deadlines.turns.at(slot) {
                cx.deadlines.turns.set(slot, now + turn.since(now).mul_f64(factor));
            }
        }
        self.batch = ProbeBatch::default();
    }

    /// Applies a shorter pair interval. Pairs that would wait longer get a turn within the new
    /// interval.
    pub(crate) fn reschedule(&mut self, cx: &mut Context) {
        for slot in cx.members.other_slots() {
            self.give_turn(slot, TurnReason::Shorter, cx);
        }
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
