//! Parses dates, weekdays, and words such as `yesterday`.

use jiff::civil::Weekday;

use super::clock::two_digits;
use crate::when::written::Day;

const MONTHS: &str =
    "january february march april may june july august september october november december";
const WEEKDAYS: &str = "monday tuesday wednesday thursday friday saturday sunday";

/// Parses the words that name a day. If they are ambiguous, `meanings` says how to write each one.
pub(super) fn parse(words: &[&str], meanings: &mut Option<String>) -> Option<Day> {
    if let Some(quarter) = quarter(words) {
        return Some(quarter);
    }
    match words {
        [] => Some(Day::Any),
        ["today" | "tonight"] => Some(Day::DaysAgo(0)),
        ["yesterday"] => Some(Day::DaysAgo(1)),
        ["tomorrow"] => Some(Day::DaysAgo(-1)),
        ["next", name] => Some(Day::Weekday { weekday: weekday(name)?, nth: Some(1) }),
        ["last", name] => Some(Day::Weekday { weekday: weekday(name)?, nth: Some(-1) }),
        [name] | ["this", name] if weekday(name).is_some() => {
            Some(Day::Weekday { weekday: weekday(name)?, nth: None })
        }
        [word] if year(word).is_some() => {
            Some(Day::Months { year: year(word)?, first: 1, count: 12 })
        }
        [date] if date.contains(char::is_alphabetic) => {
            with_month_name(&Vec::from_iter(date.split('-')))
        }
        [date] => numeric(date, meanings),
        _ => with_month_name(words),
    }
}

/// A quarter such as `2026-q4`, `2026q4` or `q4 2026`.
fn quarter(words: &[&str]) -> Option<Day> {
    let text = words.concat().replace(['-', '/'], "");
    let (before, after) = text.split_once('q')?;
    let (digit, after) = after.split_at_checked(1)?;
    let first = 3 * number(digit, 4).filter(|number| *number > 0)? - 2;
    Some(Day::Months { year: year(&[before, after].concat())?, first, count: 3 })
}

/// A date such as `dec 21st 2026`, in any order. The day and the year are optional.
fn with_month_name(words: &[&str]) -> Option<Day> {
    let month = words.iter().find_map(|word| month(word))?;
    let day = words.iter().find_map(|word| day_of_month(word));
    let year = words.iter().find_map(|word| year(word));
    let parts = 1 + usize::from(day.is_some()) + usize::from(year.is_some());
    (parts == words.len()).then_some(Day::Date { year, month, day })
}

/// A date such as `2026-12`, `2026-12-21`, `21.12.2026` or `12/21/2026`.
fn numeric(text: &str, meanings: &mut Option<String>) -> Option<Day> {
    let parts: Vec<_> = text.split(['-', '/', '.']).collect();
    let (year, month, day) = match (year(parts[0]), &parts[..]) {
        (Some(year), [_, month]) => (year, number(month, 12)?, None),
        (Some(year), [_, month, day]) => (year, number(month, 12)?, Some(number(day, 31)?)),
        (None, [first, second, last]) => {
            let (year, first, second) = (year(last)?, number(first, 31)?, number(second, 31)?);
            // With dots, the day comes first.
            let has_dots = text.contains('.');
            if !has_dots && first != second && first.max(second) <= 12 {
                *meanings = Some(format!(
                    "write {year}-{first:02}-{second:02} or {year}-{second:02}-{first:02}"
                ));
            }
            let (month, day) =
                if has_dots || first > 12 { (second, first) } else { (first, second) };
            (year, month, Some(day))
        }
        _ => return None,
    };
    Some(Day::Date { year: Some(year), month, day })
}

fn day_of_month(word: &str) -> Option<i8> {
    let digits = [".", "st", "nd", "rd", "th"].iter().find_map(|suffix| word.strip_suffix(suffix));
    number(digits.unwrap_or(word), 31)
}

fn number(text: &str, max: i64) -> Option<i8> {
    i8::try_from(two_digits(text, max)?).ok()
}

pub(super) fn month(word: &str) -> Option<i8> {
    number_of(MONTHS, word)
}

/// The number of a month or a weekday, from its name or the first letters of it.
fn number_of(names: &str, word: &str) -> Option<i8> {
    let index = names.split(' ').position(|name| word.len() >= 3 && name.starts_with(word))?;
    Some(index as i8 + 1)
}

pub(in crate::when) fn weekday(word: &str) -> Option<Weekday> {
    Weekday::from_monday_one_offset(number_of(WEEKDAYS, word)?).ok()
}

pub(super) fn year(text: &str) -> Option<i16> {
    text.parse().ok().filter(|year| text.len() == 4 && *year >= 1970)
}
