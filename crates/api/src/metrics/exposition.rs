//! Writes metric families in the formats that scrapers read: OpenMetrics text and Prometheus
//! protobuf.

use std::fmt::Write as _;

use canary_core::{NATIVE_SCHEMA, Native};
use prost::{Enumeration, Message};

use crate::metrics::format::Form;

/// The width of the zero bucket of native histograms. No measured duration is as short. The width
/// is itself a bucket boundary (2^-30), so that readers can merge histograms.
const ZERO_THRESHOLD_SECONDS: f64 = 1.0 / (1 << 30) as f64;

/// `io.prometheus.client.MetricFamily`. The messages below belong to the same package and have only
/// the fields that this crate writes.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct MetricFamily {
    #[prost(string, tag = "1")]
    pub(crate) name: String,
    #[prost(string, tag = "2")]
    pub(crate) help: String,
    #[prost(enumeration = "Kind", tag = "3")]
    pub(crate) kind: i32,
    #[prost(message, repeated, tag = "4")]
    pub(crate) metrics: Vec<Metric>,
    #[prost(string, tag = "5")]
    pub(crate) unit: String,
}

/// `MetricType`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Enumeration)]
#[repr(i32)]
pub(crate) enum Kind {
    Counter = 0,
    Gauge = 1,
    Summary = 2,
    Histogram = 4,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct Metric {
    #[prost(message, repeated, tag = "1")]
    pub(crate) labels: Vec<Label>,
    #[prost(message, optional, tag = "2")]
    pub(crate) gauge: Option<Value>,
    #[prost(message, optional, tag = "3")]
    pub(crate) counter: Option<Value>,
    #[prost(message, optional, tag = "4")]
    pub(crate) summary: Option<Summary>,
    #[prost(message, optional, tag = "7")]
    pub(crate) histogram: Option<Histogram>,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct Label {
    #[prost(string, tag = "1")]
    pub(crate) name: String,
    #[prost(string, tag = "2")]
    pub(crate) value: String,
}

/// `Gauge` and `Counter`.
#[derive(Clone, Copy, PartialEq, Message)]
pub(crate) struct Value {
    #[prost(double, tag = "1")]
    pub(crate) value: f64,
}

#[derive(Clone, Copy, PartialEq, Message)]
pub(crate) struct Summary {
    #[prost(uint64, tag = "1")]
    pub(crate) count: u64,
    #[prost(double, tag = "2")]
    pub(crate) sum: f64,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct Histogram {
    #[prost(uint64, tag = "1")]
    pub(crate) count: u64,
    #[prost(double, tag = "2")]
    pub(crate) sum: f64,
    #[prost(message, repeated, tag = "3")]
    pub(crate) buckets: Vec<Bucket>,
    #[prost(sint32, tag = "5")]
    pub(crate) schema: i32,
    #[prost(double, tag = "6")]
    pub(crate) zero_threshold: f64,
    #[prost(message, repeated, tag = "12")]
    pub(crate) positive_spans: Vec<Span>,
    #[prost(sint64, repeated, tag = "13")]
    pub(crate) positive_deltas: Vec<i64>,
}

/// The number of observations up to an upper bound.
#[derive(Clone, Copy, PartialEq, Message)]
pub(crate) struct Bucket {
    #[prost(uint64, tag = "1")]
    pub(crate) cumulative_count: u64,
    #[prost(double, tag = "2")]
    pub(crate) upper_bound: f64,
}

/// A run of consecutive buckets.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct Span {
    /// The gap to the previous span. For the first span, the index of its first bucket.
    #[prost(sint32, tag = "1")]
    offset: i32,
    #[prost(uint32, tag = "2")]
    length: u32,
}

/// A number in the text format.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Number {
    Whole(u64),
    Real(f64),
}

impl From<u64> for Number {
    fn from(number: u64) -> Self {
        Self::Whole(number)
    }
}

impl From<f64> for Number {
    fn from(number: f64) -> Self {
        Self::Real(number)
    }
}

impl Number {
    fn real(self) -> f64 {
        match self {
            Self::Whole(number) => number as f64,
            Self::Real(number) => number,
        }
    }

    fn write(self, text: &mut String) {
        // Writing to a string cannot fail.
        let _ = match self {
            Self::Whole(number) => write!(text, "{number}"),
            Self::Real(number) if number.is_infinite() => {
                write!(text, "{}Inf", if number > 0.0 { '+' } else { '-' })
            }
            // No exponents, because some scripts cannot parse them.
            Self::Real(number) if number.fract() == 0.0 => write!(text, "{number}.0"),
            Self::Real(number) => write!(text, "{number}"),
        };
    }
}

/// The labels of a series, in the order in which they are written.
pub(crate) type Labels<'a> = [(&'a str, &'a str)];

/// Writes one family after another.
#[derive(Debug)]
pub(crate) struct Exposition {
    form: Form,
    text: String,
    packed: Vec<u8>,
}

/// Writes the series of one family.
#[derive(Debug)]
pub(crate) struct Family<'a> {
    exposition: &'a mut Exposition,
    /// Includes the unit.
    name: String,
    kind: Kind,
    /// The family as one protobuf message, which is written on drop. `None` for text formats.
    packed: Option<MetricFamily>,
}

impl Drop for Family<'_> {
    fn drop(&mut self) {
        if let Some(packed) = self.packed.take() {
            // Encoding into a vector cannot fail, because the vector grows.
            let _ = packed.encode_length_delimited(&mut self.exposition.packed);
        }
    }
}

impl Exposition {
    pub(crate) fn new(form: Form) -> Self {
        Self { form, text: String::new(), packed: Vec::new() }
    }

