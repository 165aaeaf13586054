//! The commands of the project: `cargo xtask test`, `tidy`, `chart`, `messages`, `ci`, `upgrade`
//! and `bench`.

#![expect(clippy::print_stdout, clippy::print_stderr, reason = "a command for people")]

mod cargo;
mod chart;
mod circles;
mod documents;
mod files;
mod machines;
mod tidy;
mod upgrade;

use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use cargo::cargo;

fn main() -> ExitCode {
    let task = std::env::args().nth(1);
    let done = match task.as_deref() {
        Some("test") => test(&root()),
        Some("tidy") => tidy::run(&root()),
        Some("chart") => chart::write(&root()),
        Some("messages") => cargo(&root(), &["run", "-p", "xtask-messages"]),
        Some("ci") => ci(&root()),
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
        }
        _ => {
            eprintln!(
                "usage: cargo xtask test | tidy | chart | messages | ci | upgrade [COMMIT] | bench [cost [PATH]]\n\n  test  all tests: those of `cargo test`, the simulator, and the long ones\n  chart write the table of values in the chart's README\n  messages\n        write the code of the messages in proto/\n  tidy  check the arrows between crates, and bans that no lint knows\n  ci    everything that CI runs\n  upgrade\n        a rolling upgrade from the released version, or from COMMIT, and back\n  bench what real bots cost, held against the budgets; exits with 1 when one is missed\n        bench cost [PATH]: what a measurement costs, beside the canary-bot at PATH"
            );
            false
        }
    };
    if done { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// Runs the tests. The fast ones come first, so that errors are reported within minutes.
fn test(root: &Path) -> bool {
    cargo(root, &["test"])
        && builds_nothing_again(root)
        && cargo(root, &["test", "-p", "canary-sim", "-p", "xtask", "-p", "xtask-messages"])
        && cargo(root, &["test", "-p", "canary-bot", "--test", "slow"])
}

fn ci(root: &Path) -> bool {
    const BEFORE: &[&[&str]] = &[
        &["fmt", "--all", "--check"],
        &["clippy", "--workspace", "--all-targets", "--", "-D", "warnings"],
        // The other selections do not include the tests that `cargo test` leaves out.
        &["clippy", "--workspace", "--test", "*", "--", "-D", "warnings"],
        &["xtask", "tidy"],
    ];
    BEFORE.iter().all(|step| cargo(root, step)) && test(root) && installs(root)
}

/// Whether a build after the tests has nothing to compile. Otherwise, every build compiles again,
/// because a build script changes its own input, or because tests enable a feature of a library
/// that the product uses.
fn builds_nothing_again(root: &Path) -> bool {
    println!("==> cargo build, which has nothing to do");
    let output = Command::new(env!("CARGO")).arg("build").current_dir(root).output();
    let Ok(output) = output else { return false };
    let stderr = String::from_utf8_lossy(&output.stderr);
    let compiled: Vec<_> = stderr.lines().filter(|line| line.contains("Compiling")).collect();
    if !compiled.is_empty() {
        eprintln!("a build after `cargo test` compiled again:\n{}", compiled.join("\n"));
    }
    output.status.success() && compiled.is_empty()
}

/// Installs the program from another folder, as users do, and runs it.
fn installs(root: &Path) -> bool {
    let Ok(root) = root.canonicalize() else { return false };
    let path = |path: &str| root.join(path).display().to_string();
    let (source, installed, built) = (path("crates/bot"), path("target/installed"), path("target"));
    let install = ["install", "--path", &source, "--root", &installed, "--target-dir", &built];
    let elsewhere = std::env::temp_dir();
    cargo(&elsewhere, &[&install[..], &["--debug", "--locked", "--force"]].concat()) && {
        println!("==> canary-bot demo --for 10s");
        let status = Command::new(format!("{installed}/bin/canary-bot"))
            .args(["demo", "--for", "10s"])
            .current_dir(&elsewhere)
            .status();
        status.is_ok_and(|status| status.success())
    }
}
