//! Tests ports that must accept no connection, for the check `closed:` and for never rules.

use std::io;
use std::net::SocketAddr;

use canary_core::{CheckReport, Failure, Target};

use super::problem::{MeasureError, addresses, allowed, works};
use super::{LOOK_UP_TIMEOUT, TIMEOUT};
use crate::connect::connect_any;
use crate::connect::failure::{ErrorSource, connect_error_source};
use crate::connect::resolve::Resolver;

/// Checks that a port accepts no connection. Most firewalls do not answer.
pub(super) async fn is_closed(
    addresses: &[SocketAddr],
    host: &str,
) -> Result<CheckReport, MeasureError> {
    match try_port(addresses, host).await? {
        Port::Open => Err(MeasureError::Failed(Failure::Other)),
        Port::Closed => Ok(works(None)),
        // Without a route, nothing was tried.
        Port::NoRoute => Err(MeasureError::NotTried),
    }
}

/// Whether a port of a node accepts a connection. `None` if this host could not try it. The caller
/// knows whether the node is alive, so a missing route counts as closed.
pub(crate) async fn is_open(resolver: &Resolver, target: &Target) -> Option<bool> {
    let addresses = addresses(resolver, target, LOOK_UP_TIMEOUT).await.ok()?;
    Some(try_port(&addresses, target.host()).await.ok()? == Port::Open)
}

/// The result of a bare connection.
#[derive(PartialEq, Eq)]
enum Port {
    Open,
    Closed,
    NoRoute,
}

async fn try_port(addresses: &[SocketAddr], host: &str) -> Result<Port, MeasureError> {
    // A name that leads to no host does not show that the port is open.
    let addresses = allowed(addresses, host).map_err(|error| match error {
        MeasureError::Explained(_, why) => MeasureError::Misconfigured(why),
        error => error,
    })?;
    let Ok(connected) = tokio::time::timeout(TIMEOUT, connect_any(&addresses)).await else {
        return Ok(Port::Closed);
    };
    let Err(error) = connected else { return Ok(Port::Open) };
    match (connect_error_source(&error), error.kind()) {
        (_, io::ErrorKind::NetworkUnreachable | io::ErrorKind::NetworkDown) => Ok(Port::NoRoute),
        (ErrorSource::Network(_), _) => Ok(Port::Closed),
        (ErrorSource::ThisHost, _) => Err(MeasureError::NotTried),
    }
}
