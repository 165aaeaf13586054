//! The stream of changes for watching clients.

use std::convert::Infallible;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Query, State};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};
use serde::Deserialize;
use tokio::sync::broadcast;
use tokio::sync::broadcast::error::RecvError;
#[cfg(test)]
use utoipa::IntoParams;

use super::live::{Live, Message, Topic, WATCHERS_MAX, spell};
use super::response::ApiError;
use super::views::verdict_of;
use crate::state::Api;

#[derive(Debug, Default, Deserialize)]
#[cfg_attr(test, derive(IntoParams))]
#[cfg_attr(test, into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub(super) struct Filter {
    /// Topics to watch, separated by commas: `verdict`, `incident`, `node`, `pair`, `mark`,
    /// `alert`. Default: all.
    topics: Option<String>,
}

/// A client that waits for the next messages.
struct Watcher {
    receiver: broadcast::Receiver<Arc<Vec<Message>>>,
    topics: Vec<Topic>,
    /// The text that is sent before the live messages.
    first: Option<String>,
    /// Events up to this sequence number are already part of `first`.
    repeated: u64,
    _permit: tokio::sync::OwnedSemaphorePermit,
}

impl Watcher {
    async fn next(mut self) -> Option<(Result<Bytes, Infallible>, Self)> {
        if let Some(first) = self.first.take() {
            return Some((Ok(first.into()), self));
        }
        loop {
            let text = match self.receiver.recv().await {
                Ok(messages) => {
                    let wanted = messages.iter().filter(|message| {
                        message.topic.is_none_or(|topic| self.topics.contains(&topic))
                            && message.id.is_none_or(|id| id > self.repeated)
                    });
                    wanted.map(|message| message.text.as_str()).collect()
                }
                Err(RecvError::Lagged(missed)) => {
                    spell("reload", None, &serde_json::json!({ "messages_missed": missed }))
                }
                Err(RecvError::Closed) => return None,
            };
            if !text.is_empty() {
                return Some((Ok(text.into()), self));
            }
        }
    }
}

/// A live stream of changes (server-sent events).
///
/// The first message is the verdict. If you send `Last-Event-ID`, the stream then replays the later
/// events that the bot still has. The events are `verdict`, `incident`, `node`, `pair` (a pair
/// changed state), `mark` and `alert`, plus a `tick` every 5 seconds. The stream sends `reload` at
/// the start and whenever you may have missed a change; fetch the other resources again when you
/// get it.
#[cfg_attr(test, utoipa::path(
    get,
    path = "/api/v2/stream",
    params(Filter),
    responses(
        (status = 200, body = String, content_type = "text/event-stream", description = "Events until the client or the bot ends the stream."),
        (status = 503, body = canary_queries::json::Problem, content_type = "application/problem+json", description = "64 other clients are already using this stream."),
        super::views::Refusals
    )
))]
pub(super) async fn stream(
    State(api): State<Arc<Api>>,
    State(live): State<Arc<Live>>,
    headers: HeaderMap,
    filter: Result<Query<Filter>, QueryRejection>,
) -> Result<Response, ApiError> {
    let Query(filter) = filter?;
    let topics = Topic::list(filter.topics.as_deref())?;
    let full = |_| {
        ApiError::new(
            StatusCode::SERVICE_UNAVAILABLE,
            format!("{WATCHERS_MAX} clients are already watching this bot; use a different bot"),
        )
    };
    let permit = Arc::clone(&live.permits).try_acquire_owned().map_err(full)?;
    let receiver = live.messages.subscribe();
    let snapshot = api.source.snapshot();
    let mut first = String::from("retry: 2000\n");
    first.push_str(&spell(
        Topic::Verdict.as_str(),
        None,
        &verdict_of(&api.source.report(), &snapshot, api.source.history()),
    ));
    let last: Option<u64> =
        headers.get("last-event-id").and_then(|id| id.to_str().ok()).and_then(|id| id.parse().ok());
    let missed = last.map(|last| live.after(last)).unwrap_or_default();
    let repeated = missed.last().map_or(0, |event| event.sequence);
    for event in missed {
        let topic = Topic::of(&event);
        if topics.contains(&topic) {
            first.push_str(&spell(topic.as_str(), Some(event.sequence), &*event));
        }
    }
    // Changes of pairs are not stored, and older events may have been dropped.
    first.push_str(&spell("reload", None, &serde_json::json!({ "resumed": last.is_some() })));
    let watcher = Watcher { receiver, topics, first: Some(first), repeated, _permit: permit };
    let body = Body::from_stream(futures_util::stream::unfold(watcher, Watcher::next));
    let headers = [
        (header::CONTENT_TYPE, HeaderValue::from_static("text/event-stream")),
        (header::CACHE_CONTROL, HeaderValue::from_static("no-store")),
        // Without this header, nginx delays messages until a buffer is full.
        (HeaderName::from_static("x-accel-buffering"), HeaderValue::from_static("no")),
    ];
    Ok((headers, body).into_response())
}
