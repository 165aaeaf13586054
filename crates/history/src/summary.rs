//! Sums up the measurements of a source, so that a report about many pairs needs neither their
//! minutes in memory nor on the wire.

use std::collections::BTreeMap;
use std::iter::repeat_n;
use std::ops::RangeInclusive;

use canary_core::check_path::{is_of_service, target_name};
use canary_core::{Failure, JitterCode, LatencyCode, NodeName};

use crate::answer::CheckHistory;
use crate::minute::Minute;
use crate::pack::{Malformed, Reader, Values as _, put};
use crate::partial_minutes::PartialMinutes;
use crate::sample::Sample;
use crate::seconds::Seconds;
use crate::segment::{Change, Record, StoredRow, Visitor, Wanted, worst};
use crate::spans::Spans;

/// The first bytes of a packed summary.
const MAGIC: &[u8; 8] = b"CANARYS\x01";
/// A summary covers at most so many minutes.
pub const SUMMARY_MINUTES: u32 = 24 * 60;
/// The most pairs of a summary. A row may invent names.
const PAIRS_MAX: usize = 4_096;

/// The states of a pair in one minute. Its other seconds were not measured.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct States {
    pub(crate) works: Seconds,
    /// No answer came.
    pub(crate) silent: Seconds,
    /// The host refused connections, or accepted them without an answer. The cause is the network
    /// only if its bot ran.
    pub(crate) refused: Seconds,
}

impl States {
    /// Adds seconds in which the pair had this failure. Other failures are not about the network.
    fn add(&mut self, seconds: Seconds, (failure, is_accepted): (Option<Failure>, bool)) {
        let state = match failure {
            None => &mut self.works,
            Some(failure) if is_accepted || failure == Failure::Refused => &mut self.refused,
            Some(failure) if failure.is_silence() => &mut self.silent,
            Some(_) => return,
        };
        *state = *state | seconds;
    }

    pub(crate) fn known(self) -> Seconds {
        self.works | self.silent | self.refused
    }
}

/// The counts of one direction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Probes.
    pub attempts: u64,
    /// Probes that failed.
    pub failures: u64,
    /// Segments that the source sent again.
    pub losses: u64,
    /// Lost packets whose direction is known: on the way to the target, and on the way back.
    pub lost: [u64; 2],
}

impl Counts {
    fn fields(&mut self) -> [&mut u64; 5] {
        let Self { attempts, failures, losses, lost: [there, back] } = self;
        [attempts, failures, losses, there, back]
    }

    pub(crate) fn add(&mut self, mut other: Self) {
        for (sum, more) in self.fields().into_iter().zip(other.fields()) {
            *sum = sum.saturating_add(*more);
        }
    }
}

/// The summary of one direction of a pair.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct OfPair {
    /// The states from the first minute on, each with the number of minutes that it lasted.
    pub(crate) runs: Vec<(u32, States)>,
    pub(crate) counts: Counts,
    /// The median latency of each hour that has one.
    pub(crate) medians: Vec<LatencyCode>,
    pub(crate) worst: Option<LatencyCode>,
}

/// The summary of the pairs of one source in at most [`SUMMARY_MINUTES`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Summary(pub(crate) BTreeMap<NodeName, OfPair>);

impl Wanted {
    /// The records that a summary of these minutes needs.
    pub fn for_summary(
        source: &NodeName,
        target: Option<NodeName>,
        minutes: &RangeInclusive<Minute>,
    ) -> Self {
        let minutes = minutes.start().plus(-1)..=*minutes.end();
        Self { minutes, source: Some(source.clone()), target, events: false, nodes: false }
    }
}

impl Summary {
    /// Sums up the records of one source.
    pub fn of(minutes: &RangeInclusive<Minute>, records: Vec<Record>) -> Self {
        let mut tally = Tally::new(minutes);
        records.into_iter().for_each(|record| tally.add(record));
        tally.finish()
    }

