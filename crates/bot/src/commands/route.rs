//! `canary-bot route`: where packets end between two nodes.

use std::io::{self, Write};
use std::process::ExitCode;

use canary_client::local_bot::Access;
use canary_client::{AskError, Client, Reply};
use canary_insight::format;
use canary_net::url::query;
use canary_queries::json::{Checks, NodeRoute, RouteHop, RouteTrace};
use clap::{ArgMatches, Command};
use unicode_width::UnicodeWidthStr as _;

use crate::args::{network_args, pair, switch, with_help};
use crate::error::RunError;
use crate::invocation::{UNHEALTHY, UNKNOWN, node_name, print, request, room, server};
use crate::lookup::{meant, node_names};
use crate::render::short_names::folded;
use crate::text::{escaped, or_unknown, printable, time};

/// The spaces between two columns.
const GAP: usize = 2;

pub(super) fn command() -> Command {
    Command::new("route")
        .about("Trace the route between two nodes, and show where packets stop")
        .args(pair())
        .mut_args(with_help("target", "The other node, or a service check"))
        .arg(switch("json", "Print JSON"))
        .args(network_args())
        .after_help(
            "Each node runs a fresh trace towards the other. The bots must run on Linux, but \
             need no privileges.\n\n\
             Exit codes: 0 packets arrive, 1 the request to the bot failed, 2 usage error, 3 \
             packets don't arrive, 5 a direction couldn't be traced.",
        )
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let server = server(matches, Access::Read)?;
    let pair = ["source", "target"].map(|key| node_name(matches, key).unwrap_or_default());
    let route = request(PairRoute::of(&server, pair))?;
    let is_json = matches.get_flag("json");
    print(|out| if is_json { route.write_json(out) } else { route.write(room(), out) })?;
    Ok(match route.works() {
        Some(true) => ExitCode::SUCCESS,
        Some(false) => ExitCode::from(UNHEALTHY),
        None => ExitCode::from(UNKNOWN),
    })
}

/// The route between two nodes, in both directions.
#[derive(Debug)]
struct PairRoute {
    reply: Reply<NodeRoute>,
}

impl PairRoute {
    /// Asks a bot for the route. Both nodes trace it for the answer.
    async fn of(server: &Client, [source, target]: [String; 2]) -> Result<Self, AskError> {
        let nodes = node_names(server).await?;
        let is_reversed = meant(&nodes, source.clone()).is_err() && is_check(server, &source).await;
        let [source, target] = if is_reversed { [target, source] } else { [source, target] };
        let source = meant(&nodes, source)?;
        let target = match meant(&nodes, target.clone()) {
            Err(_) if is_check(server, &target).await => target,
            node => node?,
        };
        let parameters = [("source", Some(&*source)), ("target", Some(&*target))];
        Ok(Self { reply: server.reply(&query("/api/v2/route", &parameters)).await? })
    }

    /// Whether packets arrive in both directions. `None` if a direction was not traced, and the other
    /// one does not fail.
    fn works(&self) -> Option<bool> {
        let NodeRoute { there, back, check, .. } = &self.reply.shape;
        let back = if check.is_some() { there } else { back };
        let ends = [there, back].map(|way| way.now.as_ref().map(|trace| trace.end.as_str()));
        if ends.iter().flatten().any(|end| *end != "reached") {
            return Some(false);
        }
        ends.iter().all(Option::is_some).then_some(true)
    }

    /// Writes JSON for programs.
    fn write_json(&self, out: &mut impl Write) -> io::Result<()> {
        writeln!(out, "{}", escaped(&format!("{:#}", self.reply.json)))
    }

