//! Finds the addresses that belong to one router.
//!
//! Most routers answer a trace with the address of the interface at which it arrived. Such an address
//! stands for one link, so all traces reach it from the same router. Others answer with one address
//! for all their links.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use canary_core::NodeName;

use super::flows::Flows;

/// Addresses that one pass has joined allow additional ones in the next pass.
const PASSES: usize = 2;

/// The routers in the traces. Each is known by its lowest address.
#[derive(Debug, Default)]
pub(super) struct Routers {
    /// The router of each address.
    of: BTreeMap<IpAddr, IpAddr>,
    /// For each address that stands for one link, an address of the router before it.
    links: BTreeMap<IpAddr, IpAddr>,
    /// The address at the other end of the link of each address, by their subnet.
    mates: BTreeMap<IpAddr, IpAddr>,
}

impl Routers {
    pub(super) fn new(flows: &Flows<'_>) -> Self {
        let mut routers = Self::default();
        let mut before: BTreeMap<IpAddr, BTreeSet<IpAddr>> = BTreeMap::new();
        for flow in &flows.all {
            let hops = &flow.count.hops;
            routers.of.extend(hops.iter().flatten().map(|address| (*address, *address)));
            for step in hops.windows(2) {
                if let [Some(from), Some(to)] = *step {
                    before.entry(to).or_default().insert(from);
                }
            }
        }
        routers.join_gateways(flows);
        routers.find_mates(flows);
        let distinct = distinct_addresses(flows);
        for _ in 0..PASSES {
            let apart = distinct.iter().map(|pair| pair.map(|address| routers.of(address)));
            let apart: BTreeSet<_> = apart.filter(|[one, other]| one != other).collect();
            for (address, previous) in &before {
                routers.join_before(*address, previous, &apart);
            }
        }
        routers
    }

    pub(super) fn of(&self, address: IpAddr) -> IpAddr {
        self.of.get(&address).copied().unwrap_or(address)
    }

    pub(super) fn addresses(&self, router: IpAddr) -> Vec<IpAddr> {
        self.of.keys().copied().filter(|address| self.of(*address) == router).collect()
    }

    /// An address of the router before this one, if it stands for one link.
    pub(super) fn before(&self, address: IpAddr) -> Option<IpAddr> {
        self.links.get(&address).copied()
    }

    /// The address at the other end of its link, if the subnet shows it.
    pub(super) fn mate(&self, address: IpAddr) -> Option<IpAddr> {
        self.mates.get(&address).copied().filter(|_| self.links.contains_key(&address))
    }

    fn join(&mut self, one: IpAddr, other: IpAddr) {
        let both = [self.of(one), self.of(other)];
        for router in self.of.values_mut().filter(|router| both.contains(router)) {
            *router = both[0].min(both[1]);
        }
    }

    /// If a host has one first router, that is also the last one towards it.
    fn join_gateways(&mut self, flows: &Flows<'_>) {
        let mut first: BTreeMap<&NodeName, BTreeSet<IpAddr>> = BTreeMap::new();
        let mut last = BTreeSet::new();
        for flow in &flows.all {
            let hops = &flow.count.hops;
            first.entry(flow.source).or_default().extend(hops.first().copied().flatten());
            last.extend(hops.last().copied().flatten().map(|address| (flow.target, address)));
        }
        for (host, address) in last {
            let gateways = first.get(host).filter(|gateways| gateways.len() == 1);
            if let Some(gateway) = gateways.and_then(BTreeSet::first) {
                self.join(*gateway, address);
            }
        }
    }

    /// Two addresses are the ends of a link if they form a subnet, and flows in opposite directions
    /// pass them at the same place.
    fn find_mates(&mut self, flows: &Flows<'_>) {
        for bundle in &flows.bundles {
            let mut there: BTreeSet<IpAddr> = BTreeSet::new();
            let mut places = BTreeSet::new();
            for flow in &flows.all[bundle.flows.clone()] {
                there.extend(flow.count.hops.iter().flatten());
                places.extend(flow.count.hops.iter().copied().enumerate());
            }
            for flow in &flows.all[flows.bundles[bundle.back].flows.clone()] {
                for (from_end, hop) in flow.count.hops.iter().rev().enumerate() {
                    let Some(address) = hop.filter(|address| !there.contains(address)) else {
                        continue;
                    };
                    let mate = self.subnet_mate(address);
                    if places.contains(&(from_end + 1, Some(mate))) {
                        self.mates.extend([(address, mate), (mate, address)]);
                    }
                }
            }
        }
    }

    /// The other address in a subnet of two. It has four addresses, unless one nearby shows that the
    /// first and the last one are in use (RFC 3021).
    fn subnet_mate(&self, address: IpAddr) -> IpAddr {
        let own = bits(address);
        let near = self.of.range(with_bits(address, own & !0xff)..=with_bits(address, own | 0xff));
        let is_dense = near.into_iter().any(|(other, _)| matches!(bits(*other) % 4, 0 | 3));
        with_bits(address, own ^ if is_dense { 1 } else { 3 })
    }

    /// Joins the addresses before one address, unless some of them are known to be `apart`.
    fn join_before(
        &mut self,
        address: IpAddr,
        previous: &BTreeSet<IpAddr>,
        apart: &BTreeSet<[IpAddr; 2]>,
    ) {
        let routers: BTreeSet<_> = previous.iter().map(|address| self.of(*address)).collect();
        let are_apart =
            routers.iter().any(|one| routers.iter().any(|other| apart.contains(&[*one, *other])));
        let Some(first) = previous.first().filter(|_| !are_apart) else { return };
        self.links.insert(address, *first);
        for other in routers.into_iter().chain(self.mate(address)) {
            self.join(*first, other);
        }
    }
}

/// The addresses in the traces of each pair of hosts. They follow each other or are parallel, so they
/// seem to be of different routers.
fn distinct_addresses(flows: &Flows<'_>) -> BTreeSet<[IpAddr; 2]> {
    let mut of_pairs: BTreeMap<[&NodeName; 2], BTreeSet<IpAddr>> = BTreeMap::new();
    for flow in &flows.all {
        let addresses = of_pairs.entry([flow.source, flow.target]).or_default();
        addresses.extend(flow.count.hops.iter().flatten());
    }
    let mut distinct = BTreeSet::new();
    for addresses in of_pairs.values() {
        for one in addresses {
            distinct.extend(addresses.range(one..).map(|other| [*one, *other]));
        }
    }
    distinct
}

fn bits(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => address.to_bits().into(),
        IpAddr::V6(address) => address.to_bits(),
    }
}

/// An address of the same family as this one.
fn with_bits(like: IpAddr, bits: u128) -> IpAddr {
    match like {
        IpAddr::V4(_) => Ipv4Addr::from_bits(bits as u32).into(),
        IpAddr::V6(_) => Ipv6Addr::from_bits(bits).into(),
    }
}
