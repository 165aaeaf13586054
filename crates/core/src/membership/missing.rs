//! Missing nodes: dead nodes that the mesh still expects. A bot that started after their death
//! learns of them from others.
//!
//! Every digest carries a hash of the missing nodes that its sender has on record. Two bots whose
//! hashes differ send each other their lists. A bot accepts a missing node if two members report
//! it. Reports of a single member are accepted for a few nodes only, which limits how many nodes a
//! malicious member can invent.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tracing::info;

use super::Membership;
use crate::context::counters::{EventKind, Refusal};
use crate::context::liveness::{Liveness, Status};
use crate::context::member::Member;
use crate::context::members::{ME, Slot};
use crate::context::per_member::PerMember;
use crate::context::reaction::Reaction;
use crate::context::{Context, Fact, Timer};
use crate::identity::{Instance, Record};
use crate::limits::{
    ENDED_MAX, ENDED_MIN, ENDED_PER_NODE, ENDED_RETAINED, JOINED_AFTER, MISSING_MAX, SETTLED_AFTER,
    UNCONFIRMED_MAX, UNPROVEN_FORGET_AFTER, WANTS_MAX,
};
use crate::membership::missing_list::{digest_of, missing};
use crate::message::digest::{Entry, Line};
use crate::pair::series::Attempt;
use crate::util::hash::all_runs;
use crate::util::time::Time;

/// Shortest pause between two lists to the same peer. The hashes of bots that retain nodes for
/// different times always differ.
const LIST_PAUSE: Duration = Duration::from_secs(20);
/// A missing node that others reported is dialled for the first time within this time.
const FIRST_DIAL: Duration = Duration::from_secs(2);

/// The members that report a node as missing. Reports of two members are enough to accept it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Reporters([Option<Instance>; 2]);

impl Reporters {
    pub(crate) fn add(&mut self, reporter: Instance) {
        if !self.0.contains(&Some(reporter))
            && let Some(stored) = self.0.iter_mut().find(|stored| stored.is_none())
        {
            *stored = Some(reporter);
        }
    }

    pub(crate) fn count(self) -> usize {
        self.0.into_iter().flatten().count()
    }

    pub(crate) fn has(self, reporter: Instance) -> bool {
        self.0.contains(&Some(reporter))
    }
}

/// The reports that a member is missing, while this bot does not know it.
#[derive(Clone, Copy, Debug, Default)]
struct Missed {
    by: Reporters,
    /// When the latest one arrived.
    at: Time,
}

/// Missing nodes that others reported, and nodes that are known to have ended.
#[derive(Debug)]
pub(crate) struct Expected {
    started: Time,
    missed: PerMember<Missed>,
    /// When this bot last sent its list of missing nodes to each peer.
    list_sent_at: PerMember<Time>,
    /// The members that reported each missing node whose record has not arrived yet.
    reported: BTreeMap<Instance, Reporters>,
    /// When `reported` was last cleared.
    reported_since: Time,
    /// Members whose missing nodes were compared with our own since the start.
    read: Reporters,
    /// Former members that left or were removed, with the time of the latest evidence of each. If a
    /// peer still expects one, this bot reports the end to it. Each has a second entry for all its
    /// runs, because a peer that was away may expect an earlier one.
    ended: Arc<BTreeMap<Instance, Time>>,
    /// The most entries of `ended`. It never falls, because a mesh that shrinks needs them most.
    ended_max: usize,
}

impl Expected {
    pub(crate) fn new(now: Time) -> Self {
        Self {
            started: now,
            missed: PerMember::default(),
            list_sent_at: PerMember::default(),
            reported: BTreeMap::new(),
            reported_since: now,
            read: Reporters::default(),
            ended: Arc::default(),
            ended_max: ENDED_MIN,
        }
    }

    pub(crate) fn started(&self) -> Time {
        self.started
    }

    /// Removes and returns the members that reported this missing node. Returns `None` if there are
    /// none.
    pub(crate) fn take_reporters(&mut self, instance: Instance) -> Option<Reporters> {
        self.reported.remove(&instance)
    }

    pub(super) fn set_reporters(&mut self, slot: Slot, reporters: Reporters) {
        self.missed.get_mut(slot).by = reporters;
    }

    pub(super) fn restarted(&mut self, slot: Slot) {
        self.list_sent_at.reset(slot);
    }

    /// Remembers that a node left, with the time of the latest evidence of it.
    pub(crate) fn remember_end(&mut self, instance: Instance, at: Time) {
        let ended = Arc::make_mut(&mut self.ended);
        if ended.len() >= self.ended_max && !ended.contains_key(&instance) {
            let oldest = ended.iter().min_by_key(|(_, at)| **at).map(|(instance, _)| *instance);
            oldest.and_then(|oldest| ended.remove(&oldest));
        }
        let latest = ended.entry(instance).or_insert(at);
        *latest = at.max(*latest);
    }

    /// Nodes that left or were removed, with the time of the latest evidence of each.
    pub(crate) fn ended(&self) -> Arc<BTreeMap<Instance, Time>> {
        Arc::clone(&self.ended)
    }

