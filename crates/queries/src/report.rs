//! How good the network was: between two nodes, between two groups, or in the whole mesh.

mod bars;
mod hosts;
mod labelled;
mod service_check;
pub mod whole_mesh;

use std::collections::BTreeSet;
use std::ops::Range;

use canary_core::{NodeName, Snapshot, Wall};
use canary_history::{
    Figures, Quality, Record, Spans, Times, Trouble, Wanted, ZoneFigures, Zones, zone,
};
use canary_insight::{Subkind, format};
use futures_util::{StreamExt as _, stream};

use self::bars::Bars;
use self::labelled::Labelled;
use crate::error::QueryError;
use crate::incidents::{OPEN_BEFORE, events_of, incidents_of};
use crate::json::{
    NetworkReport, ReportDirection, ReportIncident, ReportLoss, ReportPair, ReportProgress,
    ReportZones, time,
};
use crate::nodes::{away, unknown};
use crate::period::{BOTH_VIEWS_MAX, count, minutes};
use crate::reading::Reading;
use crate::service_name::{Service, namesakes};
use crate::stored::episodes::{Episode, parse_all};
use crate::stored::layout::Layout;
use crate::stored::pulse::PastPulse;
use crate::stored::silences::{PastSilence, planned};

/// So many nodes sum up their measurements at the same time.
const AT_ONCE: usize = 12;
/// The name of a side that has no limit.
const ALL: &str = "all nodes";
const COUNTING: &str = "A path counts as down while probes in either direction get no response, or \
    are refused although the target's bot is running. Availability is the share of measured time \
    that paths were up, minus the brief interruptions that the pulse found between probes. Time \
    without data and planned maintenance (a silence set before the outage) aren't counted.";

/// Receives the progress of a report.
pub type Progress<'a> = &'a (dyn Fn(ReportProgress) + Sync);

struct Side {
    name: String,
    nodes: BTreeSet<NodeName>,
    times: Times,
    is_label: bool,
}

impl Side {
    fn of(name: Option<&str>, layout: &Layout) -> Self {
        let (period, single) = (&layout.period, name.and_then(|name| name.parse().ok()));
        let is_node = single.as_ref().is_some_and(|node| layout.node(node, period.end).is_some());
        let label = name.and_then(|name| name.split_once('=')).filter(|_| !is_node);
        let times = match (name, label) {
            (None, _) => layout.members.clone(),
            (_, Some((key, value))) => {
                layout.passing(&layout.members, |node| node.labels.value(key) == Some(value))
            }
            _ => Times::from_iter(single.map(|node| {
                // The layout may lack a node of which there are records.
                let time = layout.members.get(&node).cloned();
                (node, time.unwrap_or_else(|| Spans::from_iter([period.clone()])))
            })),
        };
        let (name, nodes) = (name.unwrap_or(ALL).to_owned(), times.keys().cloned().collect());
        Self { name, nodes, times, is_label: label.is_some() }
    }
}

fn begin(names: &[Option<String>; 2], layout: &Layout) -> ([Side; 2], Quality) {
    let sides = names.each_ref().map(|name| Side::of(name.as_deref(), layout));
    let times = sides.each_ref().map(|side| side.times.clone());
    (sides, Quality::new(times, layout.period.clone(), layout.needs()))
}

/// A check that takes the place of one side, and the other side.
fn service(
    [one, other]: &[Option<String>; 2],
    layout: &Layout,
    snapshot: &Snapshot,
) -> Result<Option<(Side, Service)>, QueryError> {
    for [name, hosts] in [[other, one], [one, other]] {
        let Some(name) = name else { continue };
        let hosts = Side::of(hosts.as_deref(), layout);
        if let Some(service) = Service::called(name, &hosts.nodes, snapshot)? {
            return Ok(Some((hosts, service)));
        }
    }
    Ok(None)
}

