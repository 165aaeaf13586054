//! Records that travel between bots: their clocks differ, and several bots may have copies of one
//! row.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::time::Duration;

use canary_core::{NodeName, Wall};

use crate::minute::{Cell, Minute};
use crate::sample::Sample;
use crate::segment::{Change, Ran, Record, StoredRow, Visitor, Writer};
use crate::spans::overlap;

/// Smaller differences between clocks are ignored. They are within the time of a message.
const CLOCKS_APART_MIN: i64 = 1_000;
/// Two bots record the same change with times that differ by less than this.
const SAME_CHANGE: Duration = Duration::from_secs(2);

/// Moves a cell like a row.
pub fn moved_cell(cell: &Cell, millis: i64) -> Cell {
    cell.start.plus(whole_minutes(millis))..cell.end.plus(whole_minutes(millis))
}

/// By how many minutes a row moves if clocks differ by `millis`.
fn whole_minutes(millis: i64) -> i64 {
    millis.saturating_add(millis.signum() * 30_000) / 60_000
}

/// Moves a record by `millis`, from the clock of one bot to that of another.
#[must_use]
pub fn moved(record: Record, millis: i64) -> Record {
    if millis.abs() < CLOCKS_APART_MIN {
        return record;
    }
    let wall = |at: Wall| Wall::from_unix_millis(at.unix_millis().saturating_add_signed(millis));
    match record {
        Record::Row(mut row) => {
            let minutes = whole_minutes(millis);
            row.minute = row.minute.plus(minutes);
            // A gap may go on in the next minute, so it must still reach the end of this one.
            for (_, sample) in &mut row.samples {
                sample.unmeasured = sample.unmeasured.widened(millis / 1_000 - minutes * 60);
            }
            Record::Row(row)
        }
        Record::Change(mut change) => {
            change.at = wall(change.at);
            Record::Change(change)
        }
        Record::Spreads(mut spreads) => {
            spreads.minute = spreads.minute.plus(whole_minutes(millis));
            Record::Spreads(spreads)
        }
        Record::Ran(mut ran) => {
            ran.time = wall(ran.time.start)..wall(ran.time.end);
            Record::Ran(ran)
        }
        Record::Nodes(mut nodes) => {
            nodes.at = wall(nodes.at);
            Record::Nodes(nodes)
        }
        Record::Event(mut event) => {
            event.at = wall(event.at);
            Record::Event(event)
        }
        Record::Members(mut members) => {
            members.at = wall(members.at);
            Record::Members(members)
        }
    }
}

/// Passes the records of some minutes on to a visitor, with the times of its clock.
pub struct Moving<'a> {
    /// It takes the records.
    pub visitor: &'a mut dyn Visitor,
    /// See [`moved`].
    pub millis: i64,
    /// The minutes, by the clock of the visitor.
    pub minutes: RangeInclusive<Minute>,
}

impl Visitor for Moving<'_> {
    fn record(&mut self, record: Record) {
        let mut record = moved(record, self.millis);
        if let Record::Ran(Ran { time, .. }) = &mut record {
            *time =
                overlap(time, &(self.minutes.start().start()..self.minutes.end().plus(1).start()));
            if time.is_empty() {
                return;
            }
        }
        // The nodes are written when they change, so earlier ones may still be valid.
        let may_be_valid =
            matches!(record, Record::Nodes(_)) && record.minute() <= *self.minutes.end();
        if may_be_valid || self.minutes.contains(&record.minute()) {
            self.visitor.record(record);
        }
    }

    fn row(&mut self, row: StoredRow<'_>) {
        if self.millis.abs() >= CLOCKS_APART_MIN {
            self.record(Record::Row(row.to_row()));
        } else if self.minutes.contains(&row.minute) {
            self.visitor.row(row);
        }
    }
}

