//! Ends of dead nodes, which are gone for good but could not announce it.
//!
//! An operator removes a dead node, or a new node replaces it. The bot that decides this marks the
//! node as left, which bots of every release accept, and publishes the reason in its own row.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use tracing::info;

use super::Membership;
use crate::context::counters::EventKind;
use crate::context::liveness::{Liveness, Status};
use crate::context::member::Member;
use crate::context::members::Slot;
use crate::context::{Context, Fact, PartnerRows};
use crate::identity::{Instance, NodeName};
use crate::limits::{ENDS_PUBLISHED_FOR, ENDS_PUBLISHED_MAX};
use crate::row::section::removal::End;
use crate::util::time::Time;

/// How long this bot waits for the reason of an end.
const REASON_WAIT: Duration = Duration::from_secs(10);
/// A heartbeat can seem this much newer than it is, because its age leaves out the time in transit.
const AGE_ERROR: Duration = Duration::from_secs(2);
/// The reason that is used if none arrives.
const UNEXPLAINED: &str = "another bot reported that it left, without giving a reason";

/// Ends that this bot decided, the latest last.
#[derive(Debug, Default)]
pub(crate) struct Ends(VecDeque<(Instance, Arc<str>, Time)>);

impl Ends {
    fn push(&mut self, instance: Instance, why: Arc<str>, now: Time) {
        if self.0.len() >= ENDS_PUBLISHED_MAX {
            self.0.pop_front();
        }
        self.0.push_back((instance, why, now));
    }

    /// The recent ends, as the own row publishes them.
    pub(crate) fn recent(&self, now: Time) -> Vec<End> {
        let lately = self.0.iter().filter(|(.., at)| now.since(*at) < ENDS_PUBLISHED_FOR);
        lately.map(|(instance, why, _)| End { instance: *instance, why: Arc::clone(why) }).collect()
    }

    fn reason_of(&self, instance: Instance) -> Option<Arc<str>> {
        self.0.iter().rev().find(|(of, ..)| *of == instance).map(|(_, why, _)| Arc::clone(why))
    }
}

/// Why a node cannot be removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotRemoved {
    /// No node has this name.
    #[error("no node has this name")]
    Unknown,
    /// The node is alive, or was a moment ago.
    #[error("the node is still alive; stop its bot first")]
    Lives,
    /// The bot was too busy to handle the request.
    #[error("the bot is too busy; try again")]
    Busy,
}

impl Membership {
    /// Removes a dead node from the mesh, on every bot, on behalf of an operator. `by` identifies
    /// who removed it.
    pub(crate) fn remove_node(
        &mut self,
        name: &NodeName,
        by: &str,
        cx: &mut Context,
    ) -> Result<(), NotRemoved> {
        let slot = cx.members.named(name).ok_or(NotRemoved::Unknown)?;
        let member = cx.members.get(slot).filter(|member| member.known);
        match member.ok_or(NotRemoved::Unknown)?.liveness.status() {
            Status::Alive | Status::Suspect => Err(NotRemoved::Lives),
            // The published end closes an incident that its goodbye left open.
            Status::Left => {
                let ended = member.map(|member| member.record.instance);
                if let Some(instance) = ended.filter(|of| self.ends.reason_of(*of).is_none()) {
                    self.ends.push(
                        instance,
                        End::shortened(&format!("removed by {by}")),
                        cx.now.time,
                    );
                    cx.add(Fact::Ended);
                }
                Ok(())
            }
            Status::Dead => {
                self.end(slot, format!("removed by {by}"), cx);
                Ok(())
            }
        }
    }

    /// Handles a peer's report that a member left. Its last heartbeat is `silent_for` old.
    pub(crate) fn left_reported(slot: Slot, silent_for: Duration, cx: &mut Context) {
        let Some(member) = cx.members.get(slot) else { return };
        let is_dead = member.known && member.liveness.status() == Status::Dead;
        // A node that said goodbye while this bot was cut off must have run after this bot lost it.
        let lost_at = member.liveness.failed_attempts().map(|attempts| attempts.first_failure);
        let has_run_since = lost_at.is_some_and(|at| cx.now.time.back(silent_for) > at + AGE_ERROR);
        let is_removal = is_dead && !has_run_since;
        if !(cx.is_restricted && is_removal) {
            cx.change_life(slot, |liveness, now| liveness.left(silent_for, now));
        }
    }

    /// Marks a dead node as gone for good, and publishes the reason.
    pub(super) fn end(&mut self, slot: Slot, why: String, cx: &mut Context) {
        let Some(member) = cx.members.get(slot) else { return };
        self.ends.push(member.record.instance, End::shortened(&why), cx.now.time);
        cx.add(Fact::Ended);
        cx.change_life(slot, Liveness::leave);
    }

    /// Ends dead nodes that a new node at the same address has replaced, such as a container that
    /// was created again under another name. This bot must have reached both nodes there, perhaps
    /// before it was restarted, and must have learned of the new one after the latest evidence of
    /// the dead one. Otherwise an existing node may just have received the address of a dead host,
    /// and the end would hide an outage.
    pub(crate) fn end_replaced(&mut self, cx: &mut Context) {
        let dead: Vec<_> = cx
            .members
            .others()
            .filter(|(_, member)| {
                let was_reached = member.pair.main().successes > 0 || member.was_stored();
                member.liveness.status() == Status::Dead && was_reached && member.is_dialled
            })
            .map(|(slot, _)| slot)
            .collect();
        for slot in dead {
            let Some(dead) = cx.members.get(slot) else { continue };
            let replaces = |(_, member): &(Slot, &Member)| {
                member.is_partner()
                    && member.record.target == dead.record.target
                    && member.learned_at > dead.liveness.evidence_at()
            };
            let heir = cx.members.others().find(replaces).map(|(_, heir)| &heir.record);
            let why = heir.map(|heir| format!("replaced by {} at {}", heir.name, heir.target));
            if let Some(why) = why {
                self.end(slot, why, cx);
            }
        }
    }

    /// Logs the ends of dead nodes once the reasons are known. Runs once a second.
    pub(crate) fn explain_ends(&self, rows: &PartnerRows, cx: &mut Context) {
        let now = cx.now;
        let waiting: Vec<_> = cx
            .members
            .others()
            .filter_map(|(slot, member)| Some((slot, member.record.instance, member.ended_at?)))
            .collect();
        for (slot, instance, ended_at) in waiting {
            let why = self.ends.reason_of(instance).or_else(|| published_reason(instance, rows));
            if why.is_none() && now.time.since(ended_at) < REASON_WAIT {
                continue;
            }
            let why = why.unwrap_or_else(|| UNEXPLAINED.into());
            let Some(member) = cx.members.get_mut(slot) else { continue };
            member.ended_at = None;
            let name = member.record.name.clone();
            info!(node = %name, %why, "removed a dead node from the mesh");
            cx.record_event(EventKind::Removed(name, why));
        }
    }
}

/// The reason for the end of a node, from the row of the bot that ended it.
fn published_reason(instance: Instance, rows: &PartnerRows) -> Option<Arc<str>> {
    rows.iter().find_map(|(record, row)| {
        let end = row.frame().ends().into_iter().find(|end| end.instance == instance)?;
        Some(format!("{} ({})", end.why, record.name).into())
    })
}
