//! Starts real bots as processes on loopback, and has a simple HTTP client for them.

#![allow(
    dead_code,
    unreachable_pub,
    unused_imports,
    unused_macros,
    clippy::unwrap_used,
    clippy::print_stderr,
    reason = "each test file uses a part of it"
)]

mod client;
pub mod kernel;
pub mod lab;
pub mod mixed;
pub mod old_bot;
pub mod pace;
pub mod pki;
pub mod puppet;
pub mod revisions;
pub mod routers;
pub mod skip;
pub mod tools;
mod waiting;
pub mod web;
pub mod webhook;
pub mod zones;

use std::collections::BTreeSet;
use std::io::{self, Read};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener};
use std::process::{Child, Command, ExitStatus, Output, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, Once, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};
use std::time::{Duration, SystemTime};

pub use client::*;
use serde_json::Value;
pub use waiting::*;

pub const TOKEN: &str = "a-token-for-tests";

/// Asserts that [`wait_patiently`] with this limit and this condition succeeds. A message may follow.
macro_rules! eventually {
    ($limit:expr, $done:expr $(, $($message:tt)+)?) => {
        assert!($crate::support::wait_patiently($limit, $done).is_some() $(, $($message)+)?)
    };
}
pub(crate) use eventually;

pub const fn secs(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

/// The time since the start of 1970.
pub fn unix_now() -> Duration {
    SystemTime::UNIX_EPOCH.elapsed().unwrap()
}

/// An async runtime without threads of its own.
pub fn runtime() -> tokio::runtime::Runtime {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap()
}

/// How many thousandths of the reference time this machine needs. See [`patience`].
static SLOWNESS: AtomicU32 = AtomicU32::new(1000);

/// Held by every running test.
static TURN: RwLock<()> = RwLock::new(());

/// For a test that loads the whole machine. No other test runs at the same time. The test must be in
/// a module named `exclusive`, so that test runners can select it by name.
pub fn alone() -> RwLockWriteGuard<'static, ()> {
    let is_marked =
        std::thread::current().name().is_some_and(|test| test.contains("::exclusive::"));
    assert!(is_marked, "move this test into a module named `exclusive`");
    measure_slowness();
    TURN.write().unwrap_or_else(PoisonError::into_inner)
}

/// For a test with a few bots that mostly wait. Other tests of this kind run at the same time.
pub fn beside_others() -> RwLockReadGuard<'static, ()> {
    measure_slowness();
    TURN.read().unwrap_or_else(PoisonError::into_inner)
}

/// Measures the speed of the machine for [`patience`], before the first test gets its turn. Later,
/// bots would slow the measurement down, and a slower product would get more time.
fn measure_slowness() {
    static MEASURED: Once = Once::new();
    MEASURED.call_once(|| {
        let slowness = pace::slowness();
        if slowness > 1.25 {
            eprintln!(
                "this machine takes {slowness:.1} times as long as the one that limits are for"
            );
        }
        SLOWNESS.store((slowness * 1000.0) as u32, Ordering::Relaxed);
    });
}

/// Scales the number of bots to the speed of this machine, where `count` is for the reference
/// machine. The result is at least forty.
pub fn fitting(count: usize) -> usize {
    (count * 1000 / SLOWNESS.load(Ordering::Relaxed) as usize).max(40)
}

/// Scales a time limit to the speed of this machine. This is for operations that load the whole
/// machine, such as the start of a mesh. The simulator checks the same limits independently of the
/// machine.
pub fn patience(limit: Duration) -> Duration {
    limit * SLOWNESS.load(Ordering::Relaxed) / 1000
}

/// Returns a loopback address that no other test uses, so that all its ports are free.
pub fn own_address() -> IpAddr {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    let number =
        std::process::id().wrapping_mul(64).wrapping_add(NEXT.fetch_add(1, Ordering::Relaxed))
            % 0x00fe_0000;
    Ipv4Addr::from(0x7f01_0000 + number).into()
}

