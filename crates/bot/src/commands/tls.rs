//! `canary-bot tls`: creates certificates, and prints the API's CA.

use std::io::{self, Write as _};
use std::process::ExitCode;

use canary_client::local_bot;
use canary_config::sources::SettingError;
use clap::{Arg, ArgMatches, Command};

use crate::args::option;
use crate::credentials;
use crate::error::RunError;
use crate::invocation::{Entry, dispatch, group, print, refuse};

const COMMANDS: &[Entry] = &[Entry(dev_command, dev), Entry(ca_command, ca)];

pub(super) fn command() -> Command {
    group("tls", "Create certificates, or print the API's CA", COMMANDS)
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    dispatch(COMMANDS, matches)
}

fn dev_command() -> Command {
    let names = "A host's names and addresses. Its files are named after the first one";
    let hosts = Arg::new("host").required(true).num_args(1..).value_name("NAME[,NAME]").help(names);
    Command::new("dev")
        .about("Create a development CA and a certificate for each host")
        .arg(hosts)
        .arg(option("directory", "PATH", "Output directory").default_value("tls"))
}

fn dev(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let hosts: Vec<String> = matches.get_many("host").into_iter().flatten().cloned().collect();
    let directory = matches.get_one::<String>("directory").map_or("tls", String::as_str);
    for path in credentials::tls_dev(directory.as_ref(), &hosts)? {
        writeln!(io::stdout(), "{}", path.display()).map_err(RunError::Stdout)?;
    }
    Ok(ExitCode::SUCCESS)
}

fn ca_command() -> Command {
    Command::new("ca").about("Print the CA certificate that clients need for an API with --api-tls")
}

fn ca(_: &ArgMatches) -> Result<ExitCode, RunError> {
    match local_bot::api_authority() {
        Ok(authority) => print(|out| out.write_all(authority.pem().as_bytes()))?,
        Err(why) => return Ok(refuse(&[SettingError(why)])),
    }
    Ok(ExitCode::SUCCESS)
}
