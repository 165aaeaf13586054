//! Publishes the silences of a bot in its row, and stores them in its data directory.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use canary_core::{RowEntry, Snapshot, Topic};
use canary_insight::Assessment;
use canary_insight::silences::{Silence, SilenceMarker, Silences};
use canary_net::clock;
use canary_node::Reader;

use crate::daemon::kept::replace;

const FILE: &str = "silences";

/// The silences of one bot.
#[derive(Debug, Default)]
pub(crate) struct Maintenance {
    pub(crate) silences: Silences,
    marker: SilenceMarker,
    published: Option<BTreeSet<(u32, bool)>>,
    /// The file, and the silences that it has.
    stored: Option<(PathBuf, Vec<Silence>)>,
}

impl Maintenance {
    /// Continues with the silences in a data directory, and keeps them there.
    pub(crate) fn keep_in(&mut self, directory: &Path) {
        let path = directory.join(FILE);
        self.silences.restore(&std::fs::read_to_string(&path).unwrap_or_default(), clock::now());
        self.stored = Some((path, self.silences.all()));
    }

    /// Exchanges silences with the other bots, and marks the incidents that they cover.
    pub(crate) fn follow(&mut self, reader: &Reader, snapshot: &Snapshot, report: &mut Assessment) {
        let (wanted, now) = (Some(self.silences.exchange(snapshot)), clock::now());
        // The first entry only says that this bot knows silences.
        let is_urgent = self.published.is_some();
        if wanted != self.published
            && RowEntry::new(Topic::Silences, self.silences.entry(now.time))
                .is_some_and(|entry| reader.publish_entry(entry, is_urgent))
        {
            self.published = wanted;
        }
        let all = self.silences.all();
        self.marker.mark(report, &all, snapshot);
        if let Some((path, stored)) = self.stored.as_mut().filter(|(_, stored)| *stored != all) {
            *stored = all;
            replace(path, &self.silences.stored(now));
        }
    }
}
