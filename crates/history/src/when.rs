//! Parses points in time as people type them.

use std::time::Duration;

use canary_core::Wall;
use jiff::Timestamp;
use jiff::civil::Date;
use jiff::tz::Offset;

/// Why a text is no point in time.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{0:?} is no time; write one such as 10:42, yesterday 10:42, -2h, 2026-12-21 10:42 or 2026-12-21T10:42:00+01:00. Times without an offset are UTC"
)]
pub struct TimeError(String);

const SECOND: i64 = 1_000;
const MINUTE: i64 = 60 * SECOND;
const HOUR: i64 = 60 * MINUTE;
const DAY: i64 = 24 * HOUR;

/// Parses a point in time:
///
/// * `now`, or a duration before now: `-2h`, `-1h30m`, `90 min ago`;
/// * a time of day: `10:42`, `10:42:30`. It is the latest such time before now;
/// * with a day before it: `today`, `yesterday`, or a date such as `2026-12-21`;
/// * RFC 3339, and seconds or milliseconds since the Unix epoch.
///
/// A time is UTC unless an offset such as `+01:00` follows it.
///
/// # Errors
///
/// If the text has another form, or no such time exists.
pub fn parse(text: &str, now: Wall) -> Result<Wall, TimeError> {
    let refused = || TimeError(text.chars().take(60).collect());
    let now = i64::try_from(now.unix_millis()).map_err(|_| refused())?;
    let millis = read(text, now).ok_or_else(refused)?;
    Ok(Wall::from_unix_millis(u64::try_from(millis).map_err(|_| refused())?))
}

/// Parses the beginning of a period that ends at `until`. A time of day is the latest one before
/// the end, so `23:50` to `00:10` crosses midnight.
///
/// # Errors
///
/// Like [`parse`].
pub fn parse_begin(text: &str, until: Wall, now: Wall) -> Result<Wall, TimeError> {
    let is_of_day = text
        .split_once(':')
        .is_some_and(|(hour, _)| hour.trim().bytes().all(|byte| byte.is_ascii_digit()));
    parse(text, if is_of_day { until } else { now })
}

/// Whether a text is a time of day that comes within the next hour. As the end of a period, it means
/// now, and not the same time yesterday.
pub fn is_soon(text: &str, now: Wall) -> bool {
    let in_an_hour = Wall::from_unix_millis(now.unix_millis() + HOUR as u64);
    let moved = (parse(text, now), parse(text, in_an_hour));
    // An hour later, the latest such time is that of the next day.
    matches!(moved, (Ok(latest), Ok(next)) if next.unix_millis() == latest.unix_millis() + DAY as u64)
}

/// The time of day and the date, as `2026-12-21 10:42:00`.
pub fn date_time(at: Wall) -> String {
    format!("{} {}", date(at), clock(at, true))
}

/// The date, as `2026-12-21`.
pub fn date(at: Wall) -> String {
    let millis = i64::try_from(at.unix_millis()).unwrap_or(i64::MAX);
    // The calendar ends in the year 9999.
    let at = Timestamp::from_millisecond(millis).ok();
    at.map_or(Date::MAX, |at| Offset::UTC.to_datetime(at).date()).to_string()
}

/// The time of day, as `10:42` or `10:42:30`.
pub fn clock(at: Wall, with_seconds: bool) -> String {
    let seconds = at.unix_millis() / 1_000 % 86_400;
    let (hours, minutes, seconds) = (seconds / 3600, seconds / 60 % 60, seconds % 60);
    match with_seconds {
        true => format!("{hours:02}:{minutes:02}:{seconds:02}"),
        false => format!("{hours:02}:{minutes:02}"),
    }
}

fn read(text: &str, now: i64) -> Option<i64> {
    let text = text.trim().trim_matches('"').to_ascii_lowercase();
    if text == "now" {
        return Some(now);
    }
    if let Some(ago) = text.strip_prefix('-').or_else(|| text.strip_suffix("ago")) {
        return now.checked_sub(duration(ago)?);
    }
    if text.len() >= 9 && text.bytes().all(|byte| byte.is_ascii_digit()) {
        let number: i64 = text.parse().ok()?;
        // Milliseconds have 13 digits from 2001 to 2286.
        return if text.len() >= 12 { Some(number) } else { number.checked_mul(SECOND) };
    }
    let is_number = text.starts_with(|c: char| c.is_ascii_digit());
    let parts = if is_number { text.split_once([' ', 't']) } else { text.split_once(' ') };
    let is_day = |text: &str| {
        matches!(text, "today" | "yesterday")
            || text.matches('-').count() == 2 && !text.contains(':')
    };
    let (day, time) = match parts {
        Some((day, time)) if is_day(day) => (Some(day), time),
        _ if is_day(&text) => (Some(&*text), "00:00"),
        _ => (None, &*text),
    };
    let (time, offset) = split_offset(time.trim())?;
    let of_day = time_of_day(time)?;
    // The day changes at midnight of the time zone.
    let today = now.checked_add(offset)?.div_euclid(DAY);
    let day = match day {
        Some("today") => today,
        Some("yesterday") => today - 1,
        Some(date) => date_from(date)?,
        // The latest such time that is not after now.
        None => return Some(now - (now - (of_day - offset)).rem_euclid(DAY)),
    };
    day.checked_mul(DAY)?.checked_add(of_day - offset)
}

