//! The state of one bot, its inputs and its outputs.
//!
//! [`Core`] is made of closed state machines. Each owns its state and its rules, and never calls
//! another one. `Core` gives each input to the machine that it concerns. If a machine reports a
//! [`Fact`], [`Core::follow`] tells the others. So this file and its folder are the only place that
//! connects them.

mod calm_mesh;
mod exchange;
pub(crate) mod freshness;
mod housekeeping;
mod members;
mod probe;
mod reach;
mod route;
mod service_check;
mod snapshot;

use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;
use tracing::warn;

use crate::check_labels::CheckLabels;
use crate::config::Config;
use crate::context::counters::{EventKind, Events};
use crate::context::liveness::StatusChange;
use crate::context::member::Member;
use crate::context::members::{ME, Slot};
use crate::context::output::{CallError, CallId, Order, Output, ProbeId, ProbeReport, RequestId};
use crate::context::outside_gossip::OutsideGossip;
use crate::context::{CallPurpose, Context, CountedCall, Due, Fact, Leg, PeerDeadline, Timer};
use crate::detector::indirect_probe::probe_for_peer;
use crate::detector::{self, Detector};
use crate::gossip::Gossip;
use crate::identity::{Incarnation, Instance, Labels, NodeName, Record, Target};
use crate::limits::{
    HOUSEKEEPING_INTERVAL, HOUSEKEEPING_SLACK, INCARNATION_MAX, LEAVE_PEERS, LEAVE_TIME,
    WATCH_INTERVAL,
};
use crate::measure::dead_dials::dial_dead;
use crate::measure::schedule::{Schedule, TurnReason};
use crate::membership::Membership;
use crate::message::{Answer, Exchange, Request, Response};
use crate::never::NeverTests;
use crate::publisher::{NotExpected, Publisher};
use crate::route::ecmp::Ecmp;
use crate::route::tracer::Tracer;
use crate::row::cell::Failure;
use crate::row::entries::RowEntry;
use crate::row::section::alerts::SentAlerts;
use crate::row::section::pending_joins::PendingJoin;
use crate::row::section::refused_hosts::RefusedHost;
use crate::row::section::release::Release;
use crate::row::section::tls::Secured;
use crate::service_check::schedule::ServiceChecks;
use crate::util::time::{Now, Time};

pub use self::service_check::CheckedBy;
pub use self::snapshot::{MemberView, Snapshot};

/// The first traces for comparison follow this long after the start, plus a random time. Bots that
/// start together would otherwise trace the same routers at once.
const ROUTES_START: Duration = Duration::from_secs(5);
const ROUTES_START_SPREAD: Duration = Duration::from_secs(20);

/// One bot's view of the mesh, and all its decisions. The documentation of the crate explains how
/// to drive it.
#[derive(Debug)]
pub struct Core {
    /// The data that all machines share: the time, the members, the orders to the driver.
    cx: Context,
    /// Which nodes belong to the mesh, and which node holds a name.
    membership: Membership,
    /// Checks of nodes that did not answer.
    detector: Detector,
    /// When each pair is measured.
    schedule: Schedule,
    /// The row that this bot publishes.
    publisher: Publisher,
    /// The rows of all nodes, and their exchange with peers.
    gossip: Gossip,
    /// Traces of routes.
    tracer: Tracer,
    /// Source ports that fail while others work.
    ecmp: Ecmp,
    /// Checks of services outside the mesh.
    service_checks: ServiceChecks,
    /// The labels of those checks, and of other nodes' checks. Only snapshots use them.
    check_labels: Arc<CheckLabels>,
    /// Tests of the ways that must be closed.
    never_tests: NeverTests,
    /// Whether this bot is leaving. It does nothing else then.
    leaving: bool,
    /// The nodes that this bot does not dial, and that have not fetched its goodbye yet.
    callers_left: Vec<Slot>,
}

