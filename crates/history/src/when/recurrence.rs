//! Times that come back daily, weekly or monthly, such as `Sunday 02:00 Europe/Berlin`.

mod weekdays;

use std::str::FromStr;
use std::time::Duration;

use canary_core::Wall;
use jiff::civil::{Date, Time, Weekday};
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp, ToSpan as _};

use self::weekdays::Weekdays;
use super::read::{named_zone, time_of_day, weekday};
use super::written::DAY;

/// Later days of the month would skip some months.
const DAY_OF_MONTH_MAX: i8 = 28;
const ORDINALS: [&str; 4] = ["first", "second", "third", "fourth"];
/// Words that only make a schedule read better, as in `the 1st of the month at 02:00`.
const FILLERS: [&str; 9] = ["every", "the", "of", "each", "month", "monthly", "weekly", "on", "at"];

/// A time of day on certain days, by the clocks of one time zone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recurrence {
    days: Days,
    time: Time,
    zone: TimeZone,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Days {
    All,
    Weekly(Weekday),
    Listed(Weekdays),
    OfMonth(i8),
    LastOfMonth,
    /// Such as the second Tuesday. The last one is -1.
    WeekdayOfMonth(i8, Weekday),
}

/// Why a text is no [`Recurrence`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecurrenceError {
    /// It has another form.
    #[error(
        "write it like \"day 02:00\", \"Sunday 02:00\", \"Mon-Fri 02:00\", \"15th 02:00\", \
         \"second Tuesday 02:00\" or \"last day 02:00\", followed by a time zone such as \
         Europe/Berlin"
    )]
    Form,
    /// An abbreviation such as CET stands for one offset, and wouldn't follow daylight saving time.
    #[error("end it with the full name of a time zone, such as Europe/Berlin, or with UTC")]
    Zone,
    /// It names the 29th, 30th or 31st.
    #[error("not every month has that day; use the 28th or earlier, or \"last day\"")]
    DayOfMonth,
}

impl FromStr for Recurrence {
    type Err = RecurrenceError;

    fn from_str(text: &str) -> Result<Self, RecurrenceError> {
        let text = text.to_lowercase().replace(',', " ");
        let words = Vec::from_iter(text.split_whitespace().filter(|of| !FILLERS.contains(of)));
        let at = words.iter().position(|word| word.contains(':')).ok_or(RecurrenceError::Form)?;
        let millis = time_of_day(words[at]).filter(|millis| *millis < DAY);
        let millis = millis.ok_or(RecurrenceError::Form)?;
        let zone = match words[at + 1..] {
            [] => TimeZone::UTC,
            [name] if name.contains('/') || name.starts_with("utc") => {
                named_zone(name).ok_or(RecurrenceError::Zone)?
            }
            _ => return Err(RecurrenceError::Zone),
        };
        let days = Days::read(&words[..at]).or(Weekdays::read(&words[..at]).map(Days::Listed));
        let days = match days.ok_or(RecurrenceError::Form)? {
            Days::OfMonth(day) if day > DAY_OF_MONTH_MAX => {
                return Err(RecurrenceError::DayOfMonth);
            }
            days => days,
        };
        // "weekly 02:00" names no day, and mustn't become daily.
        let is_weekly = matches!(days, Days::Weekly(_) | Days::Listed(_));
        let is_monthly = !is_weekly && days != Days::All;
        let says = text.split_whitespace();
        if says.clone().any(|word| word == "weekly") && !is_weekly
            || says.clone().any(|word| word.starts_with("month")) && !is_monthly
        {
            return Err(RecurrenceError::Form);
        }
        Ok(Self { days, time: Time::midnight() + SignedDuration::from_millis(millis), zone })
    }
}

impl Recurrence {
    /// The first time after this one. If the clocks skip the time of day, it's as much later. If
    /// they repeat it, the first one counts.
    pub fn next_after(&self, after: Wall) -> Option<Wall> {
        let after = Timestamp::from_millisecond(after.unix_millis().try_into().ok()?).ok()?;
        let first = self.zone.to_datetime(after).date().yesterday().ok()?;
        let dates = first.series(1.day()).filter(|date| self.days.include(*date));
        let mut times =
            dates.map_while(|of| self.zone.to_timestamp(of.to_datetime(self.time)).ok());
        let next = times.find(|time| *time > after)?;
        Some(Wall::from_unix_millis(next.as_millisecond().try_into().ok()?))
    }

    /// Whether it has a list or a range of weekdays.
    pub fn lists_weekdays(&self) -> bool {
        matches!(self.days, Days::Listed(_))
    }

    /// The longest time from one to the next that every week or month has, apart from daylight
    /// saving time.
    pub fn gap_max(&self) -> Duration {
        let days = match self.days {
            Days::All => 1,
            Days::Weekly(_) => 7,
            Days::Listed(weekdays) => weekdays.gap_max(),
            Days::OfMonth(_) | Days::LastOfMonth | Days::WeekdayOfMonth(..) => 28,
        };
        Duration::from_secs(days * 24 * 3600)
    }
}

impl Days {
    fn read(words: &[&str]) -> Option<Self> {
        Some(match *words {
            [] | ["day" | "daily"] => Self::All,
            ["last", "day"] => Self::LastOfMonth,
            ["last", name] => Self::WeekdayOfMonth(-1, weekday(name)?),
            ["day", number] | [number @ ("1st" | "first"), "day"] => {
                Self::OfMonth(ordinal(number)?)
            }
            [number, name] => {
                let nth = ordinal(number).filter(|nth| *nth <= ORDINALS.len() as i8)?;
                Self::WeekdayOfMonth(nth, weekday(name)?)
            }
            [word] => match weekdays::read_one(word) {
                Some(day) => Self::Weekly(day),
                None => Self::OfMonth(ordinal(word)?),
            },
            _ => return None,
        })
    }

