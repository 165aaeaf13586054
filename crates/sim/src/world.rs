//! Hosts, links, and the queue of future events.

mod cpu;
mod direction;
mod faults;
mod fingerprint;
mod host;
mod impairment;
mod input;
mod network;
mod old_bots;
mod pulse;
mod reach;
mod release;
mod route;
pub(crate) mod server;
mod service_check;
mod traffic;
mod uplink;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use canary_core::reach::Rules;
use canary_core::{
    Config, Core, Events, Failure, Labels, MemberView, NodeName, Now, Snapshot, Status, Target,
    Time, Wall,
};
use canary_old_bots::outside_gossip;
use fastrand::Rng;

pub use direction::{Clock, OneWay};
pub(crate) use fingerprint::Fingerprint;
use host::Host;
pub use host::Starvation;
pub use impairment::{Effect, Impairment, SPIKES_SHARE};
use input::Input;
pub use old_bots::OldBot;
pub use release::Release;
pub use route::{PARALLEL_LINKS, Router, Routers, Wire};
pub use traffic::Traffic;
pub use uplink::Line;

/// The world begins this long after the origin of its clock. This is longer than any retention.
const EPOCH: Duration = Duration::from_secs(400 * 24 * 3600);

/// Events later than this are nearly all timeouts, each later than the one before.
const LATE: Duration = Duration::from_secs(1);

/// The index of a host in its world.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct HostId(pub usize);

/// How packets travel between two hosts.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Link {
    /// One-way delay.
    pub delay: Duration,
    /// The largest additional delay. It is drawn for every message.
    pub jitter: Duration,
    /// Share of packets lost, from 0 to 1. TCP sends them again later.
    pub loss: f64,
    /// Share of requests that arrive twice, because something between the hosts sent them again.
    pub duplicate: f64,
    /// Share of messages that later ones overtake, within [`REORDERED_BY`].
    pub reorder: f64,
    /// Share of new connections that lose every packet, as if one of several parallel paths were
    /// broken.
    pub broken_ways: f64,
}

/// The largest delay of a reordered message.
pub const REORDERED_BY: Duration = Duration::from_millis(500);

impl Default for Link {
    fn default() -> Self {
        Self {
            delay: Duration::from_micros(500),
            jitter: Duration::from_micros(200),
            loss: 0.0,
            duplicate: 0.0,
            reorder: 0.0,
            broken_ways: 0.0,
        }
    }
}

#[derive(Debug)]
struct Event {
    host: HostId,
    run: u64,
    input: Input,
}

/// A world of hosts. Its seed determines the whole run.
#[derive(Debug)]
pub struct World {
    now: Time,
    rng: Rng,
    config: Config,
    /// The rules of the bots that start from now on.
    rules: Rules,
    /// The labels of checks that all bots know.
    /// Connections that these rules do not require are dropped.
    firewall: Option<Rules>,
    dropped_by_firewall: u64,
    link: Link,
    hosts: Vec<Host>,
    listening: BTreeMap<Target, HostId>,
    queue: BinaryHeap<Reverse<(Time, u64, usize)>>,
    /// Events that are [`LATE`], in order. Nearly all are timeouts of probes, which would otherwise
    /// stay in the queue for seconds.
    late: VecDeque<(Time, u64, Event)>,
    /// The events of the queue, which itself contains only their indexes.
    events: Vec<Option<Event>>,
    free: Vec<usize>,
    next_event: u64,
    /// Packets from the first to the second host are lost.
    cuts: BTreeSet<(HostId, HostId)>,
    /// Until when all packets between two hosts are lost. The smaller index comes first.
    breaks: BTreeMap<(HostId, HostId), Time>,
    /// How connections from the first to the second host fail.
    denials: BTreeMap<(HostId, HostId), Failure>,
    /// Links between two hosts that differ from the default. The smaller index comes first.
    ways: BTreeMap<(HostId, HostId), Link>,
    /// The largest packets that arrive from the first host at the second one.
    limits: BTreeMap<(HostId, HostId), u16>,
    impairments: Vec<Impairment>,
    uplinks: uplink::Uplinks,
    /// `None` if the hosts are connected directly, and trace no routes.
    routers: Option<Routers>,
    /// Faults of one direction, and the clocks with which bots find it.
    directions: direction::Directions,
    /// Whether new bots host old bots.
    hosts_old_bots: bool,
    services: service_check::Services,
    /// `None` if the bots have no pulse.
    pulses: Option<pulse::Pulses>,
    /// `None` unless the traffic between zones is counted.
    traffic: Option<traffic::Counter>,
    fingerprint: Fingerprint,
    /// The hash of the outputs of all cores; `None` unless it is wanted, because it costs more than
    /// everything else.
    outputs: Option<Fingerprint>,
}

