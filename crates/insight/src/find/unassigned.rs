//! The source of checks in the mesh file that no node runs.
//!
//! No row lists such a check, so only the file shows that it's missing.

use std::collections::BTreeMap;
use std::time::Duration;

use canary_core::reach::Side;
use canary_core::{MemberView, NodeName, ServiceCheck, Snapshot, Status, Time};

use super::restarts::awaited;
use super::service_check::culprit_of;
use crate::model::limits::{RESTART_WAIT, SETUP_LASTS_MIN};
use crate::read::goodbye::Goodbye;
use crate::read::removals::is_removed;
use crate::track::Tracker;
use crate::types::facts::Statement;
use crate::types::facts::service_check::CheckProblem;
use crate::types::finding::{Finding, Key};
use crate::types::incident::Kind;
use crate::types::revision::{RevisionEntry, Stamp};

/// Matching every check against every node is costly, and the warning takes a minute anyway.
const READ_INTERVAL: Duration = Duration::from_secs(5);
/// The last finding takes all further checks, so that they can't crowd out other incidents.
const FINDINGS_MAX: usize = 8;

/// The checks of the mesh file that this bot leaves to other nodes, by their `from`.
pub type Assignments = BTreeMap<Vec<Side>, Vec<ServiceCheck>>;

/// The findings from the latest reading.
#[derive(Debug, Default)]
pub(crate) struct Unassigned {
    findings: Vec<Finding>,
    read_at: Option<Time>,
}

impl Unassigned {
    /// `may_open` says whether the other bots would agree with a new incident. It's only asked if
    /// there is one.
    pub(crate) fn findings(
        &mut self,
        assignments: &Assignments,
        may_open: fn(&Snapshot) -> bool,
        earlier: &[Finding],
        tracker: &Tracker,
        snapshot: &Snapshot,
    ) -> Vec<Finding> {
        let now = snapshot.now.time;
        if self.read_at.is_some_and(|at| now.since(at) < READ_INTERVAL) {
            return self.findings.clone();
        }
        self.read_at = Some(now);
        let mut gaps = gaps(assignments, snapshot);
        // Nothing but a node that runs the check resolves an open incident.
        let may_open = !gaps.is_empty() && may_open(snapshot);
        gaps.retain(|gap| {
            tracker.is_open(&gap.key()) || may_open && !gap.is_excused(earlier, snapshot)
        });
        let further = gaps.split_off(gaps.len().min(FINDINGS_MAX));
        if let Some(last) = gaps.last_mut() {
            for Gap { checks, from } in further {
                last.checks.extend(checks);
                last.from.extend(from);
            }
        }
        self.findings = gaps.into_iter().map(|gap| gap.into_finding(snapshot)).collect();
        self.findings.clone()
    }
}

/// Checks with the same `from` that no live node runs.
struct Gap {
    checks: Vec<ServiceCheck>,
    from: Vec<Side>,
}

fn gaps(assignments: &Assignments, snapshot: &Snapshot) -> Vec<Gap> {
    let own = snapshot.own_row.as_deref().and_then(RevisionEntry::of).and_then(|of| of.stamp);
    let mut gaps = Vec::new();
    for (from, checks) in assignments {
        if !selected(from, snapshot).any(|node| node.is_listed() && revision(node) == own) {
            gaps.push(Gap { checks: checks.clone(), from: from.clone() });
        }
    }
    if gaps.is_empty() {
        return gaps;
    }
    // A node may have the check from another revision, or in its own settings.
    let running = snapshot.checks();
    for Gap { checks, .. } in &mut gaps {
        checks.retain(|check| {
            !running.contains_key(check) && !running.keys().any(|of| of.title() == check.title())
        });
    }
    gaps.retain(|gap| !gap.checks.is_empty());
    gaps
}

fn selected<'a>(from: &'a [Side], snapshot: &'a Snapshot) -> impl Iterator<Item = &'a MemberView> {
    snapshot.nodes().filter(|node| from.iter().any(|side| side.has(&node.record)))
}

fn revision(node: &MemberView) -> Option<Stamp> {
    RevisionEntry::of(node.row.as_deref()?)?.stamp
}

impl Gap {
    /// The same as for a check that its nodes can't measure, so that one continues the other.
    fn key(&self) -> Key {
        Key::checks(&self.checks[0])
    }

    /// Whether one of its nodes is expected back, or has an incident of its own.
    fn is_excused(&self, earlier: &[Finding], snapshot: &Snapshot) -> bool {
        let awaited: BTreeMap<NodeName, Duration> = awaited(snapshot).collect();
        // A bot that has restarted only knows such a node by name, so it may have any label.
        let mut rebooting = awaited.iter().filter(|(_, away)| **away < RESTART_WAIT);
        if rebooting.any(|(name, _)| snapshot.member(name).is_none()) {
            return true;
        }
        selected(&self.from, snapshot).filter(|node| !node.is_listed()).any(|node| {
            let name = &node.record.name;
            let has_stopped = Goodbye::of(node, snapshot.now.time) == Some(Goodbye::Stop);
            node.expected
                || awaited.contains_key(name) && !has_stopped
                || earlier.iter().any(|found| found.culprit.nodes().contains(name))
        })
    }

    fn into_finding(self, snapshot: &Snapshot) -> Finding {
        let left = selected(&self.from, snapshot).filter(|node| node.status == Status::Left);
        let last = left.max_by_key(|node| node.since).filter(|node| !is_removed(node, snapshot));
        let last = last.map(|node| node.record.name.clone());
        let (key, culprit) = (self.key(), culprit_of(&self.checks));
        let problem = CheckProblem::Unassigned { checks: self.checks, from: self.from, last };
        Finding {
            key,
            lasts_min: SETUP_LASTS_MIN,
            ..Finding::new(Kind::CheckFailed, culprit, Statement::Check(problem))
        }
    }
}
