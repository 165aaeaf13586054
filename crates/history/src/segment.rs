//! The format of a segment: a file of the store, and the answer of one bot to another.
//!
//! `crates/history/FORMAT.md` describes it. A segment is only ever extended. A reader stops
//! at the first record that is damaged or incomplete, so a crash costs at most the latest record.

mod record;
mod sample;
mod visitor;

use std::collections::{BTreeMap, BTreeSet};

use canary_core::{LatencyCode, NodeName, Status, Wall, check_path, stable_hash};

pub use self::record::{Change, Nodes, Ran, Record, Row, Spreads, StoredEvent, Wanted};
use self::sample::{Before, FAILED_BEFORE, put_sample, read_sample};
pub(crate) use self::sample::{StoredSample, read_state, state, worst};
pub use self::visitor::{StoredRow, Visitor};
use crate::members::Members;
use crate::minute::Minute;
use crate::pack::{Malformed, Reader, Values as _, put, put_text};
use crate::sample::Sample;
use crate::seconds::Seconds;
use crate::spread::Spread;

/// The first bytes of every segment. The last one is the version of the format.
pub const MAGIC: &[u8; 8] = b"CANARYH\x01";

/// The longest record in bytes. A row of 10,000 pairs fits.
const RECORD_BYTES_MAX: usize = 1 << 20;
/// The most names in a segment. Names are written once, so restarts under new names add up.
const NAMES_MAX: usize = 1 << 16;

/// The most pairs whose previous samples a reader remembers. A bot stores a few rows, each with a
/// pair for every node.
const PAIRS_MAX: usize = 1 << 20;

/// Kinds of records. A reader skips kinds that it does not know.
mod kind {
    pub(super) const NAMES: u8 = 1;
    pub(super) const ROW: u8 = 2;
    pub(super) const CHANGES: u8 = 3;
    pub(super) const NODES: u8 = 4;
    pub(super) const EVENT: u8 = 5;
    pub(super) const MEMBERS: u8 = 6;
    /// The baseline latencies of the slow pairs in the row that is the next record.
    pub(super) const BASELINE: u8 = 7;
    /// The seconds without a result of the pairs in the next row. It stands before [`BASELINE`].
    pub(super) const UNMEASURED: u8 = 8;
    /// The lost packets of the pairs in the next row, by direction. It stands before [`UNMEASURED`],
    /// because earlier releases expect that kind directly before the row.
    pub(super) const LOST: u8 = 9;
    /// A row whose targets are services. Earlier releases would take them for nodes.
    pub(super) const SERVICES: u8 = 10;
    pub(super) const SPREADS: u8 = 11;
}

/// Why bytes are not a segment of this release.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FormatError {
    /// The first bytes are those of another kind of file.
    #[error("it doesn't look like a history file")]
    Foreign,
    /// A later release wrote it.
    #[error("it was written by a newer version of canary-bot (file format {0})")]
    Later(u8),
}

/// Packs records. Each sample is written as the difference to the previous one of its pair.
#[derive(Clone, Debug)]
pub struct Writer {
    bytes: Vec<u8>,
    names: BTreeMap<NodeName, u32>,
    /// The numbers of the names that stand for services.
    services: BTreeSet<u32>,
    before: BTreeMap<(u32, u32), Before>,
}

impl Default for Writer {
    fn default() -> Self {
        Self {
            bytes: MAGIC.to_vec(),
            names: BTreeMap::new(),
            services: BTreeSet::new(),
            before: BTreeMap::new(),
        }
    }
}

