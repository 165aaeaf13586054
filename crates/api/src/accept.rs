//! Parses the `Accept` header (RFC 9110 section 12.5.1).

use http::{HeaderMap, header};
use mime::Mime;

/// One entry of the header.
pub(crate) struct MediaRange {
    pub(crate) mime: Mime,
    /// From 0, which refuses the type, to 1.
    pub(crate) weight: f64,
}

/// The valid ranges of all `Accept` headers, in order. `None` if the request has no such header.
pub(crate) fn ranges(headers: &HeaderMap) -> Option<Vec<MediaRange>> {
    let values = headers.get_all(header::ACCEPT).iter().filter_map(|value| value.to_str().ok());
    let texts: Vec<_> = values.flat_map(|value| value.split(',')).collect();
    (!texts.is_empty()).then(|| texts.into_iter().filter_map(MediaRange::parse).collect())
}

impl MediaRange {
    fn parse(text: &str) -> Option<Self> {
        // HTTP allows white space before a semicolon, but the library doesn't.
        let text = text.replace([' ', '\t'], "");
        // It also rejects some valid parameters, such as empty ones. The type still counts.
        let mime: Mime = text.parse().ok().or_else(|| text.split(';').next()?.parse().ok())?;
        let weight = mime.get_param("q").and_then(|weight| weight.as_str().parse().ok());
        Some(Self { mime, weight: weight.unwrap_or(1.0) })
    }
}

#[cfg(test)]
mod tests {
    use http::HeaderValue;

    use super::*;

    #[test]
    fn ranges_are_read_as_clients_write_them() {
        assert!(ranges(&HeaderMap::new()).is_none());
        for (values, expected) in [
            (&["Text/HTML;Q=0.5", "*/*"][..], &[("text/html", 0.5), ("*/*", 1.0)][..]),
            (&["text/csv ;\tq=0 , text/*;"], &[("text/csv", 0.0), ("text/*", 1.0)]),
            (&["text/csv; charset=\"utf-8\"; q=0.1"], &[("text/csv", 0.1)]),
            (&["application/problem+json;q=x"], &[("application/problem+json", 1.0)]),
            (&["text/csv;;q=1", "text/html;a=\"\""], &[("text/csv", 1.0), ("text/html", 1.0)]),
            // Java sends a lone asterisk by default.
            (&["text/html, *; q=.2, */*; q=.2"], &[("text/html", 1.0), ("*/*", 0.2)]),
            (&["", "json"], &[]),
        ] {
            let mut headers = HeaderMap::new();
            for value in values {
                headers.append(header::ACCEPT, HeaderValue::from_static(value));
            }
            let ranges = ranges(&headers).unwrap_or_default();
            let read = ranges.iter().map(|range| (range.mime.essence_str(), range.weight));
            assert_eq!(Vec::from_iter(read), expected, "{values:?}");
        }
    }
}
