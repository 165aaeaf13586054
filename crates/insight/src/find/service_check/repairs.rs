//! Remembers recent faults of the network. After a repair, the services of a host still seem to
//! fail until it measures them again.

use std::collections::{BTreeMap, BTreeSet};

use canary_core::{CheckedBy, NodeName, Snapshot, Status, Time, Wall};

use super::crossing::cut_off_hosts;
use super::failing::FailingCheck;
use super::{CheckResults, remark};
use crate::model::MODEL;
use crate::model::limits::{CHECK_ATTEMPT, CHECKS_MISSING_MAX, ENDED_KEPT};
use crate::types::clock::apart;
use crate::types::facts::service_check::CheckRemark;
use crate::types::finding::{Finding, Key, Knowledge, SourceOutput};
use crate::types::incident::Kind;

/// The recent faults of the network.
#[derive(Debug, Default)]
pub(super) struct Repairs {
    /// When the network of each host was broken last.
    hosts: BTreeMap<NodeName, Time>,
    /// The faults in which connections between bots fail.
    faults: BTreeMap<Key, RecentFault>,
    /// When connections failed last on something that all paths share.
    shared: Option<Time>,
    /// The latest cut that may separate living hosts from their name server.
    cut: Option<RecentFault>,
}

#[derive(Debug)]
struct RecentFault {
    key: Key,
    since: Wall,
    /// When it was found last.
    seen_at: Time,
}

impl RecentFault {
    fn new(fault: &Finding, now: Time) -> Option<Self> {
        Some(Self { key: fault.key.clone(), since: fault.since?, seen_at: now })
    }
}

impl Repairs {
    /// Takes the present faults, and the hosts that they cut off.
    pub(super) fn read(&mut self, faults: &[Finding], cut_off: &[BTreeSet<NodeName>], now: Time) {
        self.hosts.retain(|_, at| now.since(*at) < ENDED_KEPT);
        self.add_cut_off(cut_off.iter().flatten(), now);
        self.faults.retain(|_, fault| now.since(fault.seen_at) < ENDED_KEPT);
        for fault in faults {
            if fault.kind != Kind::NodeUnreachable && cut_off_hosts(fault).is_some() {
                self.cut = RecentFault::new(fault, now);
            }
            if !fault.is_outage() && !matches!(fault.kind, Kind::SomeConnectionsFail(_)) {
                continue;
            }
            if fault.culprit.is_shared() {
                self.shared = Some(now);
            }
            if fault.has_no_hold()
                && let Some(recent) = RecentFault::new(fault, now)
            {
                self.faults.insert(fault.key.clone(), recent);
            }
        }
    }

    /// Notes that the network of these hosts is broken now.
    pub(super) fn add_cut_off<'a>(&mut self, hosts: impl Iterator<Item = &'a NodeName>, now: Time) {
        self.hosts.extend(hosts.map(|host| (host.clone(), now)));
    }

    pub(super) fn was_cut_off(&self, host: &NodeName) -> bool {
        self.hosts.contains_key(host)
    }

    /// Whether a fault began at about this time, or shortly before. A service may be behind it.
    pub(super) fn has_fault_about(&self, at: Wall) -> bool {
        let before = at.back(MODEL.window)..at;
        let mut beginnings = self.faults.values().map(|fault| fault.since);
        beginnings.any(|since| apart(since, at) < CHECKS_MISSING_MAX || before.contains(&since))
    }

    /// Adds the faults that look-ups of host names cross. If they absorb the finding about those,
    /// it becomes evidence of these faults.
    pub(super) fn explain_look_ups(
        &self,
        faults: &[Finding],
        now: Time,
        output: &mut SourceOutput,
    ) {
        let mut knowledge = Vec::new();
        let mut crossed_cut = None;
        if let Some(cut) = &self.cut
            && now.since(cut.seen_at) < CHECKS_MISSING_MAX
        {
            let recent_cut = Knowledge::RecentCut { since: cut.since };
            if recent_cut.absorbs_any(faults) {
                crossed_cut = Some(&cut.key);
            }
            knowledge.push(recent_cut);
        }
        if self.shared.is_some_and(|at| now.since(at) < CHECKS_MISSING_MAX) {
            knowledge.push(Knowledge::RecentSharedFault);
        }
        if knowledge.iter().any(|known| known.absorbs_any(faults)) {
            for (position, fault) in faults.iter().enumerate() {
                if fault.culprit.is_shared() || crossed_cut == Some(&fault.key) {
                    remark(output, position, CheckRemark::LookUpsFail);
                }
            }
        }
        output.knowledge.extend(knowledge);
    }

    /// Whether a service failed for a host in an attempt that began after the latest repair of that
    /// host, or of a service that it needs.
    pub(super) fn fails_after_repair(
        &self,
        failing: &FailingCheck<'_>,
        checks: &CheckResults,
        snapshot: &Snapshot,
    ) -> bool {
        // A link may come back with a loss. Pings show that sooner than the counts of the probes do.
        let mut cuts =
            failing.names().chain([&snapshot.me.name]).filter_map(|name| self.hosts.get(name));
        if (failing.is_impaired() || failing.column.comes_and_goes)
            && cuts.any(|at| snapshot.now.time.since(*at) < CHECKS_MISSING_MAX)
        {
            return false;
        }
        let needed: Vec<_> = checks.iter().filter(|(check, _)| failing.needs(check)).collect();
        failing.hosts.iter().any(|host| {
            let name = &host.record.name;
            let of_services = needed.iter().filter_map(|(_, by)| recovery(by, name)).max();
            // This bot may have started after the fault, or have been on the other side of it.
            let returned = return_time(name, snapshot);
            // A cut that lasts, and does not explain this check, is no reason to wait.
            let of_network = self.hosts.get(name).copied().filter(|at| *at < snapshot.now.time);
            let repaired = of_services.max(returned).max(of_network);
            repaired.is_none_or(|at| host.result.at > at + CHECK_ATTEMPT)
        })
    }
}

/// When the contact with a host began again. A bot that loses its only peer cannot tell which of
/// the two is cut off, so the return of that peer is also its own.
fn return_time(host: &NodeName, snapshot: &Snapshot) -> Option<Time> {
    match &snapshot.members[..] {
        [peer] if peer.status == Status::Alive => Some(peer.since),
        _ => snapshot.member(host).map(|member| member.since),
    }
}

/// When a service last came back for a host. Until this host has measured it again, others show that.
fn recovery(by: &CheckedBy, host: &NodeName) -> Option<Time> {
    let position = by.results.binary_search_by(|(record, _)| record.name.cmp(host)).ok()?;
    let (_, own) = &by.results[position];
    let results =
        if own.state.is_failed() { &by.results[..] } else { &by.results[position..=position] };
    results.iter().filter(|(_, result)| result.has_recovered).map(|(_, result)| result.since).max()
}
