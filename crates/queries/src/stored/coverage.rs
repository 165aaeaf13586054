//! Records which checks a silence covers, and since when a maintenance window has been planned.
//!
//! A silence only has names and labels. What those stand for changes with later edits.

use std::collections::{BTreeMap, BTreeSet};
use std::slice;
use std::sync::Arc;
use std::time::Duration;

use canary_core::{CheckLabels, Now, ServiceCheck, Snapshot, Time, Wall};
use canary_history::{Record, Spans, StoredEvent};
use canary_insight::Severity;
use canary_insight::silences::entries::Fault;
use canary_insight::silences::{ActiveSilences, Silence};
use serde::{Deserialize, Serialize};

use super::check_key::CheckKey;
use super::episodes::events;
use crate::json::{parse_time, time};

/// Other hosts' checks and addresses arrive with their rows, so a silence is read again this often.
const READ_INTERVAL: Duration = Duration::from_secs(60);
/// By this time after new settings, the bot has found the checks that they rename.
const EDITS_FOUND_AFTER: Duration = Duration::from_secs(3);
const NEVER: Wall = Wall::from_unix_millis(u64::MAX);

/// It has none of the fields of an event, so that no release lists it.
#[derive(Deserialize, Serialize)]
struct Note {
    coverage: Change,
}

#[derive(Deserialize, Serialize)]
struct Change {
    id: String,
    /// When a window's mesh file was applied.
    #[serde(skip_serializing_if = "Option::is_none")]
    planned_at: Option<String>,
    /// The checks that it covers from now on. `None` before it has started.
    #[serde(skip_serializing_if = "Option::is_none")]
    added: Option<String>,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    dropped: String,
}

impl Change {
    fn of(silence: &Silence) -> Self {
        Self {
            id: format!("{:08x}", silence.id),
            planned_at: silence.every.as_ref().map(|schedule| time(schedule.applied_at)),
            added: None,
            dropped: String::new(),
        }
    }

    fn stored(self, at: Wall) -> StoredEvent {
        let text = serde_json::to_string(&Note { coverage: self }).expect("a note is only texts");
        StoredEvent { at, text }
    }
}

/// Whether a stored text is a note about what a silence covers.
pub(crate) fn is_note(text: &str) -> bool {
    text.starts_with("{\"coverage\":")
}

/// Follows the silences that haven't ended.
#[derive(Debug, Default)]
pub struct CoverageRecorder {
    settings: Arc<CheckLabels>,
    silences: BTreeMap<u32, Noted>,
}

#[derive(Debug, Default)]
struct Noted {
    checks: BTreeSet<CheckKey>,
    read_at: Option<Now>,
    /// When the settings first changed after that.
    edited_at: Option<Now>,
}

impl CoverageRecorder {
    /// The notes to store. It compares one silence at a time with all checks, which may be slow.
    pub fn observe(&mut self, silences: &[Silence], snapshot: &Snapshot) -> Vec<StoredEvent> {
        let now = snapshot.now;
        let is_edited = !Arc::ptr_eq(&self.settings, &snapshot.check_labels);
        self.settings = Arc::clone(&snapshot.check_labels);
        let mut before = std::mem::take(&mut self.silences);
        let mut notes = Vec::new();
        for silence in silences.iter().filter(|silence| silence.ended.is_none()) {
            let known = before.remove(&silence.id);
            if known.is_none() && silence.every.is_some() {
                notes.push(Change::of(silence).stored(now.wall));
            }
            let mut noted = known.unwrap_or_default();
            if is_edited && noted.read_at.is_some() {
                noted.edited_at.get_or_insert(now);
            }
            self.silences.insert(silence.id, noted);
        }
        let active = silences.iter().filter(|silence| silence.is_active(now.time));
        if let Some(silence) = active.min_by_key(|silence| self.silences[&silence.id].due())
            && let Some(noted) = self.silences.get_mut(&silence.id)
            && noted.due() <= now.time
            && snapshot.settled
        {
            notes.extend(noted.read(silence, snapshot));
        }
        notes
    }
}

