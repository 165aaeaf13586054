//! Stores records in files: on disk if there is a directory, and otherwise in memory.
//!
//! Each file is one segment of at most an hour. A file is only extended, once a minute, and never
//! by a later run of the bot. So there is nothing to repair after a crash. Once a file is complete,
//! its records are also added to the files of their day, which are much smaller and are kept for
//! much longer.

mod day_file;
mod days;
mod files;
mod missing;
mod retention;
mod sampling;
mod summaries;
mod summarising;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::RangeInclusive;

use canary_core::{Wall, stable_hash};

use self::days::Days;
pub use self::files::{Files, Memory, RecentFiles};
pub use self::missing::{DAYS_RESTORED, HOURS_RESTORED};
pub use self::retention::Extent;
use self::summarising::Job;
use crate::gather::moved;
use crate::members::Members;
use crate::minute::{Cell, Minute};
use crate::pack::Malformed;
use crate::segment::{self, Checksums, FormatError, Record, Visitor, Wanted, Writer};

/// How many minutes one file covers at most. Reading one minute means reading one file.
const FILE_MINUTES: u32 = 60;
/// Records may be written this many minutes after their time.
const LATE_MINUTES: i64 = 5;
/// One file takes at most this part of the limit, so that there are always several.
const FILE_SHARE: u64 = 8;
/// After the clock has advanced by this many minutes without a jump, it is taken to be right.
const STEADY_MINUTES: u32 = 10;
/// The end of the name of each file.
const SUFFIX: &str = ".canary-history";

/// Files with a limit for their size.
#[derive(Debug)]
struct Tier {
    files: Box<dyn Files>,
    bytes_max: u64,
    /// The size of each file by its name. The names are in the order of time.
    sizes: BTreeMap<String, u64>,
    /// The minutes of the records in each file that this run has written.
    minutes: BTreeMap<String, RangeInclusive<Minute>>,
    /// The [`fingerprint`] that a file had when it was last read without damage.
    verified: RefCell<BTreeMap<String, u64>>,
    open: Option<Open>,
    /// The files that this run has written since its clock was set.
    own: BTreeSet<String>,
    /// The minute of the latest write, and for how many minutes the clock has not jumped.
    written: Minute,
    steady: u32,
    /// `None` if the files only wait here until the disk works again.
    days: Option<Days>,
    job: Option<Job>,
}

/// The file that is being written.
#[derive(Debug)]
struct Open {
    name: String,
    begun: Minute,
    latest: Minute,
    writer: Writer,
}

impl Tier {
    fn new(files: Box<dyn Files>, bytes_max: u64) -> Self {
        Self {
            files,
            bytes_max,
            sizes: BTreeMap::new(),
            minutes: BTreeMap::new(),
            verified: RefCell::default(),
            open: None,
            own: BTreeSet::new(),
            written: Minute::default(),
            steady: 0,
            days: Some(Days::default()),
            job: None,
        }
    }

    fn list_files(&mut self) -> io::Result<()> {
        self.sizes.clear();
        let files = self.files.list()?;
        self.sizes = files.iter().filter(|(name, _)| begun(name).is_some()).cloned().collect();
        if let Some(days) = &mut self.days {
            days.list(&files, &self.sizes, &*self.files);
        }
        self.minutes.retain(|name, _| self.sizes.contains_key(name));
        self.verified.get_mut().retain(|name, _| self.sizes.contains_key(name));
        Ok(())
    }

    /// Notes that these records are written to a file.
    fn note_minutes(&mut self, name: &str, records: &[&Record]) {
        for minute in records.iter().map(|record| record.minute()) {
            match self.minutes.get_mut(name) {
                Some(known) => *known = minute.min(*known.start())..=minute.max(*known.end()),
                None => drop(self.minutes.insert(name.to_owned(), minute..=minute)),
            }
        }
    }

    /// Writes records, in a new file if the open one is full, too old, or cannot be extended.
    fn write(&mut self, now: Wall, records: &[&Record]) -> io::Result<()> {
        let minute = Minute::of(now);
        self.remove_overtaken(minute)?;
        let is_usable = |open: &Open, size: u64| {
            open.latest <= minute
                && minute.0 - open.begun.0 < FILE_MINUTES
                && size < self.bytes_max / FILE_SHARE
        };
        if let Some(mut open) = self.open.take()
            && is_usable(&open, self.sizes.get(&open.name).copied().unwrap_or_default())
        {
            records.iter().for_each(|record| open.writer.put(record));
            let bytes = open.writer.take();
            let size = self.sizes.get(&open.name).copied().unwrap_or_default();
            self.make_room(bytes.len() as u64, &open.name, minute)?;
            if self.files.extend(&open.name, size, &bytes).is_ok() {
                self.sizes.insert(open.name.clone(), size + bytes.len() as u64);
                self.note_minutes(&open.name, records);
                open.latest = minute;
                self.open = Some(open);
                return Ok(());
            }
        }
        // Files may have been removed or added by people.
        self.list_files()?;
        let (name, writer) = self.create(now, now, records)?;
        self.own.insert(name.clone());
        self.open = Some(Open { name, begun: minute, latest: minute, writer });
        Ok(())
    }

