//! The states of one path over time, to the second.

use std::ops::Range;

use canary_core::{Failure, Wall};

use crate::minute::{Cell, Minute, overlapping};
use crate::pack::{Malformed, Reader, Values as _, put};
use crate::seconds::Seconds;
use crate::segment::{read_state, state};
use crate::spans::Spans;

/// No timeline reaches beyond the last minute that can be recorded.
const SECOND_MAX: u64 = u32::MAX as u64 * 60;

/// How a path works or fails.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct State {
    pub(super) failure: Option<Failure>,
    /// Whether the host accepts connections, although its bot doesn't respond.
    pub(super) is_accepted: bool,
}

/// A time with one state, in Unix seconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Run {
    pub(super) start: u64,
    pub(super) end: u64,
    pub(super) state: State,
}

impl Run {
    pub(super) fn period(self) -> Range<Wall> {
        Wall::from_unix_millis(self.start * 1_000)..Wall::from_unix_millis(self.end * 1_000)
    }
}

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
    /// Adds seconds in which the pair had this state. Other failures are not about the network.
    fn add(&mut self, seconds: Seconds, State { failure, is_accepted }: State) {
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

/// The runs of a path, in the order of time. It wasn't measured between them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Timeline(Vec<Run>);

impl Timeline {
    /// A path that worked for all of some minutes.
    pub(crate) fn whole(minutes: &Cell) -> Self {
        let (start, end) = (minutes.start.second(), minutes.end.second());
        Self(vec![Run { start, end, state: State::default() }])
    }

    /// Whether nothing was measured.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn runs(&self) -> usize {
        self.0.len()
    }

    /// When the path was measured.
    pub fn measured(&self) -> Spans {
        self.0.iter().map(|run| run.period()).collect()
    }

    /// When it worked.
    pub fn working(&self) -> Spans {
        self.0.iter().filter(|run| run.state.failure.is_none()).map(|run| run.period()).collect()
    }

    /// When it failed, in any way.
    pub fn failing(&self) -> Spans {
        self.0.iter().filter(|run| run.state.failure.is_some()).map(|run| run.period()).collect()
    }

    /// The seconds of a cell in which it failed, and those in which it was measured.
    pub fn failing_and_measured(&self, cell: &Cell) -> [u64; 2] {
        let mut sums = [0; 2];
        for run in self.within(cell.start.second()..cell.end.second()) {
            sums[0] += if run.state.failure.is_some() { run.end - run.start } else { 0 };
            sums[1] += run.end - run.start;
        }
        sums
    }

    /// The same with every failure as a missing response, which is how those of a service count.
    #[must_use]
    pub fn with_equal_failures(&self) -> Self {
        let mut equal = Self::default();
        for run in &self.0 {
            let failure = run.state.failure.and(Some(Failure::Timeout));
            equal.push(Run { state: State { failure, is_accepted: false }, ..*run });
        }
        equal
    }

    /// Takes the seconds that only the other one has.
    pub fn fill(&mut self, other: &Self) {
        self.fill_with(other.0.iter().copied());
    }

    /// The same within some cells.
    pub(super) fn fill_cells(&mut self, other: &Self, cells: &[Cell]) {
        let Some((first, last)) = other.0.first().zip(other.0.last()) else { return };
        let minutes = Minute::of_second(first.start)..Minute::of_second(last.end).plus(1);
        let cells = cells[overlapping(cells, &minutes)].iter();
        self.fill_with(cells.flat_map(|cell| other.within(cell.start.second()..cell.end.second())));
    }

    fn fill_with(&mut self, runs: impl Iterator<Item = Run>) {
        let mut runs = runs.peekable();
        let Some(first) = runs.peek().map(|run| run.start) else { return };
        // Most runs come in the order of time, and then nothing has to move.
        let later = self.0.split_off(self.0.partition_point(|run| run.end <= first));
        let mut later = later.into_iter().peekable();
        for run in runs {
            while let Some(own) = later.next_if(|own| own.start < run.end) {
                self.push(Run { end: own.start, ..run });
                self.push(own);
            }
            self.push(run);
        }
        later.for_each(|own| self.push(own));
    }

    /// Appends the part of a run that is later than all others.
    pub(super) fn push(&mut self, mut run: Run) {
        run.start = run.start.max(self.0.last().map_or(0, |last| last.end));
        match self.0.last_mut() {
            _ if run.start >= run.end => {}
            Some(last) if last.end == run.start && last.state == run.state => last.end = run.end,
            _ => self.0.push(run),
        }
    }

    /// Appends some seconds of a minute.
    pub(super) fn push_seconds(&mut self, minute: Minute, seconds: Seconds, state: State) {
        for period in seconds.periods(minute) {
            let [start, end] = [period.start, period.end].map(|at| at.unix_millis() / 1_000);
            self.push(Run { start, end, state });
        }
    }

    /// The parts of its runs within some seconds.
    pub(super) fn within(&self, seconds: Range<u64>) -> impl Iterator<Item = Run> {
        let Range { start, end } = seconds;
        let later = self.0[self.0.partition_point(|run| run.end <= start)..].iter();
        let parts = later.map(move |run| Run {
            start: run.start.max(start),
            end: run.end.min(end),
            ..*run
        });
        parts.take_while(|run| run.start < run.end)
    }

    pub(crate) fn seconds_in(&self, seconds: &Range<u64>) -> u64 {
        self.within(seconds.clone()).map(|run| run.end - run.start).sum()
    }

    pub(super) fn shift(&mut self, seconds: i64) {
        for run in &mut self.0 {
            [run.start, run.end] =
                [run.start, run.end].map(|at| at.saturating_add_signed(seconds).min(SECOND_MAX));
        }
        self.0.retain(|run| run.start < run.end);
    }

    /// The states of the minutes of a cell, each with the number of minutes that it lasted.
    pub(crate) fn minutes(&self, cell: &Cell) -> Vec<(u32, States)> {
        let mut all: Vec<(u32, States)> = Vec::new();
        let mut minute = cell.start;
        while minute < cell.end {
            let start = minute.second();
            let next = self.within(start..cell.end.second()).next();
            let same_until = match next {
                Some(run) if run.start == start => Minute::of_second(run.end),
                Some(run) => Minute::of_second(run.start),
                None => cell.end,
            };
            let mut states = States::default();
            for run in self.within(start..start + 60) {
                states.add(Seconds::of(minute, &run.period()), run.state);
            }
            let length = (same_until.0 - minute.0).max(1);
            match all.last_mut() {
                Some((minutes, same)) if *same == states => *minutes += length,
                _ => all.push((length, states)),
            }
            minute = minute.plus(length.into());
        }
        all
    }

    pub(super) fn pack(&self, out: &mut Vec<u8>) {
        put(out, self.0.len() as u64);
        let mut next = 0;
        for run in &self.0 {
            put(out, run.start - next);
            put(out, run.end - run.start);
            out.push(state(run.state.failure, run.state.is_accepted));
            next = run.end;
        }
    }

    pub(super) fn unpack(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let (mut timeline, mut end) = (Self::default(), 0);
        for _ in 0..reader.number::<u32>()? {
            let start = end + reader.number::<u64>()?.min(SECOND_MAX);
            end = start + reader.number::<u64>()?.min(SECOND_MAX);
            if end > SECOND_MAX {
                return Err(Malformed);
            }
            let (failure, is_accepted) = read_state(reader.byte()?);
            timeline.push(Run { start, end, state: State { failure, is_accepted } });
        }
        Ok(timeline)
    }
}