impl Noted {
    fn due(&self) -> Time {
        match (self.edited_at, self.read_at) {
            (Some(edited), _) => edited.time + EDITS_FOUND_AFTER,
            (None, Some(read)) => read.time + READ_INTERVAL,
            (None, None) => Time::ZERO,
        }
    }

    /// Only an edit drops a check. A host that's switched off for the work takes its addresses along.
    fn read(&mut self, silence: &Silence, snapshot: &Snapshot) -> Option<StoredEvent> {
        let covered = planned_checks(silence, snapshot);
        let (edited_at, read_at) = (self.edited_at.take(), self.read_at.replace(snapshot.now));
        let added = &covered - &self.checks;
        let dropped = if edited_at.is_some() { &self.checks - &covered } else { BTreeSet::new() };
        if read_at.is_some() && added.is_empty() && dropped.is_empty() {
            return None;
        }
        self.checks = &(&self.checks - &dropped) | &added;
        let change = Change {
            added: Some(CheckKey::write_all(&added)),
            dropped: CheckKey::write_all(&dropped),
            ..Change::of(silence)
        };
        Some(change.stored(edited_at.or(read_at).unwrap_or(snapshot.now).wall))
    }
}

/// Only the entries that a person has named can make downtime planned.
fn planned_checks(silence: &Silence, snapshot: &Snapshot) -> BTreeSet<CheckKey> {
    let named = silence.entries().filter(|entry| entry.severity.is_none());
    let covers = named.map(|entry| entry.name.to_owned()).collect();
    let silence = Silence { covers, ..silence.clone() };
    let fault = Fault::of_check(Severity::Critical);
    let active = ActiveSilences::new(slice::from_ref(&silence), fault, snapshot, snapshot.now);
    let mut checks = snapshot.checks();
    for check in snapshot.check_labels.checks() {
        checks.entry(check.clone()).or_default();
    }
    checks.retain(|check, by| active.of_check(check, by).is_some());
    checks.keys().map(CheckKey::of).collect()
}

/// What the notes say about one silence.
#[derive(Default)]
pub(crate) struct Coverage {
    pub(crate) planned_at: Option<Wall>,
    /// When it covered each check. `None` if that wasn't recorded.
    checks: Option<BTreeMap<CheckKey, Spans>>,
}

impl Coverage {
    /// By the id of the silence.
    pub(crate) fn all(records: &[Record]) -> BTreeMap<String, Self> {
        let mut notes = Vec::from_iter(events(records).filter(|event| is_note(&event.text)));
        notes.sort_by_key(|note| note.at);
        let mut all: BTreeMap<String, Self> = BTreeMap::new();
        for note in notes {
            if let Ok(Note { coverage: change }) = serde_json::from_str(&note.text) {
                all.entry(change.id.clone()).or_default().apply(&change, note.at);
            }
        }
        all
    }

    fn apply(&mut self, change: &Change, at: Wall) {
        let planned_at = change.planned_at.as_deref().and_then(parse_time);
        self.planned_at = self.planned_at.into_iter().chain(planned_at).min();
        let Some(added) = &change.added else { return };
        // The first list is made a moment after the start.
        let from = if self.checks.is_none() { Wall::default() } else { at };
        let checks = self.checks.get_or_insert_default();
        for key in CheckKey::read_all(added) {
            checks.entry(key).or_default().insert(from..NEVER);
        }
        for key in CheckKey::read_all(&change.dropped) {
            let time = checks.entry(key).or_default();
            *time = time.within(&(Wall::default()..at)).collect();
        }
    }

    /// When it covered the check with these forms, while it lasted. `None` if that's unknown.
    pub(crate) fn time_of(&self, forms: &[ServiceCheck]) -> Option<Spans> {
        let checks = self.checks.as_ref()?;
        let times = forms.iter().filter_map(|form| checks.get(&CheckKey::of(form)));
        Some(times.flat_map(Spans::periods).collect())
    }
}
