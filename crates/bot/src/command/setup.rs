//! `canary-bot init` and `canary-bot join`: set up the bot of this host, with shared TLS.
//!
//! They plan all files, check the plan against the network, write the files, and start the service.
//! If a step fails, the earlier ones are undone.

mod changes;
mod error;
pub(crate) mod invitation;
mod plan;
mod service;

use std::net::TcpListener;
use std::time::Duration;

use canary_core::{Failure, Target};
use canary_net::Guard;
use canary_node::{Prober, Unmeasured, WayBack};
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::Instant;

use self::changes::Changes;
pub(crate) use self::error::SetupError;
use self::invitation::Invitation;
use self::plan::Plan;
pub(crate) use self::plan::is_set_up;
use self::service::Service;
use crate::cli::error::RunError;
use crate::client::local_bot;
use crate::command::doctor::{own_target, remedy, resolved};
use crate::command::status::Status;
use crate::daemon::described;
use crate::settings::Settings;
use crate::settings::secrets::Secrets;
use crate::settings::sources::Given;

/// The variable that may hold the invitation.
pub(crate) const VARIABLE: &str = "CANARY_INVITATION";
/// How long a host may take to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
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
    /// The state of the mesh. `None` without systemd: no bot was started.
    pub(crate) status: Option<Status>,
}

/// Sets up this host. Without `hosts` it is the first one of its mesh, or keeps its join targets.
pub(crate) async fn run(
    flags: Vec<(&'static str, Given)>,
    hosts: &[Target],
    invitation: Option<Invitation>,
) -> Result<Done, RunError> {
    let service = Service::find();
    let is_active = service.as_ref().is_some_and(|service| service.was_active);
    if is_active && !is_set_up() {
        return Err(SetupError::Runs.into());
    }
    let mut peers = Vec::new();
    for host in hosts {
        peers.extend(resolved(host.host(), host.port()).await.unwrap_or_default());
    }
    let Plan { settings, invitation, files } =
        Plan::new(flags, invitation, &peers, service.is_some())?;
    // Without systemd, the bot of an earlier run may have the ports.
    let is_running = match free_ports(&settings) {
        Err(_) if is_active || service.is_none() && is_set_up() => true,
        checked => checked.map(|()| is_active)?,
    };
    let has_peer = check_hosts(&settings, hosts, is_running).await?;

    let listen = |kind| signal(kind).map_err(RunError::Signal);
    let (mut interrupt, mut terminate, mut hangup) = (
        listen(SignalKind::interrupt())?,
        listen(SignalKind::terminate())?,
        listen(SignalKind::hangup())?,
    );
    let mut changes = Changes::default();
    let mut is_started = false;
    let applying = async {
        for (path, contents, mode) in files {
            changes
                .write(&path, &contents, mode)
                .map_err(|error| SetupError::Write(path, error))?;
        }
        let Some(service) = &service else { return Ok(None) };
        is_started = true;
        service.start(!changes.files().is_empty()).map_err(SetupError::Service)?;
        verdict(&settings, has_peer).await.map(Some)
    };
    let applied = tokio::select! {
        applied = applying => applied,
        _ = interrupt.recv() => Err(SetupError::Interrupted),
        _ = terminate.recv() => Err(SetupError::Interrupted),
        _ = hangup.recv() => Err(SetupError::Interrupted),
    };
    let written = changes.files();
    let error = match applied {
        Ok(status) => return Ok(Done { settings, invitation, written, status }),
        Err(error) => Box::new(error),
    };
    let left = match service.filter(|_| is_started) {
        Some(service) => service.restore(!written.is_empty(), || changes.undo()),
        None => changes.undo(),
    };
    Err(if left.is_empty() {
        SetupError::Undone(error)
    } else {
        SetupError::NotUndone(error, left)
    }
    .into())
}

fn free_ports(settings: &Settings) -> Result<(), SetupError> {
    for (address, flag) in [(settings.listen, "listen-port"), (settings.api_listen, "api-port")] {
        TcpListener::bind(address).map_err(|error| SetupError::Listen { address, flag, error })?;
    }
    Ok(())
}

/// Checks that this host and one of `hosts` reach each other. Returns whether that is another host.
async fn check_hosts(
    settings: &Settings,
    hosts: &[Target],
    is_running: bool,
) -> Result<bool, RunError> {
    let (_, guards, _) = Secrets::load(settings)?;
    let (mut failed, mut is_among_them) = (None, false);
    for host in hosts {
        match check_host(settings, &guards.mesh, host, is_running).await {
            Ok(true) => return Ok(true),
            Ok(false) => is_among_them = true,
            Err(why) => _ = failed.get_or_insert(SetupError::Join { host: host.to_string(), why }),
        }
    }
    failed.filter(|_| !is_among_them).map_or(Ok(false), |error| Err(error.into()))
}

/// Returns false if `host` is the bot that runs here.
async fn check_host(
    settings: &Settings,
    guard: &Guard,
    host: &Target,
    is_running: bool,
) -> Result<bool, String> {
    let answer = Prober::new(ANSWER_TIMEOUT, guard.clone()).measure(host).await;
    let answer = answer.map_err(|Unmeasured { kind, detail, failure_detail }| match kind {
        Failure::Tls | Failure::Reset => {
            format!("{detail}. Is that the mesh port of a bot with --tls shared, and the invitation of its mesh?")
        }
        _ => format!("{detail}; {}", remedy(kind, failure_detail)),
    })?;
    // The test of the way back needs the mesh port. A running bot has passed it before.
    if is_running {
        return Ok(answer.name != settings.name);
    }
    let ways = described(settings, guard.clone()).ways_back(std::slice::from_ref(host), 1).await;
    match ways.map_err(|error| canary_net::with_causes(&error))?.pop() {
        Some(WayBack::Works) | None => Ok(true),
        Some(WayBack::Fails(why)) => Err(format!(
            "it does not reach this host at {}: {why}; open that port to the other hosts, or give --join-address",
            own_target(settings)
        )),
        Some(WayBack::Refused(why)) => Err(format!("it does not admit this host: {why}")),
        Some(WayBack::OtherMesh(mesh)) => {
            Err(format!("its mesh has the name {:?}; give the same --mesh-name", mesh.as_str()))
        }
        Some(WayBack::NameTaken(holder)) => Err(format!(
            "the node at {holder} is also named {}; give another --name",
            settings.name
        )),
    }
}

/// Waits until the bot of this host has results of all pairs. Faults elsewhere in the mesh are no
/// error here, but a bot that stays alone is.
async fn verdict(settings: &Settings, has_peer: bool) -> Result<Status, SetupError> {
    let due = Instant::now() + VERDICT_TIMEOUT;
    // The file has the token by now, and it decides if it differs from the invitation.
    let server =
        local_bot::described(&Settings { api_tokens: Default::default(), ..settings.clone() });
    loop {
        let is_late = Instant::now() >= due;
        let asked = async {
            let pairs = server.verdict(None).await?.shape.pairs;
            Status::of(&server, None).await.map(|status| (pairs, status))
        };
        let why = match asked.await {
            Ok((pairs, _)) if has_peer && pairs.ok == 0 => {
                "the bot measures no other host".to_owned()
            }
            Ok((pairs, status)) if is_late || pairs.unknown == 0 => return Ok(status),
            Ok(_) => String::new(),
            Err(error) => canary_net::with_causes(&error),
        };
        if is_late {
            return Err(SetupError::Service(why));
        }
        tokio::time::sleep(VERDICT_INTERVAL).await;
    }
}
