//! Mistakes in the rules, and bots that do not apply the same ones.

use canary_core::{NodeName, Snapshot, Status};

use super::RuleState;
use crate::read::matrix::{Matrix, NodeState};
use crate::types::facts::reach::RuleProblem;

/// All problems, the one that hides most first.
pub(super) fn find(rules: &[RuleState], matrix: &Matrix, snapshot: &Snapshot) -> Vec<RuleProblem> {
    let mut problems = Vec::from_iter(split(matrix, snapshot));
    let digest = matrix.required().rules().digest();
    let me = &snapshot.me.name;
    let differing = names(matrix, |node| {
        is_read(node) && node.name() != me && digest_of(node).is_some_and(|other| other != digest)
    });
    if !differing.is_empty() {
        problems.push(RuleProblem::Differ { me: me.clone(), has_rules: digest != 0, differing });
    }
    let old = names(matrix, |node| {
        digest != 0
            && (is_read(node) && digest_of(node).is_none() || node.expected && !node.can_gossip)
    });
    if !old.is_empty() {
        problems.push(RuleProblem::TooOld(old));
    }
    // A bot that is still alone cannot tell.
    if snapshot.nodes().next().is_some() {
        let unused = rules.iter().filter(|state| state.pairs == 0);
        problems.extend(unused.filter_map(|state| unmatched(state, matrix)));
    }
    problems
}

/// The digest of the rules that a node has published.
fn digest_of(node: &NodeState) -> Option<u32> {
    node.row_data.reach.as_ref().map(|reach| reach.digest)
}

fn is_read(node: &NodeState) -> bool {
    node.status.is_present() && node.row_data.has_frame()
}

fn split(matrix: &Matrix, snapshot: &Snapshot) -> Option<RuleProblem> {
    let apart = names(matrix, |node| node.is_apart);
    if apart.is_empty() {
        return None;
    }
    let rules = matrix.required().rules();
    let mut left = Vec::new();
    for member in snapshot.nodes().filter(|member| member.status == Status::Left) {
        let record = &member.record;
        let mut others =
            matrix.nodes().filter(|(_, node)| node.is_apart).map(|(_, node)| &node.record);
        if others.any(|other| rules.requires(other, record) || rules.requires(record, other)) {
            left.push(record.name.clone());
        }
    }
    Some(RuleProblem::Split { me: snapshot.me.name.clone(), apart, left })
}

/// Why a rule applies to no pair, if that is a mistake. A rule such as `role=hub<->role=hub` is none
/// in a mesh with one hub.
fn unmatched(state: &RuleState, matrix: &Matrix) -> Option<RuleProblem> {
    let nodes = matrix.nodes().filter(|(_, node)| node.expected || node.is_apart);
    let records: Vec<_> = nodes.map(|(_, node)| &node.record).collect();
    let rule = &state.rule;
    let side = match rule.same_key() {
        Some(key) => {
            records.iter().all(|node| node.labels.value(key).is_none()).then(|| format!("{key}=*"))
        }
        None => {
            let mut sides = rule.sides()?.into_iter();
            sides.find(|side| !records.iter().any(|node| side.has(node))).map(ToString::to_string)
        }
    };
    Some(RuleProblem::Unmatched { rule: rule.clone(), side: side? })
}

fn names(matrix: &Matrix, fits: impl Fn(&NodeState) -> bool) -> Vec<NodeName> {
    let nodes = matrix.nodes().map(|(_, node)| node).filter(|node| fits(node));
    let mut names: Vec<_> = nodes.map(|node| node.name().clone()).collect();
    names.sort_unstable();
    names
}
