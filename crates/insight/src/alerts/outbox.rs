//! The alerts of one receiver: which messages it lacks, their delivery, and their file.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use canary_core::{Now, Reader, SentAlerts, Snapshot, Time, put_varint};

use super::deliveries::{alerted_by_others, awaited_by_others};
use super::filter::AlertFilter;
use super::message::{AlertLabels, DueAlert, MessageKind};
use super::scheduler::AlertScheduler;
use super::sender::{Answer, Outcome, Request, Sender};
use super::share::Share;
use super::stored::Stored;
use crate::find::cluster::pod_network_id;
use crate::types::assessment::Assessment;
use crate::types::facts::setup::DeliveryFailure;
use crate::types::incident::{Id, IncidentState};
use crate::types::output::{Latest, Output};

/// The shortest time between two rounds. A driver may ask more often.
const ROUND_MIN: Duration = Duration::from_millis(500);
/// How often, and after which pause, an end is sent to an Alertmanager again. A replica that missed
/// it would notify people again.
const END_REPEATS: u32 = 4;
const END_REPEATED_AFTER: Duration = Duration::from_secs(10);

/// The settings of one receiver.
#[derive(Clone, Copy, Debug)]
pub struct Receiver {
    /// Identifies it among the bots.
    pub id: u64,
    /// Identifies it on this host, also among receivers with the same URL.
    pub file_id: u64,
    /// Whether it merges copies of an alert, and ends one that is not repeated.
    pub forgets: bool,
    /// The incidents that it wants.
    pub filter: AlertFilter,
}

#[derive(Debug)]
pub(super) struct Outbox {
    receiver: Receiver,
    pub(super) share: Share,
    pub(super) scheduler: AlertScheduler,
    pub(super) sender: Sender,
    pub(super) stored: Stored,
    /// The alerts that this bot publishes.
    pub(super) published: SentAlerts,
    /// The labels of each alert when it opened.
    labels: BTreeMap<Id, AlertLabels>,
    /// Ends to repeat, and when.
    ends: Vec<(Time, DueAlert)>,
    round_at: Option<Time>,
    has_waiting: bool,
    dropped: u64,
    file: Latest<Vec<u8>>,
}

impl Outbox {
    pub(super) fn new(receiver: Receiver, share: Share) -> Self {
        let mut file = Latest::default();
        file.replace(vec![0, 0]);
        Self {
            receiver,
            share,
            scheduler: share.planner(receiver.forgets).with_filter(receiver.filter),
            sender: Sender::default(),
            stored: Stored::default(),
            published: SentAlerts::default(),
            labels: BTreeMap::new(),
            ends: Vec::new(),
            round_at: None,
            has_waiting: false,
            dropped: 0,
            file,
        }
    }

    /// It stays the same if other receivers are added or removed.
    pub(super) fn file_name(&self) -> String {
        format!("ledger-{:016x}", self.receiver.file_id)
    }

    /// A damaged file has no alerts.
    pub(super) fn restore(&mut self, text: &str, _: Now) {
        let bytes = STANDARD.decode(text.trim()).unwrap_or_default();
        let mut reader = Reader(&bytes);
        let code = reader.varint().unwrap_or(0).try_into().unwrap_or(0);
        self.sender.failure = DeliveryFailure::of_code(code);
        self.resume(Stored::read(&mut reader, self.share).unwrap_or_default());
    }

    pub(super) fn restore_released(&mut self, incidents: Vec<IncidentState>, _: Now) {
        self.resume(Stored::new(incidents, self.share));
    }

    fn resume(&mut self, stored: Stored) {
        let scheduler = self.share.planner(self.receiver.forgets).with_filter(self.receiver.filter);
        self.scheduler = scheduler.with_stored(stored.alerts());
        self.stored = stored;
    }

    pub(super) fn next_request(
        &mut self,
        snapshot: &Snapshot,
        assessment: &Arc<Assessment>,
    ) -> Option<Request> {
        let now = snapshot.now.time;
        if self.sender.is_idle() && self.round_at.is_none_or(|at| now.since(at) >= ROUND_MIN) {
            self.round_at = Some(now);
            self.begin_round(snapshot, assessment);
        }
        let request = self.sender.next_request(now);
        self.record_outcomes(now);
        if let Some(alerts) = self.scheduler.open_alerts(snapshot) {
            self.stored.update(alerts, &assessment.open, self.share);
        }
        self.published = self.scheduler.published(snapshot);
        request
    }

