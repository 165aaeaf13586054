//! Writes metric families in the formats that scrapers read: OpenMetrics, Prometheus text and
//! Prometheus protobuf.

use std::fmt::Write as _;

use buffa::Message as _;
use canary_core::{NATIVE_SCHEMA, Native};
pub(crate) use canary_rpc::messages::exposition::Kind;
use canary_rpc::messages::exposition::{
    Bucket, Distribution, Label, Metric, MetricFamily, Span, SumAndCount, Value,
};

use crate::metrics::format::Form;

/// The width of the zero bucket of native histograms. No measured duration is as short. The width
/// is itself a bucket boundary (2^-30), so that readers can merge histograms.
const ZERO_THRESHOLD_SECONDS: f64 = 1.0 / (1 << 30) as f64;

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
    /// Whether the text has the comment lines. Only the first piece of a family has them.
    has_comments: bool,
    text: String,
    /// The families, if the format is protobuf.
    families: Vec<MetricFamily>,
}

/// Writes the series of one family.
#[derive(Debug)]
pub(crate) struct Family<'a> {
    exposition: &'a mut Exposition,
    /// Includes the unit.
    name: String,
    kind: Kind,
}

impl Exposition {
    /// Starts a piece of a response. Unless it `is_first`, it continues the family of the previous
    /// piece.
    pub(crate) fn new(form: Form, is_first: bool) -> Self {
        Self { form, has_comments: is_first, text: String::new(), families: Vec::new() }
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
        // Only OpenMetrics names the family of a counter without the suffix of its series.
        let is_open_metrics = self.form == Form::OpenMetrics;
        let total = if kind == Kind::Counter && !is_open_metrics { "_total" } else { "" };
        if self.form == Form::Protobuf {
            self.families.push(MetricFamily {
                name: format!("{name}{total}"),
                help: help.to_owned(),
                kind: kind.into(),
                metrics: Vec::new(),
                unit: unit.unwrap_or_default().to_owned(),
            });
        } else if self.has_comments {
            let word = match kind {
                Kind::Counter => "counter",
                Kind::Gauge => "gauge",
                Kind::Summary => "summary",
                Kind::Histogram => "histogram",
            };
            self.text.extend(["# HELP ", &name, total, " ", help, "\n"]);
            self.text.extend(["# TYPE ", &name, total, " ", word, "\n"]);
            if let Some(unit) = unit.filter(|_| is_open_metrics) {
                self.text.extend(["# UNIT ", &name, " ", unit, "\n"]);
            }
        }
        Family { exposition: self, name, kind }
    }

    /// Returns everything that was written, in the requested format.
    pub(crate) fn finish(self) -> Vec<u8> {
        let mut bytes = self.text.into_bytes();
        for family in self.families {
            family.encode_length_delimited(&mut bytes);
        }
        bytes
    }

    /// Returns the families that were written as protobuf, without encoding them.
    pub(crate) fn into_families(self) -> Vec<MetricFamily> {
        self.families
    }
}

impl Family<'_> {
    /// Adds a series of a counter or a gauge.
    pub(crate) fn value(&mut self, labels: &Labels<'_>, value: impl Into<Number>) {
        let value = value.into();
        let is_counter = self.kind == Kind::Counter;
        let packed = Some(Value { value: value.real() });
        let (gauge, counter) = if is_counter { (None, packed) } else { (packed, None) };
        if !self.pack(
            labels,
            Metric { gauge: gauge.into(), counter: counter.into(), ..Metric::default() },
        ) {
            self.line(if is_counter { "_total" } else { "" }, None, labels, value);
        }
    }

    /// Adds a series of a summary without quantiles.
    pub(crate) fn summary(&mut self, labels: &Labels<'_>, sum: f64, count: u64) {
        let summary = SumAndCount { count, sum }.into();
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
        if self.exposition.form == Form::Protobuf {
            let mut histogram = Distribution {
                count,
                sum,
                buckets: cumulative.collect(),
                ..Distribution::default()
            };
            if let Some(native) = native {
                histogram.schema = NATIVE_SCHEMA;
                histogram.zero_threshold = ZERO_THRESHOLD_SECONDS;
                (histogram.positive_spans, histogram.positive_deltas) = spans(native);
            }
            self.pack(labels, Metric { histogram: histogram.into(), ..Metric::default() });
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
        let Some(packed) = self.exposition.families.last_mut() else { return false };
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
            // Prometheus text has no fraction in a whole bound, so a query for `le="1"` finds it.
            if self.exposition.form == Form::Text && text.ends_with(".0") {
                text.truncate(text.len() - ".0".len());
            }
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

#[cfg(test)]
mod tests {
    use super::*;

    fn written(form: Form, is_first: bool, write: impl Fn(&mut Exposition)) -> String {
        let mut out = Exposition::new(form, is_first);
        write(&mut out);
        String::from_utf8_lossy(&out.finish()).into_owned()
    }

    #[test]
    fn each_text_format_spells_bounds_in_its_own_way() {
        for (bound, open_metrics, text) in [
            (1.0, "1.0", "1"),
            (10.0, "10.0", "10"),
            (2.5, "2.5", "2.5"),
            (0.005, "0.005", "0.005"),
            (f64::INFINITY, "+Inf", "+Inf"),
        ] {
            for (form, spelled) in [(Form::OpenMetrics, open_metrics), (Form::Text, text)] {
                let lines = written(form, false, |out| {
                    let mut family = out.family("rtt", "Words.", None, Kind::Histogram);
                    family.histogram(&[("to", "le=\"2.0\"")], (1.0, 1), &[(bound, 1)], None);
                });
                let bucket = format!(r#"rtt_bucket{{le="{spelled}",to="le=\"2.0\""}} 1"#);
                assert_eq!(lines.lines().last(), Some(&*bucket));
            }
        }
    }

    #[test]
    fn each_text_format_has_its_own_comments() {
        for (form, is_first, comments) in [
            (
                Form::OpenMetrics,
                true,
                "# HELP a_seconds Words.\n# TYPE a_seconds counter\n# UNIT a_seconds seconds\n",
            ),
            (Form::Text, true, "# HELP a_seconds_total Words.\n# TYPE a_seconds_total counter\n"),
            (Form::OpenMetrics, false, ""),
            (Form::Text, false, ""),
        ] {
            let lines = written(form, is_first, |out| {
                let mut family = out.family("a", "Words.", Some("seconds"), Kind::Counter);
                family.value(&[("le", "1.0")], 1.0);
            });
            assert_eq!(lines, format!("{comments}a_seconds_total{{le=\"1.0\"}} 1.0\n"));
        }
    }
}
