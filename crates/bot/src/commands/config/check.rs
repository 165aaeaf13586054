//! `canary-bot config check`: validates a bot's settings.

use std::process::ExitCode;

use canary_client::local_bot;
use canary_config::Settings;
use clap::{ArgMatches, Command};

use crate::args::settings;
use crate::dry_run::conclude_check;
use crate::error::RunError;
use crate::invocation::refuse;
use crate::setup::with_service_variables;

pub(super) fn command() -> Command {
    Command::new("check")
        .about(
            "Validate the configuration and report all errors, without starting the bot. \
                     Same as --dry-run",
        )
        .args(settings())
        .after_help("Exit codes: 0 the configuration is valid, 2 it's invalid.")
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let mut problems = Vec::new();
    let sources = with_service_variables(local_bot::sources(matches, &mut problems));
    Ok(match Settings::parse(&sources, problems) {
        Ok(settings) => conclude_check(&sources, settings.with_tested_directory(), true),
        Err(problems) => refuse(&problems),
    })
}
