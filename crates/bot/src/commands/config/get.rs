//! `canary-bot config get`: the entries that are in force on a bot.

use std::fmt::Write as _;
use std::io::Write as _;
use std::process::ExitCode;

use canary_client::local_bot::Access;
use canary_daemon::log;
use canary_queries::json::{MeshFile, Revision};
use clap::{ArgMatches, Command};
use serde::Deserialize as _;

use crate::args::{server_args, switch};
use crate::error::RunError;
use crate::invocation::{print, request, server};
use crate::text::{escaped, printable};

pub(super) fn command() -> Command {
    Command::new("get")
        .about("Print the checks, receivers and reachability rules in force, without secrets")
        .arg(switch("json", "Print JSON"))
        .args(server_args())
        .after_help(
            "Prints the mesh file, followed by the bot's local entries as comments. If the mesh \
             has no file yet, it prints the local entries as one to start from.\n\n\
             Exit codes: 0 success, 1 the request to the bot failed, 2 usage error.",
        )
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let server = server(matches, Access::Read)?;
    let json: serde_json::Value = request(server.get(MeshFile::PATH))?;
    if matches.get_flag("json") {
        print(|out| writeln!(out, "{}", escaped(&format!("{json:#}"))))?;
        return Ok(ExitCode::SUCCESS);
    }
    let file = MeshFile::deserialize(&json).map_err(|why| server.unreadable(why))?;
    print(|out| as_toml(&file).lines().try_for_each(|line| writeln!(out, "{}", escaped(line))))?;
    for problem in &file.problems {
        log::say(format!("canary-bot: warning: {}", printable(problem)));
    }
    Ok(ExitCode::SUCCESS)
}

/// Applying the result mustn't move one host's entries into the mesh file unnoticed.
fn as_toml(MeshFile { node, revision, text, local_text, .. }: &MeshFile) -> String {
    let Some(Revision { number, applied_at, by, .. }) = revision else {
        return format!("# {node} has no mesh file. These are its local entries.\n{local_text}");
    };
    let mut toml = format!("# Revision {number}, applied by {by} at {applied_at}.\n{text}");
    if !local_text.is_empty() {
        let _ = writeln!(toml, "\n# {node} also has these local entries:");
        for line in local_text.lines() {
            let _ = writeln!(toml, "{}", format!("# {line}").trim_end());
        }
    }
    toml
}
