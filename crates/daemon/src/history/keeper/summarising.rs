//! The history thread's work on summaries: building them in the background, and reading them.

use std::io;
use std::time::Instant;

use canary_history::{DAY, Minute, Selection, Summary, clipped, divided, moved, moved_cell};
use tokio::sync::oneshot;
use tracing::{info, warn};

use super::{CLOCK_EXACT, Copies, Keeper, RECORD_INTERVAL};

/// From so many files on, people are told that they are being summarised.
const BACKLOG_NOTED: usize = 24;
/// A long query pauses for the recording after this many minutes.
const SUMMED_AT_ONCE: u32 = 64 * DAY;

/// The background work.
#[derive(Debug)]
pub(super) struct Summarising {
    /// `None` while nothing is due.
    next_step: Option<Instant>,
    is_noted: bool,
    trouble: Option<String>,
}

impl Default for Summarising {
    fn default() -> Self {
        Self { next_step: Some(Instant::now()), is_noted: false, trouble: None }
    }
}

impl Summarising {
    pub(super) fn next_step(&self) -> Option<Instant> {
        self.next_step
    }

    /// Looks for more work.
    pub(super) fn resume(&mut self) {
        self.next_step.get_or_insert_with(Instant::now);
    }

    /// Why the latest step failed.
    pub(super) fn trouble(&self) -> Option<&str> {
        self.trouble.as_deref()
    }
}

impl Keeper {
    /// Does one step if it's due. It then rests for as long as that took.
    pub(super) fn summarise_next(&mut self) {
        let began = Instant::now();
        if self.summarising.next_step.is_none_or(|at| at > began) {
            return;
        }
        let files = self.store.backlog(self.now());
        if files >= BACKLOG_NOTED && !std::mem::replace(&mut self.summarising.is_noted, true) {
            info!(
                files,
                "summarising the history in the background; long queries are slow until then"
            );
        }
        let outcome = self.store.summarise_next(self.now());
        let has_more = matches!(outcome, Ok(true));
        self.summarising.next_step = has_more.then(|| Instant::now() + began.elapsed());
        if matches!(outcome, Ok(false)) && std::mem::take(&mut self.summarising.is_noted) {
            info!("the history is summarised");
        }
        self.end_step(outcome.map(drop));
    }

    fn end_step(&mut self, outcome: io::Result<()>) {
        for (file, minutes) in self.store.take_repaired() {
            warn!(
                file,
                "a history file is corrupt; fetching its records from other nodes; check the disk"
            );
            self.damaged.insert(file);
            let lost = minutes.start.start()..minutes.end.start().min(self.now());
            canary_net::lock(&self.shared).lost.push(lost);
        }
        self.summarising.trouble = outcome.err().map(|error| error.to_string());
        self.report();
    }

    pub(super) fn keep_copies(&mut self, Copies { summaries, events }: Copies) {
        let events = events.into_iter().map(|event| moved(event, self.behind)).collect();
        let kept =
            self.store.keep_summaries(&summaries).and_then(|()| self.store.keep_events(events));
        self.end_step(kept);
    }

    /// Sums up measurements, with the times of a clock that is so many milliseconds behind this
    /// host's. It gives up once nobody waits for the `reply`.
    pub(super) fn sum_up(
        &mut self,
        asked: &Selection,
        ahead: i64,
        reply: &oneshot::Sender<Summary>,
    ) -> Summary {
        let shift = self.behind.saturating_add(ahead);
        let shift = if shift.unsigned_abs() > CLOCK_EXACT / 2 { shift } else { 0 };
        let cells = Vec::from_iter(asked.cells.iter().map(|cell| moved_cell(cell, shift)));
        let mut summary = Summary::default();
        let Some((first, last)) = cells.first().zip(cells.last()) else { return summary };
        for part in
            divided(&(first.start..last.end), SUMMED_AT_ONCE).take_while(|_| !reply.is_closed())
        {
            let selection = asked.with_cells(clipped(&cells, &part));
            if selection.cells.iter().all(|cell| !cell.is_empty()) {
                summary.add(&cells, self.sum_up_part(&selection, part.end), &selection.cells);
            }
        }
        summary.shift(shift / -1_000);
        summary
    }

    fn sum_up_part(&mut self, selection: &Selection, end: Minute) -> Summary {
        let unwritten_from = Minute::of(self.now()).plus(-1);
        let is_recent = end > unwritten_from;
        // A minute may have begun since the latest recording.
        if is_recent || self.record_at + RECORD_INTERVAL < Instant::now() {
            self.record();
            self.record_at = self.record_at.max(Instant::now());
        }
        let unwritten =
            if is_recent { self.unwritten(Some(&selection.source)) } else { Vec::new() };
        let (summary, unread) =
            self.store.summary(selection, (&unwritten, unwritten_from), &mut self.recent);
        unread.into_iter().for_each(|(file, error)| self.unreadable(file, &error));
        summary
    }
}
