//! Finds the router at which the failing paths of an incident end.
//!
//! One trace proves little, because routers often do not answer: some never do, all limit their
//! answers, and answers get lost. So several traces must end at the same router, and others must not
//! contradict them.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use canary_core::reach::{Need, Role};
use canary_core::{DatedTrace, Failure, NodeName, Snapshot, Trace, TraceEnd};

use crate::types::facts::route::{Agreement, FaultyRoute, NextHop, Onward, RouteEnd};
use crate::types::finding::Finding;
use crate::types::incident::Culprit;

/// At least this many traces must agree until an incident names a router.
const TRACES_MIN: usize = 3;
/// They must come from one in this many sources, or from [`TRACES_MIN`] sources. All answers of a
/// router to one source take the same link, so they may all be lost.
const SOURCES_ONE_IN: usize = 4;
/// Of this many failing traces, one may end on another route.
const ELSEWHERE_ONE_IN: usize = 4;
/// The share of failing traces through a router that must end there, beyond those that seem to by
/// chance. If a parallel link is broken, about half of the connections fail on the way back instead.
const ENDING_MIN: f64 = 0.3;
/// If some traces get past a router, at least this many must avoid a link after it. Fewer often miss
/// one of four links by chance.
const AVOIDING_MIN: usize = 8;

/// Where the failing paths of a finding end, for each direction in which several traces agree.
pub(crate) fn locate(finding: &Finding, snapshot: &Snapshot) -> Vec<FaultyRoute> {
    let Finding { pairs, culprit, .. } = finding;
    if culprit.is_shared() {
        let traces = DirectionTraces::read(&pairs.sources, &pairs.targets, snapshot);
        return traces.avoided_routers().into_iter().collect();
    }
    // The same fault has another last router in each direction.
    let mut directions = vec![[&pairs.sources, &pairs.targets]];
    if pairs.both_ways {
        directions.push([&pairs.targets, &pairs.sources]);
    }
    let mut routes = Vec::new();
    for [sources, targets] in directions {
        let sources = &dialling(sources, targets, snapshot);
        let mut traces = DirectionTraces::read(sources, targets, snapshot);
        // Something answers the probes. If a trace gets no answer, that router only limits its
        // answers, and the packets do not end before it.
        if finding.failure() == Some(Failure::Refused) {
            traces.failing.retain(|failed| failed.trace.end != TraceEnd::Silent);
        }
        let Some(found) = traces.rejection().or_else(|| traces.silence()) else { continue };
        routes.push(FaultyRoute::From {
            label: label_of(sources, culprit),
            sources: sources.clone(),
            end: found.end,
            traces: traces.agreement(found.traces),
            // The last router before a host that is down is not to blame.
            is_culprit: routes.is_empty() && !matches!(culprit, Culprit::Node(_)),
        });
    }
    routes
}

/// The sources that must reach any of the targets. No others trace them.
fn dialling(sources: &[NodeName], targets: &[NodeName], snapshot: &Snapshot) -> Vec<NodeName> {
    let rules = &snapshot.rules;
    let targets: BTreeSet<_> = targets.iter().map(|name| role(name, snapshot)).collect();
    let mut dialling = sources.to_vec();
    dialling.retain(|source| {
        let source = role(source, snapshot);
        targets.iter().any(|target| rules.need(&source, target) == Need::Required)
    });
    dialling
}

fn role(name: &NodeName, snapshot: &Snapshot) -> Role {
    snapshot.rules.role(snapshot.member(name).map_or(&snapshot.me, |member| &member.record))
}

/// The label of the side of a culprit that has exactly these nodes.
fn label_of(nodes: &[NodeName], culprit: &Culprit) -> Option<String> {
    let Culprit::Groups { from, to, .. } = culprit else { return None };
    [from, to].into_iter().find(|side| side.nodes == nodes)?.label.clone()
}

/// A trace that did not arrive.
#[derive(Debug)]
struct FailedTrace {
    /// The number of its source among those of its direction.
    source: usize,
    trace: Trace,
    /// An earlier trace that arrived with the same ports.
    before: Option<Trace>,
    /// Whether it got as far as the working traces of its source. Then the answer was probably lost
    /// on the way back, and the traces of the other direction show where.
    passes_all_routers: bool,
}

/// The failed traces by the last router that answered them.
type TracesByEnd<'a> = BTreeMap<IpAddr, Vec<&'a FailedTrace>>;

/// An end on which so many traces agree.
struct AgreedEnd {
    end: RouteEnd,
    traces: usize,
}

/// The traces of one direction of an incident.
#[derive(Debug, Default)]
struct DirectionTraces {
    /// How many sources the direction has, with or without traces.
    sources: usize,
    failing: Vec<FailedTrace>,
    /// Traces that arrived during the fault.
    working: Vec<Trace>,
}

