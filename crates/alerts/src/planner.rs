//! The released form of the scheduler of alerts. It opens one alert for each incident, at once.

use std::sync::Arc;

use canary_core::{SentAlerts, Snapshot, Time};
use canary_insight::Severity;
use canary_insight::released::{self, Incident, Report};

use crate::holds::turn::Outcome;
use crate::ledger::sent_alerts;
use crate::notification::{MessageKind, Notification};
use crate::scheduler::AlertScheduler;
use crate::types::filter::AlertFilter;

/// A message that a receiver needs.
#[derive(Clone, Debug)]
pub struct AlertMessage {
    /// The incident that the message is about.
    pub incident: Arc<Incident>,
    /// The kind of the message.
    pub kind: MessageKind,
    /// The severity of the alert: the highest one that the incident had since the alert was opened.
    pub severity: Severity,
    /// The severity that the alert has at the receiver, if it was lower.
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

/// Decides which messages this bot sends to one receiver.
#[derive(Debug)]
pub struct AlertPlanner {
    receiver: u64,
    pub(crate) scheduler: AlertScheduler,
}

impl AlertPlanner {
    /// Creates a sender that knows of no alert. `receiver` identifies the receiver. If it `forgets`
    /// alerts, open ones are repeated.
    pub fn new(receiver: u64, forgets: bool) -> Self {
        Self { receiver, scheduler: AlertScheduler::new(receiver, AlertFilter::AT_ONCE, forgets) }
    }

    /// Declares that these bits of each id name one of several receivers.
    #[doc(hidden)]
    #[must_use]
    pub fn with_receiver_bits(mut self, receiver_bits: u64) -> Self {
        self.scheduler.slot.ignored_bits = receiver_bits;
        self
    }

    /// The messages that this bot has to send now, the most severe incidents first.
    pub fn due(&mut self, snapshot: &Snapshot, report: &Report) -> Vec<AlertMessage> {
        let due = self.scheduler.due(snapshot, &released::to_assessment(report));
        due.iter().map(AlertMessage::from_inner).collect()
    }

    /// Notes that the receiver accepted a message of [`Self::due`].
    pub fn sent(&mut self, notification: &AlertMessage, now: Time) {
        self.scheduler.sent(&notification.to_inner(), now);
    }

    /// Notes that the receiver did not get a message of [`Self::due`].
    pub fn failed(&mut self, notification: &AlertMessage, now: Time) {
        self.scheduler.record(&notification.to_inner(), Outcome::PausedUntil(now), now);
    }

    /// Notes that the receiver works, and refused a message of [`Self::due`].
    pub fn refused(&mut self, notification: &AlertMessage, now: Time) {
        self.scheduler.record(&notification.to_inner(), Outcome::Refused, now);
    }

    /// The alerts that the receiver has, as this bot publishes them in its row.
    pub fn published(&self, _snapshot: &Snapshot) -> SentAlerts {
        sent_alerts(self.receiver, self.scheduler.legacy_list())
    }

    /// How many messages the receiver has not accepted yet, although this bot sent them.
    pub fn waiting(&self) -> usize {
        self.scheduler.waiting()
    }

    /// How many incidents were never reported, because the receiver did not accept a message for as
    /// long as they were known.
    pub fn dropped(&self) -> u64 {
        self.scheduler.dropped()
    }
}
