//! The inputs of one round of the scheduler.

use canary_core::{Now, Snapshot, Time, Wall};

use super::matching::Matcher;
use super::peers::Peers;
use crate::model::limits::REPAIR_KNOWN_WITHIN;
use crate::types::assessment::Assessment;
use crate::types::incident::IncidentState;

pub(super) struct Round<'a> {
    pub(super) snapshot: &'a Snapshot,
    pub(super) assessment: &'a Assessment,
    /// With the wall clock of the incidents.
    pub(super) now: Now,
    /// When this bot had its first round.
    pub(super) started: Time,
    pub(super) peers: Peers<'a>,
    pub(super) matcher: Matcher,
    /// Whether the receiver merges copies of an alert, and ends one that is not repeated.
    pub(super) forgets: bool,
}

impl Round<'_> {
    /// Until when an incident may have lasted.
    pub(super) fn latest_sign(&self, incident: &IncidentState) -> Wall {
        later(incident.last_sign, REPAIR_KNOWN_WITHIN).min(self.now.wall)
    }
}

pub(super) fn later(time: Wall, by: std::time::Duration) -> Wall {
    Wall::from_unix_millis(time.unix_millis().saturating_add(by.as_millis() as u64))
}

/// The clocks of `now` at a later time.
pub(super) fn advanced(now: Now, time: Time) -> Now {
    Now { time: time.max(now.time), wall: later(now.wall, time.since(now.time)) }
}

/// Whether an incident is open, and does not seem to be over.
pub(super) fn is_current(incident: &IncidentState) -> bool {
    incident.is_open() && !incident.seems_over
}
