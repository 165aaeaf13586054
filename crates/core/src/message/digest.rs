//! Digests: compact summaries of many members, which two bots compare to find what each is missing.
//!
//! An [`Entry`] is a [`Line`] with the instance of its member. Two bots that know the same members
//! can omit the instances: both have the same list of the members in a range, so one line for each
//! index in the list is enough.

use std::time::Duration;

use crate::identity::Instance;
use crate::limits::{CHANGE_STEPS_MAX, ENTRIES_ACCEPTED_MAX, EXCHANGE_BYTES_MAX};
use crate::row::Version;
use crate::row::cell::{PackError, Reader, put_varint, varint_len};
use crate::util::hash::stable_hash;

/// The summary of one member in a digest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Entry {
    /// Which incarnation of which node.
    pub instance: Instance,
    /// Its state.
    pub line: Line,
}

/// The state of one member in a digest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Line {
    /// The version of its row that the sender can provide, or 0 if it has none.
    pub version: Version,
    /// The version of its row in which a pair last changed its state, as of its highest heartbeat.
    /// 0 if none did. It is at most [`CHANGE_STEPS_MAX`] below `version`.
    pub changed: Version,
    /// Its highest heartbeat.
    pub heartbeat: u64,
    /// Time since that heartbeat was made.
    pub age: Duration,
    /// Whether the node left.
    pub left: bool,
}

/// The summaries of the members in a range, for a peer that has the same list of them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lines {
    /// A hash of all instances in the list.
    list: u64,
    /// The length of the list.
    len: u32,
    /// Lines with their indices, in ascending order.
    lines: Vec<(u32, Line)>,
}

/// The unit of ages on the wire. It is fine enough to order events within a second.
const AGE_UNIT: Duration = Duration::from_millis(8);

fn age_units(age: Duration) -> u64 {
    u64::try_from(age.as_millis() / AGE_UNIT.as_millis()).unwrap_or(u64::MAX >> 4)
}

/// Flags in the lowest bits of an age.
const LEFT: u64 = 1;
/// A varint follows: the difference from `version` to `changed`, in zigzag encoding. Without this
/// flag, `changed` has its lowest possible value, see [`earliest_change`].
const CHANGED: u64 = 2;

/// The lowest value of `changed` that a line with this `version` can have.
pub(crate) fn earliest_change(version: Version) -> Version {
    version.saturating_sub(CHANGE_STEPS_MAX)
}

/// Packs the entries of a digest: 8 bytes of instance and three or four small numbers each.
pub fn pack_entries(entries: &[Entry]) -> Vec<u8> {
    let mut out = Vec::with_capacity(16 * entries.len());
    for entry in entries {
        out.extend(entry.instance.0.to_le_bytes());
        entry.line.put(&mut out);
    }
    out
}

/// Reads the entries of a digest.
pub fn unpack_entries(bytes: &[u8]) -> Result<Vec<Entry>, PackError> {
    if bytes.len() > EXCHANGE_BYTES_MAX {
        return Err(PackError::Long);
    }
    let mut reader = Reader(bytes);
    let mut entries = Vec::with_capacity((bytes.len() / 11).min(ENTRIES_ACCEPTED_MAX));
    while !reader.0.is_empty() {
        if entries.len() >= ENTRIES_ACCEPTED_MAX {
            return Err(PackError::Count);
        }
        let instance = reader.take(8)?;
        let instance =
            Instance(u64::from_le_bytes(instance.try_into().map_err(|_| PackError::Short)?));
        entries.push(Entry { instance, line: Line::take(&mut reader)? });
    }
    Ok(entries)
}

impl Entry {
    pub(crate) fn packed_len(&self) -> usize {
        8 + self.line.packed_len()
    }
}

impl Line {
    /// The difference from `version` to `changed`, in zigzag encoding. `None` if `changed` has its
    /// lowest possible value.
    fn step(&self) -> Option<u64> {
        let step = self.changed.wrapping_sub(self.version) as i64;
        (self.changed != earliest_change(self.version)).then_some((step << 1 ^ step >> 63) as u64)
    }

    fn age_and_flags(&self) -> u64 {
        let changed = if self.step().is_some() { CHANGED } else { 0 };
        age_units(self.age) << 2 | changed | if self.left { LEFT } else { 0 }
    }

    fn packed_len(&self) -> usize {
        varint_len(self.version)
            + varint_len(self.heartbeat)
            + varint_len(self.age_and_flags())
            + self.step().map_or(0, varint_len)
    }

    fn put(&self, out: &mut Vec<u8>) {
        put_varint(out, self.version);
        put_varint(out, self.heartbeat);
        put_varint(out, self.age_and_flags());
        if let Some(step) = self.step() {
            put_varint(out, step);
        }
    }

