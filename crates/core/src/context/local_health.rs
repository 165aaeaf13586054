//! Detects that this bot itself, and not other nodes, may be the cause of missing answers.
//!
//! There are three such causes:
//!
//! * The bot's own loop stalled. Silence in that time proves nothing, and input that waited is old.
//! * The bot receives nothing from any node. Its own network may have failed.
//! * The bot discarded a probe: it could not carry the probe out in time. Its host lacks CPU time
//!   or file descriptors.
//!
//! The rules of the failure detector query this module. The table in `crates/core/DETECTOR.md`
//! shows how they use the results.

use std::time::Duration;

use crate::context::output::Order;
use crate::limits::{CATCHING_UP, ISOLATED_AFTER, STALL_MIN, STARVED_FOR, VERIFY_AFTER};
use crate::util::time::{ActiveTime, Moment, Now, Time};

#[derive(Debug)]
pub(crate) struct LocalHealth {
    /// When the latest input arrived.
    input_at: Time,
    /// The active clock at that time.
    active: ActiveTime,
    /// Total time in which the loop of this bot did not run.
    stalled: Duration,
    /// When the latest stall ended. Lateness up to this time is already counted.
    stall_ended_at: Time,
    /// Length of the latest stall.
    stall: Duration,
    /// Orders up to this number were given before the latest stall ended.
    stall_order: Order,
    /// Whether the current input answers an order that was given after the latest stall.
    is_fresh: bool,
    /// When this bot last received anything from another node: an answer, a refusal or a request.
    received_at: Time,
    /// The same on the active clock.
    received_at_active: ActiveTime,
    /// When this bot received something again after a silence of [`ISOLATED_AFTER`].
    received_again_at: Time,
    /// The longest time without a message that is no sign of a fault.
    quiet_max: Duration,
    /// Whether the latest check found this bot isolated.
    isolated: bool,
    /// When this host last discarded a probe, that is, could not carry it out in time.
    discarded_at: Option<Time>,
}

impl LocalHealth {
    pub(crate) fn new(now: Time) -> Self {
        Self {
            input_at: now,
            active: ActiveTime::starting_at(now),
            stalled: Duration::ZERO,
            stall_ended_at: now,
            stall: Duration::ZERO,
            stall_order: Order::default(),
            is_fresh: false,
            received_at: now,
            received_at_active: ActiveTime::starting_at(now),
            received_again_at: now,
            quiet_max: ISOLATED_AFTER,
            isolated: false,
            discarded_at: None,
        }
    }

    /// Records an input. `order` is the number of the order that it answers, if any. `due` is the
    /// earliest deadline of the loop, and `latest_order` the number of the latest order. If the
    /// loop stalled, this returns for how long.
    pub(crate) fn handle_input(
        &mut self,
        order: Option<Order>,
        due: Option<Time>,
        latest_order: Order,
        now: Time,
    ) -> Option<Duration> {
        let late = due.map_or(Duration::ZERO, |due| now.since(due.max(self.stall_ended_at)));
        let stall = (late >= STALL_MIN).then_some(late);
        if let Some(stall) = stall {
            self.stalled += stall;
            self.stall = stall;
            self.stall_ended_at = now;
            self.stall_order = latest_order;
        }
        let ran = now.since(self.input_at).saturating_sub(stall.unwrap_or_default());
        self.active = self.active + ran;
        self.input_at = self.input_at.max(now);
        self.is_fresh = order.is_some_and(|order| order > self.stall_order);
        stall
    }

    /// Records that something from another node arrived at `at`, so the network of this host
    /// worked.
    pub(crate) fn handle_contact(&mut self, at: Time) {
        let active = self.active.back(self.input_at.since(at));
        if active.since(self.received_at_active) > self.quiet_max {
            self.received_again_at = at;
        }
        self.received_at = self.received_at.max(at);
        self.received_at_active = self.received_at_active.max(active);
    }

    /// The moment `now` on all clocks, whether an input arrived at this time or not.
    pub(crate) fn moment(&self, now: Now) -> Moment {
        let Now { time, wall } = now;
        Moment { time, wall, active: self.active + time.since(self.input_at) }
    }

