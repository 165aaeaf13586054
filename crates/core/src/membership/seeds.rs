//! Joining the mesh: the targets that this bot asks for admission.

use std::sync::Arc;
use std::time::Duration;

use tracing::{debug, info, warn};

use super::Membership;
use super::incarnations::Source;
use crate::context::counters::{EventKind, Refusal};
use crate::context::members::{ME, Slot};
use crate::context::output::{CallError, Output};
use crate::context::request_budget::Priority;
use crate::context::{CallPurpose, Context, Fact, IdentifyOutcome, Timer};
use crate::detector::liveness::Status;
use crate::gossip::message::{Heard, JoinAnswer, Request, Response};
use crate::limits::{
    BUSY_TARGET_WAIT, JOIN_BACKOFF_MIN, JOIN_PAUSE_PER_NODE, JOIN_TIMEOUT, NEIGHBOURS_MAX,
    SEEDS_MAX, SELF_SEED_INTERVAL, VERIFY_AFTER,
};
use crate::membership::identity::{Instance, NodeName, Record, Target};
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

/// How long this bot may know no other node, and how long a target may fail, before that is logged.
const ALONE_AFTER: Duration = Duration::from_secs(10);
const WRONG_AFTER: Duration = Duration::from_secs(60);
/// Pause until it is logged again that this bot knows no other node.
const ALONE_PAUSE: Duration = Duration::from_secs(60);

/// A target that this bot asks for admission.
#[derive(Clone, Debug)]
pub(crate) struct Seed {
    pub(crate) target: Target,
    backoff: Duration,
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
    /// How the latest call failed, if it was not answered.
    failure: Option<Failure>,
    /// The name of the node that answered there last.
    pub(crate) held_by: Option<NodeName>,
}

impl Seed {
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
    all: Vec<Seed>,
    /// The targets from discovery.
    given: Vec<Target>,
    /// When to log next that this bot knows no other node.
    alone_again: Time,
}

impl Seeds {
    pub(crate) fn new(started: Time) -> Self {
        Self { all: Vec::new(), given: Vec::new(), alone_again: started + ALONE_AFTER }
    }

    fn get(&self, index: u32) -> Option<&Seed> {
        self.all.get(index as usize)
    }

    fn get_mut(&mut self, index: u32) -> Option<&mut Seed> {
        self.all.get_mut(index as usize)
    }

    fn find(&self, target: &Target) -> Option<u32> {
        self.all.iter().position(|seed| seed.target == *target).map(|index| index as u32)
    }

    /// Stores one more seed. It takes the place of a seed that is no longer listed, so that the
    /// indices in timers stay valid.
    fn store(&mut self, seed: Seed) -> Option<u32> {
        let free = self.all.iter().position(|seed| !seed.listed && !seed.asking);
        match free {
            Some(index) => self.all[index] = seed,
            None if self.all.len() < SEEDS_MAX => self.all.push(seed),
            None => return None,
        }
        Some(free.unwrap_or(self.all.len() - 1) as u32)
    }

    /// The seeds that discovery lists.
    pub(crate) fn listed(&self) -> impl Iterator<Item = &Seed> {
        self.all.iter().filter(|seed| seed.listed && !seed.watched)
    }

    /// The seed with this target, if it is listed.
    pub(crate) fn at(&self, target: &Target) -> Option<&Seed> {
        self.all.iter().find(|seed| seed.target == *target && seed.listed)
    }

    /// Listed targets that do not admit this bot and that may be wrong. Nodes that cannot admit
    /// this bot for now are left out:
    /// [`PendingJoin`](crate::row::section::pending_joins::PendingJoin) reports those.
    pub(crate) fn wrong(&mut self) -> impl Iterator<Item = &mut Seed> {
        let is_wrong = |seed: &Seed| seed.problem.is_some() && !seed.is_deferred;
        self.all.iter_mut().filter(move |seed| seed.listed && !seed.watched && is_wrong(seed))
    }
}

