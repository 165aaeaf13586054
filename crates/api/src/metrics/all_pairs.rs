//! `/metrics/mesh`: the latest results of all pairs, from one bot. One scrape shows the whole mesh.
//!
//! The number of pairs, and therefore of series, grows with the square of the number of nodes. At
//! most [`Metrics::pairs_max`] pairs are written: pinned ones first, then the worst. Pairs of zones
//! are always written. The selection is small, and the text is written in pieces while the client
//! reads it.
//!
//! [`Metrics::pairs_max`]: crate::Metrics::pairs_max

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap, HashSet};
use std::convert::Infallible;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use canary_core::{CheckedBy, LatencyCode, NodeName, ServiceCheck, Snapshot};
use http::{HeaderMap, StatusCode, header};

use crate::metrics::exposition::Exposition;
use crate::metrics::format::Form;
use crate::metrics::{END, Exporter, check_labels, gauges};
use crate::pair_matrix::{Cell, PairMatrix};

/// The number of pairs in one piece of the response, which is about 60 kB.
const PAIRS_PER_PIECE: usize = 512;
/// The maximum number of zones that have their own series. Nodes of all further zones count as
/// nodes without a zone, because a label with so many values does not name zones.
const ZONES_MAX: usize = 64;
/// The quantiles that are written for pairs of zones.
const QUANTILES: [(f64, &str); 2] = [(0.5, "0.5"), (0.99, "0.99")];

/// How bad a pair is. Latencies have the same rank up to a factor of two. With a finer order, every
/// scrape would select other pairs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    Ok(u32),
    Lossy,
    Failed,
    Pinned,
}

impl Rank {
    /// Returns `None` if the current state of the pair is unknown.
    fn of(cell: &Cell) -> Option<Self> {
        match cell.word() {
            "failed" => Some(Self::Failed),
            "ok" if cell.loss.is_some_and(|loss| loss > 0.0) => Some(Self::Lossy),
            "ok" => Some(Self::Ok(
                cell.total
                    .map_or(0, |time| time.duration().as_micros().checked_ilog2().unwrap_or(0)),
            )),
            _ => None,
        }
    }
}

/// A pair that may be written. Of pairs with equal ranks, the first one is selected.
type Candidate = Reverse<(Rank, Reverse<(u32, u32)>)>;

/// The state of the pairs between two zones.
#[derive(Clone, Debug, Default)]
struct Zones {
    ok: usize,
    failed: usize,
    /// Unknown or stale.
    unknown: usize,
    latencies: Vec<LatencyCode>,
}

impl Zones {
    fn count(&mut self, cell: &Cell) {
        match cell.word() {
            "ok" => {
                self.ok += 1;
                self.latencies.extend(cell.total.map(crate::pair_matrix::MeasuredTime::code));
            }
            "failed" => self.failed += 1,
            _ => self.unknown += 1,
        }
    }

    /// Returns a quantile of the latencies of successful pairs, by the nearest-rank method, or
    /// `None` if no pair is successful.
    fn quantile(&self, share: f64) -> Option<f64> {
        let rank = (share * self.latencies.len() as f64).ceil() as usize;
        self.latencies.get(rank.max(1) - 1).map(|code| code.decode().as_secs_f64())
    }
}

/// The content of one response.
#[derive(Debug)]
struct Mesh {
    matrix: PairMatrix,
    /// The selected pairs in order, as indexes of their nodes.
    pairs: Vec<(u32, u32)>,
    /// The number of pairs that have a known state but were not selected.
    left_out: usize,
    zones: BTreeMap<(String, String), Zones>,
    checks: BTreeMap<ServiceCheck, CheckedBy>,
    /// The most results of checks that are written.
    results_max: usize,
}

impl Mesh {
    fn of(snapshot: Arc<Snapshot>, pairs_max: usize, pins: &[(NodeName, NodeName)]) -> Self {
        let checks = snapshot.checks();
        let matrix = PairMatrix::of(snapshot);
        let nodes = matrix.nodes().len();
        let mut names: Vec<_> = (0..nodes)
            .map(|index| matrix.label(index, "zone").unwrap_or_default().to_owned())
            .collect();
        let mut known: Vec<_> = names.clone();
        known.sort_unstable();
        known.dedup();
        known.truncate(ZONES_MAX);
        names.iter_mut().filter(|name| known.binary_search(name).is_err()).for_each(String::clear);
        let pins: HashSet<_> = pins
            .iter()
            .filter_map(|(source, target)| {
                Some((matrix.index_of(source)?, matrix.index_of(target)?))
            })
            .collect();
        let (mut zones, mut left_out) = (BTreeMap::<_, Zones>::new(), 0);
        // The top of the heap is the best selected pair, which is replaced first.
        let mut chosen: BinaryHeap<Candidate> = BinaryHeap::new();
        for source in 0..nodes {
            for (target, cell) in
                matrix.row(source).iter().enumerate().filter(|(target, _)| *target != source)
            {
                if cell.excluded.is_some() {
                    continue;
                }
                zones
                    .entry((names[source].clone(), names[target].clone()))
                    .or_default()
                    .count(cell);
                let Some(rank) = Rank::of(cell) else { continue };
                let rank = if pins.contains(&(source, target)) { Rank::Pinned } else { rank };
                chosen.push(Reverse((rank, Reverse((source as u32, target as u32)))));
                if chosen.len() > pairs_max {
                    chosen.pop();
                    left_out += 1;
                }
            }
        }
        zones
            .values_mut()
            .for_each(|zones| zones.latencies.sort_unstable_by_key(|code| code.decode()));
        let mut pairs: Vec<_> =
            chosen.into_iter().map(|Reverse((_, Reverse(pair)))| pair).collect();
        pairs.sort_unstable();
        Self { matrix, pairs, left_out, zones, checks, results_max: pairs_max }
    }

