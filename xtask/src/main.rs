//! The commands of the project: `cargo xtask test`, `tidy`, `chart`, `messages`, `library`, `ci`,
//! `upgrade`, `cluster`, `soak` and `bench`.

#![expect(clippy::print_stdout, clippy::print_stderr, reason = "a command for people")]

mod cargo;
mod chart;
mod ci;
mod circles;
mod cluster;
mod documents;
mod files;
mod library;
mod machines;
mod size;
mod soak;
mod steps;
mod subjects;
mod test_programs;
mod tidy;
mod upgrade;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use cargo::cargo;

fn main() -> ExitCode {
    let task = std::env::args().nth(1);
    let done = match task.as_deref() {
        Some("test") => ci::test(&root()),
        Some("tidy") => tidy::run(&root()),
        Some("chart") => chart::write(&root()),
        Some("messages") => cargo(&root(), &["run", "-p", "xtask-messages"]),
        Some("library") => library::write(&root()),
        Some("ci") => ci::all(&root()),
        Some("cluster") => cluster::run(&root(), std::env::args().skip(2)),
        Some("soak") => soak::run(&root(), &Vec::from_iter(std::env::args().skip(2))),
        Some("upgrade") => upgrade::run(&root(), std::env::args().nth(2).as_deref()),
        Some("bench") if std::env::args().nth(2).as_deref() == Some("cost") => {
            // Cargo runs a benchmark in the folder of its package.
            let absolute =
                |path| std::path::absolute(&path).map_or(path, |path| path.display().to_string());
            let baseline = std::env::args().nth(3).map(absolute);
            let mut step = vec!["bench", "-p", "canary-bot", "--bench", "cost", "--"];
            step.extend(baseline.as_deref());
            cargo(&root(), &step)
        }
        Some("bench") => {
            cargo(&root(), &["bench", "-p", "canary-insight", "--bench", "cost"])
                & cargo(&root(), &["bench", "-p", "canary-api", "--bench", "look"])
                & cargo(
                    &root(),
                    &["bench", "-p", "canary-bot", "--bench", "budgets", "--bench", "added_error"],
                )
                & cargo(&root(), &["bench", "-p", "canary-bot", "--bench", "fleet"])
        }
        _ => {
            eprintln!(
                "usage: cargo xtask test | tidy | chart | messages | library | ci | upgrade [COMMIT] | cluster [SCENE...] | soak [TIME [PATH]] | bench [cost [PATH]]\n\n  test  all tests: those of `cargo test`, the simulator, and the long ones\n  chart write the table of values in the chart's README\n  messages\n        write the code of the messages in proto/\n  library\n        write the list of all that canary_bot exports, and print its changes\n  tidy  check the arrows between crates and bans that no lint knows, and print the size\n  ci    everything that CI runs\n  upgrade\n        a rolling upgrade from the released version, or from COMMIT, and back\n  cluster\n        the chart and faults on a real Kubernetes cluster; it needs root and cgroup v1\n  soak  real bots under faults for an hour or TIME, built or from PATH; it needs root\n        soak simulated [DAYS [SEED]]: the same in the simulator, for 40 days or DAYS\n  bench what real bots cost, held against the budgets; exits with 1 when one is missed\n        bench cost [PATH]: what a measurement costs, beside the canary-bot at PATH"
            );
            false
        }
    };
    if done { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}