/// Construction.
impl Core {
    /// Creates a bot that knows no other node. Its incarnation is `now.wall`. All its random
    /// choices follow from `seed`.
    pub fn new(
        config: Config,
        name: NodeName,
        target: Target,
        labels: Labels,
        seed: u64,
        now: Now,
    ) -> Self {
        let mut rng = Rng::with_seed(seed);
        let instance = Instance(rng.u64(1..));
        // If the clock is far ahead, peers would not accept the incarnation.
        let incarnation = Incarnation(now.wall.unix_millis().min(INCARNATION_MAX));
        let me = Arc::new(Record {
            mesh: config.mesh_name.clone(),
            name,
            target,
            labels,
            incarnation,
            instance,
        });
        let time = now.time;
        let gossip = Gossip::new(&config, time);
        let mut cx = Context::new(config, rng, me, now);
        cx.deadlines.timers.set(Timer::Tick, time);
        cx.deadlines.timers.set(Timer::Housekeeping, time + HOUSEKEEPING_INTERVAL);
        Self {
            cx,
            membership: Membership::new(time),
            detector: Detector::new(time),
            schedule: Schedule::default(),
            publisher: Publisher::new(time),
            gossip,
            tracer: Tracer::default(),
            ecmp: Ecmp::default(),
            service_checks: ServiceChecks::default(),
            check_labels: Arc::default(),
            never_tests: NeverTests::default(),
            leaving: false,
            callers_left: Vec::new(),
        }
    }

    /// Declares members that take no part in gossip. By default all members take part.
    #[must_use]
    pub fn with_outside_gossip(mut self, outside: OutsideGossip) -> Self {
        self.cx.members.outside_gossip = outside;
        self
    }

    /// Makes the bot wait for [`Core::handle_stored`] before it claims to know which nodes the mesh
    /// expects. It waits for a limited time, because a disk may hang.
    #[must_use]
    pub fn awaiting_stored(mut self) -> Self {
        self.membership.await_stored();
        self
    }

    /// Declares that the bot has the join targets of the run that stored its members. So it has not
    /// moved to another mesh, and joins at the stored nodes if no target admits it.
    #[must_use]
    pub fn with_same_targets(mut self) -> Self {
        self.membership.trust_stored();
        self
    }

    /// Makes the bot trace the routes to nodes that it does not reach, and look for broken parallel
    /// links. The driver must support [`Output::Trace`] and [`Output::Burst`].
    #[must_use]
    pub fn with_routes(mut self) -> Self {
        let spread = self.cx.record().instance.0 % ROUTES_START_SPREAD.as_millis() as u64;
        self.tracer.enable(self.cx.now.time + ROUTES_START + Duration::from_millis(spread));
        self.ecmp.enable();
        self
    }

    /// Limits the bot to sharing members and measurements, for a mesh that anyone can join. It takes
    /// no removals from peers, and gives them no routes.
    #[must_use]
    pub fn restricted(mut self) -> Self {
        self.cx.is_restricted = true;
        self
    }

    /// Sets the release that this bot publishes to its peers.
    #[must_use]
    pub fn with_release(mut self, release: Release) -> Self {
        self.publisher.set_release(release);
        self
    }
}

/// Inputs. Drain [`Core::poll_output`] after each.
impl Core {
    /// Runs all timers and deadlines that are due.
    pub fn handle_timeout(&mut self, now: Now) {
        self.take_input(None, now);
        while let Some((due, what)) = self.cx.deadlines.take(&self.cx.local_health, now.time) {
            // A starved bot makes hardly any probes, but it keeps gossiping.
            if matches!(what, Due::Turn(_) | Due::Timer(Timer::Tick)) {
                self.publisher.woke_up(now.time.since(due));
            }
            match what {
                // A leaving bot only waits for the end of its goodbyes.
                what if self.leaving && !matches!(what, Due::Timer(Timer::Leave)) => {}
                Due::Timer(timer) => self.timer_ended(timer),
                Due::Turn(slot) => self.schedule.turn_due(slot, due, &mut self.cx),
                Due::Peer(deadline) => self.peer_deadline_passed(deadline),
            }
            self.follow();
        }
    }

