//! The past of one pair, and whether the network was the cause of a problem.

use std::sync::Arc;
use std::time::Duration;

use axum::Extension;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Query, State};
use axum::response::Response;
use canary_core::NodeName;
use canary_history::when;
use canary_queries::nodes::unknown;
use canary_queries::pair::PairQuery;
use canary_queries::period::{count, minutes};
use canary_queries::reading::path_query;
use http::HeaderMap;
use serde::Deserialize;
#[cfg(test)]
use utoipa::IntoParams;

use super::period::period_of;
use super::questions::Questions;
use super::response::{ApiError, answer};
use crate::state::Api;

/// The period if the request names none.
pub(super) const DEFAULT_PERIOD: Duration = Duration::from_secs(3600);
/// The most points that a request may ask for.
const POINTS_MAX: u32 = 10_000;

#[derive(Debug, Default, Deserialize)]
#[cfg_attr(test, derive(IntoParams))]
#[cfg_attr(test, into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub(super) struct Filter {
    /// The node that sends the probes.
    source: String,
    /// The node that is probed, or a service check by name or definition.
    target: String,
    /// The start of the period, such as `02:40`, `yesterday 02:40`, `-2h` or RFC 3339, or a whole
    /// range, such as `02:40-02:55`. Times without an offset are UTC. Default: an hour before the
    /// end, or the pair's first record if that falls in the first half of that hour.
    #[cfg_attr(test, param(example = "-2h"))]
    from: Option<String>,
    /// The end of the period. Default: now.
    #[cfg_attr(test, param(example = "now"))]
    to: Option<String>,
    /// The time between points, in whole minutes, such as `5m`. Default: a step that gives about
    /// 720 points.
    #[cfg_attr(test, param(example = "1m"))]
    step: Option<String>,
}

/// The history of one pair, and whether the network caused a problem.
///
/// The bot combines its own records with the source's, or with other bots' copies if the source
/// doesn't respond. `answer` starts with "Not the network", "It was the network" or "Unknown", or
/// with "It was the service" for the outage of a service in a period with gaps. If
/// the reachability rules only require the opposite direction, the response covers that direction,
/// with `source` and `target` swapped. If `target` is a service check that the source left to other
/// nodes for the whole period, `source` in the response is another node in its zone. Without
/// `network`, `cause` and `answer` cover every network that both nodes are on.
#[cfg_attr(test, utoipa::path(
    get,
    path = "/api/v2/history",
    params(Filter),
    responses(
        (status = 200, body = canary_queries::json::PairHistory),
        (status = 404, body = canary_queries::json::Problem, content_type = "application/problem+json", description = "No node has this name, now or in the history."),
        super::views::Refusals
    )
))]
pub(super) async fn history(
    State(api): State<Arc<Api>>,
    questions: Questions,
    one_network: Option<Extension<OneNetwork>>,
    headers: HeaderMap,
    filter: Result<Query<Filter>, QueryRejection>,
) -> Result<Response, ApiError> {
    let Query(Filter { source, target, from, to, step }) = filter?;
    let now = api.source.snapshot().now.wall;
    let period = period_of(from.as_deref(), to.as_deref(), DEFAULT_PERIOD, now)?;
    let count = count(&minutes(period));
    let step = step.map(|text| step_of(&text, count)).transpose()?;
    let name = |text: &str| text.parse::<NodeName>().map_err(|_| unknown(text));
    let (source, target) = (name(&source)?, name(&target)?);
    if source == target {
        let detail = "source and target are the same node; a node does not measure itself";
        return Err(ApiError::bad_request(detail));
    }
    let asked =
        PairQuery { source, target, period, step, is_whole: from.is_some() || to.is_some() };
    let work = |reading| async move {
        let view = match one_network {
            Some(_) => asked.answer(&reading).await?.view,
            None => asked.answer_for_all(&reading).await?,
        };
        Ok(answer(&headers, &view))
    };
    questions.ask(path_query(period), work).await
}

fn step_of(text: &str, minutes: u32) -> Result<u32, ApiError> {
    let step = when::period(text).map_err(|_| {
        ApiError::bad_request(format!(
            "{text:?} is not a valid duration; use a step such as 1m, 15m or 1h"
        ))
    })?;
    let step = u32::try_from(step.as_secs() / 60).unwrap_or(u32::MAX).max(1);
    if minutes.div_ceil(step) > POINTS_MAX {
        let detail = format!("that would be more than {POINTS_MAX} points; use a longer step");
        return Err(ApiError::bad_request(detail));
    }
    Ok(step)
}

/// Marks a request that names its network.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OneNetwork;
