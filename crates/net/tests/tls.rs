//! Tests which peers a set of certificates trusts, with real TLS handshakes in memory.

#![allow(clippy::unwrap_used)]

#[path = "tls/shared.rs"]
mod shared;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use canary_net::tls::{ClientAuth, Material, Materials, Mode, Set, check_resumed};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use rustls::pki_types::UnixTime;
use rustls::{ClientConfig, ClientConnection, ConnectionCommon, HandshakeKind, ServerConnection};

/// A self-signed certificate with its key, which could also sign other certificates.
struct Host {
    pem: String,
    key: KeyPair,
    params: CertificateParams,
}

fn host(name: &str, is_ca: IsCa) -> Host {
    let mut params = CertificateParams::new(vec![name.to_owned()]).unwrap();
    params.distinguished_name.push(DnType::CommonName, name);
    params.is_ca = is_ca;
    let key = KeyPair::generate().unwrap();
    Host { pem: params.self_signed(&key).unwrap().pem(), key, params }
}

impl Host {
    /// The settings of a bot with a certificate of this authority.
    fn issue(&self, name: &str) -> Set {
        let (certificate, key) = self.sign(name);
        set(&self.pem, &certificate, &key, Some(name)).unwrap()
    }

    fn sign(&self, name: &str) -> (String, String) {
        let mut params = CertificateParams::new(vec![name.to_owned()]).unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        let key = KeyPair::generate().unwrap();
        let issuer = Issuer::from_params(&self.params, &self.key);
        (params.signed_by(&key, &issuer).unwrap().pem(), key.serialize_pem())
    }
}

fn inline(pem: &str) -> Material {
    Material::Inline { name: "inline".to_owned(), pem: pem.as_bytes().to_vec() }
}

fn set(
    ca: &str,
    certificate: &str,
    key: &str,
    host: Option<&str>,
) -> Result<Set, canary_net::tls::TlsError> {
    let materials = Materials {
        mode: Mode::Mutual,
        client_auth: ClientAuth::Required,
        ca: vec![inline(ca)],
        certificate: Some(inline(certificate)),
        key: Some(inline(key)),
        host: host.map(str::to_owned),
        ..Materials::default()
    };
    materials.load()
}

/// Runs a handshake in memory. Returns an error of either side.
fn handshake(client: &Set, server: &Set, name: &str) -> Result<(), rustls::Error> {
    connect(client.client.clone().unwrap(), server, name).map(drop)
}

/// Returns both ends after a handshake in memory.
fn connect(
    client: Arc<ClientConfig>,
    server: &Set,
    name: &str,
) -> Result<(ClientConnection, ServerConnection), rustls::Error> {
    let mut client = ClientConnection::new(client, name.to_owned().try_into().unwrap())?;
    let mut server = ServerConnection::new(Arc::clone(server.mesh.as_ref().unwrap()))?;
    for _ in 0..8 {
        transfer(&mut client, &mut server)?;
        transfer(&mut server, &mut client)?;
    }
    assert!(!client.is_handshaking() && !server.is_handshaking());
    Ok((client, server))
}

/// Passes all bytes that one end has to send to the other end.
fn transfer<A, B>(
    from: &mut ConnectionCommon<A>,
    to: &mut ConnectionCommon<B>,
) -> Result<(), rustls::Error> {
    let mut bytes = Vec::new();
    while from.wants_write() {
        from.write_tls(&mut bytes).unwrap();
    }
    let mut bytes = bytes.as_slice();
    while !bytes.is_empty() {
        to.read_tls(&mut bytes).unwrap();
        to.process_new_packets()?;
    }
    Ok(())
}

