//! Records the labels of checks, so that a report on a label stays the same when they change.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use canary_core::{CheckLabels, ServiceCheck, Snapshot, Wall};
use canary_history::{DAY, Minute, Record, Spans, StoredEvent};
use serde::{Deserialize, Serialize};

use super::check_key::CheckKey;
use super::episodes::events;

/// It has none of the fields of an event, so that no release lists it.
#[derive(Deserialize, Serialize)]
struct Note {
    check_labels: Vec<Group>,
}

/// The checks with the same labels.
#[derive(Deserialize, Serialize)]
struct Group {
    labels: Vec<String>,
    checks: String,
}

impl Note {
    fn of(settings: &CheckLabels) -> Self {
        let mut groups: BTreeMap<Vec<String>, BTreeSet<CheckKey>> = BTreeMap::new();
        for check in settings.checks() {
            let labels = settings.of(check).map(|(key, value)| format!("{key}={value}"));
            groups.entry(labels.collect()).or_default().insert(CheckKey::of(check));
        }
        let mut check_labels = Vec::new();
        for (labels, checks) in groups {
            check_labels.push(Group { labels, checks: CheckKey::write_all(&checks) });
        }
        Self { check_labels }
    }
}

/// Whether a stored text is a note about the labels of checks.
pub(crate) fn is_note(text: &str) -> bool {
    text.starts_with("{\"check_labels\":")
}

/// Records them at the start and when they change. Old files are removed, so also once a day.
#[derive(Debug, Default)]
pub struct LabelRecorder {
    settings: Arc<CheckLabels>,
    text: String,
    noted_at: Minute,
}

impl LabelRecorder {
    /// The note to store, if one is due.
    pub fn observe(&mut self, snapshot: &Snapshot) -> Option<StoredEvent> {
        let (minute, settings) = (Minute::of(snapshot.now.wall), &snapshot.check_labels);
        let is_recent = (self.noted_at..self.noted_at.plus(DAY.into())).contains(&minute);
        if is_recent && Arc::ptr_eq(&self.settings, settings) || settings.checks().next().is_none()
        {
            return None;
        }
        self.settings = Arc::clone(settings);
        let text = serde_json::to_string(&Note::of(settings)).expect("a note is only texts");
        if is_recent && text == self.text {
            return None;
        }
        self.text.clone_from(&text);
        self.noted_at = minute;
        Some(StoredEvent { at: snapshot.now.wall, text })
    }
}

/// The labels that checks had. Few queries need them, so they're parsed on demand.
pub(crate) struct PastLabels {
    /// The oldest comes first.
    notes: Vec<StoredEvent>,
    /// These count if nothing was recorded.
    present: Arc<CheckLabels>,
}

impl PastLabels {
    pub(crate) fn new(records: &[Record], snapshot: &Snapshot) -> Self {
        let mut notes = Vec::from_iter(events(records).filter(|event| is_note(&event.text)));
        notes.sort_by_key(|note| note.at);
        notes.dedup_by(|later, earlier| later.text == earlier.text);
        let present = Arc::clone(&snapshot.check_labels);
        Self { notes: notes.into_iter().cloned().collect(), present }
    }

    /// Which checks had a label during a period. The first note also counts for the time before it.
    pub(crate) fn holders(&self, label: &str, period: &Range<Wall>) -> LabelHolders {
        let mut holders = LabelHolders { period: period.clone(), ..LabelHolders::default() };
        if !label.contains('=') {
            return holders;
        }
        if self.notes.is_empty() {
            holders.add(&Note::of(&self.present), label, period);
        }
        for (position, note) in self.notes.iter().enumerate() {
            let start = if position == 0 { period.start } else { note.at.max(period.start) };
            let end = self.notes.get(position + 1).map_or(period.end, |next| next.at);
            let time = start..end.min(period.end);
            if !time.is_empty()
                && let Ok(note) = serde_json::from_str(&note.text)
            {
                holders.add(&note, label, &time);
            }
        }
        holders
    }
}

/// The checks that had one label at any time in a period.
#[derive(Default)]
pub(crate) struct LabelHolders {
    period: Range<Wall>,
    with: BTreeSet<CheckKey>,
    /// When each check existed without it.
    without: BTreeMap<CheckKey, Spans>,
}

impl LabelHolders {
    fn add(&mut self, note: &Note, label: &str, time: &Range<Wall>) {
        for Group { labels, checks } in &note.check_labels {
            let has_label = labels.iter().any(|own| own == label);
            for key in CheckKey::read_all(checks) {
                if has_label {
                    self.with.insert(key);
                } else {
                    self.without.entry(key).or_default().insert(time.clone());
                }
            }
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.with.is_empty()
    }

    /// The time in which the check with these forms counts toward the label. `None` if there's none.
    pub(crate) fn time_of(&self, forms: &[ServiceCheck]) -> Option<Spans> {
        let keys = Vec::from_iter(forms.iter().map(CheckKey::of));
        let without = keys.iter().filter_map(|key| self.without.get(key));
        let time = Spans::from_iter(without.flat_map(Spans::periods)).gaps(&self.period);
        (keys.iter().any(|key| self.with.contains(key)) && !time.is_empty()).then_some(time)
    }
}
