//! `canary-bot report`: how good the network was in a period.

use std::io;
use std::io::{IsTerminal as _, Write};

use canary_client::{AskError, Client, Reply};
use canary_insight::format;
use canary_net::url::query;
use canary_queries::json::{NetworkReport, ReportProgress};
use canary_queries::words::ReportWords;
use serde::Deserialize as _;
use serde_json::Value;

use crate::render::list::{meant, node_names};
use crate::render::short_names::folded;
use crate::text::{escaped, printable};

const PATH: &str = "/api/v2/report";

/// A report of a bot.
#[derive(Debug)]
pub(crate) struct Report(Reply<NetworkReport>);

impl Report {
    /// Requests a report. `period` has the parameters of its time.
    pub(crate) async fn of(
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
    pub(crate) fn is_unknown(&self) -> bool {
        self.0.shape.availability_ratio.is_none()
    }

    pub(crate) fn write_json(&self, out: &mut impl Write) -> io::Result<()> {
        writeln!(out, "{}", escaped(&format!("{:#}", self.0.json)))
    }

    pub(crate) fn write_csv(&self, out: &mut impl Write) -> io::Result<()> {
        out.write_all(self.0.shape.csv().as_bytes())
    }

    /// Writes text for people. On a terminal, lines have at most `room` columns.
    pub(crate) fn write(&self, room: Option<usize>, out: &mut impl Write) -> io::Result<()> {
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
pub(crate) async fn printable_report(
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
