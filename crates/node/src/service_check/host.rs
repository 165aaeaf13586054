//! The services on which this host relies: its name servers, its default gateways and, in a container
//! of Kubernetes, the API server.

use std::net::{IpAddr, Ipv4Addr, SocketAddr, SocketAddrV6};
use std::time::Duration;

use canary_core::Target;
use resolv_conf::{Config, ScopedIp};

use super::address_policy::DNS_PORT;
use crate::netlink::{self, Route};

/// More name servers are not used by the system either (resolv.conf(5)).
pub(super) const NAME_SERVERS_MAX: usize = 3;
/// How long the system waits for a name server by default.
const TIMEOUT_SECONDS: u64 = 5;
/// The longest wait for a name server. The next result must come before the last one is too old.
const TIMEOUT_SECONDS_MAX: u64 = 10;

/// The services on which this host relies, by its own settings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct HostConfig {
    pub(super) resolver: ResolverConfig,
    /// The default routes that the kernel may use, the best first.
    pub(super) routes: Vec<Route>,
    pub(super) api_server: Option<Target>,
}

/// A next hop of a default route.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Gateway {
    pub(super) address: IpAddr,
    pub(super) interface: u32,
    /// Whether its route is for IPv6.
    pub(super) is_for_v6: bool,
}

impl HostConfig {
    /// Reads the configuration of this host. This blocks.
    pub(super) fn read() -> Self {
        let text = std::fs::read_to_string("/etc/resolv.conf").unwrap_or_default();
        let options = std::env::var("RES_OPTIONS").unwrap_or_default();
        let resolver = ResolverConfig::parse(&format!("{text}\noptions {options}"));
        let routes = usable(netlink::default_routes().unwrap_or_default());
        Self { resolver, routes, api_server: api_server(|name| std::env::var(name).ok()) }
    }

    /// Whether packets to other networks leave this host, by a gateway or by a tunnel.
    pub(super) fn has_route(&self, is_v6: bool) -> bool {
        self.routes.iter().any(|route| route.is_v6 == is_v6)
    }

    /// The next hops of the best routes that have any. A better route without one is a tunnel, whose
    /// packets need them.
    pub(super) fn gateways(&self) -> Vec<Gateway> {
        let routes = || self.routes.iter().filter(|route| !route.next_hops.is_empty());
        let is_best = |route: &&Route| {
            routes().all(|other| other.is_v6 != route.is_v6 || other.metric >= route.metric)
        };
        let of_route = |route: &Route| {
            let is_for_v6 = route.is_v6;
            let hops = route.next_hops.clone().into_iter();
            hops.map(move |(address, interface)| Gateway { address, interface, is_for_v6 })
        };
        // Some networks of containers have a link-local IPv4 gateway on the host itself.
        let is_outside =
            |gateway: &Gateway| !matches!(gateway.address, IpAddr::V4(v4) if v4.is_link_local());
        routes().filter(is_best).flat_map(of_route).filter(is_outside).collect()
    }
}

/// Leaves out the routes that drop packets, and those that they hide.
fn usable(mut routes: Vec<Route>) -> Vec<Route> {
    let drops: Vec<_> = routes.iter().filter(|route| !route.delivers).cloned().collect();
    routes.retain(|route| {
        route.delivers
            && drops.iter().all(|drop| drop.is_v6 != route.is_v6 || drop.metric >= route.metric)
    });
    routes
}

/// An address on a link of this host. Only a link-local IPv6 address needs the interface.
pub(super) fn on_link(address: IpAddr, port: u16, interface: u32) -> SocketAddr {
    match address {
        IpAddr::V6(v6) if v6.is_unicast_link_local() => {
            SocketAddrV6::new(v6, port, 0, interface).into()
        }
        _ => SocketAddr::new(address, port),
    }
}

/// The name servers of this host, its search domain and its options.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ResolverConfig {
    pub(super) servers: Vec<SocketAddr>,
    /// Whether any name server is named. If not, the system asks this host itself.
    pub(super) has_servers: bool,
    /// The first domain in which the host searches for short names. Its name servers know it.
    pub(super) domain: Option<String>,
    pub(super) uses_tcp: bool,
    timeout_seconds: u64,
    attempts: u64,
}

impl ResolverConfig {
    pub(super) fn parse(text: &str) -> Self {
        // Like the system, use the valid lines and ignore the others.
        let (config, _) = Config::parse_with_errors(with_interface_indexes(text).as_bytes());
        let mut servers: Vec<_> = config.nameservers.iter().map(name_server).collect();
        let has_servers = !servers.is_empty();
        if !has_servers {
            servers.push((Ipv4Addr::LOCALHOST, DNS_PORT).into());
        }
        // A server that is named twice takes two of the places.
        servers.truncate(NAME_SERVERS_MAX);
        servers.dedup();
        Self {
            servers,
            has_servers,
            domain: config.get_last_search_or_domain().next().filter(|name| is_name(name)).cloned(),
            uses_tcp: config.use_vc,
            timeout_seconds: config.timeout.into(),
            attempts: config.attempts.into(),
        }
    }

    /// How long to wait for one server: as long as the system, but for its later attempts only up to
    /// the usual timeout.
    pub(super) fn timeout(&self) -> Duration {
        let once = self.timeout_seconds.clamp(1, TIMEOUT_SECONDS_MAX);
        let in_all = once.saturating_mul(self.attempts);
        Duration::from_secs(in_all.min(TIMEOUT_SECONDS).max(once))
    }
}

