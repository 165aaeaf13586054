//! The ways in which a request can fail, each with advice for the user.

use std::io;
use std::time::Duration;

use canary_net::tls::TlsError;
use http::StatusCode;

use super::RESPONSE_BYTES_MAX;
use super::older::Older;
use crate::settings::flags::Key;

/// Why a request to a bot failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum AskError {
    #[error(
        "{0} is no address of a bot's API; write HOST:PORT, http://HOST:PORT or https://HOST:PORT"
    )]
    Url(String),
    #[error("{0}")]
    Token(String),
    #[error("cannot connect to {url}: {why}; does a bot run there, and is that its API port?")]
    Connect { url: String, why: io::Error },
    #[error("no bot answers on this host; start it, or name another by --server HOST:PORT{tried}")]
    Nowhere { tried: String },
    #[error(
        "no secure channel to {url}: {why}; does its API speak TLS, is its certificate for this name, and does --ca-cert-path name its authority?"
    )]
    Tls { url: String, why: io::Error },
    #[error(transparent)]
    Trust(#[from] TlsError),
    #[error("{url} did not answer within {} s: the bot hangs, or its host is overloaded; ask another one by --server HOST:PORT", timeout.as_secs())]
    Late { url: String, timeout: Duration },
    #[error("no answer from {url}: {why}; is that its API port, and is it https?")]
    Broken { url: String, why: Box<dyn std::error::Error + Send + Sync> },
    #[error("the answer of {url} has more than {} MB; look at a mesh of this size in the page", RESPONSE_BYTES_MAX >> 20)]
    Large { url: String },
    #[error("{0} does not speak plain HTTP; write https://HOST:PORT")]
    Plain(String),
    #[error("{url} {advice}")]
    Unauthorized { url: String, advice: String },
    #[error("a proxy in front of {url} refuses the request: {advice}")]
    Proxy { url: String, advice: &'static str },
    #[error("{0} is the mesh port of a bot; give its API port, which is usually {port}", port = Key::ApiPort.flag().default)]
    MeshPort(String),
    #[error(
        "{url} answered {status}; is that the API port of a bot, and is its path right, and http or https?"
    )]
    Status { url: String, status: StatusCode, retry_after: Option<Duration> },
    #[error(
        "the answer of {url} cannot be read: {why}; if that is a bot of another release, ask another bot by --server HOST:PORT"
    )]
    Answer { url: String, why: String },
    #[error("{url}: {older}")]
    Older { url: String, older: Older },
    #[error("{node} stays in the mesh: {why}")]
    Kept { node: String, why: String },
    #[error("no node is called {0}; canary-bot nodes lists all")]
    Node(String),
    /// The bot explains why it does not accept a parameter.
    #[error("{0}")]
    Refused(String),
}

impl AskError {
    pub(super) fn broken(
        url: &str,
        why: impl Into<Box<dyn std::error::Error + Send + Sync>>,
    ) -> Self {
        Self::Broken { url: url.to_owned(), why: why.into() }
    }
}
