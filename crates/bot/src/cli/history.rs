//! The commands and the arguments that concern the history.

use std::io;
use std::io::Write as _;
use std::process::ExitCode;

use canary_client::Client;
use canary_client::local_bot::Access;
use canary_history::Answer;
use canary_net::url::{encoded, query};
use canary_queries::json::Verdict;
use clap::{Arg, ArgMatches, Command};

use crate::args::{network_args, option, pair, server_args, switch, with_help};
use crate::commands::history::PairPast;
use crate::commands::report::{Report, printable_report};
use crate::error::RunError;
use crate::invocation::{UNHEALTHY, UNKNOWN, chosen, node_name, print, request, room, server};
use crate::text::printable;

pub(crate) fn commands() -> Vec<Command> {
    vec![history(), report(), export(), marking()]
}

/// Runs the command `name`, if it is one of [`commands`].
pub(crate) fn run(name: &str, matches: &ArgMatches) -> Option<Result<ExitCode, RunError>> {
    match name {
        "history" => Some(run_history(matches)),
        "report" => Some(run_report(matches)),
        "export" => Some(run_export(matches)),
        "mark" => Some(run_mark(matches)),
        _ => None,
    }
}

fn history() -> Command {
    Command::new("history")
        .about("Show whether the network between two nodes caused a problem")
        .args(pair())
        .args(period())
        .arg(switch("json", "Print JSON"))
        .args(network_args())
        .mut_args(with_help("target", "The other node, or a service check"))
        .mut_args(with_help(
            "network",
            "Only look at this network [default: every network that both nodes are on]",
        ))
        .after_help(
            "Examples:\n  canary-bot history payments-7 db-1 --from 02:40 --to 02:55\n  \
             canary-bot history payments-7 db-1 --from -2h\n  \
             canary-bot history payments-7 tcp:db.example.net:5432\n  \
             canary-bot history payments-7 db-1 --from yesterday 02:40-02:55 Europe/Berlin\n\n\
             Exit codes: 0 it wasn't the network, 1 the request to the bot failed, \
             2 usage error, 3 it was the network, 5 there isn't enough data to tell.",
        )
}

fn report() -> Command {
    let side = |name: &'static str, help| Arg::new(name).value_name(name.to_uppercase()).help(help);
    let month =
        option("month", "MONTH", "A whole month, such as 2026-11 or \"2026-11 Europe/Berlin\"");
    let quarter =
        option("quarter", "QUARTER", "A whole quarter, such as 2026-Q4 or \"last quarter\"");
    let year = option("year", "YEAR", "A whole year, such as 2026 or \"last year\"");
    Command::new("report")
        .about("Report on network quality: availability, latency, packet loss and incidents")
        .arg(side(
            "source",
            "A node, or the nodes and checks with a label such as zone=a [default: all nodes]",
        ))
        .arg(side(
            "target",
            "The other side, a service check, or \"all services\" [default: all \
         nodes and services]",
        ))
        .args([month, quarter, year].map(|whole| whole.conflicts_with_all(["from", "to"])))
        .group(clap::ArgGroup::new("whole").args(["month", "quarter", "year"]))
        .args(period())
        .args([switch("json", "Print JSON").conflicts_with("csv"), switch("csv", "Print CSV")])
        .arg(
            switch("html", "Print an HTML page that's ready for printing")
                .conflicts_with_all(["json", "csv"]),
        )
        .args(network_args())
        .after_help(
            "By default, the report covers the last 24 hours. A period can be up to 400 days \
             long.\n\n\
             Availability is the share of the measured time in which a path or service was up. \
             A path is down while a probe in either direction gets no response, or is refused \
             although the target's bot is running. Brief interruptions between probes count as \
             downtime too. A service is down from a failed check until the next regular check \
             succeeds. Unmeasured time and planned maintenance count as neither up nor down.\n\n\
             Examples:\n  canary-bot report zone=a zone=b --month 2026-11\n  \
             canary-bot report payments-7 db-1 --from yesterday --to yesterday\n  \
             canary-bot report --month 2026-11 --html > november.html\n  \
             canary-bot report --from -7d --csv > week.csv\n\n\
             Exit codes: 0 success, 1 the request to the bot failed, 2 usage error, \
             5 no data for the period.",
        )
}

