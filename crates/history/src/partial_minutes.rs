//! Finds the recoveries that no run has recorded. A bot that restarts during a fault does not know
//! that its pairs have failed, so their first success is no change. A bot that copies a record may
//! restart between a failure and its end.

use std::collections::{BTreeMap, BTreeSet};

use canary_core::{NodeName, Wall};

use crate::minute::Minute;
use crate::sample::Sample;
use crate::seconds::Seconds;
use crate::segment::Change;

/// The minutes of one pair that have a sample for only a part of their time.
#[derive(Debug, Default)]
pub(crate) struct PartialMinutes(BTreeMap<Minute, Begins>);

/// When the samples of one minute begin.
#[derive(Debug, Default)]
struct Begins {
    /// The earliest one that ends with a failure.
    failing: Option<Wall>,
    /// Those that end with a success.
    working: BTreeSet<Wall>,
}

impl Begins {
    /// When the pair may have recovered in this minute. The changes are sorted.
    fn recovery(&self, minute: Minute, changes: &[Change]) -> Option<Wall> {
        let until_end = &changes[..changes.partition_point(|of| Minute::of(of.at) <= minute)];
        let last = until_end.last().filter(|last| Minute::of(last.at) == minute);
        let Some(failing) = self.failing else {
            let failure = last.filter(|last| last.failure.is_some())?;
            return self.working.iter().copied().find(|at| *at > failure.at);
        };
        let at = *self.working.last()?;
        let fails_later = last.is_some_and(|last| last.at >= at);
        (failing < at || failing == at && !fails_later).then_some(at)
    }
}

impl PartialMinutes {
    pub(crate) fn add(&mut self, minute: Minute, sample: &Sample) {
        if sample.unmeasured == Seconds::NONE {
            return;
        }
        // A run that stops as a minute begins may have a result in it, but no second.
        let first = (!sample.unmeasured).periods(minute).next().map(|first| first.start);
        let begins = self.0.entry(minute).or_default();
        match sample.failure {
            Some(_) => {
                begins.failing =
                    begins.failing.into_iter().chain([first.unwrap_or(minute.start())]).min();
            }
            None => begins.working.extend(first),
        }
    }

    /// Adds the missing recoveries to the changes of the pair, and sorts them.
    pub(crate) fn complete(&self, source: &NodeName, target: &NodeName, changes: &mut Vec<Change>) {
        changes.sort_unstable();
        for (minute, begins) in &self.0 {
            let Some(at) = begins.recovery(*minute, changes) else { continue };
            let next = changes.partition_point(|change| change.at < at);
            let is_recorded =
                changes.get(next).is_some_and(|of| of.failure.is_none() || of.failed_before);
            if !is_recorded {
                let recovery = Change {
                    at,
                    source: source.clone(),
                    target: target.clone(),
                    failure: None,
                    is_accepted: false,
                    failed_before: false,
                };
                changes.insert(next, recovery);
            }
        }
    }
}