    fn begin_round(&mut self, snapshot: &Snapshot, assessment: &Arc<Assessment>) {
        let now = snapshot.now.time;
        let mut before = std::mem::take(&mut self.labels);
        for incident in assessment.incidents().filter(|one| one.id != pod_network_id()) {
            let known = before.remove(&incident.id);
            let labels = known.unwrap_or_else(|| AlertLabels::of(&incident.culprit, snapshot));
            self.labels.entry(incident.id).or_insert(labels);
        }
        self.stored.learn_ids(alerted_by_others(snapshot));
        let planned = self.scheduler.due(snapshot, &self.share.report(assessment));
        let mut messages: Vec<_> =
            planned.into_iter().filter_map(|one| self.complete(one, assessment)).collect();
        self.ends.retain(|(_, end)| assessment.open.iter().all(|open| open.id != end.incident.id));
        messages.extend(self.ends.extract_if(.., |(at, _)| *at <= now).map(|(_, end)| end));
        self.sender.begin(messages, snapshot);
        let is_awaited =
            awaited_by_others(snapshot, self.share.group) >> self.share.number() & 1 == 1;
        if is_awaited && !self.receiver.forgets {
            self.sender.postpone(now + ROUND_MIN);
        }
        self.forget_outage();
    }

    /// Gives a message its whole id and its labels. `None` if it is for another receiver.
    fn complete(&self, planned: DueAlert, assessment: &Assessment) -> Option<DueAlert> {
        let mut incident = IncidentState::clone(&planned.incident);
        match assessment.incidents().find(|known| self.share.id(known.id) == incident.id) {
            Some(found) => incident.id = found.id,
            None if self.share.id(incident.id) == incident.id => {
                self.stored.describe(&mut incident);
            }
            None => return None,
        }
        Some(DueAlert {
            labels: self.labels.get(&incident.id).cloned().unwrap_or_default(),
            severity: planned.severity,
            severity_before: planned.severity_before,
            ..DueAlert::new(Arc::new(incident), planned.kind)
        })
    }

    /// If the receiver itself was down and no message waits any more, another bot has shown that it
    /// is back.
    fn forget_outage(&mut self) {
        let had_waiting = std::mem::replace(&mut self.has_waiting, self.scheduler.waiting() > 0);
        let dropped_before = std::mem::replace(&mut self.dropped, self.scheduler.dropped());
        if had_waiting && !self.has_waiting && dropped_before == self.dropped {
            self.sender.failure.take_if(|failure| failure.is_outage());
        }
    }

    pub(super) fn answer(&mut self, answer: Answer, now: Time) {
        self.sender.answer(answer, now);
        self.record_outcomes(now);
    }

    fn record_outcomes(&mut self, now: Time) {
        for (message, outcome) in self.sender.take_outcomes() {
            let mut planned = message.clone();
            Arc::make_mut(&mut planned.incident).id = self.share.id(message.incident.id);
            match outcome {
                Outcome::Accepted => self.scheduler.sent(&planned, now),
                Outcome::Refused => self.scheduler.refused(&planned, now),
                // The turns of the bots begin after the pause, which may end for all at once.
                Outcome::PausedUntil(at) => self.scheduler.failed(&planned, at),
            }
            let is_end = outcome == Outcome::Accepted && message.kind == MessageKind::Ended;
            if is_end && self.receiver.forgets && !message.members.is_empty() {
                // A repetition has no members, so it is not repeated itself.
                let end = DueAlert { members: Vec::new(), ..message };
                let times = (1..=END_REPEATS).map(|times| now + END_REPEATED_AFTER * times);
                self.ends.extend(times.map(|at| (at, end.clone())));
            }
        }
    }

    /// The file, if its contents have changed.
    pub(super) fn file(&mut self, _: Now) -> Option<Output> {
        let lasting = self.sender.failure.filter(|failure| !failure.is_outage());
        let mut bytes = Vec::new();
        put_varint(&mut bytes, lasting.map_or(0, DeliveryFailure::code).into());
        self.stored.pack(&mut bytes);
        let has_changed = self.file.replace(bytes);
        has_changed.then(|| Output::File {
            name: self.file_name(),
            text: STANDARD.encode(self.file.value()),
        })
    }
}
