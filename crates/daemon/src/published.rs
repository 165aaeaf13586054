//! Keeps an entry of the own row up to date.

use canary_core::RowEntry;
use canary_node::Reader;

/// The latest entry of one topic that the bot has taken.
#[derive(Debug, Default)]
pub(crate) struct Published(Option<RowEntry>);

impl Published {
    /// Publishes an entry if it has changed, and returns whether it did. If the bot is too busy, the
    /// next call tries again.
    pub(crate) fn update(
        &mut self,
        reader: &Reader,
        entry: Option<RowEntry>,
        is_urgent: bool,
    ) -> bool {
        let is_taken = entry != self.0
            && entry.clone().is_some_and(|entry| reader.publish_entry(entry, is_urgent));
        if is_taken {
            self.0 = entry;
        }
        is_taken
    }
}
