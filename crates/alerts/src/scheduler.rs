//! Decides which notifications one receiver needs, and which of them this bot sends now.
//!
//! Each round has four steps:
//!
//! 1. *Merge* the other bots' rows into the ledger.
//! 2. *Follow* each open alert: its incidents, and the components that it still covers.
//! 3. *Decide* about each failing component. One that no alert covers needs a notification.
//! 4. Return the notifications about new failures and the resolutions, if it's this bot's turn.
//!
//! There's no queue. An undelivered notification simply comes up again in a later round.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use canary_core::{Now, Snapshot, Time};
use canary_insight::clock::{ClockStep, advanced};
use canary_insight::cluster::pod_network_id;
use canary_insight::{Assessment, Course, Id, PathSymptom, Severity};

use crate::down::{Down, Exception};
use crate::holds::reason::{Decision, Reason};
use crate::holds::turn::Outcome;
use crate::holds::{Step, hold};
use crate::ledger::alert::Alert;
use crate::ledger::labels::AlertLabels;
use crate::ledger::peers::{PeerAttempts, Peers};
use crate::ledger::scope::LostHosts;
use crate::ledger::{Entry, Ledger};
use crate::notification::{MessageKind, Notification};
use crate::notify::candidates::{Context, MatchedAlerts};
use crate::notify::late::LateReports;
use crate::notify::new_failures::NewFailures;
use crate::notify::reasons::Reasons;
use crate::notify::reminders::{self, Reminders};
use crate::notify::sender_order::lone_wait;
use crate::notify::storm::Storm;
use crate::resolve::symptoms::{Match, Symptoms};
use crate::resolve::tracker::Tracker;
use crate::resolve::{edits, stragglers};
use crate::round::impact::Impact;
use crate::round::others::OtherReceivers;
use crate::round::{Round, is_current};
use crate::routing;
use crate::types::component::ComponentId;
use crate::types::filter::{AlertFilter, ReceiverKind};
use crate::types::limits::REMOVED_AFTER;
use crate::types::selection::Selection;
use crate::types::slot::Slot;

/// How long the bots try to end the alerts of a removed receiver, which may no longer exist.
const FAREWELL_TIMEOUT: Duration = Duration::from_secs(15 * 60);

/// Decides which notifications this bot sends to one receiver.
#[derive(Debug)]
pub struct AlertScheduler {
    pub(crate) slot: Slot,
    filter: AlertFilter,
    pub(crate) selection: Selection,
    receiver_kind: ReceiverKind,
    pub(crate) reminders: Reminders,
    pub(crate) ledger: Ledger,
    /// One for each open alert, keyed like the ledger.
    trackers: BTreeMap<Id, Tracker>,
    /// When an alert last covered or named each component that's still failing.
    covered_at: BTreeMap<ComponentId, Time>,
    /// The keys of the alerts restored from a release 0.2 file, which has no labels.
    unlabelled: Vec<Id>,
    new_failures: NewFailures,
    storm: Storm,
    late: LateReports,
    pub(crate) reasons: Reasons,
    started: Option<Time>,
    /// The latest round in which any member had the receiver in its settings.
    configured_at: Time,
    /// The latest round in which it was configured, or one of its alerts had to stay open.
    needed_at: Time,
    /// The time of the latest round.
    pub(crate) now: Now,
    /// The other bots' attempts, as of the latest round.
    pub(crate) attempts: PeerAttempts,
}

impl AlertScheduler {
    /// Creates a scheduler with no alerts. If the receiver `forgets` alerts, open ones are repeated.
    pub fn new(receiver: u64, filter: AlertFilter, forgets: bool) -> Self {
        let receiver_kind = if forgets { ReceiverKind::Alertmanager } else { ReceiverKind::Chat };
        Self::with_slot(Slot::new(0, &[receiver]), filter, receiver_kind)
    }

    /// Like [`Self::new`], for one of several receivers.
    pub(crate) fn with_slot(slot: Slot, filter: AlertFilter, receiver_kind: ReceiverKind) -> Self {
        Self {
            slot,
            filter,
            selection: Selection::default(),
            receiver_kind,
            reminders: Reminders::default(),
            ledger: Ledger::new(slot),
            trackers: BTreeMap::new(),
            covered_at: BTreeMap::new(),
            unlabelled: Vec::new(),
            new_failures: NewFailures::default(),
            storm: Storm::default(),
            late: LateReports::default(),
            reasons: Reasons::default(),
            started: None,
            configured_at: Time::ZERO,
            needed_at: Time::ZERO,
            attempts: PeerAttempts::default(),
            now: Now { time: Time::ZERO, wall: canary_core::Wall::default() },
        }
    }

