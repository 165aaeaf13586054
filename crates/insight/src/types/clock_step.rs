//! Notices that the wall clock was set, so that remembered times can follow it.

use std::time::Duration;

use canary_core::{Now, Time, Wall};

use super::finding::{advanced, apart, later};

/// A smaller difference may come from the estimate of the clock of most nodes.
const STEP_MIN: Duration = Duration::from_secs(5);
/// A step so soon after the start corrects a wrong clock. The times from files are right already.
const START_TIME: Duration = Duration::from_secs(30);

/// One moment, by the clock before and after it was set.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ClockStep {
    from: Wall,
    to: Wall,
}

impl ClockStep {
    /// Converts times of the former clock.
    pub(crate) fn apply<'a>(self, times: impl IntoIterator<Item = &'a mut Wall>) {
        for time in times {
            *time = later(*time, self.to.since(self.from)).back(self.from.since(self.to));
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct ClockSteps {
    started: Option<Time>,
    latest: Option<Now>,
}

impl ClockSteps {
    /// The step since the previous call.
    pub(crate) fn read(&mut self, now: Now) -> Option<ClockStep> {
        let uptime = now.time.since(*self.started.get_or_insert(now.time));
        let from = advanced(self.latest.replace(now)?, now.time).wall;
        let is_step = uptime > START_TIME && apart(from, now.wall) > STEP_MIN;
        is_step.then_some(ClockStep { from, to: now.wall })
    }
}
