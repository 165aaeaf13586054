//! Causes that could explain some of the bad pairs. The search scores each of them.
//!
//! There are too many blocks to try them all. So the candidates come from the pairs that nothing
//! explains yet: their heaviest nodes, paths and labels, the nodes that were lost together, and the
//! sources that fail alike.

use std::collections::{BTreeMap, BTreeSet};

use canary_core::Time;
use fixedbitset::FixedBitSet;

use super::{ExplainedPairs, partition};
use crate::find::search::ranking::{Weighted, heaviest};
use crate::model::limits::CANDIDATES_MAX;
use crate::model::{Layer, MODEL};
use crate::read::block::Block;
use crate::read::groups::{LabelGroup, LabelGroups};
use crate::read::lost::FailuresToNode;
use crate::read::matrix::Index;
use crate::read::{Evidence, empty};
use crate::types::cause::Cause;

/// A cause with less weight is neither accepted nor the rival of an accepted one.
const WEIGHT_MIN: f64 = MODEL.explains_failing * MODEL.rival_share;
/// Most witnesses have lost a node if more than this many fail for each one that reaches it.
const FAILING_PER_REACHING: usize = 3;

/// Causes that could explain some of the remaining pairs.
pub(super) fn candidates(
    evidence: &Evidence<'_>,
    groups: &LabelGroups,
    explained: &ExplainedPairs,
) -> BTreeSet<Cause> {
    let unexplained = UnexplainedPairs::new(evidence, explained);
    let mut causes = BTreeSet::new();
    if unexplained.weight_to.iter().sum::<f64>() < WEIGHT_MIN {
        return causes;
    }
    causes.extend(unexplained.nodes());
    causes.extend(unexplained.paths());
    causes.extend(unexplained.labelled_blocks(groups));
    // A few nodes that reach no other cannot tell whether the others reach each other.
    if evidence.layer == Layer::Large
        || 2 * evidence.witnesses.count_ones(..) > evidence.all.count_ones(..)
    {
        causes.extend(Cause::shared(evidence, groups));
        let islands = partition::cause(&partition::islands(evidence), evidence);
        causes.extend(islands.filter(|cause| matches!(cause, Cause::Shared { .. })));
    }
    causes.extend(unexplained.lost_together());
    causes.extend(unexplained.failing_alike());
    causes.retain(|cause| !matches!(cause, Cause::Block(block) if groups.is_of_one(block)));
    causes
}

/// Bad pairs that nothing explains yet.
struct UnexplainedPairs<'a> {
    evidence: &'a Evidence<'a>,
    /// By source: the targets.
    targets: Vec<FixedBitSet>,
    /// By node: the weight of the pairs to it.
    weight_to: Vec<f64>,
    /// By node: the weight of the pairs from it.
    weight_from: Vec<f64>,
    heaviest_pairs: Vec<HeavyPair>,
}

struct HeavyPair {
    source: Index,
    target: Index,
    weight: f64,
}

/// A node that most witnesses fail to reach.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct UnreachedNode {
    since: Time,
    index: Index,
}

impl<'a> UnexplainedPairs<'a> {
    fn new(evidence: &'a Evidence<'a>, explained: &ExplainedPairs) -> Self {
        let mut targets = vec![empty(evidence.matrix); evidence.len()];
        let mut weight_to = vec![0.0; evidence.len()];
        let mut weight_from = vec![0.0; evidence.len()];
        let mut heaviest_pairs = Vec::new();
        // A path needs the least weight in both directions together.
        let mut lightest = WEIGHT_MIN / 2.0;
        for source in evidence.witnesses.ones() {
            for bad in &evidence.bad[source] {
                if explained[source].contains(bad.target) {
                    continue;
                }
                targets[source].insert(bad.target);
                weight_to[bad.target] += bad.weight;
                weight_from[source] += bad.weight;
                if bad.weight > lightest {
                    heaviest_pairs.push(HeavyPair {
                        source,
                        target: bad.target,
                        weight: bad.weight,
                    });
                }
            }
            // Keep only the heaviest pairs: there may be a hundred thousand.
            heaviest_pairs.sort_by(|a, b| b.weight.total_cmp(&a.weight));
            heaviest_pairs.truncate(CANDIDATES_MAX);
            if let Some(last) = heaviest_pairs.get(CANDIDATES_MAX - 1) {
                lightest = last.weight;
            }
        }
        Self { evidence, targets, weight_to, weight_from, heaviest_pairs }
    }

