//! Merges reports about members, and decides how far to trust each source. Also decides whether a
//! restarted node replaces its former incarnation, or whether `name_conflicts.rs` must ask it
//! first.

use std::sync::Arc;

use tracing::info;

use super::Membership;
use crate::context::counters::{EventKind, Refusal};
use crate::context::liveness::{Liveness, Status};
use crate::context::member::Member;
use crate::context::members::Slot;
use crate::context::{Context, Fact, PeerDeadline, Timer};
use crate::identity::{Instance, Record};
use crate::limits::{SILENCE_MAX, SUCCESSION_AFTER, UNPROVEN_FORGET_AFTER};
use crate::message::Heard;
use crate::util::time::Moment;

/// How many new nodes outside gossip this bot calls per second. A silent one keeps an exchange open
/// until its timeout, and such nodes must not use up all exchanges.
const SLOW_NODES_CALLED_MAX: usize = 8;

/// Where a record comes from. This decides how far the record is trusted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RecordSource {
    /// This peer reported it.
    Reported(Instance),
    /// The node itself answered at its target.
    Answered,
    /// The node itself answered at its target, and the former holder of the name no longer answers.
    Succeeds,
}

impl RecordSource {
    /// The peer that reported the record. `None` if the node itself answered.
    fn introducer(self) -> Option<Instance> {
        match self {
            Self::Reported(introducer) => Some(introducer),
            Self::Answered | Self::Succeeds => None,
        }
    }

    fn is_first_hand(self) -> bool {
        self.introducer().is_none()
    }
}

/// The incarnation of a name that this bot holds, compared with a reported one.
#[derive(Clone, Copy, Debug)]
struct HeldIncarnation {
    /// The held incarnation is the larger one.
    is_larger: bool,
    /// Both are the same process.
    is_same: bool,
    /// Both are at the same target.
    is_at_target: bool,
    /// The held incarnation is implausible, and a node at the reported target may replace it
    /// ([`Member::gives_way_at`](crate::context::member::Member)).
    gives_way: bool,
    /// The held node has answered this bot, and there is recent evidence that it is alive.
    lives: bool,
}

impl HeldIncarnation {
    fn compare(held: &Member, reported: &Record, now: Moment) -> Self {
        Self {
            is_larger: held.record.succession() > reported.succession(),
            is_same: held.record.instance == reported.instance,
            is_at_target: held.record.target == reported.target,
            gives_way: held.gives_way_at(&reported.target),
            lives: held.is_partner() && held.liveness.silence(now) < SUCCESSION_AFTER,
        }
    }
}

/// Which of two incarnations of a name this bot accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Choice {
    /// Keep the held one, and apply the report to it.
    Apply,
    /// Replace the held one by the reported one.
    Replace,
    /// Ask the nodes themselves before anything changes.
    AskFirst,
    /// Keep the held one, and ignore the report.
    Ignore,
}

fn which_incarnation(held: HeldIncarnation, source: RecordSource) -> Choice {
    let may_succeed = match source {
        RecordSource::Reported(_) => false,
        // Only one bot can listen at an address. The new one answered there, so it replaced the old
        // one.
        RecordSource::Answered => held.is_at_target,
        RecordSource::Succeeds => true,
    };
    if held.is_larger && !held.gives_way {
        Choice::Ignore
    } else if held.is_larger && !source.is_first_hand() {
        Choice::AskFirst
    } else if held.is_same {
        Choice::Apply
    } else if held.lives && !may_succeed {
        Choice::AskFirst
    } else {
        Choice::Replace
    }
}

