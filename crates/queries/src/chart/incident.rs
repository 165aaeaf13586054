//! The measurements behind an incident: its own paths or service, in the metrics that show its fault.

use std::collections::BTreeSet;
use std::time::Duration;

use canary_core::check_path::has_path;
use canary_core::{NodeName, ServiceCheck, Snapshot, Wall, ZONE};
use canary_history::{Minute, zone};
use canary_insight::{Impairment, Kind, PathSymptom, format};
use futures_util::future::join_all;

use super::Drawing;
use crate::json::{ChartLine, ChartMetric, Culprit, Incident, IncidentChart, OrNewer, parse_time};
use crate::nodes::{node, nodes};
use crate::reading::Reading;
use crate::route::recorded::example;
use crate::service_name::Service;
use crate::stored::episodes::{Episode, parse_all};

/// A chart has at least this much time before and after the incident.
const MARGIN_MIN: Duration = Duration::from_secs(600);
const MARGIN_MAX: Duration = Duration::from_secs(24 * 3600);
const PERIOD_MAX: Duration = Duration::from_secs(31 * 24 * 3600);
/// One path has too few packets for a steady line, so a line combines up to this many.
const PATHS_MAX: usize = 9;
/// The paths are chosen among this many nodes of each side.
const CANDIDATES_MAX: usize = 64;

/// The time of an incident, with a margin. The margin grows in steps, so that a live chart stays still.
pub fn period_of(episode: &Episode, now: Wall) -> (Wall, Wall) {
    let length = episode.until.unwrap_or(now).since(episode.since);
    let mut margin = MARGIN_MIN;
    while margin < MARGIN_MAX.min(length / 4) {
        margin *= 2;
    }
    let from = episode.since.min(now).back(margin);
    let shown = (length + 2 * margin).min(PERIOD_MAX);
    (from, Wall::from_unix_millis(from.unix_millis() + shown.as_millis() as u64).min(now))
}

/// Charts an incident. If it's about several services, `wanted` selects one.
pub async fn draw(reading: Reading, episode: &Episode, wanted: Option<&Service>) -> IncidentChart {
    let snapshot = reading.source.snapshot();
    let period = period_of(episode, snapshot.now.wall);
    let mut drawing = Drawing::new(reading, period).await;
    let metrics = metrics_of(episode);
    let Some(check) = check_of(episode, wanted) else {
        return of_paths(drawing, episode, period, metrics).await;
    };
    let service = Service::new(check, false, &snapshot);
    // One node's fault wouldn't show in the line of its zone.
    let hosts = episode.affected.hosts.as_ref().filter(|hosts| hosts.len() == 1);
    drawing.add_service(&service, hosts.and_then(|hosts| hosts.first().cloned())).await;
    IncidentChart {
        chart: drawing.finish(Some(&service)),
        metrics,
        paths: 0,
        is_reversed: false,
        is_direction_unknown: false,
    }
}

fn check_of<'a>(episode: &'a Episode, wanted: Option<&Service>) -> Option<&'a ServiceCheck> {
    let mut checks = episode.affected.checks.iter().filter(|check| has_path(check));
    checks.find(|check| wanted.is_none_or(|service| service.was(check)))
}

/// The metric that shows the fault comes first.
fn metrics_of(episode: &Episode) -> Vec<ChartMetric> {
    use ChartMetric::{Failures, Latency, LookUp, Loss, Server};
    let incident = &episode.incident;
    let kind = incident.known_kind();
    match (episode.impairment(), kind, kind.map(Kind::symptom)) {
        (Some(Impairment::SlowAnswer), ..) => vec![Server, Latency],
        (Some(Impairment::SlowLookUp), ..) => vec![LookUp, Latency],
        (Some(Impairment::SlowPath), ..) => vec![Latency, Loss],
        (Some(Impairment::Loss), ..) => vec![Loss, Latency],
        _ if incident.services.is_some() => vec![Failures, Server, Latency],
        (_, Some(Kind::SomeConnectionsFail(_)), _) => vec![Failures, Loss, Latency],
        (.., Some(PathSymptom::Lossy(_))) => vec![Loss, Latency],
        (.., Some(PathSymptom::Slow(_))) => vec![Latency, Loss],
        (_, Some(Kind::ObserverUnreliable), _) => vec![Latency, Failures],
        _ => vec![Failures, Latency],
    }
}

