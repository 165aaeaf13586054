//! The facts about one host, check or incident that decide whether it gets a notification now.

use std::time::Duration;

use canary_core::Time;
use canary_insight::{Id, Severity};

use super::reason::Wait;
use super::turn::Turn;
use crate::down::Suppression;
use crate::round::Round;
use crate::types::component::Component;

/// Everything that [`hold`](super::hold) needs to know about one component.
#[derive(Clone, Debug)]
pub(crate) struct Facts {
    pub(crate) component: Component,
    pub(crate) status: Status,
    pub(crate) severity: Severity,
    /// The lowest severity that the receiver takes.
    pub(crate) severity_min: Severity,
    pub(crate) covered_by: Option<Id>,
    pub(crate) suppression: Option<Suppression>,
    /// When the fault will have lasted for the receiver's `wait`. `None` if it already has.
    pub(crate) lasts_at: Option<Time>,
    /// During a storm, when the next batch goes out.
    pub(crate) batch_at: Option<Time>,
    /// How long to wait for the diagnosis. `None` if an incident already describes the failure.
    pub(crate) diagnosed_by: Option<Time>,
    pub(crate) delay: Delay,
    /// How many bots get their turn before this one.
    pub(crate) rank: usize,
    /// The turns start when the fault has lasted for `wait`.
    pub(crate) turn: Turn,
}

/// Whether there is anything to report.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Status {
    Failing,
    /// A host or check works again, or an incident is over.
    Recovered,
    /// A check fails for a single host. That's only a warning once the diagnosis opens an incident.
    OneHostWithoutIncident,
    /// An incident is an outage of hosts or checks, which get the notification themselves.
    LeftToItsComponents,
}

/// An extra wait before the first turn, for a bot that can't hear what the others have sent.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Delay {
    pub(crate) length: Duration,
    pub(crate) reason: Wait,
}

impl Facts {
    /// A failure that nothing holds back.
    pub(crate) fn new(component: Component, severity: Severity, round: &Round<'_>) -> Self {
        Self {
            component,
            status: Status::Failing,
            severity,
            severity_min: round.filter.severity_min,
            covered_by: None,
            suppression: None,
            lasts_at: None,
            batch_at: None,
            diagnosed_by: None,
            delay: Delay { length: Duration::ZERO, reason: Wait::Turn },
            rank: 0,
            turn: Turn::new(round.now.time),
        }
    }

    /// Whether the fault has lasted for `wait`, and is neither covered nor suppressed.
    pub(crate) fn is_due(&self) -> bool {
        self.status == Status::Failing
            && self.covered_by.is_none()
            && self.suppression.is_none()
            && self.lasts_at.is_none()
    }

    /// When this bot has its turn.
    pub(super) fn send_at(&self) -> Time {
        self.turn.begins_at(self.rank, self.diagnosis_wait() + self.delay.length)
    }

    pub(super) fn awaits_diagnosis(&self, now: Time) -> bool {
        let wait = self.diagnosis_wait();
        !wait.is_zero() && now < self.turn.begins_at(0, wait)
    }

    pub(super) fn is_delayed(&self, now: Time) -> bool {
        now < self.turn.begins_at(0, self.diagnosis_wait() + self.delay.length)
    }

    fn diagnosis_wait(&self) -> Duration {
        self.diagnosed_by.map_or(Duration::ZERO, |time| time.since(self.turn.due_since()))
    }
}
