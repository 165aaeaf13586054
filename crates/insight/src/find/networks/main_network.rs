//! Decides whether the main network explains an incident of an additional one. A host that dies fails on
//! all its networks, and must be one incident.

use canary_core::{NodeName, Snapshot, Status};

use crate::track::Tracker;
use crate::types::finding::Finding;
use crate::types::incident::{Course, IncidentState, Kind, PathSymptom};

/// The state and the problems of the main network.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MainNetwork<'a> {
    pub(crate) snapshot: &'a Snapshot,
    pub(crate) tracker: &'a Tracker,
    /// The findings of this observation, if they are known yet.
    pub(crate) present: &'a [Finding],
}

impl<'a> MainNetwork<'a> {
    /// Whether the pairs of an incident of this additional network have no known problem here.
    pub(crate) fn works_for(self, incident: &IncidentState, network: &str) -> bool {
        !self.faults().any(|fault| fault.culprit == incident.culprit)
            && !self.explains(incident, network)
    }

    /// Whether a problem of a host or of the main network is the cause of such an incident, too.
    pub(super) fn explains(self, incident: &IncidentState, network: &str) -> bool {
        incident.kind.symptom() == PathSymptom::Unreliable
            || incident.kind == Kind::VersionSkew
            || self.has_same_finding(incident, network)
            || self.has_lost_culprit(incident)
            || self.has_broken_pairs(incident)
    }

    fn has_same_finding(self, incident: &IncidentState, network: &str) -> bool {
        let id = incident.id.translate(network);
        let mut same = self.findings().filter(|finding| finding.key.id() == id);
        same.any(|one| one.severity >= incident.severity || !self.tracker.is_open(&one.key))
    }

    fn has_lost_culprit(self, incident: &IncidentState) -> bool {
        let blamed = incident.culprit.nodes();
        !blamed.is_empty() && !blamed.iter().any(|node| self.is_up(node))
    }

    /// Whether each pair of an incident has a node that is down, or does as badly here.
    fn has_broken_pairs(self, incident: &IncidentState) -> bool {
        if incident.pairs.sources.is_empty() {
            return false;
        }
        let mut pairs = incident.pairs.clone();
        pairs.sources.retain(|node| self.is_up(node));
        pairs.targets.retain(|node| self.is_up(node));
        let mut as_bad = self.faults().filter(|fault| is_as_bad(fault, incident));
        !pairs.overlap(&pairs) || as_bad.any(|fault| fault.pairs.cover(&pairs))
    }

    /// Whether the bot of a node runs and can be reached.
    fn is_up(self, node: &NodeName) -> bool {
        let is_alive = self.snapshot.member(node).is_some_and(|of| of.status == Status::Alive);
        is_alive || *node == self.snapshot.me.name
    }

    fn findings(self) -> impl Iterator<Item = &'a Finding> {
        self.present.iter().chain(self.tracker.findings())
    }

    /// The findings that are incidents, or that only have to last.
    fn faults(self) -> impl Iterator<Item = &'a Finding> {
        self.findings().filter(move |one| one.has_no_hold() || self.tracker.is_open(&one.key))
    }
}

fn is_as_bad(fault: &Finding, incident: &IncidentState) -> bool {
    let is_same_impact =
        fault.course() == incident.course && fault.kind.detail() == incident.kind.detail();
    let is_outage = fault.course() == Course::Outage && fault.kind.is_plain();
    (is_same_impact || is_outage) && fault.severity >= incident.severity
}
