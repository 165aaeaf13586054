//! Short outages, one right after the other, as every bot sees them: also the one that had the fault.
//! `CANARY_SEQUENCE_RUNS` sets the number of runs.

use std::sync::Arc;
use std::time::Duration;

use canary_core::{Config, Failure};
use canary_insight::{Assessment, Culprit, IncidentState, Insight, PathSymptom, Spread};
use canary_sim::{Clock, HostId, Link, World};
use fastrand::Rng;

const RUNS: u64 = 20;
const OUTAGES: [Outage; 5] =
    [Outage::Inbound, Outage::Outbound, Outage::Cut, Outage::Hang, Outage::Crash];

#[derive(Clone, Copy, Debug)]
enum Outage {
    Inbound,
    Outbound,
    Cut,
    Hang,
    Crash,
}

struct Mesh {
    world: World,
    bots: Vec<(Insight, Option<Assessment>)>,
    /// The incidents of all new events.
    incidents: Vec<Arc<IncidentState>>,
    log: Vec<String>,
}

impl Mesh {
    fn start(seed: u64, hosts: usize, probe_seconds: u64) -> Self {
        let config =
            Config { probe_interval: Duration::from_secs(probe_seconds), ..Config::default() };
        let mut world = World::new(seed, config, Link::default());
        world.start_pulses(seed);
        world.add_bots(hosts);
        world.ids().for_each(|id| world.set_clock(id, Clock { ahead_micros: 0, drift_ppm: 0 }));
        let bots = (0..hosts).map(|_| Default::default()).collect();
        Self { world, bots, incidents: Vec::new(), log: Vec::new() }
    }

    fn set(&mut self, outage: Outage, id: HostId, is_broken: bool) {
        let (world, how) = (&mut self.world, is_broken.then_some(Failure::Timeout));
        self.log.push(format!("{:?} {outage:?} of {id:?}: {is_broken}", world.elapsed()));
        match outage {
            Outage::Inbound => world.deny_inbound(id, how),
            Outage::Outbound => world.deny_outbound(id, how),
            Outage::Cut => world.put_on_island(id, is_broken.into()),
            Outage::Hang if is_broken => world.pause(id),
            Outage::Hang => world.resume(id),
            Outage::Crash if is_broken => world.crash(id),
            Outage::Crash => {
                self.bots[id.0] = Default::default();
                world.start(id, &[HostId(0), HostId(1)]);
            }
        }
    }

    fn is_outage_of(&self, host: HostId, incident: &IncidentState) -> bool {
        incident.culprit == Culprit::Node(self.world.name(host).clone())
            && incident.kind.symptom() != PathSymptom::Lossy(Spread::Node)
    }

    /// Lets at most these seconds pass. Returns whether the reports of all bots were `done`.
    fn until(&mut self, seconds: u64, done: impl Fn(&Assessment) -> bool) -> bool {
        (0..seconds).any(|_| {
            self.world.run(Duration::from_secs(1));
            let mut are_done = true;
            for id in self.world.running().filter(|id| self.world.runs_freely(*id)) {
                let (insight, before) = &mut self.bots[id.0];
                let report = insight.assess(&self.world.snapshot(id).unwrap());
                for event in &report.events[before.as_ref().map_or(0, |of| of.events.len())..] {
                    let (at, summary) = (self.world.elapsed(), &event.incident.text.summary);
                    self.log.push(format!("{at:?}   {id:?} {:?}: {summary}", event.change));
                    self.incidents.push(Arc::clone(&event.incident));
                }
                are_done &= done(before.insert(report));
            }
            are_done
        })
    }
}

/// Plays all outages. Two of the hosts have two each.
fn play(seed: u64) -> Result<(), String> {
    let mut rng = Rng::with_seed(seed);
    let (mut outages, mut hosts) = (OUTAGES, [2, 3, 3, 4, 4]);
    rng.shuffle(&mut outages);
    rng.shuffle(&mut hosts);
    let mut mesh = Mesh::start(seed, rng.usize(5..=9), 3);
    mesh.until(rng.u64(3..40), |_| false);
    for (outage, victim) in outages.into_iter().zip(hosts.map(HostId)) {
        let earliest = mesh.world.wall().back(Duration::from_secs(5));
        mesh.set(outage, victim, true);
        let is_named = mesh.until(25, |report| !report.open.is_empty());
        mesh.until([0, 1, 3, 40][rng.usize(..4)], |_| false);
        mesh.set(outage, victim, false);
        let is_closed = mesh.until(50, |report| report.open.is_empty());
        let wrong = std::mem::take(&mut mesh.incidents)
            .into_iter()
            .find(|incident| !mesh.is_outage_of(victim, incident) || incident.since < earliest);
        if !is_named || !is_closed || wrong.is_some() {
            let (wrong, log) = (wrong.map(|wrong| wrong.text.summary.clone()), mesh.log.join("\n"));
            return Err(format!(
                "seed {seed}, {outage:?}: named {is_named}, closed {is_closed}, {wrong:?}\n{log}"
            ));
        }
    }
    Ok(())
}

fn seeds() -> std::ops::Range<u64> {
    0..std::env::var("CANARY_SEQUENCE_RUNS").map_or(RUNS, |runs| runs.parse().unwrap())
}

#[test]
fn each_outage_is_one_incident_that_ends_with_its_repair() {
    let failed: Vec<_> = seeds().filter_map(|seed| play(seed).err()).collect();
    assert!(failed.is_empty(), "{}", failed.join("\n\n"));
}

#[test]
fn an_outage_that_is_almost_long_enough_for_an_incident_is_no_loss() {
    // One outage looks like a loss; a cut-off bot has tried one peer; attempts span the repair.
    const RARE: [u64; 3] = [217, 715, 2_444];
    let play = |seed| {
        let mut rng = Rng::with_seed(seed);
        let turn = rng.u64(3..=20);
        let (mut mesh, outage) = (Mesh::start(seed, rng.usize(3..=9), turn), rng.choice(OUTAGES)?);
        mesh.until(rng.u64(20..40), |_| false);
        for (is_broken, seconds) in [(true, rng.u64(8..=10 + turn)), (false, 30 + turn)] {
            mesh.set(outage, HostId(2), is_broken);
            mesh.until(seconds, |_| false);
        }
        let wrong =
            mesh.incidents.iter().find(|incident| !mesh.is_outage_of(HostId(2), incident))?;
        Some(format!(
            "seed {seed}, single {outage:?}: {}\n{}",
            wrong.text.summary,
            mesh.log.join("\n")
        ))
    };
    let failed: Vec<_> = seeds().chain(RARE).filter_map(play).collect();
    assert!(failed.is_empty(), "{}", failed.join("\n\n"));
}
