//! Follows the fault of one open alert, and decides when the alert is repeated and ended.

use std::sync::Arc;
use std::time::Duration;

use canary_core::{Time, check_path};
use canary_insight::clock::ClockStep;
use canary_insight::limits::{CLOSE_AFTER, RECOVERY_TIME, RESUMED_WITHIN};
use canary_insight::{COUNTING_WINDOW, Course, IncidentState, Kind, Severity, blame};

use super::symptoms::{Match, Symptoms};
use super::{alertmanager, recovery, resolution};
use crate::down::isolation::Isolation;
use crate::holds::turn::Turn;
use crate::ledger::Entry;
use crate::ledger::alert::Alert;
use crate::ledger::peers::FaultState;
use crate::notification::wording::{add_removed, add_unknown_end};
use crate::notification::{MessageKind, Notification, undiagnosed};
use crate::round::impact::Impact;
use crate::round::{Round, is_current};
use crate::types::filter::ReceiverKind;
use crate::types::limits::TURNS_MAX;

/// An alert ends if no bot has known its fault for this time. By then a restarted bot has found it.
const UNKNOWN_MAX: Duration = RESUMED_WITHIN.saturating_add(CLOSE_AFTER);
/// A bot measures a fault that has outlasted its restart within this time.
const FOUND_AGAIN_WITHIN: Duration = Duration::from_secs(12);
/// A receiver that forgets alerts gets them again at this interval. It also reports none that has
/// ended within its first 30 s, so an alert stays open for as long.
const REPEAT_INTERVAL: Duration = Duration::from_secs(60);
/// So many bots repeat an alert at that interval. Some more do it three times less often, because
/// the first ones may not reach the receiver.
const REPEATERS: usize = 2;

/// The state of the fault of an alert, as this bot sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// The alert is from a file, and no bot has seen its fault since.
    Restored,
    Unseen,
    /// This bot sees the fault, or waits for its return.
    Ongoing,
    /// This bot can't see a repair, because it has lost all other nodes or its diagnosis hangs.
    Blind,
    Over,
    /// The fault from the file has ended while no bot ran, and a new one has begun.
    Outdated,
}

/// This bot's observations of the fault of an open alert.
#[derive(Debug)]
pub(crate) struct Tracker {
    phase: Phase,
    symptoms: Symptoms,
    /// Its open incidents, the most important first.
    members: Vec<Arc<IncidentState>>,
    /// Its incidents when it was opened or raised. Empty if this bot has had no clear view of them.
    opening: Vec<Arc<IncidentState>>,
    /// The highest severity of its incidents.
    severity_max: Option<Severity>,
    /// When any bot last published or saw that the fault lasts.
    known_at: Time,
    /// See [`recovery::heavy_loss_at`].
    lossy_at: Option<Time>,
    repeated_at: Time,
    /// The version of the alert that lacks a further message, and the wait for it.
    turn: Option<(u64, Turn)>,
}

impl Tracker {
    pub(crate) fn new(now: Time) -> Self {
        Self {
            phase: Phase::Unseen,
            symptoms: Symptoms::default(),
            members: Vec::new(),
            opening: Vec::new(),
            severity_max: None,
            known_at: now,
            lossy_at: None,
            repeated_at: now,
            turn: None,
        }
    }

    pub(crate) fn restored(now: Time) -> Self {
        Self { phase: Phase::Restored, ..Self::new(now) }
    }

    /// For an alert that this bot has just opened.
    pub(crate) fn opened(opening: &Notification, now: Time) -> Self {
        Self { phase: Phase::Over, opening: opening.members.clone(), ..Self::new(now) }
    }

    pub(crate) fn follow_clock(&mut self, step: ClockStep) {
        self.symptoms.follow_clock(step);
    }

    /// The forms of its fault that have not recovered. While this bot sees no fault, it must trust the record.
    pub(crate) fn symptoms(&self, alert: &Alert, round: &Round<'_>) -> Symptoms {
        if self.phase == Phase::Ongoing {
            self.symptoms.clone()
        } else {
            Symptoms::recorded(alert, round)
        }
    }

