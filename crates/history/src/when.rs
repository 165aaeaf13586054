//! Times and periods as people write them.
//!
//! There is one reader for all of them. [`parse`] and [`parse_period`] look back from now, and
//! [`parse_ahead`] looks forward.

mod calendar;
mod read;
mod recurrence;
mod written;

use std::time::Duration;

use canary_core::Wall;
use jiff::Timestamp;
use jiff::civil::Date;
use jiff::tz::Offset;

pub use self::calendar::Calendar;
use self::read::{duration, minutes_or_months};
pub use self::recurrence::{Recurrence, RecurrenceError};
use self::written::{DAY, Day, HOUR, Written};

/// Why a text is no time, or two texts are no period.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum TimeError {
    /// The text has another form, or no such time exists.
    #[error(
        "{0:?} is not a valid time; try 10:42, yesterday 10:42, -2h, 2026-12-21 10:42 or \
         2026-12-21T10:42:00+01:00. Times are UTC unless you add an offset or a time zone such as \
         Europe/Berlin"
    )]
    Form(String),
    /// The text may be a range, or a time with an offset.
    #[error(
        "{0:?} could be a range or a time with an offset; write a range as 09:00..10:00, and an \
         offset as 09:00 -1000 or 09:00 +1000"
    )]
    Ambiguous(String),
    /// The text has several meanings. The second text says how to write each.
    #[error("{0:?} is ambiguous; {1}")]
    Meanings(String, String),
    /// The date is on another day of the week than the text says.
    #[error("{0} is a {day}; correct the date or the day of the week", day = .0.strftime("%A"))]
    Weekday(Date),
    /// The text is no time at which something can begin.
    #[error(
        "{0:?} is not a valid time; try 22:00, tomorrow 06:00, +2h or 2026-12-21 22:00 \
         Europe/Berlin"
    )]
    FormAhead(String),
    /// A begin is expected, and the text may be a range.
    #[error(
        "{0:?} could be a range or a time with an offset; for a range, give only its start, and \
         use its length as the duration. Write an offset as 09:00 -1000 or 09:00 +1000"
    )]
    RangeAhead(String),
    /// The text is no length of time, or zero.
    #[error(
        "{0:?} is not a valid duration; give each part a whole number and a unit \
         (s, m, h, d or w), as in 1h30m or 2d"
    )]
    Length(String),
    /// The text is an offset from now, with an invalid duration.
    #[error(
        "{0:?} is not a valid relative time; give each part a whole number and a unit \
         (s, m, h, d or w), as in -1h30m, 90 min ago or +2h"
    )]
    Offset(String),
    /// The text is no month.
    #[error("{0:?} is not a valid month; try 2026-11, November 2026 or last month")]
    Month(String),
    /// The text is no quarter.
    #[error("{0:?} is not a valid quarter; try 2026-Q4, this quarter or last quarter")]
    Quarter(String),
    /// The text is no year.
    #[error("{0:?} is not a valid year; try 2026, this year or last year")]
    Year(String),
    /// A range stands where one time is expected.
    #[error(
        "{0:?} is a range; you can only use it as the start of a period, without a separate end"
    )]
    Range(String),
    /// The period has no length.
    #[error("the period is empty: it starts and ends at {} UTC", date_time(*.0))]
    Empty(Wall),
    /// The end is before the begin.
    #[error("the period starts at {} UTC, after its end at {} UTC; swap the two, or include their \
        dates", date_time(*.0), date_time(*.1))]
    Swapped(Wall, Wall),
    /// The begin has not come yet.
    #[error("{} UTC is in the future", date_time(*.0))]
    Future(Wall),
    /// The begin is a time of day within the next hour. Its writer is probably in another time zone.
    #[error(
        "the period starts at {begin} UTC, but this bot's clock shows {now} UTC; add your time \
         zone's offset, as in {begin}+01:00, or write yesterday {begin}",
        begin = clock(*.0, false), now = clock(*.1, false)
    )]
    Soon(Wall, Wall),
}

/// If an end without a day is on the day after the begin, the period has at most this length.
/// Otherwise the two are swapped.
const NIGHT_MAX: i64 = 18 * HOUR;
const HALF_YEAR: i64 = 183 * DAY;
/// Work that is announced late has begun at most this long ago.
const ANNOUNCED_LATE_MAX: i64 = 4 * HOUR;

fn millis(at: Wall) -> i64 {
    i64::try_from(at.unix_millis()).unwrap_or(i64::MAX)
}

fn wall(millis: i64) -> Wall {
    Wall::from_unix_millis(u64::try_from(millis).unwrap_or_default())
}

fn shown(text: &str) -> String {
    text.chars().take(60).collect()
}

/// Reads a time, or a range of two.
fn written(text: &str) -> Result<(Written, Option<Written>), TimeError> {
    let (first, last) = read::read(text).ok_or_else(|| match read::is_offset(text) {
        true => TimeError::Offset(shown(text)),
        false => TimeError::Form(shown(text)),
    })?;
    match first.meanings.clone().or_else(|| last.as_ref()?.meanings.clone()) {
        Some(meanings) => Err(TimeError::Meanings(shown(text), meanings)),
        None => Ok((first, last)),
    }
}

