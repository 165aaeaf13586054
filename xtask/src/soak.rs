//! `cargo xtask soak`: long runs that look for growth and for wrong alerts. The one with real bots
//! is `crates/bot/benches/soak.rs`, the simulated one `crates/sim/benches/soak.rs`.

use std::path::{Path, PathBuf};

use crate::cargo::{cargo, command};

pub(crate) fn run(root: &Path, arguments: &[String]) -> bool {
    match arguments {
        [] => real(root, "1h", None),
        [first, rest @ ..] if first == "simulated" => {
            let mut step = vec!["bench", "-p", "canary-sim", "--bench", "soak", "--"];
            step.extend(rest.iter().map(String::as_str));
            cargo(root, &step)
        }
        [time] => real(root, time, None),
        [time, program] => real(root, time, Some(program.into())),
        _ => {
            eprintln!("usage: cargo xtask soak [TIME [PATH]] | soak simulated [DAYS [SEED]]");
            false
        }
    }
}

fn real(root: &Path, time: &str, program: Option<PathBuf>) -> bool {
    let Some(program) = program.or_else(|| build(root)) else { return false };
    // Benchmarks run in the folder of their package, where a relative path leads elsewhere.
    let program = std::path::absolute(&program).unwrap_or(program);
    if !program.is_file() {
        eprintln!("{} is no file; give the path of a canary-bot", program.display());
        return false;
    }
    println!("==> soak of {} for {time}", program.display());
    let step = ["bench", "--profile", "dev", "-p", "canary-bot", "--bench", "soak"];
    let mut soak = command(root, &step);
    soak.env("CANARY_SOAK_TIME", time).env("CANARY_SOAK_PROGRAM", program);
    soak.status().is_ok_and(|status| status.success())
}

fn build(root: &Path) -> Option<PathBuf> {
    let is_built = cargo(root, &["build", "--release", "-p", "canary-bot"]);
    is_built.then(|| crate::cargo::target(root).join("release/canary-bot"))
}
