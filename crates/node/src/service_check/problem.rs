//! How a measurement ends, and how it finds the addresses of a service.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use canary_core::check_path::PathReport;
use canary_core::{CheckReport, Failure, Target};
use tokio::net::TcpStream;

use super::address_policy::{Forbidden, Purpose, allow};
use crate::connect::failure::{ErrorSource, connect_error_source};
use crate::connect::resolve::Resolver;
use crate::connect::tcp_info;

/// Kernels repeat the first packets of a connection after this time (RFC 6298).
const SYN_REPEAT: Duration = Duration::from_secs(1);

/// Why there is no result.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum MeasureError {
    /// The service does not work.
    Failed(Failure),
    /// It does not work, for a reason that the kind of failure does not show.
    Explained(Failure, String),
    /// This host could not try, or the service has too many clients to answer this one.
    NotTried,
    /// The kernel does not let this bot send ping.
    PingForbidden,
    /// The address is not allowed, or a file of the check cannot be read.
    Misconfigured(String),
}

impl MeasureError {
    pub(super) fn of_connect(error: &io::Error) -> Self {
        match connect_error_source(error) {
            ErrorSource::Network(failure) => Self::Failed(failure),
            ErrorSource::ThisHost => Self::NotTried,
        }
    }
}

impl From<Forbidden> for MeasureError {
    fn from(why: Forbidden) -> Self {
        Self::Misconfigured(why.to_string())
    }
}

pub(super) fn works(took: Option<Duration>) -> CheckReport {
    CheckReport { outcome: Ok(took), status: None, expires: None, path: PathReport::default() }
}

pub(super) fn fails(failure: Failure) -> CheckReport {
    CheckReport { outcome: Err(failure), ..works(None) }
}

/// A device has answered after one round trip.
pub(super) fn echoes(took: Duration) -> CheckReport {
    let path = PathReport { round_trip: Some(took), ..PathReport::default() };
    CheckReport { path, ..works(Some(took)) }
}

/// The path of a connection that has just been opened in this time. The kernel's round trip lacks
/// the delays of this process.
pub(super) fn handshake(stream: &TcpStream, took: Duration) -> PathReport {
    let timing = tcp_info::timing(stream);
    let round_trip = timing.map(|timing| timing.rtt).filter(|rtt| !rtt.is_zero()).unwrap_or(took);
    // If the server has repeated its packet first, this kernel has not counted the loss.
    let has_waited = round_trip >= SYN_REPEAT;
    let lost = timing.map_or(0, |timing| timing.retransmissions).max(has_waited.into());
    PathReport {
        round_trip: (lost == 0).then_some(round_trip),
        answer: None,
        lost: lost.try_into().unwrap_or(u8::MAX),
    }
}

/// The addresses of a service that checks may connect to.
pub(super) fn allowed(
    addresses: &[SocketAddr],
    host: &str,
) -> Result<Vec<SocketAddr>, MeasureError> {
    let (mut allowed, mut forbidden) = (Vec::new(), None);
    for address in addresses {
        match allow(*address, Purpose::Service { host }) {
            Ok(()) => allowed.push(*address),
            Err(why) => forbidden = Some(why),
        }
    }
    match forbidden {
        // Filters in name servers answer with such an address, and no program can use it.
        Some(Forbidden::NoHost) if allowed.is_empty() => {
            let why = "its name leads to no host, as if a DNS filter blocks it";
            Err(MeasureError::Explained(Failure::Dns, why.to_owned()))
        }
        Some(why) if allowed.is_empty() => Err(why.into()),
        _ => Ok(allowed),
    }
}

/// Resolves a name as programs do.
pub(super) async fn addresses(
    resolver: &Resolver,
    target: &Target,
    timeout: Duration,
) -> Result<Vec<SocketAddr>, MeasureError> {
    resolver.resolve(target, timeout).await.map_err(|error| match error.is_own_fault() {
        true => MeasureError::NotTried,
        false => MeasureError::Failed(Failure::Dns),
    })
}
