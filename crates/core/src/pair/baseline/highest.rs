//! The highest latency that was usual for a pair within the last day.

use std::time::Duration;

use crate::limits::SLOW_MIN;
use crate::row::latency_code::LatencyCode;
use crate::util::time::Time;

/// Routes follow the load of a day.
const REMEMBERED: Duration = Duration::from_secs(24 * 3600);
/// A latency is still usual while the baseline is at least this share of it.
const SAME_SHARE: f64 = 0.95;

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Highest {
    latency: Option<LatencyCode>,
    /// When it was last usual.
    seen_at: Time,
    /// A higher latency had an impact before it became usual. It is not remembered until `barred_until`.
    low_impact_max: Option<LatencyCode>,
    /// So such a latency is remembered only if it stays usual for a further day, or over a restart.
    barred_until: Time,
}

impl Highest {
    pub(super) fn latency(&self) -> Option<LatencyCode> {
        self.latency
    }

    /// Takes the latency that is usual now.
    pub(super) fn update(&mut self, baseline: Option<LatencyCode>, now: Time) {
        if now.since(self.seen_at) > REMEMBERED {
            self.latency = None;
        }
        let is_barred = now < self.barred_until && baseline > self.low_impact_max;
        let Some(baseline) = baseline.filter(|_| !is_barred) else { return };
        let highest = self.latency.map_or(baseline, |highest| highest.max(baseline));
        self.latency = Some(highest);
        if baseline.decode() >= highest.decode().mul_f64(SAME_SHARE) {
            self.seen_at = now;
        }
    }

    /// Call this when a pair has been slower than `baseline` for so long that it learns its latency again.
    pub(super) fn bar_high_impact(&mut self, baseline: Option<LatencyCode>, now: Time) {
        self.low_impact_max =
            baseline.map(|baseline| LatencyCode::encode(baseline.decode() * 2 + SLOW_MIN));
        self.barred_until = now + REMEMBERED;
    }
}
