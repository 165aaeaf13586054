//! What every command needs: its place in a table, the bot to ask, the output and the exit codes.

use std::io::{self, Write as _};
use std::pin::Pin;
use std::process::ExitCode;

use canary_client::local_bot::Access;
use canary_client::{AskError, Client, local_bot};
use canary_config::sources::SettingError;
use canary_daemon::error::DaemonError;
use canary_daemon::log;
use canary_net::tls::Material;
use clap::{ArgMatches, Command};

use crate::error::RunError;
use crate::render::list::{Form, List};
use crate::render::short_names::folded;

pub(crate) const FAILED: u8 = 1;
pub(crate) const USAGE: u8 = 2;
pub(crate) const UNHEALTHY: u8 = 3;
pub(crate) const NAME_TAKEN: u8 = 4;
/// There is no record of the time that the user asked about.
pub(crate) const UNKNOWN: u8 = 5;
/// The mesh is not as `status --wait`, `status --nodes` or `config apply` requires.
pub(crate) const NOT_ACCEPTED: u8 = 6;

/// A command in a table: its arguments, and what it does with them.
#[derive(Clone, Copy)]
pub(crate) struct Entry(
    pub(crate) fn() -> Command,
    pub(crate) fn(&ArgMatches) -> Result<ExitCode, RunError>,
);

/// A command that only has the subcommands in this table.
pub(crate) fn group(name: &'static str, about: &'static str, table: &[Entry]) -> Command {
    let group =
        Command::new(name).about(about).subcommand_required(true).arg_required_else_help(true);
    group.subcommands(table.iter().map(|Entry(command, _)| command()))
}

/// Runs the command of this table that the user chose.
pub(crate) fn dispatch(table: &[Entry], matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let (name, matches) = matches.subcommand().expect("the parser requires a command");
    let chosen = table.iter().find(|Entry(command, _)| command().get_name() == name);
    let Entry(_, run) = chosen.expect("the parser was built from this table");
    run(matches)
}

/// Writes a list to stdout.
pub(crate) fn put(list: &List, form: Form) -> Result<ExitCode, RunError> {
    print(|out| list.write(form, room(), out))?;
    Ok(ExitCode::SUCCESS)
}

/// Logs an error with its whole chain of causes. Only this outermost function does so.
pub(crate) fn report(error: &RunError) {
    let text = format!("canary-bot: {}", canary_net::with_causes(error));
    let room = io::IsTerminal::is_terminal(&io::stderr()).then(columns).flatten();
    log::say(folded(&text, room));
}

/// Writes to stdout, and flushes it.
pub(crate) fn print(
    write: impl FnOnce(&mut io::StdoutLock<'static>) -> io::Result<()>,
) -> Result<(), RunError> {
    let mut out = io::stdout().lock();
    write(&mut out).and_then(|()| out.flush()).map_err(RunError::Stdout)
}

/// Reports mistakes in the settings.
pub(crate) fn refuse(problems: &[SettingError]) -> ExitCode {
    let lines: Vec<_> = problems.iter().map(|problem| format!("canary-bot: {problem}")).collect();
    log::say(lines.join("\n"));
    ExitCode::from(USAGE)
}

/// Runs requests to a bot until they end.
pub(crate) fn request<T>(task: impl Future<Output = Result<T, AskError>>) -> Result<T, RunError> {
    drive(async { Ok(task.await?) })
}

/// A single thread measures and gossips, so no measurement waits until another thread wakes up. The
/// API has its own thread.
pub(crate) fn drive<T>(task: impl Future<Output = Result<T, RunError>>) -> Result<T, RunError> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(DaemonError::Thread)?;
    // Otherwise the runtime is compiled again for each command.
    let task: Pin<Box<dyn Future<Output = _>>> = Box::pin(task);
    let ended = runtime.block_on(task);
    // Do not wait for a DNS look-up that hangs in the system's resolver.
    runtime.shutdown_background();
    ended
}

/// The bot to ask: the one that the user names, or else the one on this host.
pub(crate) fn server(matches: &ArgMatches, access: Access) -> Result<Client, AskError> {
    let value = |name: &str| chosen(matches, name).filter(|value| !value.is_empty());
    let path = value("token-file").filter(|_| access != Access::Open);
    // If the user gives a token, do not look for another one.
    let access = if path.is_some() { Access::Open } else { access };
    let server = match value("server") {
        Some(text) => local_bot::named(text, access)?,
        None => local_bot::client(access),
    };
    let server = match value("ca-cert-path") {
        Some(path) => server.trusting(vec![Material::File(path.into())]),
        None => server,
    };
    let network = matches.try_get_one::<String>("network").ok().flatten();
    let server = server.in_network(network.map(|name| name.trim()));
    match path {
        Some(path) => server.with_token_from(path),
        None => Ok(server),
    }
}

pub(crate) fn chosen<'a>(matches: &'a ArgMatches, name: &str) -> Option<&'a str> {
    matches.get_one::<String>(name).map(String::as_str)
}

/// The node name that the user gives. A name that is copied from a page or a terminal may have
/// invisible characters around it. No node name contains them.
pub(crate) fn node_name(matches: &ArgMatches, name: &str) -> Option<String> {
    chosen(matches, name).map(visible_name)
}

/// A pasted name, without its invisible characters.
pub(crate) fn visible_name(text: &str) -> String {
    let visible: String = text.chars().filter(|sign| !canary_core::is_invisible(*sign)).collect();
    visible.trim().to_owned()
}

pub(crate) fn form(matches: &ArgMatches) -> Form {
    match (matches.get_flag("json"), matches.get_flag("plain")) {
        (true, _) => Form::Json,
        (_, true) => Form::Plain,
        _ => Form::Table,
    }
}

/// The value of `--by`, or else the user and the host that run this program.
pub(crate) fn author(matches: &ArgMatches) -> String {
    if let Some(by) = chosen(matches, "by") {
        return by.to_owned();
    }
    let host = rustix::system::uname().nodename().to_string_lossy().into_owned();
    let variable = |name| std::env::var(name).ok().filter(|user| !user.is_empty());
    let user = variable("SUDO_USER").or_else(|| variable("USER"));
    let text = user.map_or_else(|| host.clone(), |user| format!("{user} at {host}"));
    text.chars().filter(|c| !canary_core::is_invisible(*c)).take(80).collect()
}

/// The width of the terminal in columns, if stdout is one.
pub(crate) fn room() -> Option<usize> {
    let is_terminal = io::IsTerminal::is_terminal(&io::stdout());
    columns().filter(|_| is_terminal)
}

/// The width of this process's terminal in columns; `None` if the terminal does not know it.
pub(crate) fn columns() -> Option<usize> {
    let (columns, _) = ratatui::crossterm::terminal::size().ok()?;
    Some(columns.into()).filter(|columns| *columns > 0)
}
