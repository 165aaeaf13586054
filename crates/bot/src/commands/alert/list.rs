//! `canary-bot alert list`: each receiver's open alerts and recent notifications.

use std::io::{self, Write};
use std::process::ExitCode;

use canary_client::Reply;
use canary_client::local_bot::Access;
use canary_insight::Effect;
use canary_queries::json::{
    AlertMessage, Alerts, FailedDelivery, OpenAlert, ReceiverAlerts, UnsentAlert,
};
use clap::{ArgMatches, Command};

use crate::args::{form_args, server_args};
use crate::error::RunError;
use crate::invocation::{form, print, request, room, server};
use crate::render::list::{Form, List, or_dash};
use crate::text::{escaped, printable};

/// A table has at most so many messages of a receiver, and as many faults without one.
const SHOWN_MAX: usize = 20;

pub(super) fn command() -> Command {
    Command::new("list")
        .about(
            "List each receiver's open alerts and recent notifications, and explain any \
             that were held back",
        )
        .args(form_args())
        .args(server_args())
        .after_help("Exit codes: 0 success, 1 the request to the bot failed, 2 usage error.")
}

pub(super) fn run(matches: &ArgMatches) -> Result<ExitCode, RunError> {
    let server = server(matches, Access::Read)?;
    let Reply { shape, json }: Reply<Alerts> = request(server.reply(Alerts::PATH))?;
    print(|out| match form(matches) {
        Form::Json => writeln!(out, "{}", escaped(&format!("{json:#}"))),
        Form::Plain => write_lines(&shape, out),
        Form::Table => write_tables(&shape, out),
    })?;
    Ok(ExitCode::SUCCESS)
}

/// One table about a receiver.
struct Section {
    /// Begins each line of the plain form.
    word: &'static str,
    title: &'static str,
    columns: &'static [&'static str],
    rows: Vec<Vec<String>>,
}

fn sections(receiver: &ReceiverAlerts, alerts: &Alerts) -> [Section; 3] {
    let messages = alerts.messages.iter().rev().filter(|of| of.receiver == receiver.receiver);
    [
        Section {
            word: "open",
            title: "Open alerts",
            columns: &["SENT (UTC)", "ID", "SEVERITY", "BY", "WHAT"],
            rows: receiver.open.iter().cloned().map(open_row).collect(),
        },
        Section {
            word: "unsent",
            title: "Not sent",
            columns: &["STARTED (UTC)", "INCIDENT", "SEVERITY", "REASON", "WHAT"],
            rows: receiver.unsent.iter().cloned().map(unsent_row).collect(),
        },
        Section {
            word: "message",
            title: "Recent notifications",
            columns: &["AT (UTC)", "ID", "SEVERITY", "BY", "WHAT"],
            rows: messages.cloned().map(message_row).collect(),
        },
    ]
}

fn open_row(alert: OpenAlert) -> Vec<String> {
    let OpenAlert { id, severity, mut headline, joined, sent_at, sender, .. } = alert;
    if !joined.is_empty() {
        headline += &format!("; also down: {}", joined.join(", "));
    }
    vec![seconds(&sent_at), id, or_dash(severity), or_dash(sender), headline]
}

fn unsent_row(alert: UnsentAlert) -> Vec<String> {
    let UnsentAlert { incident, subject, severity, since, reason, detail } = alert;
    let since = or_dash(since.as_deref().map(seconds));
    vec![since, or_dash(incident), severity, reason, format!("{subject}; {detail}")]
}

fn message_row(message: AlertMessage) -> Vec<String> {
    let AlertMessage { id, effect, severity, headline, sender, at, .. } = message;
    // A test or a reminder belongs to no alert.
    if [Effect::Tested, Effect::Reminded].iter().any(|other| other.as_str() == effect) {
        return vec![
            seconds(&at),
            or_dash(None),
            or_dash(None),
            sender,
            format!("{effect}: {headline}"),
        ];
    }
    vec![seconds(&at), id, severity, sender, format!("{effect}: {headline}")]
}

/// A time of the API without its fraction and its zone.
fn seconds(time: &str) -> String {
    time.split('.').next().unwrap_or(time).replace('T', " ")
}

fn write_lines(alerts: &Alerts, out: &mut impl Write) -> io::Result<()> {
    for receiver in &alerts.receivers {
        for Section { word, rows, .. } in sections(receiver, alerts) {
            for row in rows {
                let cells = [&receiver.receiver].into_iter().chain(&row).map(|of| printable(of));
                writeln!(out, "{word}\t{}", Vec::from_iter(cells).join("\t"))?;
            }
        }
    }
    Ok(())
}

fn write_tables(alerts: &Alerts, out: &mut impl Write) -> io::Result<()> {
    if alerts.receivers.iter().all(|receiver| receiver.options.is_none()) {
        writeln!(
            out,
            "This bot has no --alert-url, so it can't tell why a fault wasn't sent. Query a bot \
             that has one.\n"
        )?;
    }
    for receiver in &alerts.receivers {
        write_heading(receiver, out)?;
        for Section { title, columns, rows, .. } in sections(receiver, alerts) {
            match rows.len() {
                0 => continue,
                1..=SHOWN_MAX => writeln!(out, "{title}:")?,
                all => writeln!(out, "{title} ({SHOWN_MAX} of {all}; --plain shows all):")?,
            }
            let table = List::of(columns, rows.into_iter().take(SHOWN_MAX), Vec::new());
            table.write(Form::Table, room(), out)?;
            writeln!(out)?;
        }
    }
    let watchdog =
        alerts.watchdog.as_ref().map_or("this bot has no --watchdog-url", |of| &of.summary);
    writeln!(out, "Watchdog: {}.", printable(watchdog))
}

fn write_heading(receiver: &ReceiverAlerts, out: &mut impl Write) -> io::Result<()> {
    let ReceiverAlerts { receiver, options, open, unsent, failures, dropped } = receiver;
    let mut text = format!("== {receiver}: {} open", open.len());
    if options.is_some() {
        text += &format!(", {} not sent", unsent.len());
    }
    if *dropped > 0 {
        text += &format!(", {dropped} never delivered");
    }
    let mut lines = vec![text];
    lines.extend(options.as_ref().map(|options| format!("Options: {options}")));
    if let [first, others @ ..] = &failures[..] {
        let more =
            if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
        let FailedDelivery { node, failure, at } = first;
        let at = at.as_ref().map(|at| format!(" at {} UTC", seconds(at).trim_end_matches('Z')));
        let at = at.unwrap_or_default();
        lines.push(format!("The last delivery failed on {node} ({failure}{at}){more}."));
    }
    for line in lines {
        writeln!(out, "{}", printable(&line))?;
    }
    writeln!(out)
}
