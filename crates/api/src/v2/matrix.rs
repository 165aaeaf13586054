//! The whole matrix in one response: as JSON, or packed for large meshes.

use std::borrow::Cow;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use axum::body::Body;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Query, State};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use canary_core::{LatencyCode, NodeName, Outcome, Snapshot, Status};
#[cfg(test)]
use canary_queries::json::Matrix;
use canary_queries::json::{Column, Head, Row, Slower, time};
use canary_queries::moment::{Past, PastCell};
use canary_queries::nodes::node;
use canary_queries::reading::SMALL_QUERY;
use http::{HeaderMap, header};
use serde::Deserialize;
#[cfg(test)]
use utoipa::{IntoParams, ToSchema};

use super::live::Live;
use super::period::time_of;
use super::questions::Questions;
use super::response::{ApiError, PACKED, prefers_packed};
use super::views::{labels_of, state_code};
use crate::lost_packets::Shares;
use crate::pair_matrix::{Cell, MeasuredTime, PairMatrix};
use crate::state::Api;

/// The first bytes of the packed form. The last byte is the version.
const MAGIC: &[u8; 4] = b"CBM1";
/// The state of the pair of a node with itself.
const SELF: u8 = 0x40;
/// The lowest bits of a latency are noise, which does not compress. Without them, packed values are
/// still accurate to 0.8%.
const KEPT_BITS: u16 = !7;
/// Replaces the removed bits by the middle of their range.
const MIDDLE: u16 = 4;
/// ln(1,000 s ÷ 1 ns), and the number of steps in this range.
const LOG_SPAN: f64 = 27.631_021;
const LOG_STEPS: f64 = 16_383.0;
/// The packed value of every latency code. Computing a logarithm for each of a million pairs would
/// take as long as everything else.
static VALUES: LazyLock<Vec<u16>> = LazyLock::new(|| {
    let value = |code| LatencyCode::from_raw(code).map_or(0, |code| packed_value(code.decode()));
    (0..=LatencyCode::encode(Duration::MAX).get()).map(value).collect()
});
/// The age of a row that does not exist.
const NO_AGE: u32 = u32::MAX;

/// The metric of the values.
#[derive(Clone, Copy, Debug, Default, Deserialize, PartialEq, Eq)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(rename_all = "lowercase")]
enum Metric {
    /// Duration of a probe: connect, TLS and first request.
    #[default]
    Total,
    /// Round-trip time of a request alone, without the processing time of the target.
    Request,
    /// Smoothed difference between successive round-trip times.
    Jitter,
    /// Share of failed probes.
    Loss,
    /// Share of the packets from the source to the target that were lost in the last two minutes.
    Packets,
}

impl Metric {
    const fn as_str(self) -> &'static str {
        match self {
            Self::Total => "total",
            Self::Request => "request",
            Self::Jitter => "jitter",
            Self::Loss => "loss",
            Self::Packets => "packets",
        }
    }

    const fn unit(self) -> &'static str {
        match self {
            Self::Total | Self::Request | Self::Jitter => "seconds",
            Self::Loss | Self::Packets => "ratio",
        }
    }

    /// Returns the value of a pair, or `None` if there is none.
    fn of(self, cell: &Cell) -> Option<f64> {
        match self {
            Self::Loss | Self::Packets => cell.loss,
            other => other.measured_time(cell).map(|time| time.duration().as_secs_f64()),
        }
    }

    fn measured_time(self, cell: &Cell) -> Option<MeasuredTime> {
        match self {
            Self::Total => cell.total,
            Self::Request => cell.request,
            Self::Jitter => cell.jitter,
            Self::Loss | Self::Packets => None,
        }
    }

    /// Returns the packed value: 0 if there is none, a ratio in units of 1/10000 plus one, or a
    /// latency on a logarithmic scale.
    fn code(self, cell: &Cell) -> u16 {
        match self {
            Self::Loss | Self::Packets => {
                cell.loss.map_or(0, |loss| (loss * 10_000.0).round() as u16 + 1)
            }
            other => {
                other.measured_time(cell).map_or(0, |time| VALUES[usize::from(time.code().get())])
            }
        }
    }
}

