//! The members that this bot stored before it was restarted.
//!
//! If all bots are restarted at once, for example after a power failure, no running bot knows which
//! nodes are missing. Then only the stored lists have a host that does not come back.
//!
//! A member that ran all the time knows better, because some of the stored nodes may have left in
//! the meantime. So the stored list counts only if no such member reports its own one.
//!
//! The bot may have moved to another mesh, and both may have no name. So the list counts only if a
//! member or a join target is one of the stored nodes, or if the bot still has the join targets of its
//! last run and is alone or renamed. Otherwise this bot would join the two meshes.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::Membership;
use crate::context::Context;
use crate::context::liveness::{Liveness, Status};
use crate::context::member::Member;
use crate::context::request_budget::Priority;
use crate::identity::{Instance, Record, Target};
use crate::limits::{ENDED_RETAINED, MEMBERS_MAX, RETURN_WAIT, SETTLED_AFTER, TARGETS_WAIT, YOUNG};
use crate::membership::member_list::{ExpectedNode, MemberList};
use crate::row::latency_code::LatencyCode;
use crate::util::time::Time;

/// How many stored nodes are asked in one second.
const ASKED_MAX: usize = 8;

/// The stored members, until it is known which of them are missing.
#[derive(Debug, Default)]
pub(crate) struct Stored {
    /// Whether the list has not been read yet.
    is_awaited: bool,
    /// Whether the join targets of this run led to the stored nodes before.
    has_same_targets: bool,
    /// Whether this bot stored them under another name. The others may have new names and addresses, too.
    is_renamed: bool,
    /// The nodes, each with the time of the latest evidence of it.
    nodes: Vec<(Arc<Record>, Time)>,
    /// Whether a member that ran all the time has reported which nodes it misses.
    is_outdated: bool,
    /// When this bot was last alone, with join targets that are none of the stored nodes.
    lost_at: Option<Time>,
    /// The baseline latencies of nodes that have not returned.
    baseline: Vec<(Arc<Record>, LatencyCode)>,
}

impl Stored {
    /// Call this when the missing nodes of a member were compared with our own. If the member still
    /// has the stored instance, it ran all the time.
    pub(crate) fn compared_with(&mut self, member: Instance) {
        self.is_outdated |= self.nodes.iter().any(|(record, _)| record.instance == member);
    }
}

impl Membership {
    /// From now on, this bot waits for the stored list before it claims to know which nodes the
    /// mesh expects.
    pub(crate) fn await_stored(&mut self) {
        self.stored.is_awaited = true;
    }

    /// From now on, this bot calls the stored nodes if no join target admits it.
    pub(crate) fn trust_stored(&mut self) {
        self.stored.has_same_targets = true;
    }

    /// Notes that the bot has a new name, and returns whether its stored nodes count.
    pub(crate) fn trust_stored_after_rename(&mut self) -> bool {
        self.stored.is_renamed = true;
        self.stored.has_same_targets
    }

    /// Handles the members that this bot stored before it was restarted.
    pub(crate) fn restore(&mut self, list: MemberList, cx: &mut Context) {
        let now = cx.now.time;
        let retained = cx.config.retain_nodes;
        for (instance, age) in list.ended {
            if age <= retained + ENDED_RETAINED {
                self.remember_end(instance, now.back(age));
            }
        }
        let me = cx.record();
        // The directory may have been copied, or the bot may have another configuration now.
        let is_usable = |node: &&ExpectedNode| {
            node.record.mesh == me.mesh
                && node.record.name != me.name
                && node.record.incarnation.is_believable(false)
                && node.silence <= retained
        };
        let (mut nodes, mut baseline) = (Vec::new(), Vec::new());
        for node in list.expected.iter().filter(is_usable).take(MEMBERS_MAX) {
            nodes.push((Arc::clone(&node.record), now.back(node.silence)));
            baseline.extend(node.baseline.map(|latency| (Arc::clone(&node.record), latency)));
        }
        // Members may have reported before the list was read.
        let is_outdated = nodes.iter().any(|(node, _)| self.expected.has_read(node.instance));
        self.stored = Stored {
            is_awaited: false,
            nodes,
            is_outdated,
            lost_at: None,
            baseline,
            ..self.stored
        };
        self.expect_stored(cx);
    }

    /// Continues with the baseline latencies of nodes that have returned to the same address. So a
    /// path that is slow now does not pass for a usual one. Runs once a second.
    pub(crate) fn resume_baseline(&mut self, cx: &mut Context) {
        // By then this bot has measured them itself.
        if cx.now.time.since(self.expected.started()) > YOUNG {
            self.stored.baseline.clear();
        }
        self.stored.baseline.retain(|(record, baseline)| {
            let slot = cx.members.named(&record.name);
            let member = slot.and_then(|slot| cx.members.get_mut(slot));
            let Some(member) = member else { return true };
            member.was_reached_before = true;
            if !member.is_partner() {
                return true;
            }
            if member.record.target == record.target {
                Arc::make_mut(&mut member.pair).resume_baseline(*baseline);
            }
            false
        });
    }

