//! A large mesh in three zones: its traffic while it is calm, and the time to name faults. The same
//! mesh runs without the savings for comparison.

use std::time::Duration;

use canary_core::{Config, Failure, Labels};
use canary_insight::Assessment;

use crate::bots::Bots;
use crate::trial::{Detail, Form, Outcome, Sample, Score, Trial};
use crate::world::{HostId, Link, Traffic, World};

/// In a much smaller mesh, a calm bot measures as often as any other.
pub const HOSTS_MIN: usize = 120;
const ZONES: usize = 3;
const RACK_HOSTS: usize = 20;
/// The bots that name the faults. They are in different zones, and no fault is about them.
const OBSERVERS: [HostId; 2] = [HostId(3), HostId(4)];
const COUNTED: Duration = Duration::from_secs(60);
const WAIT_MAX: Duration = Duration::from_secs(400);

/// Bytes of both directions with all headers. A probe has 1,486 in a capture with an MTU of 1,500,
/// and every 20th fills a packet. The sizes of calls and connections are estimates.
const PROBE_BYTES: f64 = 1_550.0;
const CALL_BYTES: f64 = 420.0;
const CONNECTION_BYTES: f64 = 2_900.0;
const PULSE_BYTES_PER_SECOND: f64 = 6_000.0;
/// A bot holds three connections, of which about 1.55 lead to another zone.
const PULSE_BETWEEN_ZONES: f64 = 0.52;

struct Fault {
    name: &'static str,
    text: &'static str,
    /// A part of the culprit.
    culprit: &'static str,
    set: fn(&mut World, bool),
}

const FAULTS: [Fault; 5] = [
    Fault {
        name: "host",
        text: "a dead host",
        culprit: "bot-0010",
        set: |world, on| world.silence(HostId(10), on),
    },
    Fault {
        name: "path",
        text: "one broken path",
        culprit: "bot-0013",
        set: |world, on| world.deny(HostId(12), HostId(13), on.then_some(Failure::Timeout)),
    },
    Fault {
        name: "loss",
        text: "10% loss at a host",
        culprit: "bot-0011",
        set: |world, on| {
            world.set_way_of(HostId(11), on.then(|| Link { loss: 0.1, ..Link::default() }));
        },
    },
    Fault {
        name: "rack",
        text: "a rack that is cut off",
        culprit: "rack=2-0",
        set: |world, on| cut_off(world, on, |host| rack_of(host) == "2-0"),
    },
    Fault {
        name: "zone",
        text: "a zone that is cut off",
        culprit: "zone=2",
        set: |world, on| cut_off(world, on, |host| zone_of(host) == 2),
    },
];

fn zone_of(host: HostId) -> usize {
    host.0 % ZONES
}

fn rack_of(host: HostId) -> String {
    format!("{}-{}", zone_of(host), host.0 / ZONES / RACK_HOSTS)
}

fn cut_off(world: &mut World, is_cut: bool, is_affected: fn(HostId) -> bool) {
    for host in world.ids().filter(|host| is_affected(*host)) {
        world.put_on_island(host, u32::from(is_cut));
    }
}

/// One size of the mesh, with or without the savings.
#[derive(Clone, Copy, Debug)]
pub struct Zones {
    /// At least [`HOSTS_MIN`].
    pub hosts: usize,
    /// A mesh that is not calm has a fixed rate, and a label that bots do not take for the zone.
    pub is_calm: bool,
    /// The seed of all random numbers.
    pub seed: u64,
}

/// The meshes of the published figures. They take minutes, so a smaller one for CI comes first.
pub fn sample(seed: u64) -> Sample {
    let small = Zones { hosts: HOSTS_MIN, is_calm: true, seed };
    let meshes = [true, false].map(|is_calm| Zones { hosts: 300, is_calm, seed });
    Sample::new([small].into_iter().chain(meshes), meshes.iter().flat_map(Zones::scores).collect())
}

impl Zones {
    fn rate(&self) -> &'static str {
        if self.is_calm { "calm" } else { "full" }
    }

    fn key(&self) -> String {
        format!("{}-{}", self.rate(), self.hosts)
    }

    /// Its scores.
    pub fn scores(&self) -> Vec<Score> {
        let rate = Form::Thousandths("kB/s");
        let mut between = Score::new("between", rate, "traffic to other zones");
        if self.is_calm {
            between = between.at_most(if self.hosts <= 300 { 25.0 } else { 35.0 });
        }
        let mut scores = vec![between, Score::new("within", rate, "traffic within the zone")];
        for Fault { name, text, .. } in FAULTS {
            scores.push(Score::new(name, Form::Seconds, &format!("time to diagnose {text}")));
        }
        scores
            .push(Score::new("missed", Form::Count, "faults missed or misdiagnosed").at_most(0.0));
        let text = if self.is_calm { "calm" } else { "full rate" };
        scores.into_iter().map(|score| score.of_variant(&self.key(), text)).collect()
    }
}

