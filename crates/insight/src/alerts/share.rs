//! Lets several receivers share the one list of sent alerts that a row has.
//!
//! Each receiver has a planner of its own, so that one that fails neither delays the others nor
//! makes them get a message twice. The last bits of an incident's id in the list name the receiver.

use std::cmp::Reverse;
use std::sync::Arc;

use canary_core::limits::SENT_ALERTS_MAX;
use canary_core::{SentAlerts, stable_hash};

use super::scheduler::AlertScheduler;
use crate::types::assessment::Assessment;
use crate::types::incident::{Id, IncidentState};

/// The most receivers of one bot.
pub const RECEIVERS_MAX: usize = 16;
/// The bits that name the receiver.
const BITS: u64 = RECEIVERS_MAX as u64 - 1;

/// Whether two ids are those of one incident, in the list or outside of it.
pub(super) fn is_same(one: u64, other: u64) -> bool {
    (one ^ other) & !BITS == 0
}

/// The part of the list that belongs to one receiver.
#[derive(Clone, Copy, Debug)]
pub(super) struct Share {
    /// Identifies all receivers together.
    pub(super) group: u64,
    /// `None` for a single receiver. It keeps its ids, which released bots also use.
    pub(super) number: Option<u64>,
}

impl Share {
    /// The share of the receiver at a position among the ids of all.
    pub(super) fn new(position: usize, ids: &[u64]) -> Self {
        if let [only] = ids {
            return Self { group: *only, number: None };
        }
        let group = stable_hash(ids.iter().flat_map(|id| id.to_le_bytes()));
        Self { group, number: Some(position as u64) }
    }

    /// The position of this receiver among all.
    pub(super) fn number(self) -> u8 {
        self.number.unwrap_or(0) as u8
    }

    /// The planner of this receiver.
    pub(super) fn planner(self, forgets: bool) -> AlertScheduler {
        AlertScheduler::new(self.group, forgets).with_receiver_bits(self.number.map_or(0, |_| BITS))
    }

    /// The id that an incident has in the list.
    pub(super) fn id(self, id: Id) -> Id {
        self.number.map_or(id, |number| Id(id.0 & !BITS | number))
    }

    /// The report for the planner of this receiver.
    pub(super) fn report(self, report: &Arc<Assessment>) -> Arc<Assessment> {
        if self.number.is_none() {
            return Arc::clone(report);
        }
        let mut report = Assessment::clone(report);
        for incident in report.open.iter_mut().chain(&mut report.closed) {
            *incident = Arc::new(IncidentState {
                id: self.id(incident.id),
                ..IncidentState::clone(incident)
            });
        }
        Arc::new(report)
    }

    /// Replaces the entries of this receiver in `list` by those of its planner.
    pub(super) fn update(self, list: &mut SentAlerts, planned: SentAlerts) {
        let is_own = |incident: u64| self.id(Id(incident)).0 == incident;
        list.receiver = self.group;
        list.alerts.retain(|alert| !is_own(alert.incident));
        list.alerts.extend(planned.alerts.into_iter().filter(|alert| is_own(alert.incident)));
        list.alerts.sort_unstable_by_key(|alert| Reverse((alert.is_open, alert.at)));
        list.alerts.truncate(SENT_ALERTS_MAX);
        list.alerts.sort_unstable_by_key(|alert| alert.incident);
    }
}
