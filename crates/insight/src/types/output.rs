//! The data that a bot has to publish or to store.

use std::sync::Arc;

use canary_core::check_path::StoredBaselines;
use canary_core::{CheckEdits, RowEntry, SearchOrder, SentAlerts};

/// Something that the bot has to carry out.
#[derive(Clone, Debug)]
pub enum Output {
    /// Replace an entry in the row of the main network.
    Entry {
        /// The new entry.
        entry: RowEntry,
        /// Whether the other bots need it within seconds.
        is_urgent: bool,
    },
    /// Replace the list of sent alerts in that row.
    SentAlerts(Option<SentAlerts>),
    /// Begin, change or end the part of this bot in the search for a lossy link.
    Search {
        /// `None` for the main network.
        network: Option<String>,
        /// `None` ends it.
        order: Option<SearchOrder>,
    },
    /// Let the checks continue with the baselines of the previous run.
    Baselines(StoredBaselines),
    /// Tell the core which checks are forms of each other.
    CheckEdits(Arc<CheckEdits>),
    /// Replace a file of the data directory, if there is one.
    File {
        /// Its name.
        name: String,
        /// Its new contents.
        text: String,
    },
}

impl Output {
    /// `None` if there is no entry, because its data was too long.
    pub fn entry(entry: Option<RowEntry>, is_urgent: bool) -> Option<Self> {
        Some(Self::Entry { entry: entry?, is_urgent })
    }
}

/// The latest value that was published or stored.
#[derive(Debug, Default)]
pub struct Latest<T>(T);

impl<T: PartialEq> Latest<T> {
    /// Returns whether the new value is another one.
    pub fn replace(&mut self, new: T) -> bool {
        std::mem::replace(&mut self.0, new) != self.0
    }

    /// The stored value.
    pub fn value(&self) -> &T {
        &self.0
    }
}
