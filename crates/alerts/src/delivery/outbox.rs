//! Ties together one receiver's scheduler, deliveries and ledger file.

use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use canary_core::{NodeName, Now, Reader, Snapshot, Time, Wall, put_varint};
use canary_insight::clock::{ClockSteps, advanced, wall};
use canary_insight::setup::DeliveryFailure;
use canary_insight::{
    Assessment, Culprit, Effect, HEADLINE_CHARS_MAX, INCIDENTS_MAX, Id, IncidentState, Latest,
    NotificationRecord, Output, Severity, packed,
};

use super::sender::{Answer, Request, Sender};
use crate::down::{Down, Inputs};
use crate::holds::turn::Outcome;
use crate::ledger::alert::Alert;
use crate::ledger::peers::{FaultState, PackedAlerts, read_alerts};
use crate::ledger::revision;
use crate::mesh_id::Agreement;
use crate::notification::{MessageKind, Notification};
use crate::round::others::OtherReceivers;
use crate::scheduler::AlertScheduler;
use crate::types::filter::{AlertFilter, ReceiverKind};
use crate::types::selection::Selection;
use crate::types::slot::Slot;

/// The first byte of the file.
const FORMAT: u8 = 1;
/// The minimum time between rounds. A driver may ask more often.
const ROUND_MIN: Duration = Duration::from_millis(500);
/// How many times a resolution is resent to Alertmanager, and at what interval. A replica that
/// missed the resolution would notify people again.
const RESOLUTION_REPEATS: u32 = 4;
const RESOLUTION_REPEATED_AFTER: Duration = Duration::from_secs(10);

/// The settings of one receiver.
#[derive(Clone, Debug)]
pub struct Receiver {
    /// Identifies the receiver across bots that have the same list.
    pub id: u64,
    /// Identifies the receiver by its URL and its secret, wherever that comes from. Bots whose
    /// lists differ match their receivers by it.
    pub identity: u64,
    /// Identifies the receiver by its URL and the place of its secret, so that the secret can
    /// change.
    pub file_id: u64,
    /// Identifies the host in its URL.
    pub server: u64,
    /// The name that it keeps when its address, secret or recipients change.
    pub name: Option<String>,
    /// How the receiver treats several notifications with the same id.
    pub kind: ReceiverKind,
    /// Which incidents the receiver wants.
    pub filter: AlertFilter,
    /// Which nodes, paths and checks it hears about.
    pub selection: Selection,
    /// How often it wants a reminder of open alerts.
    pub remind: Option<Duration>,
}

impl Receiver {
    /// A receiver without a secret that hears about everything, and gets no reminders.
    pub fn new(id: u64, kind: ReceiverKind, filter: AlertFilter) -> Self {
        Self {
            id,
            identity: id,
            file_id: id,
            server: id,
            name: None,
            kind,
            filter,
            selection: Selection::default(),
            remind: None,
        }
    }

    pub(crate) fn has_name_of(&self, other: &Self) -> bool {
        self.name.is_some() && self.name == other.name
    }

    /// Whether this looks like an edit of `old`, and can take over its alerts.
    pub(crate) fn can_succeed(&self, old: &Self) -> bool {
        let hears_the_same = self.filter == old.filter && self.selection == old.selection;
        self.kind == old.kind
            && (self.has_name_of(old) || self.server == old.server && hears_the_same)
    }

    /// The name of the receiver's ledger file. Adding other receivers doesn't change it.
    pub fn ledger_file(&self) -> String {
        file_name(self.file_id)
    }

    /// The names of all copies of that file. A receiver with a secret has two, so that the next run
    /// finds one of them whether the secret has moved or changed.
    pub(crate) fn ledger_files(&self) -> Vec<String> {
        let mut names = vec![file_name(self.file_id), file_name(self.identity)];
        names.dedup();
        names
    }
}

fn file_name(id: u64) -> String {
    format!("alerts-ledger-{id:016x}")
}

