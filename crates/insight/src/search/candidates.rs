//! Causes that could explain some of the bad pairs. The search scores each of them.

use std::collections::{BTreeMap, BTreeSet};

use canary_core::{Failure, Time};
use fixedbitset::FixedBitSet;

use super::{ExplainedPairs, partition};
use crate::evidence::block::Block;
use crate::evidence::matrix::Index;
use crate::evidence::{Evidence, empty};
use crate::limits::CANDIDATES_MAX;
use crate::model::{Layer, MODEL};
use crate::search::cause::Cause;
use crate::search::groups::{LabelGroup, LabelGroups};

/// Causes that could explain some of the remaining pairs.
pub(super) fn candidates(
    evidence: &Evidence<'_>,
    groups: &LabelGroups,
    explained: &ExplainedPairs,
) -> BTreeSet<Cause> {
    // A cause with less weight is neither accepted nor the rival of an accepted one.
    let least = MODEL.explains_failing * MODEL.rival_share;
    let unexplained = Unexplained::of(evidence, explained, least);
    let mut causes = BTreeSet::new();
    if unexplained.to.iter().sum::<f64>() < least {
        return causes;
    }
    let (to, from) = (top(&unexplained.to), top(&unexplained.from));
    causes.extend(to.iter().map(|index| Cause::To(*index)));
    causes.extend(from.iter().map(|index| Cause::From(*index)));
    let both = to
        .iter()
        .chain(&from)
        .filter(|index| unexplained.to[**index] > 0.0 && unexplained.from[**index] > 0.0);
    causes.extend(both.map(|index| Cause::Node(*index)));
    causes.extend(unexplained.paths());
    causes.extend(labelled(evidence, groups, &unexplained));
    // A few nodes that reach no other cannot tell whether the others reach each other.
    if evidence.layer == Layer::Large
        || 2 * evidence.witnesses.count_ones(..) > evidence.all.count_ones(..)
    {
        causes.extend(Cause::shared(evidence, groups));
        let islands = partition::cause(&partition::islands(evidence), evidence);
        causes.extend(islands.filter(|cause| matches!(cause, Cause::Shared { .. })));
    }
    causes.extend(together(evidence, &unexplained));
    causes.extend(alike(evidence, &unexplained));
    causes.retain(|cause| !matches!(cause, Cause::Block(block) if groups.is_of_one(block)));
    causes
}

/// The nodes with the greatest weights.
fn top(weights: &[f64]) -> Vec<Index> {
    let mut order: Vec<_> = weights
        .iter()
        .enumerate()
        .filter(|(_, weight)| **weight > 0.0)
        .map(|(index, weight)| (*weight, index))
        .collect();
    order.sort_by(|(a, one), (b, other)| b.total_cmp(a).then(one.cmp(other)));
    order.into_iter().take(CANDIDATES_MAX).map(|(_, index)| index).collect()
}

/// Bad pairs that nothing explains yet.
struct Unexplained {
    /// By source: the targets.
    targets: Vec<FixedBitSet>,
    /// Weights by target and by source.
    to: Vec<f64>,
    from: Vec<f64>,
    /// The heaviest pairs.
    pairs: Vec<(f64, Index, Index)>,
}

impl Unexplained {
    /// Leaves out pairs whose path has less than the `least` weight in both directions together.
    fn of(evidence: &Evidence<'_>, explained: &ExplainedPairs, least: f64) -> Self {
        let mut unexplained = Self {
            targets: vec![empty(evidence.matrix); evidence.len()],
            to: vec![0.0; evidence.len()],
            from: vec![0.0; evidence.len()],
            pairs: Vec::new(),
        };
        let mut lightest = least / 2.0;
        for source in evidence.witnesses.ones() {
            for bad in
                evidence.bad[source].iter().filter(|bad| !explained[source].contains(bad.target))
            {
                unexplained.targets[source].set(bad.target, true);
                unexplained.to[bad.target] += bad.weight;
                unexplained.from[source] += bad.weight;
                if bad.weight > lightest {
                    unexplained.pairs.push((bad.weight, source, bad.target));
                }
            }
            // Keep only the heaviest pairs: there may be a hundred thousand.
            unexplained.pairs.sort_by(|(a, ..), (b, ..)| b.total_cmp(a));
            unexplained.pairs.truncate(CANDIDATES_MAX);
            lightest = unexplained.pairs.get(CANDIDATES_MAX - 1).map_or(lightest, |pair| pair.0);
        }
        unexplained
    }

    fn paths(&self) -> Vec<Cause> {
        let mut causes = Vec::new();
        for (_, from, to) in self.pairs.iter().copied() {
            causes.push(Cause::Path { from, to, both: false });
            if self.targets[to].contains(from) {
                causes.push(Cause::Path { from: from.min(to), to: from.max(to), both: true });
            }
        }
        causes
    }
}