#[test]
fn a_target_that_is_dialled_again_resumes_its_session_until_something_changes() {
    use HandshakeKind::{Full, Resumed};
    let authority = host("authority", IsCa::Ca(BasicConstraints::Unconstrained));
    let [a, b, other] = ["a.example", "b.example", "b.example"].map(|name| authority.issue(name));
    let dial = |client: &Set, server: &Set, port| {
        let client = client.resuming("b.example", port).unwrap();
        let (client, server) = connect(client, server, "b.example").unwrap();
        assert_eq!(client.handshake_kind(), server.handshake_kind());
        assert!(server.peer_certificates().is_some(), "the server does not know who the client is");
        client.handshake_kind().unwrap()
    };
    assert_eq!([dial(&a, &b, 1), dial(&a, &b, 1), dial(&a, &b, 1)], [Full, Resumed, Resumed]);
    assert_eq!(dial(&a, &other, 2), Full, "another bot at the same host");
    assert_eq!([dial(&a, &other, 1), dial(&a, &other, 1)], [Full, Resumed], "it was replaced");
    a.forget_session("b.example", 1);
    assert_eq!([dial(&a, &other, 1), dial(&a, &other, 1)], [Full, Resumed], "a probe failed");
    let renewed = authority.issue("a.example");
    assert_eq!([dial(&renewed, &other, 1), dial(&renewed, &other, 1)], [Full, Resumed]);
}

#[test]
fn a_resumed_session_ends_with_the_certificates_of_the_peer() {
    let later = UnixTime::since_unix_epoch(Duration::from_secs(i32::MAX as u64 * 100));
    let host = host("a.example", IsCa::NoCa);
    let set = set(&host.pem, &host.pem, &host.key.serialize_pem(), None).unwrap();
    let dial = || connect(set.resuming("a.example", 1).unwrap(), &set, "a.example").unwrap();
    // A full handshake already checks the certificates.
    let (client, server) = dial();
    assert!(check_resumed(&client, later).is_ok() && check_resumed(&server, later).is_ok());
    let (client, server) = dial();
    for session in [&**client, &**server] {
        assert!(check_resumed(session, UnixTime::now()).is_ok());
        assert!(check_resumed(session, later).is_err(), "an expired certificate is admitted");
    }
}

#[test]
fn an_unused_certificate_may_expire_without_ending_a_session() {
    let own = host("a.example", IsCa::NoCa);
    let mut params = own.params.clone();
    params.not_after = rcgen::date_time_ymd(2020, 1, 1);
    let expired = params.self_signed(&KeyPair::generate().unwrap()).unwrap().pem();
    let chain = format!("{}{expired}", own.pem);
    let set = set(&own.pem, &chain, &own.key.serialize_pem(), None).unwrap();
    let dial = || connect(set.resuming("a.example", 1).unwrap(), &set, "a.example").unwrap();
    dial();
    let (client, server) = dial();
    assert_eq!(client.handshake_kind(), Some(HandshakeKind::Resumed));
    assert_eq!(client.peer_certificates().unwrap().len(), 2);
    assert!(check_resumed(&client, UnixTime::now()).is_ok());
    assert!(check_resumed(&server, UnixTime::now()).is_ok());
}

#[test]
fn the_session_of_a_client_with_many_certificates_is_not_kept() {
    let own = host("a.example", IsCa::NoCa);
    // The chain has 30 certificates of about 400 bytes each. Sessions with more than 8 KiB are not
    // stored.
    let chain = own.pem.repeat(30);
    let set = set(&own.pem, &chain, &own.key.serialize_pem(), None).unwrap();
    for _ in 0..2 {
        let (client, _) =
            connect(set.resuming("a.example", 1).unwrap(), &set, "a.example").unwrap();
        assert_eq!(client.handshake_kind(), Some(HandshakeKind::Full));
    }
}

#[test]
fn sessions_with_an_edge_are_not_resumed() {
    let authority = host("authority", IsCa::Ca(BasicConstraints::Unconstrained));
    let edge =
        Materials { mode: Mode::Edge, ca: vec![inline(&authority.pem)], ..Materials::default() };
    let set = edge.load().unwrap();
    assert!(Arc::ptr_eq(&set.resuming("edge.example", 443).unwrap(), &set.client.unwrap()));
}

