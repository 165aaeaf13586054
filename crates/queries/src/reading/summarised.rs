//! Reads measurements from summaries where their minutes are gone, or would take too long to read.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::atomic::Ordering::Relaxed;

use canary_core::NodeName;
use canary_history::{
    CELLS_MAX, Cell, DAY, HOUR, Minute, Record, Selection, Summary, Wanted, divided,
};

use super::Reading;
use crate::source::Recalled;

/// Up to so many minutes of a path are read one by one: two days, with the day before for the
/// baseline and the hours after it for the ends of incidents.
const EXACT_MAX: u32 = 3 * DAY + 2 * HOUR;
/// In a longer period, so are the hours with the most trouble, up to this many.
const TROUBLED_HOURS_MAX: usize = 24;
/// No bot removes minutes that are younger than this.
const ALWAYS_KEPT: u32 = 2 * HOUR;

impl Reading {
    /// Whether any counts from this minute on were worked out from summaries.
    pub(crate) fn has_estimates_from(&self, minute: Minute) -> bool {
        self.estimated_until.load(Relaxed) > minute.0
    }

    pub(super) async fn recall_measurements(&self, wanted: Wanted) -> Recalled {
        let snapshot = self.source.snapshot();
        let minutes = *wanted.minutes.start()..wanted.minutes.end().plus(1);
        let recent = Minute::of(snapshot.now.wall).plus(-i64::from(ALWAYS_KEPT)).floor(HOUR);
        let older = minutes.start..minutes.end.min(recent);
        if let Some(source) = &wanted.source
            && minutes.end.0.saturating_sub(minutes.start.0) > EXACT_MAX
        {
            return self.recall_long(source, &wanted, older).await;
        }
        let mut recalled = self.source.recall(wanted.clone(), &self.permit).await;
        let mut sources = Vec::from_iter(&wanted.source);
        if wanted.source.is_none() {
            sources.extend(snapshot.nodes().map(|member| &member.record.name));
            sources.push(&snapshot.me.name);
        }
        for source in sources.into_iter().filter(|_| !older.is_empty()) {
            let cells = lacking(&recalled.records, source, &older);
            let summary = self.summarize(selection(source, &wanted, cells.clone())).await;
            for index in 0..cells.len() {
                recalled.records.append(&mut self.expand(&summary, source, &cells, index));
            }
        }
        recalled
    }

    /// `older` are the minutes that may come from summaries.
    async fn recall_long(&self, source: &NodeName, wanted: &Wanted, older: Cell) -> Recalled {
        let cells = Vec::from_iter(divided(&older, HOUR).take(CELLS_MAX));
        let summary = self.summarize(selection(source, wanted, cells.clone())).await;
        let measurements = Wanted { events: false, nodes: false, ..wanted.clone() };
        let mut recalled = Recalled::default();
        if older.end <= *wanted.minutes.end() {
            let minutes = older.end..=*wanted.minutes.end();
            recalled =
                self.source.recall(Wanted { minutes, ..measurements.clone() }, &self.permit).await;
        }
        let troubled = troubled_hours(&summary, cells.len());
        for (index, cell) in cells.iter().enumerate() {
            let mut records = Vec::new();
            if troubled.contains(&index) {
                let hour =
                    Wanted { minutes: cell.start..=cell.end.plus(-1), ..measurements.clone() };
                records = self.source.recall(hour, &self.permit).await.records;
            }
            if records.is_empty() {
                records = self.expand(&summary, source, &cells, index);
            }
            recalled.records.append(&mut records);
        }
        let me = &self.source.snapshot().me.name;
        for bot in BTreeSet::from([me, source]).into_iter().filter(|_| wanted.events) {
            let events = Wanted::events_of(bot, wanted.minutes.clone());
            let events = self.source.recall(events, &self.permit).await.records.into_iter();
            recalled.records.extend(events.filter(|record| record.source().is_none()));
        }
        recalled
    }

    fn expand(
        &self,
        summary: &Summary,
        source: &NodeName,
        cells: &[Cell],
        index: usize,
    ) -> Vec<Record> {
        let records = summary.records(source, cells, index);
        if !records.is_empty() {
            self.estimated_until.fetch_max(cells[index].end.0, Relaxed);
        }
        records
    }
}

fn selection(source: &NodeName, wanted: &Wanted, cells: Vec<Cell>) -> Selection {
    let target = wanted.target.as_ref().map_or_else(|| "*".to_owned(), NodeName::to_string);
    Selection::new(source.clone(), vec![target], cells)
}

/// The parts of some minutes, each within one hour, in which a source has no row.
fn lacking(records: &[Record], source: &NodeName, minutes: &Cell) -> Vec<Cell> {
    let rows = records.iter().filter(|of| matches!(of, Record::Row(row) if row.source == *source));
    let known: BTreeSet<_> = rows.map(Record::minute).collect();
    let mut lacking = Vec::new();
    for hour in divided(minutes, HOUR) {
        // Minutes are removed from the oldest on. A gap after the first one is in the summary too.
        let first = known.range(hour.clone()).next();
        let is_edge = first.is_none() || first == known.first();
        let gap = hour.start..first.copied().unwrap_or(hour.end);
        lacking.extend((is_edge && !gap.is_empty()).then_some(gap));
    }
    lacking
}

/// The positions of the cells with the most failures and lost packets.
fn troubled_hours(summary: &Summary, cells: usize) -> BTreeSet<usize> {
    let mut hours = Vec::new();
    for index in 0..cells {
        let counts = summary.series.values().map(|series| series.cells[index].counts);
        let trouble: u64 = counts.map(|counts| counts.failures + counts.losses).sum();
        hours.extend((trouble > 0).then_some((Reverse(trouble), index)));
    }
    hours.sort_unstable();
    hours.into_iter().take(TROUBLED_HOURS_MAX).map(|(_, index)| index).collect()
}
