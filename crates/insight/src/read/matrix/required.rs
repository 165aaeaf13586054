//! The pairs that the rules of this bot require.

use std::collections::BTreeMap;

use canary_core::Record;
use canary_core::reach::{Need, Role, Rules};
use fixedbitset::FixedBitSet;

use super::Index;

/// The rules, applied to all nodes. Nodes with equal roles share one class.
#[derive(Debug, Default)]
pub(crate) struct Required {
    rules: Rules,
    /// Empty if there are no rules.
    classes: Vec<Class>,
    /// By node: the position of its class.
    class_of: Vec<usize>,
}

/// Nodes with the same role. Their sets may include the nodes themselves.
#[derive(Debug)]
pub(crate) struct Class {
    pub(crate) nodes: FixedBitSet,
    /// The nodes that they must reach.
    targets: FixedBitSet,
    /// Those, and the nodes that must reach them.
    peers: FixedBitSet,
    /// The targets of each rule that starts at them, by the position of the rule.
    pub(crate) by_rule: BTreeMap<usize, FixedBitSet>,
}

impl Required {
    /// Applies rules to nodes whose indexes are below `len`.
    pub(super) fn new<'a>(
        rules: &Rules,
        nodes: impl Iterator<Item = (Index, &'a Record)>,
        len: usize,
    ) -> Self {
        if rules.is_empty() {
            return Self::default();
        }
        let empty = FixedBitSet::with_capacity(len);
        let mut by_role: BTreeMap<Role, FixedBitSet> = BTreeMap::new();
        for (index, record) in nodes {
            by_role.entry(rules.role(record)).or_insert_with(|| empty.clone()).insert(index);
        }
        let mut required =
            Self { rules: rules.clone(), classes: Vec::new(), class_of: vec![0; len] };
        for (role, nodes) in &by_role {
            let mut class = Class {
                nodes: nodes.clone(),
                targets: empty.clone(),
                peers: empty.clone(),
                by_rule: BTreeMap::new(),
            };
            for (other_role, others) in &by_role {
                if rules.need(role, other_role) == Need::Required {
                    class.targets.union_with(others);
                }
                if rules.need(other_role, role) == Need::Required {
                    class.peers.union_with(others);
                }
                for rule in rules.matching(role, other_role) {
                    class.by_rule.entry(rule).or_insert_with(|| empty.clone()).union_with(others);
                }
            }
            class.peers.union_with(&class.targets);
            nodes.ones().for_each(|node| required.class_of[node] = required.classes.len());
            required.classes.push(class);
        }
        required
    }

    pub(crate) fn rules(&self) -> &Rules {
        &self.rules
    }

    pub(crate) fn classes(&self) -> &[Class] {
        &self.classes
    }

    fn class(&self, node: Index) -> Option<&Class> {
        self.classes.get(*self.class_of.get(node)?)
    }

    /// The nodes that a source must reach, perhaps with itself. `None` stands for all nodes.
    pub(crate) fn targets(&self, source: Index) -> Option<&FixedBitSet> {
        Some(&self.class(source)?.targets)
    }

    /// The same with the nodes that must reach it.
    pub(crate) fn peers(&self, node: Index) -> Option<&FixedBitSet> {
        Some(&self.class(node)?.peers)
    }

    /// Whether a pair is required.
    pub(crate) fn has(&self, source: Index, target: Index) -> bool {
        self.targets(source).is_none_or(|targets| targets.contains(target))
    }

    /// The nodes from which news can get to `start` over required pairs, if only the nodes `through`
    /// pass it on. A connection carries news in both directions.
    pub(super) fn connected(&self, start: Index, through: &FixedBitSet) -> FixedBitSet {
        let mut found = FixedBitSet::with_capacity(self.class_of.len());
        found.insert(start);
        let mut waiting = vec![start];
        while let Some(node) = waiting.pop() {
            let Some(peers) = self.peers(node) else { continue };
            if !peers.is_subset(&found) {
                waiting.extend(peers.difference(&found).filter(|peer| through.contains(*peer)));
                found.union_with(peers);
            }
        }
        found
    }
}
