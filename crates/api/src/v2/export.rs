//! One incident as a single HTML file, for people without access to the mesh.

mod chart;
mod routers;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{Path, Query, State};
use axum::response::Response;
use canary_core::check_path::has_path;
use canary_core::{NodeName, Snapshot, Wall};
use canary_history::{Answer, when};
use canary_insight::format;
use canary_queries::incidents::incidents_of;
use canary_queries::incidents::search::{Found, Which};
use canary_queries::nodes::node;
use canary_queries::pair::{Answered, PairQuery};
use canary_queries::reading::{REPORT_DAYS, Reading};
use canary_queries::route::recorded::{example, recorded_route, route_of};
use canary_queries::service_check::measuring;
use canary_queries::service_name::Service;
use canary_queries::stored::episodes::Episode;

use super::incident::Filter;
use super::incident::search::find;
use super::questions::Questions;
use crate::html::{self, table, text};
use crate::json::{NodeRoute, PairHistory, Problem, RouteTrace, parse_time};
use crate::source::Source;
use crate::state::Api;

/// The chart has at least this time before and after the incident, and at most a week of it.
const MARGIN: Duration = Duration::from_secs(600);
const SHOWN_MAX: Duration = Duration::from_secs(7 * 24 * 3600);
/// The most changes of the pair, and the most hosts of each side, that are listed.
const LISTED_MAX: usize = 50;
/// The chart of a service is that of the first of so many hosts whose record shows the fault.
const HOSTS_TRIED_MAX: usize = 9;
/// How far back to look for the latest incident of a node or check.
const LATEST_WITHIN: Duration = Duration::from_secs(31 * 24 * 3600);

/// One incident as an HTML file to send to a provider.
///
/// The file has times, addresses, a chart, the traces from before and during the fault, and the lost
/// packets of each route. It has no scripts, tokens or links.
#[cfg_attr(test, utoipa::path(
    get,
    path = "/api/v2/incidents/{id}/export",
    params(("id" = String, Path, description = "The id of the incident or of its alert, or the name of a node or check for its latest incident."), Filter),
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
    let (Path(id), Query(filter)) = (id?, filter?);
    let which = filter.which(api.source.snapshot().now.wall)?;
    questions.ask(REPORT_DAYS, |reading| file(reading, Arc::clone(&api.source), id, which)).await
}

async fn file(
    mut reading: Reading,
    bot: Arc<dyn Source>,
    id: String,
    which: Which,
) -> Result<Response, Problem> {
    let snapshot = reading.source.snapshot();
    let now = snapshot.now.wall;
    let called = Service::called(&id, &BTreeSet::new(), &snapshot)?;
    let named_node = id.parse().ok().filter(|name| node(&snapshot, name).is_some());
    let subject = called.as_ref().map(Subject::Service).or(named_node.map(Subject::Node));
    let id = match subject {
        Some(subject) => latest_about(&reading, &subject, which.time()).await?.incident.id,
        None => id,
    };
    let Found { mut episode, mut records, namesakes, .. } =
        find(&reading, &*bot, &id, which).await?;
    if let Some(network) = &episode.incident.network {
        reading = reading.in_network(network).ok_or_else(|| {
            Problem::not_found(format!(
                "this incident is on the {network} network; ask a bot on that network"
            ))
        })?;
        Found { episode, records, .. } =
            find(&reading, &*bot, &episode.incident.id, Which::Near(episode.since)).await?;
    }
    if let Some(network) = &reading.source.report().network {
        episode.incident.network = Some(network.clone());
        episode.incident.write_headline(false);
    }
    let snapshot = reading.source.snapshot();
    // A later silence makes no fault planned. The last line of the evidence is about it.
    if episode.incident.planned.take_if(|_| !episode.began_silenced).is_some() {
        let incident = &mut episode.incident;
        incident.evidence.pop();
        if let Some(summary) = incident.summary_parts().summary_without_silence {
            incident.summary = summary;
        }
    }
    let (since, until) = (episode.since, episode.until.unwrap_or(now));
    let traced = route_of(&records, &episode, now)
        .filter(|route| route.check.is_none())
        .and_then(|route| Some([route.source.parse().ok()?, route.target.parse().ok()?]));
    let mut pairs = Vec::from_iter(traced.or_else(|| example(&episode.incident, &snapshot)));
    let mut checks = episode.affected.checks.iter().filter(|check| has_path(check));
    if let Some(check) = checks.find(|check| called.as_ref().is_none_or(|of| of.was(check))) {
        let mut hosts = measuring(check, &snapshot);
        if let Some(victims) = &episode.affected.hosts {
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
        let asked = PairQuery { source, target, period, step: None, is_whole: true };
        if let Ok(Answered { view, mut events, .. }) = asked.answer(&reading).await {
            records.append(&mut events);
            history = Some(view);
        }
    }
    let route = recorded_route(&reading, &records, &episode).await;
    let names = routers::names(&*bot, &episode.incident, route.as_ref()).await;
    let mut html = document(&episode, history.as_ref(), route.as_ref(), &names, &snapshot);
    if namesakes > 1 {
        let since = when::date_time(since);
        html += &format!(
            "<!-- {namesakes} incidents have this id; this one began at {since} UTC -->\n"
        );
    }
    Ok(html::download(&format!("incident-{}", when::date(since)), html))
}

/// A node or check whose name the user gave instead of an incident id.
enum Subject<'a> {
    Node(NodeName),
    Service(&'a Service),
}

impl Subject<'_> {
    fn is_involved_in(&self, episode: &Episode) -> bool {
        match self {
            Self::Node(node) => episode.incident.culprit_includes(node.as_str()),
            Self::Service(service) => {
                episode.affected.checks.iter().any(|check| service.was(check))
            }
        }
    }

    fn name(&self) -> &str {
        match self {
            Self::Node(node) => node.as_str(),
            Self::Service(service) => service.check.title(),
        }
    }
}

