//! Decides which routes this bot traces, and keeps the traces.
//!
//! A pair that fails is traced with the ports of the probe that failed, because routers choose one
//! of several parallel links by them. While all is well, one node in each zone is traced every
//! hour. Without this comparison, a router that never answers looks like the place of a fault.

mod survey;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use self::survey::{Step, Survey};
use crate::context::liveness::Status;
use crate::context::member::Member;
use crate::context::members::{ME, Slot};
use crate::context::output::{Output, RequestId, TraceId};
use crate::context::{Context, Timer};
use crate::identity::{NodeName, Record};
use crate::limits::{
    ROUTES_COMPARED_EVERY, ROUTES_KEPT_MAX, ROUTES_PUBLISHED_MAX, ROUTES_WAITING_MAX, TRACE_AFTER,
    TRACE_AGAIN_AFTER, TRACE_ATTEMPTS_MAX, TRACE_FAILING_MAX, TRACE_FRESH, TRACE_INTERVAL,
};
use crate::message::Response;
use crate::route::wanted::{FlowId, WantedTrace};
use crate::row::cell::Failure;
use crate::row::latency_code::LatencyCode;
use crate::row::route::ecmp_ports::SortedFlows;
use crate::row::route::trace::{DatedTrace, Flow, NoTrace, Route, Trace, TraceEnd};
use crate::util::hash::rendezvous;
use crate::util::priority_queue::Queue;
use crate::util::time::Time;

/// The label that names the zone of a node.
const ZONE: &str = "zone";
/// How often this bot looks for a zone that it has not traced for long.
const COMPARISON_POLL_INTERVAL: Duration = Duration::from_secs(10);
/// How long a router may take to answer: at least this long, and at most twice as long. A trace has
/// time for only a few routers that do not answer.
const PATIENCE: Duration = Duration::from_millis(300);

/// A trace of this bot.
#[derive(Clone, Debug)]
struct Kept {
    at: Time,
    target: NodeName,
    trace: Arc<Trace>,
}

impl Kept {
    fn dated(&self, now: Time) -> DatedTrace {
        let trace = Trace::clone(&self.trace);
        DatedTrace { target: self.target.clone(), age: now.since(self.at), trace }
    }
}

/// The traces of one pair.
#[derive(Clone, Debug)]
struct OfPair {
    latest: Kept,
    /// The earlier trace to compare it with.
    before: Option<Kept>,
    /// The latest trace that did not reach the node.
    failed: Option<Kept>,
    /// The latest trace that reached it.
    reached: Option<Kept>,
}

/// The latest trace that reached a node of a zone.
#[derive(Clone, Debug)]
struct OfZone {
    tried_at: Time,
    reached: Option<Kept>,
}

/// The traces of a pair that were ordered while it failed, whatever their results.
#[derive(Clone, Copy, Debug)]
struct Tried {
    at: Time,
    /// How many there were during this failure.
    attempts: u8,
}

/// A trace that was ordered.
#[derive(Debug)]
enum UnderWay {
    Pair(Slot),
    /// A step of a survey, and when it was ordered.
    Survey(Step, Time),
    Flow(FlowId),
}

/// Which routes are traced next, and the latest traces.
#[derive(Debug, Default)]
pub(crate) struct Tracer {
    is_on: bool,
    /// The latest connection that failed, of each pair that fails.
    failed: BTreeMap<Slot, Flow>,
    /// A connection that fails every time, of each pair whose other connections work.
    always_failing: BTreeMap<Slot, Flow>,
    tried: BTreeMap<Slot, Tried>,
    /// Nodes to trace, and since when each of them waits.
    waiting: Queue<Slot, Time>,
    /// Requests of people that wait for the trace of a node.
    requests: BTreeMap<Slot, Vec<RequestId>>,
    under_way: BTreeMap<TraceId, UnderWay>,
    /// Further traces about one present fault.
    survey: Option<Survey>,
    /// The next flow of the search for a lossy link.
    wanted: Option<WantedTrace>,
    pairs: BTreeMap<Slot, OfPair>,
    zones: BTreeMap<String, OfZone>,
    /// The earliest time for the next trace.
    next_at: Time,
    /// The earliest time for the next look for a comparison.
    compare_at: Time,
}

impl Tracer {
    /// Allows traces. The first comparison follows after `start`, so that bots which start together
    /// do not trace at the same time.
    pub(crate) fn enable(&mut self, start: Time) {
        (self.is_on, self.compare_at) = (true, start);
    }

