//! Addresses that a DNS name lists, but at which no bot answers.

use std::time::Duration;

use canary_core::{SilentAddress, Snapshot};

use crate::incident::finding::{Finding, wall};
use crate::incident::{Culprit, Kind};
use crate::limits::{LEFT_LISTED_HOLD, SOON_HOLD};
use crate::text::Sentence;

/// One finding for each address.
pub(crate) fn findings(snapshot: &Snapshot) -> Vec<Finding> {
    snapshot.silent_addresses.iter().filter_map(|silent| of_address(silent, snapshot)).collect()
}

fn of_address(silent: &SilentAddress, snapshot: &Snapshot) -> Option<Finding> {
    let SilentAddress { address, source, since, left } = silent;
    let name = source.host();
    let (since, sentence) = match left.as_ref().and_then(|left| snapshot.member(left)) {
        // It takes some time until a list of addresses is updated.
        Some(node) if snapshot.now.time.since(node.since) < LEFT_LISTED_HOLD => return None,
        Some(node) => {
            let left = &node.record.name;
            let head =
                format!("{left} left, and {name} still lists {address}: no bot has answered there");
            (node.since, Sentence::new(head, "take the address out, or start the bot"))
        }
        None => {
            let head = format!("{address} is listed by {name}, and no bot has answered there");
            (*since, Sentence::new(head, "start a bot there, or take the address out"))
        }
    };
    let hold = if left.is_some() { Duration::ZERO } else { SOON_HOLD };
    let culprit = Culprit::Target(address.to_string());
    let since = Some(wall(since, snapshot.now));
    Some(Finding::reported(Kind::TargetUnanswered, culprit, since, sentence, Vec::new(), hold))
}