impl DirectionTraces {
    /// Both lists are sorted.
    fn read(sources: &[NodeName], targets: &[NodeName], snapshot: &Snapshot) -> Self {
        let mut traces = Self::default();
        let others = snapshot.members.iter().map(|member| (&member.record.name, &member.row));
        for (source, row) in others.chain([(&snapshot.me.name, &snapshot.own_row)]) {
            if sources.binary_search(source).is_ok() {
                let all = row.iter().flat_map(|row| row.routes(snapshot.now.time));
                traces.add(all.filter(|trace| targets.binary_search(&trace.target).is_ok()));
            }
        }
        traces
    }

    /// Adds the traces of one source.
    fn add(&mut self, traces: impl Iterator<Item = DatedTrace>) {
        let (arrived, failing): (Vec<_>, Vec<_>) =
            traces.map(|dated| dated.trace).partition(Trace::has_arrived);
        let (earlier, working): (Vec<_>, Vec<_>) = arrived
            .into_iter()
            .partition(|arrived| failing.iter().any(|failed| failed.flow == arrived.flow));
        let furthest = working.iter().map(Trace::answered_hops).max();
        for trace in failing {
            let before = earlier.iter().find(|before| before.flow == trace.flow).cloned();
            let passes_all_routers = trace.end == TraceEnd::Silent
                && furthest.is_some_and(|furthest| trace.answered_hops() >= furthest);
            self.failing.push(FailedTrace {
                source: self.sources,
                trace,
                before,
                passes_all_routers,
            });
        }
        self.working.extend(working);
        self.sources += 1;
    }

    /// The routers that report that they reject the packets. One router may have several addresses.
    fn rejection(&self) -> Option<AgreedEnd> {
        let mut routers = BTreeSet::new();
        let mut traces = 0;
        for trace in self.failed() {
            if let TraceEnd::Rejected(router) = trace.end {
                routers.insert(router);
                traces += 1;
            }
        }
        let is_agreed = traces >= TRACES_MIN && traces * 2 > self.failing.len();
        is_agreed.then_some(AgreedEnd { end: RouteEnd::Rejected(routers), traces })
    }

    /// The router after which no answers come.
    fn silence(&self) -> Option<AgreedEnd> {
        let mut ends = TracesByEnd::new();
        for failed in self.failing.iter().filter(|failed| !failed.passes_all_routers) {
            if let Some(router) = last_router(&failed.trace) {
                ends.entry(router).or_default().push(failed);
            }
        }
        // If all ports fail, a trace that gets further shows that a router only did not answer.
        let is_partial = self.failed().any(|trace| trace.others_work);
        let on_the_way = if is_partial { BTreeSet::new() } else { self.passed_earlier(&ends) };
        let candidates = ends.iter().filter(|(router, _)| {
            is_partial || !on_the_way.contains(router) && !is_passed(**router, &ends)
        });
        let (&router, ending) = candidates.max_by_key(|(_, ending)| ending.len())?;

        let mut elsewhere = 0;
        for (&other, theirs) in &ends {
            let is_on_route = other == router
                || on_the_way.contains(&other)
                || any_passes(ending, other)
                || any_passes(theirs, router);
            if !is_on_route {
                elsewhere += theirs.len();
            }
        }
        let traces = ending.len();
        let sources: BTreeSet<_> = ending.iter().map(|failed| failed.source).collect();
        let is_agreed = traces >= TRACES_MIN
            && sources.len() >= self.sources.div_ceil(SOURCES_ONE_IN).min(TRACES_MIN)
            && elsewhere * ELSEWHERE_ONE_IN <= traces + elsewhere
            && self.is_more_than_chance(router);
        if !is_agreed {
            return None;
        }
        let is_next_silent = self.is_next_silent(router);
        let end = RouteEnd::Silent { router, is_next_silent, onward: self.onward(router, ending) };
        Some(AgreedEnd { end, traces })
    }

    /// The routers that earlier traces passed before one of the `ends`. Routers that limit their
    /// answers rarely answer the same trace, so the failed traces alone do not show their order.
    fn passed_earlier(&self, ends: &TracesByEnd<'_>) -> BTreeSet<IpAddr> {
        let mut passed = BTreeSet::new();
        for trace in self.earlier() {
            let backwards = trace.hops.iter().flatten().rev().map(|hop| hop.address);
            passed.extend(backwards.skip_while(|router| !ends.contains_key(router)).skip(1));
        }
        // A router that reports an error has answered, so the packets do end there.
        let reported = self.failed().filter(|trace| trace.end != TraceEnd::Silent);
        for router in reported.filter_map(last_router) {
            passed.remove(&router);
        }
        passed
    }

    /// Whether more failing traces end at a router than by chance. Traces that arrive show how often
    /// all later routers are silent anyway.
    fn is_more_than_chance(&self, router: IpAddr) -> bool {
        ending_share(self.failed(), router) >= ENDING_MIN + ending_share(self.arrived(), router)
    }

