//! `canary-bot run`: starts a bot, or only checks its configuration.

use std::process::ExitCode;
use std::time::Duration;

use canary_config::changes::ConfigFiles;
use canary_config::flags::Key;
use canary_config::local::Local;
use canary_config::sources::{SettingError, Sources};
use canary_config::{Rejection, Settings, flags};
use canary_daemon::error::DaemonError;
use canary_daemon::{Ended, log, systemd};
use clap::{ArgMatches, Command};
use tokio::signal::unix::{SignalKind, signal};
use tracing::Level;

use crate::args::settings;
use crate::dry_run::conclude_check;
use crate::error::RunError;
use crate::invocation::{FAILED, NAME_TAKEN, USAGE, drive};

pub(super) const AFTER_HELP: &str = "Examples:\n  \
    canary-bot demo\n  \
    canary-bot --name eagle --target bird-owl:8081 --target bird-hawk:8081\n  \
    canary-bot status\n  \
    canary-bot status --server bird-owl:8080 --token-file token\n\n\
    Exit codes: 0 success, 1 failure, 2 usage or configuration error, 4 another running node has \
    this name.\n\
    Flags override environment variables, which override the configuration file. An empty \
    variable counts as unset.\n\
    Documentation: https://github.com/canary-bot/canary-bot/tree/main/docs";

/// The pause between two attempts while a temporary problem keeps the bot from starting.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);

pub(super) fn command() -> Command {
    let run = Command::new("run").about("Run the bot");
    run.args(settings()).after_help(AFTER_HELP)
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let mut attempt = Attempt::new(matches);
    if attempt.temporary_problems().is_some() {
        let Some(later) = drive(wait_until_cleared(attempt, matches))? else {
            return Ok(ExitCode::SUCCESS);
        };
        attempt = later;
    }
    match attempt.settings {
        Ok(settings) => run_with(settings, &attempt.sources),
        Err(Rejection { problems, .. }) => {
            for problem in problems {
                log::say_at(Level::ERROR, &problem.0, logs_json(&attempt.sources));
            }
            Ok(ExitCode::from(USAGE))
        }
    }
}

/// One reading of the settings.
struct Attempt {
    sources: Sources,
    settings: Result<Settings, Rejection>,
}

impl Attempt {
    fn new(matches: &ArgMatches) -> Self {
        let mut problems = Vec::new();
        let sources = Sources::collect(matches, std::env::vars_os(), &mut problems);
        Self { settings: Settings::parse_for_start(&sources, problems), sources }
    }

    /// The problems, if the bot should wait for all of them to clear.
    fn temporary_problems(&self) -> Option<&[SettingError]> {
        let rejection = self.settings.as_ref().err()?;
        (rejection.is_temporary && !is_dry_run(&self.sources)).then_some(&rejection.problems[..])
    }
}

/// Returns the first attempt without a temporary problem, or `None` if a signal stops the bot first.
async fn wait_until_cleared(
    mut attempt: Attempt,
    matches: &ArgMatches,
) -> Result<Option<Attempt>, RunError> {
    // The first process of a container ignores signals for which it has no handler.
    let mut terminate = signal(SignalKind::terminate()).map_err(DaemonError::Signal)?;
    let mut interrupt = signal(SignalKind::interrupt()).map_err(DaemonError::Signal)?;
    let mut reported = Vec::new();
    while let Some(problems) = attempt.temporary_problems() {
        if problems != reported {
            report_wait(problems, &attempt.sources);
            reported = problems.to_vec();
        }
        tokio::select! {
            _ = terminate.recv() => return Ok(None),
            _ = interrupt.recv() => return Ok(None),
            () = tokio::time::sleep(RETRY_INTERVAL) => attempt = Attempt::new(matches),
        }
    }
    Ok(Some(attempt))
}

fn run_with(settings: Settings, sources: &Sources) -> Result<ExitCode, RunError> {
    if settings.dry_run {
        return Ok(conclude_check(sources, settings.with_tested_directory(), false));
    }
    let settings = settings.with_default_directory(sources);
    let is_json = settings.log.json;
    let ended = {
        let _logs = log::start(settings.log).map_err(DaemonError::Thread)?;
        let local = Local::new(&settings, sources);
        drive(async { Ok(canary_daemon::run(settings, local, ConfigFiles::of(sources)).await?) })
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
        let text = format!("waiting to start until this is resolved: {problem}");
        log::say_at(Level::WARN, &text, logs_json(sources));
        systemd::waiting(&text);
    }
}

/// These two work while other settings are invalid.
fn logs_json(sources: &Sources) -> bool {
    last_value(sources, Key::LogFormat).is_some_and(log::is_json)
}

fn is_dry_run(sources: &Sources) -> bool {
    last_value(sources, Key::DryRun).and_then(flags::boolean) == Some(true)
}

fn last_value(sources: &Sources, key: Key) -> Option<&str> {
    sources.get(key)?.values.last().map(String::as_str)
}
