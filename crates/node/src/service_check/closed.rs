//! Tests ports that must accept no connection, for the check `closed:` and for never rules.

use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::sync::Arc;

use canary_core::{CheckReport, Failure, Record, Target};
use futures_util::future::BoxFuture;

use super::probe::{self, Attempt, Destination, Kind, Outcome, Probe};
use super::problem::{MeasureError, addresses, allowed, works};
use super::{LOOK_UP_TIMEOUT, TIMEOUT};
use crate::connect::failure::{ErrorSource, connect_error_source};
use crate::connect::resolve::Resolver;
use crate::connect::via::Via;
use crate::connect::{LatestFlow, connect_with};
use crate::prober::Prober;

pub(super) const KIND: Kind = Kind {
    schemes: &["closed:"],
    form: "closed:HOST:PORT",
    options: &[],
    parse: |text, _| Ok(Arc::new(ClosedPort(probe::host_and_port(text)?))),
};

#[derive(Debug)]
struct ClosedPort(Target);

impl Probe for ClosedPort {
    fn identity(&self) -> String {
        format!("closed:{}", self.0)
    }

    fn destination(&self) -> Destination {
        Destination::Nowhere
    }

    fn measure<'a>(&'a self, attempt: &'a mut Attempt<'_>) -> BoxFuture<'a, Outcome> {
        Box::pin(async {
            // Without an address, no connection is tried.
            let found = addresses(&attempt.tools.resolver, &self.0, LOOK_UP_TIMEOUT).await;
            is_closed(&found.map_err(|_| MeasureError::NotTried)?, self.0.host()).await
        })
    }
}

/// Checks that a port accepts no connection. Most firewalls do not answer.
pub(super) async fn is_closed(
    addresses: &[SocketAddr],
    host: &str,
) -> Result<CheckReport, MeasureError> {
    match try_port(addresses, host, None).await? {
        Port::Open => Err(MeasureError::Failed(Failure::PortOpen)),
        Port::Closed => Ok(works(None)),
        // Without a route, nothing was tried.
        Port::NoRoute => Err(MeasureError::NotTried),
    }
}

/// Whether a port of a node accepts a connection. `None` if this host could not try it. The caller
/// knows whether the node is alive, so a missing route counts as closed.
pub(crate) async fn is_open(
    resolver: &Resolver,
    prober: &Prober,
    target: &Target,
    node: &Record,
) -> Option<bool> {
    let addresses = addresses(resolver, target, LOOK_UP_TIMEOUT).await.ok()?;
    let via = resolver.via.map(|via| Via { preamble: None, ..via });
    if let Some(via) = via {
        // A host that has lost its address in the network can test nothing there.
        UdpSocket::bind((via.source, 0)).ok()?;
    }
    let is_accepted = try_port(&addresses, target.host(), via).await.ok()? == Port::Open;
    if !is_accepted || *target != node.target || canary_old_bots::is_old_bot(node) {
        return Some(is_accepted);
    }
    // A firewall may answer the handshake itself. On the mesh port, the node can prove that it did.
    match Box::pin(prober.measure(target)).await {
        Ok(answer) => (answer.name == node.name).then_some(true),
        Err(failed) => match failed.kind {
            Failure::Local | Failure::Dns | Failure::Auth | Failure::Tls => None,
            _ => Some(false),
        },
    }
}

/// The result of a bare connection.
#[derive(PartialEq, Eq)]
enum Port {
    Open,
    Closed,
    NoRoute,
}

async fn try_port(
    addresses: &[SocketAddr],
    host: &str,
    via: Option<Via>,
) -> Result<Port, MeasureError> {
    // A name that leads to no host does not show that the port is open.
    let addresses = allowed(addresses, host).map_err(|error| match error {
        MeasureError::Explained(_, why) => MeasureError::Misconfigured(why),
        error => error,
    })?;
    let flow = LatestFlow::default();
    let connecting = connect_with(&addresses, None, via, &flow);
    let Ok(connected) = tokio::time::timeout(TIMEOUT, connecting).await else {
        return Ok(Port::Closed);
    };
    let Err(error) = connected else { return Ok(Port::Open) };
    match (connect_error_source(&error), error.kind()) {
        (_, io::ErrorKind::NetworkUnreachable | io::ErrorKind::NetworkDown) => Ok(Port::NoRoute),
        (ErrorSource::Network(_), _) => Ok(Port::Closed),
        (ErrorSource::ThisHost, _) => Err(MeasureError::NotTried),
    }
}