/// Returns free ports of an address. No port is returned twice. All of them are below the range
/// from which the kernel chooses ports for port 0 and for outgoing connections, so that no other
/// program takes them before they are used.
pub fn free_ports(address: IpAddr, count: usize) -> Vec<u16> {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    // Each process starts at another port, because some tests share an address.
    let start = std::process::id().wrapping_mul(512);
    std::iter::repeat_with(|| {
        let number = start.wrapping_add(NEXT.fetch_add(1, Ordering::Relaxed));
        u16::try_from(10_000 + number % 20_000).unwrap()
    })
    .filter(|port| {
        let bound = TcpListener::bind((address, *port));
        let taken = matches!(&bound, Err(error) if error.kind() == io::ErrorKind::AddrInUse);
        assert!(taken || bound.is_ok(), "{address} has no ports: {bound:?}");
        !taken
    })
    .take(count)
    .collect()
}

/// Returns a free port of an address.
pub fn free_port_at(address: IpAddr) -> SocketAddr {
    SocketAddr::new(address, free_ports(address, 1)[0])
}

/// The program, without the settings in the environment of the tests.
pub fn bot_command() -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_canary-bot"));
    without_settings(&mut command);
    command
}

/// Keeps the settings in the environment of the tests from a command. Unless the test gives it a
/// state directory, it gets an unusable one, so that bots of the same name share nothing.
pub fn without_settings(command: &mut Command) {
    if !command.get_envs().any(|(name, _)| name == "XDG_STATE_HOME") {
        command.env("XDG_STATE_HOME", "/dev/null");
    }
    for (name, _) in std::env::vars_os() {
        if ["MESH_", "CANARY_"].iter().any(|start| name.to_string_lossy().starts_with(start)) {
            command.env_remove(name);
        }
    }
}

pub fn stdout(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned()
}

pub fn stderr(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

/// Asserts that a text has all of these parts.
#[track_caller]
pub fn assert_contains(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part:?} is missing in:\n{text}");
    }
}

/// Asserts that a program ended with this code, and that its stderr has all of these parts.
#[track_caller]
pub fn assert_exit(output: &Output, code: i32, parts: &[&str]) {
    assert_eq!(output.status.code(), Some(code), "{}", stderr(output));
    assert_contains(&stderr(output), parts);
}

/// Compares a text for users with the reviewed version. `UPDATE_GOLDEN=1` updates the file.
#[track_caller]
pub fn assert_golden(name: &str, text: &str) {
    let file = format!("{}/tests/golden/{name}", env!("CARGO_MANIFEST_DIR"));
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        std::fs::write(&file, text).unwrap();
    }
    assert!(
        text == std::fs::read_to_string(&file).unwrap_or_default(),
        "{name} differs from the reviewed text; if that is meant, run again with UPDATE_GOLDEN=1. It is now:\n{text}"
    );
}

/// The configuration of one bot.
#[derive(Clone, Debug)]
pub struct Plan {
    pub name: String,
    pub address: IpAddr,
    pub mesh_port: u16,
    pub api_port: u16,
    pub seeds: Vec<String>,
    pub more: Vec<String>,
}

impl Plan {
    /// A bot with the default ports and without targets.
    pub fn at(name: &str, address: IpAddr) -> Self {
        let (seeds, more) = (Vec::new(), Vec::new());
        Self { name: name.to_owned(), address, mesh_port: 8081, api_port: 8080, seeds, more }
    }

    /// The same bot on other ports.
    pub fn on_free_ports(&self) -> Self {
        let ports = free_ports(self.address, 2);
        Self { mesh_port: ports[0], api_port: ports[1], ..self.clone() }
    }

