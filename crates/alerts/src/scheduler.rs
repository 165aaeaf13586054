//! Decides which messages one receiver lacks, and which of them this bot sends now.
//!
//! Each round has four steps:
//!
//! 1. It *merges* the rows of the other bots into the ledger.
//! 2. It *follows* each open alert: its incidents, and the victims that it still covers.
//! 3. It *decides* about each victim. One that no alert covers is news.
//! 4. It returns the news and the ends, if it is the turn of this bot.
//!
//! There is no queue. A message that was not delivered is still lacking, so it is returned again.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use canary_core::{Now, Snapshot, Time};
use canary_insight::clock::{ClockStep, advanced};
use canary_insight::cluster::pod_network_id;
use canary_insight::{Assessment, Course, Id, Kind, Severity};

use crate::down::{Down, Exception};
use crate::holds::turn::Outcome;
use crate::holds::{Decision, Reason};
use crate::ledger::alert::Alert;
use crate::ledger::labels::AlertLabels;
use crate::ledger::peers::{PeerAttempts, Peers};
use crate::ledger::scope::LostHosts;
use crate::ledger::{Entry, Ledger};
use crate::notification::{DueAlert, MessageKind, alertmanager};
use crate::notify::candidates::{Belonging, Facts};
use crate::notify::late::LateReports;
use crate::notify::new_failures::News;
use crate::notify::reasons::Reasons;
use crate::notify::sender_order::lone_wait;
use crate::notify::storm::Storm;
use crate::resolve::stragglers;
use crate::resolve::symptoms::{Forms, Match};
use crate::resolve::tracker::Watch;
use crate::round::impact::Impact;
use crate::round::{LEARNING_TIME, Round, is_current};
use crate::types::component::VictimId;
use crate::types::filter::{AlertFilter, Copies};
use crate::types::slot::Share;

/// Decides which messages this bot sends to one receiver.
#[derive(Debug)]
pub struct AlertScheduler {
    pub(crate) share: Share,
    filter: AlertFilter,
    copies: Copies,
    pub(crate) ledger: Ledger,
    /// One for each open alert, with its key.
    watches: BTreeMap<Id, Watch>,
    /// When an alert last covered or named each victim that still fails.
    covered_at: BTreeMap<VictimId, Time>,
    /// The keys of the alerts from a file of release 0.2, which has no labels.
    unlabelled: Vec<Id>,
    news: News,
    storm: Storm,
    late: LateReports,
    pub(crate) reasons: Reasons,
    started: Option<Time>,
    /// The time of the latest round.
    pub(crate) now: Now,
    /// As of that round.
    pub(crate) attempts: PeerAttempts,
}

impl AlertScheduler {
    /// Creates one that knows of no alert. If the receiver `forgets` alerts, open ones are repeated.
    pub fn new(receiver: u64, filter: AlertFilter, forgets: bool) -> Self {
        let copies = if forgets { Copies::Needed } else { Copies::Shown };
        Self::with_share(Share::new(0, &[receiver]), filter, copies)
    }

    /// The same for one of several receivers.
    pub(crate) fn with_share(share: Share, filter: AlertFilter, copies: Copies) -> Self {
        Self {
            share,
            filter,
            copies,
            ledger: Ledger::new(share),
            watches: BTreeMap::new(),
            covered_at: BTreeMap::new(),
            unlabelled: Vec::new(),
            news: News::default(),
            storm: Storm::default(),
            late: LateReports::default(),
            reasons: Reasons::default(),
            started: None,
            attempts: PeerAttempts::default(),
            now: Now { time: Time::ZERO, wall: canary_core::Wall::default() },
        }
    }

    /// Continues with the alerts of the previous run.
    pub(crate) fn restore(&mut self, alerts: Vec<Alert>, now: Now) {
        self.ledger = Ledger::new(self.share);
        self.watches.clear();
        self.now = now;
        for alert in alerts {
            self.unlabelled.extend((alert.version == 0).then(|| self.share.key(alert.id)));
            self.watches.insert(self.share.key(alert.id), Watch::restored(now.time));
            self.ledger.merge(alert);
        }
    }

