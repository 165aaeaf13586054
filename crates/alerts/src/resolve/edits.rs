//! Keeps an open alert true when one of its checks is edited or removed.

use std::collections::BTreeSet;

use canary_core::limits::SERVICE_CHECKS_LISTED_MAX;
use canary_core::{ServiceCheck, Time};
use canary_insight::limits::RESUMED_WITHIN;
use canary_insight::{COUNTING_WINDOW, Course, Kind, Severity};

use crate::down::edits::{Followed, Replacement};
use crate::ledger::alert::Alert;
use crate::ledger::cover::Listing;
use crate::round::Round;
use crate::round::impact::Impact;
use crate::types::component::{Component, ComponentId};
use crate::types::limits::REMOVED_AFTER;

/// Lets an alert cover the new form of each edited check that it covers.
pub(crate) fn follow(alert: &mut Alert, round: &Round<'_>) {
    for Replacement { old, new, .. } in round.down.edits.replacements() {
        if alert.cover.covers(old) {
            alert.cover.components.entry(new).or_insert(Listing::Covered);
        }
    }
    // A bot that started after the edit has never seen the old form fail.
    for (id, failure) in &round.down.failures {
        if !alert.cover.lists(*id) && covers_earlier_form(alert, &failure.component, round) {
            alert.cover.components.insert(*id, Listing::Covered);
        }
    }
}

/// An old form never recovers, so the alert is only over for a check once it has released any form.
fn covers_earlier_form(alert: &Alert, component: &Component, round: &Round<'_>) -> bool {
    let Component::Check { check, zone, severity } = component else { return false };
    let forms = round.snapshot.check_labels.earlier_forms(check).into_iter();
    let mut listed = Vec::from_iter(forms.map(|of| ComponentId::of_check(of, zone, *severity)));
    listed.retain(|id| alert.cover.lists(*id));
    !listed.is_empty() && listed.iter().all(|id| alert.cover.covers(*id))
}

/// Whether an incident is the warning's own problem, found again in the new form of its check.
pub(crate) fn continues(impact: &Impact, alert: &Alert, round: &Round<'_>) -> bool {
    let incident = &impact.incident;
    if is_found_again(impact, alert, round) {
        return true;
    }
    let is_same_problem =
        alert.summary.as_ref().is_some_and(|of| of.kind.detail() == incident.kind.detail());
    is_same_problem
        && !impact.is_of_components
        && successors(alert, round).any(|(successor, _)| incident.checks.contains(successor))
}

/// Whether a restarted bot has found the outage of an edited check before it counts that check as
/// down. The alert's id and scope are still those of the old form.
fn is_found_again(Impact { incident, .. }: &Impact, alert: &Alert, round: &Round<'_>) -> bool {
    if incident.course != Course::Outage || round.now.time.since(round.started) > RESUMED_WITHIN {
        return false;
    }
    let mut edited = incident.checks.iter().filter(|check| !alert.scope.has_check(check));
    edited.any(|check| {
        let forms = round.snapshot.check_labels.earlier_forms(check).into_iter().chain([check]);
        forms.flat_map(|form| ids(form, incident.severity, round)).any(|id| alert.cover.covers(id))
    })
}

/// The ids that a check may have in the mesh's zones.
fn ids(
    check: &ServiceCheck,
    severity: Severity,
    round: &Round<'_>,
) -> impl Iterator<Item = ComponentId> {
    let nodes = round.snapshot.nodes().map(|node| &node.record).chain([&round.snapshot.me]);
    let zones: BTreeSet<_> = nodes.filter_map(|node| node.labels.value("zone")).collect();
    zones.into_iter().chain([""]).map(move |zone| ComponentId::of_check(check, zone, severity))
}

/// Whether the alert is about failing checks that this bot has never seen working, and no member has
/// any of them. That's all a bot knows of a removal if it started around that time.
pub(crate) fn has_no_check_left(alert: &Alert, round: &Round<'_>) -> bool {
    let kind = alert.summary.as_ref().map(|summary| summary.kind);
    let has_worked = alert.cover.components.keys().any(|id| round.down.has_worked(*id));
    if kind != Some(Kind::CheckFailed) || alert.scope.has_paths() || has_worked {
        return false;
    }
    let (running, known) = (round.snapshot.checks(), &round.snapshot.check_labels);
    let earlier = running.keys().flat_map(|check| known.earlier_forms(check));
    !running.keys().chain(earlier).any(|check| {
        let mut own = Severity::ALL.into_iter().flat_map(|severity| ids(check, severity, round));
        alert.scope.has_check(check) || own.any(|id| alert.cover.lists(id))
    })
}

