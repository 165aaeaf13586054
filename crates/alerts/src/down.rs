//! Tracks which hosts and checks are failing, and when they recover.
//!
//! It reads the snapshots directly, so it keeps working when the diagnosis stalls or finds nothing.

mod checks;
pub(crate) mod edits;
mod hosts;
pub(crate) mod isolation;
pub(crate) mod origin;
pub(crate) mod partition;
mod selected;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use canary_core::limits::CHECK_INTERVAL;
use canary_core::{CheckedBy, NodeName, ServiceCheck, Snapshot, Time};
use canary_insight::impact::REPEATS_MIN;
use canary_insight::limits::{
    CHECKS_READ, RECOVERY_TIME, REOPENED_WITHIN, RESUMED_WITHIN, TIME_ERROR,
};
use canary_insight::service_check::Successes;
use canary_insight::silences::Silence;
use canary_insight::{Assessment, Kind, Severity};

use self::edits::{Edits, Replacement};
use self::origin::{Causes, Onset, Origin};
use crate::types::component::{Component, ComponentId};
use crate::types::limits::RECOVERY_TIME_MAX;

/// Older evidence doesn't show that a host or check works now: this bot may have been cut off or paused.
const EVIDENCE_AGE_MAX: Duration = Duration::from_secs(15);
/// The pause between updates, per mesh member, because an update reads the checks in every row.
const PAUSE_PER_MEMBER: Duration = Duration::from_millis(1);

/// Every reason why a failing host or check doesn't count as down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exception {
    /// The node has left or is restarting, or the check has no recent result.
    Gone,
    /// Kubernetes may be adding, draining or deleting the node.
    NodeMayBeRemoved,
    /// Kubernetes may be replacing the pod.
    PodMayBeReplaced,
    /// The only route to the host or check goes through a dead host.
    Hidden,
    /// This bot was paused, or doesn't get enough CPU time to measure.
    Unreliable,
    /// This bot only reaches silenced nodes, so their outage looks like an outage of all the others.
    SilencedSide,
    /// This bot is cut off on an additional network, and a bot that it still hears reports the fault.
    OtherSide,
    /// The check started failing with a critical incident, and a notification names it as a consequence.
    Consequence,
}

/// Why a failure needs no notification.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Suppression {
    /// Holds the silence's description.
    Silence(String),
    /// The receiver's `only` or `except` leaves it out.
    Filter,
    Exception(Exception),
}

/// A host or check that has failed and hasn't recovered yet.
#[derive(Clone, Debug)]
pub(crate) struct Failure {
    pub(crate) component: Component,
    /// Whether the component works again.
    pub(crate) is_repaired: bool,
    /// When the latest outage started.
    pub(crate) began: Time,
    /// The period during which the component is known to have been continuously down.
    pub(crate) down: Range<Time>,
    pub(crate) suppression: Option<Suppression>,
    /// When the failure was last suppressed.
    pub(crate) suppressed_at: Option<Time>,
    pub(crate) origin: Origin,
    /// When a check last succeeded in its zone, or from a host where it now fails.
    pub(crate) worked_at: Option<Time>,
    /// When the alert may resolve, unless the component fails again.
    pub(crate) recovers_at: Time,
    /// Whether a check works again, but no attempt has proved its recovery yet.
    pub(crate) awaits_proof: bool,
}

impl Failure {
    /// Whether the component is known to be failing now, suppressed or not.
    pub(crate) fn goes_on(&self) -> bool {
        !self.is_repaired && !self.has_exception(Exception::Gone)
    }

    /// A check appears to fail until its last host has measured the repair, so that delay counts
    /// toward the recovery time.
    fn repair(&mut self, now: Time) {
        if self.goes_on() && matches!(self.component, Component::Check { .. }) {
            let waited = now.since(self.down.end).min(CHECK_INTERVAL);
            self.recovers_at = self.recovers_at.back(waited);
        }
        self.is_repaired = true;
    }

    pub(crate) fn has_exception(&self, exception: Exception) -> bool {
        self.suppression == Some(Suppression::Exception(exception))
    }

    pub(crate) fn severity(&self) -> Severity {
        match self.component {
            Component::Check { severity, .. } => severity,
            Component::Host { .. } | Component::Paths(_) => Severity::Critical,
        }
    }

    /// Whether this is an unsuppressed check that fails because of a critical incident.
    pub(crate) fn is_consequence(&self) -> bool {
        self.origin == Origin::Consequence && self.suppression.is_none() && !self.is_repaired
    }

    /// The host's name, if this is a host on the main network.
    pub(crate) fn main_host(&self) -> Option<&NodeName> {
        match &self.component {
            Component::Host { name, network: None } => Some(name),
            _ => None,
        }
    }
}

