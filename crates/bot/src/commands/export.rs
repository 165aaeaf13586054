//! `canary-bot export`: one incident as an HTML file.

use std::io::{self, Write as _};
use std::process::ExitCode;

use canary_client::local_bot::Access;
use canary_net::url::{encoded, query};
use clap::{Arg, ArgMatches, Command};

use crate::args::{TIME_FORMS, at, network_args};
use crate::error::RunError;
use crate::invocation::{chosen, node_name, print, request, server};
use crate::text::printable;

pub(super) fn command() -> Command {
    let id = "ID of an incident or alert, or the name of a node or service check to export \
        its latest incident";
    Command::new("export")
        .about("Export an incident as an HTML file, for example to send to a provider")
        .arg(Arg::new("id").required(true).value_name("INCIDENT").help(id))
        .arg(at().help(format!(
            "Export the latest matching incident that had started by this time, {TIME_FORMS}"
        )))
        .args(network_args())
        .after_help(
            "Examples:\n  canary-bot export 42ceebe991fc33d1 > incident.html\n  \
             canary-bot export db-2 > incident.html",
        )
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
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
