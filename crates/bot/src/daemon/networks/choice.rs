//! Chooses the address of this host in a further network.

use std::collections::BTreeSet;
use std::net::IpAddr;

use canary_core::{Snapshot, Status, addresses};
use canary_net::IpNet;
use canary_node::InterfaceKind;

use crate::settings::own_address;

/// The routes to so many addresses of peers are looked up.
const ROUTES_MAX: usize = 32;

/// The addresses of the nodes with which this one has a required pair.
#[derive(Debug, Default)]
pub(crate) struct Peers {
    living: BTreeSet<IpAddr>,
    dead: BTreeSet<IpAddr>,
}

impl Peers {
    pub(super) fn of(main: &Snapshot) -> Self {
        let mut peers = Self::default();
        for node in main.nodes().filter(|node| node.status != Status::Left) {
            let Some(row) = &node.row else { continue };
            if main.dials(&node.record) || main.rules().requires(&node.record, &main.me) {
                let set =
                    if node.status.is_present() { &mut peers.living } else { &mut peers.dead };
                set.extend(addresses::of_host(row));
            }
        }
        peers
    }
}

/// An address of this host in the prefix.
#[derive(Clone, Copy, Debug)]
struct Candidate {
    address: IpAddr,
    kind: InterfaceKind,
    /// Whether the kernel sends from it to a peer in the prefix.
    leads_to_peer: bool,
    is_of_default_route: bool,
}

/// The facts about the addresses of this host in one prefix.
#[derive(Debug, Default)]
pub(super) struct Candidates {
    all: Vec<Candidate>,
    /// The subnet of the main network. A further network should be another one.
    main: Option<IpNet>,
}

impl Candidates {
    /// Asks the kernel. `main` are the addresses that the main network may have.
    pub(super) fn find(prefix: IpNet, main: &[IpAddr], peers: &Peers) -> Self {
        let mut own = canary_node::own_addresses().unwrap_or_default();
        own.retain(|own| own.is_lasting && prefix.contains(&own.network.addr()));
        let kinds = canary_node::interface_kinds().unwrap_or_default();
        let foreign = peers.living.iter().filter(|peer| {
            prefix.contains(*peer) && own.iter().all(|own| own.network.addr() != **peer)
        });
        let sources =
            foreign.take(ROUTES_MAX).map(|peer| own_address::towards([*peer].into_iter()));
        let sources: Vec<_> = sources.flatten().collect();
        let outbound = own_address::of_default_route(prefix.addr().is_ipv4());
        let is_named = prefix.prefix_len() == prefix.max_prefix_len();
        let mut found = Self::default();
        for own in own {
            let address = own.network.addr();
            let kind = kinds.get(&own.interface).filter(|_| !is_named);
            found.all.push(Candidate {
                address,
                kind: kind.copied().unwrap_or(InterfaceKind::External),
                leads_to_peer: sources.contains(&address),
                is_of_default_route: outbound == Some(address),
            });
            if main.contains(&address) && prefix.prefix_len() > 0 {
                found.main = Some(own.network);
            }
        }
        found
    }

    fn has(&self, address: IpAddr) -> bool {
        self.all.iter().any(|candidate| candidate.address == address)
    }

    fn is_of_main(&self, address: IpAddr) -> bool {
        self.main.is_some_and(|main| main.contains(&address))
    }
}

/// The address of this host in one network.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Choice {
    /// `None` if the host takes no part.
    pub(super) address: Option<IpAddr>,
    /// The first address that has led to a peer, or was lost. The bot returns to it, and stays
    /// there if a fault changes the routes.
    pub(super) home: Option<IpAddr>,
}

