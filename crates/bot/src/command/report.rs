//! `canary-bot report`: how good the network was in a period.

use std::io::{self, IsTerminal as _, Write};
use std::time::Duration;

use canary_api::json::{NetworkReport, ReportDirection, ReportIncident, ReportProgress};
use canary_core::check_path::packet_loss;
use canary_history::when;
use serde::Deserialize as _;
use serde_json::Value;

use crate::client::{AskError, Reply, Server};
use crate::command::list::{meant, node_names};
use crate::render::short_names::folded;
use crate::text::{break_lines, duration, escaped, incident_line, printable, time};
use crate::url::query;

/// The most incidents that are listed. `--json` has all.
const INCIDENTS_MAX: usize = 20;
/// Enough for one lost packet among ten billion.
const DECIMALS_MAX: usize = 8;

/// A report of a bot.
#[derive(Debug)]
pub(crate) struct Report(Reply<NetworkReport>);

impl Report {
    /// Requests a report. `period` has the parameters of its time. A terminal shows the progress.
    pub(crate) async fn of(
        server: &Server,
        sides: [Option<String>; 2],
        period: [(&str, Option<&str>); 3],
    ) -> Result<Self, AskError> {
        let nodes = node_names(server).await?;
        let [source, target] =
            sides.map(|side| side.map(|name| meant(&nodes, name.clone()).unwrap_or(name)));
        let sides = [("source", source.as_deref()), ("target", target.as_deref())];
        let path = query("/api/v2/report", &[&sides[..], &period].concat());
        let (mut json, is_watched) = (Value::Null, io::stderr().is_terminal());
        let show = |line: &str| drop(is_watched.then(|| write!(io::stderr(), "\r{line:<30}\r")));
        // So many bytes are known to end no event.
        let mut searched = 0;
        let read = |text: &mut Vec<u8>| {
            while let Some(end) = text[searched..].windows(2).position(|two| two == b"\n\n") {
                let event: Vec<_> = text.drain(..std::mem::take(&mut searched) + end + 2).collect();
                if let Some(data) = event.strip_prefix(b"event: report\ndata: ") {
                    json = serde_json::from_slice(data).unwrap_or_default();
                } else if let Some(data) = event.strip_prefix(b"event: progress\ndata: ")
                    && let Ok(ReportProgress { done, all }) = serde_json::from_slice(data)
                {
                    show(&format!(
                        "reading the history: {:.0} %",
                        100.0 * done as f64 / all as f64
                    ));
                }
            }
            searched = text.len().saturating_sub(1);
        };
        let followed = server.follow(&path, "text/event-stream", read).await;
        show("");
        followed?;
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
        let lines: Vec<_> = self.lines().iter().map(|line| printable(line)).collect();
        writeln!(out, "{}", folded(&lines.join("\n"), room))
    }

    /// The incidents and the worst pair. They come first, because an average hides them.
    fn trouble_lines(&self) -> Vec<String> {
        let report @ NetworkReport { incidents, .. } = &self.0.shape;
        if self.is_unknown() && incidents.is_empty() {
            return Vec::new();
        }
        let unseen = if report.incident_gaps.is_empty() {
            ""
        } else {
            "; this bot did not record the whole period"
        };
        let mut lines = vec![format!("incidents   {}{unseen}", incidents.len())];
        let mut worst: Vec<_> = incidents.iter().take(INCIDENTS_MAX).collect();
        worst.sort_by_key(|incident| &incident.since);
        for ReportIncident { id, severity, since, closed_at, headline, planned, .. } in worst {
            let what =
                format!("{}: {headline}", planned.as_ref().map_or(&**severity, |_| "planned"));
            lines.push(incident_line([since, id, &what], closed_at.as_deref()));
        }
        if incidents.len() > INCIDENTS_MAX {
            lines.push(format!(
                "incident    {} more; --json has all",
                incidents.len() - INCIDENTS_MAX
            ));
        }
        if let Some(pair) = report.worst_pair.as_ref().filter(|_| report.pairs > 1) {
            lines.push(format!("worst pair  {}", pair.summary));
        }
        lines.push(String::new());
        lines
    }

