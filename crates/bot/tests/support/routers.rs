//! Three hosts in network namespaces with routers between them.
//!
//! The duck and the owl have three routers between them. The swan is connected to the first and to
//! the last one, and does not route. So it reaches both, even if the router in the middle fails.

use std::collections::{BTreeSet, VecDeque};
use std::net::{IpAddr, Ipv6Addr};
use std::sync::atomic::{AtomicU32, Ordering};

use super::kernel;
use super::lab::{bot_inside, free_network, inside, ip};
use super::{Bot, Plan};

/// The namespaces at both ends of each link. `test` is that of the test itself.
const LINKS: [(&str, &str); 7] = [
    ("test", "r1"),
    ("duck", "r1"),
    ("r1", "r2"),
    ("r2", "r3"),
    ("r3", "owl"),
    ("swan", "r1"),
    ("swan", "r3"),
];
const NAMESPACES: [&str; 6] = ["duck", "owl", "swan", "r1", "r2", "r3"];
const ROUTERS: [&str; 3] = ["r1", "r2", "r3"];

/// The namespaces, which are removed on drop.
pub struct Routers {
    id: u32,
    network: [u8; 3],
    is_ipv6: bool,
}

impl Routers {
    /// Returns `None` and reports a skipped test if the system does not allow network namespaces.
    pub fn build(is_ipv6: bool) -> Option<Self> {
        static BUILT: AtomicU32 = AtomicU32::new(0);
        if kernel::lacks(&[kernel::NETWORK_NAMESPACES]) {
            return None;
        }
        let id = std::process::id() % 1000 * 100 + BUILT.fetch_add(1, Ordering::Relaxed) % 100;
        let routers = Self { id, network: free_network(id + 50), is_ipv6 };
        for name in NAMESPACES {
            let namespace = routers.namespace(name);
            assert!(ip(&format!("netns add {namespace}")), "{name}");
            assert!(ip(&format!("-n {namespace} link set lo up")), "{name}");
            if ROUTERS.contains(&name) {
                // Linux routers answer only some packets a second.
                for setting in [
                    "net.ipv4.ip_forward=1",
                    "net.ipv6.conf.all.forwarding=1",
                    "net.ipv4.icmp_ratelimit=0",
                    "net.ipv6.icmp.ratelimit=0",
                ] {
                    assert!(inside(&namespace, &format!("sysctl -q -w {setting}")), "{setting}");
                }
            }
        }
        for (link, (one, other)) in LINKS.iter().enumerate() {
            let [a, b] = ["a", "b"].map(|end| format!("cb{id}v{link}{end}"));
            assert!(ip(&format!("link add {a} type veth peer name {b}")), "{one} - {other}");
            for (device, name) in [(&a, one), (&b, other)] {
                let at = routers.selector(name);
                if *name != "test" {
                    let namespace = routers.namespace(name);
                    assert!(ip(&format!("link set {device} netns {namespace}")), "{name}");
                }
                let (address, bits) = (routers.address_on(link, name), routers.bits());
                let is_detected = if is_ipv6 { " nodad" } else { "" };
                assert!(
                    ip(&format!("{at}addr add {address}/{bits} dev {device}{is_detected}")),
                    "{name}"
                );
                assert!(ip(&format!("{at}link set {device} up")), "{name}");
            }
        }
        let (swan, whole) = (routers.namespace("swan"), if is_ipv6 { 128 } else { 32 });
        let own = format!("-n {swan} addr add {}/{whole} dev lo", routers.address("swan"));
        assert!(ip(&own));
        routers.route();
        Some(routers)
    }

    /// Adds the routes from every namespace to every link, and to the address of the swan.
    fn route(&self) {
        for name in NAMESPACES.into_iter().chain(["test"]) {
            for (link, (one, other)) in LINKS.iter().enumerate() {
                let is_there = |at: &str| ROUTERS.contains(&at) && [*one, *other].contains(&at);
                if [*one, *other].contains(&name) {
                    continue;
                }
                let network = format!("{}/{}", self.number(link, 0), self.bits());
                self.add_route(name, &network, is_there);
            }
            if name != "swan" {
                self.add_route(name, &self.address("swan").to_string(), |at| at == "swan");
            }
        }
    }

