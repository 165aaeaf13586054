//! The data that all state machines share: the time, the settings, the members, the state of
//! this host, and the orders to the driver.
//!
//! A machine changes its own state and the context, and never calls another machine. If something
//! happened that concerns others, it adds a [`Fact`]. Only [`Core`](crate::Core) reads the facts
//! and decides what follows.

mod calls;
pub(crate) mod calm_mesh;
pub(crate) mod counters;
mod deadlines;
mod dial_limiter;
pub mod liveness;
pub(crate) mod load;
pub(crate) mod local_health;
mod log;
pub(crate) mod log_throttle;
pub(crate) mod member;
pub(crate) mod members;
pub(crate) mod output;
pub(crate) mod outside_gossip;
pub(crate) mod per_member;
pub(crate) mod probes_in_flight;
pub(crate) mod reaction;
pub(crate) mod request_budget;

use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;
use tracing::{debug, info};

use self::calm_mesh::CalmMesh;
use self::deadlines::Deadlines;
use self::dial_limiter::DialLimiter;
use self::log::Log;
use crate::config::Config;
use crate::context::counters::{EventKind, Journal, Refusal};
use crate::context::liveness::{FailedAttempts, Liveness, Status, StatusChange};
use crate::context::load::Load;
use crate::context::local_health::LocalHealth;
use crate::context::member::Member;
use crate::context::members::{ME, Members, Slot};
use crate::context::output::{CallId, Outbox, Output, ProbeId, RequestId};
use crate::context::probes_in_flight::{Probes, Probing, Purpose};
use crate::context::request_budget::{Budget, Priority};
use crate::identity::{Instance, NodeName, Record, Target};
use crate::limits::{DEAD_DIAL_INTERVAL, DEAD_DIAL_INTERVAL_OTHERS};
use crate::message::{Request, Response, Suspicion};
use crate::pair::mtu::MtuDiscovery;
use crate::pair::packets::Packets;
use crate::row::{Row, Version};
use crate::util::hash::{all_runs, rendezvous};
use crate::util::time::{Moment, Now, Time};

pub(crate) use self::calls::{
    CallPurpose, CallsInFlight, CountedCall, IdentifyOutcome, Leg, RelayedRoute, SentExchange,
    Succession,
};
pub(crate) use self::deadlines::{Due, PeerDeadline, Timer};

/// How many rows to search for measurements of one node. This many are a fair sample of a large
/// mesh.
pub(crate) const ROWS_READ_MAX: usize = 128;

/// Shortest pause between regular turns, as a share of the interval. The longest pause is above the
/// interval by the same amount.
pub(crate) const SHORTEST_TURN: f64 = 0.95;
/// Pairs that are measured ahead of their turns are spread over at least this time. It is the
/// default interval, whose load every host is expected to bear.
const ROUND_MIN: Duration = Duration::from_secs(3);

/// The rows of all partners, with their records.
pub(crate) type PartnerRows = [(Arc<Record>, Arc<Row>)];

/// An event in one machine that concerns others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fact {
    /// A node was added. `has_answered` is false if others only reported it.
    Added { slot: Slot, has_answered: bool },
    /// A member runs in a new incarnation.
    Restarted(Slot),
    /// A member answered this bot. `is_first` is true for the first time in its present
    /// incarnation.
    Answered { slot: Slot, is_first: bool },
    /// The liveness of a member changed.
    LivenessChanged(Slot, StatusChange),
    /// A member is alive that was dead or had left since `lost_at`.
    Returned { slot: Slot, lost_at: Time },
    /// A member was removed. The fact has its instance, and the one that stands for all its runs.
    /// `ended_at` is the time of the latest evidence if the member had left.
    Forgotten { slot: Slot, instance: Instance, all_runs: Instance, ended_at: Option<Time> },
    /// The names that the own row has to list changed.
    NamesChanged,
    /// This bot ended a dead node. The own row has to publish the reason soon.
    Ended,
    /// This bot has a new incarnation.
    Reincarnated,
    /// Another living node has the name of this bot.
    NameYielded,
    /// This bot keeps its name. Peers may have another record of it.
    NameKept,
    /// The verification of a member had no result, because this bot may have been the cause.
    Unclear(Slot),
    /// Peers suspect this bot.
    Accused,
    /// Peers suspect a member for which this bot has a newer heartbeat.
    Refuted(Slot),
    /// Peers suspect a member that answers this bot. Its next heartbeat can refute the suspicion.
    SuspectedByPeers(Slot, Suspicion),
    /// A node admitted this bot, which `waited` for the answer. Its members are not known yet.
    Admitted { slot: Slot, waited: Duration },
    /// The list of missing nodes was not sent to this member after all.
    MissingListWithheld(Slot),
    /// The same source ports fail to reach a member every time while others work, or this has
    /// ended.
    PortsChanged(Slot),
}

