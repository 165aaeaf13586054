//! Starts a bot, or only checks its configuration.

use std::process::ExitCode;
use std::time::Duration;

use clap::ArgMatches;
use tokio::signal::unix::{SignalKind, signal};
use tracing::Level;

use super::invocation::{FAILED, NAME_TAKEN, USAGE, drive, refuse};
use super::self_test;
use crate::client::local_bot;
use crate::command::error::RunError;
use crate::daemon::error::DaemonError;
use crate::daemon::{self, Ended, log, systemd};
use crate::settings::changes::ConfigFiles;
use crate::settings::sources::{SettingError, Sources};
use crate::settings::{Rejection, Settings, flags};

/// The pause between two attempts while a temporary problem keeps the bot from starting.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// `config check`.
pub(super) fn check(matches: &ArgMatches) -> ExitCode {
    let mut problems = Vec::new();
    let sources = local_bot::sources(matches, &mut problems);
    match Settings::parse(&sources, problems) {
        Ok(settings) => self_test::conclude_check(&sources, settings.with_tested_directory(), true),
        Err(problems) => refuse(&problems),
    }
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let mut awaited = Vec::new();
    loop {
        let mut problems = Vec::new();
        let sources = Sources::collect(matches, std::env::vars_os(), &mut problems);
        match Settings::parse_for_start(&sources, problems) {
            Ok(settings) => return run_with(settings, &sources),
            Err(Rejection { problems, is_temporary: true }) if !is_dry_run(&sources) => {
                if problems != awaited {
                    report_wait(&problems, &sources);
                    awaited = problems;
                }
                if drive(is_stopped_within(RETRY_INTERVAL))? {
                    return Ok(ExitCode::SUCCESS);
                }
            }
            Err(Rejection { problems, .. }) => {
                for problem in problems {
                    log::say_at(Level::ERROR, &problem.0, logs_json(&sources));
                }
                return Ok(ExitCode::from(USAGE));
            }
        }
    }
}

fn run_with(settings: Settings, sources: &Sources) -> Result<ExitCode, RunError> {
    if settings.dry_run {
        return Ok(self_test::conclude_check(sources, settings.with_tested_directory(), false));
    }
    let is_json = settings.log.json;
    let ended = {
        let _logs = log::start(settings.log).map_err(DaemonError::Thread)?;
        drive(async { Ok(daemon::run(settings, ConfigFiles::of(sources)).await?) })
    };
    match ended {
        Ok(Ended::Well) => Ok(ExitCode::SUCCESS),
        Ok(Ended::NameTaken) => Ok(ExitCode::from(NAME_TAKEN)),
        Err(error) => {
            log::say_at(Level::ERROR, &canary_net::with_causes(&error), is_json);
            Ok(ExitCode::from(FAILED))
        }
    }
}

fn report_wait(problems: &[SettingError], sources: &Sources) {
    for problem in problems {
        let text = format!("waiting to start until this clears: {problem}");
        log::say_at(Level::WARN, &text, logs_json(sources));
        systemd::waiting(&text);
    }
}

/// The first process of a container ignores signals for which it has no handler.
async fn is_stopped_within(time: Duration) -> Result<bool, RunError> {
    let mut terminate = signal(SignalKind::terminate()).map_err(DaemonError::Signal)?;
    let mut interrupt = signal(SignalKind::interrupt()).map_err(DaemonError::Signal)?;
    Ok(tokio::select! {
        _ = terminate.recv() => true,
        _ = interrupt.recv() => true,
        () = tokio::time::sleep(time) => false,
    })
}

/// These two work while other settings are invalid.
fn logs_json(sources: &Sources) -> bool {
    last_value(sources, "log-format").is_some_and(log::is_json)
}

fn is_dry_run(sources: &Sources) -> bool {
    last_value(sources, "dry-run").and_then(flags::boolean) == Some(true)
}

fn last_value<'a>(sources: &'a Sources, name: &str) -> Option<&'a str> {
    sources.get(name)?.values.last().map(String::as_str)
}
