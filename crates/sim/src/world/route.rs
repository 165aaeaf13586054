//! Routers between zones: parallel links, firewalls, and how routers answer traces.
//!
//! Each zone has an inner router and a border router, with four parallel links between them. The
//! border routers are connected to each other. So a packet to another zone passes four routers:
//!
//! ```text
//! host ── inner ══ border ── border ══ inner ── host
//! ```
//!
//! If there are core routers, one of them stands between the border routers.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use canary_core::limits::Rate;
use canary_core::{
    Bucket, BurstId, Failure, Flow, Hop, PortResult, Target, Time, Trace, TraceEnd, TraceId,
};
use fastrand::Rng;

use super::input::Input;
use super::{HostId, World};

/// Parallel links between the two routers of a zone.
pub const PARALLEL_LINKS: u8 = 4;
/// The ports that a kernel chooses for outgoing connections.
const SOURCE_PORTS: std::ops::Range<u16> = 32_768..61_000;
/// How long a trace takes that gets no answer at its end.
const SILENT_TRACE: Duration = Duration::from_secs(2);

/// A router of a zone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Router {
    /// The router of the hosts.
    Inner(usize),
    /// The router to other zones.
    Border(usize),
    /// One of the parallel routers between all zones.
    Core(u8),
}

/// One direction of one of the parallel links of a zone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Wire {
    /// The zone.
    pub zone: usize,
    /// The number of the link.
    pub link: u8,
    /// Whether it carries the packets that leave the zone.
    pub is_outbound: bool,
}

impl Router {
    /// The address with which it answers packets that did not arrive by a parallel link.
    pub fn address(self) -> IpAddr {
        match self {
            Self::Inner(zone) => [10, zone as u8, 0, 1].into(),
            Self::Border(zone) => [10, zone as u8, 2, 1].into(),
            Self::Core(number) => [10, 199, 0, number + 1].into(),
        }
    }
}

impl Wire {
    /// The address with which the router at its end answers.
    pub fn address(self) -> IpAddr {
        [10, self.zone as u8, if self.is_outbound { 1 } else { 3 }, self.link + 1].into()
    }
}

/// The routers of a world, and their faults.
#[derive(Debug)]
pub struct Routers {
    /// Wires that lose all packets.
    pub broken: BTreeSet<Wire>,
    /// How many core routers there are.
    pub cores: u8,
    /// Routers that lose all packets.
    pub dead: BTreeSet<Router>,
    /// Routers that forward nothing, and report this.
    pub rejecting: BTreeSet<Router>,
    /// Routers that never answer a trace.
    pub silent: BTreeSet<Router>,
    /// How many answers a router sends a second, to all hosts together.
    pub answers_max: Option<f64>,
    /// Whether firewalls refuse a connection with an ICMP message, and not with a TCP reset.
    pub reports_refusals: bool,
    /// The zone of each host. Later hosts are in the last one.
    zones: Vec<usize>,
    answers: BTreeMap<Router, Bucket>,
    /// A generator of their own, so that a run without faults of routers does not depend on them.
    rng: Rng,
}

/// The packets of one direction of a connection.
#[derive(Clone, Copy, Debug)]
struct Packet {
    from: HostId,
    to: HostId,
    /// The port that the client chose.
    port: u16,
}

impl Packet {
    fn answer(self) -> Self {
        Self { from: self.to, to: self.from, ..self }
    }
}

impl Routers {
    fn zone(&self, host: HostId) -> usize {
        self.zones.get(host.0).or(self.zones.last()).copied().unwrap_or_default()
    }

    /// The routers on the way of a packet, each with the parallel link that leads to it.
    fn way(&self, Packet { from, to, port }: Packet) -> Vec<(Router, Option<Wire>)> {
        let (here, there) = (self.zone(from), self.zone(to));
        if here == there {
            return vec![(Router::Inner(here), None)];
        }
        let mut hash =
            Rng::with_seed((from.0 as u64) << 40 | (to.0 as u64) << 16 | u64::from(port));
        let mut wire =
            |zone, is_outbound| Wire { zone, link: hash.u8(..PARALLEL_LINKS), is_outbound };
        let mut way = vec![
            (Router::Inner(here), None),
            (Router::Border(here), Some(wire(here, true))),
            (Router::Border(there), None),
            (Router::Inner(there), Some(wire(there, false))),
        ];
        if self.cores > 0 {
            way.insert(2, (Router::Core(hash.u8(..self.cores)), None));
        }
        way
    }

