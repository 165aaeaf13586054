//! A message to a receiver.

use std::collections::BTreeSet;
use std::sync::Arc;

use canary_core::{NodeName, Snapshot};

use crate::types::incident::{Culprit, Group, IncidentState, Severity};

/// The kind of a message about an incident.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageKind {
    /// The incident was opened.
    Opened,
    /// The incident is still open. Only for receivers that forget alerts.
    Repeated,
    /// The incident is over.
    Ended,
}

/// A message that a receiver needs.
#[derive(Clone, Debug)]
pub struct DueAlert {
    /// Describes the fault. Its id is that of the alert.
    pub incident: Arc<IncidentState>,
    /// The incidents that the message is about, the most important first. There are none if this
    /// bot has not seen the fault.
    pub members: Vec<Arc<IncidentState>>,
    /// The fault in about ten words.
    pub headline: String,
    /// All messages of an alert have the same ones.
    pub labels: AlertLabels,
    /// The kind of the message.
    pub kind: MessageKind,
    /// The highest severity that the fault had since the alert was opened.
    pub severity: Severity,
    /// The severity that the alert has at the receiver, if it was lower.
    pub severity_before: Option<Severity>,
}

impl DueAlert {
    /// A message about one incident, without labels.
    pub fn new(incident: Arc<IncidentState>, kind: MessageKind) -> Self {
        Self {
            members: vec![Arc::clone(&incident)],
            headline: incident.headline(),
            labels: AlertLabels::default(),
            kind,
            severity: incident.severity,
            severity_before: None,
            incident,
        }
    }
}

/// The place of a fault, by which Alertmanager routes its alert. With other labels, it would be
/// another alert.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct AlertLabels {
    /// The blamed nodes, with commas between them. It may be empty.
    pub node: String,
    /// Their zones, or the blamed zones, in the same form.
    pub zone: String,
}

impl AlertLabels {
    pub(super) fn of(culprit: &Culprit, snapshot: &Snapshot) -> Self {
        let (nodes, groups): (Vec<&NodeName>, Vec<&Group>) = match culprit {
            Culprit::Node(node) => (vec![node], vec![]),
            Culprit::Path { source, target, .. } => (vec![source, target], vec![]),
            Culprit::Nodes(group) => (vec![], vec![group]),
            Culprit::Groups { from, to, .. } => (vec![], vec![from, to]),
            Culprit::Target(_) => (vec![], vec![]),
        };
        let of_nodes = nodes.iter().filter_map(|node| label_of(node, "zone", snapshot));
        let of_groups =
            groups.iter().filter_map(|group| group.label.as_ref()?.strip_prefix("zone="));
        Self {
            node: joined(nodes.iter().map(|node| node.as_str()).collect()),
            zone: joined(of_nodes.chain(of_groups).filter(|zone| *zone != "*").collect()),
        }
    }
}

fn label_of<'a>(node: &NodeName, key: &str, snapshot: &'a Snapshot) -> Option<&'a str> {
    if *node == snapshot.me.name {
        return snapshot.me.labels.value(key);
    }
    snapshot.member(node)?.record.labels.value(key)
}

fn joined(values: BTreeSet<&str>) -> String {
    Vec::from_iter(values).join(",")
}
