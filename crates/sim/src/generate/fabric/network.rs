//! A fabric of leaves and spines with one fault, and the packets that pass it.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use canary_core::{Flow, Hop, Trace, TraceEnd, stable_hash};
use fastrand::Rng;

/// A router.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Switch {
    /// The router of a rack.
    Leaf(u8),
    /// One of the parallel routers between the racks.
    Spine(u8),
}

/// The address with which routers answer a trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answers {
    /// That of the interface at which the packet arrived. Each link has a subnet with a prefix of 30.
    Inbound,
    /// The same with a prefix of 31.
    InboundDense,
    /// The same, but the addresses of a link have nothing in common.
    InboundScattered,
    /// One address for all links between routers.
    Loopback,
    /// That of the interface at which the answer leaves, as Linux does by default.
    Outbound,
}

/// How leaves choose the spine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Balancing {
    /// By the ports, for each direction on its own.
    ByFlow,
    /// By the ports, alike for both directions.
    Symmetric,
    /// By the ports, with a hash such as a CRC, so that the spine there decides the spine back.
    Linear,
    /// By chance for each packet. A NAT that changes the ports has the same effect.
    ByPacket,
}

/// Something that loses packets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lossy {
    /// One direction of a link.
    Wire {
        /// The router that sends.
        from: Switch,
        /// The router that receives.
        to: Switch,
    },
    /// A router.
    Router(Switch),
    /// The cable of the host with this number.
    Cable(usize),
}

/// The network of one case.
#[derive(Clone, Debug)]
pub struct Fabric {
    /// All chance in it follows from this.
    pub seed: u64,
    /// The number of racks.
    pub leaves: u8,
    /// The number of spines.
    pub spines: u8,
    /// The hosts in each rack.
    pub rack_size: usize,
    /// Whether the hosts have the label of their rack.
    pub has_labels: bool,
    /// How its routers answer.
    pub answers: Answers,
    /// Whether the spines are no hops of a trace, as with MPLS.
    pub hides_spines: bool,
    /// How they choose a link.
    pub balancing: Balancing,
    /// The routers that never answer.
    pub silent: BTreeSet<Switch>,
    /// The share of packets that each path loses without the fault.
    pub baseline_loss: f64,
    /// The fault.
    pub lossy: Vec<Lossy>,
    /// The share of packets that it loses.
    pub loss: f64,
}

/// The two hosts and the source port of a connection.
#[derive(Clone, Copy, Debug)]
pub(super) struct Connection {
    pub(super) from: usize,
    pub(super) to: usize,
    pub(super) port: u16,
}

impl Fabric {
    /// Draws a fabric with one lossy link or router.
    pub fn draw(seed: u64) -> Self {
        use Answers::{Inbound, InboundDense, InboundScattered, Loopback, Outbound};
        let rng = &mut Rng::with_seed(mix(seed));
        let answers = [Inbound, Inbound, InboundDense, InboundScattered, Loopback, Outbound];
        let mut fabric = Self {
            seed,
            leaves: rng.u8(2..=12),
            spines: rng.u8(2..=4),
            rack_size: rng.usize(2..=6),
            has_labels: rng.bool(),
            hides_spines: false,
            answers: answers[rng.usize(..answers.len())],
            balancing: if rng.u8(..5) == 0 { Balancing::Symmetric } else { Balancing::ByFlow },
            silent: BTreeSet::new(),
            baseline_loss: if rng.bool() { 0.0 } else { 0.001 },
            lossy: Vec::new(),
            loss: 0.02 * 15_f64.powf(rng.f64()),
        };
        let silent_share = if rng.bool() { 0.2 } else { 0.0 };
        fabric.silent = fabric.switches().filter(|_| rng.f64() < silent_share).collect();
        let leaf = Switch::Leaf(rng.u8(..fabric.leaves));
        let spine = Switch::Spine(rng.u8(..fabric.spines));
        let up = Lossy::Wire { from: leaf, to: spine };
        let down = Lossy::Wire { from: spine, to: leaf };
        fabric.lossy = match rng.u8(..8) {
            0..3 => vec![up, down],
            3 => vec![up],
            4 => vec![down],
            5 | 6 => vec![Lossy::Router(spine)],
            _ => vec![Lossy::Router(leaf)],
        };
        fabric
    }

    fn switches(&self) -> impl Iterator<Item = Switch> + use<> {
        (0..self.leaves).map(Switch::Leaf).chain((0..self.spines).map(Switch::Spine))
    }

    pub(super) fn hosts(&self) -> usize {
        usize::from(self.leaves) * self.rack_size
    }

    pub(super) fn leaf_of(&self, host: usize) -> u8 {
        (host / self.rack_size) as u8
    }

    /// The address of a router on its link to another one. Without one, it is that towards its hosts.
    fn address(&self, router: Switch, neighbour: Option<Switch>) -> IpAddr {
        let (leaf, spine) = match (router, neighbour) {
            (Switch::Leaf(leaf), Some(Switch::Spine(spine)))
            | (Switch::Spine(spine), Some(Switch::Leaf(leaf))) => (leaf, spine),
            (Switch::Leaf(number) | Switch::Spine(number), _) => return [10, 0, number, 1].into(),
        };
        let link = leaf * self.spines + spine;
        let is_spine = u8::from(router == Switch::Spine(spine));
        match self.answers {
            Answers::Inbound | Answers::Outbound => [10, 1, 0, link * 4 + 1 + is_spine].into(),
            Answers::InboundDense => [10, 1, 0, link * 2 + is_spine].into(),
            Answers::InboundScattered => [10, 1 + is_spine, link, 7].into(),
            Answers::Loopback if is_spine == 1 => [10, 1, 0, spine + 1].into(),
            Answers::Loopback => [10, 1, 0, self.spines + leaf + 1].into(),
        }
    }

