//! Mutual TLS from the mesh token alone.
//!
//! HKDF-SHA256 (RFC 5869) turns each token into the Ed25519 key of an authority, so all bots with
//! that token have the same one. A bot makes a random key, and issues its own certificate with the
//! authority of its first token. It trusts the authorities of all its tokens.
//!
//! The library verifies chains and handshake signatures. Names and dates are not checked: every
//! holder of the token could issue any.

use std::sync::Arc;
use std::time::Duration;

use aws_lc_rs::hkdf::{HKDF_SHA256, Salt};
use aws_lc_rs::signature::Ed25519KeyPair;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, PKCS_ED25519,
};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::version::TLS13;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, DistinguishedName, Error, RootCertStore,
    ServerConfig, SignatureScheme,
};

use super::sessions::Sessions;
use super::verify::signatures;
use super::{Facts, Set, dialling, provider};
use crate::{Live, Token};

/// Fewest characters of a token. Every client of the mesh port gets a certificate, and can test
/// guesses of the token against it without any limit. 32 random hexadecimal digits are 128 bits.
pub const SHARED_TOKEN_LENGTH_MIN: usize = 32;

/// The salt and the label of the derivation, and the name of the authority. They are part of the
/// protocol: bots with other ones refuse each other.
const SALT: &[u8] = b"canary-bot shared TLS v1";
const LABEL: &[u8] = b"authority Ed25519 seed";
const AUTHORITY: &str = "canary-bot mesh token";

/// The library needs a time to verify a chain. This one takes the place of the clock.
const ALWAYS: UnixTime = UnixTime::since_unix_epoch(Duration::from_secs(1_000_000_000));

/// How a bot with shared TLS uses plain text, while its mesh switches to TLS.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum PlainText {
    /// All connections use TLS.
    #[default]
    Refuse,
    /// The mesh port also accepts plain text, with a mesh token.
    Accept,
    /// Like [`Self::Accept`], and connections to other bots use plain text.
    Send,
}

/// Why tokens cannot be used for TLS. No message contains a part of a token.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum SharedError {
    /// There is no token.
    #[error(
        "--tls shared needs a mesh token; create one with canary-bot token new PATH, and pass it \
         to every bot with --mesh-token-file"
    )]
    NoToken,
    /// The token at this position, counted from 1, is too short.
    #[error(
        "mesh token {0} has fewer than {SHARED_TOKEN_LENGTH_MIN} characters, and with --tls shared \
         anyone who can reach the mesh port can try to brute-force it; create one with canary-bot \
         token new PATH"
    )]
    Short(usize),
    /// A library failed.
    #[error("cannot derive a certificate from the mesh token: {0}")]
    Library(String),
}

pub(super) fn failed(error: impl std::fmt::Display) -> SharedError {
    SharedError::Library(error.to_string())
}

/// The part of a [`Set`] that only shared TLS has.
#[derive(Debug)]
pub(super) struct Shared {
    members: Arc<Members>,
    plain_text: PlainText,
}

impl Set {
    /// Mutual TLS 1.3 for the mesh, with certificates that follow from these mesh tokens. It has no
    /// settings for the API port. If plain text is allowed, the guard needs the same tokens.
    ///
    /// # Errors
    ///
    /// If there is no token, or if one is shorter than [`SHARED_TOKEN_LENGTH_MIN`].
    pub fn shared(tokens: &[Token], plain_text: PlainText) -> Result<Self, SharedError> {
        let is_short = |token: &Token| token.reveal().len() < SHARED_TOKEN_LENGTH_MIN;
        if let Some(index) = tokens.iter().position(is_short) {
            return Err(SharedError::Short(index + 1));
        }
        let (certificate, key) = issue(tokens.first().ok_or(SharedError::NoToken)?)?;
        let mut roots = RootCertStore::empty();
        for token in tokens {
            let (params, key) = authority(token)?;
            roots.add(params.self_signed(&key).map_err(failed)?.into()).map_err(failed)?;
        }
        let (roots, provider) = (Arc::new(roots), Arc::new(provider()));
        let clients =
            WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(&provider));
        let members = Arc::new(Members {
            roots,
            clients: clients.build().map_err(failed)?,
            algorithms: provider.signature_verification_algorithms,
        });

        let mut mesh = ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(&[&TLS13])
            .map_err(failed)?
            .with_client_cert_verifier(members.clone())
            .with_single_cert(vec![certificate.clone()], key.clone_key())
            .map_err(failed)?;
        mesh.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
        // New settings start without sessions, so a removed token resumes none.
        let sessions = Sessions::default();
        mesh.session_storage = sessions.tickets();
        mesh.send_tls13_tickets = 1;

