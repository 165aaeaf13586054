//! Parts of sentences: times, numbers and lists of names.

use std::time::{Duration, UNIX_EPOCH};

use canary_core::Wall;

use crate::model::limits::NAMES_LISTED;

/// A time that is at least this far away has its date.
const UNDATED_MAX: Duration = Duration::from_secs(20 * 3600);
const DAY_MILLIS: u64 = 24 * 3600 * 1000;
/// A peer may send any time. This is the last one that can be formatted, the end of the year 9999.
const MILLIS_MAX: u64 = 253_402_300_799_999;

/// A time of day in UTC, with the date if `now` is far away.
pub fn clock(at: Wall, now: Wall) -> String {
    format!("{}:{:02} UTC", minute(at, now), shown_millis(at) / 1000 % 60)
}

/// The same without seconds and time zone.
pub(super) fn minute(at: Wall, now: Wall) -> String {
    let minutes = shown_millis(at) % DAY_MILLIS / 60_000;
    let time = format!("{:02}:{:02}", minutes / 60, minutes % 60);
    if now.since(at).max(at.since(now)) < UNDATED_MAX {
        return time;
    }
    let instant = UNIX_EPOCH + Duration::from_millis(shown_millis(at));
    let timestamp = humantime::format_rfc3339_seconds(instant).to_string();
    format!("{} {time}", &timestamp[.."YYYY-MM-DD".len()])
}

/// A time of day in UTC with tenths of a second.
pub(super) fn exact_clock(at: Wall) -> String {
    let tenths = at.unix_millis() % 1000 / 100;
    format!("{}:{:02}.{tenths} UTC", minute(at, at), shown_millis(at) / 1000 % 60)
}

/// A time with its date, even if it is today.
pub(super) fn dated(at: Wall) -> String {
    clock(at, Wall::from_unix_millis(0))
}

fn shown_millis(at: Wall) -> u64 {
    at.unix_millis().min(MILLIS_MAX)
}

/// Rounds a latency to two digits, or to whole milliseconds, so that a sentence does not change with
/// every measurement.
pub(super) fn rounded_latency(latency: Duration) -> String {
    let millis = latency.as_secs_f64() * 1000.0;
    if millis < 1.0 {
        return "less than 1 ms".to_owned();
    }
    let step = 10_f64.powf(millis.log10().floor() - 1.0).max(1.0);
    format!("{} ms", (millis / step).round() * step)
}

/// The first step whose `difference` from a value is the smallest.
pub(super) fn nearest(steps: &[f64], difference: impl Fn(f64) -> f64) -> f64 {
    let steps = steps.iter().copied();
    let nearest = steps.min_by(|a, b| difference(*a).abs().total_cmp(&difference(*b).abs()));
    nearest.unwrap_or_default()
}

/// A few names, and how many more there are.
pub fn list(names: impl IntoIterator<Item: ToString>) -> String {
    let mut names = names.into_iter();
    let shown: Vec<_> = names.by_ref().take(NAMES_LISTED).map(|name| name.to_string()).collect();
    match names.count() {
        0 => shown.join(", "),
        more => format!("{} and {more} more", shown.join(", ")),
    }
}

/// A number with a noun, such as `2 nodes`.
pub fn count(number: usize, noun: &str) -> String {
    if number == 1 { format!("1 {noun}") } else { format!("{number} {noun}s") }
}

/// The form of a word that fits a number.
pub fn inflect(number: usize, one: &'static str, many: &'static str) -> &'static str {
    if number == 1 { one } else { many }
}

/// A number with a comma between its thousands.
pub(super) fn grouped(number: u64) -> String {
    match number / 1000 {
        0 => number.to_string(),
        thousands => format!("{},{:03}", grouped(thousands), number % 1000),
    }
}

/// The same text with a capital first letter. It must not begin with a name.
pub fn capitalized(mut text: String) -> String {
    if let Some(first) = text.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    text
}
