//! Describes the hosts and checks that are down, but that no incident explains.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use canary_core::{CheckState, NodeName, ServiceCheck, Snapshot, Time};
use canary_insight::format::list;
use canary_insight::service_check::{culprit_of, reason};
use canary_insight::{
    Assessment, Confidence, Course, Culprit, Id, IncidentState, IncidentText, Kind, Pairs,
    Severity, check_outage_id, failure_text, outage_id,
};

use crate::down::isolation::side;
use crate::notification::wording::{
    add_filtered_cause, add_no_cause, describe_failing_checks, describe_lost_hosts, keep_symptom,
};
use crate::round::Round;
use crate::types::component::{Component, ComponentId};
use crate::types::limits::SAME_FAULT_WITHIN;

/// More errors would bury the rest of a notification.
const ERRORS_LISTED: usize = 3;

/// Hosts on one network, or checks.
struct Group<T> {
    members: BTreeSet<T>,
    since: Time,
}

impl<T: Ord> Group<T> {
    fn new(since: Time) -> Self {
        Self { members: BTreeSet::new(), since }
    }

    fn add(&mut self, member: T, since: Time) {
        self.members.insert(member);
        self.since = self.since.min(since);
    }
}

/// Creates incidents for whichever of the `components` are down.
pub(crate) fn incidents(
    components: impl Iterator<Item = ComponentId>,
    round: &Round<'_>,
) -> Vec<Arc<IncidentState>> {
    let failures = components.filter_map(|component| round.down.failures.get(&component));
    let down = failures.filter(|failure| failure.goes_on() && failure.component.is_down());
    let mut incidents = describe(down.map(|failure| (&failure.component, failure.began)), round);
    for incident in &mut incidents {
        match filtered_cause(incident, round) {
            Some(cause) => add_filtered_cause(Arc::make_mut(incident), cause),
            None => add_no_cause(Arc::make_mut(incident)),
        }
    }
    incidents
}

/// The incident that the diagnosis blames for these checks, if the receiver doesn't hear about it.
fn filtered_cause<'a>(checks: &IncidentState, round: &Round<'a>) -> Option<&'a IncidentState> {
    let Assessment { open, dependent_checks, .. } = round.assessment;
    let dependent = dependent_checks.iter().find(|of| checks.checks.contains(&of.check))?;
    let cause = open.iter().find(|incident| incident.id == dependent.cause)?;
    (!round.is_selected(cause)).then_some(cause)
}

/// An outage of several checks, without those that the receiver doesn't hear about. `None` if
/// that's all of them, or none.
pub(crate) fn narrowed(incident: &IncidentState, round: &Round<'_>) -> Option<IncidentState> {
    if round.selection.is_everything() || incident.course != Course::Outage {
        return None;
    }
    let checks = Vec::from_iter(round.selected_checks(incident).cloned());
    if checks.is_empty() || checks.len() == incident.checks.len() {
        return None;
    }
    let how = errors(&checks, round.snapshot);
    let mut narrowed = IncidentState {
        culprit: culprit_of(&checks),
        checks,
        text: IncidentText::default(),
        ..incident.clone()
    };
    // The incident may have begun with another team's check.
    let own = round.down.failures.values().filter(|failure| {
        matches!(&failure.component, Component::Check { check, .. } if narrowed.checks.contains(check))
    });
    if let Some(began) = own.map(|failure| round.wall(failure.began)).min()
        && began.since(incident.since) > SAME_FAULT_WITHIN
    {
        narrowed.since = began;
        narrowed.outages.clear();
    }
    describe_failing_checks(&mut narrowed, &how, round.now.wall);
    keep_symptom(&mut narrowed, incident);
    if !incident.culprit.nodes().is_empty() {
        narrowed.culprit = incident.culprit.clone();
    }
    Some(narrowed)
}

/// Creates incidents for hosts and checks that failed at the given times: one per network, and one
/// for all checks. An incident about a single component gets the id that the diagnosis would
/// choose.
pub(crate) fn describe<'a>(
    components: impl Iterator<Item = (&'a Component, Time)>,
    round: &Round<'_>,
) -> Vec<Arc<IncidentState>> {
    let now = round.now.time;
    let mut networks = BTreeMap::new();
    let mut checks = Group::new(now);
    for (component, began) in components {
        match component {
            Component::Host { name, network } => {
                let hosts = networks.entry(network.as_deref()).or_insert(Group::new(now));
                hosts.add(name.clone(), began);
            }
            Component::Check { check, .. } => checks.add(check.clone(), began),
            Component::Paths(_) => {}
        }
    }
    let mut incidents = Vec::new();
    incidents.extend(networks.into_iter().map(|(network, hosts)| of_hosts(hosts, network, round)));
    incidents.extend(of_checks(checks, round));
    incidents.into_iter().map(Arc::new).collect()
}

fn of_hosts(hosts: Group<NodeName>, network: Option<&str>, round: &Round<'_>) -> IncidentState {
    let targets = Vec::from_iter(hosts.members);
    let mut sources = side(round.snapshot, &round.assessment.reach.hidden);
    sources.retain(|name| targets.binary_search(name).is_err());
    let culprit = Culprit::from_nodes(targets.clone());
    let mut incident = IncidentState {
        kind: Kind::NodeUnreachable,
        pairs: Pairs { sources, targets, both_ways: true, ..Pairs::default() },
        ..outage(outage_id(&culprit, network), culprit, hosts.since, round)
    };
    if let Some(network) = network {
        incident.set_network(network);
    }
    describe_lost_hosts(&mut incident, round.now.wall);
    incident
}

fn of_checks(checks: Group<ServiceCheck>, round: &Round<'_>) -> Option<IncidentState> {
    let id = check_outage_id(checks.members.first()?);
    let culprit = culprit_of(&checks.members);
    let mut incident = IncidentState {
        kind: Kind::CheckFailed,
        checks: Vec::from_iter(checks.members),
        ..outage(id, culprit, checks.since, round)
    };
    let how = errors(&incident.checks, round.snapshot);
    describe_failing_checks(&mut incident, &how, round.now.wall);
    Some(incident)
}

/// The errors that the nodes have now, such as ` (from a1 and a2: HTTP 502)`.
fn errors(checks: &[ServiceCheck], snapshot: &Snapshot) -> String {
    let all = snapshot.checks();
    let mut nodes_by_error: BTreeMap<String, BTreeSet<&NodeName>> = BTreeMap::new();
    for (node, result) in
        checks.iter().filter_map(|check| all.get(check)).flat_map(|by| &by.results)
    {
        let CheckState::Failed(failure) = result.state else { continue };
        let error = failure_text(result, failure, reason(node, &result.check, failure, snapshot));
        nodes_by_error.entry(error).or_default().insert(&node.name);
    }
    let mut texts = Vec::new();
    for (error, nodes) in nodes_by_error.iter().take(ERRORS_LISTED) {
        texts.push(format!("from {}: {error}", list(nodes)));
    }
    if texts.is_empty() { String::new() } else { format!(" ({})", texts.join("; ")) }
}

fn outage(id: Id, culprit: Culprit, since: Time, round: &Round<'_>) -> IncidentState {
    IncidentState {
        culprit,
        last_sign: round.now.wall,
        opened: round.now.wall,
        course: Course::Outage,
        severity: Severity::Critical,
        // The failure was measured, but its cause is unknown.
        confidence: Confidence::Medium,
        ..IncidentState::unknown(id, round.wall(since))
    }
}
