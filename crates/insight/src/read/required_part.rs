//! The part of a block that the rules require.
//!
//! With rules, several blocks can have the same measured pairs. If only `tier=app` dials `tier=db`,
//! "from all others to `tier=db`" and "from `tier=app` to `tier=db`" are one cause.

use fixedbitset::FixedBitSet;

use crate::read::block::Block;
use crate::read::{Evidence, empty};

impl Evidence<'_> {
    /// A block without the nodes that have no required pair in it. `None` if there are no such
    /// nodes, or if a side is silent: all nodes have lost that side, whichever of them dial it.
    pub(crate) fn required_part(&self, block: &Block) -> Option<Block> {
        if self.matrix.required().rules().is_empty() || block.silent_side(self).is_some() {
            return None;
        }
        let mut ends = empty(self.matrix);
        for direction in block.directions() {
            for source in direction.from.ones() {
                let targets = self.required_targets(source, block);
                ends.union_with(&targets);
                ends.extend((!targets.is_clear()).then_some(source));
            }
        }
        let from = &block.from & &ends;
        let to = &block.to & &ends;
        if from.is_clear() || to.is_clear() || (from == block.from && to == block.to) {
            return None;
        }
        Some(if block.both { Block::two_way(from, to) } else { Block::one_way(from, to) })
    }

    /// Whether the rules make two blocks equal.
    pub(crate) fn have_same_required_pairs(&self, one: &Block, other: &Block) -> bool {
        !self.matrix.required().rules().is_empty()
            && self.all.ones().all(|source| {
                self.required_targets(source, one) == self.required_targets(source, other)
            })
    }

    fn required_targets(&self, source: usize, block: &Block) -> FixedBitSet {
        let Some(direction) = block.directions().find(|way| way.from.contains(source)) else {
            return empty(self.matrix);
        };
        let mut targets = self.matrix.required().targets(source).unwrap_or(&self.all).clone();
        targets.intersect_with(direction.to);
        targets.remove(source);
        targets
    }
}
