//! The commands and the arguments that concern the history.

use std::io::{self, Write as _};
use std::process::ExitCode;

use canary_history::Answer;
use clap::{Arg, ArgMatches, Command};

use crate::cli::error::RunError;
use crate::cli::invocation::{UNHEALTHY, UNKNOWN, chosen, node_name, print, request, room, server};
use crate::cli::shared_args::{option, pair, server_args, switch};
use crate::client::local_bot::Access;
use crate::command::history::PairPast;

pub(super) fn commands() -> Vec<Command> {
    vec![history(), marking()]
}

/// Runs the command `name`, if it is one of [`commands`].
pub(super) fn run(name: &str, matches: &ArgMatches) -> Option<Result<ExitCode, RunError>> {
    match name {
        "history" => Some(run_history(matches)),
        "mark" => Some(run_mark(matches)),
        _ => None,
    }
}

fn history() -> Command {
    Command::new("history")
        .about("Show whether the network between two nodes was the cause of a problem")
        .args(pair())
        .args(period())
        .arg(switch("json", "Write JSON"))
        .args(server_args())
        .after_help(
            "Examples:\n  canary-bot history payments-7 db-1 --from 02:40 --to 02:55\n  \
             canary-bot history payments-7 db-1 --from -2h\n\n\
             Exit codes: 0 not the network, 1 the request to the bot failed, 2 usage error, \
             3 it was the network, 5 there is no record of a part of the time.",
        )
}

fn marking() -> Command {
    let text = Arg::new("text").required(true).num_args(1..).value_name("TEXT");
    Command::new("mark")
        .about("Record a change that people made, such as a deployment, on every bot")
        .arg(text.help("What was done: at most 200 characters"))
        .args(server_args())
}

/// How to write a time, for the help.
const TIME: &str = "such as 10:42, \"yesterday 10:42\", -2h or RFC 3339, in UTC";
/// An earlier time.
pub(super) fn at() -> Arg {
    option("at", "TIME", format!("Show an earlier time, {TIME}")).allow_hyphen_values(true)
}

/// The begin and the end of a period.
pub(super) fn period() -> [Arg; 2] {
    let from = option("from", "TIME", format!("Begin of the period, {TIME}"));
    let to = option("to", "TIME", "End of the period [default: now]");
    [from, to].map(|arg| arg.allow_hyphen_values(true))
}

fn run_history(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let server = server(matches, Access::Read)?;
    let pair = ["source", "target"].map(|key| node_name(matches, key).unwrap_or_default());
    let (from, to) = (chosen(matches, "from"), chosen(matches, "to"));
    let past = request(PairPast::of(&server, pair, from, to))?;
    let is_json = matches.get_flag("json");
    print(|out| if is_json { past.write_json(out) } else { past.write(room(), out) })?;
    Ok(match past.cause() {
        Answer::NotNetwork => ExitCode::SUCCESS,
        Answer::Network => ExitCode::from(UNHEALTHY),
        Answer::Unknown => ExitCode::from(UNKNOWN),
    })
}

fn run_mark(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let server = server(matches, Access::Read)?;
    let words: Vec<_> = matches.get_many::<String>("text").into_iter().flatten().collect();
    let text = words.into_iter().map(String::as_str).collect::<Vec<_>>().join(" ");
    request(server.mark(text.trim()))?;
    writeln!(io::stdout(), "marked: {}", text.trim()).map_err(RunError::Stdout)?;
    Ok(ExitCode::SUCCESS)
}
