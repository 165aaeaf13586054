//! The inputs to one round of the scheduler.

pub(crate) mod impact;
pub(crate) mod others;
pub(crate) mod undiagnosed;

use std::slice;
use std::time::Duration;

use canary_core::{Now, ServiceCheck, Snapshot, Time, Wall};
use canary_insight::clock::{later, wall};
use canary_insight::limits::RECOVERY_TIME;
use canary_insight::{Assessment, Culprit, IncidentState};

use self::others::OtherReceivers;
use crate::down::Down;
use crate::down::partition::Partition;
use crate::ledger::alert::Alert;
use crate::ledger::labels::only_zone;
use crate::ledger::peers::Peers;
use crate::ledger::scope::LostHosts;
use crate::types::component::ComponentId;
use crate::types::filter::{AlertFilter, ReceiverKind};
use crate::types::selection::Selection;
use crate::types::slot::Slot;

pub(crate) struct Round<'a> {
    pub(crate) snapshot: &'a Snapshot,
    pub(crate) assessment: &'a Assessment,
    pub(crate) down: &'a Down,
    /// Uses the same wall clock as the incidents.
    pub(crate) now: Now,
    /// When this bot ran its first round.
    pub(crate) started: Time,
    pub(crate) peers: Peers<'a>,
    pub(crate) others: &'a OtherReceivers<'a>,
    pub(crate) slot: Slot,
    pub(crate) filter: AlertFilter,
    pub(crate) selection: &'a Selection,
    pub(crate) receiver_kind: ReceiverKind,
    /// The hosts that are failing now on each network.
    pub(crate) lost: LostHosts,
    /// How long this bot waits before sending to a chat, if it has lost several nodes and hears none.
    pub(crate) lone_wait: Option<Duration>,
}

impl Round<'_> {
    /// Whether an alert may be about several incidents.
    pub(crate) fn is_grouping(&self) -> bool {
        !self.filter.is_at_once()
    }

    /// Whether the receiver hears about an incident: about one of its checks, or else its culprit.
    pub(crate) fn is_selected(&self, incident: &IncidentState) -> bool {
        let Self { selection, snapshot, .. } = *self;
        if selection.is_everything() {
            return true;
        }
        if !incident.checks.is_empty() {
            return self.selected_checks(incident).next().is_some();
        }
        match &incident.culprit {
            Culprit::Node(_) | Culprit::Nodes(_) => {
                selection.has_any_node(incident.culprit.nodes(), snapshot)
            }
            Culprit::Path { source, target, .. } => {
                selection.has_any_path(slice::from_ref(source), slice::from_ref(target), snapshot)
            }
            Culprit::Groups { from, to, .. } => {
                selection.has_any_path(&from.nodes, &to.nodes, snapshot)
            }
            Culprit::Target(_) => selection.only.is_empty(),
        }
    }

    /// The checks of an incident that the receiver hears about.
    pub(crate) fn selected_checks<'i>(
        &'i self,
        incident: &'i IncidentState,
    ) -> impl Iterator<Item = &'i ServiceCheck> {
        let zone = only_zone(&incident.check_hosts, self.snapshot);
        incident
            .checks
            .iter()
            .filter(move |check| self.selection.has_check(check, zone, self.snapshot))
    }

    pub(crate) fn is_diagnosis_stuck(&self) -> bool {
        self.assessment.is_outdated(self.now.time)
    }

    pub(crate) fn wall(&self, at: Time) -> Wall {
        later(wall(at, self.now), at.since(self.now.time))
    }

    /// The latest time at which an incident may still have been going on.
    pub(crate) fn latest_sign(&self, incident: &IncidentState) -> Wall {
        incident.lasts_until(self.now.wall)
    }

    pub(crate) fn partition_since(&self, began: Time) -> Partition {
        Partition::since(began, self.down, self.snapshot, &self.assessment.reach.hidden)
    }
}

/// Whether an incident is open and doesn't appear to be over.
pub(crate) fn is_current(incident: &IncidentState) -> bool {
    incident.is_open() && !incident.seems_over
}

/// Whether a component has worked for its recovery time since the alert was sent.
pub(crate) fn has_recovered(component: ComponentId, alert: &Alert, round: &Round<'_>) -> bool {
    let listed_at = alert.cover.listed_at.max(alert.sent_at);
    let recovered_at = round.down.recovered_at(component).map(|at| round.wall(at));
    recovered_at >= Some(later(listed_at, RECOVERY_TIME))
}