    /// The flags that set the name and the addresses of the bot, and its targets.
    pub fn flags(&self) -> Vec<String> {
        let own = [
            format!("--name={}", self.name),
            format!("--listen-address={}", self.address),
            format!("--listen-port={}", self.mesh_port),
            format!("--api-port={}", self.api_port),
        ];
        own.into_iter().chain(self.seeds.iter().map(|seed| format!("--target={seed}"))).collect()
    }

    /// Adds flags.
    pub fn add(&mut self, flags: &[&str]) {
        self.more.extend(flags.iter().map(|&flag| flag.to_owned()));
    }

    /// The address of the mesh port.
    pub fn mesh(&self) -> SocketAddr {
        SocketAddr::new(self.address, self.mesh_port)
    }

    /// The address of the API port.
    pub fn api(&self) -> SocketAddr {
        SocketAddr::new(self.address, self.api_port)
    }

    pub fn target(&self) -> String {
        self.mesh().to_string()
    }

    pub fn start(&self) -> Bot {
        self.start_by(bot_command())
    }

    /// Starts the bot through another program, such as one that first changes the network
    /// namespace.
    pub fn start_by(&self, command: Command) -> Bot {
        self.start_as(command, Stdio::piped())
    }

    /// Starts the bot with another stderr. Its log is then not available.
    pub fn start_with(&self, stderr: Stdio) -> Bot {
        self.start_as(bot_command(), stderr)
    }

    /// Starts the bot with resource limits in the syntax of `ulimit`.
    pub fn start_limited(&self, limits: &str) -> Bot {
        let mut command = Command::new("sh");
        let script = format!("{limits}; exec \"$0\" \"$@\"");
        command.args(["-c", &script, env!("CARGO_BIN_EXE_canary-bot")]);
        self.start_by(command)
    }

    fn start_as(&self, mut command: Command, stderr: Stdio) -> Bot {
        // The hosts of a lab trust each other, as bots on loopback do. `more` can override this.
        let trust = (!self.address.is_loopback()).then_some("--open-mesh");
        command.args(self.flags()).args(trust).args(["--token", TOKEN]).args(&self.more);
        command.stderr(stderr);
        without_settings(&mut command);
        self.start_bare(command)
    }

    /// Runs a command that already has all flags. The plan has only the addresses of the bot.
    pub fn start_bare(&self, mut command: Command) -> Bot {
        command.stdin(Stdio::null()).stdout(Stdio::null());
        let mut child = command.spawn().unwrap();
        // The log is stored for error messages. Reading it also makes sure that the bot never
        // blocks on stderr.
        let log = Arc::new(Mutex::new(Vec::new()));
        let reading = child.stderr.take().map(|mut stderr| {
            let written = Arc::clone(&log);
            std::thread::spawn(move || {
                let mut some = [0; 4096];
                while let Ok(read) = stderr.read(&mut some)
                    && read > 0
                {
                    written.lock().unwrap_or_else(PoisonError::into_inner).extend(&some[..read]);
                }
            })
        });
        Bot { plan: self.clone(), child, log, reading }
    }
}

/// Whether a log reports a dead node. `mesh/logs.rs` checks these messages.
pub fn calls_dead(log: &str) -> bool {
    log.contains("a node is dead") || log.contains("nodes are dead at once")
}

/// Whether a log with level debug reports a suspected node.
pub fn suspects(log: &str) -> bool {
    log.contains("no node could reach this node; it is suspected")
}

/// Returns the plans of a mesh. The first three bots are the join targets of all.
pub fn plans(count: usize) -> Vec<Plan> {
    plans_at(own_address(), count)
}

/// Returns the plans of a mesh at a given address.
pub fn plans_at(address: IpAddr, count: usize) -> Vec<Plan> {
    let ports = free_ports(address, 2 * count);
    let seeds: Vec<_> = ports
        .iter()
        .take(count.min(3))
        .map(|port| SocketAddr::new(address, *port).to_string())
        .collect();
    (0..count)
        .map(|index| Plan {
            name: format!("bot-{index:02}"),
            address,
            mesh_port: ports[index],
            api_port: ports[count + index],
            seeds: seeds.clone(),
            more: Vec::new(),
        })
        .collect()
}

