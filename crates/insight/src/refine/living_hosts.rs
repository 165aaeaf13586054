//! Hosts that the main network has lost, and that still answer on an additional one.

use canary_core::{Now, Status};

use crate::find::networks::{MeasuredNetwork, OUTAGE_WAIT};
use crate::types::clock::wall;
use crate::types::facts::Remark;
use crate::types::finding::Finding;
use crate::types::incident::{Culprit, Kind};

/// Adds the remark that such a host is up.
pub(crate) fn add_remarks(findings: &mut [Finding], additional: &[MeasuredNetwork<'_>], now: Now) {
    for finding in findings {
        if let Some(network) = additional.iter().find(|network| answers(finding, network, now)) {
            finding.remarks.push(Remark::HostIsUp { network: network.name.to_owned() });
        }
    }
}

/// Whether a finding is about an unreachable host that has answered on this network since.
fn answers(finding: &Finding, network: &MeasuredNetwork<'_>, now: Now) -> bool {
    let (Kind::NodeUnreachable, Culprit::Node(node)) = (finding.kind, &finding.culprit) else {
        return false;
    };
    let Some(alive) = network.snapshot.member(node).filter(|of| of.status == Status::Alive) else {
        return false;
    };
    // A host that boots is back on its networks at slightly different times.
    let since = finding.since.unwrap_or(now.wall).max(wall(alive.since, now));
    wall(alive.evidence_at, now).since(since) > OUTAGE_WAIT
}
