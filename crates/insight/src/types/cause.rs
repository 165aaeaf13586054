//! Possible causes of bad pairs, and the pairs that each cause breaks.
//!
//! Every cause breaks a rectangle of the matrix: all pairs from some nodes to some nodes, in one
//! direction or both. A node that is down is a column. A node whose outgoing connections fail is a
//! row. A partition is a block, and a broken path is a single cell. So the same score applies to
//! every cause. A cause that all paths share is the whole matrix, or all of it but the pairs within
//! each zone.

use fixedbitset::FixedBitSet;

use crate::read::block::Block;
use crate::read::groups::{LabelGroups, LabelPartition};
use crate::read::matrix::Index;
use crate::read::{Evidence, empty};

// The price of a cause is that of the names in it, plus these nats for its shape. Of two causes that
// explain the same pairs, the one that claims less is cheaper.

/// The price of each direction that a cause of one node breaks, and of the second one of a path.
const DIRECTION_PRICE: f64 = 1.0;
/// A cause that all groups of a label share costs this much more than a single group. So it is only
/// chosen if several groups show it.
const SHARED_BY_LABEL_PRICE: f64 = 1.0;
/// The price of what all paths share, or all paths between groups without a label.
const SHARED_PRICE: f64 = 3.0;
/// A zone rarely has a single host, unless the zones have at most this many hosts on average.
const SMALL_ZONE_HOSTS: f64 = 3.0;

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
    /// Something that all paths between some groups share, such as the core of the network.
    Shared {
        /// The key of the label that makes the groups.
        label: Option<String>,
        /// The groups. Without any, the cause is on all paths.
        parts: Vec<FixedBitSet>,
    },
}

impl Cause {
    pub(crate) const EVERYWHERE: Self = Self::Shared { label: None, parts: Vec::new() };

    /// The causes that all paths share, or all paths between the groups of one label.
    pub(crate) fn shared(evidence: &Evidence<'_>, groups: &LabelGroups) -> Vec<Self> {
        let mut causes = Vec::new();
        if evidence.all.count_ones(..) > 2 {
            causes.push(Self::EVERYWHERE);
        }
        for LabelPartition { key, parts } in groups.partitions() {
            causes.push(Self::Shared { label: Some(key), parts });
        }
        causes
    }

    /// The simplest cause that breaks the pairs between two sides, in both directions. `None` if a
    /// side is empty.
    pub(crate) fn between(
        one: &FixedBitSet,
        other: &FixedBitSet,
        evidence: &Evidence<'_>,
    ) -> Option<Self> {
        let first_of_one = one.minimum()?;
        let first_of_other = other.minimum()?;
        let all_but_one = evidence.all.count_ones(..) - 1;
        Some(match (one.count_ones(..), other.count_ones(..)) {
            (1, 1) => Self::two_way_path(first_of_one, first_of_other),
            (1, others) if others == all_but_one => Self::Node(first_of_one),
            (others, 1) if others == all_but_one => Self::Node(first_of_other),
            _ => Self::Block(Block::between(resized(one, evidence), resized(other, evidence))),
        })
    }

    /// The path between two nodes in both directions. Their order does not matter.
    pub(crate) fn two_way_path(one: Index, other: Index) -> Self {
        Self::Path { from: one.min(other), to: one.max(other), both: true }
    }

    /// The pairs that the cause breaks.
    pub(crate) fn block(&self, evidence: &Evidence<'_>) -> Block {
        match *self {
            Self::To(node) => Block::one_way(all_but(node, evidence), only(node, evidence)),
            Self::From(node) => Block::one_way(only(node, evidence), all_but(node, evidence)),
            Self::Node(node) => Block::two_way(only(node, evidence), all_but(node, evidence)),
            Self::Block(ref block) => block.clone(),
            Self::Path { from, to, both: false } => {
                Block::one_way(only(from, evidence), only(to, evidence))
            }
            Self::Path { from, to, both: true } => {
                Block::two_way(only(from, evidence), only(to, evidence))
            }
            Self::Shared { ref parts, .. } => Block::across(parts, &evidence.all),
        }
    }

    /// Whether it is on all paths between groups that have no label.
    pub(crate) fn is_between_unnamed_groups(&self) -> bool {
        matches!(self, Self::Shared { label: None, parts } if !parts.is_empty())
    }

    /// The node that it blames, if it is a single one.
    pub(crate) fn node(&self) -> Option<Index> {
        if let Self::To(node) | Self::From(node) | Self::Node(node) = self {
            Some(*node)
        } else {
            None
        }
    }

    /// Whether both blame the same node, or are blocks between the same sides, in any direction.
    pub(crate) fn has_same_culprit(&self, other: &Self) -> bool {
        if let Self::Block(own) = self
            && let Self::Block(other) = other
        {
            return (own.from == other.from && own.to == other.to)
                || (own.from == other.to && own.to == other.from);
        }
        self.node().is_some() && self.node() == other.node()
    }

    /// The price of the cause in the score, in nats. Naming one path of n² costs more than naming
    /// one node of n. A group with a label costs less than a group without one.
    pub(crate) fn price(&self, evidence: &Evidence<'_>, groups: &LabelGroups) -> f64 {
        let name = evidence.name_price();
        match self {
            Self::To(_) | Self::From(_) => name + DIRECTION_PRICE,
            Self::Node(_) => name + 2.0 * DIRECTION_PRICE,
            Self::Path { both: false, .. } => 2.0 * name,
            Self::Path { both: true, .. } => 2.0 * name + DIRECTION_PRICE,
            Self::Block(block) => name + groups.describe(block, name).price,
            Self::Shared { label: Some(_), .. } => {
                name + groups.label_price() + SHARED_BY_LABEL_PRICE
            }
            Self::Shared { label: None, parts } => {
                name + SHARED_PRICE + parts_price(parts, evidence)
            }
        }
    }
}

/// The price of saying which node is in which part, in nats.
fn parts_price(parts: &[FixedBitSet], evidence: &Evidence<'_>) -> f64 {
    let all = evidence.all.count_ones(..) as f64;
    let has_large_zones = all > SMALL_ZONE_HOSTS * parts.len() as f64;
    let single_host_price = if has_large_zones { 2.0 * evidence.name_price() } else { 0.0 };
    let mut price = 0.0;
    for part in parts {
        let size = part.count_ones(..) as f64;
        let surcharge = if size > 1.0 { 0.0 } else { single_host_price };
        price += size * (all / size).ln() + surcharge;
    }
    price
}

fn only(node: Index, evidence: &Evidence<'_>) -> FixedBitSet {
    let mut set = empty(evidence.matrix);
    set.insert(node);
    set
}

fn all_but(node: Index, evidence: &Evidence<'_>) -> FixedBitSet {
    let mut set = evidence.all.clone();
    set.remove(node);
    set
}

/// The same set with room for all nodes. Only sets of the same length can be equal.
fn resized(side: &FixedBitSet, evidence: &Evidence<'_>) -> FixedBitSet {
    let mut side = side.clone();
    side.grow(evidence.len());
    side
}
