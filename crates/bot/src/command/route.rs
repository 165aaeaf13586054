//! `canary-bot route`: where packets end between two nodes.

use std::io::{self, Write};

use serde_json::Value;
use unicode_width::UnicodeWidthStr as _;

use crate::client::{AskError, Server, query};
use crate::command::list::{duration, meant, node_names};
use crate::command::status::{array, escaped, text, time};
use crate::render::short_names::folded;

/// The traces that are shown side by side: the heading, the direction and the trace.
const COLUMNS: [(&str, &str, &str); 4] = [
    ("there", "there", "now"),
    ("there before", "there", "before"),
    ("back", "back", "now"),
    ("back before", "back", "before"),
];
/// The spaces between two columns.
const GAP: usize = 2;

/// The route between two nodes, in both directions.
#[derive(Debug)]
pub(crate) struct PairRoute {
    answer: Value,
}

impl PairRoute {
    /// Asks a bot for the route. Both nodes trace it for the answer.
    pub(crate) async fn of(
        server: &Server,
        [source, target]: [String; 2],
    ) -> Result<Self, AskError> {
        let nodes = node_names(server).await?;
        let (source, target) = (meant(&nodes, source)?, meant(&nodes, target)?);
        let parameters = [("source", Some(&*source)), ("target", Some(&*target))];
        let answer = server.get(&query("/api/v2/route", &parameters)).await?;
        match answer["answer"].is_string() {
            true => Ok(Self { answer }),
            false => Err(AskError::Answer(server.url())),
        }
    }

    /// Whether packets arrive in both directions. `None` if a direction was not traced, and the other
    /// one does not fail.
    pub(crate) fn works(&self) -> Option<bool> {
        let ends = ["there", "back"].map(|way| self.answer[way]["now"]["end"].as_str());
        if ends.iter().flatten().any(|end| *end != "reached") {
            return Some(false);
        }
        ends.iter().all(Option::is_some).then_some(true)
    }

    /// Writes JSON for programs.
    pub(crate) fn write_json(&self, out: &mut impl Write) -> io::Result<()> {
        writeln!(out, "{}", escaped(&format!("{:#}", self.answer)))
    }

    /// Writes text for people. On a terminal, lines have at most `room` columns.
    pub(crate) fn write(&self, room: Option<usize>, out: &mut impl Write) -> io::Result<()> {
        let answer = &self.answer;
        let (source, target) = (text(&answer["source"]), text(&answer["target"]));
        let mut lines = vec![text(&answer["answer"]), String::new()];
        for (heading, way, when) in COLUMNS {
            let trace = &answer[way][when];
            let problem = &answer[way]["problem"];
            let (from, to) = if way == "there" { (&source, &target) } else { (&target, &source) };
            let label = format!("{heading:14}");
            if trace.is_object() {
                // A comparison may have another node of the same zone as its target.
                let to = if when == "now" { to.clone() } else { text(&trace["target"]) };
                lines.push(format!(
                    "{label}{from} → {to}  {} UTC, from port {}{}",
                    time(&trace["at"]),
                    trace["source_port"],
                    match () {
                        () if trace["others_work"] == true => ", which fails while others work",
                        () if trace["is_of_failure"] == true => ", with which a probe failed",
                        () => "",
                    }
                ));
            }
            if when == "now" && problem.is_string() {
                let problem = text(problem);
                lines.push(format!("{label}{from} → {to}  no new trace: {problem}"));
            }
        }
        out.write_all(folded(&lines.join("\n"), room).as_bytes())?;
        writeln!(out)?;
        let columns = self.columns();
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

    /// A column with the numbers of the hops, and one for each trace. The last row has the ends.
    fn columns(&self) -> Vec<Vec<String>> {
        let traces = COLUMNS.map(|(heading, way, when)| (heading, &self.answer[way][when]));
        let traces = traces.into_iter().filter(|(_, trace)| trace.is_object());
        let traces: Vec<_> =
            traces.map(|(heading, trace)| (heading, trace, array(&trace["hops"]))).collect();
        let Some(count) = traces.iter().map(|(.., hops)| hops.len()).max() else {
            return Vec::new();
        };
        let numbers = (1..=count).map(|number| number.to_string());
        let numbers = ["hop".to_owned()].into_iter().chain(numbers).chain(["end".to_owned()]);
        let column = |(heading, trace, hops): (&str, &Value, &[Value])| {
            let mut column = vec![heading.to_owned()];
            column.extend(hops.iter().map(hop));
            column.resize(count + 1, String::new());
            column.push(end(trace));
            column
        };
        [numbers.collect()].into_iter().chain(traces.into_iter().map(column)).collect()
    }
}

fn hop(hop: &Value) -> String {
    match hop["rtt_seconds"].as_f64() {
        Some(rtt) => format!("{} {}", text(&hop["address"]), duration(rtt)),
        None => "no answer".to_owned(),
    }
}

/// How a trace ended.
fn end(trace: &Value) -> String {
    let by = || text(&trace["end_address"]);
    match trace["end"].as_str() {
        Some("reached") => "arrives".to_owned(),
        Some("refused") => "refused".to_owned(),
        Some("rejected") => format!("rejected by {}", by()),
        Some("unreachable") => format!("no way from {}", by()),
        Some("loop") => "a loop".to_owned(),
        _ => "no answer".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_route_works_only_if_both_directions_were_traced_and_arrive() {
        let way = |end: &str| json!({ "now": { "end": end } });
        let untraced = || json!({ "problem": "its bot did not answer" });
        let table = [
            (way("reached"), way("reached"), Some(true)),
            (way("reached"), way("silent"), Some(false)),
            (way("reached"), untraced(), None),
            (untraced(), way("refused"), Some(false)),
            (untraced(), untraced(), None),
        ];
        for (there, back, works) in table {
            let route = PairRoute { answer: json!({ "there": there, "back": back }) };
            assert_eq!(route.works(), works, "{:#}", route.answer);
        }
    }
}
