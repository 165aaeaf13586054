//! The TLS settings: which certificates a bot presents, and which it trusts. They are read together
//! and replaced together.
//!
//! Every problem with a file is an error that names the file. There is no fallback to plain text.

mod api_authority;
mod api_only;
mod certificate;
mod pem;
mod refusal;
mod sessions;
mod shared;
mod verify;

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::SystemTime;

use rustls::client::danger::ServerCertVerifier;
use rustls::client::{Resumption, WebPkiServerVerifier};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{PrivateKeyDer, ServerName, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::{CertificateError, ClientConfig, Error, RootCertStore, ServerConfig};

pub use api_authority::ApiAuthority;
pub use api_only::{certified_names, load_for_api, local_client};
pub use certificate::{Facts, PeerNames, Validity};
use pem::Certificates;
use refusal::refused_for;
pub use rustls::pki_types::CertificateDer;
pub use rustls::pki_types::pem::PemObject;
use sessions::Sessions;
pub use sessions::{check_resumed, expect_peers};
pub(crate) use shared::revoked;
pub use shared::{PlainText, SHARED_TOKEN_LENGTH_MIN, SharedError};
use verify::Configured;

/// Largest file of certificates or keys in bytes: a bundle of a few hundred authorities fits.
const FILE_BYTES_MAX: u64 = 1 << 20;
/// Most certificates of one chain or bundle.
const CERTIFICATES_MAX: usize = 1024;

/// Which connections use TLS, and which side verifies the other.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Mode {
    /// Plain text everywhere.
    #[default]
    None,
    /// The ports use plain text, behind a proxy that terminates TLS. Outgoing connections use TLS,
    /// and the bot verifies the proxy.
    Edge,
    /// Connections in the mesh use TLS with certificates on both sides. The API uses TLS.
    Mutual,
}

impl Mode {
    /// The name that `--tls` and the log use.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Edge => "edge",
            Self::Mutual => "mutual",
        }
    }
}

/// Whether the mesh port requests a certificate from its clients.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum ClientAuth {
    /// It does not ask for one.
    Off,
    /// A peer without one is admitted; a peer with an invalid one is not.
    Optional,
    /// A peer without a valid one is not admitted.
    #[default]
    Required,
}

/// Where certificates or a key come from.
#[derive(Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Material {
    /// A PEM file, read again when it changes.
    File(PathBuf),
    /// PEM that was given as a setting.
    Inline {
        /// The name of the setting.
        name: String,
        /// The PEM text.
        pem: Vec<u8>,
    },
}

impl std::fmt::Debug for Material {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{self}")
    }
}

impl std::fmt::Display for Material {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            // A key may have been given by mistake where a path was expected. Do not print it.
            Self::File(path)
                if path.to_string_lossy().contains(['\n', '\r'])
                    || path.to_string_lossy().contains("-----") =>
            {
                f.write_str("(a value that is not a path)")
            }
            Self::File(path) => path.display().fmt(f),
            Self::Inline { name, .. } => f.write_str(name),
        }
    }
}

impl Material {
    fn read(&self) -> Result<Vec<u8>, TlsError> {
        let path = match self {
            Self::Inline { pem, .. } => return Ok(pem.clone()),
            Self::File(path) => path,
        };
        let bytes = crate::files::read(path, FILE_BYTES_MAX)
            .map_err(|source| TlsError::Read { file: self.to_string(), source })?;
        if bytes.len() as u64 > FILE_BYTES_MAX {
            return Err(TlsError::Long { file: self.to_string() });
        }
        Ok(bytes)
    }

    fn certificates(&self) -> Result<Certificates, TlsError> {
        pem::certificates(&self.read()?).map_err(|problem| problem.in_file(self))
    }
}

