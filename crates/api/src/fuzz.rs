//! Entry points for fuzzers, and for the tests that replay their findings. The input is what a
//! client of the API can send.

use http::{HeaderMap, header};

use crate::metrics::format::Form;

/// Parses `Accept` and converts metrics to the chosen format. The input is the value of the header,
/// a zero byte, and the metrics.
pub fn accept(bytes: &[u8]) {
    let end = bytes.iter().position(|byte| *byte == 0).unwrap_or(bytes.len());
    let mut headers = HeaderMap::new();
    if let Ok(accept) = http::HeaderValue::from_bytes(&bytes[..end]) {
        headers.insert(header::ACCEPT, accept);
    }
    let form = Form::wanted(&headers);
    assert!(!form.content_type(&headers).is_empty());
    if let Ok(text) = std::str::from_utf8(bytes.get(end + 1..).unwrap_or_default()) {
        let lines = |text: &str| text.lines().count();
        assert!(lines(&form.write(text.to_owned())) <= lines(text), "lines were made up");
    }
}
