//! TLS from the mesh token.

use aws_lc_rs::signature::Ed25519KeyPair;
use canary_net::Token;
use canary_net::tls::{PlainText, SharedError};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::time_provider::TimeProvider;
use rustls::{CertificateError, Error, ProtocolVersion};

use super::*;

const OLD: &str = "0123456789abcdef0123456789abcdef";
const NEW: &str = "fedcba9876543210fedcba9876543210";
/// The key of the authority of `OLD`, from another implementation:
/// `openssl kdf -keylen 32 -kdfopt digest:SHA256 -kdfopt key:OLD
/// -kdfopt 'salt:canary-bot shared TLS v1' -kdfopt 'info:authority Ed25519 seed' HKDF`
const SEED: &str = "CE:4F:BA:EA:07:7C:E5:33:9F:5D:D6:B3:32:5B:10:33:9A:DC:F7:3A:0A:A5:0B:6A:51:F0:9A:3F:CD:D6:D2:5E";
const ANOTHER_TOKEN: Error =
    Error::InvalidCertificate(CertificateError::ApplicationVerificationFailure);

fn bot(tokens: &[&str]) -> Set {
    let tokens: Vec<_> = tokens.iter().map(|token| Token::new(token).unwrap()).collect();
    Set::shared(&tokens, PlainText::Refuse).unwrap()
}

/// A certificate that the authority with this key issues, as a bot does, and the key in it.
fn issued(authority: &KeyPair) -> (CertificateDer<'static>, KeyPair) {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, "canary-bot mesh token");
    let key = KeyPair::generate_for(&rcgen::PKCS_ED25519).unwrap();
    let issuer = Issuer::new(params, authority);
    (CertificateParams::default().signed_by(&key, &issuer).unwrap().into(), key)
}

/// The results of a bot with `OLD` as a client and as a server, if its peer trusts it, presents
/// this certificate, and signs with this key.
fn meet(certificate: &CertificateDer<'static>, key: &KeyPair) -> [Result<(), Error>; 2] {
    let key = PrivateKeyDer::Pkcs8(key.serialize_der().into());
    let key = rustls::crypto::aws_lc_rs::sign::any_supported_type(&key).unwrap();
    let presented =
        Arc::new(SingleCertAndKey::from(CertifiedKey::new(vec![certificate.clone()], key)));
    let mut peer = bot(&[OLD]);
    Arc::make_mut(peer.mesh.as_mut().unwrap()).cert_resolver = presented.clone();
    Arc::make_mut(peer.client.as_mut().unwrap()).client_auth_cert_resolver = presented;
    [handshake(&bot(&[OLD]), &peer, "owl"), handshake(&peer, &bot(&[OLD]), "owl")]
}

#[test]
fn both_ends_verify_the_chain_and_the_signature_of_the_handshake() {
    let seed: Vec<_> = SEED.split(':').map(|byte| u8::from_str_radix(byte, 16).unwrap()).collect();
    let authority = Ed25519KeyPair::from_seed_unchecked(&seed).unwrap().to_pkcs8v1().unwrap();
    let (certificate, key) = issued(&KeyPair::try_from(authority.as_ref()).unwrap());
    assert_eq!(meet(&certificate, &key), [Ok(()), Ok(())], "the derivation has changed");

    let stranger = KeyPair::generate_for(&rcgen::PKCS_ED25519).unwrap();
    let copied = Err(Error::InvalidCertificate(CertificateError::BadSignature));
    assert_eq!(meet(&certificate, &stranger), [copied.clone(), copied]);

    let (forged, key) = issued(&stranger);
    assert_eq!(meet(&forged, &key), [Err(ANOTHER_TOKEN), Err(ANOTHER_TOKEN)]);

    let own = host("owl", IsCa::NoCa);
    let unknown = Err(Error::InvalidCertificate(CertificateError::UnknownIssuer));
    let certificate = own.params.self_signed(&own.key).unwrap().into();
    assert_eq!(meet(&certificate, &own.key), [unknown.clone(), unknown]);
}

#[test]
fn a_client_without_a_certificate_is_refused() {
    #[derive(Debug)]
    struct Nothing;
    impl rustls::client::ResolvesClientCert for Nothing {
        fn resolve(&self, _: &[&[u8]], _: &[rustls::SignatureScheme]) -> Option<Arc<CertifiedKey>> {
            None
        }
        fn has_certs(&self) -> bool {
            false
        }
    }
    let mut client = bot(&[OLD]);
    Arc::make_mut(client.client.as_mut().unwrap()).client_auth_cert_resolver = Arc::new(Nothing);
    assert_eq!(handshake(&client, &bot(&[OLD]), "owl"), Err(Error::NoCertificatesPresented));
}

#[test]
fn bots_in_neighbouring_steps_of_a_rotation_trust_each_other() {
    let steps = [&[OLD][..], &[OLD, NEW], &[NEW, OLD], &[NEW]].map(bot);
    for (a, client) in steps.iter().enumerate() {
        for (b, server) in steps.iter().enumerate() {
            let expected = if a.abs_diff(b) <= 1 { Ok(()) } else { Err(ANOTHER_TOKEN) };
            assert_eq!(handshake(client, server, "owl"), expected, "from step {a} to {b}");
        }
    }
}

#[test]
fn a_removed_token_resumes_no_session() {
    let (client, before) = (bot(&[OLD, NEW]), bot(&[NEW, OLD]));
    let dial = |server| {
        connect(client.resuming("owl", 1).unwrap(), server, "owl")
            .map(|(end, _)| end.handshake_kind())
    };
    assert_eq!(dial(&before), Ok(Some(HandshakeKind::Full)));
    assert_eq!(dial(&before), Ok(Some(HandshakeKind::Resumed)));
    assert_eq!(dial(&bot(&[NEW])), Err(ANOTHER_TOKEN));
}

#[test]
fn neither_clocks_nor_names_matter_and_no_name_is_sent() {
    #[derive(Debug)]
    struct Clock(u64);
    impl TimeProvider for Clock {
        fn current_time(&self) -> Option<UnixTime> {
            Some(UnixTime::since_unix_epoch(Duration::from_secs(self.0)))
        }
    }
    let (mut early, mut late) = (bot(&[OLD]), bot(&[OLD]));
    Arc::make_mut(early.client.as_mut().unwrap()).time_provider = Arc::new(Clock(0));
    Arc::make_mut(late.mesh.as_mut().unwrap()).time_provider = Arc::new(Clock(1 << 40));
    let (client, server) = connect(early.client.unwrap(), &late, "owl.example.net").unwrap();
    assert_eq!(client.protocol_version(), Some(ProtocolVersion::TLSv1_3));
    assert_eq!(server.server_name(), None);
}

#[test]
fn a_short_token_is_refused_at_any_position() {
    let tokens = [OLD, &NEW[1..]].map(|token| Token::new(token).unwrap());
    let error = Set::shared(&tokens, PlainText::Refuse).unwrap_err();
    assert!(matches!(error, SharedError::Short(2)));
    assert!(error.to_string().contains("canary-bot token new"), "{error}");
    assert!(matches!(Set::shared(&[], PlainText::Refuse), Err(SharedError::NoToken)));
}
