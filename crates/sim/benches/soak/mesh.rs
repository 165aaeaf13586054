//! The bots of the soak, the faults that they meet, and the receiver of their alerts.

use std::time::Duration;

use canary_alerts::Notification;
use canary_core::{Config, Failure, Labels, ServiceCheck};
use canary_insight::{Assessment, Culprit, Group, Kind};
use canary_sim::bots::{Behaviour, Bots, Pager};
use canary_sim::{Clock, HostId, Link, World, target_of};

use crate::history::{Archive, Disk};

/// The zone of each host.
pub(crate) const ZONES: [&str; 5] = ["a", "a", "a", "b", "b"];
/// The first three bots are the join targets, and never restart. This one restarts under its name.
pub(crate) const RESTARTING: HostId = HostId(3);
/// This host gets the new names.
pub(crate) const RENAMED: HostId = HostId(4);
const SERVICE: &str = "tcp:10.0.0.9:5672";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    /// The bot is killed.
    Crash(HostId),
    /// The bot stands still.
    Freeze(HostId),
    /// The link of the host is down.
    Link(HostId),
    /// All packets between two hosts are lost.
    Path(HostId, HostId),
    /// The zones are cut off from each other, and both reach the receiver.
    Zones,
    /// A checked service refuses connections.
    Service,
}

pub(crate) struct Mesh {
    pub(crate) world: World,
    bots: Bots,
    pub(crate) archives: Vec<Archive>,
    /// The messages that the receiver got in the present step.
    pub(crate) messages: Vec<Notification>,
    pub(crate) new_names: usize,
}

fn service() -> ServiceCheck {
    SERVICE.parse().unwrap()
}

impl Mesh {
    pub(crate) fn start(seed: u64) -> Self {
        // With the usual intervals and a pulse, a run takes several times as long.
        let config = Config {
            probe_interval: Duration::from_secs(10),
            gossip_interval: Duration::from_secs(4),
            publish_interval: Duration::from_secs(30),
            ..Config::default()
        };
        // A good network loses a packet in 10,000.
        let mut world = World::new(seed, config, Link { loss: 1e-4, ..Link::default() });
        let mut bots = Bots::new(vec![Pager::new(1, Behaviour::Chat)]);
        let mut archives = Vec::new();
        for (index, zone) in ZONES.into_iter().enumerate() {
            let labels = Labels::new([("zone".to_owned(), zone.to_owned())]).unwrap();
            let seeds = world.seeds_of(HostId(index));
            let host = world.add_labelled(&format!("bot-{index}"), labels, &seeds);
            world.set_clock(host, Clock { ahead_micros: 0, drift_ppm: 10 * index as i32 });
            world.set_checks(host, vec![service()]);
            bots.give_directory(host);
            bots.attach(&world, host);
            archives.push(Archive::open(Disk::default(), world.wall()));
        }
        Self { world, bots, archives, messages: Vec::new(), new_names: 0 }
    }

    /// Lets time pass, and then lets each bot look at its snapshot.
    pub(crate) fn step(&mut self, duration: Duration) {
        self.world.run(duration);
        self.bots.observe(&mut self.world);
        self.messages.extend(self.bots.pagers[0].messages.drain(..).map(|message| message.alert));
        // The receiver is on the same heap as the bots.
        self.bots.pagers[0].confirmed.clear();
        self.record();
    }

    fn record(&mut self) {
        for host in self.world.ids().filter(|host| self.world.runs_freely(*host)) {
            self.archives[host.0].record(&self.world.snapshot(host).unwrap());
        }
    }

    /// The latest assessment of each running bot.
    pub(crate) fn assessments(&self) -> impl Iterator<Item = &Assessment> {
        self.world.running().filter_map(|host| self.bots.assessment(host))
    }

    /// Runs until the next minute begins. Only then do the bots look for incidents.
    pub(crate) fn calm_minute(&mut self) {
        // The history needs a snapshot every 20 s, and one at the end of each minute.
        for second in [15, 30, 45, 59] {
            let passed = Duration::from_millis(self.world.wall().unix_millis() % 60_000);
            self.world.run(Duration::from_secs(second).saturating_sub(passed));
            self.record();
        }
        self.step(Duration::from_secs(1));
    }

    /// Starts the next bot of a host, with its files.
    pub(crate) fn restart(&mut self, host: HostId) {
        let seeds = self.world.seeds_of(host);
        self.bots.start(&mut self.world, host, &seeds);
        self.archives[host.0] =
            Archive::open(self.archives[host.0].disk.clone(), self.world.wall());
    }

    /// Starts a bot with a new name and without files, at the same address or at a new one.
    pub(crate) fn rename(&mut self, has_new_address: bool) {
        self.new_names += 1;
        self.world.rename(RENAMED, format!("new-{:05}", self.new_names).parse().unwrap());
        if has_new_address {
            self.world.move_to(RENAMED, target_of(HostId(ZONES.len() + self.new_names)));
        }
        self.bots.give_directory(RENAMED);
        self.archives[RENAMED.0].disk = Disk::default();
        self.restart(RENAMED);
    }

    /// Begins a fault, or repairs it.
    pub(crate) fn set(&mut self, fault: Fault, is_broken: bool) {
        match fault {
            Fault::Crash(host) if is_broken => self.world.crash(host),
            Fault::Crash(host) => self.restart(host),
            Fault::Freeze(host) if is_broken => self.world.pause(host),
            Fault::Freeze(host) => self.world.resume(host),
            Fault::Link(host) => {
                self.world.silence(host, is_broken);
                self.bots.pagers[0].set_loss(host, if is_broken { 1.0 } else { 0.0 });
            }
            Fault::Path(from, to) => self.world.cut(from, to, is_broken),
            Fault::Zones => {
                for from in self.world.ids() {
                    for to in self.world.ids().filter(|to| ZONES[to.0] != ZONES[from.0]) {
                        self.world.cut(from, to, is_broken);
                    }
                }
            }
            Fault::Service => {
                for host in self.world.ids() {
                    let failure = is_broken.then_some(Failure::Refused);
                    self.world.fail_service(host, &service(), failure);
                }
            }
        }
    }

    /// Whether a message names this fault.
    pub(crate) fn is_about(&self, message: &Notification, fault: Fault) -> bool {
        let name = |host| self.world.name(host);
        let is_zone = |group: &Group| group.label.is_some();
        match (fault, &message.incident.culprit) {
            (Fault::Crash(host) | Fault::Freeze(host) | Fault::Link(host), Culprit::Node(node)) => {
                node == name(host)
            }
            (Fault::Path(a, b), Culprit::Path { source, target, .. }) => {
                [[name(a), name(b)], [name(b), name(a)]].contains(&[source, target])
            }
            (Fault::Zones, Culprit::Groups { from, to, .. }) => {
                message.incident.kind == Kind::Partition && (is_zone(from) || is_zone(to))
            }
            (Fault::Service, culprit) => culprit.to_string().contains(SERVICE),
            _ => false,
        }
    }
}
