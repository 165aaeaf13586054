//! Decides how long a failed request counts as downtime if its repeat succeeded.
//!
//! A failure normally holds until the next regular attempt, as a success does. That gives the true
//! availability if errors strike at random. But a round-robin load balancer with one dead backend
//! fails in step with the requests: each repeat uses up a good turn, so the regular attempts get
//! the bad ones. Their failures then count for only a part of the interval.

use canary_core::check_path::{OUTAGE_FAILURES, PathAttempt};

/// Counting starts again after so many successes in a row, and after an outage.
const SUCCESSES_MAX: u32 = 10;
/// With fewer repeats, a difference between them and the regular attempts may be chance.
const REPEATS_MIN: f64 = 3.0;
/// The same goes for a weight that's closer to 1 than this.
const WEIGHT_MAX: f64 = 0.8;
/// All counts are halved at so many regular attempts, so that they follow a change.
const ATTEMPTS_MAX: f64 = 64.0;

/// The attempts of one path since its errors started.
#[derive(Debug, Default)]
pub(super) struct RequestErrors {
    regular: Counts,
    repeats: Counts,
    successes_in_a_row: u32,
}

#[derive(Clone, Copy, Debug, Default)]
struct Counts {
    attempts: f64,
    failures: f64,
}

impl Counts {
    fn halved(self) -> Self {
        Self { attempts: self.attempts / 2.0, failures: self.failures / 2.0 }
    }
}

impl RequestErrors {
    pub(super) fn add(&mut self, attempt: &PathAttempt) {
        let has_failed = attempt.failure.is_some();
        self.successes_in_a_row = if has_failed { 0 } else { self.successes_in_a_row + 1 };
        let is_healthy = self.successes_in_a_row >= SUCCESSES_MAX;
        let is_outage = attempt.failed_before >= OUTAGE_FAILURES;
        let is_before_errors = self.regular.failures == 0.0 && !has_failed;
        if is_healthy || is_outage || is_before_errors {
            *self = Self::default();
            return;
        }
        let counts = if attempt.is_repeat() { &mut self.repeats } else { &mut self.regular };
        counts.attempts += 1.0;
        counts.failures += f64::from(u8::from(has_failed));
        if self.regular.attempts >= ATTEMPTS_MAX {
            self.regular = self.regular.halved();
            self.repeats = self.repeats.halved();
        }
    }

    /// The share of its interval for which a failure counts. `None` if it's the whole interval.
    pub(super) fn failure_weight(&self) -> Option<f64> {
        let Self { regular, repeats, .. } = self;
        let of_all = (regular.failures + repeats.failures) / (regular.attempts + repeats.attempts);
        let weight = of_all / (regular.failures / regular.attempts);
        (repeats.attempts >= REPEATS_MIN && weight <= WEIGHT_MAX).then_some(weight)
    }
}
