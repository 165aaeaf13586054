//! Groups of nodes that share a label.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use fixedbitset::FixedBitSet;

use crate::evidence::Evidence;
use crate::evidence::block::Block;
use crate::limits::{ALL_GROUPS_MAX, GROUPS_MAX};

/// Groups by label.
#[derive(Debug)]
pub(crate) struct LabelGroups {
    by_label: Vec<LabelGroup>,
    /// Expected nodes: those that are present, and those that are missing.
    all: FixedBitSet,
    /// Those of them that are present.
    present: FixedBitSet,
    /// Whether a few nodes may be on neither side of a block.
    has_bridges: bool,
}

/// The nodes with one label.
#[derive(Clone, Debug)]
pub(crate) struct LabelGroup {
    pub(crate) label: String,
    /// The index of the label's key.
    pub(crate) key: usize,
    pub(crate) nodes: FixedBitSet,
}

/// How a set of nodes can be named.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum SideName {
    /// All nodes with this label.
    Label(String),
    /// All nodes with this label except this many.
    LabelBut(String, usize),
    /// All nodes that are not on the other side, or all but a few of them.
    Rest,
    /// Only by the names of its nodes.
    Nodes,
}

impl LabelGroups {
    /// Builds the groups of all expected nodes. A label makes no group if every node has it, or if
    /// its values identify single nodes.
    pub(crate) fn from_labels(evidence: &Evidence<'_>) -> Self {
        let (matrix, all) = (evidence.matrix, &evidence.all);
        let mut keys: BTreeMap<&str, BTreeMap<&str, FixedBitSet>> = BTreeMap::new();
        for (index, node) in matrix.nodes().filter(|(index, _)| all.contains(*index)) {
            for (key, value) in node.record.labels.iter() {
                let values = keys.entry(key).or_default();
                let nodes =
                    values.entry(value).or_insert_with(|| FixedBitSet::with_capacity(matrix.len()));
                nodes.set(index, true);
            }
        }
        let mut groups = Vec::new();
        for (number, (key, values)) in keys.into_iter().enumerate() {
            let is_grouping =
                values.len() <= GROUPS_MAX && values.values().any(|nodes| nodes.count_ones(..) > 1);
            if !is_grouping || groups.len() + values.len() > ALL_GROUPS_MAX {
                continue;
            }
            for (value, nodes) in values {
                if nodes != *all {
                    groups.push(LabelGroup { label: format!("{key}={value}"), key: number, nodes });
                }
            }
        }
        let has_bridges = evidence.layer.is_hard();
        let present = evidence.present.clone();
        Self { by_label: groups, all: all.clone(), present, has_bridges }
    }

    /// Whether no label makes a group.
    pub(crate) fn is_empty(&self) -> bool {
        self.by_label.is_empty()
    }

