//! Parses times of day and durations into milliseconds.

use crate::when::written::{DAY, HOUR, MINUTE, SECOND};

/// A duration such as `2h`, `1h30m`, `1h30`, `1.5h`, `90 min`, `an hour` or `pt2h`.
pub(in crate::when) fn duration(text: &str) -> Option<i64> {
    let text = text.trim().trim_start_matches("pt");
    let text = match (text.split_once(' '), text.split_once('h')) {
        (Some(("a" | "an", unit)), _) => format!("1{unit}"),
        (_, Some((_, minutes))) if two_digits(minutes, 59).is_some() => format!("{text}m"),
        _ => text.to_owned(),
    };
    let text: String = text.split_whitespace().collect();
    let (mut rest, mut sum) = (text.as_str(), 0_i64);
    while !rest.is_empty() {
        let digits = rest.find(|c: char| !c.is_ascii_digit() && c != '.').filter(|len| *len > 0)?;
        let (number, after) = rest.split_at(digits);
        let letters = after.find(|c: char| c.is_ascii_digit()).unwrap_or(after.len());
        let (unit, after) = after.split_at(letters);
        let unit = match unit {
            "s" | "sec" | "secs" | "second" | "seconds" => SECOND,
            "m" | "min" | "mins" | "minute" | "minutes" => MINUTE,
            "h" | "hr" | "hrs" | "hour" | "hours" => HOUR,
            "d" | "day" | "days" => DAY,
            "w" | "week" | "weeks" => 7 * DAY,
            _ => return None,
        };
        let millis = number.parse::<f64>().ok()? * unit as f64;
        sum = sum.checked_add((millis < i64::MAX as f64).then_some(millis.round() as i64)?)?;
        rest = after;
    }
    (!text.is_empty()).then_some(sum)
}

/// A time such as `9:30` or `09:30:15.250`.
pub(super) fn time_of_day(text: &str) -> Option<i64> {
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
