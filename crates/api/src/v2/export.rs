//! One incident as a single HTML file, for people without access to the mesh.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{Path, Query, State};
use axum::response::{IntoResponse, Response};
use canary_core::{NodeName, Snapshot, Wall, is_invisible};
use canary_history::{Record, when};
use http::header;
use serde::Deserialize;
#[cfg(test)]
use utoipa::IntoParams;

use super::Problem;
use super::episodes::{Episode, Note, events};
use super::history::{Asked, node};
use super::notes::example;
use super::past::{events_of, followed, time_of};
use crate::json::{NodeRoute, PairHistory, Point, RouteTrace};
use crate::server::state::Api;

/// An incident is found if it began at most so many minutes earlier.
const FOUND_WITHIN: i64 = 31 * 24 * 60;
/// The chart has at least this time before and after the incident, and at most a week of it.
const MARGIN: Duration = Duration::from_secs(600);
const SHOWN_MAX: Duration = Duration::from_secs(7 * 24 * 3600);
/// The most changes of the pair, and the most hosts of each side, that are listed.
const LISTED_MAX: usize = 50;
/// The file loads nothing and runs nothing.
const POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'";
const STYLE: &str = "body{font:15px/1.5 system-ui,sans-serif;max-width:56rem;margin:2rem auto;padding:0 1rem;color:#1a1d21;background:#fff}\
    h2{margin-top:2rem;font-size:1.15rem}h3{font-size:1rem;margin-bottom:.3rem}table{border-collapse:collapse}\
    td,th{padding:.2rem 1.5rem .2rem 0;text-align:left;vertical-align:top;border-bottom:1px solid #ddd}\
    svg{width:100%;font-size:12px}small{color:#555}";

#[derive(Debug, Default, Deserialize)]
#[cfg_attr(test, derive(IntoParams))]
#[cfg_attr(test, into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub(super) struct Filter {
    /// An incident that comes back has the same id. This selects the latest one that had begun at a
    /// time. Default: now.
    #[cfg_attr(test, param(example = "now"))]
    at: Option<String>,
}

/// One incident as an HTML file to send to a provider.
///
/// The file has times, addresses, a chart, and the traces from before and during the fault. It has
/// no scripts, tokens or links.
#[cfg_attr(test, utoipa::path(
    get,
    path = "/api/v2/incidents/{id}/export",
    params(("id" = String, Path, description = "The id of the incident."), Filter),
    responses(
        (status = 200, body = String, content_type = "text/html", description = "The file."),
        (status = 404, body = Problem, content_type = "application/problem+json", description = "The bot has no record of this incident."),
        super::views::Refusals
    )
))]
pub(super) async fn export(
    State(api): State<Arc<Api>>,
    id: Result<Path<String>, PathRejection>,
    filter: Result<Query<Filter>, QueryRejection>,
) -> Result<Response, Problem> {
    let (Path(id), Query(Filter { at })) = (id?, filter?);
    let snapshot = api.source.snapshot();
    let now = snapshot.now.wall;
    let at = at.map_or(Ok(now), |at| time_of(&at, now))?;
    let mut records = events_of(&api, &snapshot.me.name, (at, at), FOUND_WITHIN).await;
    // People see times without their fractions.
    let is_it = |of: &Episode| of.incident.id == id && of.since.back(Duration::from_secs(1)) <= at;
    let found = followed(&api, &mut records, at, None, is_it).await.into_iter();
    let episode = found.max_by_key(|episode| episode.since).ok_or_else(|| {
        Problem::not_found(format!(
            "this bot has no incident {id:?} in the 31 days before {} UTC; canary-bot report lists incidents with their ids",
            when::date_time(at)
        ))
    })?;
    let (since, until) = (episode.since, episode.until.unwrap_or(now));
    let route_in = |records: &[Record]| {
        let near = events(records)
            .filter(|event| event.at >= since && event.at.back(MARGIN / 10) <= until);
        let notes = near.filter_map(|event| serde_json::from_str::<Note>(&event.text).ok());
        let routes = notes.filter(|note| note.state.id == id).filter_map(|note| note.route);
        routes.max_by_key(|route| traces(route).count())
    };
    let pairs = &episode.incident.pairs;
    let traced = route_in(&records).map(|route| [route.source, route.target]);
    let pair =
        traced.or(example(&pairs.sources, &pairs.targets).map(|pair| pair.map(String::clone)));
    let mut history = None;
    if let Some([Ok(source), Ok(target)]) =
        pair.map(|pair| pair.map(|name| name.parse::<NodeName>()))
    {
        let margin = MARGIN.max(until.since(since).min(SHOWN_MAX) / 4);
        let length = until.since(since).min(SHOWN_MAX) + margin;
        let end = Wall::from_unix_millis(since.unix_millis() + length.as_millis() as u64);
        let period = (since.back(margin).min(now), end.min(now));
        let asked = Asked { source, target, period, step: None, is_whole: true };
        if let Ok((view, mut of_pair)) = asked.answer(&api).await {
            records.append(&mut of_pair);
            history = Some(view);
        }
    }
    let html = document(&episode, history.as_ref(), route_in(&records).as_ref(), &snapshot);
    let name = format!("attachment; filename=\"incident-{}.html\"", when::date(since));
    let head = [
        (header::CONTENT_TYPE, "text/html; charset=utf-8"),
        (header::CONTENT_SECURITY_POLICY, POLICY),
        (header::CONTENT_DISPOSITION, &*name),
    ];
    Ok((head, html).into_response())
}

