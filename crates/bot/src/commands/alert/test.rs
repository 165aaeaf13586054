//! `canary-bot alert test`: sends a test notification, through the running bot if there is one.

use std::io::Write as _;
use std::process::ExitCode;
use std::time::Duration;

use canary_client::local_bot::Access;
use canary_client::{AskError, Client, local_bot};
use canary_config::Settings;
use canary_config::entries::Entries;
use canary_config::flags::Key;
use canary_config::local::Local;
use canary_config::merge::Merged;
use canary_config::sources::{Given, Origin, SettingError, Sources};
use canary_daemon::log;
use canary_daemon::secrets::Secrets;
use canary_delivery::alerts::receiver::TestResult;
use canary_delivery::alerts::trial::TEST_TIMEOUT;
use canary_delivery::alerts::watchdog::Watchdog;
use canary_delivery::alerts::{AlertReceiver, receivers_digest};
use canary_net::url::query;
use canary_queries::json::{AlertTest, ReceiverTest, Setup};
use clap::{Arg, ArgMatches, Command};

use crate::args::{option, settings};
use crate::dry_run::is_file_of;
use crate::error::RunError;
use crate::invocation::{FAILED, chosen, drive, print, refuse, request, server};
use crate::setup::uncopied_files;
use crate::text::printable;

/// A test with one of these flags is not about the running bot.
const RECEIVER_SETTINGS: [Key; 4] =
    [Key::AlertUrl, Key::WatchdogUrl, Key::AlertTokenFile, Key::PushCaCertPath];
/// The bot gives up a test before this command does.
const ANSWER_TIMEOUT: Duration = TEST_TIMEOUT.saturating_add(Duration::from_secs(10));

pub(super) fn command() -> Command {
    let server = "API address of the bot that should send the test [default: the bot on this host]";
    Command::new("test")
        .about(
            "Have the running bot send a test alert and its resolution to each receiver, and \
             ping its watchdog",
        )
        .arg(
            Arg::new("receiver")
                .value_name("RECEIVER")
                .help("Only test the receiver with this name"),
        )
        .arg(option("server", "URL", server).env("CANARY_SERVER"))
        .args(settings())
        .after_help(
            "Run this on the bot's host, with sudo or as its user. From anywhere else, pass an \
             operator token with --token-file.\n\
             \n\
             If you pass --alert-url or --watchdog-url, or no bot is running on this host, the \
             command sends the test itself. It reads the same flags, environment variables and \
             files as the bot.\n\
             Exit codes: 0 every receiver accepted the alert, 1 a receiver didn't or the bot \
             needs a restart, 2 usage or configuration error.",
        )
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let mut problems = Vec::new();
    let sources = local_bot::sources(matches, &mut problems);
    let settings = Settings::parse_for_command(&sources, problems);
    let name = chosen(matches, "receiver");
    for key in RECEIVER_SETTINGS {
        if let Some(Given { origin: flag @ Origin::Flag(_), .. }) = sources.get(key) {
            return test_here(settings, name, &format!("you passed {flag}"));
        }
    }
    if chosen(matches, "server").is_some_and(|server| !server.is_empty()) {
        let server = server(matches, Access::Operate)?;
        let setup = request(server.get(Setup::PATH))?;
        return test_at(server, &setup, name, None);
    }
    let uncopied = uncopied_files(&sources);
    if !uncopied.is_empty() {
        return Ok(refuse(&uncopied));
    }
    let server = settings.as_ref().map_or_else(|_| local_bot::client(Access::Read), as_operator);
    match request(server.get(Setup::PATH)) {
        Ok(setup) if is_for_another_bot(&sources, settings.as_ref().ok(), &setup) => {
            test_here(settings, name, "the bot on this host is running with different settings")
        }
        Ok(setup) => test_at(server, &setup, name, settings.as_ref().ok()),
        Err(RunError::Ask(AskError::Nowhere { .. })) => {
            test_here(settings, name, "no bot is running on this host")
        }
        Err(error) => test_here(
            settings,
            name,
            &format!("the bot on this host couldn't be queried ({error})"),
        ),
    }
}

