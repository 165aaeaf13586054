//! Finds breaks: stalls that begin at once on many connections, and pauses.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use canary_core::limits::Rate;
use canary_core::pulse::{BEAT, Pause, Stall, StallKind};
use canary_core::{Bucket, NodeName, Now, Time, Wall};

use super::locate::{Locations, Trials};
use super::sources::{Edge, Mesh, WINDOW};
use super::view::{Break, BreakKind, Location};
use super::words;
use crate::incident::finding::wall;
use crate::model::MODEL;

/// The stalls of one break begin within this time: a beat, and the error of the clocks.
pub(super) const AT_ONCE: Duration = Duration::from_millis(350);
/// A stall needs two lost packets of either direction, at one of a few beats. So its probability is
/// at most this factor times the square of the loss.
const STALLS_BY_LOSS: f64 = 40.0;
/// No connection is taken to be steadier than the average of the mesh, up to this probability.
const SHARED_CHANCE_MAX: f64 = 0.01;
/// TCP's back-off makes a stall up to so many times as long as its cause.
const BACK_OFF: u32 = 3;
/// Shorter pauses of a process are common on busy hosts.
const PROCESS_PAUSE_MIN: Duration = Duration::from_millis(420);
/// Pauses of processes are no faults of the network, and must not crowd those out.
const PROCESS_PAUSES: Rate = Rate { per_second: 1.0 / 60.0, burst: 60.0 };
/// The most breaks that are kept in memory, and the most locations whose breaks are counted.
const KEPT_MAX: usize = 512;
/// A break remembers so many of its pairs.
const PAIRS_MAX: usize = 16;

#[derive(Debug, Default)]
pub(super) struct Breaks {
    recent: VecDeque<Arc<Break>>,
    /// Stalls that began before this time belong to an earlier moment.
    grouped_until: Time,
    process_pauses: Option<Bucket>,
    /// Since when the breaks of this day are counted, and their numbers.
    today: (Wall, BTreeMap<(BreakKind, Location), u32>),
    /// The breaks of this bot's node, up to the one with this number.
    own: (BTreeMap<BreakKind, u64>, u64),
}

/// A break without its number and its text.
struct Found {
    kind: BreakKind,
    location: Location,
    at: Time,
    length: Duration,
    /// The ends of the connections that showed it.
    ends: Vec<[usize; 2]>,
}

impl Breaks {
    pub(super) fn recent(&self) -> impl Iterator<Item = &Arc<Break>> {
        self.recent.iter()
    }

    pub(super) fn own_counts(&mut self, me: &NodeName) -> BTreeMap<BreakKind, u64> {
        let (counts, counted) = &mut self.own;
        for of in self.recent.iter().filter(|of| of.number > *counted) {
            let nodes = of.location.nodes();
            *counts.entry(of.kind).or_default() +=
                u64::from(nodes.is_empty() || nodes.contains(me));
        }
        *counted = self.recent.back().map_or(0, |last| last.number);
        counts.clone()
    }

    /// Adds the breaks that began in a period. Returns the nodes whose breaks would have been found.
    pub(super) fn find(
        &mut self,
        locations: &Locations<'_>,
        period: &Range<Time>,
        now: Now,
    ) -> Vec<usize> {
        let (mesh, chances) = (locations.mesh, self.chances(locations.mesh, period.start));
        if self.today.0 == Wall::default() {
            self.today.0 = wall(period.start, now);
        }
        let mut found = pauses(mesh, period);
        let allowed =
            self.process_pauses.get_or_insert_with(|| Bucket::new(PROCESS_PAUSES, now.time));
        found.retain(|of| of.kind != BreakKind::ProcessPaused || allowed.take(1.0, now.time));
        found.extend(service_cut(mesh, period));

        let since = period.start.max(self.grouped_until);
        let mut stalls = Vec::new();
        for (index, edge) in mesh.direct.iter().enumerate() {
            let is_new = |stall: &&Stall| stall.at >= since && !is_of_pause(mesh, edge, stall);
            stalls
                .extend(edge.connection.stalls.iter().filter(is_new).map(|stall| (index, *stall)));
        }
        stalls.sort_by_key(|(_, stall)| stall.at);
        let at_once = |stalls: &[(usize, Stall)]| {
            stalls.partition_point(|of| of.1.at < stalls[0].1.at + AT_ONCE)
        };
        let (mut rest, mut disturbed) = (&stalls[..], BTreeSet::new());
        while let Some((_, first)) = rest.first().filter(|(_, first)| first.at < period.end) {
            // A stall by chance just before a break must not split it.
            let count = if at_once(&rest[1..]) >= at_once(rest) { 1 } else { at_once(rest) };
            let moment;
            (moment, rest) = rest.split_at(count);
            if count > 1 {
                self.grouped_until = first.at + AT_ONCE;
                found.extend(locate(locations, moment, &chances, &mut disturbed));
            }
        }
        found.sort_by_key(|of| of.at);
        found.into_iter().for_each(|found| self.add(found, mesh, now));
        watched(locations, period, &chances).filter(|node| !disturbed.contains(node)).collect()
    }

