//! Possible causes of bad pairs, and the pairs that each cause breaks.
//!
//! Every cause breaks a rectangle of the matrix: all pairs from some nodes to some nodes, in one
//! direction or both. A node that is down is a column. A node whose outgoing connections fail is a
//! row. A partition is a block, and a broken path is a single cell. So the same score applies to
//! every cause.

use fixedbitset::FixedBitSet;

use crate::evidence::Evidence;
use crate::evidence::matrix::Index;
use crate::search::block::Block;
use crate::search::groups::Groups;

/// A possible cause of bad pairs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Cause {
    /// No other node reaches this node.
    To(Index),
    /// This node reaches no other node.
    From(Index),
    /// Both: this node reaches no other node, and no other node reaches it.
    Node(Index),
    /// The paths from some nodes to some others, or in both directions.
    Block(Block),
    /// The path from one node to another, or in both directions.
    Path {
        /// The node that measures.
        from: Index,
        /// The node that is measured.
        to: Index,
        /// Whether both directions are broken.
        both: bool,
    },
}

impl Cause {
    /// The pairs that the cause breaks.
    pub(crate) fn block(&self, evidence: &Evidence<'_>) -> Block {
        let only = |index: Index| {
            let mut set = FixedBitSet::with_capacity(evidence.len());
            set.set(index, true);
            set
        };
        let all_but = |index: Index| {
            let mut set = evidence.all.clone();
            set.set(index, false);
            set
        };
        match self {
            Self::To(index) => Block { from: all_but(*index), to: only(*index), both: false },
            Self::From(index) => Block { from: only(*index), to: all_but(*index), both: false },
            Self::Node(index) => Block { from: only(*index), to: all_but(*index), both: true },
            Self::Block(block) => block.clone(),
            Self::Path { from, to, both } => {
                Block { from: only(*from), to: only(*to), both: *both }
            }
        }
    }

    /// A block in both directions between the same sides; `None` for any other cause.
    pub(crate) fn both_ways(&self) -> Option<Block> {
        let Self::Block(block) = self else { return None };
        Some(Block::between(block.from.clone(), block.to.clone()))
    }

    /// The price of the cause in the score, in nats. Naming one path of n² costs more than naming
    /// one node of n. A group with a label costs less than a group without one.
    pub(crate) fn price(&self, evidence: &Evidence<'_>, groups: &Groups) -> f64 {
        let name = evidence.name_price();
        match self {
            Self::To(_) | Self::From(_) => name + 1.0,
            Self::Node(_) => name + 2.0,
            Self::Path { both, .. } => 2.0 * name + if *both { 1.0 } else { 0.0 },
            Self::Block(block) => name + groups.describe(block, name).price,
        }
    }
}
