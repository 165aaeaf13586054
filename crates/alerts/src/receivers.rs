//! Manages one bot's alerts for all its receivers, and the row entries and files that they share.

use canary_core::{Now, RowEntry, SentAlerts, Snapshot, Time, Topic};
use canary_insight::setup::DeliveryFailure;
use canary_insight::{Assessment, DeliveryEntry, IncidentState, Latest, Output, ReceiverEdit};

use crate::audit::journal::{self, Journal};
use crate::audit::overview::AlertOverview;
use crate::delivery::forms::{self, Forms};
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
use crate::round::others::OtherReceivers;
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

/// One bot's alerts. A receiver keeps its number for as long as the bot has it.
#[derive(Debug, Default)]
pub(crate) struct Alerts {
    /// In the order of the row: those of the settings, and then the removed ones.
    pub(crate) outboxes: Vec<Outbox>,
    /// The receivers in the settings.
    configured: Vec<Receiver>,
    forms: Forms,
    next_number: usize,
    pub(crate) down: Down,
    list: ReceiverList,
    mesh_id: Agreement,
    pub(crate) journal: Journal,
    published: Latest<Option<Vec<(FaultState, Alert)>>>,
    sent_alerts: Option<SentAlerts>,
    deliveries: Latest<DeliveryEntry>,
}

/// The list of receivers.
impl Alerts {
    pub(crate) fn new(receivers: &[Receiver]) -> Self {
        let mut alerts = Self::default();
        alerts.set_receivers(receivers, &mut Vec::new());
        alerts
    }

    /// Replaces the receivers, and returns their numbers.
    pub(crate) fn set_receivers(
        &mut self,
        receivers: &[Receiver],
        outputs: &mut Vec<Output>,
    ) -> Vec<usize> {
        let receivers = &receivers[..receivers.len().min(RECEIVERS_MAX)];
        let layout = self.layout();
        let mut before = std::mem::take(&mut self.outboxes);
        let mut kept = Vec::new();
        for receiver in receivers {
            let position = before.iter().position(|of| of.receiver.identity == receiver.identity);
            kept.push(position.map(|position| before.remove(position)));
        }
        for (receiver, kept) in receivers.iter().zip(kept) {
            let is_new = kept.as_ref().is_none_or(Outbox::is_removed);
            let mut outbox = kept.unwrap_or_else(|| {
                self.next_number += 1;
                Outbox::new(self.next_number - 1, receiver.clone())
            });
            outbox.update(receiver.clone());
            if is_new && let Some(old) = old_form(receiver, &mut before) {
                outbox.scheduler.inherit(&mut old.scheduler);
                let edit = ReceiverEdit { old: old.receiver.identity, new: receiver.identity };
                self.forms.edits.insert(edit);
            }
            self.outboxes.push(outbox);
        }
        let numbers = self.outboxes.iter().map(|outbox| outbox.number).collect();
        self.configured = receivers.to_vec();
        before.retain(|removed| !removed.is_finished(receivers));
        before.sort_by_key(|removed| removed.receiver.identity);
        self.outboxes.extend(before.into_iter().take(RECEIVERS_MAX - receivers.len()));
        self.arrange(&layout, outputs);
        numbers
    }

    /// Adds a receiver that the previous run had removed, and returns its number.
    pub(crate) fn add_former(&mut self, receiver: Receiver) -> Option<usize> {
        let is_known = self.outboxes.iter().any(|of| of.receiver.identity == receiver.identity);
        if is_known || self.outboxes.len() >= RECEIVERS_MAX {
            return None;
        }
        let (layout, number) = (self.layout(), self.next_number);
        self.next_number += 1;
        self.outboxes.push(Outbox::new(number, receiver));
        self.outboxes[self.configured.len()..].sort_by_key(|removed| removed.receiver.identity);
        self.arrange(&layout, &mut Vec::new());
        Some(number)
    }

    pub(crate) fn removed(&self) -> impl Iterator<Item = &Outbox> {
        self.outboxes.iter().filter(|outbox| outbox.is_removed())
    }

    pub(crate) fn has_receiver(&self, number: usize) -> bool {
        self.outboxes.iter().any(|outbox| outbox.number == number)
    }

    /// Forgets the removed receivers whose alerts have ended.
    fn forget_finished(&mut self, outputs: &mut Vec<Output>) {
        let layout = self.layout();
        self.outboxes
            .retain(|outbox| !outbox.is_removed() || !outbox.is_finished(&self.configured));
        if self.outboxes.len() < layout.len() {
            self.arrange(&layout, outputs);
        }
    }

