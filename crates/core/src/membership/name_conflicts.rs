//! Asks the nodes themselves which of them holds a name, if reports cannot decide it. Also defends
//! the name of this bot against another living node, and against records of its former runs.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tracing::{info, warn};

use super::Membership;
use super::incarnations::RecordSource;
use crate::context::counters::{EventKind, Refusal};
use crate::context::member::Member;
use crate::context::members::{ME, Slot};
use crate::context::output::CallError;
use crate::context::{CallPurpose, Context, CountedCall, Fact, IdentifyOutcome, Succession, Timer};
use crate::identity::{Incarnation, Instance, Record, Target};
use crate::limits::{Backoff, IDENTIFY_TIMEOUT, INDIRECT_PROBE_TIMEOUT};
use crate::message::{Answer, Heard, Request, Response};
use crate::util::time::Time;

/// How often a bot that yielded its name checks whether the other node still holds it.
const CONTEST_INTERVAL: Duration = Duration::from_secs(10);
/// Pause between two checks of another claim to our own name. Gossip may repeat the claim all the
/// time, and two nodes that cannot reach each other must not raise their incarnations without end.
const CONTEST_PAUSE: Backoff =
    Backoff { first: Duration::from_secs(1), longest: Duration::from_secs(600) };
/// Number of attempts in a row that the other holder of our name must leave unanswered before it is
/// considered gone. After a refusal there is no second attempt.
const CONTEST_TRIES: u8 = 3;
/// How many hosts are asked whether another holder of our name is alive. With this many, a single
/// false answer decides nothing.
const VOTES_MAX: usize = 5;

/// Whether this bot holds its own name.
#[derive(Clone, Debug)]
pub enum Standing {
    /// No peer has admitted this bot yet.
    Starting,
    /// This bot was admitted, or admitted others.
    Member,
    /// Another living node holds the name. This bot publishes nothing until that node is gone.
    Yielded(Arc<Record>),
}

/// Whether this bot holds its own name, and the running checks of other claims to it.
#[derive(Debug)]
pub(crate) struct Naming {
    standing: Standing,
    /// Do not verify another claim to our own name or instance before this time.
    look_after: Time,
    /// The pause after the next check. It grows when a check leads to a new incarnation of this
    /// bot, and when peers reject the other claim.
    pause: Duration,
    /// How many times in a row the other holder of our name did not answer.
    failures: u8,
    /// The running vote about another holder of our name that answered.
    votes: Option<Votes>,
}

/// A vote among peers on whether another holder of our name is alive.
#[derive(Debug)]
struct Votes {
    claimant: Arc<Record>,
    asked: u8,
    open: u8,
    /// Peers that can reach the claimant. A missing answer is no vote for it.
    for_it: u8,
}

impl Naming {
    pub(crate) fn new(now: Time) -> Self {
        Self {
            standing: Standing::Starting,
            look_after: now,
            pause: CONTEST_PAUSE.first,
            failures: 0,
            votes: None,
        }
    }

    pub(crate) fn standing(&self) -> &Standing {
        &self.standing
    }

    /// Whether no peer has admitted this bot yet.
    pub(crate) fn starts(&self) -> bool {
        matches!(self.standing, Standing::Starting)
    }

    /// Whether another living node holds the name.
    pub(crate) fn yields(&self) -> bool {
        matches!(self.standing, Standing::Yielded(_))
    }

    /// Records that this bot was admitted, or admitted another one.
    pub(crate) fn become_member(&mut self) {
        if self.starts() {
            self.standing = Standing::Member;
        }
    }

    /// Whether a claim may be checked now. If so, the pause before the next check begins.
    fn may_look(&mut self, now: Time) -> bool {
        if now < self.look_after {
            return false;
        }
        // If the last check was long ago, start with the short pause again.
        if now.since(self.look_after) > self.pause * 2 {
            self.pause = CONTEST_PAUSE.first;
        }
        self.look_after = now + self.pause;
        true
    }

    /// Doubles the pause after the next check, up to the longest one.
    fn lengthen(&mut self) {
        self.pause = (self.pause * 2).min(CONTEST_PAUSE.longest);
    }
}

