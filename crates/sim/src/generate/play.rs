//! Plays a case, and records the incidents of its observers.

use std::sync::Arc;
use std::time::Duration;

use canary_core::{Config, Labels};
use canary_insight::{Change, Incident, Insight, Report};
use fastrand::Rng;

use super::case::{Case, Labelled, Location, Planted};
use super::past::Past;
use super::transcript::Transcript;
use super::truth::name;
use crate::score::pause_after;
use crate::world::{Clock, Effect, HostId, Impairment, Router, Starvation, Wire, World};

/// How long bots get to learn the usual latencies: this time, and so many probe intervals.
const WARM_UP: (Duration, u32) = (Duration::from_secs(30), 20);
/// How long the observers go on after the last repair: at least, and while an incident is open.
const COOL_DOWN: (Duration, Duration) = (Duration::from_secs(120), Duration::from_secs(600));
/// How long a case without a fault lasts, and how often a host restarts, joins or leaves in it.
const HEALTHY: (Duration, u64) = (Duration::from_secs(1800), 90);
/// A host that gets a twentieth of the CPU time.
const STARVED: Starvation =
    Starvation { run: Duration::from_millis(20), every: Duration::from_millis(400) };
const CHECKS: [&str; 2] = ["tcp:10.0.0.9:5432", "http://10.0.0.9/health"];

/// How much is printed about each case.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Detail {
    /// Only cases with a miss.
    Misses,
    /// All cases, with a line for each state of an incident.
    Script,
    /// The same, and every change of every report and alert.
    Transcript,
}

/// One incident of one observer, from its opening to its end. Times count from the end of the
/// warm-up.
#[derive(Debug)]
pub(super) struct Life {
    pub(super) opened: Duration,
    /// Its state after each change of its culprit, its kind or its confidence.
    pub(super) states: Vec<(Duration, Arc<Incident>)>,
    pub(super) closed: Option<(Duration, Arc<Incident>)>,
}

/// The diagnosis of one bot, at the pace of a real one.
#[derive(Debug)]
pub(super) struct Observer {
    host: HostId,
    insight: Insight,
    due: Duration,
    sequence: u64,
    pub(super) lives: Vec<Life>,
    pub(super) transcript: Option<Transcript>,
}

impl Observer {
    fn observe(&mut self, world: &World, at: Duration) {
        let Some(snapshot) = world.snapshot(self.host).filter(|_| world.elapsed() >= self.due)
        else {
            return;
        };
        let report = self.insight.observe(&snapshot);
        self.due = world.elapsed() + pause_after(&report);
        self.record(&report, at);
        if let Some(transcript) = &mut self.transcript {
            transcript.add(&snapshot, &report, &self.insight.pulse(), at);
        }
    }

    fn record(&mut self, report: &Report, at: Duration) {
        let is_of = |life: &&mut Life, incident: &Incident| {
            life.closed.is_none() && life.states[0].1.id == incident.id
        };
        for event in report.events.iter().filter(|event| event.sequence > self.sequence) {
            let state = (at, Arc::clone(&event.incident));
            match self.lives.iter_mut().find(|life| is_of(life, &event.incident)) {
                Some(life) if event.change == Change::Closed => life.closed = Some(state),
                Some(_) => {}
                None => self.lives.push(Life { opened: at, states: vec![state], closed: None }),
            }
        }
        self.sequence = report.events.last().map_or(self.sequence, |event| event.sequence);
        let said = |incident: &Incident| {
            (incident.culprit.clone(), incident.kind, incident.subkind, incident.confidence)
        };
        for incident in &report.open {
            if let Some(life) = self.lives.iter_mut().find(|life| is_of(life, incident))
                && life.states.last().is_some_and(|(_, before)| said(before) != said(incident))
            {
                life.states.push((at, Arc::clone(incident)));
            }
        }
    }
}