/// Whether the alert must stay open, because a removed check may come back, because a failed one has
/// lost its nodes, or because the bots need more results before they can tell whether an edited one
/// is still impaired.
pub(crate) fn is_pending(alert: &Alert, round: &Round<'_>) -> bool {
    let now = round.now.time;
    removals(alert, round).any(|(_, since)| now.since(since) < REMOVED_AFTER)
        || successors(alert, round).any(|(_, since)| now.since(*since) < COUNTING_WINDOW)
        || alert.is_outage && awaits_node(alert, round)
}

/// Whether a check of the alert is still in the settings, but no node is left to see it recover.
fn awaits_node(alert: &Alert, round: &Round<'_>) -> bool {
    let mut unmeasured = Vec::new();
    for check in round.snapshot.check_labels.checks().filter(|of| alert.scope.has_check(of)) {
        let all = Severity::ALL.into_iter().flat_map(|severity| ids(check, severity, round));
        let covered = Vec::from_iter(all.filter(|id| alert.cover.covers(*id)));
        let is_known = covered
            .iter()
            .any(|id| round.down.goes_on(*id) || round.down.repaired_at(*id).is_some());
        if !covered.is_empty() && !is_known {
            unmeasured.push(check);
        }
    }
    if unmeasured.is_empty() {
        return false;
    }
    let running = round.snapshot.checks();
    // A full list leaves out checks that work.
    running.len() < SERVICE_CHECKS_LISTED_MAX
        && unmeasured.iter().any(|check| !running.contains_key(check))
}

/// Whether the alert is about nothing but checks that no member has had for long enough. It needn't
/// wait for signs of a recovery then, even if they were flapping.
pub(crate) fn is_void(alert: &Alert, round: &Round<'_>) -> bool {
    let removed = removed(alert, round);
    if removed.is_empty() || alert.scope.has_paths() || is_pending(alert, round) {
        return false;
    }
    let mut failures = alert.cover.covered().filter_map(|id| round.down.failures.get(&id));
    failures.all(
        |of| matches!(&of.component, Component::Check { check, .. } if removed.contains(check)),
    ) && round
        .snapshot
        .checks()
        .keys()
        .all(|of| !alert.scope.has_check(of) && !removed.contains(of))
}

/// The alert's checks that were removed before they recovered.
pub(crate) fn removed<'a>(alert: &'a Alert, round: &Round<'a>) -> BTreeSet<&'a ServiceCheck> {
    removals(alert, round).map(|(check, _)| check).collect()
}

/// What the checks of a warning about an impairment have become, and since when.
fn successors<'a>(
    alert: &'a Alert,
    round: &Round<'a>,
) -> impl Iterator<Item = &'a (ServiceCheck, Time)> {
    let own = round.down.edits.all().filter(|(check, _)| is_impairment_of(check, alert));
    own.filter_map(|(_, followed)| {
        followed.successor.as_ref().filter(|(_, since)| followed.was_troubled_at(*since))
    })
}

fn removals<'a>(
    alert: &'a Alert,
    round: &Round<'a>,
) -> impl Iterator<Item = (&'a ServiceCheck, Time)> {
    round.down.edits.all().filter_map(|(check, followed)| {
        let since = *followed.removed.values().max()?;
        let is_own = match is_impairment_of(check, alert) {
            true => !followed.is_listed,
            false => covers_only_removed(check, followed, alert),
        };
        // A check that has lost its nodes is in no row either, but it has a warning of its own.
        let mut open = round.assessment.open.iter().filter(|of| of.course == Course::Setup);
        let is_unassigned = !alert.is_outage && open.any(|of| of.checks.contains(check));
        (is_own && !is_unassigned && followed.was_troubled_at(since)).then_some((check, since))
    })
}

fn is_impairment_of(check: &ServiceCheck, alert: &Alert) -> bool {
    !alert.is_outage && alert.scope.has_check(check)
}

/// If the alert also named the check in a zone that still has it, that zone decides how it ends.
fn covers_only_removed(check: &ServiceCheck, followed: &Followed, alert: &Alert) -> bool {
    let mut is_covered = false;
    for zone in followed.zones() {
        let ids = Severity::ALL.map(|severity| ComponentId::of_check(check, zone, severity));
        if followed.removed.contains_key(zone) {
            is_covered |= ids.iter().any(|id| alert.cover.covers(*id));
        } else if followed.is_listed && ids.iter().any(|id| alert.cover.lists(*id)) {
            return false;
        }
    }
    is_covered
}
