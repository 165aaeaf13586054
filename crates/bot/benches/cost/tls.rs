//! The cost of `--tls shared`: of a mesh beside a plain one, and of a probe beside a bare resumed
//! handshake and beside `blackbox_exporter`. All meshes run at the same time.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Instant;

use super::support::pki::{Authority, Directory, mutual};
use super::support::{Bot, free_port_at, get, own_address, plans_with};
use super::{LOOK, SECOND, SETTLE, bare, cpu_of, full_matrix, wait};

/// The argument that selects this part.
pub(crate) const ARGUMENT: &str = "shared";
const BOTS: usize = 20;
const TLS: [&str; 4] = ["--tls", "shared", "--mesh-token", bare::MESH_TOKEN];
/// The bots of the first mesh probe as often as the bare processes. The second one has nearly only
/// gossip, so the difference is the cost of the probes.
const OFTEN: [&str; 4] = ["--pulse", "off", "--probe-interval", "1500ms"];
const SELDOM: [&str; 4] = ["--pulse", "off", "--probe-interval", "60s"];
const EXPORTER: &str = "prometheus-blackbox-exporter";
const EXPORTER_PROBES: usize = 500;

/// The work of one bot: so far, or in a second.
#[derive(Clone, Copy, Debug)]
struct Work {
    cpu: f64,
    probes: f64,
    bytes: f64,
}

/// The meshes of one program.
struct Meshes([Vec<Bot>; 4]);

impl Meshes {
    fn start(program: &Path) -> Self {
        let flags = [Vec::new(), TLS.to_vec(), [TLS, OFTEN].concat(), [TLS, SELDOM].concat()];
        Self(flags.map(|flags| {
            let plans = plans_with(BOTS, &flags);
            let bots: Vec<_> = plans.iter().map(|of| of.start_by(Command::new(program))).collect();
            assert!(wait(90 * SECOND, || full_matrix(&bots)).is_some(), "the bots did not settle");
            bots
        }))
    }

    fn mean(&self, figure: impl Fn(&Bot) -> f64) -> [f64; 4] {
        self.0.each_ref().map(|bots| bots.iter().map(&figure).sum::<f64>() / BOTS as f64)
    }

    /// The probes and the bytes so far. A released program does not count its bytes.
    fn counted(&self) -> (Instant, [f64; 4], [f64; 4]) {
        let bytes = |bot: &Bot| -> f64 {
            bot.series("canary_mesh_traffic_bytes_total").iter().map(|(_, bytes)| bytes).sum()
        };
        let probes = self.mean(|bot| bot.metric("canary_probes_total", "success"));
        (Instant::now(), probes, self.mean(bytes))
    }
}

pub(crate) fn look(programs: &[PathBuf]) {
    let all: Vec<_> = programs.iter().map(|program| Meshes::start(program)).collect();
    let bare = bare::Mesh::start(bare::Kind::Tls);
    wait(3 * SETTLE, || false);
    // Reading the metrics takes CPU time, so this happens outside the measured time.
    let counted: Vec<_> = all.iter().map(Meshes::counted).collect();
    let cpu = || all.iter().map(|meshes| meshes.mean(Bot::cpu)).collect::<Vec<_>>();
    let (floor, cpu_before, begun) = (bare.meter(), cpu(), Instant::now());
    wait(3 * LOOK, || false);
    let (floor, cpu_after, seconds) = (floor(), cpu(), begun.elapsed().as_secs_f64());
    println!("a bare resumed handshake with one request: {:.3} ms of CPU", floor * 1000.0);
    for (index, program) in programs.iter().enumerate() {
        let (since, probes_before, bytes_before) = counted[index];
        let (until, probes, bytes) = all[index].counted();
        let counted_seconds = (until - since).as_secs_f64();
        let work = [0, 1, 2, 3].map(|mesh| Work {
            cpu: (cpu_after[index][mesh] - cpu_before[index][mesh]) / seconds,
            probes: (probes[mesh] - probes_before[mesh]) / counted_seconds,
            bytes: (bytes[mesh] - bytes_before[mesh]) / counted_seconds,
        });
        println!("{}", program.display());
        print(work, floor);
        let [plain, tls, ..] = all[index].mean(|bot| bot.memory_kb("VmRSS:") as f64 / 1024.0);
        println!("  resident memory: {plain:.0} MB plain, {tls:.0} MB with TLS");
    }
    match exporter() {
        Some(cpu) => println!("{EXPORTER}, without its target: {:.2} ms of CPU", cpu * 1000.0),
        None => println!("{EXPORTER} is not installed"),
    }
}

fn print([plain, tls, often, seldom]: [Work; 4], floor: f64) {
    for (name, work) in [("plain", plain), ("TLS", tls)] {
        let (percent, kilobytes) = (work.cpu * 100.0, work.bytes / 1000.0);
        println!("  a bot of {BOTS}, {name}: {percent:.2}% of a core, {kilobytes:.1} kB/s");
    }
    println!("  TLS takes {:.2} times the CPU (goal: 1.5)", tls.cpu / plain.cpu);
    let probes = often.probes - seldom.probes;
    let (cpu, bytes) = ((often.cpu - seldom.cpu) / probes, (often.bytes - seldom.bytes) / probes);
    println!(
        "  a probe with TLS: {bytes:.0} bytes, {:.3} ms of CPU, {:.2} times the bare one (goal: 1.2)",
        cpu * 1000.0,
        cpu / floor
    );
}

/// The seconds of CPU that the exporter takes for an HTTPS probe of a bot's API.
fn exporter() -> Option<f64> {
    let (directory, authority) = (Directory::new(), Authority::new("the authority"));
    let bot = mutual(&directory, &authority, 1)[0].start();
    let ca = directory.write("exporter-ca.pem", &authority.pem());
    let module = format!("{{prober: http, http: {{tls_config: {{ca_file: {ca}}}}}}}");
    let config = directory.write("exporter.yaml", &format!("modules: {{https: {module}}}"));
    let address = free_port_at(own_address());
    let mut exporter = Command::new(EXPORTER)
        .args([format!("--config.file={config}"), format!("--web.listen-address={address}")])
        .env_clear()
        .envs(std::env::vars().filter(|(name, _)| name == "PATH"))
        .stderr(Stdio::null())
        .spawn()
        .ok()?;
    let path = format!("/probe?module=https&target=https://{}/livez", bot.api());
    let works = || get(address, &path).is_ok_and(|answer| answer.body.contains("probe_success 1"));
    let is_up = wait(10 * SECOND, works).is_some();
    let before = cpu_of(exporter.id());
    let all_work = is_up && (0..EXPORTER_PROBES).all(|_| works());
    let used = cpu_of(exporter.id()) - before;
    exporter.kill().unwrap();
    exporter.wait().unwrap();
    assert!(all_work, "a probe of the exporter failed");
    Some(used / EXPORTER_PROBES as f64)
}
