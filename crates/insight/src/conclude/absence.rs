//! Tells apart the nodes that have left the mesh.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use canary_core::{Instance, MemberView, NodeName, Snapshot, Status, Time};

use super::reboots::is_rebooting;
use crate::find::restarts::awaited;
use crate::model::limits::RESTART_WAIT;
use crate::read::goodbye::Goodbye;
use crate::read::removals::removed_runs;

/// Why a node has left.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Absence {
    /// Its bot was stopped, and isn't expected back.
    Stopped,
    /// It has announced a restart or a reboot.
    Rebooting,
    /// It did so too long ago, or was stopped that long ago on a host that's still up.
    Overdue,
    /// It was removed from the mesh.
    Removed,
}

impl Absence {
    /// Its name in the API.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Stopped => "stopped",
            Self::Rebooting => "rebooting",
            Self::Overdue => "overdue",
            Self::Removed => "removed",
        }
    }
}

/// What a snapshot says about the nodes that have left.
#[derive(Debug)]
pub struct Absences {
    now: Time,
    removed: BTreeSet<Instance>,
    awaited: BTreeMap<NodeName, Duration>,
}

impl Absences {
    /// Reads the rows once for all nodes.
    pub fn new(snapshot: &Snapshot) -> Self {
        Self {
            now: snapshot.now.time,
            removed: removed_runs(snapshot).collect(),
            awaited: awaited(snapshot).collect(),
        }
    }

    /// `None` unless the node has left.
    pub fn of(&self, node: &MemberView) -> Option<Absence> {
        let away = self.awaited.get(&node.record.name);
        if node.status != Status::Left {
            None
        } else if self.removed.contains(&node.record.instance) {
            Some(Absence::Removed)
        } else if away.is_some_and(|away| *away >= RESTART_WAIT) {
            Some(Absence::Overdue)
        } else if Goodbye::of(node, self.now) == Some(Goodbye::Stop) {
            Some(Absence::Stopped)
        } else if away.is_some() || is_rebooting(node, self.now) {
            Some(Absence::Rebooting)
        } else {
            Some(Absence::Stopped)
        }
    }
}
