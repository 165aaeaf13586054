//! Join targets that do not admit a bot which has other ways into the mesh.

use std::collections::BTreeSet;
use std::time::Duration;

use canary_core::limits::JOIN_PAUSE_PER_NODE;
use canary_core::{Failure, Snapshot, Status, Target};

use crate::model::limits::SETUP_LASTS_MIN;
use crate::types::facts::reported::{JoinProblem, Reported};
use crate::types::finding::Finding;
use crate::types::incident::{Culprit, Kind};

/// In a small mesh, a bot notices within this time that both a node and its target are lost.
const LOST_WITHIN: Duration = Duration::from_secs(45);

/// Targets that did not admit this bot at the latest attempt.
pub(super) fn findings(stuck: &BTreeSet<&Target>, snapshot: &Snapshot) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (target, _) in snapshot.targets.iter().filter(|(_, has_admitted)| !has_admitted) {
        let is_listed = snapshot.silent_addresses.iter().any(|silent| silent.address == *target);
        if is_member(target, snapshot) || is_listed || stuck.contains(target) {
            continue;
        }
        let known = JoinProblem::all(snapshot).find(|problem| problem.target == *target);
        let why = known.map(|problem| problem.why);
        let problem = Reported::JoinTarget { bot: snapshot.me.name.clone(), why };
        let culprit = Culprit::Target(target.to_string());
        let finding = Finding::reported(Kind::TargetUnanswered, culprit, problem);
        findings.push(Finding { lasts_min: SETUP_LASTS_MIN, ..finding });
    }
    findings
}

/// Whether a target is a member of the mesh. That one is measured, so its failures are in the matrix.
pub(crate) fn is_member(target: &Target, snapshot: &Snapshot) -> bool {
    snapshot.members.iter().any(|member| member.record.target == *target)
        || is_of_lost_node(target, snapshot)
}

/// Whether a target has been silent only since a node was lost or has left. A target is usually
/// a name, and a node is known by its address.
fn is_of_lost_node(target: &Target, snapshot: &Snapshot) -> bool {
    let join = snapshot.join_failures.iter().find(|join| join.target == *target);
    let Some(join) = join.filter(|join| join.failure.is_some_and(Failure::is_silence)) else {
        return false;
    };
    // A bot of a large mesh calls its targets less often.
    let called_within = LOST_WITHIN + 2 * JOIN_PAUSE_PER_NODE * snapshot.members.len() as u32;
    let mut lost_at = snapshot.nodes().filter_map(|member| match member.status {
        Status::Left => Some(member.since).filter(|at| join.since.since(*at) <= called_within),
        Status::Dead => Some(member.since),
        Status::Alive | Status::Suspect => member.pair.failing_since(),
    });
    lost_at.any(|at| at.since(join.since) <= LOST_WITHIN)
}
