//! `canary-bot init` and `canary-bot join`: set up the bot of this host, with shared TLS.
//!
//! They plan all files, check the plan against the network, write the files, and start the service.
//! If a step fails, the earlier ones are undone.

mod api_ca;
mod changes;
pub(crate) mod command_line;
pub(crate) mod entries;
mod error;
pub(crate) mod invitation;
mod plan;
mod receiver_secrets;
pub(crate) mod rotation;
pub(crate) mod secret_input;
mod service;

use std::io;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::time::Duration;

use aws_lc_rs::digest::{Context, SHA256};
use canary_client::local_bot::Access;
use canary_client::{AskError, Client, local_bot};
use canary_config::Settings;
use canary_config::api_address::Api;
use canary_config::flags::{Flag, Key};
use canary_config::sources::Given;
use canary_config::tokens::{Purpose, TokenSource};
use canary_core::{Failure, Target};
use canary_daemon::error::DaemonError;
use canary_daemon::secrets::Secrets;
use canary_daemon::{described, log};
use canary_net::Guard;
use canary_node::{Prober, Unmeasured, WayBack};
use canary_queries::json::Setup;
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::{Instant, sleep};

use self::changes::{Changes, PRIVATE};
pub(crate) use self::error::SetupError;
use self::invitation::Invitation;
use self::plan::Plan;
pub(crate) use self::plan::{MESH_TOKEN, edited, is_set_up, uncopied_files};
use self::service::Service;
pub(crate) use self::service::{is_service_down, with_service_variables};
use crate::inspect::{is_own_target, local, own_target, remedy, resolved};
use crate::render::status::Status;
use crate::required::{Directions, Required, with_mesh_rules};
use crate::text::printable;

/// The variable that may hold the invitation.
pub(crate) const VARIABLE: &str = "CANARY_INVITATION";
/// Has a digest of the files that the service reads when it starts. If one of them has changed, so
/// does this file, and the service is restarted. Only root may read it, or it would help to guess a
/// password.
const CHECKSUM: &str = "/etc/canary-bot/checksum";
/// How long a host may take to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a host that restarts or is busy is tried again.
const RETRY_TIME: Duration = Duration::from_secs(8);
/// How long to wait until the new bot has results of all pairs, and how often to ask it.
const VERDICT_TIMEOUT: Duration = Duration::from_secs(20);
const VERDICT_INTERVAL: Duration = Duration::from_millis(250);

/// A host that is set up.
#[derive(Debug)]
pub(crate) struct Done {
    pub(crate) settings: Settings,
    pub(crate) invitation: Invitation,
    /// The files that were written.
    pub(crate) written: Vec<String>,
    /// See [`Plan::entries`].
    pub(crate) entries: Vec<String>,
    /// Whether the service was started, restarted or enabled.
    pub(crate) has_started: bool,
    /// The state of the mesh. `None` without systemd: no bot was started.
    pub(crate) status: Option<Status>,
}

/// The invitation of the mesh of this host, if its bot has shared TLS.
pub(crate) fn current_invitation() -> Option<Invitation> {
    let settings = local_bot::with_kept_token(local_bot::settings().ok()?);
    settings.shared?;
    let api_tokens = TokenSource { purpose: Purpose::Mesh, ..settings.api_tokens };
    let mesh_token = settings.mesh_tokens.load().ok()?.into_iter().next()?;
    let api_token = api_tokens.load().ok()?.pop()?;
    Some(Invitation {
        mesh_token,
        api_token,
        api_ca_secret: settings.api_ca_secret,
        admin_key: settings.admin_key,
    })
}

