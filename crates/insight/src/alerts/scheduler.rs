//! Decides which messages one receiver lacks, and which of them this bot sends now.
//!
//! Each round has four steps:
//!
//! 1. It *merges* the rows of the other bots into the ledger.
//! 2. It *assigns* each open incident to the open alerts whose fault it is a part of.
//! 3. It finds out which alerts should be open: those whose fault lasts, and new ones.
//! 4. It returns the difference to the ledger, if it is the turn of this bot.
//!
//! There is no queue. A message that was not delivered is still lacking, so it is returned again.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use canary_core::{Now, Snapshot, Time};

use super::alert::Alert;
use super::drafts::Drafts;
use super::filter::AlertFilter;
use super::ledger::Ledger;
use super::matching::{Harm, Match, Matcher};
use super::message::{DueAlert, MessageKind};
use super::peers::{PeerAttempts, Peers};
use super::round::{Round, advanced};
use super::sender::Outcome;
use super::share::Share;
use super::watch::Watch;
use crate::types::assessment::Assessment;
use crate::types::incident::Id;

/// A bot that has just started first learns which alerts were sent.
const LEARNING_TIME: Duration = Duration::from_secs(10);

/// Decides which messages this bot sends to one receiver.
#[derive(Debug)]
pub struct AlertScheduler {
    pub(crate) share: Share,
    filter: AlertFilter,
    forgets: bool,
    pub(super) ledger: Ledger,
    /// One for each open alert, with its key.
    watches: BTreeMap<Id, Watch>,
    drafts: Drafts,
    started: Option<Time>,
    /// The time of the latest round.
    pub(super) now: Now,
    /// As of that round.
    pub(super) attempts: PeerAttempts,
}

impl AlertScheduler {
    /// Creates one that knows of no alert. If the receiver `forgets` alerts, open ones are repeated.
    pub fn new(receiver: u64, filter: AlertFilter, forgets: bool) -> Self {
        Self::with_share(Share::new(0, &[receiver]), filter, forgets)
    }

    /// The same for one of several receivers.
    pub(super) fn with_share(share: Share, filter: AlertFilter, forgets: bool) -> Self {
        Self {
            share,
            filter,
            forgets,
            ledger: Ledger::new(share),
            watches: BTreeMap::new(),
            drafts: Drafts::default(),
            started: None,
            attempts: PeerAttempts::default(),
            now: Now { time: Time::ZERO, wall: canary_core::Wall::default() },
        }
    }

    /// Continues with the alerts of the previous run.
    pub(super) fn restore(&mut self, alerts: Vec<Alert>, now: Now) {
        self.ledger = Ledger::new(self.share);
        self.watches.clear();
        self.now = now;
        for alert in alerts {
            let mut watch = Watch::new(&alert, now.time);
            watch.is_restored = true;
            self.watches.insert(self.share.key(alert.id), watch);
            self.ledger.merge(alert);
        }
    }

    /// The messages that this bot has to send now: first about new faults, then about the latest.
    pub fn due(&mut self, snapshot: &Snapshot, assessment: &Assessment) -> Vec<DueAlert> {
        let now = advanced(assessment.now, snapshot.now.time);
        self.now = now;
        let peers = Peers::read(snapshot, &assessment.reach.hidden, self.share, now);
        self.attempts = peers.attempts();
        let matcher = Matcher {
            share: self.share,
            filter: self.filter,
            is_grouping: !self.filter.is_at_once() && !peers.has_released,
            pair_interval: snapshot.pair_interval,
        };
        let started = *self.started.get_or_insert(now.time);
        let round =
            Round { snapshot, assessment, now, started, peers, matcher, forgets: self.forgets };

        self.ledger.read(&round.peers, now);
        let free = self.assign(&round);
        self.ledger.choose_published(&round.peers, now);
        let mut messages = self.drafts.due(free, &self.ledger, &round);
        let mut open: Vec<_> = self.watches.iter_mut().collect();
        open.sort_by_key(|(key, _)| Reverse(self.ledger.alert(**key).map(|alert| alert.version)));
        for (key, watch) in open {
            messages.extend(
                self.ledger.entries.get(key).and_then(|entry| watch.message(entry, &round)),
            );
        }
        if now.time.since(started) < LEARNING_TIME {
            messages.clear();
        }
        messages
    }

    /// Gives each open alert its incidents. Returns those that no open alert covers.
    fn assign(&mut self, round: &Round<'_>) -> Vec<Harm> {
        let open: Vec<_> =
            round.assessment.open.iter().map(|one| Harm::new(one, round.snapshot)).collect();
        let mut members: BTreeMap<Id, Vec<Harm>> = BTreeMap::new();
        let mut free = Vec::new();
        for harm in open.iter().cloned().chain(paused_series(round)) {
            let keys = self.alerts_of(&harm, &open, round);
            if keys.is_empty() {
                free.push(harm);
            } else if harm.incident.is_open() {
                keys.into_iter().for_each(|key| members.entry(key).or_default().push(harm.clone()));
            }
        }
        let mut before = std::mem::take(&mut self.watches);
        for (key, entry) in self.ledger.entries.iter_mut().filter(|(_, entry)| entry.alert.is_open)
        {
            let mut watch =
                before.remove(key).unwrap_or_else(|| Watch::new(&entry.alert, round.now.time));
            let own = members.remove(key).unwrap_or_default();
            free.extend(watch.follow(entry, own, &open, round));
            self.watches.insert(*key, watch);
        }
        free
    }

