//! The arguments and the output that `init`, `join` and `config add` share.

use std::ffi::OsString;
use std::fmt::Write as _;

use canary_client::local_bot::{API_CA, CONFIG, TOKEN};
use canary_config::flags::{FLAGS, Flag, Key};
use canary_config::sources::{Given, of_command_line};
use canary_daemon::log;
use clap::{Arg, ArgMatches, Command};

use super::invitation::PREFIX;
use super::{Done, SetupError};
use crate::error::RunError;
use crate::inspect::own_target;
use crate::invocation::room;

/// The settings that differ between hosts, that a host needs in order to join, or that all hosts
/// should share.
const SETTINGS: [Key; 22] = [
    Key::AdminPublicKey,
    Key::AlertUrl,
    Key::AlertTokenFile,
    Key::WatchdogUrl,
    Key::RemoteWriteUrl,
    Key::RemoteWriteTokenFile,
    Key::OtlpUrl,
    Key::OtlpTokenFile,
    Key::PushCaCertPath,
    Key::Check,
    Key::Label,
    Key::Network,
    Key::Reach,
    Key::Never,
    Key::Name,
    Key::MeshName,
    Key::ListenAddress,
    Key::ListenPort,
    Key::JoinAddress,
    Key::ApiAddress,
    Key::ApiPort,
    Key::ApiTls,
];
const AFTER_HELP: &str = "Writes tokens and settings to /etc/canary-bot, gives the systemd \
    service copies of any files that the settings refer to, and starts the service. Without \
    systemd, it prints the command that starts the bot. If anything fails, it rolls back its \
    changes.\n\n\
    Run it again after you change one of those files, or to change a setting; other settings are \
    kept. A flag replaces all of its earlier values, and an empty value clears them. Service \
    checks in config.toml are always kept. To change a single service check, receiver or \
    reachability rule, use config add or config remove.\n\n\
    Exit codes: 0 the host is set up, 1 setup failed, 2 usage or configuration error.";

/// The part of `init` and `join` that they share.
pub(crate) fn command(name: &'static str, about: &'static str) -> Command {
    Command::new(name).about(about).args(settings().map(arg)).after_help(AFTER_HELP)
}

/// The service does not get the variables of this command, so it reads none.
fn arg(flag: &Flag) -> Arg {
    let help = flag.help.replace(
        "prefer the environment variable or the configuration file",
        "it's stored where only root can read it",
    );
    let default = match flag.key {
        Key::ApiTls => "on in a new mesh",
        Key::AdminPublicKey => "a new key in a new mesh, or the one in the invitation",
        _ => flag.default,
    };
    flag.arg().help(format!("{help} [default: {default}]"))
}

pub(crate) fn settings() -> impl Iterator<Item = &'static Flag> {
    FLAGS.iter().filter(|flag| SETTINGS.contains(&flag.key))
}

pub(crate) fn require_root() -> Result<(), SetupError> {
    if rustix::process::geteuid().is_root() { Ok(()) } else { Err(SetupError::NotRoot) }
}

/// Refuses an invitation among the arguments, before the parser can repeat it in a message.
pub(crate) fn refuse_invitation(arguments: &[OsString]) -> Result<(), RunError> {
    let is_setup = arguments.get(1).is_some_and(|name| name == "init" || name == "join");
    let has_one = arguments.iter().any(|argument| argument.to_string_lossy().contains(PREFIX));
    if is_setup && has_one { Err(SetupError::InvitationInArguments.into()) } else { Ok(()) }
}

/// The settings on the command line, if the command may run.
pub(crate) fn given(matches: &ArgMatches) -> Result<Vec<(&'static Flag, Given)>, SetupError> {
    require_root()?;
    Ok(settings().filter_map(|flag| Some((flag, of_command_line(flag, matches)?))).collect())
}

/// Describes the changes and the state of the mesh.
pub(crate) fn report(
    Done { settings, written, entries, has_started, status, .. }: &Done,
) -> String {
    for warning in &settings.warnings {
        log::say(format!("canary-bot: warning: {warning}"));
    }
    let mut text = match written.is_empty() {
        true => "No files changed.\n".to_owned(),
        false => written.iter().map(|path| format!("Wrote {path}\n")).collect(),
    };
    text.extend(entries.iter().map(|sentence| format!("{sentence}\n")));
    if *has_started {
        text += "Started the service.\n";
    }
    let Some(status) = status else {
        let program = std::env::current_exe().unwrap_or_else(|_| "canary-bot".into());
        let run =
            format!("{} run --config {CONFIG} --data-dir /var/lib/canary-bot", program.display());
        return format!(
            "{text}\n\
             systemd isn't running on this host. Start the bot with this command, or restart it \
             if any files changed:\n\n  \
             sudo {run}\n"
        );
    };
    let mut page =
        canary_config::api_address::Api::of(settings).url(match settings.api_listen.ip() {
            any if any.is_unspecified() => canary_config::own_address::address(&settings.seeds),
            address => address,
        });
    let mut about_ca = String::new();
    if settings.api_ca_secret.is_some() && settings.tls.certificate.is_none() {
        page = page.replacen("http://", "https://", 1);
        about_ca = format!(
            "Browsers will warn about its certificate until you install your own.\n\
             Prometheus and other clients need the CA in {API_CA}.\n"
        );
    }
    let mut verdict = Vec::new();
    let _ = status.write(room(), &mut verdict);
    let _ = write!(
        text,
        "\n\
         {} is running at {} with TLS.\n\
         The dashboard is at {page}. To see its token, run: sudo tail -n 1 {TOKEN}\n\
         {about_ca}\n\
         {}",
        settings.name,
        own_target(settings),
        String::from_utf8_lossy(&verdict)
    );
    text
}
