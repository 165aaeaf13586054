//! Groups of nodes that share a label, and the names that they give to the sides of a block.
//!
//! A shorter name has a lower price. A label is cheap, a list of nodes is expensive, and "all other
//! nodes" is free. So the search prefers a block that follows the labels.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use fixedbitset::FixedBitSet;

use crate::model::limits::{ALL_GROUPS_MAX, GROUPS_MAX};
use crate::read::Evidence;
use crate::read::block::Block;

/// A name allows one exception for this many nodes of the side that it names.
const NODES_PER_EXCEPTION: usize = 3;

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
    /// The label as `key=value`.
    pub(crate) label: String,
    /// The index of the label's key.
    pub(crate) key: usize,
    pub(crate) nodes: FixedBitSet,
}

/// The groups of one label key that together have all nodes.
pub(crate) struct LabelPartition {
    pub(crate) key: String,
    pub(crate) parts: Vec<FixedBitSet>,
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
        let Evidence { matrix, all, .. } = evidence;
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

    /// The label keys that divide all nodes into more than two groups.
    pub(crate) fn partitions(&self) -> Vec<LabelPartition> {
        let mut partitions = Vec::new();
        for groups in self.by_label.chunk_by(|a, b| a.key == b.key) {
            let nodes: usize = groups.iter().map(|group| group.nodes.count_ones(..)).sum();
            if groups.len() > 2 && nodes == self.all.count_ones(..) {
                let key = groups[0].label.split('=').next().unwrap_or_default().to_owned();
                let parts = groups.iter().map(|group| group.nodes.clone()).collect();
                partitions.push(LabelPartition { key, parts });
            }
        }
        partitions
    }

    /// The price of naming one group, in nats.
    pub(crate) fn label_price(&self) -> f64 {
        (self.by_label.len().max(2) as f64).ln() + 1.0
    }

    /// Finds the cheapest way to name both sides of a block. `node_price` is the price of one node.
    pub(crate) fn describe(&self, block: &Block, node_price: f64) -> BlockNames {
        let both_named = self.name_both(block, node_price);
        let from_price = self.price(&both_named.from, &block.from, node_price);
        let to_price = self.price(&both_named.to, &block.to, node_price);
        // The more expensive side may be "the rest" instead, without the spared nodes.
        let Some(spared) = self.spared(block) else { return both_named };
        let is_from_named = match from_price.total_cmp(&to_price) {
            // If both cost the same, every bot must make the same choice.
            Ordering::Equal => both_named.from <= both_named.to,
            order => order == Ordering::Less,
        };
        let rest = if is_from_named { &block.to } else { &block.from };
        let price = from_price.min(to_price) + spared as f64 / 2.0 * node_price;
        let are_bridges = self.has_bridges && spared * NODES_PER_EXCEPTION <= rest.count_ones(..);
        let is_rest = spared == 0 || (are_bridges && price < both_named.price);
        if !is_rest {
            both_named
        } else if is_from_named {
            BlockNames { from: both_named.from, to: SideName::Rest, price }
        } else {
            BlockNames { from: SideName::Rest, to: both_named.to, price }
        }
    }

    /// Names each side of a block by itself.
    pub(crate) fn name_both(&self, block: &Block, node_price: f64) -> BlockNames {
        let from = self.name(&block.from);
        let to = self.name(&block.to);
        let price =
            self.price(&from, &block.from, node_price) + self.price(&to, &block.to, node_price);
        BlockNames { from, to, price }
    }

    /// Whether a label names this set of nodes.
    pub(crate) fn has_name(&self, side: &FixedBitSet) -> bool {
        self.name(side) != SideName::Nodes
    }

    /// Whether a label names these nodes, or all others.
    pub(crate) fn are_whole(&self, side: &FixedBitSet) -> bool {
        if self.has_name(side) {
            return true;
        }
        let rest: FixedBitSet = self.all.difference(side).collect();
        rest.count_ones(..) > 1 && self.iter().any(|group| group.nodes.ones().eq(rest.ones()))
    }

    /// Whether a block is equivalent to a single node, or to the path between two nodes.
    pub(crate) fn is_of_one(&self, block: &Block) -> bool {
        let has_one_source = block.from.count_ones(..) == 1;
        let has_one_target = block.to.count_ones(..) == 1;
        let is_path = has_one_source && has_one_target;
        is_path || ((has_one_source || has_one_target) && self.are_all(block))
    }

    /// Whether the two sides are all nodes.
    pub(crate) fn are_all(&self, block: &Block) -> bool {
        self.spared(block) == Some(0)
    }

    /// How many present nodes are on neither side; `None` if the sides overlap. For nodes that are
    /// not present it is unknown to which side they belong.
    fn spared(&self, block: &Block) -> Option<usize> {
        if !block.from.is_disjoint(&block.to) {
            return None;
        }
        let present = self.present.intersection(&self.all);
        Some(
            present.filter(|node| !block.from.contains(*node) && !block.to.contains(*node)).count(),
        )
    }

    /// The label that fits a side best, if any does.
    fn name(&self, side: &FixedBitSet) -> SideName {
        if let Some(group) = self.iter().find(|group| group.nodes == *side) {
            return SideName::Label(group.label.clone());
        }
        let size = side.count_ones(..);
        let around = self.iter().filter(|group| side.is_subset(&group.nodes));
        let Some(smallest) = around.min_by_key(|group| group.nodes.count_ones(..)) else {
            return SideName::Nodes;
        };
        let missing = smallest.nodes.count_ones(..) - size;
        if size > 1 && missing * NODES_PER_EXCEPTION <= size {
            SideName::LabelBut(smallest.label.clone(), missing)
        } else {
            SideName::Nodes
        }
    }

    /// The price of the name of a side, in nats.
    fn price(&self, name: &SideName, side: &FixedBitSet, node_price: f64) -> f64 {
        match name {
            SideName::Label(_) => self.label_price(),
            SideName::LabelBut(_, missing) => self.label_price() + *missing as f64 * node_price,
            SideName::Rest => 0.0,
            SideName::Nodes => (1.0 + side.count_ones(..) as f64 / 2.0) * node_price,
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
