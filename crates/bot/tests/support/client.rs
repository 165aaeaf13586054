//! A client of the API, with and without TLS.

use std::collections::BTreeMap;
use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use serde_json::Value;

use super::{TOKEN, secs};

/// The status, headers and body of a response.
#[derive(Debug)]
pub struct Answer {
    pub status: u16,
    pub headers: String,
    pub body: String,
}

/// Sends a request with the token of the tests.
pub fn get(address: SocketAddr, path: &str) -> io::Result<Answer> {
    get_with(address, path, &format!("Authorization: Bearer {TOKEN}\r\n"))
}

/// The TLS clients for APIs with TLS, by address.
fn trusted() -> MutexGuard<'static, BTreeMap<SocketAddr, Arc<rustls::ClientConfig>>> {
    static TRUSTED: Mutex<BTreeMap<SocketAddr, Arc<rustls::ClientConfig>>> =
        Mutex::new(BTreeMap::new());
    TRUSTED.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns a client that trusts these authorities, and presents a certificate if one is given.
pub fn tls_client(ca: &str, own: Option<&(String, String)>) -> Arc<rustls::ClientConfig> {
    let mut roots = rustls::RootCertStore::empty();
    for certificate in CertificateDer::pem_slice_iter(ca.as_bytes()) {
        roots.add(certificate.unwrap()).unwrap();
    }
    let builder = rustls::ClientConfig::builder().with_root_certificates(roots);
    Arc::new(match own.map(chain_and_key) {
        Some((chain, key)) => builder.with_client_auth_cert(chain, key).unwrap(),
        None => builder.with_no_client_auth(),
    })
}

/// Reads a certificate and its key from PEM.
fn chain_and_key(own: &(String, String)) -> (Vec<CertificateDer<'static>>, PrivateKeyDer<'static>) {
    let chain = CertificateDer::pem_slice_iter(own.0.as_bytes()).map(Result::unwrap);
    (chain.collect(), PrivateKeyDer::from_pem_slice(own.1.as_bytes()).unwrap())
}

/// Opens a connection with TLS. The handshake happens at the first read or write.
pub fn tls_stream(
    address: SocketAddr,
    client: Arc<rustls::ClientConfig>,
) -> io::Result<rustls::StreamOwned<rustls::ClientConnection, TcpStream>> {
    let stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(secs(10)))?;
    let session = rustls::ClientConnection::new(client, address.ip().into()).unwrap();
    Ok(rustls::StreamOwned::new(session, stream))
}

/// Returns a server that presents this certificate, uses HTTP/2, and does not request client
/// certificates.
pub fn tls_server(own: &(String, String)) -> Arc<rustls::ServerConfig> {
    let (chain, key) = chain_and_key(own);
    let builder = rustls::ServerConfig::builder().with_no_client_auth();
    let mut config = builder.with_single_cert(chain, key).unwrap();
    config.alpn_protocols = vec![b"h2".to_vec()];
    config.into()
}

/// All later requests to this address use TLS and trust this CA.
pub fn trust(address: SocketAddr, ca: &str) {
    trusted().insert(address, tls_client(ca, None));
}

/// All later requests to this address use TLS and accept only this certificate.
pub fn trust_exactly(address: SocketAddr, certificate: &str) {
    let provider = rustls::crypto::aws_lc_rs::default_provider();
    let expected = CertificateDer::from_pem_slice(certificate.as_bytes()).unwrap();
    let verifier = Arc::new(Exactly(expected, provider.signature_verification_algorithms));
    let builder = rustls::ClientConfig::builder().dangerous();
    let config = builder.with_custom_certificate_verifier(verifier).with_no_client_auth();
    trusted().insert(address, Arc::new(config));
}

#[derive(Debug)]
struct Exactly(CertificateDer<'static>, rustls::crypto::WebPkiSupportedAlgorithms);

impl rustls::client::danger::ServerCertVerifier for Exactly {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &rustls::pki_types::ServerName<'_>,
        _: &[u8],
        _: rustls::pki_types::UnixTime,
    ) -> Result<rustls::client::danger::ServerCertVerified, rustls::Error> {
        if *end_entity != self.0 {
            return Err(rustls::CertificateError::UnknownIssuer.into());
        }
        Ok(rustls::client::danger::ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &rustls::DigitallySignedStruct,
    ) -> Result<rustls::client::danger::HandshakeSignatureValid, rustls::Error> {
        rustls::crypto::verify_tls12_signature(message, certificate, signature, &self.1)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &rustls::DigitallySignedStruct,
    ) -> Result<rustls::client::danger::HandshakeSignatureValid, rustls::Error> {
        rustls::crypto::verify_tls13_signature(message, certificate, signature, &self.1)
    }

    fn supported_verify_schemes(&self) -> Vec<rustls::SignatureScheme> {
        self.1.supported_schemes()
    }
}

/// Sends a request with these headers.
pub fn get_with(address: SocketAddr, path: &str, headers: &str) -> io::Result<Answer> {
    let mut stream = TcpStream::connect_timeout(&address, Duration::from_secs(2))?;
    stream.set_read_timeout(Some(Duration::from_secs(5)))?;
    // With HTTP/1.0, the response ends when the connection is closed.
    let request = format!("GET {path} HTTP/1.0\r\nHost: bot\r\n{headers}\r\n");
    let mut answer = Vec::new();
    let tls = trusted().get(&address).cloned();
    match tls {
        Some(config) => {
            let session = rustls::ClientConnection::new(config, address.ip().into())
                .map_err(io::Error::other)?;
            let mut stream = rustls::StreamOwned::new(session, stream);
            stream.write_all(request.as_bytes())?;
            stream.read_to_end(&mut answer)?;
        }
        None => {
            stream.write_all(request.as_bytes())?;
            stream.read_to_end(&mut answer)?;
        }
    }
    let answer = String::from_utf8_lossy(&answer).into_owned();
    let (head, body) = answer.split_once("\r\n\r\n").ok_or(io::ErrorKind::InvalidData)?;
    Ok(Answer { status: status_of(head)?, headers: head.to_lowercase(), body: body.to_owned() })
}

/// Reads the status in the first line of an HTTP/1 response.
pub fn status_of(response: &str) -> io::Result<u16> {
    let status = response.split(' ').nth(1).and_then(|status| status.parse().ok());
    status.ok_or_else(|| io::ErrorKind::InvalidData.into())
}

pub fn get_json(address: SocketAddr, path: &str) -> Option<Value> {
    let answer = get(address, path).ok().filter(|answer| answer.status == 200)?;
    serde_json::from_str(&answer.body).ok()
}
