//! Follows the fault of one open alert, and decides when the alert is raised, repeated and ended.

use std::sync::Arc;
use std::time::Duration;

use canary_core::{Now, Time, Wall};

use super::alert::Alert;
use super::ledger::Entry;
use super::matching::Harm;
use super::message::{DueAlert, MessageKind};
use super::peers::Sign;
use super::round::{Round, is_current, later};
use super::scope::{Scope, near_side};
use super::turn::{Isolation, Turn, cut_off_id, dead};
use crate::model::limits::{
    ALERT_QUIET_MAX, ALERT_QUIET_MIN, ALERT_REPLACED, ALERT_TURN, ALERT_TURNS_MAX, CLOSE_AFTER,
    REOPENED_WITHIN, RESUMED_WITHIN,
};
use crate::types::assessment::WaitingFinding;
use crate::types::facts::Hold;
use crate::types::finding::wall;
use crate::types::incident::{Confidence, Course, Id, IncidentState, Kind, Severity};
use crate::wording::alerts::add_unknown_end;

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

/// This bot's observations of the fault of an open alert.
#[derive(Debug)]
pub(super) struct Watch {
    /// Its open incidents, the most important first.
    members: Vec<Arc<IncidentState>>,
    /// Its incidents at their worst. Empty if this bot has had no clear view of them.
    worst: Vec<Arc<IncidentState>>,
    /// The most important one that this bot has seen last.
    latest: Option<Id>,
    /// Whether this bot has lost all other nodes.
    is_alone: bool,
    /// The alert stays open until then, even without a sign of its fault.
    quiet_until: Wall,
    /// How long that is after a sign.
    quiet_time: Duration,
    /// Until when all connections failed in more than a small part of it.
    outage_until: Wall,
    /// Whether all its pairs lead to dead nodes, or this bot is cut off. It then sees no repair.
    is_blind: bool,
    /// Whether this bot has a sign of the fault, or waits for its return.
    lasts: bool,
    /// When any bot last published or saw that the fault lasts.
    known_at: Time,
    /// Whether the alert is from a file, and no bot has seen its fault since.
    pub(super) is_restored: bool,
    pub(super) repeated_at: Time,
    /// The version of the alert that lacks a further message, and the wait for it.
    pub(super) turn: Option<(u64, Turn)>,
}

impl Watch {
    pub(super) fn new(alert: &Alert, now: Time) -> Self {
        Self {
            members: Vec::new(),
            worst: Vec::new(),
            latest: None,
            is_alone: false,
            quiet_until: Wall::default(),
            quiet_time: Duration::ZERO,
            outage_until: alert.until,
            is_blind: false,
            lasts: false,
            known_at: now,
            is_restored: false,
            repeated_at: now,
            turn: None,
        }
    }

    /// For an alert that this bot has just opened.
    pub(super) fn opened(alert: &Alert, opening: &DueAlert, now: Time) -> Self {
        Self {
            worst: opening.members.clone(),
            latest: opening.members.first().map(|first| first.id),
            ..Self::new(alert, now)
        }
    }