impl Writer {
    /// The bytes since the previous call. They extend the segment.
    pub fn take(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.bytes)
    }

    /// The number of bytes that wait for [`take`](Self::take).
    pub fn len(&self) -> usize {
        self.bytes.len()
    }

    /// Whether no bytes wait.
    pub fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// Appends a record.
    pub fn put(&mut self, record: &Record) {
        match record {
            Record::Row(row) => self.put_row(row),
            Record::Ran(ran) => ran.rows().for_each(|row| self.put_row(&row)),
            Record::Spreads(Spreads { source, minute, all }) => {
                let mut body = Vec::new();
                put(&mut body, self.index_of(source).into());
                put(&mut body, minute.0.into());
                for (target, spread) in all {
                    put(&mut body, self.index_of(target).into());
                    spread.pack(&mut body);
                }
                self.append(kind::SPREADS, &body);
            }
            Record::Change(change) => {
                let mut body = Vec::new();
                put(&mut body, change.at.unix_millis());
                for name in [&change.source, &change.target] {
                    put(&mut body, self.index_of(name).into());
                }
                let before = if change.failed_before { FAILED_BEFORE } else { 0 };
                body.push(state(change.failure, change.is_accepted) | before);
                self.append(kind::CHANGES, &body);
            }
            Record::Nodes(Nodes { at, nodes }) => {
                let mut body = Vec::new();
                put(&mut body, at.unix_millis());
                for (name, status) in nodes {
                    put(&mut body, self.index_of(name).into());
                    body.push(status_code(*status));
                }
                self.append(kind::NODES, &body);
            }
            Record::Event(event) => {
                let mut body = Vec::new();
                put(&mut body, event.at.unix_millis());
                body.extend(event.text.as_bytes());
                // A longer record would end the segment for every reader.
                if body.len() < RECORD_BYTES_MAX {
                    self.append(kind::EVENT, &body);
                }
            }
            Record::Members(members) => self.append(kind::MEMBERS, &members.pack()),
        }
    }

    fn put_row(&mut self, row: &Row) {
        let source = self.index_of(&row.source);
        let mut indices: Vec<_> =
            row.samples.iter().map(|(target, sample)| (self.index_of(target), *sample)).collect();
        indices.sort_unstable_by_key(|(index, _)| *index);
        indices.dedup_by_key(|(index, _)| *index);
        let (services, nodes): (Vec<_>, Vec<_>) =
            indices.into_iter().partition(|(index, _)| self.services.contains(index));
        if !nodes.is_empty() || services.is_empty() {
            self.put_samples(kind::ROW, source, row.minute, &nodes);
        }
        if !services.is_empty() {
            self.put_samples(kind::SERVICES, source, row.minute, &services);
        }
    }

    fn put_samples(&mut self, kind: u8, source: u32, minute: Minute, indices: &[(u32, Sample)]) {
        self.put_values(kind::LOST, indices, |Sample { lost: [there, back], .. }| {
            Some(u64::from(*back) << 16 | u64::from(*there)).filter(|both| *both != 0)
        });
        self.put_values(kind::UNMEASURED, indices, |sample| {
            Some(sample.unmeasured.bits()).filter(|bits| *bits != 0)
        });
        self.put_values(kind::BASELINE, indices, |sample| Some(sample.baseline?.get().into()));
        let mut body = Vec::new();
        put(&mut body, source.into());
        put(&mut body, minute.0.into());
        let mut next = 0;
        // Successive indices form a run, which has one head.
        for run in indices.chunk_by(|(a, _), (b, _)| a + 1 == *b) {
            let Some((first, _)) = run.first() else { continue };
            put(&mut body, (first - next).into());
            put(&mut body, run.len() as u64);
            next = first + run.len() as u32;
            for (target, sample) in run {
                let before = self.before.entry((source, *target)).or_default();
                put_sample(&mut body, sample, before);
            }
        }
        self.append(kind, &body);
    }

    /// Writes a value that few samples of a row have.
    fn put_values(&mut self, kind: u8, samples: &[(u32, Sample)], of: fn(&Sample) -> Option<u64>) {
        let (mut body, mut next) = (Vec::new(), 0);
        for (index, sample) in samples {
            let Some(value) = of(sample) else { continue };
            put(&mut body, (index - next).into());
            put(&mut body, value);
            next = index + 1;
        }
        if !body.is_empty() {
            self.append(kind, &body);
        }
    }

    /// The number of a name. A new name is written first.
    fn index_of(&mut self, name: &NodeName) -> u32 {
        if let Some(index) = self.names.get(name) {
            return *index;
        }
        let index = self.names.len() as u32;
        self.names.insert(name.clone(), index);
        self.services.extend(check_path::is_of_service(name).then_some(index));
        let mut body = Vec::new();
        put_text(&mut body, name.as_str());
        self.append(kind::NAMES, &body);
        index
    }

    fn append(&mut self, kind: u8, body: &[u8]) {
        let len = u32::try_from(body.len() + 1).unwrap_or(u32::MAX);
        self.bytes.extend(len.to_le_bytes());
        self.bytes.extend(checksum(kind, body).to_le_bytes());
        self.bytes.push(kind);
        self.bytes.extend(body);
    }
}

fn checksum(kind: u8, body: &[u8]) -> u32 {
    stable_hash([kind].into_iter().chain(body.iter().copied())) as u32
}