    /// Notes the connection of a probe that failed.
    pub(crate) fn connection_failed(&mut self, slot: Slot, flow: Flow) {
        if self.is_on {
            self.failed.insert(slot, flow);
        }
    }

    /// Handles the result of a scheduled probe. `failure` is `None` if it was answered.
    pub(crate) fn recorded(&mut self, slot: Slot, failure: Option<Failure>, cx: &mut Context) {
        let Some(failure) = failure else {
            if self.failed.remove(&slot).is_some() && !self.requests.contains_key(&slot) {
                self.waiting.cancel(slot);
                self.schedule(cx);
            }
            return;
        };
        // Any other failure is an answer of the target itself.
        let is_of_path = matches!(
            failure,
            Failure::Timeout | Failure::Unreachable | Failure::Refused | Failure::Reset
        );
        // A router may have reported this failure. Routers limit their reports, so a trace may have
        // got none.
        let has_missed_report = |tried: Tried| {
            matches!(failure, Failure::Unreachable | Failure::Refused)
                && tried.attempts < TRACE_ATTEMPTS_MAX
                && self.pairs.get(&slot).is_some_and(|of| of.latest.trace.end == TraceEnd::Silent)
        };
        let may = is_of_path
            && self.failed.contains_key(&slot)
            && self.tried_recently(slot, cx).is_none_or(has_missed_report);
        if may && self.waiting.at(slot).is_none() {
            self.waiting.set(slot, cx.now.time + TRACE_AFTER);
            self.schedule(cx);
        }
    }

    /// Handles the news that the same ports of a pair fail every time, or that this has ended.
    pub(crate) fn ports_changed(
        &mut self,
        slot: Slot,
        flows: Option<&SortedFlows>,
        cx: &mut Context,
    ) {
        self.always_failing.remove(&slot);
        let Some((flows, member)) = flows.zip(cx.members.get(slot)) else { return };
        self.always_failing.extend(flows.failing.first().map(|flow| (slot, *flow)));
        let survey = Survey::new(slot, self.baseline_in_zone(member), cx.now.time);
        self.begin_survey(survey.with_ports(&member.record.name, flows, cx.members.present()), cx);
    }

    fn begin_survey(&mut self, survey: Survey, cx: &mut Context) {
        if self.current_survey(cx).is_none_or(|current| current.yields_to(&survey)) {
            self.survey = Some(survey);
            self.schedule(cx);
        }
    }

    /// The survey, while its fault lasts.
    fn current_survey(&self, cx: &Context) -> Option<&Survey> {
        self.survey.as_ref().filter(|survey| match survey.is_of_ports {
            true => self.always_failing.contains_key(&survey.slot),
            false => cx
                .members
                .get(survey.slot)
                .and_then(|member| member.pair.failing_since())
                .is_some_and(|since| since <= survey.begun),
        })
    }

    /// The latest trace that reached a node in the zone of this one.
    fn baseline_in_zone(&self, member: &Member) -> Option<Kept> {
        self.zones.get(zone(member))?.reached.clone()
    }

    /// The recent traces of a failing pair.
    fn tried_recently(&self, slot: Slot, cx: &Context) -> Option<Tried> {
        let member = cx.members.get(slot)?;
        self.tried.get(&slot).copied().filter(|tried| is_current(tried.at, member, cx.now.time))
    }

    /// Whether few enough other pairs that fail were traced recently. Dead nodes take no place from
    /// the others, so that the traces of a new fault are not missing.
    fn may_trace_failure(&self, member: &Member, cx: &Context) -> bool {
        let counts = |(slot, tried): &(&Slot, &Tried)| {
            cx.members.get(**slot).is_some_and(|other| {
                (other.is_present() || !member.is_present())
                    && is_current(tried.at, other, cx.now.time)
            })
        };
        self.tried.iter().filter(counts).count() < TRACE_FAILING_MAX
    }

    /// Handles the request of a person for the route to a node.
    pub(crate) fn requested(&mut self, request: RequestId, target: &NodeName, cx: &mut Context) {
        let now = cx.now.time;
        let slot = cx.members.named(target).filter(|slot| *slot != ME);
        let member = slot.and_then(|slot| cx.members.get(slot));
        let has_left = member.is_some_and(|member| member.liveness.status() == Status::Left);
        let answer = match slot {
            _ if !self.is_on => Err(NoTrace::Off),
            None => Err(NoTrace::UnknownTarget),
            Some(_) if has_left => Err(NoTrace::Failed("the target left the mesh".to_owned())),
            Some(slot) => match self.route(slot, now) {
                Some(route) if route.now.age < TRACE_FRESH => Ok(route),
                _ if self.requests.contains_key(&slot)
                    || self.requests.len() < ROUTES_WAITING_MAX =>
                {
                    self.requests.entry(slot).or_default().push(request);
                    let is_it =
                        |trace: &UnderWay| matches!(trace, UnderWay::Pair(of) if *of == slot);
                    if !self.under_way.values().any(is_it) {
                        // A person waits, so this trace goes first.
                        self.waiting.set(slot, Time::ZERO);
                        self.schedule(cx);
                    }
                    return;
                }
                _ => Err(NoTrace::Busy),
            },
        };
        cx.reply(request, Response::Route(answer.map(Box::new)));
    }

