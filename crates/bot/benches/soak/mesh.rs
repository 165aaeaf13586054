//! The bots of the soak, their services and clients, and the faults that they meet.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU16, Ordering};
use std::time::Duration;

use crate::support::lab::{Lab, NameServer, ResolverFile, inside};
use crate::support::pki::{Authority, Directory, GOOD};
use crate::support::web::{secured, serve};
use crate::support::webhook::Webhook;
use crate::support::{Bot, Plan, TOKEN, all_know_all, get, secs, wait_at_rest};

/// The zone of each host. Hosts count from 1.
const ZONES: [&str; 7] = ["a", "a", "a", "b", "b", "c", "c"];
/// The bots of the first hosts never restart, so their growth shows. They are the join targets.
pub(crate) const LASTING: usize = 3;
/// The smallest history that a bot accepts.
pub(crate) const HISTORY_BYTES: u64 = 1_000_000;
/// How often clients use the API.
const VISIT_INTERVAL: Duration = secs(8);
/// The periods are shorter than a round. Longer ones would need more memory as the history fills.
const PATHS: [&str; 9] = [
    "/metrics",
    "/metrics/mesh",
    "/api/v1/samples",
    "/api/v2/matrix",
    "/api/v2/incidents",
    "/api/v2/events",
    "/api/v2/pairs/host-4/host-5",
    "/api/v2/history?source=host-1&target=host-4&from=-10m",
    "/api/v2/report?from=-10m",
];

#[derive(Clone, Copy, Debug)]
pub(crate) enum Fault {
    /// The bot is killed.
    Crash(u8),
    /// The bot stands still.
    Freeze(u8),
    /// The link of the host is down.
    Link(u8),
    /// All packets between two hosts are dropped.
    Path(u8, u8),
    /// Zone c is cut off from the other zones, and still reaches the receiver.
    Zone,
    /// A checked service answers with an error.
    Service,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Restart {
    Stop,
    Kill,
    StopAndRename,
    KillAndRename,
}

/// The first name of the bot of a host.
pub(crate) fn name(host: u8) -> String {
    format!("host-{host}")
}

pub(crate) struct Mesh {
    pub(crate) bots: Vec<Bot>,
    pub(crate) receiver: Webhook,
    program: PathBuf,
    /// The HTTP status of the checked service.
    status: Arc<AtomicU16>,
    new_names: u32,
    directory: Directory,
    _resolvers: Vec<ResolverFile>,
    lab: Lab,
}

impl Mesh {
    pub(crate) fn start(program: PathBuf) -> Self {
        let lab = Lab::build(ZONES.len() as u8).expect("network namespaces");
        let resolvers = lab.hosts.iter().map(|host| ResolverFile::write(&lab, host, "")).collect();
        NameServer::start(&lab, |_| vec![254]);
        let (directory, authority) = (Directory::new(), Authority::new("soak"));
        directory.write("ca.pem", &authority.pem());
        let tls = secured(&authority.issue("web", &["web.lab.example"], GOOD));
        let status = Arc::new(AtomicU16::new(200));
        serve(SocketAddr::new(lab.address(254), 8443), Some(tls.clone()), &status);
        serve(SocketAddr::new(lab.address(254), 8000), None, &Arc::new(AtomicU16::new(200)));
        let receiver = Webhook::start_at(lab.address(254), Some(tls));
        let mut mesh = Self {
            bots: Vec::new(),
            receiver,
            program,
            status,
            new_names: 0,
            directory,
            _resolvers: resolvers,
            lab,
        };
        mesh.bots = mesh.hosts().map(|host| mesh.start_bot(host, &name(host))).collect();
        mesh
    }

    fn hosts(&self) -> impl Iterator<Item = u8> + use<> {
        (1..).take(self.lab.hosts.len())
    }

    fn namespace(&self, host: u8) -> &str {
        &self.lab.hosts[usize::from(host) - 1]
    }

    fn bot(&mut self, host: u8) -> &mut Bot {
        &mut self.bots[usize::from(host) - 1]
    }

    pub(crate) fn data_directory(&self, name: &str) -> PathBuf {
        self.directory.0.join(name)
    }

    fn start_bot(&self, host: u8, name: &str) -> Bot {
        let mut plan = Plan::at(name, self.lab.address(host));
        let targets = self.hosts().take(LASTING);
        plan.seeds = targets.map(|target| format!("{}:8081", self.lab.address(target))).collect();
        plan.add(&[
            "--tls=shared",
            "--mesh-token=the-token-of-the-mesh-in-this-soak",
            &format!("--label=zone={}", ZONES[usize::from(host) - 1]),
            &format!("--data-dir={}", self.data_directory(name).display()),
            &format!("--history-size={}MB", HISTORY_BYTES / 1_000_000),
            "--check=https://web.lab.example:8443/health",
            "--check=dns:db.lab.example",
            &format!("--check=tcp:{}:8000", self.lab.address(254)),
            &format!("--push-ca-cert-path={}", self.directory.path("ca.pem")),
            &format!("--alert-url=https://web.lab.example:{}/hook", self.receiver.address.port()),
        ]);
        let mut command = Command::new("ip");
        command.args(["netns", "exec", self.namespace(host)]).arg(&self.program);
        plan.start_by(command)
    }

