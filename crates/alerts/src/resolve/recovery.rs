//! Keeps an open alert's list of components up to date.

use std::collections::BTreeSet;

use canary_core::limits::CHECK_INTERVAL;
use canary_core::{NodeName, Time, Wall, check_path};
use canary_insight::STARTED_TOGETHER;
use canary_insight::clock::later;
use canary_insight::cluster::Clusters;
use canary_insight::limits::{CHECK_ATTEMPT, RECOVERY_TIME};

use super::symptoms::Symptoms;
use crate::down::{Failure, Suppression};
use crate::ledger::alert::Alert;
use crate::ledger::cover::Listing;
use crate::round::impact::Impact;
use crate::round::{Round, has_recovered};
use crate::types::component::{Component, ComponentId};
use crate::types::limits::PEER_TIME_ERROR;

/// Adds the components that notifications have named without listing them, and releases those that
/// have recovered. `members` are the alert's incidents.
pub(crate) fn update(
    alert: &mut Alert,
    members: &[&Impact],
    symptoms: &Symptoms,
    round: &Round<'_>,
) {
    for component in unlisted(alert, members, symptoms, round) {
        alert.cover.components.insert(component, Listing::Covered);
        if !alert.is_outage {
            let began = round.wall(round.down.failures[&component].began);
            alert.cover.began = alert.cover.began.max(began);
            alert.cover.listed_at = round.now.wall;
        }
    }
    let is_from_other_side = is_from_other_side(alert, round);
    let is_on_other_side = other_side(alert, round).next().is_some();
    for component in Vec::from_iter(alert.cover.covered()) {
        let failure = round.down.failures.get(&component);
        if let Some(failure) = failure.filter(|failure| failure.goes_on()) {
            alert.until = alert.until.max(round.wall(failure.down.end));
        }
        let has_recovered = match failure {
            // A component that still worked on this side of the partition has a separate fault.
            Some(_) if is_from_other_side => {
                let recovered_at = round.down.recovered_at(component).map(|at| round.wall(at));
                recovered_at > Some(later(alert.cover.began, PEER_TIME_ERROR))
            }
            None if is_on_other_side => false,
            _ => has_recovered(component, alert, round),
        };
        if has_recovered {
            alert.cover.components.insert(component, Listing::Named);
        }
    }
    for host in left_behind(alert, round) {
        alert.cover.components.insert(host, Listing::Named);
    }
}

/// Whether the alert's sender had lost this host, or a component that worked for this bot
/// throughout. A spoke only lists its hubs, not the hosts behind them.
fn is_from_other_side(alert: &Alert, round: &Round<'_>) -> bool {
    if own_ids(round).any(|me| alert.cover.lists(me)) {
        return true;
    }
    let hosts = round.snapshot.nodes().map(|node| ComponentId::of_host(&node.record.name, None));
    let mut listed = Vec::from_iter(hosts.filter(|host| alert.cover.lists(*host)));
    // A check also appears to work while its results are in transit, so require a sign of a partition.
    if has_possible_sender_returned(alert, round) {
        listed.extend(alert.cover.covered());
    }
    let mut times = listed.into_iter().filter_map(|component| round.down.healthy_time(component));
    let listed_at = alert.cover.listed_at.max(alert.sent_at);
    alert.is_outage
        && times.any(|of| round.wall(of.start) < alert.since && round.wall(of.end) > listed_at)
}

/// Whether a host has just returned that was lost when the alert was sent, but isn't listed in it.
fn has_possible_sender_returned(alert: &Alert, round: &Round<'_>) -> bool {
    round.down.failures.iter().any(|(id, failure)| {
        let lost = round.wall(failure.began)..round.wall(failure.down.end);
        failure.main_host().is_some()
            && failure.is_repaired
            && !alert.cover.lists(*id)
            && lost.contains(&alert.sent_at)
    })
}

