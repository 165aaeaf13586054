//! TLS, tokens and origins.

use super::*;

#[test]
fn a_program_can_secure_connections() {
    let _: fn(&rustls::CommonState, UnixTime) -> Result<(), rustls::Error> =
        canary_bot::tls::check_resumed;
    let _: fn(Option<Token>) -> Tokens = Tokens::new;
    traits! { CertificateDer<'static>: canary_bot::tls::PemObject }

    frozen_enum! { ClientAuth: Off, Optional, Required }
    traits! { ClientAuth: Copy, Debug, Default, Eq }

    frozen_enum! { DialError:
        Connect { origin: String, source: io::Error }, Tls { origin: String, source: io::Error },
        Http { origin: String, source: hyper::Error },
    }
    traits! { DialError: Error }

    frozen_struct! { Facts:
        subject: String, issuer: String, not_before: SystemTime, not_after: SystemTime,
        dates: (String, String), names: PeerNames, is_authority: bool, purposes: (bool, bool),
    }
    traits! { Facts: Clone, Debug, Eq }
    let _: fn(&CertificateDer<'_>) -> Result<Facts, String> = Facts::of;
    let _: fn(&Facts) -> u64 = Facts::expires_unix;
    let _: fn(&Facts, UnixTime) -> Result<(), rustls::CertificateError> = Facts::valid_at;

    traits! { Failures: Debug, Default }
    let _: fn(&Failures, IpAddr) -> bool = Failures::note;
    let _: fn(&Failures) -> u64 = Failures::limited;

    frozen_struct! { Guard:
        tls: Live<Set>, tokens: Live<Tokens>, proxies: Arc<[IpNet]>, failures: Arc<Failures>,
        reloads: Arc<Reloads>,
    }
    traits! { Guard: Clone, Debug, Default }

    traits! { Live<u8>: Debug, Clone, Default }
    let _: fn(u8) -> Live<u8> = Live::<u8>::new;
    let _: fn(&Live<u8>) -> Arc<u8> = Live::<u8>::get;
    let _: fn(&Live<u8>, u8) = Live::<u8>::swap;

    frozen_enum! { Material: File(PathBuf), Inline { name: String, pem: Vec<u8> } }
    traits! { Material: Clone, Eq, Debug, Display }

    frozen_struct! { Materials:
        mode: Mode, client_auth: ClientAuth, ca: Vec<Material>, certificate: Option<Material>,
        key: Option<Material>, host: Option<String>,
    }
    traits! { Materials: Clone, Debug, Default }
    let _: fn(&Materials) -> bool = Materials::in_files;
    let _: fn(&Materials) -> bool = Materials::trusts_system;
    let _: fn(&Materials) -> u64 = Materials::fingerprint;
    let _: fn(&Materials) -> Result<Set, TlsError> = Materials::load;
    let _: fn(&Materials) -> Result<Set, TlsError> = Materials::load_with_system;

    frozen_enum! { Mode: None, Edge, Mutual }
    traits! { Mode: Copy, Debug, Default, Eq }

    traits! { Origin: Clone, Debug, Eq, FromStr<Err = OriginError>, Display }
    let _: fn(&Origin) -> bool = Origin::is_secure;
    let _: fn(&Origin) -> &str = Origin::host;
    let _: fn(&Origin) -> u16 = Origin::port;
    let _: fn(&Origin) -> &str = Origin::authority;
    let _: fn(&Origin) -> &str = Origin::path;
    let _: fn(Origin) -> Origin = Origin::with_secret_path;
    let _: fn(&Origin) -> bool = Origin::has_secret_path;
    let _: fn(Origin, SocketAddr) -> Origin = Origin::at;
    let _ = |origin: &Origin, tls: Option<Arc<ClientConfig>>| {
        task::<Result<SendRequest<Full<Bytes>>, DialError>>(origin.dial(tls));
    };
    let _ = |origin: &Origin, stream: TcpStream, tls: Option<Arc<ClientConfig>>| {
        task::<Result<(SendRequest<Full<Bytes>>, Option<Facts>), DialError>>(
            origin.speak_over(stream, tls),
        );
    };

    frozen_enum! { OriginError: Form, UserInfo }
    traits! { OriginError: Clone, Eq, Error }

    traits! { PeerNames: Clone, Debug, Default, Eq }
    let _: fn(&PeerNames, &str) -> bool = PeerNames::cover;
    let _ = |peer_names: &PeerNames| items::<&str>(peer_names.iter());

    has_fields! { RefusedClient:
        client: Client, latest: IpAddr, why: RefusedFor, first: Time, last: Time,
    }
    traits! { RefusedClient: Copy, Debug, Eq }
    let _: fn(IpAddr, RefusedFor, Time) -> RefusedClient = RefusedClient::new;

    traits! { RefusedClients: Debug, Default }
    let _: fn(&RefusedClients, IpAddr, RefusedFor) = RefusedClients::note;
    let _: fn(&RefusedClients, IpAddr) = RefusedClients::forget;
    let _: fn(&RefusedClients, Duration) -> Vec<RefusedClient> = RefusedClients::lasting;
    let _: fn(&RefusedClients) -> u64 = RefusedClients::crowded_out;

    frozen_struct! { Reloads: done: AtomicU64, failed: AtomicU64, broken: AtomicBool }
    traits! { Reloads: Debug, Default }

    has_fields! { Set:
        mesh: Option<Arc<ServerConfig>>, api: Option<Arc<ServerConfig>>,
        client: Option<Arc<ClientConfig>>, own: Option<Facts>, requires_certificates: bool,
        authorities: Vec<Facts>, left_out: Vec<String>,
    }
    traits! { Set: Debug, Default }
    let _: fn(&Set, &str, u16) -> Option<Arc<ClientConfig>> = Set::resuming;
    let _: fn(&Set, &str, u16) = Set::forget_session;

    frozen_struct! { Stats:
        full: AtomicU64, address_full: AtomicU64, idle: AtomicU64, unread: AtomicU64,
        failed: AtomicU64, handshakes_full: AtomicU64, handshakes_failed: AtomicU64,
        handshakes_late: AtomicU64, refused: Arc<RefusedClients>,
    }
    traits! { Stats: Debug, Default }
    let _: fn(&Stats) -> [(&'static str, u64); 8] = Stats::by_reason;

    frozen_enum! { TlsError:
        Read { file: String, source: io::Error }, Long { file: String },
        NoCertificate { file: String }, ManyCertificates { file: String }, NoKey { file: String },
        Pem { file: String, why: &'static str }, Certificate { file: String }, Key { key: String },
        Library, Order { file: String, subject: String },
        NoAuthority { file: String, subject: String, ca: String },
        Mismatch { key: String, certificate: String, subject: String },
        Expired { file: String, subject: String, date: String },
        NotYet { file: String, subject: String, date: String },
        Foreign { file: String, subject: String, ca: String },
        Purpose { file: String, subject: String, purpose: &'static str },
        Name { file: String, subject: String, host: String, names: String },
        Other { file: String, subject: String, purpose: &'static str, why: &'static str },
        Incomplete, NoSystemRoots,
    }
    traits! { TlsError: Error }

    traits! { Token: Clone, Debug }
    let _: fn(&str) -> Result<Token, TokenError> = Token::new;
    let _: fn(&str) -> Result<Token, TokenError> = Token::of_another;
    let _: fn() -> Result<Token, _> = Token::generate;
    let _: fn(&Token) -> &str = Token::reveal;

    frozen_enum! { TokenError: Empty, Long, Character { at: usize, what: &'static str } }
    traits! { TokenError: Clone, Eq, Error }

    traits! { Tokens: Clone, Debug, Default }
    let _: fn([Token; 1]) -> Tokens = Tokens::new;
    let _: fn(&Tokens) -> bool = Tokens::is_empty;
    let _: fn(&Tokens) -> Option<HeaderValue> = Tokens::header;
    let _: fn(&Tokens) -> Option<HeaderValue> = Tokens::basic;
    let _: fn(&Tokens, Option<&HeaderValue>) -> Verdict = Tokens::judge;

    traits! { Validity: Copy, Debug }
    let _: fn(&CertificateDer<'_>) -> Option<Validity> = Validity::of;
    let _: fn(&Validity) -> u64 = Validity::expires_unix;

    frozen_enum! { Verdict: Valid, Missing, Invalid }
    traits! { Verdict: Copy, Debug, Eq }
}

#[test]
fn the_additions_up_to_release_0_3_stay() {
    let _: fn(&Guard) -> Option<HeaderValue> = Guard::token_header;

    let _: fn(&Origin) -> Option<SocketAddr> = Origin::address;
    let _: for<'a> fn(&'a Origin, &str) -> Option<&'a str> = Origin::option;
    let _ = |origin: &Origin| items::<(&str, &str)>(origin.options());

    let _: fn(&Facts) -> Duration = Facts::lifetime;

    has_variants! { PlainText: Accept, Refuse, Send }
    traits! { PlainText: Copy, Debug, Default, Eq }

    let _: fn(&Set) -> bool = Set::is_shared;
    let _: fn(&Set) -> bool = Set::proves_token;
    let _: fn(&[Token], PlainText) -> Result<Set, SharedError> = Set::shared;
    let _: fn(&Set) -> Option<&dyn ServerCertVerifier> = Set::verifier;

    has_variants! { SharedError: Library(String), NoToken, Short(usize) }
    traits! { SharedError: Error }

    let _: usize = canary_bot::tls::SHARED_TOKEN_LENGTH_MIN;
}
