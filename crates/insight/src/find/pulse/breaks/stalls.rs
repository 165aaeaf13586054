//! Finds the breaks in which many direct connections stalled at once.
//!
//! Stalls that begin at once form a *moment*. In a moment, each connection is one trial: it stalled,
//! or it did not. A connection that loses packets also stalls by chance, so its stall is weaker
//! evidence. The locations that explain the trials are the breaks.

use std::collections::BTreeSet;
use std::ops::Range;

use canary_core::Time;
use canary_core::pulse::{BEAT, Stall, StallKind};

use super::detected::{AT_ONCE, DetectedBreak, around};
use super::pauses;
use crate::find::pulse::graph::{ConnectionGraph, Edge};
use crate::find::pulse::locate::{LocatedCause, Locator, Subject, Trials, node_price};
use crate::find::pulse::sources::WINDOW;
use crate::model::MODEL;
use crate::types::facts::pulse::BreakKind;

/// A stall needs two lost packets of either direction, at one of a few beats. So its probability is
/// at most this factor times the square of the loss.
const STALLS_BY_LOSS: f64 = 40.0;
/// No connection is taken to be steadier than the average of the mesh, up to this probability.
const SHARED_CHANCE_MAX: f64 = 0.01;

/// The results of the search in one period.
pub(super) struct StallBreaks {
    pub(super) breaks: Vec<DetectedBreak>,
    /// The nodes whose breaks would have been found.
    pub(super) watched: Vec<usize>,
}

/// Groups the stalls of one period after the other into moments.
#[derive(Debug, Default)]
pub(super) struct StallSearch {
    /// Stalls that began before this time belong to an earlier moment.
    grouped_until: Time,
}

/// A stall, with the index of its direct connection.
struct EdgeStall {
    edge: usize,
    stall: Stall,
}

impl StallSearch {
    /// Searches the moments that began in a period. Stalls at the times of `earlier_breaks` do not
    /// count as chance.
    pub(super) fn find(
        &mut self,
        locator: &Locator<'_>,
        period: &Range<Time>,
        earlier_breaks: &BTreeSet<Time>,
    ) -> StallBreaks {
        let graph = locator.graph;
        let chances = stall_chances(graph, earlier_breaks, period.start);
        let stalls = stalls_since(graph, period.start.max(self.grouped_until));
        let mut breaks = Vec::new();
        // The nodes with stalls that are neither a break nor chance.
        let mut disturbed = BTreeSet::new();
        for moment in self.group(&stalls, period.end) {
            for cause in causes(locator, moment, &chances) {
                let own = stalls_of(&cause, moment);
                let pairs: Vec<_> = own.iter().map(|one| graph.direct[one.edge].ends()).collect();
                match classify(&own, cause.rate) {
                    Some(kind) => breaks.push(to_break(kind, cause, own, pairs)),
                    None => disturbed.extend(pairs.into_iter().flatten()),
                }
            }
        }
        let mut watched = well_connected(graph, period, &chances);
        watched.retain(|node| !disturbed.contains(node));
        StallBreaks { breaks, watched }
    }

    /// The moments of several stalls that begin before `until`. The stalls are sorted by time.
    fn group<'a>(&mut self, stalls: &'a [EdgeStall], until: Time) -> Vec<&'a [EdgeStall]> {
        let mut moments = Vec::new();
        let mut rest = stalls;
        while let [first, later @ ..] = rest
            && first.stall.at < until
        {
            let count = count_at_once(rest);
            // A stall by chance just before a break must not split it.
            if count == 1 || count_at_once(later) >= count {
                rest = later;
                continue;
            }
            self.grouped_until = first.stall.at + AT_ONCE;
            moments.push(&rest[..count]);
            rest = &rest[count..];
        }
        moments
    }
}

/// How many of these sorted stalls begin at once with the first one, which is included.
fn count_at_once(stalls: &[EdgeStall]) -> usize {
    let Some(first) = stalls.first() else { return 0 };
    stalls.partition_point(|one| one.stall.at < first.stall.at + AT_ONCE)
}

/// The stalls that no pause explains, sorted by time.
fn stalls_since(graph: &ConnectionGraph<'_>, since: Time) -> Vec<EdgeStall> {
    let mut stalls = Vec::new();
    for (index, edge) in graph.direct.iter().enumerate() {
        for stall in &edge.connection.stalls {
            if stall.at >= since && !pauses::explain(graph, edge, stall) {
                stalls.push(EdgeStall { edge: index, stall: *stall });
            }
        }
    }
    stalls.sort_by_key(|one| one.stall.at);
    stalls
}

/// For each direct connection, the probability that it stalls at a given moment without a break.
fn stall_chances(graph: &ConnectionGraph<'_>, breaks: &BTreeSet<Time>, before: Time) -> Vec<f64> {
    let mut chances = Vec::with_capacity(graph.direct.len());
    for edge in &graph.direct {
        let earlier = edge.connection.stalls.iter().filter(|stall| stall.at < before);
        let strays = earlier.filter(|stall| breaks.range(around(stall.at)).next().is_none());
        let by_strays = strays.count() as f64 * (AT_ONCE * 2).div_duration_f64(WINDOW);
        let by_loss = STALLS_BY_LOSS * highest_recent_loss(edge).powi(2);
        chances.push(by_loss + by_strays);
    }
    let mean = chances.iter().sum::<f64>() / chances.len().max(1) as f64;
    let least = mean.clamp(MODEL.pulse_by_chance_min, SHARED_CHANCE_MAX);
    chances.into_iter().map(|chance| chance.clamp(least, MODEL.pulse_by_chance_max)).collect()
}

