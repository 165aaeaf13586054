//! `canary-bot status`: the health of the mesh, now or earlier, or an acceptance test.

mod acceptance;
mod wait;

use std::process::ExitCode;

use canary_client::local_bot::Access;
use canary_config::time;
use clap::{ArgMatches, Command, value_parser};

use crate::args::{at, network_args, option, switch};
use crate::error::RunError;
use crate::invocation::{UNHEALTHY, UNKNOWN, chosen, print, request, room, server};
use crate::render::status::Status;

pub(super) fn command() -> Command {
    let wait = "Wait up to this long, such as 2m, for the bot to respond and every reachability \
        rule to hold";
    let nodes = "Require at least this many nodes to be alive and visible [default with --wait: 2]";
    Command::new("status")
        .about("Show the health of the mesh: the verdict, the totals and every open incident")
        .args(network_args())
        .arg(at().conflicts_with_all(["wait", "nodes"]))
        .arg(option("wait", "TIME", wait).value_parser(time))
        .arg(option("nodes", "NUMBER", nodes).value_parser(value_parser!(u32).range(1..)))
        .arg(switch("json", "Print JSON"))
        .after_help(
            "With --wait or --nodes, this is an acceptance test. It passes as soon as enough \
             nodes are present and every reachability rule has been measured and holds. If there \
             are no rules, all paths must work. A failing service check or an expiring \
             certificate doesn't fail the test.\n\n\
             Exit codes: 0 no critical incident is open, 1 the request to the bot failed, 2 \
             usage error, 3 a critical incident is open, 5 no data for the --at time, 6 the \
             acceptance test failed.",
        )
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    if matches.contains_id("wait") || matches.contains_id("nodes") {
        return wait::run(matches);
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
