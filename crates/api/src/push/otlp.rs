//! OTLP 1.x metrics over HTTP: protobuf, compressed with gzip.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io::{Read as _, Write as _};

use bytes::Bytes;
use prost::{Message, Oneof};

use super::Round;
use super::queue::Batch;
use super::remote_write::ENDED;
use crate::metrics::exposition::{Kind, Metric as Series, MetricFamily};
use crate::metrics::is_of_process;

/// The maximum number of data points in one request.
const POINTS_MAX: usize = 2_000;

/// `AGGREGATION_TEMPORALITY_CUMULATIVE`: the value counts from the start time of its point.
const CUMULATIVE: i32 = 2;

/// `DATA_POINT_FLAGS_NO_RECORDED_VALUE_MASK`: the series of a point has ended.
const NO_RECORDED_VALUE: u32 = 1;

/// `ExportMetricsServiceRequest`. The messages below belong to `opentelemetry.proto.metrics.v1` and
/// have only the fields that this crate writes.
#[derive(Clone, PartialEq, Message)]
struct Export {
    #[prost(message, repeated, tag = "1")]
    resources: Vec<ResourceMetrics>,
}

#[derive(Clone, PartialEq, Message)]
struct ResourceMetrics {
    #[prost(message, optional, tag = "1")]
    resource: Option<Resource>,
    #[prost(message, repeated, tag = "2")]
    scopes: Vec<ScopeMetrics>,
}

#[derive(Clone, PartialEq, Message)]
struct Resource {
    #[prost(message, repeated, tag = "1")]
    attributes: Vec<KeyValue>,
}

#[derive(Clone, PartialEq, Message)]
struct ScopeMetrics {
    #[prost(message, optional, tag = "1")]
    scope: Option<Scope>,
    #[prost(message, repeated, tag = "2")]
    metrics: Vec<Metric>,
}

#[derive(Clone, PartialEq, Message)]
struct Scope {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(string, tag = "2")]
    version: String,
}

#[derive(Clone, PartialEq, Message)]
struct Metric {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(string, tag = "2")]
    description: String,
    #[prost(string, tag = "3")]
    unit: String,
    #[prost(oneof = "Data", tags = "5, 7, 9, 11")]
    data: Option<Data>,
}

#[derive(Clone, PartialEq, Oneof)]
enum Data {
    #[prost(message, tag = "5")]
    Gauge(Gauge),
    #[prost(message, tag = "7")]
    Sum(Sum),
    #[prost(message, tag = "9")]
    Histogram(Histogram),
    #[prost(message, tag = "11")]
    Summary(Summary),
}

#[derive(Clone, PartialEq, Message)]
struct Gauge {
    #[prost(message, repeated, tag = "1")]
    points: Vec<Number>,
}

#[derive(Clone, PartialEq, Message)]
struct Sum {
    #[prost(message, repeated, tag = "1")]
    points: Vec<Number>,
    #[prost(int32, tag = "2")]
    temporality: i32,
    #[prost(bool, tag = "3")]
    is_monotonic: bool,
}

#[derive(Clone, PartialEq, Message)]
struct Number {
    #[prost(fixed64, tag = "2")]
    start_unix_nanos: u64,
    #[prost(fixed64, tag = "3")]
    unix_nanos: u64,
    /// A `oneof` with only this variant. The field is optional, so that zero is also written.
    #[prost(double, optional, tag = "4")]
    value: Option<f64>,
    #[prost(message, repeated, tag = "7")]
    attributes: Vec<KeyValue>,
    #[prost(uint32, tag = "8")]
    flags: u32,
}

#[derive(Clone, PartialEq, Message)]
struct Histogram {
    #[prost(message, repeated, tag = "1")]
    points: Vec<Buckets>,
    #[prost(int32, tag = "2")]
    temporality: i32,
}

#[derive(Clone, PartialEq, Message)]
struct Buckets {
    #[prost(fixed64, tag = "2")]
    start_unix_nanos: u64,
    #[prost(fixed64, tag = "3")]
    unix_nanos: u64,
    #[prost(fixed64, tag = "4")]
    count: u64,
    #[prost(double, optional, tag = "5")]
    sum: Option<f64>,
    #[prost(fixed64, repeated, tag = "6")]
    counts: Vec<u64>,
    #[prost(double, repeated, tag = "7")]
    bounds: Vec<f64>,
    #[prost(message, repeated, tag = "9")]
    attributes: Vec<KeyValue>,
    #[prost(uint32, tag = "10")]
    flags: u32,
}