    /// Continues with other options, or at another place in the list of receivers.
    pub(crate) fn update(&mut self, slot: Slot, filter: AlertFilter, receiver_kind: ReceiverKind) {
        let mut trackers = std::mem::take(&mut self.trackers);
        let unlabelled = std::mem::take(&mut self.unlabelled);
        for (old, Entry { alert, .. }) in &self.ledger.entries {
            let new = slot.key(alert.id);
            self.trackers.extend(trackers.remove(old).map(|tracker| (new, tracker)));
            self.unlabelled.extend(unlabelled.contains(old).then_some(new));
        }
        self.ledger.move_to(slot);
        if slot.is_removed {
            // Nothing that it hasn't been told is due any more.
            self.new_failures = NewFailures::default();
            self.reasons = Reasons::default();
            self.late.abandon();
        }
        (self.slot, self.filter, self.receiver_kind) = (slot, filter, receiver_kind);
    }

    /// Takes over the open alerts of the receiver's old form. They keep their ids, because the
    /// destination may be the same, and are sent again, because it may not be.
    pub(crate) fn inherit(&mut self, old: &mut Self) {
        for (old_key, entry) in old.ledger.entries.iter().filter(|(_, entry)| entry.alert.is_open) {
            if self.ledger.alert(entry.alert.id).is_none() {
                let key = self.slot.key(entry.alert.id);
                self.trackers.extend(old.trackers.get(old_key).map(|of| (key, of.clone())));
                self.ledger.merge(entry.alert.for_successor());
            }
        }
        self.late.inherit(&mut old.late);
    }

    /// Whether the bots have stopped trying to end a removed receiver's alerts.
    pub(crate) fn has_given_up(&self) -> bool {
        self.now.time.since(self.needed_at) >= FAREWELL_TIMEOUT
    }

    /// Whether a removed receiver has heard all that it's going to. Its last resolution has to stay
    /// in the row for a while, or other bots would send it again.
    pub(crate) fn is_finished(&self) -> bool {
        self.has_given_up()
            || !self
                .ledger
                .alerts()
                .any(|alert| alert.is_open || self.now.wall.since(alert.sent_at) < REMOVED_AFTER)
    }

    /// Notes when the bot starts. If the receiver has been removed, its waits begin again.
    pub(crate) fn resume(&mut self, now: Now) {
        (self.now, self.configured_at, self.needed_at) = (now, now.time, now.time);
    }

    /// Restores the alerts from the previous run.
    pub(crate) fn restore(&mut self, alerts: Vec<Alert>, now: Now) {
        self.ledger = Ledger::new(self.slot);
        self.trackers.clear();
        self.now = now;
        self.add_stored(alerts, now.time);
    }

    /// Adds alerts from a file to those that this bot already knows.
    pub(crate) fn add_stored(&mut self, alerts: Vec<Alert>, now: Time) {
        for alert in alerts {
            let key = self.slot.key(alert.id);
            self.unlabelled.extend((alert.version == 0).then_some(key));
            self.trackers.entry(key).or_insert_with(|| Tracker::restored(now));
            self.ledger.merge(alert);
        }
    }

    /// Preserves all durations and waits when the clock is set.
    pub(crate) fn follow_clock(&mut self, step: ClockStep) {
        for entry in self.ledger.entries.values_mut() {
            let Alert { sent_at, since, until, cover, .. } = &mut entry.alert;
            step.apply([sent_at, since, until, &mut cover.began, &mut cover.listed_at]);
        }
        for tracker in self.trackers.values_mut() {
            tracker.follow_clock(step);
        }
        self.late.follow_clock(step);
        self.reminders.follow_clock(step);
    }

    /// The notifications that this bot has to send now: new faults first, then open alerts, newest
    /// first. This only considers the incidents in the assessment.
    pub fn due(&mut self, snapshot: &Snapshot, assessment: &Assessment) -> Vec<Notification> {
        // This caller has no journal.
        self.take_lost();
        self.due_with(snapshot, assessment, &Down::default(), &OtherReceivers::default())
    }

