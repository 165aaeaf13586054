//! Fills the gaps of one record from another one.

use std::time::Duration;

use canary_core::{Failure, Wall};

use super::record::{History, state_at};
use crate::minute::Minute;
use crate::sample::Sample;
use crate::seconds::Seconds;
use crate::segment::Change;
use crate::spans::Spans;

const INSTANT: Duration = Duration::from_millis(1);

impl History {
    /// Takes the seconds that only the `other` record has, `except` for some. Returns their time.
    pub(super) fn fill(&mut self, other: &Self, except: &Spans) -> Spans {
        let mut samples = Vec::new();
        let mut periods = Vec::new();
        for (&minute, theirs) in &other.samples {
            let own = self.samples.get(&minute).copied();
            let lacking = own.map_or(Seconds::ALL, |own| own.unmeasured);
            let excepted = except.seconds(minute);
            let taken = lacking & !theirs.unmeasured & !excepted;
            if taken == Seconds::NONE {
                continue;
            }
            let mut part = Sample { unmeasured: !taken, ..*theirs };
            // Counts have no time within their minute.
            if excepted != Seconds::NONE {
                part = Sample { failures: 0, losses: 0, lost: [0; 2], baseline: None, ..part };
            }
            periods.extend(taken.periods(minute));
            part.failure = periods.last().and_then(|last| other.state(last.end.back(INSTANT)));
            let sample = match own {
                None => part,
                Some(own) if taken.bits() > (!lacking).bits() => own.merged(part),
                Some(own) => part.merged(own),
            };
            samples.push((minute, sample));
        }
        let filled = Spans::from_iter(periods);
        self.changes = self.changes_with(other, &filled);
        self.samples.extend(samples);
        filled
    }

    /// The own changes, those of the other record in the `filled` time, and those from one to the other.
    fn changes_with(&self, other: &Self, filled: &Spans) -> Vec<Change> {
        let mut changes = self.changes.clone();
        for period in filled.periods() {
            let first = other.changes.partition_point(|change| change.at < period.start);
            let end = other.changes.partition_point(|change| change.at < period.end);
            changes.extend_from_slice(&other.changes[first..end]);
            changes.extend(self.change_to(other, period.start));
            changes.extend(other.change_to(self, period.end));
        }
        changes.sort_by_key(|change| change.at);
        // A record begins with the whole second of its first result.
        changes.dedup_by(|next, one| {
            next.failure == one.failure && next.at.since(one.at).as_secs() == 0
        });
        changes
    }

    /// The change from this record to the `next` one at a time, if their states differ.
    fn change_to(&self, next: &Self, at: Wall) -> Option<Change> {
        let before = self.state(at.back(INSTANT));
        let failure = next.state(at);
        let any = self.changes.first().or(next.changes.first()).filter(|_| before != failure)?;
        let earlier = &next.changes[..next.changes.partition_point(|change| change.at <= at)];
        let is_accepted = failure.is_some() && earlier.last().is_some_and(|last| last.is_accepted);
        let failed_before = before.is_some() && failure.is_some();
        Some(Change { at, failure, is_accepted, failed_before, ..any.clone() })
    }

    /// `None` if the pair worked, or was not measured.
    fn state(&self, at: Wall) -> Option<Failure> {
        let minute = Minute::of(at);
        let sample = self.samples.get(&minute).filter(|sample| !sample.unmeasured.contains(at))?;
        let changes: Vec<_> = self.changes_in(&(minute.plus(-1)..=minute)).iter().collect();
        state_at(sample, self.samples.get(&minute.plus(-1)), &changes, at)
    }
}
