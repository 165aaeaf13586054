//! `/metrics`: the measurements of this bot and its own state, in the format that the scraper
//! prefers.
//!
//! Every family is written from the snapshot when a client requests it, so counters have no second
//! copy. The response is written in pieces while the client reads it. A family with a series for
//! every pair is written for a few nodes at a time, so that a client that is slow or stops reading
//! uses little memory.

pub(crate) mod all_pairs;
pub(crate) mod config;
pub(crate) mod exposition;
pub(crate) mod format;
mod of_bot;
mod of_mesh;
mod of_pair;
pub(crate) mod process;
mod share;

use std::convert::Infallible;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use canary_alerts::AlertCounts;
use canary_core::{
    BUCKETS_SECONDS, Histogram, MemberView, NodeName, Pair, ServiceCheck, Snapshot, Status,
};
use canary_delivery::MetricSource;
use canary_delivery::push::counts::Counts;
use canary_insight::Assessment;
use canary_insight::silences::Silence;
use canary_net::Guard;
use canary_rpc::messages::exposition::MetricFamily;
use http::{HeaderMap, header};
use tokio::sync::Semaphore;

use self::exposition::{Exposition, Kind};
use self::format::Form;
use self::process::Process;
use crate::state::{Api, Key};
use crate::{HistoryState, Metrics, MetricsLevel, Transport};

/// The maximum number of concurrent scrapes whose families are written whole. Each of them holds
/// megabytes until the client has read the response.
pub(crate) const WHOLE_SCRAPES_MAX: usize = 2;

/// All that the metrics are made from.
pub(crate) struct Exporter {
    pub(crate) api: Arc<Api>,
    pub(crate) metrics: Metrics,
    pub(crate) pins: Vec<(NodeName, NodeName)>,
    /// Limits the scrapes whose families are written whole.
    pub(crate) whole_scrapes: Arc<Semaphore>,
    /// The counters of each push receiver.
    pub(crate) pushes: Arc<[Arc<Counts>]>,
    pub(crate) destinations: canary_net::Live<canary_delivery::alerts::Destinations>,
}

/// The data of one scrape.
#[derive(Debug)]
struct Scrape {
    snapshot: Arc<Snapshot>,
    /// Whether this bot reports each member of `snapshot`. Without this list it reports all.
    reported: Option<Vec<bool>>,
    report: Arc<Assessment>,
    transport: Transport,
    requests: Vec<(Key, Histogram)>,
    refused_connections: Vec<(String, u64)>,
    guard: Guard,
    process: Process,
    metrics: Metrics,
    version: &'static str,
    pushes: Arc<[Arc<Counts>]>,
    alerts: Option<AlertCounts>,
    history: HistoryState,
    pulse: Arc<canary_insight::pulse::View>,
    silences: Vec<Silence>,
}

impl Scrape {
    fn new(exporter: &Exporter) -> Self {
        let api = &exporter.api;
        let snapshot = api.source.snapshot();
        let reports = |member| share::reports(&snapshot, member);
        let reported =
            exporter.metrics.nodes_shared.then(|| snapshot.members.iter().map(reports).collect());
        Self {
            reported,
            snapshot,
            report: api.source.report(),
            transport: api.source.transport(),
            requests: api.requests.all(),
            refused_connections: api
                .port
                .by_reason()
                .into_iter()
                .map(|(reason, count)| (format!("api_{reason}"), count))
                .chain([("auth_limited".to_owned(), api.guard.failures.limited())])
                .collect(),
            guard: api.guard.clone(),
            process: Process::read(),
            metrics: exporter.metrics,
            version: api.version,
            pushes: exporter.pushes.clone(),
            alerts: exporter
                .destinations
                .get()
                .receivers
                .is_some()
                .then(|| api.source.alert_counts()),
            history: api.source.history(),
            pulse: api.source.pulse(),
            silences: api.source.silences(),
        }
    }

    /// Returns those of `nodes` about which this bot writes series that do not depend on the bot.
    fn reported(&self, nodes: &Nodes) -> impl Iterator<Item = &MemberView> {
        let is_reported = |position: usize| self.reported.as_ref().is_none_or(|all| all[position]);
        let positions = nodes.start..nodes.end.min(self.snapshot.members.len());
        let members = positions.filter(move |position| is_reported(*position));
        members.map(|position| &self.snapshot.members[position]).filter(|member| is_known(member))
    }

