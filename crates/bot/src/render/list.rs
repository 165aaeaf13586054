//! The data of a bot as a table for people, as lines for scripts, or as JSON.

use std::collections::BTreeSet;
use std::io;
use std::io::Write;

use canary_client::{AskError, Client, Reply};
use canary_core::limits::{CHECK_INTERVAL, CHECK_LOSS_WINDOW};
use canary_insight::format;
use canary_insight::format::no_ping_reply;
use canary_net::url::query;
use canary_queries::json::{
    Check, CheckOnNode, Checks, Event, Events, Incidents, Measured, Node, Nodes, Pair, Pairs,
};
use comfy_table::{CellAlignment, ColumnConstraint, ContentArrangement, Table, presets};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use unicode_width::UnicodeWidthStr;

use crate::render::short_names;
use crate::render::short_names::{Names, folded};
use crate::text::{escaped, or_unknown, printable, summary};

/// How to write a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Form {
    /// Columns under a header.
    Table,
    /// Columns separated by tabs, without a header.
    Plain,
    /// The entries as the API returns them.
    Json,
}

/// Entries as rows of text, and as the API returned them.
#[derive(Debug, Default)]
pub(crate) struct List {
    columns: &'static [&'static str],
    rows: Vec<Vec<String>>,
    entries: Vec<Value>,
    /// The nodes that the texts name, in addition to those in columns of names.
    mentioned: Vec<String>,
}

/// Columns with names of nodes. The names are shortened if the table is wider than the terminal.
const NAMES: [&str; 3] = ["NAME", "SOURCE", "TARGET"];
/// The smallest width of a name, and of a text that continues in the next line.
const NAME_MIN: usize = 12;
const TEXT_MIN: usize = 16;
/// A longer word of a text may be split.
const WORD_MAX: usize = 32;
/// People do not feel a look-up of fewer seconds.
const LOOK_UP_SHOWN_FROM: f64 = 0.2;
/// An error such as "timeout" is clearer beside each node.
const SHORT_ERROR_MAX: usize = 24;
/// The spaces between two columns.
const GAP: usize = 2;
/// The column with the direction of delay and of lost packets. Only a table has it, and only if a
/// pair has an entry: scripts rely on the number of columns.
const DIRECTION: &str = "BY DIRECTION";
/// Columns with numbers, which are aligned to the right.
const NUMBERS: [&str; 5] = ["TOTAL", "REQUEST", "JITTER", "FAILURES", "AGE"];

