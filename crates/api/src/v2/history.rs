//! The past of one pair, and whether the network was the cause of a problem.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::rejection::QueryRejection;
use axum::extract::{Query, State};
use axum::response::Response;
use canary_core::{LatencyCode, NodeName, Wall};
use canary_history::{
    Finding, History, Incident as Known, IncidentKind, Minute, Question, Sample, USUAL_MINUTES,
    Wanted, first_record, when,
};
use canary_insight::Kind;
use http::HeaderMap;
use serde::Deserialize;
#[cfg(test)]
use utoipa::IntoParams;

use super::Problem;
use super::past::{Past, episodes, minutes, period_of};
use super::response::answer;
use super::stored_events::{self, Episode};
use super::views::{time, word};
use crate::Recalled;
use crate::json::{
    Gap, NoticeableFault, Others, PairChanged, PairHistory, PastMeasured, Point, Unanswered,
};
use crate::server::state::Api;

/// The period if the request names none.
const USUAL_PERIOD: Duration = Duration::from_secs(3600);
/// Without a step, a response has about this many points.
const POINTS: u32 = 720;
/// Two marks with one text are the same if their times differ by fewer milliseconds.
const SAME_MARK: u64 = 5_000;
/// The most points that a request may ask for.
const POINTS_MAX: u32 = 10_000;

#[derive(Debug, Default, Deserialize)]
#[cfg_attr(test, derive(IntoParams))]
#[cfg_attr(test, into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub(super) struct Filter {
    /// The node that measures.
    source: String,
    /// The node that is measured.
    target: String,
    /// The begin of the period, such as `02:40`, `yesterday 02:40`, `-2h` or RFC 3339. Times
    /// without an offset are UTC. Default: an hour before the end, or the first record of the pair
    /// if that is later.
    #[cfg_attr(test, param(example = "-2h"))]
    from: Option<String>,
    /// The end of the period. Default: now.
    #[cfg_attr(test, param(example = "now"))]
    to: Option<String>,
    /// The time from one point to the next, in whole minutes, such as `5m`. Default: short enough
    /// for about 720 points.
    #[cfg_attr(test, param(example = "1m"))]
    step: Option<String>,
}

