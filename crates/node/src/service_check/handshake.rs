//! The TLS handshake of a check: why it failed, and when the certificate expires.

use std::io;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use canary_core::check_path::Phase;
use canary_core::{Failure, Wall};
use canary_net::tls::{Facts, Set};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{AlertDescription, CertificateError, ClientConfig};
use tokio_rustls::client::TlsStream;

use super::link::{Link, Socket};
use super::probe::{Details, Expiry};
use super::problem::{MeasureError, timed};
use crate::connect::failure::{ErrorSource, error_source};

/// Most certificates of a server whose ends are tested. No valid chain is longer.
const CHAIN_MAX: usize = 10;
pub(super) const NOT_TLS: &str = "the port does not use TLS";
pub(super) const NO_COMMON_PROTOCOL: &str = "the server does not offer this protocol over TLS";

/// Secures a link to the server with this `name`. `protocol` is the one to ask for by ALPN.
pub(super) async fn secure(
    link: &mut Link,
    name: &str,
    protocol: Option<&str>,
    trust: &Set,
    details: &mut Details,
) -> Result<TlsStream<Socket>, MeasureError> {
    let Some(config) = &trust.client else {
        let why = "this host has no CAs to trust; set --push-ca-cert-path";
        return Err(MeasureError::Misconfigured(why.to_owned()));
    };
    let mut config = ClientConfig::clone(config);
    config.alpn_protocols = Vec::from_iter(protocol.map(Vec::from));
    // A resumed session would show the certificates of an earlier one.
    config.resumption = rustls::client::Resumption::disabled();
    let name = ServerName::try_from(name.to_owned()).map_err(|_| MeasureError::NotTried)?;
    let connector = tokio_rustls::TlsConnector::from(Arc::new(config));
    let securing = async { connector.connect(name.clone(), link.socket()).await };
    let secured = timed(Phase::Tls, &mut details.measurement, securing).await;
    let secured = secured.map_err(|error| problem(&error))?;
    link.note_large(Phase::Tls, &mut details.measurement);
    link.take_handshake();
    let chain = secured.get_ref().1.peer_certificates().unwrap_or_default();
    details.certificate = first_to_expire(chain, &name, trust).map(|first| Expiry {
        at: Wall::from_unix_millis(first.expires_unix().saturating_mul(1000)),
        lifetime: first.lifetime(),
    });
    Ok(secured)
}

/// Explains an error of a connection. Only a bad certificate is a failure of the kind `Tls`, because
/// incidents blame the certificate for it.
pub(super) fn problem(error: &io::Error) -> MeasureError {
    use AlertDescription as Alert;
    use CertificateError as Bad;
    use rustls::Error;
    let Some(tls) = error.get_ref().and_then(|inner| inner.downcast_ref::<Error>()) else {
        return match error_source(error) {
            ErrorSource::Network(failure) => MeasureError::Failed(failure),
            ErrorSource::ThisHost => MeasureError::NotTried,
        };
    };
    let reason = match tls {
        Error::InvalidCertificate(bad) => match bad {
            Bad::Expired | Bad::ExpiredContext { .. } => "a certificate has expired",
            Bad::NotValidYet | Bad::NotValidYetContext { .. } => {
                "a certificate is not valid yet, or this host's clock is behind"
            }
            Bad::NotValidForName | Bad::NotValidForNameContext { .. } => {
                "the certificate is for a different name"
            }
            Bad::UnknownIssuer => {
                "the CA is not trusted, or an intermediate certificate is missing"
            }
            _ => "the certificate was rejected",
        },
        Error::InvalidMessage(_) => NOT_TLS,
        Error::AlertReceived(Alert::NoApplicationProtocol) => NO_COMMON_PROTOCOL,
        Error::AlertReceived(Alert::CertificateRequired) => {
            "the server requires a client certificate"
        }
        Error::AlertReceived(Alert::UnrecognisedName) => {
            "the server does not recognise this host name"
        }
        Error::AlertReceived(Alert::ProtocolVersion | Alert::HandshakeFailure)
        | Error::PeerIncompatible(_) => "there is no TLS version or cipher in common",
        _ => "the TLS handshake failed",
    };
    let is_certificate = matches!(tls, Error::InvalidCertificate(_));
    let failure = if is_certificate { Failure::Tls } else { Failure::Protocol };
    MeasureError::Tls { failure, reason, cause: tls.to_string() }
}

/// The certificate with which the chain of a server stops being valid. One that the chain does not need
/// does not count.
fn first_to_expire(
    chain: &[CertificateDer<'_>],
    name: &ServerName<'_>,
    trust: &Set,
) -> Option<Facts> {
    let (own, others) = chain.split_first()?;
    let verifier = trust.verifier()?;
    let mut all: Vec<_> =
        chain.iter().take(CHAIN_MAX).filter_map(|der| Facts::of(der).ok()).collect();
    let (own_end, now) = (all.first()?.not_after, SystemTime::now());
    all.retain(|facts| now <= facts.not_after && facts.not_after <= own_end);
    all.sort_by_key(|facts| facts.not_after);
    let is_needed = |facts: &Facts| {
        let after = UnixTime::since_unix_epoch(Duration::from_secs(facts.expires_unix() + 1));
        facts.not_after == own_end
            || verifier.verify_server_cert(own, others, name, &[], after).is_err()
    };
    all.into_iter().find(is_needed)
}
