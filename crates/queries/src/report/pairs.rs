//! How good the paths between two groups of nodes were.

use std::collections::BTreeSet;

use canary_core::NodeName;
use canary_history::{
    Cell, Figures, Quality, Selection, Summary, Trouble, ZoneFigures, Zones, clipped, zone,
};
use canary_insight::pulse::BreakKind::{MachinePaused, ProcessPaused};
use canary_insight::{Kind, format};
use futures_util::{StreamExt as _, stream};

use super::bars::{self, Bars};
use super::past::Past;
use super::scope::{ALL, Side, quality_of};
use super::{Progress, hosts};
use crate::json::{
    NetworkReport, ReportDirection, ReportLoss, ReportPair, ReportProgress, ReportZones,
};
use crate::nodes::away;
use crate::reading::Reading;
use crate::service_name::namesakes;
use crate::service_paths::{AT_ONCE, ServicePaths, all_targets};
use crate::stored::episodes::{Episode, parse_all};
use crate::stored::layout::Layout;
use crate::stored::pulse::PastPulse;
use crate::stored::silences::planned;

/// A node is asked for as many bars at once as make this many cells of all paths.
const CELLS_AT_ONCE: usize = 60_000;
/// With more nodes on a side, a node is asked for all of its targets.
const TARGETS_NAMED_MAX: usize = 32;
const COUNTING: &str = "A path counts as down while probes in either direction get no response, or \
    are refused although the target's bot is running. Availability is the share of measured time \
    that paths were up, minus the brief interruptions that the pulse found between probes. Time \
    without data and planned maintenance (a silence set before the outage) aren't counted.";

/// One pass over the summaries of a report's nodes.
struct Pass<'a> {
    reading: &'a Reading,
    past: &'a Past,
    pulse: &'a PastPulse,
    nodes: &'a BTreeSet<NodeName>,
    targets: Vec<String>,
    quality: Quality,
    bars: Bars,
    services: &'a mut ServicePaths,
}

/// Makes the report. If it `has_services`, their paths are collected on the way.
pub(super) async fn make(
    reading: &Reading,
    sides: &[Side; 2],
    (past, pulse): (&Past, PastPulse),
    (services, has_services): (&mut ServicePaths, bool),
    progress: Progress<'_>,
) -> NetworkReport {
    let (snapshot, layout) = (reading.source.snapshot(), &past.layout);
    let nodes = &sides[0].nodes | &sides[1].nodes;
    let mut incidents = Vec::from_iter(&past.episodes);
    incidents.retain(|episode| episode.incident.network.is_none() && concerns(episode, sides));
    let lost = hosts::Lost::new(&incidents, &nodes, &past.silences, layout);
    let quality = quality_of(sides, layout)
        .with_lost_hosts(lost.times())
        .with_zones(zones_of(&nodes, layout))
        .with_planned(planned(&past.silences, &nodes, &[], &incidents, layout, &snapshot))
        .with_paused(pulse.pauses(MachinePaused), pulse.pauses(ProcessPaused))
        .with_first_probe(snapshot.planned_interval);
    let mut targets = vec!["*".to_owned()];
    if nodes.len() <= TARGETS_NAMED_MAX {
        targets = nodes.iter().map(NodeName::to_string).collect();
        targets.extend(all_targets().into_iter().filter(|_| has_services));
    }
    let bars = Bars::default();
    let mut pass =
        Pass { reading, past, pulse: &pulse, nodes: &nodes, targets, quality, bars, services };
    pass.run(sides[0].nodes.len() * sides[1].nodes.len(), progress).await;
    let Pass { quality, mut bars, .. } = pass;

    let figures = quality.figures();
    if figures.up > 0 && figures.down == 0 && figures.ways.iter().all(|way| way.failures == 0) {
        incidents.retain(|of| of.scattered().is_none_or(Kind::exceeds_limit));
    }
    let notices = pulse.notices();
    let breaks = pulse.breaks.into_iter().map(|(_, found)| found);
    let mut report = NetworkReport {
        directions: directions(&quality, &figures, sides),
        source: sides[0].name.clone(),
        target: sides[1].name.clone(),
        counting: COUNTING.to_owned(),
        notices,
        breaks: breaks.filter(|found| !found.is_pause()).collect(),
        path_availability_ratio: lost.path_availability(&figures),
        hosts: lost.rows(),
        zones: zone_rows(quality.zones(), &mut bars),
        bars: bars.take_overall(),
        missing: past.missing(&quality.measured().gaps(&layout.period)),
        incident_gaps: past.incident_gaps.clone(),
        away: away(&snapshot, &nodes),
        worst_pair: quality.worst_pair().map(|(nodes, trouble)| pair(nodes, trouble)),
        ..NetworkReport::of(&figures, &incidents, past)
    };
    let mut notes = Vec::from_iter(report.explain_availability().map(str::to_owned));
    for name in other_networks(&past.episodes, &nodes) {
        notes.push(format!("The {name} network also had incidents, which are in its own report."));
    }
    notes.extend(sides.iter().filter_map(|side| namesakes(&side.name, &snapshot)));
    report.note = (!notes.is_empty()).then(|| notes.join(" "));
    report
}