    /// Writes records in a new file for the time `at`.
    fn create(&mut self, now: Wall, at: Wall, records: &[&Record]) -> io::Result<(String, Writer)> {
        let mut writer = Writer::default();
        records.iter().for_each(|record| writer.put(record));
        let bytes = writer.take();
        let name = self.add(now, at, &bytes)?;
        self.note_minutes(&name, records);
        Ok((name, writer))
    }

    /// Adds a file for the time `at`, and returns its name.
    fn add(&mut self, now: Wall, at: Wall, bytes: &[u8]) -> io::Result<String> {
        let name = self.new_name(at);
        let open = self.open.as_ref().map(|open| open.name.clone()).unwrap_or_default();
        self.make_room(bytes.len() as u64, &open, Minute::of(now))?;
        self.files.create(&name, bytes)?;
        self.sizes.insert(name.clone(), bytes.len() as u64);
        Ok(name)
    }

    fn new_name(&self, at: Wall) -> String {
        let mut millis = at.unix_millis();
        while self.sizes.contains_key(&file_name(millis)) {
            millis += 1;
        }
        file_name(millis)
    }

    /// Moves all files of `other` here.
    fn adopt(&mut self, other: &mut Self, now: Wall) -> io::Result<()> {
        other.open = None;
        while let Some(name) = other.sizes.keys().next().cloned() {
            let bytes = other.files.read(&name)?;
            self.add(now, created(&name).unwrap_or(now), &bytes)?;
            other.remove(&name)?;
        }
        Ok(())
    }

    /// Removes files whose time begins only now. The clock ran ahead when they were written, and
    /// their records would mix with those of this time.
    fn remove_overtaken(&mut self, minute: Minute) -> io::Result<()> {
        let before = std::mem::replace(&mut self.written, minute);
        let passed = minute.0.wrapping_sub(before.0);
        // A host may start with a wrong clock. Its first minutes say nothing about files.
        self.steady = if passed <= 2 { self.steady.saturating_add(passed) } else { 0 };
        if self.steady < STEADY_MINUTES {
            return Ok(());
        }
        let is_overtaken =
            |name: &&String| begun(name).is_some_and(|begun| before < begun && begun <= minute);
        let overtaken: Vec<_> = self.sizes.keys().filter(is_overtaken).cloned().collect();
        overtaken.iter().try_for_each(|name| self.withdraw(name))
    }

    /// Removes a file whose times are wrong, and what it has added to the files of its days.
    fn withdraw(&mut self, name: &str) -> io::Result<()> {
        self.job = None;
        if self.is_summarised(name) {
            let (first, last) = self.minutes_of(name).into_inner();
            self.forget(&(first..last.plus(1)))?;
        }
        self.remove(name)
    }

    /// The minutes that a file may have records of.
    fn minutes_of(&self, name: &str) -> RangeInclusive<Minute> {
        let begun = begun(name).unwrap_or_default();
        let possible =
            begun.plus(-LATE_MINUTES)..=begun.plus(i64::from(FILE_MINUTES) + LATE_MINUTES);
        self.minutes.get(name).cloned().unwrap_or(possible)
    }

