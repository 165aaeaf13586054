//! Latency and loss of a pair or a service over time.

pub mod incident;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::ops::Range;
use std::slice;

use canary_core::{NodeName, Wall};
use canary_history::{
    DAY, Extent, HOUR, Minute, Selection, Series, Spans, Step, Steps, Times, cell, zone,
};

use crate::error::QueryError;
use crate::incidents::{OPEN_BEFORE, events_of, followed};
use crate::json::{Chart, ChartLine, ChartPoint, ChartSilence, time};
use crate::nodes::unknown;
use crate::reading::Reading;
use crate::report::brief;
use crate::service_check::measuring;
use crate::service_name::Service;
use crate::service_paths::{Path, ServicePaths};
use crate::stored::episodes::{Episode, View};
use crate::stored::layout::Layout;
use crate::stored::silences::PastSilence;

/// More colours cannot be told apart.
const ZONES_MAX: usize = 6;

/// The chart of the paths between two nodes, or of a service. For a service, `source` gets its own line.
pub async fn draw(
    reading: Reading,
    source: Option<NodeName>,
    target: &str,
    period: (Wall, Wall),
) -> Result<Chart, QueryError> {
    Drawing::new(reading, period).await.chart(source, target).await
}

/// A chart in the making.
struct Drawing {
    reading: Reading,
    layout: Layout,
    steps: Steps,
    episodes: Vec<Episode>,
    silences: Vec<PastSilence>,
    lines: Vec<ChartLine>,
    zones_left_out: usize,
}

impl Drawing {
    async fn new(reading: Reading, period: (Wall, Wall)) -> Self {
        let me = reading.source.snapshot().me.name.clone();
        let mut records = events_of(&reading, &me, period, OPEN_BEFORE).await;
        let layout =
            Layout::of(&reading, &records, canary_history::period(period.0, period.1)).await;
        let silences = PastSilence::all(&records, &layout.period);
        let episodes =
            followed(&reading, &mut records, period.1, View::Worst, |of| of.overlaps(period)).await;
        let steps =
            Steps::new(&cell(&layout.period), step_min(&layout.period, reading.source.extent()));
        Self { reading, layout, steps, episodes, silences, lines: Vec::new(), zones_left_out: 0 }
    }

    async fn chart(mut self, source: Option<NodeName>, target: &str) -> Result<Chart, QueryError> {
        let hosts = BTreeSet::from_iter(source.clone());
        let service = Service::called(target, &hosts, &self.reading.source.snapshot())?;
        match (&service, source, target.parse()) {
            (Some(service), host, _) => self.add_service(service, host).await,
            (None, Some(source), Ok(target)) => self.add_pair([source, target]).await?,
            (None, ..) => {
                let detail = format!(
                    "there is no check named {target:?}; for a path, give a source as well"
                );
                return Err(QueryError::NotFound(detail));
            }
        }
        Ok(self.finish(service.as_ref()))
    }

    fn finish(mut self, service: Option<&Service>) -> Chart {
        self.lines.retain(|line| !line.points.is_empty());
        let mut silences = Vec::new();
        for PastSilence { whole, reason, .. } in &self.silences {
            silences.extend(whole.time.periods().map(|of| ChartSilence {
                from: time(of.start),
                to: time(of.end),
                reason: reason.clone(),
            }));
        }
        Chart {
            check: service.map(|service| service.check.to_string()),
            from: time(self.layout.period.start),
            to: time(self.layout.period.end),
            step_seconds: u64::from(self.steps.length) * 60,
            lines: self.lines,
            zones_left_out: self.zones_left_out,
            incidents: self.episodes.iter().map(|of| brief(of, &self.silences)).collect(),
            silences,
        }
    }

    async fn add_pair(&mut self, [source, target]: [NodeName; 2]) -> Result<(), QueryError> {
        let (there, back) =
            tokio::join!(self.direction(&source, &target), self.direction(&target, &source));
        for (from, to, own, other) in
            [(&source, &target, &there, &back), (&target, &source, &back, &there)]
        {
            let node = self.layout.node(from, self.layout.period.end);
            if node.is_none() && there.timeline.is_empty() && back.timeline.is_empty() {
                return Err(unknown(from.as_str()));
            }
            self.add_direction([from, to], slice::from_ref(own), slice::from_ref(other));
        }
        let ends = [&source, &target].map(|name| self.layout.node(name, self.layout.period.end));
        self.episodes.retain(|episode| episode.concerns(source.as_str(), target.as_str()));
        self.silences.retain(|silence| ends.iter().flatten().any(|node| silence.covers_node(node)));
        Ok(())
    }

    fn add_direction(&mut self, [from, to]: [impl Display; 2], there: &[Series], back: &[Series]) {
        self.lines.push(ChartLine {
            label: format!("{from} → {to}"),
            points: points(self.steps.of_direction(there, back)),
            server_points: Vec::new(),
            look_up_points: Vec::new(),
        });
    }

