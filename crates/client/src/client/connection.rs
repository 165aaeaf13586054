//! Finds the endpoint that accepts a connection, and sends a request there.

use std::io::{self, Write as _};

use bytes::Bytes;
use canary_net::origin::{DialError, Origin};
use canary_net::tls::{Materials, Mode, Set, TlsError, local_client};
use http::{HeaderName, HeaderValue, Method, Request, Response, header};
use http_body_util::Full;
use hyper::body::Incoming;

use super::Client;
use super::endpoint::Endpoint;
use super::error::AskError;
use super::response::check_port;

/// Carries the bot's token if a proxy in front of the bot needs `Authorization`.
const TOKEN_BEHIND_PROXY: HeaderName = HeaderName::from_static("canary-authorization");

impl Client {
    /// Sends a request to the first endpoint that accepts a connection.
    pub(super) async fn send(
        &self,
        method: Method,
        path: &str,
        body: Bytes,
        accept: Option<&str>,
    ) -> Result<Response<Incoming>, AskError> {
        let chosen = self.chosen.get().copied();
        let mut tried = String::new();
        for (index, endpoint) in self.endpoints.iter().enumerate() {
            if chosen.is_some_and(|chosen| chosen != index) {
                continue;
            }
            // Boxed, or the state of a TLS handshake becomes part of every caller's future.
            let sending = self.send_to(endpoint, method.clone(), path, body.clone(), accept);
            match Box::pin(sending).await {
                Err(AskError::Connect { why, .. })
                    if chosen.is_none() && endpoint.address.is_some() =>
                {
                    tried.push_str(&format!("\n  {endpoint}: {why}"));
                }
                answer => {
                    // This fails if the endpoint has already been chosen.
                    let _ = self.chosen.set(index);
                    return answer;
                }
            }
        }
        tried.extend(self.warnings.iter().map(|warning| format!("\n  {warning}")));
        Err(AskError::Nowhere { tried })
    }

    /// Finds out whether a server speaks TLS, before a token goes there. Whether its certificate can
    /// be trusted is a question for the request itself, which then never falls back to plain text.
    async fn try_https(&self, endpoint: &Endpoint) -> Result<(), AskError> {
        let url = &endpoint.url;
        let origin: Origin =
            endpoint.https_url().parse().map_err(|_| AskError::Url(url.clone()))?;
        let speaks_https = match origin.dial(Some(local_client()?)).await {
            Err(DialError::Connect { source, .. }) => {
                return Err(AskError::Connect { url: url.clone(), why: source });
            }
            // Someone who names a CA expects HTTPS.
            Err(DialError::Tls { source, .. }) => {
                !self.ca.is_empty() || !is_plain_response(&source)
            }
            Err(DialError::Http { .. }) | Ok(_) => true,
        };
        let is_downgrade = !speaks_https && self.mesh_ca.is_some() && self.token.is_some();
        if self.speaks_https.set(speaks_https).is_ok() && is_downgrade {
            let warning = "doesn't speak HTTPS, so the token goes there in plain text";
            let _ = writeln!(io::stderr(), "canary-bot: warning: {url} {warning}");
        }
        Ok(())
    }

    fn trusted(&self) -> Result<Set, TlsError> {
        let mut materials =
            Materials { mode: Mode::Edge, ca: self.ca.clone(), ..Materials::default() };
        if !self.ca.is_empty() {
            return materials.load();
        }
        materials.ca.extend(self.mesh_ca.clone());
        materials.load_with_system()
    }

    async fn send_to(
        &self,
        endpoint: &Endpoint,
        method: Method,
        path: &str,
        body: Bytes,
        accept: Option<&str>,
    ) -> Result<Response<Incoming>, AskError> {
        if endpoint.tries_https && self.speaks_https.get().is_none() {
            self.try_https(endpoint).await?;
        }
        let url = &self.url_of(endpoint);
        let mut origin: Origin = url.parse().map_err(|_| AskError::Url(url.clone()))?;
        if let Some(address) = endpoint.address {
            origin = origin.at(address);
        }
        let tls = match origin.is_secure() {
            false => None,
            true if self.is_unverified && endpoint.address.is_some() => Some(local_client()?),
            true => self.trusted()?.client,
        };
        let mut connection = origin.dial(tls).await.map_err(|error| match error {
            DialError::Connect { source, .. } => {
                AskError::Connect { url: url.clone(), why: source }
            }
            DialError::Tls { source, .. } => AskError::Tls { url: url.clone(), why: source },
            DialError::Http { source, .. } => AskError::broken(url, source),
        })?;

        let path = self.with_network(format!("{}{path}", origin.path().trim_end_matches('/')));
        let mut request =
            Request::builder().method(method).uri(path).header(header::HOST, origin.authority());
        if let Some(token) = self.token.as_ref().filter(|_| endpoint.gets_token) {
            let value = HeaderValue::from_str(&format!("Bearer {}", token.reveal()))
                .map_err(|error| AskError::broken(url, error))?;
            let name = if self.has_proxy() { TOKEN_BEHIND_PROXY } else { header::AUTHORIZATION };
            request = request.header(name, value);
        }
        if let Some(login) = &self.proxy_login {
            request = request.header(header::AUTHORIZATION, login);
        }
        if let Some(accept) = accept {
            request = request.header(header::ACCEPT, accept);
        }
        if !body.is_empty() {
            request = request.header(header::CONTENT_TYPE, "application/json");
        }
        let request =
            request.body(Full::new(body)).map_err(|error| AskError::broken(url, error))?;
        let response =
            connection.send_request(request).await.map_err(|error| AskError::broken(url, error))?;
        check_port(response, url, origin.is_secure()).await
    }
}

/// Whether a handshake failed because the server responded with something other than TLS. A connection
/// that merely breaks proves nothing, so it mustn't make the token travel in plain text.
fn is_plain_response(error: &io::Error) -> bool {
    let inner = error.get_ref().and_then(|inner| inner.downcast_ref());
    matches!(inner, Some(rustls::Error::InvalidMessage(_)))
}
