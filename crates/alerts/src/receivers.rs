//! Manages one bot's alerts for all its receivers, and the row entries and files that they share.

use canary_core::{Now, SentAlerts, Snapshot, Time};
use canary_insight::setup::DeliveryFailure;
use canary_insight::{Assessment, DeliveryEntry, IncidentState, Latest, Output};

use crate::audit::journal::{self, Journal};
use crate::audit::overview::AlertOverview;
use crate::delivery::outbox::{Outbox, Receiver};
use crate::delivery::sender::{Answer, Request};
use crate::down::{Down, Inputs};
use crate::holds::reason::Decision;
use crate::ledger::alert::Alert;
use crate::ledger::peers::FaultState;
use crate::ledger::receiver_list::ReceiverList;
use crate::ledger::sent_alerts;
use crate::mesh_id::{self, Agreement};
use crate::published::Published;
use crate::types::filter::ReceiverKind;
use crate::types::slot::{RECEIVERS_MAX, Slot};

/// Counts of this bot's notifications, summed over all receivers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AlertCounts {
    /// Notifications that a receiver accepted.
    pub sent: u64,
    /// Attempts that failed.
    pub failed: u64,
    /// Faults that were never reported, because no attempt succeeded in time.
    pub dropped: u64,
    /// Notifications that a receiver hasn't accepted yet.
    pub waiting: u64,
}

/// The open alerts that release 0.2 stored for one receiver.
#[derive(Clone, Debug, Default)]
pub struct ReleasedAlerts {
    /// The alerts' incidents. Some may have only an id.
    pub incidents: Vec<IncidentState>,
    /// Why the latest delivery failed.
    pub failure: Option<DeliveryFailure>,
}

/// One bot's alerts. Receivers are identified by position.
#[derive(Debug)]
pub(crate) struct Alerts {
    pub(crate) outboxes: Vec<Outbox>,
    down: Down,
    list: ReceiverList,
    mesh_id: Agreement,
    pub(crate) journal: Journal,
    published: Latest<Option<Vec<(FaultState, Alert)>>>,
    sent_alerts: Option<SentAlerts>,
    deliveries: Latest<DeliveryEntry>,
}

impl Alerts {
    pub(crate) fn new(receivers: &[Receiver]) -> Self {
        let ids: Vec<_> = receivers.iter().take(RECEIVERS_MAX).map(|one| one.id).collect();
        let identities: Vec<_> = receivers[..ids.len()].iter().map(|one| one.file_id).collect();
        let mut outboxes = Vec::new();
        for (position, receiver) in receivers.iter().take(RECEIVERS_MAX).enumerate() {
            // Several PagerDuty services can share one URL.
            let namesakes = ids[..position].iter().filter(|id| **id == receiver.id).count();
            let key = receiver.id.wrapping_add(namesakes as u64);
            let mut slot = Slot::new(position, &ids);
            let copies = identities.iter().filter(|other| **other == receiver.file_id).count();
            slot.identity = (copies == 1).then_some(receiver.file_id);
            outboxes.push(Outbox::new(*receiver, key, slot));
        }
        let group = Slot::new(0, &ids).group;
        Self {
            outboxes,
            down: Down::new(group),
            list: ReceiverList::new(group, identities),
            mesh_id: Agreement::default(),
            journal: Journal::default(),
            published: Latest::default(),
            sent_alerts: None,
            deliveries: Latest::default(),
        }
    }

    pub(crate) fn files(&self) -> impl Iterator<Item = String> {
        self.ledger_files().chain([journal::FILE, mesh_id::FILE].map(str::to_owned))
    }

    pub(crate) fn ledger_files(&self) -> impl Iterator<Item = String> {
        self.outboxes.iter().map(|outbox| outbox.receiver.ledger_file())
    }

    /// Returns false if the file is damaged.
    pub(crate) fn restore(&mut self, name: &str, text: &str, now: Now) -> bool {
        if name == journal::FILE {
            return self.journal.restore(text).is_some();
        }
        if name == mesh_id::FILE {
            return self.mesh_id.restore(text).is_some();
        }
        let mut is_whole = true;
        for outbox in self.outboxes.iter_mut().filter(|of| of.receiver.ledger_file() == name) {
            is_whole &= outbox.restore(text, now).is_some();
        }
        is_whole
    }

    /// Adds the alerts in another bot's ledger file.
    pub(crate) fn merge(&mut self, name: &str, text: &str, now: Now) {
        for outbox in self.outboxes.iter_mut().filter(|of| of.receiver.ledger_file() == name) {
            outbox.merge(text, now);
        }
    }