    /// What each position in the row stands for.
    fn layout(&self) -> Vec<(u64, u64)> {
        self.outboxes.iter().map(|outbox| (outbox.receiver.id, outbox.receiver.identity)).collect()
    }

    /// Gives each receiver its slot. The first ones are configured, and the rest were removed.
    fn arrange(&mut self, before: &[(u64, u64)], outputs: &mut Vec<Output>) {
        let configured = self.configured.len();
        let (mut ids, identities): (Vec<_>, Vec<_>) = self.layout().into_iter().unzip();
        for position in configured..ids.len() {
            // Two forms with one URL swap places if the edit is undone, and that's another list.
            if ids[..configured].contains(&ids[position]) {
                ids[position] = identities[position];
            }
        }
        for (position, outbox) in self.outboxes.iter_mut().enumerate() {
            let Receiver { id, identity, .. } = outbox.receiver;
            // Several PagerDuty services can share one URL.
            let namesakes = ids[..position].iter().filter(|other| **other == id).count();
            let mut slot = Slot::new(position, &ids);
            let copies = identities.iter().filter(|other| **other == identity).count();
            slot.identity = (copies == 1).then_some(identity);
            slot.is_removed = position >= configured;
            outbox.place(id.wrapping_add(namesakes as u64), slot);
        }
        if self.layout() == before {
            return;
        }
        let group = Slot::new(0, &ids).group;
        self.down.receivers = group;
        self.list = ReceiverList::new(group, identities);
        if self.sent_alerts.is_some() {
            self.withdraw(outputs);
        }
    }

    /// Clears everything in the row that refers to a position, and then publishes the new list. A
    /// frame may leave between any two outputs, and must never give one receiver another's alerts.
    fn withdraw(&mut self, outputs: &mut Vec<Output>) {
        outputs.extend(Output::entry(RowEntry::new(Topic::Alerts, Vec::new()), true));
        outputs.extend(Output::entry(DeliveryEntry::default().pack(Time::ZERO), true));
        outputs.push(Output::SentAlerts(None));
        outputs.extend(self.list.publish());
        (self.published, self.deliveries) = (Latest::default(), Latest::default());
        self.sent_alerts = None;
    }

    fn outbox_mut(&mut self, number: usize) -> Option<&mut Outbox> {
        self.outboxes.iter_mut().find(|outbox| outbox.number == number)
    }
}

impl Alerts {
    pub(crate) fn files(&self) -> impl Iterator<Item = String> {
        let ledgers = self.outboxes.iter().flat_map(Outbox::own_files);
        ledgers.chain([journal::FILE, mesh_id::FILE].map(str::to_owned))
    }

    pub(crate) fn ledger_files(&self) -> impl Iterator<Item = String> {
        self.configured.iter().map(Receiver::ledger_file)
    }

    /// Returns false if the file is damaged.
    pub(crate) fn restore(&mut self, name: &str, text: &str, now: Now) -> bool {
        if name == journal::FILE {
            return self.journal.restore(text).is_some();
        }
        if name == mesh_id::FILE {
            return self.mesh_id.restore(text).is_some();
        }
        if name == forms::FILE {
            return self.forms.restore(text).is_some();
        }
        let mut is_whole = true;
        for outbox in self.outboxes.iter_mut().filter(|of| of.has_file(name)) {
            is_whole &= outbox.restore(text, now).is_some();
        }
        is_whole
    }

    /// Adds the alerts in another bot's ledger file.
    pub(crate) fn merge(&mut self, name: &str, text: &str, now: Now) {
        for outbox in self.outboxes.iter_mut().filter(|of| of.has_file(name)) {
            outbox.merge(text, now);
        }
    }

    pub(crate) fn restore_released(&mut self, receiver: usize, stored: ReleasedAlerts, now: Now) {
        if let Some(outbox) = self.outbox_mut(receiver) {
            outbox.sender.set_failure(stored.failure, now.time);
            outbox.restore_released(stored.incidents, now);
        }
    }

    pub(crate) fn next_request(&mut self, receiver: usize, inputs: Inputs<'_>) -> Option<Request> {
        let position = self.outboxes.iter().position(|outbox| outbox.number == receiver)?;
        let (earlier, rest) = self.outboxes.split_at_mut(position);
        let (outbox, later) = rest.split_first_mut()?;
        let others = other_receivers(outbox, earlier.iter().chain(&*later), &self.forms);
        self.down.update(inputs);
        outbox.next_request(inputs, &self.down, &others, &self.mesh_id)
    }