    /// The latest traces of a pair.
    fn route(&self, slot: Slot, now: Time) -> Option<Route> {
        let OfPair { latest, before, .. } = self.pairs.get(&slot)?;
        Some(Route {
            now: latest.dated(now),
            before: before.as_ref().map(|before| before.dated(now)),
        })
    }

    /// Takes the next flow to trace, unless one is waiting.
    pub(crate) fn want(
        &mut self,
        next: impl FnOnce(&Context) -> Option<WantedTrace>,
        cx: &mut Context,
    ) {
        if self.wanted.is_none()
            && let Some(wanted) = next(cx)
        {
            self.wanted = Some(wanted);
            self.schedule(cx);
        }
    }

    fn schedule(&self, cx: &mut Context) {
        let is_due = self.wanted.is_some() || self.survey.as_ref().is_some_and(Survey::is_waiting);
        match is_due.then_some(Time::ZERO).or(self.waiting.first().map(|(at, _)| at)) {
            // A deadline in the past would look as if the loop of this bot had stalled.
            Some(at) => {
                let at = at.max(self.next_at).max(cx.now.time);
                cx.deadlines.timers.set(Timer::Trace, at);
            }
            None => cx.deadlines.timers.cancel(Timer::Trace),
        }
    }

    /// Orders the next trace. Requests of people go first, then the survey. In a large mesh with a
    /// broken link some pair always waits, so a survey that came last would never get its turn.
    pub(crate) fn trace_next(&mut self, cx: &mut Context) {
        let now = cx.now.time;
        if self.current_survey(cx).is_none() {
            self.survey = None;
        }
        while now >= self.next_at {
            let due = self.waiting.first().filter(|(at, _)| *at <= now).map(|(_, slot)| slot);
            let is_requested = due.is_some_and(|slot| self.requests.contains_key(&slot));
            if !is_requested && let Some(step) = self.survey.as_mut().and_then(Survey::next_step) {
                self.trace_step(step, cx);
            } else if let Some(slot) = due {
                self.waiting.cancel(slot);
                self.trace(slot, cx);
            } else if let Some(WantedTrace { id, flow }) = self.wanted.take() {
                if let Some(member) = cx.members.get(id.slot).filter(|member| member.proven) {
                    let peer = Arc::clone(&member.record);
                    self.order(peer, flow, patience(member), UnderWay::Flow(id), cx);
                }
            } else {
                break;
            }
        }
        self.schedule(cx);
    }

    fn trace_step(&mut self, step: Step, cx: &mut Context) {
        let member = cx.members.named(&step.target).and_then(|slot| cx.members.get(slot));
        if let Some(member) = member.filter(|member| member.proven) {
            let (peer, patience) = (Arc::clone(&member.record), patience(member));
            self.order(peer, Some(step.flow), patience, UnderWay::Survey(step, cx.now.time), cx);
        }
    }

    fn order(
        &mut self,
        peer: Arc<Record>,
        flow: Option<Flow>,
        patience: Duration,
        purpose: UnderWay,
        cx: &mut Context,
    ) {
        let id = TraceId(cx.outbox.number());
        self.under_way.insert(id, purpose);
        self.next_at = cx.now.time + TRACE_INTERVAL;
        cx.outbox.push(Output::Trace { id, peer, flow, patience });
    }

