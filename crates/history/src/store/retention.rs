//! Decides which files go when a store is full.

use std::collections::BTreeMap;
use std::io;

use super::days::{Days, Kind};
use super::{Store, Tier, begun};
use crate::minute::{DAY, HOUR, Minute};

/// These are kept for as long as anything else can go: three days of minutes, 35 days of hours and
/// 13 months of days, each with the day that has begun.
const MINUTES_MIN: u32 = 3 * DAY + 2 * HOUR;
const HOUR_FILES_MIN: usize = 36;
const DAY_FILES_MIN: usize = 398;
/// If that's too much, they share the room in these percentages.
const MINUTES_SHARE: u64 = 40;
const HOURS_SHARE: u64 = 20;
const DAYS_SHARE: u64 = 40;
/// No file is later than this, whatever the clock says.
const END_OF_TIME: Minute = Minute(u32::MAX / 2);

/// How far back a store goes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Extent {
    /// Where its minutes start.
    pub minutes: Option<Minute>,
    /// Where its hourly summaries start.
    pub hours: Option<Minute>,
    /// Where its daily summaries and its events start.
    pub days: Option<Minute>,
    /// It had earlier days than this, and removed them to make room.
    pub removed_until: Option<Minute>,
}

enum Surplus {
    Minutes(String),
    Hours(Minute),
    /// Most paths of a day.
    Paths(Minute),
    Day(Minute),
}

impl Store {
    /// How far back it goes. Minutes that aren't summarised yet count for all three resolutions.
    pub fn extent(&self) -> Extent {
        let tier = self.lasting();
        let minutes = tier.sizes.keys().chain(self.memory.sizes.keys()).filter_map(|of| begun(of));
        let minutes = minutes.min();
        let Some(days) = &tier.days else { return Extent::default() };
        let [hours, whole] = [Kind::Hours, Kind::Day].map(|kind| {
            let first = days.of(kind).keys().next().copied();
            // A day's file is named after midnight, even if the bot started later.
            let first = first.filter(|day| minutes.is_none_or(|first| *day < first.floor(DAY)));
            first.or(minutes)
        });
        let removed_until = Some(days.removed_until).filter(|until| until.0 > 0);
        Extent { minutes, hours, days: whole, removed_until }
    }

    /// The bytes that each day's events take when they're read.
    pub fn event_bytes(&self) -> BTreeMap<Minute, u64> {
        self.lasting().days.as_ref().map(|days| days.event_bytes.clone()).unwrap_or_default()
    }

    /// Whether more days would displace others, or minutes that should be kept.
    pub fn has_enough_days(&self) -> bool {
        let tier = self.lasting();
        tier.days.as_ref().map_or(0, Days::bytes) / (HOURS_SHARE + DAYS_SHARE)
            > tier.bytes_max / 100
    }
}

impl Tier {
    /// Removes files until `bytes` more fit. Minutes are summarised before they go.
    pub(super) fn make_room(&mut self, bytes: u64, kept: &str, now: Minute) -> io::Result<()> {
        let mut lists_removed_files = false;
        while self.bytes() + bytes > self.bytes_max {
            let excess = self.bytes() + bytes - self.bytes_max;
            // A shorter progress file may be enough.
            if let Some(days) = &mut self.days
                && lists_removed_files
                && excess <= days.progress_bytes
            {
                days.write_progress(&mut *self.files)?;
                lists_removed_files = false;
                continue;
            }
            match self.surplus(kept, now) {
                Some(Surplus::Minutes(name)) => {
                    // A file from the future may be right, and this clock behind.
                    let until = if begun(&name) > Some(now) { END_OF_TIME } else { now };
                    if self.is_needed(&name, kept, until) {
                        self.summarise_next(until, kept)?;
                    } else {
                        self.remove(&name)?;
                        lists_removed_files = true;
                    }
                }
                Some(Surplus::Hours(day)) => self.remove_day_file(Kind::Hours, day)?,
                Some(Surplus::Paths(day)) => self.sample_day(day)?,
                Some(Surplus::Day(day)) => self.remove_day(day, now)?,
                None => break,
            }
        }
        Ok(())
    }

    /// Whether a file, or a later one with minutes of the same hours, is still to be summarised.
    fn is_needed(&self, name: &str, kept: &str, until: Minute) -> bool {
        let near = begun(name).map(|at| at.plus(3 * i64::from(HOUR)));
        self.due(until, kept).next().is_some_and(|due| begun(due) <= near)
    }

    fn remove_day(&mut self, day: Minute, now: Minute) -> io::Result<()> {
        Kind::ALL.into_iter().try_for_each(|kind| self.remove_day_file(kind, day))?;
        let Some(days) = self.days.as_mut().filter(|_| day <= now) else { return Ok(()) };
        days.removed_until = days.removed_until.max(day.plus(DAY.into()));
        days.write_progress(&mut *self.files)
    }

    /// What to remove next. First come the files of a clock that ran ahead.
    fn surplus(&self, kept: &str, now: Minute) -> Option<Surplus> {
        let mut others = self.sizes.keys().filter(|name| *name != kept);
        if let Some(ahead) = others.clone().find(|name| begun(name) > Some(now)) {
            return Some(Surplus::Minutes(ahead.clone()));
        }
        let oldest = others.next();
        let minutes = oldest.cloned().map(Surplus::Minutes);
        let Some(days) = &self.days else { return minutes };
        let all_days = [Kind::Day, Kind::Events].into_iter().flat_map(|kind| days.of(kind).keys());
        if let Some(ahead) = all_days.clone().max().filter(|day| **day > now) {
            return Some(Surplus::Day(*ahead));
        }
        // A day keeps its files while it has minutes, because its events are read from them.
        let minutes_from = oldest.and_then(|name| begun(name)).unwrap_or(now.plus(DAY.into()));
        let day = all_days.min().copied().filter(|day| *day < minutes_from.floor(DAY));
        let hours = days.of(Kind::Hours).keys().next().copied();
        let hours = hours.filter(|day| *day < minutes_from.floor(DAY));
        if day.is_some() && days.of(Kind::Day).len() > DAY_FILES_MIN {
            return day.map(Surplus::Day);
        }
        if hours.is_some() && days.of(Kind::Hours).len() > HOUR_FILES_MIN {
            return hours.map(Surplus::Hours);
        }
        if minutes_from.plus(MINUTES_MIN.into()) < now {
            return minutes;
        }
        let hour_bytes: u64 = days.of(Kind::Hours).values().sum();
        let whole = days.of(Kind::Day).range(days.sampled_until..).next().map(|(day, _)| *day);
        let whole = whole.filter(|day| *day < hours.unwrap_or(minutes_from.floor(DAY)));
        let of_days = whole.map(Surplus::Paths).or(day.map(Surplus::Day));
        let candidates = [
            ((days.bytes() - hour_bytes) / DAYS_SHARE, of_days),
            (hour_bytes / HOURS_SHARE, hours.map(Surplus::Hours)),
            (self.sizes.values().sum::<u64>() / MINUTES_SHARE, minutes),
        ];
        let candidates = candidates.into_iter().filter(|(_, surplus)| surplus.is_some());
        candidates.max_by_key(|(weight, _)| *weight)?.1
    }
}
