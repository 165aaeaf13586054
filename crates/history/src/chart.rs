//! Sums up the records of some paths as the points of one line of a chart.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use canary_core::check_path::packet_loss;
use canary_core::{LatencyCode, ServiceCheck};

use crate::answer::History;
use crate::minute::Minute;
use crate::sample::{Sample, lost_share, round_trip_loss};

/// With more, a point would be narrower than three pixels of a wide chart.
const POINTS_MAX: u32 = 400;

/// The steps of a chart.
#[derive(Clone, Debug)]
pub struct Steps {
    minutes: RangeInclusive<Minute>,
    /// The minutes of each.
    pub length: u32,
}

/// The measurements of one step.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Step {
    /// Its first minute.
    pub at: Minute,
    /// `None` if nothing was answered.
    pub latency: Option<Spread>,
    /// The share of lost packets. `None` if no measurement shows it.
    pub loss: Option<f64>,
    /// The share of failed measurements. Each minute has the same weight, because a dead node is
    /// probed less often.
    pub failed: f64,
}

/// The latencies of a step. A record has the median and the worst one of each minute.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Spread {
    /// The lowest median.
    pub low: Duration,
    /// The median of the medians.
    pub median: Duration,
    /// The median of the worst ones.
    pub high: Duration,
    /// The worst of all.
    pub worst: Duration,
}

impl Steps {
    /// Divides a period.
    pub fn new(minutes: RangeInclusive<Minute>) -> Self {
        let count = minutes.end().0.saturating_sub(minutes.start().0) + 1;
        Self { minutes, length: count.div_ceil(POINTS_MAX) }
    }

    /// One direction of some pairs. It also carries the answers to the probes of the way `back`.
    pub fn of_direction(&self, there: &[History], back: &[History]) -> Vec<Step> {
        let mut backs = self.divide(back);
        let mut steps = Vec::new();
        for (at, own) in self.divide(there) {
            let back = backs.remove(&at).unwrap_or_default();
            let has_direction = own.iter().chain(&back).any(|sample| sample.lost != [0; 2]);
            let lost = match has_direction {
                // Without probes back, this line stands for both directions.
                true if back.is_empty() => {
                    sum(&own, |of| of.lost[0]).max(sum(&own, |of| of.lost[1]))
                }
                true => sum(&own, |of| of.lost[0]) + sum(&back, |of| of.lost[1]),
                false => sum(&own, |of| of.losses),
            };
            let answered = sum(&own, answered) + sum(&back, answered);
            steps.push(Step::new(at, &own, lost_share(lost, answered as f64)));
        }
        steps
    }

    /// The paths of several hosts to a service. Without the `check`, they have no loss.
    pub fn of_paths<'a>(
        &self,
        paths: impl IntoIterator<Item = &'a History>,
        check: Option<&ServiceCheck>,
    ) -> Vec<Step> {
        let mut steps = Vec::new();
        for (at, samples) in self.divide(paths) {
            let lost = sum(&samples, |of| of.losses) + sum(&samples, |of| of.lost[0]);
            let loss =
                check.and_then(|check| round_trip_loss(check, lost, sum(&samples, answered)));
            steps.push(Step::new(at, &samples, loss.map(packet_loss)));
        }
        steps
    }

    fn divide<'a>(
        &self,
        records: impl IntoIterator<Item = &'a History>,
    ) -> BTreeMap<Minute, Vec<Sample>> {
        let mut steps: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for record in records {
            for (minute, sample) in record.samples.range(self.minutes.clone()) {
                let within = (minute.0 - self.minutes.start().0) % self.length;
                steps.entry(Minute(minute.0 - within)).or_default().push(*sample);
            }
        }
        steps
    }
}

impl Step {
    fn new(at: Minute, samples: &[Sample], loss: Option<f64>) -> Self {
        let failed = samples.iter().map(|sample| match sample.is_failed() {
            true => 1.0,
            false => f64::from(sample.failures) / f64::from(sample.attempts.max(1)),
        });
        let failed = failed.sum::<f64>() / samples.len() as f64;
        Self { at, latency: Spread::of(samples), loss, failed }
    }
}

impl Spread {
    fn of(samples: &[Sample]) -> Option<Self> {
        let latencies = samples.iter().filter_map(|sample| sample.latency);
        let (mut medians, mut worst): (Vec<LatencyCode>, Vec<LatencyCode>) =
            latencies.map(|latency| (latency.median, latency.worst)).unzip();
        medians.sort_unstable();
        worst.sort_unstable();
        Some(Self {
            low: medians.first()?.decode(),
            median: medians[medians.len() / 2].decode(),
            high: worst[worst.len() / 2].decode(),
            worst: worst.last()?.decode(),
        })
    }
}

fn answered(sample: &Sample) -> u16 {
    sample.attempts.saturating_sub(sample.failures)
}

fn sum(samples: &[Sample], count: fn(&Sample) -> u16) -> u64 {
    samples.iter().map(count).map(u64::from).sum()
}
