//! `canary-bot reach`: shows the reachability rules, and suggests some.

mod answers;

use std::io::Write as _;
use std::process::ExitCode;

use canary_client::Reply;
use canary_client::local_bot::Access;
use canary_daemon::log;
use canary_queries::json::Reach;
use clap::{ArgMatches, Command};
use serde_json::Value;

use self::answers::{Decision, PATH, Suggestion, write_rules};
use crate::args::{network_args, pair, switch};
use crate::error::RunError;
use crate::invocation::{UNKNOWN, node_name, print, request, room, server};
use crate::render::short_names::folded;
use crate::text::{escaped, rule_flag};

pub(super) fn command() -> Command {
    let [source, target] = pair().map(|node| node.required(false));
    let suggest = Command::new("suggest")
        .about(
            "Suggest a small set of reachability rules that require exactly the paths that work \
             now",
        )
        .after_help(
            "Review the rules before you use them: a path blocked by a forgotten firewall rule \
             looks intentional.\n\n\
             Exit codes: 0 success, 1 the request to the bot failed, 2 usage error, 5 some paths \
             haven't been measured yet, or none works.",
        );
    Command::new("reach")
        .about("Show the reachability rules: all of them, or those that apply to two nodes")
        .args([source.requires("target"), target])
        .arg(switch("json", "Print JSON").global(true))
        .args(network_args().map(|arg| arg.global(true)))
        .subcommand(suggest)
        // A node may have that name.
        .disable_help_subcommand(true)
        .after_help("Exit codes: 0 success, 1 the request to the bot failed, 2 usage error.")
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    if let Some((_, matches)) = matches.subcommand() {
        return suggest(matches);
    }
    let server = server(matches, Access::Read)?;
    let is_json = matches.get_flag("json");
    if let [Some(source), Some(target)] = ["source", "target"].map(|key| node_name(matches, key)) {
        let Decision { text, json } = request(Decision::of(&server, [source, target]))?;
        match is_json {
            true => print_json(&json)?,
            false => print(|out| out.write_all(folded(&text, room()).as_bytes()))?,
        }
        return Ok(ExitCode::SUCCESS);
    }
    let Reply { shape, json }: Reply<Reach> = request(server.reply(PATH))?;
    match is_json {
        true => print_json(&json)?,
        false => print(|out| write_rules(&shape.state, room(), out))?,
    }
    Ok(ExitCode::SUCCESS)
}

/// Only the flags go to stdout, so that they can be pasted or stored.
fn suggest(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let suggestion = request(Suggestion::of(&server(matches, Access::Read)?))?;
    if matches.get_flag("json") {
        print_json(&suggestion.json())?;
    } else {
        log::say(suggestion.notes.join("\n"));
        let flags: Vec<_> = suggestion.rules.iter().map(rule_flag).collect();
        if !flags.is_empty() {
            print(|out| writeln!(out, "{}", flags.join(" \\\n")))?;
        }
    }
    Ok(ExitCode::from(if suggestion.is_incomplete { UNKNOWN } else { 0 }))
}

fn print_json(json: &Value) -> Result<(), RunError> {
    print(|out| writeln!(out, "{}", escaped(&format!("{json:#}"))))
}
