//! The packed forms of summaries and selections, in files and between bots.

use std::collections::BTreeMap;

use canary_core::NodeName;

use super::stats::Stats;
use super::timeline::Timeline;
use super::{CELLS_MAX, Selection, Series, Summary};
use crate::minute::{Cell, DAY, Minute};
use crate::pack::{Malformed, Reader, Values as _, put, put_text};

/// The most texts that a selection may have for its targets.
const TARGET_TEXTS_MAX: usize = 64;
/// A selection covers at most this many minutes, which is more than any query asks for.
const MINUTES_MAX: u32 = 500 * DAY;

/// Each target of a block may copy the runs of its source, so a short block could need much memory.
const SHARED_RUNS_MAX: usize = 1 << 20;

/// Names, numbered in the order in which they were first needed.
#[derive(Debug, Default)]
pub(crate) struct Names {
    all: Vec<NodeName>,
    numbers: BTreeMap<NodeName, usize>,
}

impl Names {
    pub(crate) fn number(&mut self, name: &NodeName) -> usize {
        if let Some(number) = self.numbers.get(name) {
            return *number;
        }
        self.numbers.insert(name.clone(), self.all.len());
        self.all.push(name.clone());
        self.all.len() - 1
    }

    pub(crate) fn all(&self) -> &[NodeName] {
        &self.all
    }

    pub(crate) fn pack(&self, out: &mut Vec<u8>) {
        put(out, self.all.len() as u64);
        self.all.iter().for_each(|name| put_text(out, name.as_str()));
    }

    pub(crate) fn unpack(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let mut names = Self::default();
        for expected in 0..reader.number::<usize>()? {
            if names.number(&reader.name()?) != expected {
                return Err(Malformed);
            }
        }
        Ok(names)
    }
}

/// Packs a summary, with the numbers of its targets in place of their names.
pub(crate) fn pack_block(summary: &Summary, names: &mut Names) -> Vec<u8> {
    let (mut out, mut body) = (Vec::new(), Vec::new());
    summary.ran.pack(&mut out);
    for (target, series) in &summary.series {
        // Most paths work for as long as their source runs.
        let has_timeline = series.timeline != summary.ran;
        body.clear();
        if has_timeline {
            series.timeline.pack(&mut body);
        }
        series.cells.iter().for_each(|cell| cell.pack(&mut body));
        put(&mut out, names.number(target) as u64);
        put(&mut out, (body.len() as u64) << 1 | u64::from(has_timeline));
        out.extend(&body);
    }
    out
}

/// Adds a block that has the `stored` cells to a summary. `name_of` returns the name of a target,
/// or `None` to skip it.
pub(crate) fn unpack_block(
    block: &[u8],
    stored: &[Cell],
    mut name_of: impl FnMut(usize) -> Option<NodeName>,
    (summary, cells): (&mut Summary, &[Cell]),
) -> Result<(), Malformed> {
    let mut reader = Reader(block);
    let ran = Timeline::unpack(&mut reader)?;
    summary.add_ran(cells, &ran);
    let mut shared_runs = 0;
    let mut series = Series { cells: vec![Stats::default(); stored.len()], ..Series::default() };
    while !reader.0.is_empty() {
        let (number, head) = (reader.number()?, reader.number::<usize>()?);
        let mut body = Reader(reader.take(head >> 1)?);
        let Some(target) = name_of(number) else { continue };
        shared_runs += ran.runs();
        if shared_runs > SHARED_RUNS_MAX {
            return Err(Malformed);
        }
        if head & 1 == 1 {
            series.timeline = Timeline::unpack(&mut body)?;
        } else if series.timeline != ran {
            series.timeline = ran.clone();
        }
        series.cells.iter_mut().try_for_each(|stats| stats.unpack(&mut body))?;
        summary.add_series(cells, &target, &series, stored);
    }
    Ok(())
}

impl Summary {
    /// The packed form, for another bot.
    pub fn pack(&self) -> Vec<u8> {
        let (mut out, mut names) = (Vec::new(), Names::default());
        let block = pack_block(self, &mut names);
        put(&mut out, self.coarsest.into());
        names.pack(&mut out);
        out.extend(block);
        out
    }

    /// Reads the packed form of a summary of these cells. `None` if the bytes are something else.
    pub fn unpack(bytes: &[u8], cells: &[Cell]) -> Option<Self> {
        let mut reader = Reader(bytes);
        let mut summary = Self { coarsest: reader.number().ok()?, ..Self::default() };
        let names = Names::unpack(&mut reader).ok()?;
        let target = (&mut summary, cells);
        unpack_block(reader.0, cells, |number| names.all.get(number).cloned(), target).ok()?;
        Some(summary)
    }
}

impl Selection {
    /// The packed form, for another bot.
    pub fn pack(&self) -> Vec<u8> {
        let mut out = Vec::new();
        put_text(&mut out, self.source.as_str());
        out.push(self.pools_latencies.into());
        put(&mut out, self.targets.len() as u64);
        self.targets.iter().for_each(|text| put_text(&mut out, text));
        put(&mut out, self.cells.len() as u64);
        let mut next = 0;
        for cell in &self.cells {
            put(&mut out, (cell.start.0 - next).into());
            put(&mut out, (cell.end.0 - cell.start.0).into());
            next = cell.end.0;
        }
        out
    }

    /// Reads the packed form. `None` if the bytes are something else, or ask for too much.
    pub fn unpack(bytes: &[u8]) -> Option<Self> {
        let mut reader = Reader(bytes);
        let source = reader.name().ok()?;
        let pools_latencies = reader.byte().ok()? == 1;
        let mut targets = Vec::new();
        for _ in 0..reader.number().ok().filter(|count| *count <= TARGET_TEXTS_MAX)? {
            targets.push(reader.text().ok()?.to_owned());
        }
        let (mut cells, mut end) = (Vec::new(), 0_u32);
        for _ in 0..reader.number().ok().filter(|count| *count <= CELLS_MAX)? {
            let start = end.checked_add(reader.number().ok()?)?;
            end = start.checked_add(reader.number().ok().filter(|length| *length > 0)?)?;
            cells.push(Minute(start)..Minute(end));
        }
        (end - cells.first()?.start.0 <= MINUTES_MAX).then_some(Self {
            source,
            targets,
            cells,
            pools_latencies,
        })
    }
}
