//! The days, weeks and months of a period, in the time zone that it was asked for in.

use canary_core::Wall;
use jiff::civil::{Date, Time};
use jiff::tz::TimeZone;
use jiff::{Timestamp, ToSpan as _};

use super::read::read;
use crate::minute::{Cell, DAY, Minute};

/// Up to these numbers of days, a period is divided into days, and then into weeks.
const DAYS_MAX: u32 = 32;
const DAYS_OF_WEEKS_MAX: u32 = 190;

/// A time zone.
#[derive(Clone, Debug)]
pub struct Calendar(TimeZone);

impl Default for Calendar {
    fn default() -> Self {
        Self(TimeZone::UTC)
    }
}

impl Calendar {
    /// The zone of the first of these times that names one, or else UTC.
    pub fn of<'a>(times: impl IntoIterator<Item = &'a str>) -> Self {
        let mut times = times.into_iter().filter_map(read);
        times.find_map(|(time, _)| time.zone).map_or_else(Self::default, Self)
    }

    /// Divides some minutes at midnight: into days or, if there would be too many, into weeks or
    /// months.
    pub fn divide(&self, minutes: &Cell) -> Vec<Cell> {
        let days = (minutes.end.0 - minutes.start.0) / DAY;
        let (mut parts, mut start) = (Vec::new(), minutes.start);
        while start < minutes.end {
            let next = self.next(start, days).filter(|next| *next > start);
            let end = next.unwrap_or(minutes.end).min(minutes.end);
            parts.push(start..end);
            start = end;
        }
        parts
    }

    fn next(&self, minute: Minute, days: u32) -> Option<Minute> {
        let at = Timestamp::from_millisecond(minute.start().unix_millis().try_into().ok()?).ok()?;
        let date = self.0.to_datetime(at).date();
        let next = match days {
            _ if days <= DAYS_MAX => date.tomorrow(),
            _ if days <= DAYS_OF_WEEKS_MAX => {
                date.checked_add((7 - date.weekday().to_monday_zero_offset()).days())
            }
            _ => date.last_of_month().tomorrow(),
        };
        self.midnight(next.ok()?)
    }

    fn midnight(&self, date: Date) -> Option<Minute> {
        let at = self.0.to_timestamp(date.to_datetime(Time::midnight())).ok()?.as_millisecond();
        Some(Minute::of(Wall::from_unix_millis(at.try_into().ok()?)))
    }
}