    /// Sums up the path to a service. Each of its failures counts like a missing answer.
    pub(crate) fn of_service(minutes: &RangeInclusive<Minute>, path: &CheckHistory) -> Self {
        let mut tally = Tally::new(minutes);
        let Some(place) = tally.place(&target_name(&path.check)) else { return Self::default() };
        tally.pairs[place].is_of_service = true;
        let read = tally.before..=*minutes.end();
        for (minute, sample) in path.network.samples.range(read.clone()) {
            let Some(index) = tally.index(*minute) else { continue };
            let failure = sample.failure.and(Some(Failure::Timeout));
            tally.pairs[place].add(
                index,
                *minute,
                &Sample { failure, is_accepted: false, ..*sample },
            );
        }
        for change in path.network.changes_in(&read) {
            let failure = change.failure.and(Some(Failure::Timeout));
            tally.pairs[place].changes.push(Change {
                failure,
                is_accepted: false,
                ..change.clone()
            });
        }
        tally.finish()
    }

    /// The number of minutes in which any pair has a record.
    pub fn minutes(&self) -> u32 {
        let mut is_known = [false; SUMMARY_MINUTES as usize];
        for pair in self.0.values() {
            let mut first = 0;
            for (minutes, states) in &pair.runs {
                let end = first + *minutes as usize;
                if states.known() != Seconds::NONE {
                    is_known[first..end].fill(true);
                }
                first = end;
            }
        }
        is_known.into_iter().map(u32::from).sum()
    }

    /// The time in which any pair of nodes worked. The summary begins with the `first` minute.
    pub fn working(&self, first: Minute) -> Spans {
        let mut all = [Seconds::NONE; SUMMARY_MINUTES as usize];
        for (_, pair) in self.0.iter().filter(|(target, _)| !is_of_service(target)) {
            let own = pair.runs.iter().flat_map(|(count, of)| repeat_n(of.works, *count as usize));
            all.iter_mut().zip(own).for_each(|(any, works)| *any = *any | works);
        }
        all.into_iter()
            .zip(0..)
            .flat_map(|(works, index)| works.periods(first.plus(index)))
            .collect()
    }

    /// The packed form, for another bot.
    pub fn pack(&self) -> Vec<u8> {
        let mut out = MAGIC.to_vec();
        for (target, OfPair { runs, counts, medians, worst }) in &self.0 {
            put(&mut out, target.as_str().len() as u64);
            out.extend(target.as_str().as_bytes());
            { *counts }.fields().into_iter().for_each(|count| put(&mut out, *count));
            put(&mut out, worst.map_or(0, LatencyCode::get).into());
            put(&mut out, medians.len() as u64);
            medians.iter().for_each(|median| put(&mut out, median.get().into()));
            put(&mut out, runs.len() as u64);
            for (minutes, States { works, silent, refused }) in runs {
                put(&mut out, (*minutes).into());
                [!*works, *silent, *refused].iter().for_each(|set| put(&mut out, set.bits()));
            }
        }
        out
    }

    /// Reads the packed form. `None` if the bytes are something else.
    pub fn unpack(bytes: &[u8]) -> Option<Self> {
        let (mut reader, mut summary) = (Reader(bytes.strip_prefix(MAGIC)?), Self::default());
        while !reader.0.is_empty() && summary.0.len() < PAIRS_MAX {
            summary.0.insert(reader.name().ok()?, OfPair::unpack(&mut reader).ok()?);
        }
        Some(summary)
    }
}

impl OfPair {
    fn unpack(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let mut pair = Self::default();
        for count in pair.counts.fields() {
            *count = reader.number::<u32>()?.into();
        }
        pair.worst = LatencyCode::from_raw(reader.number()?);
        for _ in 0..reader.number::<u8>()? {
            pair.medians.push(LatencyCode::from_raw(reader.number()?).ok_or(Malformed)?);
        }
        let mut left = SUMMARY_MINUTES;
        for _ in 0..reader.number::<u16>()? {
            let minutes = reader.number()?;
            left = left.checked_sub(minutes).filter(|_| minutes > 0).ok_or(Malformed)?;
            let mut set = || reader.number().map(Seconds::from_bits);
            pair.runs.push((minutes, States { works: !set()?, silent: set()?, refused: set()? }));
        }
        Ok(pair)
    }
}