/// Sets up this host. Without `hosts` it is the first one of its mesh, or keeps its join targets.
pub(crate) async fn run(
    flags: Vec<(&'static Flag, Given)>,
    hosts: &[Target],
    invitation: Option<Invitation>,
) -> Result<Done, SetupError> {
    let service = Service::find();
    let is_active = service.as_ref().is_some_and(|service| service.was_active);
    let before = match is_active || service.is_none() && is_set_up() {
        true => local_bot::client(Access::Read).verdict(None).await.ok().map(|reply| reply.shape),
        false => None,
    };
    let is_outdated = is_active && needs_restart().await;
    if is_active && !is_set_up() {
        return Err(SetupError::Runs);
    }
    for host in hosts {
        if let Err(why) = resolved(host.host(), host.port()).await {
            log::say(format!("canary-bot: warning: {} {why}", host.host()));
        }
    }
    let follows_invitation = invitation.is_some()
        && !is_set_up()
        && flags.iter().all(|(flag, _)| flag.key != Key::ApiTls);
    let Plan { mut settings, invitation, files, inputs, entries } =
        Plan::new(flags, invitation, service.is_some())?;
    let running = before.as_ref().map(|verdict| verdict.node.as_str());
    let running = running.or(is_active.then_some(settings.name.as_str()));
    check_ports(&settings, running.is_some())?;
    let guard = Secrets::load(&settings)?.1.mesh;
    // A change must not cut a member off.
    let is_member = before.as_ref().is_some_and(|verdict| verdict.pairs.ok > 0);
    let has_peer = check_hosts(&settings, &guard, hosts, running, is_member).await? || is_member;
    if follows_invitation && settings.api_ca_secret.is_none() {
        check_plain_http(&guard, hosts).await?;
    }

    let interruption = interruption()?;
    let mut changes = Changes::default();
    let mut is_started = false;
    let applying = async {
        for (path, contents, mode) in files {
            changes
                .write(&path, &contents, mode)
                .map_err(|error| SetupError::Write(path, error))?;
        }
        changes
            .write(Path::new(CHECKSUM), checksum(&inputs).as_bytes(), PRIVATE)
            .map_err(|error| SetupError::Write(CHECKSUM.into(), error))?;
        let Some(service) = &service else { return Ok(None) };
        is_started = true;
        service.start(is_outdated || !changes.files().is_empty()).map_err(SetupError::Service)?;
        if let Some(why) = Service::waits_for() {
            return Err(SetupError::Service(format!("the bot is {why}")));
        }
        if let Some(address) = local_bot::other_address(&Api::of(&settings)) {
            settings = settings.clone().moved_to(address);
        }
        check_own_port(&settings, &guard).await?;
        // The file has the token by now, and it decides if it differs from the invitation.
        let described = Settings { api_tokens: Default::default(), ..settings.clone() };
        verdict(&local_bot::described(&described), has_peer).await.map(Some)
    };
    let applied = tokio::select! {
        applied = applying => applied,
        error = interruption => Err(error),
    };
    let written = changes.files();
    let was_ready = |service: &Service| service.was_active && service.was_enabled;
    let has_started =
        service.as_ref().is_some_and(|of| is_outdated || !written.is_empty() || !was_ready(of));
    match applied {
        Ok(status) => Ok(Done { settings, invitation, written, entries, has_started, status }),
        Err(error) => Err(undone(error, changes, service.filter(|_| is_started))),
    }
}

/// Whether the running bot says that its files have changed since its start.
async fn needs_restart() -> bool {
    let setup = local_bot::client(Access::Read).get::<Setup>(Setup::PATH).await;
    setup.is_ok_and(|setup| setup.needs_restart)
}

/// Catches the signals that would end the command from now on, so that it can undo its changes.
fn interruption() -> Result<impl Future<Output = SetupError>, SetupError> {
    let listen = |kind| signal(kind).map_err(DaemonError::Signal);
    let mut interrupt = listen(SignalKind::interrupt())?;
    let mut terminate = listen(SignalKind::terminate())?;
    let mut hangup = listen(SignalKind::hangup())?;
    Ok(async move {
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
            _ = hangup.recv() => {}
        }
        SetupError::Interrupted
    })
}

/// Restores the files, and the service if it was started. Adds the outcome to `error`.
fn undone(error: SetupError, changes: Changes, service: Option<Service>) -> SetupError {
    let has_changed = !changes.files().is_empty();
    let left = match service {
        Some(service) => service.restore(has_changed, || changes.undo()),
        None => changes.undo(),
    };
    match left.is_empty() {
        true => SetupError::Undone(Box::new(error)),
        false => SetupError::NotUndone(Box::new(error), left),
    }
}

fn checksum(files: &[PathBuf]) -> String {
    let mut digest = Context::new(&SHA256);
    for path in files {
        let contents = std::fs::read(path).unwrap_or_default();
        digest.update(&contents.len().to_le_bytes());
        digest.update(&contents);
    }
    format!("{:?}\n", digest.finish())
}