/// Any text as HTML.
fn text(text: &str) -> String {
    crate::page::escape(&text.chars().filter(|c| !is_invisible(*c)).collect::<String>())
}

fn wall(time: &str) -> Wall {
    when::parse(time, Wall::default()).unwrap_or_default()
}

fn table<const N: usize>(
    head: Option<[&str; N]>,
    rows: impl IntoIterator<Item = [String; N]>,
) -> String {
    let head = head.map(|head| format!("<tr><th>{}", head.join("<th>"))).unwrap_or_default();
    let rows = rows
        .into_iter()
        .map(|row| format!("\n<tr><td>{}", row.map(|cell| text(&cell)).join("<td>")));
    format!("<table>{head}{}</table>\n", rows.collect::<String>())
}

fn document(
    Episode { since, until, incident }: &Episode,
    history: Option<&PairHistory>,
    route: Option<&NodeRoute>,
    snapshot: &Snapshot,
) -> String {
    let utc = |at: Wall| format!("{} UTC", when::date_time(at));
    let end = until.map_or_else(|| "not yet".to_owned(), utc);
    let lasted = when::length(until.unwrap_or(snapshot.now.wall).since(*since));
    let kind =
        format!("{}, {}, {} confidence", incident.kind, incident.severity, incident.confidence);
    let facts = [
        ("Began", utc(*since)),
        ("Ended", end),
        ("Lasted", lasted),
        ("Kind", kind),
        ("Id", incident.id.clone()),
    ];
    let evidence: String =
        incident.evidence.iter().map(|line| format!("<li>{}", text(line))).collect();
    let mut html = format!(
        "<!doctype html>\n<html lang=\"en\"><meta charset=\"utf-8\"><meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
         <meta http-equiv=\"Content-Security-Policy\" content=\"{POLICY}\">\n<title>{0}</title><style>{STYLE}</style>\n\
         <h1>{0}</h1>\n<p>{1}</p>\n{2}<h2>Evidence</h2><ul>{evidence}</ul>\n",
        text(&incident.headline),
        text(&incident.summary),
        table(None, facts.map(|(name, value)| [name.to_owned(), value])),
    );
    let sides = [("source", &incident.pairs.sources), ("target", &incident.pairs.targets)];
    let hosts = sides.into_iter().flat_map(|(side, names)| {
        let host = move |name: &String| {
            let known = name.parse().ok().and_then(|name| node(snapshot, &name));
            let address =
                known.map_or_else(|| "no longer known".to_owned(), |node| node.target.to_string());
            [side.to_owned(), name.clone(), address]
        };
        let more = names.len().checked_sub(LISTED_MAX).filter(|more| *more > 0);
        let more = more.map(|more| [side.to_owned(), format!("and {more} more"), String::new()]);
        names.iter().take(LISTED_MAX).map(host).chain(more)
    });
    if !incident.pairs.sources.is_empty() {
        html +=
            &format!("<h2>Hosts</h2>{}", table(Some(["Side", "Host", "Present address"]), hosts));
    }
    if let Some(history @ PairHistory { source, target, changes, .. }) = history {
        html += &format!("<h2>Measurements between {} and {}</h2>", text(source), text(target));
        for (from, to, points) in
            [(source, target, &history.points), (target, source, &history.reverse_points)]
        {
            let chart = chart(history, points, *since..until.unwrap_or(snapshot.now.wall));
            html += &format!("<h3>{} → {}</h3>{chart}\n", text(from), text(to));
        }
        html += "<p><small>Blue: median latency. Grey: worst latency. Red: share of failed probes. Orange: share of probes \
                 that had to send a packet again. Shaded: the incident. Times are UTC.</small></p>\n";
        let rows = changes.iter().take(LISTED_MAX).map(|change| {
            let state = change
                .failure
                .as_ref()
                .map_or_else(|| "works".to_owned(), |how| format!("fails: {how}"));
            [utc(wall(&change.at)), format!("{} → {}", change.source, change.target), state]
        });
        if !changes.is_empty() {
            html += &table(Some(["Time", "Direction", "State"]), rows);
        }
    }
    html += "<h2>Traces</h2>\n";
    let mut found: Vec<_> = route.into_iter().flat_map(traces).collect();
    found.sort_by_key(|(_, trace)| wall(&trace.at));
    let summary = route.map_or("No trace of this incident is recorded.", |route| &route.answer);
    html += &format!("<p>{}</p>\n", text(summary));
    for (source, trace) in found {
        let phase = match wall(&trace.at) {
            // Such a trace is of an earlier fault.
            at if at < *since && trace.end != "reached" => continue,
            at if at < *since => "Before",
            at if until.is_none_or(|until| at <= until) => "During",
            _ => "After",
        };
        let hops = trace.hops.iter().zip(1..).map(|(hop, number)| {
            let time = hop.rtt_seconds.map(|seconds| format!("{:.2} ms", seconds * 1e3));
            [
                number.to_string(),
                hop.address.as_deref().unwrap_or("no answer").to_owned(),
                time.unwrap_or_default(),
            ]
        });
        let end =
            ["end".to_owned(), trace.end.clone(), trace.end_address.clone().unwrap_or_default()];
        let RouteTrace { target, target_address, source_port, .. } = trace;
        let about =
            format!("{}, TCP from port {source_port} to {target_address}", utc(wall(&trace.at)));
        html += &format!("<h3>{phase} the fault: {} → {}</h3>", text(source), text(target));
        html += &format!(
            "<small>{}</small>{}",
            text(&about),
            table(Some(["Hop", "Address", "Time"]), hops.chain([end]))
        );
    }
    let by = text(&format!("{} at {}", snapshot.me.name, utc(snapshot.now.wall)));
    html + &format!(
        "<p><small>Each probe is a new TCP connection with one request. Written by canary-bot on {by}.</small></p>\n</html>\n"
    )
}

