//! Decides which bot sends which alert, and when.
//!
//! Each bot that has a receiver of alerts runs an [`AlertPlanner`]. It compares the incidents with
//! the alerts that the receiver already has, and returns the messages that are missing there. There
//! is no queue: a message that was not delivered is still missing, so it is returned again.
//!
//! For each incident, all bots compute the same order of the bots that have this receiver. The first
//! one sends at once. The next ones only send if the message is still missing after their turn: the
//! first bot may be dead, or may not reach the receiver. Bots publish in their rows what was sent.
//! In a partition each side sends every alert, because it cannot know what the other side sent.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use canary_core::limits::SENT_ALERTS_MAX;
use canary_core::{Attempt, Failure, NodeName, SentAlert, SentAlerts, Snapshot, Time, stable_hash};

use crate::Report;
use crate::cluster::{pod_network_id, rank_among_lost};
use crate::incident::tracker::ADVICE_SEEMS_OVER;
use crate::incident::{Culprit, Id, Incident, Severity, Subkind};
use crate::limits::{
    ALERT_DISAGREED, ALERT_KEEPERS, ALERT_OPEN_MIN, ALERT_REFUSED, ALERT_REMEMBERED,
    ALERT_REPEATED, ALERT_REPEATED_BY_OTHERS, ALERT_REPLACED, ALERT_RETRIED, ALERT_START,
    ALERT_TURN, ALERT_TURNS_MAX, ALERTS_MAX,
};

#[cfg(test)]
mod tests;

/// A message that a receiver needs.
#[derive(Clone, Debug)]
pub struct AlertMessage {
    /// The incident that the message is about.
    pub incident: Arc<Incident>,
    /// What the message says about it.
    pub kind: MessageKind,
    /// The severity of the alert: the highest one that the incident had since the alert was opened.
    pub severity: Severity,
    /// The severity that the alert has at the receiver, if it was lower.
    pub severity_before: Option<Severity>,
}

/// What a message says about an incident.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageKind {
    /// The incident was opened.
    Opened,
    /// The incident is still open. Only for receivers that forget alerts.
    Repeated,
    /// The incident is over.
    Ended,
}

/// Decides which messages this bot sends to one receiver.
#[derive(Debug)]
pub struct AlertPlanner {
    receiver: u64,
    /// Whether the receiver ends alerts that are not repeated.
    forgets: bool,
    /// The bits of an id that do not change the order of the bots.
    receiver_bits: u64,
    started: Option<Time>,
    alerts: BTreeMap<Id, Alert>,
    dropped: u64,
}

/// The state of the alert about one incident.
#[derive(Debug, Default)]
struct Alert {
    /// When the receiver got the latest message, and whether that message opened the alert.
    sent: Option<(Time, bool)>,
    /// Whether this bot sent that message.
    is_mine: bool,
    /// When this bot sent it again, or learned of it.
    repeated: Time,
    /// Since when this bot has seen the incident. `None` if it does not see it now.
    seen_since: Option<Time>,
    /// Since when a message has been missing at the receiver.
    missing_since: Option<Time>,
    /// Until when this bot does not send that message again, because the receiver did not accept it.
    paused_until: Option<Time>,
    /// How often in a row the receiver refused it.
    refusals: u32,
    /// The highest severity that this bot saw since the alert was opened.
    severity: Option<Severity>,
    /// The severity of the latest message of this bot.
    severity_sent: Option<Severity>,
    /// When a bot knew the incident last.
    known_at: Time,
    /// This bot wanted to open the alert, and no bot has done so. If the incident is over, it sends
    /// only the end: otherwise no person would learn of an incident that cut off the receiver.
    is_owed: bool,
}

impl Alert {
    /// Whether the receiver shows the alert, as far as this bot knows.
    fn is_open(&self) -> bool {
        self.sent.is_some_and(|(_, is_open)| is_open)
    }

