//! Decides which nodes, paths and checks a receiver hears about.

use canary_core::{NodeName, ServiceCheck, Snapshot, ZONE};
use canary_insight::silences::covers_node;

/// A receiver's options `only` and `except`. Each entry is a label, or the name of a node or check.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Selection {
    /// The receiver only hears about what matches one of these. Empty for everything.
    pub only: Vec<String>,
    /// It never hears about what matches one of these.
    pub except: Vec<String>,
}

impl Selection {
    /// Whether the receiver hears about everything.
    pub fn is_everything(&self) -> bool {
        self.only.is_empty() && self.except.is_empty()
    }

    /// Whether it hears about any of these nodes.
    pub(crate) fn has_any_node(&self, nodes: &[NodeName], snapshot: &Snapshot) -> bool {
        self.has_any_path(nodes, nodes, snapshot)
    }

    /// Whether it hears about any path between two sides. A path matches by either end.
    pub(crate) fn has_any_path(
        &self,
        one: &[NodeName],
        other: &[NodeName],
        snapshot: &Snapshot,
    ) -> bool {
        let [one, other] = [one, other].map(|side| {
            Vec::from_iter(side.iter().filter(|node| !matches(&self.except, node, snapshot)))
        });
        let mut ends = one.iter().chain(&other);
        !one.is_empty()
            && !other.is_empty()
            && (self.only.is_empty() || ends.any(|node| matches(&self.only, node, snapshot)))
    }

    /// Whether it hears about a check. `zone` is set if the check only fails from there.
    pub(crate) fn has_check(
        &self,
        check: &ServiceCheck,
        zone: Option<&str>,
        snapshot: &Snapshot,
    ) -> bool {
        let labels = &snapshot.check_labels;
        let [is_wanted, is_excepted] = [&self.only, &self.except].map(|entries| {
            entries.iter().any(|entry| {
                labels.matches(entry, check)
                    || zone.is_some_and(|zone| entry.split_once('=') == Some((ZONE, zone)))
            })
        });
        // Another host may have the check in its own settings, with any label.
        let may_be_wanted = !labels.knows(check) && self.only.iter().any(|of| of.contains('='));
        (self.only.is_empty() || is_wanted || may_be_wanted) && !is_excepted
    }
}

fn matches(entries: &[String], node: &NodeName, snapshot: &Snapshot) -> bool {
    let record = match snapshot.member(node) {
        Some(member) => &member.record,
        None if *node == snapshot.me.name => &snapshot.me,
        None => return entries.iter().any(|entry| entry == node.as_str()),
    };
    entries.iter().any(|entry| covers_node(entry, record))
}
