//! Shows the mesh file, takes new revisions, and follows their way through the mesh.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::extract::rejection::JsonRejection;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use canary_core::MemberView;
use canary_insight::rollout::{self, Lag, RevisionEntry, Stamp};
use canary_insight::storage::Storage;
use canary_queries::json::{MeshFile, NewRevision, NodeBehind, RevisionChanges, Rollout};
use http::StatusCode;

use super::response::ApiError;
use crate::source::MeshFileSource;
use crate::state::Api;

/// The largest signed file in Base64, with room for the JSON around it.
pub(super) const BODY_BYTES_MAX: usize = 700_000;

fn source(api: &Api) -> Result<Arc<dyn MeshFileSource>, ApiError> {
    api.source.mesh_file().ok_or_else(|| ApiError::not_found("this bot doesn't use a mesh file"))
}

/// The checks, receivers and rules in force, without secrets.
#[cfg_attr(test, utoipa::path(get, path = "/api/v2/config", responses(
    (status = 200, body = MeshFile),
    (status = 404, body = canary_queries::json::Problem, content_type = "application/problem+json", description = "The bot is embedded in another program."),
    super::views::Refusals
)))]
pub(super) async fn config(State(api): State<Arc<Api>>) -> Result<Json<MeshFile>, ApiError> {
    Ok(Json(source(&api)?.describe()))
}

/// Publish a new revision of the mesh file.
///
/// Any API token will do, because the administrator's signature is what authorizes the change.
#[cfg_attr(test, utoipa::path(
    post,
    path = "/api/v2/config",
    request_body = NewRevision,
    responses(
        (status = 200, body = RevisionChanges),
        (status = 403, body = canary_queries::json::Problem, content_type = "application/problem+json", description = "The administrator didn't sign this file for this mesh."),
        (status = 404, body = canary_queries::json::Problem, content_type = "application/problem+json", description = "The bot is embedded in another program."),
        (status = 409, body = canary_queries::json::Problem, content_type = "application/problem+json", description = "The mesh already has this revision, has no TLS, or has a bot that's too old."),
        (status = 413, body = canary_queries::json::Problem, content_type = "application/problem+json", description = "The file is too large."),
        (status = 415, body = canary_queries::json::Problem, content_type = "application/problem+json", description = "The body isn't JSON."),
        (status = 422, body = canary_queries::json::Problem, content_type = "application/problem+json", description = "The bots can't use the file."),
        super::views::Refusals
    )
))]
pub(super) async fn apply(
    State(api): State<Arc<Api>>,
    body: Result<Json<NewRevision>, JsonRejection>,
) -> Result<Json<RevisionChanges>, ApiError> {
    let Json(NewRevision { file, dry_run }) =
        body.map_err(|rejection| match rejection.status() {
            status @ StatusCode::PAYLOAD_TOO_LARGE => {
                ApiError::new(status, "the file is too large")
            }
            // The parser's message may quote the body.
            status => {
                ApiError::new(status, "the body must be JSON with file, and optionally dry_run")
            }
        })?;
    let file = STANDARD.decode(file).map_err(|_| ApiError::bad_request("file must be Base64"))?;
    let submitted = source(&api)?.submit(file, dry_run).await;
    submitted.map(Json).map_err(|(status, why)| ApiError::new(status, why))
}

/// The nodes that lack this bot's revision of the mesh file.
#[cfg_attr(test, utoipa::path(get, path = "/api/v2/config/rollout", responses((status = 200, body = Rollout), super::views::Refusals)))]
pub(super) async fn rollout(State(api): State<Arc<Api>>) -> Json<Rollout> {
    let snapshot = api.source.snapshot();
    let (revision, own) = api.source.mesh_file().and_then(|file| file.revision()).unzip();
    let mut behind = Vec::new();
    for member in snapshot.nodes().filter(|member| member.expected || member.status.is_present()) {
        behind.extend(own.and_then(|own| lag(member, own)).map(|lag| NodeBehind {
            node: member.record.name.to_string(),
            reason: lag.as_str().to_owned(),
            summary: lag.describe().to_owned(),
        }));
    }
    let rows = snapshot.present().map(|member| (&member.record, &member.row));
    for (node, row) in rows.chain([(&snapshot.me, &snapshot.own_row)]) {
        let entry = row.as_deref().and_then(RevisionEntry::of).unwrap_or_default();
        behind.extend((entry.is_incomplete && own.is_some() && entry.stamp == own).then(|| {
            NodeBehind {
                node: node.name.to_string(),
                reason: "incomplete".to_owned(),
                summary: "only a part of it runs there, and `canary-bot config get` there says why"
                    .to_owned(),
            }
        }));
    }
    let is_newer =
        |newest: Stamp| own.is_none_or(|own| own.signer == newest.signer && own < newest);
    let storage = own.map_or(Storage::Memory, |own| Storage::of(own, &snapshot));
    Json(Rollout {
        revision,
        is_current: snapshot.settled && !rollout::newest(&snapshot).is_some_and(is_newer),
        live_nodes: snapshot.present().filter(|member| member.takes_part).count() + 1,
        behind,
        storage: storage.as_str().to_owned(),
    })
}

fn lag(member: &MemberView, wanted: Stamp) -> Option<Lag> {
    rollout::lag(member.row.as_deref(), member.status.is_present(), wanted)
}
