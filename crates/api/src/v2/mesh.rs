//! The state of the whole mesh, as the answering bot sees it.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use canary_core::{Snapshot, Status};
use canary_queries::json::{JoinTarget, Mesh, States, time};
use http::HeaderMap;

use super::response::answer;
use super::views::verdict_of;
use crate::pair_matrix::pair_interval;
use crate::state::Api;

fn mesh_of(api: &Api, snapshot: &Snapshot) -> Mesh {
    let mut nodes = States { alive: 1, ..States::default() };
    for member in snapshot.nodes() {
        match member.status {
            Status::Alive => nodes.alive += 1,
            Status::Suspect => nodes.suspect += 1,
            Status::Dead => nodes.dead += 1,
            Status::Left => nodes.left += 1,
        }
    }
    let problem = |target| {
        snapshot.join_problems.iter().find(|(of, _)| of == target).map(|(_, why)| why.clone())
    };
    let targets = snapshot.targets.iter().map(|(target, joined)| JoinTarget {
        target: target.to_string(),
        joined: *joined,
        problem: problem(target),
    });
    Mesh {
        node: snapshot.me.name.as_str().to_owned(),
        version: api.version.to_owned(),
        mesh: snapshot.me.mesh.as_str().to_owned(),
        as_of: time(snapshot.now.wall),
        verdict: verdict_of(&api.source.report(), snapshot, api.source.history()),
        nodes,
        pair_interval_seconds: pair_interval(snapshot).as_secs_f64(),
        publish_interval_seconds: snapshot.publish_interval.as_secs_f64(),
        stalled_seconds: snapshot.stalled.as_secs_f64(),
        name_conflict: snapshot.name_conflict().map(ToString::to_string),
        unproven_names: snapshot.unproven,
        targets: targets.collect(),
        traffic: Some(api.source.transport().traffic),
    }
}

/// An overview of the mesh: counts, intervals, join targets and the verdict.
#[cfg_attr(test, utoipa::path(get, path = "/api/v2/mesh", responses((status = 200, body = Mesh), super::views::Refusals)))]
pub(super) async fn mesh(State(api): State<Arc<Api>>, headers: HeaderMap) -> Response {
    let snapshot = api.source.snapshot();
    answer(&headers, &mesh_of(&api, &snapshot))
}
