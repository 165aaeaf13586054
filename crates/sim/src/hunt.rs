//! Searches for unexpected failures with random scenarios.

use std::io::{self, Write};
use std::time::Duration;

use fastrand::Rng;

use crate::scenario::ALL;
use crate::stage::{Observers, Setup};
use crate::table;

/// Runs scenarios drawn from `seed` until `time` is over. `clock` returns the time since its start.
/// Prints only the scenarios that broke a promise, and a summary. Returns whether none did.
pub fn hunt(
    seed: u64,
    time: Duration,
    clock: impl Fn() -> Duration,
    out: &mut impl Write,
) -> io::Result<bool> {
    let mut rng = Rng::with_seed(seed);
    let (mut runs, mut broken) = (0u64, 0u64);
    while clock() < time {
        // Chaos finds more than the scripts do, so it gets a third of the time.
        let scenario =
            if rng.u32(..3) == 0 { ALL[ALL.len() - 1] } else { ALL[rng.usize(..ALL.len())] };
        let setup = Setup {
            nodes: scenario.nodes_min.max(if rng.u32(..8) == 0 {
                rng.usize(30..80)
            } else {
                rng.usize(2..20)
            }),
            seed: rng.u64(..1 << 32),
            loss: [0.0, 0.0, 0.01, 0.05][rng.usize(..4)],
            observers: Observers::ALL[rng.usize(..3)],
            ..Setup::default()
        };
        let started = clock();
        let stage = scenario.run(setup);
        runs += 1;
        if stage.findings.iter().any(|finding| !finding.held) {
            broken += 1;
            table::print(&scenario, &stage, clock() - started, out)?;
            out.flush()?;
        }
    }
    writeln!(
        out,
        "hunted for {:.0} s from seed {seed}: {runs} scenarios run, {broken} with a broken promise",
        clock().as_secs_f64()
    )?;
    Ok(broken == 0)
}
