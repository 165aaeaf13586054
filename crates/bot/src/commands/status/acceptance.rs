//! The acceptance test of a mesh: enough nodes are there, and all that is declared was measured.

use canary_client::Client;
use canary_insight::{Kind, format};
use canary_queries::json::{Incident, Nodes, Pairs, RuleState};

use crate::render::status::Status;
use crate::text::some_of;

/// Describes everything that keeps the mesh from passing. Empty if it passes.
pub(crate) fn missing(status: &Status, nodes_min: usize) -> Vec<String> {
    let verdict = status.verdict();
    let coverage = &verdict.coverage;
    let mut missing = Vec::new();
    if verdict.nodes.visible < nodes_min {
        missing.push(format!("nodes: only {} of {nodes_min} present", verdict.nodes.visible));
    }
    if coverage.measured_pairs < coverage.expected_pairs {
        missing.push(format!("results: {}", coverage.summary));
    }
    if verdict.pairs.failed > 0 {
        missing.push(format!(
            "paths: {} of {} failing",
            verdict.pairs.failed, coverage.expected_pairs
        ));
    }
    if let Some(reach) = &verdict.reach {
        for RuleState { kind, rule, pairs, broken, not_measured, .. } in &reach.rules {
            // Rules that are only unmeasured are listed below, with everything that isn't tested.
            if *broken > 0 {
                missing.push(format!(
                    "{kind} rule '{rule}': {broken} broken and {not_measured} not measured, out of \
                     {}",
                    format::count(*pairs, "path")
                ));
            }
        }
        missing.extend(reach.problems.iter().map(|problem| format!("rules: {problem}")));
    }
    // The verdict of one additional network also lists the others.
    let is_asked = |name: &String| verdict.network.as_ref().is_none_or(|asked| asked == name);
    for network in verdict.networks.iter().filter(|of| !of.green && is_asked(&of.name)) {
        missing.push(format!("network: {}", network.summary));
    }
    if let Some(declared) = &verdict.declared {
        for failing in declared.failing.iter().filter(|of| of.kind == "network") {
            // This bot may not see the part of the network that fails.
            if verdict.networks.iter().any(|of| of.name == failing.name && of.green) {
                missing
                    .push(format!("network: another node reports an incident on {}", failing.name));
            }
        }
        let untested = declared.untested_rules_and_checks().filter(|of| !of.is_by_design);
        missing.extend(
            untested.filter_map(|of| Some(format!("not tested: {}", of.summary.as_ref()?))),
        );
    }
    for incident in status.incidents().iter().filter(|incident| blocks(incident)) {
        missing.push(format!("incident {} is open: {}", incident.id, incident.headline));
    }
    missing
}

/// Whether an open incident contradicts the rules.
fn blocks(incident: &Incident) -> bool {
    match incident.known_kind() {
        Some(Kind::CheckFailed | Kind::CertificateExpiring) => false,
        kind => kind.is_some_and(Kind::exceeds_limit) || incident.is_critical(),
    }
}

/// Names the nodes and the pairs behind the counts of [`missing`], if the bot answers. These lists
/// are too long to request every second.
pub(crate) async fn details(server: &Client) -> Vec<String> {
    let (mut absent, mut failed) = (Vec::new(), Vec::new());
    if let Ok(Nodes { nodes, .. }) = server.get("/api/v2/nodes?limit=10000").await {
        let nodes = nodes.into_iter().filter(|node| node.state != "left" && !node.visible);
        absent.extend(nodes.map(|node| node.name));
    }
    if let Ok(Pairs { pairs, .. }) = server.get("/api/v2/pairs?state=failed&limit=10000").await {
        failed.extend(pairs.iter().map(|pair| format!("{} → {}", pair.source, pair.target)));
    }
    let mut lines = Vec::new();
    for (title, names) in [("nodes that are not visible", absent), ("failing paths", failed)] {
        if !names.is_empty() {
            lines.push(format!("{title}: {}", some_of(&names)));
        }
    }
    lines
}
