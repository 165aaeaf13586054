//! `canary-bot report`: how good the network was in a period.

use std::io::{self, IsTerminal as _, Write};
use std::process::ExitCode;

use canary_client::local_bot::Access;
use canary_client::{AskError, Client, Reply};
use canary_insight::format;
use canary_net::url::query;
use canary_queries::json::{NetworkReport, ReportProgress, Verdict};
use canary_queries::words::ReportWords;
use clap::{Arg, ArgMatches, Command};
use serde::Deserialize as _;
use serde_json::Value;

use crate::args::{network_args, option, period, switch};
use crate::error::RunError;
use crate::invocation::{UNKNOWN, chosen, node_name, print, request, room, server};
use crate::lookup::{meant, node_names};
use crate::render::short_names::folded;
use crate::text::{escaped, printable};

const PATH: &str = "/api/v2/report";

pub(super) fn command() -> Command {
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

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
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

/// A report of a bot.
#[derive(Debug)]
struct Report(Reply<NetworkReport>);

impl Report {
    /// Requests a report. `period` has the parameters of its time.
    async fn of(
        server: &Client,
        sides: [Option<String>; 2],
        period: [(&str, Option<&str>); 5],
    ) -> Result<Self, AskError> {
        let path = path(server, sides, &period).await?;
        let json = receive(server, &path, "report").await?;
        let shape = NetworkReport::deserialize(&json).map_err(|why| server.unreadable(why))?;
        Ok(Self(Reply { shape, json }))
    }

    /// Whether nothing was measured.
    fn is_unknown(&self) -> bool {
        self.0.shape.availability_ratio.is_none()
    }

    fn write_json(&self, out: &mut impl Write) -> io::Result<()> {
        writeln!(out, "{}", escaped(&format!("{:#}", self.0.json)))
    }

    fn write_csv(&self, out: &mut impl Write) -> io::Result<()> {
        out.write_all(self.0.shape.csv().as_bytes())
    }

    /// Writes text for people. On a terminal, lines have at most `room` columns.
    fn write(&self, room: Option<usize>, out: &mut impl Write) -> io::Result<()> {
        let lines: Vec<_> =
            ReportWords::new(&self.0.shape).lines().iter().map(|line| printable(line)).collect();
        writeln!(out, "{}", folded(&lines.join("\n"), room))
    }
}

async fn path(
    server: &Client,
    sides: [Option<String>; 2],
    more: &[(&str, Option<&str>)],
) -> Result<String, AskError> {
    let nodes = node_names(server).await?;
    let [source, target] =
        sides.map(|side| side.map(|name| meant(&nodes, name.clone()).unwrap_or(name)));
    let sides = [("source", source.as_deref()), ("target", target.as_deref())];
    Ok(query(PATH, &[&sides, more].concat()))
}

/// The printable report. Without sides, it's about all networks and services.
async fn printable_report(
    server: &Client,
    sides: [Option<String>; 2],
    period: [(&str, Option<&str>); 5],
) -> Result<String, AskError> {
    let path = path(server, sides, &[&period[..], &[("printable", Some("true"))]].concat()).await?;
    String::deserialize(receive(server, &path, "html").await?).map_err(|why| server.unreadable(why))
}

/// Follows a report, and returns the data of its event of one kind. A terminal shows the progress.
async fn receive(server: &Client, path: &str, kind: &str) -> Result<Value, AskError> {
    let head = format!("event: {kind}\ndata: ");
    let (mut json, is_watched) = (Value::Null, io::stderr().is_terminal());
    let show = |line: &str| drop(is_watched.then(|| write!(io::stderr(), "\r{line:<30}\r")));
    // So many bytes are known to end no event.
    let mut searched = 0;
    let read = |text: &mut Vec<u8>| {
        while let Some(end) = text[searched..].windows(2).position(|two| two == b"\n\n") {
            let event: Vec<_> = text.drain(..std::mem::take(&mut searched) + end + 2).collect();
            if let Some(data) = event.strip_prefix(head.as_bytes()) {
                json = serde_json::from_slice(data).unwrap_or_default();
            } else if let Some(data) = event.strip_prefix(b"event: progress\ndata: ")
                && let Ok(ReportProgress { done, all }) = serde_json::from_slice(data)
            {
                show(&format!(
                    "reading the history: {}",
                    format::percent(100.0 * done as f64 / all as f64, 0)
                ));
            }
        }
        searched = text.len().saturating_sub(1);
    };
    let followed = server.follow(path, "text/event-stream", read).await;
    show("");
    followed?;
    Ok(json)
}
