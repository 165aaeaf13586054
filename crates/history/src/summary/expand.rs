//! Turns a summary back into records, for questions about a time whose minutes are gone.
//!
//! States are exact. Counts are shared out evenly over their cell, and each of its minutes gets its
//! latencies.

use std::collections::BTreeMap;

use canary_core::NodeName;

use super::Summary;
use super::stats::{Stats, share};
use super::timeline::{State, Timeline};
use crate::minute::{Cell, Minute};
use crate::sample::{Latency, Sample};
use crate::seconds::Seconds;
use crate::segment::{Change, Record, Row};

impl Summary {
    /// The records of one of its `cells`.
    pub fn records(&self, source: &NodeName, cells: &[Cell], index: usize) -> Vec<Record> {
        let cell = &cells[index];
        let mut rows: BTreeMap<Minute, Vec<_>> = BTreeMap::new();
        let mut changes = Vec::new();
        for (target, series) in &self.series {
            for (minute, sample) in samples(&series.timeline, &series.cells[index], cell) {
                rows.entry(minute).or_default().push((target.clone(), sample));
            }
            changes.extend(changes_of([source, target], &series.timeline, cell));
        }
        let rows = rows.into_iter().map(|(minute, samples)| Row {
            source: source.clone(),
            minute,
            samples,
        });
        rows.map(Record::Row).chain(changes.into_iter().map(Record::Change)).collect()
    }
}

fn samples(timeline: &Timeline, stats: &Stats, cell: &Cell) -> Vec<(Minute, Sample)> {
    let [failing, measured] = timeline.failing_and_measured(cell);
    let latency = stats.median_code().zip(stats.worst);
    let latency = latency.map(|(median, worst)| Latency { median, worst });
    let (mut failed, mut worked) = (0..0, 0..0);
    let mut samples = Vec::new();
    for minute in (cell.start.0..cell.end.0).map(Minute) {
        let mut sample = Sample { unmeasured: Seconds::ALL, ..Sample::default() };
        (failed.start, worked.start) = (failed.end, worked.end);
        for run in timeline.within(minute.second()..minute.plus(1).second()) {
            let seconds = if run.state.failure.is_some() { &mut failed } else { &mut worked };
            seconds.end += run.end - run.start;
            sample.unmeasured = sample.unmeasured & !Seconds::of(minute, &run.period());
            State { failure: sample.failure, is_accepted: sample.is_accepted } = run.state;
        }
        if sample.unmeasured == Seconds::ALL {
            continue;
        }
        let counts = stats.counts;
        let [answered, losses, there, back, scattered] =
            [counts.answered(), counts.losses, counts.lost[0], counts.lost[1], counts.failures]
                .map(|count| narrow(share(count, &worked, measured - failing)));
        sample.failures = match failing {
            0 => scattered,
            _ => narrow(share(counts.failures, &failed, failing)),
        };
        sample.attempts = answered.saturating_add(sample.failures);
        (sample.losses, sample.lost) = (losses, [there, back]);
        sample.latency = latency.filter(|_| !worked.is_empty());
        samples.push((minute, sample));
    }
    samples
}

fn narrow(count: u64) -> u16 {
    u16::try_from(count).unwrap_or(u16::MAX)
}

fn changes_of([source, target]: [&NodeName; 2], timeline: &Timeline, cell: &Cell) -> Vec<Change> {
    let start = cell.start.second();
    // A failure that was already under way when the summary begins has no change.
    let first = timeline.within(0..u64::MAX).next().filter(|first| first.start == start);
    let mut state = timeline.within(0..start).last().or(first).map(|run| run.state);
    let mut changes = Vec::new();
    for run in timeline.within(start..cell.end.second()) {
        let before = state.replace(run.state).unwrap_or_default();
        if before != run.state {
            changes.push(Change {
                at: run.period().start,
                source: source.clone(),
                target: target.clone(),
                failure: run.state.failure,
                is_accepted: run.state.is_accepted,
                failed_before: before.failure.is_some() && run.state.failure.is_some(),
            });
        }
    }
    changes
}
