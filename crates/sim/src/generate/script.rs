//! Runs the world of a case: its warm-up, its faults and restarts, and the time after the repair.

use std::time::Duration;

use canary_core::{Config, Labels};
use fastrand::Rng;

use super::case::{Case, Labelled, Location, Planted};
use super::truth::name;
use crate::world::{Clock, Effect, HostId, Impairment, Router, Starvation, Wire, World};

/// How long bots get to learn the baseline latencies: this time, and so many probe intervals.
const WARM_UP: (Duration, u32) = (Duration::from_secs(30), 20);
/// How long the bots go on after the last repair: at least, and while an incident is open.
const COOL_DOWN: (Duration, Duration) = (Duration::from_secs(120), Duration::from_secs(600));
/// How long a case without a fault lasts, and how often a host restarts, joins or leaves in it.
const HEALTHY: (Duration, u64) = (Duration::from_secs(1800), 90);
const CHECKS: [&str; 2] = ["tcp:10.0.0.9:5432", "http://10.0.0.9/health"];
/// How long a bot is away that restarts during a fault.
const RESTART: Duration = Duration::from_secs(3);

/// The world of a case, which advances second by second.
pub(super) struct Script<'a> {
    case: &'a Case,
    pub(super) world: World,
    /// One for each fault.
    impairments: Vec<Option<Impairment>>,
    warm_up: Duration,
    /// When the last fault ends.
    repaired: Duration,
    /// The host that is restarting.
    away: Option<HostId>,
}

impl<'a> Script<'a> {
    pub(super) fn new(case: &'a Case, rng: &mut Rng) -> Self {
        Self {
            case,
            world: world(case, rng),
            impairments: case.faults.iter().map(|fault| impairment(case, fault)).collect(),
            warm_up: WARM_UP.0 + case.probe_interval * WARM_UP.1,
            repaired: case.faults.iter().map(|fault| fault.ends).max().unwrap_or(HEALTHY.0),
            away: None,
        }
    }

    /// The time since the end of the warm-up.
    pub(super) fn at(&self) -> Duration {
        self.world.elapsed().saturating_sub(self.warm_up)
    }

    pub(super) fn is_over(&self, has_open_incident: bool) -> bool {
        self.at() >= self.repaired + if has_open_incident { COOL_DOWN.1 } else { COOL_DOWN.0 }
    }

    /// Makes the changes with which the next second begins.
    pub(super) fn change(&mut self, rng: &mut Rng) {
        let at = self.at();
        if self.world.elapsed() >= self.warm_up {
            apply(self.case, &self.impairments, at, &mut self.world);
            self.restart(rng);
            let is_healthy = self.case.faults.is_empty() && at < self.repaired;
            if is_healthy && at.as_secs().is_multiple_of(HEALTHY.1) {
                change_members(self.case, &mut self.world, rng);
            }
        }
    }

    fn restart(&mut self, rng: &mut Rng) {
        let Some(restart) = self.case.restart else { return };
        if self.at() == restart.at {
            self.away = rng.choice(self.world.running().collect::<Vec<_>>());
            match self.away {
                Some(id) if restart.is_orderly => self.world.leave(id),
                Some(id) => self.world.crash(id),
                None => {}
            }
        } else if self.at() == restart.at + RESTART
            && let Some(id) = self.away.take()
        {
            self.world.start(id, &self.world.seeds_of(id));
        }
    }
}

pub(super) fn world(case: &Case, rng: &mut Rng) -> World {
    let config = Config { probe_interval: case.probe_interval, ..Config::default() };
    let mut world = World::new(case.seed, config, case.link);
    world.start_pulses(case.seed);
    world.set_rules(case.shape.rules());
    world.set_firewall(Some(case.shape.rules()).filter(|rules| !rules.is_empty()));
    if let Some(cores) = case.cores {
        let zones: Vec<_> = case.sites[..case.hosts()].iter().map(|(zone, _)| *zone).collect();
        world.add_routers(&zones, case.seed);
        world.routers().cores = cores;
        world.routers().reports_refusals = case.seed.is_multiple_of(2);
    }
    for (number, line) in case.lines.uplinks.iter().enumerate() {
        world.add_uplink(*line, case.seed << 8 | number as u64);
    }
    (0..case.hosts()).for_each(|host| add(case, host, &mut world, rng));
    world
}

