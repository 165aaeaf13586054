//! `canary-bot status`: the verdict first, then the counts, then the incidents.

use std::io::{self, Write};
use std::time::Duration;

use serde_json::Value;

use crate::client::{AskError, Server, query};
use crate::render::short_names::folded;

/// The most nodes in the state `left` that are listed.
const LEFT_MAX: usize = 5;
/// The clocks of the bot and of this host may differ by this much before the difference is shown. In
/// a large mesh, a verdict is up to 30 s old.
const CLOCKS_APART: Duration = Duration::from_secs(60);

/// The state of the mesh, as a bot reports it.
#[derive(Debug)]
pub(crate) struct Status {
    verdict: Value,
    incidents: Value,
    /// Whether this is the state at an earlier time.
    is_past: bool,
    /// Whether no bot has a record of the incidents of that time.
    has_gap: bool,
}

impl Status {
    /// Requests the state from a bot, now or at an earlier time.
    pub(crate) async fn of(server: &Server, at: Option<&str>) -> Result<Self, AskError> {
        let verdict = server.get(&query("/api/v2/verdict", &[("at", at)])).await?;
        let incidents = query("/api/v2/incidents", &[("state", Some("open")), ("at", at)]);
        let mut incidents = server.get(&incidents).await?;
        let has_gap = !array(&incidents["gaps"]).is_empty();
        let incidents = incidents.get_mut("incidents").map(Value::take).unwrap_or_default();
        if !verdict["verdict"].is_string() || !incidents.is_array() {
            return Err(AskError::Answer(server.url()));
        }
        Ok(Self { verdict, incidents, is_past: at.is_some(), has_gap })
    }

    /// Whether no critical incident is open.
    pub(crate) fn is_healthy(&self) -> bool {
        self.verdict["healthy"] == true
    }

    /// Whether there is no record of the earlier time that the user asked about.
    pub(crate) fn is_unknown(&self) -> bool {
        let is_none = |part: &str, key: &str| self.verdict[part][key] == 0;
        self.is_past
            && is_none("pairs", "ok")
            && is_none("pairs", "failed")
            && is_none("incidents", "critical")
    }

    /// Writes JSON for programs.
    pub(crate) fn write_json(self, out: &mut impl Write) -> io::Result<()> {
        writeln!(out, "{}", escaped(&format!("{:#}", self.into_json())))
    }

    /// A JSON object with the verdict and the open incidents.
    pub(crate) fn into_json(mut self) -> Value {
        self.verdict["open_incidents"] = self.incidents;
        self.verdict
    }

    /// Writes text for people. On a terminal, lines have at most `room` columns.
    pub(crate) fn write(&self, room: Option<usize>, out: &mut impl Write) -> io::Result<()> {
        let mut text = Vec::new();
        self.write_lines(&mut text)?;
        out.write_all(folded(&String::from_utf8_lossy(&text), room).as_bytes())
    }

    fn write_lines(&self, out: &mut impl Write) -> io::Result<()> {
        let Self { verdict, incidents, is_past, has_gap } = self;
        writeln!(out, "{}\n", text(&verdict["verdict"]))?;
        let (nodes, pairs) = (&verdict["nodes"], &verdict["pairs"]);
        let number = |value: &Value| {
            value.as_u64().map_or_else(|| "?".to_owned(), |number| number.to_string())
        };
        let (known, visible) = (number(&nodes["known"]), number(&nodes["visible"]));
        let node = text(&verdict["node"]);
        writeln!(out, "nodes      {known} known, {visible} visible from {node}")?;
        let [ok, failed, unknown] = ["ok", "failed", "unknown"].map(|state| number(&pairs[state]));
        writeln!(out, "pairs      {ok} ok, {failed} failed, {unknown} unknown")?;
        // Older bots do not send this.
        if verdict["coverage"]["summary"].is_string() {
            writeln!(out, "coverage   {}", text(&verdict["coverage"]["summary"]))?;
        }
        let checks = &verdict["checks"];
        if checks.is_object() {
            let [ok, failed, others] =
                ["ok", "failed", "not_measured"].map(|state| number(&checks[state]));
            writeln!(out, "checks     {ok} ok, {failed} failed, {others} not measured")?;
        }
        let left = array(&verdict["left"]);
        if !left.is_empty() {
            let one =
                |gone: &Value| format!("{} at {} UTC", text(&gone["name"]), time(&gone["at"]));
            let mut all: Vec<_> = left.iter().take(LEFT_MAX).map(one).collect();
            if left.len() > LEFT_MAX {
                let more = left.len() - LEFT_MAX;
                all.push(format!("{more} more: canary-bot nodes --state left"));
            }
            writeln!(out, "left       {}", all.join(", "))?;
        }
        // All times in the output are times of the bot's clock.
        let then = humantime::parse_rfc3339_weak(verdict["as_of"].as_str().unwrap_or_default());
        let apart = then.ok().map(|then| match then.elapsed() {
            Ok(since) => since,
            Err(ahead) => ahead.duration(),
        });
        if *is_past {
            writeln!(out, "time       {} UTC", time(&verdict["as_of"]))?;
        } else if apart.is_some_and(|apart| apart > CLOCKS_APART) {
            let then = time(&verdict["as_of"]);
            writeln!(out, "clock      {then} UTC at the bot; this host has another time")?;
        }
        if verdict["history_problem"].is_string() {
            writeln!(out, "history    not stored on disk: {}", text(&verdict["history_problem"]))?;
        }
        let incidents = array(incidents);
        if incidents.is_empty() {
            return writeln!(out, "incidents  {}", if *has_gap { "no record" } else { "none" });
        }
        writeln!(out, "incidents  {}", incidents.len())?;
        for incident in incidents {
            let [severity, kind, confidence, id] =
                ["severity", "kind", "confidence", "id"].map(|key| text(&incident[key]));
            writeln!(out, "\n{severity}: {kind} ({confidence} confidence, {id})")?;
            writeln!(out, "  {}", summary(incident))?;
            for evidence in array(&incident["evidence"]) {
                writeln!(out, "  - {}", text(evidence))?;
            }
        }
        Ok(())
    }
}

/// JSON whose strings show invisible characters as escapes.
pub(crate) fn escaped(json: &str) -> String {
    let mut text = String::with_capacity(json.len());
    for c in json.chars() {
        if c != '\n' && canary_core::is_invisible(c) {
            let mut units = [0; 2];
            c.encode_utf16(&mut units)
                .iter()
                .for_each(|unit| text.push_str(&format!("\\u{unit:04x}")));
        } else {
            text.push(c);
        }
    }
    text
}

/// A timestamp from another bot, in the form that people write.
pub(crate) fn time(value: &Value) -> String {
    let time = text(value).replace('T', " ");
    time.split('.').next().unwrap_or_default().to_owned()
}

/// A text from another bot, without characters that could disturb a terminal.
pub(crate) fn text(value: &Value) -> String {
    printable(value.as_str().unwrap_or("?"))
}

/// The entries of a list from another bot; none if it is no list.
pub(crate) fn array(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// A text without characters that could disturb a terminal.
pub(crate) fn printable(text: &str) -> String {
    text.chars().filter(|c| !canary_core::is_invisible(*c)).collect()
}

/// The sentence of an incident. It was written while the incident was open, so its end follows.
pub(crate) fn summary(incident: &Value) -> String {
    match &incident["closed_at"] {
        at @ Value::String(_) => {
            format!("{} It ended at {}.", text(&incident["summary"]), time(at))
        }
        _ => text(&incident["summary"]),
    }
}
