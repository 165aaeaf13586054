//! Lets bots with different lists of receivers share the ledger of each one that they both have.
//!
//! A row refers to a receiver by its position. Bots with the same list need nothing more, so a bot
//! only publishes its list once it has seen a bot with another one.

use canary_core::{Row, RowEntry, Snapshot, Time, Topic};
use canary_insight::Output;

use crate::types::slot::{RECEIVERS_MAX, Slot};

/// This bot's list, until it's published.
#[derive(Debug, Default)]
pub(crate) struct ReceiverList {
    group: u64,
    unpublished: Vec<u64>,
}

impl ReceiverList {
    /// `identities` has the [`Slot::identity`] of each position.
    pub(crate) fn new(group: u64, identities: Vec<u64>) -> Self {
        Self { group, unpublished: identities }
    }

    /// The entry then stays, so that a bot that returns from a partition can read it at once.
    pub(crate) fn publish_if_needed(&mut self, snapshot: &Snapshot) -> Option<Output> {
        let mut lists = snapshot.present().filter_map(|member| member.row.as_ref()?.sent_alerts());
        if self.unpublished.is_empty() || lists.all(|list| list.receiver == self.group) {
            return None;
        }
        self.publish()
    }

    pub(crate) fn publish(&mut self) -> Option<Output> {
        let packed = self.unpublished.drain(..).flat_map(u64::to_le_bytes).collect();
        Output::entry(RowEntry::new(Topic::Receivers, packed), true)
    }
}

/// The position of the receiver in a row with another list. `None` if that list lacks it.
///
/// If either list has it twice, the two may differ in their options. A duplicate notification is
/// then better than a ledger that holds one back.
pub(super) fn position_in(row: &Row, slot: Slot) -> Option<u8> {
    let identity = slot.identity?.to_le_bytes();
    let (packed, _) = row.entry(Topic::Receivers, Time::ZERO)?;
    let listed = packed.chunks(identity.len()).zip(0..RECEIVERS_MAX as u8);
    let mut positions = listed.filter(|(other, _)| *other == identity).map(|(_, at)| at);
    positions.next().filter(|_| positions.next().is_none())
}