    /// Whether some stored nodes may be missing, and this is not decided yet.
    pub(crate) fn waits_for_stored(&self, cx: &Context) -> bool {
        let is_early = cx.now.time.since(self.expected.started()) < SETTLED_AFTER;
        let is_undecided = !self.stored.is_outdated && self.absent(cx).next().is_some();
        is_early && (self.stored.is_awaited || is_undecided)
    }

    /// Whether the stored list is of the mesh in which this bot is now, as far as it can tell.
    fn is_of_this_mesh(&self, cx: &Context) -> bool {
        let is_alone = cx.members.present_known() == 0;
        if self.stored.has_same_targets && (is_alone || self.stored.is_renamed) {
            return true;
        }
        let present = cx.members.others().filter(|(_, member)| member.known && member.is_present());
        let mut targets: BTreeSet<&Target> =
            present.map(|(_, member)| &member.record.target).collect();
        targets.extend(self.join_targets(cx));
        let is_here = |(record, _): &(Arc<Record>, Time)| {
            targets.contains(&record.target) || cx.members.named(&record.name).is_some()
        };
        // A bot without targets can only wait for the others.
        targets.is_empty() || self.stored.nodes.iter().any(is_here)
    }

    /// The stored nodes that this bot has not found again, and that did not end.
    fn absent<'a>(&'a self, cx: &'a Context) -> impl Iterator<Item = &'a (Arc<Record>, Time)> {
        self.stored.nodes.iter().filter(move |(record, _)| {
            let member = cx.members.named(&record.name).and_then(|slot| cx.members.get(slot));
            !member.is_some_and(|member| self.is_found(member, record))
                && !self.expected.has_ended(record.instance)
        })
    }

    /// Whether there is evidence of a stored node from after the list was stored. That a peer
    /// mentions the node isn't enough, because the peer may have it from its own stored list.
    fn is_found(&self, member: &Member, stored: &Record) -> bool {
        let has_run_since = member.record.instance != stored.instance
            || member.liveness.evidence_at() > self.expected.started();
        member.known
            || member.liveness.status() == Status::Left
            || member.is_present() && has_run_since
    }

    /// Finds out which stored nodes are missing. Runs once a second.
    pub(crate) fn expect_stored(&mut self, cx: &mut Context) {
        if self.stored.nodes.is_empty() {
            return;
        }
        let mut absent: Vec<_> = match self.stored.is_outdated {
            true => Vec::new(),
            false => self.absent(cx).cloned().collect(),
        };
        let begun = self.stored.lost_at.unwrap_or(self.expected.started());
        let waited = cx.now.time.since(begun);
        if !absent.is_empty() && !self.is_of_this_mesh(cx) {
            if cx.members.present_known() == 0 {
                self.stored.lost_at = Some(cx.now.time);
            } else if waited >= RETURN_WAIT {
                // The first member may be new, but by now the others have followed.
                self.stored = Stored::default();
            }
            return;
        }
        if !absent.is_empty() && waited < RETURN_WAIT {
            if waited >= TARGETS_WAIT && !self.naming.yields() {
                cx.rng.shuffle(&mut absent);
                self.ask_stored(&absent, cx);
            }
            return;
        }
        for (record, _) in std::mem::take(&mut self.stored.nodes) {
            let slot = cx.members.named(&record.name);
            if let Some(member) = slot.and_then(|slot| cx.members.get_mut(slot)) {
                member.learned_at = Time::ZERO;
            }
        }
        for (record, evidence_at) in absent {
            if let Some(slot) = cx.members.named(&record.name) {
                cx.change_life(slot, Liveness::go_missing);
            }
            if let Some(slot) = self.expect_absent(record, evidence_at, cx)
                && let Some(member) = cx.members.get_mut(slot)
            {
                member.learned_at = Time::ZERO;
            }
        }
    }

    /// Asks some stored nodes to admit this bot.
    pub(super) fn ask_stored(&mut self, nodes: &[(Arc<Record>, Time)], cx: &mut Context) {
        let dialled: Vec<_> = nodes.iter().filter(|(record, _)| cx.members.dials(record)).collect();
        for (record, _) in dialled.into_iter().take(ASKED_MAX) {
            if cx.joins.allows(Priority::Join, cx.now.time) {
                self.ask_to_join(record.target.clone(), None, cx);
            }
        }
    }
}