    /// The columns and rows of the heaviest nodes.
    fn nodes(&self) -> Vec<Cause> {
        let targets = heaviest_nodes(&self.weight_to);
        let sources = heaviest_nodes(&self.weight_from);
        let mut causes = Vec::new();
        causes.extend(targets.iter().copied().map(Cause::To));
        causes.extend(sources.iter().copied().map(Cause::From));
        for &node in targets.iter().chain(&sources) {
            if self.weight_to[node] > 0.0 && self.weight_from[node] > 0.0 {
                causes.push(Cause::Node(node));
            }
        }
        causes
    }

    /// The paths of the heaviest pairs.
    fn paths(&self) -> Vec<Cause> {
        let mut causes = Vec::new();
        for &HeavyPair { source, target, .. } in &self.heaviest_pairs {
            causes.push(Cause::Path { from: source, to: target, both: false });
            if self.targets[target].contains(source) {
                causes.push(Cause::two_way_path(source, target));
            }
        }
        causes
    }

    /// Blocks between groups that share a label, and between such a group and all others.
    fn labelled_blocks(&self, groups: &LabelGroups) -> Vec<Cause> {
        let mut by_label: Vec<&LabelGroup> = groups.iter().collect();
        by_label.sort_by_key(|group| &group.label);
        let weighted = by_label
            .into_iter()
            .map(|group| Weighted { item: group, weight: self.weight(&group.nodes) });
        let groups = heaviest(weighted, 2 * CANDIDATES_MAX);
        let mut causes = Vec::new();
        for (position, group) in groups.iter().enumerate() {
            let size = group.nodes.count_ones(..);
            let mut rest = self.evidence.all.clone();
            rest.difference_with(&group.nodes);
            if size > 1 || rest.count_ones(..) > 1 {
                self.add_blocks(&group.nodes, &rest, &mut causes);
            }
            for other in &groups[position + 1..] {
                if other.key == group.key && size + other.nodes.count_ones(..) > 2 {
                    self.add_blocks(&group.nodes, &other.nodes, &mut causes);
                }
            }
        }
        causes
    }

    /// The weight of the pairs to and from these nodes.
    fn weight(&self, nodes: &FixedBitSet) -> f64 {
        nodes.ones().map(|node| self.weight_to[node] + self.weight_from[node]).sum()
    }

    /// Adds the blocks between two sides, for the directions that have unexplained pairs.
    fn add_blocks(&self, one: &FixedBitSet, other: &FixedBitSet, causes: &mut Vec<Cause>) {
        let fails_there = self.has_pair(one, other);
        let fails_back = self.has_pair(other, one);
        if fails_there {
            causes.push(Cause::Block(Block::one_way(one.clone(), other.clone())));
        }
        if fails_back {
            causes.push(Cause::Block(Block::one_way(other.clone(), one.clone())));
        }
        if fails_there && fails_back {
            causes.push(Cause::Block(Block::between(one.clone(), other.clone())));
        }
    }

    fn has_pair(&self, from: &FixedBitSet, to: &FixedBitSet) -> bool {
        from.ones().any(|source| !self.targets[source].is_disjoint(to))
    }

    /// Blocks that cut off nodes which were lost at the same moment: one cut is more likely than
    /// many deaths.
    fn lost_together(&self) -> Vec<Cause> {
        let mut unreached = self.unreached_nodes();
        unreached.sort_unstable();
        let together = self.evidence.together();
        let mut causes = Vec::new();
        for nodes in
            unreached.chunk_by(|earlier, later| later.since.since(earlier.since) <= together)
        {
            if nodes.len() < 2 {
                continue;
            }
            let mut to = empty(self.evidence.matrix);
            to.extend(nodes.iter().map(|node| node.index));
            let mut from = self.evidence.present.clone();
            from.difference_with(&to);
            if !from.is_clear() {
                causes.push(Cause::Block(Block::one_way(from.clone(), to.clone())));
                causes.push(Cause::Block(Block::between(from, to)));
            }
        }
        causes
    }

