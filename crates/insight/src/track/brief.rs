//! Remembers the outages that were found too late to become incidents.
//!
//! Nobody probes a host that only dials out, so it is found dead after about 11 s. If its link
//! flaps, each outage may end before its finding has lasted. Together they are still a series.

use std::collections::VecDeque;
use std::ops::Range;

use canary_core::Wall;

use super::tracked::TrackedFinding;
use crate::model::limits::{CLOSED_MAX, REOPENED_WITHIN};
use crate::types::clock::ClockStep;
use crate::types::finding::{Finding, Key};
use crate::types::incident::Pairs;

/// The latest of these outages for each key, newest first.
#[derive(Debug, Default)]
pub(super) struct BriefOutages(VecDeque<BriefOutage>);

#[derive(Debug)]
struct BriefOutage {
    key: Key,
    pairs: Pairs,
    ended: Wall,
    /// Itself and the earlier outages with its key, also those that had an incident.
    series: Vec<Range<Wall>>,
}

impl BriefOutages {
    /// Takes a finding that is gone without an incident. The `others` are still tracked.
    pub(super) fn note<'a>(
        &mut self,
        gone: &TrackedFinding,
        others: impl Iterator<Item = &'a TrackedFinding>,
    ) {
        let Some(outage) = gone.brief_outage().filter(|_| gone.has_lost_hosts) else { return };
        let Finding { key, pairs, .. } = &gone.finding;
        // The hosts behind a cut are lost one by one, and return one by one.
        let cuts = others.filter(|other| other.has_lost_hosts);
        let tracked = cuts.filter_map(|cut| Some((&cut.finding.pairs, cut.outages().last()?.end)));
        let mut all = tracked.chain(self.0.iter().map(|cut| (&cut.pairs, cut.ended)));
        if all.any(|(cut, ended)| ended > outage.start && cut.cover(pairs)) {
            return;
        }
        self.forget(key);
        self.0.push_front(BriefOutage {
            key: key.clone(),
            pairs: pairs.clone(),
            ended: outage.end,
            series: gone.outages().to_vec(),
        });
        self.0.truncate(CLOSED_MAX);
    }

    /// The outages with this key that ended before a new one `began`. `None` if the latest had an
    /// incident.
    pub(super) fn before(&self, key: &Key, began: Wall) -> Option<Vec<Range<Wall>>> {
        let latest = self.0.iter().find(|outage| outage.key == *key)?;
        Some(latest.series.iter().filter(|outage| outage.end < began).cloned().collect())
    }

    pub(super) fn forget(&mut self, key: &Key) {
        self.0.retain(|outage| outage.key != *key);
    }

    pub(super) fn expire(&mut self, now: Wall) {
        self.0.retain(|outage| now.since(outage.ended) < REOPENED_WITHIN);
    }

    pub(super) fn follow_clock(&mut self, step: ClockStep) {
        for BriefOutage { ended, series, .. } in &mut self.0 {
            step.apply([ended]);
            step.apply(series.iter_mut().flat_map(|outage| [&mut outage.start, &mut outage.end]));
        }
    }
}
