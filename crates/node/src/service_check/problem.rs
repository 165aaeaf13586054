//! How a measurement ends, and how it finds the addresses of a service.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use canary_core::check_path::{Measurement, Phase};
use canary_core::{CheckReport, Failure, Target, is_invisible};

use super::address_policy::{Forbidden, Purpose, allow};
use crate::connect::failure::{ErrorSource, connect_error_source};
use crate::connect::resolve::Resolver;

/// Two such values fit into a reason.
const QUOTED_BYTES_MAX: usize = 28;

pub(super) const PING_FORBIDDEN: &str =
    "the kernel doesn't allow ping; run `canary-bot doctor` to see how to enable it";

/// Why there is no result.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum MeasureError {
    /// The service does not work.
    Failed(Failure),
    /// It does not work, for a reason that the kind of failure does not show. All bots get that text.
    Explained(Failure, String),
    /// The same for TLS. The `cause` may quote the server, so it only goes into the log.
    Tls { failure: Failure, reason: &'static str, cause: String },
    /// This host could not try.
    NotTried,
    /// The service has asked this host to slow down, as with status 429.
    RateLimited,
    /// The kernel does not let this bot send ping.
    PingForbidden,
    /// The address is not allowed, or a file of the check cannot be read.
    Misconfigured(String),
}

impl MeasureError {
    /// The service responds, but not as it should.
    pub(super) fn unexpected(reason: impl Into<String>) -> Self {
        Self::Explained(Failure::Protocol, reason.into())
    }

    /// `None` if the error isn't the service's fault.
    pub(super) fn failure(&self) -> Option<Failure> {
        match self {
            Self::Failed(failure) | Self::Explained(failure, _) | Self::Tls { failure, .. } => {
                Some(*failure)
            }
            Self::NotTried | Self::RateLimited | Self::PingForbidden | Self::Misconfigured(_) => {
                None
            }
        }
    }

    /// The reason, if it is safe to publish. Other texts may contain secrets.
    pub(super) fn public_reason(&self) -> Option<&str> {
        match self {
            Self::Explained(_, reason) => Some(reason),
            Self::Tls { reason, .. } => Some(reason),
            Self::RateLimited => {
                Some("rate-limited by the server, so it may need a longer interval")
            }
            Self::PingForbidden => Some(PING_FORBIDDEN),
            Self::Misconfigured(_) => {
                Some("its address is not allowed, or its file cannot be read")
            }
            Self::Failed(_) | Self::NotTried => None,
        }
    }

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
    CheckReport {
        outcome: Ok(took),
        status: None,
        expires: None,
        measurement: Measurement::default(),
    }
}

pub(super) fn fails(failure: Failure) -> CheckReport {
    CheckReport { outcome: Err(failure), ..works(None) }
}

/// Quotes a short value from a service or a setting. It's untrusted, so it can't end the quotation,
/// or bring line breaks or invisible characters.
pub(super) fn quoted(value: &str) -> String {
    let mut shown = String::new();
    for sign in value.chars() {
        if shown.len() >= QUOTED_BYTES_MAX {
            shown.push('…');
            break;
        }
        let is_plain = sign.is_alphanumeric() || sign.is_ascii_graphic() || sign == ' ';
        match sign {
            '"' => shown.push_str("\\\""),
            _ if is_plain && !is_invisible(sign) => shown.push(sign),
            _ => shown.push('?'),
        }
    }
    format!("\"{shown}\"")
}

/// A device has answered after one round trip.
pub(super) fn echoes(took: Duration, measurement: &mut Measurement) -> CheckReport {
    measurement.round_trip = Some(took);
    measurement.phases.add(Phase::Answer, took);
    works(Some(took))
}

/// Carries out one phase. It counts as the one that failed until the next one begins, or the whole
/// measurement succeeds.
pub(super) async fn timed<T, E>(
    phase: Phase,
    measurement: &mut Measurement,
    work: impl Future<Output = Result<T, E>>,
) -> Result<T, E> {
    measurement.phases.failed = Some(phase);
    let begun = Instant::now();
    let result = work.await?;
    measurement.phases.add(phase, begun.elapsed());
    Ok(result)
}

/// Carries out some work, which fails if it is not done by the `deadline`.
pub(super) async fn until<T>(
    deadline: Instant,
    work: impl Future<Output = Result<T, MeasureError>>,
) -> Result<T, MeasureError> {
    let done = tokio::time::timeout_at(deadline.into(), work).await;
    done.unwrap_or(Err(MeasureError::Failed(Failure::Timeout)))
}

/// The first phase of a measurement. Not all of its addresses may be [`allowed`].
pub(super) async fn look_up(
    resolver: &Resolver,
    target: &Target,
    timeout: Duration,
    measurement: &mut Measurement,
) -> Result<Vec<SocketAddr>, MeasureError> {
    let resolving = addresses(resolver, target, timeout);
    let found = match target.host().parse::<IpAddr>() {
        Ok(_) => resolving.await?,
        Err(_) => timed(Phase::LookUp, measurement, resolving).await?,
    };
    measurement.found = found.iter().map(SocketAddr::ip).collect();
    Ok(found)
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
            let why =
                "its name doesn't resolve to a host address, so a DNS filter may be blocking it";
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
