//! One incident: its route, and a single HTML file for people without access to the mesh.

mod alerts;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{Path, Query, State};
use axum::response::{IntoResponse, Response};
use canary_core::check_path::has_path;
use canary_core::joiners::is_unprintable;
use canary_core::{Snapshot, Wall};
use canary_history::{Answer, when};
use http::{HeaderMap, header};
use serde::Deserialize;
#[cfg(test)]
use utoipa::IntoParams;

use super::Problem;
use super::history::episodes::Episode;
use super::history::past::{find, incidents_of, node, time_of};
use super::history::questions::{DAYS_MIN, Questions, REPORT_DAYS, Reading};
use super::history::service_check::measuring;
use super::history::service_name::Service;
use super::history::{Answered, Asked};
use super::notes::{example, route_of};
use super::response::answer;
use super::route::between;
use crate::json::{Incident, NodeRoute, PairHistory, Point, RouteTrace};
use crate::state::Api;

/// The chart has at least this time before and after the incident, and at most a week of it.
const MARGIN: Duration = Duration::from_secs(600);
const SHOWN_MAX: Duration = Duration::from_secs(7 * 24 * 3600);
/// The most changes of the pair, and the most hosts of each side, that are listed.
const LISTED_MAX: usize = 50;
/// The chart of a service is that of the first of so many hosts whose record shows the fault.
const HOSTS_TRIED_MAX: usize = 9;
/// The latest incident of a check is looked for in this time.
const LATEST_WITHIN: Duration = Duration::from_secs(31 * 24 * 3600);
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
    params(("id" = String, Path, description = "The id of the incident or of its alert, or the name of a check for its latest incident."), Filter),
    responses(
        (status = 200, body = String, content_type = "text/html", description = "The file."),
        (status = 404, body = Problem, content_type = "application/problem+json", description = "The bot has no record of this incident."),
        super::views::Refusals
    )
))]
pub(super) async fn export(
    State(api): State<Arc<Api>>,
    State(questions): State<Questions>,
    id: Result<Path<String>, PathRejection>,
    filter: Result<Query<Filter>, QueryRejection>,
) -> Result<Response, Problem> {
    let (Path(id), Query(Filter { at })) = (id?, filter?);
    let now = api.source.snapshot().now.wall;
    let at = at.map_or(Ok(now), |at| time_of(&at, now))?;
    questions.ask(REPORT_DAYS, |reading| file(reading, id, at)).await
}

async fn file(reading: Reading, id: String, at: Wall) -> Result<Response, Problem> {
    let snapshot = reading.source.snapshot();
    let now = snapshot.now.wall;
    let called = Service::called(&id, &BTreeSet::new(), &snapshot)?;
    let id = match &called {
        Some(service) => latest_about(&reading, service, at).await?,
        None => id,
    };
    let (mut episode, mut records, namesakes) = alerts::find_incident(&reading, &id, at).await?;
    // A later silence makes no fault planned. The last line of the evidence is about it.
    if episode.incident.planned.take_if(|_| !episode.began_silenced).is_some() {
        let incident = &mut episode.incident;
        incident.evidence.pop();
        if let Some(summary) = incident.summary_parts().summary_without_silence {
            incident.summary = summary;
        }
    }
    if let Some(network) = &episode.incident.network {
        let detail = format!("this incident is on the network {network}; add --network {network}");
        return Err(Problem::not_found(detail));
    }
    let (since, until) = (episode.since, episode.until.unwrap_or(now));
    let traced = route_of(&records, &episode, now)
        .and_then(|route| Some([route.source.parse().ok()?, route.target.parse().ok()?]));
    let mut pairs = Vec::from_iter(traced.or_else(|| example(&episode.incident, &snapshot)));
    let mut checks = episode.victims.checks.iter().filter(|check| has_path(check));
    if let Some(check) = checks.find(|check| called.as_ref().is_none_or(|of| of.was(check))) {
        let mut hosts = measuring(check, &snapshot);
        if let Some(victims) = &episode.victims.hosts {
            hosts.retain(|host| victims.contains(host));
            hosts.extend(victims.iter().cloned());
        }
        let hosts = hosts.into_iter().take(HOSTS_TRIED_MAX);
        pairs.extend(hosts.filter_map(|host| Some([host, check.as_str().parse().ok()?])));
    }
    let mut history: Option<PairHistory> = None;
    for [source, target] in pairs {
        // A service may have been well for some of its hosts.
        if history.as_ref().is_some_and(|view| view.cause == Answer::Network.as_str()) {
            break;
        }
        let margin = MARGIN.max(until.since(since).min(SHOWN_MAX) / 4);
        let length = until.since(since).min(SHOWN_MAX) + margin;
        let end = Wall::from_unix_millis(since.unix_millis() + length.as_millis() as u64);
        let period = (since.back(margin).min(now), end.min(now));
        let asked = Asked { source, target, period, step: None, is_whole: true };
        if let Ok(Answered { view, mut events, .. }) = asked.answer(&reading).await {
            records.append(&mut events);
            history = Some(view);
        }
    }
    let route = route_of(&records, &episode, now);
    let mut html = document(&episode, history.as_ref(), route.as_ref(), &snapshot);
    if namesakes > 1 {
        let since = when::date_time(since);
        html += &format!(
            "<!-- {namesakes} incidents have this id; this one began at {since} UTC -->\n"
        );
    }
    let name = format!("attachment; filename=\"incident-{}.html\"", when::date(since));
    let head = [
        (header::CONTENT_TYPE, "text/html; charset=utf-8"),
        (header::CONTENT_SECURITY_POLICY, POLICY),
        (header::CONTENT_DISPOSITION, &*name),
    ];
    Ok((head, html).into_response())
}

