//! Generates `docs/reference/commands.md` from the command definitions. A test writes the file.

#![allow(clippy::unwrap_used)]

use canary_config::flags::FLAGS;
use clap::{Arg, Command};

use crate::args;
use crate::commands::{GROUPS, program};
use crate::invocation::Entry;

const INTRODUCTION: &str = "\
# Commands

This page lists every `canary-bot` command with its flags and exit codes. It's generated from the
same definitions as `canary-bot COMMAND --help`. For an introduction, see the
[terminal guide](../guides/terminal.md).
";

const SHARED_FLAGS: &str = "
## Shared flags

Commands that query a running bot use these flags to choose the bot and the network. Each command
says which of them it accepts.
";

const TABLE_HEADER: &str = "\n| Argument | Description |\n|---|---|\n";

fn page() -> String {
    let mut program = program().disable_help_subcommand(true);
    program.build();

    let mut text = format!("{INTRODUCTION}\n| Group | Commands |\n|---|---|\n");
    for (title, table) in GROUPS {
        let links: Vec<_> = names(table).map(|name| format!("[`{name}`](#{name})")).collect();
        text += &format!("| {title} | {} |\n", links.join(", "));
    }

    text += SHARED_FLAGS;
    text += TABLE_HEADER;
    let mut shared = Command::new("shared").args(args::network_args());
    shared.build();
    text.extend(shared.get_arguments().filter(|arg| is_shared(arg)).map(row));

    for (title, table) in GROUPS {
        text += &format!("\n## {title}\n");
        for name in names(table) {
            text += &section(program.find_subcommand(&name).unwrap(), &name);
        }
    }
    text
}

fn names(table: &[Entry]) -> impl Iterator<Item = String> {
    table.iter().map(|Entry(command, _)| command().get_name().to_owned())
}

/// Describes a command and its subcommands. `name` is the full name, such as `token add`.
fn section(command: &Command, name: &str) -> String {
    let level = if name.contains(' ') { "####" } else { "###" };
    let about = prose(&command.get_about().unwrap().to_string());
    let mut text = format!("\n{level} `{name}`\n\n{about}.\n\n```text\n");
    let usage = command.clone().render_usage().to_string();
    for line in usage.trim_start_matches("Usage:").lines() {
        text += &format!("{}\n", line.trim());
    }
    text += "```\n";
    text += &arguments(command);
    text += &notes(&command.get_after_help().map(ToString::to_string).unwrap_or_default());
    for inner in command.get_subcommands() {
        text += &section(inner, &format!("{name} {}", inner.get_name()));
    }
    text
}

/// Lists a command's own arguments, and links to the ones that are described elsewhere.
fn arguments(command: &Command) -> String {
    let (mut rows, mut shared, mut settings) = (String::new(), Vec::new(), 0);
    let flags = command.get_arguments().filter(|arg| !arg.is_positional());
    for arg in command.get_positionals().chain(flags) {
        if arg.is_hide_set() || arg.get_id() == "help" {
            continue;
        }
        if is_setting(arg) {
            settings += 1;
        } else if is_shared(arg) {
            shared.push(format!("`--{}`", arg.get_id()));
        } else {
            rows += &row(arg);
        }
    }

    let mut text = if rows.is_empty() { rows } else { format!("{TABLE_HEADER}{rows}") };
    if settings > 0 {
        assert_eq!(settings, FLAGS.len(), "{} takes only some settings", command.get_name());
        text += "\nAccepts all of the bot's [settings](settings.md).\n";
    }
    if !shared.is_empty() {
        text += &format!("\n[Shared flags](#shared-flags): {}.\n", shared.join(", "));
    }
    text
}

fn is_setting(arg: &Arg) -> bool {
    FLAGS.iter().any(|flag| is_same(&flag.arg(), arg))
}

fn is_shared(arg: &Arg) -> bool {
    args::network_args().iter().any(|shared| is_same(shared, arg))
}

/// Compares the help too, because a flag such as `--network` means different things in different
/// commands.
fn is_same(one: &Arg, other: &Arg) -> bool {
    one.get_id() == other.get_id() && one.get_help() == other.get_help()
}

fn row(arg: &Arg) -> String {
    let short = arg.get_short().map(|short| format!(", `-{short}`")).unwrap_or_default();
    let mut sentences = Vec::new();
    if let Some(help) = arg.get_help() {
        // Many help texts describe their default in brackets at the end.
        let help = help.to_string();
        match help.strip_suffix(']').and_then(|help| help.split_once(" [default")) {
            Some((help, default)) => sentences.push(prose(&format!("{help}. Default{default}"))),
            None => sentences.push(prose(&help)),
        }
    }
    if arg.get_action().takes_values() {
        sentences.extend(possible_values(arg));
        if let Some(default) = arg.get_default_values().first() {
            sentences.push(format!("Default: `{}`", default.display()));
        }
    }
    if let Some(variable) = arg.get_env() {
        sentences.push(format!("Environment variable: `{}`", variable.display()));
    }
    let (name, description) = (arg.to_string(), sentences.join(". "));
    format!("| `{}`{short} | {}. |\n", name.replace('|', "\\|"), description.replace('|', "\\|"))
}

fn possible_values(arg: &Arg) -> Option<String> {
    let mut values = Vec::new();
    for value in arg.get_possible_values() {
        let help = value.get_help().map(|help| format!(" ({help})")).unwrap_or_default();
        values.push(format!("`{}`{help}", value.get_name()));
    }
    let is_listed = !values.is_empty() && !arg.is_hide_possible_values_set();
    is_listed.then(|| format!("Values: {}", values.join(", ")))
}

/// Converts the text below the flags in the help. Indented lines become a code block, and any other
/// line becomes a paragraph.
fn notes(after_help: &str) -> String {
    let lines: Vec<_> = after_help.lines().collect();
    let mut text = String::new();
    for block in lines.chunk_by(|one, next| one.starts_with("  ") && next.starts_with("  ")) {
        let first = block[0];
        if first.starts_with("  ") {
            let code: Vec<_> = block.iter().map(|line| &line[2..]).collect();
            text += &format!("\n```text\n{}\n```\n", code.join("\n"));
        } else if let Some(codes) = first.strip_prefix("Exit codes: ") {
            text += &format!("\n**Exit codes:** {}\n", prose(codes));
        } else if !first.is_empty() && !first.starts_with("Documentation: ") {
            text += &format!("\n{}\n", prose(first));
        }
    }
    text
}

/// Converts help text to Markdown. Flags, addresses and anything that Markdown would misread become
/// code.
fn prose(help: &str) -> String {
    let mut words = Vec::new();
    for word in help.split(' ') {
        let bare = word.trim_start_matches('(').trim_end_matches(['.', ',', ':', ';', ')', '"']);
        let is_code = bare.starts_with("--")
            || bare.contains(':')
            || bare.contains(['*', '<', '>', '=', '_', '[']);
        words.push(if is_code {
            word.replacen(bare, &format!("`{bare}`"), 1)
        } else {
            word.into()
        });
    }
    words.join(" ")
}

#[test]
fn the_manual_lists_every_command() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/commands.md");
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        std::fs::write(path, page()).unwrap();
    }
    assert!(
        std::fs::read_to_string(path).unwrap_or_default() == page(),
        "docs/reference/commands.md is out of date; run this test with UPDATE_GOLDEN=1"
    );
}
