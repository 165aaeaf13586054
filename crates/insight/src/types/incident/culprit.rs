//! The culprit of an incident, and the pairs that it explains.

use std::collections::BTreeSet;
use std::fmt;

use canary_core::NodeName;

use crate::read::NamedPair;

/// The node, path or address that an incident blames.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Culprit {
    /// A node.
    Node(NodeName),
    /// Several nodes.
    Nodes(Group),
    /// The path from one node to another, or in both directions.
    Path {
        /// The node that measures.
        source: NodeName,
        /// The node that is measured.
        target: NodeName,
        /// Whether both directions are affected. Then the names are sorted.
        both_ways: bool,
    },
    /// The paths from one group to another, or in both directions.
    Groups {
        /// The nodes that measure.
        from: Group,
        /// The nodes that are measured.
        to: Group,
        /// Whether both directions are affected.
        both_ways: bool,
    },
    /// An address, such as a target to join at.
    Target(String),
}

impl Culprit {
    /// That of an incident which no bot knows any more. No check or target has this text.
    pub fn unknown() -> Self {
        Self::Target("unknown".to_owned())
    }

    /// One node, or several nodes without a label. The names must be sorted.
    pub fn from_nodes(nodes: Vec<NodeName>) -> Self {
        match &nodes[..] {
            [name] => Self::Node(name.clone()),
            _ => Self::Nodes(Group::of(nodes)),
        }
    }

    /// One path, or all paths from the sources of some pairs to their targets.
    pub(crate) fn from_pairs(pairs: &[NamedPair]) -> Self {
        if let [NamedPair { source, target }] = pairs {
            return Self::Path { source: source.clone(), target: target.clone(), both_ways: false };
        }
        let Pairs { sources, targets, .. } = Pairs::around(pairs);
        Self::Groups { from: Group::of(sources), to: Group::of(targets), both_ways: false }
    }

    /// Whether it is something that all paths share, or all paths between the groups of a label.
    /// Then both sides are all nodes, and their label is such as `zone=*`, or there is none.
    pub fn is_shared(&self) -> bool {
        let Self::Groups { from, to, .. } = self else { return false };
        let is_all = match &from.label {
            Some(label) => label.ends_with("=*"),
            None => from.is_rest,
        };
        is_all && from == to
    }

    /// The nodes that it blames. Empty for paths and addresses.
    pub fn nodes(&self) -> &[NodeName] {
        match self {
            Self::Node(node) => std::slice::from_ref(node),
            Self::Nodes(group) => &group.nodes,
            Self::Path { .. } | Self::Groups { .. } | Self::Target(_) => &[],
        }
    }

    /// Whether it is this node, or a path with this node at one end.
    pub(crate) fn has_end(&self, name: &NodeName) -> bool {
        match self {
            Self::Node(node) => node == name,
            Self::Path { source, target, .. } => source == name || target == name,
            Self::Nodes(_) | Self::Groups { .. } | Self::Target(_) => false,
        }
    }
}

/// A direction, seen from the first node or group that a culprit names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Way {
    /// The packets that it sends.
    From,
    /// The packets that it receives.
    To,
}

/// A set of nodes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Group {
    /// `key=value` if these are all nodes with this label, or all but a few of them.
    pub label: Option<String>,
    /// Whether these are all nodes outside the other group, or all but a few of them.
    pub is_rest: bool,
    /// The nodes, sorted by name.
    pub nodes: Vec<NodeName>,
}

impl Group {
    /// Nodes that share no label.
    pub(crate) fn of(nodes: Vec<NodeName>) -> Self {
        Self { label: None, is_rest: false, nodes }
    }
}

impl fmt::Display for Group {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.label, self.is_rest) {
            (Some(label), _) => f.write_str(label),
            (None, true) => f.write_str("rest"),
            (None, false) => {
                let names: Vec<_> = self.nodes.iter().map(NodeName::as_str).collect();
                f.write_str(&names.join(","))
            }
        }
    }
}