    /// Handles a request of a peer. The answer is an [`Output::Reply`].
    pub fn handle_request(&mut self, id: RequestId, request: Request, now: Now) {
        self.take_input(None, now);
        self.cx.local_health.handle_contact(now.time);
        match request {
            Request::Join(record) => self.membership.handle_join(id, record, &mut self.cx),
            Request::Identify => {
                let me = self.membership.introduction(&self.cx);
                self.cx.reply(id, Response::Identify(me));
            }
            Request::Exchange(exchange) => self.handle_exchange(id, *exchange),
            Request::IndirectProbe(about) => probe_for_peer(id, about, &mut self.cx),
            Request::Route { source, target } => self.route_requested(id, source, target),
        }
        self.follow();
    }

    /// Handles the result of a call that [`Output::Call`] ordered.
    pub fn handle_response(&mut self, id: CallId, result: Result<Response, CallError>, now: Now) {
        self.take_input(Some(id.0), now);
        let Self { cx, membership, detector, .. } = self;
        cx.deadlines.peers.cancel(PeerDeadline::SlowCall(id));
        let is_busy = matches!(result, Ok(Response::Busy));
        let is_silent = result.as_ref().is_err_and(|error| error.failure == Failure::Timeout);
        cx.budget.ended(id, is_busy || is_silent, cx.outbox.latest(), now.time);
        cx.joins.ended(id, is_busy, cx.outbox.latest(), now.time);
        let Some(purpose) = cx.calls.remove(id) else {
            return;
        };
        if self.leaving && !matches!(purpose, CallPurpose::Leave) {
            return;
        }
        if result.as_ref().map_or_else(|error| error.failure.is_answer(), |_| true) {
            cx.local_health.handle_contact(now.time);
        }
        match purpose {
            CallPurpose::Join { seed, sent_at } => {
                membership.join_answered(seed, sent_at, result, cx);
            }
            CallPurpose::Incumbent { request, joiner } => {
                membership.incumbent_answered(request, joiner, result, cx);
            }
            CallPurpose::DialBack { request, joiner } => {
                membership.dial_back_answered(request, joiner, result, cx);
            }
            CallPurpose::Exchange(sent) => self.exchange_answered(id, sent, result),
            CallPurpose::IndirectProbe { about, verification, sent_at } => {
                let answer = match result {
                    Ok(Response::IndirectProbe(answer)) => answer,
                    _ => Answer::Unknown,
                };
                detector.peer_answered(about, verification, sent_at, answer, cx);
            }
            CallPurpose::Identify { slot } => membership.identify_answered(slot, result, cx),
            CallPurpose::Succession { slot, successor, asked } => {
                membership.succession_answered(slot, successor, asked, result, cx);
            }
            CallPurpose::Contest { claimant } => membership.contest_answered(claimant, result, cx),
            CallPurpose::Vote { about } => membership.vote_answered(about, &result, cx),
            CallPurpose::Holder { seed, holder } => {
                membership.holder_answered(seed, &holder, result, cx);
            }
            CallPurpose::Route { request, relayed } => {
                route::answered(request, relayed, result, cx);
            }
            CallPurpose::Leave => self.finish_leaving(),
        }
        self.follow();
    }