    /// Orders a trace, if there is still a reason for it.
    fn trace(&mut self, slot: Slot, cx: &mut Context) {
        let now = cx.now.time;
        let Some(member) = cx.members.get(slot) else { return };
        let is_failing = member.pair.failing_since().is_some();
        let flow = self.failed.get(&slot).copied().filter(|_| is_failing);
        let tried = self.tried_recently(slot, cx);
        let is_wanted = self.requests.contains_key(&slot)
            || flow.is_some() && (tried.is_some() || self.may_trace_failure(member, cx))
            || !is_failing && self.lacks(member, now);
        if !is_wanted {
            return;
        }
        let (flow, patience) = (self.always_failing.get(&slot).copied().or(flow), patience(member));
        let (peer, zone) = (Arc::clone(&member.record), zone(member).to_owned());
        // A peer must not be able to direct packets at a third party.
        let refusal = match (member.proven, member.known) {
            (true, _) => None,
            _ if !member.is_dialled => Some(NoTrace::Failed(
                "no reachability rule lets the source connect to the target".to_owned(),
            )),
            (false, false) => Some(NoTrace::UnknownTarget),
            // Other nodes reach it. Its address is blocked after each failed probe of this pair, so
            // only the budget of all unproven addresses decides.
            (false, true) => (!cx.dial_limiter.charge_unproven(now)).then_some(NoTrace::Busy),
        };
        if let Some(why) = refusal {
            for request in self.requests.remove(&slot).unwrap_or_default() {
                cx.reply(request, Response::Route(Err(why.clone())));
            }
            return;
        }
        if is_failing {
            let attempts = tried.map_or(1, |tried| tried.attempts.saturating_add(1));
            self.tried.insert(slot, Tried { at: now, attempts });
        }
        if !is_failing && self.has_room(&zone) {
            let held = self.zones.entry(zone);
            held.or_insert(OfZone { tried_at: now, reached: None }).tried_at = now;
        }
        self.order(peer, flow, patience, UnderWay::Pair(slot), cx);
    }

    /// The flow that a trace is about, if it was wanted.
    pub(crate) fn flow_of(&self, id: TraceId) -> Option<FlowId> {
        match self.under_way.get(&id)? {
            UnderWay::Flow(flow) => Some(*flow),
            UnderWay::Pair(_) | UnderWay::Survey(..) => None,
        }
    }

    /// Handles the end of a trace.
    pub(crate) fn traced(&mut self, id: TraceId, result: Result<Trace, String>, cx: &mut Context) {
        match (self.under_way.remove(&id), &mut self.survey, result) {
            (Some(UnderWay::Pair(slot)), _, result) => self.pair_traced(slot, result, cx),
            (Some(UnderWay::Survey(step, ordered_at)), Some(survey), Ok(trace)) => {
                let trace = Trace { is_of_failure: step.fails, others_work: step.fails, ..trace };
                let kept =
                    Kept { at: cx.now.time, target: step.target.clone(), trace: trace.into() };
                survey.keep(step, ordered_at, kept);
            }
            _ => {}
        }
    }

    fn pair_traced(&mut self, slot: Slot, result: Result<Trace, String>, cx: &mut Context) {
        let now = cx.now.time;
        let requests = self.requests.remove(&slot).unwrap_or_default();
        let answer = match (result, cx.members.get(slot)) {
            (Ok(trace), Some(member)) => {
                let others_work = self.always_failing.get(&slot) == Some(&trace.flow);
                // If the packets are seen to pass all routers, only the host is gone.
                let ends_early = |baseline: &Kept| {
                    !trace.has_arrived() && trace.answered_hops() < baseline.trace.hops.len()
                };
                let baseline = self.baseline_in_zone(member).filter(ends_early);
                self.keep(slot, Trace { others_work, ..trace }, member, now);
                if baseline.is_some() {
                    self.begin_survey(Survey::new(slot, baseline, now), cx);
                }
                self.route(slot, now).ok_or(NoTrace::UnknownTarget)
            }
            (Err(why), _) => Err(NoTrace::Failed(why)),
            (_, None) => Err(NoTrace::UnknownTarget),
        };
        for request in requests {
            cx.reply(request, Response::Route(answer.clone().map(Box::new)));
        }
    }

    fn keep(&mut self, slot: Slot, trace: Trace, member: &Member, now: Time) {
        let latest = Kept { at: now, target: member.record.name.clone(), trace: Arc::new(trace) };
        let has_reached = latest.trace.end == TraceEnd::Reached;
        let zone = zone(member);
        let pair = self.pairs.remove(&slot);
        let (failed, reached) = pair.map_or((None, None), |pair| (pair.failed, pair.reached));
        // The route to another node of the zone is better than no comparison.
        let baseline = reached.clone().or_else(|| self.baseline_in_zone(member));
        let (before, failed, reached) = match has_reached {
            true => (failed.clone().or(baseline), failed, Some(latest.clone())),
            false => (baseline, Some(latest.clone()), reached),
        };
        if has_reached && self.has_room(zone) {
            let reached = reached.clone();
            self.zones.insert(zone.to_owned(), OfZone { tried_at: now, reached });
        }
        if self.pairs.len() >= ROUTES_KEPT_MAX {
            let oldest = self.pairs.iter().min_by_key(|(_, pair)| pair.latest.at);
            let oldest = oldest.map(|(slot, _)| *slot);
            oldest.and_then(|slot| self.pairs.remove(&slot));
        }
        self.pairs.insert(slot, OfPair { latest, before, failed, reached });
    }

