//! Two hubs with 1,000 simulated spokes: their cost, and how soon they name a dead spoke. The first
//! run has hubs that dial the spokes, the second one spokes that only dial out. Exits with 1 if a
//! budget is missed.
#![allow(clippy::unwrap_used, clippy::print_stdout, missing_docs)]

use std::process::ExitCode;
use std::time::{Duration, Instant};

use canary_core::reach::{Rule, RuleKind, Rules};
use canary_core::{Config, Labels};
use canary_insight::limits::OBSERVE_INTERVAL;
use canary_insight::{Insight, assess, pause_after};
use canary_sim::{HostId, Link, World};

const HUBS: usize = 2;
const SPOKES: usize = 1_000;
/// The hubs, and some spokes.
const OBSERVERS: [usize; 5] = [0, 1, 10, 500, 900];
/// By then the hubs have every pair. The cost is measured from here on.
const SETTLED: Duration = Duration::from_secs(180);
/// The spokes that die, each with its time.
const DEATHS: [(usize, u64); 3] = [(100, 300), (400, 341), (700, 382)];
/// The run ends at this time, or earlier if all observers have been green.
const END: (Duration, Duration) = (Duration::from_secs(430), Duration::from_secs(900));

const SPOKE_BYTES_MAX: f64 = 10_000.0;
const HUB_PERCENT_MAX: f64 = 10.0;
const NAMED_WITHIN: Duration = Duration::from_secs(20);
/// The bytes of a probe or a call beyond its message, with the headers of TCP and HTTP/2.
const OVERHEAD_BYTES: f64 = 600.0;

#[derive(Default)]
struct Observer {
    insight: Insight,
    due: Duration,
    /// The time that observations have taken since the mesh was settled.
    used: Duration,
    /// When it first had every required pair of the living nodes.
    complete_at: Option<Duration>,
    named_after: [Option<Duration>; DEATHS.len()],
    wrong: Option<String>,
}

impl Observer {
    fn observe(&mut self, host: HostId, world: &World) {
        let snapshot = world.snapshot(host).unwrap();
        let begun = Instant::now();
        let report = assess(&mut self.insight, &snapshot);
        let (used, now) = (begun.elapsed(), world.elapsed());
        self.due = now + pause_after(used, used);
        self.used += if now >= SETTLED { used } else { Duration::ZERO };
        let visible = world.len() - report.open.len();
        if report.sight.visible == visible && report.sight.unknown == 0 {
            self.complete_at.get_or_insert(now);
        }
        for incident in &report.open {
            let is_dead = |(spoke, _): &(usize, u64)| incident.culprit.to_string() == name(*spoke);
            match DEATHS.iter().position(is_dead) {
                Some(death) => {
                    let after = now.saturating_sub(Duration::from_secs(DEATHS[death].1));
                    self.named_after[death].get_or_insert(after);
                }
                None => self.wrong = Some(incident.text.summary.clone()),
            }
        }
    }
}

fn name(host: usize) -> String {
    if host < HUBS { format!("hub-{host}") } else { format!("spoke-{host:04}") }
}

/// The bytes that a host has sent so far, and its CPU time in seconds.
fn cost(world: &World, host: usize) -> [f64; 2] {
    let host = HostId(host);
    let overhead = world.messages_sent_by(host) as f64 * OVERHEAD_BYTES;
    [world.gossip_bytes_of(host) as f64 + overhead, world.cpu_used_by(host).as_secs_f64()]
}

fn play(rule: &str) -> bool {
    let rules = Rules::new([Rule::parse(RuleKind::Reach, rule).unwrap()]).unwrap();
    let mut world = World::new(1, Config::default(), Link::default());
    world.set_rules(rules);
    for host in 0..HUBS + SPOKES {
        let role = if host < HUBS { "hub" } else { "spoke" };
        let labels = Labels::new([("role".to_owned(), role.to_owned())]).unwrap();
        world.add_labelled(
            &name(host),
            labels,
            &(0..host.min(HUBS)).map(HostId).collect::<Vec<_>>(),
        );
    }
    let mut observers = OBSERVERS.map(|host| (host, Observer::default()));
    let mut before = Vec::new();
    loop {
        let now = world.elapsed();
        let is_complete = observers.iter().all(|(_, of)| of.complete_at.is_some());
        if now >= if is_complete { END.0 } else { END.1 } {
            break;
        }
        if now == SETTLED {
            before = (0..world.len()).map(|host| cost(&world, host)).collect();
        }
        for (spoke, _) in DEATHS.iter().filter(|(_, at)| Duration::from_secs(*at) == now) {
            world.silence(HostId(*spoke), true);
        }
        world.run(OBSERVE_INTERVAL);
        for (host, observer) in observers.iter_mut().filter(|(_, of)| world.elapsed() >= of.due) {
            observer.observe(HostId(*host), &world);
        }
    }
    println!("{rule}");
    report(&world, &before, &observers)
}

/// Prints the results, and returns whether they are within the limits.
fn report(world: &World, before: &[[f64; 2]], observers: &[(usize, Observer)]) -> bool {
    let seconds = (world.elapsed() - SETTLED).as_secs_f64();
    let most = |hosts: std::ops::Range<usize>, part: usize| {
        let rates = hosts.map(|host| (cost(world, host)[part] - before[host][part]) / seconds);
        rates.fold(0.0, f64::max)
    };
    let spoke_bytes = most(HUBS..world.len(), 0);
    let hub_percent = 100.0 * (most(0..HUBS, 1) + observers[0].1.used.as_secs_f64() / seconds);
    println!("  a spoke sends at most {:.1} kB/s", spoke_bytes / 1000.0);
    println!(
        "  a hub sends {:.0} kB/s, with {hub_percent:.1} % of a core",
        most(0..HUBS, 0) / 1000.0
    );
    let mut is_kept = spoke_bytes <= SPOKE_BYTES_MAX && hub_percent <= HUB_PERCENT_MAX;
    for (host, Observer { complete_at, named_after, wrong, .. }) in observers {
        let name = name(*host);
        println!(
            "  {name} has all pairs after {complete_at:?}, and names deaths after {named_after:?}"
        );
        wrong.iter().for_each(|summary| println!("    wrong: {summary}"));
        let limit = if *host < HUBS { NAMED_WITHIN } else { END.1 };
        is_kept &=
            wrong.is_none() && named_after.iter().all(|after| after.is_some_and(|at| at <= limit));
    }
    is_kept
}

fn main() -> ExitCode {
    let kept = ["role=hub<->*", "*->role=hub"].map(play);
    if kept == [true; 2] { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