    /// Sends goodbyes to some peers. [`Output::Left`] follows within a second, or within seven if
    /// the bot dials no peer and must wait for their calls. It does nothing else from here on.
    pub fn leave(&mut self, now: Now) {
        if std::mem::replace(&mut self.leaving, true) {
            return;
        }
        self.take_input(None, now);
        if self.publisher.is_returning() && !self.membership.yields() {
            self.publish();
        }
        let goodbye = self.goodbye();
        let cx = &mut self.cx;
        let partners = cx.members.others().filter(|(_, member)| member.is_gossip_partner());
        let mut partners: Vec<_> = partners.map(|(_, member)| Arc::clone(&member.record)).collect();
        cx.rng.shuffle(&mut partners);
        partners.truncate(LEAVE_PEERS);
        let only_calls = |of: &Member| of.is_present() && of.is_caller && !of.is_dialled;
        let callers = cx.members.others().filter(|(_, member)| only_calls(member));
        self.callers_left = callers.map(|(slot, _)| slot).collect();
        let next_calls = if partners.is_empty() { WATCH_INTERVAL } else { Duration::ZERO };
        cx.deadlines.timers.set(Timer::Leave, now.time + next_calls + LEAVE_TIME);
        for peer in &partners {
            let from = Some(cx.record().instance);
            let exchange = Exchange { from, to: Some(peer.instance), ..goodbye.clone() };
            cx.call(peer, CallPurpose::Leave, Request::Exchange(Box::new(exchange)), LEAVE_TIME);
        }
        self.finish_leaving();
    }

    /// Handles the result of a probe that [`Output::Probe`] ordered.
    pub fn handle_probe(&mut self, id: ProbeId, report: ProbeReport, now: Now) {
        self.take_input(Some(id.0), now);
        self.probe_ended(id, report);
        self.follow();
    }

    /// Sets how connections are secured, as the driver saw it at a handshake. The next frame
    /// publishes it.
    pub fn handle_secured(&mut self, secured: Secured) {
        self.publisher.set_secured(secured);
    }

    /// Sets when the certificate expires that the target of a probe presented, in Unix seconds. Only
    /// for a bot without a certificate of its own. Call it before [`Core::handle_probe`].
    pub fn handle_peer_certificate(&mut self, id: ProbeId, expires: u64) {
        let slot = self.cx.probes.get_mut(id).map(|probing| probing.slot);
        if let Some(slot) = slot.filter(|slot| self.cx.members.get(*slot).is_some()) {
            self.publisher.set_peer_certificate(slot, expires);
        }
    }

    /// Sets since when this host has failed to resolve host names, so that the driver uses the last
    /// known addresses. `None` if names are resolved. The next frame publishes it.
    pub fn handle_unresolved(&mut self, since: Option<Time>) {
        self.publisher.set_unresolved(since);
    }

    /// Replaces the addresses at which this bot waits to be admitted. The own row publishes them
    /// soon.
    pub fn handle_pending(&mut self, pending: Vec<PendingJoin>, now: Now) {
        self.take_input(None, now);
        self.publisher.publish_pending(pending, &mut self.cx);
    }

    /// Replaces the hosts that the driver refuses repeatedly, the most important first. The own row
    /// publishes them soon.
    pub fn handle_refused(&mut self, refused: Vec<RefusedHost>, now: Now) {
        self.take_input(None, now);
        self.publisher.publish_refused(refused, &mut self.cx);
    }

    /// Replaces the alerts that this bot knows its receiver to have. The own row publishes them
    /// soon. `None` says that the bot no longer has a receiver.
    pub fn handle_sent_alerts(&mut self, alerts: impl Into<Option<SentAlerts>>, now: Now) {
        self.take_input(None, now);
        self.publisher.publish_sent_alerts(alerts.into(), &mut self.cx);
    }

    /// Replaces the entry of one topic in the own row. An urgent one is published soon, any other
    /// with the next frame.
    #[doc(hidden)]
    pub fn handle_entry(&mut self, entry: RowEntry, is_urgent: bool, now: Now) {
        self.take_input(None, now);
        self.publisher.publish_entry(entry, is_urgent, &mut self.cx);
    }
}

/// Outputs.
impl Core {
    /// Takes the next output. Drain this queue after every input.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.cx.outbox.take()
    }

    /// When to call [`Core::handle_timeout`] next. It is due at once while output is queued.
    pub fn poll_timeout(&self) -> Option<Time> {
        if self.cx.outbox.is_empty() {
            self.cx.deadlines.next(&self.cx.local_health).map(|(at, _)| at)
        } else {
            Some(Time::ZERO)
        }
    }
}

