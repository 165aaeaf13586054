//! Finds the address at which others reach this host. The kernel looks up the route, and nothing is
//! sent.

use std::net::{IpAddr, SocketAddr, ToSocketAddrs as _, UdpSocket};

use canary_node::Seed;

/// The address from which this host reaches its targets, or else other hosts in general. It is a
/// loopback address if there is no route.
pub(crate) fn address(targets: &[Seed]) -> IpAddr {
    let numeric =
        targets.iter().filter_map(|seed| Some(SocketAddr::new(host(seed).parse().ok()?, 9)));
    address_towards(numeric)
}

/// Like [`address`], but resolves the names of targets if nothing else shows the address. This may
/// wait for a name server.
pub(crate) fn address_by_names(targets: &[Seed]) -> IpAddr {
    let found = address(targets);
    if !found.is_loopback() {
        return found;
    }
    address_towards(
        targets.iter().flat_map(|seed| (host(seed), 9).to_socket_addrs().into_iter().flatten()),
    )
}

/// Whether a target has a loopback address. Then the whole mesh is meant to be on this host.
pub(crate) fn any_on_loopback(targets: &[Seed]) -> bool {
    targets.iter().any(|seed| {
        host(seed) == "localhost"
            || host(seed).parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
    })
}

fn host(seed: &Seed) -> &str {
    match seed {
        Seed::Fixed(target) | Seed::Dns(target) => target.host(),
    }
}

/// The address of this host in the first IPv4 network that it has a route to. For a host without a
/// default route.
pub(crate) fn address_in_any_network() -> IpAddr {
    let routes = std::fs::read_to_string("/proc/self/net/route").unwrap_or_default();
    address_towards(routes.lines().filter_map(|line| {
        let network = u32::from_str_radix(line.split_whitespace().nth(1)?, 16).ok()?;
        // The address of a network itself may count as a broadcast.
        let host = u32::from_be(network) | 1;
        Some(SocketAddr::from((host.to_be_bytes(), 9)))
    }))
}

/// The address from which this host reaches the first of these addresses that it has a route to.
pub(crate) fn address_towards(targets: impl Iterator<Item = SocketAddr>) -> IpAddr {
    // Documentation addresses (RFC 5737, RFC 3849): no host has them, and they take the default
    // route.
    let anybody = [
        SocketAddr::from(([192, 0, 2, 1], 9)),
        SocketAddr::from(([0x2001, 0xdb8, 0, 0, 0, 0, 0, 1], 9)),
    ];
    let found = targets
        .chain(anybody)
        .filter_map(source)
        .find(|address| !address.is_loopback() && !address.is_unspecified());
    found.unwrap_or(IpAddr::from([127, 0, 0, 1]))
}

/// The source address of packets that this host sends to an address.
fn source(towards: SocketAddr) -> Option<IpAddr> {
    let any: SocketAddr =
        if towards.is_ipv4() { ([0, 0, 0, 0], 0).into() } else { ([0_u16; 8], 0).into() };
    let socket = UdpSocket::bind(any).ok()?;
    socket.connect(towards).ok()?;
    Some(socket.local_addr().ok()?.ip())
}

/// Whether an address belongs to this host: packets to it are sent from it. Binding a socket to it
/// would prove nothing, because `net.ipv4.ip_nonlocal_bind` allows any address.
pub(crate) fn is_here(address: IpAddr) -> bool {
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
    source(SocketAddr::new(address, 9)) == Some(address)
}