    /// Whether most traces that arrived got no answer from the router after this one.
    fn is_next_silent(&self, router: IpAddr) -> bool {
        let passing: Vec<_> = self.arrived().filter(|trace| passes(trace, router)).collect();
        let silent =
            passing.iter().filter(|trace| NextHop::after(router, trace) == NextHop::Unknown);
        silent.count() * 2 > passing.len()
    }

    /// The routers after the one at which some traces are `ending`.
    fn onward(&self, router: IpAddr, ending: &[&FailedTrace]) -> Onward {
        let mut avoided = next_routers(ending.iter().filter_map(|one| one.before.as_ref()), router);
        // A trace also seems to end here if the answers of the later routers are lost.
        let additional = self.present().filter_map(|trace| NextHop::after(router, trace).router());
        let is_enough = !(1..AVOIDING_MIN).contains(&additional.count());
        avoided.retain(|next| is_enough && !self.is_in_use(*next));
        if !avoided.is_empty() {
            return Onward::Avoided { routers: avoided, working: self.working.len() };
        }
        let remaining = next_routers(self.working.iter(), router);
        if remaining.is_empty() { Onward::Unknown } else { Onward::Working(remaining) }
    }

    /// The router that failing paths of many zones went on to before, and that all working ones
    /// avoid. It may have another address towards each zone.
    fn avoided_routers(&self) -> Option<FaultyRoute> {
        let mut lost: Vec<_> = self.failing.iter().filter_map(FailedTrace::former_next).collect();
        lost.retain(|router| !self.is_in_use(*router));
        if lost.len() < TRACES_MIN || self.working.len() < AVOIDING_MIN {
            return None;
        }
        Some(FaultyRoute::Avoided {
            traces: self.agreement(lost.len()),
            routers: lost.into_iter().collect(),
            working: self.working.len(),
        })
    }

    fn agreement(&self, agreeing: usize) -> Agreement {
        Agreement { agreeing, failing: self.failing.len() }
    }

    /// Whether any trace has passed a router during the fault.
    fn is_in_use(&self, router: IpAddr) -> bool {
        self.present().any(|trace| passes(trace, router))
    }

    fn failed(&self) -> impl Iterator<Item = &Trace> {
        self.failing.iter().map(|failed| &failed.trace)
    }

    /// All traces during the fault.
    fn present(&self) -> impl Iterator<Item = &Trace> {
        self.working.iter().chain(self.failed())
    }

    /// The traces that arrived before the fault, with ports that fail now.
    fn earlier(&self) -> impl Iterator<Item = &Trace> {
        self.failing.iter().filter_map(|failed| failed.before.as_ref())
    }

    /// The traces that arrived, during the fault or before it.
    fn arrived(&self) -> impl Iterator<Item = &Trace> {
        self.working.iter().chain(self.earlier())
    }
}

impl FailedTrace {
    /// The router that came after its last one before the fault.
    fn former_next(&self) -> Option<IpAddr> {
        NextHop::after(last_router(&self.trace)?, self.before.as_ref()?).router()
    }
}

/// The router at which a trace ended. Its report that there is no way counts like silence after it.
fn last_router(trace: &Trace) -> Option<IpAddr> {
    match trace.end {
        TraceEnd::Silent => trace.last_router(),
        TraceEnd::Unreachable(router) | TraceEnd::Rejected(router) => Some(router),
        TraceEnd::Reached | TraceEnd::Refused | TraceEnd::Loop => None,
    }
}

fn passes(trace: &Trace, router: IpAddr) -> bool {
    trace.hops.iter().flatten().any(|hop| hop.address == router)
}

fn any_passes(traces: &[&FailedTrace], router: IpAddr) -> bool {
    traces.iter().any(|failed| passes(&failed.trace, router))
}

/// Whether a trace that ends at another router passes this one.
fn is_passed(router: IpAddr, ends: &TracesByEnd<'_>) -> bool {
    ends.iter().any(|(other, traces)| *other != router && any_passes(traces, router))
}

/// Of the traces that get to a router, the share that no later router answers.
fn ending_share<'a>(traces: impl Iterator<Item = &'a Trace>, router: IpAddr) -> f64 {
    let mut passing = 0_u32;
    let mut ending = 0_u32;
    for trace in traces.filter(|trace| passes(trace, router) || last_router(trace) == Some(router))
    {
        passing += 1;
        let has_no_later_router = trace.has_arrived() && trace.answered_hops() == trace.hops.len();
        if last_router(trace).or(trace.last_router()) == Some(router) && !has_no_later_router {
            ending += 1;
        }
    }
    f64::from(ending) / f64::from(passing.max(1))
}

/// The routers that follow one router in these traces.
fn next_routers<'a>(traces: impl Iterator<Item = &'a Trace>, router: IpAddr) -> BTreeSet<IpAddr> {
    traces.filter_map(|trace| NextHop::after(router, trace).router()).collect()
}