impl List {
    /// A list with a row for each entry.
    pub(crate) fn of(
        columns: &'static [&'static str],
        rows: impl Iterator<Item = Vec<String>>,
        entries: Vec<Value>,
    ) -> Self {
        let rows = rows.map(|row| row.iter().map(|cell| printable(cell)).collect()).collect();
        Self { columns, rows, entries, ..Self::default() }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// All nodes, or those in a state.
    pub(crate) async fn nodes(server: &Client, state: Option<&str>) -> Result<Self, AskError> {
        let (nodes, entries) = nodes(server, state).await?;
        let row = |node: Node| {
            let labels: Vec<_> =
                node.labels.iter().map(|(key, label)| format!("{key}={label}")).collect();
            let published = node.row_age_seconds.filter(|_| !node.is_self);
            vec![
                node.name,
                node.state,
                node.target,
                node.reached.as_ref().map_or_else(|| "this bot".to_owned(), reached),
                or_dash(published.map(|age| format!("{} ago", format::age(age)))),
                or_dash(node.version),
                labels.join(","),
            ]
        };
        let columns = &["NAME", "STATE", "ADDRESS", "REACHED IN", "PUBLISHED", "RELEASE", "LABELS"];
        Ok(Self::of(columns, nodes.into_iter().map(row), entries))
    }

    /// All pairs, or those that match the filters.
    pub(crate) async fn pairs(
        server: &Client,
        filters: &[(&str, Option<&str>); 3],
        form: Form,
    ) -> Result<Self, AskError> {
        let split = |page: Pairs| (page.pairs, page.next_page_token);
        let (mut pairs, mut entries) = all(server, "pairs", filters, split).await?;
        if entries.is_empty() && filters.iter().any(|(key, name)| *key != "state" && name.is_some())
        {
            // A list shows names without their domain, so such a name is accepted here, too.
            let nodes = node_names(server).await?;
            let mut whole = filters.map(|(key, value)| (key, value.map(str::to_owned)));
            for (_, name) in whole.iter_mut().filter(|(key, _)| *key != "state") {
                *name = name.take().map(|name| meant(&nodes, name)).transpose()?;
            }
            let whole = whole.each_ref().map(|(key, value)| (*key, value.as_deref()));
            if whole != *filters {
                (pairs, entries) = all(server, "pairs", &whole, split).await?;
            }
        }
        let mut incidents = Vec::new();
        if form == Form::Table {
            incidents = server.get::<Incidents>("/api/v2/incidents?state=open").await?.incidents;
        }
        let row = |Pair { source, target, measured }| {
            let time = |seconds: Option<f64>| or_dash(seconds.map(format::latency));
            let is_degraded =
                measured.state == "ok" && incidents.iter().any(|of| of.degrades(&source, &target));
            vec![
                source,
                target,
                if is_degraded { "degraded".to_owned() } else { state(&measured) },
                time(measured.rtt_seconds),
                time(measured.request_seconds),
                time(measured.jitter_seconds),
                or_dash(measured.loss_ratio.map(|ratio| failed_probes(ratio, form))),
                or_dash(measured.age_seconds.map(format::age)),
                by_direction(&measured),
            ]
        };
        let columns = &[
            "SOURCE", "TARGET", "STATE", "TOTAL", "REQUEST", "JITTER", "FAILURES", "AGE", DIRECTION,
        ];
        Ok(Self::of(columns, pairs.into_iter().map(row), entries))
    }

    /// The checks of services outside the mesh.
    pub(crate) async fn checks(server: &Client, form: Form) -> Result<Self, AskError> {
        let Reply { shape: Checks { checks }, json } = server.reply("/api/v2/checks").await?;
        let row = |check: &Check| {
            let Check { ok, failed, .. } = check;
            let hosts = or_dash((ok + failed > 0).then(|| format!("{ok} of {}", ok + failed)));
            let failure = |result: &CheckOnNode| {
                let how = match result.status {
                    Some(status) => format!("status {status}"),
                    None if check.kind == "closed" => "open".to_owned(),
                    None if form == Form::Table && is_ping_timeout(check, result) => {
                        no_ping_reply()
                    }
                    None => or_unknown(result.reason.as_deref().or(result.failure.as_deref())),
                };
                (result.node.clone(), how)
            };
            let failed = check.results.iter().filter(|result| result.state == "failed");
            let mut what = nodes_with_errors(&Vec::from_iter(failed.map(failure)), form);
            if what.is_empty() {
                what = flaws(check).join("; ");
            } else if form == Form::Table && *ok > 0 {
                what = [flaws(check), vec![what]].concat().join("; ");
            }
            let mut state = check.state.replace('_', " ");
            let mut total = check.rtt_seconds;
            // Scripts rely on the released values of these columns.
            if form == Form::Table {
                state = check.impairment.clone().unwrap_or(state);
                total = check.total_seconds.or(total);
                if let Some((day, _)) =
                    check.certificate_expires_at.as_ref().and_then(|at| at.split_once('T'))
                {
                    let separator = if what.is_empty() { "" } else { "; " };
                    what += &format!("{separator}certificate expires {day}");
                }
            } else if let Some(word) = &check.impairment {
                what = if what.is_empty() { word.clone() } else { format!("{what}; {word}") };
            }
            vec![check.label(), state, hosts, or_dash(total.map(format::latency)), what]
        };
        let columns = &["CHECK", "STATE", "WORKS FOR", "TOTAL", "WHAT"];
        Ok(Self::of(columns, checks.iter().map(row), entries(json, "checks")))
    }

    /// The events after this one, and the number to use in the next request. With a period, its
    /// events come from the history.
    pub(crate) async fn events(
        server: &Client,
        after: u64,
        [from, to]: [Option<&str>; 2],
    ) -> Result<(Self, u64), AskError> {
        let after = after.to_string();
        let parameters =
            [("limit", Some("10000")), ("after", Some(&*after)), ("from", from), ("to", to)];
        let Reply { shape: Events { events, next_after }, json } =
            server.reply(&query("/api/v2/events", &parameters)).await?;
        let mut both: Vec<_> = events.into_iter().zip(entries(json, "events")).collect();
        // The bot numbers events when it learns of them. A mark of another bot may be older. All
        // times have the same form, so the order of their texts is that of time.
        both.sort_by(|(a, _), (b, _)| a.at.cmp(&b.at));
        let (events, entries): (Vec<Event>, _) = both.into_iter().unzip();
        let mentioned = events.iter().filter_map(|event| event.node.clone()).collect();
        let row = |Event { at, kind, node, failure, incident, text, .. }| {
            let what = [node, failure, incident.map(|incident| summary(&incident)), text];
            vec![at, kind, what.into_iter().flatten().collect::<Vec<_>>().join(": ")]
        };
        let list = Self::of(&["AT", "KIND", "WHAT"], events.into_iter().map(row), entries);
        Ok((Self { mentioned, ..list }, next_after))
    }

    /// Writes the whole list. On a terminal, a table has at most `room` columns.
    pub(crate) fn write(
        &self,
        form: Form,
        room: Option<usize>,
        out: &mut impl Write,
    ) -> io::Result<()> {
        match form {
            Form::Json => writeln!(out, "{}", escaped(&format!("{:#}", json!(self.entries)))),
            Form::Plain => {
                let columns = self.columns.strip_suffix(&[DIRECTION]).unwrap_or(self.columns).len();
                self.rows.iter().try_for_each(|row| writeln!(out, "{}", row[..columns].join("\t")))
            }
            Form::Table => self.table(room, out),
        }
    }

    /// Writes one line for each new entry. There is no header, and each JSON object takes one line.
    pub(crate) fn follow(
        &self,
        form: Form,
        room: Option<usize>,
        out: &mut impl Write,
    ) -> io::Result<()> {
        match form {
            Form::Json => self
                .entries
                .iter()
                .try_for_each(|entry| writeln!(out, "{}", escaped(&entry.to_string())))?,
            Form::Plain => self.write(form, None, out)?,
            Form::Table => {
                let lines = self.rows.iter().map(|row| format!("{}\n", row.join("  ")));
                out.write_all(folded(&lines.collect::<String>(), room).as_bytes())?;
            }
        }
        out.flush()
    }

    fn table(&self, room: Option<usize>, out: &mut impl Write) -> io::Result<()> {
        let is_wide = |columns: &[usize]| room.is_some_and(|room| self.width(columns, None) > room);
        let mut columns: Vec<usize> = (0..self.columns.len()).collect();
        let is_empty = |column: usize| self.rows.iter().all(|row| row[column].is_empty());
        columns.retain(|column| self.columns[*column] != DIRECTION || !is_empty(*column));
        if is_wide(&columns) {
            columns.retain(|column| !self.is_the_same_for_all(*column));
        }
        let names = match room.filter(|_| is_wide(&columns)) {
            Some(room) => self.names_in(&columns, room),
            None => Names::default(),
        };
        let mut table = Table::new();
        table
            .load_style(presets::NOTHING)
            .set_content_arrangement(ContentArrangement::Disabled)
            .set_header(columns.iter().map(|column| self.columns[*column]));
        for row in &self.rows {
            table.add_row(columns.iter().map(|column| self.shown(row, *column, &names)));
        }
        // Only text in the last column can continue in the next line.
        let kept = room
            .zip(columns.split_last())
            .map(|(room, (_, others))| room.saturating_sub(self.width(others, Some(&names)) + GAP));
        let wraps = room.is_some_and(|room| self.width(&columns, Some(&names)) > room)
            && kept.is_some_and(|kept| kept >= TEXT_MIN);
        if wraps {
            table
                .set_content_arrangement(ContentArrangement::Dynamic)
                .set_width(u16::try_from(room.unwrap_or(0)).unwrap_or(u16::MAX));
        }
        let last = columns.len().saturating_sub(1);
        for (number, (column, index)) in table.column_iter_mut().zip(&columns).enumerate() {
            column.set_padding((0, if number == last { 0 } else { GAP as u16 }));
            if wraps && number != last {
                column.set_constraint(ColumnConstraint::ContentWidth);
            }
            if self.columns[*index] == "LABELS" {
                column.set_delimiter(',');
            }
            if NUMBERS.contains(&self.columns[*index]) {
                column.set_cell_alignment(CellAlignment::Right);
            }
        }
        table.lines().try_for_each(|line| writeln!(out, "{}", line.trim_end()))
    }

    /// Whether a column can be left out, because all nodes run the same release.
    fn is_the_same_for_all(&self, column: usize) -> bool {
        let mut cells = self.rows.iter().map(|row| &row[column]);
        let first = cells.next();
        self.columns[column] == "RELEASE" && cells.all(|cell| Some(cell) == first)
    }

    /// A cell as a terminal shows it.
    fn shown(&self, row: &[String], column: usize, names: &Names) -> String {
        let cell = &row[column];
        match self.columns[column] {
            name if NAMES.contains(&name) => names.of_node(cell).to_owned(),
            "WHAT" => names.in_text(cell),
            _ => cell.clone(),
        }
    }

    /// The longest names of nodes with which these columns fit the terminal, or else names of
    /// [`NAME_MIN`] columns.
    fn names_in(&self, columns: &[usize], room: usize) -> Names {
        let (named, others): (Vec<usize>, Vec<usize>) =
            columns.iter().partition(|column| NAMES.contains(&self.columns[**column]));
        let in_column =
            |column: &usize| self.rows.iter().map(|row| row[*column].as_str()).collect();
        let in_columns: Vec<BTreeSet<&str>> = named.iter().map(in_column).collect();
        let in_events = self.mentioned.iter().map(String::as_str);
        let all: BTreeSet<&str> = in_columns.iter().flatten().copied().chain(in_events).collect();
        let longest = all.iter().map(|name| name.width()).max().unwrap_or(0);
        // If names need the room, the text in the last column continues in the next line.
        let kept = columns
            .last()
            .map_or(0, |last| self.width(&[*last], None).saturating_sub(self.word_width(*last)));
        let room = (room + kept).saturating_sub(self.width(&others, None) + named.len() * GAP);
        let fits = |names: &Names| {
            let widths = in_columns.iter().map(|column| {
                column.iter().map(|name| names.of_node(name).width()).max().unwrap_or(0)
            });
            widths.sum::<usize>() <= room
        };
        let fitted = |width| Names::fitted(all.iter().copied(), width);
        let widths = (NAME_MIN..longest).rev();
        widths.map(fitted).find(fits).unwrap_or_else(|| fitted(NAME_MIN))
    }

    /// The width of the longest word in a column with texts, up to a limit.
    fn word_width(&self, column: usize) -> usize {
        let name = self.columns[column];
        if !["WHAT", "LABELS", DIRECTION].contains(&name) {
            return self.width(&[column], None);
        }
        let words = self.rows.iter().flat_map(|row| row[column].split([' ', ',']));
        words.map(UnicodeWidthStr::width).max().unwrap_or(0).clamp(TEXT_MIN, WORD_MAX)
    }

    /// The width of these columns on a terminal.
    fn width(&self, columns: &[usize], names: Option<&Names>) -> usize {
        let whole = Names::default();
        let names = names.unwrap_or(&whole);
        let width = |column: &usize| {
            let cells = self.rows.iter().map(|row| self.shown(row, *column, names).width());
            cells.chain([self.columns[*column].width()]).max().unwrap_or(0)
        };
        columns.iter().map(width).sum::<usize>() + columns.len().saturating_sub(1) * GAP
    }
}

