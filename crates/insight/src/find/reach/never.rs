//! Forbidden connections that work, as their sources publish them.

use std::collections::BTreeMap;
use std::time::Duration;

use canary_core::limits::{NEVER_INTERVAL, NEVER_TESTS_PER_SECOND};
use canary_core::reach::RuleId;
use canary_core::{NeverOutcome, Snapshot, Status};

use super::RuleState;
use crate::model::limits::PROPAGATION;
use crate::read::NamedPair;
use crate::read::matrix::{Matrix, NodeState};
use crate::read::removals::is_removed;
use crate::track::Tracker;
use crate::types::clock::wall;
use crate::types::facts::Statement;
use crate::types::facts::reach::{Breaches, ReachProblem};
use crate::types::finding::{Finding, Key};
use crate::types::incident::{Culprit, Kind, Severity};

/// A breach stays open for this long after one of its nodes has left. That covers a reboot.
const LEFT_KEPT: Duration = Duration::from_secs(3600);

/// One finding for each rule that is broken, or that was and could not be tested since. A source
/// loses its tests when it restarts, or when the target leaves. That is no repair.
pub(super) fn findings(matrix: &Matrix, tracker: &Tracker, snapshot: &Snapshot) -> Vec<Finding> {
    let present = published(matrix, snapshot);
    let mut findings = Vec::new();
    for missing in tracker.missing(&present) {
        if missing.is_recent(snapshot.now.time) && awaits_test(missing.finding, matrix, snapshot) {
            findings.push(missing.repeat());
        }
    }
    findings.extend(present);
    findings
}

/// Whether a node of a breach is away, or has not been back for a whole round of tests.
fn awaits_test(finding: &Finding, matrix: &Matrix, snapshot: &Snapshot) -> bool {
    let Statement::Reach(ReachProblem::Breaches(breaches)) = &finding.statement else {
        return false;
    };
    let all_tests = Duration::from_secs((matrix.len() / NEVER_TESTS_PER_SECOND) as u64);
    let round = 2 * NEVER_INTERVAL.max(all_tests) + PROPAGATION;
    let ends = breaches.listed.iter().flat_map(|pair| [&pair.source, &pair.target]);
    ends.filter_map(|name| snapshot.member(name)).any(|member| {
        let lasting = snapshot.now.time.since(member.since);
        match member.status {
            Status::Left => lasting < LEFT_KEPT && !is_removed(member, snapshot),
            Status::Alive => lasting < round,
            Status::Suspect | Status::Dead => member.expected,
        }
    })
}

/// One finding for each rule whose breach a row reports. It includes rules that only other bots have.
fn published(matrix: &Matrix, snapshot: &Snapshot) -> Vec<Finding> {
    let mut by_rule: BTreeMap<RuleId, Vec<(&NodeState, &NeverOutcome)>> = BTreeMap::new();
    for (_, node) in matrix.nodes().filter(|(_, node)| node.expected) {
        for outcome in outcomes(node) {
            by_rule.entry(outcome.rule).or_default().push((node, outcome));
        }
    }
    by_rule.iter().filter_map(|(rule, sources)| finding(*rule, sources, snapshot)).collect()
}

fn finding(
    id: RuleId,
    sources: &[(&NodeState, &NeverOutcome)],
    snapshot: &Snapshot,
) -> Option<Finding> {
    let all = sources.iter().flat_map(|(_, outcome)| &outcome.breaches);
    let since = all.map(|breach| breach.since).min()?;
    let mut breaches = Breaches {
        rule: snapshot.rules.all().iter().find(|rule| rule.id() == id).cloned(),
        port: sources[0].1.port,
        listed: Vec::new(),
        open: 0,
        closed: 0,
    };
    for (node, outcome) in sources {
        breaches.open += outcome.open as usize;
        breaches.closed += outcome.closed as usize;
        for breach in &outcome.breaches {
            let (source, target) = (node.name().clone(), breach.target.clone());
            breaches.listed.push(NamedPair { source, target });
        }
    }
    breaches.listed.sort_unstable();
    let culprit = Culprit::from_pairs(&breaches.listed);
    let statement = Statement::Reach(ReachProblem::Breaches(breaches));
    Some(Finding {
        key: Key::rule_never(id),
        severity: Severity::Critical,
        since: Some(wall(since, snapshot.now)),
        // The first message names all sources, once each has had its turn.
        lasts_min: NEVER_INTERVAL + PROPAGATION,
        ..Finding::new(Kind::ForbiddenConnection, culprit, statement)
    })
}

/// Adds the tests of a source that has so many `pairs` of the rule.
pub(super) fn count(state: &mut RuleState, source: &NodeState, pairs: usize) {
    let id = state.rule.id();
    let Some(outcome) = outcomes(source).iter().find(|outcome| outcome.rule == id) else { return };
    let open = pairs.min(outcome.open as usize);
    let ambiguous = (pairs - open).min(outcome.ambiguous as usize);
    state.broken += open;
    state.untestable += ambiguous;
    if source.is_heard {
        state.holding += (pairs - open - ambiguous).min(outcome.closed as usize);
    }
}

fn outcomes(node: &NodeState) -> &[NeverOutcome] {
    node.row_data.reach.as_ref().map_or(&[], |reach| &reach.never)
}
