//! Failing pairs that the search for causes leaves out, so that they hide no new fault.
//!
//! * Pairs that have never worked may be a design or a mistake. Together they are one finding.
//! * Many pairs that fail steadily, and that no cause fits, are another one.
//!
//! Both findings describe their pairs by the rules that would match them.

use canary_core::{Snapshot, Time};
use fixedbitset::FixedBitSet;

use crate::find::reach::LabelledNode;
use crate::find::reach::cover::cover;
use crate::model::MODEL;
use crate::model::limits::{ATTEMPT, LASTS_MIN, PROPAGATION};
use crate::read::block::Block;
use crate::read::matrix::{FailingPair, Index, Matrix};
use crate::read::{Evidence, empty};
use crate::types::clock::wall;
use crate::types::facts::pairs::FailureCount;
use crate::types::facts::reach::Pattern;
use crate::types::facts::{Doubt, Hold, Statement};
use crate::types::finding::{Finding, Key};
use crate::types::incident::{Culprit, Group, Kind, Pairs};

/// A pair fails steadily after so many failures in a row.
const STREAK_MIN: u8 = 3;
/// Fewer pairs are no pattern: each can be named as a path.
const PAIRS_MIN: usize = 4;
/// The most parts of a pattern that its sentence names.
const PARTS_MAX: usize = 4;

/// Some failing pairs.
#[derive(Debug, Default)]
pub(super) struct PairSet {
    /// By source: the targets.
    targets: Vec<FixedBitSet>,
    /// The source of each pair, and its failure.
    pairs: Vec<(Index, FailingPair)>,
}

impl PairSet {
    /// The pairs of witnesses that fail to reach an expected node, and that `fit`.
    pub(super) fn new(matrix: &Matrix, fits: impl Fn(Index, &FailingPair) -> bool) -> Self {
        let mut set = Self::default();
        for (source, node) in matrix.witnesses() {
            for pair in &node.row_data.failing {
                let target = pair.target as usize;
                if matrix.node(target).is_some_and(|node| node.expected) && fits(source, pair) {
                    set.targets.resize_with(matrix.len(), || empty(matrix));
                    set.targets[source].insert(target);
                    set.pairs.push((source, *pair));
                }
            }
        }
        set
    }

    /// The pairs of the evidence that none of these blocks covers.
    pub(super) fn outside(blocks: &[&Block], evidence: &Evidence<'_>) -> Self {
        Self::new(evidence.matrix, |source, pair| {
            let target = pair.target as usize;
            let bad = evidence.bad[source].binary_search_by_key(&target, |bad| bad.target);
            bad.is_ok() && !blocks.iter().any(|block| block.covers(source, target))
        })
    }

    /// The pairs that still fail, unless they are too few for a pattern. Those of a source that is
    /// silent are kept for its return.
    pub(super) fn remainder(&self, matrix: &Matrix) -> Self {
        let mut rest = Self::new(matrix, |source, pair| self.has(source, pair));
        for (source, targets) in self.targets.iter().enumerate() {
            if matrix.node(source).is_some_and(|node| node.expected && !node.is_witness) {
                rest.targets.resize_with(matrix.len(), || empty(matrix));
                rest.targets[source].clone_from(targets);
            }
        }
        let count: usize = rest.targets.iter().map(|targets| targets.count_ones(..)).sum();
        if count < PAIRS_MIN { Self::default() } else { rest }
    }

    pub(super) fn len(&self) -> usize {
        self.pairs.len()
    }

    pub(super) fn has(&self, source: Index, pair: &FailingPair) -> bool {
        self.targets.get(source).is_some_and(|targets| targets.contains(pair.target as usize))
    }

    /// Whether nearly all pairs have failed several times in a row, and for so long that a cause
    /// which fits them would be an incident by now.
    fn is_steady(&self, matrix: &Matrix) -> bool {
        let young = self.pairs.iter().filter(|(source, pair)| is_young(*source, pair, matrix));
        young.count() * MODEL.nearly < self.len()
    }

    /// Whether the pairs are many, and fail steadily. On a link that loses packets, about as many
    /// pairs would have recovered.
    pub(super) fn is_pattern(&self, matrix: &Matrix) -> bool {
        if self.len() < PAIRS_MIN.max(measured_pairs(matrix) / MODEL.nearly) {
            return false;
        }
        let mut recovered = 0;
        for (_, node) in matrix.witnesses() {
            recovered += node.row_data.flickering(matrix.now(), matrix.pair_interval()).count();
        }
        recovered * MODEL.nearly < self.len() && self.is_steady(matrix)
    }

