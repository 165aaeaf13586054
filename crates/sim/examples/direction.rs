//! How often incidents name the direction of delay and of loss: `cargo run --release -p canary-sim
//! --example direction -- NODES SEEDS [CASE]`. Exits with 1 if a direction is wrong.

use std::process::ExitCode;

use canary_sim::direction::{CASES, Named, run};

#[expect(clippy::print_stdout, reason = "the result")]
fn main() -> ExitCode {
    let mut arguments = std::env::args()
        .skip(1)
        .take(2)
        .map(|argument| argument.parse::<u64>().expect("give numbers: nodes, seeds"));
    let (nodes, seeds) = (arguments.next().unwrap_or(12), arguments.next().unwrap_or(40));
    let mut code = ExitCode::SUCCESS;
    let only = std::env::args().nth(3);
    for case in CASES.into_iter().filter(|case| only.as_ref().is_none_or(|only| only == case.name))
    {
        let (mut right, mut unnamed, mut missed, mut wrong) = (Vec::new(), 0, 0, 0);
        for seed in 1..=seeds {
            match run(case, nodes as usize, seed) {
                Named::Right(seconds) => right.push(seconds),
                Named::Nothing => unnamed += 1,
                Named::NoIncident => missed += 1,
                Named::Wrong(summary) => {
                    println!("{}, seed {seed}: {summary}", case.name);
                    (wrong, code) = (wrong + 1, ExitCode::FAILURE);
                }
            }
        }
        right.sort_unstable();
        let median = right.get(right.len() / 2);
        let median = median.map(|seconds| format!("; median {seconds} s")).unwrap_or_default();
        println!(
            "{}: {} right, {unnamed} without direction, {missed} without incident, {wrong} wrong{median}",
            case.name,
            right.len()
        );
    }
    code
}
