//! `canary-bot mark`: records a change on every node.

use std::io::{self, Write as _};
use std::process::ExitCode;

use canary_client::local_bot::Access;
use clap::{Arg, ArgMatches, Command};

use crate::args::server_args;
use crate::error::RunError;
use crate::invocation::{request, server};
use crate::text::printable;

pub(super) fn command() -> Command {
    let text = Arg::new("text").required(true).num_args(1..).value_name("TEXT");
    Command::new("mark")
        .about("Record a change, such as a deployment, on every node")
        .arg(text.help("What changed, in at most 200 characters"))
        .args(server_args())
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let server = server(matches, Access::Read)?;
    let words: Vec<_> = matches.get_many::<String>("text").into_iter().flatten().collect();
    let text = words.into_iter().map(String::as_str).collect::<Vec<_>>().join(" ");
    request(server.mark(text.trim()))?;
    writeln!(io::stdout(), "Added mark: {}", printable(text.trim())).map_err(RunError::Stdout)?;
    Ok(ExitCode::SUCCESS)
}