/// Parses a length of time such as `5m`, `1h30m` or `90 min`. `None` if it is none, or zero.
pub fn period(text: &str) -> Option<Duration> {
    let millis = duration(&text.to_ascii_lowercase())?;
    u64::try_from(millis).ok().filter(|millis| *millis > 0).map(Duration::from_millis)
}

/// A duration such as `2h`, `1h30m` or `90 min`.
fn duration(text: &str) -> Option<i64> {
    let text: String = text.chars().filter(|c| !c.is_whitespace()).collect();
    let (mut rest, mut sum) = (text.as_str(), 0_i64);
    while !rest.is_empty() {
        let digits = rest.find(|c: char| !c.is_ascii_digit()).filter(|len| *len > 0)?;
        let (number, after) = rest.split_at(digits);
        let letters = after.find(|c: char| c.is_ascii_digit()).unwrap_or(after.len());
        let (unit, after) = after.split_at(letters);
        let unit = match unit {
            "s" | "sec" | "secs" | "second" | "seconds" => SECOND,
            "m" | "min" | "mins" | "minute" | "minutes" => MINUTE,
            "h" | "hour" | "hours" => HOUR,
            "d" | "day" | "days" => DAY,
            "w" | "week" | "weeks" => 7 * DAY,
            _ => return None,
        };
        sum = sum.checked_add(number.parse::<i64>().ok()?.checked_mul(unit)?)?;
        rest = after;
    }
    (!text.is_empty()).then_some(sum)
}

/// Splits `10:42+01:00` or `10:42 +0100` into the time and the offset in milliseconds. A query may
/// have a space in place of the plus sign.
fn split_offset(text: &str) -> Option<(&str, i64)> {
    for word in ["utc", "gmt", "z"] {
        if let Some(time) = text.strip_suffix(word) {
            return Some((time.trim_end(), 0));
        }
    }
    let Some(place) = text.find(['+', '-', ' ']) else { return Some((text, 0)) };
    let (time, offset) = text.split_at(place);
    let offset = offset.trim();
    let is_west = offset.starts_with('-');
    let offset = offset.strip_prefix(['+', '-']).unwrap_or(offset).trim_start();
    let (hours, minutes) = offset
        .split_once(':')
        .unwrap_or_else(|| offset.split_at_checked(2).unwrap_or((offset, "")));
    let minutes = if minutes.is_empty() { 0 } else { part(minutes, 59)? };
    let offset = part(hours, 23)? * HOUR + minutes * MINUTE;
    Some((time, if is_west { -offset } else { offset }))
}

fn time_of_day(text: &str) -> Option<i64> {
    let mut parts = text.splitn(3, ':');
    let (hours, minutes) = (part(parts.next()?, 23)?, part(parts.next()?, 59)?);
    let (seconds, fraction) = match parts.next() {
        None => (0, 0),
        Some(seconds) => {
            let (seconds, fraction) = seconds.split_once(['.', ',']).unwrap_or((seconds, "0"));
            if fraction.is_empty() || !fraction.bytes().all(|byte| byte.is_ascii_digit()) {
                return None;
            }
            let millis: String = fraction.chars().chain("00".chars()).take(3).collect();
            // RFC 3339 allows the leap second 60.
            (part(seconds, 60)?, millis.parse::<i64>().ok()?)
        }
    };
    Some(hours * HOUR + minutes * MINUTE + seconds * SECOND + fraction)
}

/// One or two digits.
fn part(text: &str, max: i64) -> Option<i64> {
    let is_number = (1..=2).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit());
    text.parse().ok().filter(|number| is_number && *number <= max)
}

/// The days from the Unix epoch to a date such as `2026-12-21`.
fn date_from(text: &str) -> Option<i64> {
    let mut parts = text.splitn(3, '-');
    let year = parts.next().filter(|year| year.len() == 4)?.parse().ok()?;
    let (month, day) = (part(parts.next()?, 12)?, part(parts.next()?, 31)?);
    let date = Date::new(year, month.try_into().ok()?, day.try_into().ok()?).ok()?;
    Some(date.duration_since(Date::constant(1970, 1, 1)).as_hours() / 24)
}

