//! Shows whether two builds behave alike, by a hash of all outputs of the cores in many short runs.

use std::io::{self, Write};
use std::time::Duration;

use canary_core::Config;

use crate::scenario::ALL;
use crate::stage::{Observers, Setup, Stage};
use crate::world::{Fingerprint, HostId, Link, World};

/// Runs of each scenario, and runs with old bots.
const RUNS_PER_SCENARIO: usize = 2;
const MIXED_RUNS: usize = 7;
/// In a mesh of this size, digests are sent in parts.
const LARGE: usize = 150;

/// Runs many kinds of short simulations. Prints the fingerprint of each one, and that of all.
pub fn print(out: &mut impl Write) -> io::Result<()> {
    let mut all = Fingerprint::default();
    let mut print_run = |what: &str, nodes: usize, seed: usize, world: &World| {
        let mut fingerprint = world.outputs();
        for id in world.running() {
            world.snapshot(id).into_iter().for_each(|snapshot| fingerprint.add_snapshot(snapshot));
        }
        all.add_number(fingerprint.value());
        writeln!(out, "{what:<16} {nodes:>3} nodes  seed {seed:<2} {:016x}", fingerprint.value())
    };
    let small = (0..ALL.len() * RUNS_PER_SCENARIO)
        .map(|run| (run, &ALL[run % ALL.len()], 3 + run * 7 % 18))
        .map(|(run, scenario, nodes)| (run, scenario, nodes.max(scenario.nodes_min)));
    for (run, scenario, nodes) in small.chain([(0, &ALL[0], LARGE)]) {
        let setup = Setup {
            nodes,
            seed: run as u64,
            loss: [0.0, 0.02][run / ALL.len() % 2],
            observers: Observers::ALL[run % 3],
            lasting: Duration::from_secs(15),
            hashes_outputs: true,
            ..Setup::default()
        };
        let mut stage = Stage::new(setup);
        scenario.run_on(&mut stage);
        print_run(scenario.name, nodes, run, &stage.world)?;
    }
    for run in 0..MIXED_RUNS {
        let mut world = World::new(run as u64, Config::default(), Link::default()).with_old_bots();
        world.hash_outputs();
        let (new_bots, old_bots) = (2 + run, 1 + run % 4);
        let new_bots: Vec<_> =
            (0..new_bots).map(|bot| world.add(&format!("ours-{bot}"), &[HostId(0)])).collect();
        for old_bot in 0..old_bots {
            world.add_old_bot(&format!("old-{old_bot}"), &new_bots);
        }
        world.run(Duration::from_secs(40));
        world.crash(new_bots[1]);
        world.run(Duration::from_secs(20));
        print_run("mixed", world.len(), run, &world)?;
    }
    writeln!(out, "{:<34} {:016x}", "all", all.value())
}