impl Choice {
    /// The choice with these facts. A lost address stays if there is no other, so that its loss is
    /// a fault, and no goodbye.
    pub(super) fn next(self, candidates: &Candidates, peers: &Peers) -> Self {
        let lost = self.address.filter(|own| !candidates.has(*own) && !self.is_taken(*own, peers));
        let home = self.home.filter(|home| !self.is_taken(*home, peers)).or(lost);
        let usable = candidates.all.iter().filter(|of| self.may_use(of, candidates, peers));
        // Of equal ones, the first in the list of the kernel wins.
        let best = usable.rev().max_by_key(|of| {
            let address = Some(of.address);
            let signs = [
                !candidates.is_of_main(of.address),
                address == home,
                of.leads_to_peer,
                address == self.address,
                of.is_of_default_route,
            ];
            (signs, of.kind)
        });
        let proven = best.filter(|best| best.leads_to_peer).map(|best| best.address);
        Self { address: best.map(|best| best.address).or(lost), home: home.or(proven) }
    }

    fn may_use(self, candidate: &Candidate, all: &Candidates, peers: &Peers) -> bool {
        let Candidate { address, kind, leads_to_peer, .. } = *candidate;
        let is_known = [self.address, self.home].contains(&Some(address));
        let is_for_guests = kind == InterfaceKind::GuestBridge && !leads_to_peer && !is_known;
        // The main network would hide the fault of the other one.
        let is_fallback =
            all.is_of_main(address) && self.address.is_some_and(|own| !all.is_of_main(own));
        !is_for_guests && !is_fallback && !self.is_taken(address, peers)
    }

    /// Whether another node has an address. That of a dead node may have passed to this host.
    fn is_taken(self, address: IpAddr, peers: &Peers) -> bool {
        peers.living.contains(&address)
            || peers.dead.contains(&address) && self.address != Some(address)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads words such as `5*`: the last byte of an address, then `l` on loopback, `b` on a bridge
    /// for guests, `*` if it leads to a peer, `m` if it is the main one, `!` if a peer has it.
    fn next(choice: Choice, words: &str) -> Choice {
        let mut candidates = Candidates::default();
        let mut peers = Peers::default();
        for word in words.split_whitespace() {
            let address = IpAddr::from([10, 5, 0, word.as_bytes()[0] - b'0']);
            let kind = match word {
                _ if word.contains('l') => InterfaceKind::Local,
                _ if word.contains('b') => InterfaceKind::GuestBridge,
                _ => InterfaceKind::External,
            };
            let leads_to_peer = word.contains('*');
            candidates.all.push(Candidate {
                address,
                kind,
                leads_to_peer,
                is_of_default_route: false,
            });
            candidates.main = candidates.main.or(word.contains('m').then(|| address.into()));
            peers.living.extend(word.contains('!').then_some(address));
        }
        choice.next(&candidates, &peers)
    }

    #[test]
    fn the_address_follows_the_evidence_and_hides_no_fault() {
        for (case, steps, expected) in [
            ("an interface before loopback", &["1l 2"][..], Some(2)),
            ("an own address on loopback", &["1l"], Some(1)),
            ("a shared address", &["1l", "1l!"], None),
            ("a bridge of containers", &["1b"], None),
            ("a bridge that leads to peers", &["1b", "1b*", "1b"], Some(1)),
            ("the only address reaches nobody", &["1"], Some(1)),
            ("the address that leads to peers", &["1 2", "1 2*"], Some(2)),
            ("a pulled cable changes the routes", &["1* 2", "1 2*"], Some(1)),
            ("a lost address", &["1", ""], Some(1)),
            ("a new address", &["1", "2"], Some(2)),
            ("the former address is back", &["1 2", "2*", "2* 1"], Some(1)),
            ("a prefix with the main address", &["1m* 2"], Some(2)),
            ("only the main address is left", &["1m 2", "1m*"], Some(2)),
        ] {
            let choice = steps.iter().fold(Choice::default(), |choice, step| next(choice, step));
            assert_eq!(
                choice.address,
                expected.map(|last| IpAddr::from([10, 5, 0, last])),
                "{case}"
            );
        }
    }
}
