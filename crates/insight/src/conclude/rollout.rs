//! Works out which revision of the mesh file is the newest, and why some nodes don't run it.

use std::collections::BTreeMap;

use canary_core::{NodeName, Row, Snapshot};

use super::setup::SettingsEntry;
pub use crate::types::facts::setup::Lag;
pub use crate::types::revision::{KeyId, NAMED_MAX, RevisionEntry, Stamp};

/// The newest revision among this bot and the live nodes. `None` if none of them has one.
///
/// While a key is being replaced, the key that signed last counts. A revision that nobody trusts
/// any more only counts if there's no other.
pub fn newest(snapshot: &Snapshot) -> Option<Stamp> {
    let rows = snapshot.present().filter_map(|member| member.row.as_ref()).chain(&snapshot.own_row);
    let mut by_signer = BTreeMap::new();
    for entry in rows.filter_map(|row| RevisionEntry::of(row)) {
        let Some(stamp) = entry.stamp else { continue };
        let is_trusted = entry.trusted_stamp().is_some();
        let greatest = by_signer.entry((is_trusted, stamp.signer)).or_insert(stamp);
        *greatest = stamp.max(*greatest);
    }
    let latest =
        by_signer.into_iter().max_by_key(|((is_trusted, _), of)| (*is_trusted, of.signed_at));
    latest.map(|(_, stamp)| stamp)
}

/// Where the mesh keeps a revision, from the least safe to the safest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Storage {
    /// No bot that runs it has a data directory.
    Memory,
    /// Some have, but none of them has managed to write it.
    Failing,
    /// It would survive a restart of all bots.
    Disk,
}

impl Storage {
    /// The safest place that this bot or a live node has for a revision.
    pub fn of(wanted: Stamp, snapshot: &Snapshot) -> Self {
        let rows = snapshot.present().filter_map(|member| member.row.as_ref());
        let places = rows.chain(&snapshot.own_row).filter_map(|row| Self::of_node(wanted, row));
        places.max().unwrap_or(Self::Failing)
    }

    fn of_node(wanted: Stamp, row: &Row) -> Option<Self> {
        let entry = RevisionEntry::of(row).filter(|entry| entry.stamp == Some(wanted))?;
        Some(match SettingsEntry::of(row) {
            _ if !entry.is_unstored => Self::Disk,
            Some(settings) if settings.lacks_directory => Self::Memory,
            _ => Self::Failing,
        })
    }

    /// The lower-case name, as in APIs.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Memory => "memory",
            Self::Failing => "failing",
            Self::Disk => "disk",
        }
    }
}

/// The live nodes that still run the last release. Whatever has to wait until the whole mesh is
/// upgraded asks this. Old (Go) bots aren't among them, because they'll never be upgraded.
pub fn awaiting_upgrade(snapshot: &Snapshot) -> Vec<&NodeName> {
    let mut names = Vec::new();
    for member in snapshot.present() {
        let release = member.row.as_ref().and_then(|row| row.frame().release());
        if release.is_some_and(|release| is_last_release(release.as_str())) {
            names.push(&member.record.name);
        }
    }
    names
}

/// Whether a version is 0.6, the only other one that this release has to share a mesh with.
pub fn is_last_release(version: &str) -> bool {
    version.starts_with("0.6.")
}

/// Why the node with this row doesn't run the `wanted` revision. `None` if it does.
pub fn lag(row: Option<&Row>, is_live: bool, wanted: Stamp) -> Option<Lag> {
    let entry = row.and_then(RevisionEntry::of).unwrap_or_default();
    if entry.stamp == Some(wanted) {
        return None;
    }
    Some(match row {
        _ if !is_live => Lag::Down,
        None => Lag::Pending,
        Some(row) if is_of_old_bot(row) => Lag::OlderRelease,
        _ if entry.key.is_none() => Lag::NoKey,
        _ if entry.key != Some(wanted.signer) => Lag::OtherKey,
        _ if entry.lacks_tls => Lag::NoTls,
        _ if entry.has_refused => Lag::Refused,
        _ => Lag::Pending,
    })
}

/// An old (Go) bot publishes neither a release nor a revision.
fn is_of_old_bot(row: &Row) -> bool {
    row.frame().release().is_none() && RevisionEntry::of(row).is_none()
}