    fn add_route(&self, from: &str, to: &str, is_there: impl Fn(&str) -> bool) {
        let (link, next) = next_hop(from, is_there).unwrap();
        let via = self.address_on(link, next);
        let step = format!("{}route add {to} via {via}", self.selector(from));
        assert!(ip(&step), "ip {step}");
    }

    fn namespace(&self, name: &str) -> String {
        format!("cb{}{name}", self.id)
    }

    /// The option of `ip` for a namespace.
    fn selector(&self, name: &str) -> String {
        if name == "test" { String::new() } else { format!("-n {} ", self.namespace(name)) }
    }

    fn bits(&self) -> u8 {
        if self.is_ipv6 { 64 } else { 30 }
    }

    /// The address with this number on a link.
    fn number(&self, link: usize, number: u8) -> IpAddr {
        let [a, b, c] = self.network;
        if self.is_ipv6 {
            let lab = u16::from(b) << 8 | u16::from(c);
            return Ipv6Addr::new(0xfd77, lab, 0, link as u16, 0, 0, 0, number.into()).into();
        }
        IpAddr::from([a, b, c, 4 * link as u8 + number])
    }

    /// The address of a namespace on one of its links.
    fn address_on(&self, link: usize, name: &str) -> IpAddr {
        self.number(link, if LINKS[link].0 == name { 1 } else { 2 })
    }

    /// The address of a host.
    pub fn address(&self, host: &str) -> IpAddr {
        match host {
            "swan" => self.number(40, 1),
            host => self.towards(host, if host == "duck" { "r1" } else { "r3" }),
        }
    }

    /// The address of `name` on its link to `neighbour`.
    pub fn towards(&self, name: &str, neighbour: &str) -> IpAddr {
        let ends = |(one, other): &(&str, &str)| {
            (*one, *other) == (name, neighbour) || (*one, *other) == (neighbour, name)
        };
        self.address_on(LINKS.iter().position(ends).unwrap(), name)
    }

    pub fn start(&self, host: &str) -> Bot {
        let seeds = vec![std::net::SocketAddr::new(self.address("swan"), 8081).to_string()];
        let plan = Plan { seeds, ..Plan::at(host, self.address(host)) };
        plan.start_by(bot_inside(&self.namespace(host)))
    }

    /// Adds a rule to the firewall of a router, or removes it.
    #[track_caller]
    pub fn rule(&self, router: &str, is_added: bool, rule: &str) {
        let program = if self.is_ipv6 { "ip6tables" } else { "iptables" };
        let act = if is_added { "-I" } else { "-D" };
        self.run(router, &format!("{program} {act} {rule}"));
    }

    /// Runs a command on a router.
    #[track_caller]
    pub fn run(&self, router: &str, command: &str) {
        assert!(inside(&self.namespace(router), command), "{command} failed on {router}");
    }
}

/// The first link on the shortest way over routers, and the namespace at its other end.
fn next_hop(from: &str, is_there: impl Fn(&str) -> bool) -> Option<(usize, &'static str)> {
    let neighbours = |at: &str| {
        let at = at.to_owned();
        LINKS.iter().enumerate().filter_map(move |(link, (one, other))| match () {
            () if *one == at => Some((link, *other)),
            () if *other == at => Some((link, *one)),
            () => None,
        })
    };
    let mut seen = BTreeSet::from([from.to_owned()]);
    let mut waiting: VecDeque<_> = neighbours(from).map(|first| (first.1, first)).collect();
    while let Some((at, first)) = waiting.pop_front() {
        if is_there(at) {
            return Some(first);
        }
        if ROUTERS.contains(&at) && seen.insert(at.to_owned()) {
            waiting.extend(neighbours(at).map(|(_, next)| (next, first)));
        }
    }
    None
}

impl Drop for Routers {
    fn drop(&mut self) {
        // The kernel removes a namespace when its last connection ends. A link is removed
        // immediately, at both ends.
        ip(&format!("link del cb{}v0a", self.id));
        for name in NAMESPACES {
            let namespace = self.namespace(name);
            for (link, _) in LINKS.iter().enumerate() {
                ip(&format!("-n {namespace} link del cb{}v{link}a", self.id));
            }
            ip(&format!("netns del {namespace}"));
        }
    }
}
