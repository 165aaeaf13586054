//! Finds groups of nodes that have no label: the attempts between them go wrong, and those within
//! each group do not.
//!
//! The search starts from the groups of a known cause. It moves one node after the other into the
//! group with which its pairs look least broken, until no node moves.

use std::collections::BTreeMap;

use canary_core::NodeName;
use fixedbitset::FixedBitSet;

use crate::find::search::background::{Background, PairClass};
use crate::find::search::fit::{Expected, Fit};
use crate::model::Layer;
use crate::model::limits::SHARED_PARTS_MAX;
use crate::read::block::Block;
use crate::read::counts::{AttemptCounts, TargetAndStep};
use crate::read::matrix::{Index, Matrix};
use crate::read::{Evidence, empty};
use crate::types::cause::Cause;

/// How often all nodes may move. More rarely changes anything.
const SWEEPS_MAX: usize = 3;
/// How many partitions that differ by one node are returned as rivals.
const RIVALS_MAX: usize = 3;

/// The number of the group of each node.
pub(super) type Partition = Vec<usize>;

/// The groups between which a cause breaks the pairs. Nodes outside a block join its larger side.
pub(super) fn from_cause(cause: &Cause, block: &Block, nodes: usize) -> Partition {
    match cause {
        Cause::Shared { parts, .. } if parts.is_empty() => (0..nodes).collect(),
        Cause::Shared { parts, .. } => (0..nodes)
            .map(|node| parts.iter().position(|part| part.contains(node)).unwrap_or(0))
            .collect(),
        _ => {
            let side = block.smaller_side();
            (0..nodes).map(|node| usize::from(side.contains(node))).collect()
        }
    }
}

/// For any two nodes: the evidence in nats that their pairs are broken, in both directions together.
struct PathEvidence {
    nodes: usize,
    nats: Vec<f32>,
}

impl PathEvidence {
    /// Weighs the attempts in the time of `fit`, for a cause with its rate.
    fn new(fit: &Fit, counts: &AttemptCounts<'_>, background: &Background) -> Self {
        let nodes = counts.evidence.len();
        let mut paths = Self { nodes, nats: vec![0.0; nodes * nodes] };
        let classes = background.classes_during(fit);
        for (source, mut left) in counts.measured.iter().cloned().enumerate() {
            // A pair under several other causes counts in the class of the worst one.
            for PairClass { expected, targets } in &classes {
                let targets = &left & &targets[source];
                left.difference_with(&targets);
                paths.add_source(source, &targets, *expected, fit, counts);
            }
        }
        paths
    }

    /// Adds the attempts of a source to reach these targets.
    fn add_source(
        &mut self,
        source: Index,
        targets: &FixedBitSet,
        expected: Expected,
        fit: &Fit,
        counts: &AttemptCounts<'_>,
    ) {
        if targets.is_clear() {
            return;
        }
        let weights = expected.weights(fit.rate);
        let bad_nats = weights.bad as f32;
        let good_nats = weights.good as f32;
        // All attempts first count as good ones.
        let attempts = fit.sum(&counts.per_pair[source]) as f32;
        for target in targets.ones() {
            self.add(source, target, attempts * good_nats);
        }
        // Then those in outages, the bad ones and those that show nothing are corrected.
        for gap in &counts.gaps[source] {
            let in_gap = fit.within(gap.steps).sum(&counts.per_pair[source]) as f32;
            for target in gap.targets.intersection(targets) {
                self.add(source, target, -in_gap * good_nats);
            }
        }
        for &TargetAndStep { target, step } in &counts.bad[source] {
            if fit.has(step) && targets.contains(target as usize) {
                self.add(source, target as usize, bad_nats - good_nats);
            }
        }
        for &TargetAndStep { target, step } in &counts.untimed[source] {
            if fit.has(step) && targets.contains(target as usize) {
                self.add(source, target as usize, -good_nats);
            }
        }
    }

    fn add(&mut self, one: Index, other: Index, nats: f32) {
        self.nats[one * self.nodes + other] += nats;
        self.nats[other * self.nodes + one] += nats;
    }

    fn between(&self, one: Index, other: Index) -> f32 {
        self.nats[one * self.nodes + other]
    }
}

/// The second best group of a node.
struct Alternative {
    node: Index,
    group: usize,
    /// The evidence in nats that is lost if the node moves there.
    cost: f32,
}

