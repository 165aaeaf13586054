//! The `incidents` command.

use std::io::Write as _;
use std::process::ExitCode;

use canary_client::local_bot::Access;
use canary_daemon::log;
use clap::{ArgMatches, Command};

use crate::args::{form_args, network_args, option};
use crate::cli::history::period;
use crate::commands::incidents::IncidentList;
use crate::error::RunError;
use crate::invocation::{chosen, form, print, request, room, server};
use crate::render::list::Form;

pub(crate) fn command() -> Command {
    let state = option("state", "STATE", "Only show incidents in this state");
    Command::new("incidents")
        .about("List open and recent incidents")
        .args(network_args())
        .args(form_args())
        .arg(state.value_parser(["open", "closed"]))
        .args(period())
        .after_help(
            "By default, the list covers the last 24 hours. Open incidents come first, and each \
             incident is shown at its worst. Use status to see the evidence for an open one.\n\n\
             Examples:\n  canary-bot incidents\n  \
             canary-bot incidents --from -7d --state closed\n\n\
             Exit codes: 0 success, even with open incidents, 1 the request to the bot failed, \
             2 usage error.",
        )
}

pub(crate) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let server = server(matches, Access::Read)?;
    let state = chosen(matches, "state");
    let period = [chosen(matches, "from"), chosen(matches, "to")];
    let IncidentList { list, has_gaps } = request(IncidentList::fetch(&server, state, period))?;

    let form = form(matches);
    if form == Form::Table && list.is_empty() {
        let state = state.map(|state| format!("{state} ")).unwrap_or_default();
        let when = if period == [None; 2] { "the last 24 hours" } else { "this period" };
        print(|out| writeln!(out, "No {state}incidents in {when}."))?;
    } else {
        print(|out| list.write(form, room(), out))?;
    }
    if has_gaps {
        let warning = "this bot has no record of part of this period, so incidents may be missing";
        log::say(format!("canary-bot: {warning}"));
    }
    Ok(ExitCode::SUCCESS)
}
