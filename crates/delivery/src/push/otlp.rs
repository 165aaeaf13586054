//! OTLP 1.x metrics over HTTP: protobuf, compressed with gzip.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io::{Read as _, Write as _};

use buffa::Message as _;
use bytes::Bytes;
use canary_rpc::messages::exposition::{Kind, Metric as Series, MetricFamily};
use canary_rpc::messages::otlp::__buffa::oneof::metric::Data;
use canary_rpc::messages::otlp::{
    Buckets, Export, ExportResponse, Gauge, Histogram, KeyValue, Metric, Number, Partial, Resource,
    ResourceMetrics, Scope, ScopeMetrics, Sum, SumAndCount, Summary, Value,
};

use super::Round;
use super::queue::Batch;
use super::remote_write::ENDED;

/// The maximum number of data points in one request.
const POINTS_MAX: usize = 2_000;

/// `AGGREGATION_TEMPORALITY_CUMULATIVE`: the value counts from the start time of its point.
const CUMULATIVE: i32 = 2;

/// `DATA_POINT_FLAGS_NO_RECORDED_VALUE_MASK`: the series of a point has ended.
const NO_RECORDED_VALUE: u32 = 1;

/// Returns how many points of an accepted request the receiver rejected, and why. A count of zero
/// with a text is a warning.
pub(crate) fn refused(answer: &[u8]) -> Option<(u64, String)> {
    let Partial { refused, why } =
        ExportResponse::decode_from_slice(answer).ok()?.partial.into_option()?;
    let refused = u64::try_from(refused).unwrap_or_default();
    (refused > 0 || !why.is_empty()).then_some((refused, why))
}

fn attribute(key: &str, value: &str) -> KeyValue {
    KeyValue { key: key.to_owned(), value: Value { text: Some(value.to_owned()) }.into() }
}

fn label(attribute: &KeyValue) -> (&str, &str) {
    (&attribute.key, attribute.value.text.as_deref().unwrap_or_default())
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
            let labels = attributes.iter().map(label);
            !now.contains_key(&fingerprint(&metric.name, labels))
        };
        let end_numbers = |points: &mut Vec<Number>| {
            points.retain(|point| is_gone(&point.attributes));
            for point in &mut *points {
                (point.unix_nanos, point.flags) = (time, NO_RECORDED_VALUE);
                point.value = Some(nothing);
            }
            points.len()
        };
        let gone = match metric.data.as_mut()? {
            Data::Gauge(gauge) => end_numbers(&mut gauge.points),
            Data::Sum(sum) => end_numbers(&mut sum.points),
            Data::Histogram(histogram) => {
                histogram.points.retain(|point| is_gone(&point.attributes));
                for point in &mut histogram.points {
                    (point.unix_nanos, point.flags) = (time, NO_RECORDED_VALUE);
                    (point.count, point.sum) = (0, Some(nothing));
                    point.counts.fill(0);
                }
                histogram.points.len()
            }
            Data::Summary(summary) => {
                summary.points.retain(|point| is_gone(&point.attributes));
                for point in &mut summary.points {
                    (point.unix_nanos, point.flags) = (time, NO_RECORDED_VALUE);
                    (point.count, point.sum) = (0, nothing);
                }
                summary.points.len()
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
    Export::decode_from_slice(&plain).ok()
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
    let scope = Scope { name: super::JOB.to_owned(), version: round.version.to_owned() }.into();
    let resource = ResourceMetrics {
        resource: Resource { attributes }.into(),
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

    let data = match family.kind.as_known() {
        Some(Kind::Counter) => {
            let points = series.iter().filter_map(|series| {
                let count = series.counter.as_option()?.value;
                Some(number(series, since(series, count), Some(count)))
            });
            Data::from(Sum {
                points: points.collect(),
                temporality: CUMULATIVE,
                is_monotonic: true,
            })
        }
        Some(Kind::Histogram) => {
            let points = series.iter().filter_map(|series| {
                let histogram = series.histogram.as_option()?;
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
            Data::from(Histogram { points: points.collect(), temporality: CUMULATIVE })
        }
        Some(Kind::Summary) => {
            let points = series.iter().filter_map(|series| {
                let (summary, attributes) = (series.summary.as_option()?, attributes(series));
                let (count, sum) = (summary.count, summary.sum);
                let start_unix_nanos = since(series, count as f64);
                Some(SumAndCount { start_unix_nanos, unix_nanos, count, sum, attributes, flags: 0 })
            });
            Data::from(Summary { points: points.collect() })
        }
        _ => {
            let points = series.iter().map(|series| {
                // A gauge has no start time. The call records the point, so that its end is also
                // sent.
                since(series, 0.0);
                number(series, 0, series.gauge.as_option().map(|gauge| gauge.value))
            });
            Data::from(Gauge { points: points.collect() })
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

/// Whether a counter belongs to the process, and therefore continues when a bot restarts in the
/// same process.
fn is_of_process(name: &str) -> bool {
    ["process_cpu_seconds_total", "canary_log_lines_lost_total"].contains(&name)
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
        let of = point.attributes.first().and_then(|of| of.value.text.clone());
        (
            of.unwrap_or_default(),
            point.start_unix_nanos / 1_000_000,
            point.value.unwrap_or_default(),
        )
    };
    metrics.flat_map(points).filter(|point| point.flags == 0).map(point).collect()
}
