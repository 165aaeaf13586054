//! The commands that people run. Each is a file or folder of its name, with its arguments, its
//! requests and its output, and has one line in [`GROUPS`]. Commands never import each other.

mod alert;
mod assets;
mod check;
mod checks;
mod completion;
mod config;
mod demo;
mod doctor;
mod events;
mod export;
mod forget;
mod history;
mod incidents;
mod init;
mod join;
mod man;
mod mark;
mod matrix;
mod nodes;
mod pairs;
mod probe;
mod pulse;
mod reach;
mod report;
mod route;
mod run;
mod silence;
mod status;
mod tls;
mod token;
mod top;

use std::process::ExitCode;

use clap::{ArgMatches, Command};

use crate::args::settings;
use crate::error::RunError;
use crate::invocation::{Entry, dispatch};

/// Every command, under its heading in the help and in the manual.
pub(crate) const GROUPS: [(&str, &[Entry]); 5] = [
    (
        "Get started",
        &[
            Entry(init::command, init::run),
            Entry(join::command, join::run),
            Entry(demo::command, demo::run),
            Entry(run::command, run::run),
        ],
    ),
    (
        "Current state",
        &[
            Entry(status::command, status::run),
            Entry(incidents::command, incidents::run),
            Entry(top::command, top::run),
            Entry(matrix::command, matrix::run),
            Entry(nodes::command, nodes::run),
            Entry(pairs::command, pairs::run),
            Entry(reach::command, reach::run),
            Entry(checks::command, checks::run),
            Entry(events::command, events::run),
            Entry(pulse::command, pulse::run),
        ],
    ),
    (
        "Troubleshoot",
        &[
            Entry(route::command, route::run),
            Entry(history::command, history::run),
            Entry(report::command, report::run),
            Entry(export::command, export::run),
            Entry(probe::command, probe::run),
            Entry(doctor::command, doctor::run),
        ],
    ),
    (
        "Operate",
        &[
            Entry(silence::command, silence::run),
            Entry(mark::command, mark::run),
            Entry(forget::command, forget::run),
            Entry(alert::command, alert::run),
            Entry(check::command, check::run),
        ],
    ),
    (
        "Configuration and help",
        &[
            Entry(config::command, config::run),
            Entry(tls::command, tls::run),
            Entry(token::command, token::run),
            Entry(assets::command, assets::run),
            Entry(completion::command, completion::run),
            Entry(man::command, man::run),
        ],
    ),
];

fn all() -> Vec<Entry> {
    GROUPS.map(|(_, table)| table).concat()
}

/// The whole command line.
pub(crate) fn program() -> Command {
    Command::new("canary-bot")
        .version(crate::VERSION)
        .about("Measures the network between your hosts and pinpoints the cause of faults")
        .after_help(run::AFTER_HELP)
        .args(settings())
        .args_conflicts_with_subcommands(true)
        .max_term_width(110)
        .subcommands(all().into_iter().map(|Entry(command, _)| command()))
}

/// Runs the chosen command. Without one, the program is a bot.
pub(crate) fn execute(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    if matches.subcommand().is_some() { dispatch(&all(), matches) } else { run::run(matches) }
}
