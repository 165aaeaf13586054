//! `canary-bot history`: whether the network was the cause of a problem, and the measurements that
//! show it.

use std::io::{self, Write};
use std::process::ExitCode;
use std::time::Duration;

use canary_client::local_bot::Access;
use canary_client::{AskError, Client, Reply};
use canary_core::Wall;
use canary_history::{Answer, when};
use canary_insight::format;
use canary_net::url::query;
use canary_queries::json::{NoticeableFault, PairHistory, PairOnNetwork, PastMeasured};
use canary_queries::words::Fact;
use clap::{ArgMatches, Command};

use crate::args::{network_args, pair, period, switch, with_help};
use crate::error::RunError;
use crate::invocation::{UNHEALTHY, UNKNOWN, chosen, node_name, print, request, room, server};
use crate::lookup::{meant, node_names};
use crate::render::short_names::folded;
use crate::text::{escaped, printable, time};

/// The most changes, and the most incidents, that are listed. `--json` has all.
const CHANGES_MAX: usize = 20;

pub(super) fn command() -> Command {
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

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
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

/// The past of one pair.
#[derive(Debug)]
struct PairPast {
    reply: Reply<PairHistory>,
    /// The URL of the page that shows it.
    page: String,
}

impl PairPast {
    /// Requests the past of a pair. The bot parses the times.
    async fn of(
        server: &Client,
        [source, target]: [String; 2],
        from: Option<&str>,
        to: Option<&str>,
    ) -> Result<Self, AskError> {
        // A node that is gone has a past, too, so a name that no list has is sent as it is.
        let nodes = node_names(server).await?;
        let known = |name: String| meant(&nodes, name.clone()).unwrap_or(name);
        let (source, target) = (known(source), known(target));
        let parameters =
            [("source", Some(&*source)), ("target", Some(&*target)), ("from", from), ("to", to)];
        let reply: Reply<PairHistory> =
            server.reply(&query("/api/v2/history", &parameters)).await?;
        Ok(Self { page: server.with_network(page(&server.url(), &reply.shape)), reply })
    }

    fn cause(&self) -> Answer {
        let is_it = |answer: &Answer| answer.as_str() == self.reply.shape.cause;
        [Answer::Network, Answer::NotNetwork].into_iter().find(is_it).unwrap_or(Answer::Unknown)
    }

    /// Writes JSON for programs.
    fn write_json(&self, out: &mut impl Write) -> io::Result<()> {
        writeln!(out, "{}", escaped(&format!("{:#}", self.reply.json)))
    }

    /// Writes text for people. On a terminal, lines have at most `room` columns.
    fn write(&self, room: Option<usize>, out: &mut impl Write) -> io::Result<()> {
        out.write_all(folded(&self.lines().join("\n"), room).as_bytes())?;
        writeln!(out)
    }

    fn lines(&self) -> Vec<String> {
        let past = &self.reply.shape;
        let PairHistory { source, target, measured, changes, .. } = past;
        let mut lines = vec![
            past.answer.clone(),
            String::new(),
            format!("path        {source} → {target}"),
            format!("period      {} to {} UTC", time(&past.from), time(&past.to)),
        ];
        let failures = measured.failures;
        // The numbers are those of whole minutes.
        let has_failed =
            past.others.is_some() || measured.failing_seconds.is_some_and(|seconds| seconds > 0.0);
        let is_outside = failures > 0 && !has_failed && self.cause() != Answer::Network;
        let mut probes =
            format!("measured    {}", format::count(measured.attempts as usize, "probe"));
        if failures > 0 {
            let when = if is_outside { " just outside this period" } else { "" };
            probes += &format!(", {failures} failed{when}");
        }
        if measured.retransmissions > 0 {
            let packets = format::count(measured.retransmissions as usize, "packet");
            probes += &format!(", {packets} retransmitted");
        }
        lines.push(probes);
        let failing =
            measured.failing_seconds.map(|seconds| Duration::try_from_secs_f64(seconds.floor()));
        if let Some(Ok(failing)) = failing.filter(|failing| *failing != Ok(Duration::ZERO)) {
            let failing = format::length(failing);
            lines.push(format!("downtime    {failing} (a failing path may be probed less often)"));
        }
        let baseline = past.usual_seconds.map_or_else(|| "unknown".to_owned(), format::latency);
        if let Some((median, worst)) = measured.median_seconds.zip(measured.worst_seconds) {
            let (median, worst) = (format::latency(median), format::latency(worst));
            // A report shows one round trip, which is several times shorter.
            let what = if past.check.is_none() { " for a whole probe" } else { "" };
            lines.push(format!(
                "latency     {median} median, {worst} worst{what} (baseline: {baseline})"
            ));
        }
        if let Some(NoticeableFault { break_seconds, loss_ratio }) = past.noticeable {
            lines.push(format!(
                "detectable  interruptions of {break_seconds:.0} s or {} packet loss; smaller faults may be missed",
                format::percent(loss_ratio * 100.0, 1)
            ));
        }
        // These lines are about the direction that failed.
        let (others, [from, to]) = match &past.reverse_others {
            Some(others) if measured.failing_seconds == Some(0.0) => {
                (Some(others), [target, source])
            }
            _ => (past.others.as_ref(), [source, target]),
        };
        if let Some(of) = others {
            let counts = [
                (of.reached_target, of.missed_target, String::new(), format!(" reached {to}")),
                (
                    of.reached_by_source,
                    of.missed_by_source,
                    format!("{from} reached "),
                    String::new(),
                ),
            ];
            for (reached, missed, before, after) in counts.iter().filter(|of| of.0 + of.1 > 0) {
                let (at, all) = (time(&of.at), reached + missed);
                lines.push(format!(
                    "others      {at}  {before}{reached} of {all} other nodes{after}"
                ));
            }
        }
        for change in changes.iter().take(CHANGES_MAX) {
            let state = match &change.failure {
                Some(failure) => format!("failed: {failure}"),
                None => "recovered".to_owned(),
            };
            let (at, source, target) = (time(&change.at), &change.source, &change.target);
            lines.push(format!("change      {at}  {source} → {target} {state}"));
        }
        if changes.len() > CHANGES_MAX {
            lines.push(format!(
                "change      {} more (--json lists them all)",
                changes.len() - CHANGES_MAX
            ));
        }
        for incident in past.incidents.iter().take(CHANGES_MAX) {
            let what =
                if incident.headline.is_empty() { &incident.summary } else { &incident.headline };
            lines.push(
                Fact::of_incident(
                    [&incident.since, &incident.id, what],
                    incident.closed_at.as_deref(),
                )
                .to_string(),
            );
        }
        if let Some(more @ 1..) = past.incidents.len().checked_sub(CHANGES_MAX) {
            lines.push(format!("incident    {more} more (--json lists them all)"));
        }
        lines.extend(Fact::of_breaks(&past.breaks).iter().map(Fact::to_string));
        for mark in &past.marks {
            let text = mark.text.as_deref().unwrap_or_default();
            lines.push(format!("mark        {}  {text}", time(&mark.at)));
        }
        for gap in &past.gaps {
            lines.push(format!("no data     {} to {}", time(&gap.from), time(&gap.to)));
        }
        for missing in &past.unanswered {
            lines.push(format!("missing     {}", missing.why));
        }
        for PairOnNetwork { name, measured, .. } in &past.networks {
            let Some(PastMeasured { attempts, failures, .. }) = measured else { continue };
            let probes = format::count(*attempts as usize, "probe");
            lines.push(format!(
                "network     {name}: {probes}, {failures} failed. For details, add --network {name}"
            ));
        }
        lines.extend(past.away.iter().map(|away| format!("note        {away}")));
        lines.push(format!("dashboard   {}", self.page));
        lines.iter().map(|line| printable(line)).collect()
    }
}

/// The URL at which the page shows the pair: during its first break, or in the middle of the period.
fn page(server: &str, past: &PairHistory) -> String {
    let wall = |text: &str| when::parse(text, Wall::from_unix_millis(0)).ok();
    let (from, to) = (wall(&past.from), wall(&past.to));
    let middle = from
        .zip(to)
        .map(|(from, to)| Wall::from_unix_millis(from.unix_millis().midpoint(to.unix_millis())));
    let text = |at: Wall, fraction: u64| {
        let fraction = if fraction == 0 { String::new() } else { format!(".{fraction:03}") };
        format!("{}{fraction}Z", when::date_time(at).replace(' ', "T"))
    };
    // At the full second before the failure, the pair still worked.
    let failed = past.others.as_ref().and_then(|others| wall(&others.at));
    let failed = failed.map(|at| text(at, at.unix_millis() % 1_000));
    let at = failed.or(middle.map(|at| text(at, 0)));
    let parameters =
        [("at", at.as_deref()), ("source", Some(&*past.source)), ("target", Some(&*past.target))];
    query(&format!("{server}/"), &parameters)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_link_shows_the_pair_while_it_fails() {
        let past = include_str!("../../../api/tests/golden/history.json");
        let mut past: PairHistory = serde_json::from_str(past).unwrap();
        past.others.as_mut().unwrap().at = "2026-12-22T02:44:11.060Z".to_owned();
        let link = "http://bot/?at=2026-12-22T02%3A44%3A11.060Z&source=duck&target=goose";
        assert_eq!(page("http://bot", &past), link);
    }
}
