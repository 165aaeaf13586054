//! Sets, lists and ends silences.

pub(super) mod victims;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::rejection::{JsonRejection, PathRejection, QueryRejection};
use axum::extract::{ConnectInfo, Path, Query, State};
use axum::response::Response;
use axum::{Extension, Json};
use canary_core::Wall;
use canary_delivery::alerts::Receivers;
use canary_history::when;
use canary_insight::networks;
use canary_insight::silences::limits::{BYTES_EACH_MAX, BYTES_MAX, COUNT_MAX, Excess, excess};
use canary_insight::silences::{self, AHEAD_MAX, LENGTH_MAX, covers_node};
use canary_queries::json::{NewSilence, Silence, Silences};
use canary_queries::nodes::nodes;
use http::{HeaderMap, StatusCode};

use super::acknowledge::acknowledge;
use super::author::{Author, operator, proxy_user};
use super::idempotency::request_id;
use super::response::{ApiError, answer};
use crate::source::Unstored;
use crate::state::Api;
use crate::token::is_operator;

/// Long enough to publish a row, and shorter than the timeout of a command.
const PASSING_ON_MAX: Duration = Duration::from_secs(4);

/// Room for the longest silence, as JSON.
pub(super) const BODY_BYTES_MAX: usize = 2 * BYTES_EACH_MAX;

/// Active and scheduled silences.
#[cfg_attr(test, utoipa::path(get, path = "/api/v2/silences", responses((status = 200, body = canary_queries::json::Silences), super::views::Refusals)))]
pub(super) async fn silences(
    State(api): State<Arc<Api>>,
    peer: Option<Extension<ConnectInfo<SocketAddr>>>,
    headers: HeaderMap,
) -> Response {
    let now = api.source.report().now;
    let silences = lasting(&api).map(|silence| Silence::of(&silence, now)).collect();
    let may_change = is_operator(&api, &headers);
    let is_read_only = api.operators.get().is_empty();
    let user = peer.and_then(|Extension(ConnectInfo(peer))| proxy_user(&api, &headers, peer));
    answer(&headers, &Silences { silences, may_change, is_read_only, user, ..Silences::default() })
}

fn lasting(api: &Api) -> impl Iterator<Item = silences::Silence> {
    api.source.silences().into_iter().filter(|silence| silence.ended.is_none())
}

/// Create a silence, for example for planned maintenance.
///
/// The request needs a token from `--operator-token-file`. The silence applies on every bot, and
/// is on a disk before the response. A mesh can have at most 500 active or scheduled silences.
#[cfg_attr(test, utoipa::path(
    post,
    path = "/api/v2/silences",
    params(("Idempotency-Key" = Option<String>, Header, nullable = false, description = "Any unique text. Repeating a request with the same key returns the first silence instead of creating another.")),
    request_body = canary_queries::json::NewSilence,
    responses(
        (status = 201, body = canary_queries::json::Silence),
        (status = 403, body = canary_queries::json::Problem, content_type = "application/problem+json", description = "The token is read-only."),
        (status = 409, body = canary_queries::json::Problem, content_type = "application/problem+json", description = "There are too many silences, or the one with this key has expired."),
        (status = 413, body = canary_queries::json::Problem, content_type = "application/problem+json", description = "The body is too large."),
        (status = 415, body = canary_queries::json::Problem, content_type = "application/problem+json", description = "The body is not JSON."),
        (status = 422, body = canary_queries::json::Problem, content_type = "application/problem+json", description = "The body has a missing, unknown or invalid field."),
        (status = 507, body = canary_queries::json::Problem, content_type = "application/problem+json", description = "The change applies, but no bot could write it to disk."),
        super::views::Refusals
    )
))]
pub(super) async fn set(
    State(api): State<Arc<Api>>,
    Extension(receivers): Extension<Arc<Receivers>>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    headers: HeaderMap,
    body: Result<Json<NewSilence>, JsonRejection>,
) -> Result<Response, ApiError> {
    let Json(mut new) = body.map_err(|rejection| ApiError::of_body(&rejection, BODY_BYTES_MAX))?;
    let id = request_id(&headers, &new).map_or_else(|| fastrand::u32(..), |id| id as u32);
    let by = operator(&api, &headers, peer, new.by.take(), "silences")?;
    let silence = match api.source.silences().into_iter().find(|silence| silence.id == id) {
        Some(repeated) => repeated,
        None if api.source.has_expired_silence(id) => {
            let detail = "the silence with this Idempotency-Key has expired; use a new key";
            return Err(ApiError::new(StatusCode::CONFLICT, detail));
        }
        None => validate(&api, &receivers, new, id, by)?,
    };
    let shape = Silence::of(&silence, api.source.report().now);
    let done = format!("the silence {} is set", shape.id);
    acknowledge(add(&api, silence).await, &done, (StatusCode::CREATED, Json(shape)))
}

