//! Keeps the list of the victims of an open alert up to date.

use std::collections::BTreeSet;

use canary_core::limits::CHECK_INTERVAL;
use canary_core::{NodeName, Time, Wall, check_path};
use canary_insight::clock::later;
use canary_insight::limits::{CHECK_ATTEMPT, RECOVERY_TIME};
use canary_insight::{STARTED_TOGETHER, blame};

use super::symptoms::Forms;
use crate::down::Failure;
use crate::ledger::alert::Alert;
use crate::round::Round;
use crate::round::impact::Impact;
use crate::types::component::{Victim, VictimId};
use crate::types::limits::TURN_LENGTH;

/// Adds the victims that the messages have named without listing them, and releases those that have
/// recovered. `members` are the incidents of the alert.
pub(crate) fn update(alert: &mut Alert, members: &[&Impact], forms: &Forms, round: &Round<'_>) {
    for victim in unlisted(alert, members, forms, round) {
        alert.cover.victims.insert(victim, true);
        if !alert.is_outage {
            let began = round.wall(round.down.failures[&victim].began);
            alert.cover.began = alert.cover.began.max(began);
            alert.cover.listed_at = round.now.wall;
        }
    }
    let is_from_across_cut = is_from_across_cut(alert, round);
    let is_on_other_side = other_side(alert, round).next().is_some();
    for victim in Vec::from_iter(alert.cover.covered()) {
        let failure = round.down.failures.get(&victim);
        if let Some(failure) = failure.filter(|failure| failure.goes_on()) {
            alert.until = alert.until.max(round.wall(failure.down.end));
        }
        let has_recovered = match failure {
            // A victim that still worked on this side of the cut has another fault.
            Some(_) if is_from_across_cut => {
                let recovered_at = round.down.recovered_at(victim).map(|at| round.wall(at));
                recovered_at > Some(later(alert.cover.began, TURN_LENGTH))
            }
            None if is_on_other_side => false,
            _ => has_recovered(victim, alert, round),
        };
        if has_recovered {
            alert.cover.victims.insert(victim, false);
        }
    }
    for host in left_behind(alert, round) {
        alert.cover.victims.insert(host, false);
    }
}

/// Whether the sender of an alert had lost this host, or a victim that worked for this bot all the
/// time. A spoke lists only its hubs, and not the hosts behind them.
fn is_from_across_cut(alert: &Alert, round: &Round<'_>) -> bool {
    if own_ids(round).any(|me| alert.cover.lists(me)) {
        return true;
    }
    let hosts = round.snapshot.nodes().map(|node| VictimId::of_host(&node.record.name, None));
    let mut listed = Vec::from_iter(hosts.filter(|host| alert.cover.lists(*host)));
    // A check also seems to work while its results are under way, so it needs a sign of the cut.
    if has_possible_sender_returned(alert, round) {
        listed.extend(alert.cover.covered());
    }
    let mut times = listed.into_iter().filter_map(|victim| round.down.healthy_time(victim));
    let listed_at = alert.cover.listed_at.max(alert.sent_at);
    alert.is_outage
        && times.any(|of| round.wall(of.start) < alert.since && round.wall(of.end) > listed_at)
}

/// Whether a host has just returned that was lost when an alert was sent, and is not its victim.
fn has_possible_sender_returned(alert: &Alert, round: &Round<'_>) -> bool {
    round.down.failures.iter().any(|(id, failure)| {
        let lost = round.wall(failure.began)..round.wall(failure.down.end);
        failure.main_host().is_some()
            && failure.is_repaired
            && !alert.cover.lists(*id)
            && lost.contains(&alert.sent_at)
    })
}

