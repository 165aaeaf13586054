//! An HTTP or mail server that is given by its URL, and connections to it.

use std::net::SocketAddr;
use std::str::FromStr;
use std::sync::Arc;
use std::{fmt, io};

use bytes::Bytes;
use http::Uri;
use http_body_util::Full;
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use crate::Stream;
use crate::connect::connect_first;
use crate::definition::{Definition, has_login};
use crate::options::Options;
use crate::tls::Facts;

/// `http://HOST[:PORT][/PATH][#OPTIONS]`, or the same with `https`. Only
/// [`Origin::of_mail_server`] accepts other schemes.
#[derive(Clone, PartialEq, Eq)]
pub struct Origin {
    uri: Uri,
    scheme: &'static str,
    is_secure: bool,
    host: String,
    port: u16,
    /// If set, connections use this address instead of the host's addresses.
    address: Option<SocketAddr>,
    /// Whether the path is a secret, as in the webhooks of chat tools.
    hides_path: bool,
    options: Options,
}

/// Why a text is not a valid [`Origin`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OriginError {
    /// It is not a URL of the required form.
    #[error("use http://HOST:PORT or https://HOST:PORT, with a path if needed")]
    Form,
    /// It contains a user or a password.
    #[error("the URL must not contain a user name or password; write any other @ as %40")]
    UserInfo,
    /// It is meant for e-mail, but doesn't name a mail server.
    #[error(
        "e-mail needs a mail server and a recipient, as in \
         smtp://mail.example.net:587#to=dba@example.net"
    )]
    Mail,
}

/// Why the connection failed.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages say what the fields are")]
pub enum DialError {
    #[error("cannot connect to {origin}")]
    Connect { origin: String, source: io::Error },
    #[error("cannot establish a TLS connection to {origin}")]
    Tls { origin: String, source: io::Error },
    #[error("{origin} does not speak HTTP")]
    Http { origin: String, source: hyper::Error },
}

impl FromStr for Origin {
    type Err = OriginError;

    fn from_str(text: &str) -> Result<Self, OriginError> {
        Self::new(&Definition::parse(text))
    }
}

impl Origin {
    /// An HTTP server.
    ///
    /// # Errors
    ///
    /// If the address isn't an `http` or `https` URL.
    pub fn new(definition: &Definition) -> Result<Self, OriginError> {
        Self::parse(definition, [("http", 80), ("https", 443)])
    }

    /// Reads `smtp://HOST[:PORT][#OPTIONS]`, or the same with `smtps`. Both are secure, the former
    /// by STARTTLS, unless it has the option `tls=off`.
    ///
    /// # Errors
    ///
    /// If the text has another form.
    pub fn of_mail_server(definition: &Definition) -> Result<Self, OriginError> {
        let mut server = match Self::parse(definition, [("smtp", 587), ("smtps", 465)]) {
            Ok(server) if server.path() == "/" => server,
            Err(OriginError::UserInfo) => return Err(OriginError::UserInfo),
            _ => return Err(OriginError::Mail),
        };
        server.is_secure |= server.option("tls") != Some("off");
        server.hides_path = true;
        Ok(server)
    }

