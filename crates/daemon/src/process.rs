//! Runs the bot as a process: starts it, serves its API, and leaves the mesh after a signal.

use std::io::{self, Write as _};
use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use canary_api::Content;
use canary_config::changes::ConfigFiles;
use canary_config::exposure::MeshAccess;
use canary_config::local::Local;
use canary_config::{Join, Settings};
use canary_core::reach::{RuleKind, Rules};
use canary_core::{MemberList, Snapshot};
use canary_insight::restarts::Goodbye;
use canary_insight::rollout;
use canary_net::Token;
use canary_node::{Bot, End};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio_util::sync::CancellationToken;
use tracing::{error, info, warn};

use crate::api_source::Configured;
use crate::cluster::Kubernetes;
use crate::configuration::{Configuration, Running};
use crate::error::DaemonError;
use crate::networks::{Addresses, Peers};
use crate::reloader::Reloader;
use crate::secrets::{Receivers, Secrets, SecretsError};
use crate::threads::run_apart;
use crate::{
    address, api_source, cluster, held_name, join_targets, kept, log, loopback, memory, networks,
    panics, setup, systemd, test_key,
};

/// The longest time to wait until a generated token is written.
const STDOUT_TIMEOUT: Duration = Duration::from_secs(2);

/// How long a bot waits before it asks for its name again. It's less than the watchdog of the unit.
const NAME_RETRY_INTERVAL: Duration = Duration::from_secs(10);

/// How a run ended, with the exit code.
#[derive(Debug)]
pub enum Ended {
    /// The bot ended on request: 0.
    Well,
    /// Another living node has the name: 4.
    NameTaken,
}

/// Why one run of the bot ended.
enum Stop {
    Ended(Ended),
    /// Another node has taken the name that this host had, and may give it back.
    AwaitsName,
    /// An address of this host has changed.
    Moved {
        to: Destination,
        members: MemberList,
    },
}

/// The address that has changed.
enum Destination {
    Main(IpAddr),
    Additional(Addresses),
}

struct Signals {
    terminate: Signal,
    interrupt: Signal,
}

/// Runs the bot until a signal arrives, until it ends by itself, or until a thread panics.
pub async fn run(
    settings: Settings,
    local: Local,
    files: Option<ConfigFiles>,
) -> Result<Ended, DaemonError> {
    let mut panicked = panics::watch();
    tokio::select! {
        biased;
        Some(thread) = panicked.recv() => Err(DaemonError::Died(thread)),
        ended = run_at_each_address(settings, Configuration::new(local), files) => ended,
    }
}

/// If no address is configured, the bot starts again when the address of this host changes.
async fn run_at_each_address(
    mut settings: Settings,
    configuration: Configuration,
    files: Option<ConfigFiles>,
) -> Result<Ended, DaemonError> {
    let files = files.map(Arc::new);
    raise_file_limit();
    memory::limit_free();
    let mut signals = Signals {
        terminate: signal(SignalKind::terminate()).map_err(DaemonError::Signal)?,
        interrupt: signal(SignalKind::interrupt()).map_err(DaemonError::Signal)?,
    };
    toggle_debug_by_signal()?;
    for warning in &settings.warnings {
        warn!("{warning}");
    }
    if settings.api_tokens.load().map_err(SecretsError)?.is_empty() {
        settings.api_tokens.given.push(new_token()?);
        warn!(
            "generated a temporary API token that is lost when this process exits; set a permanent \
             one with --token-file"
        );
    }
    let cluster = tokio::select! {
        cluster = Kubernetes::start(settings.kubernetes_node.take(), &mut settings.labels) => cluster,
        _ = signals.terminate.recv() => return Ok(Ended::Well),
        _ = signals.interrupt.recv() => return Ok(Ended::Well),
    };
    let mut former_members = None;
    let stored = Addresses::stored(settings.content.history.directory.as_deref());
    let mut addresses = stored.updated(&settings, &Peers::default()).await;
    loop {
        match run_at(
            settings.clone(),
            &configuration,
            files.clone(),
            former_members.take(),
            &addresses,
            &cluster,
            &mut signals,
        )
        .await?
        {
            Stop::Ended(ended) => return Ok(ended),
            Stop::AwaitsName => tokio::select! {
                () = tokio::time::sleep(NAME_RETRY_INTERVAL) => {}
                _ = signals.terminate.recv() => return Ok(Ended::Well),
                _ = signals.interrupt.recv() => return Ok(Ended::Well),
            },
            Stop::Moved { to, members } => {
                match to {
                    Destination::Main(address) => {
                        settings = settings.moved_to(address);
                        addresses = addresses.updated(&settings, &Peers::default()).await;
                    }
                    Destination::Additional(updated) => addresses = updated,
                }
                former_members = Some(members);
            }
        }
    }
}

