//! The mesh ID, which keeps this mesh's pages apart from all others at the same pager.
//!
//! A pager wakes nobody for a key that's already open, and an alert's own id only depends on its
//! fault. So the key also has a random number that's as old as the ledgers. Two meshes have different
//! ones, and a mesh that has lost its ledgers gets a new one.
//!
//! Each bot starts with an ID of its own, and adopts the one that most bots publish. The newest wins
//! a tie, so that one bot with an outdated disk can't bring back the ID of a lost ledger.

use std::collections::BTreeMap;

use canary_core::{MemberView, Reader, RowEntry, Snapshot, Status, Time, Topic, put_varint};
use canary_insight::{Latest, Output};

pub(crate) const FILE: &str = "mesh-id";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct MeshId {
    /// In milliseconds since the Unix epoch.
    created_at: u64,
    number: u64,
}

impl MeshId {
    /// A bot's incarnation is the time of its start, and its instance is random.
    fn new(snapshot: &Snapshot) -> Self {
        Self { created_at: snapshot.me.incarnation.0, number: snapshot.me.instance.0 }
    }

    /// A member's ID, and whether its keys have it.
    fn published_by(member: &MemberView) -> Option<(Self, bool)> {
        let (packed, _) = member.row.as_ref()?.entry(Topic::MeshId, Time::ZERO)?;
        let mut reader = Reader(packed);
        let id = Self { created_at: reader.varint().ok()?, number: reader.varint().ok()? };
        Some((id, reader.varint().ok()? != 0))
    }

    fn entry(self, is_used: bool) -> Option<RowEntry> {
        let mut packed = Vec::new();
        put_varint(&mut packed, self.created_at);
        put_varint(&mut packed, self.number);
        put_varint(&mut packed, is_used.into());
        RowEntry::new(Topic::MeshId, packed)
    }
}

/// This bot's choice of the mesh ID.
#[derive(Debug, Default)]
pub(crate) struct Agreement {
    id: Option<MeshId>,
    /// False while a member may run 0.5.0, which would resolve alerts by keys without the ID.
    is_used: bool,
    published: Latest<Option<(MeshId, bool)>>,
    stored: Latest<String>,
}

impl Agreement {
    /// Returns `None` if the file is damaged. The bot then gets the ID from its peers.
    pub(crate) fn restore(&mut self, text: &str) -> Option<()> {
        let mut fields = text.split_whitespace();
        let number = u64::from_str_radix(fields.next()?, 16).ok()?;
        let created_at = fields.next()?.parse().ok()?;
        self.is_used = fields.next()?.parse().ok()?;
        self.id = Some(MeshId { created_at, number });
        self.stored.replace(text.to_owned());
        Some(())
    }

    /// Reads the other bots' rows, and publishes and stores the result.
    pub(crate) fn exchange(&mut self, snapshot: &Snapshot, outputs: &mut Vec<Output>) {
        let own = self.id.unwrap_or_else(|| MeshId::new(snapshot));
        let mut votes = BTreeMap::from([(own, 1_usize)]);
        let mut users = 0;
        for (id, is_used) in snapshot.present().filter_map(MeshId::published_by) {
            *votes.entry(id).or_default() += 1;
            users += usize::from(is_used);
        }
        let voters: usize = votes.values().sum();
        let winner = votes.into_iter().max_by_key(|(id, count)| (*count, *id));
        let id = winner.map_or(own, |(id, _)| id);
        self.id = Some(id);

        if snapshot.nodes().any(needs_keys_without_id) {
            self.is_used = false;
        } else if snapshot.settled {
            // Most of the others may still know the release of a node that's dead by now.
            let do_most_use_it = 2 * users >= voters;
            self.is_used |= do_most_use_it || !snapshot.nodes().any(has_unknown_release);
        }

        if self.published.replace(Some((id, self.is_used))) {
            outputs.extend(Output::entry(id.entry(self.is_used), false));
        }
        let text = format!("{:016x} {} {}\n", id.number, id.created_at, self.is_used);
        if self.stored.replace(text.clone()) {
            outputs.push(Output::File { name: FILE.to_owned(), text });
        }
    }

    /// The part of a new alert's key that identifies the mesh.
    pub(crate) fn key_prefix(&self, snapshot: &Snapshot) -> String {
        let name = snapshot.me.mesh.as_str();
        match self.id.filter(|_| self.is_used) {
            Some(id) => format!("{name}/{:016x}", id.number),
            None => name.to_owned(),
        }
    }
}

/// Whether a node runs 0.5.0, or will when it's back.
fn needs_keys_without_id(member: &MemberView) -> bool {
    let Some(row) = &member.row else { return false };
    let is_gone =
        member.status == Status::Left && row.entry(Topic::Returning, Time::ZERO).is_none();
    !is_gone && row.frame().release().is_some_and(|release| release.as_str().starts_with("0.5."))
}

/// A bot doesn't have the row of a node that died before its own start.
fn has_unknown_release(member: &MemberView) -> bool {
    member.status == Status::Dead && member.takes_part && member.row.is_none()
}