/// The past of one pair, and whether the network was the cause of a problem.
///
/// The bot combines its own records with those of the source, and with copies of other bots if the
/// source does not answer. `answer` begins with "Not the network", "It was the network" or
/// "Unknown".
#[cfg_attr(test, utoipa::path(
    get,
    path = "/api/v2/history",
    params(Filter),
    responses(
        (status = 200, body = PairHistory),
        (status = 404, body = Problem, content_type = "application/problem+json", description = "No node has this name, now or in the record."),
        super::views::Refusals
    )
))]
pub(super) async fn history(
    State(api): State<Arc<Api>>,
    headers: HeaderMap,
    filter: Result<Query<Filter>, QueryRejection>,
) -> Result<Response, Problem> {
    let Query(Filter { source, target, from, to, step }) = filter?;
    let now = api.source.snapshot().now.wall;
    let period = period_of(from.as_deref(), to.as_deref(), USUAL_PERIOD, now)?;
    let span = minutes(period);
    let count = span.end().0 - span.start().0 + 1;
    let step = match step {
        Some(text) => step_of(&text, count)?,
        None => count.div_ceil(POINTS),
    };
    let is_whole = from.is_some();
    let unknown = |name: &str| {
        Problem::not_found(format!("no node is called {name:?}; /api/v2/nodes lists all"))
    };
    let name = |text: &str| text.parse::<NodeName>().map_err(|_| unknown(text));
    let (source, target) = (name(&source)?, name(&target)?);
    if source == target {
        let detail = "source and target are the same node; a node does not measure itself";
        return Err(Problem::bad_request(detail));
    }
    let wanted = |source: &NodeName, target: &NodeName| Wanted {
        minutes: span.start().plus(-USUAL_MINUTES)..=*span.end(),
        source: Some(source.clone()),
        target: Some(target.clone()),
        events: true,
        nodes: false,
    };
    let (there, back) = tokio::join!(
        api.source.recall(wanted(&source, &target)),
        api.source.recall(wanted(&target, &source)),
    );
    let mut histories = (
        History::of(&there.records, &source, &target),
        History::of(&back.records, &target, &source),
    );
    let is_known = |name: &NodeName| {
        let snapshot = api.source.snapshot();
        snapshot.me.name == *name || snapshot.member(name).is_some()
    };
    if histories.0.samples.is_empty() && histories.1.samples.is_empty() {
        for name in [&source, &target] {
            if !is_known(name) {
                return Err(unknown(name.as_str()));
            }
        }
    }
    // Before a new pair was measured, there was nothing to record.
    let first = first_record(&histories.0, &histories.1);
    let first = first.filter(|first| !is_whole && period.0 < *first && *first <= period.1);
    let (period, span) = match first {
        Some(first) => ((first, period.1), minutes((first, period.1))),
        None => (period, span),
    };
    let records: Vec<_> = there.records.iter().chain(&back.records).cloned().collect();
    let events = || stored_events::events(&records);
    let stops = events().filter(|(_, event)| {
        event.kind == "node_left" && event.node.as_deref() == Some(target.as_str())
    });
    histories.0.stops = stops.map(|(at, _)| at).collect();
    let mut incidents = episodes(&records, &api.source.report(), now);
    incidents.retain(|incident| {
        incident.overlaps(period) && incident.concerns(source.as_str(), target.as_str())
    });
    let known: Vec<_> = incidents.iter().map(known).collect();
    let usual = histories.0.usual(&span);
    let asked = canary_history::period(period.0, period.1);
    let question = Question { source: &source, target: &target, period: asked, usual };
    let finding = canary_history::answer(&question, &histories.0, &histories.1, &known);
    let others = match finding.failed_at {
        Some(at) => Some(Others::of(&Past::measured(&api, at.min(now)).await, &source, &target)),
        None => None,
    };
    let marks =
        events().filter(|(at, event)| event.kind == "mark" && (period.0..=period.1).contains(at));
    let mut marks: Vec<_> = marks.collect();
    marks.sort_by_key(|(at, _)| *at);
    // Other bots have the same mark with a time by their own clocks.
    marks.dedup_by(|(at, mark), (before, same)| {
        mark.text == same.text && at.unix_millis() - before.unix_millis() < SAME_MARK
    });
    let view = PairHistory {
        source: source.to_string(),
        target: target.to_string(),
        from: time(period.0),
        to: time(period.1),
        cause: finding.cause.as_str().to_owned(),
        answer: match first {
            Some(first) => {
                let begun = when::clock(first, Minute::of(first).start() != first);
                match finding.sentence.as_str() {
                    "Not the network." => {
                        format!("Not the network since {begun}. There is no earlier record.")
                    }
                    sentence => format!("{sentence} The record begins at {begun}."),
                }
            }
            None => finding.sentence.clone(),
        },
        measured: PastMeasured::of(&finding),
        usual_seconds: seconds(finding.usual),
        noticeable: finding.noticeable.map(|noticeable| NoticeableFault {
            break_seconds: noticeable.break_of.as_secs_f64(),
            loss_ratio: noticeable.loss_ratio,
        }),
        gaps: finding.gaps.iter().map(Gap::of).collect(),
        others,
        changes: changes(&histories, period),
        incidents: incidents.into_iter().map(|episode| episode.incident).collect(),
        marks: marks.into_iter().map(|(_, mark)| mark).collect(),
        step_seconds: u64::from(step) * 60,
        points: points(&histories.0, &span, step),
        reverse_points: points(&histories.1, &span, step),
        // Earlier records are only needed for the usual latency.
        unanswered: match finding.gaps.is_empty() {
            true => Vec::new(),
            false => unanswered(there, back),
        },
    };
    Ok(answer(&headers, &view))
}

fn step_of(text: &str, minutes: u32) -> Result<u32, Problem> {
    let step = when::period(text).ok_or_else(|| {
        Problem::bad_request(format!(
            "{text:?} is no length of time; write a step such as 1m, 15m or 1h"
        ))
    })?;
    let step = u32::try_from(step.as_secs() / 60).unwrap_or(u32::MAX).max(1);
    if minutes.div_ceil(step) > POINTS_MAX {
        let detail = format!("that is more than {POINTS_MAX} points; choose a longer step");
        return Err(Problem::bad_request(detail));
    }
    Ok(step)
}

fn known(Episode { since, until, incident }: &Episode) -> Known {
    let kind = incident.known_kind().map_or(IncidentKind::Other, |kind| match kind {
        Kind::BotDown => IncidentKind::BotDown,
        Kind::NodeUnreachable => IncidentKind::NodeUnreachable,
        Kind::HostCutOff => IncidentKind::HostCutOff,
        Kind::PathFailing | Kind::OneWay | Kind::InboundBroken | Kind::OutboundBroken => {
            IncidentKind::TargetRuns
        }
        Kind::Partition
        | Kind::NodeLossy
        | Kind::GroupLossy
        | Kind::PathLossy
        | Kind::NodeSlow
        | Kind::GroupSlow
        | Kind::PathSlow
        | Kind::ObserverUnreliable
        | Kind::CertificateExpiring
        | Kind::NameConflict
        | Kind::TargetUnanswered
        | Kind::VersionSkew
        | Kind::OriginalStuck => IncidentKind::Other,
    });
    Known { kind, since: *since, until: *until, summary: incident.summary.clone() }
}

