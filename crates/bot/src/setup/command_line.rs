//! The commands that set up a host: their arguments, input and output.

use std::ffi::OsString;
use std::fmt::Write as _;
use std::io;
use std::io::{IsTerminal as _, Write as _};
use std::process::ExitCode;

use canary_client::local_bot::{API_CA, CONFIG, TOKEN};
use canary_config::flags::{FLAGS, Flag, Key, ValueKind};
use canary_config::sources::{Given, Origin, SettingError, of_command_line};
use canary_core::Target;
use canary_daemon::log;
use clap::{Arg, ArgGroup, ArgMatches, Command};

use super::entries::{Edit, List};
use super::invitation::{Invitation, InvitationError, PREFIX};
use super::secret_input::{from_stdin, has_input, read};
use super::{Done, MESH_TOKEN, SetupError, VARIABLE};
use crate::args::{option, switch};
use crate::error::RunError;
use crate::inspect::own_target;
use crate::invocation::{chosen, drive, print, room};
use crate::text::{rule_flag, shell_quoted};
use crate::{admin_key, setup};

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

fn settings() -> impl Iterator<Item = &'static Flag> {
    FLAGS.iter().filter(|flag| SETTINGS.contains(&flag.key))
}

pub(crate) fn commands() -> [Command; 2] {
    // The service does not get the variables of this command, so it reads none.
    let arg = |flag: &Flag| {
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
    };
    let command = |name, about| {
        Command::new(name).about(about).args(settings().map(arg)).after_help(AFTER_HELP)
    };
    let hosts = Arg::new("host").required(true).num_args(1..).value_name("HOST[:PORT]");
    [
        command(
            "init",
            "Set up the first host of a new mesh with TLS, and print the invitation for the \
             other hosts",
        )
        .arg(switch(
            "print-invitation",
            "Print only the invitation (a secret) to stdout, even if that isn't a terminal. \
             Changes nothing if this host is already in a mesh",
        ))
        .arg(
            switch(
                "new-invitation",
                "Print an invitation for a new mesh and do nothing else, so that you can set up \
                 every host with the same join command. Add --admin-public-key to use a mesh file",
            )
            .conflicts_with("print-invitation")
            .conflicts_with_all(
                settings().filter(|flag| flag.key != Key::AdminPublicKey).map(|flag| flag.name),
            ),
        ),
        command("join", "Set up this host and join a mesh, using the invitation from init")
            .arg(hosts.help(
                "Hosts in the mesh. At least one must respond, unless this host is in the list \
                 or the reachability rules don't let it connect to any other",
            ))
            .arg(option(
                "invitation-file",
                "PATH",
                format!(
                    "File containing the invitation [default: the {VARIABLE} variable, or else \
                     standard input]"
                ),
            )),
    ]
}

/// `config add` and `config remove`.
pub(crate) fn edit_commands() -> [Command; 2] {
    let keys = List::ALL.map(List::key);
    let commands = [
        (
            "add",
            "Add a service check, receiver or reachability rule on this host",
            "--check 'tcp:db.example.net:5432#name=db'",
        ),
        (
            "remove",
            "Remove a service check, receiver or reachability rule from this host",
            "--check db",
        ),
    ];
    commands.map(|(name, about, example)| {
        let flags = settings().filter(|flag| keys.contains(&flag.key));
        let args = flags.map(|flag| {
            flag.arg().help(if name == "remove" { removal_help(flag.key) } else { flag.help })
        });
        Command::new(name)
            .about(about)
            .args(args)
            .group(
                ArgGroup::new("entry")
                    .args(keys.map(|key| key.flag().name))
                    .required(true)
                    .multiple(true),
            )
            .after_help(format!(
                "For hosts set up with init or join. Keeps your other entries, validates the new \
                 settings, and restarts the service if they changed. If that fails, it rolls \
                 back its changes. To change all hosts at once, use config apply instead.\n\n\
                 Example:\n  \
                 sudo canary-bot config {name} {example}\n\n\
                 Exit codes: 0 the settings were applied, 1 they weren't, 2 usage or \
                 configuration error."
            ))
    })
}