    /// Writes all families in pieces. A family with a series for each node is written for some
    /// nodes at a time or, if `whole` is set, for all nodes at once.
    fn pieces(
        self: Arc<Self>,
        form: Form,
        whole: bool,
    ) -> impl Iterator<Item = Exposition> + Send + 'static {
        let nodes = self.snapshot.members.len();
        let wanted = self.metrics;
        let parts = PARTS.iter().filter(move |(_, is_wanted, _)| is_wanted(&wanted));
        let pieces = parts.flat_map(move |(range, _, write)| {
            let (last, step) = match range {
                Range::Nodes(step) if !whole => (nodes.max(1), *step),
                Range::Nodes(_) | Range::Whole => (1, nodes.max(1)),
            };
            (0..last).step_by(step).map(move |from| (from..from.saturating_add(step), write))
        });
        pieces.map(move |(nodes, write)| {
            let mut out = Exposition::new(form, nodes.start == 0);
            write(&self, &nodes, &mut out);
            out
        })
    }
}

pub(crate) async fn metrics(State(exporter): State<Arc<Exporter>>, headers: HeaderMap) -> Response {
    let form = Form::wanted(&headers);
    // A protobuf family has to be one message, so it is written whole. The semaphore limits the
    // memory.
    let whole = form == Form::Protobuf;
    let turn =
        if whole { Arc::clone(&exporter.whole_scrapes).acquire_owned().await.ok() } else { None };
    let pieces = Arc::new(Scrape::new(&exporter)).pieces(form, whole).map(move |piece| {
        let _turn = &turn;
        Bytes::from(piece.finish())
    });
    let end = (form == Form::OpenMetrics).then_some(Bytes::from_static(END));
    let pieces = pieces.filter(|piece| !piece.is_empty()).chain(end).map(Ok::<_, Infallible>);
    (
        [(header::CONTENT_TYPE, form.content_type(&headers))],
        Body::from_stream(futures_util::stream::iter(pieces)),
    )
        .into_response()
}

/// The same metrics for push receivers.
impl MetricSource for Exporter {
    fn me(&self) -> Arc<canary_core::Record> {
        Arc::clone(&self.api.source.snapshot().me)
    }

    fn process_started(&self) -> Option<f64> {
        Process::read().start_time_seconds
    }

    fn families(&self) -> Box<dyn Iterator<Item = Vec<MetricFamily>> + Send> {
        let pieces = Arc::new(Scrape::new(self)).pieces(Form::Protobuf, false);
        Box::new(pieces.map(Exposition::into_families))
    }
}

/// The end marker of an OpenMetrics response.
pub(crate) const END: &[u8] = b"# EOF\n";

/// How a part of the response is divided.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Range {
    /// The part is written at once.
    Whole,
    /// The part is written for this many nodes at a time, so that a piece has at most about 60 kB.
    Nodes(usize),
}

type Nodes = std::ops::Range<usize>;

/// Writes the series of these nodes.
type Write = fn(&Scrape, &Nodes, &mut Exposition);

/// Whether the configuration includes a part.
type Wanted = fn(&Metrics) -> bool;

/// The parts of a response in their order. A part that is written for some nodes at a time has
/// exactly one family.
const PARTS: &[(Range, Wanted, Write)] = &[
    (Range::Nodes(64), of_pairs, |scrape, nodes, out| {
        of_pair::probes(&scrape.snapshot, nodes, out);
    }),
    (Range::Nodes(512), of_pairs, |scrape, nodes, out| {
        of_pair::successes(&scrape.snapshot, nodes, out);
    }),
    (Range::Nodes(512), of_pairs, |scrape, nodes, out| {
        of_pair::segments(&scrape.snapshot, nodes, out);
    }),
    (Range::Nodes(512), of_pairs, |scrape, nodes, out| {
        of_pair::retransmissions(&scrape.snapshot, nodes, out);
    }),
    (Range::Nodes(512), of_pairs, |scrape, nodes, out| {
        of_pair::lost(&scrape.snapshot, nodes, out);
    }),
    (Range::Nodes(512), of_pairs, |scrape, nodes, out| {
        of_pair::delay(&scrape.snapshot, nodes, out);
    }),
    (Range::Nodes(64), of_pairs, |scrape, nodes, out| {
        of_pair::phases(&scrape.snapshot, nodes, out);
    }),
    (Range::Nodes(16), with_histograms, |scrape, nodes, out| {
        of_pair::durations(&scrape.snapshot, nodes, out);
    }),
    (
        Range::Nodes(16),
        |metrics| metrics.legacy && with_histograms(metrics),
        |scrape, nodes, out| of_pair::legacy_pairs(&scrape.snapshot, nodes, out),
    ),
    (
        Range::Whole,
        |metrics| metrics.legacy,
        |scrape, _, out| of_mesh::legacy_count(&scrape.snapshot, out),
    ),
    (Range::Nodes(512), always, |scrape, nodes, out| {
        of_mesh::nodes_up(scrape, nodes, out);
    }),
    (Range::Nodes(64), always, |scrape, nodes, out| {
        of_mesh::node_infos(scrape, nodes, out);
    }),
    (Range::Nodes(512), always, |scrape, nodes, out| {
        of_mesh::clock_offsets(scrape, nodes, out);
    }),
    (Range::Nodes(512), always, |scrape, nodes, out| {
        of_mesh::row_ages(scrape, nodes, out);
    }),
    (Range::Whole, always, |scrape, _, out| of_mesh::mesh(scrape, out)),
    (Range::Whole, always, |scrape, _, out| of_mesh::coverage(&scrape.report.coverage, out)),
    (Range::Whole, always, |scrape, _, out| of_mesh::incidents(scrape, out)),
    (Range::Whole, always, |scrape, _, out| of_mesh::rules(scrape, out)),
    (Range::Whole, always, |scrape, _, out| of_mesh::setup(&scrape.snapshot, out)),
    (Range::Whole, always, |scrape, _, out| of_mesh::planned(scrape, out)),
    (Range::Whole, always, |scrape, _, out| of_bot::bot(scrape, out)),
];