    fn write_check_nodes(&self, out: &mut Exposition) {
        let series = self.checks.iter().flat_map(|(check, by)| {
            let failed = by.results.iter().filter(|(_, result)| result.state.is_failed()).count();
            let ok = by.results.len() - failed;
            [("ok", ok), ("failed", failed), ("not_measuring", by.others.len())].map(
                |(state, count)| {
                    ([check_labels(check), vec![("state", state)]].concat(), count as f64)
                },
            )
        });
        let help = "Nodes that have a service check, by the check's state on each node. While a \
            service is up, three nodes per zone check it, and most others are not_measuring.";
        gauges(out, "canary_mesh_check_nodes", help, None, series);
    }

    fn write_check_expiries(&self, out: &mut Exposition) {
        let series = self.checks.iter().filter_map(|(check, by)| {
            let first = by.results.iter().filter_map(|(_, result)| result.expires).min()?;
            Some((check_labels(check), (first.unix_millis() / 1000) as f64))
        });
        let help = "Unix time at which the first certificate of a checked service expires.";
        gauges(
            out,
            "canary_mesh_check_certificate_expiry_timestamp",
            help,
            Some("seconds"),
            series,
        );
    }

    fn write_check_results(&self, out: &mut Exposition) {
        let all = || self.checks.values().flat_map(|by| &by.results);
        let failed = all().filter(|(_, result)| result.state.is_failed());
        let results = failed.chain(all().filter(|(_, result)| !result.state.is_failed()));
        let series = results.take(self.results_max).map(|(source, result)| {
            let labels =
                [vec![("source", source.name.as_str())], check_labels(&result.check)].concat();
            (labels, f64::from(u8::from(!result.state.is_failed())))
        });
        let help = "1 if a service check succeeds from a node, 0 if it fails; at most \
            --metrics-pairs-max series, failures first.";
        gauges(out, "canary_mesh_check_up", help, None, series);
    }
}

/// A metric family of this response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Family {
    Up,
    Total,
    Request,
    Loss,
    Age,
    ZonePairs,
    ZoneTotal,
    LeftOut,
    CheckNodes,
    CheckUp,
    CheckExpiry,
}

const OF_PAIRS: [Family; 5] =
    [Family::Up, Family::Total, Family::Request, Family::Loss, Family::Age];
const WHOLE: [Family; 6] = [
    Family::ZonePairs,
    Family::ZoneTotal,
    Family::LeftOut,
    Family::CheckNodes,
    Family::CheckUp,
    Family::CheckExpiry,
];

#[derive(Debug)]
struct Piece(Arc<Mesh>, Family, std::ops::Range<usize>);

impl Piece {
    fn pairs(
        &self,
        out: &mut Exposition,
        name: &str,
        help: &str,
        unit: Option<&str>,
        value: fn(&Cell) -> Option<f64>,
    ) {
        let matrix = &self.0.matrix;
        let pairs = self.0.pairs.get(self.2.clone()).unwrap_or_default();
        let by_source = pairs.chunk_by(|(one, _), (other, _)| one == other);
        let series = by_source.flat_map(|pairs| {
            let source = pairs[0].0 as usize;
            let row = matrix.row(source);
            pairs.iter().filter_map(move |(_, target)| {
                let target = *target as usize;
                let labels = vec![
                    ("source", matrix.name(source).as_str()),
                    ("target", matrix.name(target).as_str()),
                ];
                Some((labels, value(row.get(target)?)?))
            })
        });
        gauges(out, name, help, unit, series);
    }
}

