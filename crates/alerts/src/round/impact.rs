//! Matches each incident with the hosts and checks whose failure it explains.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use canary_core::limits::CHECK_INTERVAL;
use canary_core::reach::{Need, Role};
use canary_core::{NodeName, Snapshot, Wall};
use canary_insight::clock::apart;
use canary_insight::limits::RECOVERY_TIME;
use canary_insight::{Course, IncidentState, Kind, Pairs, STARTED_TOGETHER, Severity};

use super::{Round, is_current};
use crate::down::{Exception, Failure, Suppression};
use crate::ledger::alert::Alert;
use crate::ledger::labels::label_of;
use crate::ledger::scope::{Ends, Scope};
use crate::round::undiagnosed;
use crate::types::component::{Component, ComponentId};

/// An incident, and everything that it affects.
#[derive(Clone, Debug)]
pub(crate) struct Impact {
    pub(crate) incident: Arc<IncidentState>,
    pub(crate) scope: Scope,
    /// The hosts and checks that the incident explains, including those that work again.
    pub(crate) components: Vec<ComponentId>,
    /// Empty if there are no components.
    pub(crate) ends: Ends,
    /// Whether the incident is only an outage of these components. If so, they decide about its alert.
    pub(crate) is_of_components: bool,
    /// Whether the receiver hears about it.
    pub(crate) is_selected: bool,
}

impl Impact {
    /// The impacts of all open incidents, and of closed ones that are flapping.
    pub(crate) fn all(round: &Round<'_>) -> Vec<Self> {
        let Round { assessment, filter, now, .. } = round;
        let paused = assessment.closed.iter().filter(|incident| {
            !incident.is_replaced
                && filter.flapping(incident).is_some()
                && now.wall.since(incident.last_sign) < filter.recovery_time(incident)
        });
        assessment.open.iter().chain(paused).map(|incident| Self::new(incident, round)).collect()
    }

    /// A culprit may include nodes that the reachability rules don't connect to any node on the
    /// other side. Those nodes aren't affected, so they're left out of the paths.
    pub(crate) fn new(incident: &Arc<IncidentState>, round: &Round<'_>) -> Self {
        let snapshot = round.snapshot;
        let mut incident = Arc::clone(incident);
        if !snapshot.rules.is_empty() && incident.kind != Kind::ForbiddenConnection {
            let pairs = &mut Arc::make_mut(&mut incident).pairs;
            keep_connected(&mut pairs.sources, &pairs.targets, snapshot);
            keep_connected(&mut pairs.targets, &pairs.sources, snapshot);
        }
        let is_selected = round.is_selected(&incident);
        if let Some(narrowed) = undiagnosed::narrowed(&incident, round) {
            incident = Arc::new(narrowed);
        }
        let components = match incident.kind {
            Kind::CheckFailed => explained_checks(&incident, round),
            _ => explained_hosts(&incident, round),
        };
        let mut failures = components.iter().map(|component| &round.down.failures[component]);
        let is_of_components = incident.course == Course::Outage
            && failures.any(|failure| stands_for(failure, &incident, round));
        let ends = if components.is_empty() { Ends::default() } else { round.lost.ends(&incident) };
        let scope = Scope::of(&incident);
        Self { scope, incident, components, ends, is_of_components, is_selected }
    }

    /// The severity of an alert about the incident's paths. `None` if it's too early or too late.
    pub(crate) fn severity(&self, round: &Round<'_>) -> Option<Severity> {
        let Self { incident, .. } = self;
        let of_flapping = round.filter.flapping_severity(incident);
        if !is_current(incident) {
            // A fault that's already over is never critical.
            return of_flapping.map(|_| Severity::Warning);
        }
        if self.is_of_components { of_flapping } else { round.filter.severity(incident) }
    }

    /// Why the incident's paths need no notification.
    pub(crate) fn suppression(&self, round: &Round<'_>) -> Option<Suppression> {
        let filter = (!self.is_selected).then_some(Suppression::Filter);
        self.silence(round).map(Suppression::Silence).or(filter)
    }

