//! Tracks the fault behind one open alert, and decides when to repeat or resolve the alert.

use std::sync::Arc;
use std::time::Duration;

use canary_core::{Time, Wall, check_path};
use canary_insight::clock::ClockStep;
use canary_insight::cluster::Clusters;
use canary_insight::limits::{CLOSE_AFTER, RECOVERY_TIME, RESUMED_WITHIN};
use canary_insight::{COUNTING_WINDOW, Course, IncidentState, Kind, Severity};

use super::lengths::Lengths;
use super::resolution::Ending;
use super::symptoms::{Match, Symptoms};
use super::{alertmanager, baseline, edits, recovery, resolution};
use crate::down::isolation::Isolation;
use crate::holds::turn::Turn;
use crate::ledger::Entry;
use crate::ledger::alert::Alert;
use crate::ledger::peers::FaultState;
use crate::notification::wording::{
    add_no_check_left, add_removed, add_removed_checks, add_removed_receiver, add_unknown_end,
    describe_new_baseline,
};
use crate::notification::{Length, MessageKind, Notification};
use crate::round::impact::Impact;
use crate::round::{Round, is_current, undiagnosed};
use crate::types::filter::ReceiverKind;
use crate::types::limits::TURNS_MAX;

/// An alert resolves if no bot has known of its fault for this long. A restarted bot would have
/// found the fault by then.
const UNKNOWN_MAX: Duration = RESUMED_WITHIN.saturating_add(CLOSE_AFTER);
/// How soon a restarted bot detects a fault that has outlasted the restart.
const FOUND_AGAIN_WITHIN: Duration = Duration::from_secs(12);
/// How often alerts are repeated for a receiver that forgets them. Such a receiver also never
/// reports an alert that resolves in its first 30 s, so alerts stay open for at least this
/// interval.
const REPEAT_INTERVAL: Duration = Duration::from_secs(60);
/// How many bots repeat an alert at that interval. A few more do so a third as often, in case the
/// first ones can't reach the receiver.
const REPEATERS: usize = 2;

/// The state of an alert's fault, as this bot sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// The alert was restored from a file, and no bot has seen its fault since.
    Restored,
    Unseen,
    /// This bot sees the fault, or is waiting to see if it comes back.
    Ongoing,
    /// This bot can't see a repair, because it has lost all other nodes or its diagnosis hangs.
    Blind,
    Over,
    /// The restored alert's fault ended while no bot was running, and a new fault has started.
    Outdated,
}

/// This bot's observations of the fault behind an open alert.
#[derive(Clone, Debug)]
pub(crate) struct Tracker {
    phase: Phase,
    symptoms: Symptoms,
    /// The alert's open incidents, most important first.
    members: Vec<Arc<IncidentState>>,
    /// The incidents when the alert was opened or raised. Empty if this bot had no clear view of them.
    opening: Vec<Arc<IncidentState>>,
    lengths: Lengths,
    /// Whether all bots were stopped at some time while the alert was open, as far as this one
    /// knows.
    has_gap: bool,
    /// The highest severity that the alert's incidents have reached.
    severity_max: Option<Severity>,
    /// When any bot last saw or published that the fault continues.
    known_at: Time,
    /// See [`recovery::heavy_loss_at`].
    lossy_at: Option<Time>,
    repeated_at: Time,
    /// The version of the alert that needs another notification, and this bot's turn to send it.
    turn: Option<(u64, Turn)>,
}

impl Tracker {
    pub(crate) fn new(now: Time) -> Self {
        Self {
            phase: Phase::Unseen,
            symptoms: Symptoms::default(),
            members: Vec::new(),
            opening: Vec::new(),
            lengths: Lengths::default(),
            has_gap: false,
            severity_max: None,
            known_at: now,
            lossy_at: None,
            repeated_at: now,
            turn: None,
        }
    }

    pub(crate) fn restored(now: Time) -> Self {
        Self { phase: Phase::Restored, has_gap: true, ..Self::new(now) }
    }

    /// A tracker for an alert that this bot has just opened.
    pub(crate) fn opened(opening: &Notification, now: Time) -> Self {
        Self { phase: Phase::Over, opening: opening.members.clone(), ..Self::new(now) }
    }