    /// Notes that the receiver got a message that opened or ended the alert.
    fn update(&mut self, at: Time, is_open: bool, is_mine: bool) {
        *self = Self {
            severity: self.severity.filter(|_| is_open),
            severity_sent: self.severity_sent,
            known_at: self.known_at,
            sent: Some((at, is_open)),
            is_mine,
            repeated: at,
            seen_since: self.seen_since,
            ..Self::default()
        };
    }
}

/// The bots that send alerts to the same receiver.
struct Group<'a> {
    me: &'a NodeName,
    others: Vec<(&'a NodeName, SentAlerts)>,
}

impl<'a> Group<'a> {
    fn of(snapshot: &'a Snapshot, receiver: u64) -> Self {
        let others = snapshot.present().filter_map(|member| {
            let sent = member.row.as_ref()?.sent_alerts()?;
            (sent.receiver == receiver).then_some((&member.record.name, sent))
        });
        Self { me: &snapshot.me.name, others: others.collect() }
    }

    /// How many of the others come before this bot for one incident (rendezvous hashing).
    fn rank(&self, incident: Id) -> usize {
        let weight = |name: &NodeName| {
            stable_hash(name.as_str().bytes().chain([0xff]).chain(incident.0.to_le_bytes()))
        };
        let own = (weight(self.me), self.me);
        self.others.iter().filter(|(name, _)| (weight(name), *name) > own).count()
    }
}

impl AlertPlanner {
    /// Creates a sender that knows of no alert. `receiver` identifies the receiver. If it `forgets`
    /// alerts, open ones are repeated.
    pub fn new(receiver: u64, forgets: bool) -> Self {
        let alerts = BTreeMap::new();
        Self { receiver, forgets, receiver_bits: 0, started: None, alerts, dropped: 0 }
    }

    /// Declares that these bits of each id name one of several receivers. They do not change the
    /// order of the bots, so the same bot sends an incident to all receivers.
    #[doc(hidden)]
    #[must_use]
    pub fn with_receiver_bits(self, receiver_bits: u64) -> Self {
        Self { receiver_bits, ..self }
    }

