//! `canary-bot pairs`: the path from each node to each other one.

use std::process::ExitCode;

use canary_client::local_bot::Access;
use canary_client::{AskError, Client};
use canary_insight::format;
use canary_queries::json::{Incidents, Measured, Pair, Pairs};
use clap::{ArgMatches, Command};

use crate::args::{form_args, network_args, one_of, option};
use crate::error::RunError;
use crate::invocation::{chosen, form, node_name, put, request, server};
use crate::lookup::{all, meant, node_names};
use crate::render::list::{DIRECTION, Form, List, or_dash};
use crate::render::path_state;

const COLUMNS: &str = "TOTAL is the time to connect and get a response, and REQUEST is the \
    response time alone. FAILURES is the share of the last 64 probes that failed, and AGE is the \
    time since the latest probe. A degraded path works, but has an open incident for packet loss \
    or latency.";

pub(super) fn command() -> Command {
    Command::new("pairs")
        .about("List the path between every pair of nodes. Each direction is listed separately")
        .args(network_args())
        .after_help(COLUMNS)
        .args(form_args())
        .arg(option("source", "NODE", "Only show paths from this node"))
        .arg(option("target", "NODE", "Only show paths to this node"))
        .arg(one_of(
            "state",
            "Only show paths in this state",
            &["ok", "failed", "unknown", "stale", "not_required", "forbidden"],
        ))
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let server = server(matches, Access::Read)?;
    let [source, target] = ["source", "target"].map(|key| node_name(matches, key));
    let filters = [
        ("source", source.as_deref()),
        ("target", target.as_deref()),
        ("state", chosen(matches, "state")),
    ];
    put(&request(fetch(&server, &filters, form(matches)))?, form(matches))
}

/// All pairs, or those that match the filters.
async fn fetch(
    server: &Client,
    filters: &[(&str, Option<&str>); 3],
    form: Form,
) -> Result<List, AskError> {
    let split = |page: Pairs| (page.pairs, page.next_page_token);
    let (mut pairs, mut entries) = all(server, "pairs", filters, split).await?;
    if entries.is_empty() && filters.iter().any(|(key, name)| *key != "state" && name.is_some()) {
        // A list shows names without their domain, so such a name is accepted here, too.
        let nodes = node_names(server).await?;
        let mut whole = filters.map(|(key, value)| (key, value.map(str::to_owned)));
        for (_, name) in whole.iter_mut().filter(|(key, _)| *key != "state") {
            *name = name.take().map(|name| meant(&nodes, name)).transpose()?;
        }
        let whole = whole.each_ref().map(|(key, value)| (*key, value.as_deref()));
        if whole != *filters {
            (pairs, entries) = all(server, "pairs", &whole, split).await?;
        }
    }
    let mut incidents = Vec::new();
    if form == Form::Table {
        incidents = server.get::<Incidents>("/api/v2/incidents?state=open").await?.incidents;
    }
    let row = |Pair { source, target, measured }| {
        let time = |seconds: Option<f64>| or_dash(seconds.map(format::latency));
        let is_degraded =
            measured.state == "ok" && incidents.iter().any(|of| of.degrades(&source, &target));
        vec![
            source,
            target,
            if is_degraded { "degraded".to_owned() } else { path_state(&measured) },
            time(measured.rtt_seconds),
            time(measured.request_seconds),
            time(measured.jitter_seconds),
            or_dash(measured.loss_ratio.map(|ratio| failed_probes(ratio, form))),
            or_dash(measured.age_seconds.map(format::age)),
            by_direction(&measured),
        ]
    };
    let columns =
        &["SOURCE", "TARGET", "STATE", "TOTAL", "REQUEST", "JITTER", "FAILURES", "AGE", DIRECTION];
    Ok(List::of(columns, pairs.into_iter().map(row), entries))
}

/// Scripts rely on the released form of this column, which has a space before the percent sign.
fn failed_probes(ratio: f64, form: Form) -> String {
    match form {
        Form::Plain => format!("{:.1} %", ratio * 100.0),
        Form::Table | Form::Json => format!("{}%", format::cell_share(ratio)),
    }
}

/// In which direction a pair takes longer than usual, and in which it lost packets.
fn by_direction(pair: &Measured) -> String {
    let delays =
        [(pair.delay_to_target_seconds, "forward"), (pair.delay_to_source_seconds, "return")];
    let delays = delays.into_iter().filter_map(|(seconds, way)| {
        Some(format!("+{} ({way})", format::latency(seconds.filter(|seconds| *seconds > 0.0)?)))
    });
    let lost = [(pair.lost_to_target, "forward"), (pair.lost_to_source, "return")].into_iter();
    let lost =
        lost.filter(|(count, _)| *count > 0).map(|(count, way)| format!("{count} lost ({way})"));
    delays.chain(lost).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn only_a_table_with_a_known_direction_has_a_column_for_it() {
        let written = |pair: Value, form| {
            let pair = serde_json::from_value(pair).unwrap();
            let rows = vec![vec!["owl".to_owned(), by_direction(&pair)]];
            let (list, mut out) =
                (List::of(&["SOURCE", DIRECTION], rows.into_iter(), Vec::new()), Vec::new());
            list.write(form, None, &mut out).unwrap();
            String::from_utf8(out).unwrap()
        };
        let pair = json!({
            "delay_to_target_seconds": 0.01, "delay_to_source_seconds": 0.0,
            "lost_to_target": 0, "lost_to_source": 2, "state": "ok", "retransmissions": 2,
        });
        let table = "SOURCE  BY DIRECTION\nowl     +10.0 ms (forward), 2 lost (return)\n";
        assert_eq!(written(pair.clone(), Form::Table), table);
        assert_eq!(written(pair, Form::Plain), "owl\n");
        let lossless = json!({ "lost_to_target": 0, "lost_to_source": 0, "state": "ok", "retransmissions": 0 });
        assert_eq!(written(lossless, Form::Table), "SOURCE\nowl\n");
    }
}