fn export() -> Command {
    let id = "ID of an incident or alert, or the name of a node or service check to export \
        its latest incident";
    Command::new("export")
        .about("Export an incident as an HTML file, for example to send to a provider")
        .arg(Arg::new("id").required(true).value_name("INCIDENT").help(id))
        .arg(at().help(format!(
            "Export the latest matching incident that had started by this time, {TIME}"
        )))
        .args(network_args())
        .after_help(
            "Examples:\n  canary-bot export 42ceebe991fc33d1 > incident.html\n  \
             canary-bot export db-2 > incident.html",
        )
}

fn marking() -> Command {
    let text = Arg::new("text").required(true).num_args(1..).value_name("TEXT");
    Command::new("mark")
        .about("Record a change, such as a deployment, on every node")
        .arg(text.help("What changed, in at most 200 characters"))
        .args(server_args())
}

/// How to write a time, for the help.
const TIME: &str = "such as 10:42, \"yesterday 10:42\", -2h or RFC 3339. Times are in UTC \
    unless you add a time zone";
/// An earlier time.
pub(crate) fn at() -> Arg {
    option("at", "TIME", format!("Show the state at an earlier time, {TIME}"))
        .allow_hyphen_values(true)
}

/// The start and the end of a period.
pub(crate) fn period() -> [Arg; 2] {
    let from = option("from", "TIME", format!("Start of the period (or a whole range), {TIME}"));
    let to = option(
        "to",
        "TIME",
        "End of the period; a date without a time means the end of that day [default: now]",
    );
    [from.alias("since"), to.alias("until")].map(|arg| arg.allow_hyphen_values(true))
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

/// Says on stderr which networks an answer about the main one leaves out.
fn name_other_networks(server: &Client) {
    let Ok(Verdict { network: None, networks, .. }) = request(server.get("/api/v2/verdict")) else {
        return;
    };
    for network in networks {
        let name = printable(&network.name);
        let _ = writeln!(
            io::stderr(),
            "canary-bot: the {name} network is not included; add --network {name} to see it"
        );
    }
}

fn run_report(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let server = server(matches, Access::Read)?;
    let sides = ["source", "target"].map(|key| node_name(matches, key));
    let period = ["month", "quarter", "year", "from", "to"].map(|key| (key, chosen(matches, key)));
    if matches.get_flag("html") {
        let html = request(printable_report(&server, sides, period))?;
        print(|out| html.lines().try_for_each(|line| writeln!(out, "{}", printable(line))))?;
        return Ok(ExitCode::SUCCESS);
    }
    let report = request(Report::of(&server, sides, period))?;
    print(|out| match (matches.get_flag("json"), matches.get_flag("csv")) {
        (true, _) => report.write_json(out),
        (_, true) => report.write_csv(out),
        _ => report.write(room(), out),
    })?;
    name_other_networks(&server);
    Ok(if report.is_unknown() { ExitCode::from(UNKNOWN) } else { ExitCode::SUCCESS })
}

fn run_export(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let server = server(matches, Access::Read)?;
    let path = format!(
        "/api/v2/incidents/{}/export",
        encoded(&node_name(matches, "id").unwrap_or_default())
    );
    let path = query(&path, &[("at", chosen(matches, "at"))]);
    let html = request(server.follow(&path, "text/html", |_| {}))?;
    let html = String::from_utf8_lossy(&html);
    print(|out| html.lines().try_for_each(|line| writeln!(out, "{}", printable(line))))?;
    if let Some(note) = html.lines().last().and_then(|line| line.strip_prefix("<!-- ")) {
        let note = printable(note.trim_end_matches(" -->"));
        let _ = writeln!(io::stderr(), "canary-bot: {note}; use --at to select an earlier one");
    }
    Ok(ExitCode::SUCCESS)
}

fn run_mark(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let server = server(matches, Access::Read)?;
    let words: Vec<_> = matches.get_many::<String>("text").into_iter().flatten().collect();
    let text = words.into_iter().map(String::as_str).collect::<Vec<_>>().join(" ");
    request(server.mark(text.trim()))?;
    writeln!(io::stdout(), "Added mark: {}", printable(text.trim())).map_err(RunError::Stdout)?;
    Ok(ExitCode::SUCCESS)
}
