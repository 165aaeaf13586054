//! How good the network was, as JSON, CSV, words or a page to print.

mod printable;

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Query, State};
use axum::response::{IntoResponse, Response};
use canary_core::Wall;
use canary_history::when::{self, Calendar};
use canary_queries::json::ReportProgress;
use canary_queries::reading::{LARGE_QUERY, Reading};
use canary_queries::report::{Request, check, make};
use canary_queries::stored::layout::Layout;
use canary_queries::words::report::ReportWords;
use futures_util::{StreamExt as _, stream};
use http::{HeaderMap, header};
use serde::Deserialize;
use tokio::sync::watch;
#[cfg(test)]
use utoipa::IntoParams;

use super::live::spell;
use super::period::long_period_of;
use super::questions::{Questions, in_own_thread};
use super::response::{ApiError, CSV, EVENT_STREAM, answer, preferred};
use crate::state::Api;

/// The period if the request names none.
const DEFAULT_PERIOD: Duration = Duration::from_secs(24 * 3600);
/// The progress is sent at least so often.
const REPEATED_AFTER: Duration = Duration::from_secs(2);

#[derive(Debug, Default, Deserialize)]
#[cfg_attr(test, derive(IntoParams))]
#[cfg_attr(test, into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub(crate) struct Filter {
    /// One side: a node, or the nodes that had a label in the period, such as `zone=a`. Default: all nodes.
    source: Option<String>,
    /// The other side, or service checks by name, definition or label. `all services` leaves out
    /// the paths between nodes. Default: all nodes and all services.
    target: Option<String>,
    /// A month, such as `2026-11` or `2026-11 Europe/Berlin`, in place of `from` and `to`.
    #[cfg_attr(test, param(example = "now/M"))]
    month: Option<String>,
    /// A quarter, such as `2026-Q4` or `last quarter`, in place of `from` and `to`.
    quarter: Option<String>,
    /// A year, such as `2026` or `last year`, in place of `from` and `to`.
    year: Option<String>,
    /// The start of the period, as for `/api/v2/history`. Default: a day before the end.
    #[cfg_attr(test, param(example = "-2h"))]
    from: Option<String>,
    /// The end of the period. Default: now.
    #[cfg_attr(test, param(example = "now"))]
    to: Option<String>,
    /// Return one HTML page instead. Without `source` and `target`, it covers all networks.
    #[serde(default)]
    #[cfg_attr(test, param(required = false))]
    printable: bool,
}

/// Network quality: availability, latency, packet loss and incidents.
///
/// Send `Accept: text/csv` to get CSV. A report on large groups takes a while, so you can follow
/// its progress with `Accept: text/event-stream`. You then get `progress` events with `done` and
/// `all`, followed by `report` (the JSON), `csv` (the CSV as a string) and `words` (the text). A
/// printable report ends with `html` instead.
#[cfg_attr(test, utoipa::path(
    get,
    path = "/api/v2/report",
    params(Filter),
    responses(
        (status = 200, content((canary_queries::json::NetworkReport = "application/json"), (String = "text/csv"), (String = "text/html"), (String = "text/event-stream"))),
        (status = 404, body = canary_queries::json::Problem, content_type = "application/problem+json", description = "No node has this name or label."),
        crate::v2::views::Refusals
    )
))]
pub(crate) async fn report(
    State(api): State<Arc<Api>>,
    questions: Questions,
    headers: HeaderMap,
    filter: Result<Query<Filter>, QueryRejection>,
) -> Result<Response, ApiError> {
    let Query(filter) = filter?;
    let is_printable = filter.printable;
    let request = filter.request(api.source.snapshot().now.wall)?;
    let period = request.period;
    let work = |reading| async move {
        verify_sides(&reading, &request.names, period).await?;
        match is_printable {
            true => Ok(printable::respond(reading, request, headers).await),
            false => Ok(respond(reading, request, headers).await),
        }
    };
    questions.ask_about(period, LARGE_QUERY, work).await
}

impl Filter {
    fn request(self, now: Wall) -> Result<Request, ApiError> {
        let Self { source, target, month, quarter, year, from, to, .. } = self;
        let whole = match (&month, &quarter, &year, from.as_ref().or(to.as_ref())) {
            (None, None, None, _) => None,
            (Some(month), None, None, None) => Some(when::parse_month(month, now)),
            (None, Some(quarter), None, None) => Some(when::parse_quarter(quarter, now)),
            (None, None, Some(year), None) => Some(when::parse_year(year, now)),
            _ => {
                let detail = "give either a month, a quarter or a year, or from and to";
                return Err(ApiError::bad_request(detail));
            }
        };
        let period = match whole {
            Some(whole) => whole.map_err(|error| ApiError::bad_request(error.to_string()))?,
            None => long_period_of(from.as_deref(), to.as_deref(), DEFAULT_PERIOD, now)?,
        };
        let times = [month, quarter, year, from, to];
        let calendar = Calendar::of(times.iter().filter_map(Option::as_deref));
        Ok(Request { names: [source, target], period, calendar })
    }
}

async fn respond(reading: Reading, request: Request, headers: HeaderMap) -> Response {
    let (progress, latest) = progress_channel();
    let kind = preferred(&headers, &[CSV, EVENT_STREAM]);
    if kind != EVENT_STREAM {
        let report = make(&reading, &request, &progress).await;
        return match kind {
            CSV => {
                ([(header::CONTENT_TYPE, "text/csv; charset=utf-8")], report.csv()).into_response()
            }
            _ => answer(&headers, &report),
        };
    }
    with_progress(latest, async move {
        let report = make(&reading, &request, &progress).await;
        let words = spell("words", None, &ReportWords::new(&report));
        words + &spell("report", None, &report) + &spell("csv", None, &report.csv())
    })
}

async fn verify_sides(
    reading: &Reading,
    names: &[Option<String>; 2],
    period: (Wall, Wall),
) -> Result<(), ApiError> {
    // The layout of a long period takes time to read, and a client waits only shortly for the head.
    let present = Layout::present(&reading.source.snapshot(), period.0..period.1);
    if check(reading, names, &present).await.is_err() {
        check(reading, names, &Layout::read(reading, present.period).await).await?;
    }
    Ok(())
}

/// Turns the progress of a report into events for a stream, which ends when the function is dropped.
fn progress_channel() -> (impl Fn(ReportProgress) + Sync, watch::Receiver<String>) {
    let (events, latest) = watch::channel(String::new());
    (move |progress| drop(events.send_replace(spell("progress", None, &progress))), latest)
}

/// Sends the `latest` progress of some work, and then the events that it returns.
fn with_progress(
    latest: watch::Receiver<String>,
    work: impl Future<Output = String> + Send + 'static,
) -> Response {
    let making = in_own_thread(work);
    let steps = stream::unfold(latest, |mut latest| async move {
        // A client ends a request that is silent for long, as while many incidents are read.
        tokio::time::timeout(REPEATED_AFTER, latest.changed()).await.unwrap_or(Ok(())).ok()?;
        let step = latest.borrow_and_update().clone();
        Some((step, latest))
    });
    let events = steps.chain(stream::once(making).map(Option::unwrap_or_default));
    let head = [("content-type", EVENT_STREAM), ("x-accel-buffering", "no")];
    (head, Body::from_stream(events.map(Ok::<_, Infallible>))).into_response()
}
