//! Addresses that a DNS name lists, but at which no bot answers.

use std::time::Duration;

use canary_core::{SilentAddress, Snapshot};

use crate::model::limits::{LEFT_LISTED_LASTS_MIN, SETUP_LASTS_MIN};
use crate::types::clock::wall;
use crate::types::facts::reported::Reported;
use crate::types::finding::Finding;
use crate::types::incident::{Culprit, Kind};

/// One finding for each address.
pub(super) fn findings(snapshot: &Snapshot) -> impl Iterator<Item = Finding> {
    snapshot.silent_addresses.iter().filter_map(|silent| finding(silent, snapshot))
}

fn finding(silent: &SilentAddress, snapshot: &Snapshot) -> Option<Finding> {
    let left = silent.left.as_ref().and_then(|name| snapshot.member(name));
    // It takes some time until a list of addresses is updated.
    if left.is_some_and(|node| snapshot.now.time.since(node.since) < LEFT_LISTED_LASTS_MIN) {
        return None;
    }
    let problem = Reported::DnsListing {
        dns_name: silent.source.host().to_owned(),
        left: left.map(|node| node.record.name.clone()),
    };
    let culprit = Culprit::Target(silent.address.to_string());
    Some(Finding {
        since: Some(wall(left.map_or(silent.since, |node| node.since), snapshot.now)),
        lasts_min: if silent.left.is_some() { Duration::ZERO } else { SETUP_LASTS_MIN },
        ..Finding::reported(Kind::TargetUnanswered, culprit, problem)
    })
}
