//! Finds the router at which the failing paths of an incident end.
//!
//! One trace proves little, because routers often do not answer: some never do, all limit their
//! answers, and answers get lost. So several traces must end at the same router, and others must not
//! contradict them.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use canary_core::{DatedTrace, Failure, NodeName, Snapshot, Trace, TraceEnd};

use crate::incident::finding::Finding;
use crate::incident::{Culprit, Pairs};
use crate::text::list;
use crate::text::route::{Next, next_router};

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

/// A trace that did not arrive.
#[derive(Debug)]
struct Failed {
    /// The number of its source among those of its direction.
    source: usize,
    trace: Trace,
    /// An earlier trace that arrived with the same ports.
    before: Option<Trace>,
    /// Whether it got as far as the working traces of its source. Then the answer was probably lost
    /// on the way back, and the traces of the other direction show where.
    passes_all_routers: bool,
}

/// The traces of one direction of an incident.
#[derive(Debug, Default)]
struct Traces {
    /// How many sources the direction has, with or without traces.
    sources: usize,
    failing: Vec<Failed>,
    /// Traces that arrived during the fault.
    working: Vec<Trace>,
}

/// Where the failing paths of one direction end.
#[derive(Debug)]
struct FaultLocation {
    /// Such as `end after 10.4.0.1`, for the summary of the incident.
    fate: String,
    evidence: String,
}

/// Adds the location of the fault to a finding, if several traces agree. `failure` is how most of its
/// pairs fail.
pub(crate) fn add(finding: &mut Finding, failure: Option<Failure>, snapshot: &Snapshot) {
    let Finding { pairs, culprit, evidence, sentence, .. } = finding;
    if culprit.is_shared() {
        let [traces, _] = traces_of(pairs, snapshot);
        if let Some(location) = traces.shared_router() {
            sentence.prepend(&location.fate);
            evidence.push(location.evidence);
        }
        return;
    }
    let directions = traces_of(pairs, snapshot).into_iter().zip([&pairs.sources, &pairs.targets]);
    let locations = directions.filter_map(|(mut traces, sources)| {
        // Something answers the probes. If a trace gets no answer, that router only limits its
        // answers, and the packets do not end before it.
        if failure == Some(Failure::Refused) {
            traces.failing.retain(|failed| failed.trace.end != TraceEnd::Silent);
        }
        Some((traces.rejection().or_else(|| traces.silence())?, name_of(sources, culprit)))
    });
    for (number, (location, sources)) in locations.enumerate() {
        evidence.push(format!("from {sources}, {}", location.evidence));
        // The last router before a host that is down is not to blame.
        if number == 0 && !matches!(culprit, Culprit::Node(_)) {
            sentence.prepend(&format!("packets from {sources} {}", location.fate));
        }
    }
}

/// One side of an incident, by its label if it has one.
fn name_of(nodes: &[NodeName], culprit: &Culprit) -> String {
    let labelled = match culprit {
        Culprit::Groups { from, to, .. } => [from, to].into_iter().find(|side| side.nodes == nodes),
        _ => None,
    };
    labelled.and_then(|side| side.label.clone()).unwrap_or_else(|| list(nodes))
}

/// The traces of both directions. The same fault has another last router in each of them.
fn traces_of(pairs: &Pairs, snapshot: &Snapshot) -> [Traces; 2] {
    let has = |nodes: &[NodeName], node: &NodeName| nodes.binary_search(node).is_ok();
    let ways = [(&pairs.sources, &pairs.targets), (&pairs.targets, &pairs.sources)];
    let mut directions = <[Traces; 2]>::default();
    let others = snapshot.members.iter().map(|member| (&member.record.name, member.row.as_ref()));
    for (source, row) in others.chain([(&snapshot.me.name, snapshot.own_row.as_ref())]) {
        let ways = ways.iter().zip(&mut directions).take(1 + usize::from(pairs.both_ways));
        for ((_, targets), traces) in ways.filter(|((sources, _), _)| has(sources, source)) {
            let of_row = row.into_iter().flat_map(|row| row.routes(snapshot.now.time));
            traces.add(of_row.filter(|trace| has(targets, &trace.target)));
        }
    }
    directions
}

