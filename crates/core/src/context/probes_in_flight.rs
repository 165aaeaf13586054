//! Probes in flight. Each lane has its own limit and its own budget, so that no purpose uses up
//! those of another.
//!
//! In an outage many nodes have to be checked. These checks must not keep the schedule from
//! measuring. Otherwise the missing measurements would cause even more checks.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::config::Config;
use crate::context::member::Member;
use crate::context::members::Slot;
use crate::context::output::{Order, ProbeId, ProbeReport, RequestId};
use crate::limits::{
    DEAD_DIALS_SHARE, INDIRECT_PROBE_RATE, INDIRECT_PROBES_IN_FLIGHT_MAX, PROBES_IN_FLIGHT_MAX,
    Rate,
};
use crate::pair::packets::Packets;
use crate::pair::series::Timing;
use crate::row::cell::Failure;
use crate::row::route::trace::Flow;
use crate::util::time::{ActiveTime, Moment, Time};
use crate::util::token_bucket::Bucket;

/// The share of its burst up to which an empty budget is refilled. The rest is a reserve, because a
/// full budget gains nothing while a timer is late.
const REFILLED_SHARE: f64 = 0.8;

/// Why a probe was ordered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// A scheduled measurement of the pair. Its result is recorded.
    Schedule,
    /// A repeated probe after a failure, for the verification with this number.
    Verification(Order),
    /// A verification whether a dead node is back.
    Dial,
    /// A peer requested it.
    IndirectProbe(RequestId),
    /// The search for the largest packet that arrives.
    Largest,
    /// A peer requested it and already got an answer. A late result is only evidence for this bot,
    /// and is not recorded.
    Evidence,
}

/// A group of purposes with a common limit and budget.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lane {
    /// Scheduled measurements. [`Load`](crate::context::load::Load) limits them further.
    Schedule,
    /// Repeated probes for checks. The number of checks has its own limit.
    Verification,
    /// Dials of dead nodes.
    Dial,
    /// Probes on behalf of other bots.
    IndirectProbe,
    /// The search for the largest packet that arrives.
    Largest,
}

impl Purpose {
    fn lane(self) -> Option<Lane> {
        match self {
            Self::Schedule => Some(Lane::Schedule),
            Self::Verification(_) => Some(Lane::Verification),
            Self::Dial => Some(Lane::Dial),
            Self::Largest => Some(Lane::Largest),
            Self::IndirectProbe(_) => Some(Lane::IndirectProbe),
            // No peer waits for it any more, and its timeout ends it.
            Self::Evidence => None,
        }
    }
}

/// One probe in flight.
#[derive(Clone, Debug)]
pub(crate) struct Probing {
    pub(crate) slot: Slot,
    pub(crate) purpose: Purpose,
    pub(crate) packets: Packets,
    /// Its connection, if that failed.
    pub(crate) flow: Option<Flow>,
    /// When it was ordered. Its result is evidence for this time.
    pub(crate) ordered_at: Time,
    /// The same on the active clock.
    ordered: ActiveTime,
    /// Whether it has been unanswered for longer than usual, although this host had time to receive
    /// an answer.
    overdue: bool,
}

impl Probing {
    pub(crate) fn new(slot: Slot, purpose: Purpose, packets: Packets, now: Moment) -> Self {
        let (ordered_at, ordered) = (now.time, now.active);
        Self { slot, purpose, packets, flow: None, ordered_at, ordered, overdue: false }
    }

    /// When it was ordered, plus the time in which the loop of this bot has stalled since.
    pub(crate) fn begun(&self, now: Moment) -> Time {
        now.time.back(now.active.since(self.ordered))
    }

    /// Evaluates the report of this probe. `member` is the node that it was sent to.
    pub(crate) fn evaluate(
        &self,
        report: &ProbeReport,
        member: &Member,
        timeout: Duration,
    ) -> ProbeOutcome {
        match report {
            // A probe ends at its timeout. If it seems to have taken longer, this host did not run
            // in the meantime.
            ProbeReport::Answered { timing, .. } if timing.total() > timeout => {
                ProbeOutcome::Discarded
            }
            ProbeReport::Answered { name, .. } if *name != member.record.name => {
                ProbeOutcome::Failed(Failure::Identity)
            }
            ProbeReport::Answered { instance, timing, .. }
                if *instance != member.record.instance =>
            {
                ProbeOutcome::OtherIncarnation(*timing)
            }
            ProbeReport::Answered { timing, .. } => ProbeOutcome::Reached(*timing),
            // It is a result of the pair, and no evidence about the node.
            ProbeReport::Failed(Failure::Local) if self.purpose != Purpose::Schedule => {
                ProbeOutcome::Discarded
            }
            ProbeReport::Failed(kind) => ProbeOutcome::Failed(*kind),
            ProbeReport::Discarded => ProbeOutcome::Discarded,
            ProbeReport::Detailed(report, _) => self.evaluate(report, member, timeout),
        }
    }

    /// The earliest time at which its first request can have been sent.
    pub(crate) fn sent_at(&self, timing: &Timing) -> Time {
        self.ordered_at + timing.resolve + timing.connect + timing.tls.unwrap_or_default()
    }
}

/// The result of a probe, as it concerns the pair.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ProbeOutcome {
    /// The expected incarnation of the node answered.
    Reached(Timing),
    /// Another incarnation of the node answered.
    OtherIncarnation(Timing),
    Failed(Failure),
    /// This host could not carry out the probe in time.
    Discarded,
}

impl ProbeOutcome {
    /// How the attempt to reach the expected incarnation failed.
    pub(crate) fn failure(&self) -> Option<Failure> {
        match self {
            Self::Failed(kind) => Some(*kind),
            Self::OtherIncarnation(_) => Some(Failure::Identity),
            Self::Reached(_) | Self::Discarded => None,
        }
    }
}

