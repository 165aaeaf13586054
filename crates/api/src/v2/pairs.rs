//! The pairs of nodes. Each direction is a separate pair.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{Path, Query, State};
use axum::response::Response;
use canary_core::{Failure, NodeName, Wall};
use canary_queries::json::{Detail, Pair, PairDetail, Pairs, Phases, time};
use http::HeaderMap;
use serde::Deserialize;
use tokio::sync::Semaphore;
#[cfg(test)]
use utoipa::{IntoParams, ToSchema};

use super::paging::{self, Limit};
use super::response::{ApiError, answer};
use super::views::measured_of;
use crate::pair_matrix::{Cell, PairMatrix};
use crate::permit::hold_until_sent;
use crate::state::Api;

/// So many lists are made or sent at the same time. Each needs several megabytes.
const LISTS_MAX: usize = 4;

/// The room for lists of pairs.
#[derive(Clone)]
pub(super) struct Lists(Arc<Semaphore>);

impl Lists {
    pub(super) fn new() -> Self {
        Self(Arc::new(Semaphore::new(LISTS_MAX)))
    }
}

/// The state of a pair.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(rename_all = "snake_case")]
enum Wanted {
    /// The latest probe succeeded.
    Ok,
    /// The latest probe failed.
    Failed,
    /// No result is known.
    Unknown,
    /// The latest result is too old: the source publishes nothing, or has not measured the pair for
    /// a long time.
    Stale,
    /// No rule requires the pair, so it is not measured.
    NotRequired,
    /// A never rule forbids the pair.
    Forbidden,
}

impl Wanted {
    fn as_str(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Failed => "failed",
            Self::Unknown => "unknown",
            Self::Stale => "stale",
            Self::NotRequired => "not_required",
            Self::Forbidden => "forbidden",
        }
    }
}

#[derive(Debug, Default, Deserialize)]
#[cfg_attr(test, derive(IntoParams))]
#[cfg_attr(test, into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub(super) struct Filter {
    /// Only pairs from this node.
    source: Option<String>,
    /// Only pairs to this node.
    target: Option<String>,
    /// Only pairs in this state. Default: all.
    #[cfg_attr(test, param(inline))]
    state: Option<Wanted>,
    /// The maximum number of entries, from 1 to 10000. Default: 1000.
    #[serde(default)]
    #[cfg_attr(test, param(value_type = Option<u32>, minimum = 1, maximum = 10000))]
    limit: Limit,
    /// The `next_page_token` of the previous page, to get the next one.
    page_token: Option<String>,
}

pub(super) fn pair_of(matrix: &PairMatrix, source: usize, target: usize, cell: &Cell) -> Pair {
    let name = |index| matrix.name(index).as_str().to_owned();
    Pair { source: name(source), target: name(target), measured: measured_of(cell) }
}

/// `now` is the time at which the source sent the details.
fn detail_of(detail: &canary_core::Detail, now: Wall) -> Detail {
    let phases = detail.latest.map(|timing| Phases {
        resolve_seconds: timing.resolve.as_secs_f64(),
        connect_seconds: timing.connect.as_secs_f64(),
        tls_seconds: timing.tls.map(|tls| tls.as_secs_f64()),
        first_request_seconds: timing.first_request.as_secs_f64(),
        request_seconds: timing.request.map(|request| request.as_secs_f64()),
        kernel_rtt_seconds: timing.kernel.map(|kernel| kernel.rtt.as_secs_f64()),
    });
    let count = |kind: Failure| {
        detail.failures.get(usize::from(kind.code())).copied().filter(|count| *count > 0)
    };
    Detail {
        phases,
        failing_since: detail.failing_for.map(|lasted| time(now.back(lasted))),
        last_success_at: detail.last_success.map(time),
        successes: detail.successes,
        failures: Failure::ALL
            .into_iter()
            .filter_map(|kind| Some((kind.as_str().to_owned(), count(kind)?)))
            .collect(),
        segments: detail.segments,
        retransmissions: detail.retransmissions,
        lost_to_target: detail.lost.to_target,
        lost_to_source: detail.lost.to_source,
    }
}

