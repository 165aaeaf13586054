//! How much of the mesh this bot has lost. The sides of a cut cannot tell each other what they have
//! sent, so this decides the id of an alert, and who sends first.

use std::cmp::Ordering;
use std::time::Duration;

use canary_core::{NodeName, Snapshot, Time, stable_hash};

use super::down::{Down, Failure};
use super::turn::lone_turn;
use crate::model::MODEL;
use crate::types::incident::Id;

/// The size of the side of this bot, compared with that of the nodes that it has lost.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Isolation {
    #[default]
    None,
    /// The other half has the first name.
    Half,
    Minority,
    Alone,
}

impl Isolation {
    pub(super) fn new<'a>(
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
pub(super) fn side(snapshot: &Snapshot, hidden: &[NodeName]) -> Vec<NodeName> {
    let mut side: Vec<_> = snapshot.present().map(|node| node.record.name.clone()).collect();
    side.retain(|name| hidden.binary_search(name).is_err());
    side.insert(side.partition_point(|name| *name < snapshot.me.name), snapshot.me.name.clone());
    side
}

/// If this bot has lost several nodes and hears none, how long it waits before it sends to a chat.
pub(super) fn lone_wait(down: &Down, main: &Snapshot, hidden: &[NodeName]) -> Option<Duration> {
    let lost = down.failures.values().filter(|of| of.goes_on()).filter_map(Failure::main_host);
    let is_alone = Isolation::new(lost.clone(), main, hidden) == Isolation::Alone;
    let rank = lost.clone().filter(|name| **name < main.me.name).count();
    is_alone.then(|| lone_turn(rank, lost.count()))
}

/// The hosts that this bot has lost since some time.
#[derive(Clone, Debug)]
pub(super) struct Cut {
    pub(super) isolation: Isolation,
    /// All that began to fail from this time on belongs to the cut.
    pub(super) from: Time,
    /// Sorted.
    pub(super) lost: Vec<NodeName>,
    /// The id that all bots use if they are cut off from most others.
    pub(super) shared_id: Id,
}

impl Cut {
    pub(super) fn since(began: Time, down: &Down, main: &Snapshot, hidden: &[NodeName]) -> Self {
        let from = began.back(MODEL.together);
        let mut lost = Vec::new();
        let mut lost_before = Vec::new();
        for failure in down.failures.values().filter(|failure| failure.goes_on()) {
            let hosts = if failure.began >= from { &mut lost } else { &mut lost_before };
            hosts.extend(failure.main_host().cloned());
        }
        lost.sort_unstable();
        lost_before.sort_unstable();
        // A bot that was cut off earlier may still hold the id of its own cut.
        let mut text = "cut off from most nodes".to_owned();
        for name in lost_before {
            text += &format!(" {name}");
        }
        let isolation = Isolation::new(lost.iter(), main, hidden);
        Self { isolation, from, lost, shared_id: Id(stable_hash(text.bytes())) }
    }
}