/// The id of the latest incident about a check that had begun at a time.
async fn latest_about(reading: &Reading, service: &Service, at: Wall) -> Result<String, Problem> {
    let (mut episodes, _) = incidents_of(reading, (at.back(LATEST_WITHIN), at), &[]).await;
    episodes.retain(|episode| episode.victims.checks.iter().any(|check| service.was(check)));
    let latest = episodes.into_iter().max_by_key(|episode| episode.since).ok_or_else(|| {
        Problem::not_found(format!(
            "{} had no incident in 31 days; canary-bot report shows its figures",
            service.check
        ))
    })?;
    Ok(latest.incident.id)
}

/// The route of one pair of an incident.
///
/// It is traced now if the incident is open. With `at`, it is the one that was recorded.
#[cfg_attr(test, utoipa::path(
    get,
    path = "/api/v2/incidents/{id}/route",
    params(("id" = String, Path, description = "The id of the incident."), Filter),
    responses(
        (status = 200, body = NodeRoute),
        (status = 404, body = Problem, content_type = "application/problem+json", description = "The bot has no route of this incident."),
        super::views::Refusals
    )
))]
pub(super) async fn incident_route(
    State(api): State<Arc<Api>>,
    State(questions): State<Questions>,
    headers: HeaderMap,
    id: Result<Path<String>, PathRejection>,
    filter: Result<Query<Filter>, QueryRejection>,
) -> Result<Response, Problem> {
    let (Path(id), Query(Filter { at })) = (id?, filter?);
    let (snapshot, report) = (api.source.snapshot(), api.source.report());
    let open = report.open.iter().find(|open| at.is_none() && open.id.to_string() == id);
    if let Some([source, target]) = open.and_then(|open| example(&Incident::of(open), &snapshot)) {
        return Ok(answer(&headers, &between(&*api.source, &source, &target).await));
    }
    let now = snapshot.now.wall;
    let at = at.map_or(Ok(now), |at| time_of(&at, now))?;
    let work = |reading| async move {
        let (episode, records, _) = find(&reading, &id, at).await?;
        let route = route_of(&records, &episode, now)
            .ok_or_else(|| Problem::not_found("this bot has no route of this incident"))?;
        Ok(answer(&headers, &route))
    };
    questions.ask(DAYS_MIN, work).await
}