    pub(crate) fn follow_clock(&mut self, step: ClockStep) {
        self.symptoms.follow_clock(step);
        self.lengths.follow_clock(step);
    }

    /// The symptoms that haven't recovered. While this bot sees no fault, it has to trust the record.
    pub(crate) fn symptoms(&self, alert: &Alert, round: &Round<'_>) -> Symptoms {
        if self.phase == Phase::Ongoing {
            self.symptoms.clone()
        } else {
            Symptoms::recorded(alert, round)
        }
    }

    /// Updates the tracker and the alert from the alert's `own` incidents, which are among `all`.
    pub(crate) fn follow(
        &mut self,
        entry: &mut Entry,
        own: &[(Match, &Impact)],
        all: &[Impact],
        round: &Round<'_>,
    ) {
        let alert = &mut entry.alert;
        let related = own.iter().filter(|(found, _)| *found < Match::Inside);
        // A closed incident here is flapping, and currently between outages.
        let (members, paused): (Vec<_>, Vec<_>) =
            related.map(|(_, impact)| *impact).partition(|impact| impact.incident.is_open());
        complete_record(alert, &members, round);
        let symptoms = self.symptoms(alert, round);
        recovery::update(alert, &members, &symptoms, round);
        alertmanager::end_recovered(alert, &members, round);
        self.lossy_at = self.lossy_at.max(recovery::heavy_loss_at(alert, round));
        self.lossy_at.take_if(|at| round.now.time.since(*at) >= RECOVERY_TIME);
        entry.is_witness = self.lossy_at.is_some();
        let is_still_failing = entry.is_witness
            || recovery::is_pending(alert, round)
            || edits::is_pending(alert, round);

        if self.phase == Phase::Restored && entry.state_of_others == FaultState::Ongoing {
            self.phase = Phase::Unseen;
        }
        self.has_gap = self.has_gap && !has_older_peer(round);
        let is_new =
            !is_still_failing && members.iter().any(|impact| began_after_start(impact, round));
        if self.phase == Phase::Outdated || self.phase == Phase::Restored && is_new {
            // A restored alert mustn't hide a new fault.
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
            _ if edits::is_void(alert, round) => Phase::Over,
            _ if is_still_failing => Phase::Ongoing,
            _ if round.is_diagnosis_stuck() && !alert.is_outage => Phase::Blind,
            _ if !self.symptoms.is_empty() => Phase::Ongoing,
            _ if is_alone => Phase::Blind,
            Phase::Ongoing | Phase::Over => Phase::Over,
            Phase::Restored => Phase::Restored,
            _ => Phase::Unseen,
        };
        entry.state = match self.phase {
            // Only the hosts on an additional network see every sign of its faults.
            _ if is_of_other_network(alert, round) => FaultState::Unknown,
            Phase::Ongoing => FaultState::Ongoing,
            Phase::Over | Phase::Outdated => FaultState::Over,
            Phase::Restored | Phase::Unseen | Phase::Blind => FaultState::Unknown,
        };
        if self.is_held() || entry.state_of_others == FaultState::Ongoing {
            self.known_at = round.now.time;
        } else if entry.state == FaultState::Unknown {
            self.wait_for_census(&entry.alert, round);
        }
    }