/// Runs the bot at one address of this host. `former_members` are those at the address before.
async fn run_at(
    mut settings: Settings,
    configuration: &Configuration,
    files: Option<Arc<ConfigFiles>>,
    former_members: Option<MemberList>,
    addresses: &Addresses,
    cluster: &Kubernetes,
    signals: &mut Signals,
) -> Result<Stop, DaemonError> {
    // Install this handler first: a program that writes certificates may send the signal at once.
    let hangup = signal(SignalKind::hangup()).map_err(DaemonError::Signal)?;
    let reload = signal(SignalKind::hangup()).map_err(DaemonError::Signal)?;
    let restored = configuration.restore(&settings);
    settings.rules = restored.rules();
    let again = settings.clone();
    let (secrets, guards, Receivers { pushes, outbound }) = Secrets::load(&settings)?;
    let has_mesh_token = !guards.mesh.tokens.get().is_empty();
    let address = settings.api_listen;
    let api = canary_net::bind(address).map_err(|source| DaemonError::Api { address, source })?;
    let api_address = api.local_addr().map_err(|source| DaemonError::Api { address, source })?;
    let is_stored = settings.content.history.directory.is_some();
    let builder = described(&settings, guards.mesh.clone()).wait_for_stored_members(is_stored);
    let builder = builder.same_seeds(former_members.is_some() || join_targets::are_same(&settings));
    let builder = builder.platform(cluster.platform());
    let builder =
        builder.checks_worked(kept::worked(settings.content.history.directory.as_deref()));
    let builder = builder.checks(Vec::new(), outbound.trust.clone());
    let (mut bot, mut bots, additional) = networks::start(builder, &settings, addresses).await?;
    if let Some(members) = former_members.filter(|_| !is_stored) {
        let reader = bot.reader();
        tokio::task::spawn_blocking(move || reader.restore(members));
    }
    let targets: Vec<_> = settings.seeds.iter().map(ToString::to_string).collect();
    let me = bot.snapshot().me.clone();
    info!(
        name = %me.name,
        address = %me.target,
        targets = targets.join(","),
        mesh_name = me.mesh.as_str(),
        reach = listed(&settings.rules, RuleKind::Reach),
        never = listed(&settings.rules, RuleKind::Never),
        tls = %if again.shared.is_some() { "shared" } else { again.tls.mode.as_str() },
        mesh_token = if has_mesh_token { "yes" } else { "no" },
        mesh = %bot.address(),
        api = %api_address,
        data_dir = again.content.history.directory.as_deref().and_then(Path::to_str),
        version = env!("CARGO_PKG_VERSION"),
        "started"
    );
    addresses.log(&again);
    match again.access {
        MeshAccess::Closed => {}
        MeshAccess::Restricted => warn!(
            "the mesh port is open to anybody who can reach it, so this bot only shares members \
             and measurements; set --mesh-token-file and --tls shared (see docs/security.md)"
        ),
        MeshAccess::Open => warn!(
            "the mesh port is open to anybody who can reach it; set --mesh-token-file and --tls \
             shared, or a CA, a certificate and a key (see docs/security.md)"
        ),
    }
    if targets.is_empty() {
        info!(
            address = %me.target,
            "no join target is set; waiting for another node to join this one"
        );
    }
    if (again.derived.listen || again.derived.join) && again.listen.ip().is_loopback() {
        warn!(
            "no route to other hosts; listening on loopback only and retrying (use \
             --listen-address to choose an address)"
        );
    }
    let stop = CancellationToken::new();
    let Running { handle, destinations, ended } =
        restored.start(bot.reader(), &additional, outbound, stop.clone()).await?;
    let may_have_receiver =
        files.is_some() || again.admin_key.is_some() || !destinations.get().is_empty();
    let files = files.map(|files| Reloader::new(files, configuration.local.clone(), reload));
    let (reviews, reviewing) =
        setup::follow(bot.reader(), &again, guards.clone(), configuration, files);
    run_apart("settings", stop.clone().run_until_cancelled_owned(reviewing))?;
    let directory = settings.content.history.directory.clone().unwrap_or_else(std::env::temp_dir);
    let test_key =
        may_have_receiver.then(|| test_key::create(&directory, api_address.port())).flatten();
    let content = Content { pushes, operators: guards.operators, ..settings.content };
    let serving = api_source::serve_with_reviews(
        bot.reader(),
        api,
        canary_api::Config {
            guard: guards.api,
            content,
            destinations,
            version: env!("CARGO_PKG_VERSION"),
            port_forward: cluster::port_forward(),
            test_key,
        },
        Some(Configured { reviews, mesh_file: handle }),
        additional,
        cluster.state_store(),
        stop.clone(),
    );
    let mut serving = run_apart("api", serving)?;
    run_apart("secrets", secrets.watch(hangup, stop.clone()))?;
    run_apart("memory", stop.clone().run_until_cancelled_owned(memory::return_free_pages()))?;
    run_apart("watchdog", systemd::feed(bot.reader(), stop.clone()))?;
    if cluster.is_there() {
        let following =
            stop.clone().run_until_cancelled_owned(cluster.clone().follow(bot.reader()));
        run_apart("kubernetes", following)?;
    }
    let api_ip = api_address.ip();
    if loopback::is_wanted() && !api_ip.is_unspecified() && !api_ip.is_loopback() {
        let forwarding = stop.clone().run_until_cancelled_owned(loopback::forward(api_address));
        run_apart("loopback", forwarding)?;
    }
    systemd::ready();
    let has_held_name = held_name::was_held(&me, &again);
    let storing_targets = join_targets::store(again.clone(), bot.reader());
    let storing_name = held_name::store(again.clone(), bot.reader());
    let storing = async { tokio::join!(storing_targets, storing_name) };
    let storing = stop.clone().run_until_cancelled_owned(storing);
    run_apart("join targets", storing)?;
    let moved_additional = addresses.clone().changed(again.clone(), bot.reader());
    let moved = address::changed(again, bot.reader());
    let moving = stop.clone().run_until_cancelled_owned(async {
        tokio::select! {
            address = moved => Destination::Main(address),
            updated = moved_additional => Destination::Additional(updated),
        }
    });
    let mut moving = run_apart("address", moving)?;
    let leave = async |bot: Bot, bots: Vec<Bot>| {
        let goodbye = goodbye(&bot.snapshot());
        info!(will_return = goodbye == Some(Goodbye::Restart), "leaving the mesh");
        systemd::stopping();
        say_goodbye(bot, bots, goodbye).await
    };
    let end = tokio::select! {
        _ = signals.terminate.recv() => leave(bot, bots).await,
        _ = signals.interrupt.recv() => leave(bot, bots).await,
        end = bot.ended() => end,
        () = networks::any_ended(&mut bots) => return Err(DaemonError::Died("network".to_owned())),
        _ = &mut serving => return Err(DaemonError::Died("api".to_owned())),
        moved = &mut moving => {
            let to = moved.ok().flatten().ok_or(DaemonError::Died("address".to_owned()))?;
            if let Destination::Main(address) = &to {
                warn!(
                    from = %me.target,
                    to = %address,
                    "this host's address changed; restarting on the new address"
                );
            }
            let members = bot.snapshot().member_list();
            // Peers that are still reachable learn that the bot leaves. The others find the new
            // incarnation by themselves.
            say_goodbye(bot, bots, Some(Goodbye::Restart)).await;
            stop.cancel();
            let _ = tokio::join!(serving, ended);
            return Ok(Stop::Moved { to, members });
        }
    };
    stop.cancel();
    // The API limits the time that it takes to close. If its thread has failed, this returns at
    // once.
    let _ = tokio::join!(serving, ended);
    match end {
        End::Left => {
            info!("left the mesh");
            Ok(Stop::Ended(Ended::Well))
        }
        End::NameTaken(holder) if has_held_name && holder.target != me.target => {
            let why = "waiting for this host's name, which another node has taken; if that node is \
                a clone, rename it with --name";
            warn!(name = %settings.name, target = %holder.target, "{why}");
            systemd::waiting(why);
            Ok(Stop::AwaitsName)
        }
        End::NameTaken(holder) => {
            error!(
                name = %settings.name,
                target = %holder.target,
                "the name is taken by a running node; choose a different one with --name, or stop \
                 that node"
            );
            Ok(Stop::Ended(Ended::NameTaken))
        }
        End::Failed => Err(DaemonError::Failed),
    }
}

