//! Clients that a port refuses, by address and with the reason. Some of them may be hosts that
//! belong to the mesh.

use std::collections::HashMap;
use std::io;
use std::net::IpAddr;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use canary_core::{Client, RefusedFor, Time, Wall};
use rustls::{AlertDescription, CertificateError, Error, InvalidMessage};

use crate::clock;

/// Most clients that are remembered. At this limit, the client whose latest refusal is the oldest
/// is dropped. Clients that were refused only once or twice are dropped first, so that a scan from
/// many addresses does not hide a host that keeps trying.
const CLIENTS_MAX: usize = 256;
/// A client is reported after this many refusals over this time. With fewer, it is a port scan, a
/// browser, or a host whose peers get the same new token a moment later.
const LASTING: (u32, Duration) = (3, Duration::from_secs(10));

/// The reason for a failed handshake. `None` if the error does not give one, for example after a
/// health check that only connects.
pub(crate) fn why_refused(error: &io::Error) -> Option<RefusedFor> {
    let error = error.get_ref()?.downcast_ref::<Error>()?;
    Some(match error {
        Error::NoCertificatesPresented => RefusedFor::CertificateMissing,
        // Only bots with shared TLS end a handshake in this way.
        Error::InvalidCertificate(CertificateError::ApplicationVerificationFailure)
        | Error::AlertReceived(AlertDescription::AccessDenied) => RefusedFor::TokenWrong,
        Error::InvalidMessage(InvalidMessage::InvalidContentType) => RefusedFor::Plain,
        Error::InvalidCertificate(CertificateError::ExpiredContext { not_after, .. }) => {
            let millis = not_after.as_secs().saturating_mul(1000);
            RefusedFor::CertificateExpired(Wall::from_unix_millis(millis))
        }
        Error::InvalidCertificate(
            CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. },
        ) => RefusedFor::CertificateEarly,
        Error::InvalidCertificate(
            CertificateError::UnknownIssuer | CertificateError::BadSignature,
        ) => RefusedFor::AuthorityUnknown,
        Error::InvalidCertificate(_) => RefusedFor::CertificateInvalid,
        Error::AlertReceived(
            AlertDescription::BadCertificate
            | AlertDescription::UnsupportedCertificate
            | AlertDescription::CertificateRevoked
            | AlertDescription::CertificateExpired
            | AlertDescription::CertificateUnknown
            | AlertDescription::UnknownCA
            | AlertDescription::DecryptError,
        ) => RefusedFor::Distrusts,
        _ => return None,
    })
}

/// A client that is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RefusedClient {
    /// The client.
    pub client: Client,
    /// Its address at the latest refusal.
    pub latest: IpAddr,
    /// The reason of the latest refusal.
    pub why: RefusedFor,
    /// When it was refused first.
    pub first: Time,
    /// When it was refused last.
    pub last: Time,
    times: u32,
}

impl RefusedClient {
    /// A client that was not refused yet.
    pub fn new(address: IpAddr, why: RefusedFor, now: Time) -> Self {
        let latest = address.to_canonical();
        Self { client: Client::of(latest), latest, why, first: now, last: now, times: 0 }
    }

    fn is_lasting(&self) -> bool {
        self.times >= LASTING.0 && self.last.since(self.first) >= LASTING.1
    }
}

/// The clients that are refused now.
#[derive(Debug, Default)]
pub struct RefusedClients {
    held: Mutex<HashMap<Client, RefusedClient>>,
    crowded_out: AtomicU64,
}

impl RefusedClients {
    /// Records that a client was refused.
    pub fn record(&self, address: IpAddr, why: RefusedFor) {
        self.record_at(address, why, clock::now().time);
    }

    fn record_at(&self, address: IpAddr, why: RefusedFor, now: Time) {
        let new = RefusedClient::new(address, why, now);
        let mut held = crate::lock(&self.held);
        if held.len() >= CLIENTS_MAX && !held.contains_key(&new.client) {
            let first = held.values().min_by_key(|one| (one.times >= LASTING.0, one.last));
            if let Some(first) = first.map(|one| one.client) {
                held.remove(&first);
                self.crowded_out.fetch_add(1, Ordering::Relaxed);
            }
        }
        let client = held.entry(new.client).or_insert(new);
        (client.latest, client.why, client.last) = (new.latest, why, now);
        client.times = client.times.saturating_add(1);
    }

    /// Records that a client was admitted.
    pub fn forget(&self, address: IpAddr) {
        crate::lock(&self.held).remove(&Client::of(address));
    }

    /// The clients that are refused again and again, sorted by address. A client that was not
    /// refused for `pause` is forgotten: it gave up, or was admitted elsewhere.
    pub fn lasting(&self, pause: Duration) -> Vec<RefusedClient> {
        self.lasting_at(pause, clock::now().time)
    }