    /// The router that has an address.
    pub(super) fn owner(&self, address: IpAddr) -> Option<Switch> {
        self.switches().find(|router| {
            let is_leaf = matches!(router, Switch::Leaf(_));
            let others =
                self.switches().filter(|other| matches!(other, Switch::Leaf(_)) != is_leaf);
            let mut neighbours = others.map(Some).chain(is_leaf.then_some(None));
            neighbours.any(|neighbour| self.address(*router, neighbour) == address)
        })
    }

    /// The routers from one rack to another. `key` stands for the addresses and ports of the packet.
    fn way(&self, [from, to]: [u8; 2], key: u64, rng: &mut Rng) -> Vec<Switch> {
        if from == to {
            return Vec::new();
        }
        let spine = match self.balancing {
            Balancing::ByFlow => mix(mix(key) ^ u64::from(from)) >> 8,
            Balancing::Symmetric => mix(key) >> 8,
            Balancing::Linear => (mix(key) >> 8) + u64::from(from),
            Balancing::ByPacket => rng.u64(..),
        };
        let spine = (spine % u64::from(self.spines)) as u8;
        vec![Switch::Leaf(from), Switch::Spine(spine), Switch::Leaf(to)]
    }

    /// The routers there and back.
    fn ways(&self, Connection { from, to, port }: Connection, rng: &mut Rng) -> [Vec<Switch>; 2] {
        let key = (from as u64) << 32 | (to as u64) << 16 | u64::from(port);
        let [from, to] = [from, to].map(|host| self.leaf_of(host));
        [[from, to], [to, from]].map(|racks| self.way(racks, key, rng))
    }

    /// Whether a packet from or to some hosts passes these routers.
    fn passes(&self, way: &[Switch], hosts: &[usize], rng: &mut Rng) -> bool {
        let mut met = self.lossy.iter().filter(|lossy| match **lossy {
            Lossy::Wire { from, to } => way.windows(2).any(|step| step == [from, to]),
            Lossy::Router(router) => way.contains(&router),
            Lossy::Cable(host) => hosts.contains(&host),
        });
        met.all(|_| rng.f64() >= self.loss) && rng.f64() >= self.baseline_loss
    }

    /// Whether an attempt to connect is answered.
    pub(super) fn connects(&self, connection: Connection, rng: &mut Rng) -> bool {
        let hosts = [connection.from, connection.to];
        self.ways(connection, rng).iter().all(|way| self.passes(way, &hosts, rng))
    }

    /// The address that answers a packet which ends at the hop with this index.
    fn answer(&self, connection: Connection, index: usize, rng: &mut Rng) -> Option<IpAddr> {
        let [there, _] = self.ways(connection, rng);
        let there = &there[..=index];
        // An answer has no ports, so all answers of a router to one host take the same links.
        let back = match there {
            [Switch::Leaf(first), _, Switch::Leaf(last)] => {
                self.way([*last, *first], connection.from as u64, rng)
            }
            _ => there.iter().rev().copied().collect(),
        };
        let neighbour = match self.answers {
            Answers::Outbound => back.get(1),
            _ => there.iter().rev().nth(1),
        };
        let arrives = [there, &back].iter().all(|way| self.passes(way, &[connection.from], rng));
        (arrives && !self.silent.contains(&there[index]))
            .then(|| self.address(there[index], neighbour.copied()))
    }

    /// A trace as the prober makes it: it gives up after three packets without an answer and a last
    /// one, and tries once more whether the last silent hops exist.
    pub(super) fn trace(&self, connection: Connection, flow: Flow, rng: &mut Rng) -> Trace {
        let routers = self.ways(connection, rng)[0].len();
        let mut hops = Vec::new();
        let mut silent = 0;
        let end = loop {
            if hops.len() < routers && silent < 3 {
                let address = self.answer(connection, hops.len(), rng);
                silent = if address.is_some() { 0 } else { silent + 1 };
                hops.push(address.map(|address| Hop { address, rtt: Duration::ZERO }));
            } else if self.connects(connection, rng) {
                break TraceEnd::Reached;
            } else if silent >= 3 {
                break TraceEnd::Silent;
            } else {
                hops.push(None);
                silent += 1;
            }
        };
        let answered = hops.len() - silent;
        let other = Connection { port: rng.u16(..), ..connection };
        if end == TraceEnd::Silent || answered == routers && self.connects(other, rng) {
            hops.truncate(answered);
        }
        if self.hides_spines && hops.len() > 1 {
            hops.remove(1);
        }
        Trace { flow, is_of_failure: false, others_work: false, hops, end }
    }
}

fn mix(key: u64) -> u64 {
    Rng::with_seed(stable_hash(key.to_le_bytes().into_iter())).u64(..)
}