/// Views of the state.
impl Core {
    /// The record of this bot. It changes when this bot has to outdo a former incarnation of its
    /// name.
    pub fn record(&self) -> &Arc<Record> {
        self.cx.record()
    }

    /// The record with which this bot identifies itself. While it yields its name, this is the
    /// record of the node that holds the name.
    pub fn introduction(&self) -> Arc<Record> {
        self.membership.introduction(&self.cx)
    }

    /// The record of a member.
    pub fn record_of(&self, instance: Instance) -> Option<&Arc<Record>> {
        let slot = self.cx.members.of_instance(instance)?;
        self.cx.members.get(slot).map(|member| &member.record)
    }

    /// The highest known heartbeat of a member.
    pub fn heartbeat_of(&self, instance: Instance) -> Option<u64> {
        let slot = self.cx.members.of_instance(instance)?;
        self.cx.members.get(slot).map(|member| member.liveness.heartbeat())
    }

    /// Whether this bot gossips less, because nothing unusual has happened lately. Snapshots are
    /// then less urgent. Always false in a small or a large mesh.
    pub fn is_calm(&self) -> bool {
        self.gossip.calm.holds(&self.cx)
    }

    /// Recent events.
    pub fn events(&self) -> &Events {
        self.cx.journal.events()
    }

    /// Interval at which each pair is measured. It is the configured interval, or longer if the
    /// probe budget or this host does not allow that, or if a large mesh is calm.
    pub fn pair_interval(&self) -> Duration {
        self.cx.pair_interval()
    }

    /// Interval at which the whole own row is published. It is the configured interval, or longer
    /// if the pair interval is longer or the gossip rate does not allow that.
    pub fn publish_interval(&self) -> Duration {
        self.publisher.interval(&self.cx)
    }
}

/// Timers.
impl Core {
    /// Begins to handle an input, and detects a stall before it. `order` is the order that the
    /// input answers, if any.
    fn take_input(&mut self, order: Option<Order>, now: Now) {
        let cx = &mut self.cx;
        let due = cx.deadlines.next(&cx.local_health).map(|(at, _)| at);
        let stall = cx.local_health.handle_input(order, due, cx.outbox.latest(), now.time);
        cx.now = cx.local_health.moment(now);
        if let Some(stall) = stall {
            warn!(?stall, "this bot's event loop stalled; the gap won't count against other nodes");
            if cx.log.may_tell_stall(cx.now) {
                cx.record_event(EventKind::Stalled(stall));
            }
        }
    }

    fn timer_ended(&mut self, timer: Timer) {
        match timer {
            Timer::Tick => self.tick(),
            Timer::Watch => {
                self.advance_heartbeat();
                self.gossip.call_watchers(!self.membership.yields(), &mut self.cx);
            }
            Timer::Push if self.membership.yields() => {}
            Timer::Push => self.gossip.push(&mut self.cx),
            Timer::Publish if self.membership.yields() => self.publisher.postpone(&mut self.cx),
            Timer::Publish => self.publish(),
            Timer::Housekeeping => self.housekeeping(),
            Timer::Budget => self.schedule.fire_ready(&mut self.cx),
            Timer::Dial(slot) => dial_dead(slot, &mut self.cx),
            Timer::Trace => {
                self.tracer.trace_next(&mut self.cx);
                self.queue_flow_trace();
            }
            Timer::Seed(index) => self.membership.seed_due(index, &mut self.cx),
            Timer::Contest => self.membership.contest_again(&mut self.cx),
            Timer::Leave => self.cx.outbox.push(Output::Left),
        }
    }

