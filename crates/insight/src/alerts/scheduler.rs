//! Decides which bot sends which alert, and when.
//!
//! Each bot that has a receiver of alerts runs an [`AlertScheduler`]. It compares the incidents with
//! the alerts that the receiver already has, and returns the messages that are missing there. There
//! is no queue: a message that was not delivered is still missing, so it is returned again.
//!
//! For each incident, all bots compute the same order of the bots that have this receiver. The first
//! one sends at once. The next ones only send if the message is still missing after their turn: the
//! first bot may be dead, or may not reach the receiver. Bots publish in their rows what was sent.
//! In a partition each side sends every alert, because it cannot know what the other side sent.
//!
//! After restarts, an alert may be open although no bot knows its incident. It is an orphan, and
//! gets its end unless a bot finds the incident again.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use canary_core::limits::SENT_ALERTS_MAX;
use canary_core::{Attempt, Failure, Now, SentAlert, SentAlerts, Snapshot, Time, Wall};

use super::alert::{AlertState, SenderRole};
use super::filter::AlertFilter;
use super::message::{DueAlert, MessageKind};
use super::senders::Senders;
use crate::find::cluster::{pod_network_id, rank_among_lost};
use crate::model::limits::{
    ALERT_DISAGREED, ALERT_KEEPERS, ALERT_ORPHANED, ALERT_REMEMBERED, ALERT_REPLACED, ALERT_START,
    ALERT_TURN, ALERT_TURNS_MAX, ALERTS_MAX,
};
use crate::track::same_fault::{FaultFacts, Link, is_same_fault};
use crate::types::assessment::Assessment;
use crate::types::finding::wall;
use crate::types::incident::{Culprit, Id, IncidentState, Severity};
use crate::wording;

/// The open alerts that a bot stores, so that they outlast a restart of all bots.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OpenAlerts {
    /// Their incidents.
    pub incidents: Vec<Id>,
    /// The hashed names of some other bots that have this receiver, and know these alerts.
    pub witnesses: Vec<u64>,
}

/// Decides which messages this bot sends to one receiver.
#[derive(Debug)]
pub struct AlertScheduler {
    receiver: u64,
    /// Whether the receiver ends alerts that are not repeated.
    forgets: bool,
    /// The bits of an id that do not change the order of the bots.
    receiver_bits: u64,
    filter: AlertFilter,
    started: Option<Time>,
    alerts: BTreeMap<Id, AlertState>,
    /// The alerts of the previous run, until this bot has learned those of the others.
    stored: Option<OpenAlerts>,
    dropped: u64,
}

/// The inputs of one call of [`AlertScheduler::due`].
struct Round<'a> {
    snapshot: &'a Snapshot,
    assessment: &'a Assessment,
    senders: Senders<'a>,
    seen_by_others: BTreeSet<Id>,
    /// Whether this bot has run long enough to know which alerts were sent.
    has_learned: bool,
}

impl AlertScheduler {
    /// Creates a sender that knows of no alert. `receiver` identifies the receiver. If it `forgets`
    /// alerts, open ones are repeated.
    pub fn new(receiver: u64, forgets: bool) -> Self {
        Self {
            receiver,
            forgets,
            receiver_bits: 0,
            filter: AlertFilter::AT_ONCE,
            started: None,
            alerts: BTreeMap::new(),
            stored: None,
            dropped: 0,
        }
    }

    /// Declares that these bits of each id name one of several receivers. They do not change the
    /// order of the bots, so the same bot sends an incident to all receivers.
    #[must_use]
    pub fn with_receiver_bits(self, receiver_bits: u64) -> Self {
        Self { receiver_bits, ..self }
    }

    /// Opens alerts only for the incidents that the receiver wants, and not for all at once.
    #[must_use]
    pub fn with_filter(self, filter: AlertFilter) -> Self {
        Self { filter, ..self }
    }

    /// Continues with the [`Self::open_alerts`] of the previous run.
    #[must_use]
    pub fn with_stored(self, stored: OpenAlerts) -> Self {
        Self { stored: Some(stored), ..self }
    }