    /// Takes the `own` incidents of the alert, which are among `all`.
    pub(crate) fn follow(
        &mut self,
        entry: &mut Entry,
        own: &[(Match, &Impact)],
        all: &[Impact],
        round: &Round<'_>,
    ) {
        let alert = &mut entry.alert;
        let related = own.iter().filter(|(found, _)| *found < Match::Inside);
        // A closed incident is a series of short outages that pauses.
        let (members, paused): (Vec<_>, Vec<_>) =
            related.map(|(_, impact)| *impact).partition(|impact| impact.incident.is_open());
        complete_record(alert, &members, round);
        let symptoms = self.symptoms(alert, round);
        recovery::update(alert, &members, &symptoms, round);
        alertmanager::end_recovered(alert, &members, round);
        self.lossy_at = self.lossy_at.max(recovery::heavy_loss_at(alert, round));
        self.lossy_at.take_if(|at| round.now.time.since(*at) >= RECOVERY_TIME);
        entry.is_witness = self.lossy_at.is_some();
        let is_still_failing = entry.is_witness || recovery::is_pending(alert, round);

        if self.phase == Phase::Restored && entry.state_of_others == FaultState::Ongoing {
            self.phase = Phase::Unseen;
        }
        let is_new =
            !is_still_failing && members.iter().any(|impact| began_after_start(impact, round));
        if self.phase == Phase::Outdated || self.phase == Phase::Restored && is_new {
            // The file must not hide a new fault.
            self.phase = Phase::Outdated;
            entry.state = FaultState::Over;
            return;
        }
        if is_still_failing || !members.is_empty() || symptoms.have_sign(alert, all, round) {
            self.symptoms = symptoms;
        }
        if let Some(at) = self.lossy_at {
            self.symptoms.note_loss(round.wall(at));
        }
        for impact in paused {
            self.symptoms.add(impact, round);
        }
        let began = round.now.time.back(round.now.wall.since(alert.since));
        let is_alone = round.is_grouping()
            && round.lone_wait.is_some()
            && round.partition_since(began).isolation == Isolation::Alone;
        self.take_members(alert, &members, is_alone, round);
        self.symptoms.update(alert, all, round);
        self.phase = match self.phase {
            _ if is_still_failing => Phase::Ongoing,
            _ if round.is_diagnosis_stuck() && !alert.is_outage => Phase::Blind,
            _ if !self.symptoms.is_empty() => Phase::Ongoing,
            _ if is_alone => Phase::Blind,
            Phase::Ongoing | Phase::Over => Phase::Over,
            Phase::Restored => Phase::Restored,
            _ => Phase::Unseen,
        };
        entry.state = match self.phase {
            // Only the hosts of a further network see all signs of its faults.
            _ if is_of_other_network(alert, round) => FaultState::Unknown,
            Phase::Ongoing => FaultState::Ongoing,
            Phase::Over | Phase::Outdated => FaultState::Over,
            Phase::Restored | Phase::Unseen | Phase::Blind => FaultState::Unknown,
        };
        if self.is_held() || entry.state_of_others == FaultState::Ongoing {
            self.known_at = round.now.time;
        }
    }

    fn take_members(
        &mut self,
        alert: &mut Alert,
        members: &[&Impact],
        is_alone: bool,
        round: &Round<'_>,
    ) {
        self.members = members.iter().map(|impact| Arc::clone(&impact.incident)).collect();
        // A bot that is cut off sees only its own part of the fault, also in the seconds after it.
        let is_clear = !is_alone
            && self.members.iter().all(|one| is_current(one) && !blames_this_bot(one, round));
        if is_clear {
            let severities = self.members.iter().map(|member| member.severity);
            self.severity_max = self.severity_max.max(severities.max());
            if !are_as_reported(&self.opening, alert) && are_as_reported(&self.members, alert) {
                self.opening.clone_from(&self.members);
            }
        }
        for impact in members {
            self.symptoms.add(impact, round);
            alert.until = alert.until.max(round.latest_sign(&impact.incident));
            if round.is_grouping() && !is_alone && !impact.is_of_components {
                alert.scope.add(&impact.scope);
            }
        }
        if members.is_empty() {
            self.members = undiagnosed::incidents(alert.cover.covered(), round);
        }
    }

    fn is_held(&self) -> bool {
        matches!(self.phase, Phase::Ongoing | Phase::Blind)
    }

    fn is_over(&self, entry: &Entry, round: &Round<'_>) -> bool {
        let age = round.now.wall.since(entry.alert.sent_at);
        if self.is_held()
            || round.receiver_kind == ReceiverKind::Alertmanager && age < REPEAT_INTERVAL
        {
            return false;
        }
        match entry.state.max(entry.state_of_others) {
            FaultState::Ongoing => false,
            FaultState::Over => true,
            FaultState::Unknown => {
                round.now.time.since(self.known_at) >= unknown_max(&entry.alert, round)
            }
        }
    }

    /// The end or the repetition that this bot has to send now. While the alert `awaits_page` about a
    /// rest of its fault, it does not end.
    pub(crate) fn notification(
        &mut self,
        entry: &Entry,
        awaits_page: bool,
        round: &Round<'_>,
    ) -> Option<Notification> {
        let alert = &entry.alert;
        let now = round.now.time;
        let is_over = !awaits_page && self.is_over(entry, round);
        if !is_over && !self.is_repeat_due(entry, round) {
            self.turn = None;
            return None;
        }
        self.turn.take_if(|(version, _)| *version != alert.version);
        let (_, turn) = *self.turn.get_or_insert((alert.version, Turn::new(now)));
        let rank = if is_over { round.peers.rank(alert.id, &[]) } else { 0 };
        if now < turn.begins_at(rank, Duration::ZERO) {
            return None;
        }
        let notification = if is_over {
            self.end(entry, round).with_rank(rank)
        } else {
            let shown = if self.members.is_empty() { &self.opening } else { &self.members };
            Notification::of_alert(alert, shown.clone(), MessageKind::Repeated)
        };
        Some(notification.with_flapping(round.filter))
    }

