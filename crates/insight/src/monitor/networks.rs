//! The further networks of a host, such as one for storage.
//!
//! Each is a mesh of its own, with the same diagnosis as the main network. [`roll`] says which nodes
//! belong to it, and [`Merger`] adds its incidents to those of the main network.

mod merger;
mod shared;

use std::collections::BTreeMap;
use std::sync::Arc;

use canary_core::{NodeName, Now, Snapshot, Status, Wall, stable_hash};

pub use self::merger::{Assessed, Merger};
use crate::conclude::silences::{Silence, SilenceMarker};
use crate::find::roll;
use crate::insight::{Insight, assess};
use crate::types::assessment::Assessment;
use crate::types::facts::pulse::View;
use crate::types::facts::reach::RuleState;
use crate::types::incident::{Course, Id, IncidentState, Kind};
use crate::wording::networks as wording;

/// Explains the snapshots of one further network.
#[derive(Debug)]
pub struct Network {
    name: String,
    insight: Insight,
    marker: SilenceMarker,
}

impl Network {
    /// Creates an instance that has seen no snapshot.
    pub fn new(name: &str) -> Self {
        Self { name: name.to_owned(), insight: Insight::new(), marker: SilenceMarker::default() }
    }

    /// See [`Insight::resume`].
    pub fn resume(&mut self, open: BTreeMap<Id, Wall>, now: Now) {
        let open = open.into_iter().map(|(id, since)| (translate(id, &self.name), since));
        self.insight.resume(open.collect(), now);
    }

    /// See [`Insight::pulse`].
    pub fn pulse(&self) -> Arc<View> {
        self.insight.pulse()
    }

    /// Finds the problems of this network. `silences` are those of the main mesh.
    pub fn assess(
        &mut self,
        snapshot: &Snapshot,
        main: Main<'_>,
        silences: &[Silence],
    ) -> Assessment {
        let mut report = assess(&mut self.insight, snapshot);
        let Assessment { open, closed, events, waiting, .. } = &mut report;
        let of_events = events.iter_mut().map(|event| &mut event.incident);
        for incident in open.iter_mut().chain(closed).chain(of_events) {
            let main_works = incident.is_open() && main.works_for(incident);
            let incident = Arc::make_mut(incident);
            incident.id = translate(incident.id, &self.name);
            // Only the main network shows the state of a host and of its bot.
            if matches!(incident.kind, Kind::BotDown | Kind::HostCutOff)
                && incident.subkind.is_none()
            {
                incident.kind = Kind::NodeUnreachable;
            }
            wording::add_to_incident(&self.name, main_works, incident);
        }
        for finding in waiting {
            finding.id = translate(finding.id, &self.name);
        }
        // A rule may match no node of this network, and this bot may be the only one in it.
        Arc::make_mut(&mut report.reach).problems.clear();
        let holds = |rule: &RuleState| rule.broken + rule.not_measured() == 0;
        report.is_green = report.open.is_empty()
            && report.coverage.ok == report.coverage.pairs()
            && report.reach.rules.iter().all(holds)
            && roll::is_complete(&self.name, main.snapshot, snapshot);
        report.quoted = report.open.first().map(|first| first.id);
        report.verdict =
            wording::verdict(&self.name, &report.open, report.is_green, &report.coverage);
        report.network = Some(self.name.clone());
        self.marker.mark(&mut report, &silences_in(&self.name, silences), snapshot);
        report
    }
}

/// The main network, without the incidents of the others.
#[derive(Clone, Copy, Debug)]
pub struct Main<'a> {
    /// Its state.
    pub snapshot: &'a Snapshot,
    /// Its problems.
    pub report: &'a Assessment,
}

impl Main<'_> {
    /// Whether the bot of a node runs and can be reached.
    fn is_up(self, node: &NodeName) -> bool {
        let is_alive = self.snapshot.member(node).is_some_and(|of| of.status == Status::Alive);
        is_alive || *node == self.snapshot.me.name
    }

    /// Whether the pairs of an incident have no known problem on the main network.
    fn works_for(self, incident: &IncidentState) -> bool {
        let is_blamed = self.report.open.iter().any(|other| other.culprit == incident.culprit);
        !is_blamed && !self.explains(incident, incident.id)
    }

    /// Whether a problem of a host or of the main network is the cause of an incident, too. `id` is
    /// the one that it would have on the main network.
    fn explains(self, incident: &IncidentState, id: Id) -> bool {
        let Assessment { open, waiting, .. } = self.report;
        if matches!(incident.kind, Kind::ObserverUnreliable | Kind::VersionSkew)
            || open.iter().any(|other| other.id == id && other.severity >= incident.severity)
            || waiting.iter().any(|other| other.id == id)
        {
            return true;
        }
        let blamed = incident.culprit.nodes();
        if !blamed.is_empty() && !blamed.iter().any(|node| self.is_up(node)) {
            return true;
        }
        if incident.pairs.sources.is_empty() {
            return false;
        }
        let mut pairs = incident.pairs.clone();
        pairs.sources.retain(|node| self.is_up(node));
        pairs.targets.retain(|node| self.is_up(node));
        let covers = |other: &Arc<IncidentState>| {
            let is_same_harm = (other.course, other.subkind) == (incident.course, incident.subkind);
            (is_same_harm || is_outage(other))
                && other.severity >= incident.severity
                && other.pairs.cover(&pairs)
        };
        !pairs.overlap(&pairs) || open.iter().any(covers)
    }
}

/// Whether no packet passes between the pairs of an incident.
fn is_outage(incident: &IncidentState) -> bool {
    incident.course == Course::Outage && incident.subkind.is_none()
}

/// Converts the id of an incident on the main network to that on a further one, and back.
fn translate(id: Id, network: &str) -> Id {
    Id(id.0 ^ stable_hash(network.bytes()))
}

/// The entry of a silence that holds only for one network. The main mesh has all silences.
pub fn only_in(network: &str, entry: &str) -> String {
    format!("{entry}@{network}")
}

/// The silences of the main mesh as they hold for a further network.
pub fn silences_in(network: &str, silences: &[Silence]) -> Vec<Silence> {
    let (mut silences, suffix) = (silences.to_vec(), only_in(network, ""));
    for entry in silences.iter_mut().flat_map(|silence| &mut silence.covers) {
        entry.truncate(entry.strip_suffix(&suffix).unwrap_or(entry).len());
    }
    silences
}