fn removal_help(key: Key) -> &'static str {
    match key {
        Key::Check => "Service check to remove, by its name or definition",
        Key::AlertUrl => "Receiver to remove, by its name or URL",
        _ => "Reachability rule to remove",
    }
}

pub(crate) fn edit(edit: Edit, matches: &ArgMatches) -> Result<ExitCode, RunError> {
    require_root()?;
    if !setup::is_set_up() {
        return Err(SetupError::NotSetUp.into());
    }
    let mut flags = Vec::new();
    for list in List::ALL {
        let flag = list.key().flag();
        if let Some(given) = of_command_line(flag, matches) {
            flags.push((flag, setup::edited(list, edit, given)?));
        }
    }
    let done = drive(async { Ok(setup::run(flags, &[], None).await?) })?;
    print(|out| out.write_all(report(&done).as_bytes()))?;
    Ok(ExitCode::SUCCESS)
}

fn require_root() -> Result<(), SetupError> {
    if rustix::process::geteuid().is_root() { Ok(()) } else { Err(SetupError::NotRoot) }
}

pub(crate) fn init(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    if matches.get_flag("new-invitation") {
        let given = of_command_line(Key::AdminPublicKey.flag(), matches);
        let key = given.and_then(|given| given.values.last().map(|text| text.parse())).transpose();
        let invalid =
            |why| SetupError::Settings(vec![SettingError(format!("--admin-public-key: {why}"))]);
        let invitation = Invitation::generate(key.map_err(invalid)?).map_err(SetupError::Random)?;
        print(|out| writeln!(out, "{}", invitation.reveal()))?;
        return Ok(ExitCode::SUCCESS);
    }
    let flags = given(matches)?;
    let is_shared = |flag: &Flag| matches!(flag.kind, ValueKind::Url | ValueKind::Check);
    let has_shared =
        flags.iter().any(|(flag, given)| is_shared(flag) && !given.values.concat().is_empty());
    let only_prints = matches.get_flag("print-invitation") && flags.is_empty();
    if let Some(invitation) = only_prints.then(setup::current_invitation).flatten() {
        print(|out| writeln!(out, "{}", invitation.reveal()))?;
        return Ok(ExitCode::SUCCESS);
    }
    let done = drive(async { Ok(setup::run(flags, &[], None).await?) })?;
    let mut text = report(&done);
    if done.written.iter().any(|path| path == admin_key::PATH) {
        let _ = writeln!(
            text,
            "\nBack up {}. This key signs the mesh file, and no other host has it.\n\
             To give all hosts their checks and receivers, run: sudo canary-bot config apply \
             mesh.toml",
            admin_key::PATH
        );
    }
    let others = if done.written.iter().any(|path| path == MESH_TOKEN) {
        "This is the first host of a new mesh.\nOn every other host, run:"
    } else {
        "To add a host to the mesh, run this there:"
    };
    let mut mesh = match done.settings.config.mesh_name.as_str() {
        "" => String::new(),
        name => format!(" --mesh-name {}", shell_quoted(name)),
    };
    mesh.extend(done.settings.networks.iter().map(|network| format!(" --network {network}")));
    let rules = done.settings.rules.all();
    mesh.extend(rules.iter().map(|rule| format!(" {}", rule_flag(rule))));
    let own = own_target(&done.settings).to_string();
    let host = own.strip_suffix(&format!(":{}", Key::ListenPort.flag().default)).unwrap_or(&own);
    let _ = write!(text, "\n{others}\n\n  sudo canary-bot join {host}{mesh}\n\n");
    if !rules.is_empty() {
        text += "Add --label KEY=VALUE for each label that the reachability rules use to match \
            that host.\n\
            If the rules don't let it connect to this host, name one that it can connect to.\n";
    }
    if has_shared {
        text += "Pass the same receivers and service checks, and copy any files they need first.\n";
    }
    let invitation = done.invitation.reveal();
    if matches.get_flag("print-invitation") {
        log::say(text.trim_end().to_owned());
        text = format!("{invitation}\n");
    } else if io::stdout().is_terminal() {
        let _ = writeln!(
            text,
            "The command will ask for this invitation. Keep it secret: any host can join with \
             it.\n\n\
             {invitation}"
        );
    } else {
        text += "The command will ask for the invitation, which is a secret. To see it, run: \
            sudo canary-bot init --print-invitation\n";
    }
    print(|out| out.write_all(text.as_bytes()))?;
    Ok(ExitCode::SUCCESS)
}