/// The recent history of a host or check.
#[derive(Clone, Debug)]
struct Health {
    component: Component,
    seen_at: Time,
    /// The latest period during which the component worked.
    worked: Option<Range<Time>>,
    /// The last time it counted as recovered.
    recovered_at: Option<Time>,
    /// Its outages in the last ten minutes. Each starts no earlier than its last suppression.
    outages: Vec<Range<Time>>,
}

impl Health {
    fn new(component: &Component) -> Self {
        let component = component.clone();
        Self {
            component,
            seen_at: Time::ZERO,
            worked: None,
            recovered_at: None,
            outages: Vec::new(),
        }
    }

    /// How long the component must work to count as recovered, ignoring outages under `length_min`.
    fn recovery_time(&self, length_min: Duration) -> Duration {
        let counted = self.outages.iter().filter(|one| one.end.since(one.start) >= length_min);
        if counted.count() >= REPEATS_MIN { RECOVERY_TIME_MAX } else { RECOVERY_TIME }
    }

    /// Whether this bot learned of a failure so late that it may already be over. When a partition
    /// ends, such reports arrive about the hosts and zones that it was hiding.
    fn may_be_old_report(&self, failure: &Failure, now: Time) -> bool {
        let unseen_since = match &self.worked {
            _ if failure.main_host().is_some() => failure.began,
            Some(worked) if failure.origin == Origin::Consequence => failure.began.max(worked.end),
            _ => return false,
        };
        now.since(unseen_since) > EVIDENCE_AGE_MAX + CHECKS_READ
    }
}

/// Everything that an update reads.
#[derive(Clone, Copy)]
pub(crate) struct Inputs<'a> {
    pub(crate) main: &'a Snapshot,
    /// A snapshot of each additional network that this host is on.
    pub(crate) additional: &'a BTreeMap<String, Arc<Snapshot>>,
    pub(crate) silences: &'a [Silence],
    /// May be out of date. Only suppressions depend on it.
    pub(crate) assessment: &'a Assessment,
}

impl Inputs<'_> {
    fn is_starved(&self, host: &NodeName) -> bool {
        self.assessment.open.iter().any(|incident| {
            incident.kind == Kind::ObserverUnreliable && incident.culprit.nodes().contains(host)
        })
    }
}

/// A host or check that's failing in the current snapshots.
struct Failing {
    component: Component,
    /// From the first failed result to the latest.
    failed: Range<Time>,
    /// How long it may appear to work after going down. Any earlier failure didn't count as down.
    shows_within: Duration,
    /// Whether it fails everywhere, in which case an earlier outage may still be going on.
    is_total: bool,
    /// When a check last succeeded from a host where it now fails.
    worked_at: Option<Time>,
    /// When the check last succeeded from the other hosts in its zone.
    zone_worked_at: Option<Time>,
    /// Since when all of this bot's attempts to reach a host have failed.
    unanswered_since: Option<Time>,
    suppression: Option<Suppression>,
}

/// A host or check that's working in the current snapshots.
struct Working {
    component: Component,
    evidence_at: Time,
    /// `None` for a host.
    attempts: Option<Attempts>,
}

/// The latest attempts of a working check.
#[derive(Clone, Copy)]
struct Attempts {
    failure_ended: Time,
    success_started: Time,
}

impl Attempts {
    /// Old successes prove nothing, because it takes a while to see that a check is failing again.
    fn prove_recovery_from(self, failure: &Failure) -> bool {
        // Intermittent failures on one host are only a warning, and mustn't keep the page open.
        let outage_ended = failure.down.end;
        let failure_ended = self
            .failure_ended
            .clamp(outage_ended.back(TIME_ERROR), outage_ended + RECOVERY_TIME_MAX);
        self.success_started >= failure_ended + RECOVERY_TIME
    }
}

/// The hosts and checks that the current snapshots have data for.
#[derive(Default)]
struct Readings {
    working: Vec<Working>,
    failing: Vec<Failing>,
    /// Checks that live hosts still run, but that succeed on none of them. They may have no result.
    unproven: BTreeSet<ServiceCheck>,
}

/// The failing hosts and checks, as seen from this bot's side of any partition.
#[derive(Debug, Default)]
pub(crate) struct Down {
    pub(crate) failures: BTreeMap<ComponentId, Failure>,
    /// Identifies this bot's receivers. See [`Slot::group`](crate::types::slot::Slot::group).
    pub(crate) receivers: u64,
    pub(crate) edits: Edits,
    health: BTreeMap<ComponentId, Health>,
    successes: Successes,
    updated_at: Option<Time>,
    checks_read_at: Option<Time>,
}

impl Down {
    /// The host or check with this id, if this bot has seen it recently.
    pub(crate) fn component(&self, id: ComponentId) -> Option<&Component> {
        Some(&self.health.get(&id)?.component)
    }

