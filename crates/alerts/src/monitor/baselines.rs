//! Stores the baselines of this bot's checks, so that its next run doesn't learn a fault as normal.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use canary_core::check_path::{self, Baselines, StoredBaselines};
use canary_core::{Snapshot, Time};
use canary_insight::Output;
use canary_insight::limits::CHECKS_READ;

pub(super) const BASELINES_FILE: &str = "check-baselines";
/// Baselines change slowly once they're stored.
const WRITE_INTERVAL: Duration = Duration::from_secs(600);

#[derive(Debug, Default)]
pub(super) struct BaselineFile {
    written: StoredBaselines,
    written_at: Time,
    read_at: Time,
}

impl BaselineFile {
    /// Returns false if the text is damaged.
    pub(super) fn restore(&mut self, text: &str, outputs: &mut Vec<Output>) -> bool {
        let packed = STANDARD.decode(text.trim()).unwrap_or_default();
        let Some(stored) = StoredBaselines::unpack(&packed) else { return false };
        let is_whole = stored.pack() == packed;
        outputs.push(Output::Baselines(stored.clone()));
        self.written = stored;
        is_whole
    }

    pub(super) fn update(&mut self, snapshot: &Snapshot) -> Option<Output> {
        if snapshot.now.time.since(self.read_at) < CHECKS_READ {
            return None;
        }
        self.read_at = snapshot.now.time;
        self.write(snapshot)
    }

    /// Writes the file if it's missing a baseline or is out of date.
    pub(super) fn write(&mut self, snapshot: &Snapshot) -> Option<Output> {
        let now = snapshot.now.time;
        let row = snapshot.own_row.as_ref()?;
        let mut latest = self.written.clone();
        let mut has_new = false;
        for (id, path) in check_path::of_row(row, now) {
            let stored = latest.0.entry(id).or_default();
            has_new |= known(&path.baselines) > known(stored);
            if known(&path.baselines) >= known(stored) {
                *stored = path.baselines;
            }
        }
        if !has_new && (latest == self.written || now.since(self.written_at) < WRITE_INTERVAL) {
            return None;
        }
        // A check that this bot leaves to others keeps its baselines.
        let checks = row.checks()?;
        let mut ids = checks.others;
        ids.extend(checks.results.iter().map(|result| result.check.id()));
        latest.0.retain(|id, _| ids.contains(id));
        let text = STANDARD.encode(latest.pack());
        self.written = latest;
        self.written_at = now;
        Some(Output::File { name: BASELINES_FILE.to_owned(), text })
    }
}

/// How many facts about a path are known.
fn known(baselines: &Baselines) -> usize {
    let Baselines { look_up, round_trip, answer, families } = baselines;
    let times = [look_up, round_trip, answer].into_iter().flat_map(|of| [of.first, of.second]);
    times.flatten().count() + families.iter().filter(|has_worked| **has_worked).count()
}