/// The bot with these settings, with its operator token if it has one.
fn as_operator(settings: &Settings) -> Client {
    let mut settings = settings.clone();
    if settings.operator_tokens.file.is_some() {
        settings.api_tokens = settings.operator_tokens.clone();
    }
    local_bot::described(&settings)
}

/// Whether the user tries out another file, or receivers in a variable of the shell.
fn is_for_another_bot(sources: &Sources, settings: Option<&Settings>, setup: &Setup) -> bool {
    let here = settings.and_then(|settings| settings.alerts.as_ref()).map(|(all, _)| all);
    let of_shell = |given: &Given| matches!(&given.origin, Origin::Variable(name) if std::env::var_os(name).is_some());
    let has_other_file = sources.get(Key::Config).is_some() && !is_file_of(sources, setup);
    let has_other_variable = sources.get(Key::AlertUrl).is_some_and(of_shell)
        && receivers_digest(here) != setup.receivers_digest;
    let tries_watchdog =
        sources.get(Key::WatchdogUrl).is_some_and(of_shell) && has_other_watchdog(settings, setup);
    has_other_file || has_other_variable || tries_watchdog
}

fn has_other_watchdog(settings: Option<&Settings>, setup: &Setup) -> bool {
    let here = settings.and_then(|settings| settings.watchdog.as_ref()).map(Watchdog::digest);
    here.is_some() && here != setup.watchdog_digest
}

/// Lets a running bot send the test. It fails, too, if that bot has other receivers than `settings`.
fn test_at(
    server: Client,
    setup: &Setup,
    name: Option<&str>,
    settings: Option<&Settings>,
) -> Result<ExitCode, RunError> {
    let node = printable(&setup.node);
    let here = settings.and_then(|settings| settings.alerts.as_ref()).map(|(all, _)| all);
    let has_other_receivers = here.is_some() && receivers_digest(here) != setup.receivers_digest;
    // The bot's digests also cover the entries of the mesh file.
    let differs =
        !setup.has_mesh_file && (has_other_receivers || has_other_watchdog(settings, setup));
    let problem = match (&setup.errors[..], differs, setup.needs_restart) {
        ([first, ..], ..) => Some(format!(
            "{node}'s settings have changed, and its bot would fail to start with them: {}",
            printable(first)
        )),
        (_, true, _) => Some(format!(
            "the bot on {node} is running with different receivers from those now configured; \
             reload or restart it, and test again"
        )),
        (_, _, true) => Some(format!(
            "{node}'s settings have changed since its bot started; restart it and test again"
        )),
        _ => None,
    };
    if setup.receivers_digest == 0 && setup.watchdog_digest.is_none() {
        let Some(problem) = problem else {
            let words = format!(
                "{node} has no alert receiver; add one to the mesh file, or set --alert-url on \
                 its bot"
            );
            return Ok(refuse(&[SettingError(words)]));
        };
        log::say(format!("canary-bot: {problem}"));
        return Ok(ExitCode::from(FAILED));
    }
    let server = server.with_timeout(ANSWER_TIMEOUT);
    let key = server.test_key(setup).map(|key| serde_json::json!(key));
    let tests = request(server.post(&query("/api/v2/alerts/test", &[("receiver", name)]), key))?;
    let has_all_accepted = show(&tests)?;
    log::say(format!("canary-bot: the test was sent by the running bot on {node}"));
    if let Some(problem) = &problem {
        log::say(format!("canary-bot: {problem}"));
    }
    // The settings of this shell show that a pending change leaves the receivers as they are,
    // unless the change is in a secret file.
    let is_unchanged = here.is_some() && !differs && !settings.is_some_and(has_secret_file);
    let is_current = problem.is_none() || is_unchanged && setup.errors.is_empty();
    Ok(ExitCode::from(if has_all_accepted && is_current { 0 } else { FAILED }))
}

