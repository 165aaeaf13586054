//! Finds the address at which others reach this host. The kernel looks up the route, and nothing is
//! sent.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs as _, UdpSocket};
use std::time::Duration;

use canary_node::Seed;

/// How long the names of the targets may take. A silent name server must not keep a bot down.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(3);
/// Documentation addresses (RFC 5737, RFC 3849): no host has them, and they take the default route.
const FAR_AWAY: [IpAddr; 2] = [
    IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1)),
    IpAddr::V6(Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, 1)),
];
// Flags of an IPv6 address, from linux/if_addr.h.
const TEMPORARY: u32 = 0x01;
const DEPRECATED: u32 = 0x20;
const TENTATIVE: u32 = 0x40;

/// The address from which this host reaches its targets, or else other hosts in general. It is a
/// loopback address if there is no route. Names are not resolved.
pub fn address(targets: &[Seed]) -> IpAddr {
    towards(numeric(targets).chain(FAR_AWAY)).unwrap_or(IpAddr::from([127, 0, 0, 1]))
}

/// The address from which this host reaches other hosts in general, by IPv4 or by IPv6.
pub fn of_default_route(is_ipv4: bool) -> Option<IpAddr> {
    towards(FAR_AWAY.into_iter().filter(|address| address.is_ipv4() == is_ipv4))
}

/// Like [`address`], but it also resolves names, and needs no default route. This may wait for a
/// name server.
pub fn searched(targets: &[Seed]) -> IpAddr {
    let found = towards_targets(targets).unwrap_or_else(|| address(&[]));
    if found.is_loopback() && !any_on_loopback(targets) {
        return in_any_network().unwrap_or(found);
    }
    found
}

/// The address from which this host reaches the first target that it has a route to. This may wait
/// for a name server.
pub fn towards_targets(targets: &[Seed]) -> Option<IpAddr> {
    towards(numeric(targets)).or_else(|| towards_names(targets))
}

fn towards_names(targets: &[Seed]) -> Option<IpAddr> {
    let hosts: Vec<_> = targets.iter().map(|seed| host(seed).to_owned()).collect();
    let (done, found) = std::sync::mpsc::channel();
    let look_up = move || {
        let resolved = hosts.into_iter().filter_map(|host| (host, 9).to_socket_addrs().ok());
        // The receiver is gone if this took too long.
        let _ = done.send(towards(resolved.flatten().map(|address| address.ip())));
    };
    std::thread::Builder::new().name("look-up".to_owned()).spawn(look_up).ok()?;
    found.recv_timeout(LOOKUP_TIMEOUT).ok()?
}

/// The targets that are given as addresses.
pub fn numeric(targets: &[Seed]) -> impl Iterator<Item = IpAddr> {
    targets.iter().filter_map(|seed| host(seed).parse().ok())
}

/// Whether a target has a loopback address. Then the whole mesh is meant to be on this host.
pub fn any_on_loopback(targets: &[Seed]) -> bool {
    targets.iter().map(host).any(is_loopback)
}

pub(crate) fn all_on_loopback(targets: &[Seed]) -> bool {
    targets.iter().map(host).all(is_loopback)
}

/// Names other than `localhost` aren't resolved, because their addresses can change.
pub fn is_loopback(host: &str) -> bool {
    host.eq_ignore_ascii_case("localhost")
        || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
}

fn host(seed: &Seed) -> &str {
    match seed {
        Seed::Fixed(target) | Seed::Dns(target) => target.host(),
    }
}

/// The address of this host in the first IPv4 network that it has a route to.
fn in_any_network() -> Option<IpAddr> {
    let routes = std::fs::read_to_string("/proc/self/net/route").unwrap_or_default();
    towards(routes.lines().filter_map(|line| {
        let network = u32::from_str_radix(line.split_whitespace().nth(1)?, 16).ok()?;
        // The address of a network itself may count as a broadcast.
        let host = u32::from_be(network) | 1;
        Some(IpAddr::from(host.to_be_bytes()))
    }))
}

/// The address from which this host reaches the first of these addresses that it has a route to.
pub fn towards(targets: impl Iterator<Item = IpAddr>) -> Option<IpAddr> {
    let mut sources = targets.filter_map(|target| source(SocketAddr::new(target, 9)));
    sources.find(|address| !address.is_loopback() && !address.is_unspecified()).map(lasting)
}

/// Whether the system is about to remove this address, or replaces it regularly (RFC 8981).
pub fn is_passing(address: IpAddr) -> bool {
    let is_it = |own: &Flagged| own.address == address && own.flags & (TEMPORARY | DEPRECATED) != 0;
    address.is_ipv6() && addresses_v6().iter().any(is_it)
}

/// Replaces a passing address by one of the same network that stays, if there is one.
fn lasting(address: IpAddr) -> IpAddr {
    let IpAddr::V6(passing) = address else { return address };
    if !is_passing(address) {
        return address;
    }
    let stays = |own: &Flagged| {
        own.address.segments()[..4] == passing.segments()[..4]
            && own.flags & (TEMPORARY | DEPRECATED | TENTATIVE) == 0
    };
    addresses_v6().into_iter().find(stays).map_or(address, |own| own.address.into())
}

/// An IPv6 address of this host.
struct Flagged {
    address: Ipv6Addr,
    flags: u32,
}

fn addresses_v6() -> Vec<Flagged> {
    let table = std::fs::read_to_string("/proc/self/net/if_inet6").unwrap_or_default();
    let read = |line: &str| {
        let mut fields = line.split_whitespace();
        let address = u128::from_str_radix(fields.next()?, 16).ok()?.into();
        Some(Flagged { address, flags: u32::from_str_radix(fields.nth(3)?, 16).ok()? })
    };
    table.lines().filter_map(read).collect()
}

/// The source address of packets that this host sends to an address.
fn source(towards: SocketAddr) -> Option<IpAddr> {
    let any: SocketAddr =
        if towards.is_ipv4() { ([0, 0, 0, 0], 0).into() } else { ([0_u16; 8], 0).into() };
    let socket = UdpSocket::bind(any).ok()?;
    socket.connect(towards).ok()?;
    Some(socket.local_addr().ok()?.ip())
}

/// Whether an address belongs to this host. Binding a socket to it would prove nothing,
/// because `net.ipv4.ip_nonlocal_bind` allows any address.
pub fn is_here(address: IpAddr) -> bool {
    let is_on_a_link = matches!(address, IpAddr::V6(address) if address.is_unicast_link_local());
    // Without a free descriptor nothing can be found out, so the address stays.
    let lacks_sockets = UdpSocket::bind((address, 0)).is_err_and(|error| {
        use rustix::io::Errno;
        matches!(Errno::from_io_error(&error), Some(Errno::MFILE | Errno::NFILE))
    });
    if address.is_unspecified() || is_on_a_link || lacks_sockets {
        return true;
    }
    // Packets to any loopback address have the same source address, so bind a socket instead.
    if address.is_loopback() {
        return UdpSocket::bind((address, 0)).is_ok();
    }
    // Packets to a second address in one subnet are sent from the first.
    source(SocketAddr::new(address, 9)) == Some(address)
        || canary_node::own_addresses()
            .is_ok_and(|all| all.iter().any(|own| own.is_lasting && own.network.addr() == address))
}
