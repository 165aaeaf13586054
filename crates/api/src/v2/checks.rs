//! The checks of services outside the mesh.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::response::Response;
use canary_core::{CheckResult, CheckState, CheckedBy, Record, ServiceCheck, Snapshot};
use http::HeaderMap;
use serde::Serialize;
#[cfg(test)]
use utoipa::ToSchema;

use super::response::answer;
use super::views::time;
use crate::server::state::Api;

/// The checks of services outside the mesh, such as name servers.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(super) struct Checks {
    checks: Vec<Check>,
}

/// One check, with its results on all nodes.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
#[cfg_attr(test, schema(as = ServiceCheck))]
struct Check {
    /// The check as `--check` has it, without the query of a URL. The checks of `--check host` begin
    /// with `gateway:`, `name-server:` and `api-server:`.
    check: String,
    /// `gateway`, `name_server`, `api_server`, `dns`, `tcp`, `closed` or `http`. Later releases add
    /// kinds.
    kind: &'static str,
    /// `ok`, `failed` if the service fails for any node, or `not_measured` if no node has a recent
    /// result.
    state: &'static str,
    /// Nodes for which the service works.
    ok: usize,
    /// Nodes for which it fails.
    failed: usize,
    /// Nodes without a recent result. While a service works, three nodes of each zone measure it for
    /// all.
    not_measured: usize,
    /// The median time until the answer. Null if there was none.
    rtt_seconds: Option<f64>,
    /// When the certificate of the service expires. Null if it has none.
    certificate_expires_at: Option<String>,
    /// The results, failures first.
    results: Vec<CheckOnNode>,
}

/// The latest result of a check on one node.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
struct CheckOnNode {
    node: String,
    /// `ok` or `failed`.
    state: &'static str,
    /// The kind of failure, as in a pair. `other` for a port that must be closed and is open. Null if
    /// it works.
    failure: Option<&'static str>,
    /// The status of the HTTP response. Null if there was none.
    status: Option<u16>,
    /// The time until the answer. Null if there was none.
    rtt_seconds: Option<f64>,
    /// Since when the service has worked, or failed.
    since: String,
    /// How long ago it was measured.
    age_seconds: f64,
}

impl CheckOnNode {
    fn of(record: &Record, result: &CheckResult, snapshot: &Snapshot) -> Self {
        let now = snapshot.now;
        let failure = match result.state {
            CheckState::Failed(failure) => Some(failure.as_str()),
            CheckState::Ok(_) | CheckState::Unmeasured => None,
        };
        Self {
            node: record.name.to_string(),
            state: if failure.is_some() { "failed" } else { "ok" },
            failure,
            status: result.status,
            rtt_seconds: rtt(result).map(|rtt| rtt.as_secs_f64()),
            since: time(now.wall.back(now.time.since(result.since))),
            age_seconds: now.time.since(result.at).as_secs_f64(),
        }
    }
}

fn rtt(result: &CheckResult) -> Option<Duration> {
    match result.state {
        CheckState::Ok(took) => took,
        CheckState::Failed(_) | CheckState::Unmeasured => None,
    }
}

impl Check {
    fn of(check: &ServiceCheck, by: &CheckedBy, snapshot: &Snapshot) -> Self {
        let failed = by.results.iter().filter(|(_, result)| result.state.is_failed()).count();
        let ok = by.results.len() - failed;
        let mut rtts: Vec<_> = by.results.iter().filter_map(|(_, result)| rtt(result)).collect();
        rtts.sort_unstable();
        let expires = by.results.iter().filter_map(|(_, result)| result.expires).min();
        let mut results: Vec<_> = by
            .results
            .iter()
            .map(|(record, result)| CheckOnNode::of(record, result, snapshot))
            .collect();
        results.sort_by_key(|result| result.failure.is_none());
        Self {
            check: check.to_string(),
            kind: check.kind().as_str(),
            state: match (failed, ok) {
                (0, 0) => "not_measured",
                (0, _) => "ok",
                _ => "failed",
            },
            ok,
            failed,
            not_measured: by.others.len(),
            rtt_seconds: rtts.get(rtts.len() / 2).map(Duration::as_secs_f64),
            certificate_expires_at: expires.map(time),
            results,
        }
    }
}

/// The checks of services outside the mesh.
///
/// The list is empty if no node has a check. A service that `--check host` found is left out until it
/// works for the first time.
#[cfg_attr(test, utoipa::path(
    get,
    path = "/api/v2/checks",
    responses((status = 200, body = Checks), super::views::Refusals)
))]
pub(super) async fn checks(State(api): State<Arc<Api>>, headers: HeaderMap) -> Response {
    let snapshot = api.source.snapshot();
    let checks = snapshot.checks();
    let checks = checks.iter().map(|(check, by)| Check::of(check, by, &snapshot)).collect();
    answer(&headers, &Checks { checks })
}