/// The names of all nodes that a bot knows.
pub(crate) async fn node_names(server: &Client) -> Result<Vec<String>, AskError> {
    Ok(nodes(server, None).await?.0.into_iter().map(|node| node.name).collect())
}

/// The names and addresses of all nodes that a bot knows, this bot included.
pub(crate) async fn node_targets(server: &Client) -> Result<Vec<(String, String)>, AskError> {
    Ok(nodes(server, None).await?.0.into_iter().map(|node| (node.name, node.target)).collect())
}

fn is_ping_timeout(check: &Check, result: &CheckOnNode) -> bool {
    check.kind == "ping" && result.failure.as_deref() == Some("timeout")
}

/// The nodes where a check fails. A table says a long error once, after the last node that has it.
fn nodes_with_errors(failures: &[(String, String)], form: Form) -> String {
    let mut texts = Vec::new();
    for (at, (node, how)) in failures.iter().enumerate() {
        let is_repeated = failures.get(at + 1).is_some_and(|(_, next)| next == how);
        let is_left_out = form == Form::Table && is_repeated && how.len() > SHORT_ERROR_MAX;
        texts.push(if is_left_out { node.clone() } else { format!("{node} ({how})") });
    }
    texts.join(", ")
}

/// The recent flaws of a check that fails for no host.
fn flaws(check: &Check) -> Vec<String> {
    let mut flaws = Vec::new();
    let minutes = check.window_seconds.unwrap_or(CHECK_LOSS_WINDOW.as_secs()) / 60;
    // A check with a longer window also has a longer interval, so the number of attempts is the same.
    let attempts = CHECK_LOSS_WINDOW.div_duration_f64(CHECK_INTERVAL) * check.results.len() as f64;
    if let Some(loss) = check.loss_ratio.filter(|loss| *loss > 0.0) {
        let lost = format::rate(loss, loss * attempts);
        let late =
            if check.kind == "ping" { format!(" ({})", no_ping_reply()) } else { String::new() };
        flaws.push(format!("{lost} packet loss in the last {minutes} min{late}"));
    }
    if let Some(errors) = check.error_ratio.filter(|errors| *errors > 0.0) {
        let failed = format::rate(errors, errors * attempts);
        flaws.push(format!("{failed} of requests failed in the last {minutes} min"));
    }
    let dead = check.results.iter().find_map(|result| result.dead_address.as_ref());
    flaws.extend(dead.map(|address| format!("{address} is failing")));
    let look_ups = check.results.iter().filter_map(|result| result.phase_seconds.get("look_up"));
    let slow = look_ups.copied().reduce(f64::min).filter(|seconds| *seconds >= LOOK_UP_SHOWN_FROM);
    flaws.extend(slow.map(|seconds| format!("the DNS lookup takes {}", format::latency(seconds))));
    if flaws.is_empty() {
        flaws.extend(check.not_measured_reason.clone());
    }
    flaws
}

