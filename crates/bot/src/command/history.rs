//! `canary-bot history`: whether the network was the cause of a problem, and the measurements that
//! show it.

use std::ffi::OsString;
use std::io::{self, Write};

use canary_core::Wall;
use canary_history::when;
use serde_json::Value;

use crate::client::{AskError, Server, query};
use crate::command::list::{duration, meant, node_names};
use crate::command::status::{array, escaped, summary, text, time};
use crate::render::short_names::folded;

/// The most changes that are listed. `--json` has all.
const CHANGES_MAX: usize = 20;

/// The past of one pair.
#[derive(Debug)]
pub(crate) struct PairPast {
    answer: Value,
    /// The URL of the page that shows it.
    page: String,
}

/// The result of the measurements.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Answer {
    Network,
    NotNetwork,
    Unknown,
}

impl PairPast {
    /// Requests the past of a pair. The bot parses the times.
    pub(crate) async fn of(
        server: &Server,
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
        let answer = server.get(&query("/api/v2/history", &parameters)).await?;
        match answer["answer"].is_string() {
            true => Ok(Self { page: page(&server.url(), &answer), answer }),
            false => Err(AskError::Answer(server.url())),
        }
    }

    pub(crate) fn cause(&self) -> Answer {
        match self.answer["cause"].as_str() {
            Some("network") => Answer::Network,
            Some("not_network") => Answer::NotNetwork,
            _ => Answer::Unknown,
        }
    }

    /// Writes JSON for programs.
    pub(crate) fn write_json(&self, out: &mut impl Write) -> io::Result<()> {
        writeln!(out, "{}", escaped(&format!("{:#}", self.answer)))
    }

    /// Writes text for people. On a terminal, lines have at most `room` columns.
    pub(crate) fn write(&self, room: Option<usize>, out: &mut impl Write) -> io::Result<()> {
        out.write_all(folded(&self.lines().join("\n"), room).as_bytes())?;
        writeln!(out)
    }

    fn lines(&self) -> Vec<String> {
        let past = &self.answer;
        let (source, target) = (text(&past["source"]), text(&past["target"]));
        let seconds = |value: &Value| value.as_f64().map(duration);
        let count = |value: &Value| value.as_u64().unwrap_or_default();
        let mut lines = vec![
            text(&past["answer"]),
            String::new(),
            format!("pair        {source} → {target}"),
            format!("time        {} to {} UTC", time(&past["from"]), time(&past["to"])),
        ];
        let (measured, others) = (&past["measured"], &past["others"]);
        let counted = |key: &str, what: &str| match count(&measured[key]) {
            1 => format!("1 {what}"),
            many => format!("{many} {what}s"),
        };
        let failures = count(&measured["failures"]);
        // The numbers are those of whole minutes.
        let is_outside = failures > 0 && others.is_null() && self.cause() != Answer::Network;
        lines.push(format!(
            "measured    {}, {failures} failed{}, {} sent again",
            counted("attempts", "probe"),
            if is_outside { " just before or after this time" } else { "" },
            counted("retransmissions", "packet")
        ));
        let usual = seconds(&past["usual_seconds"]);
        let usual = usual.unwrap_or_else(|| "not known".to_owned());
        if let Some((median, worst)) =
            seconds(&measured["median_seconds"]).zip(seconds(&measured["worst_seconds"]))
        {
            lines.push(format!("latency     {median} median, {worst} worst; usual: {usual}"));
        }
        let noticeable = &past["noticeable"];
        if let Some((broken, lost)) =
            noticeable["break_seconds"].as_f64().zip(noticeable["loss_ratio"].as_f64())
        {
            lines.push(format!(
                "noticeable  a break of {broken:.0} s, or {:.1} % lost packets. Smaller faults may be missing here",
                lost * 100.0
            ));
        }
        if others.is_object() {
            let at = time(&others["at"]);
            let mut add = |missed: &str, reached: &str, before: &str, after: &str| {
                let reached = count(&others[reached]);
                let all = reached + count(&others[missed]);
                if all > 0 {
                    lines.push(format!(
                        "others      {at}  {before}{reached} of {all} other nodes{after}"
                    ));
                }
            };
            add("missed_target", "reached_target", "", &format!(" reached {target}"));
            add("missed_by_source", "reached_by_source", &format!("{source} reached "), "");
        }
        let changes = array(&past["changes"]);
        for change in changes.iter().take(CHANGES_MAX) {
            let state = match change["failure"].as_str() {
                Some(_) => format!("failed: {}", text(&change["failure"])),
                None => "works".to_owned(),
            };
            let (source, target) = (text(&change["source"]), text(&change["target"]));
            lines.push(format!("change      {}  {source} → {target} {state}", time(&change["at"])));
        }
        if changes.len() > CHANGES_MAX {
            lines.push(format!("change      {} more; --json has all", changes.len() - CHANGES_MAX));
        }
        for incident in array(&past["incidents"]) {
            lines.push(format!("incident    {}", summary(incident)));
        }
        for mark in array(&past["marks"]) {
            lines.push(format!("mark        {}  {}", time(&mark["at"]), text(&mark["text"])));
        }
        for gap in array(&past["gaps"]) {
            lines.push(format!("no record   {} to {}", time(&gap["from"]), time(&gap["to"])));
        }
        for missing in array(&past["unanswered"]) {
            lines.push(format!("missing     {}", text(&missing["why"])));
        }
        lines.push(format!("page        {}", self.page));
        lines
    }
}

