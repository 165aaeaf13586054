//! Reads the options that say what a receiver hears about, and how often.

use std::time::Duration;

use canary_alerts::Selection;
use canary_core::is_invisible;
use canary_core::reach::Side;
use canary_net::options::{OptionSpec, OptionValue};
use canary_net::origin::Origin;

pub(super) const ONLY: OptionSpec = OptionSpec::new(
    "only",
    OptionValue::List,
    "Only notify it of these labels (KEY=VALUE), nodes and checks. Any one has to match",
);
pub(super) const EXCEPT: OptionSpec = OptionSpec::new(
    "except",
    OptionValue::List,
    "Don't notify it of these labels (KEY=VALUE), nodes and checks",
);
pub(super) const REMIND: OptionSpec = OptionSpec::new(
    "remind",
    OptionValue::Text,
    "How often to remind it of open alerts, such as 4h. Default: never",
);
/// The bots need about this long to take turns, and to learn of each other's reminders.
const REMIND_MIN: Duration = Duration::from_secs(60);
/// Every entry is compared with every failing node and check about once a second.
const ENTRIES_MAX: usize = 256;

/// Reads a label, or the name of a node or check.
///
/// # Errors
///
/// If it could never match. The text says how to write it.
pub fn entry(text: &str) -> Result<String, &'static str> {
    let text = text.trim();
    let is_target = text.split('=').next().is_some_and(|start| start.contains(':'));
    match Side::parse(text) {
        _ if is_target && !text.contains(is_invisible) => Ok(text.to_owned()),
        Some(Side::Label(key, value)) => Ok(format!("{key}={value}")),
        Some(Side::Node(_)) => Ok(text.to_owned()),
        Some(Side::All) | None => {
            Err("each value must be one KEY=VALUE label, or the name of one node or check")
        }
    }
}

pub(super) fn selection(url: &Origin) -> Result<Selection, String> {
    Ok(Selection { only: entries(url, ONLY.name)?, except: entries(url, EXCEPT.name)? })
}

fn entries(url: &Origin, option: &str) -> Result<Vec<String>, String> {
    let mut entries = Vec::new();
    for text in url.options().all(option) {
        entries.push(entry(text).map_err(|why| format!("{url}: invalid {option}; {why}"))?);
    }
    if entries.len() > ENTRIES_MAX {
        return Err(format!("{url}: {option} can have {ENTRIES_MAX} values; use a label"));
    }
    entries.sort_unstable();
    entries.dedup();
    Ok(entries)
}

pub(super) fn remind(url: &Origin) -> Result<Option<Duration>, String> {
    let Some(text) = url.option(REMIND.name) else { return Ok(None) };
    match canary_core::parse_duration(text) {
        Some(interval) if interval >= REMIND_MIN => Ok(Some(interval)),
        _ => {
            Err(format!("{url}: remind must be a duration of at least 1m; for example, remind=4h"))
        }
    }
}