/// The data that all state machines share.
#[derive(Debug)]
pub(crate) struct Context {
    /// The time of the current input.
    pub(crate) now: Moment,
    /// The settings of the operator.
    pub(crate) config: Config,
    /// See [`Core::restricted`](crate::Core::restricted).
    pub(crate) is_restricted: bool,
    /// The only source of randomness.
    pub(crate) rng: Rng,
    /// All known nodes, including this bot.
    pub(crate) members: Members,
    /// Detects that this bot itself may be the cause of missing answers.
    pub(crate) local_health: LocalHealth,
    /// Whether this host keeps up with its probes.
    pub(crate) load: Load,
    /// Whether the mesh is large and has no sign of trouble.
    pub(crate) calm_mesh: CalmMesh,
    /// How many requests this bot may send.
    pub(crate) budget: Budget,
    /// How many requests to join it may send. Silent targets must not delay gossip.
    pub(crate) joins: Budget,
    /// Limits on how often this bot dials addresses that have not been proven.
    pub(crate) dial_limiter: DialLimiter,
    /// All timers and deadlines.
    pub(crate) deadlines: Deadlines,
    /// Orders that the driver has not taken yet.
    pub(crate) outbox: Outbox,
    /// Calls in flight.
    pub(crate) calls: CallsInFlight,
    /// Probes in flight.
    pub(crate) probes: Probes,
    /// Recent events and counters, for API readers.
    pub(crate) journal: Journal,
    /// State of the reports to the log.
    pub(crate) log: Log,
    facts: Vec<Fact>,
}

impl Context {
    pub(crate) fn new(config: Config, rng: Rng, me: Arc<Record>, now: Now) -> Self {
        let local_health = LocalHealth::new(now.time);
        let moment = local_health.moment(now);
        let calm_mesh = CalmMesh::new(&config, me.instance, now.time);
        Self {
            now: moment,
            is_restricted: false,
            rng,
            members: Members::new(me, moment),
            local_health,
            load: Load::default(),
            calm_mesh,
            budget: Budget::default(),
            joins: Budget::default(),
            dial_limiter: DialLimiter::new(now.time),
            deadlines: Deadlines::default(),
            outbox: Outbox::default(),
            calls: CallsInFlight::default(),
            probes: Probes::new(&config, now.time),
            journal: Journal::default(),
            log: Log::new(now.time),
            facts: Vec::new(),
            config,
        }
    }

    /// The record of this bot.
    pub(crate) fn record(&self) -> &Arc<Record> {
        &self.members.me().record
    }

    /// Reports an event to [`Core`](crate::Core).
    pub(crate) fn add(&mut self, fact: Fact) {
        self.facts.push(fact);
    }

    /// Takes the facts that were added since the last call.
    pub(crate) fn take_facts(&mut self) -> Vec<Fact> {
        std::mem::take(&mut self.facts)
    }

    /// Records an event for API readers.
    pub(crate) fn record_event(&mut self, event: EventKind) {
        self.journal.record_event(self.now, event);
    }

