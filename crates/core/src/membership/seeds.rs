//! Joining the mesh: the targets that this bot asks for admission, and when it asks them.

mod answers;

use std::sync::Arc;
use std::time::Duration;

use tracing::{debug, info, warn};

use super::Membership;
use crate::context::counters::{EventKind, Refusal};
use crate::context::liveness::Status;
use crate::context::member::Member;
use crate::context::members::{ME, Members, Slot};
use crate::context::request_budget::Priority;
use crate::context::{CallPurpose, Context, Timer};
use crate::identity::{Instance, NodeName, Target};
use crate::limits::{
    BUSY_TARGET_WAIT, JOIN_BACKOFF_MIN, JOIN_PAUSE_PER_NODE, JOIN_TIMEOUT, SEEDS_MAX,
    SELF_SEED_INTERVAL, VERIFY_AFTER,
};
use crate::message::Request;
use crate::row::cell::Failure;
use crate::util::time::Time;

/// How soon a seed that is a living member is checked again.
const KNOWN_SEED_INTERVAL: Duration = Duration::from_secs(5);
/// How many of our join requests may be in flight. A name may have thousands of addresses, and each
/// request holds a file descriptor until it is answered.
const JOINS_OUT_MAX: usize = 32;
/// How soon a target is tried again if too many requests were in flight.
const JOIN_TURN: Duration = Duration::from_millis(250);

/// For this long after a target stopped working, the bots of a large mesh ask it four times as
/// often. A single failure must not last long enough to become an incident.
const NEW_PROBLEM: Duration = Duration::from_secs(20);

/// How long this bot may know no other node before that is logged.
const ALONE_AFTER: Duration = Duration::from_secs(10);
/// How long a target may fail before that is logged.
const WRONG_AFTER: Duration = Duration::from_secs(60);
/// Pause until it is logged again that this bot knows no other node.
const ALONE_PAUSE: Duration = Duration::from_secs(60);

/// A target that this bot asks for admission.
#[derive(Clone, Debug)]
pub(crate) struct SeedState {
    pub(crate) target: Target,
    /// The pause after the next failure.
    backoff: Duration,
    /// Whether a join request to it is in flight.
    asking: bool,
    /// The instance that answered there last.
    answered: Option<Instance>,
    /// Why it did not admit this bot. `None` once it did.
    pub(crate) problem: Option<String>,
    /// Since when it has not admitted this bot.
    pub(crate) failing_since: Time,
    /// Whether it answers, and cannot admit this bot for now. The target is then right.
    is_deferred: bool,
    /// Whether the problem was logged.
    pub(crate) logged: bool,
    /// Whether discovery still lists it.
    pub(crate) listed: bool,
    /// Whether it is called only to find out whether a bot is there.
    watched: bool,
    /// Whether it is the address of a node that this bot need not reach, so that it is not called.
    is_needless: bool,
    /// How the latest call failed, if it was not answered.
    failure: Option<Failure>,
    /// The name of the node that answered there last.
    pub(crate) held_by: Option<NodeName>,
}

impl SeedState {
    fn new(target: Target, now: Time) -> Self {
        Self {
            target,
            backoff: JOIN_BACKOFF_MIN,
            asking: false,
            answered: None,
            problem: None,
            failing_since: now,
            is_deferred: false,
            logged: false,
            listed: true,
            watched: false,
            is_needless: false,
            failure: None,
            held_by: None,
        }
    }

    /// Whether discovery lists it as a target, and this bot has a use for it.
    fn is_given(&self) -> bool {
        self.listed && !self.watched && !self.is_needless
    }

    /// Whether it does not admit this bot, and is not only deferring that.
    fn may_be_wrong(&self) -> bool {
        self.problem.is_some() && !self.is_deferred
    }

    /// Whether it admitted this bot before, and stopped doing so within [`NEW_PROBLEM`].
    fn has_new_problem(&self, now: Time) -> bool {
        let has_worked = self.held_by.is_some();
        has_worked && self.problem.is_some() && now.since(self.failing_since) < NEW_PROBLEM
    }

    /// The present member that answered there last, if this is its own target. Any other target may
    /// be a load balancer, and knowing one member behind it is not enough.
    fn own_member(&self, members: &Members) -> Option<Slot> {
        let slot = members.of_instance(self.answered?)?;
        let member = members.get(slot)?;
        (member.record.target == self.target && member.is_present()).then_some(slot)
    }

