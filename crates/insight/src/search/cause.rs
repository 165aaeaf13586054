//! Possible causes of bad pairs, and the pairs that each cause breaks.
//!
//! Every cause breaks a rectangle of the matrix: all pairs from some nodes to some nodes, in one
//! direction or both. A node that is down is a column. A node whose outgoing connections fail is a
//! row. A partition is a block, and a broken path is a single cell. So the same score applies to
//! every cause. A cause that all paths share is the whole matrix, or all of it but the pairs within
//! each zone.

use fixedbitset::FixedBitSet;

use crate::evidence::Evidence;
use crate::evidence::block::Block;
use crate::evidence::matrix::Index;
use crate::search::groups::LabelGroups;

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
        let by_label =
            groups.partitions().map(|(key, parts)| Self::Shared { label: Some(key), parts });
        (evidence.all.count_ones(..) > 2)
            .then_some(Self::EVERYWHERE)
            .into_iter()
            .chain(by_label)
            .collect()
    }

    /// The simplest cause that breaks the pairs between two sides, in both directions.
    pub(crate) fn between(
        one: &FixedBitSet,
        other: &FixedBitSet,
        evidence: &Evidence<'_>,
    ) -> Option<Self> {
        let (a, b) = (one.minimum()?, other.minimum()?);
        let rest = evidence.all.count_ones(..) - 1;
        Some(match (one.count_ones(..), other.count_ones(..)) {
            (1, 1) => Self::Path { from: a.min(b), to: a.max(b), both: true },
            (1, others) if others == rest => Self::Node(a),
            (others, 1) if others == rest => Self::Node(b),
            _ => {
                let sized = |side: &FixedBitSet| {
                    let mut side = side.clone();
                    side.grow(evidence.len());
                    side
                };
                Self::Block(Block::between(sized(one), sized(other)))
            }
        })
    }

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
            Self::To(index) => Block::one_way(all_but(*index), only(*index)),
            Self::From(index) => Block::one_way(only(*index), all_but(*index)),
            Self::Node(index) => Block::new(only(*index), all_but(*index), true),
            Self::Block(block) => block.clone(),
            Self::Path { from, to, both } => Block::new(only(*from), only(*to), *both),
            Self::Shared { parts, .. } => Block::across(parts, &evidence.all),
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

    /// A block in both directions between the same sides; `None` for any other cause.
    pub(crate) fn both_ways(&self) -> Option<Block> {
        let Self::Block(block) = self else { return None };
        Some(Block::between(block.from.clone(), block.to.clone()))
    }

    /// The price of the cause in the score, in nats. Naming one path of n² costs more than naming
    /// one node of n. A group with a label costs less than a group without one.
    pub(crate) fn price(&self, evidence: &Evidence<'_>, groups: &LabelGroups) -> f64 {
        let name = evidence.name_price();
        match self {
            Self::To(_) | Self::From(_) => name + 1.0,
            Self::Node(_) => name + 2.0,
            Self::Path { both, .. } => 2.0 * name + if *both { 1.0 } else { 0.0 },
            Self::Block(block) => name + groups.describe(block, name).price,
            // More than a single group, so that it is only chosen if several groups show it.
            Self::Shared { label: Some(_), .. } => name + groups.label_price() + 1.0,
            Self::Shared { parts, .. } => {
                let all = evidence.all.count_ones(..) as f64;
                let sizes = parts.iter().map(|part| part.count_ones(..) as f64);
                // A zone rarely has a single host, unless the mesh has hardly more hosts than zones.
                let alone = if all > 3.0 * parts.len() as f64 { 2.0 * name } else { 0.0 };
                let of_part =
                    |size: f64| size * (all / size).ln() + if size > 1.0 { 0.0 } else { alone };
                name + 3.0 + sizes.map(of_part).sum::<f64>()
            }
        }
    }
}
