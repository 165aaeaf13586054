//! The formats of metrics: chooses one by the `Accept` header.

use http::HeaderMap;

use crate::accept::{self, MediaRange};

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
        let Some(ranges) = accept::ranges(headers) else { return Self::OpenMetrics };
        let mut best = (0.0, Self::Text);
        for MediaRange { mime, weight } in ranges {
            let parameter = |name: &str| mime.get_param(name).map(|value| value.as_str());
            let form = match mime.essence_str() {
                "application/openmetrics-text"
                    if matches!(parameter("version"), None | Some("1.0.0" | "0.0.1")) =>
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
        best.1
    }

    /// Returns the `Content-Type` of the response to a request with these headers. If the scraper
    /// names an escaping scheme, the response names `underscores`, because this bot replaces all
    /// characters other than ASCII letters and digits by underscores.
    pub(crate) fn content_type(self, asked: &HeaderMap) -> &'static str {
        let ranges = accept::ranges(asked).unwrap_or_default();
        let names_escaping = ranges.iter().any(|range| range.mime.get_param("escaping").is_some());
        match self {
            Self::OpenMetrics if names_escaping => {
                "application/openmetrics-text; version=1.0.0; charset=utf-8; escaping=underscores"
            }
            Self::OpenMetrics => "application/openmetrics-text; version=1.0.0; charset=utf-8",
            Self::Text => "text/plain; version=0.0.4; charset=utf-8",
            Self::Protobuf => {
                "application/vnd.google.protobuf; proto=io.prometheus.client.MetricFamily; encoding=delimited"
            }
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use http::header;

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
}
