//! The services on which this host relies: its name servers, its default gateway and, in a container of
//! Kubernetes, the API server.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

/// More name servers are not used by the system either (resolv.conf(5)).
pub(super) const NAME_SERVERS_MAX: usize = 3;
/// The flags of a route that is in use, that leads to a gateway, and that refuses packets (`RTF_UP`,
/// `RTF_GATEWAY`, `RTF_REJECT`).
const UP: u32 = 1;
const GATEWAY: u32 = 2;
const REJECT: u32 = 0x200;
/// The flag of a neighbour whose hardware address is known (`ATF_COM`).
const COMPLETE: u32 = 2;

/// The services on which this host relies, by its own settings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct HostConfig {
    pub(super) resolver: ResolverConfig,
    /// Whether packets to other networks leave this host, by a gateway or by a tunnel.
    pub(super) has_default_route: bool,
    /// The default gateway for IPv4. For IPv6 it is a link-local address, which is not checked.
    pub(super) gateway: Option<Ipv4Addr>,
    pub(super) api_server: Option<SocketAddr>,
}

impl HostConfig {
    pub(super) fn read() -> Self {
        let routes = std::fs::read_to_string("/proc/net/route").unwrap_or_default();
        let (has_default_route, gateway) = default_route(&routes);
        let resolver = ResolverConfig::read();
        Self { resolver, has_default_route, gateway, api_server: api_server() }
    }
}

/// The name servers and the search domain of this host.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ResolverConfig {
    pub(super) servers: Vec<IpAddr>,
    /// Whether there is any name server, even if its address is left out.
    pub(super) has_servers: bool,
    /// The first domain in which the host searches for short names. Its name servers know it.
    pub(super) domain: Option<String>,
}

impl ResolverConfig {
    /// Reads the configuration of this host. It is empty if there is none.
    pub(super) fn read() -> Self {
        Self::parse(&std::fs::read_to_string("/etc/resolv.conf").unwrap_or_default())
    }

    fn parse(text: &str) -> Self {
        let mut config = Self::default();
        for line in text.lines() {
            let mut words = line.split_whitespace();
            match (words.next(), words.next()) {
                // An address with a zone, such as fe80::1%eth0, is left out.
                (Some("nameserver"), Some(server)) => {
                    config.has_servers = true;
                    let server = server.parse().ok();
                    let is_new = |server: &IpAddr| !config.servers.contains(server);
                    config.servers.extend(server.filter(is_new));
                }
                (Some("search" | "domain"), Some(domain)) => {
                    config.domain =
                        Some(domain.to_owned()).filter(|name| super::dns::is_name(name));
                }
                _ => {}
            }
        }
        config.servers.truncate(NAME_SERVERS_MAX);
        config
    }
}

/// Whether a table of routes has a default route, and its gateway: the route with the lowest metric
/// counts.
fn default_route(routes: &str) -> (bool, Option<Ipv4Addr>) {
    let default = |line: &str| {
        let columns: Vec<_> = line.split_whitespace().collect();
        let hex = |at: usize| u32::from_str_radix(columns.get(at)?, 16).ok();
        let flags = hex(3)?;
        let is_default = hex(1)? == 0 && hex(7)? == 0 && flags & (UP | REJECT) == UP;
        let metric: u32 = columns.get(6)?.parse().ok()?;
        // The kernel prints the bytes of the address in the order of the host.
        let gateway = Ipv4Addr::from(hex(2)?.to_ne_bytes());
        is_default.then_some((metric, (flags & GATEWAY != 0).then_some(gateway)))
    };
    let defaults = || routes.lines().skip(1).filter_map(default);
    let gateways = defaults().filter_map(|(metric, gateway)| Some((metric, gateway?)));
    (defaults().next().is_some(), gateways.min().map(|(_, gateway)| gateway))
}

