//! `canary-bot token`: makes a token, and replaces one on this host.

use std::io::{self, Write as _};
use std::process::ExitCode;

use clap::{Arg, ArgMatches, Command};

use crate::credentials;
use crate::error::RunError;
use crate::invocation::{chosen, drive, group, print};
use crate::setup::rotation::{Kind, Rotated, Step, rotate};
use crate::setup::{SetupError, secret_input};

const ROTATION: &str = "To rotate the mesh token, run add, use and prune in that order, \
    finishing each step on every host before you start the next. To rotate the API token, run \
    add, switch all clients to the new token, then run prune. Each step reads the new token from \
    standard input, restarts the service, and is safe to repeat. With shared TLS, a step is \
    refused if a host that this one connects to has missed the previous step.\n\n\
    Example:\n  \
    sudo canary-bot token add mesh < new-token\n\n\
    Exit codes: 0 the step succeeded, 1 it failed, 2 usage or configuration error.";

pub(super) fn command() -> Command {
    let path = Arg::new("path").required(true).value_name("PATH");
    let new = Command::new("new")
        .about("Write a random token to a new file that only its owner can read")
        .arg(path.help("File to create, which must not exist yet. Use - for stdout"));
    group("token", "Create and rotate tokens", &[]).after_help(ROTATION).subcommands([
        new,
        step("add", "Accept a new token in addition to the old ones", &["mesh", "api"]),
        step("use", "Start sending the new mesh token to other bots", &["mesh"]),
        step("prune", "Accept only the new token", &["mesh", "api"]),
    ])
}

fn step(name: &'static str, about: &'static str, kinds: &'static [&'static str]) -> Command {
    let kind = Arg::new("kind").required(true).value_name("KIND").help("Which token to rotate");
    Command::new(name).about(about).arg(kind.value_parser(kinds.to_vec())).after_help(ROTATION)
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let (name, matches) = matches.subcommand().expect("the parser requires a subcommand");
    let step = match name {
        "add" => Step::Add,
        "use" => Step::Use,
        "prune" => Step::Prune,
        _ => {
            credentials::token_new(chosen(matches, "path").unwrap_or_default().as_ref())?;
            return Ok(ExitCode::SUCCESS);
        }
    };
    if !rustix::process::geteuid().is_root() {
        return Err(SetupError::NotRoot.into());
    }
    let kind = if chosen(matches, "kind") == Some("mesh") { Kind::Mesh } else { Kind::Api };
    let input = secret_input::from_stdin("the new token");
    let input = input.map_err(|error| SetupError::Unread("standard input".to_owned(), error))?;
    let rotated = drive(async { Ok(rotate(kind, step, &input).await?) })?;
    print(|out| report(&rotated, out))?;
    Ok(ExitCode::SUCCESS)
}

fn report(rotated: &Rotated, out: &mut io::StdoutLock<'static>) -> io::Result<()> {
    match rotated.is_written {
        true => writeln!(out, "Wrote {}", rotated.path.display())?,
        false => writeln!(out, "No files changed.")?,
    }
    if rotated.is_restarted {
        writeln!(out, "Started the service.")?;
    }
    Ok(())
}
