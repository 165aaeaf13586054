//! `canary-bot config new-key`: creates an administrator's key.

use std::io::Write as _;
use std::process::ExitCode;

use canary_daemon::log;
use clap::{Arg, ArgMatches, Command};

use crate::credentials;
use crate::error::RunError;
use crate::invocation::{chosen, print};

pub(super) fn command() -> Command {
    let path = Arg::new("path").required(true).value_name("PATH");
    Command::new("new-key")
        .about("Create an administrator's key for signing the mesh file, and print its public half")
        .arg(path.help("File to create for the secret half, which must not exist yet"))
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let path = chosen(matches, "path").unwrap_or_default();
    let public = credentials::admin_key_new(path.as_ref())?;
    log::say(format!(
        "Wrote {path}. Keep it secret, and back it up. Give every bot its public half as the \
         setting admin-public-key:"
    ));
    print(|out| writeln!(out, "{public}"))?;
    Ok(ExitCode::SUCCESS)
}