/// All traces of a route, each with the node that made it.
fn traces(route: &NodeRoute) -> impl Iterator<Item = (&String, &RouteTrace)> {
    let ways = [(&route.source, &route.there), (&route.target, &route.back)];
    ways.into_iter().flat_map(|(source, way)| {
        way.before.iter().chain(&way.now).map(move |trace| (source, trace))
    })
}

/// The latencies and failures of one direction as SVG.
fn chart(history: &PairHistory, points: &[Point], incident: std::ops::Range<Wall>) -> String {
    let (left, width, height) = (70.0, 760.0, 130.0);
    let (from, to) = (wall(&history.from), wall(&history.to));
    let scale = width / to.since(from).as_secs_f64().max(1.0);
    let x = |at: Wall| left + at.min(to).since(from).as_secs_f64() * scale;
    let top = points.iter().filter_map(|point| point.worst_seconds).fold(1e-4, f64::max);
    let (begin, end) = (x(incident.start), x(incident.end));
    let mut svg = format!(
        "<svg viewBox=\"0 -10 880 160\" role=\"img\" aria-label=\"Latency and failed probes\">\
         <path d=\"M{begin:.1} 0H{end:.1}V{height}H{begin:.1}z\" fill=\"#f6e7c8\"/>"
    );
    let mut lines = [String::new(), String::new()];
    for point in points {
        let next =
            Wall::from_unix_millis(wall(&point.at).unix_millis() + history.step_seconds * 1_000);
        let (begin, end) = (x(wall(&point.at)), x(next));
        let attempts = f64::from(point.attempts.max(1));
        let failed =
            if point.state == "failed" { 1.0 } else { f64::from(point.failures) / attempts };
        let lossy = (failed + f64::from(point.retransmissions) / attempts).min(1.0);
        for (share, colour) in
            [(lossy, "#f0a94b"), (failed, "#e5737a")].into_iter().filter(|bar| bar.0 > 0.0)
        {
            let y = height * (1.0 - share);
            svg += &format!(
                "<path d=\"M{begin:.1} {y:.1}H{end:.1}V{height}H{begin:.1}z\" fill=\"{colour}\"/>"
            );
        }
        for (line, seconds) in lines.iter_mut().zip([point.worst_seconds, point.median_seconds]) {
            line.extend(seconds.map(|seconds| {
                format!("M{begin:.1} {:.1}H{end:.1}", height * (1.0 - seconds / top))
            }));
        }
    }
    for (line, colour) in lines.iter().zip(["#999", "#1f62c4"]) {
        svg += &format!("<path d=\"{line}\" stroke=\"{colour}\" stroke-width=\"2\"/>");
    }
    let decimals = if top < 0.01 { 2 } else { 0 };
    let [first, last] = [from, to].map(when::date_time);
    svg + &format!(
        "<path d=\"M{left} 0V{height}h{width}V0\" fill=\"none\" stroke=\"#777\"/><text x=\"{left}\" y=\"146\">{first}</text>\
         <text x=\"835\" y=\"4\">100 %</text><g text-anchor=\"end\"><text x=\"830\" y=\"146\">{last}</text>\
         <text x=\"65\" y=\"4\">{:.decimals$} ms</text><text x=\"65\" y=\"{height}\">0</text></g></svg>",
        top * 1e3
    )
}