/// A running bot, which is killed on drop.
pub struct Bot {
    pub plan: Plan,
    child: Child,
    log: Arc<Mutex<Vec<u8>>>,
    reading: Option<std::thread::JoinHandle<()>>,
}

impl Bot {
    pub fn name(&self) -> &str {
        &self.plan.name
    }

    /// CPU time of the process, in seconds.
    pub fn cpu(&self) -> f64 {
        cpu_of(self.child.id())
    }

    /// The lines of `/metrics` that start with `start`, and their values.
    pub fn series(&self, start: &str) -> Vec<(String, f64)> {
        let text = get(self.api(), "/metrics").map(|answer| answer.body).unwrap_or_default();
        let lines = text.lines().filter(|line| line.starts_with(start));
        let parse = |line: &str| {
            let (series, value) = line.rsplit_once(' ')?;
            Some((series.to_owned(), value.parse().ok()?))
        };
        lines.filter_map(parse).collect()
    }

    /// The sum of a metric over the series that have this label value.
    pub fn metric(&self, name: &str, value: &str) -> f64 {
        let value = format!("=\"{value}\"");
        let series = self.series(name).into_iter().filter(|(series, _)| series.contains(&value));
        series.map(|(_, value)| value).sum()
    }

    /// How often the bot refused something for this reason.
    pub fn refusals(&self, reason: &str) -> f64 {
        self.metric("canary_mesh_refused_total", reason)
    }

    /// The HTTP status of a request with this token, or 0 if the bot does not answer.
    pub fn status_for(&self, token: &str) -> u16 {
        let header = format!("Authorization: Bearer {token}\r\n");
        get_with(self.api(), "/version", &header).map_or(0, |answer| answer.status)
    }