/// The nodes to which the latest probe of a bot has worked.
pub(crate) async fn reached_nodes(server: &Client) -> Result<Vec<Node>, AskError> {
    let source = server.verdict(None).await?.shape.node;
    let filters = [("source", Some(source.as_str())), ("state", Some("ok"))];
    let split = |page: Pairs| (page.pairs, page.next_page_token);
    let (pairs, _) = all(server, "pairs", &filters, split).await?;
    let reached: BTreeSet<_> = pairs.into_iter().map(|pair| pair.target).collect();
    let (mut nodes, _) = nodes(server, None).await?;
    nodes.retain(|node| reached.contains(&node.name));
    Ok(nodes)
}

/// Finds a node by its name, or by its shortened name in a list, if only one node matches.
pub(crate) fn meant(nodes: &[String], name: String) -> Result<String, AskError> {
    if nodes.contains(&name) {
        return Ok(name);
    }
    let mut found = nodes.iter().filter(|node| short_names::is_shown_as(node, &name));
    match (found.next(), found.next()) {
        (Some(node), None) => Ok(node.clone()),
        _ => Err(AskError::Node(name)),
    }
}

async fn nodes(server: &Client, state: Option<&str>) -> Result<(Vec<Node>, Vec<Value>), AskError> {
    all(server, "nodes", &[("state", state)], |page: Nodes| (page.nodes, page.next_page_token))
        .await
}