/// Blocks between groups that share a label, and between such a group and all others.
fn labelled(
    evidence: &Evidence<'_>,
    groups: &LabelGroups,
    unexplained: &Unexplained,
) -> Vec<Cause> {
    let mut causes = Vec::new();
    let weight = |group: &&LabelGroup| {
        group.nodes.ones().map(|node| unexplained.to[node] + unexplained.from[node]).sum::<f64>()
    };
    let mut weighed: Vec<_> = groups
        .iter()
        .map(|group| (weight(&group), group))
        .filter(|(weight, _)| *weight > 0.0)
        .collect();
    weighed
        .sort_by(|(a, one), (b, other)| b.total_cmp(a).then_with(|| one.label.cmp(&other.label)));
    let groups: Vec<_> =
        weighed.into_iter().take(2 * CANDIDATES_MAX).map(|(_, group)| group).collect();
    let has_bad = |from: &FixedBitSet, to: &FixedBitSet| {
        from.ones().any(|source| !unexplained.targets[source].is_disjoint(to))
    };
    let mut add = |from: &FixedBitSet, to: &FixedBitSet| {
        let (there, back) = (has_bad(from, to), has_bad(to, from));
        if there {
            causes.push(Cause::Block(Block::one_way(from.clone(), to.clone())));
        }
        if back {
            causes.push(Cause::Block(Block::one_way(to.clone(), from.clone())));
        }
        if there && back {
            causes.push(Cause::Block(Block::between(from.clone(), to.clone())));
        }
    };
    for (at, group) in groups.iter().enumerate() {
        let mut rest = evidence.all.clone();
        rest.difference_with(&group.nodes);
        if group.nodes.count_ones(..) > 1 || rest.count_ones(..) > 1 {
            add(&group.nodes, &rest);
        }
        let others = groups[at + 1..].iter().filter(|other| other.key == group.key);
        for other in
            others.filter(|other| group.nodes.count_ones(..) + other.nodes.count_ones(..) > 2)
        {
            add(&group.nodes, &other.nodes);
        }
    }
    causes
}

/// Nodes that most witnesses lost at the same moment, and whose hosts did not refuse: one cut
/// is more likely than many deaths.
fn together(evidence: &Evidence<'_>, unexplained: &Unexplained) -> Vec<Cause> {
    let mut failures = vec![(Vec::new(), 0); evidence.len()];
    for (bad, targets) in evidence.bad.iter().zip(&unexplained.targets) {
        for bad in bad.iter().filter(|bad| targets.contains(bad.target)) {
            failures[bad.target].0.push(bad.first);
            failures[bad.target].1 += usize::from(bad.kind.is_some_and(Failure::is_refusal));
        }
    }
    let mut lost: Vec<(Time, Index)> = Vec::new();
    for (target, (mut firsts, refused)) in failures.into_iter().enumerate() {
        let failed = firsts.len();
        if failed == 0 || refused * 2 >= failed && !evidence.rejected.contains(target) {
            continue;
        }
        let median = *firsts.select_nth_unstable(failed / 2).1;
        let reaches = |source: &Index| {
            evidence.good[*source].contains(target)
                && evidence.works(*source, Some(median)).is_some_and(|works| works.contains(target))
        };
        if evidence.witnesses.ones().filter(reaches).nth((failed - 1) / 3).is_none() {
            lost.push((median, target));
        }
    }
    lost.sort_unstable();
    let mut causes = Vec::new();
    for run in lost.chunk_by(|(one, _), (other, _)| other.since(*one) <= evidence.together()) {
        if run.len() < 2 {
            continue;
        }
        let mut to = empty(evidence.matrix);
        run.iter().for_each(|(_, target)| to.set(*target, true));
        let mut from = evidence.present.clone();
        from.difference_with(&to);
        if from.count_ones(..) > 0 {
            causes.push(Cause::Block(Block::one_way(from.clone(), to.clone())));
            causes.push(Cause::Block(Block::between(from, to)));
        }
    }
    causes
}

/// Blocks of sources that fail to reach the same targets.
fn alike(evidence: &Evidence<'_>, unexplained: &Unexplained) -> Vec<Cause> {
    let mut patterns: BTreeMap<&FixedBitSet, usize> = BTreeMap::new();
    for source in evidence.witnesses.ones() {
        let targets = &unexplained.targets[source];
        if targets.count_ones(..) > 0 {
            *patterns.entry(targets).or_default() += 1;
        }
    }
    let mut order: Vec<_> = patterns
        .into_iter()
        .map(|(targets, count)| (count * targets.count_ones(..), targets))
        .collect();
    order.sort_by(|(a, one), (b, other)| b.cmp(a).then_with(|| one.cmp(other)));
    let mut causes = Vec::new();
    for (_, pattern) in order.into_iter().take(CANDIDATES_MAX) {
        let size = pattern.count_ones(..);
        let mut from = empty(evidence.matrix);
        for source in evidence.witnesses.ones() {
            let shared = unexplained.targets[source].intersection_count(pattern)
                + usize::from(pattern.contains(source));
            from.set(
                source,
                shared * 5 >= size * 4 && unexplained.targets[source].count_ones(..) > 0,
            );
        }
        let sources = from.count_ones(..);
        let mut to = empty(evidence.matrix);
        for target in pattern.ones() {
            let failing =
                from.ones().filter(|source| unexplained.targets[*source].contains(target)).count()
                    + usize::from(from.contains(target));
            to.set(target, failing * 5 >= sources * 4);
        }
        if sources * to.count_ones(..) < 2 {
            continue;
        }
        causes.push(Cause::Block(Block::one_way(from.clone(), to.clone())));
        if from.is_disjoint(&to) {
            causes.push(Cause::Block(Block::between(from, to)));
        }
    }
    causes
}