    /// Whether it is the target of a node that this bot need not reach. A bot that has no pair with
    /// any node calls it all the same, to learn of others.
    fn is_of_undialled_member(&self, members: &Members) -> bool {
        if members.rules().is_empty() {
            return false;
        }
        let expected = || members.others().map(|(_, of)| of).filter(|of| of.is_expected());
        let is_there = |of: &&Member| {
            of.record.target == self.target || self.held_by.as_ref() == Some(&of.record.name)
        };
        let mut there = expected().filter(is_there).peekable();
        there.peek().is_some()
            && there.all(|member| !member.is_dialled)
            && expected().any(|member| member.is_dialled || member.is_caller)
    }

    /// Whether this node answered there last.
    pub(super) fn is_answered_by(&self, instance: Instance) -> bool {
        self.answered == Some(instance)
    }

    /// Whether nothing answers there. If something answers and does not admit this bot, it is
    /// another server, or a bot that gives a reason.
    pub(crate) fn is_silent(&self) -> bool {
        self.problem.is_some() && self.failure.is_some_and(Failure::is_silence)
    }
}

/// A target that does not admit this bot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinFailure {
    /// The target.
    pub target: Target,
    /// How the latest call to it failed. `None` if a bot answered and refused.
    pub failure: Option<Failure>,
    /// Since when it has not admitted this bot.
    pub since: Time,
}

/// The targets that this bot asks for admission.
#[derive(Debug)]
pub(crate) struct Seeds {
    all: Vec<SeedState>,
    /// The targets from discovery.
    given: Vec<Target>,
    /// When to log next that this bot knows no other node.
    alone_again: Time,
}

impl Seeds {
    pub(crate) fn new(started: Time) -> Self {
        Self { all: Vec::new(), given: Vec::new(), alone_again: started + ALONE_AFTER }
    }

    fn get(&self, index: u32) -> Option<&SeedState> {
        self.all.get(index as usize)
    }

    fn get_mut(&mut self, index: u32) -> Option<&mut SeedState> {
        self.all.get_mut(index as usize)
    }

    /// The seed that a join request went to. `index` is `None` if it went to no seed.
    fn asked_mut(&mut self, index: Option<u32>) -> Option<&mut SeedState> {
        self.get_mut(index?)
    }

    fn find(&self, target: &Target) -> Option<u32> {
        self.all.iter().position(|seed| seed.target == *target).map(|index| index as u32)
    }

    /// Stores one more seed. It takes the place of a seed that is no longer listed, so that the
    /// indices in timers stay valid.
    fn store(&mut self, seed: SeedState) -> Option<u32> {
        if let Some(free) = self.all.iter().position(|seed| !seed.listed && !seed.asking) {
            self.all[free] = seed;
            return Some(free as u32);
        }
        if self.all.len() >= SEEDS_MAX {
            return None;
        }
        self.all.push(seed);
        Some(self.all.len() as u32 - 1)
    }

    /// The seeds that discovery lists.
    pub(crate) fn listed(&self) -> impl Iterator<Item = &SeedState> {
        self.all.iter().filter(|seed| seed.is_given())
    }

    /// The seed with this target, if it is listed.
    pub(crate) fn at(&self, target: &Target) -> Option<&SeedState> {
        self.all.iter().find(|seed| seed.target == *target && seed.listed)
    }

    /// Listed targets that do not admit this bot and that may be wrong. Nodes that cannot admit
    /// this bot for now are left out:
    /// [`PendingJoin`](crate::row::section::pending_joins::PendingJoin) reports those.
    pub(crate) fn wrong(&mut self) -> impl Iterator<Item = &mut SeedState> {
        self.all.iter_mut().filter(|seed| seed.is_given() && seed.may_be_wrong())
    }
}

impl Membership {
    /// Replaces the targets from discovery.
    pub(crate) fn set_targets(&mut self, targets: Vec<Target>, cx: &mut Context) {
        self.seeds.given = targets;
        self.refresh_seeds(cx);
    }

    /// Updates the seeds to the given targets and the addresses of the DNS names among them.
    pub(crate) fn refresh_seeds(&mut self, cx: &mut Context) {
        let mut targets = self.seeds.given.clone();
        targets.extend(self.listings.watched().cloned());
        self.set_seeds(targets, cx);
        for seed in &mut self.seeds.all {
            seed.watched = !self.seeds.given.contains(&seed.target);
        }
    }

