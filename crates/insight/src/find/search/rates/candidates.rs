//! Causes that have a name, and could explain the attempts that went wrong: nodes, paths, groups
//! with a label, and what all of them share.
//!
//! Each such attempt adds a weight to its path and to both its nodes. The heaviest ones are the
//! candidates. A lost or delayed packet affects the attempts of both its hosts, so each candidate
//! covers both directions.

use std::collections::BTreeSet;

use fixedbitset::FixedBitSet;

use crate::find::search::background::Background;
use crate::find::search::ranking::{Weighted, heaviest};
use crate::model::STEPS;
use crate::model::limits::CANDIDATES_MAX;
use crate::read::Evidence;
use crate::read::counts::{AttemptCounts, TargetAndStep};
use crate::read::groups::LabelGroups;
use crate::read::matrix::Index;
use crate::types::cause::Cause;

/// The weight of an attempt whose pair another cause covers, which probably explains it.
const COVERED_WEIGHT: f32 = 0.25;
/// A group is paired with at most this many others, because the pairs grow with the square.
const PARTNERS_MAX: usize = CANDIDATES_MAX / 4;

/// The causes that are worth a test, given this background.
pub(super) fn candidates(
    counts: &AttemptCounts<'_>,
    groups: &LabelGroups,
    background: &Background,
) -> BTreeSet<Cause> {
    let evidence = counts.evidence;
    let weights = FlawWeights::new(counts, background);
    let mut causes = BTreeSet::new();
    causes.extend(weights.paths());
    // Of two nodes, neither is to blame more than their path.
    if evidence.present.count_ones(..) > 2 {
        causes.extend(weights.nodes());
    }
    causes.extend(weights.labelled_blocks(groups, evidence));
    causes.extend(Cause::shared(evidence, groups));
    causes
}

/// The weights of the attempts that went wrong.
struct FlawWeights {
    by_node: Vec<f32>,
    /// Each attempt, sorted by its path.
    attempts: Vec<WeightOnPath>,
}

#[derive(Clone, Copy)]
struct WeightOnPath {
    path: PathEnds,
    weight: f32,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct PathEnds {
    lower: Index,
    higher: Index,
}

impl FlawWeights {
    fn new(counts: &AttemptCounts<'_>, background: &Background) -> Self {
        let mut by_node = vec![0.0; counts.evidence.len()];
        let mut attempts = Vec::new();
        for (source, bad) in counts.bad.iter().enumerate() {
            for &TargetAndStep { target, step } in bad {
                let target = target as usize;
                // Recent attempts count more, because an older cause has been found already.
                let recency = (f32::from(step) / STEPS as f32).powi(2);
                let is_free = background.free[source].contains(target);
                let weight = if is_free { recency } else { recency * COVERED_WEIGHT };
                by_node[source] += weight;
                by_node[target] += weight;
                let path = PathEnds { lower: source.min(target), higher: source.max(target) };
                attempts.push(WeightOnPath { path, weight });
            }
        }
        attempts.sort_unstable_by_key(|attempt| attempt.path);
        Self { by_node, attempts }
    }

    fn paths(&self) -> impl Iterator<Item = Cause> {
        let paths = self.attempts.chunk_by(|a, b| a.path == b.path).map(|attempts| {
            let weight: f32 = attempts.iter().map(|attempt| attempt.weight).sum();
            Weighted { item: attempts[0].path, weight: weight.into() }
        });
        let paths = heaviest(paths, CANDIDATES_MAX);
        paths.into_iter().map(|path| Cause::two_way_path(path.lower, path.higher))
    }

    fn nodes(&self) -> impl Iterator<Item = Cause> {
        let nodes = self.by_node.iter().enumerate();
        let nodes = nodes.map(|(node, &weight)| Weighted { item: node, weight: weight.into() });
        heaviest(nodes, CANDIDATES_MAX).into_iter().map(Cause::Node)
    }

    /// Causes between groups of the same label key, and between a group and all other nodes.
    fn labelled_blocks(&self, groups: &LabelGroups, evidence: &Evidence<'_>) -> Vec<Cause> {
        let groups =
            groups.iter().map(|group| Weighted { item: group, weight: self.mean(&group.nodes) });
        let groups = heaviest(groups, CANDIDATES_MAX);
        let mut causes = Vec::new();
        for (position, group) in groups.iter().enumerate() {
            let partners = groups[position + 1..].iter().filter(|other| other.key == group.key);
            for partner in partners.take(PARTNERS_MAX) {
                causes.extend(Cause::between(&group.nodes, &partner.nodes, evidence));
            }
            let rest = evidence.all.difference(&group.nodes).collect();
            causes.extend(Cause::between(&group.nodes, &rest, evidence));
        }
        causes
    }

    /// The mean weight of these nodes.
    fn mean(&self, nodes: &FixedBitSet) -> f64 {
        let sum: f32 = nodes.ones().map(|node| self.by_node[node]).sum();
        f64::from(sum / nodes.count_ones(..) as f32)
    }
}