/// Builds a [`Summary`] from the records of one source, in any order.
#[derive(Debug)]
pub struct Tally {
    /// The minute before the first one. Its end shows how the first one begins.
    before: Minute,
    len: usize,
    source: Option<NodeName>,
    /// The place of each target in `pairs`.
    places: BTreeMap<NodeName, usize>,
    pairs: Vec<Minutes>,
    /// The target that had each number in an earlier row. Most rows have the same ones.
    numbered: Vec<Option<Placed>>,
}

#[derive(Clone, Debug)]
struct Placed {
    target: NodeName,
    place: usize,
}

#[derive(Debug, Default)]
struct Minutes {
    measured: Vec<Seconds>,
    medians: Vec<Option<LatencyCode>>,
    /// For each code of a distance to the worst latency, the largest median that had it.
    medians_below: Vec<Option<LatencyCode>>,
    /// The failure at the end of each minute that has one.
    failures: BTreeMap<usize, (Option<Failure>, bool)>,
    /// Only for a service do all kinds of failures count alike, even an unknown one.
    is_of_service: bool,
    changes: Vec<Change>,
    partial: PartialMinutes,
    pair: OfPair,
}

impl Tally {
    /// Begins the summary of these minutes. Pass the records of the minute before them, too.
    pub fn new(minutes: &RangeInclusive<Minute>) -> Self {
        let count = minutes.end().0.saturating_sub(minutes.start().0).min(SUMMARY_MINUTES - 1);
        Self {
            before: minutes.start().plus(-1),
            len: count as usize + 2,
            source: None,
            places: BTreeMap::new(),
            pairs: Vec::new(),
            numbered: Vec::new(),
        }
    }

    /// `None` if there are too many pairs.
    fn place(&mut self, target: &NodeName) -> Option<usize> {
        if !self.places.contains_key(target) && self.pairs.len() < PAIRS_MAX {
            self.places.insert(target.clone(), self.pairs.len());
            self.pairs.push(Minutes {
                measured: vec![Seconds::NONE; self.len],
                medians: vec![None; self.len],
                medians_below: vec![None; 1 << u8::BITS],
                ..Minutes::default()
            });
        }
        self.places.get(target).copied()
    }

    /// The same for a target that has a number in its row.
    fn place_numbered(&mut self, number: usize, target: &NodeName) -> Option<usize> {
        if self.numbered.len() <= number {
            self.numbered.resize(number + 1, None);
        }
        if let Some(placed) = self.numbered[number].as_ref().filter(|of| of.target == *target) {
            return Some(placed.place);
        }
        let place = self.place(target)?;
        self.numbered[number] = Some(Placed { target: target.clone(), place });
        Some(place)
    }

    /// `None` if the summary does not need this minute.
    fn index(&self, minute: Minute) -> Option<usize> {
        let index = minute.0.checked_sub(self.before.0)? as usize;
        (index < self.len).then_some(index)
    }

    /// Adds a record.
    pub fn add(&mut self, record: Record) {
        let Some(index) = self.index(record.minute()) else { return };
        match record {
            Record::Row(row) => {
                for (number, (target, sample)) in row.samples.iter().enumerate() {
                    if let Some(place) = self.place_numbered(number, target) {
                        self.pairs[place].add(index, row.minute, sample);
                    }
                }
                self.source = Some(row.source);
            }
            Record::Change(change) => {
                if let Some(place) = self.place(&change.target) {
                    self.pairs[place].changes.push(change);
                }
            }
            Record::Nodes(_) | Record::Event(_) | Record::Members(_) => {}
        }
    }

    /// The summary of all records.
    pub fn finish(mut self) -> Summary {
        if let Some(source) = &self.source {
            for (target, place) in &self.places {
                let pair = &mut self.pairs[*place];
                pair.partial.complete(source, target, &mut pair.changes);
            }
        }
        let pairs = self.places.into_iter().map(|(target, place)| {
            (target, std::mem::take(&mut self.pairs[place]).finish(self.before))
        });
        Summary(pairs.collect())
    }
}

impl Visitor for Tally {
    fn record(&mut self, record: Record) {
        self.add(record);
    }