#[derive(Clone, PartialEq, Message)]
struct Summary {
    #[prost(message, repeated, tag = "1")]
    points: Vec<SumAndCount>,
}

#[derive(Clone, PartialEq, Message)]
struct SumAndCount {
    #[prost(fixed64, tag = "2")]
    start_unix_nanos: u64,
    #[prost(fixed64, tag = "3")]
    unix_nanos: u64,
    #[prost(fixed64, tag = "4")]
    count: u64,
    #[prost(double, tag = "5")]
    sum: f64,
    #[prost(message, repeated, tag = "7")]
    attributes: Vec<KeyValue>,
    #[prost(uint32, tag = "8")]
    flags: u32,
}

#[derive(Clone, PartialEq, Message)]
struct KeyValue {
    #[prost(string, tag = "1")]
    key: String,
    #[prost(message, optional, tag = "2")]
    value: Option<Value>,
}

#[derive(Clone, PartialEq, Message)]
struct Value {
    /// Also a `oneof` with only one variant.
    #[prost(string, optional, tag = "1")]
    text: Option<String>,
}

impl KeyValue {
    fn label(&self) -> (&str, &str) {
        let text = self.value.as_ref().and_then(|value| value.text.as_deref());
        (&self.key, text.unwrap_or_default())
    }
}

/// `ExportMetricsServiceResponse`: which part of an accepted request the receiver rejected.
#[derive(Clone, PartialEq, Message)]
struct ExportResponse {
    #[prost(message, optional, tag = "1")]
    partial: Option<Partial>,
}

#[derive(Clone, PartialEq, Message)]
struct Partial {
    #[prost(int64, tag = "1")]
    refused: i64,
    #[prost(string, tag = "2")]
    why: String,
}

/// Returns how many points of an accepted request the receiver rejected, and why. A count of zero
/// with a text is a warning.
pub(crate) fn refused(answer: &[u8]) -> Option<(u64, String)> {
    let Partial { refused, why } = ExportResponse::decode(answer).ok()?.partial?;
    let refused = u64::try_from(refused).unwrap_or_default();
    (refused > 0 || !why.is_empty()).then_some((refused, why))
}

fn attribute(key: &str, value: &str) -> KeyValue {
    KeyValue { key: key.to_owned(), value: Some(Value { text: Some(value.to_owned()) }) }
}

/// Encodes requests and remembers the points of the previous round. A receiver needs to know when a
/// series ends, and when a counter restarted.
#[derive(Debug)]
pub(crate) struct Otlp {
    process_began: i64,
    /// The start time of points that are new or restarted from zero: the start of the bot, or just
    /// after the previous round.
    began: i64,
    is_first: bool,
    /// The start time and the latest count of each point, by fingerprint.
    before: HashMap<u64, (i64, f64)>,
    /// The requests of the previous round. They have the attributes of points that ended.
    sent: Vec<Bytes>,
}

impl Otlp {
    /// Starts a writer for a bot that started at `began`.
    pub(crate) fn new(process_began: i64, began: i64) -> Self {
        Self { process_began, began, is_first: true, before: HashMap::new(), sent: Vec::new() }
    }

    /// Returns the requests of a round. A round without families ends every series.
    pub(crate) fn batches(
        &mut self,
        round: &Round<'_>,
        families: impl Iterator<Item = Vec<MetricFamily>>,
    ) -> Vec<Batch> {
        let (mut batches, mut now) = (Vec::new(), HashMap::with_capacity(self.before.len()));
        let (mut metrics, mut points) = (Vec::new(), 0);
        for family in families.flatten() {
            for series in family.metrics.chunks(POINTS_MAX) {
                if points > 0 && points + series.len() > POINTS_MAX {
                    batches.extend(packed(round, std::mem::take(&mut metrics), points));
                    points = 0;
                }
                points += series.len();
                let since = |series: &Series, count| {
                    let labels = series.labels.iter().map(|label| (&*label.name, &*label.value));
                    let point = fingerprint(&family.name, labels);
                    // The start must not be in the future, which could happen after the clock was
                    // set back.
                    let since = self.since(&family.name, point, count).min(round.unix_millis);
                    now.insert(point, (since, count));
                    nanos(since)
                };
                metrics.push(metric(round, &family, series, since));
            }
        }
        if points > 0 {
            batches.extend(packed(round, metrics, points));
        }
        let sent = batches.iter().map(|batch| batch.body.clone()).collect();
        if self.before.keys().any(|point| !now.contains_key(point)) {
            batches.extend(self.sent.iter().filter_map(|body| ended(round, body, &now)));
        }
        (self.before, self.sent) = (now, sent);
        (self.began, self.is_first) = (round.unix_millis + 1, false);
        batches
    }

