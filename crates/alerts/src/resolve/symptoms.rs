//! Remembers the symptoms of an open alert's fault, each with its paths and checks.
//!
//! A symptom decides which incidents belong to the alert, until its paths and checks have been
//! healthy for their recovery time.

use std::time::Duration;

use canary_core::Wall;
use canary_insight::clock::{ClockStep, apart, later};
use canary_insight::limits::{OPEN_MAX, RECOVERY_TIME, REPLACED_WITHIN};
use canary_insight::{Course, Hold, Id, Impairment, IncidentState, WaitingFinding};

use crate::ledger::alert::Alert;
use crate::ledger::scope::Scope;
use crate::round::Round;
use crate::round::impact::Impact;
use crate::types::component::{Component, ComponentId};
use crate::types::limits::{RECOVERY_TIME_MAX, SAME_FAULT_WITHIN};

/// How an incident belongs to an alert, strongest match first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Match {
    /// The incident has a symptom's id or paths, or explains a covered component. If both sides of
    /// a partition have sent an alert, the incident belongs to both.
    Same,
    /// A notification has named the incident, or it's a side effect or a later symptom of the fault.
    Related,
    /// The incident may be a better explanation of the alert's original fault.
    Successor,
    /// The incident lies within a symptom, and doesn't keep the alert open.
    Inside,
}

/// One of an alert's incidents, with one scope that it has had.
#[derive(Clone, Debug)]
struct Symptom {
    id: Id,
    scope: Scope,
    since: Wall,
    /// Whether the symptom only stands for listed components. Its incident may have gained some
    /// that no notification has named.
    is_of_components: bool,
    /// When the symptom will count as recovered, unless there's another sign of it.
    recovers_at: Wall,
    recovery_time: Duration,
}

impl Symptom {
    fn note_sign(&mut self, sign: Wall) {
        self.recovers_at = self.recovers_at.max(later(sign, self.recovery_time));
    }