fn packed_value(latency: Duration) -> u16 {
    let step = (latency.as_nanos() as f64).max(1.0).ln() / LOG_SPAN * LOG_STEPS;
    (step.round() as u16 + 1) & KEPT_BITS | MIDDLE
}

#[derive(Clone, Debug, Default, Deserialize)]
#[cfg_attr(test, derive(IntoParams))]
#[cfg_attr(test, into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub(super) struct Filter {
    /// The metric to return. Default: total.
    #[serde(default)]
    #[cfg_attr(test, param(inline, required = false))]
    metric: Metric,
    /// An earlier time, such as `10:42`, `yesterday 10:42`, `-2h` or RFC 3339. Times without an
    /// offset are UTC. The values are those of the minute that contains it: the median latency, or
    /// the share of failed probes. Default: now.
    #[cfg_attr(test, param(example = "-2h"))]
    at: Option<String>,
}

/// A matrix of the present or of the past. The `loss` of a cell is that of the metric.
enum Shown {
    Now(PairMatrix, Option<Shares>),
    Past(Past),
}

impl Shown {
    fn head(&self, snapshot: &Snapshot, metric: Metric) -> Head {
        let column = |name: &NodeName, status: Status, visible| Column {
            name: name.to_string(),
            state: status.as_str().to_owned(),
            visible,
            labels: node(snapshot, name).map(labels_of).unwrap_or_default(),
        };
        let (at, away, nodes) = match self {
            Self::Now(matrix, _) => {
                let nodes = matrix.nodes().iter().enumerate().map(|(index, node)| {
                    let status = matrix.member(index).map_or(Status::Alive, |member| member.status);
                    column(matrix.name(index), status, node.is_visible())
                });
                (snapshot.now.wall, None, nodes.collect())
            }
            Self::Past(past) => {
                let nodes = past.nodes.iter().enumerate();
                let nodes = nodes
                    .map(|(index, (name, status))| column(name, *status, !past.lacks_row(index)));
                (past.at, past.away(snapshot), nodes.collect())
            }
        };
        let [metric, unit] = [metric.as_str(), metric.unit()].map(str::to_owned);
        Head { node: snapshot.me.name.to_string(), as_of: time(at), metric, unit, away, nodes }
    }

    /// The age and the cells of a row.
    fn row(&self, source: usize, metric: Metric) -> (Option<Duration>, Vec<Cell>) {
        match self {
            Self::Now(matrix, shares) => {
                let mut cells = matrix.row(source);
                for (shares, (target, cell)) in
                    shares.iter().cycle().zip(cells.iter_mut().enumerate())
                {
                    let share = shares.of(source, target, matrix.is_required(target, source));
                    cell.loss = share.filter(|_| cell.latest == Outcome::Ok);
                }
                (matrix.row_age(source), cells)
            }
            Self::Past(past) => {
                let cell = |of: &PastCell| Cell {
                    latest: of.state,
                    total: of.median.map(MeasuredTime::Latency),
                    baseline: of.baseline,
                    is_slow: of.has_waited,
                    loss: if metric == Metric::Packets { of.lost } else { of.loss },
                    ..Cell::default()
                };
                let (age, mut cells) = match &past.rows[source] {
                    Some(row) => (Some(Duration::ZERO), row.iter().map(cell).collect()),
                    None => (None, vec![Cell::default(); past.nodes.len()]),
                };
                for (cell, excluded) in cells.iter_mut().zip(past.excluded_from(source)) {
                    cell.excluded = *excluded;
                }
                (age, cells)
            }
        }
    }

