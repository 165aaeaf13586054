//! `canary-bot doctor`: checks everything that a bot with these settings needs, and explains how to
//! correct problems.

mod cluster;
mod findings;
mod networks;
mod packets;
mod ping;
mod pulse;
mod route;
mod rules;
mod setup;
mod traffic;
mod ways_back;

use std::collections::BTreeSet;
use std::io::{self, ErrorKind, Write};
use std::net::{SocketAddr, TcpListener};
use std::process::ExitCode;
use std::sync::Arc;

use canary_client::{AskError, local_bot};
use canary_config::sources::SettingError;
use canary_config::{Join, Settings, own_address};
use canary_core::{Failure, FailureDetail, Target};
use canary_daemon::secrets::Secrets;
use canary_insight::format;
use canary_net::Guard;
use canary_net::tls::Mode;
use canary_node::{Once, Prober, Protocol, Seed, Unmeasured};
use canary_queries::json::{Mesh, Node, Pair, Pairs, Reach};
use clap::{ArgMatches, Command};

use self::findings::{FindingWriter, Severity};
use crate::args::{settings, switch};
use crate::error::RunError;
use crate::inspect::{
    LARGE_LOST, LINES_MAX, Runs, TARGET_TIMEOUT, Way, is_own_target, joined, local, offsets,
    own_target, remedy, resolved,
};
use crate::invocation::{UNHEALTHY, drive, room};
use crate::required::{Directions, Required};
use crate::setup::{uncopied_files, with_service_variables};

/// The most addresses of targets that are probed: a headless Service may have thousands.
const ADDRESSES_MAX: usize = 64;
/// With fewer descriptors, a bot cannot serve a mesh of some hundred hosts and its API clients.
const DESCRIPTORS_LOW: u64 = 4096;
/// If the clock differs by more than this from those of others, samples have wrong timestamps.
const CLOCK_MILLIS_MAX: u64 = 5000;
/// The finding about a direction in which no pair is required.
const NOT_REQUIRED: &str = "none required by the reachability rules";

pub(super) fn command() -> Command {
    Command::new("doctor")
        .about(
            "Diagnose setup problems on this host: settings, addresses, ports, join targets and \
             inbound connections",
        )
        .args(settings())
        .arg(switch("no-join", "Don't ask the join targets to connect back to this host"))
        .arg(switch("json", "Print one JSON object per finding"))
        .after_help(
            "Reads the same flags, environment variables and files as the bot. If the bot is \
             already running, doctor uses its results. Otherwise it asks the join targets to \
             connect back to this host, without joining the mesh.\n\
             Exit codes: 0 no problems found, 1 the diagnosis couldn't run, 2 usage error, 3 a \
             problem was found.",
        )
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let mut problems = Vec::new();
    let sources = with_service_variables(local_bot::sources(matches, &mut problems));
    problems.extend(uncopied_files(&sources));
    let mut out = io::stdout().lock();
    let findings = FindingWriter::new(&mut out, matches.get_flag("json"), room());
    let is_well = match Settings::parse(&sources, problems) {
        Ok(settings) => {
            let settings = local_bot::with_kept_token(settings).with_tested_directory();
            drive(findings.examine(settings, !matches.get_flag("no-join")))?
        }
        Err(problems) => findings.refuse(&problems)?,
    };
    Ok(if is_well { ExitCode::SUCCESS } else { ExitCode::from(UNHEALTHY) })
}

/// Another node that answers at a join target.
#[derive(Debug)]
struct Answering {
    name: String,
    target: Target,
    directions: Directions,
}