    /// The nodes that most witnesses have lost, and whose hosts do not refuse connections.
    fn unreached_nodes(&self) -> Vec<UnreachedNode> {
        let evidence = self.evidence;
        let mut by_node = vec![FailuresToNode::default(); evidence.len()];
        for (bad, targets) in evidence.bad.iter().zip(&self.targets) {
            for bad in bad.iter().filter(|bad| targets.contains(bad.target)) {
                by_node[bad.target].add(bad);
            }
        }
        let mut unreached = Vec::new();
        for (index, mut failures) in by_node.into_iter().enumerate() {
            if failures.refused * 2 >= failures.count() && !evidence.rejected.contains(index) {
                continue;
            }
            let Some(since) = failures.median_first() else { continue };
            let reaching_max = (failures.count() - 1) / FAILING_PER_REACHING;
            let sources = evidence.witnesses.ones();
            let mut reaching = sources.filter(|source| self.reaches(*source, index, since));
            if reaching.nth(reaching_max).is_none() {
                unreached.push(UnreachedNode { since, index });
            }
        }
        unreached
    }

    /// Whether a source has reached a target since that time.
    fn reaches(&self, source: Index, target: Index, since: Time) -> bool {
        self.evidence.good[source].contains(target)
            && self.evidence.works(source, Some(since)).is_some_and(|good| good.contains(target))
    }

    /// Blocks of sources that fail to reach about the same targets.
    fn failing_alike(&self) -> Vec<Cause> {
        let mut causes = Vec::new();
        for pattern in self.largest_patterns() {
            let from = self.sources_like(pattern);
            let to = self.targets_of_most(&from, pattern);
            if from.count_ones(..) * to.count_ones(..) < 2 {
                continue;
            }
            causes.push(Cause::Block(Block::one_way(from.clone(), to.clone())));
            if from.is_disjoint(&to) {
                causes.push(Cause::Block(Block::between(from, to)));
            }
        }
        causes
    }

    /// A *pattern* is the set of targets of a source. Returns the patterns with the most pairs.
    fn largest_patterns(&self) -> Vec<&FixedBitSet> {
        let mut sources: BTreeMap<&FixedBitSet, usize> = BTreeMap::new();
        for pattern in self.targets.iter().filter(|targets| !targets.is_clear()) {
            *sources.entry(pattern).or_default() += 1;
        }
        let weighted = sources.into_iter().map(|(pattern, sources)| Weighted {
            item: pattern,
            weight: (sources * pattern.count_ones(..)) as f64,
        });
        heaviest(weighted, CANDIDATES_MAX)
    }

    /// The sources that fail to reach most targets of a pattern.
    fn sources_like(&self, pattern: &FixedBitSet) -> FixedBitSet {
        let size = pattern.count_ones(..);
        let mut sources = empty(self.evidence.matrix);
        for source in self.evidence.witnesses.ones() {
            let targets = &self.targets[source];
            // A node does not measure itself, so that pair counts as failing.
            let failing =
                targets.intersection_count(pattern) + usize::from(pattern.contains(source));
            sources.set(source, are_most(failing, size) && !targets.is_clear());
        }
        sources
    }

    /// The targets of a pattern that most of these sources fail to reach.
    fn targets_of_most(&self, sources: &FixedBitSet, pattern: &FixedBitSet) -> FixedBitSet {
        let size = sources.count_ones(..);
        let mut targets = empty(self.evidence.matrix);
        for target in pattern.ones() {
            let others = sources.ones().filter(|source| self.targets[*source].contains(target));
            let failing = others.count() + usize::from(sources.contains(target));
            targets.set(target, are_most(failing, size));
        }
        targets
    }
}

/// The nodes with the greatest weights.
fn heaviest_nodes(weights: &[f64]) -> Vec<Index> {
    let nodes = weights.iter().enumerate().map(|(node, &weight)| Weighted { item: node, weight });
    heaviest(nodes, CANDIDATES_MAX)
}

/// Whether at least four of five pairs fail. The others may not have been measured yet.
fn are_most(failing: usize, all: usize) -> bool {
    failing * 5 >= all * 4
}
