//! `canary-bot alert`: lists alerts, and tests the receivers.

mod list;
mod test;

use std::process::ExitCode;

use clap::{ArgMatches, Command};

use crate::error::RunError;
use crate::invocation::{Entry, dispatch, group};

const COMMANDS: &[Entry] = &[Entry(list::command, list::run), Entry(test::command, test::run)];

pub(super) fn command() -> Command {
    group("alert", "List alerts or send a test notification", COMMANDS)
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    dispatch(COMMANDS, matches)
}
