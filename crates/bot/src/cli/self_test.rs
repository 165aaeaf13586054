//! The tests of the set-up that ask the running bot: `alert test` and `config check`.

use std::io::Write as _;
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use canary_api::json::{AlertTest, ReceiverTest, Setup};
use canary_api::{TEST_TIMEOUT, receivers_digest};
use clap::ArgMatches;

use super::invocation::{FAILED, chosen, drive, print, refuse, request, server};
use crate::client::local_bot::{self, Access};
use crate::client::{AskError, Server};
use crate::command::error::RunError;
use crate::daemon::log;
use crate::settings::Settings;
use crate::settings::changes::UNREADABLE_REMEDY;
use crate::settings::secrets::Secrets;
use crate::settings::sources::{Origin, SettingError, Sources};
use crate::text::printable;

/// The bot gives up a test before this command does.
const ANSWER_TIMEOUT: Duration = TEST_TIMEOUT.saturating_add(Duration::from_secs(10));

pub(super) fn alert(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let mut problems = Vec::new();
    let sources = local_bot::sources(matches, &mut problems);
    let settings = Settings::parse(&sources, problems);
    if sources.get("alert-url").is_some_and(|given| matches!(given.origin, Origin::Flag(_))) {
        return test_here(settings, "--alert-url is given");
    }
    if chosen(matches, "server").is_some_and(|server| !server.is_empty()) {
        let server = server(matches, Access::Operate)?;
        let setup = request(server.get(Setup::PATH))?;
        return test_at(server, &setup, None);
    }
    let server =
        settings.as_ref().map_or_else(|_| local_bot::server(Access::Read), local_bot::described);
    match request(server.get(Setup::PATH)) {
        Ok(setup) => test_at(server, &setup, settings.as_ref().ok()),
        Err(RunError::Ask(AskError::Nowhere { .. })) => {
            test_here(settings, "no bot runs on this host")
        }
        Err(error) => {
            test_here(settings, &format!("the bot on this host cannot be asked ({error})"))
        }
    }
}

/// Lets a running bot send the test. It fails, too, if that bot has other receivers than `settings`.
fn test_at(
    server: Server,
    setup: &Setup,
    settings: Option<&Settings>,
) -> Result<ExitCode, RunError> {
    let node = printable(&setup.node);
    let here = settings.and_then(|settings| settings.alerts.as_ref()).map(|(all, _)| all);
    let differs = here.is_some() && receivers_digest(here) != setup.receivers_digest;
    let problem = match (&setup.errors[..], differs, setup.needs_restart) {
        ([first, ..], ..) => Some(format!(
            "the settings of {node} have changed, and its bot would not start with them: {}",
            printable(first)
        )),
        (_, true, _) => Some(format!(
            "the bot {node} runs with other receivers than its settings here have; restart it, and test again"
        )),
        (_, _, true) => Some(format!(
            "the settings of {node} have changed since its bot started; restart it, and test again"
        )),
        _ => None,
    };
    if setup.receivers_digest == 0 {
        let Some(problem) = problem else {
            let words = format!("the bot {node} has no receiver of alerts; give it --alert-url");
            return Ok(refuse(&[SettingError(words)]));
        };
        log::say(format!("canary-bot: {problem}"));
        return Ok(ExitCode::from(FAILED));
    }
    let server = server.with_timeout(ANSWER_TIMEOUT);
    let AlertTest { receivers } = request(server.post("/api/v2/alerts/test"))?;
    let has_all_accepted = show(&receivers)?;
    log::say(format!("canary-bot: the running bot {node} has sent the test"));
    if let Some(problem) = &problem {
        log::say(format!("canary-bot: {problem}"));
    }
    // The settings of this shell show that a pending change leaves the receivers as they are.
    let is_current = problem.is_none() || here.is_some() && !differs && setup.errors.is_empty();
    Ok(ExitCode::from(if has_all_accepted && is_current { 0 } else { FAILED }))
}

/// Sends the test from this process, and says `why`.
fn test_here(
    settings: Result<Settings, Vec<SettingError>>,
    why: &str,
) -> Result<ExitCode, RunError> {
    let settings = match settings {
        Ok(settings) => settings,
        Err(problems) => return Ok(refuse(&problems)),
    };
    let (.., receivers) = Secrets::load(&settings)?;
    let Some(receivers) = receivers.alerts else {
        let words = format!("{why}, and the settings have no receiver of alerts; give --alert-url");
        return Ok(refuse(&[SettingError(words)]));
    };
    let (mesh, name) = (&settings.config.mesh_name, &settings.name);
    let mut has_all_accepted = true;
    for receiver in receivers.all() {
        let result = drive(async { Ok(receiver.test(mesh, name, crate::VERSION).await) })?;
        has_all_accepted &= show(&[ReceiverTest::of(receiver, result)])?;
    }
    log::say(format!(
        "canary-bot: {why}, so this command has sent the test itself; a bot may have another user, other files or another proxy"
    ));
    Ok(ExitCode::from(if has_all_accepted { 0 } else { FAILED }))
}

/// Prints the answers, and returns whether all receivers have accepted the test.
fn show(tests: &[ReceiverTest]) -> Result<bool, RunError> {
    for ReceiverTest { receiver, answers, problem } in tests {
        let url = printable(receiver);
        for (message, answer) in ["the test alert", "its end"].iter().zip(answers) {
            print(|out| writeln!(out, "{url} accepted {message}: {}", printable(answer)))?;
        }
        if let Some(why) = problem {
            log::say(format!(
                "canary-bot: {url} did not accept the test alert: {}",
                printable(why)
            ));
        }
    }
    Ok(tests.iter().all(|test| test.problem.is_none()))
}

/// Ends the check of valid settings. If it `asks` the running bot, that one may still refuse them.
pub(super) fn conclude_check(sources: &Sources, mut settings: Settings, asks: bool) -> ExitCode {
    if asks && let Some(setup) = review_of_running(sources, &settings) {
        let refusal = |error: &String| {
            let error = printable(error);
            SettingError(format!(
                "the running bot would not start again: {error}; {UNREADABLE_REMEDY}"
            ))
        };
        if !setup.errors.is_empty() {
            return refuse(&Vec::from_iter(setup.errors.iter().map(refusal)));
        }
        if setup.needs_restart {
            let warning = "the settings have changed since the bot started; restart it";
            settings.warnings.push(warning.to_owned());
        }
    }
    for warning in &settings.warnings {
        log::say(format!("canary-bot: warning: {warning}"));
    }
    log::say("canary-bot: the configuration works".to_owned());
    ExitCode::SUCCESS
}

/// The review of the running bot, if it was started with the file of these settings.
fn review_of_running(sources: &Sources, settings: &Settings) -> Option<Setup> {
    let given = sources.get("config").and_then(|given| given.values.last());
    let checked = Path::new(given.map_or(local_bot::CONFIG, String::as_str)).canonicalize().ok()?;
    let setup: Setup = request(local_bot::described(settings).get(Setup::PATH)).ok()?;
    let used = Path::new(setup.config_file.as_ref()?).canonicalize().ok()?;
    (used == checked).then_some(setup)
}