/// The entries of all pages of a list, and the same for `--json`. `split` returns the entries of a
/// page and the token of the next one.
async fn all<P: DeserializeOwned, T>(
    server: &Client,
    list: &str,
    filters: &[(&str, Option<&str>)],
    split: fn(P) -> (Vec<T>, Option<String>),
) -> Result<(Vec<T>, Vec<Value>), AskError> {
    let (mut shapes, mut json, mut token) = (Vec::new(), Vec::new(), None::<String>);
    loop {
        let page = [("limit", Some("10000")), ("page_token", token.as_deref())];
        let path = query(&format!("/api/v2/{list}"), &[&page, filters].concat());
        let reply = server.reply(&path).await?;
        let (page, next) = split(reply.shape);
        shapes.extend(page);
        json.extend(entries(reply.json, list));
        token = next;
        if token.is_none() {
            return Ok((shapes, json));
        }
    }
}

/// The entries of a list in a response, for `--json`.
pub(crate) fn entries(mut json: Value, list: &str) -> Vec<Value> {
    json.get_mut(list).and_then(Value::as_array_mut).map(std::mem::take).unwrap_or_default()
}

pub(crate) fn or_dash(cell: Option<String>) -> String {
    cell.unwrap_or_else(|| "-".to_owned())
}

/// Scripts rely on the released form of this column, which has a space before the percent sign.
fn failed_probes(ratio: f64, form: Form) -> String {
    match form {
        Form::Plain => format!("{:.1} %", ratio * 100.0),
        Form::Table | Form::Json => format!("{}%", format::cell_share(ratio)),
    }
}

