//! The command line.

pub(crate) mod args;
mod help;
mod history;
mod incidents;
#[cfg(test)]
mod reference;

use std::io;
use std::io::Write as _;
use std::process::ExitCode;
use std::time::Duration;

use canary_client::local_bot::Access;
use canary_client::{AskError, local_bot};
use canary_config::sources::SettingError;
use canary_config::{Settings, flags};
use canary_daemon::cluster::hook;
use canary_daemon::log;
use canary_net::url::query;
use clap::ArgMatches;

use self::args::command;
use crate::commands::config::show;
use crate::commands::demo::Demo;
use crate::commands::doctor::FindingWriter;
use crate::commands::history::with_whole_times;
use crate::commands::route::PairRoute;
use crate::commands::{assets, demo, top};
use crate::credentials;
use crate::error::RunError;
use crate::invocation::{
    FAILED, UNHEALTHY, UNKNOWN, USAGE, author, chosen, columns, drive, form, node_name, print,
    refuse, request, room, server,
};
use crate::render::list;
use crate::render::list::{Form, List};
use crate::render::matrix::Grid;
use crate::render::service_check::Services;
use crate::render::short_names::folded;
use crate::render::status::Status;
use crate::setup::entries::Edit;
use crate::setup::{uncopied_files, with_service_variables};
use crate::text::escaped;

/// The liveness probe of the chart for an API with TLS. The 0.5.0 chart spells it this way.
const LIVENESS: [&str; 3] = ["check", "--help", "--liveness"];
/// The chart's Job. People never run it, so it isn't in the help.
const HELM_HOOK: [&str; 1] = ["helm-hook"];

/// Runs the command that this process was started with.
pub fn main() -> ExitCode {
    if std::env::args_os().skip(1).eq(LIVENESS) {
        return liveness();
    }
    if std::env::args_os().skip(1).eq(HELM_HOOK) {
        return helm_hook();
    }
    let command = help::grouped(command());
    let arguments = match flags::joined(&command, std::env::args_os()) {
        Ok(arguments) => with_whole_times(arguments),
        Err(mistake) => {
            let _ = writeln!(io::stderr(), "{mistake}");
            return ExitCode::from(USAGE);
        }
    };
    if let Err(error) = crate::setup::command_line::refuse_invitation(&arguments) {
        report(&error);
        return ExitCode::from(USAGE);
    }
    let is_json = crate::commands::man::wants_json(&arguments);
    let matches = match command.try_get_matches_from(arguments) {
        Ok(matches) => matches,
        Err(error) => return crate::commands::man::answer(&error, is_json, USAGE),
    };
    let result = match matches.subcommand() {
        Some(("demo", matches)) => run_demo(matches),
        Some(("init", matches)) => crate::setup::command_line::init(matches),
        Some(("join", matches)) => crate::setup::command_line::join(matches),
        Some(("status", matches)) => status(matches),
        Some(("route", matches)) => route(matches),
        Some(("nodes", matches)) => nodes(matches),
        Some(("pairs", matches)) => pairs(matches),
        Some(("matrix", matches)) => matrix(matches),
        Some(("checks", matches)) => checks(matches),
        Some(("incidents", matches)) => incidents::run(matches),
        Some(("events", matches)) => events(matches),
        Some(("top", matches)) => show_top(matches),
        Some(("check", matches)) => check(matches),
        Some(("forget", matches)) => forget(matches),
        Some(("reach", matches)) => crate::commands::reach::run(matches),
        Some(("pulse", matches)) => crate::commands::pulse::run(matches),
        Some(("silence", matches)) => crate::commands::silence::run(matches),
        Some(("probe", matches)) => crate::commands::probe::run(matches),
        Some(("doctor", matches)) => doctor(matches),
        Some(("alert", matches)) => match matches.subcommand() {
            Some(("list", matches)) => crate::commands::alert::list::list(matches),
            _ => crate::commands::alert::test::alert(only_subcommand(matches)),
        },
        Some(("config", matches)) => config(matches),
        Some(("tls", matches)) => match matches.subcommand() {
            Some(("ca", _)) => tls_ca(),
            _ => tls_dev(only_subcommand(matches)),
        },
        Some(("token", matches)) => crate::commands::token::run(matches),
        Some(("assets", matches)) => assets(matches),
        Some(("completion", matches)) => complete(matches),
        Some(("man", matches)) => man(matches),
        Some(("run", matches)) => crate::commands::run::run(matches),
        Some((name, matches)) => history::run(name, matches).expect("the parser knows the command"),
        None => crate::commands::run::run(&matches),
    };
    result.unwrap_or_else(|error| {
        // The reader has closed the pipe because it needs no more output.
        if !matches!(&error, RunError::Stdout(error) if error.kind() == io::ErrorKind::BrokenPipe) {
            report(&error);
        }
        ExitCode::from(if error.is_usage() { USAGE } else { FAILED })
    })
}

