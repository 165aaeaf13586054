//! The reaction to a received gossip message.

use std::collections::{BTreeMap, BTreeSet};

use crate::context::members::Slot;
use crate::message::Exchange;
use crate::row::Version;

/// The data that a peer is missing, according to its message.
#[derive(Debug, Default)]
pub(crate) struct Reaction {
    pub(crate) answer: Exchange,
    /// Members whose rows the peer is missing, with the version that it has.
    pub(crate) rows: BTreeMap<Slot, Version>,
    pub(crate) records: BTreeSet<Slot>,
}

impl Reaction {
    pub(crate) fn lacks(&mut self, slot: Slot, version: Version) {
        let held = self.rows.entry(slot).or_insert(version);
        *held = version.min(*held);
    }
}
