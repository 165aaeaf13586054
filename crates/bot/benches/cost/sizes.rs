//! The cost of a bot by the number of hosts.
//!
//! One mesh of each size is measured at two probe intervals. The difference is the cost of the
//! probes, and the rest is the cost of the mesh itself.

use std::path::Path;
use std::process::Command;
use std::time::Instant;

use super::{LOOK, SECOND, SETTLE, plans, support, wait};

/// The argument that selects this part.
pub(crate) const ARGUMENT: &str = "sizes";
const SIZES: [usize; 3] = [50, 100, 150];
const INTERVALS: [&str; 2] = ["30s", "10s"];
/// The probes per second of a bot with 200 or more hosts, by default.
const PROBE_RATE_MAX: f64 = 50.0;

/// Prints the cost of each size.
pub(crate) fn look(program: &Path) {
    println!("  {}", program.display());
    for bots in SIZES {
        let [slow, fast] = INTERVALS.map(|interval| of(program, bots, interval));
        let probe = (fast.cpu - slow.cpu) / (fast.probes - slow.probes);
        let mesh = slow.cpu - slow.probes * probe;
        println!(
            "    {bots} bots: {:.2}% of a core for the mesh, {:.2} ms of CPU for a probe; {:.1}% with {PROBE_RATE_MAX} probes/s",
            mesh * 100.0,
            probe * 1000.0,
            (mesh + PROBE_RATE_MAX * probe) * 100.0,
        );
    }
}

/// The work of one bot in a second, and its cost.
#[derive(Clone, Copy, Debug)]
struct Each {
    cpu: f64,
    probes: f64,
}

fn of(program: &Path, count: usize, interval: &str) -> Each {
    let mut plans = plans(count);
    for plan in &mut plans {
        plan.more.extend(["--probe-interval", interval].map(str::to_owned));
    }
    let bots: Vec<_> = plans.iter().map(|plan| plan.start_by(Command::new(program))).collect();
    let others = (count - 1) as f64;
    let knows_all = |bot: &&support::Bot| bot.metric("canary_mesh_members", "alive") == others;
    let settled = wait(180 * SECOND, || bots.iter().step_by(10).all(|bot| knows_all(&bot)));
    assert!(settled.is_some(), "{count} bots did not settle");
    // By now every pair was measured, and the first complete rows were published.
    wait(30 * SECOND + SETTLE, || false);
    // The metrics of all bots would take long. Any of them makes as many probes as the others.
    let some: Vec<_> = bots.iter().step_by(10).collect();
    let probes = || {
        let sum: f64 = some.iter().map(|bot| bot.metric("canary_probes_total", "success")).sum();
        sum / some.len() as f64
    };
    let cpu = || bots.iter().map(support::Bot::cpu).sum::<f64>();
    let (probes_before, begun_probes) = (probes(), Instant::now());
    let (cpu_before, begun) = (cpu(), Instant::now());
    wait(LOOK * 2, || false);
    let cpu = (cpu() - cpu_before) / begun.elapsed().as_secs_f64() / count as f64;
    let probes = (probes() - probes_before) / begun_probes.elapsed().as_secs_f64();
    Each { cpu, probes }
}