fn helm_hook() -> ExitCode {
    let outcome = drive(async { Ok(hook::run().await) });
    let outcome = outcome.unwrap_or_else(|error| Err(error.to_string()));
    let (Ok(text) | Err(text)) = &outcome;
    log::say(format!("canary-bot: {text}"));
    if outcome.is_ok() { ExitCode::SUCCESS } else { ExitCode::from(FAILED) }
}

/// The arguments of the only subcommand of a command.
fn only_subcommand(matches: &ArgMatches) -> &ArgMatches {
    matches.subcommand().expect("the parser requires a subcommand").1
}

/// Writes a list to stdout.
fn put(list: &List, form: Form) -> Result<ExitCode, RunError> {
    print(|out| list.write(form, room(), out))?;
    Ok(ExitCode::SUCCESS)
}

fn nodes(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let server = server(matches, Access::Read)?;
    put(&request(List::nodes(&server, chosen(matches, "state")))?, form(matches))
}

fn pairs(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let server = server(matches, Access::Read)?;
    let [source, target] = ["source", "target"].map(|key| node_name(matches, key));
    let filters = [
        ("source", source.as_deref()),
        ("target", target.as_deref()),
        ("state", chosen(matches, "state")),
    ];
    put(&request(List::pairs(&server, &filters, form(matches)))?, form(matches))
}

fn checks(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let server = server(matches, Access::Read)?;
    put(&request(List::checks(&server, form(matches)))?, form(matches))
}

fn matrix(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let server = server(matches, Access::Read)?;
    let (metric, at) = (chosen(matches, "metric").unwrap_or("total"), chosen(matches, "at"));
    if matches.get_flag("json") {
        let path = query("/api/v2/matrix", &[("metric", Some(metric)), ("at", at)]);
        let matrix: serde_json::Value = request(server.get(&path))?;
        print(|out| writeln!(out, "{}", escaped(&format!("{matrix:#}"))))?;
        return Ok(ExitCode::SUCCESS);
    }
    let (grid, services) = request(async {
        let grid = Grid::of(&server, metric, at).await?;
        let services = match at {
            Some(_) => Services::default(),
            None => {
                let verdict = server.verdict(None).await?.shape;
                Services::of(&server, &verdict).await?
            }
        };
        Ok((grid, services))
    })?;
    print(|out| write!(out, "{}{}", grid.table(room()), services.below_matrix(room())))?;
    Ok(ExitCode::from(if grid.has_no_record() { UNKNOWN } else { 0 }))
}

/// How often `events --follow` asks for new events.
const FOLLOW: Duration = Duration::from_secs(1);

fn events(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let server = server(matches, Access::Read)?;
    let form = form(matches);
    let period = [chosen(matches, "from"), chosen(matches, "to")];
    if !matches.get_flag("follow") {
        return put(&request(List::events(&server, 0, period))?.0, form);
    }
    drive(async {
        let (list, mut after) = List::events(&server, 0, period).await?;
        print(|out| list.follow(form, room(), out))?;
        let mut is_broken = false;
        loop {
            // Keep asking while a bot restarts. The numbers of its events continue.
            match List::events(&server, after, [None; 2]).await {
                Ok((list, next)) => {
                    print(|out| list.follow(form, room(), out))?;
                    (after, is_broken) = (next, false);
                }
                Err(error) if !is_broken => {
                    is_broken = true;
                    let error = canary_net::with_causes(&error);
                    log::say(format!("canary-bot: {error}; retrying"));
                }
                Err(_) => {}
            }
            tokio::time::sleep(FOLLOW).await;
        }
    })
}

fn show_top(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let server = server(matches, Access::Read)?;
    let (metric, at) = (chosen(matches, "metric").unwrap_or("total"), chosen(matches, "at"));
    let is_terminal = io::IsTerminal::is_terminal(&io::stdout());
    drive(async {
        if matches.get_flag("json") {
            return top::once_json(&server, metric, at).await;
        }
        if matches.get_flag("once") || !is_terminal {
            return top::once(&server, metric, at, room()).await;
        }
        top::run(server, metric, at, log::colours(&io::stdout())).await
    })?;
    Ok(ExitCode::SUCCESS)
}

