//! Records the events and notes of one network.

use std::sync::Arc;

use canary_net::Boxed;

use super::history::layout::LayoutRecorder;
use super::history::pulse::PulseRecorder;
use super::live::Live;
use super::notes::Notes;
use super::silences::events::SilenceEvents;
use crate::json::Event;
use crate::source::Source;

/// Turns the changes of a bot into events, and stores them.
#[derive(Debug, Default)]
pub struct EventRecorder {
    live: Arc<Live>,
    /// The sequence number of the latest stored event.
    recorded: u64,
    notes: Notes,
    silences: SilenceEvents,
    pulse: PulseRecorder,
    layout: LayoutRecorder,
}

impl EventRecorder {
    pub(crate) fn new(live: Arc<Live>) -> Self {
        Self { live, ..Self::default() }
    }

    /// Call it once a second, with the new events of `messages`. Returns the tasks that record routes.
    pub fn observe(&mut self, source: &Arc<dyn Source>, messages: Vec<Event>) -> Vec<Boxed<()>> {
        let snapshot = source.snapshot();
        let now = snapshot.now.wall;
        for mark in source.peer_marks() {
            self.live.receive(mark, now);
        }
        let report = source.report();
        self.live.update(&snapshot, &report, source.history());
        let (breaks, mut events) = self.pulse.observe(source.pulse(), &snapshot);
        let silences = self.silences.observe(&source.silences(), report.now);
        for event in silences.into_iter().chain(breaks).chain(messages) {
            self.live.add(event, now);
        }
        let traces = self.notes.observe(source, &snapshot, &report);
        events.extend(self.layout.observe(&snapshot));
        events.extend(self.live.events_after(&mut self.recorded, now));
        if !events.is_empty() {
            source.remember(events);
        }
        traces
    }

    /// Stores the last notes before the bot ends.
    pub fn finish(&mut self, source: &dyn Source) {
        source.remember(self.pulse.observe(Arc::default(), &source.snapshot()).1);
    }
}
