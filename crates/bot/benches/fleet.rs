//! Measures a fleet whose nodes come and go, and exits with 1 if a limit is exceeded.
//!
//! `cargo bench -p canary-bot --bench fleet -- [PART [SIZE [PROGRAM]]]` runs one part: `report` or
//! `service` with days, `joins` with seconds, or `memory` with nodes.

#![allow(clippy::unwrap_used, clippy::print_stdout, missing_docs)]

#[path = "fleet/joins.rs"]
mod joins;
#[path = "fleet/memory.rs"]
mod memory;
#[path = "fleet/report.rs"]
mod report;
#[path = "../tests/support/mod.rs"]
mod support;

use std::process::{Command, ExitCode};

use support::{Bot, Plan};

const MESH_TOKEN: &str = "the-token-of-the-mesh-in-this-benchmark";

fn main() -> ExitCode {
    let part = argument(0);
    let size = argument(1).map(|size| size.parse().expect("the size is a number"));
    let mut kept = true;
    if part.as_ref().is_none_or(|part| part == "report") {
        kept &= report::run(size.unwrap_or(30));
    }
    if part.as_ref().is_none_or(|part| part == "service") {
        kept &= report::of_service(size.unwrap_or(30));
    }
    if part.as_ref().is_none_or(|part| part == "joins") {
        kept &= joins::run(size.unwrap_or(300));
    }
    if part.as_ref().is_none_or(|part| part == "memory") {
        kept &= memory::run(size.unwrap_or(memory::NODES));
    }
    if kept { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn argument(index: usize) -> Option<String> {
    std::env::args().skip(1).filter(|argument| argument != "--bench").nth(index)
}

/// Starts a bot with `--tls shared`.
fn start(mut plan: Plan) -> Bot {
    plan.add(&["--tls", "shared", "--mesh-token", MESH_TOKEN]);
    match argument(2) {
        Some(program) => plan.start_by(Command::new(program)),
        None => plan.start(),
    }
}

fn check(what: &str, figure: f64, limit: f64) -> bool {
    let kept = figure <= limit;
    println!("  {} {what}: {figure:.2} (at most {limit})", if kept { "held  " } else { "MISSED" });
    kept
}

/// A value from `/proc/PID/status`.
fn megabytes(bot: &Bot, key: &str) -> f64 {
    bot.memory_kb(key) as f64 / 1000.0
}
