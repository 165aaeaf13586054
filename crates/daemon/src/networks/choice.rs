//! Chooses the address of this host in an additional network.
//!
//! Of several addresses, it prefers one outside the subnet of the main network, and then one from
//! which it can connect to its peers.

use std::cmp::Reverse;
use std::net::IpAddr;

use canary_node::InterfaceKind;

use super::candidates::{Answer, Candidate, Peers};

/// A host whose address changes often forgets the oldest ones.
const FORMER_MAX: usize = 4;

/// The address of this host in one network.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Choice {
    /// `None` if the host takes no part.
    pub(super) address: Option<IpAddr>,
    /// The addresses that have reached a peer or were lost, the oldest first. The bot returns to
    /// them, and stays there during a fault.
    pub(super) former: Vec<IpAddr>,
}

impl Choice {
    /// Whether the address needs no further evidence.
    pub(super) fn is_settled(&self) -> bool {
        self.address.is_some_and(|address| self.former.contains(&address))
    }

    /// Takes the best candidate. A lost address stays if there is no other, so that its loss is a
    /// fault, and no goodbye.
    pub(super) fn update(&mut self, candidates: &[Candidate], peers: &Peers) {
        let lost = self.address.filter(|own| {
            candidates.iter().all(|of| of.address != *own) && !peers.living.contains(own)
        });
        self.remember(lost);
        let usable = candidates.iter().filter(|candidate| self.may_use(candidate, peers));
        // Of equal ones, the first in the list of the kernel wins.
        let Some(best) = usable.rev().max_by_key(|candidate| self.rank(candidate)) else {
            self.address = lost;
            return;
        };
        self.address = Some(best.address);
        let is_proven = best.answer == Answer::Accepted || best.kind == InterfaceKind::GuestBridge;
        self.remember(self.address.filter(|_| is_proven));
    }

    fn remember(&mut self, address: Option<IpAddr>) {
        self.former.extend(address.filter(|address| !self.former.contains(address)));
        self.former.drain(..self.former.len().saturating_sub(FORMER_MAX));
    }

    /// The reasons to take a candidate, the strongest first.
    fn rank(&self, candidate: &Candidate) -> impl Ord + use<> {
        (
            candidate.main_subnet.is_none(),
            self.former.iter().position(|former| *former == candidate.address).map(Reverse),
            candidate.answer,
            candidate.has_route,
            self.address == Some(candidate.address),
            candidate.is_of_default_route,
            candidate.kind,
        )
    }

    fn may_use(&self, candidate: &Candidate, peers: &Peers) -> bool {
        let address = candidate.address;
        let is_former = self.former.contains(&address);
        // The main network would hide the fault of the other one.
        if let Some(main) = candidate.main_subnet
            && self.is_settled()
            && self.address.is_some_and(|own| !main.contains(&own))
        {
            return false;
        }
        if peers.living.contains(&address) {
            // Another host that takes the address of a working link causes a fault.
            return is_former && candidate.kind == InterfaceKind::External;
        }
        // The address of a dead node may have passed to this host.
        let is_free = !peers.dead.contains(&address) || self.address == Some(address);
        is_former || is_free && !candidate.is_for_guests()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads words such as `5r+`. Each has the last byte of an address, and signs: `l` on loopback,
    /// `b` on a bridge for guests, `m` of the main network, `r` with a route to a peer, `-` refused
    /// or `+` accepted by a peer, `!` also an address of a peer.
    fn update(choice: &mut Choice, words: &str) {
        let mut candidates = Vec::new();
        let mut peers = Peers::default();
        for word in words.split_whitespace() {
            let address = IpAddr::from([10, 5, 0, word.as_bytes()[0] - b'0']);
            candidates.push(Candidate {
                address,
                kind: match word {
                    _ if word.contains('l') => InterfaceKind::Local,
                    _ if word.contains('b') => InterfaceKind::GuestBridge,
                    _ => InterfaceKind::External,
                },
                main_subnet: word.contains('m').then(|| address.into()),
                is_of_default_route: false,
                has_route: word.contains('r'),
                answer: match word {
                    _ if word.contains('+') => Answer::Accepted,
                    _ if word.contains('-') => Answer::Refused,
                    _ => Answer::None,
                },
            });
            peers.living.extend(word.contains('!').then_some(address));
        }
        choice.update(&candidates, &peers);
    }

    #[test]
    fn the_address_follows_the_evidence_and_hides_no_fault() {
        for (case, steps, expected) in [
            ("an interface before loopback", &["1l 2"][..], Some(2)),
            ("an own address on loopback", &["1l"], Some(1)),
            ("only loopback is routed by the peers", &["1l 2", "1l- 2r"], Some(1)),
            ("a shared address", &["1l", "1l!"], None),
            ("a shared address on a link", &["1", "1!"], None),
            ("a peer takes the address of a working link", &["1+", "1!"], Some(1)),
            ("a bridge of containers", &["1b"], None),
            ("a bridge that leads to peers", &["1b", "1br", "1b"], Some(1)),
            ("the only address reaches no peer", &["1"], Some(1)),
            ("the peers measure another link", &["1r-", "1r- 2r+"], Some(2)),
            ("a floating address", &["1 2", "1+ 2r+"], Some(2)),
            ("a pulled cable changes the routes", &["1r+ 2", "1 2r+"], Some(1)),
            ("a lost address", &["1", ""], Some(1)),
            ("a new address", &["1", "2"], Some(2)),
            ("the former address is back", &["1 2", "2+", "2+ 1"], Some(1)),
            ("the same after a new address", &["1", "2+", "3+", "3 2"], Some(2)),
            ("a prefix with the main address", &["1mr+ 2"], Some(2)),
            ("only the main address is left", &["1m 2", "1mr+"], Some(2)),
            ("the same if it has worked before", &["1m+", "1m 2", "1m"], Some(2)),
        ] {
            let mut choice = Choice::default();
            steps.iter().for_each(|step| update(&mut choice, step));
            assert_eq!(choice.address, expected.map(|last| [10, 5, 0, last].into()), "{case}");
        }
    }
}
