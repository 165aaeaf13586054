//! The latencies of single probes, in a form that adds up.

use std::time::Duration;

use crate::pack::{Malformed, Reader, Values as _, put};

/// Each bucket ends this many times higher than it starts. Its middle is then within 4.8% of every
/// latency in it.
const GROWTH: f64 = 1.1;
/// The bucket of 1,000 s. The first one starts at a microsecond.
const BUCKET_MAX: u16 = 217;

/// A histogram of latencies, and their jitter.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Spread {
    /// Those that aren't empty, the lowest first.
    buckets: Vec<Bucket>,
    /// The sum of the differences between successive latencies.
    jitter_micros: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Bucket {
    index: u16,
    count: u64,
}

impl Bucket {
    fn latency(self) -> Duration {
        let micros = GROWTH.powi(self.index.into()) * 2.0 * GROWTH / (GROWTH + 1.0);
        Duration::from_nanos((micros * 1e3).round() as u64)
    }
}

impl Spread {
    /// Counts a latency. `previous` is the one before it.
    pub fn count(&mut self, latency: Duration, previous: Option<Duration>) {
        let micros = (latency.as_secs_f64() * 1e6).max(1.0);
        let index = (micros.log(GROWTH) as u16).min(BUCKET_MAX);
        let jitter = previous.map_or(Duration::ZERO, |previous| previous.abs_diff(latency));
        self.add_buckets(&[Bucket { index, count: 1 }]);
        self.jitter_micros = self.jitter_micros.saturating_add(jitter.as_micros() as u64);
    }

    /// Whether it has no latency.
    pub fn is_empty(&self) -> bool {
        self.buckets.is_empty()
    }

    /// The number of latencies.
    pub fn len(&self) -> u64 {
        self.buckets.iter().fold(0, |sum, bucket| sum.saturating_add(bucket.count))
    }

    /// The latency that this share of the probes didn't exceed.
    pub fn percentile(&self, share: f64) -> Option<Duration> {
        let mut rank = ((self.len() as f64 * share).ceil() as u64).max(1);
        for bucket in &self.buckets {
            if rank <= bucket.count {
                return Some(bucket.latency());
            }
            rank -= bucket.count;
        }
        self.buckets.last().map(|bucket| bucket.latency())
    }

    /// The mean difference between successive latencies.
    pub fn jitter(&self) -> Option<Duration> {
        self.jitter_micros.checked_div(self.len()).map(Duration::from_micros)
    }

    pub(crate) fn add(&mut self, other: &Self) {
        self.add_buckets(&other.buckets);
        self.jitter_micros = self.jitter_micros.saturating_add(other.jitter_micros);
    }

    fn add_buckets(&mut self, buckets: &[Bucket]) {
        if self.buckets.is_empty() {
            return self.buckets.extend(buckets);
        }
        let mut place = 0;
        for bucket in buckets {
            while self.buckets.get(place).is_some_and(|own| own.index < bucket.index) {
                place += 1;
            }
            match self.buckets.get_mut(place).filter(|own| own.index == bucket.index) {
                Some(own) => own.count = own.count.saturating_add(bucket.count),
                None => self.buckets.insert(place, *bucket),
            }
            place += 1;
        }
    }

    /// The same with each count replaced by its share.
    pub(crate) fn shared(&self, share: impl Fn(u64) -> u64) -> Self {
        let buckets = self.buckets.iter().map(|of| Bucket { count: share(of.count), ..*of });
        Self {
            buckets: buckets.filter(|bucket| bucket.count > 0).collect(),
            jitter_micros: share(self.jitter_micros),
        }
    }

    pub(crate) fn pack(&self, out: &mut Vec<u8>) {
        put(out, self.jitter_micros);
        put(out, self.buckets.len() as u64);
        let mut next = 0;
        for Bucket { index, count } in &self.buckets {
            put(out, count << 1 | u64::from(*index > next));
            if *index > next {
                put(out, (index - next).into());
            }
            next = index + 1;
        }
    }

    pub(crate) fn clear(&mut self) {
        self.buckets.clear();
        self.jitter_micros = 0;
    }

    /// Fills an empty one from its packed form.
    pub(crate) fn unpack(&mut self, reader: &mut Reader<'_>) -> Result<(), Malformed> {
        self.jitter_micros = reader.number()?;
        let len: u16 = reader.number()?;
        let mut next = 0_u16;
        for _ in 0..len {
            let number: u64 = reader.number()?;
            let skipped = if number & 1 == 1 { reader.number()? } else { 0 };
            let index = next.checked_add(skipped).filter(|index| *index <= BUCKET_MAX);
            let index = index.ok_or(Malformed)?;
            self.buckets.push(Bucket { index, count: (number >> 1).min(u32::MAX.into()) });
            next = index + 1;
        }
        Ok(())
    }
}
