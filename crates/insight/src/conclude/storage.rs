//! Works out whether a revision of the mesh file would survive a restart of all bots.

use canary_core::{Row, Snapshot};

use super::setup::SettingsEntry;
use crate::types::revision::{RevisionEntry, Stamp};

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