    fn since(&self, name: &str, point: u64, count: f64) -> i64 {
        match self.before.get(&point) {
            Some((since, before)) if *before <= count => *since,
            None if self.is_first && is_of_process(name) => self.process_began,
            _ => self.began,
        }
    }
}

fn fingerprint<'a>(name: &str, labels: impl Iterator<Item = (&'a str, &'a str)>) -> u64 {
    let mut hasher = DefaultHasher::new();
    name.hash(&mut hasher);
    labels.for_each(|label| label.hash(&mut hasher));
    hasher.finish()
}

/// Returns a request that ends the points of an earlier request that are missing in `now`.
fn ended(round: &Round<'_>, body: &Bytes, now: &HashMap<u64, (i64, f64)>) -> Option<Batch> {
    let (time, mut points) = (nanos(round.unix_millis), 0);
    // Receivers that ignore the flag must not read the value as zero.
    let nothing = f64::from_bits(ENDED);
    let mut metrics = Vec::new();
    let former = unpacked(body)?.resources.into_iter().flat_map(|resource| resource.scopes);
    for mut metric in former.flat_map(|scope| scope.metrics) {
        let is_gone = |attributes: &[KeyValue]| {
            let labels = attributes.iter().map(KeyValue::label);
            !now.contains_key(&fingerprint(&metric.name, labels))
        };
        let gone = match metric.data.as_mut()? {
            Data::Gauge(Gauge { points }) | Data::Sum(Sum { points, .. }) => {
                points.retain(|point| is_gone(&point.attributes));
                for point in &mut *points {
                    (point.unix_nanos, point.flags) = (time, NO_RECORDED_VALUE);
                    point.value = Some(nothing);
                }
                points.len()
            }
            Data::Histogram(Histogram { points, .. }) => {
                points.retain(|point| is_gone(&point.attributes));
                for point in &mut *points {
                    (point.unix_nanos, point.flags) = (time, NO_RECORDED_VALUE);
                    (point.count, point.sum) = (0, Some(nothing));
                    point.counts.fill(0);
                }
                points.len()
            }
            Data::Summary(Summary { points }) => {
                points.retain(|point| is_gone(&point.attributes));
                for point in &mut *points {
                    (point.unix_nanos, point.flags) = (time, NO_RECORDED_VALUE);
                    (point.count, point.sum) = (0, nothing);
                }
                points.len()
            }
        };
        if gone > 0 {
            points += gone;
            metrics.push(metric);
        }
    }
    (points > 0).then(|| packed(round, metrics, points)).flatten()
}

fn unpacked(body: &Bytes) -> Option<Export> {
    let mut plain = Vec::new();
    flate2::read::GzDecoder::new(&**body).read_to_end(&mut plain).ok()?;
    Export::decode(&*plain).ok()
}

fn nanos(unix_millis: i64) -> u64 {
    u64::try_from(unix_millis).unwrap_or_default() * 1_000_000
}

fn packed(round: &Round<'_>, metrics: Vec<Metric>, points: usize) -> Option<Batch> {
    // The name, the instance and the namespace must be unique together. Node names are unique only
    // within their mesh.
    let mesh = Some(round.mesh).filter(|mesh| !mesh.is_empty());
    let mut attributes = vec![
        attribute("service.name", super::JOB),
        attribute("service.instance.id", round.node),
        attribute("service.version", round.version),
        attribute("host.name", round.node),
    ];
    attributes.extend(mesh.map(|mesh| attribute("service.namespace", mesh)));
    let scope = Some(Scope { name: super::JOB.to_owned(), version: round.version.to_owned() });
    let resource = ResourceMetrics {
        resource: Some(Resource { attributes }),
        scopes: vec![ScopeMetrics { scope, metrics }],
    };
    let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    gzip.write_all(&Export { resources: vec![resource] }.encode_to_vec()).ok()?;
    Some(Batch { body: Bytes::from(gzip.finish().ok()?), samples: points as u64 })
}