    /// When the active clock will show `due`, if the loop runs without a stall until then.
    pub(crate) fn time_of(&self, due: ActiveTime) -> Time {
        self.input_at + due.since(self.active)
    }

    /// Records that this host discarded a probe.
    pub(crate) fn handle_discarded(&mut self, now: Time) {
        self.discarded_at = Some(now);
    }

    /// Total time in which the loop of this bot did not run.
    pub(crate) fn stalled(&self) -> Duration {
        self.stalled
    }

    /// Records whether this bot considers its own network cut. Returns whether that changed.
    pub(crate) fn set_isolated(&mut self, isolated: bool) -> bool {
        std::mem::replace(&mut self.isolated, isolated) != isolated
    }

    /// Whether this bot considers its own network cut.
    pub(crate) fn is_isolated(&self) -> bool {
        self.isolated
    }

    /// For how long it has received nothing, if it considers its own network cut.
    pub(crate) fn isolated_for(&self, now: Time) -> Duration {
        if self.isolated { now.since(self.received_at) } else { Duration::ZERO }
    }

    /// Whether the current input may have waited for the stalled loop, so that its information
    /// about other nodes may be outdated.
    pub(crate) fn input_is_stale(&self, now: Time) -> bool {
        !self.is_fresh && self.stall >= VERIFY_AFTER && now.since(self.stall_ended_at) < CATCHING_UP
    }

    /// Whether the loop stalled a moment ago, so that more input may be waiting.
    pub(crate) fn is_behind(&self, now: Time) -> bool {
        !self.stall.is_zero() && now.since(self.stall_ended_at) < STARVED_FOR
    }

    /// Whether the loop stalled after it gave the order that the current input answers.
    pub(crate) fn order_was_stalled(&self) -> bool {
        !self.is_fresh
    }

    /// Whether nothing arrived from any node for so long that our own network is the likely cause.
    pub(crate) fn receives_nothing(&self) -> bool {
        self.active.since(self.received_at_active) > self.quiet_max
    }

    /// Sets the pause between the regular messages of a bot that gets them rarely.
    pub(crate) fn expect_pause(&mut self, pause: Duration) {
        self.quiet_max = ISOLATED_AFTER + pause;
    }

    /// For how long messages have arrived without a gap.
    pub(crate) fn receiving_for(&self, now: Time) -> Duration {
        if self.receives_nothing() { Duration::ZERO } else { now.since(self.received_again_at) }
    }

    /// Whether nothing arrived from any node since `at`. Our own network may be the cause of a
    /// failure at that time.
    pub(crate) fn received_nothing_since(&self, at: Time) -> bool {
        self.received_at < at
    }

    /// Whether a period without any message ended after `at`. Our own network may have been the
    /// cause of a failure at that time.
    pub(crate) fn was_silent_after(&self, at: Time) -> bool {
        at < self.received_again_at
    }

    /// Whether messages arrived both before and after `at`, without a long gap between them. Our
    /// own network is then not the cause of a failure at that time.
    pub(crate) fn received_around(&self, at: Time) -> bool {
        self.received_at > at && at > self.received_again_at
    }

    /// Whether this host discarded a probe recently. An answer that seems overdue may be waiting on
    /// this host.
    pub(crate) fn is_starved(&self, now: Time) -> bool {
        self.discarded_at.is_some_and(|at| now.since(at) < STARVED_FOR)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: u64) -> Time {
        Time::ZERO + Duration::from_secs(1000) + Duration::from_millis(millis)
    }

    /// An input that arrived in time.
    fn look(local_health: &mut LocalHealth, now: Time) {
        assert_eq!(local_health.handle_input(None, None, Order::default(), now), None);
    }

    /// The stall that an input at `now` reveals, if something was due at `due`.
    fn stalled(local_health: &mut LocalHealth, due: u64, now: u64) -> Option<Duration> {
        local_health.handle_input(None, Some(at(due)), Order::default(), at(now))
    }

    /// The results for a failure at `failed`, queried at `now`: input is stale, receives
    /// nothing, received nothing since the failure, was silent after it, received around it, is
    /// starved.
    fn answers(local_health: &mut LocalHealth, failed: u64, now: u64) -> [bool; 6] {
        let (failed, now) = (at(failed), at(now));
        if now > local_health.input_at {
            look(local_health, now);
        }
        [
            local_health.input_is_stale(now),
            local_health.receives_nothing(),
            local_health.received_nothing_since(failed),
            local_health.was_silent_after(failed),
            local_health.received_around(failed),
            local_health.is_starved(now),
        ]
    }

