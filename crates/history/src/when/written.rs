//! A time as someone wrote it, and the instants that it stands for at a given moment.

use std::ops::Range;

use jiff::civil::{Date, DateTime, Time, Weekday};
use jiff::tz::TimeZone;
use jiff::{Span, Timestamp, ToSpan as _};

pub(super) const SECOND: i64 = 1_000;
pub(super) const MINUTE: i64 = 60 * SECOND;
pub(super) const HOUR: i64 = 60 * MINUTE;
pub(super) const DAY: i64 = 24 * HOUR;

/// A time with an offset looks like a range across midnight if that has at most this length.
const NIGHT_RANGE_MAX: i64 = 8 * HOUR;

/// The day of a written time.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) enum Day {
    /// No day is given.
    #[default]
    Any,
    /// A time before now. Grafana can round it to a `unit`, as in `now-1d/d`.
    Ago {
        months: i64,
        millis: i64,
        unit: Option<char>,
    },
    /// Milliseconds since 1970.
    Unix(i64),
    DaysAgo(i64),
    /// `nth` is 1 for the first such day after today, and -1 for the last one before.
    Weekday {
        weekday: Weekday,
        nth: Option<i32>,
    },
    /// Without a year, this is the latest such date. Without a day, it is the whole month.
    Date {
        year: Option<i16>,
        month: i8,
        day: Option<i8>,
    },
    /// A quarter or a year.
    Months {
        year: i16,
        first: i8,
        count: i8,
    },
}

/// A time as it was written.
#[derive(Clone, Debug, Default)]
pub(super) struct Written {
    pub(super) day: Day,
    /// Milliseconds since midnight.
    pub(super) time: Option<i64>,
    pub(super) zone: Option<TimeZone>,
    /// Whether the zone holds for the other end of a period, too.
    pub(super) is_zone_shared: bool,
    /// The day of the week that stands before a date.
    pub(super) weekday: Option<Weekday>,
    /// If its offset may also be the end of a range, the length of that range.
    pub(super) range: Option<i64>,
    /// If a part of it has several meanings, how to write each of them.
    pub(super) meanings: Option<String>,
}

impl Written {
    pub(super) fn is_time_of_day(&self) -> bool {
        self.day == Day::Any
    }

    pub(super) fn is_end_of_day(&self) -> bool {
        self.time == Some(DAY)
    }

    /// Whether its offset may also be the end of a range that people would write in this form.
    pub(super) fn looks_like_range(&self) -> bool {
        self.range.is_some_and(|length| length > 0 || length + DAY <= NIGHT_RANGE_MAX)
    }

    /// How often this time recurs, if it does.
    pub(super) fn cycle(&self) -> Option<i64> {
        match self.day {
            Day::Any => Some(DAY),
            Day::Weekday { nth: None, .. } => Some(7 * DAY),
            Day::Date { year: None, .. } => Some(365 * DAY),
            _ => None,
        }
    }

    /// The written date and time of day of a result. They differ from the clock if that skips them.
    fn civil(&self, at: i64) -> Option<DateTime> {
        let shown = self.zone().to_datetime(Timestamp::from_millisecond(at).ok()?);
        let of_day = shown.time().duration_since(Time::midnight()).as_millis() as i64;
        let skipped = self.time.map_or(0, |time| (of_day - time).rem_euclid(DAY));
        shown.checked_sub(skipped.milliseconds()).ok()
    }

    /// Both meanings of a result, if the clocks skip or repeat its time of day.
    pub(super) fn at_clock_change(&self, at: i64) -> Option<[i64; 2]> {
        let times = self.zone().to_ambiguous_timestamp(self.time.and(self.civil(at))?);
        let both = [times.earlier().ok()?, times.later().ok()?];
        times.is_ambiguous().then(|| both.map(Timestamp::as_millisecond))
    }

    /// The date of a result, if it is not on the written day of the week.
    pub(super) fn on_other_weekday(&self, at: i64, is_end: bool) -> Option<Date> {
        let is_next_day = self.is_end_of_day() || is_end && self.time.is_none();
        let (weekday, date) = (self.weekday?, self.date_at(at - i64::from(is_next_day))?);
        (date.weekday() != weekday).then_some(date)
    }

    /// Gives the named time zone of one end of a period to the other one, if that has none.
    pub(super) fn share_zone(&mut self, other: &mut Self) {
        let shared = [&*self, &*other].into_iter().find(|end| end.is_zone_shared);
        let zone = shared.and_then(|end| end.zone.clone());
        self.zone = self.zone.take().or(zone.clone());
        other.zone = other.zone.take().or(zone);
    }

