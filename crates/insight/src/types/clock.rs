//! Converts between the monotonic clock and the wall clock, and notices when the wall clock is set.

use std::time::Duration;

use canary_core::{Now, Time, Wall};

/// A smaller difference may come from the estimate of the clock of most nodes.
const STEP_MIN: Duration = Duration::from_secs(5);
/// A step so soon after the start corrects a wrong clock. The times from files are right already.
const START_TIME: Duration = Duration::from_secs(30);

/// The wall-clock time of a point in time.
pub fn wall(at: Time, now: Now) -> Wall {
    now.wall.back(now.time.since(at))
}

/// A wall-clock time plus a duration.
pub fn later(time: Wall, by: Duration) -> Wall {
    Wall::from_unix_millis(time.unix_millis().saturating_add(by.as_millis() as u64))
}

/// The clocks of `now` at a later time.
pub fn advanced(now: Now, time: Time) -> Now {
    Now { time: time.max(now.time), wall: later(now.wall, time.since(now.time)) }
}

/// The time between two times, in either order.
pub fn apart(one: Wall, other: Wall) -> Duration {
    one.since(other).max(other.since(one))
}

/// One moment, by the clock before and after it was set.
#[derive(Clone, Copy, Debug)]
pub struct ClockStep {
    from: Wall,
    to: Wall,
}

impl ClockStep {
    /// Converts times of the former clock.
    pub fn apply<'a>(self, times: impl IntoIterator<Item = &'a mut Wall>) {
        for time in times {
            *time = later(*time, self.to.since(self.from)).back(self.from.since(self.to));
        }
    }
}

/// Detects steps of the wall clock.
#[derive(Debug, Default)]
pub struct ClockSteps {
    started: Option<Time>,
    latest: Option<Now>,
}

impl ClockSteps {
    /// The step since the previous call.
    pub fn read(&mut self, now: Now) -> Option<ClockStep> {
        let uptime = now.time.since(*self.started.get_or_insert(now.time));
        let from = advanced(self.latest.replace(now)?, now.time).wall;
        let is_step = uptime > START_TIME && apart(from, now.wall) > STEP_MIN;
        is_step.then_some(ClockStep { from, to: now.wall })
    }
}
