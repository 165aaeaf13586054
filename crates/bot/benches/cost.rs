//! Measures the cost of probes and of an idle mesh: forty real bots on one machine, compared with
//! another version of the program and with bare TCP exchanges in the same run.
//!
//! `cargo bench -p canary-bot --bench cost -- [PATH] [plain|alone|tls|shared|sizes|checks|exporter]`, where PATH is a
//! canary-bot to compare with, and a word selects one part. Two paths are compared with each other.
//! Packets and bytes are counted for the whole network namespace, so nothing else should use it.
//!
//! The part `sizes` separates the cost of a probe from that of the mesh, with up to 150 bots. It
//! runs only if it is selected. So does the part `checks`, which measures ten checks of services
//! outside the mesh, and needs root, and the part `shared`, which measures `--tls shared`. The part
//! `exporter` compares each kind of check with `blackbox_exporter`, and needs root too.

#![allow(clippy::unwrap_used, clippy::print_stdout, missing_docs)]

#[path = "cost/bare.rs"]
mod bare;
#[path = "cost/checks.rs"]
mod checks;
#[path = "cost/exporter.rs"]
mod exporter;
#[path = "cost/sizes.rs"]
mod sizes;
#[path = "../tests/support/mod.rs"]
mod support;
#[path = "cost/tls.rs"]
mod tls;

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use support::pki::{Authority, Directory, mutual};
use support::{Bot, cpu_of, full_matrix, plans, wait};

const BOTS: usize = 40;
const SECOND: Duration = Duration::from_secs(1);
/// The time between the complete start of a mesh and the start of the measurement.
const SETTLE: Duration = Duration::from_secs(10);
const LOOK: Duration = Duration::from_secs(20);

/// The work of all bots of a mesh.
#[derive(Clone, Copy, Debug)]
struct Done {
    probes: f64,
    exchanges: f64,
    at: Instant,
}

impl Done {
    fn by(bots: &[Bot]) -> Self {
        let sum = |name, value| bots.iter().map(|bot| bot.metric(name, value)).sum();
        Self {
            at: Instant::now(),
            probes: sum("canary_probes_total", "success"),
            exchanges: sum("canary_mesh_messages_total", "exchange"),
        }
    }
}

/// A configuration of the forty bots.
#[derive(Clone, Copy, Debug)]
struct Setup {
    name: &'static str,
    title: &'static str,
    probe_interval: &'static str,
    tls: bool,
}

const SETUPS: [Setup; 3] = [
    Setup { name: "plain", title: "all pairs every 3 s", probe_interval: "3s", tls: false },
    Setup {
        name: "alone",
        title: "the mesh alone: every pair each 30 s",
        probe_interval: "30s",
        tls: false,
    },
    Setup {
        name: "tls",
        title: "all pairs every 3 s, mutual TLS",
        probe_interval: "3s",
        tls: true,
    },
];

fn main() {
    let mut arguments: Vec<_> =
        std::env::args().skip(1).filter(|argument| !argument.starts_with('-')).collect();
    if arguments.iter().any(|argument| argument == bare::ARGUMENT) {
        return bare::exchange();
    }
    if arguments.iter().any(|argument| argument == checks::ARGUMENT) {
        return checks::look();
    }
    if arguments.iter().any(|argument| argument == exporter::ARGUMENT) {
        return exporter::look();
    }
    let has_sizes = arguments.iter().any(|argument| argument == sizes::ARGUMENT);
    let has_shared = arguments.iter().any(|argument| argument == tls::ARGUMENT);
    arguments.retain(|argument| argument != sizes::ARGUMENT && argument != tls::ARGUMENT);
    let (chosen, baseline): (Vec<_>, Vec<_>) =
        arguments.into_iter().partition(|argument| SETUPS.iter().any(|part| part.name == argument));
    let own = PathBuf::from(env!("CARGO_BIN_EXE_canary-bot"));
    let own = (baseline.len() < 2).then_some(own);
    let programs: Vec<_> = baseline.into_iter().map(PathBuf::from).chain(own).collect();
    if has_shared {
        return tls::look(&programs);
    }
    if has_sizes {
        programs.iter().for_each(|program| sizes::look(program));
    }
    let is_chosen = |part: &Setup| {
        chosen.is_empty() && !has_sizes || chosen.iter().any(|name| name == part.name)
    };
    for part in SETUPS.into_iter().filter(is_chosen) {
        println!("{}", part.title);
        // Each program runs twice, alternately, because the speed of a machine varies over time.
        for program in programs.iter().chain(&programs) {
            look(program, part);
        }
    }
}