#[test]
fn hosts_with_each_others_certificates_trust_these_and_none_that_they_signed() {
    let (a, b) = (host("a.example", IsCa::NoCa), host("b.example", IsCa::NoCa));
    let bundle = format!("{}{}", a.pem, b.pem);
    let own =
        |host: &Host, name| set(&bundle, &host.pem, &host.key.serialize_pem(), Some(name)).unwrap();
    let (at_a, at_b) = (own(&a, "a.example"), own(&b, "b.example"));
    handshake(&at_a, &at_b, "b.example").unwrap();
    handshake(&at_b, &at_a, "a.example").unwrap();
    assert!(handshake(&at_b, &at_a, "c.example").is_err(), "the name is not looked at");
    // The key of b signs a certificate for a.
    let (certificate, key) = b.sign("a.example");
    let forged = set(&format!("{bundle}{certificate}"), &certificate, &key, None).unwrap();
    assert!(handshake(&forged, &at_b, "b.example").is_err(), "b accepts a client that it signed");
    assert!(handshake(&forged, &at_a, "a.example").is_err(), "a accepts a client that b signed");
    assert!(handshake(&at_b, &forged, "a.example").is_err(), "b accepts a server that it signed");
}

#[test]
fn hosts_with_certificates_of_one_authority_trust_each_other() {
    let authority = host("authority", IsCa::Ca(BasicConstraints::Unconstrained));
    handshake(&authority.issue("a.example"), &authority.issue("b.example"), "b.example").unwrap();
}

#[test]
fn mutual_mode_without_all_its_parts_is_an_error_and_never_plain_text() {
    let host = host("a.example", IsCa::NoCa);
    let whole = Materials {
        mode: Mode::Mutual,
        ca: vec![inline(&host.pem)],
        certificate: Some(inline(&host.pem)),
        key: Some(inline(&host.key.serialize_pem())),
        ..Materials::default()
    };
    assert!(whole.load().unwrap().mesh.is_some());
    for lacking in [
        Materials { ca: Vec::new(), ..whole.clone() },
        Materials { certificate: None, ..whole.clone() },
        Materials { key: None, ..whole.clone() },
        Materials { key: Some(Material::File(PathBuf::from("/nowhere"))), ..whole },
    ] {
        assert!(lacking.load().is_err(), "{lacking:?}");
    }
}

#[test]
fn a_certificate_is_only_used_for_its_own_purposes() {
    use rcgen::ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
    for (usages, refused_as) in [
        (vec![ServerAuth], Some("client")),
        (vec![ClientAuth], Some("server")),
        (vec![ServerAuth, ClientAuth], None),
    ] {
        let mut params = CertificateParams::new(vec!["swan".to_owned()]).unwrap();
        params.extended_key_usages = usages;
        let key = KeyPair::generate().unwrap();
        let pem = params.self_signed(&key).unwrap().pem();
        let refused = set(&pem, &pem, &key.serialize_pem(), Some("swan"))
            .err()
            .map(|error| error.to_string());
        match refused_as {
            Some(purpose) => {
                let words = format!("can't be used as a {purpose}, but");
                assert!(refused.as_ref().is_some_and(|why| why.contains(&words)), "{refused:?}");
            }
            None => assert_eq!(refused, None),
        }
    }
}

#[test]
fn a_bundle_of_many_authorities_with_long_names_works() {
    let authority = host("authority", IsCa::Ca(BasicConstraints::Unconstrained));
    let mut bundle = authority.pem.clone();
    for number in 0..900 {
        let mut params = CertificateParams::default();
        let name = format!("authority {number} {}", "of a long name ".repeat(5));
        params.distinguished_name.push(DnType::OrganizationName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        bundle += &params.self_signed(&authority.key).unwrap().pem();
    }
    let (certificate, key) = authority.sign("a.example");
    let many = set(&bundle, &certificate, &key, Some("a.example")).unwrap();
    handshake(&many, &many, "a.example").unwrap();
}

/// The advice depends on our version of `webpki` being the one that rustls uses.
#[test]
fn a_bot_whose_own_certificate_is_a_ca_is_told_how_to_reissue_it() {
    let authority = host("authority", IsCa::Ca(BasicConstraints::Unconstrained));
    let mut own = host("owl", IsCa::Ca(BasicConstraints::Unconstrained));
    let issuer = Issuer::from_params(&authority.params, &authority.key);
    own.pem = own.params.signed_by(&own.key, &issuer).unwrap().pem();
    let refused = set(&authority.pem, &own.pem, &own.key.serialize_pem(), Some("owl"));
    let said = refused.map(drop).unwrap_err().to_string();
    assert!(said.ends_with("a bot needs one with basicConstraints CA:FALSE"), "{said}");
}