    fn include(self, date: Date) -> bool {
        match self {
            Self::All => true,
            Self::Weekly(weekday) => date.weekday() == weekday,
            Self::Listed(weekdays) => weekdays.include(date.weekday()),
            Self::OfMonth(day) => date.day() == day,
            Self::LastOfMonth => date == date.last_of_month(),
            Self::WeekdayOfMonth(nth, weekday) => {
                date.nth_weekday_of_month(nth, weekday).is_ok_and(|found| found == date)
            }
        }
    }
}

/// A number such as `2`, `2nd` or `second`, up to 31.
fn ordinal(word: &str) -> Option<i8> {
    if let Some(position) = ORDINALS.iter().position(|name| *name == word) {
        return Some(position as i8 + 1);
    }
    let digits = ["st", "nd", "rd", "th"].iter().find_map(|ending| word.strip_suffix(ending));
    digits.unwrap_or(word).parse().ok().filter(|number| (1..=31).contains(number))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn wall(text: &str) -> Wall {
        let time: Timestamp = format!("{text}:00Z").parse().unwrap();
        Wall::from_unix_millis(time.as_millisecond().cast_unsigned())
    }

    #[test]
    fn the_next_time_follows_the_calendar_and_daylight_saving_time() {
        for (text, after, expected) in [
            ("day 02:00", "2027-01-08T01:59", "2027-01-08T02:00"),
            ("02:00 UTC", "2027-01-08T02:00", "2027-01-09T02:00"),
            ("daily at 0:30 Asia/Tokyo", "2027-01-08T15:00", "2027-01-08T15:30"),
            ("Sunday 04:00 Europe/Berlin", "2027-03-15T00:00", "2027-03-21T03:00"),
            ("Sundays, 04:00 europe/berlin", "2027-03-21T03:00", "2027-03-28T02:00"),
            // The clocks skip from 02:00 to 03:00, and in October they repeat that hour.
            ("Sun 02:30 Europe/Berlin", "2027-03-22T00:00", "2027-03-28T01:30"),
            ("Sun 02:30 Europe/Berlin", "2027-10-25T00:00", "2027-10-31T00:30"),
            ("Sun 02:30 Europe/Berlin", "2027-10-31T00:30", "2027-11-07T01:30"),
            ("Monday 22:00 America/New_York", "2027-01-12T02:00", "2027-01-12T03:00"),
            ("weekly on Sunday 02:00", "2027-01-08T00:00", "2027-01-10T02:00"),
            ("Saturday, Sunday 02:00", "2027-01-09T02:00", "2027-01-10T02:00"),
            ("Saturdays and Sundays at 02:00", "2027-01-10T02:00", "2027-01-16T02:00"),
            ("Mon-Fri 22:00 Europe/Berlin", "2027-01-08T21:00", "2027-01-11T21:00"),
            ("weekly Friday to Monday 02:00", "2027-01-10T02:00", "2027-01-11T02:00"),
            ("Mon - Tue, Thu 02:00", "2027-01-12T02:00", "2027-01-14T02:00"),
            ("15th 02:00", "2027-01-16T00:00", "2027-02-15T02:00"),
            ("the 1st of the month at 02:00", "2027-12-02T00:00", "2028-01-01T02:00"),
            ("last day 23:00", "2028-02-01T00:00", "2028-02-29T23:00"),
            ("second Tuesday 02:00", "2027-01-13T00:00", "2027-02-09T02:00"),
            ("last Friday 02:00", "2027-01-08T00:00", "2027-01-29T02:00"),
        ] {
            let recurrence: Recurrence = text.parse().unwrap();
            assert_eq!(recurrence.next_after(wall(after)), Some(wall(expected)), "{text} {after}");
        }
    }

    #[test]
    fn the_longest_gap_limits_a_window_so_that_its_days_may_adjoin() {
        for (text, days) in [("Sat, Sun", 6), ("Mon-Fri", 3), ("Mon-Sun", 1), ("Tue, Tue", 7)] {
            let recurrence: Recurrence = format!("{text} 00:00").parse().unwrap();
            assert_eq!(recurrence.gap_max(), Duration::from_secs(days * 24 * 3600), "{text}");
        }
    }

    #[test]
    fn a_schedule_that_would_surprise_people_is_refused() {
        for (text, expected) in [
            ("Sunday", RecurrenceError::Form),
            ("Sunday 24:00", RecurrenceError::Form),
            ("Mon- 02:00", RecurrenceError::Form),
            ("Mon-Mon 02:00", RecurrenceError::Form),
            ("Mon-Wed-Fri 02:00", RecurrenceError::Form),
            ("Monday, 15th 02:00", RecurrenceError::Form),
            ("first Saturday, Sunday 02:00", RecurrenceError::Form),
            ("monthly on Sat, Sun 02:00", RecurrenceError::Form),
            ("5th Monday 02:00", RecurrenceError::Form),
            ("weekly 02:00", RecurrenceError::Form),
            ("weekly on the 2nd at 02:00", RecurrenceError::Form),
            ("every month 03:00", RecurrenceError::Form),
            ("monthly on Sunday 02:00", RecurrenceError::Form),
            ("every 2nd day 02:00", RecurrenceError::Form),
            ("0 2 * * 0", RecurrenceError::Form),
            ("Sunday 02:00 CET", RecurrenceError::Zone),
            ("Sunday 02:00 pm", RecurrenceError::Zone),
            ("Sunday 02:00 Europe/Berln", RecurrenceError::Zone),
            ("31st 02:00", RecurrenceError::DayOfMonth),
        ] {
            assert_eq!(text.parse::<Recurrence>(), Err(expected), "{text}");
        }
    }
}
