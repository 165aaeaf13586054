//! Finds groups of nodes that have no label: the attempts between them go wrong, and those within
//! each group do not.

use fixedbitset::FixedBitSet;

use crate::evidence::block::Block;
use crate::evidence::counts::{AttemptCounts, TargetAndStep};
use crate::evidence::matrix::Index;
use crate::evidence::{Evidence, empty};
use crate::limits::SHARED_PARTS_MAX;
use crate::model::Layer;
use crate::search::cause::Cause;
use crate::search::fit::{Background, Fit};

/// How often all nodes may move. More rarely changes anything.
const SWEEPS_MAX: usize = 3;
/// The groupings that differ by one node and are returned as rivals.
const NEIGHBOURS: usize = 3;

/// The number of the group of each node.
pub(super) type Partition = Vec<usize>;

/// The groups between which a cause breaks the pairs. Nodes outside a block join its larger side.
pub(super) fn of(cause: &Cause, block: &Block, nodes: usize) -> Partition {
    let group = |node: Index| match cause {
        Cause::Shared { parts, .. } if parts.is_empty() => node,
        Cause::Shared { parts, .. } => {
            parts.iter().position(|part| part.contains(node)).unwrap_or(0)
        }
        _ => usize::from(block.smaller_side().contains(node)),
    };
    (0..nodes).map(group).collect()
}

/// Moves nodes between groups as long as that explains the attempts in the time of `fit` better.
/// Returns the best grouping, and then those that are almost as good.
pub(super) fn improve(
    mut groups: Partition,
    fit: &Fit,
    counts: &AttemptCounts<'_>,
    background: &Background,
) -> Vec<Partition> {
    let (nodes, present) = (groups.len(), &counts.evidence.all);
    // The evidence that the pairs between two nodes are broken, in both directions together.
    let mut broken = vec![0.0_f32; nodes * nodes];
    let mut add = |a: Index, b: Index, nats: f32| {
        broken[a * nodes + b] += nats;
        broken[b * nodes + a] += nats;
    };
    let classes = background.during(fit);
    for (source, mut left) in counts.measured.iter().cloned().enumerate() {
        let attempts = fit.sum(&counts.per_pair[source]) as f32;
        for (expected, targets) in &classes {
            let [of_bad, of_good] =
                [1.0, 0.0].map(|bad| background.evidence(bad, 1.0, fit.rate, *expected) as f32);
            let targets = &left & &targets[source];
            left.difference_with(&targets);
            targets.ones().for_each(|target| add(source, target, attempts * of_good));
            for (broken, steps) in &counts.gaps[source] {
                let nats = -fit.within(*steps).sum(&counts.per_pair[source]) as f32 * of_good;
                broken.intersection(&targets).for_each(|target| add(source, target, nats));
            }
            for (attempts, nats) in [(&counts.bad, of_bad), (&counts.untimed, 0.0)] {
                for TargetAndStep { target, step } in &attempts[source] {
                    if fit.has(*step) && targets.contains(*target as usize) {
                        add(source, *target as usize, nats - of_good);
                    }
                }
            }
        }
    }
    // For each node: what it costs to move it to the next best group, and that group.
    let mut moves = Vec::new();
    let mut lost = vec![0.0; nodes];
    for _ in 0..SWEEPS_MAX {
        let before = groups.clone();
        moves.clear();
        for node in present.ones() {
            // In a group, a node no longer explains its pairs with the members. An empty one costs
            // nothing but the price of its name.
            lost.fill(counts.evidence.name_price() as f32 / 2.0);
            let others = || present.ones().filter(|other| *other != node);
            others().for_each(|other| lost[groups[other]] = 0.0);
            others().for_each(|other| lost[groups[other]] += broken[node * nodes + other]);
            let least = |but: Option<usize>| {
                let groups = (0..nodes).filter(|group| Some(*group) != but);
                groups.min_by(|a, b| lost[*a].total_cmp(&lost[*b])).unwrap_or_default()
            };
            let best = least(None);
            groups[node] = if lost[best] < lost[groups[node]] { best } else { groups[node] };
            let next = least(Some(groups[node]));
            moves.push((lost[next] - lost[groups[node]], node, next));
        }
        if groups == before {
            break;
        }
    }
    moves.sort_by(|(a, ..), (b, ..)| a.total_cmp(b));
    let moved = |(_, node, group): &(f32, Index, usize)| {
        let mut groups = groups.clone();
        groups[*node] = *group;
        groups
    };
    std::iter::once(groups.clone()).chain(moves.iter().take(NEIGHBOURS).map(moved)).collect()
}

/// The cause that breaks the pairs between these groups. `None` if there are too few or too many.
pub(super) fn cause(groups: &Partition, evidence: &Evidence<'_>) -> Option<Cause> {
    let mut parts = std::collections::BTreeMap::<usize, FixedBitSet>::new();
    // The counts of an earlier time show the group of a node that is lost now.
    let nodes = if evidence.layer == Layer::Failing { &evidence.present } else { &evidence.all };
    for node in nodes.ones() {
        parts.entry(groups[node]).or_insert_with(|| empty(evidence.matrix)).insert(node);
    }
    let mut parts: Vec<_> = parts.into_values().collect();
    // Every bot must call the same side the rest.
    let first_name = |part: &FixedBitSet| {
        part.ones().filter_map(|node| Some(evidence.matrix.node(node)?.name())).min()
    };
    parts.sort_by_key(|part| (part.count_ones(..), first_name(part)));
    match &parts[..] {
        [side, _] => Cause::between(side, &evidence.all.difference(side).collect(), evidence),
        _ => (3..=SHARED_PARTS_MAX)
            .contains(&parts.len())
            .then_some(Cause::Shared { label: None, parts }),
    }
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