async fn of_paths(
    mut drawing: Drawing,
    episode: &Episode,
    (_, to): (Wall, Wall),
    metrics: Vec<ChartMetric>,
) -> IncidentChart {
    let snapshot = drawing.reading.source.snapshot();
    let incident = &episode.incident;
    let mut sides = [&incident.pairs.sources, &incident.pairs.targets];
    // A dead node measures nothing, so the first line leads towards it.
    let first = example(incident, &snapshot);
    let mut is_reversed = first.is_some_and(|[source, _]| !sides[0].contains(&source.to_string()));
    if is_reversed {
        sides.reverse();
    }
    let paths = sample(sides, &drawing, &snapshot);
    let (there, back) = tokio::join!(
        join_all(paths.iter().map(|[from, to]| drawing.direction(from, to))),
        join_all(paths.iter().map(|[from, to]| drawing.direction(to, from))),
    );

    let [one, other] = sides.map(|side| name_of(side, incident, &snapshot));
    let mut is_direction_unknown = false;
    if sides[0] == sides[1] {
        drawing.add_direction([&one, &other], &there, &back);
        drawing.lines[0].label = format!("paths among {one}");
    } else {
        drawing.add_direction([&one, &other], &there, &back);
        drawing.add_direction([&other, &one], &back, &there);
        // An incident's sides aren't in the order of its lost packets, but the measurements are.
        let [first, second] = [0, 1].map(|line| loss_during(&drawing.lines[line], episode));
        let is_loss = metrics[0] == ChartMetric::Loss;
        is_direction_unknown = is_loss && first + second == 0.0;
        if is_loss && second > first {
            drawing.lines.reverse();
            is_reversed = !is_reversed;
        }
    }
    drawing.episodes.retain(|other| {
        other.incident.id == incident.id
            || paths.iter().any(|[from, to]| other.concerns(from.as_str(), to.as_str()))
    });
    let ends = paths.iter().flatten().filter_map(|name| drawing.layout.node(name, to));
    let ends: Vec<_> = ends.collect();
    drawing.silences.retain(|silence| ends.iter().any(|node| silence.covers_node(node)));
    IncidentChart {
        chart: drawing.finish(None),
        metrics,
        paths: paths.len(),
        is_reversed,
        is_direction_unknown,
    }
}

/// Some measured paths between two sides, spread over their nodes. It prefers those from live nodes,
/// and those between zones, because a fault that all zones share spares the paths within each.
fn sample(sides: [&Vec<String>; 2], drawing: &Drawing, snapshot: &Snapshot) -> Vec<[NodeName; 2]> {
    let [sources, targets] = sides.map(|names| {
        let spread = names.iter().step_by(names.len().div_ceil(CANDIDATES_MAX).max(1));
        Vec::from_iter(parse_all::<NodeName>(spread))
    });
    let needs = drawing.layout.needs();
    let mut paths = Vec::new();
    for shift in 0..targets.len() {
        for (index, source) in sources.iter().enumerate() {
            let target = &targets[(index + shift) % targets.len()];
            let is_measured = !needs.excludes(source, target) || !needs.excludes(target, source);
            if source != target && is_measured {
                paths.push([source.clone(), target.clone()]);
            }
        }
    }
    if sides[0] == sides[1] && paths.iter().any(|path| crosses_zones(path, snapshot)) {
        paths.retain(|path| crosses_zones(path, snapshot));
    }
    paths.sort_by_cached_key(|[source, _]| {
        snapshot.member(source).is_some_and(|member| !member.status.is_present())
    });
    paths.truncate(PATHS_MAX);
    paths
}

fn crosses_zones(path: &[NodeName; 2], snapshot: &Snapshot) -> bool {
    let [from, to] = path.each_ref().map(|name| zone(&node(snapshot, name)?.labels));
    from != to
}

/// Such as `db-1`, `zone a` or `6 nodes`.
fn name_of(side: &[String], incident: &Incident, snapshot: &Snapshot) -> String {
    let groups = match &incident.culprit {
        OrNewer::Known(Culprit::Groups { from, to, .. }) if from.nodes != to.nodes => {
            vec![from, to]
        }
        OrNewer::Known(Culprit::Nodes { group }) => vec![group],
        _ => Vec::new(),
    };
    let group = groups.into_iter().find(|group| side.iter().all(|name| group.nodes.contains(name)));
    let label = group.and_then(|group| group.label.clone());
    match (side, label.or_else(|| whole_zone(side, snapshot))) {
        ([only], _) => only.clone(),
        (_, Some(label)) => format::label(&label),
        ([one, other], None) => format!("{one} and {other}"),
        (_, None) => format::count(side.len(), "node"),
    }
}

/// The label of the zone that consists of exactly these nodes.
fn whole_zone(side: &[String], snapshot: &Snapshot) -> Option<String> {
    let zone = node(snapshot, &side.first()?.parse().ok()?)?.labels.value(ZONE)?;
    let members = nodes(snapshot).filter(|node| node.labels.value(ZONE) == Some(zone));
    let members = BTreeSet::from_iter(members.map(|node| node.name.as_str()));
    (members == side.iter().map(String::as_str).collect()).then(|| format!("{ZONE}={zone}"))
}

/// The sum of a line's loss ratios over the steps of an incident.
fn loss_during(line: &ChartLine, episode: &Episode) -> f64 {
    let start = Minute::of(episode.since).start();
    let mut sum = 0.0;
    for point in &line.points {
        let at = parse_time(&point.at).unwrap_or_default();
        if at >= start && episode.until.is_none_or(|until| at <= until) {
            sum += point.packet_loss_ratio.unwrap_or_default();
        }
    }
    sum
}
