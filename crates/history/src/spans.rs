//! Sets of times that consist of several periods.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use canary_core::{NodeName, Wall};

use crate::minute::Minute;
use crate::seconds::Seconds;

/// Nodes, each with a time.
pub type Times = BTreeMap<NodeName, Spans>;

/// Periods in the order of time, none of which touches another one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Spans(Vec<Range<Wall>>);

impl Spans {
    /// Joins periods, each with a margin at both ends.
    pub fn new(periods: impl Iterator<Item = Range<Wall>>, margin: Duration) -> Self {
        let widened = periods.map(|known| known.start.back(margin)..later(known.end, margin));
        Self::merged(widened.collect())
    }

    /// It is not generic, so that the sort is compiled once and not for each caller.
    fn merged(mut periods: Vec<Range<Wall>>) -> Self {
        periods.sort_unstable_by_key(|known| known.start);
        periods.dedup_by(|next, known| {
            let touches = next.start <= known.end;
            known.end = if touches { known.end.max(next.end) } else { known.end };
            touches
        });
        Self(periods)
    }

    /// Adds a period.
    pub fn insert(&mut self, period: Range<Wall>) {
        let first = self.0.partition_point(|known| known.end < period.start);
        let end = self.0.partition_point(|known| known.start <= period.end);
        if first >= end {
            return self.0.insert(first, period);
        }
        self.0[first] = period.start.min(self.0[first].start)..period.end.max(self.0[end - 1].end);
        self.0.drain(first + 1..end);
    }

    /// Its periods.
    pub fn periods(&self) -> impl Iterator<Item = Range<Wall>> + '_ {
        self.0.iter().cloned()
    }

    /// Whether it has no period.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The time that both have.
    #[must_use]
    pub fn and(&self, other: &Self) -> Self {
        self.0.iter().flat_map(|period| other.within(period)).collect()
    }

    /// The parts of a period that it lacks.
    #[must_use]
    pub fn gaps(&self, period: &Range<Wall>) -> Self {
        let starts = [period.start].into_iter().chain(self.within(period).map(|part| part.end));
        let ends = self.within(period).map(|part| part.start).chain([period.end]);
        starts.zip(ends).map(|(start, end)| start..end).collect()
    }

    /// The times between two of its periods, up to a length.
    pub(crate) fn pauses(&self, length_max: Duration) -> Self {
        let all = self.0.windows(2).map(|two| two[0].end..two[1].start);
        all.filter(|pause| pause.end.since(pause.start) <= length_max).collect()
    }

    /// The sum of its periods.
    pub fn length(&self) -> Duration {
        self.0.iter().map(|period| period.end.since(period.start)).sum()
    }

    /// Its parts within a period.
    pub fn within(&self, period: &Range<Wall>) -> impl Iterator<Item = Range<Wall>> {
        let next = self.0.partition_point(|known| known.end <= period.start);
        let parts = self.0[next..].iter().map(move |known| overlap(known, period));
        parts.take_while(|part| !part.is_empty())
    }

    /// The first period that overlaps this one.
    pub(crate) fn during(&self, period: &Range<Wall>) -> Option<&Range<Wall>> {
        let next = self.0.partition_point(|known| known.end <= period.start);
        self.0.get(next).filter(|known| known.start < period.end)
    }

    /// Whether one of its periods includes this one.
    pub fn cover(&self, period: &Range<Wall>) -> bool {
        self.during(period)
            .is_some_and(|known| known.start <= period.start && period.end <= known.end)
    }

    /// The seconds of a minute that it touches.
    pub(crate) fn seconds(&self, minute: Minute) -> Seconds {
        let whole = minute.start()..minute.plus(1).start();
        self.within(&whole).fold(Seconds::NONE, |all, part| all | Seconds::of(minute, &part))
    }
}

impl FromIterator<Range<Wall>> for Spans {
    fn from_iter<T: IntoIterator<Item = Range<Wall>>>(periods: T) -> Self {
        Self::new(periods.into_iter().filter(|period| !period.is_empty()), Duration::ZERO)
    }
}

pub(crate) fn overlap(one: &Range<Wall>, other: &Range<Wall>) -> Range<Wall> {
    one.start.max(other.start)..one.end.min(other.end)
}

pub(crate) fn later(at: Wall, by: Duration) -> Wall {
    Wall::from_unix_millis(at.unix_millis().saturating_add(by.as_millis() as u64))
}