/// The hosts still missing after a partition is repaired. The partition was hiding their own fault.
///
/// A host that returns without having restarted was only cut off. The partition counts as repaired
/// once at least as many hosts have returned that way as are still missing.
fn left_behind(alert: &Alert, round: &Round<'_>) -> Vec<ComponentId> {
    if !alert.is_outage || !round.is_grouping() {
        return Vec::new();
    }
    let mut returned = 0;
    let mut missing = Vec::new();
    // An alert may outlast several partitions.
    let mut lost_until = alert.sent_at;
    for node in round.snapshot.nodes() {
        let host = ComponentId::of_host(&node.record.name, None);
        if !alert.cover.lists(host) {
            continue;
        }
        let started = Wall::from_unix_millis(node.record.incarnation.0);
        let failure = round.down.failures.get(&host);
        if started < alert.since && is_back(host, alert, round) {
            returned += 1;
            let repaired_at = round.down.repaired_at(host).map(|at| round.wall(at));
            lost_until = lost_until.max(repaired_at.unwrap_or_default());
        } else if let Some(failure) = failure.filter(|of| of.goes_on() && alert.cover.covers(host))
        {
            missing.push((host, failure));
        }
    }
    if returned < missing.len() {
        return Vec::new();
    }
    // Any other host wouldn't get an alert of its own.
    missing.retain(|(_, of)| of.suppression.is_none() && round.wall(of.began) <= lost_until);
    missing.into_iter().map(|(host, _)| host).collect()
}

/// Whether one of an alert's hosts works again. A flapping host stays covered for longer, but the
/// missing hosts don't wait for that.
fn is_back(host: ComponentId, alert: &Alert, round: &Round<'_>) -> bool {
    if !round.down.failures.contains_key(&host) {
        return !alert.cover.covers(host);
    }
    let repaired_at = round.down.repaired_at(host);
    repaired_at.is_some_and(|at| round.now.time.since(at) >= RECOVERY_TIME)
}

/// The alert's hosts that haven't come back, and that the mesh no longer expects.
pub(crate) fn removed_hosts<'a>(alert: &'a Alert, round: &Round<'a>) -> BTreeSet<&'a NodeName> {
    let failures =
        alert.cover.covered().filter_map(|component| round.down.failures.get(&component));
    let mut hosts = BTreeSet::new();
    for failure in failures.filter(|failure| !failure.is_repaired) {
        if let Component::Host { name, .. } = &failure.component {
            hosts.insert(name);
        }
    }
    // A bot that started after the removal, such as the replacement, only has the alert's record.
    for name in alert.summary.iter().flat_map(|summary| summary.culprit.nodes()) {
        let id = ComponentId::of_host(name, alert.scope.network.as_deref());
        if alert.cover.covers(id) && !round.down.has_worked(id) && *name != round.snapshot.me.name {
            hosts.insert(name);
        }
    }
    hosts.retain(|name| {
        let node = round.snapshot.member(name);
        node.is_none_or(|node| !node.expected && !node.status.is_present())
    });
    hosts
}

/// Whether a cluster still expects one of the alert's hosts that this bot has never met. Once all
/// pods have been replaced, only the census knows of a node that was already down.
pub(crate) fn has_node_without_bot(alert: &Alert, clusters: &Clusters, round: &Round<'_>) -> bool {
    let mut unknown = clusters.lacking().filter(|name| round.snapshot.member(name).is_none());
    unknown.any(|name| alert.cover.covers(ComponentId::of_host(name, None)))
}

/// Whether any of an alert's components is failing, or may soon fail again.
pub(crate) fn is_pending(alert: &Alert, round: &Round<'_>) -> bool {
    let own = alert.cover.covered().filter_map(|component| round.down.failures.get(&component));
    own.chain(other_side(alert, round)).any(|failure| {
        let may_return = round.now.time < failure.recovers_at || failure.awaits_proof;
        failure.goes_on() || may_return && !round.filter.is_at_once()
    })
}