    /// Orders a trace for comparison while all is well.
    pub(crate) fn compare(&mut self, cx: &mut Context) {
        let now = cx.now.time;
        if !self.is_on || now < self.compare_at || self.waiting.first().is_some() {
            return;
        }
        let me = &cx.record().name;
        let suits = |member: &Member| {
            member.is_gossip_partner()
                && member.pair.main().answered_latest().is_some()
                && self.lacks(member, now)
        };
        let suitable = cx.members.others().filter(|(_, member)| suits(member));
        let weight = |member: &Member| rendezvous(me, &member.record.name);
        let chosen = suitable.max_by_key(|(_, member)| weight(member)).map(|(slot, _)| slot);
        match chosen {
            Some(slot) => {
                self.waiting.set(slot, now);
                self.schedule(cx);
            }
            None => self.compare_at = now + COMPARISON_POLL_INTERVAL,
        }
    }

    /// Whether the zone of a node was not traced recently.
    fn lacks(&self, member: &Member, now: Time) -> bool {
        let zone = zone(member);
        self.has_room(zone)
            && self
                .zones
                .get(zone)
                .is_none_or(|zone| now.since(zone.tried_at) >= ROUTES_COMPARED_EVERY)
    }

    fn has_room(&self, zone: &str) -> bool {
        self.zones.len() < ROUTES_KEPT_MAX || self.zones.contains_key(zone)
    }

    /// The traces for the own row: the latest ones of failing pairs, and those of the survey. Dead
    /// nodes take no place from living ones.
    pub(crate) fn published(&self, cx: &Context) -> Vec<(Slot, Time, Arc<Trace>)> {
        let failing = self.pairs.iter().filter_map(|(slot, pair)| {
            let member = cx.members.get(*slot)?;
            let failed = pair.failed.as_ref().filter(|_| !pair.has_recovered())?;
            let is_current = is_current(failed.at, member, cx.now.time);
            is_current.then_some((!member.is_present(), Reverse(failed.at), *slot, &failed.trace))
        });
        let mut failing: Vec<_> = failing.collect();
        failing.sort_unstable_by_key(|(is_dead, at, slot, _)| (*is_dead, *at, *slot));
        failing.truncate(ROUTES_PUBLISHED_MAX);
        let failing = failing.into_iter().map(|(_, Reverse(at), slot, trace)| (slot, at, trace));
        let surveyed = self.current_survey(cx).map(Survey::traces).unwrap_or_default().iter();
        let surveyed = surveyed
            .filter_map(|kept| Some((cx.members.named(&kept.target)?, kept.at, &kept.trace)));
        failing.chain(surveyed).map(|(slot, at, trace)| (slot, at, Arc::clone(trace))).collect()
    }

    /// Drops everything about a node that is no longer a member.
    pub(crate) fn forget(&mut self, slot: Slot, cx: &mut Context) {
        self.failed.remove(&slot);
        self.tried.remove(&slot);
        self.pairs.remove(&slot);
        for request in self.requests.remove(&slot).unwrap_or_default() {
            cx.reply(request, Response::Route(Err(NoTrace::UnknownTarget)));
        }
        if self.waiting.at(slot).is_some() {
            self.waiting.cancel(slot);
            self.schedule(cx);
        }
    }
}

impl OfPair {
    /// Whether a later trace reached the node.
    fn has_recovered(&self) -> bool {
        self.latest.trace.end == TraceEnd::Reached
    }
}

/// Whether a trace that was made at this time still shows why a pair fails.
fn is_current(at: Time, member: &Member, now: Time) -> bool {
    // An earlier failure may have had another cause. More traces of a dead node show nothing new.
    member.pair.failing_since().is_some_and(|since| at >= since)
        && (!member.is_present() || now.since(at) < TRACE_AGAIN_AFTER)
}

/// How long each router on the way to a node may take to answer.
fn patience(member: &Member) -> Duration {
    let baseline = member.pair.baseline().latency().map(LatencyCode::decode);
    baseline.unwrap_or_default().clamp(PATIENCE, PATIENCE * 2)
}

/// The zone of a node. Nodes without one belong to one zone.
fn zone(member: &Member) -> &str {
    member.record.labels.value(ZONE).unwrap_or_default()
}
