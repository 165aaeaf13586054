//! Two zones of two hosts each, with three routers and four parallel links between them.
//!
//! ```text
//! zone a ── first ════ middle ── last ── zone b
//! ```
//!
//! The test itself is in the network of both zones, so it can ask every bot during a fault.

use std::net::Ipv4Addr;

use super::lab::{Lab, inside, ip};
use super::{Bot, Plan};

/// Parallel links between the first and the middle router.
pub const LINKS: u8 = 4;
/// The number of the link between the middle and the last router.
const ONWARD: u8 = 9;
/// The number of a zone's router in its lab. The hosts have the numbers before it.
const ROUTER: u8 = 3;

/// The namespaces, which are removed on drop.
pub struct Zones(pub [Lab; 2]);

/// An address on a link between routers. The end towards zone a has the number 1.
pub fn on_link(link: u8, end: u8) -> Ipv4Addr {
    Ipv4Addr::new(198, 19, link, end)
}

fn step(arguments: &str) {
    assert!(ip(arguments), "ip {arguments}");
}

impl Zones {
    /// Returns `None` and reports a skipped test if the system does not allow network namespaces.
    pub fn build() -> Option<Self> {
        // The last namespace of the first lab is the router in the middle.
        let zones = Self([Lab::build(ROUTER + 1)?, Lab::build(ROUTER)?]);
        step(&format!("link del {}", zones.0[0].link(ROUTER + 1)));
        let [first, middle, last] = zones.routers();
        for router in [first, middle, last] {
            for setting in [
                "ip_forward=1",
                "conf.all.rp_filter=0",
                "conf.default.rp_filter=0",
                // Choose a link by addresses, protocol and ports, as real routers do. The usual policy
                // would take the hash that the sender's socket has in this same kernel.
                "fib_multipath_hash_policy=3",
                "fib_multipath_hash_fields=0x37",
                "icmp_errors_use_inbound_ifaddr=1",
            ] {
                assert!(inside(router, &format!("sysctl -q -w net.ipv4.{setting}")), "{setting}");
            }
        }
        let links = (0..LINKS).map(|link| (link, first, middle));
        for (link, one, other) in links.chain([(ONWARD, middle, last)]) {
            step(&format!("-n {one} link add l{link} type veth peer name l{link} netns {other}"));
            for (end, router) in [(1, one), (2, other)] {
                step(&format!("-n {router} addr add {}/30 dev l{link}", on_link(link, end)));
                step(&format!("-n {router} link set l{link} up"));
            }
        }
        let parallel = |end| {
            let hops = (0..LINKS).map(|link| format!("nexthop via {}", on_link(link, end)));
            hops.collect::<Vec<_>>().join(" ")
        };
        step(&format!("-n {first} route add default {}", parallel(2)));
        step(&format!("-n {middle} route add {} {}", zones.network(0), parallel(1)));
        step(&format!("-n {middle} route add {} via {}", zones.network(1), on_link(ONWARD, 2)));
        step(&format!("-n {last} route add default via {}", on_link(ONWARD, 1)));
        for lab in &zones.0 {
            for host in &lab.hosts[..usize::from(ROUTER) - 1] {
                step(&format!("-n {host} route add default via {}", lab.address(ROUTER)));
            }
        }
        Some(zones)
    }

    /// The namespaces of the routers, from zone a to zone b.
    pub fn routers(&self) -> [&str; 3] {
        let [a, b] = &self.0;
        let router = usize::from(ROUTER);
        [&a.hosts[router - 1], &a.hosts[router], &b.hosts[router - 1]]
    }

    /// The addresses of a zone.
    pub fn network(&self, zone: usize) -> String {
        let [a, b, c] = self.0[zone].network;
        format!("{a}.{b}.{c}.0/24")
    }

    /// The address of a zone's router, as its hosts see it.
    pub fn gateway(&self, zone: usize) -> String {
        self.0[zone].address(ROUTER).to_string()
    }

    /// The address of the middle router, as zone b sees it.
    pub fn middle_from_b(&self) -> String {
        on_link(ONWARD, 1).to_string()
    }

    /// Starts the bots `a1`, `a2`, `b1` and `b2`, with more flags.
    pub fn start(&self, flags: &[&str]) -> Vec<Bot> {
        let seeds: Vec<_> = self.0.iter().map(|lab| format!("{}:8081", lab.address(1))).collect();
        let mut bots = Vec::new();
        for (lab, zone) in self.0.iter().zip(["a", "b"]) {
            for number in 1..ROUTER {
                let mut plan = Plan::at(&format!("{zone}{number}"), lab.address(number));
                plan.seeds.clone_from(&seeds);
                plan.add(&["--label", &format!("zone={zone}")]);
                plan.add(flags);
                bots.push(plan.start_by(lab.command(number)));
            }
        }
        bots
    }
}