/// The state of a pair, with the kind of failure if it fails.
fn state(pair: &Measured) -> String {
    match pair.failure.as_ref().filter(|_| pair.state == "failed") {
        Some(failure) => {
            let more = match (pair.failure_note.as_deref(), pair.packet_bytes_max) {
                (Some("accepted"), _) => ", its bot hangs".to_owned(),
                (Some("gateway"), _) => ", its bot is down behind a proxy".to_owned(),
                (Some("intermittent"), _) => ", other connections work".to_owned(),
                (Some("exhausted"), _) => ", it lacks descriptors, ports or memory".to_owned(),
                (Some("large_packets_lost"), Some(bytes)) => {
                    format!(", packets above {bytes} bytes")
                }
                (Some("large_packets_lost"), None) => ", large packets".to_owned(),
                _ => String::new(),
            };
            format!("failed: {failure}{more}")
        }
        None => pair.state.replace('_', " "),
    }
}

/// In which direction a pair takes longer than usual, and in which it lost packets.
fn by_direction(pair: &Measured) -> String {
    let delays =
        [(pair.delay_to_target_seconds, "forward"), (pair.delay_to_source_seconds, "return")];
    let delays = delays.into_iter().filter_map(|(seconds, way)| {
        Some(format!("+{} ({way})", format::latency(seconds.filter(|seconds| *seconds > 0.0)?)))
    });
    let lost = [(pair.lost_to_target, "forward"), (pair.lost_to_source, "return")].into_iter();
    let lost =
        lost.filter(|(count, _)| *count > 0).map(|(count, way)| format!("{count} lost ({way})"));
    delays.chain(lost).collect::<Vec<_>>().join(", ")
}

