//! How good the network was: between two nodes, between two groups, or in the whole mesh.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::Extension;
use axum::body::Body;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Query, State};
use axum::response::{IntoResponse, Response};
use canary_core::{NodeName, Snapshot, Wall};
use canary_history::{Figures, Needs, Quality, Summary, Wanted, when};
use canary_insight::Subkind;
use futures_util::{StreamExt as _, stream};
use http::{HeaderMap, header};
use serde::Deserialize;
use tokio::sync::watch;
#[cfg(test)]
use utoipa::IntoParams;

use super::episodes::Episode;
use super::past::{away, events_of, incidents_of, node, period_of, unknown};
use super::pulse::PastPulse;
use super::questions::{Permit, apart};
use super::{BOTH_VIEWS_MAX, count};
use crate::json::{NetworkReport, ReportDirection, ReportIncident, ReportProgress};
use crate::state::Api;
use crate::v2::Problem;
use crate::v2::live::spell;
use crate::v2::response::{CSV, EVENT_STREAM, answer, preferred};
use crate::v2::views::time;

/// The period if the request names none.
const USUAL_PERIOD: Duration = Duration::from_secs(24 * 3600);
/// So many nodes sum up their measurements at the same time.
const AT_ONCE: usize = 12;
/// The progress is sent at least so often.
const REPEATED_AFTER: Duration = Duration::from_secs(2);
/// The name of a side that has no limit.
const ALL: &str = "all nodes";
const COUNTING: &str = "A pair is down in each second in which a probe in either direction got no answer, or was refused while the bot of its target ran. \
    Availability is the share of the measured seconds of all pairs in which they were not down. Seconds that were not measured, or down during a silence, count neither way.";

#[derive(Debug, Default, Deserialize)]
#[cfg_attr(test, derive(IntoParams))]
#[cfg_attr(test, into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub(crate) struct Filter {
    /// One side: a node, or the nodes that have a label now, such as `zone=a`. Default: all nodes.
    source: Option<String>,
    /// The other side. Default: all nodes.
    target: Option<String>,
    /// A month, such as `2026-11` or `2026-11 Europe/Berlin`, in place of `from` and `to`.
    #[cfg_attr(test, param(example = "now/M"))]
    month: Option<String>,
    /// The begin of the period, as for `/api/v2/history`. Default: a day before the end.
    #[cfg_attr(test, param(example = "-2h"))]
    from: Option<String>,
    /// The end of the period. Default: now.
    #[cfg_attr(test, param(example = "now"))]
    to: Option<String>,
}