    fn remove(&mut self, name: &str) -> io::Result<()> {
        match self.files.remove(name) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => self.sizes.remove(name),
        };
        self.own.remove(name);
        self.days.iter_mut().for_each(|days| days.forget_file(name));
        self.minutes.remove(name);
        self.verified.get_mut().remove(name);
        Ok(())
    }

    fn bytes(&self) -> u64 {
        let of_days = self.days.as_ref().map_or(0, |days| days.bytes() + days.progress_bytes);
        self.sizes.values().sum::<u64>() + of_days
    }

    /// Returns the contents of the file.
    fn read(
        &self,
        name: &str,
        wanted: &Wanted,
        visitor: &mut dyn Visitor,
    ) -> Result<Vec<u8>, ReadError> {
        let bytes = self.files.read(name)?;
        let fingerprint = fingerprint(&bytes);
        let is_verified = self.verified.borrow().get(name) == Some(&fingerprint);
        let checksums = if is_verified { Checksums::Skip } else { Checksums::Verify };
        let lost = segment::read_up_to_damage(&bytes, checksums, wanted, visitor)?;
        if lost > 0 {
            return Err(ReadError::Damaged { lost, all: bytes.len() });
        }
        self.verified.borrow_mut().insert(name.to_owned(), fingerprint);
        Ok(bytes)
    }

    /// Reads a file, unless it is among the `recent` ones and has not grown since.
    fn read_again(
        &self,
        name: &str,
        wanted: &Wanted,
        visitor: &mut dyn Visitor,
        recent: &mut RecentFiles,
    ) -> Result<(), ReadError> {
        let size = self.sizes.get(name).copied();
        let known = recent.get(name).filter(|bytes| size == Some(bytes.len() as u64));
        let Some(bytes) = known else {
            return self.read(name, wanted, visitor).map(|bytes| recent.add(name, bytes));
        };
        match segment::read_up_to_damage(bytes, Checksums::Skip, wanted, visitor)? {
            0 => Ok(()),
            lost => Err(ReadError::Damaged { lost, all: bytes.len() }),
        }
    }

    /// The files that may have records of these minutes, oldest first.
    fn of_minutes(&self, minutes: &Cell) -> impl Iterator<Item = &String> + use<'_> {
        self.of(&Wanted { nodes: false, ..Wanted::all(minutes.start..=minutes.end.plus(-1)) })
    }

    /// The same for the wanted records.
    fn of(&self, wanted: &Wanted) -> impl Iterator<Item = &String> + use<'_> {
        let (first, last) = (*wanted.minutes.start(), *wanted.minutes.end());
        let has_nodes = wanted.nodes;
        // The names are in the order of time.
        let earliest = first.plus(-i64::from(FILE_MINUTES) - LATE_MINUTES);
        let names = self.sizes.range(file_name(earliest.start().unix_millis())..);
        let names = names.map(|(name, _)| name);
        let names = names.take_while(move |name| begun(name) <= Some(last.plus(LATE_MINUTES)));
        names.filter(move |name| {
            // An earlier list of the nodes may still be valid.
            let known = self.minutes.get(*name).filter(|_| !has_nodes);
            known.is_none_or(|known| *known.start() <= last && first <= *known.end())
        })
    }
}

/// Takes all records, with the spreads of latencies.
struct Everything(Vec<Record>);

impl Visitor for Everything {
    fn record(&mut self, record: Record) {
        self.0.push(record);
    }

    fn sums_up(&self) -> bool {
        true
    }
}

/// A hash that shows whether a file has changed. It is many times faster than its checksums.
fn fingerprint(bytes: &[u8]) -> u64 {
    let (words, rest) = bytes.as_chunks::<8>();
    let mut hash = stable_hash(rest.iter().copied()) ^ bytes.len() as u64;
    for word in words {
        hash = hash.rotate_left(7).wrapping_add(u64::from_le_bytes(*word));
    }
    hash
}

fn file_name(millis: u64) -> String {
    format!("{millis:014}{SUFFIX}")
}

/// When the file with this name was created. `None` if it is no file of a store.
fn created(name: &str) -> Option<Wall> {
    let millis = name.strip_suffix(SUFFIX)?;
    let is_number = !millis.is_empty() && millis.bytes().all(|byte| byte.is_ascii_digit());
    is_number.then(|| millis.parse().ok()).flatten().map(Wall::from_unix_millis)
}

/// The first minute of the file with this name.
fn begun(name: &str) -> Option<Minute> {
    created(name).map(Minute::of)
}

/// All records of a bot. It writes to the disk while that is possible, and otherwise to memory.
#[derive(Debug)]
pub struct Store {
    disk: Option<Tier>,
    memory: Tier,
    trouble: Option<String>,
}

/// The size of a store.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Size {
    /// Bytes on disk.
    pub disk: u64,
    /// Bytes in memory.
    pub memory: u64,
}

impl Store {
    /// Creates a store that keeps at most `bytes_max` bytes in memory.
    pub fn new(bytes_max: u64) -> Self {
        let memory = Tier::new(Box::new(Memory::default()), bytes_max);
        Self { disk: None, memory, trouble: None }
    }

    /// Also stores records in `files`, with at most `bytes_max` bytes. Earlier records in them can
    /// be read.
    #[must_use]
    pub fn with_disk(mut self, files: Box<dyn Files>, bytes_max: u64) -> Self {
        let mut disk = Tier::new(files, bytes_max);
        let tested = disk.list_files().and_then(|()| disk.files.test());
        self.trouble = tested.err().map(|error| error.to_string());
        self.disk = Some(disk);
        self.memory.days = None;
        self
    }