    /// Keeps all lengths and waits if the clock was set.
    pub(crate) fn follow_clock(&mut self, step: ClockStep) {
        for entry in self.ledger.entries.values_mut() {
            let Alert { sent_at, since, until, cover, .. } = &mut entry.alert;
            step.apply([sent_at, since, until, &mut cover.began, &mut cover.listed_at]);
        }
        for watch in self.watches.values_mut() {
            watch.follow_clock(step);
        }
        self.late.follow_clock(step);
    }

    /// The messages that this bot has to send now: first about new faults, then about the latest.
    /// They are only about the incidents of the assessment.
    pub fn due(&mut self, snapshot: &Snapshot, assessment: &Assessment) -> Vec<DueAlert> {
        // This caller has no journal.
        self.take_lost();
        self.due_with(snapshot, assessment, &Down::default())
    }

    /// The same, and about the hosts and checks that are `down`.
    pub(crate) fn due_with(
        &mut self,
        snapshot: &Snapshot,
        assessment: &Assessment,
        down: &Down,
    ) -> Vec<DueAlert> {
        let now = advanced(assessment.now, snapshot.now.time);
        self.now = now;
        let Self { share, filter, copies, .. } = *self;
        let peers = Peers::read(snapshot, &assessment.reach.hidden, share, now);
        self.attempts = peers.attempts();
        let started = *self.started.get_or_insert(now.time);
        let lost = LostHosts::new(down);
        let lone_wait = lone_wait(down, snapshot, &assessment.reach.hidden);
        let round = Round {
            snapshot,
            assessment,
            down,
            now,
            started,
            peers,
            share,
            filter,
            copies,
            lost,
            lone_wait,
        };

        self.ledger.read(&round.peers, now);
        let impacts = Impact::all(&round);
        let belongings = self.follow(&impacts, &round);
        stragglers::update(&mut self.ledger, &impacts, &round);
        self.ledger.choose_published(&round.peers, now);
        self.note_covered(down);
        let (ledger, covered_at) = (&self.ledger, &self.covered_at);
        let batch_at = self.storm.next_batch_at(ledger, &round);
        let facts = Facts {
            impacts: &impacts,
            belongings: &belongings,
            ledger,
            covered_at,
            batch_at,
            missed: &self.late.missed.recovered(&round),
            round: &round,
        };
        let mut messages = self.news.due(&facts);
        self.reasons.update(&impacts, &self.news.decisions, &round);
        messages.extend(self.late.due(&self.news, batch_at.is_some(), ledger, &round));
        self.add_ends_and_repeats(&mut messages, &round);
        if now.time.since(started) < LEARNING_TIME {
            self.label_restored(snapshot);
            messages.clear();
        }
        for message in messages.iter_mut().filter(|_| copies == Copies::Needed) {
            let open = self.ledger.alert(message.incident.id).filter(|alert| alert.is_open);
            alertmanager::route(message, open, &round);
        }
        messages
    }

    fn label_restored(&mut self, snapshot: &Snapshot) {
        for key in &self.unlabelled {
            if let Some(Entry { alert, .. }) = self.ledger.entries.get_mut(key)
                && let Some(subject) = alert.subject.as_mut().filter(|of| of.labels.zone.is_empty())
                && alert.id != pod_network_id()
            {
                subject.labels = AlertLabels::of(&subject.culprit, snapshot);
            }
        }
    }

    fn note_covered(&mut self, down: &Down) {
        for alert in self.ledger.alerts().filter(|alert| alert.is_open) {
            self.covered_at.extend(alert.cover.covered().map(|victim| (victim, self.now.time)));
        }
        for (victim, decision) in &self.news.decisions {
            if decision.reason == Reason::Excepted(Exception::Consequence) {
                self.covered_at.insert(*victim, self.now.time);
            }
        }
        self.covered_at.retain(|victim, _| down.failures.contains_key(victim));
    }

