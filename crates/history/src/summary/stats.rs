//! The counts and latencies of one path in some minutes.

use std::ops::Range;
use std::time::Duration;

use canary_core::LatencyCode;

use crate::pack::{Malformed, Reader, Values as _, put};
use crate::spread::Spread;

/// The parts that packed stats have.
mod part {
    pub(super) const TROUBLE: u8 = 1;
    pub(super) const LATENCY: u8 = 1 << 1;
    pub(super) const SLOWEST_HOUR: u8 = 1 << 2;
    pub(super) const SPREAD: u8 = 1 << 3;
    pub(super) const HOURS: u8 = 1 << 4;
}

/// The counts of one direction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Probes.
    pub attempts: u64,
    /// Probes that failed.
    pub failures: u64,
    /// Segments that the source sent again.
    pub losses: u64,
    /// Lost packets whose direction is known: on the way to the target, and on the way back.
    pub lost: [u64; 2],
}

impl Counts {
    /// Probes that were answered.
    pub fn answered(&self) -> u64 {
        self.attempts.saturating_sub(self.failures)
    }

    fn fields(&mut self) -> [&mut u64; 5] {
        let Self { attempts, failures, losses, lost: [there, back] } = self;
        [attempts, failures, losses, there, back]
    }

    pub(crate) fn add(&mut self, mut other: Self) {
        for (sum, more) in self.fields().into_iter().zip(other.fields()) {
            *sum = sum.saturating_add(*more);
        }
    }
}

/// The counts and latencies of one or more paths.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Stats {
    /// The counts.
    pub counts: Counts,
    /// The round trips of the probes. Only their source records them, and 0.5.0 didn't.
    pub spread: Spread,
    /// The median times of whole probes, sorted, each with the number of hours that had it.
    medians: Vec<(LatencyCode, u64)>,
    /// The time of the slowest whole probe.
    pub(super) worst: Option<LatencyCode>,
    /// The highest median latency of an hour.
    slowest_hour: Option<LatencyCode>,
}

impl Stats {
    /// Whether nothing was counted.
    pub fn is_empty(&self) -> bool {
        self.counts == Counts::default() && self.medians.is_empty()
    }

    /// Whether most probes have their round trips. If not, latencies are those of whole probes.
    pub fn has_spread(&self) -> bool {
        !self.spread.is_empty() && self.spread.len() >= self.counts.answered() / 2
    }

    /// The median latency.
    pub fn median(&self) -> Option<Duration> {
        match self.has_spread() {
            true => self.spread.percentile(0.5),
            false => self.median_code().map(LatencyCode::decode),
        }
    }

    /// The highest latency.
    pub fn worst(&self) -> Option<Duration> {
        match self.has_spread() {
            true => self.spread.percentile(1.0),
            false => self.worst.map(LatencyCode::decode),
        }
    }

    /// The highest median latency of an hour.
    pub fn slowest_hour(&self) -> Option<Duration> {
        self.slowest_hour.map(LatencyCode::decode)
    }

    pub(super) fn median_code(&self) -> Option<LatencyCode> {
        let mut before = self.hours() / 2;
        for (median, hours) in &self.medians {
            if before < *hours {
                return Some(*median);
            }
            before -= hours;
        }
        None
    }

    fn hours(&self) -> u64 {
        self.medians.iter().map(|(_, hours)| hours).sum()
    }

    pub(super) fn add_median(&mut self, median: LatencyCode, hours: u64) {
        match self.medians.binary_search_by_key(&median, |(known, _)| *known) {
            Ok(place) => self.medians[place].1 += hours,
            Err(place) => self.medians.insert(place, (median, hours)),
        }
    }

    /// Notes that these are the stats of one hour.
    pub(super) fn end_hour(&mut self) {
        self.slowest_hour = match self.has_spread() {
            true => self.median().map(LatencyCode::encode),
            false => self.median_code(),
        };
    }

    /// Adds those of another time or path.
    pub fn add(&mut self, other: &Self) {
        self.counts.add(other.counts);
        self.add_latencies(other);
    }

    pub(super) fn add_latencies(&mut self, other: &Self) {
        self.spread.add(&other.spread);
        other.medians.iter().for_each(|(median, hours)| self.add_median(*median, *hours));
        self.worst = self.worst.max(other.worst);
        self.slowest_hour = self.slowest_hour.max(other.slowest_hour);
    }

    /// The share of a `part` of `all` seconds. The shares of all parts add up exactly.
    pub(super) fn share(&self, part: Range<u64>, all: u64) -> Self {
        let mut counts = self.counts;
        for count in counts.fields() {
            *count = share(*count, &part, all);
        }
        let spread = self.spread.shared(|count| share(count, &part, all));
        Self { counts, spread, medians: self.medians.clone(), ..*self }
    }

    pub(super) fn pack(&self, out: &mut Vec<u8>) {
        let Counts { attempts, failures, losses, lost: [there, back] } = self.counts;
        let (head, median) = (out.len(), self.median_code());
        out.push(0);
        put(out, attempts);
        if failures | losses | there | back != 0 {
            out[head] |= part::TROUBLE;
            [failures, losses, there, back].into_iter().for_each(|count| put(out, count));
        }
        if let Some(median) = median {
            out[head] |= part::LATENCY;
            put(out, median.get().into());
            put(out, self.worst.map_or(0, |worst| worst.get().saturating_sub(median.get())).into());
        }
        if self.hours() > 1 {
            out[head] |= part::HOURS;
            put(out, self.hours());
        }
        if let Some(slowest) = self.slowest_hour.filter(|slowest| Some(*slowest) != median) {
            out[head] |= part::SLOWEST_HOUR;
            put(out, slowest.get().into());
        }
        if !self.spread.is_empty() {
            out[head] |= part::SPREAD;
            self.spread.pack(out);
        }
    }

    /// Replaces it with packed stats. Queries read millions, so this keeps its memory.
    pub(super) fn unpack(&mut self, reader: &mut Reader<'_>) -> Result<(), Malformed> {
        let parts = reader.byte()?;
        (self.counts, self.worst) = Default::default();
        let fields = if parts & part::TROUBLE == 0 { 1 } else { 5 };
        for count in self.counts.fields().into_iter().take(fields) {
            // Many counts can then be added without an overflow.
            *count = reader.number::<u32>()?.into();
        }
        self.medians.clear();
        if parts & part::LATENCY != 0 {
            let median: u16 = reader.number()?;
            self.worst = Some(code(median.saturating_add(reader.number()?))?);
            let hours: u32 = if parts & part::HOURS == 0 { 1 } else { reader.number()? };
            self.medians.push((code(median)?, hours.into()));
        }
        self.slowest_hour = match parts & part::SLOWEST_HOUR {
            0 => self.median_code(),
            _ => Some(code(reader.number()?)?),
        };
        self.spread.clear();
        if parts & part::SPREAD != 0 {
            self.spread.unpack(reader)?;
        }
        Ok(())
    }
}

fn code(raw: u16) -> Result<LatencyCode, Malformed> {
    LatencyCode::from_raw(raw).ok_or(Malformed)
}

/// How much of a count falls on a `part` of `all` seconds.
pub(super) fn share(count: u64, part: &Range<u64>, all: u64) -> u64 {
    let [before, until] = [part.start, part.end]
        .map(|seconds| u128::from(count) * u128::from(seconds) / u128::from(all.max(1)));
    (until - before) as u64
}