    fn lines(&self) -> Vec<String> {
        let report @ NetworkReport { source, target, pairs, incidents, .. } = &self.0.shape;
        let between = match source == target {
            true if source.contains('=') => format!("within {source}"),
            true => format!("between {source}"),
            false => format!("between {source} and {target}"),
        };
        let length = |seconds: f64| match seconds > 0.0 && seconds < 1.0 {
            true => "less than 1 s".to_owned(),
            false => when::length(Duration::try_from_secs_f64(seconds.round()).unwrap_or_default()),
        };
        let measured = percent(report.measured_ratio, 1);
        let mut first = match report.availability_ratio.map(|ratio| percent(ratio, 3)) {
            Some(share) if report.check.is_some() => format!(
                "{target} was available to {source} for {share} of the measured time. {measured} of the period was measured."
            ),
            Some(share) => format!(
                "The network {between} was available for {share} of the measured time. {measured} of the period was measured."
            ),
            None => format!("Unknown: there is no record of the network {between} in this period."),
        };
        // No probe fails towards a host that only dials out, and its own results stop with it.
        let is_one_way = report.directions.iter().any(|way| way.not_required);
        if is_one_way && !incidents.is_empty() && !self.is_unknown() && report.measured_ratio < 1.0
        {
            first += " The rest may be an outage of a host that only dials out: see the incidents.";
        }
        let mut lines = self.trouble_lines();
        lines.push(first);
        // An older bot sends no note.
        lines.extend(report.note.as_deref().or(report.explain_availability()).map(str::to_owned));
        lines.push(String::new());
        lines.push(format!("time        {} to {} UTC", time(&report.from), time(&report.to)));
        lines.push(match &report.check {
            Some(check) => format!("check       {check}, measured by {pairs} of these nodes"),
            None => format!("pairs       {pairs} (both directions count as one)"),
        });
        lines.extend(report.away.iter().map(|away| format!("copies      {away}")));
        if self.is_unknown() {
            return lines;
        }
        let (down, any) = (length(report.down_seconds), length(report.any_down_seconds as f64));
        lines.push(match pairs {
            1 => format!("down        {down}"),
            _ if report.check.is_some() => {
                format!("down        {down} for each node, on average; at least one for {any}")
            }
            _ => {
                format!("down        {down} for each pair, on average; at least one pair for {any}")
            }
        });
        if report.break_seconds > 0.0 {
            let each = if *pairs == 1 { "" } else { " for each pair, on average" };
            lines.push(format!(
                "stalled     {} more in short breaks{each}",
                duration(report.break_seconds)
            ));
        }
        if report.planned_down_seconds > 0.0 {
            lines.push(format!(
                "planned     {} down during silences, not counted",
                length(report.planned_down_seconds)
            ));
        }
        if let Some((median, worst)) = report.median_seconds.zip(report.worst_seconds) {
            lines.push(format!(
                "latency     {} median, {} worst{}",
                duration(median),
                duration(worst),
                if report.server.is_some() { " for a round trip" } else { "" }
            ));
        }
        for (label, time) in [("look-up", &report.look_up), ("server", &report.server)] {
            if let Some(time) = time {
                let [median, worst] = [time.median_seconds, time.worst_seconds].map(duration);
                lines.push(format!("{label:<11} {median} median, {worst} worst"));
            }
        }
        for way @ ReportDirection { source, target, lost_packets, .. } in &report.directions {
            let ratio = if report.check.is_some() {
                way.loss_ratio.map(packet_loss)
            } else {
                way.loss_ratio
            };
            let share = ratio.map(|ratio| percent(ratio, 3));
            let lost = share.map(|share| format!("{lost_packets} lost ({share})"));
            let lost = lost.as_deref().unwrap_or("loss not known");
            let probes = match way.not_required {
                true => "only answers, because this direction is not required".to_owned(),
                false => format!(
                    "{} probes, {} failed, {} retransmitted",
                    way.attempts, way.failures, way.retransmissions
                ),
            };
            lines.push(format!("packets     {source} → {target}: {lost}; {probes}"));
        }
        lines.extend(break_lines(&report.breaks));
        for notice in report.notices.iter().rev().take(INCIDENTS_MAX).rev() {
            lines.push(format!("notice      {}  {}", time(&notice.since), notice.summary));
        }
        lines.push(format!("counting    {}", report.counting));
        lines
    }
}

/// A share with so many decimals. Only the whole is 100 %, and a tiny share gets more decimals.
fn percent(ratio: f64, mut decimals: usize) -> String {
    if ratio > 0.0 {
        decimals = decimals.max((-(ratio * 100.0).log10()).ceil() as usize).min(DECIMALS_MAX);
    }
    let below = 100.0 - 0.1_f64.powi(decimals as i32);
    format!("{:.decimals$} %", if ratio < 1.0 { (ratio * 100.0).min(below) } else { 100.0 })
}