/// The latest incident of a node or check that had started by `at`.
async fn latest_about(
    reading: &Reading,
    subject: &Subject<'_>,
    at: Wall,
) -> Result<Episode, Problem> {
    let (mut episodes, _) = incidents_of(reading, (at.back(LATEST_WITHIN), at), &[]).await;
    episodes.retain(|episode| subject.is_involved_in(episode));
    episodes.into_iter().max_by_key(|episode| episode.since).ok_or_else(|| {
        Problem::not_found(format!(
            "{} had no incident in the last 31 days; canary-bot incidents lists all incidents",
            subject.name()
        ))
    })
}

fn wall(time: &str) -> Wall {
    parse_time(time).unwrap_or_default()
}

fn document(
    episode @ Episode { since, until, incident, .. }: &Episode,
    history: Option<&PairHistory>,
    route: Option<&NodeRoute>,
    router_names: &str,
    snapshot: &Snapshot,
) -> String {
    let utc = |at: Wall| format!("{} UTC", when::date_time(at));
    let end = until.map_or_else(|| "still open".to_owned(), utc);
    let lasted = format::lasted(*since, until.unwrap_or(snapshot.now.wall));
    let facts = [
        ("Started", utc(*since)),
        ("Ended", end),
        ("Duration", lasted),
        ("Severity", incident.severity.clone()),
        ("Confidence", incident.confidence.clone()),
        ("ID", incident.id.clone()),
    ];
    let evidence: String =
        incident.evidence.iter().map(|line| format!("<li>{}", text(line))).collect();
    let mut html = format!(
        "<p>{}</p>\n{}<h2>Evidence at its worst</h2><ul>{evidence}</ul>\n",
        text(&episode.sentence()),
        table(None, facts.map(|(name, value)| [name.to_owned(), value])),
    );
    html.extend(incident.lossy_part.as_ref().map(routers::losses));
    let clients = incident.services.as_ref().map(|of| of.nodes.clone()).unwrap_or_default();
    let sides = [
        ("source", &incident.pairs.sources),
        ("destination", &incident.pairs.targets),
        ("client", &clients),
    ];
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
    if sides.iter().any(|(_, names)| !names.is_empty()) {
        html +=
            &format!("<h2>Hosts</h2>{}", table(Some(["Role", "Host", "Current address"]), hosts));
    }
    if let Some(history @ PairHistory { source, target, changes, .. }) = history {
        html += &format!("<h2>Measurements between {} and {}</h2>", text(source), text(target));
        let mut charts = vec![(format!("{source} → {target}"), &history.points)];
        if history.check.is_none() {
            charts.push((format!("{target} → {source}"), &history.reverse_points));
        } else if !history.server_points.is_empty() {
            charts.push((format!("Response time of {target}"), &history.server_points));
        }
        for (title, points) in charts {
            html +=
                &format!("<h3>{}</h3>{}\n", text(&title), chart::draw(history, points, episode));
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
                .map_or_else(|| "up".to_owned(), |how| format!("down ({how})"));
            [utc(wall(&change.at)), format!("{} → {}", change.source, change.target), state]
        });
        if !changes.is_empty() {
            html += &table(Some(["Time", "Direction", "State"]), rows);
        }
    }
    html += "<h2>Traceroutes</h2>\n";
    let mut found: Vec<_> = route.into_iter().flat_map(traces).collect();
    found.sort_by_key(|(_, trace)| wall(&trace.at));
    let summary =
        route.map_or("No traceroute was recorded for this incident.", |route| &route.answer);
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
                hop.address.as_deref().unwrap_or("no reply").to_owned(),
                time.unwrap_or_default(),
            ]
        });
        let end =
            ["end".to_owned(), trace.end.clone(), trace.end_address.clone().unwrap_or_default()];
        let RouteTrace { target, target_address, source_port, .. } = trace;
        let is_of_pair =
            route.is_some_and(|route| [&route.source, &route.target].contains(&target));
        let instead =
            if is_of_pair { "" } else { ", another host in the same zone, for comparison" };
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
    html += router_names;
    let by = text(&format!("{} at {}", snapshot.me.name, utc(snapshot.now.wall)));
    let probes = match history.and_then(|history| history.check.as_ref()) {
        Some(check) => {
            format!(
                "Each probe is one check of {}, which can't show the direction of a fault",
                text(check)
            )
        }
        None => "Each probe is a new TCP connection with one request".to_owned(),
    };
    html += &format!("<p><small>{probes}. Generated by canary-bot on {by}.</small></p>\n");
    html::document(&incident.headline, &html)
}

/// All traces of a route, each with the node that made it.
fn traces(route: &NodeRoute) -> impl Iterator<Item = (&String, &RouteTrace)> {
    let ways = [(&route.source, &route.there), (&route.target, &route.back)];
    ways.into_iter().flat_map(|(source, way)| {
        way.before.iter().chain(&way.now).map(move |trace| (source, trace))
    })
}