    /// The keys of the open alerts that an incident belongs to most strongly.
    fn alerts_of(&self, harm: &Harm, open: &[Harm], round: &Round<'_>) -> Vec<Id> {
        let mut matches = Vec::new();
        for alert in self.ledger.alerts().filter(|alert| alert.is_open) {
            let found =
                round.matcher.find(harm, alert).or_else(|| follows(harm, alert, open, round));
            // Without groups, an alert has no room for a second incident.
            let is_taken = !round.matcher.is_grouping
                && open.iter().any(|other| round.matcher.has_id(&other.incident, alert));
            let found = found.filter(|found| *found == Match::Same || !is_taken);
            matches.extend(found.map(|found| (found, self.share.key(alert.id))));
        }
        let strongest = matches.iter().map(|(found, _)| *found).min();
        matches
            .into_iter()
            .filter(|(found, _)| Some(*found) == strongest)
            .map(|(_, key)| key)
            .collect()
    }

    /// Notes that the receiver accepted a message of [`Self::due`].
    pub fn sent(&mut self, message: &DueAlert, now: Time) {
        self.record(message, Outcome::Accepted, now);
    }

    /// Notes what became of a message of [`Self::due`].
    pub(crate) fn record(&mut self, message: &DueAlert, outcome: Outcome, now: Time) {
        let id = message.incident.id;
        let key = self.share.key(id);
        let sent_at = advanced(self.now, now).wall;
        let known = self.ledger.alert(id).cloned();
        let Some(mut alert) = known.clone().filter(|alert| alert.is_open) else {
            if message.kind != MessageKind::Opened {
                return;
            }
            if outcome != Outcome::Accepted {
                return self.drafts.fail(message, outcome, now);
            }
            let version = known.map_or(0, |ended| ended.version);
            let mut alert = Alert { version, ..Alert::new(id, sent_at) };
            alert.advance(true, sent_at);
            message.describe(&mut alert);
            alert.until = message.incident.closed.unwrap_or(sent_at);
            self.drafts.remove(message);
            self.watches.insert(key, Watch::opened(&alert, message, now));
            return self.ledger.record(alert);
        };
        let Some(watch) = self.watches.get_mut(&key) else { return };
        if outcome != Outcome::Accepted {
            return watch.turn.iter_mut().for_each(|(_, turn)| turn.fail(outcome, now));
        }
        watch.repeated_at = now;
        watch.turn = None;
        if message.kind == MessageKind::Ended || message.severity_before.is_some() {
            alert.advance(message.kind != MessageKind::Ended, sent_at);
            alert.severity = Some(message.severity);
            alert.until = message.incident.closed.unwrap_or(alert.until);
            self.ledger.record(alert);
        }
    }

    /// The alerts that this bot publishes, in the list that released bots read.
    pub(crate) fn lines(&self) -> impl Iterator<Item = canary_core::SentAlert> {
        self.ledger.published().into_iter().map(|entry| entry.line(self.share, self.now))
    }

    /// How many messages the receiver has not accepted yet, although this bot sent them.
    pub(crate) fn waiting(&self) -> usize {
        let turns = self.watches.values().filter_map(|watch| watch.turn);
        turns.filter(|(_, turn)| turn.has_failed()).count() + self.drafts.waiting()
    }

    /// How many faults were never reported, because the receiver did not accept a message for as
    /// long as they were known.
    pub(crate) fn dropped(&self) -> u64 {
        self.drafts.dropped
    }
}

/// The closed incidents that are short outages of a series, which may go on.
fn paused_series(round: &Round<'_>) -> Vec<Harm> {
    let filter = round.matcher.filter;
    let closed = round.assessment.closed.iter().filter(|incident| {
        !incident.is_replaced
            && filter.series(incident).is_some()
            && round.now.wall.since(incident.last_sign) < filter.quiet_time(incident)
    });
    closed.map(|incident| Harm::new(incident, round.snapshot)).collect()
}

/// A check that begins to fail when the fault of an alert gets worse belongs to that alert.
fn follows(check: &Harm, alert: &Alert, open: &[Harm], round: &Round<'_>) -> Option<Match> {
    if !round.matcher.is_grouping || check.scope.has_pairs() || check.scope.is_empty() {
        return None;
    }
    let mut members =
        open.iter().filter(|other| other.scope.has_pairs() && other.scope.is_same(&alert.scope));
    members
        .any(|member| round.matcher.began_at(check, member.incident.since))
        .then_some(Match::Part)
}