    async fn direction(&self, source: &NodeName, target: &NodeName) -> Series {
        let (targets, cells) = (vec![target.to_string()], self.steps.cells.clone());
        let selection = Selection::new(source.clone(), targets, cells);
        self.reading.summarize(selection).await.series.remove(target).unwrap_or_default()
    }

    async fn add_service(&mut self, service: &Service, host: Option<NodeName>) {
        let snapshot = self.reading.source.snapshot();
        self.episodes.retain(|of| of.affected.checks.iter().any(|check| service.was(check)));
        self.silences.retain(|silence| silence.covers_check(&service.forms, &snapshot));
        let zones = self.zones(&measuring(&service.check, &snapshot));
        self.zones_left_out = zones.len().saturating_sub(ZONES_MAX);
        let Self { reading, layout: Layout { period, .. }, episodes, steps, lines, .. } = self;
        let episodes = Vec::from_iter(episodes.iter());
        for (label, nodes) in zones.into_iter().take(ZONES_MAX) {
            let all =
                ServicePaths::of(reading, service, nodes.keys(), &steps.cells, &episodes).await;
            lines.push(line(label, all.to(service, &nodes).chosen, service, steps));
        }
        lines.sort_by(|one, other| one.label.cmp(&other.label));
        if let Some(host) = host {
            let nodes = Times::from([(host.clone(), Spans::from_iter([period.clone()]))]);
            let all = ServicePaths::of(reading, service, nodes.keys(), &steps.cells, &[]).await;
            lines.push(line(host.to_string(), all.to(service, &nodes).chosen, service, steps));
        }
    }

    /// The zones with their labels and nodes. Those with victims come first, and then those with `measuring` nodes.
    fn zones(&self, measuring: &[NodeName]) -> Vec<(String, Times)> {
        let mut zones: BTreeMap<_, Times> = BTreeMap::new();
        for (name, stay) in &self.layout.members {
            let zone =
                self.layout.node(name, self.layout.period.end).and_then(|of| zone(&of.labels));
            zones.entry(zone).or_default().insert(name.clone(), stay.clone());
        }
        let rest = if zones.len() == 1 { "all nodes" } else { "no zone" };
        let mut labelled = Vec::new();
        for (zone, nodes) in zones {
            labelled
                .push((zone.map_or_else(|| rest.to_owned(), |zone| format!("zone {zone}")), nodes));
        }
        let victims: BTreeSet<_> =
            self.episodes.iter().flat_map(|of| &of.affected.hosts).flatten().collect();
        labelled.sort_by_cached_key(|(_, nodes)| {
            let has_victim = nodes.keys().any(|node| victims.contains(node));
            (!has_victim, !measuring.iter().any(|node| nodes.contains_key(node)))
        });
        labelled
    }
}

/// The shortest step that a period has data for.
fn step_min(period: &Range<Wall>, extent: Extent) -> u32 {
    // A time before all history has no data at any resolution.
    let first = Some(Minute::of(period.start)).max(extent.days);
    match first {
        _ if first < extent.hours => DAY,
        _ if first < extent.minutes => HOUR,
        _ => 1,
    }
}

fn line(label: String, paths: Vec<Path>, service: &Service, steps: &Steps) -> ChartLine {
    let (mut network, mut server, mut look_up) = (Vec::new(), Vec::new(), Vec::new());
    for path in paths {
        network.push(path.network);
        server.push(path.server);
        look_up.push(path.look_up);
    }
    ChartLine {
        label,
        points: points(steps.of_paths(&network, Some(&service.check))),
        server_points: points(steps.of_paths(&server, None)),
        look_up_points: points(steps.of_paths(&look_up, None)),
    }
}

fn points(steps: Vec<Step>) -> Vec<ChartPoint> {
    steps.into_iter().map(point).collect()
}

fn point(Step { at, latency, loss, failed }: Step) -> ChartPoint {
    let bands = latency.and_then(|latency| latency.bands);
    let outer = latency.map(|of| of.bands.map_or([of.median, of.worst], |bands| bands.outer));
    ChartPoint {
        at: time(at.start()),
        low_seconds: outer.map(|[low, _]| low.as_secs_f64()),
        p25_seconds: bands.map(|bands| bands.inner[0].as_secs_f64()),
        median_seconds: latency.map(|latency| latency.median.as_secs_f64()),
        p75_seconds: bands.map(|bands| bands.inner[1].as_secs_f64()),
        high_seconds: outer.map(|[_, high]| high.as_secs_f64()),
        worst_seconds: latency.map(|latency| latency.worst.as_secs_f64()),
        jitter_seconds: bands.map(|bands| bands.jitter.as_secs_f64()),
        packet_loss_ratio: loss,
        failure_ratio: failed,
    }
}