#[derive(Debug)]
pub(crate) struct Outbox {
    /// The number by which the driver knows it.
    pub(crate) number: usize,
    pub(crate) receiver: Receiver,
    /// See [`NotificationRecord::receiver`].
    pub(crate) key: u64,
    pub(crate) scheduler: AlertScheduler,
    pub(crate) sender: Sender,
    /// Resolutions to resend, and when.
    ends: Vec<(Time, Notification)>,
    /// The notifications that aren't in the journal yet.
    finished: Vec<Finished>,
    round_at: Option<Time>,
    clock: ClockSteps,
    stored: Latest<(Option<DeliveryFailure>, Vec<Alert>)>,
}

/// A notification that was accepted or dropped.
#[derive(Debug)]
struct Finished {
    notification: Notification,
    effect: Effect,
    at: Time,
}

/// The contents of a ledger file.
struct LedgerFile {
    failure: Option<DeliveryFailure>,
    alerts: Vec<Alert>,
    is_whole: bool,
}

impl LedgerFile {
    fn read(text: &str) -> Option<Self> {
        let bytes = STANDARD.decode(text.trim()).ok()?;
        let mut reader = Reader(bytes.strip_prefix(&[FORMAT])?);
        let stored_at = Wall::from_unix_millis(reader.varint().ok()?);
        let failure = DeliveryFailure::of_code(reader.varint().ok()?.try_into().ok()?);
        let alerts = read_alerts(reader.0, 0, stored_at).into_iter().map(|(_, alert)| alert);
        for _ in 0..alerts.len() {
            packed::read_bytes(&mut reader)?;
        }
        Some(Self { failure, alerts: alerts.collect(), is_whole: reader.0.is_empty() })
    }
}

impl Outbox {
    /// It needs [`Self::place`] before its first round.
    pub(crate) fn new(number: usize, receiver: Receiver) -> Self {
        Self {
            number,
            key: receiver.id,
            finished: Vec::new(),
            scheduler: AlertScheduler::with_slot(Slot::default(), receiver.filter, receiver.kind),
            receiver,
            sender: Sender::default(),
            ends: Vec::new(),
            round_at: None,
            clock: ClockSteps::default(),
            stored: Latest::default(),
        }
    }

    /// Takes over new settings of the same receiver.
    pub(crate) fn update(&mut self, receiver: Receiver) {
        if self.is_removed() || receiver.ledger_files() != self.receiver.ledger_files() {
            self.stored = Latest::default();
        }
        self.receiver = receiver;
    }

    /// Gives it its place among this bot's receivers.
    pub(crate) fn place(&mut self, key: u64, slot: Slot) {
        self.key = key;
        self.scheduler.update(slot, self.receiver.filter, self.receiver.kind);
        self.scheduler.selection.clone_from(&self.receiver.selection);
        self.scheduler.reminders.interval = self.receiver.remind;
    }

    /// Learns from the journal what any bot has delivered to the receiver.
    pub(crate) fn note_delivered(&mut self, record: &NotificationRecord) {
        if record.effect == Effect::Reminded {
            self.scheduler.reminders.note_sent(record.at);
        }
        let Now { time, wall } = self.scheduler.now;
        self.sender.note_delivery_by_other(time.back(wall.since(record.at)));
    }

    /// Records the result of a test notification, which counts as the latest delivery.
    pub(crate) fn record_test(&mut self, failure: Option<DeliveryFailure>, now: Time) {
        self.sender.set_failure(failure, now);
        if failure.is_none() {
            let at = advanced(self.scheduler.now, now).wall;
            let test =
                Notification::new(Arc::new(IncidentState::unknown(Id(0), at)), MessageKind::Opened);
            let notification =
                Notification { headline: "test alert".to_owned(), members: Vec::new(), ..test };
            self.finished.push(Finished { notification, effect: Effect::Tested, at: now });
        }
    }

    /// The files that it reads. A removed receiver's other one may be its successor's by now.
    pub(crate) fn own_files(&self) -> Vec<String> {
        match self.is_removed() {
            true => vec![file_name(self.receiver.identity)],
            false => self.receiver.ledger_files(),
        }
    }

