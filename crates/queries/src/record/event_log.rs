//! The latest events of a bot, in the order of their sequence numbers.

use std::sync::Arc;

use canary_core::{Events, Snapshot, Wall};
use canary_insight::Assessment;

use crate::json::Event;

/// The most events that are kept in memory.
const EVENTS_MAX: usize = 1_024;

/// Numbers the events from all sources, and keeps the latest ones.
#[derive(Debug, Default)]
pub struct EventLog {
    events: Events<Arc<Event>, EVENTS_MAX>,
    /// The sequence number of the next event of the mesh.
    next_of_mesh: u64,
    /// That of the latest change of an incident.
    latest_of_incidents: u64,
}

impl EventLog {
    /// Adds the changes of the mesh and of its incidents since the previous call, and returns them.
    pub fn read_changes(&mut self, snapshot: &Snapshot, report: &Assessment) -> Vec<Arc<Event>> {
        self.begin(snapshot.now.wall);
        let mut added = Vec::new();
        for event in snapshot.events.since(self.next_of_mesh) {
            // Events that were dropped before they were read also leave a gap in these numbers.
            self.events.skip(event.sequence.saturating_sub(self.next_of_mesh));
            self.next_of_mesh = event.sequence + 1;
            added.push(self.push(Event::of_mesh(event)));
        }
        let latest = self.latest_of_incidents;
        for event in report.events.iter().filter(|event| event.sequence > latest) {
            self.events.skip(event.sequence.saturating_sub(self.latest_of_incidents + 1));
            self.latest_of_incidents = event.sequence;
            added.push(self.push(Event::of_incident(event)));
        }
        added
    }

    /// Gives any other event its sequence number, and adds it.
    pub fn add(&mut self, event: Event, now: Wall) -> Arc<Event> {
        self.begin(now);
        self.push(event)
    }

    /// The events with a larger sequence number, oldest first.
    pub fn after(&self, sequence: u64) -> Vec<Arc<Event>> {
        self.events.after(|event| event.sequence <= sequence).cloned().collect()
    }

    /// The first sequence number is derived from the time, so that numbers increase across
    /// restarts. They stay small enough for JavaScript.
    fn begin(&mut self, now: Wall) {
        if self.events.next() == 0 {
            self.events.skip(now.unix_millis().saturating_mul(1_000).clamp(1, 1 << 52));
        }
    }

    fn push(&mut self, event: Event) -> Arc<Event> {
        Arc::clone(self.events.push(|sequence| Arc::new(Event { sequence, ..event })))
    }
}