    /// The messages that this bot has to send now, the most severe incidents first.
    pub fn due(&mut self, snapshot: &Snapshot, report: &Report) -> Vec<AlertMessage> {
        let now = report.now.time;
        let started = *self.started.get_or_insert(now);
        let group = Group::of(snapshot, self.receiver);
        self.learn(&group, now);
        let of_others = group.others.iter().flat_map(|(_, sent)| &sent.alerts);
        let seen_by_others: BTreeSet<_> =
            of_others.filter(|alert| alert.is_seen).map(|alert| Id(alert.incident)).collect();
        self.forget(report, &seen_by_others, now);
        let mut messages = Vec::new();
        let successors = self.successors(report);
        for incident in report.open.iter().chain(&report.closed) {
            let id = incident.id;
            if successors.values().any(|successor| successor.id == id) {
                continue;
            }
            if incident.is_open() && self.has_room_for(id) {
                self.alerts.entry(id).or_default();
            }
            let Some(alert) = self.alerts.get_mut(&id) else { continue };
            // If another incident explains its pairs now, they still fail, so its end would be wrong
            // news. A fault that began later must explain all of them.
            let explains = |other: &Arc<Incident>| {
                let is_later =
                    incident.closed.is_some_and(|at| other.since.back(ALERT_REPLACED) > at);
                other.overlaps(incident) && (!is_later || other.pairs.cover(&incident.pairs))
            };
            // The other incident opens some seconds later.
            let is_recent =
                incident.closed.is_some_and(|closed| report.now.wall.back(ALERT_REPLACED) < closed);
            let is_replaced = incident.is_replaced
                && alert.is_open()
                && (is_recent || report.open.iter().any(explains));
            let is_present = incident.is_open() || is_replaced;
            let is_planned = incident.planned().is_some();
            if incident.is_open() && !is_planned {
                alert.severity = alert.severity.max(Some(incident.severity));
            }
            let severity = alert.severity.unwrap_or(incident.severity);
            alert.seen_since = is_present.then(|| alert.seen_since.unwrap_or(now));
            let rank = group.rank(Id(id.0 & !self.receiver_bits)).min(ALERT_TURNS_MAX);
            let is_seen = seen_by_others.contains(&id);
            alert.is_owed &= !is_planned;
            let missing = missing(alert, self.forgets, rank, is_seen, now);
            // Bots that refuse this one are alive and report it, but cannot tell it so. The wait
            // has a limit, because a proxy may refuse all bots.
            let is_left_to_others = matches!(&incident.culprit, Culprit::Node(node) if node == group.me)
                && alert.seen_since.is_some_and(|since| now.since(since) < ALERT_DISAGREED)
                && is_refused(snapshot);
            // All bots may have this incident, and cannot tell each other what they sent. So their
            // turns are long, unless the receiver merges the messages.
            let is_early = !self.forgets
                && (id.0 ^ pod_network_id().0) & !self.receiver_bits == 0
                && alert.seen_since.is_some_and(|since| {
                    let turns = now.since(since).as_secs() / ALERT_DISAGREED.as_secs();
                    turns < rank_among_lost(snapshot, since) as u64
                });
            // An alert that is open already continues, and gets its end.
            let may_open = !is_planned
                && !is_left_to_others
                && !is_early
                && !incident.advice.starts_with(ADVICE_SEEMS_OVER);
            let missing = missing.filter(|kind| may_open || *kind != MessageKind::Opened);
            // Only the bot that opened the alert knows the severity that the receiver has.
            let is_known = alert.is_mine && alert.is_open() && incident.is_open();
            let severity_before =
                alert.severity_sent.filter(|before| is_known && *before < severity);
            let is_worse = severity_before.is_some();
            let Some(kind) = missing.or(is_worse.then_some(MessageKind::Opened)) else {
                alert.missing_since = None;
                continue;
            };
            alert.is_owed |= kind == MessageKind::Opened;
            let turn = ALERT_TURN * u32::try_from(rank).unwrap_or(u32::MAX);
            let missing_since = *alert.missing_since.get_or_insert(now);
            let is_turn = now.since(missing_since) >= turn && now.since(started) >= ALERT_START;
            let is_paused = alert.paused_until.is_some_and(|until| now < until);
            if (is_turn || kind == MessageKind::Repeated || is_worse) && !is_paused {
                // The alert keeps its identity at the receiver, and says what is known now.
                let incident = successors.get(&id).map_or_else(
                    || Arc::clone(incident),
                    |successor| {
                        let Incident { summary, advice, closed, .. } = Incident::clone(successor);
                        Arc::new(Incident { summary, advice, closed, ..Incident::clone(incident) })
                    },
                );
                messages.push(AlertMessage { incident, kind, severity, severity_before });
            }
        }
        messages
    }