    /// Gives each open alert its incidents. Returns the alerts of each incident.
    fn follow(&mut self, impacts: &[Impact], round: &Round<'_>) -> Vec<Belonging> {
        let mut before = std::mem::take(&mut self.watches);
        let mut forms = BTreeMap::new();
        for (key, entry) in self.ledger.entries.iter().filter(|(_, entry)| entry.alert.is_open) {
            let watch = before.remove(key).unwrap_or_else(|| Watch::new(round.now.time));
            forms.insert(*key, watch.forms(&entry.alert, round));
            self.watches.insert(*key, watch);
        }
        let matches = self.matches(impacts, &forms, round);
        let mut belongings = vec![Belonging::default(); impacts.len()];
        for (key, watch) in &mut self.watches {
            let Some(entry) = self.ledger.entries.get_mut(key) else { continue };
            let positions =
                (0..impacts.len()).filter(|position| matches[*position].contains_key(key));
            let own: Vec<_> =
                positions.clone().map(|at| (matches[at][key], &impacts[at])).collect();
            watch.follow(entry, &own, impacts, round);
            for (position, (found, impact)) in positions.zip(own) {
                let Alert { id, severity, .. } = entry.alert;
                let belonging = &mut belongings[position];
                belonging.alert = belonging.alert.max(Some((severity, id)));
                let is_same_harm = match impact.is_of_victims {
                    true => {
                        forms[key].have_told(impact, round)
                            || forms[key].have_told_id(impact, round)
                            || impact.is_series_of(&entry.alert, round)
                    }
                    false => found < Match::Inside,
                };
                // A busy host that is lost has another fault.
                let kind = entry.alert.subject.as_ref().map(|subject| subject.kind);
                let is_busy = kind == Some(Kind::ObserverUnreliable)
                    && impact.incident.course == Course::Outage;
                if is_same_harm && !is_busy && severity == Some(Severity::Warning) {
                    belonging.warning = Some(id);
                }
            }
        }
        belongings
    }

    /// For each incident, the keys of the open alerts that it belongs to most strongly.
    fn matches(
        &self,
        impacts: &[Impact],
        forms: &BTreeMap<Id, Forms>,
        round: &Round<'_>,
    ) -> Vec<BTreeMap<Id, Match>> {
        let mut all = vec![BTreeMap::new(); impacts.len()];
        for (key, forms) in forms {
            let alert = &self.ledger.entries[key].alert;
            let found: Vec<_> =
                impacts.iter().map(|impact| forms.find(impact, alert, round)).collect();
            let mut own =
                impacts.iter().zip(&found).filter(|(_, found)| **found == Some(Match::Same));
            let is_explained = own.any(|(Impact { incident, .. }, _)| {
                if round.is_grouping() { is_current(incident) } else { incident.is_open() }
            });
            for (position, found) in found.into_iter().enumerate() {
                // Beside the incident of an alert, another explanation is another fault.
                let found = found.filter(|found| *found != Match::Successor || !is_explained);
                all[position].extend(found.map(|found| (*key, found)));
            }
        }
        for matches in &mut all {
            // Each side of a cut may have an alert, and its later forms belong to all of them.
            let strongest = matches.values().copied().min().max(Some(Match::Related));
            matches.retain(|_, found| Some(*found) <= strongest);
        }
        all
    }