    fn is_broken(&self, router: Router, wire: Option<Wire>) -> bool {
        self.dead.contains(&router) || wire.is_some_and(|wire| self.broken.contains(&wire))
    }

    /// How a packet fails on its way; `None` if it arrives.
    fn stops(&self, packet: Packet) -> Option<Failure> {
        self.way(packet).into_iter().find_map(|(router, wire)| match () {
            () if self.is_broken(router, wire) => Some(Failure::Timeout),
            () if self.rejecting.contains(&router) => Some(Failure::Unreachable),
            () => None,
        })
    }

    /// How a connection fails at the routers; `None` if it passes them in both directions.
    fn failure(&self, packet: Packet) -> Option<Failure> {
        if self.broken.is_empty() && self.dead.is_empty() && self.rejecting.is_empty() {
            return None;
        }
        self.stops(packet).or_else(|| self.stops(packet.answer()).map(|_| Failure::Timeout))
    }

    /// Whether the router at this index of the way answers a packet that ends there.
    fn answers(&mut self, packet: Packet, index: usize, router: Router, now: Time) -> bool {
        // The answer has no ports, so all answers of one router to one host take the same links.
        let sender = self.zones.iter().position(|zone| *zone == self.zone(packet.to));
        let from = HostId(sender.unwrap_or_default());
        let back = self.way(Packet { from, to: packet.from, port: index as u16 });
        let is_lost =
            back[back.len() - index..].iter().any(|(router, wire)| self.is_broken(*router, *wire));
        let has_budget = self.answers_max.is_none_or(|per_second| {
            let new = || Bucket::new(Rate { per_second, burst: per_second }, now);
            self.answers.entry(router).or_insert_with(new).take(1.0, now)
        });
        has_budget && !is_lost && !self.silent.contains(&router)
    }

    /// The routers that answer a trace, and its end if a router stops it.
    fn trace(&mut self, packet: Packet, now: Time) -> (Vec<Option<Hop>>, Option<TraceEnd>) {
        let mut hops = Vec::new();
        for (index, (router, wire)) in self.way(packet).into_iter().enumerate() {
            if self.is_broken(router, wire) {
                return (hops, Some(TraceEnd::Silent));
            }
            let address = wire.map_or(router.address(), Wire::address);
            let hop = Hop { address, rtt: Duration::from_micros(200) * (index as u32 + 1) };
            hops.push(self.answers(packet, index, router, now).then_some(hop));
            if self.rejecting.contains(&router) {
                return (hops, Some(TraceEnd::Rejected(address)));
            }
        }
        (hops, None)
    }

    fn any_port(&mut self) -> u16 {
        self.rng.u16(SOURCE_PORTS)
    }
}

fn address_of(host: HostId) -> SocketAddr {
    ([10, 200, (host.0 >> 8) as u8, host.0 as u8], 8081).into()
}

impl World {
    /// Puts routers between the hosts, which are in these zones. Bots that start from now on trace
    /// routes.
    pub fn add_routers(&mut self, zones: &[usize], seed: u64) {
        self.routers = Some(Routers {
            broken: BTreeSet::new(),
            cores: 0,
            dead: BTreeSet::new(),
            rejecting: BTreeSet::new(),
            silent: BTreeSet::new(),
            answers_max: None,
            reports_refusals: false,
            zones: zones.to_vec(),
            answers: BTreeMap::new(),
            rng: Rng::with_seed(seed),
        });
    }

    /// The routers, to break and to repair them.
    ///
    /// # Panics
    ///
    /// If the world has none.
    pub fn routers(&mut self) -> &mut Routers {
        self.routers.as_mut().expect("the world has routers")
    }