    fn take(reader: &mut Reader<'_>) -> Result<Self, PackError> {
        let version = reader.varint()?;
        let heartbeat = reader.varint()?;
        let age = reader.varint()?;
        let step = if age & CHANGED != 0 { Some(reader.varint()?) } else { None };
        let millis = (age >> 2).saturating_mul(AGE_UNIT.as_millis() as u64);
        Ok(Self {
            version,
            changed: step.map_or(earliest_change(version), |step| {
                version.wrapping_add(step >> 1 ^ (step & 1).wrapping_neg())
            }),
            heartbeat,
            age: Duration::from_millis(millis),
            left: age & LEFT != 0,
        })
    }
}

impl Lines {
    /// Lines for all members of a list, which must be in order of instances.
    pub fn of_all(list: &[Entry]) -> Self {
        let lines = list.iter().zip(0..).map(|(entry, index)| (index, entry.line)).collect();
        Self { lines, ..Self::of_none(list) }
    }

    /// An empty set of lines for a list.
    fn of_none(list: &[Entry]) -> Self {
        let instances = list.iter().flat_map(|entry| entry.instance.0.to_le_bytes());
        Self { list: stable_hash(instances), len: list.len() as u32, lines: Vec::new() }
    }

    /// Moves the `entries` that are in `list` into lines, except the one of `but`. Returns `None`
    /// if there are no such entries. Both lists must be in order of instances.
    pub(crate) fn drawn(list: &[Entry], entries: &mut Vec<Entry>, but: Instance) -> Option<Self> {
        let mut drawn = Self::of_none(list);
        let mut indices = list.iter().zip(0..).peekable();
        entries.retain(|entry| {
            while indices.next_if(|(listed, _)| listed.instance < entry.instance).is_some() {}
            let index = indices
                .next_if(|(listed, _)| listed.instance == entry.instance && entry.instance != but);
            drawn.lines.extend(index.map(|(_, index)| (index, entry.line)));
            index.is_none()
        });
        (!drawn.lines.is_empty()).then_some(drawn)
    }

    /// Converts the lines to entries, with the instances of our own list. `None` if the peer has
    /// another list.
    pub(crate) fn named(&self, list: &[Entry]) -> Option<Vec<Entry>> {
        let own = Self::of_none(list);
        if (own.list, own.len) != (self.list, self.len) {
            return None;
        }
        let named = |&(index, line): &(u32, Line)| {
            let instance = list.get(index as usize)?.instance;
            Some(Entry { instance, line })
        };
        self.lines.iter().map(named).collect()
    }

    pub(crate) fn packed_len(&self) -> usize {
        let lines = self.lines.iter().map(|(_, line)| line.packed_len()).sum::<usize>();
        12 + lines + if self.is_of_all() { 0 } else { self.lines.len() }
    }

    /// The number of lines.
    pub fn count(&self) -> usize {
        self.lines.len()
    }

    fn is_of_all(&self) -> bool {
        self.lines.len() == self.len as usize
    }

    /// The packed form: the hash of the list, its length, and the lines. If the list has members
    /// without a line, the number of indices that are skipped precedes each line.
    pub fn pack(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(8 * self.lines.len() + 12);
        out.extend(self.list.to_le_bytes());
        put_varint(&mut out, u64::from(self.len) << 1 | u64::from(self.is_of_all()));
        let mut next = 0;
        for (index, line) in &self.lines {
            if !self.is_of_all() {
                put_varint(&mut out, u64::from(index - next));
            }
            next = index + 1;
            line.put(&mut out);
        }
        out
    }

    /// Reads the packed form.
    pub fn unpack(bytes: &[u8]) -> Result<Self, PackError> {
        if bytes.len() > EXCHANGE_BYTES_MAX {
            return Err(PackError::Long);
        }
        let mut reader = Reader(bytes);
        let list = reader.take(8)?.try_into().map_err(|_| PackError::Short)?;
        let header = reader.varint()?;
        let (len, is_of_all) = (header >> 1, header & 1 == 1);
        if len > ENTRIES_ACCEPTED_MAX as u64 {
            return Err(PackError::Count);
        }
        let mut read = Self { list: u64::from_le_bytes(list), len: len as u32, lines: Vec::new() };
        let mut next = 0;
        while !reader.0.is_empty() {
            let gap = if is_of_all { 0 } else { reader.varint()? };
            let index = gap.checked_add(next).filter(|index| *index < len);
            let index = index.ok_or(PackError::Range)?;
            read.lines.push((index as u32, Line::take(&mut reader)?));
            next = index + 1;
        }
        // Refuse a wrong "complete" flag: packing the list again would give other bytes.
        if is_of_all != read.is_of_all() { Err(PackError::Count) } else { Ok(read) }
    }
}