/// Any text as HTML.
fn text(text: &str) -> String {
    crate::html::escape(&text.chars().filter(|c| !is_unprintable(*c)).collect::<String>())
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
    episode @ Episode { since, until, incident, .. }: &Episode,
    history: Option<&PairHistory>,
    route: Option<&NodeRoute>,
    snapshot: &Snapshot,
) -> String {
    let utc = |at: Wall| format!("{} UTC", when::date_time(at));
    let end = until.map_or_else(|| "not yet".to_owned(), utc);
    let lasted = when::lasted(*since, until.unwrap_or(snapshot.now.wall));
    let facts = [
        ("Began", utc(*since)),
        ("Ended", end),
        ("Lasted", lasted),
        ("Severity", incident.severity.clone()),
        ("Confidence", incident.confidence.clone()),
        ("Id", incident.id.clone()),
    ];
    let evidence: String =
        incident.evidence.iter().map(|line| format!("<li>{}", text(line))).collect();
    let mut html = format!(
        "<!doctype html>\n<html lang=\"en\"><meta charset=\"utf-8\"><meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
         <meta http-equiv=\"Content-Security-Policy\" content=\"{POLICY}\">\n<title>{0}</title><style>{STYLE}</style>\n\
         <h1>{0}</h1>\n<p>{1}</p>\n{2}<h2>Evidence at the worst time</h2><ul>{evidence}</ul>\n",
        text(&incident.headline),
        text(&episode.sentence()),
        table(None, facts.map(|(name, value)| [name.to_owned(), value])),
    );
    let sides = [("one end", &incident.pairs.sources), ("other end", &incident.pairs.targets)];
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
        let mut charts = vec![(format!("{source} → {target}"), &history.points)];
        if history.check.is_none() {
            charts.push((format!("{target} → {source}"), &history.reverse_points));
        } else if !history.server_points.is_empty() {
            charts.push((format!("The time until {target} answered"), &history.server_points));
        }
        for (title, points) in charts {
            html += &format!("<h3>{}</h3>{}\n", text(&title), chart(history, points, episode));
        }
        html += "<p><small>Blue: median latency. Grey: worst latency. Red: share of failed probes. Orange: share of probes \
                 that retransmitted a packet. Shaded yellow: this incident. Shaded grey: other incidents. Times are UTC.</small></p>\n";
        let is_near = |at: Wall| {
            at >= since.back(MARGIN / 20) && until.is_none_or(|end| at.back(MARGIN / 20) <= end)
        };
        let changes: Vec<_> = changes.iter().filter(|change| is_near(wall(&change.at))).collect();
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
        let is_of_pair =
            route.is_some_and(|route| [&route.source, &route.target].contains(&target));
        let instead =
            if is_of_pair { "" } else { ", another host of the same zone, for comparison" };
        let about = format!(
            "{}, TCP from port {source_port} to {target_address}{instead}",
            utc(wall(&trace.at))
        );
        html += &format!("<h3>{phase} the fault: {} → {}</h3>", text(source), text(target));
        html += &format!(
            "<small>{}</small>{}",
            text(&about),
            table(Some(["Hop", "Address", "Time"]), hops.chain([end]))
        );
    }
    let by = text(&format!("{} at {}", snapshot.me.name, utc(snapshot.now.wall)));
    let probes = match history.and_then(|history| history.check.as_ref()) {
        Some(check) => {
            format!("Each probe is one measurement of {}, and shows no direction", text(check))
        }
        None => "Each probe is a new TCP connection with one request".to_owned(),
    };
    html + &format!("<p><small>{probes}. Written by canary-bot on {by}.</small></p>\n</html>\n")
}

/// All traces of a route, each with the node that made it.
fn traces(route: &NodeRoute) -> impl Iterator<Item = (&String, &RouteTrace)> {
    let ways = [(&route.source, &route.there), (&route.target, &route.back)];
    ways.into_iter().flat_map(|(source, way)| {
        way.before.iter().chain(&way.now).map(move |trace| (source, trace))
    })
}

/// The latencies and failures of one direction as SVG.
fn chart(history: &PairHistory, points: &[Point], episode: &Episode) -> String {
    let (left, width, height) = (70.0, 760.0, 130.0);
    let (from, to) = (wall(&history.from), wall(&history.to));
    let scale = width / to.since(from).as_secs_f64().max(1.0);
    let x = |at: Wall| left + at.min(to).since(from).as_secs_f64() * scale;
    let top = points.iter().filter_map(|point| point.worst_seconds).fold(1e-4, f64::max);
    let mut svg =
        "<svg viewBox=\"0 -10 880 160\" role=\"img\" aria-label=\"Latency and failed probes\">"
            .to_owned();
    let others = history
        .incidents
        .iter()
        .map(|of| (wall(&of.since), of.closed_at.as_deref().map(wall), "#e6e8ea"));
    for (since, until, colour) in others.chain([(episode.since, episode.until, "#f6e7c8")]) {
        let (begin, end) = (x(since), x(until.unwrap_or(to)));
        svg +=
            &format!("<path d=\"M{begin:.1} 0H{end:.1}V{height}H{begin:.1}z\" fill=\"{colour}\"/>");
    }
    for at in [1, 2, 3].map(|quarter| to.back(to.since(from) * quarter / 4)) {
        svg += &format!(
            "<text x=\"{:.0}\" y=\"146\" text-anchor=\"middle\">{}</text>",
            x(at),
            when::clock(at, true)
        );
    }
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