    pub(crate) fn is_repeat_due(&self, entry: &Entry, round: &Round<'_>) -> bool {
        let can_describe = !self.members.is_empty() || !self.opening.is_empty();
        if round.receiver_kind != ReceiverKind::Alertmanager || !self.is_held() || !can_describe {
            return false;
        }
        let rank = round.peers.rank(entry.alert.id, &[]);
        let is_repeater = entry.is_mine || rank < REPEATERS;
        let interval = if is_repeater { REPEAT_INTERVAL } else { REPEAT_INTERVAL * 3 };
        (is_repeater || rank < TURNS_MAX) && round.now.time.since(self.repeated_at) >= interval
    }

    /// Notes that the receiver has accepted a message.
    pub(crate) fn note_sent(&mut self, now: Time) {
        self.repeated_at = now;
        self.turn = None;
    }

    /// The wait for its end or its repetition.
    pub(crate) fn turn(&mut self) -> Option<&mut Turn> {
        self.turn.as_mut().map(|(_, turn)| turn)
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.turn.is_some_and(|(_, turn)| turn.has_failed())
    }

    fn end(&self, entry: &Entry, round: &Round<'_>) -> Notification {
        let mut until = entry.alert.until;
        let is_from_file = matches!(self.phase, Phase::Restored | Phase::Outdated);
        let is_unknown =
            entry.state.max(entry.state_of_others) == FaultState::Unknown || is_from_file;
        if is_unknown {
            until = until.max(round.wall(self.known_at));
        }
        let mut end = resolution::compose(&entry.alert, &self.opening, until, round);
        if self.severity_max > entry.alert.severity && round.peers.are_all_upgraded(round.snapshot)
        {
            // A raise may have arrived although its sender got no answer.
            end.raises.insert(entry.alert.version);
        }
        if is_unknown {
            add_unknown_end(Arc::make_mut(&mut end.incident));
        }
        let removed = recovery::removed_hosts(&entry.alert, round);
        if !removed.is_empty() {
            end.is_removal = true;
            add_removed(Arc::make_mut(&mut end.incident), &removed);
        }
        end
    }
}

/// Restarted bots need many measurements to find that a service still loses packets or fails at times.
fn unknown_max(alert: &Alert, round: &Round<'_>) -> Duration {
    let is_impairment = !alert.is_outage && alert.severity == Some(Severity::Warning);
    if !is_impairment || alert.scope.has_pairs() {
        return UNKNOWN_MAX;
    }
    let own = round.snapshot.checks().into_keys().filter(|check| alert.scope.has_check(check));
    own.map(|check| COUNTING_WINDOW * check_path::stretch(&check)).max().unwrap_or(UNKNOWN_MAX)
}

/// The list of released bots does not say how severe an alert is, or what it is about.
fn complete_record(alert: &mut Alert, members: &[&Impact], round: &Round<'_>) {
    let Some(Impact { incident: first, .. }) = members.first() else { return };
    alert.severity.get_or_insert(round.filter.severity(first).unwrap_or(first.severity));
    if alert.summary.is_none() {
        let incidents = members.iter().map(|impact| Arc::clone(&impact.incident)).collect();
        Notification::about(incidents, MessageKind::Opened, round.snapshot).describe(alert);
    }
    // With several receivers, that list also lacks the last bits of an id.
    for Impact { incident, .. } in members {
        if round.slot.key(incident.id) == round.slot.key(alert.id) {
            alert.id = incident.id;
        }
    }
}

/// Whether some incidents are of the kind and severity that an alert has reported.
fn are_as_reported(incidents: &[Arc<IncidentState>], alert: &Alert) -> bool {
    let (Some(first), Some(summary)) = (incidents.first(), &alert.summary) else { return false };
    first.kind == summary.kind
        && first.subkind == summary.subkind
        && Some(first.severity) >= alert.severity
}

/// The first signs of a loss may come much later.
fn began_after_start(Impact { incident, .. }: &Impact, round: &Round<'_>) -> bool {
    incident.course != Course::Impairment
        && incident.since.since(round.wall(round.started)) > FOUND_AGAIN_WITHIN
}

/// Whether an alert is about a further network in which this host takes no part.
fn is_of_other_network(alert: &Alert, round: &Round<'_>) -> bool {
    let Some(name) = &alert.scope.network else { return false };
    round.assessment.networks.iter().all(|own| own.name != *name || own.address.is_none())
}

fn blames_this_bot(incident: &IncidentState, round: &Round<'_>) -> bool {
    incident.kind == Kind::HostCutOff
        && blame::nodes(&incident.culprit).contains(&round.snapshot.me.name)
}