/// Reads values that few samples of a row have, by the numbers of their targets.
fn read_values<T>(
    body: &[u8],
    parse: fn(u64) -> Option<T>,
) -> Result<BTreeMap<usize, T>, Malformed> {
    let (mut reader, mut values, mut next) = (Reader(body), BTreeMap::new(), 0);
    while !reader.0.is_empty() {
        let index = next + usize::from(reader.number::<u16>()?);
        if index >= NAMES_MAX {
            return Err(Malformed);
        }
        values.insert(index, parse(reader.number()?).ok_or(Malformed)?);
        next = index + 1;
    }
    Ok(values)
}

const fn status_code(status: Status) -> u8 {
    match status {
        Status::Alive => 0,
        Status::Suspect => 1,
        Status::Dead => 2,
        Status::Left => 3,
    }
}

const fn read_status(code: u8) -> Status {
    match code {
        0 => Status::Alive,
        1 => Status::Suspect,
        2 => Status::Dead,
        _ => Status::Left,
    }
}

/// Passes the wanted records of a segment to `visit`, in the order in which they were written.
///
/// # Errors
///
/// If the bytes do not begin like a segment of this or an earlier release.
pub fn read(
    bytes: &[u8],
    wanted: &Wanted,
    mut visit: &mut dyn FnMut(Record),
) -> Result<(), FormatError> {
    read_up_to_damage(bytes, Checksums::Verify, wanted, &mut visit).map(drop)
}

/// Whether a reader verifies the checksums. That takes most of its time if it wants few records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Checksums {
    Verify,
    /// The same bytes were verified before.
    Skip,
}

/// Like [`read`]. Returns the number of bytes from the first damaged record to the end.
pub(crate) fn read_up_to_damage(
    bytes: &[u8],
    checksums: Checksums,
    wanted: &Wanted,
    visitor: &mut dyn Visitor,
) -> Result<usize, FormatError> {
    let mut decoder = Decoder::new(wanted);
    let (mut extras, mut rest) = (Extras::default(), bytes.len().saturating_sub(MAGIC.len()));
    for (kind, body) in records(bytes, checksums)? {
        if decoder.decode(kind, body, extras, visitor).is_err() {
            break;
        }
        // The length, the checksum and the kind stand before the body.
        rest -= 9 + body.len();
        extras = match kind {
            kind::BASELINE => Extras { baseline: body, ..extras },
            kind::UNMEASURED => Extras { unmeasured: body, ..extras },
            kind::LOST => Extras { lost: body, ..extras },
            _ => Extras::default(),
        };
    }
    Ok(rest)
}

/// The last list of members in a segment. Nodes that were alive then are taken to be alive until
/// the end of the last recorded minute, because the list is written again when it changes.
///
/// # Errors
///
/// If the bytes do not begin like a segment of this or an earlier release.
pub fn latest_members(bytes: &[u8]) -> Result<Option<Members>, FormatError> {
    let (latest, last_row) = members_and_last_row(bytes)?;
    Ok(latest.map(|members| members.alive_until(last_row.plus(1).start())))
}

/// The last list of members in a segment, and the minute of the last measurement.
pub(crate) fn members_and_last_row(bytes: &[u8]) -> Result<(Option<Members>, Minute), FormatError> {
    let (mut latest, mut last_row) = (None, Minute::default());
    for (kind, body) in records(bytes, Checksums::Verify)? {
        match kind {
            kind::MEMBERS => latest = Members::unpack(Reader(body)).ok().or(latest),
            kind::ROW => {
                let mut reader = Reader(body);
                let minute = reader.number::<u64>().and_then(|_| reader.number());
                last_row = minute.map_or(last_row, Minute);
            }
            _ => {}
        }
    }
    Ok((latest, last_row))
}

/// The nodes that have rows in a segment.
pub(crate) fn sources(bytes: &[u8]) -> Result<BTreeSet<NodeName>, FormatError> {
    let (mut names, mut numbers) = (Vec::new(), BTreeSet::new());
    for (kind, body) in records(bytes, Checksums::Skip)? {
        let mut reader = Reader(body);
        match kind {
            kind::NAMES => names.extend(std::iter::from_fn(|| reader.text().ok())),
            kind::ROW | kind::SERVICES => numbers.extend(reader.number::<usize>().ok()),
            _ => {}
        }
    }
    Ok(numbers.into_iter().filter_map(|number| names.get(number)?.parse().ok()).collect())
}

