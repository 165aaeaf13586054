//! A certificate that only serves the API port, as with shared TLS. Browsers verify it and bots never
//! do, so it needs no CA, no client usage and no particular name.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{ClientConfig, DigitallySignedStruct, Error, SignatureScheme};

use super::verify::signatures;
use super::{Material, Materials, Own, PeerNames, Set, TlsError, Trusted, provider};

/// Reads the certificate and the key for the API port. The result has no settings for the mesh.
pub fn load_for_api(materials: &Materials) -> Result<Set, TlsError> {
    let (Some(certificate), Some(key)) = (&materials.certificate, &materials.key) else {
        return Ok(Set::default());
    };
    let trusted =
        if materials.ca.is_empty() { Trusted::default() } else { materials.trusted(false)? };
    let own = Own::read(certificate, key)?;
    let (serves, _) = own.facts.purposes;
    if !serves {
        return Err(TlsError::Other {
            file: own.file,
            subject: own.facts.subject,
            purpose: "server",
            why: "it lacks the extended key usage serverAuth",
        });
    }
    let api = Some(Arc::new(own.server_config(None, Arc::new(provider()))?));
    let Trusted { facts: authorities, mut left_out, .. } = trusted;
    left_out.extend(own.left_out);
    Ok(Set { api, own: Some(own.facts), authorities, left_out, ..Set::default() })
}

/// The hosts for which the first certificate of a chain is valid.
pub fn certified_names(chain: &Material) -> Result<PeerNames, TlsError> {
    let file = chain.to_string();
    let first = chain.certificates()?.found.into_iter().flatten().next();
    let facts = first.and_then(|certificate| super::Facts::of(&certificate).ok());
    facts.map(|facts| facts.names).ok_or(TlsError::NoCertificate { file })
}

/// Client settings that accept any certificate. They're only for a command that sends nothing, or that
/// connects to its own host, where it would use plain HTTP if the API port had no certificate.
pub fn local_client() -> Result<Arc<ClientConfig>, TlsError> {
    let provider = Arc::new(provider());
    let verifier = AnyCertificate { algorithms: provider.signature_verification_algorithms };
    let config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(|_| TlsError::Library)?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    Ok(Arc::new(super::dialling(config.with_no_client_auth())))
}

#[derive(Debug)]
struct AnyCertificate {
    algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for AnyCertificate {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    signatures!();
}