impl Pass<'_> {
    async fn run(&mut self, paths: usize, progress: Progress<'_>) {
        let parts = bars::of_network(&self.past.layout.period, &self.past.calendar, paths);
        let mut groups = Vec::new();
        for parts in parts.chunks((CELLS_AT_ONCE / paths.max(1)).max(1)) {
            groups
                .push((parts, self.quality.sources(&(parts[0].start..parts[parts.len() - 1].end))));
        }
        let (mut done, all) = (0, groups.iter().map(|(_, sources)| sources.len()).sum());
        for (parts, sources) in groups {
            let mut selections = Vec::new();
            for (source, minutes) in sources {
                let (targets, cells) = (self.targets.clone(), clipped(parts, &minutes));
                selections.push(Selection { source, targets, cells, pools_latencies: true });
            }
            let reading = self.reading;
            let asking = stream::iter(selections)
                .map(|selection| async { (reading.summarize(selection.clone()).await, selection) });
            let mut asking = asking.buffer_unordered(AT_ONCE);
            // Only what later parts need is kept, so that a large mesh needs little memory.
            let mut kept = Vec::new();
            self.begin(&parts[0]);
            while let Some((mut summary, selection)) = asking.next().await {
                self.services.take_totals(&selection.source, &mut summary);
                self.add(&parts[0], &selection, &summary);
                kept.extend((parts.len() > 1).then_some((selection, summary)));
                done += 1;
                progress(ReportProgress { done, all });
            }
            self.end(&parts[0]);
            for part in &parts[1..] {
                self.begin(part);
                kept.iter().for_each(|(selection, summary)| self.add(part, selection, summary));
                self.end(part);
            }
        }
    }

    fn begin(&mut self, part: &Cell) {
        let time = part.start.start()..part.end.start();
        self.quality
            .begin_part(part.clone(), self.pulse.stalls(self.nodes, &time, &self.past.layout));
    }

    fn add(&mut self, part: &Cell, Selection { source, cells, .. }: &Selection, summary: &Summary) {
        let Some(index) = cells.iter().position(|cell| part.contains(&cell.start)) else { return };
        for (target, series) in &summary.series {
            self.quality.add([source, target], &series.timeline, &series.cells[index]);
        }
    }

    fn end(&mut self, part: &Cell) {
        self.quality.end_part();
        self.bars.add(&self.quality, part, &self.past.layout.period);
    }
}

/// The additional networks on which these nodes had incidents.
fn other_networks<'a>(episodes: &'a [Episode], nodes: &BTreeSet<NodeName>) -> BTreeSet<&'a String> {
    let mut networks = BTreeSet::new();
    for Episode { incident, .. } in episodes.iter().filter(|of| of.incident.network.is_some()) {
        let blamed = parse_all(incident.blamed_nodes());
        if blamed.is_empty() || !blamed.is_disjoint(nodes) {
            networks.extend(&incident.network);
        }
    }
    networks
}

/// Each node counts for its latest zone.
fn zones_of(nodes: &BTreeSet<NodeName>, layout: &Layout) -> Zones {
    let known = nodes.iter().filter_map(|name| layout.node(name, layout.period.end));
    Zones::new(
        known
            .filter_map(|node| Some((node.name.clone(), zone(&node.labels)?.to_owned())))
            .collect(),
    )
}

