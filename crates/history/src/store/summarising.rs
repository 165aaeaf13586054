//! Adds complete files of minutes to the files of their days.
//!
//! Every step can be repeated without changing the result, and a file only counts as summarised
//! once all others are written. So a crash at any point loses nothing.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::io;

use canary_core::{NodeName, Wall};

use super::day_file::{SummaryFile, pack_events, unpack_events};
use super::days::Kind;
use super::files::Files;
use super::{ReadError, Store, Tier, begun};
use crate::gather::packed;
use crate::minute::{Cell, DAY, HOUR, Minute, divided};
use crate::segment::{self, FormatError, Record, Wanted};
use crate::summary::{Selection, Summary, Tally, nobody};

/// The files that began on one day, while they are being summarised.
#[derive(Debug, Default)]
pub(super) struct Job {
    /// Their names and sizes.
    files: Vec<(String, u64)>,
    /// The hours that are still to do.
    hours: BTreeSet<Minute>,
    /// The files of hours that it has changed, by their day.
    changed: BTreeMap<Minute, SummaryFile>,
    unreadable: BTreeSet<String>,
}

impl Store {
    /// Summarises one more hour, if any is due. Returns whether there may be more to do.
    ///
    /// # Errors
    ///
    /// If the files of a day can't be written. No minutes are removed until they can.
    pub fn summarise_next(&mut self, now: Wall) -> io::Result<bool> {
        self.lasting_mut().summarise_next(Minute::of(now), "")
    }

    /// How many complete files of minutes are still to be summarised.
    pub fn backlog(&self, now: Wall) -> usize {
        self.lasting().due(Minute::of(now), "").count()
    }

    /// The files of days that were repaired since the previous call, with the minutes that they may
    /// have lost.
    pub fn take_repaired(&mut self) -> Vec<(String, Cell)> {
        self.lasting_mut()
            .days
            .as_mut()
            .map(|days| std::mem::take(&mut days.repaired))
            .unwrap_or_default()
    }

    /// Stores summaries from other bots where they are better than this bot's. Each has one cell,
    /// which is an hour or a day.
    ///
    /// # Errors
    ///
    /// If they can't be written.
    pub fn keep_summaries(&mut self, all: &[(Cell, NodeName, Summary)]) -> io::Result<()> {
        let tier = self.lasting_mut();
        // The job has its own copies of files, and would overwrite these changes.
        while tier.job.is_some() {
            tier.work()?;
        }
        let (mut hours, mut days) = (BTreeMap::new(), BTreeMap::new());
        for (cell, source, summary) in all {
            let file = match *cell == cell.start.cell(DAY) {
                true => tier.opened(&mut days, Kind::Day, cell.start)?,
                false => tier.opened(&mut hours, Kind::Hours, cell.start)?,
            };
            file.offer(source, hour_of_day(cell.start), summary, summary.rank());
        }
        for (day, file) in days {
            // Without a file of events, a quiet day would count as incomplete.
            tier.write_events(Vec::new(), Some(day))?;
            tier.write_day_file(Kind::Day, day, &file.pack())?;
        }
        hours.into_iter().try_for_each(|(day, file)| tier.write_hours(day, &file))
    }

    /// Stores events from other bots with those of their days.
    ///
    /// # Errors
    ///
    /// If they can't be written.
    pub fn keep_events(&mut self, records: Vec<Record>) -> io::Result<()> {
        self.lasting_mut().write_events(records, None)
    }
}

pub(super) fn hour_of_day(minute: Minute) -> u8 {
    (minute.0 % DAY / HOUR) as u8
}

impl Tier {
    /// The files that are complete but not summarised, oldest first. `open` is still being written.
    pub(super) fn due(&self, now: Minute, open: &str) -> impl Iterator<Item = &String> {
        self.sizes.keys().filter(move |name| {
            self.days.as_ref().is_some_and(|days| !days.unreadable.contains(*name))
                && !self.is_summarised(name)
                && *name != open
                && self.open.as_ref().is_none_or(|open| open.name != **name)
                && begun(name) <= Some(now)
        })
    }

    pub(super) fn summarise_next(&mut self, now: Minute, open: &str) -> io::Result<bool> {
        if self.job.is_none() {
            self.job = self.next_job(now, open);
        }
        let has_job = self.job.is_some();
        self.work()?;
        Ok(has_job)
    }