    fn set_seeds(&mut self, targets: Vec<Target>, cx: &mut Context) {
        let now = cx.now;
        for seed in &mut self.seeds.all {
            seed.listed &= targets.contains(&seed.target);
        }
        for target in targets {
            if let Some(index) = self.seeds.find(&target) {
                // The timer of a seed may have ended while the seed was not listed. Start it again.
                if let Some(seed) = self.seeds.get_mut(index)
                    && !seed.listed
                {
                    seed.listed = true;
                    cx.deadlines.timers.set(Timer::Seed(index), now.time);
                }
                continue;
            }
            match self.seeds.store(SeedState::new(target, now.time)) {
                Some(index) => cx.deadlines.timers.set(Timer::Seed(index), now.time),
                None => cx.refuse(Refusal::SeedsFull),
            }
        }
    }

    /// Seeds that did not admit this bot, with the reasons.
    pub(crate) fn join_problems(&self) -> Vec<(Target, String)> {
        self.seeds
            .listed()
            .filter_map(|seed| Some((seed.target.clone(), seed.problem.clone()?)))
            .collect()
    }

    /// Seeds that did not admit this bot, with how the calls failed and since when.
    pub(crate) fn join_failures(&self) -> Vec<JoinFailure> {
        let failing = self.seeds.listed().filter(|seed| seed.problem.is_some());
        failing
            .map(|seed| JoinFailure {
                target: seed.target.clone(),
                failure: seed.failure,
                since: seed.failing_since,
            })
            .collect()
    }

    /// Every listed seed, with whether it admitted this bot.
    pub(crate) fn targets(&self) -> Vec<(Target, bool)> {
        self.seeds
            .listed()
            .map(|seed| (seed.target.clone(), seed.answered.is_some() && seed.problem.is_none()))
            .collect()
    }

    /// Handles the timer of a seed: asks it for admission, unless its node is a member.
    pub(crate) fn seed_due(&mut self, index: u32, cx: &mut Context) {
        let now = cx.now;
        let Some(seed) = self.seeds.get_mut(index).filter(|seed| seed.listed) else { return };
        seed.is_needless = seed.is_of_undialled_member(&cx.members);
        if seed.is_needless {
            seed.problem = None;
            return self.set_seed_timer(Some(index), KNOWN_SEED_INTERVAL, cx);
        }
        let seed = &self.seeds.all[index as usize];
        if let Some(slot) = seed.own_member(&cx.members) {
            let pause = if slot == ME { SELF_SEED_INTERVAL } else { KNOWN_SEED_INTERVAL };
            return self.set_seed_timer(Some(index), pause, cx);
        }
        if seed.asking || self.naming.yields() {
            cx.deadlines.timers.set(Timer::Seed(index), now.time + cx.config.join_interval);
            return;
        }
        let is_full = self.seeds.all.iter().filter(|seed| seed.asking).count() >= JOINS_OUT_MAX;
        if is_full || !cx.joins.allows(Priority::Join, now.time) {
            cx.deadlines.timers.set(Timer::Seed(index), now.time + JOIN_TURN);
            return;
        }
        let target = seed.target.clone();
        if let Some(seed) = self.seeds.get_mut(index) {
            seed.asking = true;
        }
        self.ask_to_join(target.clone(), Some(target), cx);
    }

    /// Sends a join request to `target`. `seed` is `None` if the target is no seed.
    pub(super) fn ask_to_join(&mut self, target: Target, seed: Option<Target>, cx: &mut Context) {
        let failure = seed.as_ref().and_then(|seed| self.seeds.at(seed)?.failure);
        let timeout =
            if failure == Some(Failure::Timeout) { BUSY_TARGET_WAIT } else { JOIN_TIMEOUT };
        let request = Request::Join(Arc::clone(cx.record()));
        let purpose = CallPurpose::Join { seed, sent_at: cx.now.time };
        let id = cx.call_at(target, None, purpose, request, timeout);
        cx.joins.sent(id, cx.now.time + VERIFY_AFTER);
    }

    /// Requests admission from a member that refused gossip because it has not admitted this bot.
    pub(crate) fn join_at_member(&mut self, slot: Slot, cx: &mut Context) {
        if self.naming.yields() {
            return;
        }
        if let Some(member) = cx.members.get(slot) {
            self.ask_to_join(member.record.target.clone(), None, cx);
        }
    }

