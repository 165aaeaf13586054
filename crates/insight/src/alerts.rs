//! Step 6: decides which messages this bot sends to each receiver, and when.

mod alert;
pub(crate) mod deliveries;
mod filter;
mod message;
mod outbox;
mod scheduler;
mod sender;
mod senders;
mod share;
mod stored;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use canary_core::{Now, SentAlerts, Snapshot, Time};

use self::deliveries::DeliveryEntry;
pub use self::filter::AlertFilter;
pub use self::message::{AlertLabels, DueAlert, MessageKind};
use self::outbox::Outbox;
pub use self::outbox::Receiver;
pub use self::scheduler::{AlertScheduler, OpenAlerts};
pub use self::sender::{Answer, Request, Undelivered};
pub use self::share::RECEIVERS_MAX;
use self::share::Share;
use crate::types::assessment::Assessment;
use crate::types::facts::setup::DeliveryFailure;
use crate::types::incident::IncidentState;
use crate::types::output::{Latest, Output};

/// The messages of this bot to all receivers together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AlertCounts {
    /// Those that a receiver accepted.
    pub sent: u64,
    /// The attempts that failed.
    pub failed: u64,
    /// The faults that were never reported, because no attempt worked while they were known.
    pub dropped: u64,
    /// Those that a receiver has not accepted yet.
    pub waiting: u64,
}

/// The open alerts that release 0.2 has stored for one receiver.
#[derive(Clone, Debug, Default)]
pub struct ReleasedAlerts {
    /// Their incidents. Some may have only an id.
    pub incidents: Vec<IncidentState>,
    /// Why the latest delivery failed.
    pub failure: Option<DeliveryFailure>,
}

/// The alerts of one bot. A receiver is known by its position.
#[derive(Debug)]
pub(crate) struct Alerts {
    outboxes: Vec<Outbox>,
    sent_alerts: Option<SentAlerts>,
    deliveries: Latest<DeliveryEntry>,
}

impl Alerts {
    pub(crate) fn new(receivers: &[Receiver]) -> Self {
        let ids: Vec<_> = receivers.iter().take(RECEIVERS_MAX).map(|one| one.id).collect();
        let mut outboxes = Vec::new();
        for (position, receiver) in receivers.iter().take(RECEIVERS_MAX).enumerate() {
            outboxes.push(Outbox::new(*receiver, Share::new(position, &ids)));
        }
        Self { outboxes, sent_alerts: None, deliveries: Latest::default() }
    }

    pub(crate) fn files(&self) -> impl Iterator<Item = String> {
        self.outboxes.iter().map(Outbox::file_name)
    }

    pub(crate) fn restore(&mut self, name: &str, text: &str, now: Now) {
        for outbox in self.outboxes.iter_mut().filter(|outbox| outbox.file_name() == name) {
            outbox.restore(text, now);
        }
    }

    pub(crate) fn restore_released(&mut self, receiver: usize, stored: ReleasedAlerts, now: Now) {
        if let Some(outbox) = self.outboxes.get_mut(receiver) {
            outbox.sender.failure = stored.failure;
            outbox.restore_released(stored.incidents, now);
        }
    }

    pub(crate) fn next_request(
        &mut self,
        receiver: usize,
        snapshot: &Snapshot,
        assessment: &Arc<Assessment>,
    ) -> Option<Request> {
        self.outboxes.get_mut(receiver)?.next_request(snapshot, assessment)
    }

    pub(crate) fn answer(&mut self, receiver: usize, answer: Answer, now: Time) {
        if let Some(outbox) = self.outboxes.get_mut(receiver) {
            outbox.answer(answer, now);
        }
    }

    pub(crate) fn record_test(&mut self, receiver: usize, failure: Option<DeliveryFailure>) {
        if let Some(outbox) = self.outboxes.get_mut(receiver) {
            outbox.sender.failure = failure;
        }
    }

    pub(crate) fn counts(&self) -> AlertCounts {
        let mut counts = AlertCounts::default();
        for Outbox { sender, scheduler, .. } in &self.outboxes {
            counts.sent += sender.sent;
            counts.failed += sender.failed;
            counts.dropped += scheduler.dropped();
            counts.waiting += scheduler.waiting() as u64;
        }
        counts
    }

    /// Adds the entries and the files that have changed.
    pub(crate) fn write(&mut self, now: Now, outputs: &mut Vec<Output>) {
        if self.outboxes.is_empty() {
            return;
        }
        let mut list = SentAlerts::default();
        let mut deliveries = DeliveryEntry::default();
        for outbox in &mut self.outboxes {
            outputs.extend(outbox.file(now));
            outbox.share.update(&mut list, outbox.published.clone());
            let open = outbox.published.alerts.iter().filter(|_| self.sent_alerts.is_some());
            deliveries
                .incidents
                .extend(open.filter_map(|one| outbox.stored.whole_id(one.incident)));
            deliveries.failure = deliveries.failure.or(outbox.sender.failure);
            deliveries.waiting |=
                u16::from(outbox.sender.is_waiting(now.time)) << outbox.share.number();
        }
        if !self.sent_alerts.as_ref().is_some_and(|before| before.says_the_same(&list)) {
            self.sent_alerts = Some(list.clone());
            outputs.push(Output::SentAlerts(list));
        }
        if self.deliveries.replace(deliveries) {
            outputs.extend(Output::entry(self.deliveries.value().pack(), true));
        }
    }
}