/// Packs records into a segment. Records that would make it longer than `bytes_max` are left out.
pub fn packed(records: &[Record], bytes_max: usize) -> Vec<u8> {
    let mut writer = Writer::default();
    // A segment without records still has its first bytes.
    let mut bytes = writer.take();
    for record in records {
        writer.put(record);
        let part = writer.take();
        if bytes.len() + part.len() > bytes_max {
            break;
        }
        bytes.extend(part);
    }
    bytes
}

/// Packs the latest records that fit into `bytes_max`, the latest first.
pub fn packed_latest(mut records: Vec<Record>, bytes_max: usize) -> Vec<u8> {
    records.reverse();
    packed(&records, bytes_max)
}

/// Adds the records of another bot to `records`. If both have the same row, the first one counts:
/// the source of a row has more results than its copies.
pub fn add(records: &mut Vec<Record>, others: Vec<Record>) {
    let row = |record: &Record| match record {
        Record::Row(row) => Some((row.source.clone(), row.minute)),
        _ => None,
    };
    let known: BTreeSet<(NodeName, Minute)> = records.iter().filter_map(row).collect();
    let key =
        |change: &Change| (change.source.clone(), change.target.clone(), Minute::of(change.at));
    let changes = records.iter().filter_map(|record| match record {
        Record::Change(change) => Some(change),
        _ => None,
    });
    let changed: BTreeSet<_> = changes.clone().map(key).collect();
    let exact =
        |change: &Change, at| (change.source.clone(), change.target.clone(), change.failure, at);
    let times: BTreeSet<_> = changes.map(|change| exact(change, change.at)).collect();
    let is_known = |change: &Change| {
        let last = change.at.unix_millis().saturating_add(SAME_CHANGE.as_millis() as u64);
        let near = [change.at.back(SAME_CHANGE), Wall::from_unix_millis(last)];
        let [first, last] = near.map(|at| exact(change, at));
        times.range(first..=last).next().is_some()
    };
    // A source that was restarted in this minute has lost its failures.
    let lost = others.iter().filter_map(|record| match record {
        Record::Change(change) if change.failure.is_some() => Some(key(change)),
        _ => None,
    });
    let lost: BTreeSet<_> = lost.filter(|key| !changed.contains(key)).collect();
    let is_new = |record: &Record| match record {
        Record::Row(row) => !known.contains(&(row.source.clone(), row.minute)),
        Record::Change(change) if is_known(change) => false,
        Record::Change(change) => {
            !known.contains(&(change.source.clone(), Minute::of(change.at)))
                || lost.contains(&key(change))
        }
        _ => true,
    };
    records.extend(others.into_iter().filter(is_new));
}

/// The records that complete a copy of a source's own ones. Readers merge the rows of one minute.
pub fn lacking(copy: Vec<Record>, own: Vec<Record>) -> Vec<Record> {
    let mut held: BTreeMap<(Minute, NodeName), Sample> = BTreeMap::new();
    let mut records = Vec::new();
    for record in copy {
        let Record::Row(row) = record else {
            records.push(record);
            continue;
        };
        for (target, sample) in row.samples {
            let known = held.entry((row.minute, target));
            known.and_modify(|known| *known = known.merged(sample)).or_insert(sample);
        }
    }
    let known = records.len();
    add(&mut records, own);
    let mut new = records.split_off(known);
    for record in &mut new {
        let Record::Row(row) = record else { continue };
        row.samples.retain_mut(|(target, sample)| {
            let Some(copied) = held.remove(&(row.minute, target.clone())) else { return true };
            *sample = sample.less(copied);
            copied.unmeasured & sample.unmeasured != copied.unmeasured
        });
    }
    new
}

/// The wanted minutes for which there is no row of `source`.
pub fn missing(records: &[Record], source: &NodeName, minutes: &RangeInclusive<Minute>) -> usize {
    let known: BTreeSet<Minute> = records
        .iter()
        .filter_map(|record| match record {
            Record::Row(row) if row.source == *source => Some(row.minute),
            _ => None,
        })
        .filter(|minute| minutes.contains(minute))
        .collect();
    (minutes.end().0.saturating_sub(minutes.start().0) as usize + 1).saturating_sub(known.len())
}
