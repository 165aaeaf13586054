//! Remembers the outages that were found too late to become incidents.
//!
//! Nobody probes a host that only dials out, so it is found dead after about 11 s. If its link
//! flaps, each outage may end before its finding has lasted. Together they are still a series.

use std::collections::VecDeque;
use std::ops::Range;
use std::time::Duration;

use canary_core::Wall;

use super::tracked::TrackedFinding;
use crate::model::harm::REPEATS_MIN;
use crate::model::limits::{ALERT_QUIET_MIN, CLOSED_MAX, REOPENED_WITHIN};
use crate::types::clock_step::ClockStep;
use crate::types::finding::{Finding, Key};
use crate::types::incident::{Kind, Pairs};

/// The length of such an outage. Between hosts that probe each other, it would have an incident.
const LENGTH: Range<Duration> = Duration::from_secs(10)..ALERT_QUIET_MIN;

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
        let Some(outage) = brief_outage(gone).filter(|_| gone.has_lost_hosts) else { return };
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

/// Whether a finding has returned so often that it need not last.
pub(super) fn completes_series(tracked: &TrackedFinding) -> bool {
    let brief = tracked.outages().iter().filter(|outage| is_brief(outage));
    shows_lost_hosts(&tracked.finding)
        && brief_outage(tracked).is_some()
        && brief.count() >= REPEATS_MIN
}

/// Whether it is certain that some hosts cannot be reached.
pub(super) fn shows_lost_hosts(finding: &Finding) -> bool {
    finding.network().is_none()
        && finding.has_no_hold()
        && matches!(finding.kind, Kind::NodeUnreachable | Kind::Partition)
}

/// The latest outage of a finding, if it is brief.
fn brief_outage(tracked: &TrackedFinding) -> Option<&Range<Wall>> {
    tracked.outages().last().filter(|outage| is_brief(outage))
}

fn is_brief(outage: &Range<Wall>) -> bool {
    LENGTH.contains(&outage.end.since(outage.start))
}
