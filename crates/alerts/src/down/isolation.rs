//! Measures how much of the mesh this bot has lost.
//!
//! The sides of a partition can't tell each other what they've sent, so this decides an alert's id
//! and who sends first.

use std::cmp::Ordering;

use canary_core::{NodeName, Snapshot};

/// How the size of this bot's side compares with the number of nodes that it has lost.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Isolation {
    #[default]
    None,
    /// The sides are equal, and the other one has the name that sorts first.
    Half,
    Minority,
    Alone,
}

impl Isolation {
    pub(crate) fn new<'a>(
        lost: impl Iterator<Item = &'a NodeName> + Clone,
        snapshot: &Snapshot,
        hidden: &[NodeName],
    ) -> Self {
        let Some(first_lost) = lost.clone().min() else { return Self::None };
        let side = side(snapshot, hidden);
        match lost.count().cmp(&side.len()) {
            Ordering::Greater if side.len() == 1 => Self::Alone,
            Ordering::Greater => Self::Minority,
            Ordering::Equal if *first_lost < side[0] => Self::Half,
            Ordering::Equal | Ordering::Less => Self::None,
        }
    }
}

/// This bot and the nodes that it hears, sorted.
pub(crate) fn side(snapshot: &Snapshot, hidden: &[NodeName]) -> Vec<NodeName> {
    let mut side: Vec<_> = snapshot.present().map(|node| node.record.name.clone()).collect();
    side.retain(|name| hidden.binary_search(name).is_err());
    side.insert(side.partition_point(|name| *name < snapshot.me.name), snapshot.me.name.clone());
    side
}