    /// Keeps the alert open until the census confirms that its hosts are down, or drops them.
    fn wait_for_census(&mut self, alert: &Alert, round: &Round<'_>) {
        let mut clusters = Clusters::default();
        clusters.read(round.snapshot);
        if recovery::has_node_without_bot(alert, &clusters, round) {
            self.phase = Phase::Unseen;
            self.known_at = round.now.time;
        } else if self.phase == Phase::Restored && clusters.are_being_counted() {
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
        // A bot only sees its own part of the fault while it's cut off, and for seconds afterwards.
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
        self.lengths.update(alert, &self.members, &self.opening, round);
        if members.is_empty() {
            self.members = undiagnosed::incidents(alert.cover.covered(), round);
        }
    }

    /// The alert's open incidents, most important first.
    pub(crate) fn members(&self) -> &[Arc<IncidentState>] {
        &self.members
    }

    fn is_held(&self) -> bool {
        matches!(self.phase, Phase::Ongoing | Phase::Blind)
    }

    pub(crate) fn is_over(&self, entry: &Entry, round: &Round<'_>) -> bool {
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

    /// The resolution or repeat that this bot has to send now. The alert doesn't resolve while it
    /// `awaits_page` about a remaining part of its fault.
    pub(crate) fn notification(
        &mut self,
        entry: &Entry,
        awaits_page: bool,
        round: &Round<'_>,
    ) -> Option<Notification> {
        let alert = &entry.alert;
        let is_over = !awaits_page && self.is_over(entry, round);
        if !is_over && !self.is_repeat_due(entry, round) {
            self.turn = None;
            return None;
        }
        let rank = if is_over { round.peers.rank(&[]) } else { 0 };
        if !self.has_turn(alert, rank, round.now.time) {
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

    /// The last notification for a receiver that no member has any more, if this bot has to send it
    /// now.
    pub(crate) fn farewell(&mut self, alert: &Alert, round: &Round<'_>) -> Option<Notification> {
        let rank = round.peers.rank(&[]);
        if !self.has_turn(alert, rank, round.now.time) {
            return None;
        }
        let mut end = Notification::of_alert(alert, self.opening.clone(), MessageKind::Ended);
        end.past_headline = alert.summary.as_ref().map(|summary| summary.headline.clone());
        end.close(round.now.wall, &[]);
        (end.is_removal, end.length) = (true, Length::Unfinished);
        add_removed_receiver(Arc::make_mut(&mut end.incident));
        Some(end.with_rank(rank))
    }

    /// Restarts the turns, because no notification is due.
    pub(crate) fn wait(&mut self) {
        self.turn = None;
    }

    fn has_turn(&mut self, alert: &Alert, rank: usize, now: Time) -> bool {
        self.turn.take_if(|(version, _)| *version != alert.version);
        let (_, turn) = *self.turn.get_or_insert((alert.version, Turn::new(now)));
        now >= turn.begins_at(rank, Duration::ZERO)
    }

    pub(crate) fn is_repeat_due(&self, entry: &Entry, round: &Round<'_>) -> bool {
        let can_describe = !self.members.is_empty() || !self.opening.is_empty();
        if round.receiver_kind != ReceiverKind::Alertmanager || !self.is_held() || !can_describe {
            return false;
        }
        let rank = round.peers.rank(&[]);
        let is_repeater = entry.is_mine || rank < REPEATERS;
        let interval = if is_repeater { REPEAT_INTERVAL } else { REPEAT_INTERVAL * 3 };
        (is_repeater || rank < TURNS_MAX) && round.now.time.since(self.repeated_at) >= interval
    }

    /// Records that the receiver accepted a notification.
    pub(crate) fn note_sent(&mut self, now: Time) {
        self.repeated_at = now;
        self.turn = None;
    }

    /// This bot's turn to resolve or repeat the alert.
    pub(crate) fn turn(&mut self) -> Option<&mut Turn> {
        self.turn.as_mut().map(|(_, turn)| turn)
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.turn.is_some_and(|(_, turn)| turn.has_failed())
    }

    fn end(&self, entry: &Entry, round: &Round<'_>) -> Notification {
        let mut period = self.lengths.period(&entry.alert);
        let is_from_file = matches!(self.phase, Phase::Restored | Phase::Outdated);
        let is_unknown =
            entry.state.max(entry.state_of_others) == FaultState::Unknown || is_from_file;
        if is_unknown {
            period.end = entry.alert.until.max(round.wall(self.known_at));
        }
        let removed = recovery::removed_hosts(&entry.alert, round);
        let removed_checks = edits::removed(&entry.alert, round);
        let is_removed_unseen = !is_unknown
            && removed_checks.is_empty()
            && edits::has_no_check_left(&entry.alert, round);
        let is_recovery =
            !is_unknown && removed.is_empty() && removed_checks.is_empty() && !is_removed_unseen;
        let ending = if is_recovery { Ending::Recovery } else { Ending::Unconfirmed };
        let mut end = resolution::compose(&entry.alert, &self.opening, period, ending, round);
        if self.severity_max > entry.alert.severity {
            // A raise may have arrived even though its sender got no response.
            end.raises.insert(entry.alert.version);
        }
        if self.has_gap {
            end.length = Length::WithGap;
        }
        if is_unknown {
            add_unknown_end(Arc::make_mut(&mut end.incident));
        } else {
            self.lengths.explain(Arc::make_mut(&mut end.incident), &entry.alert, round);
        }
        let mut delays =
            self.opening.iter().filter_map(|of| baseline::lasting_delay(of, round.snapshot));
        if let Some(delay) = delays.next() {
            end.length = Length::Unfinished;
            end.headline = describe_new_baseline(Arc::make_mut(&mut end.incident), delay);
        }
        if !removed.is_empty() {
            end.is_removal = true;
            add_removed(Arc::make_mut(&mut end.incident), &removed);
        }
        if !removed_checks.is_empty() {
            end.is_removal = true;
            add_removed_checks(Arc::make_mut(&mut end.incident), &removed_checks);
        }
        if is_removed_unseen {
            end.is_removal = true;
            add_no_check_left(Arc::make_mut(&mut end.incident));
        }
        end
    }
}

/// Whether another bot was already measuring when this one started.
fn has_older_peer(round: &Round<'_>) -> bool {
    let started = round.wall(round.started).back(FOUND_AGAIN_WITHIN);
    round.snapshot.present().any(|peer| Wall::from_unix_millis(peer.record.incarnation.0) < started)
}

/// Restarted bots need many measurements to find that a service still drops packets or fails at times.
fn unknown_max(alert: &Alert, round: &Round<'_>) -> Duration {
    let is_impairment = !alert.is_outage && alert.severity == Some(Severity::Warning);
    if !is_impairment || alert.scope.has_paths() {
        return UNKNOWN_MAX;
    }
    let own = round.snapshot.checks().into_keys().filter(|check| alert.scope.has_check(check));
    own.map(|check| COUNTING_WINDOW * check_path::stretch(&check)).max().unwrap_or(UNKNOWN_MAX)
}

/// Fills in an alert's severity and subject, which the legacy list doesn't have.
fn complete_record(alert: &mut Alert, members: &[&Impact], round: &Round<'_>) {
    let Some(Impact { incident: first, .. }) = members.first() else { return };
    alert.severity.get_or_insert(round.filter.severity(first).unwrap_or(first.severity));
    if alert.summary.is_none() {
        let incidents = members.iter().map(|impact| Arc::clone(&impact.incident)).collect();
        Notification::about(incidents, MessageKind::Opened, round.snapshot).describe(alert);
    }
    // With several receivers, the legacy list also lacks the lowest bits of an id.
    for Impact { incident, .. } in members {
        if round.slot.key(incident.id) == round.slot.key(alert.id) {
            alert.id = incident.id;
        }
    }
}

/// Whether the incidents have the kind and severity that the alert reported.
fn are_as_reported(incidents: &[Arc<IncidentState>], alert: &Alert) -> bool {
    let (Some(first), Some(summary)) = (incidents.first(), &alert.summary) else { return false };
    first.kind == summary.kind && Some(first.severity) >= alert.severity
}

/// Impairments don't count, because the first signs of packet loss may come much later. A
/// certificate has been expiring all along.
fn began_after_start(Impact { incident, .. }: &Impact, round: &Round<'_>) -> bool {
    incident.course != Course::Impairment
        && incident.kind != Kind::CertificateExpiring
        && incident.since.since(round.wall(round.started)) > FOUND_AGAIN_WITHIN
}

/// Whether an alert is about an additional network that this host isn't on.
fn is_of_other_network(alert: &Alert, round: &Round<'_>) -> bool {
    let Some(name) = &alert.scope.network else { return false };
    round.assessment.networks.iter().all(|own| own.name != *name || own.address.is_none())
}

fn blames_this_bot(incident: &IncidentState, round: &Round<'_>) -> bool {
    incident.kind.is_cut_off() && incident.culprit.nodes().contains(&round.snapshot.me.name)
}