    /// `schemes` has the plain scheme and the secure one, each with its default port.
    fn parse(
        definition: &Definition,
        schemes: [(&'static str, u16); 2],
    ) -> Result<Self, OriginError> {
        let text = definition.address().reveal();
        if has_login(text) {
            return Err(OriginError::UserInfo);
        }
        let uri: Uri = match text.split_once('?') {
            // A request needs a path before its query.
            Some((start, query)) if start.matches('/').count() == 2 => {
                format!("{start}/?{query}").parse()
            }
            _ => text.parse(),
        }
        .map_err(|_| OriginError::Form)?;
        let authority = uri.authority().ok_or(OriginError::Form)?;
        let written = uri.scheme_str().unwrap_or_default();
        let known = schemes.into_iter().find(|(name, _)| name.eq_ignore_ascii_case(written));
        let (scheme, default_port) = known.ok_or(OriginError::Form)?;
        let is_secure = scheme == schemes[1].0;
        let host = authority.host().trim_start_matches('[').trim_end_matches(']').to_owned();
        if host.is_empty() || ServerName::try_from(host.as_str()).is_err() {
            return Err(OriginError::Form);
        }
        // An invalid port must not be treated as a missing one.
        let rest = authority.as_str().strip_prefix(authority.host()).ok_or(OriginError::Form)?;
        let port = match rest.strip_prefix(':') {
            Some(port) => port.parse().ok().filter(|port| *port > 0).ok_or(OriginError::Form)?,
            None if rest.is_empty() => default_port,
            None => return Err(OriginError::Form),
        };
        let options = definition.options().clone();
        Ok(Self { scheme, is_secure, host, port, uri, address: None, hides_path: false, options })
    }
}

impl fmt::Display for Origin {
    /// Omits the query, which may contain a key, and a path that is a secret.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let path = if self.hides_path { "" } else { self.uri.path() };
        write!(f, "{}://{}{path}", self.scheme, self.authority())
    }
}

impl fmt::Debug for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl Origin {
    /// The scheme, in lower case.
    pub fn scheme(&self) -> &'static str {
        self.scheme
    }

    /// Whether it speaks SMTP.
    pub fn is_mail_server(&self) -> bool {
        self.scheme.starts_with("smtp")
    }

    /// Whether connections use TLS.
    pub fn is_secure(&self) -> bool {
        self.is_secure
    }

    /// The host, without the brackets of an IPv6 address.
    pub fn host(&self) -> &str {
        &self.host
    }

    /// The port.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// The value of the `Host` header.
    pub fn authority(&self) -> &str {
        self.uri.authority().map_or("", |authority| authority.as_str())
    }

    /// The path with the query, as in the first line of a request.
    pub fn path(&self) -> &str {
        self.uri.path_and_query().map_or("/", |path| path.as_str())
    }

    /// Its options, as in `#status=401&timeout=10s`. They are never sent.
    pub fn options(&self) -> &Options {
        &self.options
    }

    /// The last value of an option.
    pub fn option(&self, name: &str) -> Option<&str> {
        self.options.last(name)
    }

    /// The address that [`Self::at`] has set.
    pub fn address(&self) -> Option<SocketAddr> {
        self.address
    }

    /// The same URL, but its text omits the path.
    #[must_use]
    pub fn with_secret_path(self) -> Self {
        Self { hides_path: true, ..self }
    }

    /// Whether its text omits the path.
    pub fn has_secret_path(&self) -> bool {
        self.hides_path
    }

    /// The same server, but connections use this address. With `https`, its certificate still has
    /// to be valid for the host of the URL.
    #[must_use]
    pub fn at(self, address: SocketAddr) -> Self {
        Self { address: Some(address), ..self }
    }

    /// Opens a new connection for HTTP/1.1 requests. With `https`, it uses the settings in `tls`.
    /// The caller limits the time.
    ///
    /// # Errors
    ///
    /// If no server answers, or if it does not use the protocol of the URL.
    pub async fn dial(
        &self,
        tls: Option<Arc<ClientConfig>>,
    ) -> Result<SendRequest<Full<Bytes>>, DialError> {
        let stream = self
            .connect()
            .await
            .map_err(|source| DialError::Connect { origin: self.to_string(), source })?;
        Ok(self.speak_over(stream, tls).await?.0)
    }

    /// Prepares HTTP/1.1 requests on a connection that the caller opened. With `https`, it uses the
    /// settings in `tls`, and also returns the certificate of the server. The caller limits the time.
    ///
    /// # Errors
    ///
    /// If the server does not use the protocol of the URL.
    pub async fn speak_over(
        &self,
        stream: TcpStream,
        tls: Option<Arc<ClientConfig>>,
    ) -> Result<(SendRequest<Full<Bytes>>, Option<Facts>), DialError> {
        if !self.is_secure {
            return Ok((self.speak(Box::new(stream)).await?, None));
        }
        let stream = self.encrypt(stream, tls, &[b"http/1.1"]).await?;
        let certificates = stream.get_ref().1.peer_certificates();
        let facts = certificates.and_then(|all| Facts::of(all.first()?).ok());
        Ok((self.speak(Box::new(stream)).await?, facts))
    }

