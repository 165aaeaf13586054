//! Nodes that left the mesh. A goodbye is no repair, so it ends no incident about the node.

use std::collections::BTreeMap;

use canary_core::{NodeName, Snapshot, Status, Time};

use crate::find::reported::silent_joiners::is_removed;
use crate::model::limits::GAP;
use crate::read::matrix::Matrix;
use crate::track::Tracker;
use crate::types::facts::Remark;
use crate::types::finding::{Finding, Key};
use crate::types::incident::{Culprit, Kind, Subkind};

/// The latest findings that blame nodes, from before any of these nodes left.
#[derive(Debug, Default)]
pub(crate) struct Departures {
    latest: BTreeMap<Key, LatestFinding>,
}

#[derive(Debug)]
struct LatestFinding {
    finding: Finding,
    /// When it was found or carried over last.
    at: Time,
}

impl Departures {
    /// The findings of open incidents whose node has left, until it is back or removed. The same
    /// holds for a node that cannot be seen, because the only way to it led over one that has left.
    pub(crate) fn findings(
        &mut self,
        present: &[Finding],
        matrix: &Matrix,
        tracker: &Tracker,
        snapshot: &Snapshot,
    ) -> Vec<Finding> {
        let now = snapshot.now.time;
        self.latest.retain(|_, latest| now.since(latest.at) <= GAP);
        let mut carried_over = Vec::new();
        for (key, latest) in &mut self.latest {
            if !tracker.is_open(key) || present.iter().any(|found| found.key == *key) {
                continue;
            }
            let departed = departed_node(&latest.finding, snapshot);
            if departed.is_none() && !blames_node_apart(&latest.finding, matrix) {
                continue;
            }
            let mut finding = Finding { cause: None, ..latest.finding.clone() };
            finding.remarks.extend(departed.cloned().map(Remark::NodeLeft));
            carried_over.push(finding);
            latest.at = now;
        }
        for finding in present {
            if !blamed(finding).is_empty() && departed_node(finding, snapshot).is_none() {
                let latest = LatestFinding { finding: finding.clone(), at: now };
                self.latest.insert(finding.key.clone(), latest);
            }
        }
        carried_over
    }
}

/// The nodes whose network or services a finding blames.
fn blamed(finding: &Finding) -> Vec<&NodeName> {
    let is_of_network = finding.cause.is_some() && finding.kind != Kind::ObserverUnreliable
        || finding.subkind == Some(Subkind::CheckFailed);
    match &finding.culprit {
        Culprit::Node(node) if is_of_network => vec![node],
        Culprit::Path { source, target, .. } if is_of_network => vec![source, target],
        _ => Vec::new(),
    }
}

fn departed_node<'a>(finding: &'a Finding, snapshot: &Snapshot) -> Option<&'a NodeName> {
    blamed(finding).into_iter().find(|node| has_said_goodbye(node, snapshot))
}

fn blames_node_apart(finding: &Finding, matrix: &Matrix) -> bool {
    let mut nodes = blamed(finding).into_iter().filter_map(|name| matrix.node(matrix.index(name)?));
    nodes.any(|node| node.is_apart)
}

/// Whether a node has left, and no bot has published that it was removed.
fn has_said_goodbye(node: &NodeName, snapshot: &Snapshot) -> bool {
    let Some(member) = snapshot.member(node) else { return false };
    member.status == Status::Left && !is_removed(member, snapshot)
}
