//! Checks that a default gateway is there. Many gateways ignore pings and connections, but every one
//! has to answer requests for its hardware address.

use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Mutex;
use std::time::{Duration, Instant};

use canary_core::check_path::Measurement;
use canary_core::limits::NEIGHBOUR_KEPT_MAX;
use canary_core::{CheckReport, Failure, ServiceCheck};
use tokio::net::UdpSocket;

use super::address_policy::{Purpose, allow};
use super::blocking::Blocking;
use super::host::{self, Gateway};
use super::ping;
use super::plan::Plan;
use super::problem::{MeasureError, echoes, works};
use crate::netlink;

/// A packet to this port of a gateway makes the kernel ask for its hardware address. The port is
/// reserved for packets without an answer (RFC 863).
pub(super) const DISCARD_PORT: u16 = 9;
/// How long to wait for an error after this packet.
const TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(super) struct Gateways {
    /// When each gateway last answered a packet.
    answered_at: Mutex<BTreeMap<ServiceCheck, Instant>>,
}

impl Gateways {
    pub(super) async fn measure(
        &self,
        check: &ServiceCheck,
        gateway: Gateway,
        blocking: &Blocking,
        measurement: &mut Measurement,
    ) -> Result<CheckReport, MeasureError> {
        let Gateway { address, interface, .. } = gateway;
        let to = host::on_link(address, DISCARD_PORT, interface);
        allow(to, Purpose::Gateway)?;
        if let Some(took) = round_trip(to).await {
            canary_net::lock(&self.answered_at).insert(check.clone(), Instant::now());
            return Ok(echoes(took, measurement));
        }
        let asked = blocking.run(check, move || netlink::neighbour_answers(address, interface));
        let answered_at = canary_net::lock(&self.answered_at).get(check).copied();
        match asked.await.ok_or(MeasureError::NotTried)? {
            // It has just fallen silent, and the kernel may only remember its hardware address.
            Some(true) if answered_at.is_some_and(|at| at.elapsed() < NEIGHBOUR_KEPT_MAX) => {
                Err(MeasureError::NotTried)
            }
            Some(true) => Ok(works(None)),
            Some(false) => Err(MeasureError::Failed(Failure::Unreachable)),
            // The kernel does not ask it, so silence only shows something if it has answered before.
            None if answered_at.is_some() => Err(MeasureError::Failed(Failure::Timeout)),
            None => Err(MeasureError::NotTried),
        }
    }

    /// Forgets the checks that are no longer planned.
    pub(super) fn retain(&self, plan: &Plan) {
        canary_net::lock(&self.answered_at).retain(|check, _| plan.services.contains_key(check));
    }
}

/// How long the gateway takes to answer a ping or, failing that, a UDP packet.
async fn round_trip(to: SocketAddr) -> Option<Duration> {
    if let Some(took) = ping::answers(to).await {
        return Some(took);
    }
    let started = Instant::now();
    match tokio::time::timeout(TIMEOUT, exchange_udp(to)).await.ok()? {
        // "Nothing listens on this port" is an answer. Any other error comes from a firewall, here
        // or at the gateway.
        Err(error) if error.kind() != io::ErrorKind::ConnectionRefused => None,
        _ => Some(started.elapsed()),
    }
}

async fn exchange_udp(to: SocketAddr) -> io::Result<usize> {
    let socket = match to {
        SocketAddr::V4(_) => UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).await?,
        SocketAddr::V6(_) => UdpSocket::bind((Ipv6Addr::UNSPECIFIED, 0)).await?,
    };
    socket.connect(to).await?;
    socket.send(&[]).await?;
    socket.recv(&mut [0]).await
}