    /// Whether the budget allows another request to a peer. If not, this is counted.
    pub(crate) fn may_send(&mut self, priority: Priority) -> bool {
        let is_allowed = self.budget.allows(priority, self.now.time);
        if !is_allowed {
            self.refuse(Refusal::ExchangesFull);
        }
        is_allowed
    }

    /// Counts a refusal.
    pub(crate) fn refuse(&mut self, refusal: Refusal) {
        self.journal.refuse(refusal);
    }
}

/// Orders to the driver.
impl Context {
    /// Orders a call to a known node, at its target.
    pub(crate) fn call(
        &mut self,
        peer: &Arc<Record>,
        purpose: CallPurpose,
        request: Request,
        timeout: Duration,
    ) -> CallId {
        self.call_at(peer.target.clone(), Some(Arc::clone(peer)), purpose, request, timeout)
    }

    /// Orders a call to a target. If `peer` is `None`, any node may answer.
    pub(crate) fn call_at(
        &mut self,
        target: Target,
        peer: Option<Arc<Record>>,
        purpose: CallPurpose,
        request: Request,
        timeout: Duration,
    ) -> CallId {
        let id = CallId(self.outbox.number());
        self.calls.insert(id, purpose);
        self.outbox.push(Output::Call { id, target, peer, request, timeout });
        id
    }

    pub(crate) fn reply(&mut self, to: RequestId, response: Response) {
        self.outbox.push(Output::Reply { to, response });
    }

    /// Orders a probe outside the schedule. Returns `None` if the node is no dialled member.
    pub(crate) fn order_probe(&mut self, slot: Slot, purpose: Purpose) -> Option<ProbeId> {
        let packets = MtuDiscovery::between(&self.members.get(slot)?.pair);
        self.order_probe_with(slot, purpose, packets)
    }

    /// Orders a probe with packets of this size.
    pub(crate) fn order_probe_with(
        &mut self,
        slot: Slot,
        purpose: Purpose,
        packets: Packets,
    ) -> Option<ProbeId> {
        let member = self.members.get(slot).filter(|member| member.is_dialled)?;
        let peer = Arc::clone(&member.record);
        let verify_after = member.pair.verify_after(self.config.probe_timeout);
        let id = ProbeId(self.outbox.number());
        self.probes.insert(id, Probing::new(slot, purpose, packets, self.now));
        if purpose == Purpose::Schedule {
            self.deadlines.peers.set(PeerDeadline::SlowProbe(id), self.now.active + verify_after);
        }
        self.outbox.push(Output::Probe { id, peer, packets });
        Some(id)
    }
}

/// Intervals.
impl Context {
    /// Interval at which each pair is measured. It is the configured interval, or longer if the
    /// probe budget or this host does not allow that, or if a large mesh is calm.
    pub(crate) fn pair_interval(&self) -> Duration {
        self.full_interval().max(self.calm_mesh.interval())
    }

    /// The same in a mesh that is not calm.
    pub(crate) fn full_interval(&self) -> Duration {
        self.load.stretched(self.planned_interval())
    }

    /// The full interval of a host that is not overloaded.
    pub(crate) fn planned_interval(&self) -> Duration {
        self.within_budget(self.config.probe_interval)
    }

    /// The shortest time in which this bot may measure all pairs once, whatever their interval.
    pub(crate) fn shortest_round(&self) -> Duration {
        self.load.stretched(self.within_budget(ROUND_MIN))
    }

    /// This interval, or a longer one if the probe budget needs more time for all pairs.
    fn within_budget(&self, interval: Duration) -> Duration {
        let pairs = self.members.present_known();
        interval.max(Duration::from_secs_f64(pairs as f64 / self.config.probe_rate_max))
    }