    fn lasting_at(&self, pause: Duration, now: Time) -> Vec<RefusedClient> {
        let mut held = crate::lock(&self.held);
        held.retain(|_, client| now.since(client.last) < pause);
        let mut lasting: Vec<_> =
            held.values().filter(|client| client.is_lasting()).copied().collect();
        lasting.sort_unstable_by_key(|client| client.client);
        lasting
    }

    /// Number of clients that were forgotten because there were too many.
    pub fn crowded_out(&self) -> u64 {
        self.crowded_out.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    const PAUSE: Duration = Duration::from_secs(15);

    fn lasting(clients: &RefusedClients, now: Time) -> Vec<String> {
        clients.lasting_at(PAUSE, now).iter().map(|client| client.client.to_string()).collect()
    }

    #[test]
    fn only_clients_that_keep_trying_are_reported() {
        let (clients, begun) = (RefusedClients::default(), Time::ZERO);
        let second = |second| begun + Duration::from_secs(second);
        let note = |address: &str, at| {
            clients.record_at(address.parse().unwrap(), RefusedFor::TokenWrong, second(at));
        };
        // A browser, a scan, and a host that is admitted after some seconds.
        note("192.0.2.1", 0);
        (0..50).for_each(|_| note("192.0.2.2", 1));
        (0..8).for_each(|at| note("192.0.2.3", at));
        // A host that tries every four seconds, each time from another address of its own network.
        (0..5).for_each(|at| note(&format!("2001:db8::{at}"), at * 4));
        assert_eq!(lasting(&clients, second(16)), ["2001:db8::/64"]);
        let latest = clients.lasting_at(PAUSE, second(16))[0].latest;
        assert_eq!(latest.to_string(), "2001:db8::4", "it identifies a node of this address");
        assert_eq!(lasting(&clients, second(30)), ["2001:db8::/64"]);
        assert!(lasting(&clients, second(32)).is_empty(), "it has given up");
        note("2001:db8::1", 33);
        assert!(lasting(&clients, second(33)).is_empty(), "it starts again");
    }

    #[test]
    fn a_client_that_is_admitted_is_no_longer_reported() {
        let (clients, begun) = (RefusedClients::default(), Time::ZERO);
        let address = "192.0.2.1".parse().unwrap();
        for at in 0..12 {
            clients.record_at(address, RefusedFor::Plain, begun + Duration::from_secs(at));
        }
        assert_eq!(lasting(&clients, begun + Duration::from_secs(12)).len(), 1);
        clients.forget(address);
        assert!(lasting(&clients, begun + Duration::from_secs(12)).is_empty());
    }

    #[test]
    fn a_scan_from_many_addresses_does_not_hide_a_host_that_keeps_trying() {
        let (clients, begun) = (RefusedClients::default(), Time::ZERO);
        let host = "192.0.2.1".parse().unwrap();
        for at in 0..5_u64 {
            let now = begun + Duration::from_secs(at * 3);
            clients.record_at(host, RefusedFor::TokenMissing, now);
            // The first refusals come before the scan.
            if at >= 2 {
                for stranger in 0..1000_u32 {
                    let address = IpAddr::from((0x0a00_0000 + stranger).to_be_bytes());
                    clients.record_at(address, RefusedFor::Plain, now);
                }
            }
        }
        assert_eq!(lasting(&clients, begun + Duration::from_secs(12)), ["192.0.2.1"]);
        assert!(clients.held.lock().unwrap().len() <= CLIENTS_MAX);
        assert!(clients.crowded_out() > 2000);
    }

    #[test]
    fn a_failed_handshake_gives_the_reason_of_the_refusal() {
        let expired = CertificateError::ExpiredContext {
            time: rustls::pki_types::UnixTime::now(),
            not_after: rustls::pki_types::UnixTime::since_unix_epoch(Duration::from_secs(7)),
        };
        let (invalid, alert) = (Error::InvalidCertificate, Error::AlertReceived);
        let ended = Wall::from_unix_millis(7000);
        for (error, expected) in [
            (invalid(expired), Some(RefusedFor::CertificateExpired(ended))),
            (invalid(CertificateError::UnknownIssuer), Some(RefusedFor::AuthorityUnknown)),
            (invalid(CertificateError::Revoked), Some(RefusedFor::CertificateInvalid)),
            (Error::NoCertificatesPresented, Some(RefusedFor::CertificateMissing)),
            (alert(AlertDescription::UnknownCA), Some(RefusedFor::Distrusts)),
            (Error::InvalidMessage(InvalidMessage::InvalidContentType), Some(RefusedFor::Plain)),
            // A client of an old protocol, or one that hangs up.
            (alert(AlertDescription::HandshakeFailure), None),
        ] {
            let error = io::Error::new(io::ErrorKind::InvalidData, error);
            assert_eq!(why_refused(&error), expected);
        }
        assert_eq!(why_refused(&io::ErrorKind::UnexpectedEof.into()), None);
    }
}