fn seconds(time: Option<Duration>) -> Option<f64> {
    time.map(|time| time.as_secs_f64())
}

fn changes((there, back): &(History, History), (from, to): (Wall, Wall)) -> Vec<PairChanged> {
    let mut changes: Vec<_> = there.changes.iter().chain(&back.changes).collect();
    changes.retain(|change| (from..=to).contains(&change.at));
    changes.sort_unstable();
    let changed = |change: &canary_history::Change| PairChanged {
        at: time(change.at),
        source: change.source.to_string(),
        target: change.target.to_string(),
        failure: change.failure.map(word),
    };
    changes.into_iter().map(changed).collect()
}

fn points(history: &History, span: &std::ops::RangeInclusive<Minute>, step: u32) -> Vec<Point> {
    let mut steps: BTreeMap<u32, Vec<Sample>> = BTreeMap::new();
    for (minute, sample) in history.samples.range(span.clone()) {
        steps.entry((minute.0 - span.start().0) / step).or_default().push(*sample);
    }
    let point = |(number, samples): (u32, Vec<Sample>)| {
        let failing = samples.iter().filter(|sample| sample.is_failed()).count();
        let is_troubled =
            samples.iter().any(|sample| sample.failures > 0 || sample.failure.is_some());
        let state = match (failing, is_troubled) {
            (failing, _) if failing == samples.len() => "failed",
            (_, true) => "mixed",
            _ => "ok",
        };
        let latencies = || samples.iter().filter_map(|sample| sample.latency);
        let mut medians: Vec<_> = latencies().map(|latency| latency.median).collect();
        medians.sort_unstable();
        let worst = latencies().map(|latency| latency.worst);
        let sum = |part: fn(&Sample) -> u16| samples.iter().map(part).fold(0, u16::saturating_add);
        Point {
            at: time(span.start().plus(i64::from(number * step)).start()),
            state: state.to_owned(),
            failure: samples.iter().rev().find_map(|sample| sample.failure).map(word),
            median_seconds: seconds(
                medians.get(medians.len() / 2).copied().map(LatencyCode::decode),
            ),
            worst_seconds: seconds(worst.max().map(LatencyCode::decode)),
            attempts: sum(|sample| sample.attempts),
            failures: sum(|sample| sample.failures),
            retransmissions: sum(|sample| sample.losses),
        }
    };
    steps.into_iter().map(point).collect()
}

fn unanswered(there: Recalled, back: Recalled) -> Vec<Unanswered> {
    let both: BTreeMap<_, _> = there.unanswered.into_iter().chain(back.unanswered).collect();
    let each = |(node, why): (NodeName, String)| Unanswered { node: node.to_string(), why };
    both.into_iter().map(each).collect()
}

impl PastMeasured {
    fn of(finding: &Finding) -> Self {
        Self {
            attempts: finding.attempts,
            failures: finding.failures,
            retransmissions: finding.losses,
            median_seconds: seconds(finding.median),
            worst_seconds: seconds(finding.worst),
        }
    }
}

impl Others {
    fn of(past: &Past, source: &NodeName, target: &NodeName) -> Self {
        let index = |name| past.nodes.iter().position(|(known, _)| known == name);
        let (from, to) = (index(source), index(target));
        let mut others = Self {
            at: time(past.at),
            reached_target: 0,
            missed_target: 0,
            reached_by_source: 0,
            missed_by_source: 0,
        };
        for (row, cells) in past.rows.iter().enumerate() {
            for (column, cell) in cells.iter().flatten().enumerate() {
                let count = match cell.state {
                    _ if Some(row) == from && Some(column) == to => continue,
                    Some(None) if Some(column) == to => &mut others.reached_target,
                    Some(Some(_)) if Some(column) == to => &mut others.missed_target,
                    Some(None) if Some(row) == from => &mut others.reached_by_source,
                    Some(Some(_)) if Some(row) == from => &mut others.missed_by_source,
                    _ => continue,
                };
                *count += 1;
            }
        }
        others
    }
}