    /// Interval at which this bot measures a member. It is the pair interval. A node outside gossip
    /// has a limit for the probes of all bots together, so its interval may be longer.
    pub(crate) fn probe_interval(&self, member: &Member) -> Duration {
        let regular = self.pair_interval();
        if member.can_gossip {
            return regular;
        }
        let probers = self.members.present_gossipers() + 1;
        // Intervals are randomized. Even the shortest one must respect the limit.
        regular.max(Duration::from_secs_f64(
            probers as f64 / self.members.outside_gossip.probe_rate_max / SHORTEST_TURN,
        ))
    }
}

/// Liveness of members.
impl Context {
    /// How often this bot dials a dead member. Rendezvous hashing over the names of the present
    /// members selects two of its callers that dial it often. All others dial it rarely.
    pub(crate) fn dial_interval(&self, slot: Slot) -> Duration {
        let Some(dead) = self.members.get(slot) else {
            return DEAD_DIAL_INTERVAL_OTHERS;
        };
        let weight = |name: &NodeName| rendezvous(name, &dead.record.name);
        let mine = weight(&self.record().name);
        let ahead = self.members.others().filter(|(_, member)| {
            // Any other node may only seem present, because its news came through the dead one.
            let is_in_touch = member.is_dialled || member.is_caller;
            member.is_present()
                && is_in_touch
                && weight(&member.record.name) > mine
                && self.members.requires(member, dead)
        });
        if ahead.take(2).count() < 2 { DEAD_DIAL_INTERVAL } else { DEAD_DIAL_INTERVAL_OTHERS }
    }

    /// Whether the lack of contact shows a fault of this bot. If there is only one other node, the
    /// fault may just as well be that node's.
    pub(crate) fn receives_nothing(&self) -> bool {
        self.local_health.receives_nothing() && self.members.present() >= 2
    }

    /// Handles a successful attempt that was sent at `sent_at`. The member was alive after that
    /// time. How long after is unknown, because the answer may have been lost and sent again.
    pub(crate) fn reached_since(&mut self, slot: Slot, sent_at: Time) {
        let at = (sent_at + Duration::from_micros(1)).min(self.now.time);
        self.change_life(slot, |liveness, now| liveness.evidence(at, now));
    }

    /// Handles a heartbeat of a member that a peer reported, with the version in which one of the
    /// member's pairs last changed its state.
    pub(crate) fn heartbeat_reported(
        &mut self,
        slot: Slot,
        heartbeat: u64,
        changed: Version,
        age: Duration,
    ) {
        // If the message waited for an unknown time, its age is wrong. A later digest repeats it.
        if slot != ME && !self.local_health.input_is_stale(self.now.time) {
            self.change_life(slot, |liveness, now| {
                liveness.handle_heartbeat(heartbeat, changed, age, now)
            });
        }
    }

    /// Suspects a member, because attempts to reach it failed. Returns the change.
    pub(crate) fn suspect(&mut self, slot: Slot, attempts: FailedAttempts) -> StatusChange {
        let change = self.change_life(slot, |liveness, now| liveness.suspect(attempts, now));
        let member = self.members.get(slot).filter(|_| change != StatusChange::Suspected);
        // An earlier first failure brings the deadline of a suspicion forward.
        if let Some(deadline) = member.and_then(|member| member.liveness.deadline()) {
            self.deadlines.peers.set_earlier(PeerDeadline::Death(slot), deadline);
        }
        change
    }

    /// Suspects a member that has been silent for long. If this bot does not dial it, the news of it
    /// may only be late here, so the suspicion is not shared.
    pub(crate) fn suspect_silent(&mut self, slot: Slot) {
        let is_private = self.members.get(slot).is_some_and(|member| !member.is_dialled);
        let attempts = FailedAttempts::unanswered(self.now.time, self.now);
        self.suspect(slot, FailedAttempts { is_private, ..attempts });
    }