    /// Like [`Self::due`], but also considers the hosts and checks that are `down`.
    pub(crate) fn due_with(
        &mut self,
        snapshot: &Snapshot,
        assessment: &Assessment,
        down: &Down,
        others: &OtherReceivers<'_>,
    ) -> Vec<Notification> {
        let now = advanced(assessment.now, snapshot.now.time);
        self.now = now;
        let Self { slot, filter, receiver_kind, .. } = *self;
        let peers = Peers::read(snapshot, &assessment.reach.hidden, slot, now);
        self.attempts = peers.attempts();
        let started = *self.started.get_or_insert(now.time);
        let selection = self.selection.clone();
        let selected = down.selected(&selection, snapshot, &assessment.reach.hidden);
        let down = selected.as_ref().unwrap_or(down);
        let lost = LostHosts::new(down);
        let lone_wait = lone_wait(down, snapshot, &assessment.reach.hidden);
        let round = Round {
            snapshot,
            assessment,
            down,
            now,
            started,
            peers,
            others,
            slot,
            filter,
            selection: &selection,
            receiver_kind,
            lost,
            lone_wait,
        };

        self.ledger.read(&round.peers, now);
        if !slot.is_removed || round.peers.is_configured_elsewhere() {
            (self.configured_at, self.needed_at) = (now.time, now.time);
        }
        for entry in self.ledger.entries.values_mut().filter(|entry| entry.alert.is_open) {
            edits::follow(&mut entry.alert, &round);
        }
        let impacts = Impact::all(&round);
        let matched_alerts = self.follow(&impacts, &round);
        stragglers::update(&mut self.ledger, &impacts, &round);
        self.ledger.choose_published(&round.peers, now);
        let mut notifications = match slot.is_removed {
            true => self.farewells(&round),
            false => self.decide(&impacts, &matched_alerts, &round),
        };
        if hold(Step::Written { bot_started: started }, now.time).is_some() {
            self.label_restored(snapshot);
            notifications.clear();
        }
        for notification in
            notifications.iter_mut().filter(|_| receiver_kind == ReceiverKind::Alertmanager)
        {
            let open = self.ledger.alert(notification.incident.id).filter(|alert| alert.is_open);
            routing::route(notification, open, &round);
        }
        notifications
    }

    fn decide(
        &mut self,
        impacts: &[Impact],
        matched_alerts: &[MatchedAlerts],
        round: &Round<'_>,
    ) -> Vec<Notification> {
        self.note_covered(round.down);
        let (ledger, covered_at) = (&self.ledger, &self.covered_at);
        let batch_at = self.storm.next_batch_at(ledger, round);
        let context = Context {
            impacts,
            matched_alerts,
            ledger,
            covered_at,
            batch_at,
            missed: &self.late.missed.recovered(round),
            round,
        };
        let mut notifications = self.new_failures.due(&context);
        self.reasons.update(impacts, &self.new_failures.decisions, round);
        notifications.extend(self.late.due(&self.new_failures, batch_at.is_some(), ledger, round));
        self.add_resolutions_and_repeats(&mut notifications, round);
        // Any other notification may change what's still open.
        if notifications.is_empty() && self.reminders.interval.is_some() {
            notifications.extend(self.reminder(round));
        }
        notifications
    }

    fn reminder(&mut self, round: &Round<'_>) -> Option<Notification> {
        let mut open = Vec::new();
        for (key, tracker) in &self.trackers {
            let alert = &self.ledger.entries[key].alert;
            open.extend(reminders::OpenAlert::new(alert, tracker.members(), round));
        }
        self.reminders.due(open, round)
    }

    /// Ends the open alerts of a receiver that's no longer in the settings, which would otherwise
    /// stay open there for ever. If its destination may still be in use, they last as long as their
    /// faults.
    fn farewells(&mut self, round: &Round<'_>) -> Vec<Notification> {
        let now = round.now.time;
        let mut notifications = Vec::new();
        for (key, tracker) in &mut self.trackers {
            let entry = &self.ledger.entries[key];
            let id = entry.alert.id;
            if round.peers.is_configured_elsewhere() {
                tracker.wait();
            } else if tracker.is_over(entry, round) && !round.others.still_need(id, round.down) {
                notifications.extend(tracker.notification(entry, false, round));
            } else if round.others.may_continue(id) {
                tracker.wait();
                self.needed_at = now;
            } else if now.since(self.configured_at) >= REMOVED_AFTER {
                notifications.extend(tracker.farewell(&entry.alert, round));
            }
        }
        notifications
    }

    fn label_restored(&mut self, snapshot: &Snapshot) {
        for key in &self.unlabelled {
            if let Some(Entry { alert, .. }) = self.ledger.entries.get_mut(key)
                && let Some(summary) = alert.summary.as_mut().filter(|of| of.labels.zone.is_empty())
                && alert.id != pod_network_id()
            {
                summary.labels = AlertLabels::of(&summary.culprit, snapshot);
            }
        }
    }