/// Why certificates or keys cannot be used. Each message names the file and the solution.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages say what the fields are")]
#[non_exhaustive]
pub enum TlsError {
    #[error("cannot read {file}: {source}")]
    Read { file: String, source: io::Error },
    #[error("{file} is longer than {FILE_BYTES_MAX} bytes")]
    Long { file: String },
    #[error(
        "{file} contains no certificate; it needs at least one in PEM format, between BEGIN \
         CERTIFICATE and END CERTIFICATE"
    )]
    NoCertificate { file: String },
    #[error("{file} has more than {CERTIFICATES_MAX} certificates")]
    ManyCertificates { file: String },
    #[error(
        "{file} contains no private key; it needs an unencrypted one in PEM format (PKCS#8, PKCS#1 \
         or SEC1)"
    )]
    NoKey { file: String },
    #[error("{file} cannot be read as PEM: {why}")]
    Pem { file: String, why: &'static str },
    #[error("a certificate in {file} is damaged, or is not an X.509 certificate")]
    Certificate { file: String },
    #[error(
        "the key in {key} is damaged or of an unsupported type; use RSA (2048 bits or more), ECDSA \
         (P-256, P-384 or P-521) or Ed25519"
    )]
    Key { key: String },
    #[error("the TLS library has no protocol version or algorithm to offer")]
    Library,
    #[error(
        "the first certificate in {file} is a CA certificate ({subject}); put the bot's own \
         certificate first, followed by any intermediates"
    )]
    Order { file: String, subject: String },
    #[error(
        "the CA in {ca} that signed the certificate in {file} ({subject}) is not marked as a CA; \
         reissue it with basicConstraints CA:TRUE"
    )]
    NoAuthority { file: String, subject: String, ca: String },
    #[error("the key in {key} does not match the certificate in {certificate} ({subject})")]
    Mismatch { key: String, certificate: String, subject: String },
    #[error("the certificate in {file} ({subject}) expired on {date}")]
    Expired { file: String, subject: String, date: String },
    #[error(
        "the certificate in {file} ({subject}) is not valid before {date}; check this host's clock"
    )]
    NotYet { file: String, subject: String, date: String },
    #[error(
        "the certificate in {file} ({subject}) is not signed by the CA in {ca}; other bots would refuse it"
    )]
    Foreign { file: String, subject: String, ca: String },
    #[error(
        "the certificate in {file} ({subject}) can't be used as a {purpose}, but a bot is both \
         client and server; issue one with the extended key usages serverAuth and clientAuth"
    )]
    Purpose { file: String, subject: String, purpose: &'static str },
    #[error(
        "the certificate in {file} ({subject}) is not valid for {host}, the address that other \
         bots connect to; it names {names}"
    )]
    Name { file: String, subject: String, host: String, names: String },
    #[error("the certificate in {file} ({subject}) can't be used as a {purpose}: {why}")]
    Other { file: String, subject: String, purpose: &'static str, why: &'static str },
    #[error("mutual TLS needs a CA, a certificate and its key")]
    Incomplete,
    #[error("the system has no trusted CAs; install them (ca-certificates), or specify a CA")]
    NoSystemRoots,
}

/// The sources of all certificates and keys, and their use.
#[derive(Clone, Debug, Default)]
pub struct Materials {
    /// Which connections use TLS, and which side verifies the other.
    pub mode: Mode,
    /// Whether the mesh port requests certificates.
    pub client_auth: ClientAuth,
    /// Trusted certificates. If empty, the authorities of the system are trusted.
    pub ca: Vec<Material>,
    /// The chain of the bot's own certificate, which comes first.
    pub certificate: Option<Material>,
    /// The key of the bot's own certificate.
    pub key: Option<Material>,
    /// The host at which others reach this bot. Its own certificate must be valid for this host.
    pub host: Option<String>,
    /// Makes callers end a literal with `..Default::default()`, so that fields can be added.
    #[doc(hidden)]
    pub _non_exhaustive: (),
}

/// All TLS settings that belong together. The default is plain text.
#[derive(Debug, Default)]
pub struct Set {
    /// The settings of the mesh port. `None` for plain text.
    pub mesh: Option<Arc<ServerConfig>>,
    /// The settings of the API port. `None` for plain text.
    pub api: Option<Arc<ServerConfig>>,
    /// Whether the API port also accepts plain text, for clients on this host.
    pub api_accepts_plain_text: bool,
    /// The settings of outgoing connections with a full handshake. `None` for plain text.
    pub client: Option<Arc<ClientConfig>>,
    sessions: Sessions,
    shared: Option<shared::Shared>,
    /// The bot's own certificate.
    pub own: Option<Facts>,
    /// Whether the mesh port refuses clients without a certificate.
    pub requires_certificates: bool,
    /// The usable certificates of the configured bundles, to report their owners and expiry.
    pub authorities: Vec<Facts>,
    /// Parts of the bundles that cannot be used, with the reason. The rest is in use.
    pub left_out: Vec<String>,
    verifier: Option<Arc<dyn ServerCertVerifier>>,
}