    /// Writes text for people. On a terminal, lines have at most `room` columns.
    fn write(&self, room: Option<usize>, out: &mut impl Write) -> io::Result<()> {
        let NodeRoute { source, target, answer, loss, there, back, .. } = &self.reply.shape;
        let mut lines = vec![answer.clone()];
        lines.extend(loss.clone());
        lines.push(String::new());
        let mut traces = Vec::new();
        for (name, way, from, to) in
            [("forward", there, source, target), ("return", back, target, source)]
        {
            if let Some(trace) = &way.now {
                lines.push(format!("{name:19}{from} → {to}  {}", origin(trace)));
                traces.push((name.to_owned(), trace));
            }
            if let Some(problem) = &way.problem {
                lines.push(format!("{name:19}{from} → {to}  no new trace: {problem}"));
            }
            if let Some(trace) = &way.before {
                // A comparison may have another node of the same zone as its target.
                let (name, to) = (format!("{name} (earlier)"), &trace.target);
                lines.push(format!("{name:19}{from} → {to}  {}", origin(trace)));
                traces.push((name, trace));
            }
        }
        let lines: Vec<_> = lines.iter().map(|line| printable(line)).collect();
        out.write_all(folded(&lines.join("\n"), room).as_bytes())?;
        writeln!(out)?;
        let columns = columns(&traces);
        if columns.is_empty() {
            return Ok(());
        }
        writeln!(out)?;
        let last = columns.iter().map(Vec::len).max().unwrap_or_default();
        for row in 0..last {
            let mut line = String::new();
            for column in &columns {
                let width = column.iter().map(|cell| cell.width()).max().unwrap_or_default();
                let cell = column.get(row).map_or("", String::as_str);
                line += cell;
                line += &" ".repeat(width + GAP - cell.width());
            }
            writeln!(out, "{}", line.trim_end())?;
        }
        Ok(())
    }
}

/// Whether a bot has a check with this name, text or service.
async fn is_check(server: &Client, name: &str) -> bool {
    let Checks { checks } = server.get("/api/v2/checks").await.unwrap_or_default();
    checks.iter().any(|check| check.name.as_deref() == Some(name) || check.check.ends_with(name))
}

/// When and with which ports a trace was made.
fn origin(trace: &RouteTrace) -> String {
    let ports = match (trace.others_work, trace.is_of_failure) {
        (true, _) => ", which fails while others work",
        (false, true) => ", as used by a failed probe",
        (false, false) => "",
    };
    format!("{} UTC, from port {}{ports}", time(&trace.at), trace.source_port)
}

/// A column with the numbers of the hops, and one for each trace. The last row has the ends.
fn columns(traces: &[(String, &RouteTrace)]) -> Vec<Vec<String>> {
    let Some(count) = traces.iter().map(|(_, trace)| trace.hops.len()).max() else {
        return Vec::new();
    };
    let numbers = (1..=count).map(|number| number.to_string());
    let numbers = ["hop".to_owned()].into_iter().chain(numbers).chain(["end".to_owned()]);
    let column = |(heading, trace): &(String, &RouteTrace)| {
        let mut column = vec![heading.clone()];
        column.extend(trace.hops.iter().map(hop));
        column.resize(count + 1, String::new());
        column.push(end(trace));
        column
    };
    [numbers.collect()].into_iter().chain(traces.iter().map(column)).collect()
}

fn hop(hop: &RouteHop) -> String {
    match hop.rtt_seconds {
        Some(rtt) => format!("{} {}", or_unknown(hop.address.as_deref()), format::latency(rtt)),
        None => "no response".to_owned(),
    }
}

/// How a trace ended.
fn end(trace: &RouteTrace) -> String {
    let by = or_unknown(trace.end_address.as_deref());
    match trace.end.as_str() {
        "reached" => "target reached".to_owned(),
        "rejected" => format!("rejected by {by}"),
        "unreachable" => format!("no route from {by}"),
        "loop" => "routing loop".to_owned(),
        "silent" => "no response".to_owned(),
        other => printable(other),
    }
}

#[cfg(test)]
mod tests {
    use canary_queries::json::RouteWay;

    use super::*;

    #[test]
    fn a_route_works_only_if_both_directions_were_traced_and_arrive() {
        let way = |end: &str| {
            let now = Some(RouteTrace { end: end.to_owned(), ..RouteTrace::default() });
            RouteWay { now, ..RouteWay::default() }
        };
        let untraced = RouteWay::default;
        let table = [
            (way("reached"), way("reached"), Some(true)),
            (way("reached"), way("silent"), Some(false)),
            (way("reached"), untraced(), None),
            (untraced(), way("refused"), Some(false)),
            (untraced(), untraced(), None),
        ];
        for (there, back, works) in table {
            let shape = NodeRoute { there, back, ..NodeRoute::default() };
            let route = PairRoute { reply: Reply { shape, json: serde_json::Value::Null } };
            assert_eq!(route.works(), works, "{route:?}");
        }
    }
}