/// Replaces the interface in `fe80::1%br-lan` by its index. The library would drop a server whose
/// interface has punctuation in its name, as VLANs and many bridges do.
fn with_interface_indexes(text: &str) -> String {
    let mut parts = text.split('%');
    let mut replaced = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let end = part.find(|c: char| c.is_whitespace() || c == '#' || c == ';');
        let (interface, rest) = part.split_at(end.unwrap_or(part.len()));
        let index = interface.parse::<u32>().ok();
        #[cfg(target_os = "linux")]
        let index = index.or_else(|| nix::net::if_::if_nametoindex(interface).ok());
        replaced += &format!("%{}{rest}", index.unwrap_or(0));
    }
    replaced
}

fn name_server(address: &ScopedIp) -> SocketAddr {
    let interface = match address {
        ScopedIp::V6(_, Some(index)) => index.parse().unwrap_or(0),
        _ => 0,
    };
    on_link(address.into(), DNS_PORT, interface)
}

/// Whether a text is a domain name (RFC 1035 section 2.3.4).
pub(super) fn is_name(text: &str) -> bool {
    let is_plain = |c: u8| c.is_ascii_alphanumeric() || b"-_".contains(&c);
    let is_label = |label: &str| (1..64).contains(&label.len()) && label.bytes().all(is_plain);
    let name = text.strip_suffix('.').unwrap_or(text);
    name.len() <= 253 && name.split('.').all(is_label)
}

/// The API server that Kubernetes names to each container, by an address or by a name.
fn api_server(read: impl Fn(&str) -> Option<String>) -> Option<Target> {
    let port = read("KUBERNETES_SERVICE_PORT")?.parse().ok()?;
    Target::new(&read("KUBERNETES_SERVICE_HOST")?, port).ok()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn the_name_servers_are_those_that_the_system_asks() {
        for (text, servers) in [
            (
                "# by hand\nnameserver 10.0.0.2\n nameserver\tfd00::2 # second",
                "10.0.0.2:53 [fd00::2]:53",
            ),
            ("nameserver fe80::1%7", "[fe80::1%7]:53"),
            ("nameserver fe80::1%no-such.7\r\nnameserver ::2\r\n", "[fe80::1]:53 [::2]:53"),
            ("# 100%\nunknown\nnameserver fe80::1%7;old", "[fe80::1%7]:53"),
            ("nameserver ::1\nnameserver ::1\nnameserver ::2\nnameserver ::3", "[::1]:53 [::2]:53"),
            ("nameserver db.example\nnameserver 10.0.0.2;old", "10.0.0.2:53"),
            ("search example.net", "127.0.0.1:53"),
        ] {
            let read = ResolverConfig::parse(text).servers.into_iter().map(|at| at.to_string());
            assert_eq!(read.collect::<Vec<_>>().join(" "), servers, "{text}");
        }
    }

    #[test]
    fn the_first_domain_and_the_options_are_read() {
        let domain = |text| ResolverConfig::parse(text).domain;
        assert_eq!(domain("search canary.svc svc\n").as_deref(), Some("canary.svc"));
        assert_eq!(domain("search old\ndomain new\n").as_deref(), Some("new"));
        assert_eq!(domain("search .\n"), None);
        for (options, uses_tcp, seconds) in [
            ("ndots:5", false, 5),
            ("edns0 unknown use-vc", true, 5),
            ("timeout:1", false, 2),
            ("timeout:1 attempts:1", false, 1),
            ("timeout:8", false, 8),
            ("timeout:99 attempts:0", false, 10),
        ] {
            let config = ResolverConfig::parse(&format!("options {options}"));
            assert_eq!(
                (config.uses_tcp, config.timeout().as_secs()),
                (uses_tcp, seconds),
                "{options}"
            );
        }
    }

    #[test]
    fn the_api_server_has_an_address_or_a_name() {
        for (host, target) in [
            ("10.96.0.1", "10.96.0.1:443"),
            ("fd00::1", "[fd00::1]:443"),
            ("api.example", "api.example:443"),
        ] {
            let read = |name: &str| Some(if name.ends_with("HOST") { host } else { "443" }.into());
            assert_eq!(api_server(read).unwrap().to_string(), target);
        }
    }

    #[test]
    fn only_domain_names_are_names() {
        for name in [
            "",
            "a..b",
            ".a",
            &"a".repeat(64),
            &"abc.".repeat(64),
            ".",
            "a b",
            "süd.example",
            "a:53",
        ] {
            assert!(!is_name(name), "{name:?}");
        }
        assert!(is_name("_http._tcp.db-1.example."));
    }

    #[test]
    fn the_gateways_are_the_next_hops_that_the_kernel_uses() {
        let route = |is_v6, metric, delivers, hops: &[&str]| {
            let next_hops = hops.iter().map(|hop| (hop.parse().unwrap(), 2)).collect();
            Route { is_v6, metric, delivers, next_hops }
        };
        let two = route(false, 100, true, &["10.0.0.1", "10.0.0.2"]);
        for (other, has_route, gateways) in [
            (route(false, 600, true, &["10.0.0.9"]), true, "10.0.0.1 10.0.0.2"),
            (route(false, 50, true, &[]), true, "10.0.0.1 10.0.0.2"),
            (route(false, 900, false, &[]), true, "10.0.0.1 10.0.0.2"),
            (route(false, 50, false, &[]), false, ""),
            (route(false, 50, true, &["169.254.1.1"]), true, ""),
            (route(true, 1024, true, &["fe80::1"]), true, "10.0.0.1 10.0.0.2 fe80::1"),
        ] {
            let host =
                HostConfig { routes: usable(vec![two.clone(), other]), ..HostConfig::default() };
            let found: Vec<_> = host.gateways().iter().map(|one| one.address.to_string()).collect();
            assert_eq!((host.has_route(false), &*found.join(" ")), (has_route, gateways));
        }
    }
}