impl Membership {
    /// Requests the record of the node at a member's target, because another incarnation answered
    /// there.
    pub(crate) fn identify(&mut self, slot: Slot, cx: &mut Context) {
        let Some(member) = cx.members.get(slot) else {
            return;
        };
        if !std::mem::replace(self.identifying.get_mut(slot), true) {
            let peer = Arc::clone(&member.record);
            cx.call(&peer, CallPurpose::Identify { slot }, Request::Identify, IDENTIFY_TIMEOUT);
        }
    }

    pub(crate) fn identify_answered(
        &mut self,
        slot: Slot,
        result: Result<Response, CallError>,
        cx: &mut Context,
    ) {
        let Some(member) = cx.members.get(slot) else {
            return;
        };
        *self.identifying.get_mut(slot) = false;
        let expected = Arc::clone(&member.record);
        if let Some(record) = IdentifyOutcome::evaluate(&expected, result).with_expected_name() {
            let source = if record.target == expected.target {
                RecordSource::Answered
            } else {
                RecordSource::Reported(record.instance)
            };
            self.learn(Heard::answered(record), source, cx);
        }
    }

    /// Handles a larger incarnation of a living member that a peer reported: a restart, or a false
    /// report. The living node keeps the name unless it no longer answers and the other one does.
    /// If both have the same target, only the reported one is called, because only one bot can
    /// listen there.
    pub(crate) fn verify_new_incarnation(
        &mut self,
        slot: Slot,
        successor: Arc<Record>,
        cx: &mut Context,
    ) {
        let now = cx.now;
        let Some(member) = cx.members.get(slot) else {
            return;
        };
        let incumbent = Arc::clone(&member.record);
        let same_target = incumbent.target == successor.target;
        if self.identifying.get(slot)
            || (!same_target && cx.dial_limiter.admit(&successor.target, now.time).is_err())
        {
            return;
        }
        *self.identifying.get_mut(slot) = true;
        let (peer, asked) = if same_target {
            (Arc::clone(&successor), Succession::Successor)
        } else {
            (incumbent, Succession::Incumbent)
        };
        cx.call(
            &peer,
            CallPurpose::Succession { slot, successor, asked },
            Request::Identify,
            IDENTIFY_TIMEOUT,
        );
    }

    pub(crate) fn succession_answered(
        &mut self,
        slot: Slot,
        successor: Arc<Record>,
        asked: Succession,
        result: Result<Response, CallError>,
        cx: &mut Context,
    ) {
        let now = cx.now;
        let Some(member) =
            cx.members.get(slot).filter(|member| member.record.name == successor.name)
        else {
            return;
        };
        *self.identifying.get_mut(slot) = false;
        let found = IdentifyOutcome::evaluate(&successor, result);
        if found == IdentifyOutcome::Busy && asked == Succession::Incumbent {
            return;
        }
        match (asked, found.with_expected_name()) {
            // The known node is alive at its target, perhaps in a newer incarnation. A node that
            // yielded its name does not match here, because it answers with the record of the
            // holder.
            (Succession::Incumbent, Some(record))
                if record.target == member.record.target
                    && record.instance != successor.instance =>
            {
                let held_at = member.record.target.clone();
                cx.refuse(Refusal::NameTaken);
                cx.log.name_claimed(&successor, &held_at, now);
                self.learn(Heard::answered(record), RecordSource::Answered, cx);
            }
            (Succession::Incumbent, _) => {
                *self.identifying.get_mut(slot) = true;
                let peer = Arc::clone(&successor);
                let purpose =
                    CallPurpose::Succession { slot, successor, asked: Succession::Successor };
                cx.call(&peer, purpose, Request::Identify, IDENTIFY_TIMEOUT);
            }
            (Succession::Successor, Some(record)) if record.target == successor.target => {
                if record.target != member.record.target {
                    cx.dial_limiter.refund_unproven();
                }
                self.learn(Heard::answered(record), RecordSource::Succeeds, cx);
            }
            (Succession::Successor, _) => {}
        }
    }