    /// Changes the liveness of a member, and everything in the context that depends on it. Returns
    /// the change.
    pub(crate) fn change_life(
        &mut self,
        slot: Slot,
        change: impl FnOnce(&mut Liveness, Moment) -> StatusChange,
    ) -> StatusChange {
        let now = self.now;
        let Some(member) = self.members.get_mut(slot) else {
            return StatusChange::None;
        };
        let change = change(&mut member.liveness, now);
        if matches!(change, StatusChange::None | StatusChange::Refuted) {
            return change;
        }
        let (name, is_known) = (member.record.name.clone(), member.known);
        let (deadline, lost_at) = (member.liveness.deadline(), member.lost_at);
        let works = member.pair.failing_since().is_none();
        member.changed_at = now.time;
        member.lost_at = match change {
            StatusChange::Died | StatusChange::Left => Some(now.time),
            StatusChange::Revived => None,
            _ => lost_at,
        };
        self.members.count(slot);
        match change {
            StatusChange::None | StatusChange::Refuted => {}
            StatusChange::Suspected => {
                debug!(node = %name, "no node could reach this node; it is suspected");
                self.record_event(EventKind::Suspected(name));
                if let Some(deadline) = deadline {
                    self.deadlines.peers.set(PeerDeadline::Death(slot), deadline);
                }
            }
            StatusChange::Died => {
                self.report_death(slot);
                self.record_event(EventKind::Died(name));
                let interval = self.dial_interval(slot);
                // Other bots may have detected the death first. The own result has to show it, too.
                let turn = self.members.get(slot).map(|member| self.probe_interval(member));
                let interval = match turn.filter(|_| works) {
                    Some(turn) => interval.min(turn).mul_f64(self.rng.f64()),
                    None => interval,
                };
                self.deadlines.timers.set(Timer::Dial(slot), now.time + interval);
            }
            StatusChange::Revived => {
                match lost_at {
                    Some(lost_at) => {
                        self.report_return(slot, now.time.since(lost_at));
                        self.add(Fact::Returned { slot, lost_at });
                    }
                    None => debug!(node = %name, "the node is alive; it is no longer suspected"),
                }
                self.record_event(EventKind::Revived(name));
                self.deadlines.peers.cancel(PeerDeadline::Death(slot));
                self.deadlines.timers.cancel(Timer::Dial(slot));
            }
            StatusChange::Left => {
                // A node that left before this bot started is not logged. A dead node cannot
                // announce that it leaves, so another bot ended it.
                if is_known && lost_at.is_some() {
                    if let Some(member) = self.members.get_mut(slot) {
                        (member.removed, member.ended_at) = (true, Some(now.time));
                    }
                } else if is_known {
                    info!(node = %name, "the node left");
                    self.record_event(EventKind::Left(name));
                }
                self.deadlines.peers.cancel(PeerDeadline::Death(slot));
                if lost_at.is_some() {
                    let again = now.time + DEAD_DIAL_INTERVAL_OTHERS;
                    self.deadlines.timers.set(Timer::Dial(slot), again);
                } else {
                    self.deadlines.timers.cancel(Timer::Dial(slot));
                }
            }
        }
        self.add(Fact::LivenessChanged(slot, change));
        change
    }

    /// Removes a member and all of its state.
    pub(crate) fn forget(&mut self, slot: Slot) {
        if let Some(member) = self.members.remove(slot) {
            self.forgotten(slot, &member);
        }
        self.add(Fact::NamesChanged);
    }

    /// Drops the state of a member that was removed.
    pub(crate) fn forgotten(&mut self, slot: Slot, member: &Member) {
        self.deadlines.peers.cancel(PeerDeadline::Death(slot));
        self.deadlines.timers.cancel(Timer::Dial(slot));
        self.record_event(EventKind::Forgotten(member.record.name.clone()));
        let has_left = member.liveness.status() == Status::Left;
        self.add(Fact::Forgotten {
            slot,
            instance: member.record.instance,
            all_runs: all_runs(&member.record.name),
            ended_at: has_left.then(|| member.liveness.evidence_at()),
        });
    }
}
