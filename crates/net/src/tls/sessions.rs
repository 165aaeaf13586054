//! Resumed TLS sessions (RFC 8446, section 2.2). After one full handshake, a shared secret proves
//! the identity of both hosts, so they no longer sign or verify anything. Each session still has
//! fresh keys.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use rustls::client::{
    ClientSessionStore, Resumption, Tls12ClientSessionValue, Tls12Resumption,
    Tls13ClientSessionValue,
};
use rustls::pki_types::{ServerName, UnixTime};
use rustls::server::StoresServerSessions;
use rustls::{ClientConfig, CommonState, HandshakeKind, NamedGroup};

use super::Validity;

/// Most sessions that a mesh port keeps, and most targets whose sessions a client keeps. This is
/// twice the size of the largest supported mesh. At the limit, a client drops all of them.
const SESSIONS_MAX: usize = 10_000;
/// Largest session that a mesh port keeps, in bytes. A session contains the client's certificates,
/// and normally has 1.5 kB. A client with a larger one needs a full handshake every time.
const SESSION_BYTES_MAX: usize = 8 * 1024;
/// Sessions end after this time, however often they are resumed: only a full handshake checks the
/// whole chain of a certificate.
const SESSIONS_TIME: Duration = Duration::from_secs(60 * 60);

/// Longer than any handshake may take.
const HANDSHAKE_TIME_MAX: Duration = Duration::from_secs(60);

/// The client configuration for each target, with the latest ticket from that target.
///
/// Each [`Set`](super::Set) has its own sessions, so that a bot with other authorities or another
/// certificate starts with full handshakes.
#[derive(Debug, Default)]
pub(super) struct Sessions(Mutex<HashMap<(String, u16), Resuming>>);

#[derive(Debug)]
struct Resuming {
    since: Instant,
    config: Arc<ClientConfig>,
}

impl Sessions {
    pub(super) fn resuming(
        &self,
        config: &Arc<ClientConfig>,
        host: &str,
        port: u16,
    ) -> Arc<ClientConfig> {
        let mut targets = crate::lock(&self.0);
        let target = (host.to_owned(), port);
        // Before the table grows, drop the sessions that have ended, as those of nodes that left.
        if targets.len() == targets.capacity() {
            targets.retain(|_, held| held.since.elapsed() <= SESSIONS_TIME);
        }
        if targets.len() >= SESSIONS_MAX && !targets.contains_key(&target) {
            targets.clear();
        }
        let begin = || {
            // The library's own store identifies servers only by name. Bots that share a host would
            // use each other's tickets.
            let mut config = ClientConfig::clone(config);
            config.resumption = Resumption::store(Arc::new(Latest::default()))
                .tls12_resumption(Tls12Resumption::Disabled);
            Resuming { since: Instant::now(), config: Arc::new(config) }
        };
        let held = targets.entry(target).or_insert_with(begin);
        if held.since.elapsed() > SESSIONS_TIME {
            *held = begin();
        }
        Arc::clone(&held.config)
    }

    pub(super) fn forget(&self, host: &str, port: u16) {
        crate::lock(&self.0).remove(&(host.to_owned(), port));
    }
}

/// The latest ticket of one server.
#[derive(Debug, Default)]
struct Latest(Mutex<Option<Tls13ClientSessionValue>>);

impl ClientSessionStore for Latest {
    fn insert_tls13_ticket(&self, _: ServerName<'static>, ticket: Tls13ClientSessionValue) {
        *crate::lock(&self.0) = Some(ticket);
    }

    fn take_tls13_ticket(&self, _: &ServerName<'static>) -> Option<Tls13ClientSessionValue> {
        crate::lock(&self.0).take()
    }

    fn set_kx_hint(&self, _: ServerName<'static>, _: NamedGroup) {}

    fn kx_hint(&self, _: &ServerName<'_>) -> Option<NamedGroup> {
        None
    }

    fn set_tls12_session(&self, _: ServerName<'static>, _: Tls12ClientSessionValue) {}

    fn tls12_session(&self, _: &ServerName<'_>) -> Option<Tls12ClientSessionValue> {
        None
    }

    fn remove_tls12_session(&self, _: &ServerName<'static>) {}
}

/// The sessions of a mesh port by their tickets. Each ticket is valid for one handshake.
#[derive(Debug)]
pub(super) struct Tickets(Mutex<Issued>);

#[derive(Debug)]
struct Issued {
    since: Instant,
    sessions: HashMap<Vec<u8>, Vec<u8>>,
}

impl Issued {
    fn new() -> Self {
        Self { since: Instant::now(), sessions: HashMap::new() }
    }
}

impl Tickets {
    pub(super) fn new() -> Arc<Self> {
        Arc::new(Self(Mutex::new(Issued::new())))
    }
}

impl StoresServerSessions for Tickets {
    fn put(&self, ticket: Vec<u8>, session: Vec<u8>) -> bool {
        if session.len() > SESSION_BYTES_MAX {
            return false;
        }
        let mut issued = crate::lock(&self.0);
        if issued.since.elapsed() > SESSIONS_TIME {
            *issued = Issued::new();
        }
        // Many tickets are never used. After they are dropped, each client needs one full
        // handshake.
        if issued.sessions.len() >= SESSIONS_MAX {
            issued.sessions.clear();
        }
        issued.sessions.insert(ticket, session);
        true
    }

    fn take(&self, ticket: &[u8]) -> Option<Vec<u8>> {
        let mut issued = crate::lock(&self.0);
        // A resumed session is stored again after its handshake. Accept it only if that happens
        // before all sessions end. Otherwise it would outlive them.
        let is_in_time = issued.since.elapsed() + HANDSHAKE_TIME_MAX <= SESSIONS_TIME;
        issued.sessions.remove(ticket).filter(|_| is_in_time)
    }

    /// Only TLS 1.2 uses this, and its resumed sessions have no fresh keys.
    fn get(&self, _: &[u8]) -> Option<Vec<u8>> {
        None
    }

    /// Only TLS 1.2 uses this, too.
    fn can_cache(&self) -> bool {
        false
    }
}

/// Checks the dates of a peer's own certificate if its session was resumed.
///
/// Only full handshakes check them. Without this, a peer whose certificate has expired would be
/// admitted for as long as its session lasts.
///
/// # Errors
///
/// The certificate has expired, or is not valid yet.
pub fn check_resumed(session: &CommonState, now: UnixTime) -> Result<(), rustls::Error> {
    if session.handshake_kind() != Some(HandshakeKind::Resumed) {
        return Ok(());
    }
    if let Some(certificate) = session.peer_certificates().and_then(<[_]>::first) {
        Validity::of(certificate).ok_or(rustls::CertificateError::BadEncoding)?.check(now)?;
    }
    Ok(())
}
