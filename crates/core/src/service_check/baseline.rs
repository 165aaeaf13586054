//! The baseline values of one time of a check. The first is that of a pair. A service may have a second
//! one, because its requests go to a near and to a far server.

use std::collections::VecDeque;
use std::time::Duration;

use crate::pair::baseline::Baseline;
use crate::row::check_path::{BaselineTimes, Timed, times_like};
use crate::row::latency_code::LatencyCode;
use crate::util::time::Time;

/// A baseline begins with so many measurements. A pair has three times as many in that time.
const FIRST_MEASUREMENTS: usize = 5;
/// By then a time that every fifth request takes has come and gone twice.
const YOUNG_MEASUREMENTS: usize = 24;
/// The same for every tenth request, with more certainty.
const RECENT_MAX: usize = 64;
/// A time comes and goes if a shorter one has followed it so often.
const RETURNS_MIN: usize = 2;
/// If more measurements in a row were slow, that may have been a fault.
const RUN_MAX: usize = 3;

#[derive(Debug, Default)]
pub(super) struct CheckBaseline {
    baseline: Baseline,
    second: Option<LatencyCode>,
    /// Whether it continues that of the previous run.
    is_resumed: bool,
    /// The oldest comes first.
    recent: VecDeque<LatencyCode>,
}

impl CheckBaseline {
    /// Judges a time, and learns from it.
    pub(super) fn add(&mut self, time: Duration, at: Time) -> Timed {
        let took = LatencyCode::encode(time);
        let comes_and_goes = self.comes_and_goes(took);
        if comes_and_goes && self.is_young() {
            self.second = self.second.max(Some(took));
        }
        let is_second = self.second.is_some_and(|second| times_like(second).contains(&took));
        let exceeded = self.baseline.exceeded(time).filter(|_| !is_second && !comes_and_goes);
        if self.recent.len() == RECENT_MAX {
            self.recent.pop_front();
        }
        self.recent.push_back(took);
        if self.baseline.is_known() {
            self.baseline.measured(time, at);
        }
        // The very first measurement also fills caches, so it is left out.
        while !self.baseline.is_known() && self.recent.len() > FIRST_MEASUREMENTS {
            for took in self.recent.range(self.recent.len() - FIRST_MEASUREMENTS..) {
                self.baseline.measured(took.decode(), at);
            }
        }
        Timed { took, exceeded }
    }

    /// Whether such times have lately taken turns with shorter ones. Once the baseline is no longer
    /// young, they are a fault if they last or prevail.
    fn comes_and_goes(&self, took: LatencyCode) -> bool {
        let like = times_like(took);
        let since_first = self.recent.iter().skip(1).skip_while(|other| !like.contains(other));
        let mut returns = 0;
        let mut run = 0;
        for other in since_first.clone() {
            if other < like.start() && run > 0 && (run <= RUN_MAX || self.is_young()) {
                returns += 1;
            }
            run = if like.contains(other) { run + 1 } else { 0 };
        }
        let shorter = since_first.clone().filter(|other| *other < like.start()).count();
        let prevails = run > 2 * RUN_MAX || 3 * shorter < since_first.count();
        returns >= RETURNS_MIN && (self.is_young() || !prevails)
    }

    pub(super) fn is_young(&self) -> bool {
        !self.is_resumed && self.recent.len() < YOUNG_MEASUREMENTS
    }

    /// By how much a time is above the first usual one. Zero if the path varies that much.
    pub(super) fn excess(&self, time: Duration) -> Duration {
        self.baseline.exceeded(time).map_or(Duration::ZERO, |baseline| time - baseline.decode())
    }

    pub(super) fn set_second(&mut self, time: Duration) {
        self.second = Some(LatencyCode::encode(time));
    }

    pub(super) fn median(&self) -> Option<LatencyCode> {
        self.baseline.latency()
    }

    pub(super) fn times(&self) -> BaselineTimes {
        BaselineTimes { first: self.baseline.to_store(), second: self.second }
    }

    /// Continues with the times of the previous run.
    pub(super) fn resume(&mut self, times: BaselineTimes) {
        if let Some(first) = times.first {
            self.baseline.resume(first);
            self.is_resumed = true;
        }
        self.second = self.second.or(times.second);
    }
}