    pub(crate) fn restart(&mut self, host: u8, restart: Restart) {
        let bot = self.bot(host);
        if matches!(restart, Restart::Stop | Restart::StopAndRename) {
            bot.signal("TERM");
            assert!(bot.ended(secs(30)).is_some_and(|status| status.success()));
        }
        bot.kill();
        let mut next = bot.name().to_owned();
        if matches!(restart, Restart::StopAndRename | Restart::KillAndRename) {
            std::fs::remove_dir_all(self.data_directory(&next)).unwrap();
            self.new_names += 1;
            next = format!("new-{}", self.new_names);
        }
        *self.bot(host) = self.start_bot(host, &next);
    }

    /// Begins a fault, or repairs it.
    pub(crate) fn set(&mut self, fault: Fault, is_broken: bool) {
        match fault {
            Fault::Crash(host) if is_broken => self.bot(host).kill(),
            Fault::Crash(host) => self.restart(host, Restart::Kill),
            Fault::Freeze(host) => self.bot(host).signal(if is_broken { "STOP" } else { "CONT" }),
            Fault::Link(host) => self.lab.cut(host, is_broken),
            Fault::Path(from, to) => self.separate(from, &[to], is_broken),
            Fault::Zone => {
                let is_in_c = |host: &u8| ZONES[usize::from(*host) - 1] == "c";
                let (zone, others): (Vec<_>, Vec<_>) = self.hosts().partition(is_in_c);
                zone.iter().for_each(|host| self.separate(*host, &others, is_broken));
            }
            Fault::Service => {
                self.status.store(if is_broken { 503 } else { 200 }, Ordering::Relaxed);
            }
        }
    }

    /// Drops all packets between a host and others, or stops doing so.
    fn separate(&self, host: u8, others: &[u8], is_cut: bool) {
        let others: Vec<_> =
            others.iter().map(|host| self.lab.address(*host).to_string()).collect();
        let act = if is_cut { "-A" } else { "-D" };
        // Without the answers, no connection works in either direction.
        let rule = format!("iptables -w {act} INPUT -s {} -j DROP", others.join(","));
        assert!(inside(self.namespace(host), &rule), "{rule} failed");
    }

    /// Returns the sentence of a bot that is not green, or does not know exactly the present bots.
    pub(crate) fn complaint(&self) -> Option<String> {
        for bot in &self.bots {
            let verdict = bot.verdict();
            // A busy machine delays probes, and the verdict rightly says so.
            let is_late = verdict["coverage"]["not_measured"]["source_busy"].as_u64() > Some(0);
            let is_fine = verdict["green"] == true || is_late && verdict["severity"].is_null();
            if !is_fine || verdict["nodes"]["known"] != self.bots.len() {
                return Some(format!("{}: {}", bot.name(), verdict["verdict"]));
            }
        }
        (!all_know_all(&self.bots)).then(|| "a bot lists other nodes".to_owned())
    }

    /// Waits until `done` returns true, but at most `limit`. Clients use the API until then.
    pub(crate) fn wait(&self, limit: Duration, done: impl Fn(&Self) -> bool) -> Option<Duration> {
        let is_over = &AtomicBool::new(false);
        std::thread::scope(|scope| {
            // A bot that is cut off or stands still delays only its own client.
            for bot in &self.bots[..LASTING] {
                let api = bot.api();
                scope.spawn(move || {
                    let has_ended = || is_over.load(Ordering::Relaxed);
                    while wait_at_rest(VISIT_INTERVAL, 0, has_ended).is_none() {
                        visit(api);
                    }
                });
            }
            let result = wait_at_rest(limit, 10, || done(self));
            is_over.store(true, Ordering::Relaxed);
            result
        })
    }

    /// Panics unless a bot answers all that its clients ask, so that they do load it.
    pub(crate) fn check_clients(&self) {
        for path in PATHS {
            let answer = get(self.bots[0].api(), path).unwrap();
            assert_eq!(answer.status, 200, "{path}: {}", answer.body);
        }
    }
}

/// Asks what Prometheus, the page and the commands ask, and leaves a stream without a goodbye.
fn visit(api: SocketAddr) -> Option<()> {
    for path in PATHS {
        get(api, path).ok()?;
    }
    let mut stream = TcpStream::connect_timeout(&api, secs(2)).ok()?;
    stream.set_read_timeout(Some(secs(2))).ok()?;
    let request = format!(
        "GET /api/v2/stream HTTP/1.1\r\nHost: bot\r\nAuthorization: Bearer {TOKEN}\r\n\r\n"
    );
    stream.write_all(request.as_bytes()).ok()?;
    stream.read_exact(&mut [0; 16]).ok()
}
