//! Remembers which form of a receiver has replaced which, for as long as an old one has alerts.
//!
//! A bot can't always tell from its own settings. It may have restarted, or have got several
//! revisions at once, with a new name in one and a new address in the next.

use std::collections::BTreeSet;

use canary_core::Snapshot;
use canary_insight::{DeliveryEntry, Latest, Output, ReceiverEdit};

pub(crate) const FILE: &str = "receiver-edits";

#[derive(Debug, Default)]
pub(crate) struct Forms {
    pub(crate) edits: BTreeSet<ReceiverEdit>,
    stored: Latest<BTreeSet<ReceiverEdit>>,
}

impl Forms {
    /// The identities of these forms, and of all that have replaced them.
    pub(crate) fn with_later(&self, identities: impl IntoIterator<Item = u64>) -> BTreeSet<u64> {
        let (mut found, mut next) = (BTreeSet::new(), Vec::from_iter(identities));
        while let Some(identity) = next.pop() {
            if found.insert(identity) {
                let edits = self.edits.iter().filter(|edit| edit.old == identity);
                next.extend(edits.map(|edit| edit.new));
            }
        }
        found
    }

    /// Learns what has become of the `removed` forms from the other bots, and forgets the rest.
    /// Returns the file if it has changed.
    pub(crate) fn exchange(&mut self, removed: &[u64], snapshot: &Snapshot) -> Option<Output> {
        for member in snapshot.present().filter(|_| !removed.is_empty()) {
            let entry = member.row.as_ref().and_then(|of| DeliveryEntry::of(of, snapshot.now.time));
            self.edits.extend(entry.into_iter().flat_map(|entry| entry.edits));
        }
        let needed = self.with_later(removed.iter().copied());
        let edits = self.edits.iter().filter(|edit| needed.contains(&edit.old));
        self.edits = edits.copied().take(ReceiverEdit::COUNT_MAX).collect();
        if !self.stored.replace(self.edits.clone()) {
            return None;
        }
        let lines = self.edits.iter().map(|edit| format!("{:x} {:x}\n", edit.old, edit.new));
        Some(Output::File { name: FILE.to_owned(), text: lines.collect() })
    }

    /// Returns `None` if the file is damaged.
    pub(crate) fn restore(&mut self, text: &str) -> Option<()> {
        for line in text.lines().take(ReceiverEdit::COUNT_MAX) {
            let (old, new) = line.split_once(' ')?;
            let [old, new] = [old, new].map(|identity| u64::from_str_radix(identity, 16).ok());
            self.edits.insert(ReceiverEdit { old: old?, new: new? });
        }
        self.stored.replace(self.edits.clone());
        Some(())
    }
}