/// The highest share of lost beats from any time until now. Only the latest counts show a loss that
/// has just begun.
fn highest_recent_loss(edge: &Edge<'_>) -> f64 {
    let mut lost = 0.0;
    let mut beats = 0.0;
    let mut highest = 0.0;
    for count in edge.counts.iter().rev() {
        lost += count.lost;
        beats += count.beats;
        // Without a further loss, the share only falls.
        if count.lost > 0.0 {
            highest = f64::max(highest, lost / beats);
        }
    }
    highest
}

/// The causes of the stalls of one moment. Each explains connections that the earlier ones do not.
fn causes(locator: &Locator<'_>, moment: &[EdgeStall], chances: &[f64]) -> Vec<LocatedCause> {
    let mut trials = trials_in(moment, locator.graph, chances);
    // A firewall may track only the connections that are opened from one side.
    let has_cut = moment.iter().any(|one| one.stall.kind == StallKind::Cut);
    let subject = if has_cut { Subject::Connections } else { Subject::Stall };
    let mut causes = Vec::new();
    while let Some(cause) = locator.best(&trials, subject)
        && cause.value >= MODEL.opens
    {
        for edge in &cause.edges {
            trials[*edge] = Trials::NONE;
        }
        causes.push(cause);
    }
    causes
}

fn trials_in(moment: &[EdgeStall], graph: &ConnectionGraph<'_>, chances: &[f64]) -> Vec<Trials> {
    let at = moment[moment.len() / 2].stall.at;
    let mut trials = vec![Trials::NONE; graph.direct.len()];
    for (index, edge) in graph.direct.iter().enumerate() {
        // A connection that sent nothing at that time does not contradict a break.
        if graph.is_observed(edge, at)
            && graph.is_observed(edge, at + BEAT)
            && !is_idle(graph, edge, at + BEAT)
        {
            trials[index] = Trials::one_good(chances[index]);
        }
    }
    for stalled in moment {
        trials[stalled.edge] = Trials::one_bad(chances[stalled.edge]);
    }
    trials
}

/// Whether a connection sends no beats at this time, because it is stalled or its sender is paused.
fn is_idle(graph: &ConnectionGraph<'_>, edge: &Edge<'_>, at: Time) -> bool {
    let stalls = &edge.connection.stalls;
    let pauses = &graph.nodes[edge.from].pauses;
    stalls.iter().any(|stall| (stall.at..stall.at + stall.length).contains(&at))
        || pauses.iter().any(|pause| (pause.at..pause.at + pause.length).contains(&at))
}

fn stalls_of<'a>(cause: &LocatedCause, moment: &'a [EdgeStall]) -> Vec<&'a EdgeStall> {
    moment.iter().filter(|one| cause.edges.binary_search(&one.edge).is_ok()).collect()
}

/// The kind of a break that stalled this share of its connections. `None` if it is no break.
fn classify(stalls: &[&EdgeStall], stalled_share: f64) -> Option<BreakKind> {
    // Packets that arrive late are slowness, which the probes measure.
    if stalled_share < 1.0 - MODEL.most || are_most(stalls, StallKind::Delayed) {
        None
    } else if stalled_share < MODEL.most {
        Some(BreakKind::Partial)
    } else if are_most(stalls, StallKind::Cut) {
        Some(BreakKind::Cut)
    } else {
        Some(BreakKind::Stalled)
    }
}

fn are_most(stalls: &[&EdgeStall], kind: StallKind) -> bool {
    let count = stalls.iter().filter(|one| one.stall.kind == kind).count();
    count as f64 >= MODEL.most * stalls.len() as f64
}

/// A break has the median begin and the median length of its stalls, which are sorted by time.
fn to_break(
    kind: BreakKind,
    cause: LocatedCause,
    mut stalls: Vec<&EdgeStall>,
    pairs: Vec<[usize; 2]>,
) -> DetectedBreak {
    let median = stalls.len() / 2;
    // Half of the connections send their next beat within half a beat.
    let at = stalls[median].stall.at.back(BEAT / 2);
    stalls.sort_by_key(|one| one.stall.length);
    let length = stalls[median].stall.length;
    DetectedBreak { kind, location: cause.location, at, length, pairs }
}

/// The nodes with so many steady connections during all of a period that a break of the node would
/// have had enough evidence.
fn well_connected(
    graph: &ConnectionGraph<'_>,
    period: &Range<Time>,
    chances: &[f64],
) -> Vec<usize> {
    let mut values = vec![-node_price(graph); graph.nodes.len()];
    for (edge, chance) in graph.direct.iter().zip(chances) {
        if graph.is_observed(edge, period.start)
            && graph.is_observed(edge, period.end)
            && !edge.connection.is_relayed
        {
            let stall_nats = (MODEL.most / chance).ln();
            values[edge.from] += stall_nats;
            values[edge.to] += stall_nats;
        }
    }
    (0..values.len()).filter(|node| values[*node] >= MODEL.opens).collect()
}