    /// Records that this instance answered at a seed, and that the seed has no problem.
    fn seed_answered(&mut self, index: Option<u32>, instance: Instance, cx: &mut Context) {
        if let Some(seed) = self.seeds.asked_mut(index) {
            seed.answered = Some(instance);
            seed.backoff = JOIN_BACKOFF_MIN;
            seed.logged = false;
            if seed.problem.take().is_some() {
                info!(target = %seed.target, "admitted");
            }
        }
        self.set_seed_timer(index, KNOWN_SEED_INTERVAL, cx);
    }

    /// Sets when a seed is looked at next: `after` this time, or later in a large mesh.
    fn set_seed_timer(&mut self, index: Option<u32>, after: Duration, cx: &mut Context) {
        let Some(index) = index else { return };
        let mut pause_min = JOIN_PAUSE_PER_NODE * cx.members.present_known() as u32;
        if self.seeds.get(index).is_some_and(|seed| seed.has_new_problem(cx.now.time)) {
            pause_min /= 4;
        }
        let pause =
            if pause_min > after { pause_min.mul_f64(1.0 + cx.rng.f64() / 2.0) } else { after };
        cx.deadlines.timers.set(Timer::Seed(index), cx.now.time + pause);
    }

    fn not_admitted(&mut self, index: Option<u32>, why: String, cx: &mut Context) {
        self.back_off(index, why, cx.config.join_interval, cx);
    }

    /// Records why a seed did not admit this bot, and doubles its pause up to `longest`.
    fn back_off(&mut self, index: Option<u32>, why: String, longest: Duration, cx: &mut Context) {
        let now = cx.now;
        let jitter = 0.5 + cx.rng.f64();
        let Some(seed) = self.seeds.asked_mut(index) else {
            return;
        };
        let pause = seed.backoff.min(longest).mul_f64(jitter);
        seed.backoff = (seed.backoff * 2).min(longest);
        seed.answered = None;
        seed.failure = None;
        seed.is_deferred = false;
        let target = seed.target.clone();
        if seed.problem.is_none() {
            seed.failing_since = now.time;
        }
        if seed.problem.as_ref() != Some(&why) {
            // Debug only: a peer that is still starting needs no action. `report_targets` warns if
            // it lasts.
            debug!(%target, why, "not admitted yet");
            seed.problem = Some(why.clone());
            cx.record_event(EventKind::NotLetIn(format!("{target}: {why}")));
        }
        self.set_seed_timer(index, pause, cx);
    }

    /// Logs targets that do not admit this bot, and that this bot is alone. These are the most
    /// common mistakes of a first start.
    pub(crate) fn report_targets(&mut self, cx: &Context) {
        let knows_others =
            cx.members.others().any(|(_, member)| member.is_present() && member.known);
        if knows_others {
            self.seeds.alone_again = cx.now.time + ALONE_AFTER;
            self.report_wrong_targets(cx.now.time);
        } else {
            self.report_alone(cx);
        }
    }

    fn report_wrong_targets(&mut self, now: Time) {
        for seed in self.seeds.wrong() {
            if let Some(why) = &seed.problem
                && !seed.logged
                && now.since(seed.failing_since) >= WRONG_AFTER
            {
                seed.logged = true;
                warn!(
                    target = %seed.target, why,
                    "a join target isn't admitting this bot; check the target, or remove it"
                );
            }
        }
    }

    fn report_alone(&mut self, cx: &Context) {
        let now = cx.now;
        // If all members of this bot died, that was logged already, and its targets may be right.
        let members_died = cx
            .members
            .others()
            .any(|(_, member)| member.known && member.liveness.status() == Status::Dead);
        if members_died || now.time < self.seeds.alone_again {
            return;
        }
        self.seeds.alone_again = now.time + ALONE_PAUSE;
        let problems = self.join_problems();
        let may_be_wrong = self.seeds.wrong().next().is_some();
        match problems.first() {
            Some((target, why)) if !may_be_wrong => {
                warn!(
                    %target, why, targets_failing = problems.len(),
                    "no join target can admit this bot right now, and it knows no other node"
                );
            }
            Some((target, why)) => {
                warn!(
                    %target, why, targets_failing = problems.len(),
                    "no join target has admitted this bot, and it knows no other node; check the \
                     join targets"
                );
            }
            None => warn!(
                "this bot is alone: no join target leads to another bot, and none has joined; set \
                 --target"
            ),
        }
    }
}