    /// Takes the incidents that belong to the alert. Returns those that need an alert of their own.
    /// `all` are the open incidents.
    pub(super) fn follow(
        &mut self,
        entry: &mut Entry,
        mut members: Vec<Harm>,
        all: &[Harm],
        round: &Round<'_>,
    ) -> Vec<Harm> {
        let alert = &mut entry.alert;
        self.is_restored &= entry.sign_of_others != Sign::Lasts;
        if self.is_restored && members.iter().any(|member| began_after_start(member, round)) {
            // The file is outdated, and must not hide a new fault.
            entry.sign = Sign::Over;
            self.lasts = false;
            return Vec::new();
        }
        self.is_restored &= members.is_empty();
        let dead: Vec<_> = dead(round.snapshot).map(|node| &node.record.name).collect();
        let is_grouping = round.matcher.is_grouping;
        self.is_alone = is_grouping && Isolation::since(alert.since, round) == Isolation::Alone;
        self.is_blind = self.is_alone || is_grouping && alert.scope.is_lost_with(&dead);
        let separate = self.separate(alert, &mut members, round);
        self.members = members.iter().map(|member| Arc::clone(&member.incident)).collect();
        let is_whole = is_whole(&members, alert, round);
        if is_whole {
            self.take_signs(alert, &members, round);
        }
        // Without groups, an alert ends with its incident, unless another one has replaced that.
        let replaced_at = if is_grouping { None } else { self.replaced_at(round) };
        let is_hidden =
            !is_whole && (is_grouping || replaced_at.is_some()) && is_hidden(alert, all, round);
        let awaits_successor = replaced_at > Some(round.now.wall.back(ALERT_REPLACED));
        // The clock may have been set back.
        self.quiet_until = self.quiet_until.min(later(round.now.wall, ALERT_QUIET_MAX));
        for finding in round.assessment.waiting.iter().filter(|one| is_sign(one, alert, round.now))
        {
            self.quiet_until = self.quiet_until.max(later(finding.last_sign, self.quiet_time));
        }
        let lasts = is_whole || is_hidden || round.now.wall < self.quiet_until || awaits_successor;
        self.lasts = lasts;
        entry.sign = match lasts {
            // Only the hosts of a further network see all signs of its faults.
            _ if is_of_other_network(alert, round) => Sign::Unknown,
            true => Sign::Lasts,
            false if self.latest.is_none() || self.is_blind => Sign::Unknown,
            false => Sign::Over,
        };
        if lasts || self.is_blind || entry.sign_of_others == Sign::Lasts {
            self.known_at = round.now.time;
        }
        separate
    }

    /// Removes a small outage that has outlasted the rest, or has begun within a milder fault.
    fn separate(&mut self, alert: &Alert, members: &mut Vec<Harm>, round: &Round<'_>) -> Vec<Harm> {
        let outages: Vec<_> = members.iter().filter(|member| is_outage(member)).cloned().collect();
        if self.is_blind || is_whole(&outages, alert, round) || self.outage_until > round.now.wall {
            self.outage_until = round.now.wall;
        }
        let Round { matcher, .. } = round;
        let separate = members.extract_if(.., |member| {
            let outlasts = round.latest_sign(&member.incident).since(self.outage_until);
            is_outage(member)
                && outlasts >= ALERT_QUIET_MIN
                && matcher.filter.has_lasted(&member.incident)
                && !matcher.has_id(&member.incident, alert)
        });
        separate.collect()
    }

    fn take_signs(&mut self, alert: &mut Alert, members: &[Harm], round: &Round<'_>) {
        self.latest = Some(self.members[0].id);
        // A bot that is cut off sees only its own part of the fault, also in the seconds after it.
        let is_clear = !self.is_alone
            && self.members.iter().all(|member| is_current(member) && !is_own_cut(member, round));
        if is_clear && Extent::of(&self.members) >= Extent::of(&self.worst) {
            self.worst.clone_from(&self.members);
        }
        // The list of released bots does not say how severe an alert is, or what it is about.
        let first = &self.members[0];
        alert
            .severity
            .get_or_insert(round.matcher.filter.severity(first).unwrap_or(first.severity));
        if alert.subject.is_none() {
            DueAlert::about(self.members.clone(), MessageKind::Opened, round.snapshot)
                .describe(alert);
        }
        for Harm { incident, scope } in members {
            if round.matcher.has_id(incident, alert) {
                alert.id = incident.id;
            }
            let sign = round.latest_sign(incident);
            // A small part, such as a check that has failed now and then, does not make all wait.
            let mut quiet_time = round.matcher.filter.quiet_time(incident);
            if scope.is_small_part_of(&alert.scope) && members.len() > 1 {
                quiet_time = quiet_time.min(ALERT_QUIET_MIN);
            }
            if later(sign, quiet_time) >= self.quiet_until {
                self.quiet_until = later(sign, quiet_time);
                self.quiet_time = quiet_time;
            }
            alert.until = alert.until.max(sign);
            if round.matcher.is_grouping && !self.is_blind {
                alert.scope.add(scope);
            }
        }
    }