    /// For each connection, the probability that it stalls at a given moment without a break.
    fn chances(&self, mesh: &Mesh<'_>, judged: Time) -> Vec<f64> {
        let breaks: BTreeSet<_> =
            self.recent.iter().map(|of| of.time).filter(|at| *at + WINDOW * 4 > judged).collect();
        let is_stray = |stall: &&Stall| {
            stall.at < judged
                && breaks.range(stall.at.back(AT_ONCE)..stall.at + AT_ONCE).next().is_none()
        };
        let chance = |edge: &Edge<'_>| {
            // The latest counts alone show a loss that has just begun.
            let sums = edge.counts.iter().rev().scan((0.0, 0.0), |sum, count| {
                *sum = (sum.0 + count.lost, sum.1 + count.beats);
                Some(sum.0 / sum.1)
            });
            let strays = edge.connection.stalls.iter().filter(is_stray).count() as f64;
            STALLS_BY_LOSS * sums.fold(0.0, f64::max).powi(2)
                + strays * (AT_ONCE * 2).div_duration_f64(WINDOW)
        };
        let chances: Vec<_> = mesh.direct.iter().map(chance).collect();
        let mean = chances.iter().sum::<f64>() / chances.len().max(1) as f64;
        let least = mean.clamp(MODEL.pulse_by_chance_min, SHARED_CHANCE_MAX);
        chances.into_iter().map(|chance| chance.clamp(least, MODEL.pulse_by_chance_max)).collect()
    }

    fn add(
        &mut self,
        Found { kind, location, at: time, length, ends }: Found,
        mesh: &Mesh<'_>,
        now: Now,
    ) {
        let (at, (counted_since, counts)) = (wall(time, now), &mut self.today);
        if words::midnight(at) > *counted_since || counts.len() >= KEPT_MAX {
            *counted_since = if counts.len() >= KEPT_MAX { at } else { words::midnight(at) };
            counts.clear();
        }
        let count = counts.entry((kind, location.clone())).or_default();
        *count += 1;
        let has_run = mesh.nodes.iter().any(|node| {
            location.nodes() == std::slice::from_ref(&node.record.name)
                && node.complete.contains(&time)
                && !node.pauses.iter().any(|of| of.at < time + length && time < of.at + of.length)
        });
        let text = words::of_break(kind, &location, at, length, has_run)
            + &words::repeat(*count, *counted_since);
        let some = ends.iter().step_by(ends.len().div_ceil(PAIRS_MAX).max(1));
        let pairs = some.map(|ends| ends.map(|node| mesh.name(node).clone())).collect();
        let number = self.recent.back().map_or(1, |last| last.number + 1);
        self.recent.push_back(Arc::new(Break {
            number,
            kind,
            location,
            at,
            length,
            text,
            time,
            pairs,
        }));
        self.recent.drain(..self.recent.len().saturating_sub(KEPT_MAX));
    }
}

/// The breaks that explain some stalls that began at once, sorted by time. It adds the nodes whose
/// stalls are neither a break nor chance to the `disturbed` ones.
fn locate(
    locations: &Locations<'_>,
    moment: &[(usize, Stall)],
    chances: &[f64],
    disturbed: &mut BTreeSet<usize>,
) -> Vec<Found> {
    let (mesh, at) = (locations.mesh, moment[moment.len() / 2].1.at);
    let trials = mesh.direct.iter().zip(chances).map(|(edge, chance)| {
        let is_during = |since: Time, length| (since..since + length).contains(&(at + BEAT));
        // A connection that sent nothing at that time does not contradict a break.
        let was_idle = edge.connection.stalls.iter().any(|of| is_during(of.at, of.length))
            || mesh.nodes[edge.ends[0]].pauses.iter().any(|of| is_during(of.at, of.length));
        Trials::one(
            (mesh.sees(edge, at) && mesh.sees(edge, at + BEAT) && !was_idle).then_some(false),
            *chance,
        )
    });
    let mut trials: Vec<_> = trials.collect();
    moment.iter().for_each(|(edge, _)| trials[*edge] = Trials::one(Some(true), chances[*edge]));
    // A firewall may track only the connections that are opened from one side.
    let has_direction = moment.iter().any(|(_, stall)| stall.kind == StallKind::Cut);
    let mut found = Vec::new();
    while let Some(located) =
        locations.best(&trials, has_direction).filter(|of| of.value >= MODEL.opens)
    {
        located.edges.iter().for_each(|edge| trials[*edge] = Trials::default());
        let mut own: Vec<_> =
            moment.iter().filter(|(edge, _)| located.edges.binary_search(edge).is_ok()).collect();
        let ends: Vec<_> = own.iter().map(|(edge, _)| mesh.direct[*edge].ends).collect();
        let are_most = |kind| {
            own.iter().filter(|of| of.1.kind == kind).count() as f64
                >= MODEL.most * own.len() as f64
        };
        let kind = match located.rate {
            // Packets that arrive late are slowness, which the probes measure.
            rate if rate < 1.0 - MODEL.most || are_most(StallKind::Delayed) => {
                disturbed.extend(ends.into_iter().flatten());
                continue;
            }
            rate if rate < MODEL.most => BreakKind::Partial,
            _ if are_most(StallKind::Cut) => BreakKind::Cut,
            _ => BreakKind::Stalled,
        };
        // Half of the connections send their next beat within half a beat.
        let at = own[own.len() / 2].1.at.back(BEAT / 2);
        own.sort_by_key(|(_, stall)| stall.length);
        found.push(Found {
            kind,
            location: located.location,
            at,
            length: own[own.len() / 2].1.length,
            ends,
        });
    }
    found
}

