//! The commands of the project: `cargo xtask tidy`, `docs`, `api`, `chart`, `messages`, `ci`,
//! `figures`, `upgrade`, `cluster`, `soak` and `bench`.

#![expect(clippy::print_stdout, clippy::print_stderr, reason = "a command for people")]

mod api;
mod cargo;
mod chart;
mod ci;
mod circles;
mod cluster;
mod docs;
mod documents;
mod figures;
mod files;
mod machines;
mod package;
mod size;
mod soak;
mod tidy;
mod tiers;
mod upgrade;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use cargo::cargo;

const USAGE: &str = "\
usage: cargo xtask TASK

  tidy                    check crate dependencies and the project's own rules, and print the size
  docs                    build the manual as a website in target/docs, and check its links
  api                     write the list of endpoints in the API reference
  chart                   write the table of values in the chart's README
  messages                write the code of the messages in proto/
  ci [full] [JOB...]      the checks of CI; use `.ci/run`, which installs their tools first
  figures                 play the simulated suites, compare them with the committed results, and write these
  figures --suite NAME    only this suite; may be repeated
  figures --fresh [SEED]  the same with new seeds, for the figures of the README
  figures --check         play a part of each suite, and fail if an outcome differs; add --quick for fewer cases
  figures --check --accept
                          store the outcomes of those cases instead of failing
  upgrade [COMMIT]        a rolling upgrade from the last release, or from COMMIT, and back
  cluster [SCENE...]      the chart and faults on a real Kubernetes cluster; it needs root and cgroup v1
  soak [TIME [PATH]]      real bots under faults for an hour or TIME, built or from PATH; it needs root
  soak simulated [DAYS [SEED]]
                          the same in the simulator, for 40 days or DAYS
  bench                   what real bots cost, held against the budgets; exits with 1 when one is missed
  bench cost [PATH]       what a measurement costs, beside the canary-bot at PATH";

fn main() -> ExitCode {
    let task = std::env::args().nth(1);
    let done = match task.as_deref() {
        Some("tidy") => tidy::run(&root()),
        Some("docs") => docs::run(&root()),
        Some("api") => api::write(&root()),
        Some("chart") => chart::write(&root()),
        Some("messages") => cargo(&root(), &["run", "-p", "xtask-messages"]),
        Some("ci") => ci::run(&root(), &Vec::from_iter(std::env::args().skip(2))),
        Some("figures") => figures::run(&root(), std::env::args().skip(2)),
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
                & cargo(
                    &root(),
                    &["bench", "-p", "canary-bot", "--bench", "fleet", "--bench", "history"],
                )
        }
        _ => {
            eprintln!("{USAGE}");
            false
        }
    };
    if done { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}