    fn has_id(&self, impact: &Impact, round: &Round<'_>) -> bool {
        round.slot.key(self.id) == round.slot.key(impact.incident.id)
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Symptoms(Vec<Symptom>);

impl Symptoms {
    /// The symptoms in an alert's record, treated as if they had just been seen.
    pub(crate) fn recorded(alert: &Alert, round: &Round<'_>) -> Self {
        let recovery_time = if round.filter.is_at_once() { Duration::ZERO } else { RECOVERY_TIME };
        let recovers_at = later(round.now.wall, recovery_time);
        let symptoms = alert.scope.split().map(|scope| Symptom {
            id: alert.id,
            scope,
            since: alert.since,
            is_of_components: false,
            recovers_at,
            recovery_time,
        });
        Self(symptoms.into())
    }

    pub(crate) fn follow_clock(&mut self, step: ClockStep) {
        for symptom in &mut self.0 {
            step.apply([&mut symptom.since, &mut symptom.recovers_at]);
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether notifications have reported exactly this incident's paths or checks. An outage of
    /// the reported paths may also show up as one incident per host.
    pub(crate) fn were_reported_as(&self, impact: &Impact, round: &Round<'_>) -> bool {
        let network = &impact.incident.network;
        let mut reported =
            self.0.iter().filter(|of| !of.is_of_components && of.scope.network == *network);
        reported.any(|of| {
            of.scope.is_same(&impact.scope) || of.scope.lies_between(&impact.ends, &round.lost)
        })
    }

    /// Whether notifications have reported an earlier symptom with this incident's id.
    pub(crate) fn were_reported_with_id(&self, impact: &Impact, round: &Round<'_>) -> bool {
        self.0.iter().any(|symptom| !symptom.is_of_components && symptom.has_id(impact, round))
    }

    pub(crate) fn find(&self, impact: &Impact, alert: &Alert, round: &Round<'_>) -> Option<Match> {
        let Impact { incident, scope, .. } = impact;
        // Only an outage's components keep it in an alert, so it leaves once they've recovered. A
        // flapping incident that's between outages has no component that could be a new failure.
        let has_components = impact.is_of_components && incident.is_open();
        let symptoms = self.0.iter().filter(|symptom| !symptom.is_of_components || !has_components);
        let mut covered =
            impact.components.iter().filter(|component| alert.cover.covers(**component));
        if covered.any(|component| round.down.failures[component].severity() >= incident.severity) {
            return Some(Match::Same);
        }
        if super::edits::continues(impact, alert, round) {
            return Some(Match::Same);
        }
        if impact.is_beside(alert) {
            return None;
        }
        // A notification has listed the outage's components, so a matching id or paths add nothing.
        let is_listed = alert.is_outage && alert.cover.is_complete && impact.is_of_components;
        let same = if is_listed && round.filter.flapping(incident).is_none() {
            Match::Inside
        } else {
            Match::Same
        };
        if symptoms.clone().any(|symptom| symptom.has_id(impact, round)) {
            return Some(same);
        }
        // The alert keeps what it has named, but adopts nothing else that's filtered out.
        if !impact.is_selected && !symptoms.clone().any(|symptom| symptom.scope.is_same(scope)) {
            return None;
        }
        if !round.is_grouping() {
            return is_successor(impact, alert).then_some(Match::Successor);
        }
        let is_older = incident.since < alert.since && !impact.began_at(alert.since, round);
        // Otherwise, a long-lasting warning would keep a pager's alert open forever.
        if is_older && incident.severity < round.filter.severity_min {
            return None;
        }
        if symptoms.clone().any(|symptom| symptom.scope.is_same(scope))
            || self.were_reported_as(impact, round)
        {
            return Some(same);
        }
        if !impact.is_of_components {
            let began_with = impact.began_with(alert, round);
            let is_named =
                !alert.cover.is_complete || alert.cover.lists(Component::Paths(incident.id).id());
            let is_side_effect = self.0.iter().any(|symptom| follows(impact, symptom, round));
            if began_with && is_named || is_side_effect || is_rest_of_outage(impact, alert, round) {
                return Some(Match::Related);
            }
            let is_rest = alert.is_outage && Some(incident.severity) < alert.severity;
            if began_with && !is_rest || is_other_culprit(impact, alert) {
                return Some(Match::Successor);
            }
            if is_view_of_flapping(impact, alert, round) {
                return Some(Match::Inside);
            }
        }
        let is_lasting = incident.course == Course::Outage && round.filter.has_lasted(incident);
        let is_inside = self.0.iter().any(|of| of.scope.has_sides() && scope.is_within(&of.scope));
        (is_inside && !is_older && !is_lasting).then_some(Match::Inside)
    }

    /// Adds an incident that belongs to the alert, rather than just lying within it.
    pub(crate) fn add(&mut self, impact: &Impact, round: &Round<'_>) {
        let Impact { incident, scope, is_of_components, .. } = impact;
        let before = self.0.extract_if(.., |of| {
            of.id == incident.id && of.scope == *scope && of.is_of_components == *is_of_components
        });
        // Between the outages of a flapping incident, briefer interruptions show that it continues.
        let kept = before.map(|of| of.recovers_at).max().filter(|_| !incident.is_open());
        let earliest = kept.unwrap_or_default().max(round.now.wall);
        if self.0.len() >= OPEN_MAX {
            self.0.remove(0);
        }
        let recovery_time = round.filter.recovery_time(incident);
        self.0.push(Symptom {
            id: incident.id,
            scope: scope.clone(),
            since: incident.since,
            is_of_components: *is_of_components,
            recovers_at: later(round.latest_sign(incident), recovery_time).max(earliest),
            recovery_time,
        });
    }

    /// Extends the symptoms with paths, so that the incident for this packet loss will match them.
    pub(crate) fn note_loss(&mut self, at: Wall) {
        for symptom in self.0.iter_mut().filter(|symptom| symptom.scope.has_paths()) {
            symptom.recovers_at = symptom.recovers_at.max(later(at, RECOVERY_TIME));
        }
    }

    /// Whether a finding or another incident shows that a symptom persists.
    pub(crate) fn have_sign(&self, alert: &Alert, all: &[Impact], round: &Round<'_>) -> bool {
        self.0.iter().any(|symptom| {
            let sign = weak_sign(&symptom.scope, alert, all, round);
            sign.is_some_and(|sign| later(sign, symptom.recovery_time) > round.now.wall)
                || all.iter().any(|impact| hides(impact, &symptom.scope, alert))
        })
    }

    /// Drops the symptoms that have recovered. Only a good result proves recovery.
    pub(crate) fn update(&mut self, alert: &Alert, all: &[Impact], round: &Round<'_>) {
        let now = round.now.wall;
        for symptom in &mut self.0 {
            // The clock may have been set back.
            symptom.recovers_at = symptom.recovers_at.min(later(now, RECOVERY_TIME_MAX));
            if let Some(sign) = weak_sign(&symptom.scope, alert, all, round) {
                symptom.note_sign(sign);
            }
            if symptom.is_of_components {
                continue;
            }
            for impact in all.iter().filter(|impact| hides(impact, &symptom.scope, alert)) {
                symptom.recovers_at = symptom.recovers_at.max(now);
                symptom.recovers_at = symptom.recovers_at.max(later(
                    round.latest_sign(&impact.incident),
                    symptom.recovery_time.min(RECOVERY_TIME),
                ));
            }
            if round.is_grouping() && symptom.scope.is_lost(&round.lost, None) {
                symptom.recovers_at = symptom.recovers_at.max(later(now, RECOVERY_TIME));
            }
            let replaced = round.assessment.closed.iter().filter(|one| one.id == symptom.id);
            if let Some(at) = replaced.filter(|one| one.is_replaced).find_map(|one| one.closed) {
                symptom.recovers_at = symptom.recovers_at.max(later(at, REPLACED_WITHIN));
            }
        }
        self.0.retain(|symptom| symptom.recovers_at >= now);
    }
}

/// Without grouping, an alert only adopts the incident that replaces its own. A fault that started
/// after the alert is a new failure, even if it hides the old one.
fn is_successor(Impact { incident, scope, .. }: &Impact, alert: &Alert) -> bool {
    let was_there = apart(incident.since, alert.since) <= REPLACED_WITHIN;
    (scope.is_same(&alert.scope) || scope.is_nested_with(&alert.scope) && was_there)
        && alert.severity >= Some(incident.severity)
}

/// Whether a check started to degrade when this symptom appeared on some paths. A slow server is a
/// separate fault.
fn follows(impact: &Impact, symptom: &Symptom, round: &Round<'_>) -> bool {
    let is_of_checks = !impact.scope.has_paths() && !impact.scope.is_empty();
    let is_of_server = impact.incident.impairment == Some(Impairment::SlowAnswer);
    is_of_checks
        && !is_of_server
        && symptom.scope.has_paths()
        && impact.began_at(symptom.since, round)
}

/// Whether an alert's hosts have come back with packet loss. The sides of a partition have reported
/// different paths, so only the hosts can show this.
fn is_rest_of_outage(Impact { incident, .. }: &Impact, alert: &Alert, round: &Round<'_>) -> bool {
    let hosts = hosts_of_listed_loss(incident, alert).into_iter();
    let mut repairs = hosts.filter_map(|host| round.down.repaired_at(host));
    repairs.any(|at| apart(round.wall(at), incident.since) <= SAME_FAULT_WITHIN)
}

/// Whether packet loss is just another view of the alert's flapping hosts. The loss may be older
/// than the alert, whose incident may only have started with the latest outage.
fn is_view_of_flapping(Impact { incident, .. }: &Impact, alert: &Alert, round: &Round<'_>) -> bool {
    // A lone bot's alert lists all other hosts, so it doesn't say where the fault is.
    if alert.summary.as_ref().is_some_and(|summary| summary.kind.is_cut_off()) {
        return false;
    }
    let me = ComponentId::of_host(&round.snapshot.me.name, incident.network.as_deref());
    let mut hosts = hosts_of_listed_loss(incident, alert);
    // An affected host sees its own outages as outages of the others.
    hosts.retain(|host| alert.cover.lists(*host) || alert.cover.lists(me));
    hosts.into_iter().any(|host| {
        let outages = round.down.repeated_outages(host);
        let mut starts = outages.iter().map(|outage| round.wall(outage.start));
        let mut ends = outages.iter().map(|outage| round.wall(outage.end));
        starts.any(|start| apart(start, incident.since) <= SAME_FAULT_WITHIN)
            && ends.any(|end| incident.last_sign.since(end) <= SAME_FAULT_WITHIN)
    })
}

/// The hosts on both sides of an impairment. Empty unless the alert lists all hosts on one side.
fn hosts_of_listed_loss(incident: &IncidentState, alert: &Alert) -> Vec<ComponentId> {
    if incident.course != Course::Impairment {
        return Vec::new();
    }
    let sides = [&incident.pairs.sources, &incident.pairs.targets].map(|side| {
        Vec::from_iter(
            side.iter().map(|name| ComponentId::of_host(name, incident.network.as_deref())),
        )
    });
    let is_listed = sides
        .iter()
        .any(|side| !side.is_empty() && side.iter().all(|host| alert.cover.lists(*host)));
    if is_listed { sides.concat() } else { Vec::new() }
}

/// The start and extent of packet loss are estimates, which change as results arrive.
fn is_other_culprit(Impact { incident, scope, .. }: &Impact, alert: &Alert) -> bool {
    incident.course == Course::Impairment
        && !alert.is_outage
        && (alert.since.back(RECOVERY_TIME_MAX)..=alert.sent_at).contains(&incident.since)
        && scope.resembles(&alert.scope)
}

/// Whether a later fault that's at least as severe includes all of a symptom's paths.
fn hides(impact @ Impact { incident, scope, .. }: &Impact, symptom: &Scope, alert: &Alert) -> bool {
    incident.is_open()
        && !impact.is_beside(alert)
        && Some(incident.severity) >= alert.severity
        && incident.since >= alert.since.back(REPLACED_WITHIN)
        && symptom.is_within(scope)
}

/// The latest sign from a smaller impairment, or from a finding that isn't an incident yet. On
/// their own, such signs only keep an alert open for a few minutes.
fn weak_sign(symptom: &Scope, alert: &Alert, all: &[Impact], round: &Round<'_>) -> Option<Wall> {
    if round.now.wall.since(alert.until) > RECOVERY_TIME_MAX {
        return None;
    }
    let mut signs = Vec::new();
    for Impact { incident, scope, .. } in all {
        let is_new = incident.course == Course::Impairment && incident.since >= alert.since;
        if is_new && symptom.has_sides() && scope.is_within(symptom) {
            signs.push(round.latest_sign(incident));
        }
    }
    for finding in round.assessment.waiting.iter().filter(|finding| !is_low_impact(finding, alert))
    {
        let scope = Scope::of_paths(&finding.culprit, &finding.pairs, finding.network.clone());
        if scope.resembles(symptom) {
            signs.push(finding.last_sign);
        }
    }
    signs.into_iter().max()
}

/// A link may come back with packet loss, which at first looks like the tail of its outage.
fn is_low_impact(finding: &WaitingFinding, alert: &Alert) -> bool {
    finding.holds.iter().any(|hold| match hold {
        Hold::TooMild | Hold::HostsBusy => true,
        Hold::MayBeOver | Hold::MayBeRepaired => !alert.is_outage,
        _ => false,
    })
}