    fn add_ends_and_repeats(&mut self, messages: &mut Vec<DueAlert>, round: &Round<'_>) {
        let mut open: Vec<_> = self.watches.iter_mut().collect();
        open.sort_by_key(|(key, _)| Reverse(self.ledger.alert(**key).map(|alert| alert.version)));
        for (key, watch) in open {
            let entry = &self.ledger.entries[key];
            match messages.iter_mut().find(|message| message.incident.id == entry.alert.id) {
                Some(raise) if watch.is_repeat_due(entry, round) => {
                    raise.kind = MessageKind::Repeated;
                }
                Some(_) => {}
                None => {
                    let awaits_news = self.news.has_rest_of(&entry.alert, round);
                    messages.extend(watch.message(entry, awaits_news, round));
                }
            }
        }
    }

    /// Notes that the receiver accepted a message of [`Self::due`].
    pub fn sent(&mut self, message: &DueAlert, now: Time) {
        self.record(message, Outcome::Accepted, now);
    }

    /// Notes what became of a message of [`Self::due`].
    pub(crate) fn record(&mut self, message: &DueAlert, outcome: Outcome, now: Time) {
        let is_news = message.is_news();
        let watch = self.watches.get_mut(&self.share.key(message.incident.id));
        if outcome == Outcome::Accepted {
            self.record_accepted(message, is_news, now);
        } else if is_news {
            let pending = self.news.fail(message, outcome, now);
            self.late.fail(message, pending, outcome, now);
        } else if let Some(turn) = watch.and_then(Watch::turn) {
            turn.fail(outcome, now);
        }
    }

    fn record_accepted(&mut self, message: &DueAlert, is_news: bool, now: Time) {
        let id = message.incident.id;
        let key = self.share.key(id);
        let sent_at = advanced(self.now, now).wall;
        if is_news {
            self.late.remove(message);
        }
        let known = self.ledger.alert(id).cloned();
        let Some(mut alert) = known.clone().filter(|alert| alert.is_open) else {
            if !is_news {
                return;
            }
            let version = known.map_or(0, |ended| ended.version);
            let mut alert = Alert { version, ..Alert::new(id, sent_at) };
            alert.advance(true, sent_at);
            message.describe(&mut alert);
            alert.cover = message.cover.clone();
            alert.until = message.incident.closed.unwrap_or(sent_at);
            self.watches.insert(key, Watch::opened(message, now));
            return self.ledger.record(alert);
        };
        if let Some(watch) = self.watches.get_mut(&key) {
            watch.note_sent(now);
        }
        if message.kind == MessageKind::Ended || message.severity_before.is_some() {
            alert.cover.victims.extend(&message.cover.victims);
            alert.cover.places.merge(&message.cover.places);
            alert.add_raises(&message.raises);
            alert.cover.began = message.cover.began;
            if message.severity_before.is_some() {
                // Its resolution must be about the outage, and not about the warning before it.
                alert.subject = Some(message.subject());
            }
            alert.advance(message.kind != MessageKind::Ended, sent_at);
            alert.severity = Some(message.severity);
            alert.until = message.incident.closed.unwrap_or(alert.until);
            self.ledger.record(alert);
        }
    }

    /// The messages that were given up since the previous call.
    pub(crate) fn take_lost(&mut self) -> Vec<DueAlert> {
        std::mem::take(&mut self.late.lost)
    }

    pub(crate) fn is_overdue(&self, now: Time) -> bool {
        self.news.is_overdue(now)
    }

    /// The decisions of the latest round.
    pub(crate) fn decisions(&self) -> impl Iterator<Item = &Decision> {
        self.news.decisions.values()
    }

    /// The alerts that this bot publishes, in the list that released bots read.
    pub(crate) fn lines(&self) -> impl Iterator<Item = canary_core::SentAlert> {
        self.ledger.published().into_iter().map(|entry| entry.line(self.share, self.now))
    }

    /// How many messages the receiver has not accepted yet, although this bot sent them.
    pub(crate) fn waiting(&self) -> usize {
        self.watches.values().filter(|watch| watch.has_failed()).count() + self.late.waiting()
    }

    /// How many faults were never reported, because the receiver accepted no message in time.
    pub(crate) fn dropped(&self) -> u64 {
        self.late.dropped
    }
}
