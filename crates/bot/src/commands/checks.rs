//! `canary-bot checks`: the service checks and their results.

use std::process::ExitCode;

use canary_client::local_bot::Access;
use canary_client::{AskError, Client, Reply};
use canary_core::limits::{CHECK_INTERVAL, CHECK_LOSS_WINDOW};
use canary_insight::format::{self, no_ping_reply};
use canary_queries::json::{Check, CheckOnNode, Checks};
use clap::{ArgMatches, Command};

use crate::args::{form_args, server_args};
use crate::error::RunError;
use crate::invocation::{form, put, request, server};
use crate::render::list::{Form, List, entries, or_dash};
use crate::text::or_unknown;

/// People do not feel a look-up of fewer seconds.
const LOOK_UP_SHOWN_FROM: f64 = 0.2;
/// An error such as "timeout" is clearer beside each node.
const SHORT_ERROR_MAX: usize = 24;

pub(super) fn command() -> Command {
    Command::new("checks")
        .about("List service checks and their results, such as DNS, TCP and HTTP checks")
        .args(server_args())
        .args(form_args())
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let server = server(matches, Access::Read)?;
    put(&request(fetch(&server, form(matches)))?, form(matches))
}

/// The checks of services outside the mesh.
async fn fetch(server: &Client, form: Form) -> Result<List, AskError> {
    let Reply { shape: Checks { checks }, json } = server.reply("/api/v2/checks").await?;
    let row = |check: &Check| {
        let Check { ok, failed, .. } = check;
        let hosts = or_dash((ok + failed > 0).then(|| format!("{ok} of {}", ok + failed)));
        let failure = |result: &CheckOnNode| {
            let how = match result.status {
                Some(status) => format!("status {status}"),
                None if check.kind == "closed" => "open".to_owned(),
                None if form == Form::Table && is_ping_timeout(check, result) => no_ping_reply(),
                None => or_unknown(result.reason.as_deref().or(result.failure.as_deref())),
            };
            (result.node.clone(), how)
        };
        let failed = check.results.iter().filter(|result| result.state == "failed");
        let mut what = nodes_with_errors(&Vec::from_iter(failed.map(failure)), form);
        if what.is_empty() {
            what = flaws(check).join("; ");
        } else if form == Form::Table && *ok > 0 {
            what = [flaws(check), vec![what]].concat().join("; ");
        }
        let mut state = check.state.replace('_', " ");
        let mut total = check.rtt_seconds;
        // Scripts rely on the released values of these columns.
        if form == Form::Table {
            state = check.impairment.clone().unwrap_or(state);
            total = check.total_seconds.or(total);
            if let Some((day, _)) =
                check.certificate_expires_at.as_ref().and_then(|at| at.split_once('T'))
            {
                let separator = if what.is_empty() { "" } else { "; " };
                what += &format!("{separator}certificate expires {day}");
            }
        } else if let Some(word) = &check.impairment {
            what = if what.is_empty() { word.clone() } else { format!("{what}; {word}") };
        }
        vec![check.label(), state, hosts, or_dash(total.map(format::latency)), what]
    };
    let columns = &["CHECK", "STATE", "WORKS FOR", "TOTAL", "WHAT"];
    Ok(List::of(columns, checks.iter().map(row), entries(json, "checks")))
}

fn is_ping_timeout(check: &Check, result: &CheckOnNode) -> bool {
    check.kind == "ping" && result.failure.as_deref() == Some("timeout")
}

/// The nodes where a check fails. A table says a long error once, after the last node that has it.
fn nodes_with_errors(failures: &[(String, String)], form: Form) -> String {
    let mut texts = Vec::new();
    for (at, (node, how)) in failures.iter().enumerate() {
        let is_repeated = failures.get(at + 1).is_some_and(|(_, next)| next == how);
        let is_left_out = form == Form::Table && is_repeated && how.len() > SHORT_ERROR_MAX;
        texts.push(if is_left_out { node.clone() } else { format!("{node} ({how})") });
    }
    texts.join(", ")
}

/// The recent flaws of a check that fails for no host.
fn flaws(check: &Check) -> Vec<String> {
    let mut flaws = Vec::new();
    let minutes = check.window_seconds.unwrap_or(CHECK_LOSS_WINDOW.as_secs()) / 60;
    // A check with a longer window also has a longer interval, so the number of attempts is the same.
    let attempts = CHECK_LOSS_WINDOW.div_duration_f64(CHECK_INTERVAL) * check.results.len() as f64;
    if let Some(loss) = check.loss_ratio.filter(|loss| *loss > 0.0) {
        let lost = format::rate(loss, loss * attempts);
        let late =
            if check.kind == "ping" { format!(" ({})", no_ping_reply()) } else { String::new() };
        flaws.push(format!("{lost} packet loss in the last {minutes} min{late}"));
    }
    if let Some(errors) = check.error_ratio.filter(|errors| *errors > 0.0) {
        let failed = format::rate(errors, errors * attempts);
        flaws.push(format!("{failed} of requests failed in the last {minutes} min"));
    }
    let dead = check.results.iter().find_map(|result| result.dead_address.as_ref());
    flaws.extend(dead.map(|address| format!("{address} is failing")));
    let look_ups = check.results.iter().filter_map(|result| result.phase_seconds.get("look_up"));
    let slow = look_ups.copied().reduce(f64::min).filter(|seconds| *seconds >= LOOK_UP_SHOWN_FROM);
    flaws.extend(slow.map(|seconds| format!("the DNS lookup takes {}", format::latency(seconds))));
    if flaws.is_empty() {
        flaws.extend(check.not_measured_reason.clone());
    }
    flaws
}
