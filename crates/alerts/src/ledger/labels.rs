//! Derives an alert's labels from its culprit.

use std::collections::BTreeSet;

use canary_core::{NodeName, Reader, ServiceCheck, Snapshot, ZONE};
use canary_insight::{Culprit, Group, IncidentState, packed};

/// The labels that say where a fault is. Alertmanager routes by them, and treats different labels
/// as a different alert.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct AlertLabels {
    /// The blamed nodes, separated by commas. May be empty.
    pub node: String,
    /// The zones of those nodes, or the blamed zones, also separated by commas.
    pub zone: String,
    /// The labels of the failing checks. Only a label set has them.
    pub of_checks: Vec<(String, String)>,
}

impl AlertLabels {
    pub(crate) fn of(culprit: &Culprit, snapshot: &Snapshot) -> Self {
        let (nodes, groups): (Vec<&NodeName>, Vec<&Group>) = match culprit {
            Culprit::Node(node) => (vec![node], vec![]),
            Culprit::Path { source, target, .. } => (vec![source, target], vec![]),
            Culprit::Nodes(group) => (vec![], vec![group]),
            Culprit::Groups { from, to, .. } => (vec![], vec![from, to]),
            Culprit::Target(_) => (vec![], vec![]),
        };
        let of_nodes = nodes.iter().filter_map(|node| label_of(node, "zone", snapshot));
        let of_groups = groups.iter().filter_map(|group| zone_of(group, snapshot));
        Self {
            node: joined(nodes.iter().map(|node| node.as_str()).collect()),
            zone: joined(of_nodes.chain(of_groups).filter(|zone| *zone != "*").collect()),
            of_checks: Vec::new(),
        }
    }

    pub(crate) fn of_host(name: &NodeName, snapshot: &Snapshot) -> Self {
        Self::of(&Culprit::Node(name.clone()), snapshot)
    }

    /// Adds a check's own labels.
    pub(crate) fn with_check(mut self, check: &ServiceCheck, snapshot: &Snapshot) -> Self {
        let labels = snapshot.check_labels.of(check);
        self.of_checks = labels.map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
        self
    }

    /// Whether a check has exactly the labels that these have from their checks.
    pub(crate) fn are_of(&self, check: &ServiceCheck, snapshot: &Snapshot) -> bool {
        let own = self.of_checks.iter().map(|(key, value)| (key.as_str(), value.as_str()));
        own.eq(snapshot.check_labels.of(check))
    }

    /// The labels of an incident. Each of its checks may have other ones.
    pub(crate) fn of_incident(incident: &IncidentState, snapshot: &Snapshot) -> BTreeSet<Self> {
        let place = Self::of(&incident.culprit, snapshot);
        let checks = incident.checks.iter().map(|check| place.clone().with_check(check, snapshot));
        if incident.checks.is_empty() { [place].into() } else { checks.collect() }
    }

    /// Leaves out the labels of checks, which [`LabelSets`](super::label_sets::LabelSets) packs.
    pub(crate) fn pack(&self, out: &mut Vec<u8>) {
        packed::put_text(out, &self.node);
        packed::put_text(out, &self.zone);
    }

    pub(crate) fn read(reader: &mut Reader<'_>) -> Option<Self> {
        let node = packed::read_text(reader)?.to_owned();
        Some(Self { node, zone: packed::read_text(reader)?.to_owned(), of_checks: Vec::new() })
    }
}

/// The zone that a group is named after, or else the one that all its nodes are in.
fn zone_of<'a>(group: &'a Group, snapshot: &'a Snapshot) -> Option<&'a str> {
    if let Some(zone) = group.label.as_ref().and_then(|label| label.strip_prefix("zone=")) {
        return Some(zone);
    }
    only_zone(&group.nodes, snapshot)
}

/// The zone that all of these nodes are in, if there is one.
pub(crate) fn only_zone<'a>(nodes: &[NodeName], snapshot: &'a Snapshot) -> Option<&'a str> {
    let mut zones: BTreeSet<_> = nodes.iter().map(|node| label_of(node, ZONE, snapshot)).collect();
    zones.pop_first()?.filter(|_| zones.is_empty())
}

pub(crate) fn label_of<'a>(node: &NodeName, key: &str, snapshot: &'a Snapshot) -> Option<&'a str> {
    if *node == snapshot.me.name {
        return snapshot.me.labels.value(key);
    }
    snapshot.member(node)?.record.labels.value(key)
}

fn joined(values: BTreeSet<&str>) -> String {
    Vec::from_iter(values).join(",")
}