impl Membership {
    /// Applies a report about a member, as far as its source is trusted.
    pub(crate) fn learn(
        &mut self,
        heard: Heard,
        source: RecordSource,
        cx: &mut Context,
    ) -> Option<Slot> {
        let now = cx.now;
        let record = heard.record;
        if record.mesh != cx.record().mesh {
            cx.refuse(Refusal::OtherMesh);
            return None;
        }
        if record.name == cx.record().name {
            self.own_name_reported(record, heard.left, cx);
            return None;
        }
        let is_first_hand = source.is_first_hand();
        if !self.may_have_instance(&record, is_first_hand, cx) {
            return None;
        }
        if !is_first_hand && self.expected.has_ended(record.instance) {
            return None;
        }
        // Set if this bot requested the record because members reported the node as missing.
        let mut reporters = self.expected.take_reporters(record.instance);
        if is_first_hand {
            // The node itself answered, so it is not missing.
            reporters = None;
        }
        let evidence_at = now.time.back(heard.age);
        if reporters.is_some() && self.ended_later(&record, evidence_at, cx) {
            // The peer that still expects this run gets the end as the answer.
            self.remember_end(record.instance, evidence_at);
            return None;
        }
        let slot = cx.members.holder_of(&record);
        let held = slot.and_then(|slot| cx.members.get(slot));
        let is_held = held.is_some_and(|held| held.record.succession() == record.succession());
        let age_max =
            if reporters.is_some() { cx.config.retain_nodes } else { cx.config.retain_nodes / 2 };
        let is_believable = is_held || record.incarnation.is_believable(is_first_hand);
        if heard.age > age_max || !is_believable {
            return None;
        }
        let liveness = match reporters {
            Some(_) => Liveness::missing(heard.heartbeat, heard.age, now),
            None => Liveness::new(heard.heartbeat, heard.age, now),
        };
        let slot = match slot {
            Some(slot) => self.choose_incarnation(slot, record, liveness, source, cx)?,
            // Do not add a node that has been silent for this long: it would be forgotten at once.
            None if !is_first_hand && reporters.is_none() && heard.age > UNPROVEN_FORGET_AFTER => {
                return None;
            }
            None => self.add_member(record, liveness, source.introducer(), cx)?,
        };
        if let Some(reporters) = reporters {
            self.expected.set_reporters(slot, reporters);
            self.confirm_missing(slot, cx);
        }
        if is_first_hand {
            self.prove(slot, cx);
            cx.reached_since(slot, now.time);
        }
        cx.heartbeat_reported(slot, heard.heartbeat, heard.changed, heard.age);
        if heard.left {
            Self::left_reported(slot, heard.age, cx);
        } else if heard.age > SILENCE_MAX + cx.members.heartbeat_delay()
            && cx.members.get(slot)?.liveness.status() == Status::Alive
        {
            // The peer reports a long silence, but its report may be stale. Suspect the node first,
            // so that newer evidence can refute it.
            cx.suspect_silent(slot);
        }
        Some(slot)
    }

    /// Decides between the incarnation in `slot` and the one of `record`. Returns the slot if the
    /// report applies to the member that is in it afterwards.
    fn choose_incarnation(
        &mut self,
        slot: Slot,
        record: Arc<Record>,
        liveness: Liveness,
        source: RecordSource,
        cx: &mut Context,
    ) -> Option<Slot> {
        let held = HeldIncarnation::compare(cx.members.get(slot)?, &record, cx.now);
        match which_incarnation(held, source) {
            Choice::Apply => Some(slot),
            Choice::Replace => {
                self.begin_incarnation(slot, record, liveness, source.introducer(), cx);
                Some(slot)
            }
            Choice::AskFirst => {
                self.verify_new_incarnation(slot, record, cx);
                None
            }
            Choice::Ignore => None,
        }
    }

    /// Replaces the held incarnation of a name by another one.
    pub(super) fn begin_incarnation(
        &mut self,
        slot: Slot,
        record: Arc<Record>,
        liveness: Liveness,
        introducer: Option<Instance>,
        cx: &mut Context,
    ) {
        let now = cx.now;
        let held = cx.members.get(slot);
        let moved = held.is_some_and(|held| held.record.target != record.target);
        let is_known = held.is_some_and(|held| held.known);
        let was_dialled = held.is_some_and(|held| held.is_dialled);
        cx.deadlines.peers.cancel(PeerDeadline::Death(slot));
        cx.deadlines.timers.cancel(Timer::Dial(slot));
        let Record { name, target, labels, .. } = &*record;
        cx.members.replace(slot, Arc::clone(&record), liveness, introducer, now.time);
        if is_known && was_dialled {
            // The former incarnation failed at this address. The new one must not wait for its
            // back-off.
            cx.dial_limiter.remove(target);
        }
        if cx.members.get(slot).is_some_and(|member| !member.is_present()) {
            // Others report that this incarnation has died as well.
            self.hold_missing(slot, cx);
        } else if is_known {
            // A node that never answered this bot is logged as new when it first answers.
            if moved {
                info!(
                    node = %name, %target, %labels,
                    "a node has a new address; either it moved or a different host took its name"
                );
            } else {
                info!(node = %name, %target, %labels, "a node restarted");
            }
            cx.record_event(EventKind::Restarted(name.clone()));
        }
        cx.add(Fact::Restarted(slot));
    }