fn has_secret_file(settings: &Settings) -> bool {
    let watchdog = settings.watchdog.as_ref().and_then(|of| of.url.option("token-file"));
    watchdog.is_some()
        || settings.alerts.as_ref().is_some_and(|(receivers, token)| {
            let mut urls = receivers.all().map(AlertReceiver::url);
            token.file.is_some() || urls.any(|url| url.option("token-file").is_some())
        })
}

/// Sends the test from this process, and says `why`.
fn test_here(
    settings: Result<Settings, Vec<SettingError>>,
    name: Option<&str>,
    why: &str,
) -> Result<ExitCode, RunError> {
    let settings = match settings {
        Ok(settings) => settings,
        Err(problems) => return Ok(refuse(&problems)),
    };
    let outbound = Secrets::load(&settings)?.2.outbound;
    let entries = Local::new(&settings, &Sources::default()).entries(&outbound.credentials);
    let destinations = outbound.destinations(&mut Merged::new(entries, Entries::default(), None));
    if destinations.is_empty() {
        let words = format!("{why}, and no alert receiver is configured; set --alert-url");
        return Ok(refuse(&[SettingError(words)]));
    }
    if let Some(Err(why)) =
        name.map(|name| AlertReceiver::verify_name(destinations.receivers.as_ref(), name))
    {
        return Ok(refuse(&[SettingError(why)]));
    }
    let (mesh, node) = (&settings.config.mesh_name, &settings.name);
    let mut tests = AlertTest { receivers: Vec::new(), watchdog: None };
    let all = destinations.receivers.iter().flat_map(AlertReceiver::all);
    for receiver in all.filter(|receiver| name.is_none_or(|name| receiver.is_called(name))) {
        let result = drive(async { Ok(receiver.test(mesh, node, crate::VERSION).await) })?;
        tests.receivers.push(TestResult::of(receiver, result).into());
    }
    if let Some(watchdog) = destinations.watchdog.as_ref().filter(|_| name.is_none()) {
        tests.watchdog = Some(drive(async { Ok(watchdog.test(crate::VERSION).await.into()) })?);
    }
    let has_all_accepted = show(&tests)?;
    log::say(format!(
        "canary-bot: {why}, so this command sent the test itself; a running bot may use a \
         different user, files or proxy"
    ));
    Ok(ExitCode::from(if has_all_accepted { 0 } else { FAILED }))
}

/// Prints the answers, and returns whether all receivers have accepted the test.
fn show(AlertTest { receivers: tests, watchdog }: &AlertTest) -> Result<bool, RunError> {
    for (ReceiverTest { receiver, answers, problem }, number) in tests.iter().zip(1..) {
        let mut url = printable(receiver);
        // The path of a URL may be a secret, and is not shown.
        if tests.iter().filter(|other| other.receiver == *receiver).count() > 1 {
            url = format!("{url} (receiver {number})");
        }
        for (message, answer) in ["the test alert", "the resolution"].iter().zip(answers) {
            print(|out| writeln!(out, "{url} accepted {message}: {}", printable(answer)))?;
        }
        if let Some(why) = problem {
            log::say(format!(
                "canary-bot: {url} did not accept the test alert: {}",
                printable(why)
            ));
        }
    }
    if let Some(ReceiverTest { receiver, answers, problem }) = watchdog {
        let name = format!("the watchdog {}", printable(receiver));
        match problem {
            Some(why) => {
                log::say(format!("canary-bot: {name} did not accept the ping: {}", printable(why)));
            }
            None => print(|out| {
                writeln!(out, "{name} accepted the ping: {}", printable(&answers.concat()))
            })?,
        }
    }
    Ok(tests.iter().chain(watchdog).all(|test| test.problem.is_none()))
}