impl Set {
    /// Verifies the certificates of servers as `client` does. Only the mode `Edge` has it.
    pub fn verifier(&self) -> Option<&dyn ServerCertVerifier> {
        self.verifier.as_deref()
    }

    /// The settings for a target that is dialled often. If both sides still have the last TLS
    /// session, it is resumed. `None` for plain text.
    ///
    /// Connections to a proxy always use a full handshake, because a proxy may resume sessions even
    /// after its certificate has changed.
    pub fn resuming(&self, host: &str, port: u16) -> Option<Arc<ClientConfig>> {
        let client = self.client.as_ref()?;
        let meets_bots = self.mesh.is_some();
        Some(if meets_bots {
            self.sessions.resuming(client, host, port)
        } else {
            Arc::clone(client)
        })
    }

    /// Makes the next handshake with this target a full one. A peer that refuses a full handshake
    /// reports the reason.
    pub fn forget_session(&self, host: &str, port: u16) {
        self.sessions.forget(host, port);
    }
}

impl Materials {
    /// Whether any certificate or key is in a file. Values of settings never change.
    pub fn in_files(&self) -> bool {
        self.ca
            .iter()
            .chain(&self.certificate)
            .chain(&self.key)
            .any(|material| matches!(material, Material::File(_)))
    }

    /// Whether the system's authorities are trusted. The fingerprint does not show changes of
    /// those.
    pub fn trusts_system(&self) -> bool {
        self.mode != Mode::None && self.ca.is_empty()
    }

    /// A hash that changes if the contents of a file change, or if a file can no longer be read.
    pub fn fingerprint(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        for material in self.ca.iter().chain(&self.certificate).chain(&self.key) {
            material.read().map_err(|error| error.to_string()).hash(&mut hasher);
        }
        hasher.finish()
    }

    /// Reads all certificates and keys again. If there is any problem, returns an error and no
    /// settings.
    pub fn load(&self) -> Result<Set, TlsError> {
        self.load_trusting(false)
    }

    /// Like [`Self::load`], but the authorities of the system are trusted in addition to `ca`.
    pub fn load_with_system(&self) -> Result<Set, TlsError> {
        self.load_trusting(true)
    }

    fn load_trusting(&self, adds_system: bool) -> Result<Set, TlsError> {
        if self.mode == Mode::None {
            return Ok(Set::default());
        }
        let whole = !self.ca.is_empty() && self.certificate.is_some() && self.key.is_some();
        if self.mode == Mode::Mutual && !whole {
            return Err(TlsError::Incomplete);
        }
        let provider = Arc::new(provider());
        let trusted = self.trusted(adds_system)?;
        let chains = trusted.authorities.clone().map(|roots| {
            WebPkiServerVerifier::builder_with_provider(roots, Arc::clone(&provider)).build()
        });
        let chains = chains.transpose().map_err(|_| TlsError::NoSystemRoots)?;
        let algorithms = provider.signature_verification_algorithms;
        let certificates = trusted.certificates.clone();
        let servers: Arc<dyn ServerCertVerifier> =
            Arc::new(Configured { chains, certificates, algorithms, mandatory: false });
        let clients = ClientConfig::builder_with_provider(Arc::clone(&provider))
            .with_safe_default_protocol_versions()
            .map_err(|_| TlsError::Library)?
            .dangerous()
            .with_custom_certificate_verifier(Arc::clone(&servers));
        let (Mode::Mutual, Some(certificate), Some(key)) =
            (self.mode, &self.certificate, &self.key)
        else {
            let client = Some(Arc::new(dialling(clients.with_no_client_auth())));
            let Trusted { facts: authorities, left_out, .. } = trusted;
            let verifier = Some(servers);
            return Ok(Set { client, authorities, left_out, verifier, ..Set::default() });
        };
        let own = Own::read(certificate, key)?;
        let verifier = self.client_verifier(&trusted, &provider)?;
        own.check(self, &trusted, &servers, verifier.as_ref())?;
        let asked = (self.client_auth != ClientAuth::Off).then_some(verifier);
        let mut mesh = own.server_config(asked, Arc::clone(&provider))?;
        // Peers connect every few seconds, so let them resume sessions. New settings start without
        // sessions, so a peer that is no longer trusted has to present its certificate at once.
        let sessions = Sessions::default();
        mesh.session_storage = sessions.tickets();
        mesh.send_tls13_tickets = 1;
        let (mesh, api) =
            (Some(Arc::new(mesh)), Some(Arc::new(own.server_config(None, provider)?)));
        let client = clients
            .with_client_auth_cert(own.chain.clone(), own.key.clone_key())
            .map_err(|error| own.explain(error))?;
        let Trusted { facts: authorities, mut left_out, .. } = trusted;
        left_out.extend(own.left_out.clone());
        let requires_certificates = self.client_auth == ClientAuth::Required;
        let (client, own) = (Some(Arc::new(dialling(client))), Some(own.facts));
        Ok(Set {
            mesh,
            api,
            client,
            sessions,
            own,
            requires_certificates,
            authorities,
            left_out,
            ..Set::default()
        })
    }

