//! The checks of services outside the mesh.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::response::Response;
use canary_core::{CheckResult, CheckState, CheckedBy, Record, ServiceCheck, Snapshot};
use http::HeaderMap;

use super::response::answer;
use super::views::time;
use crate::json::{Check, CheckOnNode, Checks};
use crate::state::Api;

impl CheckOnNode {
    fn of(record: &Record, result: &CheckResult, snapshot: &Snapshot) -> Self {
        let now = snapshot.now;
        let failure = match result.state {
            CheckState::Failed(failure) => Some(failure.as_str().to_owned()),
            CheckState::Ok(_) | CheckState::Unmeasured => None,
        };
        Self {
            node: record.name.to_string(),
            state: if failure.is_some() { "failed" } else { "ok" }.to_owned(),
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
            kind: check.kind().as_str().to_owned(),
            state: match (failed, ok) {
                (0, 0) => "not_measured",
                (0, _) => "ok",
                _ => "failed",
            }
            .to_owned(),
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