    fn next_job(&self, now: Minute, open: &str) -> Option<Job> {
        let day = begun(self.due(now, open).next()?)?.floor(DAY);
        let mut job = Job::default();
        for name in self.due(now, open).take_while(|name| begun(name) < Some(day.plus(DAY.into())))
        {
            job.files.push((name.clone(), self.sizes[name]));
            let (first, last) = self.minutes_of(name).into_inner();
            // The state at the end of an hour is that at the start of the next one.
            let hours = divided(&(first..last.plus(2).min(now.plus(1))), HOUR);
            job.hours.extend(hours.map(|hour| hour.start.floor(HOUR)));
        }
        Some(job)
    }

    /// Does one step of the job. After an error, the job starts again.
    fn work(&mut self) -> io::Result<()> {
        let Some(mut job) = self.job.take() else { return Ok(()) };
        let names = Vec::from_iter(job.files.iter().map(|(name, _)| name.clone()));
        let outcome = match job.hours.pop_first() {
            Some(hour) => self.add_hour(hour, &mut job).map(|()| self.job = Some(job)),
            None => self.finish(job),
        };
        match (outcome, &mut self.days) {
            // A later release has written this day's files. That mustn't hold up the other days.
            (Err(error), Some(days)) if error.kind() == io::ErrorKind::Unsupported => {
                days.unreadable.extend(names);
                Ok(())
            }
            (outcome, _) => outcome,
        }
    }

    fn add_hour(&mut self, hour: Minute, job: &mut Job) -> io::Result<()> {
        let names = Vec::from_iter(self.of_minutes(&(hour.plus(-1)..hour.cell(HOUR).end)).cloned());
        let mut sources = BTreeSet::new();
        for name in &names {
            match self.files.read(name) {
                Ok(bytes) => sources.extend(segment::sources(&bytes).unwrap_or_default()),
                Err(_) => drop(job.unreadable.insert(name.clone())),
            }
        }
        // One source at a time needs the least memory.
        for source in sources {
            let selection = Selection::all(source.clone(), vec![hour.cell(HOUR)]);
            let (wanted, mut tally) = (selection.wanted(), Tally::new(selection));
            for name in &names {
                if self.read(name, &wanted, &mut tally).is_err_and(|error| may_pass(&error)) {
                    job.unreadable.insert(name.clone());
                }
            }
            let (summary, file) =
                (tally.finish(), self.opened(&mut job.changed, Kind::Hours, hour)?);
            file.offer(&source, hour_of_day(hour), &summary, summary.rank());
        }
        Ok(())
    }

    /// Takes the hours and events of some minutes out of the files of their days. Whatever other
    /// files of minutes have of that time is added again.
    pub(super) fn forget(&mut self, minutes: &Cell) -> io::Result<()> {
        let hours = minutes.start.floor(HOUR)..minutes.end.plus(-1).cell(HOUR).end;
        self.summarise_again(&hours)?;
        for part in divided(&hours, DAY) {
            let day = part.start.floor(DAY);
            if self.has_day_file(Kind::Hours, day) {
                let (mut file, mut whole) =
                    (self.load(Kind::Hours, day, SummaryFile::read)?, SummaryFile::default());
                file.remove_hours(hour_of_day(part.start)..=hour_of_day(part.end.plus(-1)));
                file.sum_up(&day.cell(DAY), &mut whole);
                self.write_day_file(Kind::Hours, day, &file.pack())?;
                self.write_day_file(Kind::Day, day, &whole.pack())?;
            }
            if self.has_day_file(Kind::Events, day) {
                let mut records = self.load(Kind::Events, day, read_events)?;
                records.retain(|record| !minutes.contains(&record.minute()));
                self.replace_events(day, &records)?;
            }
        }
        Ok(())
    }

