//! Lets a check join an open critical alert if the same fault broke it, but the failure showed later.
//!
//! A slow check on a dead server and a check behind dead DNS are such *stragglers*. A second fault
//! must still page, so a check only joins if it hasn't worked since the first fault started, and it
//! leaves again if it outlasts that fault.

use canary_core::limits::CHECK_INTERVAL;
use canary_core::{CheckKind, ServiceCheck, Time, check_path};
use canary_insight::Severity;
use canary_insight::limits::{CHECK_ATTEMPT, CHECKS_MISSING_MAX, TIME_ERROR};
use canary_insight::service_check::node_of;

use crate::down::Failure;
use crate::ledger::Ledger;
use crate::ledger::alert::Alert;
use crate::ledger::cover::Listing;
use crate::round::impact::Impact;
use crate::round::{Round, is_current};
use crate::types::component::{Component, ComponentId};

/// A partition may have thousands of hosts. A few of them are enough to show its repair.
const CAUSES_MARKED_MAX: usize = 16;

/// A check that is down.
struct Straggler<'a> {
    id: ComponentId,
    check: &'a ServiceCheck,
    failure: &'a Failure,
}

pub(crate) fn update(ledger: &mut Ledger, impacts: &[Impact], round: &Round<'_>) {
    let mut pages = Vec::from_iter(ledger.entries.values_mut().map(|entry| &mut entry.alert));
    pages.retain(|alert| alert.is_open && alert.severity == Some(Severity::Critical));
    for alert in &mut pages {
        release_outlasting(alert, round);
    }
    if pages.is_empty() || !round.is_grouping() {
        return;
    }
    for (id, failure) in &round.down.failures {
        let Component::Check { check, severity: Severity::Critical, .. } = &failure.component
        else {
            continue;
        };
        if failure.is_repaired || failure.suppression.is_some() {
            continue;
        }
        let straggler = Straggler { id: *id, check, failure };
        match pages.iter_mut().find(|alert| alert.cover.covers(*id)) {
            Some(alert) => straggler.mark_if_dependent(alert, impacts, round),
            None => straggler.join_any(&mut pages, impacts, round),
        }
    }
}

/// The checks that have joined an alert, and that it still covers.
pub(crate) fn covered(alert: &Alert) -> impl Iterator<Item = ComponentId> {
    alert.cover.covered().filter(|id| alert.cover.lists(id.as_straggler()))
}

/// Releases each straggler that has failed in an attempt that started after its cause had recovered.
fn release_outlasting(alert: &mut Alert, round: &Round<'_>) {
    let stragglers = Vec::from_iter(covered(alert).filter(|id| round.down.goes_on(*id)));
    if stragglers.is_empty() {
        return;
    }
    let causes = alert.cover.components.keys().filter(|id| alert.cover.lists(id.as_cause()));
    let ends = causes.filter_map(|cause| round.down.ended_at(*cause, round.started));
    let Some(recovered_at) = ends.min() else { return };
    for id in stragglers {
        if round.down.failures[&id].down.end > recovered_at + CHECK_ATTEMPT {
            alert.cover.components.insert(id, Listing::Named);
        }
    }
}

/// Whichever of the `components` are down and covered by the alert.
fn still_down(components: &[ComponentId], alert: &Alert, round: &Round<'_>) -> Vec<ComponentId> {
    let mut own = components.to_vec();
    own.retain(|id| {
        let failure = round.down.failures.get(id);
        alert.cover.covers(*id) && failure.is_some_and(|of| of.goes_on() && of.component.is_down())
    });
    own
}