/// All pairs of nodes, with one entry for each direction.
///
/// Nodes that have left have no pairs. A pair that has not been measured yet has the state
/// `unknown`.
#[cfg_attr(test, utoipa::path(get, path = "/api/v2/pairs", params(Filter), responses((status = 200, body = Pairs), super::views::Refusals)))]
pub(super) async fn pairs(
    State(api): State<Arc<Api>>,
    State(Lists(room)): State<Lists>,
    headers: HeaderMap,
    filter: Result<Query<Filter>, QueryRejection>,
) -> Result<Response, ApiError> {
    let Query(filter) = filter?;
    let after = paging::key_of::<2>(filter.page_token.as_deref())?;
    let permit = Arc::new(room.acquire_owned().await);
    let snapshot = api.source.snapshot();
    // A mesh of 1000 nodes has a million pairs. A blocking thread keeps the bot responsive.
    let list = tokio::task::spawn_blocking(move || {
        let pairs = list(&PairMatrix::of(snapshot), &filter, after.as_ref());
        hold_until_sent(answer(&headers, &pairs), permit)
    });
    list.await.map_err(|_| ApiError::internal("the list could not be built"))
}

fn list(matrix: &PairMatrix, filter: &Filter, after: Option<&[String; 2]>) -> Pairs {
    let named = |name: &Option<String>, index: usize| {
        name.as_deref().is_none_or(|name| matrix.name(index).as_str() == name)
    };
    let mut pairs: Vec<Pair> = Vec::new();
    for source in 0..matrix.nodes().len() {
        let name = matrix.name(source).as_str();
        let before = |[of, _]: &[String; 2]| name < of.as_str();
        if !named(&filter.source, source) || after.is_some_and(before) {
            continue;
        }
        let first = after.filter(|[of, _]| of == name).map(|[_, target]| target.as_str());
        for (target, cell) in matrix.row(source).iter().enumerate() {
            let is_wanted = target != source
                && first.is_none_or(|first| matrix.name(target).as_str() > first)
                && named(&filter.target, target)
                && filter.state.is_none_or(|state| state.as_str() == cell.word());
            if !is_wanted {
                continue;
            }
            if let Some(last) = pairs.last().filter(|_| pairs.len() >= filter.limit.0) {
                let next_page_token = Some(paging::token_after(&[&last.source, &last.target]));
                return Pairs { pairs, next_page_token };
            }
            pairs.push(pair_of(matrix, source, target, cell));
        }
    }
    Pairs { pairs, next_page_token: None }
}

/// One pair in both directions, with phases and counters.
#[cfg_attr(test, utoipa::path(
    get,
    path = "/api/v2/pairs/{source}/{target}",
    params(("source" = String, Path, description = "The node that sends the probes."), ("target" = String, Path, description = "The node that is probed.")),
    responses((status = 200, body = PairDetail), (status = 404, body = canary_queries::json::Problem, content_type = "application/problem+json", description = "There is no such pair."), super::views::Refusals)
))]
pub(super) async fn pair(
    State(api): State<Arc<Api>>,
    headers: HeaderMap,
    names: Result<Path<(String, String)>, PathRejection>,
) -> Result<Response, ApiError> {
    let Path((source, target)) = names?;
    let matrix = PairMatrix::of(api.source.snapshot());
    let index = |name: &str| name.parse::<NodeName>().ok().and_then(|name| matrix.index_of(&name));
    let indices = index(&source).zip(index(&target)).filter(|(source, target)| source != target);
    let (source, target) = indices.ok_or_else(|| {
        ApiError::not_found("there is no such pair; /api/v2/nodes lists all names")
    })?;
    let now = matrix.snapshot().now;
    let cell = matrix.cell(source, target);
    let details = match (matrix.member(source), matrix.member(target)) {
        _ if cell.excluded.is_some() => {
            Err("the reachability rules don't require this path".to_owned())
        }
        (Some(other), _) => api.source.describe(other.clone(), matrix.name(target).clone()).await,
        (None, Some(member)) => Ok((member.pair.detail(now.time), Duration::ZERO)),
        (None, None) => Err("there is no such pair".to_owned()),
    };
    let pair = pair_of(&matrix, source, target, &cell);
    let reverse = measured_of(&matrix.cell(target, source));
    let (detail, detail_age_seconds, detail_problem) = match details {
        Ok((detail, age)) => {
            (Some(detail_of(&detail, now.wall.back(age))), Some(age.as_secs_f64()), None)
        }
        Err(why) => (None, None, Some(why)),
    };
    Ok(answer(&headers, &PairDetail { pair, reverse, detail, detail_age_seconds, detail_problem }))
}