impl Traces {
    /// Adds the traces of one source.
    fn add(&mut self, traces: impl Iterator<Item = DatedTrace>) {
        let (arrived, failing): (Vec<_>, Vec<_>) =
            traces.map(|dated| dated.trace).partition(Trace::has_arrived);
        let (earlier, working): (Vec<_>, Vec<_>) = arrived
            .into_iter()
            .partition(|arrived| failing.iter().any(|failed| failed.flow == arrived.flow));
        let furthest = working.iter().map(Trace::answered_hops).max();
        self.failing.extend(failing.into_iter().map(|trace| Failed {
            source: self.sources,
            before: earlier.iter().find(|before| before.flow == trace.flow).cloned(),
            passes_all_routers: trace.end == TraceEnd::Silent
                && furthest.is_some_and(|furthest| trace.answered_hops() >= furthest),
            trace,
        }));
        self.working.extend(working);
        self.sources += 1;
    }

    /// The routers that report that they reject the packets. One router may have several addresses.
    fn rejection(&self) -> Option<FaultLocation> {
        let rejecting = self.failing.iter().filter_map(|failed| match failed.trace.end {
            TraceEnd::Rejected(router) => Some(router),
            _ => None,
        });
        let traces = rejecting.clone().count();
        let routers: BTreeSet<_> = rejecting.collect();
        let verb = if routers.len() == 1 { "rejects" } else { "reject" };
        let routers = addresses(&routers);
        (traces >= TRACES_MIN && traces * 2 > self.failing.len()).then(|| FaultLocation {
            fate: format!("are rejected by {routers}"),
            evidence: format!("{routers} {verb} {}", self.paths(traces)),
        })
    }

    /// The router after which no answers come.
    fn silence(&self) -> Option<FaultLocation> {
        let mut ends: BTreeMap<IpAddr, Vec<&Failed>> = BTreeMap::new();
        for failed in self.failing.iter().filter(|failed| !failed.passes_all_routers) {
            if let Some(router) = last_router(&failed.trace) {
                ends.entry(router).or_default().push(failed);
            }
        }
        let is_partial = self.failing.iter().any(|failed| failed.trace.others_work);
        // If all ports fail, a trace that gets further shows that a router only did not answer.
        // Routers that limit their answers rarely answer the same trace, so earlier traces count too.
        let earlier = self.earlier().filter(|_| !is_partial);
        let mut on_the_way: BTreeSet<_> =
            earlier.flat_map(|trace| before_any(trace, &ends)).collect();
        // A router that reports an error has answered, so the packets do end there.
        let reported = self.failing.iter().filter(|failed| failed.trace.end != TraceEnd::Silent);
        for router in reported.filter_map(|failed| last_router(&failed.trace)) {
            on_the_way.remove(&router);
        }
        let is_passed = |router: IpAddr| {
            let mut others =
                ends.iter().filter(|(other, _)| **other != router).flat_map(|end| end.1);
            on_the_way.contains(&router) || others.any(|failed| passes(&failed.trace, router))
        };
        let candidates = ends.iter().filter(|(router, _)| is_partial || !is_passed(**router));
        let (router, ending) = candidates.max_by_key(|(_, ending)| ending.len())?;
        let is_on_route = |other: IpAddr, theirs: &[&Failed]| {
            on_the_way.contains(&other)
                || ending.iter().any(|failed| passes(&failed.trace, other))
                || theirs.iter().any(|failed| passes(&failed.trace, *router))
        };
        let elsewhere =
            ends.iter().filter(|(other, theirs)| *other != router && !is_on_route(**other, theirs));
        let elsewhere: usize = elsewhere.map(|(_, theirs)| theirs.len()).sum();
        let traces = ending.len();
        let sources: BTreeSet<_> = ending.iter().map(|failed| failed.source).collect();
        let is_agreed = traces >= TRACES_MIN
            && sources.len() >= self.sources.div_ceil(SOURCES_ONE_IN).min(TRACES_MIN)
            && elsewhere * ELSEWHERE_ONE_IN <= traces + elsewhere
            && self.is_more_than_chance(*router);
        let passing = self.arrived().filter(|trace| passes(trace, *router));
        let is_silent = |trace: &&Trace| next_router(trace, *router) == Next::Unknown;
        let fate = match passing.clone().filter(is_silent).count() * 2 > passing.count() {
            true => format!("end after {router} or after the next router, which does not answer"),
            false => format!("end after {router}"),
        };
        let evidence = format!("{} {fate}{}", self.paths(traces), self.next(*router, ending));
        is_agreed.then_some(FaultLocation { fate, evidence })
    }