/// When this bot's probes last showed that an outage has just turned into heavy packet loss. The
/// diagnosis may take longer than the recovery time to find that.
pub(crate) fn heavy_loss_at(alert: &Alert, round: &Round<'_>) -> Option<Time> {
    let is_recent = round.now.wall.since(alert.until) <= RECOVERY_TIME;
    if !alert.is_outage || !is_recent || !round.is_grouping() {
        return None;
    }
    let me = &round.snapshot.me.name;
    let losses = round.snapshot.nodes().filter_map(|node| {
        let at = node.pair.main().heavy_loss_at()?;
        let is_after_outage = round.wall(at) > alert.until;
        (is_after_outage && alert.scope.has_main_path(me, &node.record.name)).then_some(at)
    });
    losses.max()
}

/// This host's ids on all its networks.
fn own_ids(round: &Round<'_>) -> impl Iterator<Item = ComponentId> {
    let additional = round.assessment.networks.iter().map(|network| Some(network.name.as_str()));
    additional.chain([None]).map(|network| ComponentId::of_host(&round.snapshot.me.name, network))
}

/// If the alert covers this host, returns the hosts that this bot lost in the same fault. The
/// alert's other components may look healthy from here.
fn other_side<'a>(alert: &'a Alert, round: &'a Round<'_>) -> impl Iterator<Item = &'a Failure> {
    let is_component = own_ids(round).any(|me| alert.cover.covers(me));
    let from = alert.cover.began.back(STARTED_TOGETHER);
    let failures = round.down.failures.iter().filter(move |(id, failure)| {
        is_component
            && matches!(failure.component, Component::Host { .. })
            && !alert.cover.lists(**id)
            && failure.suppression != Some(Suppression::Filter)
            && round.wall(failure.began) >= from
    });
    failures.map(|(_, failure)| failure)
}

/// The failing components that an alert's notifications have named without listing them.
fn unlisted(
    alert: &Alert,
    members: &[&Impact],
    symptoms: &Symptoms,
    round: &Round<'_>,
) -> Vec<ComponentId> {
    let mut reported = BTreeSet::new();
    for impact in members {
        let has_id = !alert.cover.is_complete && symptoms.were_reported_with_id(impact, round);
        if has_id || symptoms.were_reported_as(impact, round) {
            reported.extend(impact.components.iter().copied());
        }
    }
    let mut components = Vec::new();
    for (id, failure) in &round.down.failures {
        let is_candidate = failure.goes_on()
            && failure.suppression.is_none()
            && !failure.is_consequence()
            && !alert.cover.lists(*id)
            && failure.severity() >= round.filter.severity_min
            && Some(failure.severity()) <= alert.severity;
        if !is_candidate {
            continue;
        }
        let is_in_scope = alert.scope.has_component(&failure.component, &round.snapshot.me.name);
        let is_named = if alert.is_outage && has_recovered(*id, alert, round) {
            false
        } else if !alert.cover.is_complete {
            reported.contains(id) || is_in_scope && alert.is_outage
        } else {
            reported.contains(id) && is_late_zone(failure, alert, round)
        };
        if is_named {
            components.push(*id);
        }
    }
    components
}

/// Whether a check failed in another zone along with the rest, and only its result arrived late.
fn is_late_zone(failure: &Failure, alert: &Alert, round: &Round<'_>) -> bool {
    let Component::Check { check, .. } = &failure.component else { return false };
    let interval = check_path::interval(check).unwrap_or(CHECK_INTERVAL);
    let measured_by_all = later(alert.cover.began, interval + CHECK_ATTEMPT);
    let mut listed = Vec::new();
    for (_, other) in round.down.failures.iter().filter(|(id, _)| alert.cover.lists(**id)) {
        if let Component::Check { check, .. } = &other.component {
            listed.push(check);
        }
    }
    // The incident may also include other checks of the same server, which belong to earlier alerts.
    let is_own = listed.is_empty() || listed.contains(&check);
    is_own && round.wall(failure.began) <= alert.sent_at.max(measured_by_all)
}
