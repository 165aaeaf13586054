//! The baseline loss of the paths on which this bot sends beats.
//!
//! Each bot learns its own paths, stores them, and publishes them in its row. So all bots judge a
//! path by the same record, even one that has just started.

use std::collections::BTreeMap;
use std::time::Duration;

use canary_core::pulse::BEAT;
use canary_core::{NodeName, Snapshot, Time, Topic, stable_hash};

use super::sources::{BeatCount, WINDOW};
use crate::read::matrix::row_of;

/// A record has the beats of about this time. Older ones fade.
const REMEMBERED: Duration = Duration::from_secs(24 * 3600);
/// The most paths with a record. A bot has three or four peers, and they change with the mesh.
const PATHS_MAX: usize = 6;
/// A packed path has three numbers of this size: its key, its lost beats, and all its beats.
const NUMBER_BYTES: usize = 4;

/// The beats of several counts together.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct BeatSum {
    pub(super) lost: f64,
    pub(super) beats: f64,
}

impl BeatSum {
    pub(super) fn new<'a>(counts: impl Iterator<Item = &'a BeatCount>) -> Self {
        let mut sum = Self::default();
        for count in counts {
            sum.add(Self { lost: count.lost, beats: count.beats });
        }
        sum
    }

    fn add(&mut self, other: Self) {
        self.lost += other.lost;
        self.beats += other.beats;
    }
}

/// The record of one path.
#[derive(Debug, Default)]
pub(super) struct PathRecord {
    sum: BeatSum,
    /// Earlier beats are learnt or skipped.
    read_until: Time,
    used_at: Time,
}

impl PathRecord {
    /// Leaves out the beats up to this time, because a fault has harmed them.
    pub(super) fn skip_until(&mut self, time: Time) {
        self.read_until = time;
    }

    /// Learns the counts that are old enough. A new fault is found before its first beats are.
    pub(super) fn learn<'a>(&mut self, counts: impl Iterator<Item = &'a BeatCount>, now: Time) {
        // A young record cannot wait for so long, or it would be empty in the first minutes.
        let until = now.back(WINDOW.min(BEAT.mul_f64(self.sum.beats)));
        for count in counts {
            if count.period.end > self.read_until && count.period.end <= until {
                self.sum.add(BeatSum { lost: count.lost, beats: count.beats });
                self.read_until = count.period.end;
            }
        }
        let kept = (REMEMBERED.div_duration_f64(BEAT) / self.sum.beats).min(1.0);
        self.sum = BeatSum { lost: self.sum.lost * kept, beats: self.sum.beats * kept };
    }
}

/// The records of this bot, by the keys of its peers.
#[derive(Debug, Default)]
pub(crate) struct BaselineLoss {
    paths: BTreeMap<u32, PathRecord>,
}

impl BaselineLoss {
    /// Reads the packed form. It leaves out paths with impossible numbers.
    pub(crate) fn unpack(packed: &[u8]) -> Self {
        let mut paths = BTreeMap::new();
        let (numbers, _) = packed.as_chunks::<NUMBER_BYTES>();
        for &[key, lost, beats] in numbers.as_chunks().0.iter().take(PATHS_MAX) {
            let lost = f64::from(f32::from_le_bytes(lost));
            let beats = f64::from(f32::from_le_bytes(beats));
            if (0.0..=beats).contains(&lost)
                && (1.0..=REMEMBERED.div_duration_f64(BEAT)).contains(&beats)
            {
                let record = PathRecord { sum: BeatSum { lost, beats }, ..PathRecord::default() };
                paths.insert(u32::from_le_bytes(key), record);
            }
        }
        Self { paths }
    }

    pub(crate) fn pack(&self) -> Vec<u8> {
        let mut packed = Vec::new();
        for (key, PathRecord { sum, .. }) in &self.paths {
            packed.extend(key.to_le_bytes());
            packed.extend((sum.lost as f32).to_le_bytes());
            packed.extend((sum.beats as f32).to_le_bytes());
        }
        packed
    }

    /// The time that the shortest record in use covers. `None` without a record.
    pub(crate) fn shortest(&self) -> Option<Duration> {
        let latest = self.paths.values().map(|record| record.used_at).max()?;
        let in_use = self.paths.values().filter(|record| record.used_at == latest);
        in_use.map(|record| BEAT.mul_f64(record.sum.beats)).min()
    }

    /// The record of the path to a peer. A new one may replace the one that was used least recently.
    pub(super) fn of_path(&mut self, peer: &NodeName, now: Time) -> &mut PathRecord {
        if !self.paths.contains_key(&key(peer))
            && self.paths.len() >= PATHS_MAX
            && let Some((&oldest, _)) = self.paths.iter().min_by_key(|(_, record)| record.used_at)
        {
            self.paths.remove(&oldest);
        }
        let record = self.paths.entry(key(peer)).or_default();
        record.used_at = now;
        record
    }
}

fn key(peer: &NodeName) -> u32 {
    stable_hash(peer.as_str().bytes()) as u32
}

/// The sum of the records that the sources of these paths publish.
pub(super) fn published(paths: &[[&NodeName; 2]], snapshot: &Snapshot) -> BeatSum {
    let mut sum = BeatSum::default();
    for [source, target] in paths {
        if let Some(row) = row_of(source, snapshot)
            && let Some((packed, _)) = row.entry(Topic::BaselineLoss, snapshot.now.time)
            && let Some(record) = BaselineLoss::unpack(packed).paths.get(&key(target))
        {
            sum.add(record.sum);
        }
    }
    sum
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_possible_records_are_read() {
        let table = [
            (3.0, 1000.0, true),
            (0.0, 864_000.0, true),
            (0.0, -0.0, false),
            (2.0, 1.0, false),
            (f32::NAN, 1000.0, false),
            (0.0, f32::INFINITY, false),
        ];
        for (lost, beats, is_read) in table {
            let packed =
                [7_u32.to_le_bytes(), lost.to_le_bytes(), f32::to_le_bytes(beats)].concat();
            let expected = if is_read { &packed[..] } else { &[] };
            assert_eq!(BaselineLoss::unpack(&packed).pack(), expected, "{lost} of {beats}");
            assert!(BaselineLoss::unpack(&packed[1..]).pack().is_empty());
        }
    }
}
