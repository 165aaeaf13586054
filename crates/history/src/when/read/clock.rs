//! Parses times of day and durations into milliseconds.

use crate::when::written::{DAY, HOUR, MINUTE, SECOND};

/// A duration such as `2h`, `1h30m`, `1.5h` or `90 min`.
pub(in crate::when) fn duration(text: &str) -> Option<i64> {
    // Months and years depend on the calendar, but the library gives them an average length.
    let mut units = text.split(|c: char| !c.is_alphabetic());
    let needs_calendar = units.any(|unit| unit.starts_with(['M', 'y']) || unit.starts_with("mo"));
    if needs_calendar {
        return None;
    }
    canary_core::parse_duration(text)?.as_millis().try_into().ok()
}

/// A time such as `9:30` or `09:30:15.250`.
pub(in crate::when) fn time_of_day(text: &str) -> Option<i64> {
    let mut parts = text.splitn(3, ':');
    let (hours, minutes) = (two_digits(parts.next()?, 24)?, two_digits(parts.next()?, 59)?);
    let (seconds, fraction) = match parts.next() {
        None => (0, 0),
        Some(seconds) => {
            let (seconds, fraction) = seconds.split_once(['.', ',']).unwrap_or((seconds, "0"));
            if fraction.is_empty() || !fraction.bytes().all(|byte| byte.is_ascii_digit()) {
                return None;
            }
            let millis: String = fraction.chars().chain("00".chars()).take(3).collect();
            // RFC 3339 allows the leap second 60.
            (two_digits(seconds, 60)?, millis.parse::<i64>().ok()?)
        }
    };
    let time = hours * HOUR + minutes * MINUTE + seconds * SECOND + fraction;
    // The end of a day may be written as 24:00.
    (hours < 24 || time == DAY).then_some(time)
}

/// A number of one or two digits, up to `max`.
pub(super) fn two_digits(text: &str, max: i64) -> Option<i64> {
    let is_number = (1..=2).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit());
    text.parse().ok().filter(|number| is_number && *number <= max)
}
