//! `canary-bot man`: manual pages.

use std::io::{self, Write as _};
use std::process::ExitCode;

use canary_daemon::log;
use clap::{Arg, ArgMatches, Command};

use crate::error::RunError;
use crate::invocation::USAGE;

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

pub(super) fn command() -> Command {
    let command = Arg::new("command").num_args(0..=2).value_name("COMMAND");
    Command::new("man")
        .about("Print the man page for canary-bot or one of its commands")
        .arg(command.help("Command to describe, such as status or tls dev"))
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let names = matches.get_many::<String>("command").into_iter().flatten();
    let Some(chosen) = find(super::program(), names.map(String::as_str)) else {
        log::say("canary-bot: unknown command; see canary-bot --help".to_owned());
        return Ok(ExitCode::from(USAGE));
    };
    let page = page(chosen).map_err(RunError::Stdout)?;
    io::stdout().write_all(&page).map_err(RunError::Stdout)?;
    Ok(ExitCode::SUCCESS)
}

/// Finds the program or one of its commands by the names that lead to it; `None` if there is no
/// such command.
fn find<'a>(mut all: Command, names: impl Iterator<Item = &'a str>) -> Option<Command> {
    all.build();
    names.into_iter().try_fold(all, |command, name| command.find_subcommand(name).cloned())
}

/// The manual page of the program, or of one of its commands.
///
/// # Errors
///
/// Returns errors of the renderer, which writes to memory.
fn page(command: Command) -> io::Result<Vec<u8>> {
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