    /// Whether a record may have its instance, which must not belong to two names. A node that
    /// answered itself takes precedence over a reported one.
    pub(crate) fn may_have_instance(
        &mut self,
        record: &Record,
        first_hand: bool,
        cx: &mut Context,
    ) -> bool {
        let now = cx.now;
        let holder = match cx.members.holder_elsewhere(record) {
            None if record.instance.0 != 0 => return true,
            holder => holder,
        };
        cx.refuse(Refusal::InstanceTaken);
        match holder {
            // Bots that received the other record first ignore us from now on. Only a new instance
            // ends that.
            Some(ME)
                if cx.members.of_instance(record.instance) == Some(ME)
                    && self.naming.may_look(now.time) =>
            {
                self.naming.lengthen();
                let incarnation = cx.record().incarnation;
                self.reincarnate(incarnation, cx);
                false
            }
            Some(slot)
                if first_hand
                    && slot != ME
                    && cx.members.get(slot).is_some_and(|member| !member.proven) =>
            {
                cx.forget(slot);
                true
            }
            _ => false,
        }
    }

    /// Handles a report of another incarnation under our own name.
    pub(crate) fn own_name_reported(&mut self, record: Arc<Record>, left: bool, cx: &mut Context) {
        let now = cx.now;
        let me = cx.record();
        // Peers reject an implausible incarnation too: there is nothing to check.
        if left
            || !record.incarnation.can_be_outdone_by(me.incarnation)
            || record.instance == me.instance
            || record.succession() < me.succession()
            || !self.naming.may_look(now.time)
        {
            return;
        }
        self.identify_claimant(record, cx);
    }

    /// Checks whether the other holder of our name is alive. If it is not, its larger incarnation
    /// is a leftover, and this bot takes an even larger one.
    pub(crate) fn identify_claimant(&self, claimant: Arc<Record>, cx: &mut Context) {
        if self.naming.votes.is_some() || cx.calls.in_flight(CountedCall::Contest) > 0 {
            return;
        }
        let peer = Arc::clone(&claimant);
        cx.call(&peer, CallPurpose::Contest { claimant }, Request::Identify, IDENTIFY_TIMEOUT);
    }

    pub(crate) fn contest_again(&self, cx: &mut Context) {
        if let Standing::Yielded(holder) = &self.naming.standing {
            let holder = Arc::clone(holder);
            self.identify_claimant(holder, cx);
        }
    }

    pub(crate) fn contest_answered(
        &mut self,
        claimant: Arc<Record>,
        result: Result<Response, CallError>,
        cx: &mut Context,
    ) {
        let now = cx.now;
        let yielded = self.naming.yields();
        let found = IdentifyOutcome::evaluate(&claimant, result);
        if let IdentifyOutcome::NoAnswer(error) = &found
            && !error.failure.is_refusal()
            && self.naming.failures + 1 < CONTEST_TRIES
        {
            self.naming.failures += 1;
            return self.identify_claimant(claimant, cx);
        }
        self.naming.failures = 0;
        match found {
            // The other node is alive but busy. Check it again later.
            IdentifyOutcome::Busy => {
                cx.deadlines.timers.set(Timer::Contest, now.time + CONTEST_INTERVAL);
            }
            IdentifyOutcome::Same(record) | IdentifyOutcome::OtherIncarnation(record)
                if record.instance != cx.record().instance =>
            {
                if !yielded && record.succession() < cx.record().succession() {
                    return;
                }
                if yielded {
                    self.yield_to(record, cx);
                } else {
                    self.ask_for_votes(record, cx);
                }
            }
            _ => {
                if yielded {
                    info!("the name conflict is resolved");
                    cx.record_event(EventKind::NameRegained);
                    self.naming.standing = Standing::Member;
                }
                cx.deadlines.timers.cancel(Timer::Contest);
                self.overtake(claimant.incarnation, cx);
            }
        }
    }