    /// The incident's silence, or else that of the components that stand for it. A spoke that has
    /// lost its silenced hubs blames itself, so its incident has no silence.
    fn silence(&self, round: &Round<'_>) -> Option<String> {
        if self.incident.silence.is_some() || !self.is_of_components {
            return self.incident.silence.clone();
        }
        let mut found = None;
        for component in &self.components {
            match &round.down.failures[component].suppression {
                Some(Suppression::Silence(silence)) => found = Some(silence),
                Some(Suppression::Exception(Exception::Hidden | Exception::Gone)) => {}
                Some(Suppression::Filter) => {}
                Some(Suppression::Exception(_)) | None => return None,
            }
        }
        found.cloned()
    }

    /// Whether everything that makes the incident critical is silenced, so no page will name the
    /// rest of it.
    pub(crate) fn has_silenced_page(&self, round: &Round<'_>) -> bool {
        let failures = self.components.iter().map(|component| &round.down.failures[component]);
        let mut down = failures.filter(|of| of.component.is_down() && of.goes_on()).peekable();
        self.is_of_components
            && down.peek().is_some()
            && down.all(|failure| matches!(failure.suppression, Some(Suppression::Silence(_))))
    }

    /// Whether this is an outage on an additional network whose hosts this bot doesn't see as down.
    pub(crate) fn has_unseen_components(&self) -> bool {
        self.incident.network.is_some()
            && self.incident.course == Course::Outage
            && !self.is_of_components
    }

    /// The critical components that the incident's checks are about to become. The diagnosis may
    /// rate an outage critical before the results that make a check count as down have arrived.
    pub(crate) fn checks_not_yet_down(&self, round: &Round<'_>) -> Vec<ComponentId> {
        let mut components = Vec::new();
        if self.is_of_components || self.incident.course != Course::Outage {
            return components;
        }
        for id in &self.components {
            let failure = &round.down.failures[id];
            if let Component::Check { check, zone, .. } = &failure.component
                && failure.suppression != Some(Suppression::Filter)
            {
                components.push(ComponentId::of_check(check, zone, Severity::Critical));
            }
        }
        components
    }

    /// Whether a notification can use this incident to describe its components.
    pub(crate) fn can_describe(&self) -> bool {
        is_current(&self.incident) && self.incident.silence.is_none()
    }

    /// Whether the paths that an alert has named are flapping. The flapping may outlast the packet
    /// loss that it first appeared to be.
    pub(crate) fn is_flapping_of(&self, alert: &Alert, round: &Round<'_>) -> bool {
        let Self { incident, scope, .. } = self;
        round.filter.flapping(incident).is_some()
            && !round.filter.has_lasted(incident)
            && scope.has_paths()
            && (alert.id == incident.id || alert.scope.is_same(scope))
    }

    /// Whether some services are down, while the alert is a warning about more than those. Such an
    /// outage gets an alert of its own, so that each of the two resolves with its own fault.
    pub(crate) fn is_beside(&self, alert: &Alert) -> bool {
        let Self { incident, scope, .. } = self;
        self.is_of_components
            && !incident.checks.is_empty()
            && (incident.severity == Severity::Critical || incident.since > alert.until)
            && alert.severity == Some(Severity::Warning)
            && !alert.is_outage
            && !alert.scope.is_within(scope)
    }

    /// Whether the incident started with the alert's fault, and may have the same cause. An outage
    /// in one place and a slow path in another have different causes.
    pub(crate) fn began_with(&self, alert: &Alert, round: &Round<'_>) -> bool {
        let Self { incident, scope, .. } = self;
        let is_outage = incident.course == Course::Outage;
        // An outage of paths may degrade a check, but a dead service doesn't degrade paths.
        let impaired = if is_outage { &alert.scope } else { scope };
        let is_alike = is_outage == alert.is_outage
            || !impaired.has_paths()
            || scope.has_sides() && alert.scope.has_sides() && scope.resembles(&alert.scope);
        self.began_at(alert.since, round)
            && is_alike
            && !scope.is_empty()
            && !alert.scope.is_empty()
            && scope.network == alert.scope.network
            && incident.silence.is_none()
    }