    /// Why records are in memory instead of on disk. `None` if there is no problem.
    pub fn trouble(&self) -> Option<&str> {
        self.trouble.as_deref()
    }

    /// The tier that has the files of days.
    fn lasting(&self) -> &Tier {
        self.disk.as_ref().unwrap_or(&self.memory)
    }

    fn lasting_mut(&mut self) -> &mut Tier {
        self.disk.as_mut().unwrap_or(&mut self.memory)
    }

    /// Its size.
    pub fn size(&self) -> Size {
        let disk = self.disk.as_ref().map(Tier::bytes).unwrap_or_default();
        Size { disk, memory: self.memory.bytes() }
    }

    /// Stores records. If the disk does not work, they are kept in memory until it works again.
    /// Without a disk, lists of members are left out, because there is no next run that reads them.
    pub fn write(&mut self, now: Wall, records: &[Record]) {
        let is_timely = |record: &&Record| record.minute().plus(LATE_MINUTES) >= Minute::of(now);
        let is_kept =
            |record: &&Record| self.disk.is_some() || !matches!(record, Record::Members(_));
        let (timely, late): (Vec<_>, Vec<_>) = records.iter().filter(is_kept).partition(is_timely);
        if !timely.is_empty() {
            self.put(now, |tier| tier.write(now, &timely));
        }
        // A reader looks for them in files of their time.
        let mut hours: BTreeMap<u32, Vec<&Record>> = BTreeMap::new();
        for record in late {
            hours.entry(record.minute().0 / FILE_MINUTES).or_default().push(record);
        }
        for (hour, records) in hours {
            let at = Minute(hour * FILE_MINUTES).start();
            self.put(now, |tier| tier.create(now, at, &records).map(drop));
        }
    }

    /// Writes to the disk or, if it does not work, to memory.
    fn put(&mut self, now: Wall, write: impl Fn(&mut Tier) -> io::Result<()>) {
        if let Some(disk) = &mut self.disk {
            let written = write(disk);
            let is_written = written.is_ok();
            let written = written.and_then(|()| disk.adopt(&mut self.memory, now));
            self.trouble = written.err().map(|error| error.to_string());
            if is_written {
                return;
            }
        }
        // Memory cannot fail.
        let _ = write(&mut self.memory);
    }

    /// The latest list of members in the directory. If the host was renamed or cloned, a bot with
    /// another name has stored it.
    pub fn members(&self, now: Wall) -> Option<Members> {
        let disk = self.disk.as_ref()?;
        let minute = Minute::of(now);
        // The names are in the order of time. While the clock ran ahead, it named files after a time
        // that is still to come.
        let is_past = |name: &&String| begun(name).is_some_and(|begun| begun <= minute);
        let (past, future): (Vec<_>, Vec<_>) = disk.sizes.keys().rev().partition(is_past);
        // A list is valid until the next one, and later files may have none.
        let mut last_row = Minute::default();
        past.into_iter().chain(future).find_map(|name| {
            let bytes = disk.files.read(name).ok()?;
            let (members, last) = segment::members_and_last_row(&bytes).ok()?;
            last_row = last_row.max(last);
            // A bot that stops records its last minute before that is over.
            Some(members?.alive_until(last_row.plus(1).start().min(now).max(last_row.start())))
        })
    }

    /// Passes the wanted records to `visit`, roughly in the order of time. Files that cannot be
    /// read to their end are returned with the reason.
    pub fn read(&self, wanted: &Wanted, mut visit: &mut dyn FnMut(Record)) -> Unread {
        self.visit(wanted, &mut visit, None)
    }

    /// Like [`read`](Self::read). It uses the `recent` files, and adds to them.
    pub fn visit(
        &self,
        wanted: &Wanted,
        visitor: &mut dyn Visitor,
        mut recent: Option<&mut RecentFiles>,
    ) -> Unread {
        let mut unread = Vec::new();
        for tier in self.disk.iter().chain([&self.memory]) {
            let measurements = Wanted { events: false, nodes: false, ..wanted.clone() };
            if *wanted != measurements {
                tier.visit_days(wanted, visitor, &mut unread);
            }
            for name in tier.of(wanted) {
                let wanted = match tier.is_summarised(name) {
                    true if *wanted != measurements && wanted.is_of_minutes() => continue,
                    true => &measurements,
                    false => wanted,
                };
                let result = match &mut recent {
                    Some(recent) => tier.read_again(name, wanted, visitor, recent),
                    None => tier.read(name, wanted, visitor).map(drop),
                };
                unread.extend(result.err().map(|why| (name.clone(), why)));
            }
        }
        unread
    }

