//! Changes the nodes of a cause so that it explains the evidence best.
//!
//! The rows arrive one after the other, so a candidate rarely has exactly the right nodes. This file
//! extends it, moves nodes between its sides, removes *bridges* (nodes that reach both sides), or
//! splits it into several causes. A change stays only if the score does not get worse.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::{ExplainedPairs, OutageSearch, ScoredCause, total_value};
use crate::find::search::moves::{Move, promising_moves};
use crate::model::limits::{BRIDGES_MAX, CANDIDATES_MAX, PARTS_MAX, REFINEMENTS_MAX};
use crate::read::block::{Block, Direction};
use crate::read::groups::LabelGroup;
use crate::read::matrix::Index;
use crate::types::cause::Cause;

/// The side of a block that is split.
#[derive(Clone, Copy, PartialEq, Eq)]
enum SplitSide {
    /// Each part is cut from all other nodes.
    Smaller,
    /// The smaller side is cut from each part. The parts may be two zones, or a zone and a dead
    /// node.
    Larger,
}

impl OutageSearch<'_> {
    /// Extends a stated block to all other nodes but bridges, and a path to both directions, if that
    /// explains the evidence as well. Some pairs had not been measured when it was stated.
    pub(super) fn extended(&self, stated: ScoredCause, explained: &ExplainedPairs) -> ScoredCause {
        let whole = match stated.cause {
            Cause::Block(ref block) if !self.groups.has_name(block.larger_side()) => {
                Cause::Block(block.with_side(block.smaller_side(), &self.evidence.all))
            }
            Cause::Path { from, to, .. } => Cause::two_way_path(from, to),
            _ => return stated,
        };
        if whole == stated.cause {
            return stated;
        }
        let mut extended = self.without_bridges(self.score(whole, explained), explained);
        // It is the same cause, so it pays only the price of a stated one.
        if !self.incumbents.contains(&extended.cause) {
            extended.score.value += self.incumbent_discount(&extended.cause);
        }
        if extended.score.value >= stated.score.value { extended } else { stated }
    }

    /// Removes nodes that reach the other side from a block, as long as that improves the score.
    fn without_bridges(&self, found: ScoredCause, explained: &ExplainedPairs) -> ScoredCause {
        let mut best = found;
        for _ in 0..BRIDGES_MAX {
            let Cause::Block(block) = &best.cause else { break };
            if best.score.good == 0 {
                break;
            }
            let Some(bridge) = self.bridge(block) else { break };
            let Some(rest) = block.without(bridge) else { break };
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
                let Some(reached) = self.evidence.works(source, began) else { continue };
                for target in reached.intersection(to) {
                    works_with[source] += 1;
                    works_with[target] += 1;
                }
            }
        }
        let nodes = (0..works_with.len()).filter(|node| works_with[*node] > 0);
        nodes.max_by_key(|node| (works_with[*node], Reverse(*node)))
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
        let Some(side) = self.side_to_split(block) else { return Vec::new() };
        let mut groups: Vec<&LabelGroup> =
            self.groups.iter().filter(|group| group.nodes.count_ones(..) > 1).collect();
        groups.sort_by_cached_key(|group| (Reverse(group.nodes.count_ones(..)), &group.label));
        // Try the groups of each label alone, and those of all labels together. Groups of different
        // labels may overlap.
        let keys: BTreeSet<usize> = groups.iter().map(|group| group.key).collect();
        let mut choices = Vec::new();
        for key in keys {
            let of_key = groups.iter().copied().filter(|group| group.key == key);
            choices.push(self.split_side(block, side, of_key, explained));
        }
        choices.push(self.split_side(block, side, groups.into_iter(), explained));
        let best = choices.into_iter().max_by(|a, b| total_value(a).total_cmp(&total_value(b)));
        let mut parts = best.unwrap_or_default();
        for part in &mut parts {
            part.margin = part.margin.min(whole.margin);
        }
        parts
    }

    /// The side of a block that has no name, the smaller one first.
    fn side_to_split(&self, block: &Block) -> Option<SplitSide> {
        if !self.groups.has_name(block.smaller_side()) {
            return Some(SplitSide::Smaller);
        }
        let may_split = !self.groups.has_name(block.larger_side())
            && block.from.is_disjoint(&block.to)
            && !self.groups.are_all(block);
        may_split.then_some(SplitSide::Larger)
    }

    /// Splits a side into those of these groups that lie in it, and the remaining nodes. Each part
    /// explains only pairs that the earlier parts do not explain.
    fn split_side<'g>(
        &self,
        block: &Block,
        side: SplitSide,
        groups: impl Iterator<Item = &'g LabelGroup>,
        explained: &ExplainedPairs,
    ) -> Vec<ScoredCause> {
        let mut explained = explained.clone();
        let mut parts: Vec<ScoredCause> = Vec::new();
        let mut left = match side {
            SplitSide::Smaller => block.smaller_side().clone(),
            SplitSide::Larger => block.larger_side().clone(),
        };
        for group in groups {
            if !group.nodes.is_subset(&left) {
                continue;
            }
            left.difference_with(&group.nodes);
            let part = match side {
                SplitSide::Smaller => block.with_side(&group.nodes, &self.evidence.all),
                SplitSide::Larger => block.with_larger_side(&group.nodes),
            };
            let part = self.score(Cause::Block(part), &explained);
            self.mark(&part.cause, &mut explained);
            parts.push(part);
        }
        // A zone that is cut from nearly all others is a single cut.
        if side == SplitSide::Larger && parts.len() > PARTS_MAX {
            return Vec::new();
        }
        for node in left.ones().take(CANDIDATES_MAX) {
            let shapes = [Cause::To(node), Cause::From(node), Cause::Node(node)];
            let scored = shapes.into_iter().map(|cause| self.score(cause, &explained));
            if let Some(best) = scored.max_by(|a, b| a.score.value.total_cmp(&b.score.value)) {
                self.mark(&best.cause, &mut explained);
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
            if self.groups.has_name(block.smaller_side()) {
                break;
            }
            let moves = promising_moves(block, self.evidence, explained);
            // Move all nodes at once. If that is no improvement, move only the most promising one.
            let mut better = self.improved(block, best.score.value, &moves, explained);
            if better.is_none()
                && let Some(most) = moves.iter().max_by(|a, b| a.gain.total_cmp(&b.gain))
            {
                better = self.improved(block, best.score.value, &[*most], explained);
            }
            let Some(better) = better else { break };
            best = ScoredCause { margin: best.margin, ..better };
        }
        best
    }

    /// The block after some moves, if both sides keep several nodes and it exceeds its old `value`.
    fn improved(
        &self,
        block: &Block,
        value: f64,
        moves: &[Move],
        explained: &ExplainedPairs,
    ) -> Option<ScoredCause> {
        let mut side = block.smaller_side().clone();
        for one in moves {
            side.toggle(one.node);
        }
        if side.count_ones(..) < 2 || self.evidence.all.difference(&side).count() < 2 {
            return None;
        }
        let moved = self.score(Cause::Block(block.with_side(&side, &self.evidence.all)), explained);
        (moved.score.value > value).then_some(moved)
    }
}