impl World {
    /// Creates an empty world in which all links are alike.
    pub fn new(seed: u64, config: Config, link: Link) -> Self {
        Self {
            now: Time::ZERO + EPOCH,
            rng: Rng::with_seed(seed),
            config,
            rules: Rules::NONE,
            firewall: None,
            dropped_by_firewall: 0,
            link,
            hosts: Vec::new(),
            listening: BTreeMap::new(),
            queue: BinaryHeap::new(),
            late: VecDeque::new(),
            events: Vec::new(),
            free: Vec::new(),
            next_event: 0,
            cuts: BTreeSet::new(),
            breaks: BTreeMap::new(),
            denials: BTreeMap::new(),
            ways: BTreeMap::new(),
            limits: BTreeMap::new(),
            impairments: Vec::new(),
            uplinks: uplink::Uplinks::default(),
            routers: None,
            directions: direction::Directions::default(),
            hosts_old_bots: false,
            services: service_check::Services::default(),
            fingerprint: Fingerprint::default(),
            pulses: None,
            traffic: None,
            outputs: None,
        }
    }

    /// Adds a host with a running bot that joins at `seeds`. Host number `n` has the target
    /// `host-n:8081`.
    pub fn add(&mut self, name: &str, seeds: &[HostId]) -> HostId {
        let target = target_of(HostId(self.hosts.len()));
        self.add_at(name, target, seeds)
    }

    /// Adds `count` bots that join at the first three hosts.
    pub fn add_bots(&mut self, count: usize) {
        for index in self.len()..self.len() + count {
            self.add(&format!("bot-{index}"), &self.seeds_of(HostId(index)));
        }
    }

    /// The join targets of a host: those of the first three hosts that exist already, and to which
    /// the firewall lets it connect.
    pub fn seeds_of(&self, of: HostId) -> Vec<HostId> {
        let is_open = |seed: &HostId| *seed == of || !self.is_walled_off(of, *seed);
        self.ids().filter(is_open).take(3).filter(|seed| *seed != of).collect()
    }

    /// The same on an island.
    pub fn add_on(&mut self, name: &str, seeds: &[HostId], island: u32) -> HostId {
        let id = self.add_host(name, target_of(HostId(self.hosts.len())));
        self.hosts[id.0].island = island;
        self.start(id, seeds);
        id
    }

    /// The same at another target, which a crashed host may have used before.
    pub fn add_at(&mut self, name: &str, target: Target, seeds: &[HostId]) -> HostId {
        let id = self.add_host(name, target);
        self.start(id, seeds);
        id
    }

    /// The same with labels.
    pub fn add_labelled(&mut self, name: &str, labels: Labels, seeds: &[HostId]) -> HostId {
        let id = self.add_stopped(name, labels);
        self.start(id, seeds);
        id
    }

    /// Adds a host with labels, on which no bot runs yet.
    pub fn add_stopped(&mut self, name: &str, labels: Labels) -> HostId {
        let id = self.add_host(name, target_of(HostId(self.hosts.len())));
        self.hosts[id.0].labels = labels;
        id
    }

    fn add_host(&mut self, name: &str, target: Target) -> HostId {
        let id = HostId(self.hosts.len());
        let name = name.parse().expect("a scenario's names are valid");
        self.hosts.push(Host::new(name, target));
        id
    }

    /// Starts a process on a host that has none, at the host's present target.
    pub fn start(&mut self, id: HostId, seeds: &[HostId]) {
        self.start_with(id, seeds, |core| core);
    }

    /// The same with further options of its core.
    pub fn start_with(&mut self, id: HostId, seeds: &[HostId], options: impl FnOnce(Core) -> Core) {
        let now = self.now_of(id);
        let seed = self.rng.u64(..);
        let seeds = seeds.iter().map(|seed| self.hosts[seed.0].target.clone()).collect();
        let host = &mut self.hosts[id.0];
        let mut core = Core::new(
            self.config.clone(),
            host.name.clone(),
            host.target.clone(),
            host.labels.clone(),
            seed,
            now,
        );
        core = options(core.with_rules(self.rules.clone(), true));
        if self.hosts_old_bots {
            core = core.with_outside_gossip(outside_gossip(&self.config));
        }
        if self.routers.is_some() {
            core = core.with_routes();
        }
        core.handle_seeds(seeds, now);
        host.begin_run();
        host.core = Some(core);
        self.listening.insert(host.target.clone(), id);
        self.begin_hosting(id);
        self.plan_checks(id);
        self.drain(id);
    }

    /// Sets the release of the next process that starts on a host.
    pub fn set_release(&mut self, id: HostId, release: Release) {
        self.hosts[id.0].release = release;
    }