/// As `check`, but a bot with an expired certificate is alive: it would not start again.
fn liveness() -> ExitCode {
    let server = local_bot::client(Access::Open);
    let answer = request(async {
        match server.is_alive().await {
            Err(AskError::Tls { .. } | AskError::Trust(_)) => Ok(true),
            answer => answer,
        }
    });
    ExitCode::from(if matches!(answer.inspect_err(report), Ok(true)) { 0 } else { UNHEALTHY })
}

fn check(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let server = server(matches, Access::Open)?;
    // `helm test` sets it.
    let wait =
        std::env::var("CANARY_GREEN_WITHIN").ok().and_then(|seconds| seconds.parse::<u32>().ok());
    let answer = request(async {
        let Some(seconds) = wait else { return server.is_alive().await };
        let (begun, pause) = (std::time::Instant::now(), Duration::from_secs(1));
        loop {
            let answer = server.is_green().await;
            if matches!(answer, Ok(true)) || begun.elapsed() >= pause * seconds {
                return answer;
            }
            tokio::time::sleep(pause).await;
        }
    });
    let (code, said) = match answer {
        Ok(true) => (0, "ok".to_owned()),
        Ok(false) if wait.is_some() => (
            UNHEALTHY,
            "the verdict is not green; run `canary-bot status` in a pod to see why".to_owned(),
        ),
        Ok(false) => {
            (UNHEALTHY, format!("the bot at {} is hung: its main loop isn't running", server.url()))
        }
        Err(error) => (UNHEALTHY, canary_net::with_causes(&error)),
    };
    let said = match matches.get_flag("json") {
        true => escaped(&serde_json::json!({ "healthy": code == 0, "detail": said }).to_string()),
        false => said,
    };
    writeln!(io::stdout(), "{said}").map_err(RunError::Stdout)?;
    Ok(ExitCode::from(code))
}

fn forget(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let server = server(matches, Access::Operate)?;
    let node = node_name(matches, "node").unwrap_or_default();
    let by = author(matches);
    let node = drive(async {
        // An operator token may be valid for removing nodes, but not for listing them.
        let nodes = list::node_names(&server).await.unwrap_or_default();
        let node = list::meant(&nodes, node.clone()).unwrap_or(node);
        server.remove(&node, &by).await?;
        Ok(node)
    })?;
    writeln!(
        io::stdout(),
        "Removed {node}. Its incident will be resolved on every node within seconds."
    )
    .map_err(RunError::Stdout)?;
    Ok(ExitCode::SUCCESS)
}

fn config(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    match matches.subcommand() {
        Some(("init", _)) => print(|out| out.write_all(show::sample().as_bytes()))?,
        Some(("apply", matches)) => return crate::commands::config::apply::apply(matches),
        Some(("get", matches)) => return crate::commands::config::apply::get(matches),
        Some(("new-key", matches)) => return crate::commands::config::apply::new_key(matches),
        Some(("schema", _)) => return crate::commands::config::apply::schema(),
        Some(("add", matches)) => return crate::setup::command_line::edit(Edit::Add, matches),
        Some(("remove", matches)) => {
            return crate::setup::command_line::edit(Edit::Remove, matches);
        }
        Some(("show", matches)) => {
            let mut problems = Vec::new();
            let sources = local_bot::sources(matches, &mut problems);
            if !problems.is_empty() {
                return Ok(refuse(&problems));
            }
            return put(&show::list(&sources), form(matches));
        }
        Some((_, matches)) => return Ok(crate::commands::run::check(matches)),
        None => return Ok(ExitCode::from(USAGE)),
    }
    Ok(ExitCode::SUCCESS)
}

fn doctor(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let mut problems = Vec::new();
    let sources = with_service_variables(local_bot::sources(matches, &mut problems));
    problems.extend(uncopied_files(&sources));
    let mut out = io::stdout().lock();
    let findings = FindingWriter::new(&mut out, matches.get_flag("json"), room());
    let is_well = match Settings::parse(&sources, problems) {
        Ok(settings) => {
            let settings = local_bot::with_kept_token(settings).with_tested_directory();
            drive(findings.examine(settings, !matches.get_flag("no-join")))?
        }
        Err(problems) => findings.refuse(&problems)?,
    };
    Ok(if is_well { ExitCode::SUCCESS } else { ExitCode::from(UNHEALTHY) })
}

