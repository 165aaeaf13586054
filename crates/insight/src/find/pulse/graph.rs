//! The bots with a pulse and their held connections, as a graph.
//!
//! A node is an index of [`ConnectionGraph::nodes`]. An edge is one connection, and points from the
//! bot that sends the beats and reports their results.

use std::collections::{BTreeMap, VecDeque};

use canary_core::pulse::Connection;
use canary_core::{Instance, Labels, NodeName, Time};

use super::sources::{BeatCount, ConnectionHistory, PulseSource, PulseSources};

pub(super) struct ConnectionGraph<'a> {
    /// Sorted by name.
    pub(super) nodes: Vec<&'a PulseSource>,
    pub(super) direct: Vec<Edge<'a>>,
    /// The connections through the Kubernetes Service.
    pub(super) through_service: Vec<Edge<'a>>,
    /// For each node, the indexes of the direct edges from and to it.
    direct_by_node: Vec<Vec<usize>>,
}

pub(super) struct Edge<'a> {
    pub(super) from: usize,
    pub(super) to: usize,
    pub(super) connection: &'a Connection,
    /// The oldest comes first.
    pub(super) counts: &'a VecDeque<BeatCount>,
}

impl Edge<'_> {
    pub(super) fn ends(&self) -> [usize; 2] {
        [self.from, self.to]
    }
}

impl<'a> ConnectionGraph<'a> {
    /// Leaves out connections to bots that are not among the sources.
    pub(super) fn new(sources: &'a PulseSources) -> Self {
        let nodes: Vec<_> = sources.iter().collect();
        let indexes: BTreeMap<Instance, usize> =
            nodes.iter().enumerate().map(|(index, node)| (node.record.instance, index)).collect();
        let mut direct = Vec::new();
        let mut through_service = Vec::new();
        let mut direct_by_node = vec![Vec::new(); nodes.len()];
        for (from, source) in sources.iter().enumerate() {
            for ConnectionHistory { connection, counts, .. } in &source.connections {
                let Some(&to) = indexes.get(&connection.peer) else { continue };
                let edge = Edge { from, to, connection, counts };
                if connection.is_service {
                    through_service.push(edge);
                } else {
                    direct_by_node[from].push(direct.len());
                    direct_by_node[to].push(direct.len());
                    direct.push(edge);
                }
            }
        }
        Self { nodes, direct, through_service, direct_by_node }
    }

    pub(super) fn name(&self, node: usize) -> &'a NodeName {
        &self.nodes[node].record.name
    }

    pub(super) fn labels(&self, node: usize) -> &'a Labels {
        &self.nodes[node].record.labels
    }

    /// The direct connections from and to a node.
    pub(super) fn edges_of(&self, node: usize) -> impl Iterator<Item = &Edge<'a>> {
        self.direct_by_node[node].iter().map(|edge| &self.direct[*edge])
    }

    /// Whether a stall of this connection at this time would be known.
    pub(super) fn is_observed(&self, edge: &Edge<'_>, at: Time) -> bool {
        (edge.connection.since..edge.connection.until).contains(&at)
            && self.nodes[edge.from].complete.contains(&at)
    }

    /// Whether the connection was open at the latest entry of its source.
    pub(super) fn is_open(&self, edge: &Edge<'_>) -> bool {
        edge.connection.until >= self.nodes[edge.from].complete.end
    }
}
