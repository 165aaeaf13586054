//! Decides when to record which nodes are in the mesh.

use canary_core::{Instance, NodeName, Snapshot, Status};

use super::presence::others;
use crate::members::Members;
use crate::minute::Minute;
use crate::segment::{Nodes, Record};

/// The nodes of the mesh are recorded when they change, and at least this often in minutes.
pub const NODES_EVERY: u32 = 10;
/// The members are listed when they change, and this often in minutes. So the latest files have a
/// list, and the removal of old files never costs the only one.
const MEMBERS_EVERY: u32 = 60;
/// A list of this many members is about as long as the measurements of one minute. In a larger mesh,
/// lists have longer pauses.
const MEMBERS_PER_MINUTE: usize = 200;

/// What was last recorded about the members.
#[derive(Debug, Default)]
pub(super) struct Membership {
    nodes: Vec<(NodeName, Status)>,
    expected: Vec<Expected>,
    /// The instances that had ended, sorted.
    ended: Vec<Instance>,
    /// When `expected` and `ended` were recorded.
    listed_at: Minute,
}

/// The facts about an expected member that call for a new list when they change.
#[derive(Debug, PartialEq)]
struct Expected {
    instance: Instance,
    is_alive: bool,
    has_baseline: bool,
}

impl Membership {
    /// Records the nodes of the mesh, if they changed or the latest record is old.
    pub(super) fn record_nodes(&mut self, snapshot: &Snapshot, minute: Minute) -> Option<Record> {
        let mut nodes: Vec<_> = others(snapshot)
            .filter(|member| member.expected || member.status.is_present())
            .map(|member| (member.record.name.clone(), member.status))
            .chain([(snapshot.me.name.clone(), Status::Alive)])
            .collect();
        nodes.sort_unstable_by(|(a, _), (b, _)| a.cmp(b));
        let is_due = minute.0.is_multiple_of(NODES_EVERY);
        if nodes == self.nodes && !is_due {
            return None;
        }
        self.nodes.clone_from(&nodes);
        Some(Record::Nodes(Nodes { at: snapshot.now.wall, nodes }))
    }

    /// Lists the members for the next run of this bot, if they changed or the latest list is old.
    /// `is_last` is true when the bot stops.
    pub(super) fn record_members(
        &mut self,
        snapshot: &Snapshot,
        minute: Minute,
        is_last: bool,
    ) -> Option<Record> {
        // Until the bot knows which nodes the mesh expects, the list of its last run is better.
        if !snapshot.settled {
            return None;
        }
        let list = snapshot.member_list();
        let mut expected = Vec::new();
        for node in &list.expected {
            expected.push(Expected {
                instance: node.record.instance,
                is_alive: node.silence.is_zero(),
                has_baseline: node.baseline.is_some(),
            });
        }
        let mut ended: Vec<_> = list.ended.iter().map(|(instance, _)| *instance).collect();
        ended.sort_unstable();
        let has_changed = expected != self.expected || ended != self.ended;
        // The next run would report a node that ended as missing, so this can't wait.
        let has_new_end = ended.iter().any(|node| self.ended.binary_search(node).is_err());
        let pause = (snapshot.members.len() / MEMBERS_PER_MINUTE) as u32;
        let has_waited = minute.0.abs_diff(self.listed_at.0) >= pause;
        let is_due = has_changed && (has_new_end || is_last || has_waited);
        if !is_due && !minute.0.is_multiple_of(MEMBERS_EVERY) {
            return None;
        }
        self.expected = expected;
        self.ended = ended;
        self.listed_at = minute;
        Some(Record::Members(Members { at: snapshot.now.wall, by: snapshot.me.name.clone(), list }))
    }
}
