//! Reports the parser's help and usage errors.

use std::ffi::OsString;
use std::io::{self, Write as _};
use std::process::ExitCode;

use canary_daemon::log;
use clap::error::{ContextKind, ContextValue, ErrorKind};

/// Prints the result of the argument parser. Help and version go to stdout. Anything else is a
/// usage error in one line, like all other errors. It is JSON if the log `is_json`. A closed pipe
/// is not reported.
pub(super) fn answer(error: &clap::Error, is_json: bool, usage: u8) -> ExitCode {
    if !error.use_stderr() {
        let _ = error.print();
        return ExitCode::SUCCESS;
    }
    let mut text = error.render().to_string();
    if let Some(index) = unnamed_server(error, &text) {
        text = text.replacen("\nUsage: ", &format!("\n  tip: use --server {index}\n\nUsage: "), 1);
    }
    for kind in [ContextKind::InvalidArg, ContextKind::InvalidValue, ContextKind::InvalidSubcommand]
    {
        if let Some(ContextValue::String(given)) = error.get(kind).filter(|_| text.contains('@')) {
            text = text.replace(given, &canary_config::shown(given));
        }
    }
    let _ = match text.strip_prefix("error: ").map(in_one_line) {
        Some(mistake) if is_json => {
            writeln!(io::stderr(), "{}", log::as_json(tracing::Level::ERROR, &mistake))
        }
        Some(mistake) => writeln!(io::stderr(), "canary-bot: {mistake}"),
        // If a command needs a further command, its help is printed.
        None => write!(io::stderr(), "{text}"),
    };
    ExitCode::from(usage)
}

/// The unexpected argument of a command that asks a bot. It is probably the address of that bot.
fn unnamed_server<'a>(error: &'a clap::Error, text: &str) -> Option<&'a str> {
    let Some(ContextValue::String(given)) = error.get(ContextKind::InvalidArg) else { return None };
    let usage = text.lines().find_map(|line| line.strip_prefix("Usage: canary-bot "))?;
    let all = crate::commands::program();
    let command = all.find_subcommand(usage.split(' ').next()?)?;
    let asks = command.get_arguments().any(|argument| argument.get_id() == "server");
    (error.kind() == ErrorKind::UnknownArgument && asks && !given.starts_with('-')).then_some(given)
}

/// Shortens a usage error of clap to one line: what is wrong and how to correct it, without the
/// usage.
fn in_one_line(text: &str) -> String {
    let lines = text.lines().map(str::trim).take_while(|line| !line.starts_with("Usage: "));
    let mut said = String::new();
    for line in lines.filter(|line| !line.is_empty() && !line.starts_with("For more information")) {
        let line = line.strip_prefix("tip: ").unwrap_or(line);
        let line = line.strip_prefix('[').and_then(|line| line.strip_suffix(']')).unwrap_or(line);
        said.push_str(match said.chars().last() {
            None => "",
            Some(':') => " ",
            Some(_) => "; ",
        });
        said.push_str(line);
    }
    if said.contains(';') { said } else { format!("{said}; see --help") }
}

/// Whether the log should be JSON, according to the command line and the environment.
pub(super) fn wants_json(arguments: &[OsString]) -> bool {
    let given = arguments.iter().enumerate().rev().find_map(|(index, argument)| {
        match argument.to_str()?.strip_prefix("--log-format")? {
            "" => Some(arguments.get(index + 1)?.clone()),
            value => Some(value.strip_prefix('=')?.into()),
        }
    });
    let format = given.or_else(|| std::env::var_os("MESH_LOG_FORMAT"));
    format.is_some_and(|format| format.to_str().is_some_and(log::is_json))
}