    #[test]
    fn the_truth_table_of_local_health() {
        let sound = || {
            let mut local_health = LocalHealth::new(at(0));
            for heard in [2000, 4000, 5000] {
                look(&mut local_health, at(heard));
                local_health.handle_contact(at(heard));
            }
            local_health
        };
        let stalled_for = |stall: u64, order: Option<u64>| {
            let mut local_health = sound();
            local_health.handle_input(
                order.map(Order::new),
                Some(at(5100)),
                Order::new(7),
                at(5100 + stall),
            );
            local_health
        };
        let heard_again = || {
            let mut local_health = sound();
            look(&mut local_health, at(9000));
            local_health.handle_contact(at(9000));
            local_health
        };
        let discarded = || {
            let mut local_health = sound();
            local_health.handle_discarded(at(5000));
            local_health
        };
        // Columns: the case, the local_health, when an attempt failed, when the local_health is
        // queried, the results.
        #[rustfmt::skip]
        let table = [
            ("sound, failure long ago",             sound(),                    4500, 5200, [false, false, false, false, true,  false]),
            ("sound, failure just now",             sound(),                    5100, 5200, [false, false, true,  false, false, false]),
            ("no message since the failure",        sound(),                    5100, 7500, [false, true,  true,  false, false, false]),
            ("no message, failure before",          sound(),                    4500, 7500, [false, true,  false, false, true,  false]),
            ("heard again, failure before that",    heard_again(),              8000, 9100, [false, false, false, true,  false, false]),
            ("heard again, failure after that",     heard_again(),              9050, 9100, [false, false, true,  false, false, false]),
            ("a short stall makes no input stale",  stalled_for(300, None),     4500, 5400, [false, false, false, false, true,  false]),
            ("a long one does",                     stalled_for(3000, None),    4500, 8100, [true,  false, false, false, true,  false]),
            ("and only for a moment",               stalled_for(3000, None),    4500, 8300, [false, false, false, false, true,  false]),
            ("not what answers a later order",      stalled_for(3000, Some(8)), 4500, 8100, [false, false, false, false, true,  false]),
            ("but what answers an earlier one",     stalled_for(3000, Some(7)), 4500, 8100, [true,  false, false, false, true,  false]),
            ("starved",                             discarded(),                4500, 5900, [false, false, false, false, true,  true]),
            ("and no longer",                       discarded(),                4500, 6100, [false, false, false, false, true,  false]),
        ];
        for (what, mut local_health, failed, now, expected) in table {
            assert_eq!(answers(&mut local_health, failed, now), expected, "{what}");
        }
    }

    #[test]
    fn a_stall_does_not_count_as_silence_and_is_counted_once() {
        let mut local_health = LocalHealth::new(at(0));
        look(&mut local_health, at(1000));
        local_health.handle_contact(at(1000));
        assert_eq!(stalled(&mut local_health, 1100, 1200), None, "lateness that is no stall");
        assert_eq!(stalled(&mut local_health, 1100, 6100), Some(Duration::from_secs(5)));
        assert_eq!(stalled(&mut local_health, 1100, 6110), None, "the same lateness again");
        look(&mut local_health, at(6200));
        assert!(!local_health.receives_nothing(), "the silence of the stall is ours");
        look(&mut local_health, at(8200));
        assert!(local_health.receives_nothing());
        assert_eq!(local_health.stalled(), Duration::from_secs(5));
    }

    #[test]
    fn the_active_clock_stops_during_a_stall() {
        let mut local_health = LocalHealth::new(at(0));
        look(&mut local_health, at(2000));
        assert_eq!(stalled(&mut local_health, 2100, 7100), Some(Duration::from_secs(5)));
        look(&mut local_health, at(8000));
        assert_eq!(local_health.active, ActiveTime::starting_at(at(3000)));
        assert_eq!(local_health.time_of(local_health.active + Duration::from_secs(1)), at(9000));
    }
}