    /// A value from `/proc/PID/status`, in kB.
    pub fn memory_kb(&self, key: &str) -> u64 {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.pid())).unwrap();
        let line = status.lines().find(|line| line.starts_with(key)).unwrap();
        line.split_whitespace().nth(1).unwrap().parse().unwrap()
    }

    pub fn pid(&self) -> i32 {
        i32::try_from(self.child.id()).unwrap()
    }

    pub fn signal(&self, signal: &str) {
        let status = Command::new("kill")
            .args([&format!("-{signal}"), &self.child.id().to_string()])
            .status()
            .unwrap();
        assert!(status.success());
    }

    pub fn kill(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }

    pub fn running(&mut self) -> bool {
        self.child.try_wait().unwrap().is_none()
    }

    /// Waits until the process ends, but at most `limit`.
    pub fn ended(&mut self, limit: Duration) -> Option<ExitStatus> {
        let mut status = None;
        wait(limit, || {
            status = self.child.try_wait().unwrap();
            status.is_some()
        });
        status
    }

    /// Returns the output on stderr so far.
    pub fn logged(&self) -> String {
        String::from_utf8_lossy(&self.log.lock().unwrap_or_else(PoisonError::into_inner))
            .into_owned()
    }

    /// Waits until the log has these words.
    #[track_caller]
    pub fn wait_for_log(&self, limit: Duration, words: &str) {
        eventually!(limit, || self.logged().contains(words), "no {words:?} in {}", self.logged());
    }

    /// Kills the bot and returns its complete output on stderr.
    pub fn log(&mut self) -> String {
        self.kill();
        if let Some(reading) = self.reading.take() {
            let _ = reading.join();
        }
        self.logged()
    }

    pub fn api(&self) -> SocketAddr {
        self.plan.api()
    }

    /// The answer of `/api/v2/verdict`.
    pub fn verdict(&self) -> Value {
        get_json(self.api(), "/api/v2/verdict").unwrap_or_default()
    }

    /// The sentence of the verdict. It is empty if the bot does not answer.
    pub fn sentence(&self) -> String {
        self.verdict()["verdict"].as_str().unwrap_or_default().to_owned()
    }

    /// The open incidents, the most severe one first.
    pub fn incidents(&self) -> Vec<Value> {
        let answer = get_json(self.api(), "/api/v2/incidents?state=open").unwrap_or_default();
        answer["incidents"].as_array().cloned().unwrap_or_default()
    }

    /// Returns the names of the other nodes in the API of this bot, or `None` if it does not
    /// answer.
    pub fn nodes(&self) -> Option<BTreeSet<String>> {
        let json = get_json(self.api(), "/api/v1/nodes")?;
        let names = json.get("nodes")?.as_array()?.iter().filter_map(Value::as_str);
        Some(names.filter(|name| *name != self.plan.name).map(str::to_owned).collect())
    }

    /// Whether this bot lists a node.
    pub fn lists(&self, name: &str) -> bool {
        self.nodes().is_some_and(|nodes| nodes.contains(name))
    }

    /// Whether this bot answers, and does not list a node.
    pub fn omits(&self, name: &str) -> bool {
        self.nodes().is_some_and(|nodes| !nodes.contains(name))
    }

    /// Whether this bot answers, and lists this many other nodes.
    pub fn lists_count(&self, count: usize) -> bool {
        self.nodes().is_some_and(|nodes| nodes.len() == count)
    }

    /// Whether this bot has a sample of a pair that is a latency, or one that is a failure.
    pub fn has_sample(&self, from: &str, to: &str, is_latency: bool) -> bool {
        let is_of_pair = |sample: &Sample| sample.from == from && sample.to == to;
        self.samples()
            .iter()
            .any(|sample| is_of_pair(sample) && sample.nanos.is_some() == is_latency)
    }

    /// Returns the samples in the API of this bot.
    pub fn samples(&self) -> Vec<Sample> {
        let json = get_json(self.api(), "/api/v1/samples").unwrap_or_default();
        let samples = json.get("samples").and_then(Value::as_array).cloned().unwrap_or_default();
        samples.iter().map(Sample::of).collect()
    }

    /// Returns the number of pairs for which this bot has a latency. It searches the text without
    /// parsing it, because the matrix of a hundred bots has megabytes of text.
    pub fn measured(&self) -> usize {
        let text = get(self.api(), "/api/v1/samples").map(|answer| answer.body).unwrap_or_default();
        let values = text.split(r#""type":"rtt_total","value":""#).skip(1);
        values.filter(|value| value.starts_with(|c: char| c.is_ascii_digit())).count()
    }

    /// Returns the pairs for which this bot has a total latency.
    pub fn measured_pairs(&self) -> BTreeSet<(String, String)> {
        let totals = self
            .samples()
            .into_iter()
            .filter(|sample| sample.kind == "rtt_total" && sample.nanos.is_some());
        totals.map(|sample| (sample.from, sample.to)).collect()
    }
}

impl Drop for Bot {
    fn drop(&mut self) {
        self.kill();
        if std::thread::panicking() {
            let log = self.log();
            let tail: Vec<_> = log.lines().rev().take(30).collect();
            eprintln!("--- the end of what {} logged", self.plan.name);
            for line in tail.iter().rev() {
                eprintln!("{line}");
            }
        }
    }
}

#[derive(Clone, Debug)]
pub struct Sample {
    pub from: String,
    pub to: String,
    pub kind: String,
    /// `None` if the value is `NaN`.
    pub nanos: Option<u64>,
    pub ts: String,
}

impl Sample {
    fn of(json: &Value) -> Self {
        let text = |key: &str| json.get(key).and_then(Value::as_str).unwrap_or_default().to_owned();
        let value = text("value");
        assert!(value == "NaN" || value.parse::<u64>().is_ok(), "{value}");
        Self {
            from: text("from"),
            to: text("to"),
            kind: text("type"),
            nanos: value.parse().ok(),
            ts: text("ts"),
        }
    }
}