/// Refuses sides that have no pair in a layout.
pub async fn check(
    reading: &Reading,
    names: &[Option<String>; 2],
    layout: &Layout,
) -> Result<(), QueryError> {
    let ([one, other], quality) = begin(names, layout);
    let service = service(names, layout, &reading.source.snapshot())?;
    let labelled = Labelled::find(names, layout, &reading.source.snapshot());
    let hosts = service.map(|(hosts, _)| hosts).or(labelled.map(|labelled| labelled.hosts));
    for Side { name, nodes, is_label, .. } in [&one, &other] {
        if hosts.as_ref().is_some_and(|hosts| hosts.name != *name) {
            continue;
        }
        match nodes.first() {
            None if *is_label => {
                return Err(QueryError::NotFound(format!(
                    "no node had the label {name:?} in this period, and no check has it; \
                     canary-bot nodes and canary-bot config show list the labels"
                )));
            }
            Some(node) if name == ALL || has_past(reading, node, layout).await => {}
            _ => return Err(unknown(name)),
        }
    }
    if hosts.is_some() {
        return Ok(());
    }
    if one.nodes.union(&other.nodes).count() < 2 {
        return Err(QueryError::Invalid(
            "both sides are the same node, so there is no path to report on".to_owned(),
        ));
    }
    if !quality.is_required_from(0) && !quality.is_required_from(1) {
        let (one, other) = (one.name, other.name);
        return Err(QueryError::Invalid(format!(
            "the reachability rules require no path between {one} and {other}, so nothing was measured; canary-bot reach shows the rules"
        )));
    }
    Ok(())
}

/// Whether a node is known, or this bot measured it in the period.
async fn has_past(reading: &Reading, node: &NodeName, layout: &Layout) -> bool {
    let (me, minutes) =
        (&reading.source.snapshot().me.name, canary_history::minutes(&layout.period));
    let wanted = Wanted::for_summary(me, Some(node.clone()), &minutes);
    layout.node(node, layout.period.end).is_some()
        || !reading.recall(wanted).await.records.is_empty()
}

/// `names` have passed [`check`].
pub async fn make(
    reading: &Reading,
    names: &[Option<String>; 2],
    period: (Wall, Wall),
    progress: Progress<'_>,
) -> NetworkReport {
    let snapshot = reading.source.snapshot();
    // No silence is longer than this time before the period.
    let records = events_of(reading, &snapshot.me.name, period, OPEN_BEFORE).await;
    let layout = Layout::of(reading, &records, period.0..period.1).await;
    let silences = PastSilence::all(&records, &layout.period);
    match service(names, &layout, &snapshot) {
        Ok(Some((hosts, service))) => {
            drop(records);
            service_check::make(reading, &hosts, &service, &silences, &layout).await
        }
        Ok(None) => {
            let pairs = of_pairs(reading, names, records, &silences, &layout, progress);
            let Some(labelled) = Labelled::find(names, &layout, &snapshot) else {
                return pairs.await;
            };
            let nodes = if labelled.label.nodes.is_empty() { None } else { Some(pairs.await) };
            labelled.report(nodes, reading, &silences, &layout).await
        }
        // The nodes of that time have more checks of this name than the present ones.
        Err(problem) => NetworkReport {
            note: Some(problem.to_string()),
            ..NetworkReport::of(&Figures::default(), Vec::new(), &[], &layout.period)
        },
    }
}