/// Whether the stall of a connection to a paused node shows that its kernel was paused, too.
fn stopped_kernel(pause: &Pause, stall: &Stall) -> bool {
    explains(pause, stall) && stall.length * 2 >= pause.length
}

fn explains(pause: &Pause, stall: &Stall) -> bool {
    (pause.at.back(AT_ONCE)..pause.at + pause.length + BEAT).contains(&stall.at)
        && stall.length <= pause.length * BACK_OFF
        && stall.kind != StallKind::Cut
}

fn is_of_pause(mesh: &Mesh<'_>, edge: &Edge<'_>, stall: &Stall) -> bool {
    let [mut sender, mut receiver] = edge.ends.map(|node| mesh.nodes[node].pauses.iter());
    sender.any(|pause| explains(pause, stall)) || receiver.any(|pause| stopped_kernel(pause, stall))
}

/// A pause is one of the whole machine if its kernel did not answer the other bots either.
fn pauses(mesh: &Mesh<'_>, period: &Range<Time>) -> Vec<Found> {
    let mut found = Vec::new();
    for (node, source) in mesh.nodes.iter().enumerate() {
        for pause @ &Pause { at, length } in
            source.pauses.iter().filter(|of| period.contains(&of.at))
        {
            let incoming = mesh
                .edges_of(node)
                .filter(|edge| edge.ends[1] == node && mesh.sees(edge, at + AT_ONCE));
            let (stalled, answered): (Vec<_>, Vec<_>) = incoming.partition(|edge| {
                edge.connection.stalls.iter().any(|of| stopped_kernel(pause, of))
            });
            let kind = match stalled.len() > answered.len() {
                true => BreakKind::MachinePaused,
                false if length >= PROCESS_PAUSE_MIN => BreakKind::ProcessPaused,
                false => continue,
            };
            let ends = stalled.iter().map(|edge| edge.ends).collect();
            found.push(Found {
                kind,
                location: Location::Node(mesh.name(node).clone()),
                at,
                length,
                ends,
            });
        }
    }
    found
}

/// A bot has only one connection through the Service. Its cut counts if the bots at both ends went
/// on running, and their direct connections were not disturbed.
fn service_cut(mesh: &Mesh<'_>, period: &Range<Time>) -> Option<Found> {
    let is_calm = |node: &usize, cut: &Stall| {
        let around = cut.at.back(AT_ONCE)..cut.at + AT_ONCE;
        let mut direct = mesh.edges_of(*node);
        mesh.nodes[*node].complete.contains(&around.end)
            && direct.all(|Edge { connection, .. }| {
                !around.contains(&connection.until)
                    && !connection.stalls.iter().any(|of| around.contains(&of.at))
            })
    };
    let all = mesh
        .through_service
        .iter()
        .flat_map(|edge| edge.connection.stalls.iter().map(|stall| (edge.ends, stall)));
    let cuts = all.filter(|(_, stall)| stall.kind == StallKind::Cut && period.contains(&stall.at));
    let (ends, cuts): (Vec<_>, Vec<&Stall>) =
        cuts.filter(|(ends, cut)| ends.iter().all(|node| is_calm(node, cut))).unzip();
    let &Stall { at, length, .. } = cuts.into_iter().min_by_key(|cut| cut.at)?;
    let mut nodes: Vec<_> = ends.iter().map(|ends| mesh.name(ends[0]).clone()).collect();
    nodes.dedup();
    let location =
        if nodes.len() > 1 { Location::Group(None, nodes) } else { Location::Node(nodes.pop()?) };
    Some(Found { kind: BreakKind::ServiceCut, location, at, length, ends })
}

/// The nodes with enough steady connections during all of a period.
fn watched(
    locations: &Locations<'_>,
    period: &Range<Time>,
    chances: &[f64],
) -> impl Iterator<Item = usize> {
    let mesh = locations.mesh;
    let mut values = vec![-locations.name_price(); mesh.nodes.len()];
    for (edge, chance) in mesh.direct.iter().zip(chances) {
        if mesh.sees(edge, period.start)
            && mesh.sees(edge, period.end)
            && !edge.connection.is_relayed
        {
            edge.ends.iter().for_each(|node| values[*node] += (MODEL.most / chance).ln());
        }
    }
    (0..values.len()).filter(move |node| values[*node] >= MODEL.opens)
}