impl Membership {
    /// Replaces the targets from discovery.
    pub(crate) fn set_targets(&mut self, targets: Vec<Target>, cx: &mut Context) {
        self.seeds.given = targets;
        self.refresh_seeds(cx);
    }

    /// Updates the seeds to the given targets and the addresses that names among them list.
    pub(crate) fn refresh_seeds(&mut self, cx: &mut Context) {
        let mut targets = self.seeds.given.clone();
        targets.extend(self.listings.watched().cloned());
        self.set_seeds(targets, cx);
        let Seeds { all, given, .. } = &mut self.seeds;
        all.iter_mut().for_each(|seed| seed.watched = !given.contains(&seed.target));
    }

    fn set_seeds(&mut self, targets: Vec<Target>, cx: &mut Context) {
        let now = cx.now;
        for seed in &mut self.seeds.all {
            seed.listed &= targets.contains(&seed.target);
        }
        for target in targets {
            if let Some(index) = self.seeds.find(&target) {
                // The timer of a seed may have ended while the seed was not listed. Start it again.
                if self
                    .seeds
                    .get_mut(index)
                    .is_some_and(|seed| !std::mem::replace(&mut seed.listed, true))
                {
                    cx.deadlines.timers.set(Timer::Seed(index), now.time);
                }
                continue;
            }
            let seed = Seed {
                target,
                backoff: JOIN_BACKOFF_MIN,
                asking: false,
                answered: None,
                problem: None,
                failing_since: now.time,
                is_deferred: false,
                logged: false,
                listed: true,
                watched: false,
                failure: None,
                held_by: None,
            };
            match self.seeds.store(seed) {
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
        let failure = |seed: &Seed| JoinFailure {
            target: seed.target.clone(),
            failure: seed.failure,
            since: seed.failing_since,
        };
        failing.map(failure).collect()
    }

    /// Every listed seed, with whether it admitted this bot.
    pub(crate) fn targets(&self) -> Vec<(Target, bool)> {
        self.seeds
            .listed()
            .map(|seed| (seed.target.clone(), seed.answered.is_some() && seed.problem.is_none()))
            .collect()
    }

    pub(crate) fn seed_due(&mut self, index: u32, cx: &mut Context) {
        let now = cx.now;
        let Some(seed) = self.seeds.get(index) else {
            return;
        };
        if !seed.listed {
            return;
        }
        // The seed may be a load balancer: knowing one member behind it is not enough.
        let at_its_own = |slot| {
            cx.members
                .get(slot)
                .is_some_and(|member| member.record.target == seed.target && member.is_present())
        };
        let again = match seed.answered.and_then(|instance| cx.members.of_instance(instance)) {
            Some(ME) if at_its_own(ME) => Some(SELF_SEED_INTERVAL),
            Some(slot) if at_its_own(slot) => Some(KNOWN_SEED_INTERVAL),
            _ => None,
        };
        if let Some(again) = again {
            return self.seed_again(Some(index), again, cx);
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

    pub(crate) fn join_answered(
        &mut self,
        target: Option<Target>,
        sent_at: Time,
        result: Result<Response, CallError>,
        cx: &mut Context,
    ) {
        let index = target.as_ref().and_then(|target| self.seeds.find(target));
        if let Some(seed) = index.and_then(|index| self.seeds.get_mut(index)) {
            seed.asking = false;
        }
        let answer = match result {
            Ok(Response::Join(answer)) => answer,
            Ok(Response::Busy) => JoinAnswer::Busy,
            Ok(_) => {
                return self.not_admitted(index, "it gave an unexpected answer".to_owned(), cx);
            }
            Err(error) => {
                self.not_admitted(index, error.detail, cx);
                if let Some(seed) = index.and_then(|index| self.seeds.get_mut(index)) {
                    seed.failure = Some(error.failure);
                }
                return;
            }
        };
        match answer {
            JoinAnswer::Admitted(record) => {
                if let Some(slot) = self.admitted_by(index, record, target.as_ref(), cx) {
                    cx.add(Fact::Admitted { slot, waited: cx.now.time.since(sent_at) });
                }
            }
            JoinAnswer::Yourself => {
                self.seed_answered(index, cx.record().instance, KNOWN_SEED_INTERVAL, cx);
            }
            JoinAnswer::NameTaken(holder) => {
                let reason = format!(
                    "the name {} is held by a living node at {}",
                    holder.name, holder.target
                );
                self.not_admitted(index, reason, cx);
                if self.naming.starts() {
                    self.ask_holder(target, holder, cx);
                } else {
                    self.identify_claimant(holder, cx);
                }
            }
            JoinAnswer::Outdated(incarnation) => {
                // Several seeds may reject the same incarnation, and only the first such answer
                // counts. Do not outdo an implausible incarnation: peers would reject the next one,
                // too.
                let own = cx.record().incarnation;
                if incarnation >= own && incarnation.can_be_outdone_by(own) {
                    self.reincarnate(incarnation, cx);
                }
                self.seed_again(index, JOIN_BACKOFF_MIN, cx);
            }
            JoinAnswer::Unreachable(why) => {
                self.not_admitted(
                    index,
                    format!("it cannot reach this bot at {}: {why}", cx.record().target),
                    cx,
                );
            }
            JoinAnswer::Busy => {
                let longest = cx.config.join_interval.max(BUSY_TARGET_WAIT);
                self.back_off(index, "it has too much to do".to_owned(), longest, cx);
            }
            JoinAnswer::Deferred { why, pause } => {
                self.not_admitted(index, why.to_owned(), cx);
                if let Some(seed) = index.and_then(|index| self.seeds.get_mut(index)) {
                    seed.is_deferred = true;
                }
                if let Some(pause) = pause {
                    self.seed_again(index, cx.config.join_interval.max(pause), cx);
                }
            }
            JoinAnswer::Unknown(number) => self.not_admitted(
                index,
                format!("it gave an answer of a later release (number {number})"),
                cx,
            ),
            JoinAnswer::OtherMesh(theirs) => {
                let (theirs, ours) = (theirs.as_str(), cx.record().mesh.as_str());
                let reason = format!(
                    "it belongs to the mesh {theirs:?} and this bot to {ours:?}; give both the same --mesh-name"
                );
                self.not_admitted(index, reason, cx);
            }
        }
    }

    /// Handles the answer of the node that has our name according to a peer. Only its own answer
    /// ends this bot.
    pub(crate) fn holder_answered(
        &mut self,
        seed: Option<Target>,
        holder: &Record,
        result: Result<Response, CallError>,
        cx: &mut Context,
    ) {
        if !self.naming.starts() {
            return;
        }
        match IdentifyOutcome::evaluate(cx.record(), result) {
            IdentifyOutcome::OtherIncarnation(record)
                if record.instance != cx.record().instance =>
            {
                cx.outbox.push(Output::NameTaken(record));
            }
            _ => {
                let index = seed.as_ref().and_then(|target| self.seeds.find(target));
                let reason = format!(
                    "it says that this bot's name is held by a node at {}, which does not answer by it",
                    holder.target
                );
                self.not_admitted(index, reason, cx);
            }
        }
    }

    /// Returns the member that admitted this bot, if it may know nodes that gossip does not bring.
    fn admitted_by(
        &mut self,
        index: Option<u32>,
        record: Arc<Record>,
        dialled: Option<&Target>,
        cx: &mut Context,
    ) -> Option<Slot> {
        self.naming.become_member();
        self.seed_answered(index, record.instance, KNOWN_SEED_INTERVAL, cx);
        if let Some(seed) = index.and_then(|index| self.seeds.get_mut(index)) {
            seed.held_by = Some(record.name.clone());
        }
        if record.name == cx.record().name {
            return None;
        }
        // A node that answered at its own target is proven. Behind another address, its record is
        // only a report.
        let source = if dialled == Some(&record.target) {
            Source::Answered
        } else {
            Source::Reported(record.instance)
        };
        let held = cx.members.of_instance(record.instance).and_then(|slot| cx.members.get(slot));
        let is_news = held.is_none_or(|member| !member.is_present())
            || cx.members.present_gossipers() <= NEIGHBOURS_MAX;
        self.learn(Heard::answered(record), source, cx).filter(|_| is_news)
    }

    fn seed_answered(
        &mut self,
        index: Option<u32>,
        instance: Instance,
        again: Duration,
        cx: &mut Context,
    ) {
        if let Some(seed) = index.and_then(|index| self.seeds.get_mut(index)) {
            seed.answered = Some(instance);
            seed.backoff = JOIN_BACKOFF_MIN;
            seed.logged = false;
            if seed.problem.take().is_some() {
                info!(target = %seed.target, "admitted");
            }
        }
        self.seed_again(index, again, cx);
    }

    /// Sets when a seed is looked at next: `after` this time, or later in a large mesh.
    fn seed_again(&mut self, index: Option<u32>, after: Duration, cx: &mut Context) {
        let Some(index) = index else { return };
        let is_new_problem = |seed: &Seed| {
            let has_worked = seed.held_by.is_some();
            has_worked
                && seed.problem.is_some()
                && cx.now.time.since(seed.failing_since) < NEW_PROBLEM
        };
        let share = if self.seeds.get(index).is_some_and(is_new_problem) { 4 } else { 1 };
        let least = JOIN_PAUSE_PER_NODE * cx.members.present_known() as u32 / share;
        let pause = if least > after { least.mul_f64(1.0 + cx.rng.f64() / 2.0) } else { after };
        cx.deadlines.timers.set(Timer::Seed(index), cx.now.time + pause);
    }

    fn not_admitted(&mut self, index: Option<u32>, why: String, cx: &mut Context) {
        self.back_off(index, why, cx.config.join_interval, cx);
    }

    /// Records why a seed did not admit this bot, and doubles its pause up to `longest`.
    fn back_off(&mut self, index: Option<u32>, why: String, longest: Duration, cx: &mut Context) {
        let now = cx.now;
        let jitter = 0.5 + cx.rng.f64();
        let Some(seed) = index.and_then(|index| self.seeds.get_mut(index)) else {
            return;
        };
        let pause = seed.backoff.min(longest).mul_f64(jitter);
        seed.backoff = (seed.backoff * 2).min(longest);
        (seed.answered, seed.failure, seed.is_deferred) = (None, None, false);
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
        self.seed_again(index, pause, cx);
    }

    /// Logs targets that do not admit this bot, and that this bot is alone. These are the most
    /// common mistakes of a first start.
    pub(crate) fn report_targets(&mut self, cx: &Context) {
        let now = cx.now;
        let alone = !cx.members.others().any(|(_, member)| member.is_present() && member.known);
        if !alone {
            self.seeds.alone_again = now.time + ALONE_AFTER;
            for seed in self.seeds.wrong().filter(|seed| !seed.logged) {
                if let Some(why) = &seed.problem
                    && now.time.since(seed.failing_since) >= WRONG_AFTER
                {
                    seed.logged = true;
                    warn!(target = %seed.target, why, "a target does not admit this bot; check it, or remove it");
                }
            }
            return;
        }
        // If all members of this bot died, that was logged already, and its targets may be right.
        let is_bereft = cx
            .members
            .others()
            .any(|(_, member)| member.known && member.liveness.status() == Status::Dead);
        if is_bereft || now.time < self.seeds.alone_again {
            return;
        }
        self.seeds.alone_again = now.time + ALONE_PAUSE;
        let problems = self.join_problems();
        let may_be_wrong = self.seeds.wrong().next().is_some();
        match problems.first() {
            Some((target, why)) if !may_be_wrong => {
                warn!(%target, why, targets_failing = problems.len(), "no target can admit this bot now, and it knows no other node");
            }
            Some((target, why)) => {
                warn!(%target, why, targets_failing = problems.len(), "no target admits this bot, and it knows no other node; check its targets");
            }
            None => warn!(
                "this bot is alone: no target leads to another one, and none has joined; give --target"
            ),
        }
    }
}