fn either(text: &str, times: [i64; 2], why: &str) -> TimeError {
    let [one, other] = times.map(|at| date_time(wall(at)));
    TimeError::Meanings(shown(text), format!("{why}write {one} UTC or {other} UTC"))
}

/// Refuses a result that the calendar or a change of the clocks puts in doubt.
fn checked(text: &str, time: &Written, at: i64, is_end: bool) -> Result<Wall, TimeError> {
    if let Some(date) = time.on_other_weekday(at, is_end) {
        return Err(TimeError::Weekday(date));
    }
    match time.at_clock_change(at) {
        Some(both) => Err(either(text, both, "the clocks change at this time, so ")),
        None => Ok(wall(at)),
    }
}

fn single(text: &str) -> Result<Written, TimeError> {
    match written(text)? {
        (time, None) => Ok(time),
        _ => Err(TimeError::Range(shown(text))),
    }
}

/// Whether a text has the form of a time or of a range.
pub fn is_time(text: &str) -> bool {
    read::read(text).is_some()
}

/// Whether a text has a time of day, after which a number would be an offset.
pub fn has_time_of_day(text: &str) -> bool {
    read::words(text).iter().any(|word| word.contains(':'))
}

/// Parses a point in time, in one of the forms of docs/reference/history.md. A time of day is the
/// latest such time before now, and a day or a month stands for its begin.
///
/// # Errors
///
/// If the text has another form or several meanings, or no such time exists.
pub fn parse(text: &str, now: Wall) -> Result<Wall, TimeError> {
    let time = single(text)?;
    let span = time.span(millis(now)).ok_or_else(|| TimeError::Form(shown(text)))?;
    checked(text, &time, span.start, false)
}

/// Parses the begin of something that is planned and has this length. A time of day or a day of the
/// week is the next one, unless it has just begun. A date without a year is the nearest one.
///
/// # Errors
///
/// If the text has another form or several meanings, or no such time exists.
pub fn parse_ahead(text: &str, length: Duration, now: Wall) -> Result<Wall, TimeError> {
    let refused = || TimeError::FormAhead(shown(text));
    let time = match written(text) {
        Ok((time, None)) if time.range.is_none() => time,
        Ok(_) => return Err(TimeError::RangeAhead(shown(text))),
        Err(TimeError::Form(_)) => return Err(refused()),
        Err(error) => return Err(error),
    };
    let now = millis(now);
    let begin = |before: i64| time.span(before).map(|span| span.start);
    let Some(cycle) = time.cycle() else {
        return checked(text, &time, begin(now).ok_or_else(refused)?, false);
    };
    let nearest = begin(now + cycle / 2).ok_or_else(refused)?;
    if nearest > now || matches!(time.day, Day::Date { .. }) {
        return checked(text, &time, nearest, false);
    }
    let next = begin(nearest + cycle + cycle / 2).ok_or_else(refused)?;
    match now - nearest {
        age if u128::from(age.unsigned_abs()) >= length.as_millis() => {
            checked(text, &time, next, false)
        }
        age if age <= ANNOUNCED_LATE_MAX => checked(text, &time, nearest, false),
        _ => Err(either(text, [nearest, next], "")),
    }
}

/// Parses a month. It ends now at the latest.
///
/// # Errors
///
/// If the text is no month, or the month is in the future.
pub fn parse_month(text: &str, now: Wall) -> Result<(Wall, Wall), TimeError> {
    match single(text).map(|time| time.day) {
        Ok(Day::Date { day: None, .. } | Day::Ago { unit: Some('M'), .. }) => {
            parse_period(Some(text), Some(text), Duration::ZERO, now)
        }
        Err(error @ TimeError::Meanings(..)) => Err(error),
        _ => Err(TimeError::Month(shown(text))),
    }
}

/// Parses a quarter. It ends now at the latest.
///
/// # Errors
///
/// If the text is no quarter, or the quarter is in the future.
pub fn parse_quarter(text: &str, now: Wall) -> Result<(Wall, Wall), TimeError> {
    parse_months(text, 3, now).unwrap_or_else(|| Err(TimeError::Quarter(shown(text))))
}

/// Parses a year. It ends now at the latest.
///
/// # Errors
///
/// If the text is no year, or the year is in the future.
pub fn parse_year(text: &str, now: Wall) -> Result<(Wall, Wall), TimeError> {
    parse_months(text, 12, now).unwrap_or_else(|| Err(TimeError::Year(shown(text))))
}

/// `None` if the text doesn't name a period of that many months.
fn parse_months(text: &str, months: i8, now: Wall) -> Option<Result<(Wall, Wall), TimeError>> {
    let last = single(text).ok().filter(|time| time.time.is_none())?;
    let unit = if months == 3 { 'Q' } else { 'y' };
    let is_right = matches!(last.day, Day::Ago { unit: Some(own), .. } if own == unit)
        || matches!(last.day, Day::Months { count, .. } if count == months);
    is_right.then(|| parse_period(Some(text), Some(text), Duration::ZERO, now))
}