pub(crate) fn join(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let mut flags = given(matches)?;
    let hosts = matches.get_many::<String>("host").into_iter().flatten();
    let hosts = hosts.map(|host| target(host)).collect::<Result<Vec<_>, _>>()?;
    let values = hosts.iter().map(ToString::to_string).collect();
    let targets = Given { values, origin: Origin::Flag(Key::Target) };
    flags.push((Key::Target.flag(), targets));
    let invitation = match Invitation::find(&input(matches)?) {
        // A host that has joined needs none.
        Err(InvitationError::Missing) if setup::is_set_up() => None,
        found => Some(found.map_err(SetupError::from)?),
    };
    let done = drive(async { Ok(setup::run(flags, &hosts, invitation).await?) })?;
    print(|out| out.write_all(report(&done).as_bytes()))?;
    Ok(ExitCode::SUCCESS)
}

/// Refuses an invitation among the arguments, before the parser can repeat it in a message.
pub(crate) fn refuse_invitation(arguments: &[OsString]) -> Result<(), RunError> {
    let is_setup = arguments.get(1).is_some_and(|name| name == "init" || name == "join");
    let has_one = arguments.iter().any(|argument| argument.to_string_lossy().contains(PREFIX));
    if is_setup && has_one { Err(SetupError::InvitationInArguments.into()) } else { Ok(()) }
}

/// The settings on the command line, if the command may run.
fn given(matches: &ArgMatches) -> Result<Vec<(&'static Flag, Given)>, SetupError> {
    require_root()?;
    Ok(settings().filter_map(|flag| Some((flag, of_command_line(flag, matches)?))).collect())
}

/// A host with or without a port.
fn target(host: &str) -> Result<Target, SetupError> {
    let port = Key::ListenPort.flag().default;
    let with_port = match host.parse::<std::net::Ipv6Addr>() {
        Ok(address) => format!("[{address}]:{port}"),
        Err(_) if host.contains(':') && !host.ends_with(']') => host.to_owned(),
        Err(_) => format!("{host}:{port}"),
    };
    canary_config::target(&with_port).map_err(|why| {
        SetupError::Settings(vec![SettingError(format!("{host:?} is not a valid host: {why}"))])
    })
}

/// The text that has the invitation.
fn input(matches: &ArgMatches) -> Result<String, SetupError> {
    let (variable, stdin) = (std::env::var(VARIABLE).unwrap_or_default(), io::stdin());
    let path = chosen(matches, "invitation-file");
    let read = match path {
        None if !variable.is_empty() => Ok(variable),
        // A host that has joined needs none, so it does not wait for one.
        None if setup::is_set_up() && (stdin.is_terminal() || !has_input()) => Ok(String::new()),
        Some("-") | None => from_stdin("the invitation"),
        Some(path) => std::fs::File::open(path).and_then(|file| read(file, false)),
    };
    read.map_err(|error| SetupError::Unread(path.unwrap_or("standard input").to_owned(), error))
}

/// Describes the changes and the state of the mesh.
fn report(Done { settings, written, entries, has_started, status, .. }: &Done) -> String {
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
