//! Changes the nodes of a cause so that it explains the evidence best.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use fixedbitset::FixedBitSet;

use super::{ExplainedPairs, OutageSearch, ScoredCause, mark};
use crate::evidence::block::{Block, Direction};
use crate::evidence::contradiction;
use crate::evidence::matrix::Index;
use crate::limits::{BRIDGES_MAX, CANDIDATES_MAX, PARTS_MAX, REFINEMENTS_MAX};
use crate::model::MODEL;
use crate::search::cause::Cause;
use crate::search::groups::LabelGroup;

impl OutageSearch<'_> {
    /// Extends a stated block to all other nodes but bridges, and a path to both directions, if that
    /// explains the evidence as well. Some pairs had not been measured when it was stated.
    pub(super) fn extended(&self, stated: ScoredCause, explained: &ExplainedPairs) -> ScoredCause {
        let whole = match stated.cause {
            Cause::Block(ref block) if !self.groups.has_name(block.larger_side()) => {
                Cause::Block(block.with_side(block.smaller_side(), &self.evidence.all))
            }
            Cause::Path { from, to, .. } => {
                Cause::Path { from: from.min(to), to: from.max(to), both: true }
            }
            _ => return stated,
        };
        if whole == stated.cause {
            return stated;
        }
        let mut extended = self.without_bridges(self.score(whole, explained), explained);
        let whole = &extended.cause;
        // It is the same cause, so it pays only the price of a stated one.
        if !self.incumbents.contains(whole) {
            extended.score.value +=
                (1.0 - MODEL.incumbent_price) * whole.price(self.evidence, self.groups);
        }
        if extended.score.value >= stated.score.value { extended } else { stated }
    }

    /// Removes nodes that reach the other side from a block, as long as that improves the score.
    fn without_bridges(&self, found: ScoredCause, explained: &ExplainedPairs) -> ScoredCause {
        let mut best = found;
        for _ in 0..BRIDGES_MAX {
            let Cause::Block(block) = &best.cause else { break };
            let rest = self.bridge(block).and_then(|bridge| block.without(bridge));
            let Some(rest) = rest.filter(|_| best.score.good > 0) else { break };
            let rest = self.score(Cause::Block(rest), explained);
            if rest.score.value <= best.score.value {
                break;
            }
            best = ScoredCause { margin: best.margin, ..rest };
        }
        best
    }

    /// The node whose pairs contradict a block most.
    fn bridge(&self, block: &Block) -> Option<Index> {
        let began = block.began(self.evidence);
        let mut works_with = vec![0; self.evidence.len()];
        for Direction { from, to } in block.directions() {
            for source in from.intersection(&self.evidence.witnesses) {
                for target in self
                    .evidence
                    .works(source, began)
                    .into_iter()
                    .flat_map(|works| works.intersection(to))
                {
                    works_with[source] += 1;
                    works_with[target] += 1;
                }
            }
        }
        let most =
            works_with.iter().enumerate().max_by_key(|(index, works)| (**works, Reverse(*index)));
        most.filter(|(_, works)| **works > 0).map(|(index, _)| index)
    }

    /// Chooses the nodes of a cause so that it explains the evidence best. If a side has a label,
    /// the other side becomes all other nodes without the bridges, if that scores better: some rows
    /// may not show all failures yet.
    pub(super) fn with_best_nodes(
        &self,
        found: ScoredCause,
        explained: &ExplainedPairs,
    ) -> ScoredCause {
        let found = self.with_best_side(found, explained);
        let found = self.without_bridges(found, explained);
        let Cause::Block(block) = &found.cause else { return found };
        let side = block.smaller_side();
        if !self.groups.has_name(side) {
            return found;
        }
        let whole = self.score(Cause::Block(block.with_side(side, &self.evidence.all)), explained);
        let whole = self.without_bridges(whole, explained);
        if whole.score.value > found.score.value {
            ScoredCause { margin: found.margin, ..whole }
        } else {
            found
        }
    }

    /// Splits the side of a block that has no label into groups with a label and single nodes. They
    /// may have nothing in common.
    pub(super) fn split(
        &self,
        whole: &ScoredCause,
        explained: &ExplainedPairs,
    ) -> Vec<ScoredCause> {
        let Cause::Block(block) = &whole.cause else { return Vec::new() };
        let smaller = block.smaller_side();
        let larger = block.larger_side();
        // The larger side may be two zones, or a zone and a dead node. Then the smaller side is cut
        // from each of them.
        let is_larger = self.groups.has_name(smaller);
        if is_larger
            && (self.groups.has_name(larger)
                || !block.from.is_disjoint(&block.to)
                || self.groups.are_all(block))
        {
            return Vec::new();
        }
        let side = if is_larger { larger } else { smaller };
        let part_of = |nodes: &FixedBitSet| match is_larger {
            true => block.with_larger_side(nodes),
            false => block.with_side(nodes, &self.evidence.all),
        };
        let mut groups: Vec<_> = self
            .groups
            .iter()
            .map(|group| (group.nodes.count_ones(..), group))
            .filter(|(size, _)| *size > 1)
            .collect();
        groups.sort_by(|(one, a), (other, b)| other.cmp(one).then_with(|| a.label.cmp(&b.label)));
        // Try the groups of all labels together, and those of each label alone. Groups of different
        // labels may overlap.
        let keys: BTreeSet<_> = groups.iter().map(|(_, group)| Some(group.key)).collect();
        let choices = keys.into_iter().chain([None]).map(|key| {
            let of_key = |group: &&LabelGroup| key.is_none_or(|key| group.key == key);
            let groups = groups.iter().map(|(_, group)| *group).filter(of_key);
            self.split_side(side, groups, is_larger, part_of, explained)
        });
        let value = |parts: &[ScoredCause]| parts.iter().map(|part| part.score.value).sum::<f64>();
        choices
            .max_by(|one, other| value(one).total_cmp(&value(other)))
            .unwrap_or_default()
            .into_iter()
            .map(|part| ScoredCause { margin: part.margin.min(whole.margin), ..part })
            .collect()
    }

    /// Splits a side into those of these groups that lie in it, and the remaining nodes. Each part
    /// explains only pairs that the earlier parts do not explain.
    fn split_side<'g>(
        &self,
        side: &FixedBitSet,
        groups: impl Iterator<Item = &'g LabelGroup>,
        is_larger: bool,
        part_of: impl Fn(&FixedBitSet) -> Block,
        explained: &ExplainedPairs,
    ) -> Vec<ScoredCause> {
        let mut explained = explained.clone();
        let mut parts: Vec<ScoredCause> = Vec::new();
        let mut left = side.clone();
        for group in groups {
            if group.nodes.is_subset(&left) {
                left.difference_with(&group.nodes);
                let part = self.score(Cause::Block(part_of(&group.nodes)), &explained);
                mark(self.evidence, &part.cause, &mut explained);
                parts.push(part);
            }
        }
        // A zone that is cut from nearly all others is a single cut.
        if is_larger && parts.len() > PARTS_MAX {
            return Vec::new();
        }
        for index in left.ones().take(CANDIDATES_MAX) {
            let shapes = [Cause::To(index), Cause::From(index), Cause::Node(index)];
            let scored = shapes.map(|cause| self.score(cause, &explained));
            if let Some(best) =
                scored.into_iter().max_by(|a, b| a.score.value.total_cmp(&b.score.value))
            {
                mark(self.evidence, &best.cause, &mut explained);
                parts.push(best);
            }
        }
        parts
    }

    /// Chooses the nodes on the smaller side of a block so that it explains the evidence best. A
    /// side with a label stays as it is.
    fn with_best_side(&self, found: ScoredCause, explained: &ExplainedPairs) -> ScoredCause {
        let mut best = found;
        for _ in 0..REFINEMENTS_MAX {
            let Cause::Block(block) = &best.cause else { break };
            let side = block.smaller_side();
            if self.groups.has_name(side) {
                break;
            }
            let moves = self.moves(block, explained);
            let most = moves.iter().max_by(|(_, one), (_, other)| one.total_cmp(other));
            let moved = |nodes: &[(Index, f64)]| {
                let mut side = side.clone();
                nodes.iter().for_each(|(node, _)| side.toggle(*node));
                let rest = self.evidence.all.difference(&side).count();
                let is_block = side.count_ones(..) > 1 && rest > 1;
                let block = is_block.then(|| block.with_side(&side, &self.evidence.all))?;
                let moved = self.score(Cause::Block(block), explained);
                (moved.score.value > best.score.value).then_some(moved)
            };
            // Move all nodes at once. If that is no improvement, move only the most promising one.
            let better = moved(&moves).or_else(|| moved(&[*most?]));
            let Some(better) = better else { break };
            best = ScoredCause { margin: best.margin, ..better };
        }
        best
    }

    /// Nodes that should be on the other side of a block, and by how much each move would improve
    /// the score. This is an estimate from the sums over each node's pairs.
    fn moves(&self, block: &Block, explained: &ExplainedPairs) -> Vec<(Index, f64)> {
        let evidence = self.evidence;
        let side = block.smaller_side();
        let rest = evidence.all.difference(side).collect();
        let began = block.began(evidence);
        // Arrays have two values: for pairs with the rest, and for pairs with the side.
        let outwards = f64::from(block.both || *side == block.from);
        let inwards = f64::from(block.both || *side == block.to);
        let (leaving, arriving) = ([outwards, inwards], [inwards, outwards]);
        // The evidence that the pairs of each node are broken.
        let mut broken = vec![[0.0; 2]; evidence.len()];
        // The evidence against that if all of these pairs were good.
        let mut good = [0.0; 2];
        for source in evidence.witnesses.ones() {
            let here = usize::from(side.contains(source));
            let against = contradiction();
            let says = if evidence.works(source, began).is_some() { against } else { 0.0 };
            good[here] += says * arriving[here];
            for (there, nodes) in [&rest, side].into_iter().enumerate() {
                let works = evidence.contradicting(source, nodes, began) as f64;
                broken[source][there] -= works * against * leaving[there];
            }
            for bad in &evidence.bad[source] {
                let there = usize::from(side.contains(bad.target));
                let weight = if explained[source].contains(bad.target) { 0.0 } else { bad.weight };
                broken[source][there] += weight * leaving[there];
                broken[bad.target][here] += (weight + says) * arriving[here];
            }
        }
        let gain = |node: Index| {
            let [with_rest, with_side] = [0, 1].map(|other| broken[node][other] - good[other]);
            // Each node on the side adds to the price.
            let gain = with_rest - with_side - evidence.name_price() / 2.0;
            let gain = if side.contains(node) { -gain } else { gain };
            (gain > 0.0).then_some((node, gain))
        };
        evidence.all.ones().filter_map(gain).collect()
    }
}