/// Turns a request into a silence, or says what's wrong with it.
fn validate(
    api: &Api,
    receivers: &Receivers,
    new: NewSilence,
    id: u32,
    by: String,
) -> Result<silences::Silence, ApiError> {
    let NewSilence { covers, receiver, reason, is_reason_explicit, duration, from, .. } = new;
    let invalid = |detail: String| ApiError::new(StatusCode::UNPROCESSABLE_ENTITY, detail);
    let (snapshot, now) = (api.source.snapshot(), api.source.report().now);
    let checks = snapshot.checks();
    let report = api.source.report();
    let exists = |entry: &str| {
        // A list shows the entry for one network with a suffix.
        let mut additional = report.networks.iter().filter(|_| report.network.is_none());
        let bare = additional.find_map(|of| entry.strip_suffix(&networks::only_in(&of.name, "")));
        let entry = bare.unwrap_or(entry);
        nodes(&snapshot).any(|node| covers_node(entry, node))
            || checks.keys().any(|check| snapshot.check_labels.matches(entry, check))
    };
    let (mut named, mut acknowledged) = (Vec::new(), Vec::new());
    for entry in covers {
        let mut meanings = Vec::new();
        if !exists(&entry) {
            meanings = victims::meanings(&entry, &*api.source, &receivers.names());
        }
        if meanings.is_empty() {
            named.push(entry);
        } else {
            let chosen = victims::choose(&entry, meanings, receiver.as_deref());
            acknowledged.extend(chosen.map_err(invalid)?);
        }
    }
    // A silence with a typing error would let the alerts through.
    if let Some(entry) = named.iter().find(|entry| !exists(entry)) {
        let mut detail =
            format!("{entry:?} is not a node, label, check or open incident in this mesh");
        if !is_reason_explicit {
            detail += "; see canary-bot nodes and canary-bot checks. If the reason has several \
                words, put it in quotes";
        }
        return Err(invalid(detail));
    }
    let reason =
        reason.replace(char::is_whitespace, " ").replace(canary_core::joiners::is_unprintable, "");
    let reason = reason.trim().to_owned();
    let lacks_reason = reason.is_empty() || (!is_reason_explicit && exists(&reason));
    if named.is_empty() && acknowledged.is_empty() || lacks_reason {
        return Err(invalid("list the nodes, labels or checks, followed by a reason".to_owned()));
    }
    if receiver.is_some() && acknowledged.is_empty() {
        return Err(invalid("a receiver can only be given with the ID of an alert".to_owned()));
    }
    let length = match &duration {
        Some(duration) => length(duration).map_err(invalid)?,
        None if named.is_empty() && from.is_none() => LENGTH_MAX,
        None => {
            let detail = "give a duration, such as 2h. Only the silence of an alert or incident \
                that starts now can do without one";
            return Err(invalid(detail.to_owned()));
        }
    };
    let begin =
        from.map_or(Ok(now.wall), |from| begin(&from, length, now.wall).map_err(invalid))?;
    let from = now.time + begin.since(now.wall);
    let until = (from + length).back(now.wall.since(begin));
    if let Some(network) = &report.network {
        named = named.iter().map(|entry| networks::only_in(network, entry)).collect();
    }
    let covers = [named, acknowledged].concat();
    let mut silence =
        silences::Silence { id, covers, reason, by, from, until, ended: None, every: None };
    if duration.is_none() {
        silence.end_at_recovery();
    }
    check_room(api, &silence)?;
    if !silence.has_valid_texts() {
        return Err(invalid("the names and the author can't have invisible characters".to_owned()));
    }
    Ok(silence)
}