    /// Whether the routers pass the packets of a connection.
    pub(super) fn routes(&self, from: HostId, to: HostId, port: u16) -> bool {
        self.routers
            .as_ref()
            .is_none_or(|routers| routers.failure(Packet { from, to, port }).is_none())
    }

    /// Opens a connection: its ports, and how it fails at the routers. `None` without routers.
    pub(super) fn open_flow(
        &mut self,
        from: HostId,
        to: HostId,
    ) -> Option<(Flow, Option<Failure>)> {
        let routers = self.routers.as_mut()?;
        let port = routers.any_port();
        let flow = Flow { source_port: port, target: address_of(to) };
        Some((flow, routers.failure(Packet { from, to, port })))
    }

    /// How a connection fails for other reasons than the routers; `None` if it works.
    fn failure_beyond_routers(&mut self, from: HostId, to: HostId) -> Option<Failure> {
        let link = self.way(from, to);
        let rng = &mut self.routers().rng;
        let is_lost =
            [link.loss, link.loss, link.broken_ways].iter().any(|share| rng.f64() < *share);
        let barred = self.hosts[from.0].barred.or(self.hosts[to.0].barred);
        let lost = (is_lost || !self.linked(from, to)).then_some(Failure::Timeout);
        lost.or(self.denied(from, to)).or(barred)
    }

    pub(super) fn trace(&mut self, from: HostId, id: TraceId, target: &Target, flow: Option<Flow>) {
        let Some(to) = self.listening.get(target).copied() else {
            let result = Err("no host has this address".to_owned());
            return self.schedule(self.now, from, Input::Trace { id, result });
        };
        let (now, is_cut_off) = (self.now, self.hosts[from.0].silent);
        let beyond = self.failure_beyond_routers(from, to);
        let is_blocked = self.blocked(from, to).is_some();
        let routers = self.routers();
        let port = flow.map_or_else(|| routers.any_port(), |flow| flow.source_port);
        let packet = Packet { from, to, port };
        let (mut hops, stopped) = if is_cut_off {
            (Vec::new(), Some(TraceEnd::Silent))
        } else {
            routers.trace(packet, now)
        };
        let end = stopped.unwrap_or(match routers.failure(packet).or(beyond) {
            Some(Failure::Timeout | Failure::Unreachable) => TraceEnd::Silent,
            Some(Failure::Refused) if is_blocked && routers.reports_refusals => {
                let router = hops.iter().flatten().next_back();
                TraceEnd::Rejected(router.map_or(address_of(to).ip(), |hop| hop.address))
            }
            Some(Failure::Refused) => TraceEnd::Refused,
            _ => TraceEnd::Reached,
        });
        let taken = if end == TraceEnd::Silent { SILENT_TRACE } else { Duration::from_millis(5) };
        if !matches!(end, TraceEnd::Reached | TraceEnd::Refused) {
            while hops.pop_if(|hop| hop.is_none()).is_some() {}
        }
        let is_of_failure = flow.is_some();
        let flow = Flow { source_port: port, target: address_of(to) };
        let trace = Trace { flow, is_of_failure, others_work: false, hops, end };
        self.schedule(now + taken, from, Input::Trace { id, result: Ok(trace) });
    }

    pub(super) fn burst(
        &mut self,
        from: HostId,
        id: BurstId,
        target: &Target,
        source_ports: &[u16],
        patience: Duration,
    ) {
        let to = self.listening.get(target).copied();
        let mut results = Vec::new();
        for wanted in source_ports {
            let port = if *wanted == 0 { self.routers().any_port() } else { *wanted };
            let is_answered = to.is_none_or(|to| {
                let failure = self.routers().failure(Packet { from, to, port });
                let failure = failure.or_else(|| self.failure_beyond_routers(from, to));
                !matches!(failure, Some(Failure::Timeout | Failure::Unreachable))
            });
            results.push(PortResult { source_port: port, is_answered });
        }
        self.schedule(self.now + patience, from, Input::Burst { id, results });
    }
}