/// Returns the sum of the series in `/metrics` that start with `series`.
pub fn counted(bot: &Bot, series: &str) -> f64 {
    bot.series(series).iter().map(|(_, value)| value).sum()
}

/// Returns the number of failed probes of all kinds and targets.
pub fn failures(bot: &Bot) -> f64 {
    let probes = bot.series("canary_probes_total").into_iter();
    let failed = probes.filter(|(series, _)| !series.contains("result=\"success\""));
    failed.map(|(_, value)| value).sum()
}

/// Seconds of CPU that a process has used.
pub fn cpu_of(pid: u32) -> f64 {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap();
    let fields: Vec<_> = stat.rsplit(')').next().unwrap().split_whitespace().collect();
    // Fields 14 and 15 in proc(5), in units of 10 ms.
    (fields[11].parse::<f64>().unwrap() + fields[12].parse::<f64>().unwrap()) / 100.0
}

pub fn names<'a>(bots: impl IntoIterator<Item = &'a Bot>) -> BTreeSet<String> {
    bots.into_iter().map(|bot| bot.name().to_owned()).collect()
}

/// Whether every bot lists exactly the other bots.
pub fn all_know_all(bots: &[Bot]) -> bool {
    let all = names(bots);
    bots.iter().all(|bot| {
        bot.nodes().is_some_and(|known| known.len() + 1 == all.len() && known.is_subset(&all))
    })
}

/// Whether every bot has a latency for every pair of `bots`.
pub fn full_matrix(bots: &[Bot]) -> bool {
    bots.iter().all(|bot| bot.measured_pairs().len() == bots.len() * (bots.len() - 1))
}

/// RFC 4648 section 4.
pub fn base64(text: &str) -> String {
    use base64::Engine as _;
    base64::engine::general_purpose::STANDARD.encode(text)
}

/// Waits until every bot has all nodes and all pairs.
pub fn settle(bots: &[Bot]) {
    let is_whole = || all_know_all(bots) && full_matrix(bots);
    eventually!(secs(30), is_whole, "the mesh of {} did not become whole", bots.len());
}

/// Waits until each bot has finished this many further probes.
#[track_caller]
pub fn keep_measuring(bots: &[Bot], probes: f64, limit: Duration) {
    let finished = |bot| counted(bot, "canary_probes_total");
    let goals: Vec<_> = bots.iter().map(|bot| finished(bot) + probes).collect();
    let done = || bots.iter().zip(&goals).all(|(bot, goal)| finished(bot) >= *goal);
    eventually!(limit, done, "a bot stopped measuring");
}

/// Whether no bot lists the node `missing`. Fails if a bot does not list all other `bots`.
pub fn only_missing(bots: &[Bot], missing: &str) -> bool {
    let present = names(bots);
    bots.iter().all(|bot| {
        let known = bot.nodes().unwrap_or_default();
        let lost: Vec<_> = present.difference(&known).filter(|name| *name != bot.name()).collect();
        assert!(lost.is_empty(), "{} dropped living ones: {lost:?}", bot.name());
        !known.contains(missing)
    })
}

/// Starts these bots and waits until their mesh is complete.
pub fn mesh_of(plans: &[Plan]) -> Vec<Bot> {
    let bots: Vec<_> = plans.iter().map(Plan::start).collect();
    settle(&bots);
    bots
}

/// Starts a mesh and waits until it is complete.
pub fn mesh(count: usize) -> Vec<Bot> {
    mesh_of(&plans(count))
}

/// Returns the plans of a mesh whose bots all have these flags.
pub fn plans_with(count: usize, flags: &[&str]) -> Vec<Plan> {
    let mut plans = plans(count);
    plans.iter_mut().for_each(|plan| plan.add(flags));
    plans
}
