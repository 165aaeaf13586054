//! Collects the evidence about the addresses that this host has in the prefix of an additional network.

use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use canary_config::own_address;
use canary_core::{Snapshot, Status, addresses};
use canary_net::IpNet;
use canary_node::InterfaceKind;
use tokio::net::{TcpSocket, TcpStream};
use tokio::task::JoinSet;

/// The routes to so many addresses of peers are looked up.
const ROUTES_MAX: usize = 32;
/// So many own addresses are tried, each with so many addresses of peers.
const TRIED_MAX: usize = 6;
/// Enough for a handshake over a satellite.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// The addresses of the nodes with which this one has a required pair.
#[derive(Debug, Default)]
pub(crate) struct Peers {
    pub(super) living: BTreeSet<IpAddr>,
    pub(super) dead: BTreeSet<IpAddr>,
    /// The mesh ports of the living nodes that this one must reach.
    dialled: Vec<SocketAddr>,
}

impl Peers {
    pub(super) fn of(main: &Snapshot) -> Self {
        let mut peers = Self::default();
        for node in main.nodes().filter(|node| node.status != Status::Left) {
            let is_dialled = main.dials(&node.record);
            if !is_dialled && !main.rules.requires(&node.record, &main.me) {
                continue;
            }
            let all = node.row.as_deref().map(addresses::of_host).unwrap_or_default();
            if !node.status.is_present() {
                peers.dead.extend(all);
                continue;
            }
            if is_dialled && node.proven {
                let port = node.record.target.port();
                let remote = all.iter().filter(|address| is_remote(**address));
                peers.dialled.extend(remote.map(|address| SocketAddr::new(*address, port)));
            }
            peers.living.extend(all);
        }
        // Each bot tries other peers.
        let first = main.me.instance.0 as usize % peers.dialled.len().max(1);
        peers.dialled.rotate_left(first);
        peers
    }
}

/// Whether an address may be that of another host. A peer can publish any address.
fn is_remote(address: IpAddr) -> bool {
    let is_link_local = match address {
        IpAddr::V4(address) => address.is_link_local(),
        IpAddr::V6(address) => {
            address.is_unicast_link_local() || address.to_ipv4_mapped().is_some()
        }
    };
    !is_link_local && !address.is_loopback() && !address.is_unspecified()
}

/// The best result of the connections from one address to peers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Answer {
    None,
    /// A peer is reached, at an address where its bot does not listen.
    Refused,
    Accepted,
}

/// An address of this host in the prefix.
#[derive(Clone, Copy, Debug)]
pub(super) struct Candidate {
    pub(super) address: IpAddr,
    pub(super) kind: InterfaceKind,
    /// The subnet of the main network, if it is in there. An additional network should be another one.
    pub(super) main_subnet: Option<IpNet>,
    pub(super) is_of_default_route: bool,
    /// Whether the kernel sends from it to a peer in the prefix.
    pub(super) has_route: bool,
    pub(super) answer: Answer,
}

/// Asks the kernel. `main` are the addresses that the main network may have.
pub(super) fn find(prefix: IpNet, main: &[IpAddr], peers: &Peers) -> Vec<Candidate> {
    let mut own = canary_node::own_addresses().unwrap_or_default();
    own.retain(|own| own.is_lasting && prefix.contains(&own.network.addr()));
    let kinds = canary_node::interface_kinds().unwrap_or_default();
    let foreign =
        peers.living.iter().copied().filter(|peer| {
            prefix.contains(peer) && own.iter().all(|own| own.network.addr() != *peer)
        });
    let routed =
        foreign.take(ROUTES_MAX).filter_map(|peer| own_address::towards([peer].into_iter()));
    let routed: Vec<_> = routed.collect();
    let outbound = own_address::of_default_route(prefix.addr().is_ipv4());
    // A whole family of addresses, such as IPv6, shares its links with the main network.
    let of_main = own.iter().find(|own| main.contains(&own.network.addr()));
    let main_subnet = of_main.filter(|_| prefix.prefix_len() > 0).map(|own| own.network);
    let is_named = prefix.prefix_len() == prefix.max_prefix_len();
    let mut candidates = Vec::new();
    for own in &own {
        let address = own.network.addr();
        let kind = kinds.get(&own.interface).filter(|_| !is_named);
        candidates.push(Candidate {
            address,
            kind: kind.copied().unwrap_or(InterfaceKind::External),
            main_subnet: main_subnet.filter(|subnet| subnet.contains(&address)),
            is_of_default_route: outbound == Some(address),
            has_route: routed.contains(&address),
            answer: Answer::None,
        });
    }
    candidates
}

/// Connects from the candidates to some peers in the prefix, and notes the answers. If this host
/// must dial none, its routes are the only evidence.
pub(super) async fn try_all(candidates: &mut [Candidate], prefix: IpNet, peers: &Peers) {
    let targets = peers.dialled.iter().copied().filter(|target| {
        prefix.contains(&target.ip()) && candidates.iter().all(|own| own.address != target.ip())
    });
    let targets: Vec<_> = targets.take(TRIED_MAX).collect();
    if targets.is_empty() {
        for candidate in candidates.iter_mut().filter(|candidate| candidate.has_route) {
            candidate.answer = Answer::Accepted;
        }
        return;
    }
    let mut attempts = JoinSet::new();
    let sources = candidates.iter().enumerate().filter(|(_, of)| !of.is_for_guests());
    for (position, candidate) in sources.take(TRIED_MAX) {
        for &target in &targets {
            let source = candidate.address;
            attempts.spawn(async move { (position, answer(source, target).await) });
        }
    }
    for (position, answer) in attempts.join_all().await {
        candidates[position].answer = candidates[position].answer.max(answer);
    }
}

impl Candidate {
    /// Whether it only serves containers or virtual machines. A connection would not show that,
    /// because the host translates such an address for them.
    pub(super) fn is_for_guests(&self) -> bool {
        self.kind == InterfaceKind::GuestBridge && !self.has_route
    }
}

async fn answer(source: IpAddr, target: SocketAddr) -> Answer {
    match tokio::time::timeout(CONNECT_TIMEOUT, connect(source, target)).await {
        Ok(Ok(_)) => Answer::Accepted,
        Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused => Answer::Refused,
        Ok(Err(_)) | Err(_) => Answer::None,
    }
}

async fn connect(source: IpAddr, target: SocketAddr) -> io::Result<TcpStream> {
    let socket = if source.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    socket.bind(SocketAddr::new(source, 0))?;
    socket.connect(target).await
}