    /// Whether the missing nodes of this member were compared with our own.
    pub(crate) fn has_read(&self, member: Instance) -> bool {
        self.read.has(member)
    }

    /// Whether this node is known to have left or to have been removed.
    pub(crate) fn has_ended(&self, instance: Instance) -> bool {
        self.ended.contains_key(&instance)
    }
}

impl Membership {
    /// Compares the missing nodes that a peer reports with our own. `is_whole` is true if the
    /// message is a digest, which has the hash.
    pub(crate) fn compare_missing(
        &mut self,
        from: Slot,
        (digest, reported): (u64, &[Instance]),
        is_whole: bool,
        reaction: &mut Reaction,
        cx: &mut Context,
    ) {
        let now = cx.now;
        let Some(peer) = cx.members.get(from).filter(|peer| peer.is_trusted() && peer.can_gossip)
        else {
            return;
        };
        let (reporter, sent_at) = (peer.record.instance, self.expected.list_sent_at.get(from));
        for instance in reported.iter().take(MISSING_MAX) {
            self.missing_reported(*instance, reporter, reaction, cx);
        }
        // A peer that is short of budget answers without the hash.
        if !is_whole || digest == 0 {
            return;
        }
        let missing = missing(cx);
        let differs = digest != digest_of(&missing);
        if !differs || !reported.is_empty() {
            self.expected.read.add(reporter);
            self.stored.compared_with(reporter);
        }
        if differs && !missing.is_empty() && now.time.since(sent_at) > LIST_PAUSE {
            reaction.answer.missing = missing;
            *self.expected.list_sent_at.get_mut(from) = now.time;
        }
    }

    /// Lets the next answer to a peer have the list of missing nodes.
    pub(crate) fn missing_list_withheld(&mut self, peer: Slot) {
        *self.expected.list_sent_at.get_mut(peer) = Time::ZERO;
    }

    /// Whether another member reported this one as missing recently.
    pub(crate) fn is_missed(&self, slot: Slot, now: Time) -> bool {
        now.since(self.expected.missed.get(slot).at) <= UNPROVEN_FORGET_AFTER
    }

    /// Handles a report that a member expects this node and considers it dead.
    fn missing_reported(
        &mut self,
        instance: Instance,
        reporter: Instance,
        reaction: &mut Reaction,
        cx: &mut Context,
    ) {
        let now = cx.now;
        match cx.members.of_instance(instance) {
            Some(ME) => {}
            Some(slot) => {
                let Some(member) = cx.members.get(slot) else { return };
                if member.liveness.status() == Status::Left {
                    reaction.answer.entries.push(member.entry(0, now.time));
                } else if !member.known {
                    let missed = self.expected.missed.get_mut(slot);
                    missed.by.add(reporter);
                    missed.at = now.time;
                    self.confirm_missing(slot, cx);
                }
            }
            None if self.expected.has_ended(instance) => self.report_end(instance, reaction),
            None => {
                // The node runs again under the same name. Send its current record.
                if let Some(slot) = cx.members.formerly(instance) {
                    reaction.records.insert(slot);
                    return;
                }
                let reported = &mut self.expected.reported;
                if reported.len() >= MISSING_MAX && !reported.contains_key(&instance) {
                    return cx.refuse(Refusal::UnprovenFull);
                }
                reported.entry(instance).or_default().add(reporter);
                if reaction.answer.wants_records.len() < WANTS_MAX {
                    reaction.answer.wants_records.push(instance);
                }
            }
        }
    }

    /// Reports to a peer that a node has ended, if this bot knows that.
    pub(crate) fn report_end(&self, instance: Instance, reaction: &mut Reaction) {
        if self.expected.has_ended(instance) {
            let line = Line { left: true, ..Line::default() };
            reaction.answer.entries.push(Entry { instance, line });
        }
    }

    /// Whether a node left or was removed after the run that a peer still expects.
    pub(super) fn ended_later(&self, record: &Record, evidence_at: Time, cx: &Context) -> bool {
        let member = cx.members.named(&record.name).and_then(|slot| cx.members.get(slot));
        let left = member.filter(|member| member.liveness.status() == Status::Left);
        let forgotten = self.expected.ended.get(&all_runs(&record.name)).copied();
        let ended_at = left.map(|member| member.liveness.evidence_at()).max(forgotten);
        ended_at.is_some_and(|at| at > evidence_at)
    }

    /// Starts to hold a missing node. It is dialled soon, so that this bot can report how its own
    /// probes fail.
    pub(crate) fn hold_missing(&mut self, slot: Slot, cx: &mut Context) {
        let now = cx.now;
        if let Some(member) = cx.members.get_mut(slot) {
            member.lost_at = Some(member.liveness.since());
            // This is no recent change, so digests need not carry it.
            member.changed_at = Time::ZERO;
        }
        let soon = FIRST_DIAL.mul_f64(cx.rng.f64());
        cx.deadlines.timers.set(Timer::Dial(slot), now.time + soon);
    }

