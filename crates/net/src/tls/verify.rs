//! Verifies the certificates of peers. In addition to the library's checks, it accepts certificates
//! that were configured directly.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{CertificateError, DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};

use super::certificate::Facts;

/// Accepts a peer's certificate if it is itself one of the configured ones, and if its name and
/// dates are valid. All other certificates are verified by `chains`.
///
/// Many small meshes use one self-signed certificate that is also configured as its own CA. The
/// library does not accept such a certificate as the end of a chain.
#[derive(Debug)]
pub(super) struct Configured<V: ?Sized> {
    /// `None` if no authority is configured.
    pub(super) chains: Option<Arc<V>>,
    pub(super) certificates: Vec<CertificateDer<'static>>,
    pub(super) algorithms: WebPkiSupportedAlgorithms,
    /// Whether a client has to present a certificate.
    pub(super) mandatory: bool,
}

impl<V: ?Sized> Configured<V> {
    fn is_configured(
        &self,
        certificate: &CertificateDer<'_>,
        now: UnixTime,
        fits: impl Fn(&Facts) -> bool,
    ) -> Result<bool, Error> {
        if !self.certificates.iter().any(|configured| configured == certificate) {
            return Ok(false);
        }
        let facts = Facts::of(certificate).map_err(|_| CertificateError::BadEncoding)?;
        facts.valid_at(now)?;
        if !fits(&facts) {
            return Err(CertificateError::InvalidPurpose.into());
        }
        Ok(true)
    }

    fn chains(&self) -> Result<&V, Error> {
        self.chains.as_deref().ok_or_else(|| CertificateError::UnknownIssuer.into())
    }
}

/// Signatures are verified in the same way for clients and servers.
macro_rules! signatures {
    () => {
        fn verify_tls12_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            verify_tls12_signature(message, certificate, signature, &self.algorithms)
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            verify_tls13_signature(message, certificate, signature, &self.algorithms)
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            self.algorithms.supported_schemes()
        }
    };
}
pub(super) use signatures;

impl<V: ServerCertVerifier + ?Sized> ServerCertVerifier for Configured<V> {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if self.is_configured(end_entity, now, |facts| facts.purposes.0)? {
            let certificate = ParsedCertificate::try_from(end_entity)?;
            rustls::client::verify_server_name(&certificate, server_name)?;
            return Ok(ServerCertVerified::assertion());
        }
        let chains = self.chains()?;
        chains.verify_server_cert(end_entity, intermediates, server_name, ocsp_response, now)
    }

    signatures!();
}

impl<V: ClientCertVerifier + ?Sized> ClientCertVerifier for Configured<V> {
    fn client_auth_mandatory(&self) -> bool {
        self.mandatory
    }

    /// The names of the trusted authorities. A server may send them to its clients, or send none
    /// (RFC 8446 section 4.2.4). The length of the list has 16 bits, and the library does not check
    /// whether the list fits.
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        let names = self.chains.as_ref().map_or(&[][..], |chains| chains.root_hint_subjects());
        let bytes: usize = names.iter().map(|name| 2 + name.as_ref().len()).sum();
        if bytes > usize::from(u16::MAX) { &[] } else { names }
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        if self.is_configured(end_entity, now, |facts| facts.purposes.1)? {
            return Ok(ClientCertVerified::assertion());
        }
        self.chains()?.verify_client_cert(end_entity, intermediates, now)
    }

    signatures!();
}