impl Piece {
    fn write(&self, out: &mut Exposition) {
        let mesh = &*self.0;
        match self.1 {
            Family::Up => self.pairs(
                out,
                "canary_mesh_pair_up",
                "1 if the latest probe on a path succeeded, 0 if it failed; absent if the result \
                 is unknown or too old.",
                None,
                |cell| match cell.word() {
                    "ok" => Some(1.0),
                    "failed" => Some(0.0),
                    _ => None,
                },
            ),
            Family::Total => self.pairs(
                out,
                "canary_mesh_pair_rtt",
                "Duration of the latest probe on a path: connect, TLS and first request.",
                Some("seconds"),
                |cell| {
                    cell.total
                        .filter(|_| cell.word() == "ok")
                        .map(|time| time.duration().as_secs_f64())
                },
            ),
            Family::Request => {
                self.pairs(
                    out,
                    "canary_mesh_pair_request",
                    "Round-trip time of just the request in the latest probe on a path.",
                    Some("seconds"),
                    |cell| {
                        cell.request
                            .filter(|_| cell.word() == "ok")
                            .map(|time| time.duration().as_secs_f64())
                    },
                );
            }
            Family::Loss => self.pairs(
                out,
                "canary_mesh_pair_loss",
                "Fraction of the last 64 probes on a path that failed.",
                Some("ratio"),
                |cell| cell.loss,
            ),
            Family::Age => {
                self.pairs(
                    out,
                    "canary_mesh_pair_age",
                    "Time since the latest probe on a path.",
                    Some("seconds"),
                    |cell| cell.age.map(|age| age.as_secs_f64()),
                );
            }
            Family::ZonePairs => {
                let series = mesh.zones.iter().flat_map(|((source, target), zones)| {
                    [("ok", zones.ok), ("failed", zones.failed), ("unknown", zones.unknown)].map(
                        |(state, count)| {
                            (
                                vec![
                                    ("source_zone", source.as_str()),
                                    ("target_zone", target.as_str()),
                                    ("state", state),
                                ],
                                count as f64,
                            )
                        },
                    )
                });
                gauges(
                    out,
                    "canary_mesh_zone_pairs",
                    "Paths between two zones, by state.",
                    None,
                    series,
                );
            }
            Family::ZoneTotal => {
                let series = mesh.zones.iter().flat_map(|((source, target), zones)| {
                    QUANTILES.into_iter().filter_map(move |(share, word)| {
                        let labels = vec![
                            ("source_zone", source.as_str()),
                            ("target_zone", target.as_str()),
                            ("quantile", word),
                        ];
                        Some((labels, zones.quantile(share)?))
                    })
                });
                let help = "Quantiles of the duration of the latest probes between two zones: connect, TLS and first request.";
                gauges(out, "canary_mesh_zone_rtt", help, Some("seconds"), series);
            }
            Family::CheckNodes => mesh.write_check_nodes(out),
            Family::CheckUp => mesh.write_check_results(out),
            Family::CheckExpiry => mesh.write_check_expiries(out),
            Family::LeftOut => {
                let help = "Paths omitted because there are more than --metrics-pairs-max; the \
                    worst paths are kept.";
                gauges(
                    out,
                    "canary_mesh_pairs_left_out",
                    help,
                    None,
                    [(Vec::new(), mesh.left_out as f64)],
                );
            }
        }
    }
}

/// The latest results of all pairs. Scrape this path on one bot only.
pub(crate) async fn metrics(State(exporter): State<Arc<Exporter>>, headers: HeaderMap) -> Response {
    // The response has only gauges, so protobuf would add nothing to the text.
    let form = match Form::wanted(&headers) {
        Form::Protobuf => Form::OpenMetrics,
        form => form,
    };
    let (snapshot, pairs_max, pins) =
        (exporter.api.source.snapshot(), exporter.metrics.pairs_max, exporter.pins.clone());
    let turn = Arc::clone(&exporter.whole_scrapes).acquire_owned().await.ok();
    // A mesh of 1000 nodes has a million pairs. A blocking thread keeps the bot responsive.
    let chosen = tokio::task::spawn_blocking(move || Mesh::of(snapshot, pairs_max, &pins)).await;
    let Ok(mesh) = chosen.map(Arc::new) else {
        return StatusCode::INTERNAL_SERVER_ERROR.into_response();
    };
    let starts = (0..mesh.pairs.len().max(1)).step_by(PAIRS_PER_PIECE);
    let of_pairs = OF_PAIRS.into_iter().flat_map(move |family| {
        starts.clone().map(move |from| (family, from..from + PAIRS_PER_PIECE))
    });
    let pieces = of_pairs.chain(WHOLE.into_iter().map(|family| (family, 0..0)));
    let pieces = pieces.map(move |(family, range)| {
        let _turn = &turn;
        let last = range.end.min(mesh.pairs.len());
        let mut out = Exposition::new(form, range.start == 0);
        Piece(Arc::clone(&mesh), family, range.start.min(last)..last).write(&mut out);
        Ok::<_, Infallible>(Bytes::from(out.finish()))
    });
    let end = (form == Form::OpenMetrics).then_some(Ok(Bytes::from_static(END)));
    let body = Body::from_stream(futures_util::stream::iter(pieces.chain(end)));
    ([(header::CONTENT_TYPE, form.content_type(&headers))], body).into_response()
}
