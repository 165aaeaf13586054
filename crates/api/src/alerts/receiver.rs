//! The settings of the receiver of alerts.

use canary_core::stable_hash;
use canary_net::origin::{Origin, OriginError};
use canary_net::tls::Set;
use canary_net::{Live, Tokens};

/// The path of the API that accepts alerts.
const ALERTMANAGER_PATH: &str = "/api/v2/alerts";

/// The kind of a receiver.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum AlertProtocol {
    /// The API v2 of Alertmanager.
    Alertmanager,
    /// JSON with a text that chat tools show.
    Webhook,
}

/// A receiver of alerts.
#[derive(Clone, Debug)]
pub struct AlertReceiver {
    pub(super) url: Origin,
    pub(super) protocol: AlertProtocol,
    pub(super) credentials: Live<Tokens>,
    pub(super) tls: Live<Set>,
}

impl AlertReceiver {
    /// Reads a URL. If it has no path, or the path of Alertmanager's API, the receiver is an
    /// Alertmanager. Otherwise it is a webhook, whose path counts as a secret.
    ///
    /// # Errors
    ///
    /// If the text is no URL of an HTTP server.
    pub fn new(url: &str) -> Result<Self, OriginError> {
        let origin: Origin = url.parse()?;
        let path = origin.path().split('?').next().unwrap_or_default().trim_end_matches('/');
        let (url, protocol) = if origin.path() == "/" {
            // A URL that is copied from a browser may also have a fragment.
            let scheme = if origin.is_secure() { "https" } else { "http" };
            let whole = format!("{scheme}://{}{ALERTMANAGER_PATH}", origin.authority());
            (whole.parse()?, AlertProtocol::Alertmanager)
        } else if path.ends_with(ALERTMANAGER_PATH) {
            (origin, AlertProtocol::Alertmanager)
        } else {
            (origin.with_secret_path(), AlertProtocol::Webhook)
        };
        Ok(Self { url, protocol, credentials: Live::default(), tls: Live::default() })
    }

    /// Adds credentials, of which the first is sent, and the settings for `https`.
    #[must_use]
    pub fn secured(self, credentials: Live<Tokens>, tls: Live<Set>) -> Self {
        Self { credentials, tls, ..self }
    }

    /// Its URL. The text of a webhook's URL omits the path.
    pub fn url(&self) -> &Origin {
        &self.url
    }

    /// Its kind.
    pub fn protocol(&self) -> AlertProtocol {
        self.protocol
    }

    /// Identifies it among the bots. They do not publish the URL, which may be a secret.
    pub(super) fn id(&self) -> u64 {
        stable_hash(self.url.authority().bytes().chain(self.url.path().bytes()))
    }
}
