//! Lists the timeouts after which the network drops idle connections.
//!
//! Each bot tests this for its own connections. Connections with the same result are one timeout.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use canary_core::NodeName;
use canary_core::pulse::{IdleLimit, ZONE};

use super::graph::{ConnectionGraph, Edge};
use crate::types::facts::pulse::IdleRoute;

/// One timeout, and where it was found.
pub(super) struct IdleTimeout<'a> {
    /// Connections are dropped after at most this silence.
    pub(super) dropped_after: Duration,
    pub(super) limit: IdleLimit,
    /// The bots that found it.
    pub(super) nodes: BTreeSet<NodeName>,
    pub(super) routes: BTreeSet<IdleRoute<'a>>,
}

/// The timeouts of the open connections, the shortest first.
pub(super) fn timeouts<'a>(graph: &ConnectionGraph<'a>) -> Vec<IdleTimeout<'a>> {
    let mut timeouts = BTreeMap::new();
    let edges = graph.direct.iter().chain(&graph.through_service);
    for edge in edges.filter(|edge| graph.is_open(edge)) {
        let limit = edge.connection.idle;
        let Some(dropped_after) = limit.dropped else { continue };
        let timeout = timeouts.entry((dropped_after, limit)).or_insert_with(|| IdleTimeout {
            dropped_after,
            limit,
            nodes: BTreeSet::new(),
            routes: BTreeSet::new(),
        });
        timeout.nodes.insert(graph.name(edge.from).clone());
        timeout.routes.insert(route(graph, edge));
    }
    timeouts.into_values().collect()
}

fn route<'a>(graph: &ConnectionGraph<'a>, edge: &Edge<'_>) -> IdleRoute<'a> {
    if edge.connection.is_service {
        IdleRoute::ThroughService
    } else if let Some(from) = graph.labels(edge.from).value(ZONE)
        && let Some(to) = graph.labels(edge.to).value(ZONE)
        && from != to
    {
        IdleRoute::Zones { from, to }
    } else {
        IdleRoute::Nodes { from: graph.name(edge.from), to: graph.name(edge.to) }
    }
}