        let mut client = ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&TLS13])
            .map_err(failed)?
            .dangerous()
            .with_custom_certificate_verifier(members.clone())
            .with_client_auth_cert(vec![certificate.clone()], key)
            .map_err(failed)?;
        // The name of the host would be sent unencrypted, and no bot reads it.
        client.enable_sni = false;

        Ok(Self {
            mesh: Some(Arc::new(mesh)),
            client: (plain_text != PlainText::Send).then(|| Arc::new(dialling(client))),
            sessions,
            own: Some(Facts::of(&certificate).map_err(failed)?),
            requires_certificates: plain_text == PlainText::Refuse,
            shared: Some(Shared { members, plain_text }),
            ..Self::default()
        })
    }

    /// Whether the certificates follow from mesh tokens.
    pub fn is_shared(&self) -> bool {
        self.shared.is_some()
    }

    /// Whether outgoing connections prove the mesh token by their handshake. They must not also
    /// send it: during a rotation, a peer with only the old token would learn the new one.
    pub fn proves_token(&self) -> bool {
        self.is_shared() && self.client.is_some()
    }

    /// Whether the mesh port also takes connections without TLS, as it does during a switch to
    /// shared TLS.
    pub fn mesh_accepts_plain_text(&self) -> bool {
        self.shared.as_ref().is_some_and(|shared| shared.plain_text != PlainText::Refuse)
    }
}

/// Returns when the settings no longer admit a client that `admitted_by` admitted with this
/// certificate.
pub(crate) async fn revoked(
    live: &Live<Set>,
    mut admitted_by: Arc<Set>,
    certificate: &CertificateDer<'_>,
) {
    loop {
        admitted_by = live.other_than(&admitted_by).await;
        let admits =
            |shared: &Shared| shared.members.verify_client_cert(certificate, &[], ALWAYS).is_ok();
        if !admitted_by.shared.as_ref().is_some_and(admits) {
            return;
        }
    }
}

/// The authority of a token, and its key.
fn authority(token: &Token) -> Result<(CertificateParams, KeyPair), SharedError> {
    let seed = derive(token, LABEL)?;
    // "Unchecked" means that there is no public key to compare with.
    let key = Ed25519KeyPair::from_seed_unchecked(&seed).map_err(failed)?;
    let key = KeyPair::try_from(key.to_pkcs8v1().map_err(failed)?.as_ref()).map_err(failed)?;
    Ok((timeless_authority(AUTHORITY), key))
}

/// The bytes that follow from a token for the purpose that `label` names.
pub(super) fn derive(token: &Token, label: &[u8]) -> Result<[u8; 32], SharedError> {
    let secret = Salt::new(HKDF_SHA256, SALT).extract(token.reveal().as_bytes());
    let mut bytes = [0; 32];
    secret.expand(&[label], HKDF_SHA256).and_then(|key| key.fill(&mut bytes)).map_err(failed)?;
    Ok(bytes)
}

pub(super) fn timeless_authority(subject: &str) -> CertificateParams {
    let mut params = timeless(subject);
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    params
}

/// A new key, and its certificate from the authority of a token. It names no host and no node.
fn issue(token: &Token) -> Result<(CertificateDer<'static>, PrivateKeyDer<'static>), SharedError> {
    let (params, key) = authority(token)?;
    let issuer = Issuer::new(params, key);
    let mut params = timeless("canary-bot");
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages =
        vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    let key = KeyPair::generate_for(&PKCS_ED25519).map_err(failed)?;
    let certificate = params.signed_by(&key, &issuer).map_err(failed)?;
    Ok((certificate.into(), PrivateKeyDer::Pkcs8(key.serialize_der().into())))
}

/// A certificate that is valid at every time that a clock can show.
pub(super) fn timeless(subject: &str) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, subject);
    params.not_before = rcgen::date_time_ymd(1970, 1, 1);
    params.not_after = rcgen::date_time_ymd(9999, 1, 1);
    params
}

/// Accepts the certificates that the authority of a token has signed itself.
#[derive(Debug)]
struct Members {
    roots: Arc<RootCertStore>,
    clients: Arc<dyn ClientCertVerifier>,
    algorithms: WebPkiSupportedAlgorithms,
}

/// The error for a certificate of another token. The peer gets the alert `access_denied`, by which
/// it tells a bot with another token from a browser that does not know the authority.
fn of_another_token(error: Error) -> Error {
    match error {
        // All authorities have one name, so only the signature differs.
        Error::InvalidCertificate(CertificateError::BadSignature) => {
            CertificateError::ApplicationVerificationFailure.into()
        }
        error => error,
    }
}

impl ServerCertVerifier for Members {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let (certificate, all) = (ParsedCertificate::try_from(end_entity)?, self.algorithms.all);
        verify_server_cert_signed_by_trust_anchor(&certificate, &self.roots, &[], ALWAYS, all)
            .map_err(of_another_token)?;
        Ok(ServerCertVerified::assertion())
    }

    signatures!();
}

impl ClientCertVerifier for Members {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.clients.verify_client_cert(end_entity, &[], ALWAYS).map_err(of_another_token)
    }

    signatures!();
}