    /// Starts a family. `name` has neither the unit nor the `_total` suffix of a counter.
    pub(crate) fn family(
        &mut self,
        name: &str,
        help: &str,
        unit: Option<&str>,
        kind: Kind,
    ) -> Family<'_> {
        let name = unit.map_or_else(|| name.to_owned(), |unit| format!("{name}_{unit}"));
        if self.form == Form::Protobuf {
            let packed = MetricFamily {
                name: if kind == Kind::Counter { format!("{name}_total") } else { name.clone() },
                help: help.to_owned(),
                kind: kind.into(),
                metrics: Vec::new(),
                unit: unit.unwrap_or_default().to_owned(),
            };
            return Family { exposition: self, name, kind, packed: Some(packed) };
        }
        let word = match kind {
            Kind::Counter => "counter",
            Kind::Gauge => "gauge",
            Kind::Summary => "summary",
            Kind::Histogram => "histogram",
        };
        let text = &mut self.text;
        text.extend(["# HELP ", &name, " ", help, "\n# TYPE ", &name, " ", word, "\n"]);
        if let Some(unit) = unit {
            text.extend(["# UNIT ", &name, " ", unit, "\n"]);
        }
        Family { exposition: self, name, kind, packed: None }
    }

    /// Returns everything that was written, in the requested format.
    pub(crate) fn finish(self) -> Vec<u8> {
        match self.form {
            Form::Protobuf => self.packed,
            form => form.write(self.text).into_bytes(),
        }
    }
}

impl Family<'_> {
    /// Adds a series of a counter or a gauge.
    pub(crate) fn value(&mut self, labels: &Labels<'_>, value: impl Into<Number>) {
        let value = value.into();
        let is_counter = self.kind == Kind::Counter;
        let packed = Some(Value { value: value.real() });
        let (gauge, counter) = if is_counter { (None, packed) } else { (packed, None) };
        if !self.pack(labels, Metric { gauge, counter, ..Metric::default() }) {
            self.line(if is_counter { "_total" } else { "" }, None, labels, value);
        }
    }

    /// Adds a series of a summary without quantiles.
    pub(crate) fn summary(&mut self, labels: &Labels<'_>, sum: f64, count: u64) {
        let summary = Some(Summary { count, sum });
        if !self.pack(labels, Metric { summary, ..Metric::default() }) {
            self.line("_sum", None, labels, sum.into());
            self.line("_count", None, labels, count.into());
        }
    }

    /// Adds a series of a histogram. Each bucket has its upper bound and the number of observations
    /// between the previous bound and this one. The text formats leave out `native`.
    pub(crate) fn histogram(
        &mut self,
        labels: &Labels<'_>,
        (sum, count): (f64, u64),
        buckets: &[(f64, u64)],
        native: Option<&Native>,
    ) {
        let cumulative = buckets.iter().scan(0, |sum, (upper_bound, count)| {
            *sum += count;
            Some(Bucket { cumulative_count: *sum, upper_bound: *upper_bound })
        });
        if self.packed.is_some() {
            let mut histogram =
                Histogram { count, sum, buckets: cumulative.collect(), ..Histogram::default() };
            if let Some(native) = native {
                histogram.schema = NATIVE_SCHEMA;
                histogram.zero_threshold = ZERO_THRESHOLD_SECONDS;
                (histogram.positive_spans, histogram.positive_deltas) = spans(native);
            }
            self.pack(labels, Metric { histogram: Some(histogram), ..Metric::default() });
            return;
        }
        self.line("_sum", None, labels, sum.into());
        self.line("_count", None, labels, count.into());
        for bucket in cumulative {
            let bound = Some(bucket.upper_bound);
            self.line("_bucket", bound, labels, bucket.cumulative_count.into());
        }
    }

    /// Adds a series to the protobuf message. Returns false if the format is text.
    fn pack(&mut self, labels: &Labels<'_>, metric: Metric) -> bool {
        let Some(packed) = &mut self.packed else { return false };
        let labels = labels
            .iter()
            .map(|(name, value)| Label { name: (*name).to_owned(), value: (*value).to_owned() });
        packed.metrics.push(Metric { labels: labels.collect(), ..metric });
        true
    }

    fn line(&mut self, suffix: &str, bound: Option<f64>, labels: &Labels<'_>, value: Number) {
        let text = &mut self.exposition.text;
        text.extend([&self.name, suffix]);
        let mut before = '{';
        let mut label = |text: &mut String, name: &str| {
            text.push(std::mem::replace(&mut before, ','));
            text.extend([name, "=\""]);
        };
        if let Some(bound) = bound {
            label(text, "le");
            Number::Real(bound).write(text);
            text.push('"');
        }
        for (name, value) in labels {
            label(text, name);
            for c in value.chars() {
                match c {
                    '\\' => text.push_str("\\\\"),
                    '"' => text.push_str("\\\""),
                    '\n' => text.push_str("\\n"),
                    c => text.push(c),
                }
            }
            text.push('"');
        }
        // A series without labels has no braces.
        text.push_str(if before == ',' { "} " } else { " " });
        value.write(text);
        text.push('\n');
    }
}

/// Returns the spans of consecutive buckets, and the difference of each count from the previous
/// one. Protobuf encodes native histograms in this form.
fn spans(native: &Native) -> (Vec<Span>, Vec<i64>) {
    let (mut spans, mut deltas) = (Vec::<Span>::new(), Vec::new());
    let (mut next, mut before) = (0, 0);
    for (index, count) in native.buckets() {
        match spans.last_mut() {
            Some(span) if *index == next => span.length += 1,
            _ => spans.push(Span { offset: index - next, length: 1 }),
        }
        next = index + 1;
        let count = i64::try_from(*count).unwrap_or(i64::MAX);
        deltas.push(count - before);
        before = count;
    }
    (spans, deltas)
}