/// Why a lane accepts no probe now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Full {
    /// It has as many probes in flight as it may have.
    Capacity,
    /// Its budget is used up, and allows the next probe after this time.
    Budget(Duration),
}

#[derive(Debug)]
struct Capacity {
    in_flight: usize,
    max: usize,
    /// `None` if another rule limits the rate.
    budget: Option<Bucket>,
}

/// All probes in flight.
#[derive(Debug)]
pub(crate) struct Probes {
    open: BTreeMap<ProbeId, Probing>,
    /// Indexed by [`Lane`].
    lanes: [Capacity; 5],
    /// How many scheduled probes are overdue.
    overdue: usize,
}

impl Probes {
    pub(crate) fn new(config: &Config, now: Time) -> Self {
        let rate = config.probe_rate_max;
        // This budget comes on top of the one for live nodes.
        let dials = rate * DEAD_DIALS_SHARE;
        let capacity = |max, budget: Option<Rate>| Capacity {
            in_flight: 0,
            max,
            budget: budget.map(|rate| Bucket::new(rate, now)),
        };
        let lanes = [
            capacity(
                PROBES_IN_FLIGHT_MAX,
                Some(Rate { per_second: rate, burst: (rate / 4.0).max(1.0) }),
            ),
            capacity(PROBES_IN_FLIGHT_MAX, None),
            capacity(PROBES_IN_FLIGHT_MAX, Some(Rate { per_second: dials, burst: dials.max(1.0) })),
            capacity(INDIRECT_PROBES_IN_FLIGHT_MAX, Some(INDIRECT_PROBE_RATE)),
            capacity(PROBES_IN_FLIGHT_MAX, None),
        ];
        Self { open: BTreeMap::new(), lanes, overdue: 0 }
    }

    /// How many more probes a lane may have in flight.
    pub(crate) fn free(&self, lane: Lane) -> usize {
        let capacity = &self.lanes[lane as usize];
        capacity.max.saturating_sub(capacity.in_flight)
    }

    /// Whether a lane accepts a probe now.
    pub(crate) fn room(&mut self, lane: Lane, now: Time) -> Result<(), Full> {
        if self.free(lane) == 0 {
            return Err(Full::Capacity);
        }
        match self.lanes[lane as usize].budget.as_mut().map(|budget| budget.wait(1.0, now)) {
            Some(wait) if wait > Duration::ZERO => Err(Full::Budget(wait)),
            _ => Ok(()),
        }
    }

    /// The time until the budget of scheduled probes has most of its burst again.
    pub(crate) fn refill_time(&mut self, now: Time) -> Duration {
        let budget = self.lanes[Lane::Schedule as usize].budget.as_mut();
        budget.map_or(Duration::ZERO, |budget| {
            budget.wait((budget.burst() * REFILLED_SHARE).max(1.0), now)
        })
    }

    /// Takes a probe from the budget of a lane.
    pub(crate) fn spend(&mut self, lane: Lane, now: Time) {
        if let Some(budget) = &mut self.lanes[lane as usize].budget {
            budget.take(1.0, now);
        }
    }

    /// Takes a probe from the budget of a lane, if the lane accepts one now.
    pub(crate) fn admit(&mut self, lane: Lane, now: Time) -> Result<(), Full> {
        self.room(lane, now)?;
        self.spend(lane, now);
        Ok(())
    }

    /// Scheduled probes in flight, without those that are overdue. Overdue probes cost nothing
    /// more, and unreachable nodes must not use up the places of other nodes.
    pub(crate) fn under_way(&self) -> usize {
        self.lanes[Lane::Schedule as usize].in_flight - self.overdue
    }

    /// Whether a scheduled probe of this member is in flight.
    pub(crate) fn is_scheduled(&self, slot: Slot) -> bool {
        self.open.values().any(|open| open.slot == slot && open.purpose == Purpose::Schedule)
    }

    pub(crate) fn insert(&mut self, id: ProbeId, probing: Probing) {
        if let Some(lane) = probing.purpose.lane() {
            self.lanes[lane as usize].in_flight += 1;
        }
        self.open.insert(id, probing);
    }

    pub(crate) fn remove(&mut self, id: ProbeId) -> Option<Probing> {
        let probing = self.open.remove(&id)?;
        if let Some(lane) = probing.purpose.lane() {
            self.lanes[lane as usize].in_flight -= 1;
        }
        self.overdue -= usize::from(probing.overdue);
        Some(probing)
    }

    pub(crate) fn get(&self, id: ProbeId) -> Option<&Probing> {
        self.open.get(&id)
    }

    pub(crate) fn get_mut(&mut self, id: ProbeId) -> Option<&mut Probing> {
        self.open.get_mut(&id)
    }

    /// Marks a scheduled probe that has been unanswered for longer than usual.
    pub(crate) fn set_overdue(&mut self, id: ProbeId) {
        if let Some(probing) = self
            .open
            .get_mut(&id)
            .filter(|probing| probing.purpose == Purpose::Schedule && !probing.overdue)
        {
            probing.overdue = true;
            self.overdue += 1;
        }
    }

    /// Call this when a peer that requested a probe gets an answer before the probe ends. Returns
    /// the request of the peer.
    pub(crate) fn stop_waiting(&mut self, id: ProbeId) -> Option<RequestId> {
        let probing = self.open.get_mut(&id)?;
        let Purpose::IndirectProbe(request) = probing.purpose else { return None };
        probing.purpose = Purpose::Evidence;
        self.lanes[Lane::IndirectProbe as usize].in_flight -= 1;
        Some(request)
    }
}