    /// For each open alert of a replaced incident, the incident that explains its pairs now. That
    /// one needs no alert of its own, unless it is more severe.
    fn successors<'r>(&self, report: &'r Report) -> BTreeMap<Id, &'r Arc<Incident>> {
        let has_alert =
            |incident: &Incident| self.alerts.get(&incident.id).is_some_and(Alert::is_open);
        let replaced = report.closed.iter().filter(|old| old.is_replaced && has_alert(old));
        let successor = |old: &Arc<Incident>| {
            // A fault that began after the alert is news, even if it hides the old one. A reason that
            // is found later for the refusal of the same node is not.
            let follows = |new: &&Arc<Incident>| {
                let is_reason =
                    new.subkind == Some(Subkind::NodeRefused) && new.culprit == old.culprit;
                (is_reason || new.since <= old.opened)
                    && old.opened <= new.opened
                    && !has_alert(new)
                    && new.severity <= old.severity
                    && (is_reason || new.overlaps(old))
                    && (new.pairs.cover(&old.pairs) || old.pairs.cover(&new.pairs))
            };
            let ended = report.closed.iter().filter(|new| !new.is_replaced);
            Some((old.id, report.open.iter().chain(ended).find(follows)?))
        };
        replaced.filter_map(successor).collect()
    }

    /// Notes that the receiver accepted a message of [`Self::due`].
    pub fn sent(&mut self, message: &AlertMessage, now: Time) {
        let alert = self.alerts.entry(message.incident.id).or_default();
        match message.kind {
            MessageKind::Opened => alert.update(now, true, true),
            MessageKind::Repeated => (alert.repeated, alert.paused_until) = (now, None),
            MessageKind::Ended => alert.update(now, false, true),
        }
        alert.severity_sent = Some(message.severity);
    }

    /// Notes that the receiver did not get a message of [`Self::due`]. The other bots have their turns
    /// before this one tries again. If the receiver works again, only one of them then reports each
    /// incident.
    pub fn failed(&mut self, message: &AlertMessage, now: Time) {
        if let Some(alert) = self.alerts.get_mut(&message.incident.id) {
            (alert.missing_since, alert.paused_until) = (Some(now), Some(now + ALERT_RETRIED));
        }
    }

    /// Notes that the receiver works, and refused a message of [`Self::due`].
    pub fn refused(&mut self, message: &AlertMessage, now: Time) {
        self.failed(message, now);
        if let Some(alert) = self.alerts.get_mut(&message.incident.id) {
            let pause = ALERT_REFUSED.0 * 2_u32.saturating_pow(alert.refusals.min(16));
            alert.refusals = alert.refusals.saturating_add(1);
            alert.paused_until = Some(now + pause.min(ALERT_REFUSED.1));
        }
    }

    /// Whether an incident may have an entry. The oldest alert that has ended gives way.
    fn has_room_for(&mut self, incident: Id) -> bool {
        if self.alerts.len() < ALERTS_MAX || self.alerts.contains_key(&incident) {
            return true;
        }
        let ended = self.alerts.iter().filter(|(_, alert)| alert.seen_since.is_none());
        let ended = ended.filter_map(|(id, alert)| match alert.sent {
            Some((at, false)) => Some((at, *id)),
            _ => None,
        });
        let oldest = ended.min().map(|(_, id)| id);
        oldest.is_some_and(|oldest| self.alerts.remove(&oldest).is_some())
    }

    /// What this bot publishes about the alerts that the receiver has.
    pub fn published(&self, snapshot: &Snapshot) -> SentAlerts {
        let group = Group::of(snapshot, self.receiver);
        let alerts = self.alerts.iter().filter_map(|(id, alert)| {
            let (at, is_open) = alert.sent?;
            let is_kept =
                alert.is_mine || group.rank(Id(id.0 & !self.receiver_bits)) < ALERT_KEEPERS;
            let is_seen = alert.seen_since.is_some();
            is_kept.then_some(SentAlert { incident: id.0, at, is_open, is_seen })
        });
        let mut alerts: Vec<_> = alerts.collect();
        // If a row has no room for all, open alerts and the latest ones are more important.
        alerts.sort_unstable_by_key(|alert| Reverse((alert.is_open, alert.at)));
        alerts.truncate(SENT_ALERTS_MAX);
        alerts.sort_unstable_by_key(|alert| alert.incident);
        SentAlerts { receiver: self.receiver, alerts }
    }

    /// How many messages the receiver has not accepted yet, although this bot sent them.
    pub fn waiting(&self) -> usize {
        self.alerts.values().filter(|alert| alert.paused_until.is_some()).count()
    }

    /// How many incidents were never reported, because the receiver did not accept a message for as
    /// long as they were known.
    pub fn dropped(&self) -> u64 {
        self.dropped
    }

    /// Reads what other bots know of the alerts.
    fn learn(&mut self, group: &Group<'_>, now: Time) {
        for sent in group.others.iter().flat_map(|(_, sent)| &sent.alerts) {
            let id = Id(sent.incident);
            let is_forgotten = !sent.is_open && now.since(sent.at) >= ALERT_REMEMBERED;
            let is_room = if sent.is_open {
                self.has_room_for(id)
            } else {
                self.alerts.len() < ALERTS_MAX || self.alerts.contains_key(&id)
            };
            if is_forgotten || !is_room {
                continue;
            }
            let alert = self.alerts.entry(id).or_default();
            // The times of one message differ a little, because each bot estimates them.
            let is_news = alert.sent.is_none_or(|(at, is_open)| match (is_open, sent.is_open) {
                (true, true) => false,
                (false, false) => sent.at > at + ALERT_TURN,
                _ => sent.at > at,
            });
            if is_news {
                alert.update(sent.at, sent.is_open, false);
                alert.repeated = now;
            }
        }
    }

    fn forget(&mut self, report: &Report, seen_by_others: &BTreeSet<Id>, now: Time) {
        let known: BTreeSet<_> =
            report.open.iter().chain(&report.closed).map(|incident| incident.id).collect();
        self.alerts.retain(|id, alert| {
            let is_known = known.contains(id) || seen_by_others.contains(id);
            if is_known {
                alert.known_at = now;
            }
            if known.contains(id) && (alert.is_owed || alert.seen_since.is_some()) {
                return true;
            }
            self.dropped += u64::from(alert.is_owed);
            (alert.is_owed, alert.seen_since) = (false, None);
            alert.sent.is_some_and(|(at, is_open)| match is_open {
                // If no bot knows the incident any more, no bot can end its alert. If it comes
                // back later, it is reported again. The only bot that sees it may have restarted.
                true => now.since(at.max(alert.known_at)) < ALERT_DISAGREED,
                false => now.since(at) < ALERT_REMEMBERED,
            })
        });
    }
}