    pub(crate) fn goes_on(&self, component: ComponentId) -> bool {
        self.failures.get(&component).is_some_and(Failure::goes_on)
    }

    /// Whether this bot has ever seen the component work.
    pub(crate) fn has_worked(&self, component: ComponentId) -> bool {
        self.health.get(&component).is_some_and(|health| health.worked.is_some())
    }

    /// When the component stopped being known to fail, or `None` while it still fails. If no repair
    /// was seen, its bots may be restarting, so they get time to find the failure again. `started`
    /// is when this bot started.
    pub(crate) fn ended_at(&self, component: ComponentId, started: Time) -> Option<Time> {
        match self.failures.get(&component) {
            Some(failure) if failure.goes_on() => None,
            Some(failure) if !failure.is_repaired => Some(failure.down.end + RESUMED_WITHIN),
            _ => Some(self.repaired_at(component).unwrap_or(started + RESUMED_WITHIN)),
        }
    }

    /// The last time the component had been working for its whole recovery time.
    pub(crate) fn recovered_at(&self, component: ComponentId) -> Option<Time> {
        self.health.get(&component)?.recovered_at
    }

    /// The latest period during which the component is known to have worked continuously.
    pub(crate) fn healthy_time(&self, component: ComponentId) -> Option<Range<Time>> {
        let health = self.health.get(&component)?;
        Some(health.worked.as_ref()?.start..health.recovered_at?)
    }

    /// When the component's latest outage ended. `None` while the outage continues.
    pub(crate) fn repaired_at(&self, component: ComponentId) -> Option<Time> {
        let goes_on = self.failures.get(&component).is_some_and(|failure| !failure.is_repaired);
        Some(self.health.get(&component)?.outages.last().filter(|_| !goes_on)?.end)
    }

    /// The component's recent outages. Empty if there are too few to count as flapping.
    pub(crate) fn repeated_outages(&self, component: ComponentId) -> &[Range<Time>] {
        let health = self.health.get(&component).filter(|of| of.outages.len() >= REPEATS_MIN);
        health.map_or(&[], |health| &health.outages)
    }

    pub(crate) fn update(&mut self, inputs: Inputs<'_>) {
        let now = inputs.main.now.time;
        let pause = self.updated_at.map(|at| now.since(at));
        if pause.is_some_and(|pause| pause <= PAUSE_PER_MEMBER * inputs.main.members.len() as u32) {
            return;
        }
        self.updated_at = Some(now);
        let mut readings = Readings::default();
        hosts::read(inputs, self.receivers, &mut readings);
        if self.needs_checks(inputs.main) {
            self.checks_read_at = Some(now);
            let checks = inputs.main.checks();
            self.follow_edits(&checks, inputs);
            checks::read(checks, inputs, &mut self.successes, &mut readings);
        }
        for working in &readings.working {
            self.note_working(working, now);
        }
        let was_paused = pause.is_some_and(|pause| pause > EVIDENCE_AGE_MAX);
        let causes = Causes::new(inputs);
        for mut failing in readings.failing {
            if was_paused {
                failing.suppression = Some(Suppression::Exception(Exception::Unreliable));
            }
            self.note_failing(failing, &causes, now);
        }
        self.forget(&readings.unproven, now);
    }

    /// An edited check inherits the failures of the one that it replaces, and has to prove its
    /// recovery.
    fn follow_edits(&mut self, checks: &BTreeMap<ServiceCheck, CheckedBy>, inputs: Inputs<'_>) {
        let unrepaired = self.failures.values().filter(|failure| !failure.is_repaired);
        let failing = unrepaired.filter_map(|failure| match &failure.component {
            Component::Check { check, .. } => Some(check),
            Component::Host { .. } | Component::Paths(_) => None,
        });
        let impaired = inputs.assessment.open.iter().filter(|incident| !incident.seems_over);
        let troubled = failing.chain(impaired.flat_map(|incident| &incident.checks));
        self.edits.read(troubled, checks, inputs.main);
        for Replacement { old, new, successor, is_complete } in self.edits.replacements() {
            let before = self.failures.get(&old).zip(self.health.get(&old));
            if let Some((failure, health)) = before.filter(|_| !self.health.contains_key(&new)) {
                let mut failure = failure.clone();
                if let Component::Check { check, .. } = &mut failure.component {
                    check.clone_from(successor);
                }
                let health = Health { component: failure.component.clone(), ..health.clone() };
                self.health.insert(new, health);
                self.failures.insert(new, failure);
            }
            if is_complete {
                self.health.remove(&old);
                self.failures.remove(&old);
            }
        }
    }

