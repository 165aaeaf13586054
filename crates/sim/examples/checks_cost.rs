//! The CPU time that ten checks cost each bot, without the measurements themselves:
//! `cargo run --release -p canary-sim --example checks_cost -- NODES`. It simulates a mesh with
//! checks and one without in turns, because the speed of a machine varies. It needs Linux.

use std::time::Duration;

use canary_core::{Config, Failure, Labels};
use canary_insight::Insight;
use canary_sim::score::ten_checks;
use canary_sim::{HostId, Link, World, invariant};

const ZONES: usize = 4;
/// Simulated seconds before each measurement, and of each measurement.
const SETTLE: u32 = 45;
const WATCHED: u32 = 30;

/// The CPU time of this thread in seconds. Other programs on the machine do not add to it.
fn cpu() -> f64 {
    // The kernel updates the number when the thread gives up the core.
    std::thread::yield_now();
    let text = std::fs::read_to_string("/proc/thread-self/schedstat").expect("this needs Linux");
    let nanos = text.split(' ').next().and_then(|nanos| nanos.parse::<f64>().ok());
    nanos.expect("schedstat begins with a number") / 1e9
}

struct Mesh {
    world: World,
    insight: Insight,
}

impl Mesh {
    fn new(nodes: usize) -> Self {
        let mut world = World::new(1, Config::default(), Link::default());
        for index in 0..nodes {
            let zone = ("zone".to_owned(), (index % ZONES).to_string());
            let seeds = world.seeds_of(HostId(index));
            let labels = Labels::new([zone]).expect("the label is valid");
            world.add_labelled(&format!("bot-{index:03}"), labels, &seeds);
        }
        world.run_until(Duration::from_secs(120), invariant::all_know_all);
        Self { world, insight: Insight::new() }
    }

    /// Simulates a second. Returns what one bot used: percent of a core for its decisions and for its
    /// analysis, and kB of gossip.
    fn second(&mut self) -> [f64; 3] {
        let (begun, sent) = (cpu(), self.world.gossip_bytes());
        self.world.run(Duration::from_secs(1));
        let snapshot = self.world.snapshot(HostId(0)).expect("the bot runs");
        let ran = cpu();
        std::hint::black_box(self.insight.observe(&snapshot));
        let (analysis, nodes) = (cpu() - ran, self.world.len() as f64);
        let bytes = (self.world.gossip_bytes() - sent) as f64;
        [(ran - begun) / nodes * 100.0, analysis * 100.0, bytes / nodes / 1000.0]
    }
}

#[expect(clippy::print_stdout, reason = "the result")]
fn compare(what: &str, with: &mut Mesh, without: &mut Mesh) {
    let mut more = [0.0; 3];
    for second in 0..SETTLE + WATCHED {
        let used = with.second().into_iter().zip(without.second());
        for (sum, (with, without)) in more.iter_mut().zip(used).filter(|_| second >= SETTLE) {
            *sum += (with - without) / f64::from(WATCHED);
        }
    }
    let [core, analysis, gossip] = more;
    println!(
        "{what}: core {core:+.3} %, analysis {analysis:+.3} % of a core, gossip {gossip:+.1} kB/s"
    );
}

fn main() {
    let nodes = std::env::args().nth(1).map_or(200, |nodes| nodes.parse().expect("give a number"));
    let (mut with, mut without) = (Mesh::new(nodes), Mesh::new(nodes));
    let hosts = || (0..nodes).map(HostId);
    hosts().for_each(|id| with.world.set_checks(id, ten_checks(id.0 % ZONES)));
    compare("ten checks", &mut with, &mut without);
    let service = &ten_checks(0)[1];
    hosts().for_each(|id| with.world.fail_service(id, service, Some(Failure::Refused)));
    compare("one of them fails for all", &mut with, &mut without);
}
