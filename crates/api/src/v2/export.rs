//! One incident as a single HTML file, for people without access to the mesh.

mod chart;
mod routers;
mod sheet;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{Path, Query, State};
use axum::response::Response;
use canary_core::{NodeName, Wall};
use canary_history::{Record, when};
use canary_queries::chart::incident;
use canary_queries::incidents::incidents_of;
use canary_queries::incidents::search::{Found, Which};
use canary_queries::json::{PairChanged, parse_time};
use canary_queries::nodes::node;
use canary_queries::pair::{Answered, PairQuery};
use canary_queries::reading::{LARGE_QUERY, Reading};
use canary_queries::route::recorded::{example, recorded_route};
use canary_queries::service_name::Service;
use canary_queries::stored::episodes::Episode;

use self::sheet::Sheet;
use super::incident::Filter;
use super::incident::search::find_in_own_network;
use super::questions::Questions;
use super::response::ApiError;
use crate::html;
use crate::source::Source;
use crate::state::Api;

/// A path may change its state this long before or after its incident does.
const CHANGES_MARGIN: Duration = Duration::from_secs(30);
const CHANGES_PERIOD_MAX: Duration = Duration::from_secs(7 * 24 * 3600);
/// How far back to look for the latest incident of a node or check.
const LATEST_WITHIN: Duration = Duration::from_secs(31 * 24 * 3600);

/// One incident as an HTML file to send to a provider.
///
/// The file has a summary, the affected addresses, charts, and the routes that show the fault.
/// It has no scripts, tokens or links.
#[cfg_attr(test, utoipa::path(
    get,
    path = "/api/v2/incidents/{id}/export",
    params(("id" = String, Path, description = "The id of the incident or of its alert, or the name of a node or check for its latest incident."), Filter),
    responses(
        (status = 200, body = String, content_type = "text/html", description = "The file."),
        (status = 404, body = canary_queries::json::Problem, content_type = "application/problem+json", description = "The bot has no record of this incident."),
        super::views::Refusals
    )
))]
pub(super) async fn export(
    State(api): State<Arc<Api>>,
    questions: Questions,
    id: Result<Path<String>, PathRejection>,
    filter: Result<Query<Filter>, QueryRejection>,
) -> Result<Response, ApiError> {
    let (Path(id), Query(filter)) = (id?, filter?);
    let which = filter.which(api.source.snapshot().now.wall)?;
    questions.ask(LARGE_QUERY, |reading| file(reading, Arc::clone(&api.source), id, which)).await
}

async fn file(
    reading: Reading,
    bot: Arc<dyn Source>,
    id: String,
    which: Which,
) -> Result<Response, ApiError> {
    let snapshot = reading.source.snapshot();
    let called = Service::called(&id, &BTreeSet::new(), &snapshot)?;
    let named_node = id.parse().ok().filter(|name| node(&snapshot, name).is_some());
    let subject = called.as_ref().map(Subject::Service).or(named_node.map(Subject::Node));
    let id = match subject {
        Some(subject) => latest_about(&reading, &subject, which.time()).await?.incident.id,
        None => id,
    };
    let (reading, Found { mut episode, mut records, namesakes, .. }) =
        find_in_own_network(reading, &*bot, &id, which).await?;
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
    let since = episode.since;
    let chart = incident::draw(reading.clone(), &episode, called.as_ref()).await;
    let changes = changes_of(&reading, &episode, &mut records).await;
    let route = recorded_route(&reading, &records, &episode).await;
    let traces = routers::relevant_traces(&episode, route.as_ref(), &chart);
    let router_names = routers::names(&*bot, &episode.incident, &traces).await;
    let sheet = Sheet {
        episode: &episode,
        chart: &chart,
        changes: &changes,
        route: route.as_ref(),
        traces: &traces,
        router_names: &router_names,
        snapshot: &snapshot,
    };
    let mut html = sheet.html();
    if namesakes > 1 {
        let since = when::date_time(since);
        html += &format!(
            "<!-- {namesakes} incidents have this id; this one began at {since} UTC -->\n"
        );
    }
    Ok(html::download(&format!("incident-{}", when::date(since)), html))
}

/// When one of the incident's paths went down and came back, to the second. The events that this reads
/// are added to `records`, because they may have a route.
async fn changes_of(
    reading: &Reading,
    episode: &Episode,
    records: &mut Vec<Record>,
) -> Vec<PairChanged> {
    let snapshot = reading.source.snapshot();
    let now = snapshot.now.wall;
    let Some([source, target]) = example(&episode.incident, &snapshot) else { return Vec::new() };
    let length = episode.until.unwrap_or(now).since(episode.since).min(CHANGES_PERIOD_MAX);
    let end = episode.since.unix_millis() + (length + CHANGES_MARGIN).as_millis() as u64;
    let period =
        (episode.since.back(CHANGES_MARGIN).min(now), Wall::from_unix_millis(end).min(now));
    let query = PairQuery { source, target, period, step: None, is_whole: true };
    let Ok(Answered { view, mut events, .. }) = query.answer(reading).await else {
        return Vec::new();
    };
    records.append(&mut events);
    // A dead host's error keeps alternating between timeouts and ICMP errors, which isn't news.
    let mut changes = view.changes;
    let mut was_down = BTreeMap::new();
    changes.retain(|change| {
        let is_down = change.failure.is_some();
        was_down.insert(change.source.clone(), is_down) != Some(is_down)
    });
    changes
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

/// The latest incident of a node or check that had started by `at`. A warning that started during a
/// critical incident is usually a side effect, so the critical one is preferred.
async fn latest_about(
    reading: &Reading,
    subject: &Subject<'_>,
    at: Wall,
) -> Result<Episode, ApiError> {
    let (mut episodes, _) = incidents_of(reading, (at.back(LATEST_WITHIN), at), &[]).await;
    episodes.retain(|episode| subject.is_involved_in(episode));
    if let Some(latest_start) = episodes.iter().map(|episode| episode.since).max() {
        episodes.retain(|episode| {
            episode.since == latest_start || episode.until.is_none_or(|until| until > latest_start)
        });
    }
    let latest = episodes.into_iter().max_by_key(|one| (one.incident.is_critical(), one.since));
    latest.ok_or_else(|| {
        ApiError::not_found(format!(
            "{} had no incident in the last 31 days; canary-bot incidents lists all incidents",
            subject.name()
        ))
    })
}

fn wall(time: &str) -> Wall {
    parse_time(time).unwrap_or_default()
}

fn utc(at: Wall) -> String {
    format!("{} UTC", when::date_time(at))
}
