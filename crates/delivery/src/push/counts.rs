//! The protocols of push receivers, and the counters of each receiver.

use std::sync::atomic::AtomicU64;

use http::{HeaderMap, HeaderValue, StatusCode, header};

/// The protocol of a receiver.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PushProtocol {
    /// Prometheus remote write 1.0.
    RemoteWrite,
    /// OTLP over HTTP with protobuf.
    Otlp,
}

impl PushProtocol {
    /// The name in metrics and settings.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::RemoteWrite => "remote_write",
            Self::Otlp => "otlp",
        }
    }

    /// Whether a delivery that got this status may be retried. OTLP lists the codes. Remote write
    /// retries after server errors and 429.
    pub(crate) fn is_temporary(self, status: StatusCode) -> bool {
        match self {
            Self::RemoteWrite => {
                status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS
            }
            Self::Otlp => matches!(status.as_u16(), 429 | 502 | 503 | 504),
        }
    }

    pub(crate) fn describe(self, headers: &mut HeaderMap) {
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/x-protobuf"));
        let encoding = match self {
            Self::RemoteWrite => {
                headers
                    .insert("x-prometheus-remote-write-version", HeaderValue::from_static("0.1.0"));
                "snappy"
            }
            Self::Otlp => "gzip",
        };
        headers.insert(header::CONTENT_ENCODING, HeaderValue::from_static(encoding));
    }
}

/// The counters of one receiver.
#[derive(Debug)]
pub struct Counts {
    /// That of the receiver.
    pub protocol: PushProtocol,
    /// Samples that it accepted.
    pub sent: AtomicU64,
    /// Samples that it rejected.
    pub refused: AtomicU64,
    /// Samples that were given up.
    pub dropped: AtomicU64,
    /// Requests that failed.
    pub failures: AtomicU64,
    /// The size of the queue.
    pub waiting_bytes: AtomicU64,
    /// Milliseconds since the epoch. 0 before the first success.
    pub last_success: AtomicU64,
}

impl Counts {
    /// Counters that are all zero.
    pub fn new(protocol: PushProtocol) -> Self {
        let zero = AtomicU64::default;
        Self {
            protocol,
            sent: zero(),
            refused: zero(),
            dropped: zero(),
            failures: zero(),
            waiting_bytes: zero(),
            last_success: zero(),
        }
    }
}
