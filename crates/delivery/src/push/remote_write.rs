//! Prometheus remote write 1.0, which every receiver supports: protobuf in the Snappy block format.

use std::collections::HashSet;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use buffa::Message as _;
use bytes::Bytes;
use canary_rpc::messages::exposition::{Metric, MetricFamily};
use canary_rpc::messages::remote_write::{Label, Sample, TimeSeries, WriteRequest};

use super::queue::Batch;
use super::{Round, bound};

/// The maximum number of samples in one request, which is also the default of Prometheus.
const SAMPLES_MAX: usize = 2_000;

/// The value that marks the end of a series (`value.StaleNaN` in Prometheus). Without it, a
/// receiver would show the last value for minutes.
pub(super) const ENDED: u64 = 0x7ff0_0000_0000_0002;

/// Encodes requests and remembers their series, to send a marker when a series ends.
#[derive(Debug, Default)]
pub(crate) struct RemoteWrite {
    /// Fingerprints of the series in the previous round.
    before: HashSet<u64>,
    /// The requests of the previous round. They have the labels of series that ended.
    sent: Vec<Bytes>,
}

impl RemoteWrite {
    /// Returns the requests of a round. A round without families ends every series.
    pub(crate) fn batches(
        &mut self,
        round: &Round<'_>,
        families: impl Iterator<Item = Vec<MetricFamily>>,
    ) -> Vec<Batch> {
        let mut writing =
            Writing { round, batches: Vec::new(), series: Vec::new(), seen: HashSet::new() };
        for family in families.flatten() {
            for metric in &family.metrics {
                writing.metric(&family.name, metric);
            }
        }
        writing.close();
        let complete = writing.batches.len();
        if self.before.iter().any(|series| !writing.seen.contains(series)) {
            for series in self.sent.iter().filter_map(read).flat_map(|request| request.series) {
                if !is_ended(&series) && !writing.seen.contains(&fingerprint(&series.labels)) {
                    writing.put(series.labels, f64::from_bits(ENDED));
                }
            }
            writing.close();
        }
        self.sent = writing.batches.iter().take(complete).map(|batch| batch.body.clone()).collect();
        self.before = writing.seen;
        writing.batches
    }
}

/// The state while one round is encoded.
struct Writing<'a> {
    round: &'a Round<'a>,
    batches: Vec<Batch>,
    series: Vec<TimeSeries>,
    seen: HashSet<u64>,
}

impl Writing<'_> {
    /// Adds each series of a metric under its name in the text format.
    fn metric(&mut self, name: &str, metric: &Metric) {
        let mut one = |suffix: &str, le: Option<f64>, value: f64| {
            let labels = self.labels(&format!("{name}{suffix}"), metric, le);
            self.seen.insert(fingerprint(&labels));
            self.put(labels, value);
        };
        if let Some(counter) = metric.counter.as_option() {
            one("", None, counter.value);
        }
        if let Some(gauge) = metric.gauge.as_option() {
            one("", None, gauge.value);
        }
        if let Some(summary) = metric.summary.as_option() {
            one("_sum", None, summary.sum);
            one("_count", None, summary.count as f64);
        }
        if let Some(histogram) = metric.histogram.as_option() {
            for bucket in histogram.buckets.iter().filter(|bucket| bucket.upper_bound.is_finite()) {
                one("_bucket", Some(bucket.upper_bound), bucket.cumulative_count as f64);
            }
            one("_bucket", Some(f64::INFINITY), histogram.count as f64);
            one("_sum", None, histogram.sum);
            one("_count", None, histogram.count as f64);
        }
    }

    fn labels(&self, name: &str, metric: &Metric, le: Option<f64>) -> Vec<Label> {
        let label =
            |name: &str, value: &str| Label { name: name.to_owned(), value: value.to_owned() };
        // Adds the labels that a scrape would add, and renames conflicting ones as a scrape does.
        // Empty labels are left out. Node names are unique only within their mesh.
        let Round { mesh, node, .. } = *self.round;
        let own = [("__name__", name), ("job", super::JOB), ("instance", node), ("mesh", mesh)];
        let own = own.iter().filter(|(_, value)| !value.is_empty());
        let mut labels: Vec<_> = own.map(|(name, value)| label(name, value)).collect();
        labels.extend(le.map(|le| label("le", &bound(le))));
        for pair in metric.labels.iter().filter(|pair| !pair.value.is_empty()) {
            let mut name = pair.name.clone();
            while labels.iter().any(|label| label.name == name) {
                name.insert_str(0, "exported_");
            }
            labels.push(label(&name, &pair.value));
        }
        labels.sort_unstable_by(|a, b| a.name.cmp(&b.name));
        labels
    }

    fn put(&mut self, labels: Vec<Label>, value: f64) {
        let samples = vec![Sample { value, unix_millis: self.round.unix_millis }];
        self.series.push(TimeSeries { labels, samples });
        if self.series.len() >= SAMPLES_MAX {
            self.close();
        }
    }

    fn close(&mut self) {
        if self.series.is_empty() {
            return;
        }
        let samples = self.series.len() as u64;
        let request = WriteRequest { series: std::mem::take(&mut self.series) };
        let packed = snap::raw::Encoder::new().compress_vec(&request.encode_to_vec());
        self.batches.extend(packed.map(|body| Batch { body: body.into(), samples }));
    }
}

fn fingerprint(labels: &[Label]) -> u64 {
    let mut hasher = DefaultHasher::new();
    labels.iter().for_each(|label| (&label.name, &label.value).hash(&mut hasher));
    hasher.finish()
}

fn is_ended(series: &TimeSeries) -> bool {
    series.samples.iter().any(|sample| sample.value.to_bits() == ENDED)
}

fn read(body: &Bytes) -> Option<WriteRequest> {
    WriteRequest::decode_from_slice(&snap::raw::Decoder::new().decompress_vec(body).ok()?).ok()
}

/// Returns the names of the families in a round, for tests.
#[cfg(test)]
pub(crate) fn names(batches: &[Batch]) -> std::collections::BTreeSet<(String, bool)> {
    let series = batches
        .iter()
        .flat_map(|batch| read(&batch.body).map(|request| request.series).unwrap_or_default());
    let name = |series: &TimeSeries| {
        series.labels.iter().find(|label| label.name == "__name__").map(|label| label.value.clone())
    };
    series.filter_map(|series| Some((name(&series)?, is_ended(&series)))).collect()
}

/// Returns the labels of every series, for tests.
#[cfg(test)]
pub(crate) fn labels(batches: &[Batch]) -> Vec<String> {
    let requests = batches.iter().filter_map(|batch| read(&batch.body));
    let spelled = |series: TimeSeries| {
        let labels = series.labels.iter().map(|label| format!("{}={}", label.name, label.value));
        labels.collect::<Vec<_>>().join(",")
    };
    requests.flat_map(|request| request.series).map(spelled).collect()
}