/// Refuses a silence that the mesh has no room for.
fn check_room(api: &Api, new: &silences::Silence) -> Result<(), ApiError> {
    let Some(limit) = excess(api.source.silences().iter().chain([new])) else { return Ok(()) };
    Err(match limit {
        Excess::BytesEach if excess([new]).is_some() => ApiError::new(
            StatusCode::UNPROCESSABLE_ENTITY,
            format!(
                "the names, reason and author can total at most {BYTES_EACH_MAX} bytes; use a \
                 label, or a shorter reason"
            ),
        ),
        Excess::Count => ApiError::new(
            StatusCode::CONFLICT,
            format!("a mesh can have at most {COUNT_MAX} silences; end one first"),
        ),
        Excess::Bytes | Excess::BytesEach => ApiError::new(
            StatusCode::CONFLICT,
            format!(
                "the texts of all silences can total at most {BYTES_MAX} bytes, and \
                 {BYTES_EACH_MAX} each; end one first, or use labels"
            ),
        ),
    })
}

/// Adds a silence or its end, and waits until it's on a disk and another bot has it. The next
/// command of the operator may stop this host.
async fn add(api: &Api, silence: silences::Silence) -> Result<(), Unstored> {
    let due = tokio::time::Instant::now() + PASSING_ON_MAX;
    let stored = api.source.add_silence(silence.clone()).await;
    while !silences::is_passed_on(&silence, &api.source.snapshot())
        && tokio::time::Instant::now() < due
    {
        tokio::time::sleep(PASSING_ON_MAX / 40).await;
    }
    stored
}

fn length(text: &str) -> Result<Duration, String> {
    match when::period(text) {
        Ok(length) if length <= LENGTH_MAX => Ok(length),
        Ok(_) => Err("use a duration of at most 7 days, such as 30m or 2h".to_owned()),
        Err(error) => Err(format!("{error}. A silence can last at most 7 days")),
    }
}

/// Reads the begin of a silence.
fn begin(text: &str, length: Duration, now: Wall) -> Result<Wall, String> {
    match when::parse_ahead(text, length, now).map_err(|error| error.to_string())? {
        at if now.since(at) >= length => {
            Err(format!("a silence starting at {} UTC would already be over", when::date_time(at)))
        }
        at if at.since(now) > AHEAD_MAX => Err("a silence must start within 31 days".to_owned()),
        at => Ok(at),
    }
}

/// End a silence, so that incidents that are still open can alert.
///
/// The request needs a token from `--operator-token-file`.
#[cfg_attr(test, utoipa::path(
    delete,
    path = "/api/v2/silences/{id}",
    params(("id" = String, Path, description = "The id of the silence."), Author, ("Idempotency-Key" = Option<String>, Header, nullable = false, description = "Any text. With it, ending a silence again succeeds too.")),
    responses(
        (status = 204, description = "The silence has ended."),
        (status = 403, body = canary_queries::json::Problem, content_type = "application/problem+json", description = "The token is read-only."),
        (status = 404, body = canary_queries::json::Problem, content_type = "application/problem+json", description = "No active or scheduled silence has this id."),
        (status = 507, body = canary_queries::json::Problem, content_type = "application/problem+json", description = "The change applies, but no bot could write it to disk."),
        super::views::Refusals
    )
))]
pub(super) async fn end(
    State(api): State<Arc<Api>>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    headers: HeaderMap,
    id: Result<Path<String>, PathRejection>,
    author: Result<Query<Author>, QueryRejection>,
) -> Result<Response, ApiError> {
    let (Path(id), Query(Author { by })) = (id?, author?);
    let ended =
        Some((api.source.snapshot().now.time, operator(&api, &headers, peer, by, "silences")?));
    let may_repeat = request_id(&headers, &id).is_some();
    let mut all = api.source.silences().into_iter();
    let silence = all.find(|silence| u32::from_str_radix(&id, 16) == Ok(silence.id));
    let silence = silence.filter(|silence| silence.ended.is_none() || may_repeat);
    let unknown =
        "no active or scheduled silence has this id; canary-bot silence list shows them all";
    let silence = silence.ok_or_else(|| ApiError::not_found(unknown))?;
    let stored = add(&api, silences::Silence { ended, ..silence }).await;
    acknowledge(stored, "the silence has ended", StatusCode::NO_CONTENT)
}
