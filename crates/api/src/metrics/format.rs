//! The formats of metrics: chooses one by the `Accept` header, and converts between the text
//! formats.

use http::{HeaderMap, header};

/// A format of metrics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Form {
    /// OpenMetrics 1.0.0, for scrapers that accept it and for requests without `Accept`.
    OpenMetrics,
    /// Prometheus text 0.0.4.
    Text,
    /// Prometheus protobuf, where each family follows its length. Only this format has native
    /// histograms.
    Protobuf,
}

impl Form {
    /// Returns the format that an `Accept` header prefers (RFC 9110 section 12.5.1).
    pub(crate) fn wanted(headers: &HeaderMap) -> Self {
        let mut best = (0.0, Self::Text);
        let mut asked = false;
        for accept in
            headers.get_all(header::ACCEPT).iter().filter_map(|accept| accept.to_str().ok())
        {
            for range in accept.split(',') {
                asked = true;
                let mut parts = range.split(';').map(str::trim);
                let kind = parts.next().unwrap_or_default().to_ascii_lowercase();
                let parameters: Vec<_> = parts.filter_map(|part| part.split_once('=')).collect();
                let parameter = |name: &str| {
                    parameters
                        .iter()
                        .find(|(key, _)| key.eq_ignore_ascii_case(name))
                        .map(|(_, value)| *value)
                };
                let weight: f64 = parameter("q").and_then(|q| q.parse().ok()).unwrap_or(1.0);
                let form = match kind.as_str() {
                    "application/openmetrics-text"
                        if parameter("version")
                            .is_none_or(|version| version == "1.0.0" || version == "0.0.1") =>
                    {
                        Self::OpenMetrics
                    }
                    "application/vnd.google.protobuf"
                        if parameter("proto") == Some("io.prometheus.client.MetricFamily")
                            && parameter("encoding") == Some("delimited") =>
                    {
                        Self::Protobuf
                    }
                    "text/plain" | "text/*" | "*/*" => Self::Text,
                    _ => continue,
                };
                if weight > best.0 {
                    best = (weight, form);
                }
            }
        }
        if asked { best.1 } else { Self::OpenMetrics }
    }

    /// Returns the `Content-Type` of the response to a request with these headers. If the scraper
    /// names an escaping scheme, the response names `underscores`, because this bot replaces all
    /// characters other than ASCII letters and digits by underscores.
    pub(crate) fn content_type(self, asked: &HeaderMap) -> &'static str {
        let mut accepted = asked.get_all(header::ACCEPT).iter();
        match self {
            Self::OpenMetrics
                if accepted.any(|accept| {
                    accept.to_str().is_ok_and(|accept| accept.contains("escaping="))
                }) =>
            {
                "application/openmetrics-text; version=1.0.0; charset=utf-8; escaping=underscores"
            }
            Self::OpenMetrics => "application/openmetrics-text; version=1.0.0; charset=utf-8",
            Self::Text => "text/plain; version=0.0.4; charset=utf-8",
            Self::Protobuf => {
                "application/vnd.google.protobuf; proto=io.prometheus.client.MetricFamily; encoding=delimited"
            }
        }
    }

    /// Converts whole families from OpenMetrics to this text format.
    pub(crate) fn write(self, openmetrics: String) -> String {
        match self {
            Self::OpenMetrics | Self::Protobuf => openmetrics,
            Self::Text => text_of(&openmetrics),
        }
    }
}

/// Converts OpenMetrics to Prometheus text, which also names a counter with `_total` in its
/// comments, and has neither units nor an end marker.
fn text_of(openmetrics: &str) -> String {
    let mut text = String::with_capacity(openmetrics.len());
    let mut help = None;
    for line in openmetrics.lines() {
        let comment = line.strip_prefix("# ").and_then(|comment| comment.split_once(' '));
        match comment {
            Some(("HELP", rest)) => help = rest.split_once(' '),
            Some(("TYPE", rest)) => {
                let (name, kind) = rest.split_once(' ').unwrap_or((rest, "untyped"));
                let total = if kind == "counter" { "_total" } else { "" };
                if let Some((_, words)) = help.take().filter(|(of, _)| *of == name) {
                    text.extend(["# HELP ", name, total, " ", words, "\n"]);
                }
                text.extend(["# TYPE ", name, total, " ", kind, "\n"]);
            }
            Some(("UNIT", _)) => {}
            None if line == "# EOF" => {}
            _ => {
                let (before, bound, after) = split_bound(line);
                text.extend([before, bound.strip_suffix(".0").unwrap_or(bound), after, "\n"]);
            }
        }
    }
    text
}

