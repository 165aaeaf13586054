//! Records the events and notes of one network.

pub mod event_log;
mod notes;
mod pulse;
mod silences;

use std::sync::Arc;

use canary_core::{Snapshot, Wall};
use canary_history::StoredEvent;
use canary_insight::Assessment;
use futures_util::future::BoxFuture;

use self::notes::Notes;
use self::pulse::PulseRecorder;
use self::silences::SilenceEvents;
use crate::convert::event::EventType;
use crate::json::{Event, parse_time};
use crate::source::HistorySource;
use crate::stored::check_labels::LabelRecorder;
use crate::stored::coverage::CoverageRecorder;
use crate::stored::layout::LayoutRecorder;

/// Turns the changes of a bot into events and notes, and stores them.
///
/// Once a second, the caller adds [`Self::new_events`] to its [`EventLog`](event_log::EventLog), and then
/// passes everything after [`Self::latest_stored`] to [`Self::store`].
#[derive(Debug, Default)]
pub struct EventRecorder {
    latest_stored: u64,
    /// Notes about the pulse and silences that aren't stored yet.
    unstored: Vec<StoredEvent>,
    notes: Notes,
    silences: SilenceEvents,
    pulse: PulseRecorder,
    layout: LayoutRecorder,
    check_labels: LabelRecorder,
    coverage: CoverageRecorder,
}

impl EventRecorder {
    /// The events about silences and brief interruptions since the previous call.
    pub fn new_events(
        &mut self,
        source: &dyn HistorySource,
        snapshot: &Snapshot,
        report: &Assessment,
    ) -> Vec<Event> {
        let (interruptions, notes) = self.pulse.observe(source.pulse(), snapshot);
        self.unstored.extend(notes);
        let silences = source.silences();
        self.unstored.extend(self.coverage.observe(&silences, snapshot));
        let mut events = self.silences.observe(&silences, report.now);
        events.extend(interruptions);
        events
    }

    /// The sequence number of the latest stored event.
    pub fn latest_stored(&self) -> u64 {
        self.latest_stored
    }

    /// Stores events, and notes about incidents and nodes. Returns the tasks that record routes.
    pub fn store(
        &mut self,
        events: &[Arc<Event>],
        source: &Arc<dyn HistorySource>,
        snapshot: &Snapshot,
        report: &Assessment,
    ) -> Vec<BoxFuture<'static, ()>> {
        let traces = self.notes.observe(source, snapshot, report);
        let mut records = std::mem::take(&mut self.unstored);
        records.extend(self.layout.observe(snapshot));
        records.extend(self.check_labels.observe(snapshot));
        for event in events {
            self.latest_stored = event.sequence;
            // The history has the failures of paths with its measurements.
            if !event.is(EventType::PathFailed) && !event.is(EventType::PathRecovered) {
                records.push(stored(event, snapshot.now.wall));
            }
        }
        if !records.is_empty() {
            source.remember(records);
        }
        traces
    }

    /// Stores the last notes before the bot ends.
    pub fn finish(&mut self, source: &dyn HistorySource) {
        source.remember(self.pulse.observe(Arc::default(), &source.snapshot()).1);
    }
}

fn stored(event: &Event, now: Wall) -> StoredEvent {
    // The times of incidents and silences are those of most clocks, and not always of this host's.
    let has_own_clock = event.incident.is_none() && event.silence.is_none();
    StoredEvent {
        at: parse_time(&event.at).filter(|_| has_own_clock).unwrap_or(now),
        text: serde_json::to_string(event).expect("an event is texts and numbers"),
    }
}
