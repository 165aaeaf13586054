//! The source of problems that nodes report, and that no pair shows: clocks, certificates, names,
//! join targets and releases.

pub(crate) mod alone;
mod certificates;
pub(crate) mod clocks;
mod dns_listings;
pub(crate) mod join_targets;
mod refused_hosts;
pub(crate) mod silent_joiners;
pub(crate) mod unheard;

use std::collections::BTreeMap;

use canary_core::{NodeName, Release, Row, Snapshot, Target, Wall};

use self::alone::Goodbyes;
use self::clocks::Clocks;
use crate::model::limits::{REPORTED_LASTS_MIN, SETUP_LASTS_MIN, SKEW_LASTS_MIN, STUCK_LASTS_MIN};
use crate::read::matrix::Matrix;
use crate::types::facts::reported::{Reported, UnansweredJoins};
use crate::types::finding::{Finding, Key};
use crate::types::incident::{Culprit, Kind};

/// All findings of this source, apart from the [`known_reasons`].
pub(crate) fn findings(
    matrix: &Matrix,
    clocks: &Clocks,
    goodbyes: &Goodbyes,
    snapshot: &Snapshot,
) -> Vec<Finding> {
    let stuck = snapshot.stuck();
    let mut findings = late_results(matrix);
    findings.extend(clocks.findings());
    findings.extend(certificates::expiring(matrix, snapshot));
    findings.extend(name_conflict(snapshot));
    findings.extend(stuck.iter().map(|target| stuck_old_bot(target, snapshot)));
    findings.extend(join_targets::findings(&stuck, snapshot));
    findings.extend(version_skew(snapshot));
    findings.extend(unresolved_names(snapshot));
    findings.extend(dns_listings::findings(snapshot));
    findings.extend(alone::finding(goodbyes, snapshot));
    findings
}

/// Nodes that cannot connect because of their own certificate or settings.
pub(crate) fn known_reasons(matrix: &Matrix, snapshot: &Snapshot) -> Vec<Finding> {
    let mut findings = certificates::refused(matrix, snapshot);
    findings.extend(refused_hosts::findings(snapshot));
    findings
}

/// The row of a node.
struct NamedRow<'a> {
    name: &'a NodeName,
    row: &'a Row,
}

/// The rows of the present nodes, and that of this bot.
fn rows(snapshot: &Snapshot) -> Vec<NamedRow<'_>> {
    let mut rows = Vec::new();
    for member in snapshot.present() {
        rows.extend(member.row.as_ref().map(|row| NamedRow { name: &member.record.name, row }));
    }
    rows.extend(snapshot.own_row.as_ref().map(|row| NamedRow { name: &snapshot.me.name, row }));
    rows
}

/// Nodes that have no time to measure. The shape of the matrix does not show this.
fn late_results(matrix: &Matrix) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (_, node) in matrix.nodes().filter(|(_, node)| node.is_behind && node.expected) {
        let culprit = Culprit::Node(node.name().clone());
        findings.push(Finding {
            key: Key::busy_host(node.name()),
            lasts_min: REPORTED_LASTS_MIN,
            ..Finding::reported(Kind::ObserverUnreliable, culprit, Reported::LateResults)
        });
    }
    findings
}

/// Another living node has this bot's name.
fn name_conflict(snapshot: &Snapshot) -> Option<Finding> {
    let problem = Reported::NameConflict { other: snapshot.name_conflict()?.clone() };
    let culprit = Culprit::Node(snapshot.me.name.clone());
    Some(Finding {
        lasts_min: SETUP_LASTS_MIN,
        ..Finding::reported(Kind::NameConflict, culprit, problem)
    })
}

/// An old bot whose loops are stuck. Other old bots still list and measure it, so nothing else
/// reports the problem.
fn stuck_old_bot(target: &Target, snapshot: &Snapshot) -> Finding {
    let culprit = match snapshot.membership().find(|member| member.record.target == *target) {
        Some(member) => Culprit::Node(member.record.name.clone()),
        None => Culprit::Target(target.to_string()),
    };
    let mut reports = Vec::new();
    for (caller, join) in snapshot.pending() {
        if join.target == *target && join.is_stuck() {
            reports
                .push(UnansweredJoins { caller: caller.clone(), calls: join.unanswered as usize });
        }
    }
    let problem = Reported::StuckOldBot(reports);
    Finding {
        lasts_min: STUCK_LASTS_MIN,
        ..Finding::reported(Kind::OriginalStuck, culprit, problem)
    }
}

/// Hosts that cannot resolve names. Their bots continue with the last known addresses, so no pair
/// fails.
fn unresolved_names(snapshot: &Snapshot) -> Option<Finding> {
    let now = snapshot.now;
    let mut rows = rows(snapshot);
    if rows.iter().all(|one| one.row.frame().unresolved().is_none()) {
        return None;
    }
    rows.retain(|one| {
        *one.name == snapshot.me.name
            || snapshot.member(one.name).is_some_and(|member| member.takes_part)
    });
    let mut began: BTreeMap<NodeName, Wall> = BTreeMap::new();
    for NamedRow { name, row } in &rows {
        if let Some(lasting) = row.frame().unresolved() {
            let lasting = lasting.saturating_add(row.frame_age(now.time));
            began.insert((*name).clone(), now.wall.back(lasting));
        }
    }
    let since = *began.values().min()?;
    let culprit = Culprit::from_nodes(began.into_keys().collect());
    let problem = Reported::UnresolvedNames { reporting: rows.len() };
    Some(Finding {
        key: Key::unresolved_names(),
        since: Some(since),
        lasts_min: REPORTED_LASTS_MIN,
        ..Finding::reported(Kind::NamesNotResolved, culprit, problem)
    })
}

/// Nodes that run another release than most.
fn version_skew(snapshot: &Snapshot) -> Option<Finding> {
    let mut by_release: BTreeMap<&Release, Vec<&NodeName>> = BTreeMap::new();
    for NamedRow { name, row } in rows(snapshot) {
        if let Some(release) = row.frame().release() {
            by_release.entry(release).or_default().push(name);
        }
    }
    if by_release.len() < 2 {
        return None;
    }
    let (&common, _) = by_release.iter().max_by_key(|(_, nodes)| nodes.len())?;
    let mut others = Vec::new();
    let mut nodes_by_release = BTreeMap::new();
    for (&release, nodes) in &by_release {
        nodes_by_release.insert(release.clone(), nodes.len());
        if release != common {
            others.extend(nodes.iter().copied().cloned());
        }
    }
    others.sort_unstable();
    let culprit = Culprit::from_nodes(others);
    let problem = Reported::VersionSkew { common: common.clone(), nodes_by_release };
    Some(Finding {
        key: Key::version_skew(&culprit, by_release.into_keys()),
        lasts_min: SKEW_LASTS_MIN,
        ..Finding::reported(Kind::VersionSkew, culprit, problem)
    })
}