    fn note_covered(&mut self, down: &Down) {
        for alert in self.ledger.alerts().filter(|alert| alert.is_open && !alert.is_inherited()) {
            self.covered_at
                .extend(alert.cover.covered().map(|component| (component, self.now.time)));
        }
        for (component, decision) in &self.new_failures.decisions {
            if decision.reason == Reason::Excepted(Exception::Consequence) {
                self.covered_at.insert(*component, self.now.time);
            }
        }
        self.covered_at.retain(|component, _| down.failures.contains_key(component));
    }

    /// Assigns incidents to each open alert, and returns the alerts that each incident matched.
    fn follow(&mut self, impacts: &[Impact], round: &Round<'_>) -> Vec<MatchedAlerts> {
        let mut before = std::mem::take(&mut self.trackers);
        let mut symptoms = BTreeMap::new();
        for (key, entry) in self.ledger.entries.iter().filter(|(_, entry)| entry.alert.is_open) {
            let tracker = before.remove(key).unwrap_or_else(|| Tracker::new(round.now.time));
            symptoms.insert(*key, tracker.symptoms(&entry.alert, round));
            self.trackers.insert(*key, tracker);
        }
        let matches = self.matches(impacts, &symptoms, round);
        let mut matched_alerts = vec![MatchedAlerts::default(); impacts.len()];
        for (key, tracker) in &mut self.trackers {
            let Some(entry) = self.ledger.entries.get_mut(key) else { continue };
            let positions =
                (0..impacts.len()).filter(|position| matches[*position].contains_key(key));
            let own: Vec<_> =
                positions.clone().map(|at| (matches[at][key], &impacts[at])).collect();
            tracker.follow(entry, &own, impacts, round);
            for (position, (found, impact)) in positions.zip(own) {
                let Alert { id, severity, .. } = entry.alert;
                let matched = &mut matched_alerts[position];
                matched.alert = matched.alert.max(Some((severity, id)));
                let is_same_impact = match impact.is_of_components {
                    true => {
                        symptoms[key].were_reported_as(impact, round)
                            || symptoms[key].were_reported_with_id(impact, round)
                            || impact.is_flapping_of(&entry.alert, round)
                    }
                    false => found < Match::Inside,
                };
                // Losing a host that was only overloaded is a separate fault.
                let symptom = entry.alert.summary.as_ref().map(|summary| summary.kind.symptom());
                let is_busy = symptom == Some(PathSymptom::Unreliable)
                    && impact.incident.course == Course::Outage;
                if is_same_impact && !is_busy && severity == Some(Severity::Warning) {
                    matched.warning = Some(id);
                }
            }
        }
        matched_alerts
    }

    /// For each incident, the keys of the open alerts that it matches most strongly.
    fn matches(
        &self,
        impacts: &[Impact],
        symptoms: &BTreeMap<Id, Symptoms>,
        round: &Round<'_>,
    ) -> Vec<BTreeMap<Id, Match>> {
        let mut all = vec![BTreeMap::new(); impacts.len()];
        for (key, symptoms) in symptoms {
            let alert = &self.ledger.entries[key].alert;
            let found: Vec<_> =
                impacts.iter().map(|impact| symptoms.find(impact, alert, round)).collect();
            let mut own =
                impacts.iter().zip(&found).filter(|(_, found)| **found == Some(Match::Same));
            let is_explained = own.any(|(Impact { incident, .. }, _)| {
                if round.is_grouping() { is_current(incident) } else { incident.is_open() }
            });
            for (position, found) in found.into_iter().enumerate() {
                // While the alert still has its own incident, another explanation is a separate fault.
                let found = found.filter(|found| *found != Match::Successor || !is_explained);
                all[position].extend(found.map(|found| (*key, found)));
            }
        }
        for matches in &mut all {
            // Each side of a partition may have an alert, and later symptoms belong to all of them.
            let strongest = matches.values().copied().min().max(Some(Match::Related));
            matches.retain(|_, found| Some(*found) <= strongest);
        }
        all
    }

    fn add_resolutions_and_repeats(
        &mut self,
        notifications: &mut Vec<Notification>,
        round: &Round<'_>,
    ) {
        let mut open: Vec<_> = self.trackers.iter_mut().collect();
        open.sort_by_key(|(key, _)| Reverse(self.ledger.alert(**key).map(|alert| alert.version)));
        for (key, tracker) in open {
            let entry = &self.ledger.entries[key];
            match notifications
                .iter_mut()
                .find(|notification| notification.incident.id == entry.alert.id)
            {
                Some(raise) if tracker.is_repeat_due(entry, round) => {
                    raise.kind = MessageKind::Repeated;
                }
                Some(_) => {}
                None => {
                    let awaits_page = self.new_failures.has_rest_of(&entry.alert, round);
                    notifications.extend(tracker.notification(entry, awaits_page, round));
                }
            }
        }
    }

