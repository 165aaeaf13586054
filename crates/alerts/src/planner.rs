//! The scheduler's API from earlier releases, which opens one alert per incident without waiting.

use std::sync::Arc;

use canary_core::{SentAlerts, Snapshot, Time};
use canary_insight::Severity;
use canary_insight::released::{self, Incident, Report};

use crate::holds::turn::Outcome;
use crate::ledger::sent_alerts;
use crate::notification::{MessageKind, Notification};
use crate::scheduler::AlertScheduler;
use crate::types::filter::AlertFilter;

/// A notification that a receiver needs.
#[derive(Clone, Debug)]
pub struct AlertMessage {
    /// The incident that the notification is about.
    pub incident: Arc<Incident>,
    /// Whether this opens, repeats or resolves the alert.
    pub kind: MessageKind,
    /// The alert's severity, which is the incident's highest since the alert opened.
    pub severity: Severity,
    /// The alert's current severity at the receiver, if that's lower.
    pub severity_before: Option<Severity>,
}

impl AlertMessage {
    fn from_inner(alert: &Notification) -> Self {
        let Notification { kind, severity, severity_before, .. } = *alert;
        Self { incident: released::from_state(&alert.incident), kind, severity, severity_before }
    }

    fn to_inner(&self) -> Notification {
        let Self { kind, severity, severity_before, .. } = *self;
        Notification {
            severity,
            severity_before,
            ..Notification::new(released::to_state(&self.incident), kind)
        }
    }
}

/// Decides which notifications this bot sends to one receiver.
#[derive(Debug)]
pub struct AlertPlanner {
    receiver: u64,
    pub(crate) scheduler: AlertScheduler,
}

impl AlertPlanner {
    /// Creates a planner with no alerts. `receiver` identifies the receiver. If the receiver
    /// `forgets` alerts, open ones are repeated.
    pub fn new(receiver: u64, forgets: bool) -> Self {
        Self { receiver, scheduler: AlertScheduler::new(receiver, AlertFilter::AT_ONCE, forgets) }
    }

    /// Declares that these bits of each id identify one of several receivers.
    #[doc(hidden)]
    #[must_use]
    pub fn with_receiver_bits(mut self, receiver_bits: u64) -> Self {
        self.scheduler.slot.ignored_bits = receiver_bits;
        self
    }

    /// The notifications that this bot has to send now, most severe first.
    pub fn due(&mut self, snapshot: &Snapshot, report: &Report) -> Vec<AlertMessage> {
        let due = self.scheduler.due(snapshot, &released::to_assessment(report));
        due.iter().map(AlertMessage::from_inner).collect()
    }

    /// Records that the receiver accepted a notification from [`Self::due`].
    pub fn sent(&mut self, notification: &AlertMessage, now: Time) {
        self.scheduler.sent(&notification.to_inner(), now);
    }

    /// Records that a notification from [`Self::due`] didn't reach the receiver.
    pub fn failed(&mut self, notification: &AlertMessage, now: Time) {
        self.scheduler.record(&notification.to_inner(), Outcome::PausedUntil(now), now);
    }

    /// Records that the receiver is up, but refused a notification from [`Self::due`].
    pub fn refused(&mut self, notification: &AlertMessage, now: Time) {
        self.scheduler.record(&notification.to_inner(), Outcome::Refused, now);
    }

    /// The receiver's alerts, as this bot publishes them in its row.
    pub fn published(&self, _snapshot: &Snapshot) -> SentAlerts {
        sent_alerts(self.receiver, self.scheduler.legacy_list())
    }

    /// How many notifications this bot has tried to send that the receiver hasn't accepted yet.
    pub fn waiting(&self) -> usize {
        self.scheduler.waiting()
    }

    /// How many incidents were never reported, because they were forgotten before the receiver
    /// accepted a notification.
    pub fn dropped(&self) -> u64 {
        self.scheduler.dropped()
    }
}