    /// Another holder of our name answered, in a larger incarnation. Its own claim is not enough:
    /// ask other hosts whether they reach it. If there is no other host to ask, yield.
    fn ask_for_votes(&mut self, claimant: Arc<Record>, cx: &mut Context) {
        let elsewhere = |member: &Member| member.record.target.host() != claimant.target.host();
        let fit =
            |member: &Member| member.is_gossip_partner() && member.record.target != claimant.target;
        let fitting = || cx.members.others().filter(|(_, member)| fit(member));
        let mut peers: Vec<_> =
            fitting().filter(|(_, member)| elsewhere(member)).map(|(slot, _)| slot).collect();
        if peers.is_empty() {
            peers = fitting().map(|(slot, _)| slot).collect();
        }
        cx.rng.shuffle(&mut peers);
        // One vote for each host.
        let mut hosts = BTreeSet::new();
        peers.retain(|slot| {
            cx.members
                .get(*slot)
                .is_some_and(|member| hosts.insert(member.record.target.host().to_owned()))
        });
        peers.truncate(VOTES_MAX);
        if peers.is_empty() {
            return self.yield_to(claimant, cx);
        }
        let about = claimant.instance;
        self.naming.votes =
            Some(Votes { claimant, asked: peers.len() as u8, open: peers.len() as u8, for_it: 0 });
        for slot in peers {
            if let Some(peer) = cx.members.get(slot).map(|member| Arc::clone(&member.record)) {
                cx.call(
                    &peer,
                    CallPurpose::Vote { about },
                    Request::IndirectProbe(about),
                    INDIRECT_PROBE_TIMEOUT,
                );
            }
        }
    }

    pub(crate) fn vote_answered(
        &mut self,
        about: Instance,
        result: &Result<Response, CallError>,
        cx: &mut Context,
    ) {
        let now = cx.now;
        let Some(votes) =
            self.naming.votes.as_mut().filter(|votes| votes.claimant.instance == about)
        else {
            return;
        };
        votes.open = votes.open.saturating_sub(1);
        if matches!(result, Ok(Response::IndirectProbe(Answer::Reached))) {
            votes.for_it += 1;
        }
        if votes.open > 0 {
            return;
        }
        // A tie is enough, so that two sides of equal size settle as well: the larger incarnation
        // stays.
        let elected = votes.for_it > 0 && 2 * votes.for_it >= votes.asked;
        let claimant = Arc::clone(&votes.claimant);
        self.naming.votes = None;
        if elected && claimant.succession() > cx.record().succession() {
            self.yield_to(claimant, cx);
        } else {
            cx.refuse(Refusal::NameTaken);
            self.naming.lengthen();
            let me = cx.record().target.clone();
            cx.log.name_claimed(&claimant, &me, now);
        }
    }

    fn yield_to(&mut self, holder: Arc<Record>, cx: &mut Context) {
        let now = cx.now;
        if !self.naming.yields() {
            warn!(
                name = %holder.name,
                target = %holder.target,
                "another running node has this bot's name, so this bot won't publish results until \
                 that node is gone; rename one of them"
            );
            cx.record_event(EventKind::NameConflict(holder.target.to_string()));
            cx.add(Fact::NameYielded);
        }
        self.naming.standing = Standing::Yielded(holder);
        cx.deadlines.timers.set(Timer::Contest, now.time + CONTEST_INTERVAL);
    }

    /// Calls the node that holds our name according to a peer that was asked to admit this bot.
    /// Without this check, a false report could end this bot.
    pub(crate) fn ask_holder(
        &mut self,
        seed: Option<Target>,
        holder: Arc<Record>,
        cx: &mut Context,
    ) {
        let peer = Arc::clone(&holder);
        cx.call(&peer, CallPurpose::Holder { seed, holder }, Request::Identify, IDENTIFY_TIMEOUT);
    }

    fn overtake(&mut self, claimed: Incarnation, cx: &mut Context) {
        let own = cx.record().incarnation;
        // Do not outdo an implausible incarnation: peers would reject the next one, too.
        if claimed >= own && claimed.can_be_outdone_by(own) {
            self.naming.lengthen();
            self.reincarnate(claimed, cx);
        } else {
            cx.add(Fact::NameKept);
        }
    }
}
