//! Lists the locations at which a fault of held connections may be, each with its price.
//!
//! The price is the length of the description in nats: to name one of n things costs ln n. Most
//! locations follow from the nodes and their labels. One more follows from the results, because a
//! group of nodes may share a switch that no label shows.

use std::collections::{BTreeMap, VecDeque};

use canary_core::NodeName;

use super::trials::Trials;
use crate::find::pulse::graph::ConnectionGraph;
use crate::types::facts::pulse::{Direction, Location};

/// The price in nats of each further detail: the key of a label, or a direction.
const DETAIL_PRICE: f64 = 1.0;

/// A [`Location`] with the indexes of its nodes. Of two that explain the results equally well, the
/// earlier one in this order is named.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum LocationShape<'a> {
    Node(usize),
    Label { key: &'a str, value: &'a str },
    Line { key: &'a str, values: [&'a str; 2] },
    Between { key: &'a str },
    Everywhere,
    Path([usize; 2]),
    Nodes(Vec<usize>),
}

pub(super) struct CandidateLocation<'a> {
    pub(super) shape: LocationShape<'a>,
    pub(super) direction: Direction,
    pub(super) price: f64,
    /// The sorted indexes of its direct connections.
    pub(super) edges: Vec<usize>,
}

impl LocationShape<'_> {
    pub(super) fn to_location(&self, graph: &ConnectionGraph<'_>) -> Location {
        match self {
            Self::Node(node) => Location::Node(graph.name(*node).clone()),
            Self::Label { key, value } => {
                Location::Group(Some(format!("{key}={value}")), nodes_with(key, value, graph))
            }
            Self::Line { key, values } => {
                Location::Sides(values.map(|value| nodes_with(key, value, graph)))
            }
            Self::Between { key } => Location::Between((*key).to_owned()),
            Self::Everywhere => Location::Everywhere,
            Self::Path(ends) => Location::Path(ends.map(|node| graph.name(node).clone())),
            Self::Nodes(nodes) => {
                Location::Group(None, nodes.iter().map(|node| graph.name(*node).clone()).collect())
            }
        }
    }

    /// The labels of the two sides of a line.
    pub(super) fn labels(&self) -> Option<[String; 2]> {
        let Self::Line { key, values } = self else { return None };
        Some(values.map(|value| format!("{key}={value}")))
    }
}

fn nodes_with(key: &str, value: &str, graph: &ConnectionGraph<'_>) -> Vec<NodeName> {
    let records = graph.nodes.iter().map(|node| &node.record);
    let group = records.filter(|record| record.labels.value(key) == Some(value));
    group.map(|record| record.name.clone()).collect()
}

/// The price of naming a node.
pub(in crate::find::pulse) fn node_price(graph: &ConnectionGraph<'_>) -> f64 {
    (graph.nodes.len() as f64).ln()
}

/// The locations that follow from nodes and labels, sorted by shape and direction.
pub(super) fn named<'a>(graph: &'a ConnectionGraph<'a>) -> Vec<CandidateLocation<'a>> {
    let mut list = CandidateList::new(graph);
    for index in 0..graph.direct.len() {
        list.add_edge(index);
    }
    list.into_candidates()
}

/// Collects the connections of each named location.
struct CandidateList<'a> {
    graph: &'a ConnectionGraph<'a>,
    /// By key and value, how many nodes have a label. Only keys that group nodes are listed.
    group_sizes: BTreeMap<&'a str, BTreeMap<&'a str, usize>>,
    edges: BTreeMap<LocationShape<'a>, DirectedEdges>,
}

/// The connections of one location.
#[derive(Default)]
struct DirectedEdges {
    both: Vec<usize>,
    from: Vec<usize>,
    to: Vec<usize>,
}

impl<'a> CandidateList<'a> {
    fn new(graph: &'a ConnectionGraph<'a>) -> Self {
        let mut group_sizes: BTreeMap<&str, BTreeMap<&str, usize>> = BTreeMap::new();
        for (key, value) in graph.nodes.iter().flat_map(|node| node.record.labels.iter()) {
            *group_sizes.entry(key).or_default().entry(value).or_default() += 1;
        }
        group_sizes.retain(|_, sizes| sizes.values().any(|size| *size > 1));
        Self { graph, group_sizes, edges: BTreeMap::new() }
    }

    /// Adds a direct connection to each location that includes it.
    fn add_edge(&mut self, edge: usize) {
        let [from, to] = self.graph.direct[edge].ends();
        self.add(edge, LocationShape::Path([from.min(to), from.max(to)]), Direction::Both);
        // With two nodes, a fault of a node looks like a fault of the path.
        if self.graph.nodes.len() <= 2 {
            return;
        }
        self.add(edge, LocationShape::Everywhere, Direction::Both);
        self.add_end(edge, from, to, Direction::From);
        self.add_end(edge, to, from, Direction::To);
    }

    /// Adds a connection to the node at one end, and to its groups that do not include the peer.
    fn add_end(&mut self, edge: usize, node: usize, peer: usize, direction: Direction) {
        self.add(edge, LocationShape::Node(node), direction);
        for (key, value) in self.graph.labels(node).iter() {
            let other = self.graph.labels(peer).value(key);
            if other == Some(value) {
                continue;
            }
            let Some(sizes) = self.group_sizes.get(key) else { continue };
            let group_count = sizes.len();
            let size = sizes[value];
            // As in a finding of the probes, the smaller group of a line comes first.
            let larger = other.filter(|other| (size, value) < (sizes[other], *other));
            // A group of one node, or of all but one, has the connections of that node.
            if (2..self.graph.nodes.len() - 1).contains(&size) {
                self.add(edge, LocationShape::Label { key, value }, direction);
            }
            if let Some(other) = larger {
                self.add_line(edge, key, [value, other], direction);
            }
            // Between two groups are the connections of either group. Only one end adds the edge.
            if group_count > 2 && direction == Direction::From {
                self.add(edge, LocationShape::Between { key }, Direction::Both);
            }
        }
    }