    /// When the latest incident of the alert was closed as replaced.
    fn replaced_at(&self, round: &Round<'_>) -> Option<Wall> {
        let own = round.assessment.closed.iter().filter(|one| self.latest == Some(one.id));
        own.filter(|one| one.is_replaced).find_map(|one| one.closed)
    }

    /// The message that this bot has to send now.
    pub(super) fn message(&mut self, entry: &Entry, round: &Round<'_>) -> Option<DueAlert> {
        let Entry { alert, sign, sign_of_others, .. } = entry;
        let now = round.now.time;
        let age = round.now.wall.since(alert.sent_at);
        let is_over = match sign.max(sign_of_others) {
            _ if self.lasts || self.is_blind || round.forgets && age < REPEAT_INTERVAL => false,
            Sign::Lasts => false,
            Sign::Over => true,
            Sign::Unknown => now.since(self.known_at) >= UNKNOWN_MAX,
        };
        // Released bots tell a raise from the opening only by its time.
        let raised = self.severity(round).filter(|severity| {
            alert.severity.is_some_and(|sent| sent < *severity)
                && age > ALERT_TURN + CLOSE_AFTER / 2
        });
        let rank = round.peers.rank(alert.id, &[]);
        let is_repeat_due = round.forgets && self.is_repeat_due(entry, rank, now);
        if !is_over && raised.is_none() && !is_repeat_due {
            self.turn = None;
            return None;
        }
        self.turn.take_if(|(version, _)| *version != alert.version);
        let (_, turn) = *self.turn.get_or_insert((alert.version, Turn::new(now)));
        if is_over {
            return turn
                .has_come(rank, Duration::ZERO, now)
                .then(|| self.end(entry, round).with_rank(rank));
        }
        let kind = if is_repeat_due { MessageKind::Repeated } else { MessageKind::Opened };
        if let Some(severity) = raised {
            let first = &self.members[0];
            let rank = round.peers.rank(alert.id, near_side(&first.culprit, &first.pairs));
            if turn.has_come(rank, Duration::ZERO, now) {
                let message = DueAlert::of_alert(alert, self.members.clone(), kind);
                let message = DueAlert { severity, severity_before: alert.severity, ..message };
                return Some(message.with_series(round.matcher.filter).with_rank(rank));
            }
        }
        let shown = if self.members.is_empty() { &self.worst } else { &self.members };
        (is_repeat_due && turn.has_come(0, Duration::ZERO, now)).then(|| {
            DueAlert::of_alert(alert, shown.clone(), kind).with_series(round.matcher.filter)
        })
    }

    /// The severity that the fault has now. A fault that is over or planned has none.
    fn severity(&self, round: &Round<'_>) -> Option<Severity> {
        let members = self.members.iter().filter(|one| is_current(one) && one.silence.is_none());
        members.filter_map(|member| round.matcher.filter.severity(member)).max()
    }

    fn is_repeat_due(&self, entry: &Entry, rank: usize, now: Time) -> bool {
        let is_repeater = entry.is_mine || rank < REPEATERS;
        let interval = if is_repeater { REPEAT_INTERVAL } else { REPEAT_INTERVAL * 3 };
        (self.lasts || self.is_blind)
            && !(self.members.is_empty() && self.worst.is_empty())
            && (is_repeater || rank < ALERT_TURNS_MAX)
            && now.since(self.repeated_at) >= interval
    }

    fn end(&self, entry: &Entry, round: &Round<'_>) -> DueAlert {
        let mut end = DueAlert::of_alert(&entry.alert, self.worst.clone(), MessageKind::Ended);
        let mut until = entry.alert.until;
        if entry.sign.max(entry.sign_of_others) == Sign::Unknown || self.is_restored {
            until = until.max(wall(self.known_at, round.now));
            add_unknown_end(Arc::make_mut(&mut end.incident));
        }
        end.close(until, &rest(&entry.alert, round));
        end.with_series(round.matcher.filter)
    }
}