fn check_ports(settings: &Settings, is_running: bool) -> Result<(), SetupError> {
    for (address, flags) in [
        (settings.listen, "--listen-address and --listen-port"),
        (settings.api_listen, "--api-address and --api-port"),
    ] {
        let error = match TcpListener::bind(address) {
            Ok(_) if address.port() == 0 => io::Error::other("a service needs a fixed port"),
            Err(error) if !is_running || error.kind() != io::ErrorKind::AddrInUse => error,
            _ => continue,
        };
        return Err(SetupError::Listen { address, flags, error });
    }
    Ok(())
}

/// Why a host cannot be joined.
struct Obstacle {
    why: String,
    /// Hosts are often set up at the same time, so some obstacles pass.
    may_pass: bool,
    /// Whether no program answers there.
    is_silent: bool,
}

impl Obstacle {
    fn lasting(why: String) -> Self {
        Self { why, may_pass: false, is_silent: false }
    }

    fn passing(why: String) -> Self {
        Self { why, may_pass: true, is_silent: false }
    }
}

/// A host that is no obstacle.
enum Checked {
    /// It has a required pair with this host, which works.
    Partner,
    /// It has no required pair with this host.
    Unrelated,
    /// It is this host.
    Own,
}

/// Checks that this host and one of `hosts` reach each other, as far as the rules require that.
/// Returns whether this host has a required pair with it. `running` is the name of the bot that runs
/// here, and `is_member` is whether it has a peer.
///
/// A host that is among `hosts` may be the first one, so the others need not answer.
async fn check_hosts(
    settings: &Settings,
    guard: &Guard,
    hosts: &[Target],
    running: Option<&str>,
    is_member: bool,
) -> Result<bool, SetupError> {
    let due = Instant::now() + RETRY_TIME;
    loop {
        let (mut failed, mut has_passed, mut is_listed) = (Vec::new(), false, false);
        for host in hosts {
            match check_host(settings, guard, host, running).await {
                Ok(Checked::Partner) => return Ok(true),
                Ok(Checked::Unrelated) => has_passed = true,
                Ok(Checked::Own) => is_listed = true,
                Err(obstacle) if obstacle.is_silent && is_own_target(host, settings).await => {
                    is_listed = true;
                }
                Err(obstacle) => failed.push((host, obstacle)),
            }
        }
        if has_passed || is_listed && is_member {
            return Ok(false);
        }
        if is_listed && failed.iter().all(|(_, obstacle)| obstacle.is_silent) {
            log::say(
                "canary-bot: warning: no other host is responding, so this one will wait for them"
                    .to_owned(),
            );
            return Ok(false);
        }
        // An answer says more than silence, and an obstacle that stays says most.
        match failed.into_iter().min_by_key(|(_, of)| (is_listed && of.is_silent, of.may_pass)) {
            None => return Ok(false),
            Some((_, obstacle)) if obstacle.may_pass && Instant::now() < due => {
                sleep(RETRY_TIME / 8).await;
            }
            Some((host, Obstacle { why, .. })) => {
                return Err(SetupError::Join { host: host.to_string(), why });
            }
        }
    }
}

