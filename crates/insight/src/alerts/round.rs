//! The inputs of one round of the scheduler.

use std::time::Duration;

use canary_core::{Now, Snapshot, Time, Wall};

use super::cut::Cut;
use super::down::Down;
use super::filter::{AlertFilter, Copies};
use super::peers::Peers;
use super::scope::LostHosts;
use super::share::Share;
use crate::types::assessment::Assessment;
use crate::types::finding::{later, wall};
use crate::types::incident::IncidentState;

/// A bot that has just started first learns which alerts were sent.
pub(super) const LEARNING_TIME: Duration = Duration::from_secs(10);

pub(super) struct Round<'a> {
    pub(super) snapshot: &'a Snapshot,
    pub(super) assessment: &'a Assessment,
    pub(super) down: &'a Down,
    /// With the wall clock of the incidents.
    pub(super) now: Now,
    /// When this bot had its first round.
    pub(super) started: Time,
    pub(super) peers: Peers<'a>,
    pub(super) share: Share,
    pub(super) filter: AlertFilter,
    pub(super) copies: Copies,
    /// The hosts that fail now in each network.
    pub(super) lost: LostHosts,
    /// If this bot has lost several nodes and hears none, its wait for a chat.
    pub(super) lone_wait: Option<Duration>,
}

impl Round<'_> {
    /// Whether an alert may be about several incidents.
    pub(super) fn is_grouping(&self) -> bool {
        !self.filter.is_at_once() && !self.peers.has_released
    }

    pub(super) fn is_diagnosis_stuck(&self) -> bool {
        self.assessment.is_outdated(self.now.time)
    }

    pub(super) fn wall(&self, at: Time) -> Wall {
        later(wall(at, self.now), at.since(self.now.time))
    }

    /// Until when an incident may have lasted.
    pub(super) fn latest_sign(&self, incident: &IncidentState) -> Wall {
        incident.lasts_until(self.now.wall)
    }

    pub(super) fn cut_since(&self, began: Time) -> Cut {
        Cut::since(began, self.down, self.snapshot, &self.assessment.reach.hidden)
    }
}

/// Whether an incident is open, and does not seem to be over.
pub(super) fn is_current(incident: &IncidentState) -> bool {
    incident.is_open() && !incident.seems_over
}
