//! Derives an alert's labels from its culprit.

use std::collections::BTreeSet;

use canary_core::{NodeName, Reader, Snapshot};
use canary_insight::{Culprit, Group, packed};

/// The labels that say where a fault is. Alertmanager routes by them, and treats different labels
/// as a different alert.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct AlertLabels {
    /// The blamed nodes, separated by commas. May be empty.
    pub node: String,
    /// The zones of those nodes, or the blamed zones, also separated by commas.
    pub zone: String,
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
        let of_groups =
            groups.iter().filter_map(|group| group.label.as_ref()?.strip_prefix("zone="));
        Self {
            node: joined(nodes.iter().map(|node| node.as_str()).collect()),
            zone: joined(of_nodes.chain(of_groups).filter(|zone| *zone != "*").collect()),
        }
    }

    pub(crate) fn of_host(name: &NodeName, snapshot: &Snapshot) -> Self {
        Self::of(&Culprit::Node(name.clone()), snapshot)
    }

    pub(crate) fn pack(&self, out: &mut Vec<u8>) {
        packed::put_text(out, &self.node);
        packed::put_text(out, &self.zone);
    }

    pub(crate) fn read(reader: &mut Reader<'_>) -> Option<Self> {
        let node = packed::read_text(reader)?.to_owned();
        Some(Self { node, zone: packed::read_text(reader)?.to_owned() })
    }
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
