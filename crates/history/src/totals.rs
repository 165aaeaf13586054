//! The running sums of a report. Their differences give its results for each day.

use std::time::Duration;

use crate::sample::lost_share;

/// Sums over some pairs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Totals {
    /// The time in which a pair was up or down.
    pub(crate) measured_seconds: u64,
    /// How much of the period has measurements, however many pairs there are.
    pub covered_seconds: u64,
    pub(crate) unavailable: Duration,
    pub(crate) answered: u64,
    /// The lost packets in each direction.
    pub(crate) lost: [u64; 2],
}

impl Totals {
    /// What has been added since `earlier`.
    #[must_use]
    pub fn since(self, earlier: Self) -> Self {
        Self {
            measured_seconds: self.measured_seconds.saturating_sub(earlier.measured_seconds),
            covered_seconds: self.covered_seconds.saturating_sub(earlier.covered_seconds),
            unavailable: self.unavailable.saturating_sub(earlier.unavailable),
            answered: self.answered.saturating_sub(earlier.answered),
            lost: [0, 1].map(|way| self.lost[way].saturating_sub(earlier.lost[way])),
        }
    }

    /// `None` if nothing was measured.
    pub fn availability(self) -> Option<f64> {
        let measured = self.measured_seconds as f64;
        (measured > 0.0).then(|| 1.0 - self.unavailable.as_secs_f64() / measured)
    }

    /// The lost packets in the worse direction, and their share.
    pub fn worst_loss(self) -> (u64, Option<f64>) {
        let lost = self.lost[0].max(self.lost[1]);
        (lost, lost_share(lost, self.answered as f64))
    }
}
