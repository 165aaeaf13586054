//! Says so when a failing check connects to a host that has announced a reboot.

use std::collections::BTreeMap;
use std::sync::Arc;

use canary_core::{MemberView, Snapshot, Time};

use crate::find::service_check::node_of;
use crate::model::limits::RESTART_WAIT;
use crate::read::goodbye::Goodbye;
use crate::types::clock::wall;
use crate::types::incident::IncidentState;
use crate::wording::add_rebooting;

pub(crate) fn add_notes(open: &mut [Arc<IncidentState>], snapshot: &Snapshot) {
    let now = snapshot.now;
    if !snapshot.nodes().any(|node| is_rebooting(node, now.time)) {
        return;
    }
    for incident in open {
        let nodes = incident.checks.iter().filter_map(|check| node_of(check, snapshot));
        let rebooting: BTreeMap<_, _> = nodes
            .filter(|node| is_rebooting(node, now.time))
            .map(|node| (&node.record.name, wall(node.since, now)))
            .collect();
        for (name, since) in rebooting {
            add_rebooting(&mut Arc::make_mut(incident).text, name, since, now.wall);
        }
    }
}

/// A node that is overdue has an incident of its own, which says that it didn't come back.
pub(super) fn is_rebooting(node: &MemberView, now: Time) -> bool {
    Goodbye::of(node, now) == Some(Goodbye::Restart) && now.since(node.since) < RESTART_WAIT
}