    /// The names of the files on disk, oldest first.
    pub fn files(&self) -> Vec<String> {
        self.disk.iter().flat_map(|disk| disk.sizes.keys().cloned()).collect()
    }

    /// Reads a whole file on disk. Returns its first minute and that of its last measurement, if it
    /// has any.
    ///
    /// # Errors
    ///
    /// If a part of it cannot be read.
    pub fn check(&self, name: &str) -> Result<Option<RangeInclusive<Minute>>, ReadError> {
        let Some(disk) = self.disk.as_ref().filter(|disk| disk.sizes.contains_key(name)) else {
            return Ok(None);
        };
        let none = Wanted { nodes: false, ..Wanted::all(Minute(0)..=Minute(0)) };
        let bytes = disk.read(name, &none, &mut drop::<Record>)?;
        let (_, last) = segment::members_and_last_row(&bytes)?;
        // A file is created at the end of its first minute.
        Ok(begun(name).map(|begun| begun.plus(-1)..=last).filter(|minutes| !minutes.is_empty()))
    }

    /// Ends a damaged file before its damage, because no reader gets to later records. Returns the
    /// minutes that it may have had.
    pub fn give_up(&mut self, name: &str, error: &ReadError) -> Option<RangeInclusive<Minute>> {
        let disk = self.disk.as_mut()?;
        if begun(name).is_none() {
            return disk.give_up_day_file(name);
        }
        disk.open.take_if(|open| open.name == name);
        if let (ReadError::Damaged { lost, all }, Ok(bytes)) = (error, disk.files.read(name))
            && let Some(whole) = bytes.get(..all - lost)
            && disk.remove(name).and_then(|()| disk.files.create(name, whole)).is_ok()
        {
            disk.sizes.insert(name.to_owned(), whole.len() as u64);
        }
        begun(name).map(|begun| begun.plus(-LATE_MINUTES)..=begun.plus(FILE_MINUTES.into()))
    }

    /// The first minute of the oldest file on disk, and the last one with measurements that is not
    /// after `now`.
    pub fn span(&self, now: Wall) -> Option<RangeInclusive<Minute>> {
        let disk = self.disk.as_ref()?;
        let past = disk.sizes.keys().filter(|name| created(name).is_some_and(|at| at <= now));
        // The last files may have only events, or records that came late.
        let last_row = |name: &String| {
            Some(segment::members_and_last_row(&disk.files.read(name).ok()?).ok()?.1)
        };
        // A file is created at the end of its first minute.
        let first = begun(past.clone().next()?)?.plus(-1);
        Some(first..=past.rev().take(4).filter_map(last_row).fold(first, Minute::max))
    }

    /// Notes that the clock was set, and moves the records since it was last set by `millis`.
    pub fn move_own(&mut self, now: Wall, millis: i64) {
        let all = Wanted::all(Minute(0)..=Minute(u32::MAX));
        let mut own = BTreeSet::new();
        for tier in self.disk.iter_mut().chain([&mut self.memory]) {
            tier.open = None;
            own.append(&mut tier.own);
        }
        for name in own.iter().filter(|_| millis != 0) {
            let mut records = Everything(Vec::new());
            for tier in self.disk.iter_mut().chain([&mut self.memory]) {
                if tier.read(name, &all, &mut records).is_ok() {
                    // A file that stays is removed when its time comes.
                    let _ = tier.withdraw(name);
                }
            }
            self.write(now, &Vec::from_iter(records.0.into_iter().map(|of| moved(of, millis))));
        }
    }

    /// Whether more records would soon displace the oldest ones.
    pub fn is_full(&self) -> bool {
        let tier = self.disk.as_ref().filter(|_| self.trouble.is_none()).unwrap_or(&self.memory);
        tier.bytes() > tier.bytes_max - tier.bytes_max / FILE_SHARE
    }
}

/// The files that couldn't be read to their end, with the reasons.
pub type Unread = Vec<(String, ReadError)>;

impl From<Malformed> for ReadError {
    fn from(_: Malformed) -> Self {
        Self::Checksum
    }
}

/// Why a file was not read.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// The system does not return its contents.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// It is no segment of this release.
    #[error(transparent)]
    Format(#[from] FormatError),
    /// A file of a day doesn't match its checksums.
    #[error("its contents don't match their checksum")]
    Checksum,
    /// A record is damaged or incomplete. The records before it were read.
    #[error("a damaged record makes the last {lost} of its {all} bytes unreadable")]
    Damaged {
        /// The bytes from that record to the end.
        lost: usize,
        /// The size of the file.
        all: usize,
    },
}