    fn row(&mut self, row: StoredRow<'_>) {
        let Some(index) = self.index(row.minute) else { return };
        for stored in row.samples {
            let Some(place) = self.place_numbered(stored.target, &row.names[stored.target]) else {
                continue;
            };
            let pair = &mut self.pairs[place];
            pair.add(index, row.minute, &stored.sample);
            if let Some(above) = stored.above.filter(|_| index > 0) {
                let largest = &mut pair.medians_below[usize::from(above.get())];
                *largest = stored.sample.latency.map(|latency| latency.median).max(*largest);
            }
        }
        self.source.get_or_insert_with(|| row.source.clone());
    }
}

impl Minutes {
    fn add(&mut self, index: usize, minute: Minute, sample: &Sample) {
        self.partial.add(minute, sample);
        self.measured[index] = self.measured[index] | !sample.unmeasured;
        if sample.failure.is_some() {
            self.failures.insert(index, (sample.failure, sample.is_accepted));
        }
        if index == 0 {
            return;
        }
        self.medians[index] = sample.latency.map(|latency| latency.median).or(self.medians[index]);
        self.pair.worst = self.pair.worst.max(sample.latency.map(|latency| latency.worst));
        self.pair.counts.add(Counts {
            attempts: sample.attempts.into(),
            failures: sample.failures.into(),
            losses: sample.losses.into(),
            lost: sample.lost.map(u64::from),
        });
    }

    fn finish(mut self, before: Minute) -> OfPair {
        self.changes.sort_unstable();
        let (mut changes, mut state) = (self.changes.iter().peekable(), (None, false));
        for (index, measured) in self.measured.iter().enumerate() {
            let minute = before.plus(index as i64);
            let is_of_minute = |change: &&Change| Minute::of(change.at) == minute;
            let follows_gap = index > 0 && self.measured[index - 1] == Seconds::NONE;
            if !changes.peek().is_some_and(is_of_minute) {
                state = self.failures.get(&index).copied().unwrap_or_default();
            } else if follows_gap && state.0.is_none() {
                state.0 = self.failure_before(changes.clone().take_while(is_of_minute));
            }
            let (mut states, mut rest) = (States::default(), *measured);
            while let Some(change) = changes.next_if(is_of_minute) {
                // Each second has the state of its middle.
                let second = (change.at.unix_millis() % 60_000 + 499) / 1_000;
                let earlier = Seconds::from_bits((1 << second) - 1);
                states.add(rest & earlier, state);
                (rest, state) = (rest & !earlier, (change.failure, change.is_accepted));
            }
            states.add(rest, state);
            match self.pair.runs.last_mut() {
                _ if index == 0 => {}
                Some((minutes, same)) if *same == states => *minutes += 1,
                _ => self.pair.runs.push((1, states)),
            }
        }
        let mut medians = Vec::new();
        for hour in self.medians[1..].chunks(60) {
            medians.clear();
            medians.extend(hour.iter().flatten());
            if !medians.is_empty() {
                let middle = medians.len() / 2;
                self.pair.medians.push(*medians.select_nth_unstable(middle).1);
            }
        }
        for (code, median) in (0..=u8::MAX).zip(self.medians_below) {
            if let Some((median, above)) = median.zip(JitterCode::from_raw(code)) {
                self.pair.worst = self.pair.worst.max(Some(worst(median, above)));
            }
        }
        self.pair
    }

    /// The failure that the sorted changes of a minute show before the first of them. Seconds with
    /// `Failure::Other` count as not measured.
    fn failure_before<'a>(&self, changes: impl Iterator<Item = &'a Change>) -> Option<Failure> {
        let mut open = 0;
        for (index, change) in changes.enumerate() {
            let is_recovery = change.failure.is_none();
            if !is_recovery && !change.failed_before {
                open += 1;
            } else if open == 0 {
                // Changes come from several keepers, so a later one leaves a doubt. A keeper that has
                // just started takes an old failure for a new one, and another may lack the begin.
                let is_down = index == 0 && self.is_of_service;
                return Some(if is_down { Failure::Timeout } else { Failure::Other });
            } else if is_recovery {
                open -= 1;
            }
        }
        None
    }
}
