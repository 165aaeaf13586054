//! Measures the size of a year of history, and the CPU time of queries about it. Of 40 nodes with
//! 200 checks, three run. Exits with 1 if a query takes more than its budget.

#![allow(clippy::unwrap_used, clippy::print_stdout, missing_docs)]

#[path = "../tests/support/mod.rs"]
mod support;
#[path = "history/year.rs"]
mod year;

use std::collections::BTreeMap;
use std::process::ExitCode;

use support::pki::Directory;
use support::{Bot, TOKEN, bot_command, plans, secs, settle};

/// The arguments of `report`, and its budget in CPU seconds.
const REPORTS: [(&[&str], f64); 9] = [
    (&["--month", "last month"], 1.0),
    (&["--month", "last month", "--json"], 1.0),
    (&["--month", "last month", "--csv"], 1.0),
    (&["--month", "last month", "--html"], 1.0),
    (&["--from", "-30d"], 1.0),
    (&["--from", "-365d"], 2.0),
    (&["--from", "-365d", "--html"], 2.0),
    (&["all services", "--from", "-1d", "--json"], 1.0),
    (&["all services", "--from", "-30d", "--json"], 1.0),
];

fn main() -> ExitCode {
    let (directory, mut plans) = (Directory::new(), plans(3));
    let files = year::files(&Vec::from_iter(plans.iter().map(|plan| plan.name.as_str())));
    let mut sizes: BTreeMap<_, (usize, usize)> = BTreeMap::new();
    for (name, bytes) in &files {
        let (count, sum) = sizes.entry(name.rsplit('.').next().unwrap()).or_default();
        (*count, *sum) = (*count + 1, *sum + bytes.len());
    }
    for (kind, (count, bytes)) in sizes {
        println!("{kind:16} {count:4} files {:6.1} MB", bytes as f64 / 1e6);
    }
    for plan in &mut plans {
        let path = directory.path(&plan.name);
        std::fs::create_dir(&path).unwrap();
        files
            .iter()
            .for_each(|(name, bytes)| std::fs::write(format!("{path}/{name}"), bytes).unwrap());
        plan.add(&["--data-dir", &path]);
    }
    let bots = Vec::from_iter(plans.iter().map(support::Plan::start));
    settle(&bots);
    // The bots check their files, and summarise the last hour.
    support::wait(secs(30), || false);

    let token = directory.path("token");
    std::fs::write(&token, TOKEN).unwrap();
    let mut is_kept = true;
    for (arguments, budget) in REPORTS {
        let before = cpu(&bots);
        let mut report = bot_command();
        report.arg("report").args(arguments).args(["--server", &bots[0].api().to_string()]);
        let output = report.args(["--token-file", &token]).output().unwrap();
        support::assert_exit(&output, 0, &[]);
        let (used, peak) = (cpu(&bots) - before, bots[0].memory_kb("VmHWM") / 1_000);
        println!("{:45} {used:5.2} s of {budget} s, peak so far {peak} MB", arguments.join(" "));
        is_kept &= used <= budget;
    }
    if is_kept { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn cpu(bots: &[Bot]) -> f64 {
    bots.iter().map(Bot::cpu).sum()
}