    /// Adds a connection to the line between two groups, unless that is all links of one node.
    fn add_line(&mut self, edge: usize, key: &'a str, values: [&'a str; 2], direction: Direction) {
        let sizes = &self.group_sizes[key];
        if sizes.len() > 2 || sizes.values().all(|size| *size > 1) {
            self.add(edge, LocationShape::Line { key, values }, direction);
        }
    }

    /// A connection of one direction is also one of both.
    fn add(&mut self, edge: usize, shape: LocationShape<'a>, direction: Direction) {
        let edges = self.edges.entry(shape).or_default();
        edges.both.push(edge);
        match direction {
            Direction::Both => {}
            Direction::From => edges.from.push(edge),
            Direction::To => edges.to.push(edge),
        }
    }

    fn into_candidates(self) -> Vec<CandidateLocation<'a>> {
        let node_price = node_price(self.graph);
        let mut candidates = Vec::with_capacity(self.edges.len());
        for (shape, DirectedEdges { both, from, to }) in self.edges {
            let price = match shape {
                LocationShape::Everywhere => 0.0,
                LocationShape::Between { .. } => DETAIL_PRICE,
                LocationShape::Label { key, .. } => {
                    DETAIL_PRICE + (self.group_sizes[key].len() as f64).ln()
                }
                LocationShape::Line { key, .. } => {
                    let groups = self.group_sizes[key].len() as f64;
                    DETAIL_PRICE + (groups * (groups - 1.0) / 2.0).ln()
                }
                LocationShape::Node(_) => node_price,
                LocationShape::Path(_) | LocationShape::Nodes(_) => 2.0 * node_price,
            };
            for (direction, price, edges) in [
                (Direction::Both, price, both),
                (Direction::From, price + DETAIL_PRICE, from),
                (Direction::To, price + DETAIL_PRICE, to),
            ] {
                if !edges.is_empty() {
                    candidates.push(CandidateLocation {
                        shape: shape.clone(),
                        direction,
                        price,
                        edges,
                    });
                }
            }
        }
        candidates
    }
}

/// The smaller side of the cut that the results suggest. `None` unless it has several nodes.
pub(super) fn unnamed_group<'a>(
    graph: &ConnectionGraph<'_>,
    trials: &[Trials],
) -> Option<CandidateLocation<'a>> {
    let sides = divide(graph, trials)?;
    let near = nodes_on(Side::Near, &sides);
    let far = nodes_on(Side::Far, &sides);
    let nodes = if near.len() <= far.len() { near } else { far };
    if nodes.len() <= 1 {
        return None;
    }
    let mut edges = Vec::new();
    for (index, edge) in graph.direct.iter().enumerate() {
        if sides[edge.from] != sides[edge.to] {
            edges.push(index);
        }
    }
    // The shorter description counts: the names of its nodes, or one bit for each node of the mesh.
    let price_by_names = nodes.len() as f64 * node_price(graph);
    let price_by_bits = graph.nodes.len() as f64 * 2_f64.ln();
    Some(CandidateLocation {
        shape: LocationShape::Nodes(nodes),
        direction: Direction::Both,
        price: price_by_names.min(price_by_bits),
        edges,
    })
}

/// A side of a cut, as seen from the first node that has a result.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Side {
    Near,
    Far,
}

impl Side {
    fn opposite(self) -> Self {
        match self {
            Self::Near => Self::Far,
            Self::Far => Self::Near,
        }
    }
}

#[derive(Clone)]
struct Neighbour {
    node: usize,
    is_connection_bad: bool,
}

/// Gives the nodes sides, so that bad connections lead to the other side and good ones do not. A
/// node has no side if no results connect it to the first one. `None` if there are no results.
fn divide(graph: &ConnectionGraph<'_>, trials: &[Trials]) -> Option<Vec<Option<Side>>> {
    let mut neighbours = vec![Vec::new(); graph.nodes.len()];
    for (edge, trials) in graph.direct.iter().zip(trials) {
        if trials.all > 0.0 {
            let is_connection_bad = trials.bad > trials.bad_by_chance();
            neighbours[edge.from].push(Neighbour { node: edge.to, is_connection_bad });
            neighbours[edge.to].push(Neighbour { node: edge.from, is_connection_bad });
        }
    }
    let first = neighbours.iter().position(|list| !list.is_empty())?;
    let mut sides = vec![None; graph.nodes.len()];
    let mut waiting = VecDeque::from([(first, Side::Near)]);
    while let Some((node, side)) = waiting.pop_front() {
        if sides[node].is_some() {
            continue;
        }
        sides[node] = Some(side);
        // A good connection is the stronger evidence, so it decides first.
        for neighbour in &neighbours[node] {
            if neighbour.is_connection_bad {
                waiting.push_back((neighbour.node, side.opposite()));
            } else {
                waiting.push_front((neighbour.node, side));
            }
        }
    }
    Some(sides)
}

fn nodes_on(side: Side, sides: &[Option<Side>]) -> Vec<usize> {
    (0..sides.len()).filter(|node| sides[*node] == Some(side)).collect()
}
