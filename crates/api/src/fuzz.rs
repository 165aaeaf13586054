//! Entry points for fuzzers, and for the tests that replay their findings. The input is what a
//! client of the API can send.

use http::{HeaderMap, header};

use crate::metrics::exposition::{Exposition, Kind};
use crate::metrics::format::Form;

/// Parses `Accept` and writes a series in the chosen format. The input is the value of the header,
/// a zero byte, and the value of a label.
pub fn accept(bytes: &[u8]) {
    let end = bytes.iter().position(|byte| *byte == 0).unwrap_or(bytes.len());
    let mut headers = HeaderMap::new();
    if let Ok(accept) = http::HeaderValue::from_bytes(&bytes[..end]) {
        headers.insert(header::ACCEPT, accept);
    }
    let form = Form::wanted(&headers);
    assert!(!form.content_type(&headers).is_empty());
    if let Ok(text) = std::str::from_utf8(bytes.get(end + 1..).unwrap_or_default()) {
        let mut out = Exposition::new(form, false);
        out.family("up", "", None, Kind::Gauge).value(&[("node", text)], 1.0);
        let lines = out.finish().iter().filter(|byte| **byte == b'\n').count();
        assert!(form == Form::Protobuf || lines == 1, "a label became a line");
    }
}
