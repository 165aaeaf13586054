//! Finds the days whose files are gone, so that a bot can fetch them from its peers.

use canary_core::Wall;

use super::days::Kind;
use super::{Store, Tier, begun};
use crate::minute::{Cell, DAY, Minute, divided};

/// Lost days are restored with their hours up to this age in minutes.
pub const HOURS_RESTORED: u32 = 35 * DAY;
/// And without them up to this age.
pub const DAYS_RESTORED: u32 = 400 * DAY;

impl Store {
    /// The runs of days that lack a file, and whose minutes are gone too. A day's summary is built
    /// again if its hours are left, but other bots may still know more.
    pub fn find_missing(&mut self, now: Wall) -> Vec<Cell> {
        let tier = self.lasting_mut();
        let mut runs: Vec<Cell> = Vec::new();
        for day in tier.incomplete_days(Minute::of(now)) {
            if tier.has_day_file(Kind::Hours, day) && !tier.has_day_file(Kind::Day, day) {
                // A disk that can't be written is reported with the next record.
                let _ = tier.repair(Kind::Day, day);
            }
            match runs.last_mut().filter(|run| run.end == day) {
                Some(run) => run.end = day.cell(DAY).end,
                None => runs.push(day.cell(DAY)),
            }
        }
        runs
    }
}

impl Tier {
    fn incomplete_days(&self, now: Minute) -> Vec<Minute> {
        let Some(days) = &self.days else { return Vec::new() };
        let firsts = Kind::ALL.map(|kind| days.of(kind).keys().next().copied());
        let Some(first) = firsts.into_iter().flatten().min() else { return Vec::new() };
        let minutes_from = self.sizes.keys().next().and_then(|name| begun(name)).unwrap_or(now);
        // The days from the first minutes on are summarised again, but that one only in part.
        let end = minutes_from.cell(DAY).end.min(now.floor(DAY));
        let start = first.max(now.plus(-i64::from(DAYS_RESTORED)).floor(DAY));
        // Hours go first when room is short, and the oldest of them first.
        let hours_from = firsts[Kind::Hours as usize].unwrap_or(end);
        let hours_from = hours_from.max(now.plus(-i64::from(HOURS_RESTORED)));
        let mut incomplete =
            Vec::from_iter(divided(&(start..end.max(start)), DAY).map(|of| of.start));
        incomplete.retain(|day| {
            let mut expected =
                Kind::ALL.into_iter().filter(|kind| *kind != Kind::Hours || *day >= hours_from);
            expected.any(|kind| !self.has_day_file(kind, *day))
        });
        incomplete
    }
}
