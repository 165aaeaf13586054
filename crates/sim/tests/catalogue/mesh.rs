//! The mesh in which the scenarios run, and the faults that several of them share.

use std::time::Duration;

use canary_core::reach::{Rule, RuleKind, Rules};
use canary_core::{Config, Core, Failure, Labels, Now, ServiceCheck, Target};
use canary_sim::bots::{Bots, Message};
use canary_sim::{Clock, Effect, HostId, Impairment, Link, World};

pub(super) const ALL: &str = "web-1 web-2 app-1 db-1 web-3 app-2 db-2";
pub(super) const ZONE_A: &str = "web-1 web-2 app-1 db-1";
pub(super) const ZONE_B: &str = "web-3 app-2 db-2";
/// Stands for all checked services in [`Mesh::impair`].
pub(super) const SERVICES: &str = "services";

/// The bots know their baseline latencies after this many seconds.
const WARM_UP: u64 = 60;
/// An alert about flapping takes the longest to resolve: about five minutes.
const WAIT_MAX: u64 = 600;

/// How a mesh is set up before its bots start.
pub(super) struct Design {
    pub(super) checks: &'static [&'static str],
    pub(super) prepare: fn(&mut Mesh),
}

impl Design {
    pub(super) const PLAIN: Self = Self { checks: &[], prepare: |_| {} };
}

/// Whole bots with one chat receiver. Methods take nodes as names separated by spaces.
pub(super) struct Mesh {
    pub(super) world: World,
    pub(super) bots: Bots,
    checks: Vec<ServiceCheck>,
    impairments: Vec<Impairment>,
}

impl Mesh {
    pub(super) fn boot(design: &Design) -> Self {
        let mut mesh = Self {
            world: World::new(1, Config::default(), Link::default()).with_old_bots(),
            bots: Bots::with_chat(),
            checks: design.checks.iter().map(|check| check.parse().unwrap()).collect(),
            impairments: Vec::new(),
        };
        mesh.world.start_pulses(1);
        for name in ALL.split(' ') {
            mesh.add_host(name);
        }
        (design.prepare)(&mut mesh);
        mesh.start(ALL);
        mesh.pass(WARM_UP);
        mesh
    }

    /// Adds a host on which no bot runs yet. Its tier is its name without the number.
    pub(super) fn add_host(&mut self, name: &str) -> HostId {
        let (zone, subnet) = if ZONE_B.contains(name) { ("b", 2) } else { ("a", 1) };
        let (tier, _) = name.split_once('-').unwrap();
        let labels = [("zone".to_owned(), zone.to_owned()), ("tier".to_owned(), tier.to_owned())];
        let host = self.world.add_stopped(name, Labels::new(labels).unwrap());
        let address = format!("10.{subnet}.0.{}", 11 + host.0);
        self.world.move_to(host, Target::new(&address, 8081).unwrap());
        self.world.set_clock(host, Clock { ahead_micros: 0, drift_ppm: 0 });
        self.world.set_checks(host, self.checks.clone());
        self.bots.give_directory(host);
        host
    }

    pub(super) fn host(&self, name: &str) -> HostId {
        self.world.ids().find(|host| self.world.name(*host).as_str() == name).unwrap()
    }

    pub(super) fn hosts(&self, names: &str) -> Vec<HostId> {
        names.split(' ').map(|name| self.host(name)).collect()
    }

    pub(super) fn pass(&mut self, seconds: u64) {
        for _ in 0..seconds {
            self.bots.run_second(&mut self.world);
        }
    }

    /// Passes a long, uneventful time cheaply: the bots only run their diagnosis every 5 seconds.
    pub(super) fn pass_minutes(&mut self, minutes: u64) {
        for _ in 0..minutes * 12 {
            self.world.run(Duration::from_secs(5));
            self.bots.observe(&mut self.world);
        }
    }

    pub(super) fn wait_for_alert(&mut self) {
        self.wait_until(|mesh| !mesh.bots.pagers[0].messages.is_empty());
    }