/// Plays a case. Returns its observers, which are up to two of the hosts `among`, and for how long
/// they watched.
pub(super) fn play(
    case: &Case,
    among: &[usize],
    past: &mut Past,
    detail: Detail,
) -> (Vec<Observer>, Duration) {
    let mut rng = Rng::with_seed(case.seed);
    let mut world = world(case, &mut rng);
    let mut hosts = among.to_vec();
    rng.shuffle(&mut hosts);
    hosts.sort_by_key(|host| {
        case.faults.iter().any(|fault| fault.location == Location::Host(*host))
    });
    hosts.truncate(2);
    let observer = |host: &usize| Observer {
        host: HostId(*host),
        insight: Insight::new(),
        due: Duration::ZERO,
        sequence: 0,
        lives: Vec::new(),
        transcript: (detail == Detail::Transcript).then(Transcript::new),
    };
    let mut observers: Vec<_> = hosts.iter().map(observer).collect();
    let warm_up = WARM_UP.0 + case.probe_interval * WARM_UP.1;
    let repaired = case.faults.iter().map(|fault| fault.ends).max().unwrap_or(HEALTHY.0);
    let impairments: Vec<_> = case.faults.iter().map(|fault| impairment(case, fault)).collect();
    loop {
        let at = world.elapsed().saturating_sub(warm_up);
        observers.iter_mut().for_each(|observer| observer.observe(&world, at));
        past.observe(&world, at);
        let is_open = observers[0].lives.iter().any(|life| life.closed.is_none());
        if at >= repaired + if is_open { COOL_DOWN.1 } else { COOL_DOWN.0 } {
            return (observers, world.elapsed());
        }
        if world.elapsed() >= warm_up {
            apply(case, &impairments, at, &mut world);
            if case.faults.is_empty() && at < repaired && at.as_secs().is_multiple_of(HEALTHY.1) {
                change_members(case, &hosts, &mut world, &mut rng);
            }
        }
        world.run(Duration::from_secs(1));
    }
}

pub(super) fn world(case: &Case, rng: &mut Rng) -> World {
    let config = Config { probe_interval: case.probe_interval, ..Config::default() };
    let mut world = World::new(case.seed, config, case.link);
    world.start_pulses(case.seed);
    if let Some(cores) = case.cores {
        let zones: Vec<_> = case.sites[..case.hosts()].iter().map(|(zone, _)| *zone).collect();
        world.add_routers(&zones, case.seed);
        world.routers().cores = cores;
        world.routers().reports_refusals = case.seed.is_multiple_of(2);
    }
    (0..case.hosts()).for_each(|host| add(case, host, &mut world, rng));
    world
}

/// Adds a host at the site of this one.
fn add(case: &Case, site: usize, world: &mut World, rng: &mut Rng) {
    let (zone, rack) = case.sites[site];
    let labels = [(Labelled::Zones, "zone", zone), (Labelled::ZonesAndRacks, "rack", rack)];
    let labels = labels.into_iter().filter(|(from, ..)| case.labelled >= *from);
    let labels = Labels::new(labels.map(|(_, key, value)| (key.to_owned(), value.to_string())));
    let seeds = world.seeds_of(HostId(world.len()));
    let id = world.add_labelled(&name(world.len()), labels.expect("the labels are valid"), &seeds);
    world.set_clock(id, Clock { ahead_micros: rng.u32(..), drift_ppm: rng.i32(-100..=100) });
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
            Location::Host(host) => world.starve(HostId(host), is_active.then_some(STARVED)),
            Location::ParallelLink(zone) => {
                let wires = [true, false].map(|is_outbound| Wire { zone, link: 0, is_outbound });
                world.routers().broken.retain(|wire| wire.zone != zone);
                world.routers().broken.extend(wires.into_iter().filter(|_| is_active));
            }
            _ => world.routers().dead = is_active.then_some(Router::Core(0)).into_iter().collect(),
        }
    }
}

/// Restarts a host, adds one, or lets one leave. The observers and the join targets stay.
fn change_members(case: &Case, observers: &[usize], world: &mut World, rng: &mut Rng) {
    let chosen =
        rng.choice(world.running().filter(|id| !observers.contains(&id.0)).collect::<Vec<_>>());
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
