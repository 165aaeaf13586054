//! Compares two versions of the mesh file. The result names entries and keys, but no values.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use crate::document::{Document, Entry};

/// One entry that differs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// What happened to it.
    pub kind: ChangeKind,
    /// `check`, `receiver`, `watchdog`, `maintenance`, `reach` or `never`.
    pub subject: &'static str,
    /// The title of the entry, or the text of the rule.
    pub name: String,
    /// The keys whose values differ, if it was edited.
    pub keys: Vec<String>,
}

/// Such as `edited check shop (contains)`.
impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.kind.as_str(), self.subject)?;
        if !self.name.is_empty() {
            write!(f, " {}", self.name)?;
        }
        if self.keys.is_empty() { Ok(()) } else { write!(f, " ({})", self.keys.join(", ")) }
    }
}

/// What happened to an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs, reason = "the names say it")]
pub enum ChangeKind {
    Added,
    Edited,
    Removed,
}

impl ChangeKind {
    /// The lower-case name, as in APIs.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Added => "added",
            Self::Edited => "edited",
            Self::Removed => "removed",
        }
    }
}

/// The changes that lead from `old` to `new`. The order of the entries doesn't count.
pub fn difference(old: &Document, new: &Document) -> Vec<Change> {
    let mut changes = of_entries("check", "target", &old.checks, &new.checks);
    changes.extend(of_entries("receiver", "url", &old.receivers, &new.receivers));
    changes.extend(of_entries("watchdog", "url", old.watchdog.as_slice(), new.watchdog.as_slice()));
    changes.extend(of_entries("maintenance", "every", &old.windows, &new.windows));
    changes.extend(of_rules("reach", &old.reach, &new.reach));
    changes.extend(of_rules("never", &old.never, &new.never));
    changes
}

fn of_entries(
    subject: &'static str,
    address_key: &str,
    old: &[Entry],
    new: &[Entry],
) -> Vec<Change> {
    // Receivers without names may share a title, so those that are unchanged are paired first.
    let mut unpaired: BTreeMap<&str, Vec<&Entry>> = BTreeMap::new();
    for entry in old {
        unpaired.entry(&entry.title).or_default().push(entry);
    }
    let mut changed = Vec::new();
    for entry in new {
        let namesakes = unpaired.entry(&entry.title).or_default();
        match namesakes.iter().position(|old| changed_keys(address_key, old, entry).is_empty()) {
            Some(position) => drop(namesakes.remove(position)),
            None => changed.push(entry),
        }
    }
    let mut changes = Vec::new();
    for entry in changed {
        let (kind, keys) = match unpaired.get_mut(entry.title.as_str()).and_then(Vec::pop) {
            Some(old) => (ChangeKind::Edited, changed_keys(address_key, old, entry)),
            None => (ChangeKind::Added, Vec::new()),
        };
        changes.push(Change { kind, subject, name: entry.title.clone(), keys });
    }
    for Entry { title, .. } in unpaired.into_values().flatten() {
        let (kind, name) = (ChangeKind::Removed, title.clone());
        changes.push(Change { kind, subject, name, keys: Vec::new() });
    }
    changes.sort_by_key(|change| change.kind);
    changes
}

fn changed_keys(address_key: &str, old: &Entry, new: &Entry) -> Vec<String> {
    let mut keys = Vec::new();
    if old.address.text != new.address.text {
        keys.push(address_key.to_owned());
    }
    let names: BTreeSet<_> = old.options.keys().chain(new.options.keys()).collect();
    keys.extend(names.into_iter().filter(|name| old.option(name).ne(new.option(name))).cloned());
    keys
}

fn of_rules(subject: &'static str, old: &[String], new: &[String]) -> Vec<Change> {
    let mut changes = Vec::new();
    for (kind, these, others) in [(ChangeKind::Added, new, old), (ChangeKind::Removed, old, new)] {
        for rule in these.iter().filter(|rule| !others.contains(rule)) {
            changes.push(Change { kind, subject, name: rule.clone(), keys: Vec::new() });
        }
    }
    changes
}