/// What the bot tells the others when a signal stops it. `None` if they shouldn't miss it.
fn goodbye(snapshot: &Snapshot) -> Option<Goodbye> {
    if systemd::will_return() {
        return Some(Goodbye::Restart);
    }
    let is_pod = std::env::var_os("KUBERNETES_SERVICE_HOST").is_some();
    let is_understood = rollout::awaiting_upgrade(snapshot).is_empty();
    (is_understood && !is_pod && !systemd::is_removed()).then_some(Goodbye::Stop)
}

/// Leaves the mesh on all networks.
async fn say_goodbye(bot: Bot, additional: Vec<Bot>, goodbye: Option<Goodbye>) -> End {
    if let Some(entry) = goodbye.and_then(Goodbye::entry) {
        bot.reader().publish_entry(entry, false);
    }
    let additional: tokio::task::JoinSet<_> = additional.into_iter().map(Bot::leave).collect();
    tokio::join!(bot.leave(), additional.join_all()).0
}

/// A builder for the bot with these settings.
pub fn described(settings: &Settings, guard: canary_net::Guard) -> canary_node::Builder {
    let builder = Bot::builder(settings.name.clone())
        .listen(settings.listen)
        .labels(settings.labels.clone())
        .rules(settings.rules.clone())
        .config(settings.config.clone())
        .fixed_rate(settings.has_fixed_rate)
        .restricted(settings.access == MeshAccess::Restricted)
        .remove_unlisted(settings.remove_unlisted)
        .protocol(settings.protocol)
        .routes(settings.routes)
        .pulse(settings.pulse)
        .guard(guard);
    let builder = match &settings.join {
        Join::Target(target) => builder.target(target.clone()),
        Join::Host(host) => builder.host(host),
    };
    settings.seeds.iter().fold(builder, |builder, seed| builder.seed(seed.clone()))
}