    /// The messages that this bot has to send now, the most severe incidents first.
    pub fn due(&mut self, snapshot: &Snapshot, assessment: &Assessment) -> Vec<DueAlert> {
        let now = assessment.now.time;
        let started = *self.started.get_or_insert(now);
        let senders = Senders::read(snapshot, self.receiver);
        let seen_by_others = senders.seen();
        self.learn(&senders, now);
        let has_learned = now.since(started) >= ALERT_START;
        if let Some(stored) = self.stored.take_if(|_| has_learned) {
            self.restore(&stored, &senders, started);
        }
        self.forget(assessment, &seen_by_others, now);
        let round = Round { snapshot, assessment, senders, seen_by_others, has_learned };

        let successors = self.successors(assessment);
        let mut messages = Vec::new();
        for incident in assessment.incidents() {
            if successors.values().any(|successor| successor.id == incident.id) {
                continue;
            }
            self.observe(incident, assessment);
            let Some(mut message) = self.message(incident, &round) else { continue };
            if let Some(successor) = successors.get(&incident.id) {
                continue_with(Arc::make_mut(&mut message.incident), successor);
            }
            messages.push(message);
        }
        for orphan in self.orphans(&round) {
            messages.extend(self.message(&orphan, &round));
        }
        messages
    }

    /// Takes over the alerts of the previous run, unless a witness knows better: it has kept running
    /// since then, or has started earlier and read its own file. Other bots may have been on the
    /// other side of a partition.
    fn restore(&mut self, stored: &OpenAlerts, senders: &Senders<'_>, started: Time) {
        let mut earlier = senders.started_earlier(ALERT_START / 2);
        if earlier.any(|name| stored.witnesses.contains(&name)) {
            return;
        }
        for id in &stored.incidents {
            if self.has_room_for(*id) {
                self.alerts.entry(*id).or_default().restore(started);
            }
        }
    }

    /// A closed incident for each open alert whose incident no bot has found again in time.
    fn orphans(&mut self, round: &Round<'_>) -> Vec<Arc<IncidentState>> {
        let Round { assessment, snapshot, .. } = round;
        let now = assessment.now;
        let waiting: Vec<_> =
            assessment.waiting.iter().map(|found| self.without_receiver(found.id)).collect();
        let mut orphans = Vec::new();
        for (id, alert) in &mut self.alerts {
            let may_return = snapshot.isolated || waiting.contains(&Id(id.0 & !self.receiver_bits));
            if may_return && !self.forgets {
                alert.known_at = now.time;
            }
            if !self.forgets && alert.is_open() && alert.unknown_for(now.time) >= ALERT_ORPHANED {
                orphans.push(Arc::new(orphan(*id, wall(alert.known_at, now))));
            }
        }
        orphans
    }

    /// The alerts to store for the next run. `None` while the stored ones still count, and for a
    /// receiver that ends alerts by itself.
    pub fn open_alerts(&self, snapshot: &Snapshot) -> Option<OpenAlerts> {
        if self.forgets || self.stored.is_some() {
            return None;
        }
        let open = self.alerts.iter().filter(|(_, alert)| alert.is_open());
        let mut alerts =
            OpenAlerts { incidents: open.map(|(id, _)| *id).collect(), witnesses: Vec::new() };
        if !alerts.incidents.is_empty() {
            let senders = Senders::read(snapshot, self.receiver);
            alerts.witnesses.extend(senders.names().take(ALERT_TURNS_MAX));
        }
        Some(alerts)
    }

    /// Brings the alert of an incident up to date. An open incident gets one, if there is room.
    fn observe(&mut self, incident: &IncidentState, assessment: &Assessment) {
        if incident.is_open() && self.has_room_for(incident.id) {
            self.alerts.entry(incident.id).or_default();
        }
        let Some(alert) = self.alerts.get_mut(&incident.id) else { return };
        let Now { time, wall } = assessment.now;
        let began = time.back(wall.since(incident.since));
        alert.end_if_outdated(began, self.started.unwrap_or(time), time);
        if incident.silence.is_none() && incident.is_open() {
            alert.raise(self.filter.severity(incident), assessment.now.time);
        }
        let awaits_return = self.filter.awaits_return(incident, assessment.now.wall);
        // The pauses of a series do not end the turns of the bots.
        let is_series = !incident.is_replaced && self.filter.series(incident).is_some();
        let goes_on = incident.is_open() || is_series && awaits_return;
        if incident.silence.is_some() || !goes_on && !self.filter.wants_late_reports() {
            alert.give_up();
        }
        if goes_on || alert.is_open() && (awaits_return || still_fails(incident, assessment)) {
            alert.seen_since.get_or_insert(assessment.now.time);
        } else {
            alert.seen_since = None;
        }
    }