/// `since` returns the start time of a point in nanoseconds. Its arguments are the point and its
/// count.
fn metric(
    round: &Round<'_>,
    family: &MetricFamily,
    series: &[Series],
    mut since: impl FnMut(&Series, f64) -> u64,
) -> Metric {
    let unix_nanos = nanos(round.unix_millis);
    let attributes = |series: &Series| {
        series.labels.iter().map(|pair| attribute(&pair.name, &pair.value)).collect()
    };
    let number = |series: &Series, start_unix_nanos, value| Number {
        start_unix_nanos,
        unix_nanos,
        value,
        attributes: attributes(series),
        flags: 0,
    };

    let data = match Kind::try_from(family.kind) {
        Ok(Kind::Counter) => {
            let points = series.iter().filter_map(|series| {
                let count = series.counter.as_ref()?.value;
                Some(number(series, since(series, count), Some(count)))
            });
            Data::Sum(Sum { points: points.collect(), temporality: CUMULATIVE, is_monotonic: true })
        }
        Ok(Kind::Histogram) => {
            let points = series.iter().filter_map(|series| {
                let histogram = series.histogram.as_ref()?;
                let finite =
                    || histogram.buckets.iter().filter(|bucket| bucket.upper_bound.is_finite());
                let cumulative = || finite().map(|bucket| bucket.cumulative_count);
                let counts =
                    cumulative().chain([histogram.count]).zip([0].into_iter().chain(cumulative()));
                Some(Buckets {
                    start_unix_nanos: since(series, histogram.count as f64),
                    unix_nanos,
                    count: histogram.count,
                    sum: Some(histogram.sum),
                    counts: counts.map(|(count, before)| count.saturating_sub(before)).collect(),
                    bounds: finite().map(|bucket| bucket.upper_bound).collect(),
                    attributes: attributes(series),
                    flags: 0,
                })
            });
            Data::Histogram(Histogram { points: points.collect(), temporality: CUMULATIVE })
        }
        Ok(Kind::Summary) => {
            let points = series.iter().filter_map(|series| {
                let (summary, attributes) = (series.summary.as_ref()?, attributes(series));
                let (count, sum) = (summary.count, summary.sum);
                let start_unix_nanos = since(series, count as f64);
                Some(SumAndCount { start_unix_nanos, unix_nanos, count, sum, attributes, flags: 0 })
            });
            Data::Summary(Summary { points: points.collect() })
        }
        _ => {
            let points = series.iter().map(|series| {
                // A gauge has no start time. The call records the point, so that its end is also
                // sent.
                since(series, 0.0);
                number(series, 0, series.gauge.as_ref().map(|gauge| gauge.value))
            });
            Data::Gauge(Gauge { points: points.collect() })
        }
    };
    // UCUM units.
    let unit = match family.unit.as_str() {
        "seconds" => "s",
        "bytes" => "By",
        "ratio" => "1",
        other => other,
    };
    Metric {
        name: family.name.clone(),
        description: family.help.clone(),
        unit: unit.to_owned(),
        data: Some(data),
    }
}

/// Formats requests as text, for tests.
#[cfg(test)]
pub(super) fn shown(batches: &[Batch]) -> String {
    batches.iter().map(|batch| format!("{:?}\n", unpacked(&batch.body))).collect()
}

/// Returns the start time in milliseconds and the value of each active counter, for tests.
#[cfg(test)]
pub(super) fn counters(batches: &[Batch]) -> Vec<(String, u64, f64)> {
    let resources = batches
        .iter()
        .filter_map(|batch| unpacked(&batch.body))
        .flat_map(|request| request.resources);
    let metrics = resources.flat_map(|resource| resource.scopes).flat_map(|scope| scope.metrics);
    let points = |metric: Metric| match metric.data {
        Some(Data::Sum(sum)) => sum.points,
        _ => Vec::new(),
    };
    let point = |point: Number| {
        let of = point.attributes.first().and_then(|of| of.value.clone()?.text);
        (
            of.unwrap_or_default(),
            point.start_unix_nanos / 1_000_000,
            point.value.unwrap_or_default(),
        )
    };
    metrics.flat_map(points).filter(|point| point.flags == 0).map(point).collect()
}