    pub(crate) fn has_file(&self, name: &str) -> bool {
        self.own_files().iter().any(|own| own == name)
    }

    pub(crate) fn is_removed(&self) -> bool {
        self.scheduler.slot.is_removed
    }

    /// Whether a removed receiver can be forgotten, given the `configured` ones.
    ///
    /// Lists that differ only in a secret count as the same, so an old secret stays for a while.
    /// Otherwise a page from a bot that still has it would pass for one with the new secret.
    pub(crate) fn is_finished(&self, configured: &[Receiver]) -> bool {
        let is_finished = match configured.iter().any(|other| other.id == self.receiver.id) {
            true => self.scheduler.has_given_up(),
            false => self.scheduler.is_finished(),
        };
        is_finished && !self.has_records() && self.sender.is_idle()
    }

    /// Returns `None` if the file is damaged. Any intact alerts are still restored.
    pub(crate) fn restore(&mut self, text: &str, now: Now) -> Option<()> {
        let file = LedgerFile::read(text)?;
        self.sender.set_failure(self.sender.failure.or(file.failure), now.time);
        self.scheduler.resume(now);
        self.scheduler.add_stored(file.alerts, now.time);
        // A ledger with two names is written again, because one of them may be missing.
        if self.receiver.identity == self.receiver.file_id {
            self.stored.replace(self.contents());
        }
        file.is_whole.then_some(())
    }

    /// Adds the alerts in another bot's file.
    pub(crate) fn merge(&mut self, text: &str, now: Now) {
        if let Some(file) = LedgerFile::read(text) {
            self.scheduler.add_stored(file.alerts, now.time);
        }
    }

    /// Restores release 0.2's alerts with the lowest version, so that any other bot's copy wins.
    pub(crate) fn restore_released(&mut self, incidents: Vec<IncidentState>, now: Now) {
        let mut alerts = Vec::new();
        for incident in incidents {
            let mut alert =
                Alert { version: 0, sent_at: Wall::default(), ..Alert::new(incident.id, now.wall) };
            if incident.culprit != Culprit::unknown() {
                Notification::new(Arc::new(incident), MessageKind::Opened).describe(&mut alert);
                alert.sent_at = alert.since;
                // The file has the initial severity, which may have been raised since.
                alert.severity.take_if(|severity| *severity == Severity::Warning);
            }
            alerts.push(alert);
        }
        self.scheduler.restore(alerts, now);
    }

    pub(crate) fn next_request(
        &mut self,
        inputs: Inputs<'_>,
        down: &Down,
        others: &OtherReceivers<'_>,
        mesh_id: &Agreement,
    ) -> Option<Request> {
        let now = inputs.main.now.time;
        if self.sender.is_idle() && self.round_at.is_none_or(|at| now.since(at) >= ROUND_MIN) {
            self.round_at = Some(now);
            self.begin_round(inputs.main, inputs.assessment, down, others, mesh_id);
        }
        let request = self.sender.next_request(now);
        self.record_outcomes(now);
        request
    }

    fn begin_round(
        &mut self,
        snapshot: &Snapshot,
        assessment: &Assessment,
        down: &Down,
        others: &OtherReceivers<'_>,
        mesh_id: &Agreement,
    ) {
        let now = snapshot.now.time;
        if let Some(step) = self.clock.read(assessment.now) {
            self.scheduler.follow_clock(step);
            // The file's timestamp is from before the clock was set.
            self.stored = Latest::default();
        }
        let Self { scheduler, sender, ends, .. } = self;
        let mut notifications = scheduler.due_with(snapshot, assessment, down, others);
        ends.retain(|(_, end)| {
            let id = end.incident.id;
            scheduler.ledger.alert(id).is_some_and(|alert| !alert.is_open)
                && notifications.iter().all(|notification| notification.incident.id != id)
        });
        notifications.extend(ends.extract_if(.., |(at, _)| *at <= now).map(|(_, end)| end));
        if self.receiver.kind == ReceiverKind::Pager {
            for notification in &mut notifications {
                let alert = scheduler.ledger.alert(notification.incident.id);
                notification.key_prefixes = match alert.filter(|alert| alert.is_open) {
                    Some(open) => open.key_prefixes.clone(),
                    None => [mesh_id.key_prefix(snapshot)].into(),
                };
            }
        }
        sender.deferred.forget_outdated(&scheduler.ledger);
        sender.seed = snapshot.me.instance.0;
        sender.follow_partition(assessment.sight, scheduler.attempts, now);
        if self.receiver.kind == ReceiverKind::Alertmanager {
            sender.begin(notifications);
        } else {
            sender.begin_alone(notifications, scheduler.attempts, now);
        }
    }