    pub(super) fn wait_for_resolution(&mut self) {
        self.wait_until(|mesh| !mesh.bots.pagers[0].has_open_alert());
    }

    /// Gives up silently, because the tests report what is missing from the catalogue.
    fn wait_until(&mut self, is_done: fn(&Self) -> bool) {
        for _ in 0..WAIT_MAX {
            if is_done(self) {
                return;
            }
            self.pass(1);
        }
    }

    pub(super) fn into_messages(mut self) -> Vec<Message> {
        self.bots.pagers.remove(0).messages
    }

    /// Calls a method of the world for each host.
    pub(super) fn set<T: Copy>(&mut self, names: &str, set: fn(&mut World, HostId, T), value: T) {
        for host in self.hosts(names) {
            set(&mut self.world, host, value);
        }
    }

    /// Passes each core something that the daemon would have found out.
    pub(super) fn tell(&mut self, names: &str, call: impl Fn(&mut Core, Now)) {
        for host in self.hosts(names) {
            self.world.tell(host, &call);
        }
    }

    pub(super) fn start(&mut self, names: &str) {
        for host in self.hosts(names) {
            self.world.silence(host, false);
            let seeds = self.world.seeds_of(host);
            self.bots.start(&mut self.world, host, &seeds);
        }
    }

    /// The bots announce a restart, and stop.
    pub(super) fn stop(&mut self, names: &str) {
        for host in self.hosts(names) {
            self.bots.stop(&mut self.world, host);
        }
        self.pass(5);
    }

    pub(super) fn crash(&mut self, names: &str) {
        for host in self.hosts(names) {
            self.bots.kill(&mut self.world, host);
        }
    }

    pub(super) fn power_off(&mut self, names: &str) {
        self.crash(names);
        self.set(names, World::silence, true);
    }

    /// Adds an effect on the packets from some hosts to others.
    pub(super) fn impair(&mut self, from: &str, to: &str, effect: Effect) {
        self.impair_share(from, to, effect, 1.0);
    }

    pub(super) fn impair_both_ways(&mut self, here: &str, there: &str, effect: Effect) {
        self.impair(here, there, effect);
        self.impair(there, here, effect);
    }

    /// Adds an effect on a share of the connections, as if one of several parallel links had it.
    pub(super) fn impair_share(&mut self, from: &str, to: &str, effect: Effect, share: f64) {
        let size = self.world.len() + 1;
        let mut packets = vec![vec![false; size]; size];
        for sender in self.ends(from) {
            for receiver in self.ends(to) {
                packets[sender.0][receiver.0] = sender != receiver;
            }
        }
        self.impairments.push(Impairment { packets: packets.into(), effect, share });
        self.world.impair(self.impairments.clone());
    }

    fn ends(&self, names: &str) -> Vec<HostId> {
        if names == SERVICES { vec![HostId(self.world.len())] } else { self.hosts(names) }
    }

    /// Ends all impairments.
    pub(super) fn heal(&mut self) {
        self.impairments.clear();
        self.world.impair(Vec::new());
    }

    pub(super) fn fail_check(&mut self, names: &str, check: &str, failure: Failure) {
        for host in self.hosts(names) {
            self.world.fail_service(host, &check.parse().unwrap(), Some(failure));
        }
    }

    pub(super) fn repair_checks(&mut self) {
        self.world.repair_services();
    }
}

pub(super) const fn delay(millis: u64) -> Effect {
    Effect::Delay(Duration::from_millis(millis))
}

/// Parses reachability rules. Those that start with `!` are never rules.
pub(super) fn rules(texts: &[&str]) -> Rules {
    let rules = texts.iter().map(|text| match text.strip_prefix('!') {
        Some(text) => Rule::parse(RuleKind::Never, text).unwrap(),
        None => Rule::parse(RuleKind::Reach, text).unwrap(),
    });
    Rules::new(rules).unwrap()
}