/// Joins the words of a time that was typed without quotes, as in `--at yesterday 10:42`.
pub(crate) fn with_whole_times(mut arguments: Vec<OsString>) -> Vec<OsString> {
    /// As in `90 min ago`, or in a day, a time and an offset.
    const WORDS_MAX: usize = 3;
    // Whether a text is a time does not depend on the present.
    let is_time = |text: &str| when::parse(text, Wall::from_unix_millis(1 << 41)).is_ok();
    let mut flag = 0;
    while let Some(argument) = arguments.get(flag) {
        flag += 1;
        if !["--at", "--from", "--to"].iter().any(|name| argument == name) {
            continue;
        }
        let words = arguments[flag..].iter().map_while(|word| word.to_str());
        let words: Vec<_> = words.take(WORDS_MAX).collect();
        // A node that is called `1` would pass for an offset.
        let is_whole = |count: &usize| {
            let last = words[count - 1];
            !last.bytes().all(|byte| byte.is_ascii_digit()) && is_time(&words[..*count].join(" "))
        };
        if let Some(count) = (2..=words.len()).rev().find(is_whole) {
            let time = words[..count].join(" ");
            arguments.splice(flag..flag + count, [time.into()]);
        }
    }
    arguments
}

/// The URL at which the page shows the pair: during its first break, or in the middle of the period.
fn page(server: &str, past: &Value) -> String {
    let wall = |value: &Value| when::parse(value.as_str()?, Wall::from_unix_millis(0)).ok();
    let (from, to) = (wall(&past["from"]), wall(&past["to"]));
    let middle = from
        .zip(to)
        .map(|(from, to)| Wall::from_unix_millis(from.unix_millis().midpoint(to.unix_millis())));
    let text = |at: Wall, fraction: u64| {
        let fraction = if fraction == 0 { String::new() } else { format!(".{fraction:03}") };
        format!("{}{fraction}Z", when::date_time(at).replace(' ', "T"))
    };
    // At the full second before the failure, the pair still worked.
    let failed = wall(&past["others"]["at"]).map(|at| text(at, at.unix_millis() % 1_000));
    let at = failed.or(middle.map(|at| text(at, 0)));
    let parameters = [
        ("at", at.as_deref()),
        ("source", past["source"].as_str()),
        ("target", past["target"].as_str()),
    ];
    query(&format!("{server}/"), &parameters)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_needs_no_quotes() {
        for (typed, read) in [
            ("--at yesterday 10:42 --json", "--at|yesterday 10:42|--json"),
            (
                "--from 90 min ago --to 2026-12-21 10:42 UTC",
                "--from|90 min ago|--to|2026-12-21 10:42 UTC",
            ),
            ("--from 10:42 1 2", "--from|10:42|1|2"),
            ("--from yesterday db-1 --to", "--from|yesterday|db-1|--to"),
        ] {
            let arguments = with_whole_times(typed.split(' ').map(OsString::from).collect());
            assert_eq!(arguments, read.split('|').collect::<Vec<_>>());
        }
    }

    #[test]
    fn the_link_shows_the_pair_while_it_fails() {
        let past = serde_json::json!({ "others": { "at": "2026-12-22T02:44:11.060Z" } });
        assert_eq!(page("http://bot", &past), "http://bot/?at=2026-12-22T02%3A44%3A11.060Z");
    }
}