/// Whether a neighbour in the same network answers requests for its hardware address. `None` if the
/// kernel has not asked it, or does not tell.
pub(super) fn neighbour_answers(address: Ipv4Addr) -> Option<bool> {
    neighbour_in(&std::fs::read_to_string("/proc/net/arp").ok()?, address)
}

fn neighbour_in(table: &str, address: Ipv4Addr) -> Option<bool> {
    let mut lines = table.lines().skip(1).map(|line| line.split_whitespace());
    let mut columns = lines
        .find_map(|mut columns| (columns.next()?.parse() == Ok(address)).then_some(columns))?;
    let flags = columns.nth(1)?.trim_start_matches("0x");
    Some(u32::from_str_radix(flags, 16).ok()? & COMPLETE != 0)
}

/// The API server that Kubernetes names to each container.
fn api_server() -> Option<SocketAddr> {
    let read = |name: &str| std::env::var(name).ok();
    let host = read("KUBERNETES_SERVICE_HOST")?.parse().ok()?;
    Some(SocketAddr::new(host, read("KUBERNETES_SERVICE_PORT")?.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_servers_and_the_first_domain_are_read() {
        let text = "# made by hand\nnameserver 10.0.0.2\nsearch canary.svc.cluster.local svc\n\
                    nameserver 10.0.0.2\n nameserver\tfd00::2 # second\noptions ndots:5\n\
                    nameserver fe80::1%eth0\nnameserver 127.0.0.53\nnameserver 10.0.0.4\n";
        let servers = ["10.0.0.2", "fd00::2", "127.0.0.53"].map(|ip| ip.parse().unwrap()).into();
        let has_servers = true;
        let domain = Some("canary.svc.cluster.local".to_owned());
        assert_eq!(ResolverConfig::parse(text), ResolverConfig { servers, has_servers, domain });
        assert_eq!(ResolverConfig::parse("search .\n"), ResolverConfig::default());
    }

    #[test]
    fn the_default_route_and_its_gateway_are_read() {
        let hex = |a, b, c, d| format!("{:08X}", u32::from_ne_bytes([a, b, c, d]));
        let (none, lan) = (hex(0, 0, 0, 0), hex(10, 0, 0, 0));
        let (one, other) = (hex(10, 0, 0, 1), hex(10, 0, 0, 254));
        let routes = format!(
            "Iface Destination Gateway Flags RefCnt Use Metric Mask MTU Window IRTT\n\
             eth0 {lan} {other} 0003 0 0 0 {} 0 0 0\n\
             eth0 {none} {other} 0003 0 0 600 {none} 0 0 0\n\
             wlan0 {none} {one} 0003 0 0 100 {none} 0 0 0\n\
             tun0 {none} {none} 0001 0 0 50 {none} 0 0 0\n",
            hex(255, 255, 255, 0)
        );
        assert_eq!(default_route(&routes), (true, Some(Ipv4Addr::new(10, 0, 0, 1))));
        let tunnel = format!("Iface\ntun0 {none} {none} 0001 0 0 50 {none} 0 0 0\n");
        assert_eq!(default_route(&tunnel), (true, None));
        let refused = format!("Iface\n* {none} {none} 0201 0 0 50 {none} 0 0 0\n");
        assert_eq!(default_route(&refused), (false, None));
        assert_eq!(default_route("Iface Destination Gateway\n"), (false, None));
    }

    #[test]
    fn a_neighbour_without_a_hardware_address_does_not_answer() {
        let table = "IP address  HW type  Flags  HW address  Mask  Device\n\
                     10.0.0.1  0x1  0x2  02:42:0a:00:00:01  *  eth0\n\
                     10.0.0.9  0x1  0x0  00:00:00:00:00:00  *  eth0\n";
        let answers = |last| neighbour_in(table, Ipv4Addr::new(10, 0, 0, last));
        assert_eq!([1, 9, 7].map(answers), [Some(true), Some(false), None]);
    }
}
