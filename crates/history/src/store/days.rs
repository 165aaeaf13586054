//! Keeps track of the files of days, and of which files of minutes they have absorbed.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::RangeInclusive;

use canary_core::Wall;

use super::day_file::{self, SummaryFile};
use super::files::Files;
use super::{ReadError, Tier};
use crate::minute::{Cell, DAY, Minute};
use crate::pack::{Reader, Values as _, put, put_text};
use crate::segment::FormatError;

/// The file that lists the summarised files of minutes.
const PROGRESS: &str = "summarised.canary-progress";

/// The kinds of files that each day has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Hours,
    Day,
    Events,
}

impl Kind {
    pub(super) const ALL: [Self; 3] = [Self::Hours, Self::Day, Self::Events];

    const fn suffix(self) -> &'static str {
        match self {
            Self::Hours => ".canary-hours",
            Self::Day => ".canary-day",
            Self::Events => ".canary-events",
        }
    }

    pub(super) fn file_name(self, day: Minute) -> String {
        format!("{:014}{}", day.start().unix_millis(), self.suffix())
    }

    /// The kind and the day of a file.
    fn of(name: &str) -> Option<(Self, Minute)> {
        let kind = Self::ALL.into_iter().find(|kind| name.ends_with(kind.suffix()))?;
        let day = Minute::of(Wall::from_unix_millis(name.split('.').next()?.parse().ok()?));
        (kind.file_name(day.floor(DAY)) == name).then_some((kind, day))
    }
}

/// The files of days.
#[derive(Debug, Default)]
pub(super) struct Days {
    /// For each kind, their sizes by their first minute.
    sizes: [BTreeMap<Minute, u64>; 3],
    /// The bytes of each day's events when they are unpacked.
    pub(super) event_bytes: BTreeMap<Minute, u64>,
    /// The files of minutes whose records they have, with the size that those had then.
    summarised: BTreeMap<String, u64>,
    /// The size of the file that lists them.
    pub(super) progress_bytes: u64,
    /// The files that were found damaged while they were being changed, with their minutes.
    pub(super) repaired: Vec<(String, Cell)>,
    /// The files of minutes that couldn't be summarised. They're tried again once an hour.
    pub(super) unreadable: BTreeSet<String>,
    /// The days before this one were removed to make room.
    pub(super) removed_until: Minute,
    /// This run has already shrunk the days before this one to a sample of their paths.
    pub(super) sampled_until: Minute,
    is_listed: bool,
}

impl Days {
    /// Takes note of the files that exist. `minutes` are the sizes of those with minutes.
    pub(super) fn list(
        &mut self,
        all: &[(String, u64)],
        minutes: &BTreeMap<String, u64>,
        files: &dyn Files,
    ) {
        let before = std::mem::take(&mut self.sizes);
        self.unreadable.clear();
        let progress = all.iter().find(|(name, _)| name == PROGRESS);
        self.progress_bytes = progress.map_or(0, |(_, size)| *size);
        for (name, size) in all {
            let Some((kind, day)) = Kind::of(name) else { continue };
            self.sizes[kind as usize].insert(day, *size);
            if kind == Kind::Events && before[kind as usize].get(&day) != Some(size) {
                self.event_bytes.insert(day, day_file::events_len(files, name).unwrap_or_default());
            }
        }
        self.event_bytes.retain(|day, _| self.sizes[Kind::Events as usize].contains_key(day));
        if !std::mem::replace(&mut self.is_listed, true) {
            // Without this file, all minutes are summarised again, which changes nothing.
            let _ = self.read_progress(files);
        }
        // People may have removed files.
        self.summarised.retain(|name, size| {
            let day = super::begun(name).unwrap_or_default().floor(DAY);
            let is_kept = [Kind::Day, Kind::Events].map(|kind| self.sizes[kind as usize].get(&day));
            minutes.get(name) == Some(size) && is_kept.iter().all(Option::is_some)
        });
    }

    fn read_progress(&mut self, files: &dyn Files) -> Result<(), ReadError> {
        let bytes = files.read(PROGRESS)?;
        let mut reader = Reader(day_file::unpack_progress(&bytes)?);
        self.removed_until = Minute(reader.number()?);
        while !reader.0.is_empty() {
            self.summarised.insert(reader.text()?.to_owned(), reader.number()?);
        }
        Ok(())
    }

    pub(super) fn write_progress(&mut self, files: &mut dyn Files) -> io::Result<()> {
        let mut body = Vec::new();
        put(&mut body, self.removed_until.0.into());
        for (name, size) in &self.summarised {
            put_text(&mut body, name);
            put(&mut body, *size);
        }
        let bytes = day_file::pack_progress(&body);
        files.replace(PROGRESS, &bytes)?;
        self.progress_bytes = bytes.len() as u64;
        Ok(())
    }

