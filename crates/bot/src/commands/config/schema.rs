//! `canary-bot config schema`: the mesh file's JSON Schema.

use std::io::Write as _;
use std::process::ExitCode;

use clap::{ArgMatches, Command};

use crate::error::RunError;
use crate::invocation::print;

pub(super) fn command() -> Command {
    Command::new("schema").about("Print the mesh file's JSON Schema, for editors")
}

pub(super) fn run(_: &ArgMatches) -> Result<ExitCode, RunError> {
    print(|out| out.write_all(canary_config::tables::schema::text().as_bytes()))?;
    Ok(ExitCode::SUCCESS)
}