    pub(crate) fn restore_released(&mut self, receiver: usize, stored: ReleasedAlerts, now: Now) {
        if let Some(outbox) = self.outboxes.get_mut(receiver) {
            outbox.sender.failure = stored.failure;
            outbox.restore_released(stored.incidents, now);
        }
    }

    pub(crate) fn next_request(&mut self, receiver: usize, inputs: Inputs<'_>) -> Option<Request> {
        let outbox = self.outboxes.get_mut(receiver)?;
        self.down.update(inputs);
        outbox.next_request(inputs, &self.down, &self.mesh_id)
    }

    pub(crate) fn decisions(&self, receiver: usize) -> impl Iterator<Item = &Decision> {
        self.outboxes.get(receiver).into_iter().flat_map(|outbox| outbox.scheduler.decisions())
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

    /// Whether any of this bot's notifications isn't in the journal yet.
    pub(crate) fn has_new_notifications(&self) -> bool {
        self.outboxes.iter().any(Outbox::has_records)
    }

    /// Exchanges the mesh ID, the list of receivers and recent notifications with the other bots.
    /// `now` uses the majority's clock.
    pub(crate) fn exchange(&mut self, snapshot: &Snapshot, now: Now, outputs: &mut Vec<Output>) {
        for outbox in &mut self.outboxes {
            for record in outbox.take_records(&snapshot.me.name) {
                self.journal.add(record);
            }
        }
        self.journal.exchange(snapshot, now, outputs);
        outputs.extend(self.list.publish_if_needed(snapshot));
        if self.outboxes.iter().any(|outbox| outbox.receiver.kind == ReceiverKind::Pager) {
            self.mesh_id.exchange(snapshot, outputs);
        }
    }

    pub(crate) fn overview(&self, snapshot: &Snapshot, assessment: &Assessment) -> AlertOverview {
        AlertOverview::new(
            &self.outboxes,
            &self.down,
            self.journal.notifications(),
            snapshot,
            assessment,
        )
    }

    /// Whether a critical notification has been due for minutes at any receiver.
    pub(crate) fn is_overdue(&self, now: Time) -> bool {
        self.outboxes.iter().any(|outbox| outbox.scheduler.is_overdue(now))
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

    /// Outputs the row entries and files that have changed.
    pub(crate) fn write(&mut self, now: Time, outputs: &mut Vec<Output>) {
        let Some(first) = self.outboxes.first() else { return };
        let group = first.scheduler.slot.group;
        outputs.extend(self.outboxes.iter_mut().filter_map(Outbox::file));
        // The ledger goes first, because 0.5.0 takes a row with only the legacy list for 0.2.
        outputs.extend(self.ledger_entry(now));
        let list =
            sent_alerts(group, self.outboxes.iter().flat_map(|of| of.scheduler.legacy_list()));
        if !self.sent_alerts.as_ref().is_some_and(|before| before.says_the_same(&list)) {
            self.sent_alerts = Some(list.clone());
            outputs.push(Output::SentAlerts(list));
        }
        if self.deliveries.replace(self.delivery_entry(now)) {
            outputs.extend(Output::entry(self.deliveries.value().pack(), true));
        }
    }

    /// The alerts that this bot publishes, if they've changed.
    pub(crate) fn ledger_entry(&mut self, now: Time) -> Option<Output> {
        let published = Published::of(self.outboxes.iter().map(|outbox| &outbox.scheduler));
        if !self.published.replace(Some(published.revisions())) {
            return None;
        }
        Output::entry(published.pack(now), true)
    }

    fn delivery_entry(&self, now: Time) -> DeliveryEntry {
        let mut entry =
            DeliveryEntry { is_overdue: self.is_overdue(now), ..DeliveryEntry::default() };
        for Outbox { sender, scheduler, .. } in &self.outboxes {
            entry.failure = entry.failure.or(sender.failure);
            entry.failures.extend(sender.failure.map(|how| (scheduler.slot.position, how)));
            entry.waiting |= u16::from(sender.is_waiting(now)) << scheduler.slot.position;
            entry.blocked |= u16::from(sender.is_blocked(now)) << scheduler.slot.position;
            let alerts = scheduler.ledger.published().into_iter().map(|one| &one.alert);
            let open = alerts.filter(|alert| alert.is_open && self.outboxes.len() > 1);
            entry.incidents.extend(open.map(|alert| alert.id));
        }
        entry
    }
}