    fn zone(&self) -> TimeZone {
        self.zone.clone().unwrap_or(TimeZone::UTC)
    }

    fn date_at(&self, millis: i64) -> Option<Date> {
        Some(self.zone().to_datetime(Timestamp::from_millisecond(millis).ok()?).date())
    }

    pub(super) fn is_same_day(&self, one: i64, other: i64) -> bool {
        self.date_at(one) == self.date_at(other)
    }

    /// The Unix time of a time of day on a date.
    fn instant(&self, date: Date, time: i64) -> Option<i64> {
        // The offset is that of the time, also on a day on which it changes.
        let civil = date.to_datetime(Time::midnight()).checked_add(time.milliseconds()).ok()?;
        let at = self.zone().to_timestamp(civil).ok()?.as_millisecond();
        (at >= 0).then_some(at)
    }

    /// The next occurrence of a time of day, if that is within an hour.
    pub(super) fn soon(&self, now: i64) -> Option<i64> {
        let next = self.span(now.checked_add(HOUR)?).filter(|_| self.is_time_of_day())?.start;
        (next > now).then_some(next)
    }

    /// Resolves this time to a whole day, week or month, or to an empty range for a point in time.
    pub(super) fn span(&self, now: i64) -> Option<Range<i64>> {
        let today = self.date_at(now);
        match self.day {
            Day::Any if self.is_end_of_day() => point(self.instant(today?, 0)?),
            Day::Any => self.latest(today?, 1.day(), 1.day(), now),
            Day::Unix(at) => point(at),
            Day::DaysAgo(days) => self.period(today?.checked_sub(days.days()).ok()?, 1.day()),
            Day::Weekday { weekday, nth: None } => {
                let date = today?.tomorrow().ok()?.nth_weekday(-1, weekday).ok()?;
                self.latest(date, 1.day(), 1.week(), now)
            }
            Day::Weekday { weekday, nth: Some(nth) } => {
                self.period(today?.nth_weekday(nth, weekday).ok()?, 1.day())
            }
            Day::Date { year, month, day } => {
                let length = if day.is_some() { 1.day() } else { 1.month() };
                let date =
                    Date::new(year.or(today.map(Date::year))?, month, day.unwrap_or(1)).ok()?;
                match year {
                    Some(_) => self.period(date, length),
                    None => self.latest(date, length, 1.year(), now),
                }
            }
            Day::Months { year, first, count } => {
                self.period(Date::new(year, first, 1).ok()?, count.months())
            }
            Day::Ago { months, millis, unit } => {
                let earlier = today?.checked_sub(Span::new().try_months(months).ok()?).ok()?;
                let days = today?.duration_since(earlier).as_hours() / 24;
                self.rounded(now.checked_sub(millis)?.checked_sub(days * DAY)?, unit)
            }
        }
    }

    /// The period that starts on a date, or just the time of day on that date if there is one.
    fn period(&self, first: Date, length: Span) -> Option<Range<i64>> {
        match self.time {
            Some(time) => point(self.instant(first, time)?),
            None => {
                Some(self.instant(first, 0)?..self.instant(first.checked_add(length).ok()?, 0)?)
            }
        }
    }

    /// Like [`Self::period`], but one `cycle` earlier if the period would start in the future.
    fn latest(&self, first: Date, length: Span, cycle: Span, now: i64) -> Option<Range<i64>> {
        match self.period(first, length)? {
            span if span.start <= now => Some(span),
            _ => self.period(first.checked_sub(cycle).ok()?, length),
        }
    }

    /// The minute, hour, day, week, month, quarter or year that contains `at`.
    fn rounded(&self, at: i64, unit: Option<char>) -> Option<Range<i64>> {
        let date = self.date_at(at)?;
        let since_monday = date.weekday().to_monday_zero_offset().days();
        match unit {
            None => point(at),
            Some('m') => aligned(at, MINUTE),
            Some('h') => aligned(at, HOUR),
            Some('d') => self.period(date, 1.day()),
            Some('w') => self.period(date.checked_sub(since_monday).ok()?, 1.week()),
            Some('M') => self.period(date.first_of_month(), 1.month()),
            Some('Q') => {
                let first =
                    Date::new(date.year(), date.month() - (date.month() - 1) % 3, 1).ok()?;
                self.period(first, 3.months())
            }
            Some('y') => self.period(date.first_of_year(), 1.year()),
            Some(_) => None,
        }
    }
}

fn point(at: i64) -> Option<Range<i64>> {
    (at >= 0).then_some(at..at)
}

fn aligned(at: i64, unit: i64) -> Option<Range<i64>> {
    (at >= 0).then(|| at / unit * unit..(at / unit + 1) * unit)
}