    pub(crate) fn answer(&mut self, answer: Answer, now: Time) {
        self.sender.answer(answer, now);
        self.record_outcomes(now);
    }

    fn record_outcomes(&mut self, now: Time) {
        for (notification, outcome) in self.sender.take_outcomes() {
            let was_open =
                self.scheduler.ledger.alert(notification.incident.id).is_some_and(|of| of.is_open);
            self.scheduler.record(&notification, outcome, now);
            let has_ended =
                was_open && outcome == Outcome::Accepted && notification.kind == MessageKind::Ended;
            if has_ended && self.receiver.kind == ReceiverKind::Alertmanager {
                let end = Notification { is_repeated_end: true, ..notification.clone() };
                let times =
                    (1..=RESOLUTION_REPEATS).map(|times| now + RESOLUTION_REPEATED_AFTER * times);
                self.ends.extend(times.map(|at| (at, end.clone())));
            }
            if let Some(effect) = notification.effect().filter(|_| outcome == Outcome::Accepted) {
                self.finished.push(Finished { notification, effect, at: now });
            }
        }
        for notification in self.scheduler.take_lost() {
            self.finished.push(Finished { notification, effect: Effect::Dropped, at: now });
        }
    }

    pub(crate) fn has_records(&self) -> bool {
        !self.finished.is_empty()
    }

    /// The notifications that this bot has delivered or dropped since the last call.
    pub(crate) fn take_records(&mut self, me: &NodeName) -> Vec<NotificationRecord> {
        let mut records = Vec::new();
        for Finished { notification, effect, at } in self.finished.drain(..) {
            let at = wall(at, advanced(self.scheduler.now, at));
            records.push(NotificationRecord {
                sender: me.clone(),
                serial: at.unix_millis(),
                receiver: self.key,
                alert: notification.incident.id,
                effect,
                severity: notification.severity,
                at,
                since: notification.incident.since,
                headline: notification.headline.chars().take(HEADLINE_CHARS_MAX).collect(),
                incidents: notification
                    .members
                    .iter()
                    .take(INCIDENTS_MAX)
                    .map(|of| of.id)
                    .collect(),
            });
        }
        records
    }

    fn contents(&self) -> (Option<DeliveryFailure>, Vec<Alert>) {
        let lasting = self.sender.failure.filter(|failure| !failure.is_outage());
        (lasting, self.scheduler.ledger.alerts().map(revision).collect())
    }

    /// The ledger's files, if their contents have changed. A removed receiver leaves the names that
    /// are `in_use` to its successor.
    pub(crate) fn files(&mut self, in_use: &[String]) -> Vec<Output> {
        if self.round_at.is_none() || !self.stored.replace(self.contents()) {
            return Vec::new();
        }
        let now = self.scheduler.now;
        let mut bytes = vec![FORMAT];
        put_varint(&mut bytes, now.wall.unix_millis());
        put_varint(&mut bytes, self.stored.value().0.map_or(0, DeliveryFailure::code).into());
        let mut packed = PackedAlerts::after(bytes);
        for alert in self.scheduler.ledger.alerts() {
            packed.add(0, FaultState::Unknown, alert, now, usize::MAX);
        }
        let text = STANDARD.encode(packed.bytes);
        let mut names = self.receiver.ledger_files();
        names.retain(|name| !self.is_removed() || !in_use.contains(name));
        names.into_iter().map(|name| Output::File { name, text: text.clone() }).collect()
    }
}