/// Whether the other bots answer, and do not accept the token or the certificate of this one.
fn is_refused(snapshot: &Snapshot) -> bool {
    let refuses = |failure| matches!(failure, Failure::Auth | Failure::Tls);
    let refusing = snapshot.nodes().filter(|node| {
        matches!(node.pair.latest(), Some((Attempt::Failed(failure), _)) if refuses(failure))
    });
    match snapshot.nodes().count() {
        0 => snapshot.join_failures.iter().any(|join| join.failure.is_some_and(refuses)),
        // Two bots refuse each other, and neither may wait.
        others => refusing.count() > (others / 2).max(1),
    }
}

/// The message about an incident that its receiver lacks.
fn missing(
    alert: &Alert,
    forgets: bool,
    rank: usize,
    is_seen_by_others: bool,
    now: Time,
) -> Option<MessageKind> {
    let since = |at: Time| now.since(at);
    match (alert.seen_since, alert.sent) {
        (Some(_), None) => Some(MessageKind::Opened),
        (Some(seen), Some((at, false))) => {
            let is_new = seen > at || since(at) >= ALERT_DISAGREED;
            is_new.then_some(MessageKind::Opened)
        }
        (Some(_), Some((_, true))) => {
            // Two bots repeat it, so that it does not end while a dead one is replaced. Some others
            // do so less often, because these two may not reach the receiver.
            let every = match rank < 2 || alert.is_mine {
                true => ALERT_REPEATED,
                false => ALERT_REPEATED_BY_OTHERS,
            };
            let is_due = forgets && rank < ALERT_TURNS_MAX && since(alert.repeated) >= every;
            is_due.then_some(MessageKind::Repeated)
        }
        (None, Some((at, true))) => {
            let is_shown = !forgets || since(at) >= ALERT_OPEN_MIN;
            (is_shown && !is_seen_by_others).then_some(MessageKind::Ended)
        }
        (None, None | Some((_, false))) => alert.is_owed.then_some(MessageKind::Ended),
    }
}
