//! Finds the node on which the service of a check runs.

use std::net::IpAddr;

use canary_core::{MemberView, Record, ServiceCheck, Snapshot, addresses};

use crate::model::limits::RESOLVING_HOSTS_MAX;

/// The one other node that a check connects to, by its name or by any of its addresses.
pub fn node_of<'a>(check: &ServiceCheck, snapshot: &'a Snapshot) -> Option<&'a MemberView> {
    if check.is_of_one_host() {
        return None;
    }
    if let Some(named) = snapshot.nodes().find(|node| is_called(&node.record, check.host())) {
        return Some(named);
    }
    let found = resolved_addresses(check, snapshot);
    let mut owners = snapshot.nodes().filter(|node| {
        !found.is_empty() && found.iter().all(|address| has_address(node, *address))
    });
    // Many hosts may have the same address, such as that of a bridge for containers.
    owners.next().filter(|_| owners.next().is_none())
}

/// Whether this is the name of a node, or the host of its target.
pub(crate) fn is_called(node: &Record, host: &str) -> bool {
    let host = host.trim_end_matches('.');
    let names = [node.target.host(), node.name.as_str()];
    names.iter().any(|name| name.trim_end_matches('.').eq_ignore_ascii_case(host))
}

fn resolved_addresses(check: &ServiceCheck, snapshot: &Snapshot) -> Vec<IpAddr> {
    if let Ok(address) = check.host().parse() {
        return vec![address];
    }
    let rows = snapshot.own_row.iter().chain(snapshot.present().filter_map(|of| of.row.as_ref()));
    let answers = rows.map(|row| addresses::of_check(row, check)).filter(|found| !found.is_empty());
    answers.take(RESOLVING_HOSTS_MAX).flatten().collect()
}

fn has_address(node: &MemberView, address: IpAddr) -> bool {
    node.record.target.host().parse() == Ok(address)
        || node.row.as_ref().is_some_and(|row| addresses::of_host(row).contains(&address))
}