/// The kinds and bodies of all records up to the first one that is damaged. Later records may refer
/// to it.
fn records(
    bytes: &[u8],
    checksums: Checksums,
) -> Result<impl Iterator<Item = (u8, &[u8])>, FormatError> {
    // A crash may cut the first bytes, and the answer of a bot may be empty.
    let rest: &[u8] = match bytes.split_at_checked(MAGIC.len()) {
        _ if MAGIC.starts_with(bytes) => &[],
        Some((head, rest)) => match head.strip_prefix(&MAGIC[..7]) {
            Some([version]) if *version > MAGIC[7] => return Err(FormatError::Later(*version)),
            Some([1]) => rest,
            _ => return Err(FormatError::Foreign),
        },
        None => return Err(FormatError::Foreign),
    };
    let mut reader = Reader(rest);
    Ok(std::iter::from_fn(move || record(&mut reader, checksums).ok()))
}

fn record<'a>(reader: &mut Reader<'a>, checksums: Checksums) -> Result<(u8, &'a [u8]), Malformed> {
    let (len, sum) = (reader.u32_le()? as usize, reader.u32_le()?);
    if len > RECORD_BYTES_MAX {
        return Err(Malformed);
    }
    let (kind, body) = reader.take(len)?.split_first().ok_or(Malformed)?;
    let is_right = checksums == Checksums::Skip || checksum(*kind, body) == sum;
    if is_right { Ok((*kind, body)) } else { Err(Malformed) }
}

/// The bodies of the records that belong to the next row.
#[derive(Clone, Copy, Default)]
struct Extras<'a> {
    baseline: &'a [u8],
    unmeasured: &'a [u8],
    lost: &'a [u8],
}

struct Decoder<'a> {
    wanted: &'a Wanted,
    names: Vec<NodeName>,
    /// For each name, whether it is wanted as a source.
    sources: Vec<bool>,
    before: BTreeMap<u32, Vec<Before>>,
    /// The number of all elements of `before`.
    pairs: usize,
    /// Those of the latest row.
    samples: Vec<StoredSample>,
}

impl<'a> Decoder<'a> {
    fn new(wanted: &'a Wanted) -> Self {
        Self {
            wanted,
            names: Vec::new(),
            sources: Vec::new(),
            before: BTreeMap::new(),
            pairs: 0,
            samples: Vec::new(),
        }
    }

