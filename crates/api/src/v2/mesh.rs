//! The state of the whole mesh, as the answering bot sees it.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use canary_core::{Snapshot, Status};
use http::HeaderMap;
use serde::Serialize;
#[cfg(test)]
use utoipa::ToSchema;

use super::response::answer;
use super::views::{Verdict, time};
use crate::pair_matrix::pair_interval;
use crate::server::state::Api;

/// The mesh and the answering bot.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(super) struct Mesh {
    /// The answering bot.
    node: String,
    /// The version of the answering bot.
    version: &'static str,
    /// The name of the mesh; empty if it has none.
    mesh: String,
    /// The time of this state.
    as_of: String,
    /// The verdict, with its counts.
    verdict: Verdict,
    /// Nodes by state, including the answering bot.
    nodes: States,
    /// How often each pair is measured.
    pair_interval_seconds: f64,
    /// How often the answering bot publishes its results.
    publish_interval_seconds: f64,
    /// Total time since the start during which the main loop of the bot did not run, because its
    /// host was overloaded.
    stalled_seconds: f64,
    /// The address of another running node that has the name of this bot. Null if there is none.
    name_conflict: Option<String>,
    /// Nodes that have not answered this bot in their current incarnation.
    unproven_names: usize,
    /// The join targets of the answering bot.
    targets: Vec<JoinTarget>,
}

#[derive(Debug, Default, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
struct States {
    /// Nodes that have shown a recent sign of life.
    alive: usize,
    /// Nodes that did not answer, and have not shown a newer sign of life yet.
    suspect: usize,
    /// Nodes that did not show a sign of life in time.
    dead: usize,
    /// Nodes that announced that they leave, or were removed.
    left: usize,
}

#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
struct JoinTarget {
    target: String,
    /// Whether the target accepted this bot at the last attempt.
    joined: bool,
    /// Why the target did not accept this bot. Null if it did, or before the first attempt.
    problem: Option<String>,
}

impl Mesh {
    fn of(api: &Api, snapshot: &Snapshot) -> Self {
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
        Self {
            node: snapshot.me.name.as_str().to_owned(),
            version: api.version,
            mesh: snapshot.me.mesh.as_str().to_owned(),
            as_of: time(snapshot.now.wall),
            verdict: Verdict::of(&api.source.report(), snapshot).with_history(api.source.history()),
            nodes,
            pair_interval_seconds: pair_interval(snapshot).as_secs_f64(),
            publish_interval_seconds: snapshot.publish_interval.as_secs_f64(),
            stalled_seconds: snapshot.stalled.as_secs_f64(),
            name_conflict: snapshot.name_conflict().map(ToString::to_string),
            unproven_names: snapshot.unproven,
            targets: targets.collect(),
        }
    }
}

/// The mesh and the answering bot: counts, intervals, join targets, the verdict.
#[cfg_attr(test, utoipa::path(get, path = "/api/v2/mesh", responses((status = 200, body = Mesh), super::views::Refusals)))]
pub(super) async fn mesh(State(api): State<Arc<Api>>, headers: HeaderMap) -> Response {
    let snapshot = api.source.snapshot();
    answer(&headers, &Mesh::of(&api, &snapshot))
}