/// The id of an incident is a hash of this text, so it must not change.
impl fmt::Display for Culprit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Groups { from, .. } if self.is_shared() && from.label.is_none() => {
                f.write_str("all <-> all")
            }
            Self::Node(name) => write!(f, "{name}"),
            Self::Nodes(group) => write!(f, "{group}"),
            Self::Path { source, target, both_ways: true } => write!(f, "{source} <-> {target}"),
            Self::Path { source, target, both_ways: false } => write!(f, "{source} -> {target}"),
            Self::Groups { from, to, both_ways: true } => write!(f, "{from} <-> {to}"),
            Self::Groups { from, to, both_ways: false } => write!(f, "{from} -> {to}"),
            Self::Target(target) => f.write_str(target),
        }
    }
}

/// The pairs that an incident explains: all pairs from some nodes to some nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Pairs {
    /// The nodes that measure.
    pub sources: Vec<NodeName>,
    /// The nodes that are measured.
    pub targets: Vec<NodeName>,
    /// Whether the pairs in the other direction are included.
    pub both_ways: bool,
    /// How many of these pairs are bad.
    pub explained: usize,
    /// How many of these pairs are good, which contradicts the explanation.
    pub contradicting: usize,
}

impl Pairs {
    /// The fewest sources and targets that include these bad pairs.
    pub(crate) fn around(bad: &[NamedPair]) -> Self {
        let sources: BTreeSet<_> = bad.iter().map(|pair| pair.source.clone()).collect();
        let targets: BTreeSet<_> = bad.iter().map(|pair| pair.target.clone()).collect();
        Self {
            sources: sources.into_iter().collect(),
            targets: targets.into_iter().collect(),
            explained: bad.len(),
            ..Self::default()
        }
    }

    /// Whether the pair from `source` to `target` is included.
    pub(crate) fn include(&self, source: &NodeName, target: &NodeName) -> bool {
        self.lead(source, target) || self.both_ways && self.lead(target, source)
    }

    /// Whether the pair of these nodes is included in at least one direction.
    pub(crate) fn connect(&self, one: &NodeName, other: &NodeName) -> bool {
        self.lead(one, other) || self.lead(other, one)
    }

    /// Whether a node is on one of the two sides.
    pub(crate) fn have_node(&self, node: &NodeName) -> bool {
        self.sources.binary_search(node).is_ok() || self.targets.binary_search(node).is_ok()
    }

    /// Whether all pairs of `others` are included.
    pub(crate) fn cover(&self, others: &Self) -> bool {
        self.include_all(&others.sources, &others.targets)
            && (!others.both_ways || self.include_all(&others.targets, &others.sources))
    }

    /// Whether at least one pair of `others` is included.
    pub(crate) fn overlap(&self, others: &Self) -> bool {
        let both_ways = self.both_ways || others.both_ways;
        self.lead_any(&others.sources, &others.targets)
            || both_ways && self.lead_any(&others.targets, &others.sources)
    }

    fn lead(&self, source: &NodeName, target: &NodeName) -> bool {
        self.sources.binary_search(source).is_ok() && self.targets.binary_search(target).is_ok()
    }

    fn include_all(&self, from: &[NodeName], to: &[NodeName]) -> bool {
        is_within(from, &self.sources) && is_within(to, &self.targets)
            || self.both_ways && is_within(from, &self.targets) && is_within(to, &self.sources)
    }

    fn lead_any(&self, from: &[NodeName], to: &[NodeName]) -> bool {
        let sources = common(from, &self.sources);
        let targets = common(to, &self.targets);
        // A node does not measure itself.
        sources.iter().any(|source| targets.iter().any(|target| source != target))
    }
}

fn is_within(nodes: &[NodeName], sorted: &[NodeName]) -> bool {
    nodes.iter().all(|node| sorted.binary_search(node).is_ok())
}

fn common<'a>(nodes: &'a [NodeName], sorted: &[NodeName]) -> Vec<&'a NodeName> {
    nodes.iter().filter(|node| sorted.binary_search(node).is_ok()).collect()
}
