//! Nodes that left the mesh. A goodbye is no repair, so it ends no incident about the node.

use canary_core::{NodeName, Snapshot, Status};

use crate::read::matrix::Matrix;
use crate::read::removals::is_removed;
use crate::track::{MissingFinding, Tracker};
use crate::types::facts::{Remark, Statement};
use crate::types::finding::Finding;
use crate::types::incident::{Culprit, Kind};

/// The findings of open incidents whose node has left, until it is back or removed. The same holds
/// for a node that cannot be seen, because the only way to it led over one that has left.
pub(crate) fn findings(
    present: &[Finding],
    matrix: &Matrix,
    tracker: &Tracker,
    snapshot: &Snapshot,
) -> Vec<Finding> {
    let mut findings = Vec::new();
    for missing in tracker.missing(present).filter(|one| one.is_recent(snapshot.now.time)) {
        let blamed = blamed(missing.finding);
        let departed = blamed.iter().find(|node| has_left_during(&missing, node, snapshot));
        if departed.is_none() && !blamed.iter().any(|node| is_apart(node, matrix)) {
            continue;
        }
        let mut finding = Finding { cause: None, ..missing.finding.clone() };
        finding
            .remarks
            .retain(|remark| !matches!(remark, Remark::NodeLeft(_) | Remark::HostIsUp { .. }));
        finding.remarks.extend(departed.map(|node| Remark::NodeLeft(NodeName::clone(node))));
        findings.push(finding);
    }
    findings
}

/// The nodes whose network or services a finding blames.
fn blamed(finding: &Finding) -> Vec<&NodeName> {
    let is_of_pairs = matches!(finding.statement, Statement::Pairs(_));
    let is_of_network = is_of_pairs && finding.kind != Kind::ObserverUnreliable
        || finding.kind == Kind::CheckFailed;
    match &finding.culprit {
        Culprit::Node(node) if is_of_network => vec![node],
        Culprit::Path { source, target, .. } if is_of_network => vec![source, target],
        _ => Vec::new(),
    }
}

fn is_apart(node: &NodeName, matrix: &Matrix) -> bool {
    matrix.index(node).and_then(|index| matrix.node(index)).is_some_and(|node| node.is_apart)
}

/// Whether a node has left after its fault was found, and no bot has published that it was removed.
fn has_left_during(fault: &MissingFinding<'_>, node: &NodeName, snapshot: &Snapshot) -> bool {
    let Some(member) = snapshot.member(node) else { return false };
    member.status == Status::Left && member.since >= fault.found_at && !is_removed(member, snapshot)
}