/// How good the network was: availability, latency, lost packets and incidents.
///
/// With `Accept: text/csv` the answer is CSV. A report about large groups takes time. With
/// `Accept: text/event-stream`, events `progress` with `done` and `all` come first, and then
/// `report` with the JSON and `csv` with the CSV as a string.
#[cfg_attr(test, utoipa::path(
    get,
    path = "/api/v2/report",
    params(Filter),
    responses(
        (status = 200, content((NetworkReport = "application/json"), (String = "text/csv"), (String = "text/event-stream"))),
        (status = 404, body = Problem, content_type = "application/problem+json", description = "No node has this name or label."),
        crate::v2::views::Refusals
    )
))]
pub(crate) async fn report(
    State(api): State<Arc<Api>>,
    Extension(permit): Extension<Permit>,
    headers: HeaderMap,
    filter: Result<Query<Filter>, QueryRejection>,
) -> Result<Response, Problem> {
    let Query(Filter { source, target, month, from, to }) = filter?;
    if month.is_some() && (from.is_some() || to.is_some()) {
        return Err(Problem::bad_request("give either a month, or from and to"));
    }
    let now = api.source.snapshot().now.wall;
    let period = match month {
        Some(month) => when::parse_month(&month, now)
            .map_err(|error| Problem::bad_request(error.to_string()))?,
        None => period_of(from.as_deref(), to.as_deref(), USUAL_PERIOD, now)?,
    };
    let sides = [side(&api, source, period).await?, side(&api, target, period).await?];
    if sides[0].nodes.union(&sides[1].nodes).count() < 2 {
        return Err(Problem::bad_request("there is no pair: both sides have only the same node"));
    }
    let quality = Quality::new(sides.each_ref().map(|side| side.nodes.clone()), period.0..period.1)
        .with_needs(Needs::of(&api.source.snapshot()));
    if quality.figures().pairs == 0 {
        let (one, other) = (&sides[0].name, &sides[1].name);
        return Err(Problem::bad_request(format!(
            "no pair between {one} and {other} is required, so none is measured; canary-bot reach shows the rules"
        )));
    }
    let (progress, latest) = watch::channel(String::new());
    let kind = preferred(&headers, &[CSV, EVENT_STREAM]);
    if kind != EVENT_STREAM {
        let report = make(&api, quality, sides, period, &progress).await;
        return Ok(match kind {
            CSV => {
                ([(header::CONTENT_TYPE, "text/csv; charset=utf-8")], report.csv()).into_response()
            }
            _ => answer(&headers, &report),
        });
    }
    let making = apart(async move {
        let _permit = permit;
        let report = make(&api, quality, sides, period, &progress).await;
        spell("report", None, &report) + &spell("csv", None, &report.csv())
    });
    let steps = stream::unfold(latest, |mut latest| async move {
        // A client ends a request that is silent for long, as while many incidents are read.
        tokio::time::timeout(REPEATED_AFTER, latest.changed()).await.unwrap_or(Ok(())).ok()?;
        let step = latest.borrow_and_update().clone();
        Some((step, latest))
    });
    let events = steps.chain(stream::once(making).map(Option::unwrap_or_default));
    let head = [("content-type", EVENT_STREAM), ("x-accel-buffering", "no")];
    Ok((head, Body::from_stream(events.map(Ok::<_, Infallible>))).into_response())
}

struct Side {
    name: String,
    nodes: BTreeSet<NodeName>,
}

async fn side(api: &Api, name: Option<String>, period: (Wall, Wall)) -> Result<Side, Problem> {
    let snapshot = api.source.snapshot();
    let Some(name) = name else {
        return Ok(Side { name: ALL.to_owned(), nodes: labelled(&snapshot, None) });
    };
    let single = name.parse::<NodeName>().ok();
    let nodes = match (single, name.split_once('=')) {
        (Some(single), _) if node(&snapshot, &single).is_some() => BTreeSet::from([single]),
        (_, Some(label)) => labelled(&snapshot, Some(label)),
        // A node that is gone has a past, too.
        (Some(gone), None) if has_record(api, &gone, period).await => BTreeSet::from([gone]),
        _ => return Err(unknown(&name)),
    };
    match nodes.is_empty() {
        true => Err(Problem::not_found(format!(
            "no node has the label {name:?}; canary-bot nodes or /api/v2/nodes lists all"
        ))),
        false => Ok(Side { name, nodes }),
    }
}

fn labelled(snapshot: &Snapshot, label: Option<(&str, &str)>) -> BTreeSet<NodeName> {
    let all = snapshot.nodes().map(|member| &member.record).chain([&snapshot.me]);
    let wanted =
        all.filter(|node| label.is_none_or(|(key, value)| node.labels.value(key) == Some(value)));
    wanted.map(|node| node.name.clone()).collect()
}

async fn has_record(api: &Api, gone: &NodeName, (from, to): (Wall, Wall)) -> bool {
    let (me, minutes) = (&api.source.snapshot().me.name, canary_history::minutes(&(from..to)));
    let wanted = Wanted::for_summary(me, Some(gone.clone()), &minutes);
    !api.source.recall(wanted).await.records.is_empty()
}

