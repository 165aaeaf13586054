//! Resumed TLS sessions (RFC 8446, section 2.2). After one full handshake, a shared secret proves
//! the identity of both hosts, so they no longer sign or verify anything. Each session still has
//! fresh keys.

use std::collections::HashMap;
use std::hash::Hash;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use canary_core::MeshName;
use rustls::client::{
    ClientSessionStore, Resumption, Tls12ClientSessionValue, Tls12Resumption,
    Tls13ClientSessionValue,
};
use rustls::pki_types::{ServerName, UnixTime};
use rustls::server::StoresServerSessions;
use rustls::{ClientConfig, CommonState, HandshakeKind, NamedGroup};

use super::{Set, Validity};

/// Most sessions that a mesh port keeps, and most targets whose sessions a client keeps. This is
/// twice the size of the largest supported mesh.
const SESSIONS_MAX: usize = 10_000;
/// A smaller mesh keeps twice its size and so many more, for nodes that are joining.
const SESSIONS_SPARE: usize = 512;
/// Largest session that a mesh port keeps, in bytes. A session contains the client's certificates,
/// and normally has 1.5 kB. A client with a larger one needs a full handshake every time.
const SESSION_BYTES_MAX: usize = 8 * 1024;
/// Sessions end after this time, however often they are resumed: only a full handshake checks the
/// whole chain of a certificate.
const SESSIONS_TIME: Duration = Duration::from_secs(60 * 60);

/// Longer than any handshake may take.
const HANDSHAKE_TIME_MAX: Duration = Duration::from_secs(60);

/// Sessions by a key. Nothing says which of them belong to nodes that have left. So a full table drops
/// the half that was stored longest ago.
#[derive(Debug)]
struct Table<Key, Session> {
    sessions: HashMap<Key, Numbered<Session>>,
    /// How many were ever stored.
    count: u64,
}

#[derive(Debug)]
struct Numbered<Session> {
    number: u64,
    session: Session,
}

impl<Key, Session> Default for Table<Key, Session> {
    fn default() -> Self {
        Self { sessions: HashMap::new(), count: 0 }
    }
}

impl<Key: Eq + Hash, Session> Table<Key, Session> {
    fn insert(&mut self, key: Key, session: Session, limit: &Limit) {
        let limit = limit.0.load(Ordering::Relaxed);
        if self.sessions.len() >= limit {
            let mut numbers: Vec<_> = self.sessions.values().map(|held| held.number).collect();
            let first_kept = *numbers.select_nth_unstable(limit / 2).1;
            self.sessions.retain(|_, held| held.number >= first_kept);
        }
        self.count += 1;
        self.sessions.insert(key, Numbered { number: self.count, session });
    }

    fn remove(&mut self, key: &Key) -> Option<Session> {
        self.sessions.remove(key).map(|held| held.session)
    }
}

/// The most sessions of a table. Its clones share it.
#[derive(Clone, Debug)]
struct Limit(Arc<AtomicUsize>);

impl Default for Limit {
    fn default() -> Self {
        Self(Arc::new(SESSIONS_MAX.into()))
    }
}

/// Limits the room to the sessions of so many peers of a mesh. Each additional network is a mesh, too.
pub fn expect_peers(set: &Set, mesh: &MeshName, peers: usize) {
    let mut meshes = crate::lock(&set.sessions.meshes);
    meshes.insert(mesh.clone(), peers);
    let limit = SESSIONS_SPARE + 2 * meshes.values().sum::<usize>();
    set.sessions.limit.0.store(limit.min(SESSIONS_MAX), Ordering::Relaxed);
}

/// The client configuration for each target, with the latest ticket from that target.
///
/// Each [`Set`] has its own sessions, so that a bot with other authorities or another certificate
/// starts with full handshakes.
#[derive(Debug, Default)]
pub(super) struct Sessions {
    targets: Mutex<Table<(String, u16), Resuming>>,
    /// The number of peers in each mesh.
    meshes: Mutex<HashMap<MeshName, usize>>,
    limit: Limit,
}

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
        let mut targets = crate::lock(&self.targets);
        let target = (host.to_owned(), port);
        let held = targets.remove(&target).filter(|held| held.since.elapsed() <= SESSIONS_TIME);
        let held = held.unwrap_or_else(|| Resuming::new(config));
        let config = Arc::clone(&held.config);
        targets.insert(target, held, &self.limit);
        config
    }

    pub(super) fn forget(&self, host: &str, port: u16) {
        crate::lock(&self.targets).remove(&(host.to_owned(), port));
    }

    /// The sessions of the mesh port of the same bot.
    pub(super) fn tickets(&self) -> Arc<Tickets> {
        Arc::new(Tickets { issued: Mutex::new(Issued::new()), limit: self.limit.clone() })
    }
}

impl Resuming {
    fn new(config: &ClientConfig) -> Self {
        // The library's own store identifies servers only by name. Bots that share a host would use
        // each other's tickets.
        let mut config = config.clone();
        config.resumption = Resumption::store(Arc::new(Latest::default()))
            .tls12_resumption(Tls12Resumption::Disabled);
        Self { since: Instant::now(), config: Arc::new(config) }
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
pub(super) struct Tickets {
    issued: Mutex<Issued>,
    limit: Limit,
}

#[derive(Debug)]
struct Issued {
    since: Instant,
    sessions: Table<Vec<u8>, Vec<u8>>,
}

impl Issued {
    fn new() -> Self {
        Self { since: Instant::now(), sessions: Table::default() }
    }
}

impl StoresServerSessions for Tickets {
    fn put(&self, ticket: Vec<u8>, session: Vec<u8>) -> bool {
        if session.len() > SESSION_BYTES_MAX {
            return false;
        }
        let mut issued = crate::lock(&self.issued);
        if issued.since.elapsed() > SESSIONS_TIME {
            *issued = Issued::new();
        }
        issued.sessions.insert(ticket, session, &self.limit);
        true
    }

    fn take(&self, ticket: &[u8]) -> Option<Vec<u8>> {
        let mut issued = crate::lock(&self.issued);
        // A resumed session is stored again after its handshake. Accept it only if that happens
        // before all sessions end. Otherwise it would outlive them.
        let is_in_time = issued.since.elapsed() + HANDSHAKE_TIME_MAX <= SESSIONS_TIME;
        issued.sessions.remove(&ticket.to_vec()).filter(|_| is_in_time)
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

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn the_tickets_of_nodes_that_left_make_room_and_those_in_use_stay() {
        let set = Set::default();
        for mesh in ["main", "main.storage"] {
            expect_peers(&set, &mesh.parse().unwrap(), 500);
        }
        let tickets = set.sessions.tickets();
        let ticket = |number: u32| number.to_le_bytes().to_vec();
        (0..1_000).for_each(|peer| assert!(tickets.put(ticket(peer), Vec::new())));
        // The peers resume in turn, and a further node comes and goes with every fifth one.
        for turn in 0..50_000 {
            assert!(tickets.take(&ticket(turn % 1_000)).is_some(), "{turn}");
            tickets.put(ticket(turn % 1_000), Vec::new());
            tickets.put(ticket(1_000 + turn / 5), Vec::new());
        }
        let kept = (1_000..11_000).filter(|node| tickets.take(&ticket(*node)).is_some()).count();
        assert!((1..=1_000 + SESSIONS_SPARE).contains(&kept), "{kept}");
    }
}