    fn json_row(&self, nodes: &[Column], source: usize, metric: Metric) -> Row {
        let (age, cells) = self.row(source, metric);
        let state = |(target, cell): (usize, &Cell)| match cell.failure() {
            _ if target == source => "self",
            Some(kind) if !cell.is_stale() => kind.as_str(),
            _ => cell.word(),
        };
        // Stale values are left out, because a reader would take them for current ones. Failed
        // pairs also have a loss ratio.
        let value = |cell: &Cell| metric.of(cell).filter(|_| !cell.is_stale());
        let slower = cells.iter().zip(nodes).filter_map(|(cell, target)| {
            let usual_seconds = cell.baseline?.decode().as_secs_f64();
            Some(Slower { target: target.name.clone(), usual_seconds })
        });
        let spikes = cells.iter().zip(nodes).filter(|(cell, _)| cell.is_spike());
        Row {
            source: nodes[source].name.clone(),
            age_seconds: age.map(|age| age.as_secs_f64()),
            states: cells.iter().enumerate().map(state).map(Cow::from).collect(),
            values: cells.iter().map(value).collect(),
            slower: slower.collect(),
            spikes: spikes.map(|(_, target)| target.name.clone()).collect(),
        }
    }
}

/// The whole node-to-node matrix in one response.
///
/// With `Accept: application/octet-stream`, the response has a compact binary form, for large
/// meshes. Numbers are little-endian:
///
/// * the bytes `CBM1`, a 32-bit length, and that many bytes of JSON, which is the JSON form without
///   its rows;
/// * then a row for each node: its age in milliseconds (32 bits; 0xffffffff if there is no row), a
///   byte of state for each node, and 16 bits of value for each node;
/// * then an entry for each path that is above its baseline: the indices of the source and of the
///   target in `nodes` (32 bits each), and the baseline probe duration (16 bits, as a value).
///   That is 0 for a pair of `spikes`.
///
/// A state is 0 (unknown), 1 (ok), 2 + the number of the failure (0 dns, 1 refused, 2 unreachable,
/// 3 timeout, 4 tls, 5 reset, 6 protocol, 7 auth, 8 identity, 9 local, 13 other), 0x40 (the node
/// itself), 0x41 (not required) or 0x42 (forbidden). If the result is too old, 0x80 is added. A
/// value of 0 means that there is no value.
/// Otherwise a latency is `1 ns · exp((value − 1) · 27.631021 / 16383)`, within 0.8%, and a ratio
/// is `(value − 1) / 10000`.
#[cfg_attr(test, utoipa::path(
    get,
    path = "/api/v2/matrix",
    params(Filter),
    responses(
        (status = 200, content((Matrix = "application/json"), (Vec<u8> = "application/octet-stream"))),
        super::views::Refusals
    )
))]
pub(super) async fn matrix(
    State(api): State<Arc<Api>>,
    questions: Questions,
    State(live): State<Arc<Live>>,
    headers: HeaderMap,
    filter: Result<Query<Filter>, QueryRejection>,
) -> Result<Response, ApiError> {
    let Query(Filter { metric, at }) = filter?;
    let is_packed = prefers_packed(&headers);
    let snapshot = api.source.snapshot();
    match at {
        None => {
            let matrix = PairMatrix::of(Arc::clone(&snapshot));
            let shares = (metric == Metric::Packets).then(|| {
                canary_net::lock(&live.lost)
                    .shares(matrix.nodes().len(), |name| matrix.index_of(name))
            });
            Ok(respond(Shown::Now(matrix, shares), &snapshot, metric, is_packed))
        }
        Some(at) => {
            if matches!(metric, Metric::Request | Metric::Jitter) {
                let detail = format!(
                    "the history has no {}; choose total or loss for an earlier time",
                    metric.as_str()
                );
                return Err(ApiError::bad_request(detail));
            }
            let at = time_of(&at, snapshot.now.wall)?;
            let work = |reading| async move {
                let past = Past::measured(&reading, at).await;
                Ok(respond(Shown::Past(past), &snapshot, metric, is_packed))
            };
            questions.ask(SMALL_QUERY, work).await
        }
    }
}