/// Adds a host at the site of this one.
fn add(case: &Case, site: usize, world: &mut World, rng: &mut Rng) {
    let (zone, rack) = case.sites[site];
    let labels = [(Labelled::Zones, "zone", zone), (Labelled::ZonesAndRacks, "rack", rack)];
    let labels = labels.into_iter().filter(|(from, ..)| case.labelled >= *from);
    let labels = labels.map(|(_, key, value)| (key, value));
    let labels = labels.chain(case.shape.role(site, case.hosts()).map(|role| ("role", role)));
    let labels = Labels::new(labels.map(|(key, value)| (key.to_owned(), value.to_string())));
    let id = world.add_stopped(&name(world.len()), labels.expect("the labels are valid"));
    world.start(id, &world.seeds_of(id));
    world.set_clock(id, Clock { ahead_micros: rng.u32(..), drift_ppm: rng.i32(-100..=100) });
    if let Some(uplink) = case.lines.of_site.get(site) {
        world.set_uplink(id, *uplink);
    }
    if case.has_checks {
        world.set_checks(
            id,
            CHECKS.map(|check| check.parse().expect("the checks are valid")).into(),
        );
    }
}

/// `None` if the fault is no impairment: a dead router or link, or a host without CPU time.
fn impairment(case: &Case, fault: &Planted) -> Option<Impairment> {
    let (effect, share) = (fault.effect?, case.share(fault.location));
    let sites = 0..case.sites.len();
    let row = |from| sites.clone().map(|to| case.covers(fault.location, from, to)).collect();
    let is_dead = share < 1.0 && matches!(effect, Effect::Drop(1.0));
    (!is_dead).then(|| Impairment { packets: sites.clone().map(row).collect(), effect, share })
}

/// Makes exactly the faults of this time active.
fn apply(case: &Case, impairments: &[Option<Impairment>], at: Duration, world: &mut World) {
    let all = || case.faults.iter().zip(impairments);
    let active = all().filter(|(fault, _)| fault.is_active(at));
    world.impair(active.filter_map(|(_, impairment)| impairment.clone()).collect());
    for (fault, _) in all().filter(|(_, impairment)| impairment.is_none()) {
        let is_same = |(other, impairment): (&Planted, &Option<_>)| {
            other.location == fault.location && impairment.is_none() && other.is_active(at)
        };
        let is_active = all().any(is_same);
        match fault.location {
            Location::Host(host) => {
                world.starve(HostId(host), is_active.then_some(Starvation::TWENTIETH));
            }
            Location::ParallelLink(zone) => {
                let wires = [true, false].map(|is_outbound| Wire { zone, link: 0, is_outbound });
                world.routers().broken.retain(|wire| wire.zone != zone);
                world.routers().broken.extend(wires.into_iter().filter(|_| is_active));
            }
            _ => world.routers().dead = is_active.then_some(Router::Core(0)).into_iter().collect(),
        }
    }
}

/// Restarts a host, adds one, or lets one leave. The join targets stay.
fn change_members(case: &Case, world: &mut World, rng: &mut Rng) {
    let chosen = rng.choice(world.running().collect::<Vec<_>>());
    match (rng.u8(..4), chosen) {
        (0, Some(id)) if id.0 >= 3 => world.leave(id),
        (0 | 1, _) | (_, None) => add(case, case.hosts() - 1, world, rng),
        (how, Some(id)) => {
            if how == 2 {
                world.leave(id);
            } else {
                world.crash(id);
            }
            world.run(Duration::from_secs(if how == 2 { 5 } else { 2 }));
            world.start(id, &world.seeds_of(id));
        }
    }
}