/// Parses a period. `from` may be a range. Without it, the period has the length `default_length`, or is the
/// day or month of `to`. Without `to`, it ends now. It never ends later.
///
/// # Errors
///
/// If a text is no time, or the period is empty, swapped or in the future.
pub fn parse_period(
    from: Option<&str>,
    to: Option<&str>,
    default_length: Duration,
    now: Wall,
) -> Result<(Wall, Wall), TimeError> {
    let refused =
        || TimeError::Form(shown([from, to].map(Option::unwrap_or_default).join(" ").trim()));
    let (mut first, mut last) = match (from, to) {
        (Some(from), None) => match written(from)? {
            (first, _) if first.looks_like_range() => {
                return Err(TimeError::Ambiguous(shown(from)));
            }
            (first, last) => (Some(first), last),
        },
        _ => (from.map(single).transpose()?, to.map(single).transpose()?),
    };
    if let Some((first, last)) = first.as_mut().zip(last.as_mut()) {
        first.share_zone(last);
    }
    let now = millis(now);
    let (begin, end) =
        ends(first.as_ref(), last.as_ref(), default_length, now).ok_or_else(refused)?;
    if let Some((first, text)) = first.as_ref().zip(from) {
        checked(text, first, begin, false)?;
    }
    if let Some((last, text)) = last.as_ref().zip(to.or(from)) {
        checked(text, last, end, true)?;
    }
    let is_of_day = |time: &Option<Written>| time.as_ref().is_some_and(Written::is_time_of_day);
    let is_soon = first.as_ref().is_some_and(|first| first.soon(now).is_some());
    if is_soon && (is_of_day(&last) || end == now) {
        return Err(TimeError::Soon(wall(begin), wall(now)));
    }
    match (begin, end) {
        _ if begin > now => Err(TimeError::Future(wall(begin))),
        _ if begin > end => Err(TimeError::Swapped(wall(begin), wall(end))),
        _ if begin == end.min(now) => Err(TimeError::Empty(wall(begin))),
        _ => Ok((wall(begin), wall(end.min(now)))),
    }
}

/// The begin and the end. A time of day gets its day from the other one.
fn ends(
    first: Option<&Written>,
    last: Option<&Written>,
    default_length: Duration,
    now: i64,
) -> Option<(i64, i64)> {
    let end = match last {
        // The nearest such time, which may be in the future.
        Some(last) if last.is_time_of_day() => last.span(now + 12 * HOUR)?,
        Some(last) => last.span(now)?,
        None => now..now,
    };
    let Some(first) = first else {
        let default_length = i64::try_from(default_length.as_millis()).ok()?;
        return Some((
            if end.is_empty() { end.end.min(now) - default_length } else { end.start },
            end.end,
        ));
    };
    let begin = first.span(now)?;
    let Some(last) = last else { return Some((begin.start, now)) };
    if last.is_time_of_day() && !matches!(first.day, Day::Ago { .. }) {
        // The latest such time that is not after the begin, and the one that follows.
        let before = last.span(begin.start)?.start;
        let next = last.span(before + 25 * HOUR)?.start;
        let is_same_day = last.is_same_day(begin.start, next - 1);
        return Some(match next - begin.start {
            _ if before == begin.start && !last.is_end_of_day() => (before, before),
            _ if is_same_day => (begin.start, next),
            length if length > NIGHT_MAX => (begin.start, before),
            // The night that has just begun is not meant, but the last one.
            _ if first.is_time_of_day() && next > now + HOUR => (first.span(before)?.start, before),
            _ => (begin.start, next),
        });
    }
    if !first.is_time_of_day() {
        // An end without a year or a date may be in the future.
        let ahead = match last.day {
            Day::Date { year: None, .. } if end.end < begin.start => HALF_YEAR,
            Day::Weekday { nth: None, .. } if end.end <= begin.start => 7 * DAY,
            _ => return Some((begin.start, end.end)),
        };
        return Some((begin.start, last.span(now + ahead)?.end));
    }
    let is_day = !end.is_empty() && end.start <= now;
    let before = first.span(if is_day { end.end - 1 } else { end.end.min(now) })?.start;
    let is_near = end.end - before <= NIGHT_MAX || first.is_same_day(before, end.end - 1);
    let is_kept = is_near || end.end >= now;
    Some((if is_kept { before } else { first.span(before + 25 * HOUR)?.start }, end.end))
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

/// Parses a length of time such as `5m`, `1h30m` or `90 min`.
///
/// # Errors
///
/// If the text has another form or several meanings, or the length is zero.
pub fn period(text: &str) -> Result<Duration, TimeError> {
    if let Some(meanings) = minutes_or_months(text) {
        return Err(TimeError::Meanings(shown(text), meanings));
    }
    let millis = duration(&text.to_ascii_lowercase()).filter(|millis| *millis > 0);
    let millis = millis.ok_or_else(|| TimeError::Length(shown(text)))?;
    Ok(Duration::from_millis(millis.unsigned_abs()))
}