fn respond(shown: Shown, snapshot: &Snapshot, metric: Metric, is_packed: bool) -> Response {
    let head = shown.head(snapshot, metric);
    let body = if is_packed {
        stream(packed(shown, &head, metric))
    } else {
        stream(json(shown, head, metric))
    };
    let kind = if is_packed { PACKED } else { "application/json" };
    ([(header::CONTENT_TYPE, kind), (header::VARY, "Accept")], body).into_response()
}

/// Streams a response row by row, so that a large one is never in memory as a whole.
fn stream(parts: impl Iterator<Item = Bytes> + Send + 'static) -> Body {
    Body::from_stream(futures_util::stream::iter(parts.map(Ok::<_, std::convert::Infallible>)))
}

fn json(shown: Shown, head: Head, metric: Metric) -> impl Iterator<Item = Bytes> + Send {
    let opening = serde_json::to_string(&head).expect("a head is texts");
    let opening = format!("{},\"rows\":[", opening.strip_suffix('}').unwrap_or_default());
    let rows = (0..head.nodes.len()).map(move |source| {
        let row = serde_json::to_string(&shown.json_row(&head.nodes, source, metric))
            .expect("a row is texts and numbers");
        Bytes::from(if source == 0 { row } else { format!(",{row}") })
    });
    std::iter::once(Bytes::from(opening)).chain(rows).chain([Bytes::from_static(b"]}")])
}

fn packed(shown: Shown, head: &Head, metric: Metric) -> impl Iterator<Item = Bytes> + Send + use<> {
    let text = serde_json::to_vec(head).expect("a head is texts");
    let length = u32::try_from(text.len()).unwrap_or(u32::MAX).to_le_bytes();
    let nodes = head.nodes.len();
    // A second pass reads only the rows that have slow pairs. So no list of those is in memory.
    let mut has_slower = vec![false; nodes];
    let parts = (0..2 * nodes).filter_map(move |part| {
        let source = part % nodes;
        if part >= nodes {
            return has_slower[source].then(|| packed_slower(source, &shown.row(source, metric).1));
        }
        let (age, cells) = shown.row(source, metric);
        has_slower[source] = cells.iter().any(is_listed);
        Some(packed_row(source, age, &cells, metric))
    });
    std::iter::once(Bytes::from([&MAGIC[..], &length, &text].concat())).chain(parts)
}

fn is_listed(cell: &Cell) -> bool {
    cell.baseline.is_some() || cell.is_spike()
}

fn packed_slower(source: usize, cells: &[Cell]) -> Bytes {
    let index = |index: usize| u32::try_from(index).unwrap_or(u32::MAX).to_le_bytes();
    let mut entries = Vec::new();
    for (target, cell) in cells.iter().enumerate().filter(|(_, cell)| is_listed(cell)) {
        let baseline = cell.baseline.map_or(0, |baseline| VALUES[usize::from(baseline.get())]);
        entries.extend(index(source));
        entries.extend(index(target));
        entries.extend(baseline.to_le_bytes());
    }
    entries.into()
}

fn packed_row(source: usize, age: Option<Duration>, cells: &[Cell], metric: Metric) -> Bytes {
    let mut row = Vec::with_capacity(4 + 3 * cells.len());
    let age = age.map_or(NO_AGE, |age| u32::try_from(age.as_millis()).unwrap_or(NO_AGE - 1));
    row.extend(age.to_le_bytes());
    row.extend(
        cells
            .iter()
            .enumerate()
            .map(|(target, cell)| if target == source { SELF } else { state_code(cell) }),
    );
    cells.iter().for_each(|cell| row.extend(metric.code(cell).to_le_bytes()));
    row.into()
}
