//! Measures the resource usage of real bots and compares it with the budgets. Exits with 1 if one
//! of them is exceeded.
//!
//! `cargo bench -p canary-bot --bench budgets -- PART [PROGRAM]` runs one part:
//!
//! | part | measures |
//! |---|---|
//! | numbers of hosts | one real bot among test programs, which cause the work that real bots would |
//! | `search` | the API of such a bot during a long search |
//! | `forty` | forty idle bots of this build, without TLS and with it |

#![allow(clippy::unwrap_used, clippy::print_stdout, missing_docs)]

#[path = "cost/bare.rs"]
#[expect(dead_code, reason = "only the exchanges with TLS are needed here")]
mod bare;
#[path = "budgets/large.rs"]
mod large;
#[path = "budgets/peers.rs"]
mod peers;
#[path = "budgets/search.rs"]
mod search;
#[path = "../tests/support/mod.rs"]
mod support;

use std::net::SocketAddr;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use large::LargeMesh;
use support::pki::{Authority, Directory, mutual};
use support::puppet::{Message, Puppet, heard};
use support::{Bot, Plan, cpu_of, full_matrix, get, own_address, plans, wait};

const SECOND: Duration = Duration::from_secs(1);
/// Hosts, the CPU time of a bot against that of bare handshakes at the rate of its probes, and
/// megabytes.
const BUDGETS: [(usize, f64, f64); 4] =
    [(300, 2.2, 40.0), (1000, 2.2, 60.0), (2000, 2.2, 120.0), (5000, 2.2, 256.0)];
/// The same ratio among forty bots with the pulse, without TLS and with it.
const PLAIN_RATIO_MAX: f64 = 1.6;
const TLS_RATIO_MAX: f64 = 2.0;
const BOTS: usize = 40;
/// The probes of one of those bots in a second.
const PROBES_OF_FORTY: f64 = 13.0;

