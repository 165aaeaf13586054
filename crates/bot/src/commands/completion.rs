//! `canary-bot completion`: scripts for shells.

use std::io::{self, Write as _};
use std::process::ExitCode;

use canary_config::flags::Key;
use clap::builder::PossibleValuesParser;
use clap::{Arg, ArgMatches, Command, ValueHint, value_parser};
use clap_complete::Shell;

use crate::error::RunError;

/// The help uses this value name for the name of a node. The script asks a bot for all names.
const NODE: &str = "NODE";
/// A placeholder for the names of nodes. The command that lists them replaces it.
const NODES: &str = "CANARY_NODES";

pub(super) fn command() -> Command {
    let shell = Arg::new("shell").required(true);
    Command::new("completion")
        .about("Print a shell completion script")
        .arg(shell.value_parser(value_parser!(Shell)))
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    if let Some(shell) = matches.get_one::<Shell>("shell") {
        let script = script(*shell, super::program());
        io::stdout().write_all(script.as_bytes()).map_err(RunError::Stdout)?;
    }
    Ok(ExitCode::SUCCESS)
}

/// Generates a completion script. It completes the values of settings that have only a few, paths,
/// and names of nodes.
fn script(shell: Shell, command: Command) -> String {
    let mut script = Vec::new();
    let mut command = with_values(command);
    clap_complete::generate(shell, &mut command, "canary-bot", &mut script);
    let script = String::from_utf8_lossy(&script);
    match shell {
        Shell::Bash => of_bash(&script),
        Shell::Zsh => of_zsh(&script),
        Shell::Fish => of_fish(&script, &command),
        _ => script.replace(NODES, ""),
    }
}

fn of_bash(script: &str) -> String {
    // The library spells the states of a program with a dash in its name in two ways. Without this
    // change, the script completes nothing after the name of a command.
    let script = script
        .replace("canary__subcmd__bot", "canary__bot")
        .replace(&format!("compgen -W \"{NODES}\" -- \"${{cur}}\""), "_canary_bot_nodes \"${cur}\"")
        .replace(NODES, "$(_canary_bot_nodes)");
    // Bash executes `$(…)` in the list of words, and other bots choose their names. So only names
    // with harmless characters are accepted.
    let nodes = r#"
_canary_bot_nodes() {
    compgen -W "$(canary-bot nodes --plain 2>/dev/null | cut -f 1 | grep -x '[A-Za-z0-9._:-]*')" -- "$1"
}
"#;
    format!("{script}{nodes}")
}

fn of_zsh(script: &str) -> String {
    let nodes = r#"_canary_bot_nodes() {
    local -a nodes
    nodes=(${(f)"$(canary-bot nodes --plain 2>/dev/null | cut -f 1)"})
    compadd -a nodes
}

"#;
    // The script ends with the lines that call its functions.
    let start = script.rfind("if [ \"$funcstack").unwrap_or(script.len());
    let (functions, call) = script.split_at(start);
    format!("{functions}{nodes}{call}").replace(&format!("({NODES})"), "_canary_bot_nodes")
}

fn of_fish(script: &str, command: &Command) -> String {
    const ASKED: &str = "(canary-bot nodes --plain 2>/dev/null | string split -f 1 \\t)";
    // Fish parses the words before the cursor to find the command. This fails if the last word is a
    // flag whose value is still missing, so parse again with a value.
    const PARSED: &str = "argparse -s (__fish_canary_bot_global_optspecs) -- $cmd 2>/dev/null\n";
    let with_value = PARSED.replace("$cmd", "$cmd value");
    let mut script = script
        .replace(&format!("{NODES}\\t''"), ASKED)
        .replace(PARSED, &format!("{PARSED}    or {with_value}"));
    // The library does not complete values of arguments without a flag.
    for inner in command.get_subcommands() {
        for values in inner.get_positionals().map(Arg::get_possible_values) {
            let values: Vec<_> =
                values.iter().map(clap::builder::PossibleValue::get_name).collect();
            if !values.is_empty() {
                let (name, values) = (inner.get_name(), values.join(" ").replace(NODES, ASKED));
                script.push_str(&format!("complete -c canary-bot -n \"__fish_canary_bot_using_subcommand {name}\" -f -a \"{values}\"\n"));
            }
        }
    }
    script
}

fn with_values(command: Command) -> Command {
    let command = command.mut_args(|arg| {
        if !arg.get_action().takes_values() {
            return arg;
        }
        let called = arg.get_value_names().and_then(<[_]>::first).map(ToString::to_string);
        let called = called.unwrap_or_default();
        // A colon has a special meaning in scripts for zsh.
        let arg = arg.value_name(called.replace(':', " "));
        match Key::named(arg.get_id().as_str()).map(Key::choices).unwrap_or_default() {
            [] if called == NODE => arg.value_parser(PossibleValuesParser::new([NODES])),
            [] if called == "PATH" => arg.value_hint(ValueHint::AnyPath),
            [] if arg.get_possible_values().is_empty() => arg.value_hint(ValueHint::Other),
            [] => arg,
            choices => arg.value_parser(PossibleValuesParser::new(choices)),
        }
    });
    command.mut_subcommands(with_values)
}