    /// Records that the receiver accepted a notification from [`Self::due`].
    pub fn sent(&mut self, notification: &Notification, now: Time) {
        self.record(notification, Outcome::Accepted, now);
    }

    /// Records the outcome of a notification from [`Self::due`].
    pub(crate) fn record(&mut self, notification: &Notification, outcome: Outcome, now: Time) {
        if notification.kind == MessageKind::Reminder {
            return self.reminders.record(outcome, advanced(self.now, now));
        }
        let opens_or_raises = notification.opens_or_raises();
        let tracker = self.trackers.get_mut(&self.slot.key(notification.incident.id));
        if outcome == Outcome::Accepted {
            self.record_accepted(notification, opens_or_raises, now);
        } else if opens_or_raises {
            let pending = self.new_failures.fail(notification, outcome, now);
            self.late.fail(notification, pending, outcome, now);
        } else if let Some(turn) = tracker.and_then(Tracker::turn) {
            turn.fail(outcome, now);
        }
    }

    fn record_accepted(&mut self, notification: &Notification, opens_or_raises: bool, now: Time) {
        let id = notification.incident.id;
        let key = self.slot.key(id);
        let sent_at = advanced(self.now, now).wall;
        if opens_or_raises {
            self.late.remove(notification);
        }
        let known = self.ledger.alert(id).cloned();
        let Some(mut alert) = known.clone().filter(|alert| alert.is_open) else {
            if !opens_or_raises {
                return;
            }
            let version = known.map_or(0, |ended| ended.version);
            let mut alert = Alert { version, ..Alert::new(id, sent_at) };
            alert.advance(true, sent_at);
            notification.describe(&mut alert);
            alert.cover = notification.cover.clone();
            alert.add_key_prefixes(&notification.key_prefixes);
            alert.until = notification.incident.closed.unwrap_or(sent_at);
            self.trackers.insert(key, Tracker::opened(notification, now));
            return self.ledger.record(alert);
        };
        if let Some(tracker) = self.trackers.get_mut(&key) {
            tracker.note_sent(now);
        }
        // Another bot may have opened the alert under its own key while this request was in flight.
        if !notification.key_prefixes.is_subset(&alert.key_prefixes) {
            alert.add_key_prefixes(&notification.key_prefixes);
            self.ledger.merge(alert.clone());
        }
        if notification.kind == MessageKind::Ended || notification.severity_before.is_some() {
            alert.cover.components.extend(&notification.cover.components);
            alert.cover.label_sets.merge(&notification.cover.label_sets);
            alert.add_raises(&notification.raises);
            alert.cover.began = notification.cover.began;
            if notification.severity_before.is_some() {
                // The resolution must describe the outage, not the warning that came before it.
                alert.summary = Some(notification.summary());
            }
            alert.advance(notification.kind != MessageKind::Ended, sent_at);
            alert.severity = Some(notification.severity);
            alert.until = notification.incident.closed.unwrap_or(alert.until);
            self.ledger.record(alert);
        } else if alert.is_inherited() {
            alert.cover.extend(&notification.cover);
            alert.advance(true, sent_at);
            self.ledger.record(alert);
        }
    }

    /// The notifications that were dropped since the last call.
    pub(crate) fn take_lost(&mut self) -> Vec<Notification> {
        std::mem::take(&mut self.late.lost)
    }

    pub(crate) fn is_overdue(&self, now: Time) -> bool {
        self.new_failures.is_overdue(now)
    }

    /// The decisions of the latest round.
    pub(crate) fn decisions(&self) -> impl Iterator<Item = &Decision> {
        self.new_failures.decisions.values()
    }

    /// The alerts that this bot publishes, as entries of the legacy list.
    pub(crate) fn legacy_list(&self) -> impl Iterator<Item = canary_core::SentAlert> {
        self.ledger.published().into_iter().map(|entry| entry.legacy_entry(self.slot, self.now))
    }

    /// How many notifications this bot has tried to send that the receiver hasn't accepted yet.
    pub(crate) fn waiting(&self) -> usize {
        self.trackers.values().filter(|tracker| tracker.has_failed()).count() + self.late.waiting()
    }

    /// How many faults were never reported, because the receiver didn't accept a notification in time.
    pub(crate) fn dropped(&self) -> u64 {
        self.late.dropped
    }
}