/// The incidents that still harm a part of the scope of an alert. They may have their own by now.
fn rest(alert: &Alert, round: &Round<'_>) -> Vec<Arc<IncidentState>> {
    let current = round.assessment.open.iter().filter(|incident| is_current(incident));
    let harms = current.map(|incident| Harm::new(incident, round.snapshot));
    let parts = harms.filter(|harm| round.matcher.find(harm, alert).is_some());
    parts.map(|harm| harm.incident).collect()
}

/// The first signs of a loss may come much later.
fn began_after_start(Harm { incident, .. }: &Harm, round: &Round<'_>) -> bool {
    incident.course != Course::Impairment
        && incident.since.since(wall(round.started, round.now)) > FOUND_AGAIN_WITHIN
}

/// Whether an alert is about a further network in which this host takes no part.
fn is_of_other_network(alert: &Alert, round: &Round<'_>) -> bool {
    let Some(name) = &alert.scope.network else { return false };
    round.assessment.networks.iter().all(|own| own.name != *name || own.address.is_none())
}

fn is_own_cut(incident: &IncidentState, round: &Round<'_>) -> bool {
    incident.kind == Kind::HostCutOff && incident.culprit.nodes().contains(&round.snapshot.me.name)
}

fn is_outage(member: &Harm) -> bool {
    member.incident.course == Course::Outage && member.scope.has_pairs()
}

/// Whether a later fault covers that of an alert, or only seems to explain its checks.
fn is_hidden(alert: &Alert, all: &[Harm], round: &Round<'_>) -> bool {
    let is_covered = all.iter().any(|Harm { incident, scope }| {
        // The alert of a bot that was cut off is about a part of the fault, and follows its course.
        let is_as_bad = Some(incident.severity) >= alert.severity || alert.id == cut_off_id();
        is_as_bad
            && incident.since >= alert.since.back(ALERT_REPLACED)
            && alert.scope.is_mostly_within(scope)
    });
    is_covered || round.matcher.is_grouping && alert.scope.has_failing_check(round.snapshot)
}

/// Whether these incidents together are more than a small part of the fault of an alert.
fn is_whole(members: &[Harm], alert: &Alert, round: &Round<'_>) -> bool {
    let mut all = Scope::default();
    for member in members {
        all.add(&member.scope);
    }
    // The first culprit of a loss may be too wide, so a smaller one is a better explanation.
    let is_better = !alert.is_outage
        && members
            .iter()
            .any(|one| one.incident.course == Course::Impairment && one.scope.has_pairs());
    !members.is_empty()
        && (!round.matcher.is_grouping || is_better || !all.is_small_part_of(&alert.scope))
}

/// Whether a finding that is no incident yet shows that the pairs of an alert are not healthy. Such
/// findings alone keep it open only for some minutes.
fn is_sign(finding: &WaitingFinding, alert: &Alert, now: Now) -> bool {
    let is_harmless = finding.holds.iter().any(|hold| {
        matches!(hold, Hold::TooMild | Hold::MayBeOver | Hold::MayBeRepaired | Hold::HostsBusy)
    });
    if is_harmless || now.wall.since(alert.until) > REOPENED_WITHIN {
        return false;
    }
    let scope = Scope::of_pairs(&finding.culprit, &finding.pairs, finding.network.clone());
    alert.scope.is_mostly_within(&scope) || scope.is_mostly_within(&alert.scope)
}

/// How bad some incidents are together. The fields are in the order of their importance.
#[derive(PartialEq, PartialOrd)]
struct Extent {
    severity: Option<Severity>,
    has_lossy_part: bool,
    is_in_no_doubt: bool,
    harmed: usize,
}

impl Extent {
    fn of(members: &[Arc<IncidentState>]) -> Self {
        Self {
            severity: members.iter().map(|member| member.severity).max(),
            has_lossy_part: members.iter().any(|one| one.has_lossy_part),
            is_in_no_doubt: members.iter().all(|member| member.confidence > Confidence::Low),
            harmed: members.iter().map(|one| one.pairs.explained + one.checks.len()).sum(),
        }
    }
}
