//! The source of nodes that did not come back from a restart or a stop.

mod list;
mod stops;

use std::time::Duration;

use canary_core::{NodeName, Snapshot, Status};

use self::list::Restart;
pub use self::list::Restarts;
pub use self::stops::{KNOCK_INTERVAL, Stops};
use crate::model::limits::{RESTART_WAIT, SETUP_LASTS_MIN};
pub use crate::read::goodbye::Goodbye;
use crate::types::facts::reported::Reported;
use crate::types::finding::{Finding, Key};
use crate::types::incident::{Culprit, Kind};

/// Whether any node has announced a restart, and is neither back nor overdue.
pub(crate) fn is_any_expected(snapshot: &Snapshot) -> bool {
    let listed = snapshot.own_row.as_ref().map(|row| Restart::of_row(row, snapshot.now.time));
    listed.iter().flatten().any(|restart| !restart.is_settled && restart.away < RESTART_WAIT)
}

/// The nodes that have announced a restart and aren't back, each with the time since then.
pub(crate) fn awaited(snapshot: &Snapshot) -> impl Iterator<Item = (NodeName, Duration)> {
    let listed = snapshot.own_row.as_ref().map(|row| Restart::of_row(row, snapshot.now.time));
    let unsettled = listed.into_iter().flatten().filter(|restart| !restart.is_settled);
    unsettled.map(|restart| (restart.name, restart.away))
}

/// The overdue nodes in the row of this bot. Nodes that left at about the same time are one finding:
/// they probably got the same change.
pub(crate) fn findings(earlier: &[Finding], snapshot: &Snapshot) -> Vec<Finding> {
    let now = snapshot.now.time;
    let mut overdue = snapshot.own_row.as_ref().map_or(Vec::new(), |row| Restart::of_row(row, now));
    overdue.retain(|restart| {
        // A node that is dead or refused has an incident already.
        let is_gone = snapshot.member(&restart.name).is_none_or(|of| of.status == Status::Left);
        let is_refused = earlier.iter().any(|found| found.culprit.nodes().contains(&restart.name));
        is_gone
            && !is_refused
            && !restart.is_settled
            && restart.away >= RESTART_WAIT - SETUP_LASTS_MIN
    });
    let mut findings = Vec::new();
    for group in overdue.chunk_by(|first, next| first.away.abs_diff(next.away) < RESTART_WAIT) {
        let mut nodes: Vec<_> = group.iter().map(|restart| restart.name.clone()).collect();
        nodes.sort_unstable();
        let away = group[0].away;
        findings.push(Finding {
            key: Key::not_back(&group[0].name),
            since: Some(snapshot.now.wall.back(away)),
            // The end of the wait. A bot that has just started may not have heard yet that the node
            // is back.
            lasts_min: SETUP_LASTS_MIN,
            ..Finding::reported(Kind::NodeNotBack, Culprit::from_nodes(nodes), Reported::NotBack)
        });
    }
    findings
}
