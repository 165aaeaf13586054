//! Publishes the silences of a bot in its row, and stores them in its data directory.

use std::collections::BTreeSet;
use std::time::Duration;

use canary_core::{Now, RowEntry, Snapshot, Topic};
use canary_insight::Assessment;
use canary_insight::silences::{Silence, SilenceMarker, Silences};
use canary_net::clock;
use canary_node::Reader;

use crate::daemon::small_files::SmallFiles;

const FILE: &str = "silences";
/// The file has a time of the wall clock. It is written again if that clock jumps by more.
const CLOCK_JUMP_MAX: Duration = Duration::from_secs(5);

/// The silences of one bot.
#[derive(Debug, Default)]
pub(crate) struct Maintenance {
    pub(crate) silences: Silences,
    marker: SilenceMarker,
    published: Option<BTreeSet<(u32, bool)>>,
    files: SmallFiles,
    /// The silences in the file, and when it was written.
    stored: Vec<Silence>,
    stored_at: Option<Now>,
}

impl Maintenance {
    /// Continues with the silences in a data directory, and keeps them there.
    pub(crate) fn keep_in(&mut self, files: SmallFiles) {
        self.silences.restore(&files.read(FILE), clock::now());
        self.stored = self.silences.all();
        self.files = files;
    }

    /// Exchanges silences with the other bots, and marks the incidents that they cover.
    pub(crate) fn follow(&mut self, reader: &Reader, snapshot: &Snapshot, report: &mut Assessment) {
        let wanted = Some(self.silences.exchange(snapshot));
        // The first entry only says that this bot knows silences.
        let is_urgent = self.published.is_some();
        if wanted != self.published
            && RowEntry::new(Topic::Silences, self.silences.entry(clock::now().time))
                .is_some_and(|entry| reader.publish_entry(entry, is_urgent))
        {
            self.published = wanted;
        }
        let all = self.silences.all();
        self.marker.mark(report, &all, snapshot);
        // This is the clock of most bots, which later decide whether a stored silence has expired.
        let now = report.now;
        let has_jumped = self.stored_at.is_some_and(|before| {
            let expected = now.wall.back(now.time.since(before.time));
            expected.since(before.wall).max(before.wall.since(expected)) > CLOCK_JUMP_MAX
        });
        if self.stored != all || has_jumped && !all.is_empty() {
            self.files.write(FILE, self.silences.stored(now));
            self.stored = all;
            self.stored_at = Some(now);
        }
    }
}