impl<W: Write> FindingWriter<'_, W> {
    /// Reports mistakes in the configuration. They prevent all other checks, and each one contains
    /// its own advice.
    fn refuse(mut self, problems: &[SettingError]) -> Result<bool, RunError> {
        let add = |problem: &SettingError| {
            self.add(Severity::Problem, "settings", problem.to_string(), None)
        };
        problems.iter().try_for_each(add).and_then(|()| self.conclude()).map_err(RunError::Stdout)
    }

    /// Runs all checks. Returns whether a bot with these settings works.
    async fn examine(mut self, settings: Settings, joins: bool) -> Result<bool, RunError> {
        self.all(settings, joins).await?;
        self.conclude().map_err(RunError::Stdout)
    }

    async fn all(&mut self, settings: Settings, joins: bool) -> Result<(), RunError> {
        let (_, guards, _) = Secrets::load(&settings)?;
        let guard = guards.mesh;
        self.about_settings(&settings, &guard).map_err(RunError::Stdout)?;
        self.about_host(&settings).await.map_err(RunError::Stdout)?;
        self.about_ping(&settings).map_err(RunError::Stdout)?;
        self.about_cluster().await.map_err(RunError::Stdout)?;
        let runs = self.about_ports(&settings, &guard).await.map_err(RunError::Stdout)?;
        if runs == Runs::Nothing && crate::setup::is_service_down() {
            let remedy = "check `journalctl -u canary-bot`, then run `sudo canary-bot init` to \
                start it with its current settings";
            self.warn("service", "enabled, but not running", remedy).map_err(RunError::Stdout)?;
        }
        let settings = rules::in_force(&settings, &guard, runs).await;
        let known = rules::known_nodes(&settings, runs).await;
        let nodes =
            self.about_targets(&settings, &guard, runs, &known).await.map_err(RunError::Stdout)?;
        match runs {
            Runs::Here => self.ask_running(&settings, &known).await.map_err(RunError::Stdout),
            Runs::Nothing if joins && nodes.is_empty() && !settings.seeds.is_empty() => {
                let remedy =
                    "fix the join targets above; on the first host of a new mesh, this is expected";
                self.warn("ways back", "not checked: no join target responds", remedy)
                    .map_err(RunError::Stdout)
            }
            Runs::Nothing if joins && !settings.seeds.is_empty() => {
                self.about_ways_back(&settings, guard, nodes).await
            }
            Runs::Nothing | Runs::Hangs | Runs::Another => {
                let why = match (runs, settings.seeds.is_empty()) {
                    (Runs::Hangs, _) => "not checked: the local bot is not responding",
                    (Runs::Another, _) => "not checked: the mesh port is in use",
                    (_, true) => {
                        "not checked: no join target is set, so this node waits for another one to \
                         join it"
                    }
                    (_, false) => "skipped, as requested",
                };
                self.note("ways back", why).map_err(RunError::Stdout)
            }
        }
    }

    fn about_settings(&mut self, settings: &Settings, guard: &Guard) -> io::Result<()> {
        self.ok("settings", "valid")?;
        for warning in &settings.warnings {
            self.add(Severity::Warning, "settings", warning, None)?;
        }
        self.ok("name", format!("{}, at {}", settings.name, own_target(settings)))?;
        let set = guard.tls.get();
        match &set.own {
            Some(_) if set.is_shared() => {
                self.ok(
                    "certificate",
                    "derived from the mesh token, and never expires (--tls shared)",
                )?;
            }
            Some(own) => self.ok(
                "certificate",
                format!("{}, issued by {}, valid until {}", own.subject, own.issuer, own.dates.1),
            )?,
            None if settings.tls.mode == Mode::Edge => {
                self.note(
                    "certificate",
                    "none: a proxy in front of the bot terminates TLS (--tls edge)",
                )?;
            }
            None => {}
        }
        for authority in &set.authorities {
            self.ok(
                "authority",
                format!("{}, valid until {}", authority.subject, authority.dates.1),
            )?;
        }
        let has_token = !guard.tokens.get().is_empty();
        let needed = match (has_token, set.requires_certificates) {
            (true, true) if set.is_shared() => "a certificate derived from a mesh token",
            (true, true) => "a mesh token and a certificate",
            (true, false) => "a mesh token",
            (false, true) => "a certificate",
            (false, false) => "",
        };
        if needed.is_empty() {
            let remedy = "set --mesh-token-file and --tls shared, or a CA, a certificate and a key";
            self.warn(
                "mesh port",
                "with these settings, anybody who can reach it can join",
                remedy,
            )?;
        } else {
            self.ok("mesh port", format!("peers must present {needed}"))?;
        }
        if settings.api_tokens.load().is_ok_and(|tokens| tokens.is_empty())
            && !local_bot::keeps_token()
        {
            let remedy = "run `canary-bot token new PATH`, then set --token-file PATH";
            self.warn("api token", "not set, so every start generates a new one", remedy)?;
        }
        Ok(())
    }

    /// Says why a target that may be an old bot does not work with these settings.
    fn about_old_bots(&mut self, settings: &Settings, guard: &Guard) -> io::Result<()> {
        let set = guard.tls.get();
        let shut = [
            (!guard.tokens.get().is_empty(), "a mesh token is required (--mesh-token)"),
            (
                set.requires_certificates && !set.is_shared(),
                "certificates are required (--client-auth optional admits them)",
            ),
            (!settings.config.mesh_name.as_str().is_empty(), "the mesh has a name (--mesh-name)"),
            (settings.protocol == Protocol::V2, "--mesh-protocol is v2"),
        ];
        let why: Vec<_> = shut.iter().filter(|(is_so, _)| *is_so).map(|(_, why)| *why).collect();
        match why.is_empty() {
            true => self.note("migration", "old (Go) bots are admitted"),
            false => {
                self.note("migration", format!("old (Go) bots are refused: {}", why.join("; ")))
            }
        }
    }

    async fn about_host(&mut self, settings: &Settings) -> io::Result<()> {
        use rustix::process::{Resource, getrlimit};
        let limit = getrlimit(Resource::Nofile).maximum.unwrap_or(u64::MAX);
        match limit {
            u64::MAX => self.ok("descriptors", "no limit")?,
            DESCRIPTORS_LOW.. => self.ok("descriptors", format!("up to {limit} open files"))?,
            _ => self.warn(
                "descriptors",
                format!("only {limit} open files allowed"),
                "raise the hard limit with `ulimit -Hn`, or with LimitNOFILE= in the systemd unit",
            )?,
        }
        let listen = settings.listen.ip();
        if !own_address::is_here(listen) {
            let found = format!("{listen} is not one of this host's addresses");
            self.problem("address", found, "fix --listen-address")?;
        } else if listen.is_loopback() && !own_address::any_on_loopback(&settings.seeds) {
            let found =
                format!("the mesh port listens on {listen}, so other hosts cannot reach it");
            let remedy = match settings.derived.listen {
                true => "fix this host's routing, or set --listen-address",
                false => "set a different --listen-address, unless all bots run on this host",
            };
            self.warn("address", found, remedy)?;
        } else {
            self.ok("address", format!("the mesh port listens on {}", settings.listen))?;
        }
        let host = match &settings.join {
            Join::Target(target) => target.host().to_owned(),
            Join::Host(host) => host.clone(),
        };
        match resolved(&host, 0).await {
            Ok(addresses) if addresses.iter().any(|address| own_address::is_here(address.ip())) => {
                Ok(())
            }
            Ok(addresses) => {
                let list = joined(&addresses);
                self.note(
                    "address",
                    format!(
                        "other nodes connect to {host} ({list}), which is not a local address, so \
                         something must forward it to this host"
                    ),
                )
            }
            Err(why) => self.problem(
                "address",
                format!("other nodes connect to {host}, which {why}"),
                "fix --join-address",
            ),
        }
    }

    async fn about_ports(&mut self, settings: &Settings, guard: &Guard) -> io::Result<Runs> {
        let is_taken = |error: &io::Error| error.kind() == ErrorKind::AddrInUse;
        let (check, address) = ("mesh port", settings.listen);
        let runs = match TcpListener::bind(address).map(drop) {
            Ok(()) => self.ok(check, format!("{address} is free")).map(|()| Runs::Nothing)?,
            Err(error) => {
                let owner =
                    if is_taken(&error) { self.about_owner(settings, guard).await? } else { None };
                if owner.is_none() {
                    self.cannot_listen(check, "listen-port", address, &error)?;
                }
                owner.unwrap_or(Runs::Another)
            }
        };
        let (check, address) = ("api port", settings.api_listen);
        match (TcpListener::bind(address).map(drop), runs) {
            (Ok(()), _) => self.ok(check, format!("{address} is free"))?,
            (Err(error), Runs::Here) if is_taken(&error) => {
                self.ok(check, format!("{address} is in use by the running bot"))?;
            }
            // This was already reported with the mesh port.
            (Err(error), Runs::Hangs) if is_taken(&error) => {}
            (Err(error), _) => {
                self.cannot_listen(check, "api-port", address, &error)?;
                return Ok(if is_taken(&error) { runs } else { Runs::Another });
            }
        }
        Ok(runs)
    }

    /// Reports the bot that has the mesh port. Returns `None` if no bot is found there.
    async fn about_owner(
        &mut self,
        settings: &Settings,
        guard: &Guard,
    ) -> io::Result<Option<Runs>> {
        let (check, address, name) = ("mesh port", settings.listen, &settings.name);
        let listening = Target::new(&local(address.ip()).to_string(), address.port()).ok();
        let (target, guard) = match settings.tls.mode {
            _ if settings.shared.is_some() => (listening, guard.clone()),
            // The certificate is valid for the host to which others connect.
            Mode::Mutual => (Some(own_target(settings)), guard.clone()),
            _ => (listening, Guard { tokens: guard.tokens.clone(), ..Guard::default() }),
        };
        let Some(target) = target else { return Ok(None) };
        if let Ok(once) = Prober::new(TARGET_TIMEOUT, guard).measure(&target).await {
            if once.name == *name {
                self.ok(check, format!("{address}: {name} is already running here"))?;
                return Ok(Some(Runs::Here));
            }
            let found = format!("{address} is in use by a different bot, {}", once.name);
            self.problem(check, found, "stop that bot, or choose a different --listen-port")?;
            return Ok(Some(Runs::Another));
        }
        let runs = self.asked_as(settings).await;
        match runs {
            Runs::Here => {
                let found = format!(
                    "{address}: {name} is already running here, but with a different mesh token or \
                     TLS settings than this command has"
                );
                let remedy = "run this command with that bot's flags and environment variables; \
                    without them, the join target results aren't reliable";
                self.warn(check, found, remedy)?;
            }
            Runs::Hangs => {
                let found = format!(
                    "{address}: the local bot accepts connections but doesn't respond; it is hung, \
                     or this host is overloaded"
                );
                self.problem(check, found, "restart the bot")?;
            }
            Runs::Nothing | Runs::Another => return Ok(None),
        }
        Ok(Some(runs))
    }

    fn cannot_listen(
        &mut self,
        check: &str,
        flag: &str,
        address: SocketAddr,
        error: &io::Error,
    ) -> io::Result<()> {
        let remedy = match error.kind() {
            ErrorKind::AddrInUse => {
                format!(
                    "another process is using the port; find it with `ss -ltnp` and stop it, or \
                     choose a different --{flag}"
                )
            }
            ErrorKind::PermissionDenied => {
                format!("set --{flag} above 1023, or grant CAP_NET_BIND_SERVICE")
            }
            _ => "fix --listen-address or --api-address".to_owned(),
        };
        self.problem(check, format!("cannot listen on {address}: {error}"), &remedy)
    }

    /// Returns the other nodes that answer.
    async fn about_targets(
        &mut self,
        settings: &Settings,
        guard: &Guard,
        runs: Runs,
        known: &[Node],
    ) -> io::Result<Vec<Answering>> {
        let required = Required::of(settings);
        let prober = Arc::new(Prober::new(TARGET_TIMEOUT, guard.clone()));
        let mut targets = Vec::new();
        for seed in &settings.seeds {
            let (Seed::Fixed(target) | Seed::Dns(target)) = seed;
            match (seed, resolved(target.host(), target.port()).await) {
                (_, Err(why)) => {
                    let remedy = "fix the name, or this host's DNS resolver (/etc/resolv.conf)";
                    self.problem("target", format!("{seed}: the name {why}"), remedy)?;
                }
                (Seed::Fixed(target), Ok(_)) => targets.push(target.clone()),
                (Seed::Dns(_), Ok(addresses)) => {
                    self.ok("dns", format!("{}: {}", target.host(), joined(&addresses)))?;
                    let target = |at: &SocketAddr| Target::new(&at.ip().to_string(), at.port());
                    targets.extend(addresses.iter().flat_map(target));
                }
            }
        }
        if targets.len() > ADDRESSES_MAX {
            let found =
                format!("{} addresses; checking only the first {ADDRESSES_MAX}", targets.len());
            self.note("target", found)?;
            targets.truncate(ADDRESSES_MAX);
        }
        let (mut called, mut surely_required) = (Vec::new(), Vec::new());
        for target in targets {
            match rules::must_reach(&target, known, &required).await {
                Some(false) => {
                    self.note(
                        "target",
                        format!(
                            "{target} is skipped: the reachability rules don't require this path"
                        ),
                    )?;
                    continue;
                }
                Some(true) => surely_required.push(target.clone()),
                None => {}
            }
            called.push(target);
        }
        let mut answers = Vec::new();
        for targets in called.chunks(16) {
            let measured = targets.iter().cloned().map(|target| {
                let prober = Arc::clone(&prober);
                tokio::spawn(async move { prober.measure(&target).await })
            });
            for (target, measured) in targets.iter().zip(measured.collect::<Vec<_>>()) {
                answers.push((target.clone(), measured.await));
            }
        }
        let reached = answers.iter().filter(|(_, answer)| matches!(answer, Ok(Ok(_))));
        let mut reached: Vec<_> = reached.map(|(target, _)| target.clone()).collect();
        // Only its labels show whether a target is required, and a silent one reports none.
        let is_other = |once: &Once| once.name != settings.name;
        let has_way_in = answers.iter().any(|(_, of)| matches!(of, Ok(Ok(once)) if is_other(once)));
        let may_be_silent = !settings.rules.is_empty() && has_way_in || required.dials_no_node();
        let mut nodes = Vec::new();
        for (target, answer) in answers {
            match answer {
                Ok(Ok(Once { name, .. })) if name == settings.name && runs == Runs::Here => {
                    self.ok("target", format!("{target} is this bot"))?;
                }
                Ok(Ok(Once { name, timing, .. })) => {
                    let took = format::latency(timing.total().as_secs_f64());
                    self.ok("target", format!("{target} responded as {name} in {took}"))?;
                    let Some(directions) = required.at(&target, &prober).await else {
                        let found = format!(
                            "{name} did not report its labels, which the reachability rules need"
                        );
                        self.warn("target", found, "try again in a few seconds")?;
                        continue;
                    };
                    reached.retain(|other| directions.there || *other != target);
                    nodes.push(Answering { name: name.to_string(), target, directions });
                }
                Ok(Err(Unmeasured { kind, .. }))
                    if kind == Failure::Refused && is_own_target(&target, settings).await =>
                {
                    // The own name may lead to a loopback address, at which the bot does not listen.
                    let state = if runs == Runs::Here { "" } else { ", which isn't running" };
                    self.note("target", format!("{target} is this bot{state}"))?;
                }
                Ok(Err(Unmeasured {
                    kind: kind @ (Failure::Refused | Failure::Timeout | Failure::Unreachable),
                    detail,
                    ..
                })) if may_be_silent && !surely_required.contains(&target) => {
                    let found = format!("{target}: {} ({detail})", kind.as_str());
                    let remedy = "this is only a problem if the reachability rules require this \
                        host to reach that node";
                    self.warn("target", found, remedy)?;
                }
                Ok(Err(Unmeasured { kind, detail, failure_detail: note })) => {
                    let found = format!("{target}: {} ({detail})", kind.as_str());
                    let is_first =
                        self.failed("target", kind.as_str(), found, remedy(kind, note))?;
                    if is_first && kind == Failure::Protocol {
                        self.about_old_bots(settings, guard)?;
                    }
                }
                Err(_) => self.problem(
                    "target",
                    format!("{target}: the probe failed with an internal error"),
                    "please report this bug",
                )?,
            }
        }
        self.about_packets(&reached, &prober).await?;
        self.about_routes(settings, &reached, &prober).await?;
        Ok(nodes)
    }

    /// Finds out which process uses the API port of these settings.
    async fn asked_as(&self, settings: &Settings) -> Runs {
        match local_bot::described(settings).get::<Mesh>("/api/v2/mesh").await {
            Ok(mesh) if mesh.node == settings.name.as_str() => Runs::Here,
            Err(AskError::Late { .. }) => Runs::Hangs,
            Ok(_) | Err(_) => Runs::Another,
        }
    }

    /// Reports the paths from and to the bot that runs here, as that bot's API shows them.
    async fn ask_running(&mut self, settings: &Settings, known: &[Node]) -> io::Result<()> {
        let server = local_bot::described(settings);
        let name = settings.name.as_str();
        let required = Required::of(settings);
        let mut pairs_known = known.len();
        for (check, key) in [("ways from here", "source"), ("ways back", "target")] {
            let asked =
                format!("/api/v2/pairs?{key}={}&limit=10000", canary_net::url::encoded(name));
            let mut pairs = match server.get(&asked).await {
                Ok(Pairs { pairs, .. }) => pairs,
                Err(error) => {
                    let remedy =
                        "run this command with that bot's settings, including its --token-file";
                    let found = format!("cannot query the running bot: {error}");
                    return self.warn(check, found, remedy);
                }
            };
            pairs_known += pairs.len();
            let is_needless = |node: &&Node| {
                required
                    .with(node)
                    .is_some_and(|of| if key == "source" { !of.there } else { !of.back })
            };
            let needless: BTreeSet<_> =
                known.iter().filter(is_needless).map(|of| &of.name).collect();
            // The bot may have rules that this command was not given.
            pairs.retain(|pair| !matches!(&*pair.measured.state, "not_required" | "forbidden"));
            pairs.retain(|pair| {
                !needless.contains(&pair.source) && !needless.contains(&pair.target)
            });
            if pairs.is_empty() && pairs_known > 0 {
                self.note(check, NOT_REQUIRED)?;
                continue;
            }
            let reported = pairs.into_iter().map(|Pair { source, target, measured }| {
                let large_lost = Some(FailureDetail::LargeLost(None).as_str());
                let state = match measured.state.as_str() {
                    "ok" => Way::Ok,
                    "failed" if measured.failure_note.as_deref() == large_lost => {
                        Way::Failed(LARGE_LOST.to_owned())
                    }
                    "failed" => Way::Failed(measured.failure.unwrap_or_else(|| "other".to_owned())),
                    _ => Way::Unknown,
                };
                (if key == "source" { target } else { source }, state)
            });
            self.ways(check, reported.collect())?;
        }
        let mut has_others = false;
        for seed in &settings.seeds {
            has_others |= match seed {
                Seed::Fixed(target) => !is_own_target(target, settings).await,
                Seed::Dns(_) => true,
            };
        }
        if pairs_known == 0 && has_others {
            let remedy = "for the reason, check `why=` in its log and join_refused in `canary-bot \
                events`; then see \"The mesh does not form\" in docs/troubleshoot.md";
            let found = "the local bot has join targets, but hasn't joined any other node";
            // A target that fails is the cause.
            if !self.has_failure() {
                self.problem("join", found, remedy)
            } else {
                self.note("join", found)
            }?;
        } else if pairs_known == 0 && !settings.seeds.is_empty() {
            let found = "the local bot is alone: its only join target is itself";
            let remedy =
                "set --target to another host, or make this node a join target on that host";
            self.warn("join", found, remedy)?;
        }
        if let Ok(Reach { state, .. }) = server.get("/api/v2/reach").await {
            self.about_rules(&state)?;
        }
        if let Ok(pulse) = server.get("/api/v2/pulse").await {
            self.about_pulse(&pulse)?;
        }
        if let Ok(Mesh { traffic: Some(traffic), .. }) = server.get("/api/v2/mesh").await {
            self.about_traffic(traffic)?;
        }
        self.about_networks(&server).await?;
        self.about_setup(&server).await?;
        self.clock(&server.get("/api/v2/nodes?limit=10000").await.map(offsets).unwrap_or_default())
    }

    fn ways(&mut self, check: &str, ways: Vec<(String, Way)>) -> io::Result<()> {
        let all = ways.len();
        let mut failing: Vec<_> =
            ways.iter().filter(|(_, way)| matches!(way, Way::Failed(_))).collect();
        failing.sort_by_key(|(name, way)| (way, name));
        let good = ways.iter().filter(|(_, way)| *way == Way::Ok).count();
        let unknown = all - good - failing.len();
        if failing.is_empty() {
            return match unknown {
                0 if all == 0 => self.note(check, "no other nodes are known"),
                0 => self.ok(check, format!("{good} of {all} working")),
                _ => self.warn(
                    check,
                    format!("{good} of {all} working, {unknown} unknown"),
                    "try again in a few seconds",
                ),
            };
        }
        for same in failing.chunk_by(|(_, one), (_, other)| one == other) {
            let Way::Failed(kind) = &same[0].1 else { continue };
            let mut names: Vec<_> =
                same.iter().take(LINES_MAX).map(|(name, _)| name.clone()).collect();
            names.extend(
                (same.len() > LINES_MAX).then(|| format!("{} more", same.len() - LINES_MAX)),
            );
            let (names, is_back) = (names.join(", "), check == "ways back");
            let of_token = [Failure::Auth, Failure::Tls].into_iter().find(|of| of.as_str() == kind);
            let (found, advice) = match (kind == LARGE_LOST, is_back) {
                (true, _) => {
                    let [from, to] = if is_back { [&*names, "here"] } else { ["here", &*names] };
                    (
                        format!("{kind} from {from} to {to}; small ones arrive"),
                        "check the MTU of the links between these hosts",
                    )
                }
                (_, true) => (
                    format!("{names} cannot reach this node: {kind}"),
                    "allow inbound connections to this host's mesh port, and check --join-address",
                ),
                _ => (
                    format!("this node cannot reach {names}: {kind}"),
                    "check that host, its mesh port and the path to it",
                ),
            };
            self.failed(check, kind, found, of_token.map_or(advice, |kind| remedy(kind, None)))?;
        }
        Ok(())
    }

    /// Reports the clock offset. `offsets` has the milliseconds by which the clocks of others are
    /// ahead.
    fn clock(&mut self, offsets: &[i64]) -> io::Result<()> {
        let mut offsets = offsets.to_vec();
        offsets.sort_unstable();
        let Some(median) = offsets.get(offsets.len() / 2).copied() else {
            return self.note("clock", "not checked: no other node has published results yet");
        };
        let direction = if median > 0 { "behind" } else { "ahead of" };
        // Rows have timestamps in eighths of a second and take time to arrive, so a difference
        // below one second is not significant.
        let found = match median.unsigned_abs() {
            ..1000 => "within a second of the other nodes".to_owned(),
            millis => {
                format!("{} {direction} the other nodes", format::latency(millis as f64 / 1000.0))
            }
        };
        if median.unsigned_abs() > CLOCK_MILLIS_MAX {
            self.warn(
                "clock",
                found,
                "sync this host's clock (NTP), or its samples will have wrong timestamps",
            )
        } else {
            self.ok("clock", found)
        }
    }
}
