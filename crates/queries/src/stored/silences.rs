//! The silences of the past.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use canary_core::check_path::target_name;
use canary_core::{NodeName, Record, ServiceCheck, Snapshot, Wall};
use canary_history::{Maintenance, Outage, Planned, Spans};
use canary_insight::silences::{EVERYTHING, covers_node, covers_service, entries};
use canary_insight::{Impairment, Kind};

use super::coverage::Coverage;
use super::episodes::{Episode, events, fails_probes, parse_all};
use super::layout::Layout;
use crate::json::{Event, Silence, parse_time};

/// A recorded silence.
pub struct PastSilence {
    covers: Vec<String>,
    /// The entries that a person named. Only their downtime can be planned maintenance.
    planned: Vec<String>,
    pub(crate) reason: String,
    pub(crate) whole: Maintenance,
    coverage: Coverage,
}

impl PastSilence {
    fn new(silence: Silence, whole: Maintenance) -> Self {
        let mut covers = Vec::new();
        let mut planned = Vec::new();
        // An older bot has recorded the limits among the entries.
        for entry in entries::unpack(&silence.covers) {
            covers.push(entry.name.to_owned());
            if entry.severity.is_none() && !silence.severity_limits.contains_key(entry.name) {
                planned.push(entry.name.to_owned());
            }
        }
        Self { covers, planned, reason: silence.reason, whole, coverage: Coverage::default() }
    }

    /// Those that apply in a period.
    pub(crate) fn all(records: &[canary_history::Record], period: &Range<Wall>) -> Vec<Self> {
        let mut all: BTreeMap<String, Self> = BTreeMap::new();
        // Most events are about something else, and need not be parsed.
        for stored in events(records).filter(|stored| stored.text.contains("\"silence\":{")) {
            let (at, Ok(event)) = (stored.at, serde_json::from_str::<Event>(&stored.text)) else {
                continue;
            };
            let Some(silence) = event.silence else { continue };
            let [from, until] = [&silence.from, &silence.until].map(|at| parse_time(at));
            let (Some(from), Some(until)) = (from, until) else { continue };
            let whole = Maintenance { set_at: from, time: Spans::from_iter([from..until]) };
            let known =
                &mut all.entry(silence.id.clone()).or_insert(Self::new(*silence, whole)).whole;
            known.set_at = known.set_at.min(at);
            known.time = known.time.within(&(period.start..until.min(period.end))).collect();
        }
        for (id, coverage) in Coverage::all(records) {
            let Some(silence) = all.get_mut(&id) else { continue };
            let set_at = &mut silence.whole.set_at;
            *set_at = coverage.planned_at.map_or(*set_at, |at| at.min(*set_at));
            silence.coverage = coverage;
        }
        all.into_values().filter(|silence| !silence.whole.time.is_empty()).collect()
    }

    /// Whether it is planned maintenance that was set before a fault began.
    pub(crate) fn precedes(&self, episode: &Episode) -> bool {
        !self.planned.is_empty()
            && self.whole.precedes(episode.since)
            && self.whole.time.periods().any(|time| episode.overlaps((time.start, time.end)))
    }

    pub(crate) fn covers_node(&self, node: &Record) -> bool {
        self.covers.iter().any(|entry| covers_node(entry, node))
    }

    pub(crate) fn plans_downtime_of(&self, node: &Record) -> bool {
        self.planned.iter().any(|entry| covers_node(entry, node))
    }

    /// Whether it applied to the check with these forms, as planned maintenance or not.
    pub(crate) fn covers_check(&self, forms: &[ServiceCheck], snapshot: &Snapshot) -> bool {
        let mut unplanned = self.covers.clone();
        unplanned.retain(|entry| !self.planned.contains(entry));
        self.covers.iter().any(|entry| entry == EVERYTHING)
            || self.maintenance_of(forms, snapshot).is_some()
            || !unplanned.is_empty()
                && forms.iter().any(|form| covers_service(&unplanned, form, snapshot))
    }

    /// The part of it that was planned for such a check. If the check only came under it later, it
    /// counts as set from then.
    fn maintenance_of(&self, forms: &[ServiceCheck], snapshot: &Snapshot) -> Option<Maintenance> {
        // 0.6.0 didn't record what a silence covered.
        let Some(covered) = self.coverage.time_of(forms) else {
            let is_covered = forms.iter().any(|form| covers_service(&self.planned, form, snapshot));
            return is_covered.then(|| self.whole.clone());
        };
        let set_at = self.whole.set_at.max(covered.periods().next()?.start);
        let time = self.whole.time.and(&covered);
        (!time.is_empty()).then_some(Maintenance { set_at, time })
    }
}

/// The silences of some nodes, in the period of the layout. For a service, `checks` are its present
/// check and its former ones.
pub fn planned(
    silences: &[PastSilence],
    nodes: &BTreeSet<NodeName>,
    checks: &[ServiceCheck],
    episodes: &[&Episode],
    layout: &Layout,
    snapshot: &Snapshot,
) -> Planned {
    let service = checks.first().map(target_name);
    let mut covered: BTreeMap<NodeName, Vec<Maintenance>> = BTreeMap::new();
    for silence @ PastSilence { whole, .. } in silences {
        let all = nodes.iter().map(|node| (node.clone(), whole.time.clone())).collect();
        if let Some(name) = &service {
            let own = silence.maintenance_of(checks, snapshot);
            covered.entry(name.clone()).or_default().extend(own);
        }
        for (name, time) in layout.passing(&all, |node| silence.plans_downtime_of(node)) {
            covered.entry(name).or_default().push(Maintenance { set_at: whole.set_at, time });
        }
    }
    let mut outages = Vec::new();
    for episode @ Episode { incident, affected, .. } in
        episodes.iter().copied().filter(|of| has_failures(of))
    {
        let sides = match &service {
            Some(name) => [affected.hosts.as_ref().unwrap_or(nodes).clone(), [name.clone()].into()],
            None => [&incident.pairs.sources, &incident.pairs.targets].map(parse_all),
        };
        outages.push(Outage { time: episode.span(), sides });
    }
    Planned::new(covered, outages)
}

fn has_failures(episode @ Episode { incident, .. }: &Episode) -> bool {
    match incident.known_kind() {
        _ if incident.is_critical() => true,
        Some(Kind::CheckFailed) => {
            matches!(episode.impairment(), None | Some(Impairment::Errors))
        }
        Some(Kind::ShortBreaks(_) | Kind::SomeConnectionsFail(_)) => true,
        kind => kind.is_some_and(fails_probes),
    }
}