    fn needs_checks(&self, main: &Snapshot) -> bool {
        self.checks_read_at.is_none_or(|at| main.now.time.since(at) >= CHECKS_READ)
            || self.failures.values().any(|one| matches!(one.component, Component::Check { .. }))
            || main.has_failed_check()
    }

    fn note_working(&mut self, working: &Working, now: Time) {
        let component = working.component.id();
        let health =
            self.health.entry(component).or_insert_with(|| Health::new(&working.component));
        health.seen_at = now;
        let has_failed = self.failures.get(&component).is_some_and(|failure| !failure.is_repaired);
        // The component may have failed while this bot couldn't see it.
        let unbroken =
            health.worked.take().filter(|of| !has_failed && now.since(of.end) <= EVIDENCE_AGE_MAX);
        let since = unbroken.map_or(now, |worked| worked.start);
        health.worked = Some(since..now);
        let awaits_proof = match (self.failures.get(&component), working.attempts) {
            (Some(failure), Some(attempts)) => !attempts.prove_recovery_from(failure),
            _ => false,
        };
        if now.since(since) >= health.recovery_time(Duration::ZERO) && !awaits_proof {
            health.recovered_at = Some(working.evidence_at);
            health.outages.retain(|outage| now.since(outage.end) < REOPENED_WITHIN);
            self.failures.remove(&component);
        } else if let Some(failure) = self.failures.get_mut(&component) {
            failure.repair(now);
            failure.awaits_proof = awaits_proof;
        }
    }

    fn note_failing(&mut self, failing: Failing, causes: &Causes<'_>, now: Time) {
        let Failing {
            component,
            failed,
            shows_within,
            is_total,
            worked_at,
            zone_worked_at,
            unanswered_since,
            suppression,
        } = failing;
        let id = component.id();
        let health = self.health.entry(id).or_insert_with(|| Health::new(&component));
        health.seen_at = now;
        // A late packet can make a host look alive for a moment. Only a response proves a repair.
        let before = self.failures.remove(&id).filter(|failure| {
            !failure.is_repaired || unanswered_since.is_some_and(|since| since <= failure.down.end)
        });
        let earliest = health.worked.as_ref().map(|worked| worked.end.back(shows_within));
        let began = earliest.map_or(failed.start, |earliest| failed.start.max(earliest));
        let mut failure = Failure {
            component,
            is_repaired: false,
            began,
            down: began..failed.end,
            suppression,
            suppressed_at: None,
            origin: Origin::Own,
            worked_at: worked_at.max(zone_worked_at),
            recovers_at: now,
            awaits_proof: false,
        };
        let is_new = before.is_none();
        if let Some(before) = before {
            failure.began = before.began;
            failure.down.start =
                if is_total { before.down.start } else { before.down.start.max(began) };
            failure.suppressed_at = before.suppressed_at;
            failure.worked_at = failure.worked_at.max(before.worked_at);
            health.outages.pop();
        }
        if let Component::Check { check, .. } = &failure.component {
            let has_worked = health.worked.is_some();
            let onset = Onset { began: failure.began, worked_at, has_worked };
            failure.origin = causes.origin(check, onset);
        }
        if let Origin::Silenced(silence) = &failure.origin {
            failure.suppression.get_or_insert_with(|| Suppression::Silence(silence.clone()));
        }
        if failure.suppression.is_some() || is_new && health.may_be_old_report(&failure, now) {
            failure.suppressed_at = Some(now);
        }
        if failure.has_exception(Exception::Hidden) {
            failure.down.start = now;
        }
        health.outages.retain(|outage| now.since(outage.end) < REOPENED_WITHIN);
        health.outages.push(failure.suppressed_at.unwrap_or(failure.began)..now);
        // An alert about shorter outages resolves by the rules for its incident.
        failure.recovers_at = now + health.recovery_time(RECOVERY_TIME);
        self.failures.insert(id, failure);
    }

    /// Marks the components that have no current data, and eventually forgets them.
    fn forget(&mut self, unproven: &BTreeSet<ServiceCheck>, now: Time) {
        self.health.retain(|_, health| now.since(health.seen_at) < REOPENED_WITHIN);
        self.failures.retain(|component, _| self.health.contains_key(component));
        for (component, failure) in &mut self.failures {
            let unseen_for = now.since(self.health[component].seen_at);
            if !unseen_for.is_zero() && !failure.is_repaired {
                failure.suppression = Some(Suppression::Exception(Exception::Gone));
            }
            // A removed check will never prove its recovery. A check that only lacks results may be
            // down again, because bots back off after a timeout that looks like rate limiting.
            let lacks_results = matches!(
                &failure.component,
                Component::Check { check, severity: Severity::Critical, .. } if unproven.contains(check)
            );
            if unseen_for >= RECOVERY_TIME || lacks_results && !unseen_for.is_zero() {
                failure.awaits_proof = lacks_results;
            }
        }
    }
}