    pub(super) fn of(&self, kind: Kind) -> &BTreeMap<Minute, u64> {
        &self.sizes[kind as usize]
    }

    /// The days with a file of this kind that have any of these minutes.
    pub(super) fn within(&self, kind: Kind, minutes: &Cell) -> impl Iterator<Item = Minute> {
        let later = self.of(kind).range(minutes.start.floor(DAY)..).map(|(day, _)| *day);
        later.take_while(|day| *day < minutes.end)
    }

    pub(super) fn bytes(&self) -> u64 {
        self.sizes.iter().flat_map(BTreeMap::values).sum()
    }

    pub(super) fn note_summarised(&mut self, name: String, size: u64) {
        self.summarised.insert(name, size);
    }

    pub(super) fn forget_file(&mut self, name: &str) {
        self.summarised.remove(name);
        self.unreadable.remove(name);
    }
}

impl Tier {
    /// Whether the files of days have all records of this file of minutes.
    pub(super) fn is_summarised(&self, name: &str) -> bool {
        let size = self.days.as_ref().and_then(|days| days.summarised.get(name));
        size.is_some() && size == self.sizes.get(name)
    }

    pub(super) fn has_day_file(&self, kind: Kind, day: Minute) -> bool {
        self.days.as_ref().is_some_and(|days| days.of(kind).contains_key(&day))
    }

    /// Reads a file that is about to be replaced. A missing one is empty, and a damaged one is
    /// repaired first.
    pub(super) fn load<T: Default>(
        &mut self,
        kind: Kind,
        day: Minute,
        read: fn(&dyn Files, &str) -> Result<T, ReadError>,
    ) -> io::Result<T> {
        let name = kind.file_name(day);
        match read(&*self.files, &name) {
            Ok(contents) => Ok(contents),
            Err(ReadError::Io(error)) if error.kind() == io::ErrorKind::NotFound => {
                Ok(T::default())
            }
            Err(ReadError::Io(error)) => Err(error),
            Err(ReadError::Format(later @ FormatError::Later(_))) => {
                Err(io::Error::new(io::ErrorKind::Unsupported, format!("{name}: {later}")))
            }
            Err(_) => {
                self.repair(kind, day)?;
                self.days
                    .iter_mut()
                    .for_each(|days| days.repaired.push((name.clone(), day.cell(DAY))));
                Ok(read(&*self.files, &name).unwrap_or_default())
            }
        }
    }

    pub(super) fn write_day_file(
        &mut self,
        kind: Kind,
        day: Minute,
        bytes: &[u8],
    ) -> io::Result<()> {
        let Some(days) = &mut self.days else { return Ok(()) };
        self.files.replace(&kind.file_name(day), bytes)?;
        days.sizes[kind as usize].insert(day, bytes.len() as u64);
        Ok(())
    }

    pub(super) fn remove_day_file(&mut self, kind: Kind, day: Minute) -> io::Result<()> {
        let Some(days) = &mut self.days else { return Ok(()) };
        match self.files.remove(&kind.file_name(day)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => days.sizes[kind as usize].remove(&day),
        };
        if kind == Kind::Events {
            days.event_bytes.remove(&day);
        }
        Ok(())
    }

    /// Has the files of these minutes summarised once more.
    pub(super) fn summarise_again(&mut self, minutes: &Cell) -> io::Result<()> {
        self.job = None;
        let names = Vec::from_iter(self.of_minutes(minutes).cloned());
        let Some(days) = &mut self.days else { return Ok(()) };
        names.iter().for_each(|name| days.forget_file(name));
        days.write_progress(&mut *self.files)
    }

    /// Repairs a damaged file of a day. Returns the minutes of that day.
    pub(super) fn give_up_day_file(&mut self, name: &str) -> Option<RangeInclusive<Minute>> {
        let (kind, day) = Kind::of(name)?;
        self.repair(kind, day).ok()?;
        Some(day..=day.plus(DAY.into()))
    }

    /// Keeps what is left of a file, and builds the rest again from hours and minutes.
    pub(super) fn repair(&mut self, kind: Kind, day: Minute) -> io::Result<()> {
        self.summarise_again(&day.cell(DAY))?;
        if kind == Kind::Events {
            return self.remove_day_file(kind, day);
        }
        let mut rest = self.salvaged(kind, day);
        if kind == Kind::Day {
            self.salvaged(Kind::Hours, day).sum_up(&day.cell(DAY), &mut rest);
        }
        self.write_day_file(kind, day, &rest.pack())
    }

    fn salvaged(&self, kind: Kind, day: Minute) -> SummaryFile {
        SummaryFile::salvage(&*self.files, &kind.file_name(day)).unwrap_or_default().0
    }
}