    /// The finding about pairs that have never worked.
    pub(super) fn never_worked(&self, matrix: &Matrix, snapshot: &Snapshot) -> Option<Finding> {
        let mut finding = self.finding(Kind::NeverWorked, matrix, snapshot)?;
        if !self.is_steady(matrix) {
            finding.hold(Hold::MayBeChance);
        }
        Some(Finding { lasts_min: 2 * LASTS_MIN, ..finding })
    }

    /// The finding about pairs that no cause fits.
    pub(super) fn without_cause(&self, matrix: &Matrix, snapshot: &Snapshot) -> Option<Finding> {
        let mut finding = self.finding(Kind::ManyPairsFail, matrix, snapshot)?;
        finding.doubt(Doubt::PossibleCause);
        Some(finding)
    }

    fn finding(&self, kind: Kind, matrix: &Matrix, snapshot: &Snapshot) -> Option<Finding> {
        let mut firsts: Vec<Time> = self.pairs.iter().map(|(_, pair)| pair.first).collect();
        firsts.sort_unstable();
        let since = *firsts.get(firsts.len() / MODEL.nearly)?;
        let never_worked = kind == Kind::NeverWorked;
        let mut sides = [empty(matrix), empty(matrix)];
        for (source, pair) in &self.pairs {
            sides[0].insert(*source);
            sides[1].insert(pair.target as usize);
        }
        let [sources, targets] = sides.map(|side| matrix.sorted_names(side.ones()));
        let from = Group { label: None, is_rest: false, nodes: sources.clone() };
        let to = Group { label: None, is_rest: false, nodes: targets.clone() };
        let culprit = Culprit::Groups { from, to, both_ways: false };
        let statement = Statement::Pattern(self.pattern(never_worked, matrix));
        Some(Finding {
            key: Key::pattern(kind),
            since: Some(wall(since, snapshot.now)),
            pairs: Pairs { sources, targets, explained: self.len(), ..Pairs::default() },
            ..Finding::new(kind, culprit, statement)
        })
    }

    fn pattern(&self, never_worked: bool, matrix: &Matrix) -> Pattern {
        // The search for rules needs indexes without gaps.
        let nodes: Vec<_> = matrix.nodes().filter(|(_, node)| node.expected).collect();
        let mut wanted = Vec::new();
        let mut allowed = Vec::new();
        for (source, node) in &nodes {
            let mut failing = FixedBitSet::with_capacity(nodes.len());
            let mut not_working = failing.clone();
            for (position, (target, other)) in nodes.iter().enumerate() {
                let fails = self.targets[*source].contains(*target);
                let is_unknown = !node.is_witness || !other.status.is_present();
                failing.set(position, fails);
                not_working.set(position, fails || is_unknown);
            }
            wanted.push(failing);
            allowed.push(not_working);
        }
        let labelled = nodes.iter().map(|(_, node)| &node.record);
        let labelled: Vec<_> =
            labelled.map(|node| LabelledNode { name: &node.name, labels: &node.labels }).collect();
        let found = cover(&labelled, &wanted, &allowed, PARTS_MAX);
        Pattern {
            never_worked,
            has_rules: !matrix.required().rules().is_empty(),
            failing: self.len(),
            all: measured_pairs(matrix),
            failures: FailureCount::by_frequency(self.pairs.iter().map(|(_, pair)| pair.kind)),
            parts: found.rules,
            left_out: found.left_out,
        }
    }
}

fn is_young(source: Index, pair: &FailingPair, matrix: &Matrix) -> bool {
    let lasts_min = matrix.pair_interval() + ATTEMPT + 3 * PROPAGATION;
    let interval = matrix.interval_of(pair.target as usize);
    let streak = matrix.node(source).map(|node| pair.streak(node.holds_at, interval));
    pair.is_intermittent()
        || streak < Some(STREAK_MIN)
        || matrix.now().since(pair.first) < lasts_min
}

fn measured_pairs(matrix: &Matrix) -> usize {
    matrix.witnesses().map(|(_, node)| node.row_data.known.count_ones(..)).sum()
}
