//! Finds the breaks that cut only connections through the Kubernetes Service.
//!
//! A bot has only one such connection, so a single cut must be enough. It counts if the bots at
//! both ends went on running, and their direct connections were not disturbed.

use std::ops::Range;

use canary_core::Time;
use canary_core::pulse::StallKind;

use super::detected::{DetectedBreak, around};
use crate::find::pulse::graph::ConnectionGraph;
use crate::types::facts::pulse::{BreakKind, Location};

/// One break for all cuts of a period. It has the time and the length of the first one.
pub(super) fn find(graph: &ConnectionGraph<'_>, period: &Range<Time>) -> Option<DetectedBreak> {
    let mut cuts = Vec::new();
    let mut pairs = Vec::new();
    let mut senders = Vec::new();
    for edge in &graph.through_service {
        for stall in &edge.connection.stalls {
            if stall.kind == StallKind::Cut
                && period.contains(&stall.at)
                && is_undisturbed(graph, edge.from, stall.at)
                && is_undisturbed(graph, edge.to, stall.at)
            {
                cuts.push(stall);
                pairs.push(edge.ends());
                senders.push(graph.name(edge.from).clone());
            }
        }
    }
    let first = cuts.into_iter().min_by_key(|cut| cut.at)?;
    senders.dedup();
    let location = if senders.len() > 1 {
        Location::Group(None, senders)
    } else {
        Location::Node(senders.pop()?)
    };
    let kind = BreakKind::ServiceCut;
    Some(DetectedBreak { kind, location, at: first.at, length: first.length, pairs })
}

/// Whether a bot ran at this time, and none of its direct connections ended or stalled.
fn is_undisturbed(graph: &ConnectionGraph<'_>, node: usize, at: Time) -> bool {
    let moment = around(at);
    graph.nodes[node].complete.contains(&moment.end)
        && graph.edges_of(node).all(|edge| {
            !moment.contains(&edge.connection.until)
                && !edge.connection.stalls.iter().any(|stall| moment.contains(&stall.at))
        })
}
