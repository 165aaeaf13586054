//! Parses times that need no calendar date: offsets from now, and Unix timestamps.

use super::clock::{duration, two_digits};
use crate::when::written::{DAY, Day, SECOND};

/// Reads `now`, `-2h`, `90 min ago`, `in 2h`, the forms of Grafana, and the time since 1970.
pub(super) fn parse(text: &str, meanings: &mut Option<String>) -> Option<Day> {
    let digits = text.strip_prefix('@').unwrap_or(text);
    if digits.len() >= 9 && digits.bytes().all(|byte| byte.is_ascii_digit()) {
        let number: i64 = digits.parse().ok()?;
        // Milliseconds have 13 digits from 2001 to 2286.
        return Some(Day::Unix(if digits.len() >= 12 { number } else { number * SECOND }));
    }
    let lower = text.to_ascii_lowercase();
    match lower.as_str() {
        "this week" => return Some(ago(0, 0, Some('w'))),
        "last week" => return Some(ago(0, 7 * DAY, Some('w'))),
        "this month" => return Some(ago(0, 0, Some('M'))),
        "last month" => return Some(ago(1, 0, Some('M'))),
        "this quarter" => return Some(ago(0, 0, Some('Q'))),
        "last quarter" => return Some(ago(3, 0, Some('Q'))),
        "this year" => return Some(ago(0, 0, Some('y'))),
        "last year" => return Some(ago(12, 0, Some('y'))),
        _ => {}
    }
    let recent = lower.strip_prefix("last ").filter(|length| duration(length).is_some());
    let past = lower.strip_prefix('-').or_else(|| lower.strip_suffix("ago")).or(recent);
    let ahead = lower.strip_prefix('+').or_else(|| lower.strip_prefix("in "));
    if let Some(length) = past.or(ahead) {
        let sign = if past.is_some() { 1 } else { -1 };
        if let Some((months, "" | "nth" | "nths")) = length.trim().split_once("mo") {
            return Some(ago(sign * two_digits(months.trim(), 99)?, 0, None));
        }
        *meanings = minutes_or_months(text);
        return Some(ago(0, sign * duration(length)?, None));
    }
    grafana(text.get(3..).filter(|_| lower.starts_with("now"))?)
}

/// Whether a text is meant as an offset from now, even if its duration is invalid.
pub(in crate::when) fn is_offset(text: &str) -> bool {
    let lower = text.trim().to_ascii_lowercase();
    let starts = ["-", "+", "in ", "now-", "now+"];
    lower.ends_with("ago") || starts.iter().any(|start| lower.starts_with(start))
}

/// Parses what follows `now` in Grafana's syntax, such as `-1d/d`.
fn grafana(text: &str) -> Option<Day> {
    let (offset, unit) = match text.split_once('/') {
        Some((offset, unit)) => (offset.trim(), Some(unit.parse().ok()?)),
        None => (text.trim(), None),
    };
    if let Some(ahead) = offset.strip_prefix('+') {
        return Some(ago(0, -duration(ahead)?, unit));
    }
    let length = if offset.is_empty() { "0s" } else { offset.strip_prefix('-')? };
    Some(match length.strip_suffix('M') {
        Some(months) => ago(months.parse::<u8>().ok()?.into(), 0, unit),
        None => ago(0, duration(length)?, unit),
    })
}

fn ago(months: i64, millis: i64, unit: Option<char>) -> Day {
    Day::Ago { months, millis, unit }
}

/// Grafana and the settings read `1M` as a month. As the first unit, it may also be a minute.
pub(in crate::when) fn minutes_or_months(text: &str) -> Option<String> {
    let text = text.trim().trim_start_matches("in ").trim_start_matches("last ");
    let (number, rest) = text.trim_start_matches(['+', '-']).split_once('M')?;
    let number: f32 = number.trim().parse().ok()?;
    // It is the first letter of a word.
    if rest.trim_end_matches("ago").starts_with(char::is_alphabetic) {
        return None;
    }
    Some(format!("write {number}min for minutes, or {number}mo for months"))
}