/// A single row would repeat the whole report.
fn zone_rows(zones: &Zones, bars: &mut Bars) -> Vec<ReportZones> {
    let rows = zones.all().map(|(names, figures)| ReportZones {
        zones: names.map(str::to_owned).into(),
        availability_ratio: figures.availability(),
        median_seconds: figures.median().map(|median| median.as_secs_f64()),
        loss_ratio: figures.loss(),
        losses: zone_losses(names, figures),
        bars: bars.take_zones(names),
    });
    if zones.all().count() > 1 { rows.collect() } else { Vec::new() }
}

fn zone_losses([one, other]: [&str; 2], figures: &ZoneFigures) -> Vec<ReportLoss> {
    let [there, back] = [0, 1].map(|way| figures.lost(way));
    let ways = if one == other {
        vec![([one, other], (there.0 + back.0, figures.loss()))]
    } else {
        vec![([one, other], there), ([other, one], back)]
    };
    let mut losses = Vec::new();
    for ([source, target], (lost_packets, loss_ratio)) in ways {
        if let Some(loss_ratio) = loss_ratio.filter(|_| lost_packets > 0) {
            let [source, target] = [source, target].map(str::to_owned);
            losses.push(ReportLoss { source, target, lost_packets, loss_ratio });
        }
    }
    losses
}

fn pair([one, other]: &[NodeName; 2], trouble: &Trouble) -> ReportPair {
    let Trouble { down, broken, failures, losses, median_max } = *trouble;
    let mut facts = vec![match down.is_zero() {
        true => "no downtime".to_owned(),
        false => format!("down for {}", format::length(down)),
    }];
    if !broken.is_zero() {
        facts.push(format!("stalled for {}", format::seconds(broken)));
    }
    // A dead node is probed seldom, so the failed probes say little about an outage.
    let failures_shown = if down.is_zero() { failures } else { 0 };
    for (number, noun) in [(failures_shown, "failed probe"), (losses, "retransmission")] {
        if number > 0 {
            facts.push(format::count(number as usize, noun));
        }
    }
    if let Some(median) = median_max {
        facts.push(format!("{:.2} ms median in its slowest hour", median.as_secs_f64() * 1e3));
    }
    ReportPair {
        nodes: vec![one.to_string(), other.to_string()],
        down_seconds: down.as_secs_f64(),
        break_seconds: broken.as_secs_f64(),
        failures,
        retransmissions: losses,
        median_max_seconds: median_max.map(|median| median.as_secs_f64()),
        summary: format!("{one} ↔ {other}: {}", facts.join(", ")),
    }
}

fn directions(quality: &Quality, figures: &Figures, sides: &[Side; 2]) -> Vec<ReportDirection> {
    let direction = |way: usize| {
        let (counts, (lost_packets, loss_ratio)) = (figures.ways[way], figures.lost(way));
        ReportDirection {
            source: sides[way].name.clone(),
            target: sides[1 - way].name.clone(),
            not_required: !quality.is_required_from(way),
            attempts: counts.attempts,
            failures: counts.failures,
            retransmissions: counts.losses,
            lost_packets,
            loss_ratio,
        }
    };
    let [mut there, back] = [0, 1].map(direction);
    if sides[0].nodes != sides[1].nodes {
        return vec![there, back];
    }
    there.lost_packets += back.lost_packets;
    there.loss_ratio =
        there.loss_ratio.zip(back.loss_ratio).map(|(one, other)| one.midpoint(other));
    vec![there]
}

/// Whether an incident explains a pair with one node on each side. For the whole mesh, all count.
fn concerns(episode: &Episode, sides: &[Side; 2]) -> bool {
    let pairs = &episode.incident.pairs;
    let has_pair = |from: &Side, to: &Side| {
        let [sources, targets] =
            [(&pairs.sources, from), (&pairs.targets, to)].map(|(names, side)| {
                let is_of = |name: &&String| {
                    name.parse().is_ok_and(|name: NodeName| side.nodes.contains(&name))
                };
                names.iter().filter(is_of).take(2).collect::<Vec<_>>()
            });
        sources.iter().any(|source| targets.iter().any(|target| source != target))
    };
    let [one, other] = sides;
    [&one.name, &other.name] == [ALL; 2] || has_pair(one, other) || has_pair(other, one)
}