/// Starts forty bots, measures them for some time, and prints their resource usage.
fn look(program: &Path, part: Setup) {
    let directory = Directory::new();
    let mut plans = if part.tls {
        mutual(&directory, &Authority::new("the authority"), BOTS)
    } else {
        plans(BOTS)
    };
    for plan in &mut plans {
        plan.more.extend(["--probe-interval", part.probe_interval].map(str::to_owned));
    }
    let bots: Vec<_> = plans.iter().map(|plan| plan.start_by(Command::new(program))).collect();
    assert!(wait(90 * SECOND, || full_matrix(&bots)).is_some(), "forty bots did not settle");
    wait(SETTLE, || false);
    // Reading the metrics of the bots uses resources, so this happens outside the measured time.
    let done = Done::by(&bots);
    let (sent, begun) = (sent_on_loopback(), Instant::now());
    wait(LOOK / 2, || false);
    let (sent_after, seconds) = (sent_on_loopback(), begun.elapsed().as_secs_f64());
    let [bytes, packets] = [0, 1].map(|index| (sent_after[index] - sent[index]) / seconds);
    let (cpu, [event_loop, blocking]) = cpu_beside_bare_exchanges(&bots);
    let done_after = Done::by(&bots);
    let (calls, allocations) = (system_calls(&bots), allocations(&bots));
    let seconds = (done_after.at - done.at).as_secs_f64();
    let probes = (done_after.probes - done.probes) / seconds;
    let exchanges = (done_after.exchanges - done.exchanges) / seconds;
    let each = |figure: f64| figure / BOTS as f64;
    println!("  {}", program.display());
    println!(
        "    a bot: {:.2}% of a core, {:.2} kB/s, {:.1} exchanges/s, {} system calls/s, {} allocations/s",
        each(cpu) * 100.0,
        each(bytes) / 1000.0,
        each(exchanges),
        shown(calls.map(|calls| calls / BOTS as f64)),
        shown(allocations.map(|allocations| allocations / BOTS as f64)),
    );
    println!(
        "    a measurement, mesh included ({probes:.0}/s): {:.2} ms of CPU, {:.1} packets, {:.0} bytes, {} system calls, {} allocations",
        cpu / probes * 1000.0,
        packets / probes,
        bytes / probes,
        shown(calls.map(|calls| calls / probes)),
        shown(allocations.map(|allocations| allocations / probes)),
    );
    for (kind, bare) in [("in an event loop", event_loop), ("that blocks", blocking)] {
        let (times, ms) = (cpu / probes / bare, bare * 1000.0);
        println!("    {times:.2} times a bare TCP exchange {kind} ({ms:.2} ms)");
    }
}

/// Returns the cores that the bots use, and the seconds of CPU for a bare exchange of both kinds.
/// All run at the same time, because the speed of a machine varies.
fn cpu_beside_bare_exchanges(bots: &[Bot]) -> (f64, [f64; 2]) {
    let meshes = [bare::Kind::EventLoop, bare::Kind::Blocking].map(bare::Mesh::start);
    wait(SECOND, || false);
    let cpu = || bots.iter().map(Bot::cpu).sum::<f64>();
    let meters = meshes.each_ref().map(bare::Mesh::meter);
    let (before, begun) = (cpu(), Instant::now());
    wait(LOOK, || false);
    ((cpu() - before) / begun.elapsed().as_secs_f64(), meters.map(|meter| meter()))
}

fn shown(figure: Option<f64>) -> String {
    figure.map_or("unknown".to_owned(), |figure| format!("{figure:.0}"))
}

/// Bytes and packets that the loopback device sent, including headers.
fn sent_on_loopback() -> [f64; 2] {
    let devices = std::fs::read_to_string("/proc/net/dev").unwrap();
    let line = devices.lines().find(|line| line.trim().starts_with("lo:")).unwrap();
    let fields: Vec<f64> =
        line.split(':').nth(1).unwrap().split_whitespace().map(|at| at.parse().unwrap()).collect();
    [fields[8], fields[9]]
}

/// System calls per second of all bots together. `None` if `perf` is not allowed to count them.
fn system_calls(bots: &[Bot]) -> Option<f64> {
    count(bots, "raw_syscalls:sys_enter")
}

/// Allocations per second of all bots together. `None` if `perf` is not allowed to trace the C
/// library.
fn allocations(bots: &[Bot]) -> Option<f64> {
    let maps = std::fs::read_to_string("/proc/self/maps").ok()?;
    let library = maps.split_whitespace().find(|word| word.contains("/libc.so"))?;
    let probe = |arguments: &[&str]| {
        let ended = Command::new("perf").args(["probe", "-q"]).args(arguments).output();
        ended.is_ok_and(|ended| ended.status.success())
    };
    let forget = || probe(&["--del", "canary_cost:*"]);
    // An earlier run that was interrupted may have left probes.
    forget();
    let functions = ["malloc", "calloc", "realloc", "posix_memalign"];
    let counted = functions
        .iter()
        .all(|name| probe(&["-x", library, "--add", &format!("canary_cost:{name}={name}")]))
        .then(|| count(bots, "canary_cost:*"));
    forget();
    counted.flatten()
}

/// Returns how many of these events all bots together cause per second.
fn count(bots: &[Bot], events: &str) -> Option<f64> {
    const SECONDS: f64 = 5.0;
    let pids: Vec<_> = bots.iter().map(|bot| bot.pid().to_string()).collect();
    let counted = Command::new("perf")
        .args(["stat", "-x,", "-e", events, "-p", &pids.join(",")])
        .args(["--", "sleep", &SECONDS.to_string()])
        .stdin(Stdio::null())
        .output()
        .ok()?;
    let said = String::from_utf8(counted.stderr).ok()?;
    // Each line has a number without a unit, and then the event.
    let counts = said.lines().filter(|line| line.contains(",,"));
    let counts: Option<Vec<f64>> =
        counts.map(|line| line.split(',').next()?.parse().ok()).collect();
    counts.filter(|counts| !counts.is_empty()).map(|counts| counts.iter().sum::<f64>() / SECONDS)
}
