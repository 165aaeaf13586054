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
use std::sync::Arc;

use canary_api::json::{Mesh, Node, Pair, Pairs, Reach};
use canary_core::{Failure, FailureDetail, Target};
use canary_insight::format;
use canary_net::Guard;
use canary_net::tls::Mode;
use canary_node::{Once, Prober, Protocol, Seed, Unmeasured};

pub(crate) use self::findings::FindingWriter;
use self::findings::Severity;
use super::error::RunError;
use super::inspect::{
    LARGE_LOST, LINES_MAX, Runs, TARGET_TIMEOUT, Way, is_own_target, joined, local, offsets,
    own_target, remedy, resolved,
};
use super::reach;
use super::required::{Directions, Required};
use crate::client::{AskError, local_bot};
use crate::settings::secrets::Secrets;
use crate::settings::sources::SettingError;
use crate::settings::{Join, Settings, own_address};

/// The most addresses of targets that are probed: a headless Service may have thousands.
const ADDRESSES_MAX: usize = 64;
/// With fewer descriptors, a bot cannot serve a mesh of some hundred hosts and its API clients.
const DESCRIPTORS_LOW: u64 = 4096;
/// If the clock differs by more than this from those of others, samples have wrong timestamps.
const CLOCK_MILLIS_MAX: u64 = 5000;
/// The finding about a direction in which no pair is required.
const NOT_REQUIRED: &str = "the rules require none";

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
    pub(crate) fn refuse(mut self, problems: &[SettingError]) -> Result<bool, RunError> {
        let add = |problem: &SettingError| {
            self.add(Severity::Problem, "settings", problem.to_string(), None)
        };
        problems.iter().try_for_each(add).and_then(|()| self.conclude()).map_err(RunError::Stdout)
    }

    /// Runs all checks. Returns whether a bot with these settings works.
    pub(crate) async fn examine(
        mut self,
        settings: Settings,
        joins: bool,
    ) -> Result<bool, RunError> {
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
        if runs == Runs::Nothing && super::setup::is_service_down() {
            let remedy = "journalctl -u canary-bot says why; `sudo canary-bot init` starts it with its settings";
            self.warn("service", "it is enabled, and does not run", remedy)
                .map_err(RunError::Stdout)?;
        }
        let known = rules::known_nodes(&settings, runs).await;
        let nodes =
            self.about_targets(&settings, &guard, runs, &known).await.map_err(RunError::Stdout)?;
        match runs {
            Runs::Here => self.ask_running(&settings, &known).await.map_err(RunError::Stdout),
            Runs::Nothing if joins && nodes.is_empty() && !settings.seeds.is_empty() => {
                let remedy = "correct the targets above; on the first host of a new mesh that is as it should be";
                self.warn("ways back", "not looked at: no target answers", remedy)
                    .map_err(RunError::Stdout)
            }
            Runs::Nothing if joins && !settings.seeds.is_empty() => {
                self.about_ways_back(&settings, guard, nodes).await
            }
            Runs::Nothing | Runs::Hangs | Runs::Another => {
                let why = match (runs, settings.seeds.is_empty()) {
                    (Runs::Hangs, _) => "not looked at: the bot that runs here does not answer",
                    (Runs::Another, _) => "not looked at: the mesh port is taken",
                    (_, true) => {
                        "not looked at: no target is given, and this bot waits until another names it as one"
                    }
                    (_, false) => "not looked at, as asked",
                };
                self.note("ways back", why).map_err(RunError::Stdout)
            }
        }
    }

    fn about_settings(&mut self, settings: &Settings, guard: &Guard) -> io::Result<()> {
        self.ok("settings", "all of them work together")?;
        for warning in &settings.warnings {
            self.add(Severity::Warning, "settings", warning, None)?;
        }
        self.ok("name", format!("{}, at {}", settings.name, own_target(settings)))?;
        let set = guard.tls.get();
        match &set.own {
            Some(_) if set.is_shared() => {
                self.ok(
                    "certificate",
                    "made from the mesh token; it does not expire (--tls shared)",
                )?;
            }
            Some(own) => self.ok(
                "certificate",
                format!("{}, by {}, until {}", own.subject, own.issuer, own.dates.1),
            )?,
            None if settings.tls.mode == Mode::Edge => {
                self.note(
                    "certificate",
                    "the ports are plain: a proxy in front of them ends TLS (--tls edge)",
                )?;
            }
            None => {}
        }
        for authority in &set.authorities {
            self.ok("authority", format!("{}, until {}", authority.subject, authority.dates.1))?;
        }
        let has_token = !guard.tokens.get().is_empty();
        let needed = match (has_token, set.requires_certificates) {
            (true, true) if set.is_shared() => "a certificate that is made from a mesh token",
            (true, true) => "a mesh token and a certificate",
            (true, false) => "a mesh token",
            (false, true) => "a certificate",
            (false, false) => "",
        };
        if needed.is_empty() {
            let remedy =
                "give --mesh-token-file and --tls shared, or a CA, a certificate and a key";
            self.warn("mesh port", "with these settings anybody who reaches it can join", remedy)?;
        } else {
            self.ok("mesh port", format!("peers must present {needed}"))?;
        }
        if settings.api_tokens.load().is_ok_and(|tokens| tokens.is_empty())
            && !local_bot::keeps_token()
        {
            let remedy = "canary-bot token new PATH, then --token-file PATH";
            self.warn("api token", "none is given: each start makes another", remedy)?;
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
                self.note("migration", format!("old (Go) bots are kept out: {}", why.join("; ")))
            }
        }
    }

    async fn about_host(&mut self, settings: &Settings) -> io::Result<()> {
        use rustix::process::{Resource, getrlimit};
        let limit = getrlimit(Resource::Nofile).maximum.unwrap_or(u64::MAX);
        match limit {
            u64::MAX => self.ok("descriptors", "no limit")?,
            DESCRIPTORS_LOW.. => self.ok("descriptors", format!("{limit} may be open"))?,
            _ => self.warn(
                "descriptors",
                format!("only {limit} may be open"),
                "raise the hard limit: ulimit -Hn, LimitNOFILE=",
            )?,
        }
        let listen = settings.listen.ip();
        if !own_address::is_here(listen) {
            let found = format!("{listen} is no address of this host");
            self.problem("address", found, "correct --listen-address")?;
        } else if listen.is_loopback() && !own_address::any_on_loopback(&settings.seeds) {
            let found = format!("the mesh port listens on {listen}: other hosts cannot reach it");
            let remedy = match settings.derived.listen {
                true => "correct this host's route, or give --listen-address",
                false => "give another --listen-address, unless all bots are on this host",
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
                    format!("others dial {host}, which is {list}: not this host itself, so something must forward it here"),
                )
            }
            Err(why) => self.problem(
                "address",
                format!("others dial {host}, which {why}"),
                "correct --join-address",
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
                self.ok(check, format!("{address} is served"))?;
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
            Mode::None | Mode::Edge => {
                (listening, Guard { tokens: guard.tokens.clone(), ..Guard::default() })
            }
        };
        let Some(target) = target else { return Ok(None) };
        if let Ok(once) = Prober::new(TARGET_TIMEOUT, guard).measure(&target).await {
            if once.name == *name {
                self.ok(check, format!("{address}: {name} runs here already"))?;
                return Ok(Some(Runs::Here));
            }
            let found = format!("{address}: another bot, {}, has it", once.name);
            self.problem(check, found, "stop that one, or choose another --listen-port")?;
            return Ok(Some(Runs::Another));
        }
        let runs = self.asked_as(settings).await;
        match runs {
            Runs::Here => {
                let found = format!(
                    "{address}: {name} runs here already, with another mesh token or TLS than given here"
                );
                let remedy = "give this command the flags and variables of that bot; without them no target can be judged";
                self.warn(check, found, remedy)?;
            }
            Runs::Hangs => {
                let found = format!(
                    "{address}: the bot that runs here accepts connections and does not answer: it hangs, or this host is overloaded"
                );
                self.problem(check, found, "restart it")?;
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
                format!("another process has it (ss -ltnp): stop it, or choose another --{flag}")
            }
            ErrorKind::PermissionDenied => {
                format!("choose a --{flag} above 1023, or allow CAP_NET_BIND_SERVICE")
            }
            _ => "correct --listen-address or --api-address".to_owned(),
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
                    let remedy = "correct it, or this host's resolver (/etc/resolv.conf)";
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
                format!("{} addresses; the first {ADDRESSES_MAX} are looked at", targets.len());
            self.note("target", found)?;
            targets.truncate(ADDRESSES_MAX);
        }
        let (mut called, mut surely_required) = (Vec::new(), Vec::new());
        for target in targets {
            match rules::must_reach(&target, known, &required).await {
                Some(false) => {
                    self.note(
                        "target",
                        format!("{target} is not called: the rules do not require it"),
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
                    self.ok("target", format!("{target} answers as {name} in {took}"))?;
                    let Some(directions) = required.at(&target, &prober).await else {
                        let found =
                            format!("{name} does not report its labels, which the rules need");
                        self.warn("target", found, "look again in some seconds")?;
                        continue;
                    };
                    reached.retain(|other| directions.there || *other != target);
                    nodes.push(Answering { name: name.to_string(), target, directions });
                }
                Ok(Err(Unmeasured { kind, .. }))
                    if kind == Failure::Refused && is_own_target(&target, settings).await =>
                {
                    // The own name may lead to a loopback address, at which the bot does not listen.
                    let state = if runs == Runs::Here { "" } else { ", which does not run" };
                    self.note("target", format!("{target} is this bot{state}"))?;
                }
                Ok(Err(Unmeasured {
                    kind: kind @ (Failure::Refused | Failure::Timeout | Failure::Unreachable),
                    detail,
                    ..
                })) if may_be_silent && !surely_required.contains(&target) => {
                    let found = format!("{target}: {} ({detail})", kind.as_str());
                    let remedy =
                        "this is a fault only if the rules require this host to reach that node";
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
                    format!("{target}: the measurement failed by a fault of its own"),
                    "please report it",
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
            let asked = format!("/api/v2/pairs?{key}={}&limit=10000", crate::url::encoded(name));
            let mut pairs = match server.get(&asked).await {
                Ok(Pairs { pairs, .. }) => pairs,
                Err(error) => {
                    let remedy = "give the same settings as that bot has, with its --token-file";
                    let found = format!("the running bot cannot be asked: {error}");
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
            let remedy = "its log and canary-bot events say why, in `why=` and as join_refused; docs/troubleshoot.md, \"The mesh does not form\", says what to do";
            let found = "the bot that runs here is alone, though it has targets";
            // A target that fails is the cause.
            if !self.has_failure() {
                self.problem("join", found, remedy)
            } else {
                self.note("join", found)
            }?;
        } else if pairs_known == 0 && !settings.seeds.is_empty() {
            let found = "the bot that runs here is alone: its only target is itself";
            let remedy = "give --target with another host, or name this bot as a target there";
            self.warn("join", found, remedy)?;
        }
        // A bot of an earlier release has no rules and no pulse.
        if let Ok(Reach { state, .. }) = server.get(reach::PATH).await {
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
                0 if all == 0 => self.note(check, "no other node is known"),
                0 => self.ok(check, format!("{good} of {all} work")),
                _ => self.warn(
                    check,
                    format!("{good} of {all} work; {unknown} not known"),
                    "look again in some seconds",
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
            let [does, is] = if same.len() == 1 { ["does", "is"] } else { ["do", "are"] };
            let of_token = [Failure::Auth, Failure::Tls].into_iter().find(|of| of.as_str() == kind);
            let (found, advice) = match (kind == LARGE_LOST, is_back) {
                (true, _) => {
                    let [from, to] = if is_back { [&*names, "here"] } else { ["here", &*names] };
                    (
                        format!("{kind} from {from} to {to}; small ones arrive"),
                        "look at the MTU of the links between the two",
                    )
                }
                (_, true) => (
                    format!("{names} {does} not reach this bot: {kind}"),
                    "open the mesh port of this host to it, and look at --join-address",
                ),
                _ => (
                    format!("{names} {is} not reached: {kind}"),
                    "look at that host, its mesh port, and the path to it",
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
            return self.note("clock", "not compared: no other node has published anything yet");
        };
        let direction = if median > 0 { "behind" } else { "ahead of" };
        // Rows have timestamps in eighths of a second and take time to arrive, so a difference
        // below one second is not significant.
        let found = match median.unsigned_abs() {
            ..1000 => "within a second of the others'".to_owned(),
            millis => {
                format!("{} {direction} the others'", format::latency(millis as f64 / 1000.0))
            }
        };
        if median.unsigned_abs() > CLOCK_MILLIS_MAX {
            self.warn("clock", found, "set this host's clock (NTP): its samples carry wrong times")
        } else {
            self.ok("clock", found)
        }
    }
}