/// Splits a line of a bucket around its bound. OpenMetrics writes the bound with a fraction, and
/// Prometheus text without one, so that a query for `le="1"` finds it.
fn split_bound(line: &str) -> (&str, &str, &str) {
    // Quotes in label values are escaped, so this text cannot be inside a value.
    let bound = line.find("le=\"").filter(|_| line.contains("_bucket{")).map(|at| at + 4);
    let end = bound.and_then(|at| Some(at + line.get(at..)?.find('"')?));
    match bound
        .zip(end)
        .and_then(|(at, end)| Some((line.get(..at)?, line.get(at..end)?, line.get(end..)?)))
    {
        Some(parts) => parts,
        None => (line, "", ""),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn a_scraper_gets_its_preferred_format() {
        let wanted = |accept: &str| {
            let mut headers = HeaderMap::new();
            headers.insert(header::ACCEPT, accept.parse().unwrap());
            Form::wanted(&headers)
        };
        assert_eq!(Form::wanted(&HeaderMap::new()), Form::OpenMetrics);
        // Prometheus 2.42 and 3.8, curl, browsers, and old scrapers.
        for (accept, form) in [
            (
                "application/openmetrics-text;version=1.0.0,application/openmetrics-text;version=0.0.1;q=0.75,text/plain;version=0.0.4;q=0.5,*/*;q=0.1",
                Form::OpenMetrics,
            ),
            (
                "application/vnd.google.protobuf;proto=io.prometheus.client.MetricFamily;encoding=delimited;q=0.6,application/openmetrics-text;version=1.0.0;escaping=allow-utf-8;q=0.5,text/plain;version=0.0.4;q=0.2",
                Form::Protobuf,
            ),
            ("*/*", Form::Text),
            ("text/html,application/xhtml+xml,*/*;q=0.8", Form::Text),
            ("text/plain;version=0.0.4", Form::Text),
            ("text/plain;q=0.9, application/openmetrics-text;q=0.3", Form::Text),
            ("application/openmetrics-text; version=2.0.0, text/plain;q=0.1", Form::Text),
            ("application/json", Form::Text),
        ] {
            assert_eq!(wanted(accept), form, "{accept}");
        }
    }

    #[test]
    fn a_scraper_with_an_escaping_scheme_gets_the_name_of_ours() {
        let answered = |accept: &'static str| {
            let accept = http::HeaderValue::from_static(accept);
            let asked = HeaderMap::from_iter([(header::ACCEPT, accept)]);
            Form::wanted(&asked).content_type(&asked)
        };
        let expected = "application/openmetrics-text; version=1.0.0; charset=utf-8";
        assert_eq!(answered("application/openmetrics-text;version=1.0.0"), expected);
        assert_eq!(
            answered("application/openmetrics-text;version=1.0.0;escaping=allow-utf-8"),
            format!("{expected}; escaping=underscores")
        );
        assert_eq!(
            answered("text/plain;version=0.0.4;escaping=dots"),
            "text/plain; version=0.0.4; charset=utf-8"
        );
    }

    #[test]
    fn whole_bounds_are_spelled_as_text_spells_them() {
        let bucket = |bound: &str| {
            text_of(&format!("rtt_bucket{{le=\"{bound}\",to=\"le=\\\"2.0\\\"\"}} 1\n"))
        };
        for (given, spelled) in
            [("1.0", "1"), ("10.0", "10"), ("2.5", "2.5"), ("0.005", "0.005"), ("+Inf", "+Inf")]
        {
            assert_eq!(
                bucket(given),
                format!("rtt_bucket{{le=\"{spelled}\",to=\"le=\\\"2.0\\\"\"}} 1\n")
            );
        }
        assert_eq!(text_of("a{le=\"1.0\"} 1.0\n"), "a{le=\"1.0\"} 1.0\n");
    }

    #[test]
    fn counters_keep_their_name_in_text() {
        let openmetrics = "# HELP a_seconds Words.\n# TYPE a_seconds counter\n# UNIT a_seconds seconds\na_seconds_total{x=\"# EOF\"} 1\n# EOF\n";
        assert_eq!(
            text_of(openmetrics),
            "# HELP a_seconds_total Words.\n# TYPE a_seconds_total counter\na_seconds_total{x=\"# EOF\"} 1\n"
        );
    }
}