impl Straggler<'_> {
    fn join_any(&self, pages: &mut [&mut Alert], impacts: &[Impact], round: &Round<'_>) {
        let is_new_in_zone = !round.down.has_worked(self.id) && round.started <= self.failure.began;
        let causes = match is_new_in_zone {
            true => self.other_zones(round),
            false => self.diagnosed_causes(impacts, round),
        };
        for alert in pages.iter_mut().filter(|alert| !alert.cover.lists(self.id)) {
            let mut own = still_down(&causes, alert, round);
            // No page has named a straggler, so the same check in another zone can't rely on it.
            own.retain(|cause| !is_new_in_zone || !alert.cover.lists(cause.as_straggler()));
            let failures = own.iter().map(|cause| &round.down.failures[cause]);
            let Some(first) = failures.min_by_key(|cause| cause.began) else { continue };
            // A partition's page has named the checks behind the partition, and doesn't wait for them.
            let is_named =
                first.main_host().is_some() && alert.cover.lists(self.id.as_consequence());
            let is_as_old =
                self.has_failed_since(first.began, round) || self.lacks_dns(first, round);
            if is_new_in_zone {
                return self.join(alert, round);
            } else if !is_named && is_as_old {
                self.mark(alert, &own);
                return self.join(alert, round);
            }
        }
    }

    /// A page may have named a check alongside the dead DNS servers that it needs. If the check
    /// outlasts their outage, it has a fault of its own, just like a check that joined later.
    fn mark_if_dependent(&self, alert: &mut Alert, impacts: &[Impact], round: &Round<'_>) {
        let mut causes = Vec::new();
        for impact in impacts.iter().filter(|impact| !impact.incident.checks.is_empty()) {
            if self.depends_on(impact, round) {
                causes.extend(still_down(&impact.components, alert, round));
            }
        }
        if !causes.is_empty() {
            self.mark(alert, &causes);
        }
    }

    fn mark(&self, alert: &mut Alert, causes: &[ComponentId]) {
        let causes = causes.iter().take(CAUSES_MARKED_MAX).map(|cause| cause.as_cause());
        let marks = causes.chain([self.id.as_straggler()]);
        alert.cover.components.extend(marks.map(|mark| (mark, Listing::Named)));
    }

    fn join(&self, alert: &mut Alert, round: &Round<'_>) {
        alert.cover.components.insert(self.id, Listing::Covered);
        // The check appeared to work until now, which mustn't count as its recovery.
        alert.cover.listed_at = round.now.wall;
    }

    /// The same check in every zone where it's down.
    fn other_zones(&self, round: &Round<'_>) -> Vec<ComponentId> {
        let mut zones = Vec::new();
        for (id, failure) in &round.down.failures {
            if let Component::Check { check, severity: Severity::Critical, .. } = &failure.component
                && check == self.check
            {
                zones.push(*id);
            }
        }
        zones
    }

    /// The hosts and checks that the diagnosis blames for this check's failure.
    fn diagnosed_causes(&self, impacts: &[Impact], round: &Round<'_>) -> Vec<ComponentId> {
        let host = node_of(self.check, round.snapshot);
        let mut causes = Vec::from_iter(host.map(|of| ComponentId::of_host(&of.record.name, None)));
        for impact in impacts.iter().filter(|impact| is_current(&impact.incident)) {
            if impact.incident.checks.contains(self.check) || self.depends_on(impact, round) {
                causes.extend(&impact.components);
            }
        }
        causes
    }

    fn depends_on(&self, impact: &Impact, round: &Round<'_>) -> bool {
        let mut dependents = round.assessment.dependent_checks.iter();
        dependents.any(|of| of.check == *self.check && of.cause == impact.incident.id)
    }

    /// Whether the check's DNS lookups fail because of this outage. If so, its last successes don't
    /// count: while a lookup hangs, the bot connects to the address that it found before.
    fn lacks_dns(&self, cause: &Failure, round: &Round<'_>) -> bool {
        let Component::Check { check: cause, .. } = &cause.component else { return false };
        matches!(cause.kind(), CheckKind::NameServer | CheckKind::Dns)
            && round.assessment.dependent_checks.iter().any(|of| of.check == *self.check)
    }

    /// Whether the check's first attempt after `time` failed, and so did all later ones.
    fn has_failed_since(&self, time: Time, round: &Round<'_>) -> bool {
        let interval = check_path::interval(self.check).unwrap_or(CHECK_INTERVAL);
        // This bot may have missed a success, for example while it was cut off.
        let has_failed_in_time = self.failure.began <= time + interval + CHECKS_MISSING_MAX;
        round.down.has_worked(self.id)
            && has_failed_in_time
            && self.failure.worked_at.is_none_or(|at| at <= time + TIME_ERROR)
    }
}