/// Moves nodes between groups as long as that explains the attempts in the time of `fit` better.
/// Returns the best partition, and then those that are almost as good.
pub(super) fn improve(
    mut groups: Partition,
    fit: &Fit,
    counts: &AttemptCounts<'_>,
    background: &Background,
) -> Vec<Partition> {
    let paths = PathEvidence::new(fit, counts, background);
    let mut alternatives = Vec::new();
    for _ in 0..SWEEPS_MAX {
        let before = groups.clone();
        alternatives = sweep(&mut groups, &paths, counts.evidence);
        if groups == before {
            break;
        }
    }
    alternatives.sort_by(|a, b| a.cost.total_cmp(&b.cost));
    let mut partitions = vec![groups.clone()];
    for alternative in alternatives.iter().take(RIVALS_MAX) {
        let mut rival = groups.clone();
        rival[alternative.node] = alternative.group;
        partitions.push(rival);
    }
    partitions
}

/// Moves each node once into its best group. Returns the alternative of each.
fn sweep(
    groups: &mut Partition,
    paths: &PathEvidence,
    evidence: &Evidence<'_>,
) -> Vec<Alternative> {
    // In a group, a node no longer explains its pairs with the members. An empty group costs nothing
    // but the price of its name.
    let empty_cost = evidence.name_price() as f32 / 2.0;
    let mut costs = vec![0.0; groups.len()];
    let nodes: Vec<_> = evidence.all.ones().collect();
    let mut sizes = vec![0; groups.len()];
    for node in &nodes {
        sizes[groups[*node]] += 1;
    }
    let mut alternatives = Vec::with_capacity(nodes.len());
    for &node in &nodes {
        sizes[groups[node]] -= 1;
        for (cost, size) in costs.iter_mut().zip(&sizes) {
            *cost = if *size == 0 { empty_cost } else { 0.0 };
        }
        for &other in nodes.iter().filter(|other| **other != node) {
            costs[groups[other]] += paths.between(node, other);
        }
        let best = cheapest(&costs, 0..costs.len());
        if costs[best] < costs[groups[node]] {
            groups[node] = best;
        }
        let own = groups[node];
        sizes[own] += 1;
        let next = cheapest(&costs, (0..costs.len()).filter(|group| *group != own));
        alternatives.push(Alternative { node, group: next, cost: costs[next] - costs[own] });
    }
    alternatives
}

/// The first of these groups with the lowest cost.
fn cheapest(costs: &[f32], groups: impl Iterator<Item = usize>) -> usize {
    groups.min_by(|a, b| costs[*a].total_cmp(&costs[*b])).unwrap_or_default()
}

/// The cause that breaks the pairs between these groups. `None` if there are too few or too many.
pub(super) fn cause(groups: &Partition, evidence: &Evidence<'_>) -> Option<Cause> {
    let mut parts = BTreeMap::<usize, FixedBitSet>::new();
    // The counts of an earlier time show the group of a node that is lost now.
    let nodes = if evidence.layer == Layer::Failing { &evidence.present } else { &evidence.all };
    for node in nodes.ones() {
        parts.entry(groups[node]).or_insert_with(|| empty(evidence.matrix)).insert(node);
    }
    let mut parts: Vec<_> = parts.into_values().collect();
    // Every bot must call the same side the rest.
    parts.sort_by_key(|part| (part.count_ones(..), first_name(part, evidence.matrix)));
    if let [side, _] = &parts[..] {
        return Cause::between(side, &evidence.all.difference(side).collect(), evidence);
    }
    (3..=SHARED_PARTS_MAX).contains(&parts.len()).then_some(Cause::Shared { label: None, parts })
}

/// The name of these nodes that is sorted first.
fn first_name<'a>(nodes: &FixedBitSet, matrix: &'a Matrix) -> Option<&'a NodeName> {
    nodes.ones().filter_map(|node| Some(matrix.node(node)?.name())).min()
}

/// The groups within which pairs work, and between which none does.
pub(super) fn islands(evidence: &Evidence<'_>) -> Partition {
    let mut groups: Partition = (0..evidence.len()).collect();
    let mut left = evidence.present.clone();
    while let Some(first) = left.minimum() {
        left.remove(first);
        let mut reached = vec![first];
        while let Some(node) = reached.pop() {
            groups[node] = first;
            reached.extend(left.intersection(&evidence.good[node]));
            left.difference_with(&evidence.good[node]);
        }
    }
    groups
}
