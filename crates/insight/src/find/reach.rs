//! The source of problems with the rules: forbidden connections that work, pairs beyond their
//! limits, and mistakes in the rules themselves. It also says how far each rule is known to hold.

pub(crate) mod cover;
mod limits;
mod never;
mod problems;

use std::sync::Arc;

use canary_core::Snapshot;
use canary_core::reach::{Rule, RuleKind};
use fixedbitset::FixedBitSet;

pub use self::cover::{Cover, LabelledNode, suggest};
use self::limits::Excesses;
use crate::read::empty;
use crate::read::matrix::{Index, Matrix, NodeState};
use crate::track::Tracker;
pub use crate::types::facts::reach::{ReachState, RuleState};
use crate::types::finding::Finding;
use crate::wording;

/// The state that one observation of the rules passes on to the next.
#[derive(Debug, Default)]
pub(crate) struct Reach {
    excesses: Excesses,
}

/// The pairs of one rule from one expected node.
struct RulePairs<'a> {
    source: Index,
    node: &'a NodeState,
    targets: FixedBitSet,
}

impl Reach {
    /// The findings about all rules. Pairs that `others` explain exceed no limit.
    pub(crate) fn findings(
        &mut self,
        others: &[Finding],
        matrix: &Matrix,
        tracker: &Tracker,
        snapshot: &Snapshot,
    ) -> Vec<Finding> {
        self.excesses.read(matrix, snapshot);
        let mut findings = never::findings(matrix, tracker, snapshot);
        for finding in self.excesses.findings(matrix, tracker, snapshot) {
            let mut due = others.iter().filter(|other| other.has_no_hold());
            if tracker.is_open(&finding.key) || !due.any(|other| other.pairs.cover(&finding.pairs))
            {
                findings.push(finding);
            }
        }
        findings
    }

    pub(crate) fn state(&self, matrix: &Matrix, snapshot: &Snapshot) -> Arc<ReachState> {
        let mut state = ReachState::default();
        for (position, rule) in matrix.required().rules().all().iter().enumerate() {
            state.rules.push(self.rule_state(position, rule, matrix));
        }
        let problems = problems::find(&state.rules, matrix, snapshot);
        state.problems = problems.iter().map(wording::reach::problem).collect();
        let hidden = matrix.nodes().filter(|(_, node)| node.is_hidden);
        state.hidden.extend(hidden.map(|(_, node)| node.name().clone()));
        state.hidden.sort_unstable();
        Arc::new(state)
    }

    fn rule_state(&self, position: usize, rule: &Rule, matrix: &Matrix) -> RuleState {
        let mut state =
            RuleState { rule: rule.clone(), pairs: 0, holding: 0, broken: 0, untestable: 0 };
        let present = nodes(matrix, |node| node.status.is_present());
        for RulePairs { source, node, targets } in pairs_of(position, matrix) {
            let pairs = targets.count_ones(..);
            state.pairs += pairs;
            if rule.kind() == RuleKind::Never {
                never::count(&mut state, node, pairs);
            } else if node.is_witness {
                let row = &node.row_data;
                let mut broken = self.excesses.targets(position, source, matrix);
                broken
                    .extend(row.failing.iter().chain(&row.large_lost).map(|of| of.target as usize));
                let mut holding = &(&targets & &row.known) & &present;
                holding.difference_with(&row.overdue);
                holding.difference_with(&broken);
                state.holding += holding.count_ones(..);
                state.broken += broken.intersection_count(&targets);
            }
        }
        state
    }
}

/// The pairs between expected nodes to which the rule at this position applies.
fn pairs_of(rule: usize, matrix: &Matrix) -> Vec<RulePairs<'_>> {
    let expected = nodes(matrix, |_| true);
    let mut all = Vec::new();
    for class in matrix.required().classes() {
        let Some(targets) = class.by_rule.get(&rule) else { continue };
        for source in class.nodes.intersection(&expected) {
            let mut targets = targets & &expected;
            targets.remove(source);
            all.extend(matrix.node(source).map(|node| RulePairs { source, node, targets }));
        }
    }
    all
}

/// The expected nodes that fit.
fn nodes(matrix: &Matrix, fits: impl Fn(&NodeState) -> bool) -> FixedBitSet {
    let mut nodes = empty(matrix);
    nodes.extend(matrix.nodes().filter(|(_, node)| node.expected && fits(node)).map(|(at, _)| at));
    nodes
}
