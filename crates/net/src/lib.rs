//! Guards the mesh port and the API port.
//!
//! * [`accept`]: one accept loop with limits, so that a slow or greedy client does not affect
//!   others.
//! * [`Alarm`]: a timer that wakes one task on time, and never earlier.
//! * [`arrival`]: reads that also return when the kernel received the bytes.
//! * [`clock`]: the clocks of this host, as the core expects them.
//! * [`HttpStream`]: collects short writes, and sends them together.
//! * [`Live`]: a value that can be replaced while it is in use.
//! * [`origin`]: an HTTP server that is given by its URL.
//! * [`outbound`]: the proxy and the credentials for requests to servers outside the mesh.
//! * [`tls`]: the certificates that a bot presents and trusts, replaced together.
//! * [`token`]: bearer tokens, compared in constant time.

pub mod accept;
mod alarm;
pub mod arrival;
mod calls;
pub mod clock;
pub mod connect;
pub mod definition;
mod failures;
pub mod files;
mod handshakes;
mod http_stream;
mod listener;
mod live;
mod lock;
mod log_throttle;
pub mod options;
pub mod origin;
pub mod outbound;
mod quota;
mod rates;
mod refused_clients;
mod shortcut;
mod switch;
mod takeover;
pub mod tls;
pub mod token;
mod unread;
pub mod url;
mod write_timeout;

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64};

pub use accept::{
    Accepted, Answered, Limits, Peer, PortTls, Service, Stats, TokenProven, Unencrypted, service,
};
pub use alarm::Alarm;
pub use calls::refused_call;
pub use definition::Definition;
pub use failures::Failures;
pub use http_stream::{COALESCED_BYTES_MAX, FirstError, HttpStream};
pub use ipnet::IpNet;
pub use listener::{Door, bind, bind_absent};
pub use live::Live;
pub use lock::lock;
pub use log_throttle::LogThrottle;
pub use quota::{Full, Held, MeterError, Metered, Quota, QuotaPermit, Refusal, Refused};
pub use rates::Rates;
pub use refused_clients::{RefusedClient, RefusedClients};
pub use shortcut::{SHORTCUT_BYTES_MAX, Shortcut};
pub use switch::{Preamble, Switch};
pub use takeover::{BeforeHttp, Taken, Takeover};
pub use token::{Token, TokenError, Tokens};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::task::JoinHandle;

/// The bytes under a connection. `Box<dyn Stream>` is one type, so HTTP on it is compiled once.
pub trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send> Stream for S {}

/// A future of one type, so that the code that runs it is compiled once.
pub type Boxed<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// Spawns a task. It is boxed, so that the code that runs it is compiled once.
pub fn spawn(task: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
    fn spawn(task: Boxed<()>) -> JoinHandle<()> {
        tokio::spawn(task)
    }
    spawn(Box::pin(task))
}

/// The protection of one port, and the credentials that its owner presents to others. Clones share
/// the values that can be replaced.
#[derive(Clone, Debug, Default)]
pub struct Guard {
    /// Certificates, keys and authorities.
    pub tls: Live<tls::Set>,
    /// Tokens that are accepted.
    pub tokens: Live<Tokens>,
    /// Proxies behind which many clients share one address.
    pub proxies: Arc<[IpNet]>,
    /// Failed authentications, by client.
    pub failures: Arc<Failures>,
    /// Results of reloading changed files.
    pub reloads: Arc<Reloads>,
    /// Whether the API has HTTPS from the mesh's own CA, so that a host needs that CA to join.
    pub has_api_ca: bool,
    /// Makes callers end a literal with `..Default::default()`, so that fields can be added.
    #[doc(hidden)]
    pub _non_exhaustive: (),
}

impl Guard {
    /// The header with the token for other bots, unless the TLS handshake proves the token.
    pub fn token_header(&self) -> Option<http::HeaderValue> {
        if self.tls.get().proves_token() { None } else { self.tokens.get().header() }
    }
}

/// Formats an error with the whole chain of its causes.
pub fn with_causes(error: &dyn std::error::Error) -> String {
    let mut line = error.to_string();
    let mut cause = error.source();
    while let Some(inner) = cause {
        line.push_str(&format!(": {inner}"));
        cause = inner.source();
    }
    line
}

/// Results of reloading changed files.
#[derive(Debug, Default)]
pub struct Reloads {
    /// How often new contents were applied.
    pub done: AtomicU64,
    /// How often new contents were invalid, so that the old ones stayed in use.
    pub failed: AtomicU64,
    /// Whether the contents of the files are invalid, so that earlier contents are in use.
    pub broken: AtomicBool,
}