    fn peer_deadline_passed(&mut self, deadline: PeerDeadline) {
        let Self { cx, detector, .. } = self;
        match deadline {
            PeerDeadline::SlowProbe(id) => self.probe_slow(id),
            PeerDeadline::SlowCall(id) => {
                if let Some(CallPurpose::Exchange(sent)) = cx.calls.get(id)
                    && let Some(slot) = cx.members.of_instance(sent.instance)
                {
                    detector.attempt_overdue(slot, id.0, cx);
                }
            }
            PeerDeadline::Repeat(slot) => detector.repeat(slot, cx),
            PeerDeadline::VerificationTimeout(slot) => detector.conclude(slot, cx),
            PeerDeadline::Death(slot) => detector::death_due(slot, cx),
        }
    }

    /// Begins a regular exchange. If housekeeping is nearly due, it needs no wake-up of its own.
    fn tick(&mut self) {
        let Self { cx, .. } = self;
        let housekeeping = cx.deadlines.timers.at(Timer::Housekeeping);
        if housekeeping.is_some_and(|at| at <= cx.now.time + 2 * HOUSEKEEPING_SLACK) {
            self.housekeeping();
        }
        self.advance_heartbeat();
        self.gossip.tick(!self.membership.yields(), &mut self.cx);
    }

    /// Advances this bot's own heartbeat.
    fn advance_heartbeat(&mut self) {
        let (changed, now) = (self.publisher.changed_in(), self.cx.now);
        let liveness = &mut self.cx.members.me_mut().liveness;
        let heartbeat = liveness.heartbeat();
        liveness.handle_heartbeat(heartbeat + 1, changed, Duration::ZERO, now);
    }

    /// Publishes the own row, if it changed or is due.
    fn publish(&mut self) {
        let Self { cx, membership, publisher, gossip, tracer, ecmp, .. } = self;
        if !cx.is_restricted {
            publisher.set_routes(tracer.published(cx), ecmp.published());
            if let Some(entry) = ecmp.entry(cx) {
                publisher.publish_entry(entry, false, cx);
            }
        }
        let not_expected =
            NotExpected { ends: membership.recent_ends(cx), unlisted: membership.unlisted(cx) };
        let share = |roster| gossip.rows.share_roster(roster);
        let Some(published) = publisher.publish(&not_expected, share, cx) else {
            return;
        };
        let is_frame = published.row.patches().is_empty();
        gossip.rows.publish(published.row);
        if let Some(since) = published.push_since {
            gossip.spread_own_row(since, cx);
        }
        if is_frame {
            gossip.send_frame_to_zones(cx);
        }
    }

    /// Ends the wait for goodbyes if all are answered, and all callers have fetched theirs.
    fn finish_leaving(&mut self) {
        if !self.callers_left.is_empty() || self.cx.calls.in_flight(CountedCall::Leave) > 0 {
            return;
        }
        let timers = &mut self.cx.deadlines.timers;
        // The first call cancels the timer, so that [`Output::Left`] is sent once.
        if timers.at(Timer::Leave).is_some() {
            timers.cancel(Timer::Leave);
            self.cx.outbox.push(Output::Left);
        }
    }
}

/// Facts: what an event in one machine means for the others.
impl Core {
    /// Updates all machines after one of them has handled something.
    fn follow(&mut self) {
        self.detector.settle(&mut self.cx);
        self.follow_facts();
    }

    /// Handles the facts that the machines have reported, each with the facts that follow from it.
    fn follow_facts(&mut self) {
        for fact in self.cx.take_facts() {
            self.follow_fact(fact);
            self.follow_facts();
        }
    }