/// The rules of one kind as their variable has them. `None` if there are none.
fn listed(rules: &Rules, kind: RuleKind) -> Option<String> {
    let texts = rules.texts(kind);
    (!texts.is_empty()).then(|| texts.join(","))
}

/// From now on, each SIGUSR1 raises the log level, or lowers it again.
pub fn toggle_debug_by_signal() -> Result<(), DaemonError> {
    let mut usr1 = signal(SignalKind::user_defined1()).map_err(DaemonError::Signal)?;
    tokio::spawn(async move {
        while usr1.recv().await.is_some() {
            log::toggle_debug();
        }
    });
    Ok(())
}

/// Generates a token and prints it for the operator.
fn new_token() -> Result<Token, DaemonError> {
    if is_null() {
        return Err(DaemonError::Unread);
    }
    let token = Token::generate().map_err(|error| DaemonError::Token(error.to_string()))?;
    let line = format!("token: {}", token.reveal());
    let (done, written) = std::sync::mpsc::channel();
    let writing = move || {
        // The receiver is gone if this took too long.
        let _ = done.send(writeln!(io::stdout(), "{line}"));
    };
    std::thread::Builder::new()
        .name("stdout".to_owned())
        .spawn(writing)
        .map_err(DaemonError::Thread)?;
    // If stdout is not read, the bot must report this instead of hanging at its start.
    let late = |_| Err(io::Error::new(io::ErrorKind::TimedOut, "nothing is reading from it"));
    written.recv_timeout(STDOUT_TIMEOUT).unwrap_or_else(late).map_err(DaemonError::Unwritten)?;
    Ok(token)
}

/// Whether stdout is `/dev/null`. This is also the case if stdout was closed at the start.
fn is_null() -> bool {
    let (null, stdout) = (rustix::fs::stat("/dev/null"), rustix::fs::fstat(io::stdout()));
    matches!((null, stdout), (Ok(null), Ok(stdout)) if null.st_rdev == stdout.st_rdev)
}

/// Raises the soft limit of open files to the hard limit. A mesh of hundreds of nodes needs more
/// than the usual 1024. The operator sets the hard limit.
fn raise_file_limit() {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
    /// `OPEN_MAX` of macOS, which allows no more whatever the hard limit says.
    const MACOS_MAX: u64 = 10_240;
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let most = match maximum {
        hard if cfg!(target_os = "macos") => Some(hard.unwrap_or(MACOS_MAX).min(MACOS_MAX)),
        hard => hard,
    };
    if current.unwrap_or(u64::MAX) < most.unwrap_or(u64::MAX)
        && let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: most, maximum })
    {
        tracing::warn!(%error, "cannot raise the open file limit");
    }
}

#[cfg(test)]
mod tests;
