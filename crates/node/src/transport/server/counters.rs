//! Counts the requests that the mesh port refuses.

use std::sync::Mutex;

use canary_rpc::ErrorCode;

/// HTTP status codes that count as refused: the request was malformed, too long or not supported.
const REFUSING_HTTP: [u16; 6] = [400, 404, 405, 413, 415, 429];
/// The corresponding codes of gRPC.
const REFUSING_GRPC: [ErrorCode; 3] =
    [ErrorCode::InvalidArgument, ErrorCode::ResourceExhausted, ErrorCode::Unimplemented];

/// Numbers of refused requests, by reason.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Refused {
    /// Messages that could not be decoded.
    pub(crate) unreadable: u64,
    /// Requests that arrived while the driver was overloaded.
    pub(crate) busy: u64,
    /// Requests without a valid token.
    pub(crate) tokenless: u64,
    /// Requests of peers that claimed to be another node than their certificate names.
    pub(crate) impostors: u64,
    /// Joins that have to be repeated later, because too many from the same address had failed.
    pub(crate) joins_limited: u64,
    /// Messages that have to be repeated later, because too many bytes were under way.
    pub(crate) overdrawn: u64,
}

/// Why a request was refused. [`Refused`] describes each reason.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Reason {
    Unreadable,
    Busy,
    Tokenless,
    Impostor,
    JoinLimited,
    Overdrawn,
}

#[derive(Debug, Default)]
pub(crate) struct Counters(Mutex<Refused>);

impl Counters {
    pub(crate) fn count(&self, reason: Reason) {
        let mut refused = canary_net::lock(&self.0);
        match reason {
            Reason::Unreadable => refused.unreadable += 1,
            Reason::Busy => refused.busy += 1,
            Reason::Tokenless => refused.tokenless += 1,
            Reason::Impostor => refused.impostors += 1,
            Reason::JoinLimited => refused.joins_limited += 1,
            Reason::Overdrawn => refused.overdrawn += 1,
        }
    }

    /// Counts a response if it refuses a request. The RPC library refuses some requests itself, so
    /// that no handler sees them.
    pub(crate) fn count_if_refusal<B>(&self, answer: &http::Response<B>) {
        let code = answer
            .headers()
            .get("grpc-status")
            .and_then(|code| ErrorCode::from_grpc_code(code.to_str().ok()?.parse().ok()?));
        // Responses with Retry-After are already counted as `busy`.
        let busy = answer.headers().contains_key(http::header::RETRY_AFTER);
        if !busy
            && (REFUSING_HTTP.contains(&answer.status().as_u16())
                || code.is_some_and(|code| REFUSING_GRPC.contains(&code)))
        {
            self.count(Reason::Unreadable);
        }
    }

    pub(super) fn read(&self) -> Refused {
        *canary_net::lock(&self.0)
    }
}
