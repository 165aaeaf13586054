//! The CA with which the bots of a mesh issue the certificates of their API ports.
//!
//! Its key follows from one secret that all hosts share. It's a P-256 key, because browsers don't
//! accept Ed25519. As with shared TLS, nothing expires, and every host can issue any name.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;
use std::path::Path;
use std::sync::{Arc, Mutex};

use aws_lc_rs::agreement::{ECDH_P256, PrivateKey};
use aws_lc_rs::encoding::{AsDer, Pkcs8V1Der};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rcgen::{ExtendedKeyUsagePurpose, Issuer, KeyPair, KeyUsagePurpose, SanType};
use rustls::ServerConfig;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::PrivateKeyDer;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;

use super::shared::{SharedError, derive, failed, timeless, timeless_authority};
use super::{Material, Set, provider, serving};
use crate::Token;

/// The labels of the derivations. With other ones, every client would need a new CA certificate.
const SECRET_LABEL: &[u8] = b"API authority secret";
const KEY_LABEL: &[u8] = b"API authority P-256 key";
const NAME_LABEL: &[u8] = b"API authority name";

/// How many certificates for DNS names are kept. Clients can ask for any name.
const NAMES_MAX: usize = 64;

/// The CA for the API ports of one mesh.
pub struct ApiAuthority {
    issuer: Issuer<'static, KeyPair>,
    pem: String,
}

impl fmt::Debug for ApiAuthority {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ApiAuthority").finish_non_exhaustive()
    }
}

impl ApiAuthority {
    /// The secret for a mesh that doesn't have one yet. All hosts get the same one without talking
    /// to each other. They have to store it, or it changes with the mesh token.
    pub fn secret_for(mesh_token: &Token) -> Result<Token, SharedError> {
        Token::new(&URL_SAFE_NO_PAD.encode(derive(mesh_token, SECRET_LABEL)?)).map_err(failed)
    }

    /// The CA that follows from this secret.
    pub fn new(secret: &Token) -> Result<Self, SharedError> {
        let key = PrivateKey::from_private_key(&ECDH_P256, &derive(secret, KEY_LABEL)?);
        let key: Pkcs8V1Der<'_> = key.map_err(failed)?.as_der().map_err(failed)?;
        let key = KeyPair::try_from(key.as_ref()).map_err(failed)?;
        // A client may trust several meshes, and finds their CAs by name.
        let [a, b, c, d, ..] = derive(secret, NAME_LABEL)?;
        let name = format!("canary-bot API CA {:08x}", u32::from_be_bytes([a, b, c, d]));
        let params = timeless_authority(&name);
        let pem = params.self_signed(&key).map_err(failed)?.pem();
        Ok(Self { issuer: Issuer::new(params, key), pem })
    }

    /// The CA's certificate. Its signature differs each time, but any copy works for all hosts.
    pub fn pem(&self) -> &str {
        &self.pem
    }

    /// Whether a file has a copy of the CA's certificate.
    pub fn is_in(&self, path: &Path) -> bool {
        let key = self.issuer.key().public_key_raw();
        let found = Material::File(path.to_owned()).certificates().map(|file| file.found);
        let mut certificates = found.into_iter().flatten().flatten();
        certificates.any(|certificate| certificate.windows(key.len()).any(|bytes| bytes == key))
    }

    /// The settings for an API port that clients reach at these addresses, or by any DNS name.
    pub fn serve(self, addresses: &[IpAddr]) -> Result<Set, SharedError> {
        let provider = Arc::new(provider());
        let names = addresses.iter().copied().map(SanType::IpAddress).collect();
        let certificates = Certificates {
            for_addresses: self.issue(names, &provider)?,
            for_names: Mutex::default(),
            authority: self,
            provider: Arc::clone(&provider),
        };
        let config = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(failed)?
            .with_no_client_auth()
            .with_cert_resolver(Arc::new(certificates));
        Ok(Set { api: Some(Arc::new(serving(config))), ..Set::default() })
    }

    fn issue(
        &self,
        names: Vec<SanType>,
        provider: &CryptoProvider,
    ) -> Result<Arc<CertifiedKey>, SharedError> {
        let mut params = timeless("canary-bot");
        params.subject_alt_names = names;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
        params.use_authority_key_identifier_extension = true;
        // The serial number follows from the key, and Firefox refuses one that it has seen before.
        let key = KeyPair::generate().map_err(failed)?;
        let certificate = params.signed_by(&key, &self.issuer).map_err(failed)?;
        let key = PrivateKeyDer::Pkcs8(key.serialize_der().into());
        CertifiedKey::from_der(vec![certificate.into()], key, provider)
            .map(Arc::new)
            .map_err(failed)
    }
}

/// The certificates of one API port. A bot can't know the DNS names that lead to it, so it issues a
/// certificate for the name that a client asks for.
#[derive(Debug)]
struct Certificates {
    authority: ApiAuthority,
    provider: Arc<CryptoProvider>,
    for_addresses: Arc<CertifiedKey>,
    /// They're kept because a browser warns again about each new certificate.
    for_names: Mutex<BTreeMap<String, Arc<CertifiedKey>>>,
}

impl ResolvesServerCert for Certificates {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let Some(name) = hello.server_name() else { return Some(Arc::clone(&self.for_addresses)) };
        let mut issued = crate::lock(&self.for_names);
        if let Some(certificate) = issued.get(name) {
            return Some(Arc::clone(certificate));
        }
        let names = vec![SanType::DnsName(name.try_into().ok()?)];
        let certificate = self.authority.issue(names, &self.provider).ok()?;
        if issued.len() >= NAMES_MAX {
            issued.clear();
        }
        issued.insert(name.to_owned(), Arc::clone(&certificate));
        Some(certificate)
    }
}