    fn trusted(&self, adds_system: bool) -> Result<Trusted, TlsError> {
        let mut roots = RootCertStore::empty();
        if self.ca.is_empty() {
            let (added, _) =
                roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
            let authorities =
                (added > 0).then(|| Arc::new(roots)).ok_or(TlsError::NoSystemRoots)?;
            return Ok(Trusted { authorities: Some(authorities), ..Trusted::default() });
        }
        // Skip expired or damaged certificates of a bundle, and use the others.
        let mut trusted = Trusted::default();
        let mut first_problem = None;
        for material in &self.ca {
            let Certificates { found, skipped } = material.certificates()?;
            trusted.left_out.extend(left_out(material, &skipped));
            match found.len() {
                0 => return Err(TlsError::NoCertificate { file: material.to_string() }),
                1..=CERTIFICATES_MAX => {}
                _ => return Err(TlsError::ManyCertificates { file: material.to_string() }),
            }
            for certificate in found {
                let usable = certificate
                    .map_err(|problem| problem.in_file(material))
                    .and_then(|certificate| trust(certificate, material, &mut roots));
                match usable {
                    Ok((certificate, facts)) => {
                        trusted.certificates.push(certificate);
                        trusted.facts.push(facts);
                    }
                    Err(problem) => {
                        trusted.left_out.push(problem.to_string());
                        first_problem.get_or_insert(problem);
                    }
                }
            }
        }
        if let Some(problem) = first_problem.filter(|_| trusted.certificates.is_empty()) {
            return Err(problem);
        }
        if adds_system {
            roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        }
        trusted.authorities = (!roots.is_empty()).then(|| Arc::new(roots));
        Ok(trusted)
    }

    fn client_verifier(
        &self,
        trusted: &Trusted,
        provider: &Arc<CryptoProvider>,
    ) -> Result<Arc<dyn ClientCertVerifier>, TlsError> {
        let chains = trusted.authorities.clone().map(|roots| {
            WebPkiClientVerifier::builder_with_provider(roots, Arc::clone(provider)).build()
        });
        Ok(Arc::new(Configured {
            chains: chains.transpose().map_err(|_| TlsError::NoSystemRoots)?,
            certificates: trusted.certificates.clone(),
            algorithms: provider.signature_verification_algorithms,
            mandatory: self.client_auth == ClientAuth::Required,
        }))
    }

    fn ca_names(&self) -> String {
        let names: Vec<_> = self.ca.iter().map(ToString::to_string).collect();
        if names.is_empty() { "the system".to_owned() } else { names.join(", ") }
    }
}

/// Checks that a certificate can be trusted now. Adds it to `roots` if it is an authority.
fn trust(
    certificate: CertificateDer<'static>,
    material: &Material,
    roots: &mut RootCertStore,
) -> Result<(CertificateDer<'static>, Facts), TlsError> {
    let damaged = || TlsError::Certificate { file: material.to_string() };
    let facts = Facts::of(&certificate).map_err(|_| damaged())?;
    in_time(&facts, material)?;
    // The library treats every certificate in `roots` as an authority. The certificate of a single
    // host must not be able to sign others.
    if facts.is_authority {
        roots.add(certificate.clone()).map_err(|_| damaged())?;
    }
    Ok((certificate, facts))
}

