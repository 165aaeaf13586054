//! The mesh ID, which keeps this mesh's pages apart from all others at the same pager.
//!
//! A pager wakes nobody for a key that's already open, and an alert's own id only depends on its
//! fault. So the key also has a random number that's as old as the ledgers. Two meshes have different
//! ones, and a mesh that has lost its ledgers gets a new one.
//!
//! Each bot starts with an ID of its own, and adopts the one that most bots publish. The newest wins
//! a tie, so that one bot with an outdated disk can't bring back the ID of a lost ledger.

use std::collections::BTreeMap;

use canary_core::{MemberView, Reader, RowEntry, Snapshot, Time, Topic, put_varint};
use canary_insight::{Latest, Output};

pub(crate) const FILE: &str = "mesh-id";
/// 0.6.0 expects this flag after the ID, in a row and in the file.
const IS_USED: bool = true;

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

    fn published_by(member: &MemberView) -> Option<Self> {
        let (packed, _) = member.row.as_ref()?.entry(Topic::MeshId, Time::ZERO)?;
        let mut reader = Reader(packed);
        Some(Self { created_at: reader.varint().ok()?, number: reader.varint().ok()? })
    }

    fn entry(self) -> Option<RowEntry> {
        let mut packed = Vec::new();
        put_varint(&mut packed, self.created_at);
        put_varint(&mut packed, self.number);
        put_varint(&mut packed, IS_USED.into());
        RowEntry::new(Topic::MeshId, packed)
    }
}

/// This bot's choice of the mesh ID.
#[derive(Debug, Default)]
pub(crate) struct Agreement {
    id: Option<MeshId>,
    published: Latest<Option<MeshId>>,
    stored: Latest<String>,
}

impl Agreement {
    /// Returns `None` if the file is damaged. The bot then gets the ID from its peers.
    pub(crate) fn restore(&mut self, text: &str) -> Option<()> {
        let mut fields = text.split_whitespace();
        let number = u64::from_str_radix(fields.next()?, 16).ok()?;
        let created_at = fields.next()?.parse().ok()?;
        // Without the flag, the time may have been cut short.
        fields.next()?.parse::<bool>().ok()?;
        self.id = Some(MeshId { created_at, number });
        self.stored.replace(text.to_owned());
        Some(())
    }

    /// Reads the other bots' rows, and publishes and stores the result.
    pub(crate) fn exchange(&mut self, snapshot: &Snapshot, outputs: &mut Vec<Output>) {
        let own = self.id.unwrap_or_else(|| MeshId::new(snapshot));
        let mut votes = BTreeMap::from([(own, 1_usize)]);
        for id in snapshot.present().filter_map(MeshId::published_by) {
            *votes.entry(id).or_default() += 1;
        }
        let winner = votes.into_iter().max_by_key(|(id, count)| (*count, *id));
        let id = winner.map_or(own, |(id, _)| id);
        self.id = Some(id);

        if self.published.replace(Some(id)) {
            outputs.extend(Output::entry(id.entry(), false));
        }
        let text = format!("{:016x} {} {IS_USED}\n", id.number, id.created_at);
        if self.stored.replace(text.clone()) {
            outputs.push(Output::File { name: FILE.to_owned(), text });
        }
    }

    /// The part of a new alert's key that identifies the mesh.
    pub(crate) fn key_prefix(&self, snapshot: &Snapshot) -> String {
        let name = snapshot.me.mesh.as_str();
        match self.id {
            Some(id) => format!("{name}/{:016x}", id.number),
            None => name.to_owned(),
        }
    }
}