async fn of_pairs(
    reading: &Reading,
    names: &[Option<String>; 2],
    records: Vec<Record>,
    silences: &[PastSilence],
    layout: &Layout,
    progress: Progress<'_>,
) -> NetworkReport {
    let snapshot = reading.source.snapshot();
    let period = (layout.period.start, layout.period.end);
    let (sides, quality) = begin(names, layout);
    let nodes = &sides[0].nodes | &sides[1].nodes;
    let of_sides = sides.each_ref().map(|side| &side.nodes);
    let pulse =
        PastPulse::of((&records, &reading.source.pulse()), of_sides, &layout.period, layout);
    drop(records);
    let (mut incidents, incident_gaps) =
        incidents_of(reading, period, &witnesses(&sides, period)).await;
    let mut other_networks = BTreeSet::new();
    for Episode { incident, .. } in &incidents {
        let blamed = parse_all(incident.blamed_nodes());
        if blamed.is_empty() || !blamed.is_disjoint(&nodes) {
            other_networks.extend(incident.network.clone());
        }
    }
    incidents.retain(|episode| episode.incident.network.is_none() && concerns(episode, &sides));
    let lost = hosts::Lost::new(&incidents, &nodes, silences, layout);
    let mut quality = quality
        .with_lost_hosts(lost.times())
        .with_zones(zones_of(&nodes, layout))
        .with_planned(planned(silences, &nodes, &[], &incidents, layout, &snapshot))
        .with_paused(pulse.pauses())
        .with_first_probe(snapshot.planned_interval);
    let days = quality.days();
    let all = days.iter().map(|day| quality.sources(day).len()).sum();
    let mut done = 0;
    let mut bars = Bars::default();
    for day in days {
        let whole_day = day.start().start()..day.end().plus(1).start();
        quality.set_breaks(pulse.stalls(&nodes, &whole_day, layout));
        let asking = stream::iter(quality.sources(&day))
            .map(|source| async { (reading.summarize(&source).await, source) });
        let mut asking = asking.buffer_unordered(AT_ONCE);
        while let Some((summary, source)) = asking.next().await {
            quality.add(&source, summary);
            done += 1;
            progress(ReportProgress { done, all });
        }
        quality.end_day();
        bars.add_day(&quality, &day, &layout.period);
    }
    let figures = quality.figures();
    if figures.up > 0 && figures.down == 0 && figures.ways.iter().all(|way| way.failures == 0) {
        incidents.retain(|of| of.scattered().is_none_or(|kind| kind == Subkind::LimitExceeded));
    }
    let mut report = NetworkReport {
        directions: directions(&quality, &figures, &sides),
        source: sides[0].name.clone(),
        target: sides[1].name.clone(),
        notices: pulse.notices(),
        breaks: pulse
            .breaks
            .into_iter()
            .map(|(_, found)| found)
            .filter(|found| !found.is_pause())
            .collect(),
        path_availability_ratio: lost.path_availability(&figures),
        hosts: lost.rows(),
        zones: zone_rows(quality.zones(), &mut bars),
        bars: bars.take_overall(),
        incident_gaps,
        away: away(&snapshot, &nodes),
        worst_pair: quality.worst_pair().map(|(nodes, trouble)| pair(nodes, trouble)),
        ..NetworkReport::of(&figures, incidents, silences, &layout.period)
    };
    let mut notes = Vec::from_iter(report.explain_availability().map(str::to_owned));
    for name in other_networks {
        notes.push(format!("The {name} network also had incidents, which are in its own report."));
    }
    notes.extend(sides.iter().filter_map(|side| namesakes(&side.name, &snapshot)));
    report.note = (!notes.is_empty()).then(|| notes.join(" "));
    report
}

impl NetworkReport {
    /// The parts that pairs and services have in common.
    fn of(
        figures: &Figures,
        incidents: Vec<Episode>,
        silences: &[PastSilence],
        period: &Range<Wall>,
    ) -> Self {
        let Figures { pairs, up, down, planned_down, broken, .. } = *figures;
        let of_each = |seconds: f64| seconds / pairs.max(1) as f64;
        let available = up as f64 - broken.as_secs_f64();
        Self {
            pairs,
            from: time(period.start),
            to: time(period.end),
            availability_ratio: (up + down > 0).then(|| available / (up + down) as f64),
            counting: COUNTING.to_owned(),
            down_seconds: of_each(down as f64),
            break_seconds: of_each(broken.as_secs_f64()),
            planned_down_seconds: of_each(planned_down as f64),
            any_down_seconds: figures.any_down,
            measured_ratio: figures.coverage(),
            median_seconds: figures.median.map(|median| median.as_secs_f64()),
            worst_seconds: figures.worst.map(|worst| worst.as_secs_f64()),
            incidents: incidents.into_iter().map(|episode| brief(episode, silences)).collect(),
            ..Self::default()
        }
    }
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

/// One node of each side. Their incidents count, too, as they do in an answer about their pair.
fn witnesses(sides: &[Side; 2], period: (Wall, Wall)) -> Vec<&NodeName> {
    let wanted = if count(&minutes(period)) <= BOTH_VIEWS_MAX { 2 } else { 1 };
    let named = sides.iter().filter(|side| side.name != ALL);
    named.filter_map(|side| side.nodes.first()).take(wanted).collect()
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

pub(crate) fn brief(episode: Episode, silences: &[PastSilence]) -> ReportIncident {
    let is_planned = episode.began_silenced && silences.iter().any(|one| one.precedes(&episode));
    let crate::json::Incident { id, kind, severity, since, closed_at, headline, planned, .. } =
        episode.incident;
    let planned = planned.filter(|_| is_planned);
    ReportIncident { id, kind, severity, since, closed_at, headline, planned }
}