    /// How many rows from hosts of the next release have reached a running bot without the
    /// additions of that release.
    pub fn rows_cut_short(&self) -> usize {
        let next = self.hosts.iter().filter(|host| host.release == Release::Next);
        let next: BTreeSet<_> = next.map(|host| &host.name).collect();
        let members = self.snapshots().flat_map(|snapshot| snapshot.members);
        let rows = members.filter(|member| next.contains(&member.record.name));
        let frames = rows.filter_map(|member| member.row).map(|row| Arc::clone(row.frame()));
        frames.filter(|frame| !frame.sections().any(|(kind, _)| kind == release::FUTURE)).count()
    }

    /// Time since the world began.
    pub fn elapsed(&self) -> Duration {
        self.now.since(Time::ZERO + EPOCH)
    }

    /// All hosts, with or without a running bot.
    pub fn ids(&self) -> impl Iterator<Item = HostId> + use<> {
        (0..self.hosts.len()).map(HostId)
    }

    /// All hosts with a running bot, paused ones included.
    pub fn running(&self) -> impl Iterator<Item = HostId> + '_ {
        self.ids().filter(|id| self.hosts[id.0].core.is_some())
    }

    /// The snapshots of all running bots.
    pub fn snapshots(&self) -> impl Iterator<Item = Snapshot> + '_ {
        self.ids().filter_map(|id| self.snapshot(id))
    }

    /// The names of all running bots.
    pub fn running_names(&self) -> BTreeSet<NodeName> {
        self.running().map(|id| self.name(id).clone()).collect()
    }

    /// The name of a host.
    pub fn name(&self, id: HostId) -> &NodeName {
        &self.hosts[id.0].name
    }

    /// Whether the bot ended because its name was taken.
    pub fn refused_name(&self, id: HostId) -> bool {
        self.hosts[id.0].refused_name
    }

    /// The snapshot of the bot on a host; `None` if none runs.
    pub fn snapshot(&self, id: HostId) -> Option<Snapshot> {
        self.hosts[id.0].core.as_ref().map(|core| core.snapshot(self.now_of(id)))
    }

    /// Hosts whose process ended without a goodbye and has not started again. A host whose address
    /// another one now uses is left out.
    pub fn crashed(&self) -> BTreeSet<NodeName> {
        let is_crashed = |host: &&Host| {
            !host.runs() && !host.left && !host.refused_name && !self.is_taken(&host.target)
        };
        self.hosts.iter().filter(is_crashed).map(|host| host.name.clone()).collect()
    }

    fn is_taken(&self, target: &Target) -> bool {
        self.listening.get(target).is_some_and(|id| self.hosts[id.0].runs())
    }

    /// Nodes that the bot of a host misses: it expects them, but considers them dead.
    pub fn misses(&self, id: HostId) -> BTreeSet<NodeName> {
        let snapshot = self.snapshot(id);
        let members = snapshot.iter().flat_map(Snapshot::nodes);
        let dead = members.filter(|member| member.status == Status::Dead);
        dead.map(|member| member.record.name.clone()).collect()
    }

    /// The state of another node, as known to the bot of a host; `None` if no bot runs, or if it
    /// does not know the name.
    pub fn member(&self, id: HostId, name: &NodeName) -> Option<MemberView> {
        self.hosts[id.0].core.as_ref()?.member(name)
    }

    /// The longest interval between two whole rows of any bot.
    pub fn publish_interval(&self) -> Duration {
        self.snapshots().map(|snapshot| snapshot.publish_interval).max().unwrap_or_default()
    }

    /// Recent events of the bot on a host, and the host's clocks; `None` if no bot runs.
    pub fn events(&self, id: HostId) -> Option<(&Events, Now)> {
        self.hosts[id.0].core.as_ref().map(|core| (core.events(), self.now_of(id)))
    }

    /// Bytes of gossip sent by all hosts so far, in the packed form.
    pub fn gossip_bytes(&self) -> u64 {
        self.hosts.iter().map(|host| host.gossip_sent).sum()
    }

    /// Bytes of gossip that one host sent so far.
    pub fn gossip_bytes_of(&self, id: HostId) -> u64 {
        self.hosts[id.0].gossip_sent
    }

    /// The number of hosts, with or without a running bot.
    pub fn len(&self) -> usize {
        self.hosts.len()
    }

    /// Whether there is no host yet.
    pub fn is_empty(&self) -> bool {
        self.hosts.is_empty()
    }

    /// The host's target.
    pub fn target(&self, id: HostId) -> &Target {
        &self.hosts[id.0].target
    }

    /// Whether the host's bot runs, and is neither paused nor starved.
    pub fn runs_freely(&self, id: HostId) -> bool {
        let host = &self.hosts[id.0];
        host.core.is_some() && !host.paused && host.starved.is_none()
    }

    /// Whether the process of a host is stopped.
    pub fn is_paused(&self, id: HostId) -> bool {
        self.hosts[id.0].paused
    }

    /// A hash of everything that happened. Equal runs have equal hashes.
    pub fn fingerprint(&self) -> u64 {
        self.fingerprint.value()
    }

    /// Starts to hash all outputs of the cores.
    pub(crate) fn hash_outputs(&mut self) {
        self.outputs = Some(Fingerprint::default());
    }

    /// The hash of all outputs of the cores, if they are hashed.
    pub(crate) fn outputs(&self) -> Fingerprint {
        self.outputs.unwrap_or_default()
    }

    /// The clocks of a host.
    fn now_of(&self, id: HostId) -> Now {
        let wall = self.wall().unix_millis().saturating_add_signed(self.hosts[id.0].wall_ahead);
        Now { time: self.now, wall: Wall::from_unix_millis(wall) }
    }

    /// The wall-clock time of a host whose clock was not changed.
    pub fn wall(&self) -> Wall {
        Wall::from_unix_millis(1_700_000_000_000 + self.elapsed().as_millis() as u64)
    }

    /// Runs the simulation for `duration`.
    pub fn run(&mut self, duration: Duration) {
        let end = self.now + duration;
        while let Some(due) =
            self.pulses.as_ref().map(|pulses| pulses.due).filter(|due| *due <= end)
        {
            self.run_events(due);
            self.beat();
        }
        self.run_events(end);
    }

    fn run_events(&mut self, end: Time) {
        while let Some((at, sequence, event)) = self.next_until(end) {
            self.now = at;
            self.fingerprint.add_number(at.micros() ^ sequence ^ event.host.0 as u64);
            if event.input.sender().is_some_and(|sender| !self.linked(sender, event.host)) {
                // The link broke while the packet was on its way.
                continue;
            }
            match event.input {
                input if self.hosts[event.host.0].run == event.run => {
                    self.give(event.host, input);
                }
                Input::ProbeRequest(request) => self.reset_probe(request),
                _ => {}
            }
        }
        self.now = end;
    }

    /// Takes the next event, if it is due by `end`.
    fn next_until(&mut self, end: Time) -> Option<(Time, u64, Event)> {
        let queued = self.queue.peek().map(|Reverse((at, sequence, _))| (*at, *sequence));
        let late = self.late.front().map(|(at, sequence, _)| (*at, *sequence));
        let next = queued.into_iter().chain(late).min().filter(|(at, _)| *at <= end)?;
        if late == Some(next) {
            return self.late.pop_front();
        }
        let Reverse((at, sequence, position)) = self.queue.pop()?;
        self.free.push(position);
        let event = self.events[position].take().expect("a place in the queue has its event");
        Some((at, sequence, event))
    }

    /// Runs the simulation until `done`, at most for `limit`. Returns how long it took.
    pub fn run_until(
        &mut self,
        limit: Duration,
        mut done: impl FnMut(&Self) -> bool,
    ) -> Option<Duration> {
        const STEP: Duration = Duration::from_millis(50);
        let begin = self.now;
        while !done(self) {
            if self.now.since(begin) >= limit {
                return None;
            }
            self.run(STEP);
        }
        Some(self.now.since(begin))
    }

    /// The number of processes that have run on a host.
    pub fn run_of(&self, id: HostId) -> u64 {
        self.hosts[id.0].run
    }

    /// Whether the host's wall clock was never changed, or was set back to the right time.
    pub fn wall_clock_is_true(&self, id: HostId) -> bool {
        self.hosts[id.0].wall_ahead == 0
    }

    fn schedule(&mut self, at: Time, host: HostId, input: Input) {
        let run = self.hosts[host.0].run;
        self.schedule_for(at, host, run, input);
    }

    fn schedule_for(&mut self, at: Time, host: HostId, run: u64, input: Input) {
        self.next_event += 1;
        let event = Event { host, run, input };
        if at.since(self.now) > LATE && self.late.back().is_none_or(|(last, ..)| *last <= at) {
            return self.late.push_back((at, self.next_event, event));
        }
        let event = Some(event);
        let position = match self.free.pop() {
            Some(position) => {
                self.events[position] = event;
                position
            }
            None => {
                self.events.push(event);
                self.events.len() - 1
            }
        };
        self.queue.push(Reverse((at, self.next_event, position)));
    }
}

fn set_or_remove<K: Ord, V>(map: &mut BTreeMap<K, V>, key: K, value: Option<V>) {
    match value {
        Some(value) => map.insert(key, value),
        None => map.remove(&key),
    };
}

/// The target of host number `id`.
pub fn target_of(id: HostId) -> Target {
    Target::new(&format!("host-{}", id.0), 8081).expect("a host's number makes a valid target")
}
