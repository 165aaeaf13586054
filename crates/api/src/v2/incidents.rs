//! The verdict and the incidents.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::rejection::QueryRejection;
use axum::extract::{Query, State};
use axum::response::Response;
use canary_queries::incidents::incidents_of;
use canary_queries::json::{Gap, Incident, Incidents, WaitingFinding};
use canary_queries::moment::{Past, incidents_at};
use canary_queries::reading::SMALL_QUERY;
use canary_queries::stored::episodes::Episode;
use http::HeaderMap;
use serde::Deserialize;
#[cfg(test)]
use utoipa::{IntoParams, ToSchema};

use super::past_verdict;
use super::period::{long_period_of, time_of};
use super::questions::Questions;
use super::response::{ApiError, answer};
use super::views::verdict_of;
use crate::state::Api;

/// Which incidents.
#[derive(Clone, Copy, Debug, Default, Deserialize, PartialEq, Eq)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(rename_all = "lowercase")]
enum Wanted {
    /// Open incidents.
    Open,
    /// Closed incidents, which the bot keeps for a day.
    Closed,
    /// Both.
    #[default]
    All,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[cfg_attr(test, derive(IntoParams))]
#[cfg_attr(test, into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub(super) struct Filter {
    /// Only incidents in this state. Default: all.
    #[serde(default)]
    #[cfg_attr(test, param(inline, required = false))]
    state: Wanted,
    /// Only incidents that were open at this time, such as `10:42`, `yesterday 10:42`, `-2h` or RFC
    /// 3339. Times without an offset are UTC. Can't be combined with `from` or `to`.
    #[cfg_attr(test, param(example = "-2h"))]
    at: Option<String>,
    /// Only incidents that were open at some point in the period that starts at this time.
    #[cfg_attr(test, param(example = "-2h"))]
    from: Option<String>,
    /// The end of that period. Default: now.
    #[cfg_attr(test, param(example = "now"))]
    to: Option<String>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[cfg_attr(test, derive(IntoParams))]
#[cfg_attr(test, into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub(super) struct Moment {
    /// An earlier time, such as `10:42`, `yesterday 10:42`, `-2h` or RFC 3339. Times without an
    /// offset are UTC. Default: now.
    #[cfg_attr(test, param(example = "-2h"))]
    at: Option<String>,
}

/// The period of incidents if only its end is given.
const DEFAULT_PERIOD: Duration = Duration::from_secs(24 * 3600);

/// The state of the mesh in one sentence, with the counts behind it.
///
/// For an earlier time, the verdict comes from the history of this bot and others.
#[cfg_attr(test, utoipa::path(
    get,
    path = "/api/v2/verdict",
    params(Moment),
    responses((status = 200, body = canary_queries::json::Verdict), super::views::Refusals)
))]
pub(super) async fn verdict(
    State(api): State<Arc<Api>>,
    questions: Questions,
    headers: HeaderMap,
    moment: Result<Query<Moment>, QueryRejection>,
) -> Result<Response, ApiError> {
    let Query(Moment { at }) = moment?;
    let snapshot = api.source.snapshot();
    if let Some(at) = at {
        let at = time_of(&at, snapshot.now.wall)?;
        let work = |reading| async move {
            Ok(answer(&headers, &past_verdict::verdict(&Past::at(&reading, at).await, &snapshot)))
        };
        return questions.ask(SMALL_QUERY, work).await;
    }
    let verdict = verdict_of(&api.source.report(), &snapshot, api.source.history());
    Ok(answer(&headers, &verdict))
}

/// Open and closed incidents, each with its culprit.
///
/// Open incidents come first, ordered by severity, followed by closed ones, newest first. The bot
/// keeps at most 64 open and 128 closed incidents. With `at`, `from` or `to`, they come from its
/// history instead, and `state` is their latest state. `at` shows each incident as it was at that
/// time; otherwise it's shown at its worst. If you don't give a time, `waiting` explains why a
/// possible problem isn't an incident yet.
#[cfg_attr(test, utoipa::path(
    get,
    path = "/api/v2/incidents",
    params(Filter),
    responses((status = 200, body = canary_queries::json::Incidents), super::views::Refusals)
))]
pub(super) async fn incidents(
    State(api): State<Arc<Api>>,
    questions: Questions,
    headers: HeaderMap,
    filter: Result<Query<Filter>, QueryRejection>,
) -> Result<Response, ApiError> {
    let Query(Filter { state, at, from, to }) = filter?;
    let now = api.source.snapshot().now.wall;
    if let Some(at) = at {
        if from.is_some() || to.is_some() {
            return Err(ApiError::bad_request(
                "at lists the incidents that were open at one time; leave out from and to"
                    .to_owned(),
            ));
        }
        let at = time_of(&at, now)?;
        let work = |reading| async move {
            let (mut incidents, gaps) = incidents_at(&reading, at).await;
            // All of them were open at that time.
            incidents.retain(|_| state != Wanted::Closed);
            incidents.iter_mut().for_each(|episode| episode.incident.write_headline(true));
            Ok(answer(&headers, &recorded(incidents, gaps)))
        };
        return questions.ask(SMALL_QUERY, work).await;
    }
    if from.is_some() || to.is_some() {
        let period = long_period_of(from.as_deref(), to.as_deref(), DEFAULT_PERIOD, now)?;
        let work = |reading| async move {
            let (mut incidents, gaps) = incidents_of(&reading, period, &[]).await;
            incidents.retain(|incident| match state {
                Wanted::All => true,
                Wanted::Open => incident.until.is_none(),
                Wanted::Closed => incident.until.is_some(),
            });
            Ok(answer(&headers, &recorded(incidents, gaps)))
        };
        return questions.ask_about(period, SMALL_QUERY, work).await;
    }
    let report = api.source.report();
    let (open, closed) = match state {
        Wanted::Open => (report.open.as_slice(), &[][..]),
        Wanted::Closed => (&[][..], report.closed.as_slice()),
        Wanted::All => (report.open.as_slice(), report.closed.as_slice()),
    };
    let incidents = open.iter().chain(closed).map(|incident| Incident::of(incident)).collect();
    let waiting = if state == Wanted::Closed { &[][..] } else { &report.waiting };
    let waiting = waiting.iter().map(WaitingFinding::new).collect();
    Ok(answer(&headers, &Incidents { incidents, gaps: None, waiting }))
}

fn recorded(episodes: Vec<Episode>, gaps: Vec<Gap>) -> Incidents {
    let incidents = episodes.into_iter().map(|episode| episode.incident).collect();
    Incidents { incidents, gaps: Some(gaps), waiting: Vec::new() }
}