async fn check_host(
    settings: &Settings,
    guard: &Guard,
    host: &Target,
    running: Option<&str>,
) -> Result<Checked, Obstacle> {
    let prober = Prober::new(ANSWER_TIMEOUT, guard.clone());
    let answer = prober.measure(host).await;
    let asked = if answer.is_ok() { std::slice::from_ref(host) } else { &[] };
    let settings = &with_mesh_rules(settings, &prober, asked).await;
    let required = Required::of(settings);
    // A wrong invitation is a mistake with any rules.
    if let Err(Unmeasured {
        kind: Failure::Refused | Failure::Timeout | Failure::Unreachable, ..
    }) = answer
        && required.dials_no_node()
    {
        log::say(format!(
            "canary-bot: warning: {host} is not responding, but the reachability rules don't \
             require this host to reach it; add {} as a join target on a host that must reach this \
             one",
            own_target(settings)
        ));
        return Ok(Checked::Unrelated);
    }
    let answer = answer.map_err(|Unmeasured { kind, detail, failure_detail }| {
        let remedy = match kind {
            Failure::Tls => {
                "check that this is a bot's mesh port, and that the invitation is the current one \
                 for its mesh; run `sudo canary-bot init --print-invitation` on that host to get it"
            }
            _ => remedy(kind, failure_detail),
        };
        let may_pass = matches!(kind, Failure::Refused | Failure::Reset | Failure::Timeout);
        let hint = match may_pass && !settings.rules.is_empty() {
            true => {
                "; if the reachability rules only let this host connect to other nodes, join one \
                 of those"
            }
            false => "",
        };
        let is_silent = kind.is_silence() || kind == Failure::Dns;
        Obstacle { why: format!("{detail}\n  -> {remedy}{hint}"), may_pass, is_silent }
    })?;
    if running == Some(answer.name.as_str()) {
        return Ok(Checked::Own);
    }
    let unknown = || Obstacle::passing("it did not report its labels".to_owned());
    let Directions { there, back, refusal } =
        required.at(host, &prober).await.ok_or_else(unknown)?;
    let way = match running {
        _ if !back => refusal,
        Some(_) if answer.name == settings.name => Some(WayBack::NameTaken(host.clone())),
        // The test of the way back needs the mesh port. The restart takes its place.
        Some(_) => None,
        None => {
            let builder = described(settings, guard.clone());
            let ways = builder.ways_back(std::slice::from_ref(host), 1).await;
            ways.map_err(|error| Obstacle::lasting(canary_net::with_causes(&error)))?.pop()
        }
    };
    let why = match way {
        Some(WayBack::Works) | None if there || back => return Ok(Checked::Partner),
        Some(WayBack::Works) | None => return Ok(Checked::Unrelated),
        Some(WayBack::Refused(why)) => {
            return Err(Obstacle::passing(format!("it refused to admit this host: {why}")));
        }
        Some(WayBack::Fails(why)) => format!(
            "it cannot reach this host at {}: {why}; open that port to the other hosts, or fix \
             --listen-address or --join-address",
            own_target(settings)
        ),
        Some(WayBack::OtherMesh(mesh)) => match mesh.as_str() {
            "" => "its mesh has no name; omit --mesh-name".to_owned(),
            name => format!("its mesh is named {name:?}; use the same --mesh-name"),
        },
        Some(WayBack::NameTaken(holder)) => {
            format!(
                "the node at {holder} is also named {}; choose a different --name",
                settings.name
            )
        }
    };
    Err(Obstacle::lasting(why))
}

/// Checks that the mesh still uses plain HTTP. Otherwise this host would be the one place where its
/// API token can be read.
async fn check_plain_http(guard: &Guard, hosts: &[Target]) -> Result<(), SetupError> {
    let prober = Prober::new(ANSWER_TIMEOUT, guard.clone());
    for host in hosts {
        match prober.has_api_ca_at(host).await {
            Some(true) => return Err(SetupError::InvitationLacksCa(host.to_string())),
            Some(false) => break,
            None => {}
        }
    }
    Ok(())
}

/// Checks that the service has the planned secret and TLS. Its variables may say otherwise.
async fn check_own_port(settings: &Settings, guard: &Guard) -> Result<(), SetupError> {
    let address = local(settings.listen.ip()).to_string();
    let Ok(own) = Target::new(&address, settings.listen.port()) else { return Ok(()) };
    let answer = Prober::new(ANSWER_TIMEOUT, guard.clone()).measure(&own).await;
    answer.map(drop).map_err(|Unmeasured { detail, .. }| {
        SetupError::Service(format!(
            "the bot is not responding at {own} with shared TLS ({detail}); check `systemctl cat \
             canary-bot` and /etc/canary-bot/environment for conflicting settings"
        ))
    })
}

/// Waits until the bot of this host has results of all pairs. Faults elsewhere in the mesh are no
/// error here, but a bot that stays alone is.
async fn verdict(server: &Client, has_peer: bool) -> Result<Status, SetupError> {
    let due = Instant::now() + VERDICT_TIMEOUT;
    loop {
        let is_late = Instant::now() >= due;
        let asked = async {
            let verdict = server.verdict(None).await?.shape;
            Status::of(server, None).await.map(|status| (verdict, status))
        };
        let why = match asked.await {
            Ok((verdict, _)) if has_peer && verdict.pairs.ok == 0 => {
                format!(
                    "the bot has no working path to another host: {}",
                    printable(verdict.verdict.trim_end_matches('.'))
                )
            }
            Ok((verdict, status)) if is_late || verdict.pairs.unknown == 0 => return Ok(status),
            Ok(_) => String::new(),
            Err(AskError::Nowhere { .. }) => match Service::waits_for() {
                Some(why) => format!("the bot is {why}"),
                None => "the bot exited after starting".to_owned(),
            },
            Err(error) => canary_net::with_causes(&error),
        };
        if is_late {
            return Err(SetupError::Service(why));
        }
        sleep(VERDICT_INTERVAL).await;
    }
}
