//! Works out which revision of the mesh file is the newest, and why some nodes don't run it.

use std::collections::BTreeMap;

use canary_core::{NodeName, Row, Snapshot};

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
