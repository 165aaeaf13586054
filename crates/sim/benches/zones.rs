//! Measures a large mesh in three zones: its traffic while it is calm, and the time to name faults.
//! The same mesh runs without the savings for comparison. Exits with 1 if a limit is exceeded.
//!
//! `cargo bench -p canary-sim --bench zones -- [HOSTS] [FAULT...] [calm|full]`

#![allow(clippy::unwrap_used, clippy::print_stdout, missing_docs)]

use std::process::ExitCode;
use std::time::Duration;

use canary_core::{Config, Failure, Labels};
use canary_insight::limits::OBSERVE_INTERVAL;
use canary_insight::{Assessment, Insight, assess};
use canary_sim::{HostId, Link, Traffic, World};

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

const SLOWER_MAX: f64 = 1.2;
const PATH_NAMED_WITHIN: Duration = Duration::from_secs(90);

struct Fault {
    name: &'static str,
    /// A part of the culprit.
    culprit: &'static str,
    set: fn(&mut World, bool),
}

const FAULTS: [Fault; 5] = [
    Fault { name: "host", culprit: "bot-0010", set: |world, on| world.silence(HostId(10), on) },
    Fault {
        name: "path",
        culprit: "bot-0013",
        set: |world, on| world.deny(HostId(12), HostId(13), on.then_some(Failure::Timeout)),
    },
    Fault {
        name: "loss",
        culprit: "bot-0011",
        set: |world, on| {
            world.set_way_of(HostId(11), on.then(|| Link { loss: 0.1, ..Link::default() }));
        },
    },
    Fault {
        name: "rack",
        culprit: "rack=2-0",
        set: |world, on| cut_off(world, on, |host| rack_of(host) == "2-0"),
    },
    Fault {
        name: "zone",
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

struct Mesh {
    world: World,
    insights: [Insight; 2],
    saves: bool,
}

impl Mesh {
    /// A mesh that does not save has a fixed rate, and a label that bots do not take for the zone.
    fn start(hosts: usize, saves: bool) -> Self {
        let mut config = Config::default();
        config.probe_rate_max += if saves { 0.0 } else { 1e-6 };
        let zone_key = if saves { "zone" } else { "subzone" };
        let mut world = World::new(1, config, Link::default());
        for host in (0..hosts).map(HostId) {
            let zone = (zone_key.to_owned(), zone_of(host).to_string());
            let labels = Labels::new([zone, ("rack".to_owned(), rack_of(host))]).unwrap();
            let targets: Vec<_> = (0..host.0.min(3)).map(HostId).collect();
            world.add_labelled(&format!("bot-{:04}", host.0), labels, &targets);
        }
        Self { world, insights: Default::default(), saves }
    }

    fn observe(&mut self) -> [Assessment; 2] {
        self.world.run(OBSERVE_INTERVAL);
        [0, 1].map(|observer| {
            let snapshot = self.world.snapshot(OBSERVERS[observer]).unwrap();
            assess(&mut self.insights[observer], &snapshot)
        })
    }

    /// Runs until the verdict has been green, and the mesh calm, for a while.
    fn settle(&mut self) {
        let begun = self.world.elapsed();
        let mut unsettled_at = begun;
        while self.world.elapsed() < unsettled_at + Duration::from_secs(20) {
            let reports = self.observe();
            let interval = self.world.snapshot(OBSERVERS[0]).unwrap().pair_interval;
            let is_calm = interval.as_secs_f64() > 1.5 * self.world.len() as f64 / 50.0;
            if !reports.iter().all(|report| report.is_green) || self.saves && !is_calm {
                unsettled_at = self.world.elapsed();
            }
            assert!(unsettled_at < begun + WAIT_MAX, "{interval:?}: {}", reports[0].verdict);
        }
    }

    /// Prints the traffic of a bot. Returns its kB/s between zones.
    fn count_traffic(&mut self) -> f64 {
        let (within, between) = self.world.traffic_during(zone_of, |world| world.run(COUNTED));
        self.print_traffic("within its zone", within, 1.0 - PULSE_BETWEEN_ZONES);
        let reports = self.observe();
        assert!(reports.iter().all(|report| report.is_green), "{}", reports[0].verdict);
        self.print_traffic("to other zones", between, PULSE_BETWEEN_ZONES)
    }

    fn print_traffic(&self, title: &str, traffic: Traffic, pulse_share: f64) -> f64 {
        let rate = |bytes: f64| bytes / self.world.len() as f64 / COUNTED.as_secs_f64() / 1_000.0;
        let probes = rate(traffic.probes as f64 * PROBE_BYTES);
        let headers =
            traffic.calls as f64 * CALL_BYTES + traffic.connections as f64 * CONNECTION_BYTES;
        let gossip = rate(traffic.gossip_bytes as f64 + headers);
        let pulse = pulse_share * PULSE_BYTES_PER_SECOND / 1_000.0;
        let all = probes + gossip + pulse;
        println!(
            "  a bot sends {all:.1} kB/s {title}: probes {probes:.1}, gossip {gossip:.1}, pulse {pulse:.1}"
        );
        all
    }

    /// The time until both observers name a fault. `None` if one of them is wrong or silent.
    fn name(&mut self, fault: &Fault) -> Option<Duration> {
        self.settle();
        let begun = self.world.elapsed();
        (fault.set)(&mut self.world, true);
        let mut named = None;
        while named.is_none() && self.world.elapsed() < begun + WAIT_MAX {
            let reports = self.observe();
            let mut open = reports.iter().flat_map(|report| &report.open);
            if let Some(wrong) = open.find(|of| !of.culprit.to_string().contains(fault.culprit)) {
                println!("  wrong: {}", wrong.text.summary);
                break;
            }
            let is_named = reports.iter().all(|report| !report.open.is_empty());
            named = is_named.then(|| self.world.elapsed() - begun);
        }
        (fault.set)(&mut self.world, false);
        println!("  {}: named after {named:.0?}", fault.name);
        named
    }
}

/// The kB/s of a bot between zones, and the time to name each fault.
fn measure(hosts: usize, saves: bool, faults: &[&Fault]) -> (f64, Vec<Option<Duration>>) {
    println!("{hosts} hosts, {}", if saves { "calm" } else { "at the full rate, without zones" });
    let mut mesh = Mesh::start(hosts, saves);
    mesh.settle();
    let between = mesh.count_traffic();
    (between, faults.iter().map(|fault| mesh.name(fault)).collect())
}

fn main() -> ExitCode {
    let arguments: Vec<_> = std::env::args().collect();
    let has = |word: &str| arguments.iter().any(|argument| argument == word);
    let hosts = arguments.iter().find_map(|argument| argument.parse().ok()).unwrap_or(300);
    let has_all = !has("traffic") && !FAULTS.iter().any(|fault| has(fault.name));
    let faults: Vec<_> = FAULTS.iter().filter(|fault| has_all || has(fault.name)).collect();
    if has("calm") || has("full") {
        measure(hosts, has("calm"), &faults);
        return ExitCode::SUCCESS;
    }
    let (between, named) = measure(hosts, true, &faults);
    let (_, named_at_full_rate) = measure(hosts, false, &faults);
    let mut is_kept = between <= if hosts <= 300 { 25.0 } else { 35.0 };
    for ((fault, named), before) in faults.iter().zip(named).zip(named_at_full_rate) {
        let limit = match fault.name {
            "path" => PATH_NAMED_WITHIN,
            _ => before.unwrap_or(WAIT_MAX).mul_f64(SLOWER_MAX),
        };
        is_kept &= named.is_some_and(|named| named <= limit);
    }
    if is_kept { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