    /// The message about an incident that this bot has to send now.
    fn message(&mut self, incident: &Arc<IncidentState>, round: &Round<'_>) -> Option<DueAlert> {
        let now = round.assessment.now.time;
        let id = self.without_receiver(incident.id);
        let alert = self.alerts.get(&incident.id)?;
        let rank = match &incident.network {
            Some(network) => round.senders.rank_in(network, id, round.snapshot),
            None => round.senders.rank(id),
        };
        let role = SenderRole {
            rank: rank.min(ALERT_TURNS_MAX),
            receiver_forgets: self.forgets,
            is_seen_by_others: round.seen_by_others.contains(&incident.id),
        };
        let severity = self.severity(incident, alert, round.assessment.now);
        let is_late = self.is_late(incident, alert, round.assessment.now);
        let mut missing = alert.missing(role, now);
        // An alert that is open already continues, and gets its end.
        if missing == Some(MessageKind::Opened) && !self.may_open(incident, alert, round) {
            missing = None;
        }
        // With another severity, a repetition would be a second alert.
        if missing == Some(MessageKind::Repeated)
            && alert.severity.is_none()
            && !self.filter.wait.is_zero()
        {
            missing = None;
        }
        let severity_before = alert.lower_severity(severity, now).filter(|_| incident.is_open());
        // The bot that opened an alert raises it at once. The others follow in their turns.
        let turns = match (severity_before, missing) {
            (Some(_), _) if alert.is_mine() => 0,
            (Some(_), _) => role.rank + 1,
            (None, Some(MessageKind::Repeated)) => 0,
            // It also ends one of a further network, which other bots may never have listed.
            (None, Some(MessageKind::Ended)) if incident.network.is_some() => {
                if alert.is_mine() && !alert.is_adopted { 0 } else { role.rank + 1 }
            }
            (None, _) => role.rank,
        };
        let kind = missing.or(severity_before.map(|_| MessageKind::Opened));

        let alert = self.alerts.get_mut(&incident.id)?;
        let Some(kind) = kind else {
            alert.missing_since = None;
            return None;
        };
        let missing_for = now.since(*alert.missing_since.get_or_insert(now));
        let is_turn = round.has_learned && missing_for >= ALERT_TURN * turns as u32;
        if !is_turn || alert.paused_until.is_some_and(|until| now < until) {
            return None;
        }
        let mut incident = Arc::clone(incident);
        if severity < incident.severity {
            Arc::make_mut(&mut incident).severity = severity;
        }
        if let Some(series) = self.filter.series(&incident)
            && !self.filter.has_lasted(&incident)
        {
            wording::add_series(&mut Arc::make_mut(&mut incident).text, series);
        }
        if is_late {
            wording::add_late(&mut Arc::make_mut(&mut incident).text);
        }
        Some(DueAlert { severity, severity_before, ..DueAlert::new(incident, kind) })
    }

    /// The severity of the next message about an incident.
    fn severity(&self, incident: &IncidentState, alert: &AlertState, now: Now) -> Severity {
        // A late message about a fault that is over is not critical.
        if self.is_late(incident, alert, now) && !self.filter.wait.is_zero() {
            return Severity::Warning;
        }
        alert.severity.or(self.filter.severity(incident)).unwrap_or(incident.severity)
    }

    /// Whether an alert opens, or was opened, after the end of its fault.
    fn is_late(&self, incident: &IncidentState, alert: &AlertState, now: Now) -> bool {
        let Some(closed) = incident.closed else { return false };
        match alert.latest.filter(|latest| latest.is_open) {
            Some(opening) => {
                wall(opening.at, now).since(closed) > ALERT_TURN
                    && self.filter.series(incident).is_none()
            }
            None => alert.is_owed && alert.seen_since.is_none(),
        }
    }