    /// The router that failing paths of many zones went on to before, and that all working ones
    /// avoid. It may have another address towards each zone.
    fn shared_router(&self) -> Option<FaultLocation> {
        let present = || self.working.iter().chain(self.failing.iter().map(|failed| &failed.trace));
        let lost_at = |failed: &Failed| match next_router(
            failed.before.as_ref()?,
            last_router(&failed.trace)?,
        ) {
            Next::Router(next) => {
                Some(next).filter(|next| !present().any(|trace| passes(trace, *next)))
            }
            Next::None | Next::Unknown => None,
        };
        let lost: Vec<_> = self.failing.iter().filter_map(lost_at).collect();
        let routers = addresses(&lost.iter().copied().collect());
        (lost.len() >= TRACES_MIN && self.working.len() >= AVOIDING_MIN).then(|| FaultLocation {
            fate: format!("the paths that work all avoid {routers}"),
            evidence: format!(
                "{} went on to {routers} before; the {} that work do not",
                self.paths(lost.len()),
                self.working.len()
            ),
        })
    }

    /// The traces that arrived before the fault, with ports that fail now.
    fn earlier(&self) -> impl Iterator<Item = &Trace> + Clone {
        self.failing.iter().filter_map(|failed| failed.before.as_ref())
    }

    /// The traces that arrived, during the fault or before it.
    fn arrived(&self) -> impl Iterator<Item = &Trace> + Clone {
        self.working.iter().chain(self.earlier())
    }

    /// Whether more failing traces end at a router than by chance. Traces that arrive show how often
    /// all later routers are silent anyway.
    fn is_more_than_chance(&self, router: IpAddr) -> bool {
        let ending_share = |traces: Vec<&Trace>| {
            let passing = traces
                .into_iter()
                .filter(|trace| passes(trace, router) || last_router(trace) == Some(router));
            let ends = |trace: &&Trace| {
                let is_last_router =
                    trace.has_arrived() && trace.answered_hops() == trace.hops.len();
                last_router(trace).or(trace.last_router()) == Some(router) && !is_last_router
            };
            passing.clone().filter(ends).count() as f64 / passing.count().max(1) as f64
        };
        let failing = self.failing.iter().map(|failed| &failed.trace);
        let by_chance = ending_share(self.arrived().collect());
        ending_share(failing.collect()) >= ENDING_MIN + by_chance
    }

    /// Such as `the 14 failing paths that were traced`.
    fn paths(&self, traces: usize) -> String {
        match self.failing.len() {
            all if all == traces => format!("the {all} failing paths that were traced"),
            all => format!("{traces} of {all} failing paths that were traced"),
        }
    }

    /// Describes the routers after the last one, if any are known.
    fn next(&self, router: IpAddr, ending: &[&Failed]) -> String {
        let before =
            next_routers(ending.iter().filter_map(|failed| failed.before.as_ref()), router);
        // A trace also seems to end here if the answers of the later routers are lost.
        let present = self.working.iter().chain(self.failing.iter().map(|failed| &failed.trace));
        let goes_on = |trace: &&Trace| matches!(next_router(trace, router), Next::Router(_));
        let further = present.clone().filter(goes_on).count();
        let is_avoided = |next: &IpAddr| {
            (further == 0 || further >= AVOIDING_MIN)
                && !present.clone().any(|trace| passes(trace, *next))
        };
        let before: BTreeSet<_> = before.into_iter().filter(is_avoided).collect();
        let remaining = next_routers(self.working.iter(), router);
        match (addresses(&before), self.working.len()) {
            _ if before.is_empty() && remaining.is_empty() => String::new(),
            _ if before.is_empty() => {
                format!("; paths that work go on to {}", addresses(&remaining))
            }
            (before, 0 | 1) => format!(", and went on to {before} before"),
            (before, working) => {
                format!("; the {working} that work avoid {before}, which came next before")
            }
        }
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

/// The routers that a trace passes before the last one at which other traces end.
fn before_any(trace: &Trace, ends: &BTreeMap<IpAddr, Vec<&Failed>>) -> Vec<IpAddr> {
    let routers = trace.hops.iter().flatten().rev().map(|hop| hop.address);
    routers.skip_while(|router| !ends.contains_key(router)).skip(1).collect()
}

/// The routers that follow one router in these traces.
fn next_routers<'a>(traces: impl Iterator<Item = &'a Trace>, router: IpAddr) -> BTreeSet<IpAddr> {
    let next = |trace| match next_router(trace, router) {
        Next::Router(next) => Some(next),
        Next::None | Next::Unknown => None,
    };
    traces.filter_map(next).collect()
}

/// A few addresses, and how many more there are.
fn addresses(routers: &BTreeSet<IpAddr>) -> String {
    list(&routers.iter().collect::<Vec<_>>())
}