    /// All groups.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &LabelGroup> {
        self.by_label.iter()
    }

    /// The key and the groups of each label that divides all nodes into more than two groups.
    pub(crate) fn partitions(&self) -> impl Iterator<Item = (String, Vec<FixedBitSet>)> {
        let is_whole = |groups: &&[LabelGroup]| {
            let nodes: usize = groups.iter().map(|group| group.nodes.count_ones(..)).sum();
            groups.len() > 2 && nodes == self.all.count_ones(..)
        };
        self.by_label.chunk_by(|a, b| a.key == b.key).filter(is_whole).map(|groups| {
            let key = groups[0].label.split('=').next().unwrap_or_default().to_owned();
            (key, groups.iter().map(|group| group.nodes.clone()).collect())
        })
    }

    /// The price of naming one group, in nats.
    pub(crate) fn label_price(&self) -> f64 {
        (self.by_label.len().max(2) as f64).ln() + 1.0
    }

    /// Finds the cheapest way to name both sides of a block. `name` is the price of one node.
    pub(crate) fn describe(&self, block: &Block, name: f64) -> BlockNames {
        let (from, to) = (self.name(&block.from), self.name(&block.to));
        let (from_price, to_price) =
            (self.price(&from, &block.from, name), self.price(&to, &block.to, name));
        let apart = BlockNames { from, to, price: from_price + to_price };
        let Some(spared) = self.spared(block) else { return apart };
        // If both cost the same, every bot must make the same choice.
        let is_from_named = match from_price.total_cmp(&to_price) {
            Ordering::Equal => apart.from <= apart.to,
            order => order == Ordering::Less,
        };
        let (named, rest) =
            if is_from_named { (&apart.from, &block.to) } else { (&apart.to, &block.from) };
        let price = from_price.min(to_price) + spared as f64 / 2.0 * name;
        let is_rest = spared == 0
            || (self.has_bridges && spared * 3 <= rest.count_ones(..) && price < apart.price);
        match (is_rest, named.clone()) {
            (false, _) => apart,
            (true, from) if is_from_named => BlockNames { from, to: SideName::Rest, price },
            (true, to) => BlockNames { from: SideName::Rest, to, price },
        }
    }

    /// Whether a label names this set of nodes.
    pub(crate) fn has_name(&self, side: &FixedBitSet) -> bool {
        self.name(side) != SideName::Nodes
    }

    /// Whether a label names these nodes, or all others.
    pub(crate) fn are_whole(&self, side: &FixedBitSet) -> bool {
        let rest: FixedBitSet = self.all.difference(side).collect();
        let is_rest = |group: &LabelGroup| group.nodes.ones().eq(rest.ones());
        self.has_name(side) || rest.count_ones(..) > 1 && self.by_label.iter().any(is_rest)
    }

    /// Whether a block is equivalent to a single node, or to the path between two nodes.
    pub(crate) fn is_of_one(&self, block: &Block) -> bool {
        let (from, to) = (block.from.count_ones(..), block.to.count_ones(..));
        (from == 1 && to == 1) || ((from == 1 || to == 1) && self.are_all(block))
    }

    /// Whether the two sides are all nodes.
    pub(crate) fn are_all(&self, block: &Block) -> bool {
        self.spared(block) == Some(0)
    }

    /// How many present nodes are on neither side; `None` if the sides overlap. For nodes that are
    /// not present it is unknown to which side they belong.
    fn spared(&self, block: &Block) -> Option<usize> {
        let is_spared = |node: &usize| !block.from.contains(*node) && !block.to.contains(*node);
        let spared = self.present.intersection(&self.all).filter(is_spared);
        block.from.is_disjoint(&block.to).then(|| spared.count())
    }

    fn name(&self, side: &FixedBitSet) -> SideName {
        let size = side.count_ones(..);
        if let Some(group) = self.by_label.iter().find(|group| group.nodes == *side) {
            return SideName::Label(group.label.clone());
        }
        let near = self.by_label.iter().filter_map(|group| {
            let missing = group.nodes.difference(side).count();
            let is_near = side.is_subset(&group.nodes) && missing * 3 <= size && size > 1;
            is_near.then_some((missing, group))
        });
        match near.min_by_key(|(missing, _)| *missing) {
            Some((missing, group)) => SideName::LabelBut(group.label.clone(), missing),
            None => SideName::Nodes,
        }
    }

    fn price(&self, named: &SideName, side: &FixedBitSet, name: f64) -> f64 {
        let label = self.label_price();
        match named {
            SideName::Label(_) => label,
            SideName::LabelBut(_, missing) => label + *missing as f64 * name,
            SideName::Rest => 0.0,
            SideName::Nodes => (1.0 + side.count_ones(..) as f64 / 2.0) * name,
        }
    }
}

/// The names of both sides of a block, and their price.
#[derive(Debug)]
pub(crate) struct BlockNames {
    pub(crate) from: SideName,
    pub(crate) to: SideName,
    pub(crate) price: f64,
}