fn reached(measured: &Measured) -> String {
    measured
        .rtt_seconds
        .filter(|_| measured.state == "ok")
        .map_or_else(|| state(measured), format::latency)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(list: &List, form: Form, room: Option<usize>) -> String {
        let mut out = Vec::new();
        list.write(form, room, &mut out).unwrap();
        String::from_utf8_lossy(&out).into_owned()
    }

    #[test]
    fn a_list_is_written_in_three_forms() {
        let entries = vec![json!({ "name": "o\u{202e}wl" })];
        let rows = vec![vec!["owl".to_owned(), "5%".to_owned()]];
        let list = List { columns: &["NAME", "JITTER"], rows, entries, ..List::default() };
        assert_eq!(written(&list, Form::Table, None), "NAME  JITTER\nowl       5%\n");
        assert_eq!(written(&list, Form::Plain, None), "owl\t5%\n");
        assert!(written(&list, Form::Json, None).contains("o\\u202ewl"));
    }

    #[test]
    fn only_a_table_with_a_known_direction_has_a_column_for_it() {
        let written = |pair: Value, form| {
            let pair = serde_json::from_value(pair).unwrap();
            let rows = vec![vec!["owl".to_owned(), by_direction(&pair)]];
            written(&List { columns: &["SOURCE", DIRECTION], rows, ..List::default() }, form, None)
        };
        let pair = json!({
            "delay_to_target_seconds": 0.01, "delay_to_source_seconds": 0.0,
            "lost_to_target": 0, "lost_to_source": 2, "state": "ok", "retransmissions": 2,
        });
        let table = "SOURCE  BY DIRECTION\nowl     +10.0 ms (forward), 2 lost (return)\n";
        assert_eq!(written(pair.clone(), Form::Table), table);
        assert_eq!(written(pair, Form::Plain), "owl\n");
        let lossless = json!({ "lost_to_target": 0, "lost_to_source": 0, "state": "ok", "retransmissions": 0 });
        assert_eq!(written(lossless, Form::Table), "SOURCE\nowl\n");
    }

    #[test]
    fn a_narrow_table_shortens_names_and_wraps_texts() {
        let node = |number: u8| format!("ip-10-0-{number}-34.eu-central-1.compute.internal");
        let list = List {
            columns: &["NAME", "KIND", "WHAT"],
            rows: vec![
                vec![node(1), "mark".to_owned(), "kernel 6.12 on all hosts of rack 7".to_owned()],
                vec![node(2), "mark".to_owned(), "short".to_owned()],
            ],
            ..List::default()
        };
        let narrow = "\
NAME          KIND  WHAT
ip-10-0-1-34  mark  kernel 6.12 on all hosts
                    of rack 7
ip-10-0-2-34  mark  short
";
        assert_eq!(written(&list, Form::Table, Some(46)), narrow);
        assert!(written(&list, Form::Table, None).contains(&node(1)));
    }

    #[test]
    fn a_node_is_named_as_a_list_shows_it() {
        let nodes = ["ip-1-34.compute.internal", "ip-2-34.compute.internal", "ip-2-3"];
        let nodes = nodes.map(str::to_owned);
        let meant = |name: &str| meant(&nodes, name.to_owned()).ok();
        for name in ["ip-1-34", "…1-34", "ip-1-34.compute", "i…1-34", "…-1-34…", &nodes[0]]
        {
            assert_eq!(meant(name).as_ref(), Some(&nodes[0]), "{name}");
        }
        for name in ["ip", "…34", "ip-1-3", "…", "", "owl"] {
            assert_eq!(meant(name), None, "{name}");
        }
    }
}
