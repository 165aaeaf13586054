//! `canary-bot config`: the mesh file, and a bot's own settings.

mod apply;
mod check;
mod edit;
mod get;
mod init;
mod new_key;
mod schema;
mod show;

use std::process::ExitCode;

use clap::{ArgMatches, Command};

use crate::error::RunError;
use crate::invocation::{Entry, dispatch, group};

const COMMANDS: &[Entry] = &[
    Entry(apply::command, apply::run),
    Entry(get::command, get::run),
    Entry(new_key::command, new_key::run),
    Entry(schema::command, schema::run),
    Entry(edit::add_command, edit::add),
    Entry(edit::remove_command, edit::remove),
    Entry(init::command, init::run),
    Entry(check::command, check::run),
    Entry(show::command, show::run),
];

pub(super) fn command() -> Command {
    group(
        "config",
        "Configure the whole mesh, or validate, show or edit this bot's settings",
        COMMANDS,
    )
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    dispatch(COMMANDS, matches)
}
