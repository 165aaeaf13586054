//! Help, usage errors and manual pages of the command line.

use std::ffi::OsString;
use std::io;
use std::io::Write as _;
use std::process::ExitCode;

use canary_daemon::log;
use clap::Command;
use clap::error::{ContextKind, ContextValue, ErrorKind};

use crate::cli::args;

/// Prints the result of the argument parser. Help and version go to stdout. Anything else is a
/// usage error in one line, like all other errors. It is JSON if the log `is_json`. A closed pipe
/// is not reported.
pub(crate) fn answer(error: &clap::Error, is_json: bool, usage: u8) -> ExitCode {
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
    let all = args::command();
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
pub(crate) fn wants_json(arguments: &[OsString]) -> bool {
    let given = arguments.iter().enumerate().rev().find_map(|(index, argument)| {
        match argument.to_str()?.strip_prefix("--log-format")? {
            "" => Some(arguments.get(index + 1)?.clone()),
            value => Some(value.strip_prefix('=')?.into()),
        }
    });
    let format = given.or_else(|| std::env::var_os("MESH_LOG_FORMAT"));
    format.is_some_and(|format| format.to_str().is_some_and(log::is_json))
}

const EXAMPLES: &str = "\
.SH EXAMPLES
.TP
canary\\-bot demo
Run a whole mesh in one process, and print a link to its dashboard.
.TP
canary\\-bot \\-\\-name eagle \\-\\-target bird\\-owl:8081 \\-\\-target bird\\-hawk:8081
Start a bot that joins the mesh through two others.
.TP
canary\\-bot status
Ask the bot on this host whether anything is wrong with the mesh.
.TP
canary\\-bot status \\-\\-server bird\\-owl:8080 \\-\\-token\\-file token
Ask a bot on a different host.
";

const AROUND: &str = "\
.SH FILES
.TP
/etc/canary\\-bot/config.toml
The systemd service's settings (\\-\\-config). Commands also use them to find the local bot.
.TP
/etc/canary\\-bot/config.auto.toml
Settings written by init and join. config.toml overrides them.
.TP
/etc/canary\\-bot/api\\-token
The service's API token (\\-\\-token\\-file). Commands also use it to query the local bot.
.SH SIGNALS
.TP
SIGTERM, SIGINT
Leave the mesh and exit.
.TP
SIGHUP
Reload certificates and tokens.
.TP
SIGUSR1
Switch to debug logging. Send it again to switch back.
.SH SEE ALSO
https://github.com/canary\\-bot/canary\\-bot
";

/// Finds the program or one of its commands by the names that lead to it; `None` if there is no
/// such command.
pub(crate) fn find<'a>(mut all: Command, names: impl Iterator<Item = &'a str>) -> Option<Command> {
    all.build();
    names.into_iter().try_fold(all, |command, name| command.find_subcommand(name).cloned())
}

/// The manual page of the program, or of one of its commands.
///
/// # Errors
///
/// Returns errors of the renderer, which writes to memory.
pub(crate) fn page(command: Command) -> io::Result<Vec<u8>> {
    let is_whole = command.get_name() == "canary-bot";
    // There is no manual page about `help`.
    let command = command.mut_subcommands(|inner| {
        let is_help = inner.get_name() == "help";
        inner.hide(is_help)
    });
    let after = command.get_after_help().map(ToString::to_string).unwrap_or_default();
    // The page uses the same name as the program, even if the command has commands of its own.
    let title = command.get_bin_name().unwrap_or("canary-bot").trim().replace(' ', "-");
    // Take the usage from the help: the renderer would list every setting.
    let usage = command.clone().render_usage().to_string();
    let lines: Vec<_> =
        usage.trim_start_matches("Usage: ").lines().map(|line| escaped(line.trim())).collect();
    let page = clap_mangen::Man::new(command)
        .title(title)
        .source(format!("canary-bot {}", crate::VERSION));
    let mut out = Vec::new();
    page.render_title(&mut out)?;
    page.render_name_section(&mut out)?;
    writeln!(out, ".SH SYNOPSIS\n{}", lines.join("\n.br\n"))?;
    page.render_description_section(&mut out)?;
    page.render_options_section(&mut out)?;
    page.render_subcommands_section(&mut out)?;
    if is_whole {
        out.extend_from_slice(EXAMPLES.as_bytes());
    }
    out.extend_from_slice(of_after_help(&after).as_bytes());
    if is_whole {
        out.extend_from_slice(AROUND.as_bytes());
    }
    Ok(with_one_preamble(&out))
}

/// The text below the options in the help, without the examples: notes, and the exit codes.
fn of_after_help(after: &str) -> String {
    let lines =
        after.lines().filter(|line| !line.starts_with("Examples:") && !line.starts_with(' '));
    let (codes, notes): (Vec<_>, Vec<_>) = lines.partition(|line| line.starts_with("Exit codes: "));
    let mut text = String::new();
    let notes: Vec<_> = notes.into_iter().filter(|line| !line.is_empty()).collect();
    if !notes.is_empty() {
        text.push_str(".SH NOTES\n");
        notes.iter().for_each(|line| text.push_str(&format!("{}\n", escaped(line))));
    }
    for line in codes {
        // Text after the first sentence does not describe exit codes.
        let line = line.trim_start_matches("Exit codes: ");
        let (codes, rest) = line.split_once(". ").unwrap_or((line.trim_end_matches('.'), ""));
        text.push_str(".SH \"EXIT STATUS\"\n");
        let mut is_first = true;
        for part in codes.split(", ") {
            match part.split_once(' ') {
                Some((number, meaning)) if number.parse::<u8>().is_ok() => {
                    let end = if std::mem::take(&mut is_first) { "" } else { "\n" };
                    text.push_str(&format!("{end}.TP\n{number}\n{}", escaped(meaning)));
                }
                // This comma is part of the meaning.
                _ => text.push_str(&format!(", {}", escaped(part))),
            }
        }
        text.push('\n');
        if !rest.is_empty() {
            text.push_str(&format!(".PP\n{}\n", escaped(rest)));
        }
    }
    text
}

/// Escapes a line of text for roff.
fn escaped(line: &str) -> String {
    let text = line.replace('\\', "\\e").replace('-', "\\-");
    if text.starts_with(['.', '\'']) { format!("\\&{text}") } else { text }
}

/// Removes repeated definitions, because the renderer writes them for each section.
fn with_one_preamble(page: &[u8]) -> Vec<u8> {
    let text = String::from_utf8_lossy(page);
    let (mut kept, mut seen) = (String::new(), Vec::new());
    for line in text.lines() {
        if line.starts_with(".ie ") || line.starts_with(".el ") {
            if seen.contains(&line) {
                continue;
            }
            seen.push(line);
        }
        kept.push_str(line);
        kept.push('\n');
    }
    kept.into_bytes()
}