    pub(crate) fn decisions(&self, receiver: usize) -> impl Iterator<Item = &Decision> {
        let own = self.outboxes.iter().filter(move |outbox| outbox.number == receiver);
        own.flat_map(|outbox| outbox.scheduler.decisions())
    }

    pub(crate) fn answer(&mut self, receiver: usize, answer: Answer, now: Time) {
        if let Some(outbox) = self.outbox_mut(receiver) {
            outbox.answer(answer, now);
        }
    }

    pub(crate) fn record_test(
        &mut self,
        receiver: usize,
        failure: Option<DeliveryFailure>,
        now: Time,
    ) {
        if let Some(outbox) = self.outbox_mut(receiver) {
            outbox.record_test(failure, now);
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
        self.forget_finished(outputs);
        let removed = Vec::from_iter(self.removed().map(|outbox| outbox.receiver.identity));
        outputs.extend(self.forms.exchange(&removed, snapshot));
        self.journal.exchange(snapshot, now, outputs);
        for outbox in &mut self.outboxes {
            for record in self.journal.delivered_to(outbox.key) {
                outbox.note_delivered(record);
            }
        }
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
            counts.waiting += (scheduler.waiting() + sender.deferred.waiting()) as u64;
        }
        counts
    }

    /// Outputs the row entries and files that have changed.
    pub(crate) fn write(&mut self, now: Time, outputs: &mut Vec<Output>) {
        let Some(first) = self.outboxes.first() else { return };
        let group = first.scheduler.slot.group;
        let in_use = Vec::from_iter(self.configured.iter().flat_map(Receiver::ledger_files));
        outputs.extend(self.outboxes.iter_mut().flat_map(|outbox| outbox.files(&in_use)));
        outputs.extend(self.ledger_entry(now));
        let list =
            sent_alerts(group, self.outboxes.iter().flat_map(|of| of.scheduler.legacy_list()));
        if !self.sent_alerts.as_ref().is_some_and(|before| before.says_the_same(&list)) {
            self.sent_alerts = Some(list.clone());
            outputs.push(Output::SentAlerts(Some(list)));
        }
        if self.deliveries.replace(self.delivery_entry(now)) {
            outputs.extend(Output::entry(self.deliveries.value().pack(now), true));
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
        let mut entry = DeliveryEntry {
            is_overdue: self.is_overdue(now),
            edits: self.forms.edits.clone(),
            ..DeliveryEntry::default()
        };
        for Outbox { sender, scheduler, .. } in &self.outboxes {
            // A receiver is often removed because it no longer works.
            let failure = sender.failure.filter(|_| !scheduler.slot.is_removed);
            entry.failure = entry.failure.or(failure);
            entry.failures.extend(failure.map(|how| (scheduler.slot.position, how)));
            entry.failed_at.extend(failure.map(|_| (scheduler.slot.position, sender.failed_at)));
            entry.removed |= u16::from(scheduler.slot.is_removed) << scheduler.slot.position;
            entry.waiting |= u16::from(sender.is_waiting(now)) << scheduler.slot.position;
            entry.blocked |= u16::from(sender.is_blocked(now)) << scheduler.slot.position;
            let alerts = scheduler.ledger.published().into_iter().map(|one| &one.alert);
            let open = alerts.filter(|alert| alert.is_open && self.outboxes.len() > 1);
            entry.incidents.extend(open.map(|alert| alert.id));
        }
        entry
    }
}

/// The receiver among the `removed` ones that a `new` one is an edit of. The latest come first.
fn old_form<'a>(new: &Receiver, removed: &'a mut [Outbox]) -> Option<&'a mut Outbox> {
    let candidates = removed.iter_mut().filter(|old| new.can_succeed(&old.receiver));
    candidates.min_by_key(|old| !new.has_name_of(&old.receiver))
}

fn other_receivers<'a>(
    own: &Outbox,
    outboxes: impl Iterator<Item = &'a Outbox>,
    forms: &Forms,
) -> OtherReceivers<'a> {
    let mut others = OtherReceivers::default();
    let later = forms.with_later([own.receiver.identity]);
    for outbox in outboxes {
        let Outbox { receiver, scheduler, .. } = outbox;
        others.all.push(&scheduler.ledger);
        let is_successor =
            later.contains(&receiver.identity) || receiver.has_name_of(&own.receiver);
        if !outbox.is_removed() && (is_successor || receiver.server == own.receiver.server) {
            others.similar.push(&scheduler.ledger);
            others.has_successor |= is_successor;
        }
    }
    others
}