/// The trusted certificates.
#[derive(Default)]
struct Trusted {
    /// The configured certificates. A peer that presents one of them is trusted directly.
    certificates: Vec<CertificateDer<'static>>,
    /// The authorities among them, or those of the system. `None` if there are no authorities.
    authorities: Option<Arc<RootCertStore>>,
    /// The parsed data of the configured certificates.
    facts: Vec<Facts>,
    /// Why other parts of the bundles cannot be used.
    left_out: Vec<String>,
}

/// The cryptography. It prefers the suite with SHA-256, as browsers and Go do: most processors
/// compute this hash in hardware, and a resumed handshake consists largely of hashing.
fn provider() -> CryptoProvider {
    let mut provider = rustls::crypto::aws_lc_rs::default_provider();
    let preferred = rustls::CipherSuite::TLS13_AES_128_GCM_SHA256;
    provider.cipher_suites.sort_by_key(|suite| suite.suite() != preferred);
    provider
}

fn serving(mut config: ServerConfig) -> ServerConfig {
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    config
}

fn dialling(mut config: ClientConfig) -> ClientConfig {
    config.resumption = Resumption::disabled();
    config.alpn_protocols = vec![b"h2".to_vec()];
    config
}

/// Describes the sections that contain no certificate. A certificate that the user misses may be in
/// one of them.
fn left_out(material: &Material, skipped: &[String]) -> Option<String> {
    let labels: BTreeSet<_> = skipped.iter().map(String::as_str).collect();
    let labels = labels.into_iter().collect::<Vec<_>>().join(", ");
    (!skipped.is_empty()).then(|| {
        format!(
            "{material} has {} sections that are ignored ({labels}); convert them to CERTIFICATE",
            skipped.len()
        )
    })
}

fn in_time(facts: &Facts, material: &Material) -> Result<(), TlsError> {
    let (file, subject) = (material.to_string(), facts.subject.clone());
    let now = SystemTime::now();
    if now > facts.not_after {
        return Err(TlsError::Expired { file, subject, date: facts.dates.1.clone() });
    }
    if now < facts.not_before {
        return Err(TlsError::NotYet { file, subject, date: facts.dates.0.clone() });
    }
    Ok(())
}

/// The bot's own certificate and its key.
struct Own {
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
    facts: Facts,
    file: String,
    key_file: String,
    /// Describes the sections of its file that contain no certificate, if there are any.
    left_out: Option<String>,
}

