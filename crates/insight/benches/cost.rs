//! Measures the cost of the analysis and compares it with the budget. Exits with 1 if the cost is
//! too high.

#![allow(clippy::unwrap_used, clippy::print_stdout, missing_docs)]

#[path = "../tests/support/mod.rs"]
mod support;

use std::process::ExitCode;
use std::time::{Duration, Instant};

use canary_core::Failure;
use canary_insight::Insight;
use support::Lab;

/// The number of measured observations, one per simulated second.
const WATCHED: u32 = 30;

fn main() -> ExitCode {
    let mut kept = true;
    for (nodes, published_every, bound_ms) in [(200, 10, 2.0), (1000, 20, 20.0)] {
        let mut lab = Lab::new(nodes, 4);
        lab.published_every = published_every;
        let mut insight = Insight::new();
        cost(&mut lab, &mut insight);
        kept &= check(nodes, "a healthy mesh", cost(&mut lab, &mut insight), bound_ms);
        lab.lose(7, Failure::Timeout);
        kept &= check(nodes, "one node is down", cost(&mut lab, &mut insight), bound_ms);
        let between = |side: usize| {
            let pairs = (0..side).flat_map(move |a| (side..nodes).map(move |b| (a, b)));
            pairs.flat_map(|(a, b)| [(a, b), (b, a)])
        };
        let tell = |what: &str, taken: Duration| {
            let ms = taken.as_secs_f64() * 1e3;
            println!("        {nodes} nodes, {what}: {ms:.2} ms an observation");
        };
        lab.failing.extend(between(nodes / 4).map(|(a, b)| (a, b, Failure::Timeout)));
        tell("a quarter is cut off", cost(&mut lab, &mut insight));
        let mut lab = Lab::new(nodes, 0);
        lab.published_every = published_every;
        let mut insight = Insight::new();
        cost(&mut lab, &mut insight);
        lab.lossy.extend(between(nodes / 4));
        tell("packets to a quarter are lost, no labels", cost(&mut lab, &mut insight));
    }
    if kept { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Returns the average time of one observation, with one observation per simulated second.
fn cost(lab: &mut Lab, insight: &mut Insight) -> Duration {
    let mut taken = Duration::ZERO;
    for _ in 0..WATCHED {
        let snapshot = lab.second();
        let begun = Instant::now();
        std::hint::black_box(insight.assess(&snapshot));
        taken += begun.elapsed();
    }
    taken / WATCHED
}

fn check(nodes: usize, what: &str, cost: Duration, bound_ms: f64) -> bool {
    let ms = cost.as_secs_f64() * 1e3;
    let kept = ms <= bound_ms;
    println!(
        "  {} {nodes} nodes, {what}: {ms:.2} ms of CPU a second (at most {bound_ms:.0})",
        if kept { "held  " } else { "MISSED" }
    );
    kept
}