    fn finish(&mut self, Job { files, changed, unreadable, .. }: Job) -> io::Result<()> {
        changed.iter().try_for_each(|(day, file)| self.write_hours(*day, file))?;
        let wanted =
            Wanted { nodes: true, ..Wanted::events_of(&nobody(), Minute(0)..=Minute(u32::MAX)) };
        let (mut records, mut outcomes) = (Vec::new(), Vec::new());
        for (name, size) in files {
            let read = self.read(&name, &wanted, &mut |record| records.push(record));
            let is_read = !read.is_err_and(|error| may_pass(&error)) && !unreadable.contains(&name);
            outcomes.push((name, is_read.then_some(size)));
        }
        let day = outcomes.first().and_then(|(name, _)| begun(name)).unwrap_or_default().floor(DAY);
        self.write_events(records, Some(day))?;
        if !self.has_day_file(Kind::Day, day) {
            self.write_day_file(Kind::Day, day, &SummaryFile::default().pack())?;
        }
        let Some(days) = &mut self.days else { return Ok(()) };
        for (name, size) in outcomes {
            match size {
                Some(size) => days.note_summarised(name, size),
                None => drop(days.unreadable.insert(name)),
            }
        }
        days.write_progress(&mut *self.files)
    }

    /// The file of a minute's day among those that are `open`.
    fn opened<'a>(
        &mut self,
        open: &'a mut BTreeMap<Minute, SummaryFile>,
        kind: Kind,
        minute: Minute,
    ) -> io::Result<&'a mut SummaryFile> {
        Ok(match open.entry(minute.floor(DAY)) {
            Entry::Occupied(file) => file.into_mut(),
            Entry::Vacant(place) => {
                place.insert(self.load(kind, minute.floor(DAY), SummaryFile::read)?)
            }
        })
    }

    fn write_hours(&mut self, day: Minute, hours: &SummaryFile) -> io::Result<()> {
        let mut whole = self.load(Kind::Day, day, SummaryFile::read)?;
        hours.sum_up(&day.cell(DAY), &mut whole);
        self.write_day_file(Kind::Hours, day, &hours.pack())?;
        self.write_day_file(Kind::Day, day, &whole.pack())
    }

    /// Adds records to the events of their days. One day gets a file even if it has none.
    fn write_events(
        &mut self,
        records: Vec<Record>,
        even_if_empty: Option<Minute>,
    ) -> io::Result<()> {
        let mut by_day: BTreeMap<Minute, Vec<Record>> = BTreeMap::new();
        by_day.extend(even_if_empty.map(|day| (day, Vec::new())));
        for record in records.into_iter().filter(|record| record.source().is_none()) {
            by_day.entry(record.minute().floor(DAY)).or_default().push(record);
        }
        for (day, new) in by_day {
            let stored = self.load(Kind::Events, day, read_events)?;
            let known = stored.len();
            let records = merged(stored, new);
            if records.len() > known || !self.has_day_file(Kind::Events, day) {
                self.replace_events(day, &records)?;
            }
        }
        Ok(())
    }

    fn replace_events(&mut self, day: Minute, records: &[Record]) -> io::Result<()> {
        let segment = packed(records, usize::MAX);
        self.write_day_file(Kind::Events, day, &pack_events(&segment))?;
        if let Some(days) = &mut self.days {
            days.event_bytes.insert(day, segment.len() as u64);
        }
        Ok(())
    }
}

pub(super) fn read_events(files: &dyn Files, name: &str) -> Result<Vec<Record>, ReadError> {
    let (all, mut records) = (Wanted::all(Minute(0)..=Minute(u32::MAX)), Vec::new());
    segment::read(&unpack_events(&files.read(name)?)?, &all, &mut |record| records.push(record))?;
    Ok(records)
}

/// Whether a later attempt, or a later release, may be able to read more of a file.
fn may_pass(error: &ReadError) -> bool {
    matches!(error, ReadError::Io(_) | ReadError::Format(FormatError::Later(_)))
}

/// The records of a day in the order of time, each once. One list of members is enough for the
/// labels of that day.
fn merged(mut records: Vec<Record>, new: Vec<Record>) -> Vec<Record> {
    let mut events = BTreeSet::new();
    let mut lists = BTreeSet::new();
    let mut has_members = false;
    records.extend(new);
    records.retain(|record| match record {
        Record::Event(event) => events.insert(event.clone()),
        Record::Nodes(nodes) => lists.insert(nodes.at),
        Record::Members(members) => {
            !members.list.expected.is_empty() && !std::mem::replace(&mut has_members, true)
        }
        _ => false,
    });
    records.sort_by_key(Record::minute);
    records
}