fn main() -> ExitCode {
    if std::env::args().any(|argument| argument == bare::ARGUMENT) {
        bare::exchange();
    }
    let mut kept = true;
    if std::env::args().any(|argument| argument == "forty") {
        return if forty_at_rest() { ExitCode::SUCCESS } else { ExitCode::FAILURE };
    }
    if std::env::args().any(|argument| argument == "search") {
        return if search::run() { ExitCode::SUCCESS } else { ExitCode::FAILURE };
    }
    let sizes: Vec<usize> = std::env::args().filter_map(|size| size.parse().ok()).collect();
    if !sizes.is_empty() {
        // Sizes from the command line have no limit.
        for hosts in sizes {
            full_matrix_of(hosts, f64::INFINITY, f64::INFINITY);
        }
        return ExitCode::SUCCESS;
    }
    for (hosts, cpu_max, resident_max_mb) in BUDGETS {
        kept &= full_matrix_of(hosts, cpu_max, resident_max_mb);
    }
    kept &= search::run();
    probes_per_core();
    kept &= forty_at_rest();
    if kept { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn check(what: &str, figure: f64, limit: f64, unit: &str) -> bool {
    let kept = figure <= limit;
    println!(
        "  {} {what}: {figure:.1} {unit} (at most {limit})",
        if kept { "held  " } else { "MISSED" }
    );
    kept
}

/// Compares the CPU time of a bot with the share of a core that its bare `handshakes` take. That
/// ratio depends little on the machine.
fn check_cpu(percent: f64, handshakes: f64, ratio_max: f64) -> bool {
    println!("         {percent:.2}% of a core, bare handshakes {:.2}%", handshakes * 100.0);
    check("CPU", percent / 100.0 / handshakes, ratio_max, "times the handshakes")
}

/// A value from `/proc/PID/status`, in megabytes.
fn status_mb(bot: &Bot, key: &str) -> f64 {
    let status = std::fs::read_to_string(format!("/proc/{}/status", bot.pid())).unwrap();
    let line = status.lines().find(|line| line.starts_with(key)).unwrap();
    line.split_whitespace().nth(1).unwrap().parse::<f64>().unwrap() / 1024.0
}

fn rest(duration: Duration) {
    wait(duration, || false);
}

/// Simulates `hosts - 1` hosts for one real bot until the bot has every pair, and then measures its
/// resource usage. `cpu_max` is a ratio to bare handshakes.
fn full_matrix_of(hosts: usize, cpu_max: f64, resident_max_mb: f64) -> bool {
    let mesh = LargeMesh::start(hosts);
    let LargeMesh { bot, peers } = &mesh;
    println!("one bot with a full matrix of {hosts} hosts");
    let served = |path: &str| {
        let begun = Instant::now();
        let bytes = get(bot.api(), path).unwrap().body.len();
        println!(
            "         {path}: {:.2} s for {:.1} MB",
            begun.elapsed().as_secs_f64(),
            bytes as f64 / 1e6
        );
    };
    // A mesh is calm two minutes after its start.
    for _ in 0..13 {
        mesh.load(10 * SECOND);
    }
    let bare = bare::Mesh::start(bare::Kind::Tls);
    mesh.load(10 * SECOND);
    let interval = mesh.pair_interval();
    let counted = || {
        [("canary_probes_total", "success"), ("canary_mesh_bytes_total", "out")]
            .map(|(name, value)| bot.metric(name, value))
    };
    // Reading the metrics takes CPU time, so this happens outside the measured time.
    let (counted_before, begun_counting) = (counted(), Instant::now());
    let (cpu_before, begun) = (bot.cpu(), Instant::now());
    let meter = bare.meter();
    peers.load(bot.plan.mesh(), interval, 60 * SECOND);
    let handshake = meter();
    let cpu = (bot.cpu() - cpu_before) / begun.elapsed().as_secs_f64() * 100.0;
    let resident = status_mb(bot, "VmRSS:");
    let (counted, seconds) = (counted(), begun_counting.elapsed().as_secs_f64());
    let [probes, sent] = [0, 1].map(|index| (counted[index] - counted_before[index]) / seconds);
    println!(
        "         {probes:.0} probes/s, {:.0} kB/s of gossip sent, a row of each host every {:.0?}",
        sent / 1000.0,
        peers.publish_interval
    );
    println!("         {}", bot.verdict()["verdict"]);
    // For 5,000 hosts, this response would be 6 GB of text.
    if hosts <= 2000 {
        served("/api/v1/samples");
    }
    served("/metrics");
    check_cpu(cpu, probes * handshake, cpu_max)
        & check("resident memory", resident, resident_max_mb, "MB")
        & check("its peak, serving included", status_mb(bot, "VmHWM:"), 1.5 * resident_max_mb, "MB")
}

/// Measures how many probes a bot sends per second of CPU time, with a hundred hosts and the
/// shortest interval.
fn probes_per_core() {
    let mut plan = Plan { seeds: Vec::new(), ..plans(1).remove(0) };
    plan.more =
        ["--probe-interval", "100ms", "--probe-rate-max", "10000", "--metrics-level", "pairs"]
            .map(str::to_owned)
            .to_vec();
    let bot = plan.start();
    let mesh: SocketAddr = plan.target().parse().unwrap();
    let address = own_address();
    let puppets: Vec<_> =
        (0..100).map(|number| Puppet::start(&format!("host-{number:02}"), address, 1)).collect();
    assert!(wait(30 * SECOND, || puppets[0].join(mesh) == Some(1)).is_some());
    let records = puppets
        .iter()
        .fold(Message::default(), |gossip, puppet| gossip.message(5, &heard(&puppet.node(), 1, 0)));
    puppets[0].gossip(mesh, &records).unwrap();
    let all = wait(60 * SECOND, || bot.metric("canary_probes_total", "success") >= 10_000.0);
    assert!(all.is_some(), "the hundred are not measured");
    let before = (bot.metric("canary_probes_total", "success"), bot.cpu(), Instant::now());
    rest(10 * SECOND);
    let probes = bot.metric("canary_probes_total", "success") - before.0;
    let used = bot.cpu() - before.1;
    println!("one bot that probes {:.0} times a second", probes / before.2.elapsed().as_secs_f64());
    println!("         {:.0} probes for a second of CPU", probes / used);
}

/// Measures forty idle bots without TLS, and then forty with mutual TLS.
fn forty_at_rest() -> bool {
    let plain = at_rest("forty bots at rest", &plans(40));
    let (directory, authority) = (Directory::new(), Authority::new("the authority"));
    let secured = mutual(&directory, &authority, 40);
    let secured = at_rest("forty bots in mutual mode at rest", &secured);
    println!(
        "TLS costs {:.1} times the CPU and {:.1} times the memory",
        secured.1 / plain.1,
        secured.2 / plain.2
    );
    plain.0 & secured.0
}

/// Returns whether the mesh stays within its budgets, the CPU usage of each bot in percent of a
/// core, and its memory in MB.
fn at_rest(title: &str, plans: &[Plan]) -> (bool, f64, f64) {
    let bots: Vec<_> = plans.iter().map(Plan::start).collect();
    assert!(wait(60 * SECOND, || full_matrix(&bots)).is_some(), "forty bots did not settle");
    let bare = bare::Mesh::start(bare::Kind::Tls);
    rest(10 * SECOND);
    let sent = |bot: &Bot| bot.metric("canary_mesh_bytes_total", "out");
    let total = |figure: &dyn Fn(&Bot) -> f64| bots.iter().map(figure).sum::<f64>();
    let (cpu_before, sent_before, begun) = (total(&Bot::cpu), total(&sent), Instant::now());
    let meter = bare.meter();
    rest(20 * SECOND);
    let handshake = meter();
    let seconds = begun.elapsed().as_secs_f64();
    let cores = (total(&Bot::cpu) - cpu_before) / seconds;
    let (cpu, resident) = (cores / 40.0 * 100.0, total(&|bot| status_mb(bot, "VmRSS:")) / 40.0);
    println!("{title}");
    // With TLS, each probe resumes a session and both sides encrypt.
    let cpu_max = if plans[0].more.is_empty() { PLAIN_RATIO_MAX } else { TLS_RATIO_MAX };
    let kept = check_cpu(cpu, PROBES_OF_FORTY * handshake, cpu_max)
        & check("resident memory of each", resident, 40.0, "MB")
        & check(
            "messages that each sends",
            (total(&sent) - sent_before) / seconds / 40.0 / 1000.0,
            50.0,
            "kB/s",
        );
    (kept, cpu, resident)
}
