//! What a bot says about its return when it leaves.

use canary_core::{MemberView, RowEntry, Status, Time, Topic};

/// Why a bot leaves. One that's gone for good says nothing. Rows have these numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Goodbye {
    /// It's restarting, or its host is rebooting.
    Restart = 1,
    /// It was stopped, and is still installed. 0.6.0 would take this for a restart.
    Stop = 2,
}

impl Goodbye {
    /// The entry that travels with the goodbye.
    pub fn entry(self) -> Option<RowEntry> {
        RowEntry::new(Topic::Returning, vec![self as u8])
    }

    pub(crate) fn of(node: &MemberView, now: Time) -> Option<Self> {
        let row = node.row.as_ref().filter(|_| node.status == Status::Left)?;
        let (packed, _) = row.entry(Topic::Returning, now)?;
        Some(if packed == [Self::Stop as u8] { Self::Stop } else { Self::Restart })
    }
}