/// The label `check`, and the label `name` if the check has one.
fn check_labels(check: &ServiceCheck) -> Vec<(&'static str, &str)> {
    let name = check.name().map(|name| ("name", name));
    [("check", check.without_name())].into_iter().chain(name).collect()
}

fn always(_: &Metrics) -> bool {
    true
}

fn of_pairs(metrics: &Metrics) -> bool {
    metrics.level >= MetricsLevel::Pairs
}

fn with_histograms(metrics: &Metrics) -> bool {
    metrics.level >= MetricsLevel::Histograms
}

type Labels<'a> = Vec<(&'a str, &'a str)>;

/// `name` has no `_total` suffix.
fn counters<'a>(
    out: &mut Exposition,
    name: &str,
    help: &str,
    series: impl IntoIterator<Item = (Labels<'a>, u64)>,
) {
    let mut family = out.family(name, help, None, Kind::Counter);
    series.into_iter().for_each(|(labels, value)| family.value(&labels, value));
}

/// `name` does not include the unit.
pub(crate) fn gauges<'a>(
    out: &mut Exposition,
    name: &str,
    help: &str,
    unit: Option<&str>,
    series: impl IntoIterator<Item = (Labels<'a>, f64)>,
) {
    let mut family = out.family(name, help, unit, Kind::Gauge);
    series.into_iter().for_each(|(labels, value)| family.value(&labels, value));
}

fn histograms<'a>(
    out: &mut Exposition,
    name: &str,
    help: &str,
    unit: Option<&str>,
    bounds: &[f64],
    series: impl IntoIterator<Item = (Labels<'a>, &'a Histogram)>,
) {
    let mut family = out.family(name, help, unit, Kind::Histogram);
    for (labels, histogram) in series {
        let all = (histogram.sum_seconds, histogram.count());
        family.histogram(&labels, all, &rebucket(histogram, bounds), None);
    }
}

/// Merges buckets into those of `bounds`, which must be a subset of [`BUCKETS_SECONDS`]. The last
/// bucket counts all larger values.
fn rebucket(histogram: &Histogram, bounds: &[f64]) -> Vec<(f64, u64)> {
    let mut buckets: Vec<_> =
        bounds.iter().map(|bound| (*bound, 0)).chain([(f64::INFINITY, 0)]).collect();
    for (index, count) in histogram.buckets.iter().enumerate() {
        let bound = BUCKETS_SECONDS.get(index).copied().unwrap_or(f64::INFINITY);
        if let Some((_, sum)) = buckets.iter_mut().find(|(upper, _)| *upper >= bound) {
            *sum += count;
        }
    }
    buckets
}

/// Returns those of `nodes` that are known and have not left. A dead node keeps its series until
/// the bot forgets it, because alerts need them.
fn known<'a>(
    snapshot: &'a Snapshot,
    nodes: &Nodes,
) -> impl Iterator<Item = &'a MemberView> + use<'a> {
    let members = snapshot
        .members
        .get(nodes.start..nodes.end.min(snapshot.members.len()))
        .unwrap_or_default();
    members.iter().filter(|member| is_known(member))
}

fn is_known(member: &MemberView) -> bool {
    member.known && member.status != Status::Left
}

/// Returns the dialled `nodes` that are alive or suspected. As in old (Go) bots, the series of a
/// node end when it dies.
fn present<'a>(
    snapshot: &'a Snapshot,
    nodes: &Nodes,
) -> impl Iterator<Item = &'a MemberView> + use<'a> {
    dialled(snapshot, nodes).filter(|member| member.status.is_present())
}

/// Returns those of `nodes` that are known, and that this bot must reach.
fn dialled<'a>(
    snapshot: &'a Snapshot,
    nodes: &Nodes,
) -> impl Iterator<Item = &'a MemberView> + use<'a> {
    known(snapshot, nodes).filter(|member| snapshot.dials(&member.record))
}

fn pairs<'a>(
    snapshot: &'a Snapshot,
    nodes: &Nodes,
) -> impl Iterator<Item = (&'a str, &'a Pair)> + use<'a> {
    dialled(snapshot, nodes).map(|member| (member.record.name.as_str(), &*member.pair))
}