impl Trial for Zones {
    fn replay(&self) -> String {
        format!("--zones {} --nodes {} --seed {}", self.rate(), self.hosts, self.seed)
    }

    fn play(&self, _: Detail) -> Outcome {
        let key = self.key();
        let title = format!("{} hosts in {ZONES} zones, {}", self.hosts, self.rate());
        let mut outcome = Outcome { title, ..Outcome::default() };
        let mut mesh = Mesh::start(*self);
        if mesh.settle() {
            let (within, between) = mesh.world.traffic_during(zone_of, |world| {
                (0..COUNTED.as_secs()).for_each(|_| mesh.bots.run_second(world));
            });
            let within = bytes_per_second(within, 1.0 - PULSE_BETWEEN_ZONES, self.hosts);
            let between = bytes_per_second(between, PULSE_BETWEEN_ZONES, self.hosts);
            outcome.tally.add(&format!("{key}.within"), within);
            outcome.tally.add(&format!("{key}.between"), between);
        }
        for fault in &FAULTS {
            match mesh.name(fault) {
                Ok(taken) => outcome.tally.add_time(&format!("{key}.{}", fault.name), taken),
                Err(miss) => outcome.misses.push(format!("{}: {miss}", fault.text)),
            }
        }
        outcome.tally.count(&format!("{key}.missed"), outcome.misses.len());
        outcome
    }
}

/// All that one of so many bots sends, with this share of its pulse.
fn bytes_per_second(traffic: Traffic, pulse_share: f64, hosts: usize) -> u64 {
    let bytes = traffic.probes as f64 * PROBE_BYTES
        + traffic.calls as f64 * CALL_BYTES
        + traffic.connections as f64 * CONNECTION_BYTES
        + traffic.gossip_bytes as f64;
    (bytes / hosts as f64 / COUNTED.as_secs_f64() + pulse_share * PULSE_BYTES_PER_SECOND) as u64
}

struct Mesh {
    world: World,
    bots: Bots,
    is_calm: bool,
}

impl Mesh {
    fn start(Zones { hosts, is_calm, seed }: Zones) -> Self {
        let mut config = Config::default();
        config.probe_rate_max += if is_calm { 0.0 } else { 1e-6 };
        let zone_key = if is_calm { "zone" } else { "subzone" };
        let mut world = World::new(seed, config, Link::default());
        for host in (0..hosts).map(HostId) {
            let zone = (zone_key.to_owned(), zone_of(host).to_string());
            let labels = Labels::new([zone, ("rack".to_owned(), rack_of(host))]);
            let labels = labels.expect("the labels are valid");
            let targets: Vec<_> = (0..host.0.min(3)).map(HostId).collect();
            world.add_labelled(&format!("bot-{:04}", host.0), labels, &targets);
        }
        let mut bots = Bots::with_chat();
        OBSERVERS.into_iter().for_each(|host| bots.attach(&world, host));
        Self { world, bots, is_calm }
    }

    fn observe(&mut self) -> [&Assessment; 2] {
        self.bots.run_second(&mut self.world);
        OBSERVERS.map(|host| self.bots.assessment(host).expect("no fault stops an observer"))
    }

    /// Runs until the verdict has been green, and the mesh calm, for a while. Returns whether it was.
    fn settle(&mut self) -> bool {
        let begun = self.world.elapsed();
        let mut unsettled_at = begun;
        while self.world.elapsed() < unsettled_at + Duration::from_secs(20) {
            let is_green = self.observe().iter().all(|assessment| assessment.is_green);
            let interval = self.world.snapshot(OBSERVERS[0]).expect("it runs").pair_interval;
            let is_calm = interval.as_secs_f64() > 1.5 * self.world.len() as f64 / 50.0;
            if !is_green || (self.is_calm && !is_calm) {
                unsettled_at = self.world.elapsed();
            }
            if unsettled_at >= begun + WAIT_MAX {
                return false;
            }
        }
        true
    }

    /// The time until both observers name a fault, or why they do not.
    fn name(&mut self, fault: &Fault) -> Result<Duration, String> {
        if !self.settle() {
            return Err("the mesh does not settle".to_owned());
        }
        (fault.set)(&mut self.world, true);
        let named = self.wait_for_name(fault);
        (fault.set)(&mut self.world, false);
        named
    }

    fn wait_for_name(&mut self, fault: &Fault) -> Result<Duration, String> {
        for second in 1..=WAIT_MAX.as_secs() {
            let assessments = self.observe();
            let mut open = assessments.iter().flat_map(|assessment| &assessment.open);
            if let Some(wrong) = open.find(|of| !of.culprit.to_string().contains(fault.culprit)) {
                return Err(wrong.text.summary.clone());
            }
            if assessments.iter().all(|assessment| !assessment.open.is_empty()) {
                return Ok(Duration::from_secs(second));
            }
        }
        Err("there is no incident".to_owned())
    }
}
