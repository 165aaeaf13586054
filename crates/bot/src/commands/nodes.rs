//! `canary-bot nodes`: every node that a bot knows.

use std::process::ExitCode;

use canary_client::local_bot::Access;
use canary_client::{AskError, Client};
use canary_insight::format;
use canary_queries::json::{Measured, Node};
use clap::{ArgMatches, Command};

use crate::args::{form_args, network_args, one_of};
use crate::error::RunError;
use crate::invocation::{chosen, form, put, request, server};
use crate::lookup;
use crate::render::list::{List, or_dash};
use crate::render::path_state;

pub(super) fn command() -> Command {
    Command::new("nodes")
        .about("List all known nodes, including dead ones")
        .args(network_args())
        .args(form_args())
        .arg(one_of(
            "state",
            "Only show nodes in this state",
            &["alive", "suspect", "dead", "left"],
        ))
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let server = server(matches, Access::Read)?;
    put(&request(fetch(&server, chosen(matches, "state")))?, form(matches))
}

/// All nodes, or those in a state.
async fn fetch(server: &Client, state: Option<&str>) -> Result<List, AskError> {
    let (nodes, entries) = lookup::nodes(server, state).await?;
    let row = |node: Node| {
        let labels: Vec<_> =
            node.labels.iter().map(|(key, label)| format!("{key}={label}")).collect();
        let published = node.row_age_seconds.filter(|_| !node.is_self);
        vec![
            node.name,
            node.state,
            node.target,
            node.reached.as_ref().map_or_else(|| "this bot".to_owned(), reached),
            or_dash(published.map(|age| format!("{} ago", format::age(age)))),
            or_dash(node.version),
            labels.join(","),
        ]
    };
    let columns = &["NAME", "STATE", "ADDRESS", "REACHED IN", "PUBLISHED", "RELEASE", "LABELS"];
    Ok(List::of(columns, nodes.into_iter().map(row), entries))
}

fn reached(measured: &Measured) -> String {
    measured
        .rtt_seconds
        .filter(|_| measured.state == "ok")
        .map_or_else(|| path_state(measured), format::latency)
}
