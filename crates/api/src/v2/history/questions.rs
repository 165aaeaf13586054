//! Runs questions about the past away from the thread that serves health, and refuses them if too
//! many are under way.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::{Query, Request, State};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use canary_history::when;
use http::{StatusCode, header};
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio_util::sync::CancellationToken;

use crate::v2::Problem;

/// A question needs memory for each day that it reads. All questions together may read so many,
/// which is less than two months.
const DAYS_MAX: usize = 60;
/// Each question counts for at least so many.
const DAYS_MIN: u32 = 3;
/// A report or an export counts for so many. It leaves room for the month of one pair.
const REPORT_DAYS: u32 = 24;

/// The room of a question. Work that goes on after the head of the response keeps it.
pub(crate) type Permit = Arc<OwnedSemaphorePermit>;

pub(crate) fn room() -> Arc<Semaphore> {
    Arc::new(Semaphore::new(DAYS_MAX))
}

/// The days that a request counts for. `None` if it is about the present.
fn days(request: &Request) -> Option<u32> {
    let path = request.uri().path();
    if path == "/api/v2/report" || path.ends_with("/export") {
        return Some(REPORT_DAYS);
    }
    let Query(query) = Query::<BTreeMap<String, String>>::try_from_uri(request.uri()).ok()?;
    let [at, from, to] = ["at", "from", "to"].map(|key| query.get(key).map(String::as_str));
    // The handler refuses a wrong period.
    let period = when::parse_period(from, to, Default::default(), canary_net::clock::wall());
    let days = period.map_or(0, |(from, to)| to.since(from).as_secs() / 86_400);
    (path == "/api/v2/history" || at.or(from).or(to).is_some())
        .then(|| DAYS_MIN + days.min(31) as u32)
}

/// Runs work in a thread of its own, until it ends or the returned future is dropped.
pub(crate) fn apart<T: Send + 'static>(
    work: impl Future<Output = T> + Send + 'static,
) -> impl Future<Output = Option<T>> {
    let (runtime, stop) = (Handle::current(), CancellationToken::new());
    let wanted = stop.clone().drop_guard();
    let work: canary_net::Boxed<T> = Box::pin(work);
    let thread =
        tokio::task::spawn_blocking(move || runtime.block_on(stop.run_until_cancelled(work)));
    async move {
        let _wanted = wanted;
        thread.await.ok().flatten()
    }
}

pub(crate) async fn run_apart(
    State(room): State<Arc<Semaphore>>,
    mut request: Request,
    next: Next,
) -> Response {
    let Some(days) = days(&request) else { return next.run(request).await };
    let Ok(permit) = room.try_acquire_many_owned(days).map(Permit::new) else {
        let detail = "this bot answers too many questions about the past now; ask again in some seconds, or ask another bot";
        let refusal = Problem::new(StatusCode::TOO_MANY_REQUESTS, detail);
        return ([(header::RETRY_AFTER, "2")], refusal).into_response();
    };
    request.extensions_mut().insert(Arc::clone(&permit));
    let answering = apart(async move {
        let _permit = permit;
        next.run(request).await
    });
    answering.await.unwrap_or_else(|| Problem::internal("the answer failed").into_response())
}