    /// Makes a dead node an expected member if enough others report it as missing: two members, or
    /// the only other one. A single report is also enough for a few nodes that this bot dialled
    /// without success: if several bots restart at once, perhaps only one is left that has the node
    /// on record.
    pub(crate) fn confirm_missing(&mut self, slot: Slot, cx: &mut Context) {
        let is_missing =
            |member: &&Member| !member.known && member.liveness.status() == Status::Dead;
        let Some(member) = cx.members.get(slot).filter(is_missing) else { return };
        let fails_here = matches!(member.pair.latest(), Some((Attempt::Failed(_), _)));
        let is_believed = match self.expected.missed.get(slot).by.count() {
            0 => false,
            1 => cx.members.present() < 2 || fails_here && self.believes_one(cx),
            _ => true,
        };
        if is_believed {
            self.believe_missing(slot, cx);
        }
    }

    /// Whether a missing node may be accepted on the report of a single member. There is a limit,
    /// because a malicious member can invent nodes.
    fn believes_one(&self, cx: &Context) -> bool {
        let is_unseen = |member: &Member| {
            member.known
                && member.liveness.status() == Status::Dead
                && member.pair.main().successes == 0
        };
        let unseen = cx.members.others().filter(|(_, member)| is_unseen(member));
        unseen.take(UNCONFIRMED_MAX).count() < UNCONFIRMED_MAX
    }

    /// Adds a dead node that this bot has not reached since its start, and that the mesh expects.
    pub(super) fn expect_absent(
        &mut self,
        record: Arc<Record>,
        evidence_at: Time,
        cx: &mut Context,
    ) -> Option<Slot> {
        let now = cx.now;
        let slot = match cx.members.named(&record.name) {
            Some(slot) => slot,
            None if cx.members.holder_elsewhere(&record).is_some() => return None,
            None => {
                let liveness = Liveness::missing(0, now.time.since(evidence_at), now);
                let introducer = Some(cx.record().instance);
                match cx.members.insert(record, liveness, introducer, now.time) {
                    Ok((slot, evicted)) => {
                        if let Some((former, evicted)) = evicted {
                            cx.forgotten(former, &evicted);
                        }
                        self.hold_missing(slot, cx);
                        slot
                    }
                    Err(refusal) => {
                        cx.refuse(refusal);
                        return None;
                    }
                }
            }
        };
        self.believe_missing(slot, cx);
        Some(slot)
    }

    pub(crate) fn believe_missing(&self, slot: Slot, cx: &mut Context) {
        let Some(member) = cx.members.get(slot) else { return };
        let Record { name, target, labels, .. } = &*member.record;
        info!(
            node = %name, %target, %labels,
            "a node is missing: the mesh expects it, but it is dead"
        );
        cx.record_event(EventKind::Missing(name.clone()));
        cx.members.expect(slot);
        cx.add(Fact::NamesChanged);
    }

    /// Whether this bot knows which nodes the mesh expects. It does once it has compared its
    /// missing nodes with two members, or with all if there are fewer. After a timeout it continues
    /// without them.
    pub(crate) fn is_settled(&self, now: Time, cx: &Context) -> bool {
        let asked = self.expected.read.count();
        let can_tell = |member: &Member| member.known && member.is_present() && member.can_gossip;
        let others = cx.members.others().filter(|(_, member)| can_tell(member)).take(2).count();
        let has_targets = self.seeds.listed().next().is_some();
        let wait_max = match others {
            0 if has_targets => JOINED_AFTER,
            0 => Duration::ZERO,
            _ => SETTLED_AFTER,
        };
        let has_waited =
            (others > 0 && asked >= others) || now.since(self.expected.started) >= wait_max;
        has_waited && !self.waits_for_stored(cx)
    }

    /// How many nodes are reported as missing by a single member, and have not ended since. The
    /// count has a limit, because a malicious member can invent nodes.
    pub(crate) fn unconfirmed(&self, cx: &Context) -> usize {
        let unconfirmed = cx.members.others().filter(|(slot, member)| {
            let has_left = member.liveness.status() == Status::Left;
            !member.known && !has_left && self.expected.missed.get(*slot).by.count() > 0
        });
        unconfirmed.take(UNCONFIRMED_MAX).count()
    }

    /// Forgets ended nodes that no bot can still expect, and reported nodes whose records never
    /// arrived.
    pub(crate) fn expire_ends(&mut self, cx: &Context) {
        let now = cx.now.time;
        let longest = cx.config.retain_nodes + ENDED_RETAINED;
        let expected = &mut self.expected;
        expected.ended_max =
            (cx.members.present() * ENDED_PER_NODE).clamp(expected.ended_max, ENDED_MAX);
        let is_old = |at: &Time| now.since(*at) > longest;
        // Readers share the table, so that a change copies it.
        if expected.ended.values().any(is_old) {
            Arc::make_mut(&mut expected.ended).retain(|_, at| !is_old(at));
        }
        // Peers report the nodes again that are still missing.
        if now.since(expected.reported_since) > UNPROVEN_FORGET_AFTER {
            expected.reported.clear();
            expected.reported_since = now;
        }
    }
}