/// A duration in words: `4 s`, `12 min`, `3 h 5 min`.
pub fn length(duration: Duration) -> String {
    let seconds = duration.as_secs();
    match (seconds / 3600, seconds / 60 % 60, seconds % 60) {
        (0, 0, seconds) => format!("{seconds} s"),
        (0, minutes, 0) => format!("{minutes} min"),
        (0, minutes, seconds) => format!("{minutes} min {seconds} s"),
        (hours, 0, _) => format!("{hours} h"),
        (hours, minutes, _) => format!("{hours} h {minutes} min"),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    /// 2026-12-22 09:00:00 UTC.
    const NOW: Wall = Wall::from_unix_millis(1_797_930_000_000);

    #[test]
    fn times_are_read_as_people_type_them() {
        for (text, expected) in [
            ("now", "2026-12-22 09:00:00"),
            ("08:42", "2026-12-22 08:42:00"),
            ("8:42:30", "2026-12-22 08:42:30"),
            ("9:00", "2026-12-22 09:00:00"),
            ("10:42", "2026-12-21 10:42:00"),
            ("10:42Z", "2026-12-21 10:42:00"),
            ("10:42 UTC", "2026-12-21 10:42:00"),
            ("09:42+01:00", "2026-12-22 08:42:00"),
            ("00:30+02:00", "2026-12-21 22:30:00"),
            ("23:30-02:00", "2026-12-22 01:30:00"),
            ("10:42+01:00", "2026-12-21 09:42:00"),
            ("Yesterday 10:42", "2026-12-21 10:42:00"),
            ("yesterday", "2026-12-21 00:00:00"),
            ("today 10:42", "2026-12-22 10:42:00"),
            // In this time zone, it is still 21 December.
            ("today 22:30-10:00", "2026-12-22 08:30:00"),
            ("yesterday 22:30-10:00", "2026-12-21 08:30:00"),
            ("-2h", "2026-12-22 07:00:00"),
            ("-1h30m", "2026-12-22 07:30:00"),
            ("90 min ago", "2026-12-22 07:30:00"),
            ("-3d", "2026-12-19 09:00:00"),
            ("2026-12-21", "2026-12-21 00:00:00"),
            ("2026-12-21 10:42", "2026-12-21 10:42:00"),
            ("2026-12-21T10:42:00Z", "2026-12-21 10:42:00"),
            ("2026-12-21t10:42:00.123456Z", "2026-12-21 10:42:00"),
            ("2026-12-21T10:42:00+01:00", "2026-12-21 09:42:00"),
            ("2026-12-21T10:42:00 01:00", "2026-12-21 09:42:00"),
            ("2026-12-21 10:42:00 +0100", "2026-12-21 09:42:00"),
            ("2026-12-21 10:42:00  0100", "2026-12-21 09:42:00"),
            ("08:42 +01:00", "2026-12-22 07:42:00"),
            ("07:42 -01:00", "2026-12-22 08:42:00"),
            ("2026-12-21T10:42:00+0130", "2026-12-21 09:12:00"),
            ("2024-02-29 00:00", "2024-02-29 00:00:00"),
            ("2026-1-5", "2026-01-05 00:00:00"),
            ("9999-12-31 23:59", "9999-12-31 23:59:00"),
            ("1797930000", "2026-12-22 09:00:00"),
            ("1797930000000", "2026-12-22 09:00:00"),
        ] {
            assert_eq!(parse(text, NOW).map(date_time).as_deref(), Ok(expected), "{text}");
        }
    }

    #[test]
    fn other_texts_are_refused_with_examples() {
        for text in [
            "",
            "10",
            "25:00",
            "10:60",
            "-",
            "-2",
            "-2x",
            "2026-02-29",
            "2100-02-29",
            "2026-00-10",
            "2026-13-01 10:00",
            "soon",
            "10:42 CET",
            "yesterday noon",
            "0000-01-01",
            "--2h",
            "1é:00",
            "+",
            "10:42+é",
            "10:42 +-01:00",
        ] {
            let error = parse(text, NOW).unwrap_err().to_string();
            assert!(error.contains("yesterday 10:42"), "{text}: {error}");
        }
    }

    #[test]
    fn the_end_of_a_period_may_be_a_few_minutes_ahead() {
        let now = parse("2026-12-21 10:42", Wall::default()).unwrap();
        for (text, expected) in [
            ("10:47", true),
            ("11:30:05", true),
            ("10:42", false),
            ("10:30", false),
            ("13:00", false),
            ("-10m", false),
            ("now", false),
            ("2026-12-21 10:47", false),
            ("yesterday 10:47", false),
        ] {
            assert_eq!(is_soon(text, now), expected, "{text}");
        }
    }

    #[test]
    fn a_period_may_cross_midnight() {
        let until = parse("00:10", NOW).unwrap();
        assert_eq!(date_time(parse_begin("23:50", until, NOW).unwrap()), "2026-12-21 23:50:00");
        assert_eq!(date_time(parse_begin("-2h", until, NOW).unwrap()), "2026-12-22 07:00:00");
    }
}
