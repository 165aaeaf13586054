//! Histograms and sums of durations.

use std::time::Duration;

/// Upper bounds of the latency buckets in seconds: 1-2.5-5 steps from 100 µs to 10 s. They include
/// all eleven default buckets of Prometheus clients.
pub const BUCKETS_SECONDS: [f64; 16] = [
    0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5,
    5.0, 10.0,
];

/// A histogram of durations over [`BUCKETS_SECONDS`].
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Histogram {
    /// Observations in each bucket (not cumulative); the last is above every bound.
    pub buckets: [u64; BUCKETS_SECONDS.len() + 1],
    /// Sum of all observations in seconds.
    pub sum_seconds: f64,
}

impl Histogram {
    /// Counts `duration`.
    pub fn observe(&mut self, duration: Duration) {
        let seconds = duration.as_secs_f64();
        let bucket = BUCKETS_SECONDS.partition_point(|bound| *bound < seconds);
        self.buckets[bucket] += 1;
        self.sum_seconds += seconds;
    }

    /// Number of observations.
    pub fn count(&self) -> u64 {
        self.buckets.iter().sum()
    }
}

/// The resolution of [`Native`]: 2 to the power of this many buckets per factor of two. Each bound
/// is 9% above the previous one.
pub const NATIVE_SCHEMA: i32 = 3;

/// A sparse histogram of durations with exponential buckets, like the native histograms of
/// Prometheus. Bucket `i` ends at 2^(i / 8) seconds.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Native(Vec<(i32, u64)>);

impl Native {
    /// Counts `duration`. A duration below a nanosecond counts as a nanosecond.
    pub fn observe(&mut self, duration: Duration) {
        let seconds = duration.as_secs_f64().max(1e-9);
        let bucket = (seconds.log2() * f64::from(1 << NATIVE_SCHEMA)).ceil() as i32;
        match self.0.binary_search_by_key(&bucket, |(index, _)| *index) {
            Ok(position) => self.0[position].1 += 1,
            Err(position) => self.0.insert(position, (bucket, 1)),
        }
    }

    /// Non-empty buckets in ascending order, with their number of observations. The range from a
    /// nanosecond to a thousand seconds has 320 buckets.
    pub fn buckets(&self) -> &[(i32, u64)] {
        &self.0
    }
}

/// Sum and count of durations.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Summary {
    /// Sum in seconds.
    pub sum_seconds: f64,
    /// Number of observations.
    pub count: u64,
}

impl Summary {
    /// Counts `duration`.
    pub fn observe(&mut self, duration: Duration) {
        self.sum_seconds += duration.as_secs_f64();
        self.count += 1;
    }
}
