//! `canary-bot join`: sets up a host, and joins a mesh.

use std::io::{self, IsTerminal as _, Write as _};
use std::process::ExitCode;

use canary_config::flags::Key;
use canary_config::sources::{Given, Origin, SettingError};
use canary_core::Target;
use clap::{Arg, ArgMatches, Command};

use crate::args::option;
use crate::error::RunError;
use crate::invocation::{chosen, drive, print};
use crate::setup;
use crate::setup::command_line::{given, report};
use crate::setup::invitation::{Invitation, InvitationError};
use crate::setup::secret_input::{from_stdin, has_input, read};
use crate::setup::{SetupError, VARIABLE, command_line};

pub(super) fn command() -> Command {
    let hosts = Arg::new("host").required(true).num_args(1..).value_name("HOST[:PORT]");
    command_line::command(
        "join",
        "Set up this host and join a mesh, using the invitation from init",
    )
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
    ))
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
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
