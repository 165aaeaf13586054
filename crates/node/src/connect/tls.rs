//! TLS on outgoing connections, if the current TLS settings require it.

use std::io;
use std::sync::Arc;

use canary_net::tls::{Set, Validity, check_resumed};
use rustls::ClientConfig;
use rustls::pki_types::{ServerName, UnixTime};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_util::either::Either;

/// A connection with or without TLS. A TLS session takes a kilobyte. It is boxed, so that a plain
/// connection does not need this memory.
pub(crate) type Channel<I> = Either<I, Box<TlsStream<I>>>;

/// Why a connection could not be secured. Such a connection is closed, and never used in plain
/// text.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SecureError {
    #[error("{0} is not a valid host name for a certificate")]
    Name(String),
    #[error("the TLS handshake failed: {}", words(.0))]
    Handshake(#[source] io::Error),
    #[error("the peer speaks {0} instead of h2")]
    Protocol(String),
}

/// Describes a failed handshake, with advice for the operator of both hosts.
pub(crate) fn words(error: &io::Error) -> String {
    use rustls::{AlertDescription, CertificateError, Error, InvalidMessage};
    match error.get_ref().and_then(|inner| inner.downcast_ref::<Error>()) {
        Some(Error::InvalidMessage(InvalidMessage::InvalidContentType)) => {
            "the peer does not speak TLS; is it running without certificates or --tls shared?"
                .to_owned()
        }
        Some(
            Error::InvalidCertificate(CertificateError::ApplicationVerificationFailure)
            | Error::AlertReceived(AlertDescription::AccessDenied),
        ) => "it has a different mesh token; use the same token on both".to_owned(),
        Some(Error::InvalidCertificate(
            CertificateError::UnknownIssuer | CertificateError::BadSignature,
        )) => "its certificate is not signed by a CA that this bot trusts; compare --tls and \
            --ca-cert-path on both"
            .to_owned(),
        Some(Error::InvalidCertificate(
            CertificateError::Expired | CertificateError::ExpiredContext { .. },
        )) => "its certificate has expired, or this host's clock is wrong".to_owned(),
        Some(Error::AlertReceived(AlertDescription::CertificateExpired)) => {
            "it says that this bot's certificate has expired; renew it, and compare the clocks"
                .to_owned()
        }
        Some(Error::AlertReceived(
            AlertDescription::UnknownCA | AlertDescription::DecryptError,
        )) => {
            "it does not trust the CA that signed this bot's certificate; compare --ca-cert-path \
             on both"
                .to_owned()
        }
        Some(Error::AlertReceived(AlertDescription::CertificateRequired)) => {
            "it requires a client certificate, but this bot has none; set --server-cert-path"
                .to_owned()
        }
        _ => error.to_string(),
    }
}

/// Runs the TLS handshake as a client, and verifies that the peer's certificate is valid for
/// `host`. Without `client`, the connection stays in plain text.
pub(crate) async fn secure<I: AsyncRead + AsyncWrite + Unpin>(
    client: Option<Arc<ClientConfig>>,
    host: &str,
    stream: I,
) -> Result<Channel<I>, SecureError> {
    let Some(config) = client else {
        return Ok(Either::Left(stream));
    };
    let host = host.trim_matches(['[', ']']);
    let name =
        ServerName::try_from(host.to_owned()).map_err(|_| SecureError::Name(host.to_owned()))?;
    let shaking = Box::pin(TlsConnector::from(config).connect(name, stream));
    let stream = Box::new(shaking.await.map_err(SecureError::Handshake)?);
    check_resumed(stream.get_ref().1, UnixTime::now())
        .map_err(|error| SecureError::Handshake(io::Error::other(error)))?;
    match stream.get_ref().1.alpn_protocol() {
        // A proxy that forwards TCP may not support ALPN.
        None | Some(b"h2") => Ok(Either::Right(stream)),
        Some(other) => Err(SecureError::Protocol(String::from_utf8_lossy(other).into_owned())),
    }
}

/// The agreed TLS parameters. `None` for a plain connection.
pub(crate) fn agreed<I>(stream: &Channel<I>) -> Option<canary_core::Secured> {
    let Either::Right(stream) = stream else {
        return None;
    };
    let session = stream.get_ref().1;
    let version = session.protocol_version()?.into();
    let group = session.negotiated_key_exchange_group().map_or(0, |group| group.name().into());
    let shown = Validity::of(session.peer_certificates()?.first()?)?;
    Some(canary_core::Secured { version, group, expires: shown.expires_unix() })
}

/// The scheme of requests on such a connection.
pub(crate) fn scheme(set: &Set) -> &'static str {
    if set.client.is_some() { "https" } else { "http" }
}