    /// Whether the incident started at about this time. Checks are measured less often than paths.
    pub(crate) fn began_at(&self, time: Wall, round: &Round<'_>) -> bool {
        let later = if self.scope.has_paths() { Duration::ZERO } else { CHECK_INTERVAL };
        apart(self.incident.since, time) <= STARTED_TOGETHER + round.snapshot.pair_interval + later
    }
}

/// Whether a component gets the notification in place of its incident. It doesn't if it has been
/// working for a while, or under most exceptions.
fn stands_for(failure: &Failure, incident: &IncidentState, round: &Round<'_>) -> bool {
    let outlasts = incident.last_sign.since(round.wall(failure.down.end));
    let leaves_it = match failure.suppression {
        // The incident has the same doubtful view as its components.
        Some(Suppression::Exception(Exception::SilencedSide | Exception::Unreliable)) => false,
        // The incident is out of date, or this bot is about to find the component down.
        Some(Suppression::Exception(Exception::Gone)) => false,
        Some(Suppression::Exception(_)) => true,
        Some(Suppression::Silence(_) | Suppression::Filter) | None => false,
    };
    failure.severity() >= incident.severity
        && !leaves_it
        && (!failure.is_repaired || outlasts < RECOVERY_TIME)
}

/// The hosts on one side of an incident's paths, if they've all failed.
fn explained_hosts(incident: &IncidentState, round: &Round<'_>) -> Vec<ComponentId> {
    let mut sides = Vec::new();
    if matches!(incident.kind, Kind::NodeRefused | Kind::CertificateExpired) {
        sides.push(incident.culprit.nodes());
    }
    let is_outage = incident.severity == Severity::Critical
        && incident.course != Course::Impairment
        && incident.kind != Kind::ForbiddenConnection;
    if is_outage {
        let Pairs { sources, targets, .. } = &incident.pairs;
        // This bot's own side only counts as lost if all paths fail.
        let both = [&sources[..], &targets[..]].into_iter();
        sides.extend(
            both.filter(|side| sources == targets || !side.contains(&round.snapshot.me.name)),
        );
    }
    let mut components = BTreeSet::new();
    for side in sides {
        let others = side.iter().filter(|name| **name != round.snapshot.me.name);
        let ids = others.map(|name| ComponentId::of_host(name, incident.network.as_deref()));
        if ids.clone().all(|id| round.down.failures.contains_key(&id)) {
            components.extend(ids);
        }
    }
    components.into_iter().collect()
}

/// The incident's checks, in the zones of the hosts that it blames.
fn explained_checks(incident: &IncidentState, round: &Round<'_>) -> Vec<ComponentId> {
    let blamed = incident.culprit.nodes().iter();
    let zones: BTreeSet<_> =
        blamed.map(|host| label_of(host, "zone", round.snapshot).unwrap_or_default()).collect();
    let is_failure = incident.course == Course::Outage || incident.severity == Severity::Critical;
    let mut components = Vec::new();
    for (id, failure) in &round.down.failures {
        if let Component::Check { check, zone, severity } = &failure.component
            && is_failure
            && *severity <= incident.severity
            && incident.checks.contains(check)
            && (zones.is_empty() || zones.contains(zone.as_str()))
        {
            components.push(*id);
        }
    }
    components
}

/// Keeps only the nodes with a required path to or from one of the `others`, unless that leaves none.
fn keep_connected(nodes: &mut Vec<NodeName>, others: &[NodeName], snapshot: &Snapshot) {
    let roles: BTreeSet<_> = others.iter().filter_map(|other| role(other, snapshot)).collect();
    let rules = &snapshot.rules;
    let mut connected = nodes.clone();
    connected.retain(|node| {
        let Some(own) = role(node, snapshot) else { return true };
        roles.iter().any(|other| {
            [rules.need(&own, other), rules.need(other, &own)].contains(&Need::Required)
        })
    });
    if !connected.is_empty() {
        *nodes = connected;
    }
}

fn role(node: &NodeName, snapshot: &Snapshot) -> Option<Role> {
    let record =
        if *node == snapshot.me.name { &snapshot.me } else { &snapshot.member(node)?.record };
    Some(snapshot.rules.role(record))
}