    /// Whether this bot may open an alert for an incident now.
    fn may_open(&self, incident: &IncidentState, alert: &AlertState, round: &Round<'_>) -> bool {
        let snapshot = round.snapshot;
        let seen_for = alert.seen_for(round.assessment.now.time).unwrap_or_default();
        let severity = self.severity(incident, alert, round.assessment.now);
        let is_wanted =
            self.filter.severity(incident).is_some() && severity >= self.filter.severity_min;
        let is_over = incident.seems_over && self.filter.series(incident).is_none();
        if !is_wanted || is_over || incident.silence.is_some() {
            return false;
        }
        if severity == Severity::Warning && self.has_alert_about_culprit(incident, round) {
            return false;
        }
        // Bots that refuse this one are alive and report it, but cannot tell it so. The wait has a
        // limit, because a proxy may refuse all bots.
        let blames_me =
            matches!(&incident.culprit, Culprit::Node(node) if *node == snapshot.me.name);
        if blames_me && seen_for < ALERT_DISAGREED && is_refused(snapshot) {
            return false;
        }
        // All bots may have this incident, and cannot tell each other what they sent. So their
        // turns are long, unless the receiver merges the messages.
        if !self.forgets
            && self.without_receiver(incident.id) == self.without_receiver(pod_network_id())
            && let Some(since) = alert.seen_since
        {
            let turns = seen_for.as_secs() / ALERT_DISAGREED.as_secs();
            return turns >= rank_among_lost(snapshot, since) as u64;
        }
        true
    }

    /// Whether people already know that the pairs of a culprit have a fault. A full queue delays
    /// packets and also loses them, and that is one piece of news.
    fn has_alert_about_culprit(&self, incident: &IncidentState, round: &Round<'_>) -> bool {
        let mut alerted = round.assessment.incidents().filter(|other| self.is_open(other));
        !self.filter.wait.is_zero()
            && alerted.any(|other| {
                is_same_network(other, incident)
                    && other.culprit == incident.culprit
                    && other.pairs.overlap(&incident.pairs)
            })
    }

    fn without_receiver(&self, id: Id) -> Id {
        Id(id.0 & !self.receiver_bits)
    }

    fn is_open(&self, incident: &IncidentState) -> bool {
        self.alerts.get(&incident.id).is_some_and(AlertState::is_open)
    }

    /// For each open alert of a replaced incident, the incident that continues it. That one needs
    /// no alert of its own.
    fn successors<'a>(&self, assessment: &'a Assessment) -> BTreeMap<Id, &'a IncidentState> {
        let mut successors = BTreeMap::new();
        for old in assessment.closed.iter().filter(|old| old.is_replaced && self.is_open(old)) {
            let all = assessment.incidents().map(|new| &**new);
            let mut candidates = all
                .filter(|new| !new.is_replaced && !self.is_open(new) && is_same_network(old, new));
            // The alert about short outages may be less severe than their incident.
            let severity = self.alerts.get(&old.id).and_then(|alert| alert.severity);
            let old_facts = FaultFacts {
                severity: severity.unwrap_or(old.severity),
                ..FaultFacts::from(&**old)
            };
            if let Some(new) =
                candidates.find(|new| is_same_fault(Link::SameAlert, old_facts, (*new).into()))
            {
                successors.insert(old.id, new);
            }
        }
        successors
    }

    /// Notes that the receiver accepted a message of [`Self::due`].
    pub fn sent(&mut self, message: &DueAlert, now: Time) {
        let alert = self.alerts.entry(message.incident.id).or_default();
        alert.record_sent(message.kind, message.severity, now);
    }

    /// Notes that the receiver did not get a message of [`Self::due`]. The other bots have their turns
    /// before this one tries again. If the receiver works again, only one of them then reports each
    /// incident.
    pub fn failed(&mut self, message: &DueAlert, now: Time) {
        if let Some(alert) = self.alerts.get_mut(&message.incident.id) {
            alert.record_failure(message.kind, now);
        }
    }

    /// Notes that the receiver works, and refused a message of [`Self::due`].
    pub fn refused(&mut self, message: &DueAlert, now: Time) {
        if let Some(alert) = self.alerts.get_mut(&message.incident.id) {
            alert.record_refusal(message.kind, now);
        }
    }

    /// The alerts that the receiver has, as this bot publishes them in its row.
    pub fn published(&self, snapshot: &Snapshot) -> SentAlerts {
        let senders = Senders::read(snapshot, self.receiver);
        let mut alerts = Vec::new();
        for (id, alert) in &self.alerts {
            let Some(latest) = alert.latest else { continue };
            if latest.is_mine || senders.rank(self.without_receiver(*id)) < ALERT_KEEPERS {
                let is_seen = alert.seen_since.is_some();
                alerts.push(SentAlert {
                    incident: id.0,
                    at: latest.at,
                    is_open: latest.is_open,
                    is_seen,
                });
            }
        }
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

    fn has_free_room_for(&self, incident: Id) -> bool {
        self.alerts.len() < ALERTS_MAX || self.alerts.contains_key(&incident)
    }

    /// Whether an incident may have an alert. If necessary, the oldest ended one is removed for it.
    fn has_room_for(&mut self, incident: Id) -> bool {
        if self.has_free_room_for(incident) {
            return true;
        }
        let ended = self.alerts.iter().filter(|(_, alert)| {
            alert.seen_since.is_none() && alert.latest.is_some() && !alert.is_open()
        });
        let oldest = ended.min_by_key(|(_, alert)| alert.latest.map(|latest| latest.at));
        let Some((&oldest, _)) = oldest else { return false };
        self.alerts.remove(&oldest);
        true
    }

    /// Reads the alerts that other bots publish.
    fn learn(&mut self, senders: &Senders<'_>, now: Time) {
        for sent in senders.sent() {
            let id = Id(sent.incident);
            let is_kept = if sent.is_open {
                self.has_room_for(id)
            } else {
                now.since(sent.at) < ALERT_REMEMBERED && self.has_free_room_for(id)
            };
            if is_kept {
                let alert = self.alerts.entry(id).or_default();
                // The incident of an orphan may be found again, however old its alert is.
                if alert.latest.is_none() && !self.forgets {
                    alert.known_at = now;
                }
                alert.learn(sent, now);
            }
        }
    }

    /// Removes the alerts that are no longer needed.
    fn forget(&mut self, assessment: &Assessment, seen_by_others: &BTreeSet<Id>, now: Time) {
        let known: BTreeSet<_> = assessment.incidents().map(|incident| incident.id).collect();
        self.alerts.retain(|id, alert| {
            if known.contains(id) || seen_by_others.contains(id) {
                alert.known_at = now;
            }
            alert.adopt_unless(seen_by_others.contains(id), now);
            if known.contains(id) && (alert.is_owed || alert.seen_since.is_some()) {
                return true;
            }
            self.dropped += u64::from(alert.is_owed);
            alert.is_owed = false;
            alert.seen_since = None;
            alert.is_remembered(self.forgets, now)
        });
    }
}