async fn make(
    api: &Api,
    quality: Quality,
    sides: [Side; 2],
    period: (Wall, Wall),
    progress: &watch::Sender<String>,
) -> NetworkReport {
    let mut quality =
        quality.with_planned(crate::v2::history::silences::planned_of(api, period).await);
    let (days, sources) = (quality.days(), quality.sources());
    let (mut done, all) = (0, days.len() * sources.len());
    for day in days {
        let asking = stream::iter(sources.clone()).map(|(source, target)| {
            let (bot, day) = (Arc::clone(&api.source), day.clone());
            async move {
                // The minutes of one pair are cheaper than a summary of all pairs.
                let summary = match target {
                    None => bot.summarize(source.clone(), day).await,
                    target => {
                        let wanted = Wanted::for_summary(&source, target, &day);
                        Summary::of(&day, bot.recall(wanted).await.records)
                    }
                };
                (source, summary)
            }
        });
        let mut asking = asking.buffer_unordered(AT_ONCE);
        while let Some((source, summary)) = asking.next().await {
            quality.add(&source, summary);
            done += 1;
            progress.send_replace(spell("progress", None, &ReportProgress { done, all }));
        }
        quality.end_day();
    }
    let figures @ Figures { pairs, up, down, planned_down, .. } = quality.figures();
    let pulse = past_pulse(api, &sides, period).await;
    let (mut incidents, incident_gaps) =
        incidents_of(api, period, &witnesses(&sides, period)).await;
    incidents.retain(|episode| concerns(episode, &sides));
    if up > 0 && down == 0 && figures.ways.iter().all(|way| way.failures == 0) {
        incidents.retain(|of| of.scattered().is_none_or(|kind| kind == Subkind::LimitExceeded));
    }
    let seconds = period.1.unix_millis().div_ceil(1_000) - period.0.unix_millis() / 1_000;
    NetworkReport {
        directions: directions(&quality, &sides),
        source: sides[0].name.clone(),
        target: sides[1].name.clone(),
        pairs,
        from: time(period.0),
        to: time(period.1),
        availability_ratio: (up + down > 0).then(|| up as f64 / (up + down) as f64),
        counting: COUNTING.to_owned(),
        down_seconds: down as f64 / pairs as f64,
        planned_down_seconds: planned_down as f64 / pairs as f64,
        any_down_seconds: figures.any_down,
        measured_ratio: (up + down + planned_down) as f64 / (pairs * seconds) as f64,
        median_seconds: figures.median.map(|median| median.as_secs_f64()),
        worst_seconds: figures.worst.map(|worst| worst.as_secs_f64()),
        incidents: incidents.into_iter().map(brief).collect(),
        notices: pulse.notices(),
        breaks: pulse
            .breaks
            .into_iter()
            .map(|(_, found)| found)
            .filter(|found| !found.is_pause())
            .collect(),
        incident_gaps,
        away: away(&api.source.snapshot(), sides[0].nodes.union(&sides[1].nodes)),
    }
}

/// One node of each side. Their incidents count, too, as they do in an answer about their pair.
fn witnesses(sides: &[Side; 2], period: (Wall, Wall)) -> Vec<&NodeName> {
    let wanted = if count(period) <= BOTH_VIEWS_MAX { 2 } else { 1 };
    let named = sides.iter().filter(|side| side.name != ALL);
    named.filter_map(|side| side.nodes.first()).take(wanted).collect()
}

async fn past_pulse(api: &Api, sides: &[Side; 2], period: (Wall, Wall)) -> PastPulse {
    let snapshot = api.source.snapshot();
    let records = events_of(api, &snapshot.me.name, period, 1).await;
    let sides = sides.each_ref().map(|side| &side.nodes);
    PastPulse::of((&records, &api.source.pulse()), sides, &(period.0..period.1), &snapshot)
}

fn directions(quality: &Quality, sides: &[Side; 2]) -> Vec<ReportDirection> {
    let figures = quality.figures();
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

fn brief(Episode { incident, .. }: Episode) -> ReportIncident {
    let crate::json::Incident { id, kind, severity, since, closed_at, headline, planned, .. } =
        incident;
    ReportIncident { id, kind, severity, since, closed_at, headline, planned }
}