    fn follow_fact(&mut self, fact: Fact) {
        if matches!(fact, Fact::LivenessChanged(_, StatusChange::Suspected | StatusChange::Died)) {
            self.end_calm();
        }
        let Self { cx, membership, detector, schedule, publisher, gossip, tracer, ecmp, .. } = self;
        if matches!(fact, Fact::LivenessChanged(..)) {
            gossip.calm.disturb(cx.now.time);
        }
        match fact {
            Fact::Added { slot, has_answered } => {
                publisher.member_added(slot, has_answered, cx);
                if has_answered {
                    gossip.seek_watcher(cx);
                }
                gossip.spread_record(slot, cx);
                schedule.give_turn(slot, TurnReason::New, cx);
            }
            Fact::Restarted(slot) => {
                membership.restarted(slot);
                gossip.exchange_ended(slot);
                detector.cancel(slot, cx);
                gossip.rows.forget(slot);
                gossip.spread_record(slot, cx);
                if !cx.members.rules().is_empty() {
                    // With other labels, its pair may be required now, or no longer.
                    publisher.roster_shrank();
                }
                schedule.give_turn(slot, TurnReason::New, cx);
            }
            Fact::Answered { slot, is_first } => {
                if is_first {
                    gossip.partner_found(slot, cx);
                }
                publisher.list(slot, cx);
            }
            Fact::LivenessChanged(slot, StatusChange::Suspected) => {
                gossip.spread_suspicion(slot, cx);
            }
            Fact::LivenessChanged(slot, StatusChange::Revived) => {
                schedule.give_turn(slot, TurnReason::Back, cx);
                gossip.spread_liveness(slot, cx);
            }
            Fact::LivenessChanged(_, StatusChange::None | StatusChange::Refuted) => {}
            Fact::LivenessChanged(slot, change @ (StatusChange::Died | StatusChange::Left)) => {
                schedule.unschedule(slot, cx);
                detector.cancel(slot, cx);
                if change == StatusChange::Left {
                    gossip.spread_liveness(slot, cx);
                } else {
                    self.service_checks.note_death(cx.now.time);
                }
            }
            Fact::Returned { slot, lost_at } => {
                gossip.rows.came_back(slot);
                self.service_checks.repeat_after_cut(lost_at, cx);
            }
            Fact::Forgotten { slot, instance, all_runs, ended_at } => {
                schedule.unschedule(slot, cx);
                detector.cancel(slot, cx);
                ecmp.forget(slot, cx);
                tracer.forget(slot, cx);
                gossip.rows.forget(slot);
                if let Some(at) = ended_at {
                    membership.remember_end(instance, at);
                    membership.remember_end(all_runs, at);
                }
            }
            Fact::NamesChanged => publisher.request_frame(cx),
            Fact::Ended => publisher.publish_ends(cx),
            Fact::Reincarnated => {
                gossip.rows.forget(ME);
                publisher.restart();
                gossip.spread_record(ME, cx);
                publisher.request_frame(cx);
                // With other labels, it may have to reach other nodes.
                if !cx.members.rules().is_empty() {
                    for slot in cx.members.other_slots() {
                        schedule.give_turn(slot, TurnReason::New, cx);
                    }
                }
            }
            Fact::NameYielded => {
                gossip.rows.forget(ME);
                publisher.restart();
            }
            Fact::NameKept => {
                gossip.spread_record(ME, cx);
                publisher.request_frame(cx);
            }
            Fact::Unclear(slot) => schedule.give_turn(slot, TurnReason::AtOnce, cx),
            Fact::Accused => {
                self.advance_heartbeat();
                self.gossip.spread_liveness(ME, &mut self.cx);
            }
            Fact::Refuted(slot) => gossip.spread_liveness(slot, cx),
            Fact::SuspectedByPeers(slot, suspicion) => {
                let exchange = Exchange { suspicions: vec![suspicion], ..Exchange::default() };
                gossip.send_exchange(slot, exchange, Leg::Inquiry, cx);
            }
            Fact::Admitted { slot, waited } => gossip.begin_first_exchange(slot, waited, cx),
            Fact::MissingListWithheld(slot) => membership.missing_list_withheld(slot),
            Fact::PortsChanged(slot) => {
                tracer.ports_changed(slot, ecmp.flows(slot), cx);
                // If the survey of this pair has ended, another pair takes its place.
                if let Some((other, flows)) = ecmp.any() {
                    tracer.ports_changed(other, Some(flows), cx);
                }
            }
        }
    }
}