/// The hosts that a repaired cut has left behind. They have a fault of their own, which it has hidden.
///
/// A host that returns without a restart was only cut off. The cut is repaired if at least as many
/// have returned in this way as are still missing.
fn left_behind(alert: &Alert, round: &Round<'_>) -> Vec<VictimId> {
    if !alert.is_outage || !round.is_grouping() {
        return Vec::new();
    }
    let mut returned = 0;
    let mut missing = Vec::new();
    // An alert may outlast several cuts.
    let mut lost_until = alert.sent_at;
    for node in round.snapshot.nodes() {
        let host = VictimId::of_host(&node.record.name, None);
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
    // The others would not get an alert of their own.
    missing.retain(|(_, of)| of.excuse.is_none() && round.wall(of.began) <= lost_until);
    missing.into_iter().map(|(host, _)| host).collect()
}

/// Whether a host of an alert works again. One that has often failed stays covered for longer, but
/// the others do not wait for that.
fn is_back(host: VictimId, alert: &Alert, round: &Round<'_>) -> bool {
    if !round.down.failures.contains_key(&host) {
        return !alert.cover.covers(host);
    }
    let repaired_at = round.down.repaired_at(host);
    repaired_at.is_some_and(|at| round.now.time.since(at) >= RECOVERY_TIME)
}

/// The hosts of an alert that have not come back, and that the mesh no longer expects.
pub(crate) fn removed_hosts<'a>(alert: &'a Alert, round: &Round<'a>) -> BTreeSet<&'a NodeName> {
    let failures = alert.cover.covered().filter_map(|victim| round.down.failures.get(&victim));
    let mut hosts = BTreeSet::new();
    for failure in failures.filter(|failure| !failure.is_repaired) {
        if let Victim::Host { name, .. } = &failure.victim {
            hosts.insert(name);
        }
    }
    // A bot that started after the removal, such as the replacement, has only the record of the alert.
    for name in alert.subject.iter().flat_map(|subject| blame::nodes(&subject.culprit)) {
        let id = VictimId::of_host(name, alert.scope.network.as_deref());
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

/// Whether a victim of an alert fails, or may soon do so again.
pub(crate) fn is_pending(alert: &Alert, round: &Round<'_>) -> bool {
    let own = alert.cover.covered().filter_map(|victim| round.down.failures.get(&victim));
    own.chain(other_side(alert, round)).any(|failure| {
        let may_return = round.now.time < failure.quiet_at || failure.awaits_proof;
        failure.goes_on() || may_return && !round.filter.is_at_once()
    })
}

/// When the probes of this bot last showed that an outage has just turned into a heavy loss. The
/// diagnosis may need more than the quiet time to find that.
pub(crate) fn heavy_loss_at(alert: &Alert, round: &Round<'_>) -> Option<Time> {
    let is_recent = round.now.wall.since(alert.until) <= RECOVERY_TIME;
    if !alert.is_outage || !is_recent || !round.is_grouping() {
        return None;
    }
    let me = &round.snapshot.me.name;
    let losses = round.snapshot.nodes().filter_map(|node| {
        let at = canary_core::heavy_loss_at(node.pair.main())?;
        let is_after_outage = round.wall(at) > alert.until;
        (is_after_outage && alert.scope.has_main_pair(me, &node.record.name)).then_some(at)
    });
    losses.max()
}

/// Whether a victim has worked for its quiet time since an alert was sent.
pub(crate) fn has_recovered(victim: VictimId, alert: &Alert, round: &Round<'_>) -> bool {
    let listed_at = alert.cover.listed_at.max(alert.sent_at);
    let recovered_at = round.down.recovered_at(victim).map(|at| round.wall(at));
    recovered_at >= Some(later(listed_at, RECOVERY_TIME))
}

/// The ids of this host on all its networks.
fn own_ids(round: &Round<'_>) -> impl Iterator<Item = VictimId> {
    let further = round.assessment.networks.iter().map(|network| Some(network.name.as_str()));
    further.chain([None]).map(|network| VictimId::of_host(&round.snapshot.me.name, network))
}

/// If this host is a victim of an alert, the hosts that it has lost with that fault. The other victims
/// may seem healthy from here.
fn other_side<'a>(alert: &'a Alert, round: &'a Round<'_>) -> impl Iterator<Item = &'a Failure> {
    let is_victim = own_ids(round).any(|me| alert.cover.covers(me));
    let from = alert.cover.began.back(STARTED_TOGETHER);
    let failures = round.down.failures.iter().filter(move |(id, failure)| {
        is_victim
            && matches!(failure.victim, Victim::Host { .. })
            && !alert.cover.lists(**id)
            && round.wall(failure.began) >= from
    });
    failures.map(|(_, failure)| failure)
}

/// The failing victims that the messages of an alert have named without listing them.
fn unlisted(alert: &Alert, members: &[&Impact], forms: &Forms, round: &Round<'_>) -> Vec<VictimId> {
    let mut told = BTreeSet::new();
    for impact in members {
        let has_id = !alert.cover.is_complete && forms.have_told_id(impact, round);
        if has_id || forms.have_told(impact, round) {
            told.extend(impact.victims.iter().copied());
        }
    }
    let mut victims = Vec::new();
    for (id, failure) in &round.down.failures {
        let is_candidate = failure.goes_on()
            && failure.excuse.is_none()
            && !failure.is_consequence()
            && !alert.cover.lists(*id)
            && failure.severity() >= round.filter.severity_min
            && Some(failure.severity()) <= alert.severity;
        if !is_candidate {
            continue;
        }
        let is_in_scope = alert.scope.has_victim(&failure.victim, &round.snapshot.me.name);
        let is_named = if alert.is_outage && has_recovered(*id, alert, round) {
            false
        } else if !alert.cover.is_complete {
            told.contains(id) || is_in_scope && alert.is_outage
        } else {
            told.contains(id) && is_late_zone(failure, alert, round)
        };
        if is_named {
            victims.push(*id);
        }
    }
    victims
}

/// Whether a check has failed in a further zone with the others, and only the result is late.
fn is_late_zone(failure: &Failure, alert: &Alert, round: &Round<'_>) -> bool {
    let Victim::Check { check, .. } = &failure.victim else { return false };
    let interval = check_path::interval(check).unwrap_or(CHECK_INTERVAL);
    let measured_by_all = later(alert.cover.began, interval + CHECK_ATTEMPT);
    let mut listed = Vec::new();
    for (_, other) in round.down.failures.iter().filter(|(id, _)| alert.cover.lists(**id)) {
        if let Victim::Check { check, .. } = &other.victim {
            listed.push(check);
        }
    }
    // The incident may also have other checks of the server, which belong to earlier alerts.
    let is_own = listed.is_empty() || listed.contains(&check);
    is_own && round.wall(failure.began) <= alert.sent_at.max(measured_by_all)
}