    /// Reads one record.
    fn decode(
        &mut self,
        kind: u8,
        body: &[u8],
        extras: Extras<'_>,
        visitor: &mut dyn Visitor,
    ) -> Result<(), Malformed> {
        let mut reader = Reader(body);
        match kind {
            kind::NAMES => {
                while !reader.0.is_empty() {
                    let name = reader.name()?;
                    self.sources.push(is_wanted(&self.wanted.source, &name));
                    self.names.push(name);
                }
                if self.names.len() > NAMES_MAX {
                    return Err(Malformed);
                }
            }
            // The minutes in which a bot measured are those of its pairs.
            kind::SERVICES if self.wanted.is_of_minutes() => {}
            kind::ROW | kind::SERVICES => {
                let source: u32 = reader.number()?;
                if *self.sources.get(source as usize).ok_or(Malformed)? {
                    self.row(source, reader, extras, visitor)?;
                }
            }
            kind::SPREADS if visitor.sums_up() => self.spreads(reader, visitor)?,
            kind::CHANGES => {
                let at = Wall::from_unix_millis(reader.number()?);
                let source = self.name(reader.number()?)?.clone();
                let target = self.name(reader.number()?)?.clone();
                let state = reader.byte()?;
                let (failure, is_accepted) = read_state(state);
                let failed_before = state & FAILED_BEFORE != 0;
                if self.wanted.includes(at)
                    && is_wanted(&self.wanted.source, &source)
                    && is_wanted(&self.wanted.target, &target)
                {
                    let change = Change { at, source, target, failure, is_accepted, failed_before };
                    visitor.record(Record::Change(change));
                }
            }
            kind::NODES if self.wanted.nodes => {
                let at = Wall::from_unix_millis(reader.number()?);
                let mut nodes = Vec::new();
                while !reader.0.is_empty() {
                    let name = self.name(reader.number()?)?.clone();
                    nodes.push((name, read_status(reader.byte()?)));
                }
                // The nodes are written when they change, so earlier ones may still be valid.
                if Minute::of(at) <= *self.wanted.minutes.end() {
                    visitor.record(Record::Nodes(Nodes { at, nodes }));
                }
            }
            kind::MEMBERS if self.wanted.nodes => {
                if let Some(members) =
                    Members::unpack(reader).ok().filter(|of| self.wanted.includes(of.at))
                {
                    visitor.record(Record::Members(members));
                }
            }
            kind::EVENT if self.wanted.events => {
                let at = Wall::from_unix_millis(reader.number()?);
                let text = std::str::from_utf8(reader.0).map_err(|_| Malformed)?;
                if self.wanted.includes(at) {
                    visitor.record(Record::Event(StoredEvent { at, text: text.to_owned() }));
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn spreads(&self, mut reader: Reader<'_>, visitor: &mut dyn Visitor) -> Result<(), Malformed> {
        let (source, minute) = (self.name(reader.number()?)?.clone(), Minute(reader.number()?));
        if is_wanted(&self.wanted.source, &source) && self.wanted.minutes.contains(&minute) {
            let mut all = Vec::new();
            while !reader.0.is_empty() {
                let (target, mut spread) =
                    (self.name(reader.number()?)?.clone(), Spread::default());
                spread.unpack(&mut reader)?;
                all.push((target, spread));
            }
            visitor.record(Record::Spreads(Spreads { source, minute, all }));
        }
        Ok(())
    }

    fn name(&self, index: usize) -> Result<&NodeName, Malformed> {
        self.names.get(index).ok_or(Malformed)
    }

    fn row(
        &mut self,
        index: u32,
        mut reader: Reader<'_>,
        extras: Extras<'_>,
        visitor: &mut dyn Visitor,
    ) -> Result<(), Malformed> {
        let source = self.names.get(index as usize).ok_or(Malformed)?;
        let minute = Minute(reader.number()?);
        // The row is read even if its minute is not wanted, because later rows refer to it.
        let is_in_time = self.wanted.minutes.contains(&minute);
        let extras = if is_in_time { extras } else { Extras::default() };
        let baseline =
            read_values(extras.baseline, |code| LatencyCode::from_raw(code.try_into().ok()?))?;
        let seconds = read_values(extras.unmeasured, |bits| Some(Seconds::from_bits(bits)))?;
        let lost = read_values(extras.lost, |both| Some([both as u16, (both >> 16) as u16]))?;
        let is_of_minutes = self.wanted.target.as_ref() == Some(source);
        // The seconds in which no pair was measured.
        let mut idle = None;
        let before = self.before.entry(index).or_default();
        self.samples.clear();
        let mut next = 0_usize;
        while !reader.0.is_empty() {
            let (skipped, count) = (reader.number::<usize>()?, reader.number::<usize>()?);
            let first = next.checked_add(skipped).ok_or(Malformed)?;
            let end = first.checked_add(count).filter(|end| *end <= self.names.len());
            let end = end.ok_or(Malformed)?;
            next = end;
            if before.len() < end {
                self.pairs += end - before.len();
                if self.pairs > PAIRS_MAX {
                    return Err(Malformed);
                }
                before.resize(end, Before::default());
            }
            for (target, before) in (first..).zip(&mut before[first..end]) {
                let mut stored = read_sample(&mut reader, target, before)?;
                if !is_in_time {
                    continue;
                }
                let sample = &mut stored.sample;
                sample.unmeasured = seconds.get(&target).copied().unwrap_or_default();
                if is_of_minutes {
                    idle = Some(idle.unwrap_or(Seconds::ALL) & sample.unmeasured);
                } else if is_wanted(&self.wanted.target, &self.names[target]) {
                    sample.baseline = baseline.get(&target).copied();
                    sample.lost = lost.get(&target).copied().unwrap_or_default();
                    self.samples.push(stored);
                }
            }
        }
        if let Some(unmeasured) = idle.filter(|idle| *idle != Seconds::NONE) {
            let sample = Sample { unmeasured, ..Sample::default() };
            self.samples.push(StoredSample { target: index as usize, sample, above: None });
        }
        let is_wanted = is_of_minutes || visitor.sums_up() || !self.samples.is_empty();
        if is_in_time && is_wanted {
            visitor.row(StoredRow { source, minute, names: &self.names, samples: &self.samples });
        }
        Ok(())
    }
}

fn is_wanted(wanted: &Option<NodeName>, name: &NodeName) -> bool {
    wanted.as_ref().is_none_or(|wanted| wanted == name)
}
