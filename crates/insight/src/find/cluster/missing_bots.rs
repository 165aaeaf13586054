//! Nodes of a cluster that have been without a bot for too long.

use canary_core::NodeName;

use crate::model::Layer;
use crate::model::limits::LASTS_MIN;
use crate::types::facts::Statement;
use crate::types::facts::cluster::{Census, Missing, MissingBots, Phase};
use crate::types::finding::{Finding, Key};
use crate::types::incident::{Culprit, Kind, Severity};

/// If more nodes lack a bot, they are one incident.
const APART_MAX: usize = 2;

/// The findings about overdue and delayed nodes that no `earlier` finding explains.
pub(super) fn findings<'a>(
    censuses: impl Iterator<Item = &'a Census>,
    earlier: &[Finding],
) -> Vec<Finding> {
    let mut findings: Vec<Finding> = Vec::new();
    // A bot that is cut off knows nothing about the others.
    if earlier.iter().any(|finding| finding.kind.is_cut_off()) {
        return findings;
    }
    for census in censuses {
        // If two findings have the same key, the critical one stays.
        for phase in [Phase::Delayed, Phase::Overdue] {
            let mut late = census.missing.clone();
            late.retain(|missing| missing.phase == phase);
            late.retain(|missing| !earlier.iter().any(|fault| explains(fault, &missing.node)));
            let together = if late.len() > APART_MAX { late.len() } else { 1 };
            for nodes in late.chunks(together) {
                let finding = finding(census, nodes);
                findings.retain(|other| other.key != finding.key);
                findings.push(finding);
            }
        }
    }
    findings
}

/// Whether a fault of the mesh is the reason why the bot of a node is missing.
fn explains(fault: &Finding, node: &NodeName) -> bool {
    match &fault.culprit {
        Culprit::Node(name) => {
            name == node && (fault.is_outage() || fault.kind == Kind::NodeRefused)
        }
        _ => fault.is_outage() && fault.pairs.have_node(node),
    }
}

fn finding(census: &Census, nodes: &[Missing]) -> Finding {
    let culprit = Culprit::from_nodes(nodes.iter().map(|missing| missing.node.clone()).collect());
    let key = match nodes {
        // It continues the incident in which the node was unreachable.
        [_] => Key::pairs(Layer::Failing, &culprit),
        _ => Key::nodes_without_bot(),
    };
    let facts = MissingBots { census: census.clone(), nodes: nodes.to_vec() };
    let is_delayed = nodes.iter().all(|missing| missing.phase == Phase::Delayed);
    Finding {
        key,
        severity: if is_delayed { Severity::Warning } else { Severity::Critical },
        since: nodes.iter().map(|missing| missing.since).min(),
        lasts_min: LASTS_MIN,
        ..Finding::new(Kind::BotDown, culprit, Statement::MissingBots(facts))
    }
}
