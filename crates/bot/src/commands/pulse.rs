//! `canary-bot pulse`: the long-lived connections, and their brief interruptions.

use std::io::Write as _;
use std::process::ExitCode;

use canary_client::Reply;
use canary_client::local_bot::Access;
use canary_insight::format::count;
use canary_queries::json::Pulse;
use canary_queries::words::Fact;
use clap::{ArgMatches, Command};
use http::{Method, StatusCode};

use crate::args::{network_args, switch};
use crate::error::RunError;
use crate::invocation::{print, request, room, server};
use crate::render::short_names::folded;
use crate::text::{escaped, printable, time};

pub(super) fn command() -> Command {
    Command::new("pulse")
        .about("Show brief interruptions, low packet loss and idle timeouts")
        .arg(switch(
            "test-idle",
            "Test the idle timeout on this node's path now, instead of waiting for the daily test",
        ))
        .arg(switch("json", "Print JSON"))
        .args(network_args())
        .after_help("Exit codes: 0 success, 1 the request to the bot failed, 2 usage error.")
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let server = server(matches, Access::Read)?;
    let Reply { shape, json }: Reply<Pulse> = request(server.reply("/api/v2/pulse"))?;
    let mut lines = vec![shape.summary, String::new()];
    lines.push(format!(
        "watching    {} for interruptions of 0.2 s or longer",
        count(shape.watched_nodes, "node")
    ));
    lines.extend(shape.counters_problem.map(|problem| format!("counters    {problem}")));
    lines.extend(shape.idle_tests.iter().map(|result| format!("idle test   {result}")));
    if matches.get_flag("test-idle") {
        request(server.request(
            Method::POST,
            "/api/v2/pulse/idle-test",
            None,
            StatusCode::ACCEPTED,
        ))?;
        lines.push(
            "idle test   A new test will start within a minute. Its results will appear here."
                .to_owned(),
        );
    }
    lines.extend(
        shape
            .facts
            .iter()
            .map(|fact| format!("seen        {}  {}", time(&fact.since), fact.summary)),
    );
    lines.extend(Fact::of_breaks(&shape.breaks).iter().map(Fact::to_string));
    lines.extend(
        shape
            .breaks
            .is_empty()
            .then(|| "seen        no brief interruptions since this bot started".to_owned()),
    );
    let lines: Vec<_> = lines.iter().map(|line| printable(line)).collect();
    let text = match matches.get_flag("json") {
        true => escaped(&format!("{json:#}")),
        false => folded(&lines.join("\n"), room()),
    };
    print(|out| writeln!(out, "{text}"))?;
    Ok(ExitCode::SUCCESS)
}