    /// Starts TLS on a connection that the caller opened, and offers these `protocols` by ALPN. The
    /// caller limits the time.
    ///
    /// # Errors
    ///
    /// If the handshake fails, or the certificate isn't valid for the host.
    pub async fn encrypt(
        &self,
        stream: TcpStream,
        tls: Option<Arc<ClientConfig>>,
        protocols: &[&[u8]],
    ) -> Result<TlsStream<TcpStream>, DialError> {
        let fail = |source| DialError::Tls { origin: self.to_string(), source };
        let no_config = || fail(io::Error::other("no certificate authorities are configured"));
        let mut config = ClientConfig::clone(&*tls.ok_or_else(no_config)?);
        config.alpn_protocols = protocols.iter().map(|name| name.to_vec()).collect();
        let name = ServerName::try_from(self.host.clone())
            .map_err(|error| fail(io::Error::other(error)))?;
        TlsConnector::from(Arc::new(config)).connect(name, stream).await.map_err(fail)
    }

    async fn connect(&self) -> io::Result<TcpStream> {
        let addresses = match self.address {
            Some(address) => vec![address],
            None => tokio::net::lookup_host((self.host.as_str(), self.port)).await?.collect(),
        };
        connect_first(&addresses).await
    }

    async fn speak(&self, stream: Box<dyn Stream>) -> Result<SendRequest<Full<Bytes>>, DialError> {
        let fail = |source| DialError::Http { origin: self.to_string(), source };
        let (sender, connection) = http1::handshake(TokioIo::new(stream)).await.map_err(fail)?;
        tokio::spawn(connection);
        Ok(sender)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn a_login_is_refused_whatever_its_password_contains() {
        for login in [
            "me",
            "me:pw",
            "me:p#w",
            "me:p?w=1",
            "me:p/w",
            "me:/pw",
            "me:2031/pw",
            "me:2031#pw",
            "me:2031?pw",
            "me:2031/",
            "me:20/pw==",
            "me:20/p@w",
            "a.b:20/pw",
            "corp/me:pw",
        ] {
            let text = format!("https://{login}@shop.example.net/health");
            assert_eq!(text.parse::<Origin>(), Err(OriginError::UserInfo), "{text}");
        }
    }

    #[test]
    fn an_at_sign_that_cannot_end_a_login_is_accepted() {
        for text in [
            "https://chat.example/webhookb2/one@two/IncomingWebhook",
            "https://social.example/@owl@birds.example",
            "http://registry:4873/@scope/package",
            "http://shop:8080/users?mail=owl@example.net",
            "http://shop:8080/users/owl%40example.net",
            "http://10.0.0.1:8080/users/owl@example.net",
            "http://[::1]:8080/users/owl@example.net",
            "http://pager:9093/#token-file=/run/credentials/canary@a.service/key",
        ] {
            assert!(text.parse::<Origin>().is_ok(), "{text}");
        }
    }

    #[test]
    fn only_urls_with_a_valid_host_and_port_are_accepted() {
        for (text, host, port, path) in [
            ("http://a", "a", 80, "/"),
            ("https://a.b/", "a.b", 443, "/"),
            ("http://a?x=/1#y=2", "a", 80, "/?x=/1"),
            ("http://[::1]:9090/api/v1/write?x=1", "::1", 9090, "/api/v1/write?x=1"),
        ] {
            let origin: Origin = text.parse().unwrap();
            assert_eq!((&*origin.host, origin.port, origin.path()), (host, port, path), "{text}");
            assert!(!origin.to_string().contains('?'), "{origin}");
        }
        for text in [
            "http://a:99999/w",
            "http://a:0",
            "http://a:/w",
            "http://[::1]x",
            "",
            "a",
            "a:9090",
            "/write",
            "ftp://a",
            "http://",
            "http://:80",
            "http://a b",
            "http://a_b:x",
        ] {
            assert_eq!(text.parse::<Origin>(), Err(OriginError::Form), "{text}");
        }
        let hook: Origin = "https://chat.example/hooks/secret?x=1".parse().unwrap();
        assert_eq!(hook.with_secret_path().to_string(), "https://chat.example");
    }
}
