//! Keeps the incident about a refused host open when the host stops asking. Its link may have died.
//! Only its admission is a repair.

use std::collections::BTreeSet;
use std::net::IpAddr;

use canary_core::{MemberView, NodeName, Snapshot, Status, Time};

use crate::model::limits::{REFUSALS_END_WITHIN, SILENT_JOINER_KEPT};
use crate::track::Tracker;
use crate::types::facts::Remark;
use crate::types::finding::Finding;
use crate::types::incident::{Culprit, Subkind};

/// The latest findings about refused hosts.
#[derive(Debug, Default)]
pub(crate) struct SilentJoiners {
    latest: Vec<Refusal>,
}

#[derive(Debug)]
struct Refusal {
    finding: Finding,
    /// When a node reported it last.
    reported_at: Time,
    /// The nodes that were known at that time, once the host has stopped asking.
    known: Option<BTreeSet<NodeName>>,
}

impl SilentJoiners {
    /// The findings that are not `present` only because their hosts have stopped asking.
    pub(crate) fn findings(
        &mut self,
        present: &[Finding],
        tracker: &Tracker,
        snapshot: &Snapshot,
    ) -> Vec<Finding> {
        let now = snapshot.now.time;
        self.latest.retain(|old| {
            tracker.is_open(&old.finding.key)
                && !present.iter().any(|new| new.key == old.finding.key)
                && now.since(old.reported_at) < SILENT_JOINER_KEPT
                && !old.is_settled(snapshot)
        });
        let names = || snapshot.nodes().map(|member| member.record.name.clone()).collect();
        for old in &mut self.latest {
            old.known.get_or_insert_with(names);
        }
        let mut silent: Vec<_> = self.latest.iter().map(|old| old.finding.clone()).collect();
        silent.iter_mut().for_each(|finding| finding.remarks.push(Remark::StoppedAsking));
        let refused = present.iter().filter(|new| new.subkind == Some(Subkind::NodeRefused));
        self.latest.extend(refused.map(|new| Refusal {
            finding: new.clone(),
            reported_at: now,
            known: None,
        }));
        silent
    }
}

impl Refusal {
    /// Whether the host was admitted, or its node was removed.
    fn is_settled(&self, snapshot: &Snapshot) -> bool {
        match &self.finding.culprit {
            Culprit::Node(name) => snapshot
                .member(name)
                .is_some_and(|member| member.status.is_present() || is_removed(member, snapshot)),
            culprit => {
                let address = culprit.to_string();
                snapshot.present().any(|member| self.may_be(member, &address, snapshot))
            }
        }
    }

    /// Whether a node may be the host that asked from this address. Behind NAT or a proxy, it has
    /// another one.
    fn may_be(&self, member: &MemberView, address: &str, snapshot: &Snapshot) -> bool {
        let host = member.record.target.host();
        let is_new = member.since + REFUSALS_END_WITHIN > self.reported_at;
        let is_comparable = host.parse::<IpAddr>().is_ok() && snapshot.dials(&member.record);
        let ended_refusals = member.since <= self.reported_at + REFUSALS_END_WITHIN;
        let has_new_name =
            self.known.as_ref().is_some_and(|all| !all.contains(&member.record.name));
        is_new && (host == address || ended_refusals || has_new_name && !is_comparable)
    }
}

/// Whether a bot has published that a node was removed from the mesh.
pub(crate) fn is_removed(member: &MemberView, snapshot: &Snapshot) -> bool {
    let rows = snapshot.nodes().filter_map(|member| member.row.as_ref());
    let mut ends = rows.chain(&snapshot.own_row).flat_map(|row| row.frame().ends());
    member.status == Status::Left && ends.any(|end| end.instance == member.record.instance)
}