/// Stands for an incident of which only the id is known.
fn orphan(id: Id, known_until: Wall) -> IncidentState {
    let unknown = IncidentState::unknown(id, known_until);
    IncidentState { closed: Some(known_until), text: wording::orphan(), ..unknown }
}

/// Whether the pairs of a closed incident still fail. The end of its alert would be wrong news.
fn still_fails(incident: &IncidentState, assessment: &Assessment) -> bool {
    if !incident.is_replaced {
        return false;
    }
    // The other incident opens some seconds later.
    let is_recent = incident.closed > Some(assessment.now.wall.back(ALERT_REPLACED));
    let mut open = assessment.open.iter().filter(|other| is_same_network(other, incident));
    is_recent
        || open.any(|other| is_same_fault(Link::StillFailing, incident.into(), (&**other).into()))
}

fn is_same_network(one: &IncidentState, other: &IncidentState) -> bool {
    one.network == other.network
}

/// Lets a message keep its identity at the receiver, and say what is known now.
fn continue_with(incident: &mut IncidentState, successor: &IncidentState) {
    incident.closed = successor.closed;
    incident.text.summary.clone_from(&successor.text.summary);
    incident.text.advice.clone_from(&successor.text.advice);
    incident.text.parts.clone_from(&successor.text.parts);
}

/// Whether the other bots answer, and do not accept the token or the certificate of this one.
fn is_refused(snapshot: &Snapshot) -> bool {
    let others = snapshot.nodes().count();
    if others == 0 {
        return snapshot.join_failures.iter().any(|join| join.failure.is_some_and(is_refusal));
    }
    let refusing = snapshot.nodes().filter(|node| {
        matches!(node.pair.latest(), Some((Attempt::Failed(failure), _)) if is_refusal(failure))
    });
    // Two bots refuse each other, and neither may wait.
    refusing.count() > (others / 2).max(1)
}

fn is_refusal(failure: Failure) -> bool {
    matches!(failure, Failure::Auth | Failure::Tls)
}