fn run_demo(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let bots = matches.get_one::<u64>("bots").copied().unwrap_or(5) as usize;
    let duration = matches.get_one("for").copied();
    let fault: Option<demo::Fault> = matches.get_one("fault").copied();
    if let Some((needed, _)) =
        fault.map(demo::Fault::shown_after).zip(duration).filter(|(needed, given)| given < needed)
    {
        return Err(RunError::TooShort { needed });
    }
    let whole = drive(demo::run(Demo { bots, duration, fault }))?;
    Ok(if whole || duration.is_none() { ExitCode::SUCCESS } else { ExitCode::from(FAILED) })
}

fn status(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    if matches.contains_id("wait") || matches.contains_id("nodes") {
        return crate::commands::status::wait::run(matches);
    }
    let server = server(matches, Access::Read)?;
    let status = request(Status::of(&server, chosen(matches, "at")))?;
    let code = match status.is_healthy() {
        _ if status.is_unknown() => ExitCode::from(UNKNOWN),
        true => ExitCode::SUCCESS,
        false => ExitCode::from(UNHEALTHY),
    };
    let is_json = matches.get_flag("json");
    print(|out| if is_json { status.write_json(out) } else { status.write(room(), out) })?;
    Ok(code)
}

fn route(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let server = server(matches, Access::Read)?;
    let pair = ["source", "target"].map(|key| node_name(matches, key).unwrap_or_default());
    let route = request(PairRoute::of(&server, pair))?;
    let is_json = matches.get_flag("json");
    print(|out| if is_json { route.write_json(out) } else { route.write(room(), out) })?;
    Ok(match route.works() {
        Some(true) => ExitCode::SUCCESS,
        Some(false) => ExitCode::from(UNHEALTHY),
        None => ExitCode::from(UNKNOWN),
    })
}

fn tls_ca() -> Result<ExitCode, RunError> {
    match local_bot::api_authority() {
        Ok(authority) => print(|out| out.write_all(authority.pem().as_bytes()))?,
        Err(why) => return Ok(refuse(&[SettingError(why)])),
    }
    Ok(ExitCode::SUCCESS)
}

fn tls_dev(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let hosts: Vec<String> = matches.get_many("host").into_iter().flatten().cloned().collect();
    let directory = matches.get_one::<String>("directory").map_or("tls", String::as_str);
    for path in credentials::tls_dev(directory.as_ref(), &hosts)? {
        writeln!(io::stdout(), "{}", path.display()).map_err(RunError::Stdout)?;
    }
    Ok(ExitCode::SUCCESS)
}

fn assets(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let directory = chosen(matches, "directory").unwrap_or(".");
    let kind = chosen(matches, "kind").unwrap_or_default();
    let base_url = chosen(matches, "runbook-base-url");
    for path in assets::write(kind, directory.as_ref(), base_url, matches.get_flag("force"))? {
        writeln!(io::stdout(), "{}", path.display()).map_err(RunError::Stdout)?;
    }
    Ok(ExitCode::SUCCESS)
}

fn complete(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    if let Some(shell) = matches.get_one::<clap_complete::Shell>("shell") {
        let script = crate::commands::completion::script(*shell, command());
        io::stdout().write_all(script.as_bytes()).map_err(RunError::Stdout)?;
    }
    Ok(ExitCode::SUCCESS)
}

fn man(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let names = matches.get_many::<String>("command").into_iter().flatten();
    let Some(chosen) = crate::commands::man::find(command(), names.map(String::as_str)) else {
        log::say("canary-bot: unknown command; see canary-bot --help".to_owned());
        return Ok(ExitCode::from(USAGE));
    };
    let page = crate::commands::man::page(chosen).map_err(RunError::Stdout)?;
    io::stdout().write_all(&page).map_err(RunError::Stdout)?;
    Ok(ExitCode::SUCCESS)
}

/// Logs an error with its whole chain of causes. Only this outermost function does so.
fn report(error: &RunError) {
    let text = format!("canary-bot: {}", canary_net::with_causes(error));
    let room = io::IsTerminal::is_terminal(&io::stderr()).then(columns).flatten();
    log::say(folded(&text, room));
}