impl Own {
    fn read(certificate: &Material, key: &Material) -> Result<Self, TlsError> {
        let (file, key_file) = (certificate.to_string(), key.to_string());
        let Certificates { found, skipped } = certificate.certificates()?;
        if found.len() > CERTIFICATES_MAX {
            return Err(TlsError::ManyCertificates { file });
        }
        let chain: Vec<_> = found
            .into_iter()
            .collect::<Result<_, _>>()
            .map_err(|problem| problem.in_file(&file))?;
        let first = chain.first().ok_or_else(|| TlsError::NoCertificate { file: file.clone() })?;
        let facts = Facts::of(first).map_err(|_| TlsError::Certificate { file: file.clone() })?;
        let is_leaf = |certificate: &CertificateDer<'_>| {
            Facts::of(certificate).is_ok_and(|facts| !facts.is_authority)
        };
        if facts.is_authority && chain.iter().any(is_leaf) {
            return Err(TlsError::Order { file, subject: facts.subject });
        }
        let key = pem::key(&key.read()?)
            .map_err(|problem| problem.in_file(&key_file))?
            .ok_or_else(|| TlsError::NoKey { file: key_file.clone() })?;
        in_time(&facts, certificate)?;
        let left_out = left_out(certificate, &skipped);
        Ok(Self { chain, key, facts, file, key_file, left_out })
    }

    /// The settings of a port that presents it. With a `verifier`, the port asks clients for theirs.
    fn server_config(
        &self,
        verifier: Option<Arc<dyn ClientCertVerifier>>,
        provider: Arc<CryptoProvider>,
    ) -> Result<ServerConfig, TlsError> {
        let builder = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(|_| TlsError::Library)?;
        let builder = match verifier {
            Some(verifier) => builder.with_client_cert_verifier(verifier),
            None => builder.with_no_client_auth(),
        };
        let config = builder.with_single_cert(self.chain.clone(), self.key.clone_key());
        config.map(serving).map_err(|error| self.explain(error))
    }

    /// Verifies the bot's own certificate as other bots will: as that of a client, and as that of a
    /// server.
    fn check(
        &self,
        materials: &Materials,
        trusted: &Trusted,
        servers: &Arc<dyn ServerCertVerifier>,
        clients: &dyn ClientCertVerifier,
    ) -> Result<(), TlsError> {
        let Some((own, intermediates)) = self.chain.split_first() else {
            return Err(TlsError::NoCertificate { file: self.file.clone() });
        };
        let now = UnixTime::now();
        clients
            .verify_client_cert(own, intermediates, now)
            .map_err(|error| self.refusal(&error, "client", materials, trusted))?;
        let Some(host) = &materials.host else {
            return Ok(());
        };
        let Ok(name) = ServerName::try_from(host.trim_matches(['[', ']'])) else {
            return Err(self.refusal(
                &CertificateError::NotValidForName.into(),
                "server",
                materials,
                trusted,
            ));
        };
        servers
            .verify_server_cert(own, intermediates, &name, &[], now)
            .map_err(|error| self.refusal(&error, "server", materials, trusted))?;
        Ok(())
    }

    fn names(&self, host: &str) -> String {
        let names: Vec<_> = self.facts.names.iter().collect();
        if names.is_empty() {
            return "at most a common name (CN), which clients ignore; reissue it with a \
                subjectAltName extension"
                .to_owned();
        }
        let kind = if self.facts.names.cover(host) {
            ", but as the wrong type of name: use IP: for addresses and DNS: for host names"
        } else {
            ""
        };
        format!("{}{kind}", names.join(", "))
    }

    /// The certificate in the file that is not valid now.
    fn out_of_time(&self) -> Option<Facts> {
        let facts = self.chain.iter().filter_map(|certificate| Facts::of(certificate).ok());
        facts.into_iter().find(|facts| facts.valid_at(UnixTime::now()).is_err())
    }

    fn refusal(
        &self,
        error: &Error,
        purpose: &'static str,
        materials: &Materials,
        trusted: &Trusted,
    ) -> TlsError {
        let (file, subject) = (self.file.clone(), self.facts.subject.clone());
        let Error::InvalidCertificate(kind) = error else {
            return TlsError::Other { file, subject, purpose, why: "other bots would refuse it" };
        };
        match kind {
            CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. } => {
                TlsError::Purpose { file, subject, purpose }
            }
            CertificateError::UnknownIssuer | CertificateError::BadSignature
                if trusted
                    .facts
                    .iter()
                    .any(|facts| !facts.is_authority && facts.subject == self.facts.issuer) =>
            {
                TlsError::NoAuthority { file, subject, ca: materials.ca_names() }
            }
            CertificateError::UnknownIssuer | CertificateError::BadSignature => {
                TlsError::Foreign { file, subject, ca: materials.ca_names() }
            }
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. } => {
                let host = materials.host.clone().unwrap_or_default();
                TlsError::Name { file, subject, names: self.names(&host), host }
            }
            CertificateError::Expired | CertificateError::ExpiredContext { .. } => {
                let expired = self.out_of_time().unwrap_or_else(|| self.facts.clone());
                TlsError::Expired { file, subject: expired.subject, date: expired.dates.1 }
            }
            CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => {
                let early = self.out_of_time().unwrap_or_else(|| self.facts.clone());
                TlsError::NotYet { file, subject: early.subject, date: early.dates.0 }
            }
            _ => TlsError::Other { file, subject, purpose, why: refused_for(kind) },
        }
    }

    fn explain(&self, error: Error) -> TlsError {
        match error {
            Error::InconsistentKeys(_) => TlsError::Mismatch {
                key: self.key_file.clone(),
                certificate: self.file.clone(),
                subject: self.facts.subject.clone(),
            },
            _ => TlsError::Key { key: self.key_file.clone() },
        }
    }
}
