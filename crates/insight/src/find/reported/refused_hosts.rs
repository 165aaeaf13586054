//! Hosts that ask to join and are refused, as published by the nodes that refuse them.

use std::collections::{BTreeMap, BTreeSet};

use canary_core::{
    Client, NodeName, RefusedFor, RefusedHost, Snapshot, Status, Target, name_taken,
};

use super::{NamedRow, rows};
use crate::find::cluster::{NEW_SERVICE_WAIT, is_service};
use crate::types::clock::wall;
use crate::types::facts::Hold;
use crate::types::facts::reported::{JoinerIdentity, RefusedJoiner, Reported};
use crate::types::finding::{Finding, Key};
use crate::types::incident::{Culprit, Kind, Severity};

/// One node refuses one host.
struct RefusalReport<'a> {
    by: &'a NodeName,
    host: RefusedHost,
}

/// One finding for each host, no matter how many nodes refuse it.
pub(super) fn findings(snapshot: &Snapshot) -> Vec<Finding> {
    let mut reports = Vec::new();
    for NamedRow { name, row } in rows(snapshot) {
        reports.extend(row.refused().into_iter().map(|host| RefusalReport { by: name, host }));
    }
    // A node may not know which node had an address. Then the name comes from other nodes' rows.
    let mut names: BTreeMap<Client, &NodeName> = BTreeMap::new();
    for RefusalReport { host, .. } in &reports {
        names.extend(host.node.as_ref().map(|name| (host.client, name)));
    }
    let mut by_host: BTreeMap<String, Vec<&RefusalReport<'_>>> = BTreeMap::new();
    for report in &reports {
        let address = report.host.client;
        let host = names.get(&address).map_or_else(|| address.to_string(), ToString::to_string);
        by_host.entry(host).or_default().push(report);
    }
    let mut findings = Vec::new();
    for reports in by_host.values() {
        let name = names.get(&reports[0].host.client).copied();
        findings.extend(finding(reports, name, snapshot));
    }
    findings
}

/// The finding of one host. `None` if its node is a member again.
fn finding(
    reports: &[&RefusalReport<'_>],
    name: Option<&NodeName>,
    snapshot: &Snapshot,
) -> Option<Finding> {
    let hosts = reports.iter().map(|report| &report.host);
    let since = hosts.clone().map(|host| host.since).min()?;
    let host = hosts.min_by_key(|host| (host.why, host.client))?;
    let by: BTreeSet<_> = reports.iter().map(|report| report.by.clone()).collect();
    let joiner = RefusedJoiner {
        address: host.client,
        identity: identity(host, name, snapshot)?,
        why: host.why,
        name_holder: name_holder(host.why, snapshot),
        by: by.into_iter().collect(),
        last_request: None,
    };
    let culprit = match name {
        Some(name) => Culprit::Node(name.clone()),
        None => Culprit::Target(host.client.to_string()),
    };
    // It opens at once, because the problem has already lasted at the nodes that refuse the host.
    let mut finding = Finding {
        key: Key::refused_host(&culprit),
        severity: if name.is_some() { Severity::Critical } else { Severity::Warning },
        since: Some(wall(since, snapshot.now)),
        ..Finding::reported(Kind::NodeRefused, culprit, Reported::RefusedHost(joiner))
    };
    let may_be_new = host.why == RefusedFor::Unreachable && is_service(snapshot.me.target.host());
    if may_be_new && snapshot.now.time.since(since) < NEW_SERVICE_WAIT {
        finding.hold(Hold::ServiceMayBeNew);
    }
    Some(finding)
}

fn name_holder(why: RefusedFor, snapshot: &Snapshot) -> Option<(NodeName, Target)> {
    let mut nodes = snapshot.nodes().map(|member| &member.record).chain([&snapshot.me]);
    let holder = nodes.find(|node| name_taken(&node.name) == why)?;
    Some((holder.name.clone(), holder.target.clone()))
}

/// `None` if the host is a present member.
fn identity(
    host: &RefusedHost,
    name: Option<&NodeName>,
    snapshot: &Snapshot,
) -> Option<JoinerIdentity> {
    let Some(name) = name else {
        return Some(if host.is_proxy {
            JoinerIdentity::BehindProxy
        } else {
            JoinerIdentity::Unknown
        });
    };
    match snapshot.member(name) {
        _ if *name == snapshot.me.name => None,
        Some(member) if member.status.is_present() => None,
        Some(member) if member.status == Status::Left => {
            Some(JoinerIdentity::Left(name.clone(), wall(member.since, snapshot.now)))
        }
        Some(member) => Some(JoinerIdentity::Lost(name.clone(), wall(member.since, snapshot.now))),
        None => Some(JoinerIdentity::Named(name.clone())),
    }
}
