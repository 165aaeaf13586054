//! `canary-bot incidents`: open and recent incidents, one per line.

use std::io::Write as _;
use std::process::ExitCode;

use canary_client::local_bot::Access;
use canary_client::{AskError, Client, Reply};
use canary_daemon::log;
use canary_net::url::query;
use canary_queries::json::{Incident, Incidents};
use canary_queries::words::{lasted, time};
use clap::{ArgMatches, Command};

use crate::args::{form_args, network_args, option, period};
use crate::error::RunError;
use crate::invocation::{chosen, form, print, request, room, server};
use crate::render::list::{Form, List, entries};

/// The period that is listed unless the user gives one.
const DEFAULT_FROM: &str = "-24h";
const COLUMNS: [&str; 5] = ["ID", "STARTED (UTC)", "DURATION", "SEVERITY", "WHAT"];

pub(super) fn command() -> Command {
    let state = option("state", "STATE", "Only show incidents in this state");
    Command::new("incidents")
        .about("List open and recent incidents")
        .args(network_args())
        .args(form_args())
        .arg(state.value_parser(["open", "closed"]))
        .args(period())
        .after_help(
            "By default, the list covers the last 24 hours. Open incidents come first, and each \
             incident is shown at its worst. Use status to see the evidence for an open one.\n\n\
             Examples:\n  canary-bot incidents\n  \
             canary-bot incidents --from -7d --state closed\n\n\
             Exit codes: 0 success, even with open incidents, 1 the request to the bot failed, \
             2 usage error.",
        )
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let server = server(matches, Access::Read)?;
    let state = chosen(matches, "state");
    let period = [chosen(matches, "from"), chosen(matches, "to")];
    let IncidentList { list, has_gaps } = request(IncidentList::fetch(&server, state, period))?;

    let form = form(matches);
    if form == Form::Table && list.is_empty() {
        let state = state.map(|state| format!("{state} ")).unwrap_or_default();
        let when = if period == [None; 2] { "the last 24 hours" } else { "this period" };
        print(|out| writeln!(out, "No {state}incidents in {when}."))?;
    } else {
        print(|out| list.write(form, room(), out))?;
    }
    if has_gaps {
        let warning = "this bot has no record of part of this period, so incidents may be missing";
        log::say(format!("canary-bot: {warning}"));
    }
    Ok(ExitCode::SUCCESS)
}

/// The incidents that were open at some time in a period.
struct IncidentList {
    /// Open incidents come first, and within each state the newest.
    list: List,
    /// Whether the bot has no record of part of the period, so that incidents may be missing.
    has_gaps: bool,
}

impl IncidentList {
    async fn fetch(
        server: &Client,
        state: Option<&str>,
        [from, to]: [Option<&str>; 2],
    ) -> Result<Self, AskError> {
        let from = if to.is_none() { from.or(Some(DEFAULT_FROM)) } else { from };
        let path = query("/api/v2/incidents", &[("state", state), ("from", from), ("to", to)]);
        let Reply { shape: Incidents { incidents, gaps, .. }, json } = server.reply(&path).await?;

        let mut listed: Vec<_> = incidents.into_iter().zip(entries(json, "incidents")).collect();
        // All timestamps have the same format, so they sort correctly as text.
        listed.sort_by_key(|(incident, _)| (incident.closed_at.is_none(), incident.since.clone()));
        let (incidents, entries): (Vec<_>, _) = listed.into_iter().rev().unzip();
        Ok(Self {
            list: List::of(&COLUMNS, incidents.into_iter().map(row), entries),
            has_gaps: gaps.is_some_and(|gaps| !gaps.is_empty()),
        })
    }
}

fn row(incident: Incident) -> Vec<String> {
    // Early releases send no headline.
    let mut what = if incident.headline.is_empty() { incident.summary } else { incident.headline };
    if incident.planned.is_some() {
        what += " (silenced)";
    }
    let duration = lasted(&incident.since, incident.closed_at.as_deref());
    vec![incident.id, time(&incident.since), duration, incident.severity, what]
}
