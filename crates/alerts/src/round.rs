//! The inputs of one round of the scheduler.

pub(crate) mod impact;

use std::time::Duration;

use canary_core::{Now, Snapshot, Time, Wall};
use canary_insight::clock::{later, wall};
use canary_insight::{Assessment, IncidentState};

use crate::down::Down;
use crate::down::partition::Partition;
use crate::ledger::peers::Peers;
use crate::ledger::scope::LostHosts;
use crate::types::filter::{AlertFilter, ReceiverKind};
use crate::types::slot::Slot;

pub(crate) struct Round<'a> {
    pub(crate) snapshot: &'a Snapshot,
    pub(crate) assessment: &'a Assessment,
    pub(crate) down: &'a Down,
    /// With the wall clock of the incidents.
    pub(crate) now: Now,
    /// When this bot had its first round.
    pub(crate) started: Time,
    pub(crate) peers: Peers<'a>,
    pub(crate) slot: Slot,
    pub(crate) filter: AlertFilter,
    pub(crate) receiver_kind: ReceiverKind,
    /// The hosts that fail now in each network.
    pub(crate) lost: LostHosts,
    /// If this bot has lost several nodes and hears none, its wait for a chat.
    pub(crate) lone_wait: Option<Duration>,
}

impl Round<'_> {
    /// Whether an alert may be about several incidents.
    pub(crate) fn is_grouping(&self) -> bool {
        !self.filter.is_at_once() && !self.peers.has_per_incident_peer
    }

    pub(crate) fn is_diagnosis_stuck(&self) -> bool {
        self.assessment.is_outdated(self.now.time)
    }

    pub(crate) fn wall(&self, at: Time) -> Wall {
        later(wall(at, self.now), at.since(self.now.time))
    }

    /// Until when an incident may have lasted.
    pub(crate) fn latest_sign(&self, incident: &IncidentState) -> Wall {
        incident.lasts_until(self.now.wall)
    }

    pub(crate) fn partition_since(&self, began: Time) -> Partition {
        Partition::since(began, self.down, self.snapshot, &self.assessment.reach.hidden)
    }
}

/// Whether an incident is open, and does not seem to be over.
pub(crate) fn is_current(incident: &IncidentState) -> bool {
    incident.is_open() && !incident.seems_over
}