    /// Adds a member under a name that is not held yet. Returns `None` if there is no room for it.
    fn add_member(
        &mut self,
        record: Arc<Record>,
        liveness: Liveness,
        introducer: Option<Instance>,
        cx: &mut Context,
    ) -> Option<Slot> {
        let now = cx.now;
        let Record { name, target, labels, .. } = &*record;
        let inserted = cx.members.insert(Arc::clone(&record), liveness, introducer, now.time);
        let (slot, evicted) = match inserted {
            Ok(inserted) => inserted,
            Err(refusal) => {
                cx.refuse(refusal);
                return None;
            }
        };
        if let Some((former, evicted)) = evicted {
            cx.forgotten(former, &evicted);
        }
        if cx.members.get(slot).is_some_and(|member| !member.is_present()) {
            self.hold_missing(slot, cx);
            return Some(slot);
        }
        if cx.members.get(slot).is_some_and(|member| member.known) {
            info!(node = %name, %target, %labels, "a new node joined");
            cx.record_event(EventKind::Joined(name.clone()));
        }
        cx.add(Fact::Added { slot, has_answered: introducer.is_none() });
        Some(slot)
    }

    /// New nodes outside gossip that this bot calls now, because their first probe may be some time
    /// away. Runs once a second.
    pub(crate) fn slow_nodes_to_call(
        &self,
        is_exchanging: impl Fn(Slot) -> bool,
        cx: &mut Context,
    ) -> Vec<Slot> {
        let mut to_call = Vec::new();
        for (slot, member) in cx.members.others() {
            if to_call.len() == SLOW_NODES_CALLED_MAX {
                break;
            }
            let is_new = !member.is_trusted() && member.is_present() && !member.can_gossip;
            if is_new
                && !is_exchanging(slot)
                && cx.dial_limiter.admit(&member.record.target, cx.now.time).is_ok()
            {
                to_call.push(slot);
            }
        }
        to_call
    }

    /// Records that a member answered at its target, with its name and in this incarnation.
    pub(crate) fn prove(&self, slot: Slot, cx: &mut Context) {
        let was_known = cx.members.get(slot).is_some_and(|member| member.known);
        let is_first = cx.members.prove(slot);
        if is_first {
            cx.dial_limiter.refund_unproven();
        }
        // The address of a member that is not dialled is only a claim.
        if let Some(member) = cx.members.get(slot).filter(|member| member.is_dialled) {
            cx.dial_limiter.remove(&member.record.target);
            if !was_known {
                let Record { name, target, labels, .. } = &*member.record;
                info!(node = %name, %target, %labels, "a new node joined");
                let name = name.clone();
                cx.record_event(EventKind::Joined(name));
            }
        }
        cx.add(Fact::Answered { slot, is_first });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_truth_table_of_two_incarnations_of_a_name() {
        let reported = RecordSource::Reported(Instance(9));
        let (answered, succeeds) = (RecordSource::Answered, RecordSource::Succeeds);
        // Each row: whether the held incarnation is larger, the same process, at the same target,
        // implausible, and alive; the source of the report; the expected choice.
        #[rustfmt::skip]
        let table = [
            ("hearsay of the same incarnation",                       [false, true,  true,  false, true ], reported, Choice::Apply),
            ("the same incarnation answers",                          [false, true,  true,  false, true ], answered, Choice::Apply),
            ("hearsay of a former incarnation",                       [true,  false, true,  false, true ], reported, Choice::Ignore),
            ("a former incarnation answers",                          [true,  false, true,  false, true ], answered, Choice::Ignore),
            ("hearsay of a larger incarnation, the held one lives",   [false, false, true,  false, true ], reported, Choice::AskFirst),
            ("the same, elsewhere",                            [false, false, false, false, true ], reported, Choice::AskFirst),
            ("hearsay of a larger incarnation, the held one is gone", [false, false, false, false, false], reported, Choice::Replace),
            ("a larger incarnation answers at the same place",        [false, false, true,  false, true ], answered, Choice::Replace),
            ("a larger incarnation answers elsewhere",                [false, false, false, false, true ], answered, Choice::AskFirst),
            ("the same, and the held one was asked",           [false, false, false, false, true ], succeeds, Choice::Replace),
            ("hearsay against an implausible incarnation",            [true,  false, true,  true,  false], reported, Choice::AskFirst),
            ("an answer against an implausible incarnation",          [true,  false, true,  true,  false], answered, Choice::Replace),
            ("the same, elsewhere, while the held one lives",  [true,  false, false, true,  true ], answered, Choice::AskFirst),
        ];
        for (what, [is_larger, is_same, is_at_target, gives_way, lives], source, choice) in table {
            assert_eq!(
                which_incarnation(
                    HeldIncarnation { is_larger, is_same, is_at_target, gives_way, lives },
                    source
                ),
                choice,
                "{what}"
            );
        }
    }
}
