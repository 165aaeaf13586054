//! A query that has been admitted, and its way to the records.

mod summarised;

use std::sync::Arc;
use std::sync::atomic::AtomicU32;

use canary_core::Wall;
use canary_history::{DAY, Selection, Summary, Wanted, cell};

use crate::budget::{MemoryBudget, Permit, SPARE_MAX};
use crate::error::QueryError;
use crate::source::{HistorySource, Recalled};

/// Each query counts for at least so many megabytes.
pub const SMALL_QUERY: u32 = 3;
/// A report, or a chart with several lines, counts for so many, whatever its period is.
pub const LARGE_QUERY: u32 = 12;
/// One moment of so many pairs needs a megabyte.
const PAIRS_PER_MEGABYTE: usize = 6_000;
/// Events need so many times their stored length while a query works on them.
const EVENT_OVERHEAD: u64 = 3;

/// The megabytes of a query that holds the minutes of one path in a period.
pub fn path_query((from, to): (Wall, Wall)) -> u32 {
    SMALL_QUERY + (to.since(from).as_secs() / 86_400).min(31) as u32
}

/// Refuses a period whose events wouldn't fit into memory.
pub fn verify_room(source: &dyn HistorySource, (from, to): (Wall, Wall)) -> Result<(), QueryError> {
    if megabytes(source.event_bytes(&cell(&(from..to)))) <= SPARE_MAX {
        return Ok(());
    }
    Err(QueryError::Invalid(
        "this period has too many incidents and events for one query; request a shorter one"
            .to_owned(),
    ))
}

/// An admitted query. Its clones share its room.
#[derive(Clone)]
pub struct Reading {
    /// The bot that is asked.
    pub source: Arc<dyn HistorySource>,
    pub(crate) permit: Arc<Permit>,
    /// The minute after the latest one that it had to work out from a summary.
    estimated_until: Arc<AtomicU32>,
}

impl Reading {
    /// A query with its permit.
    pub fn new(source: Arc<dyn HistorySource>, permit: Arc<Permit>) -> Self {
        Self { source, permit, estimated_until: Arc::default() }
    }

    /// A query that shares its room with no other.
    pub fn alone(source: Arc<dyn HistorySource>) -> Self {
        let permit = MemoryBudget::default().admit(LARGE_QUERY);
        Self::new(source, Arc::new(permit.expect("an empty budget has room for a report")))
    }

    /// The same query on an additional network. `None` if this bot takes no part in it.
    pub fn in_network(&self, name: &str) -> Option<Self> {
        let mut networks = self.source.network_histories().into_iter();
        let source = networks.find(|(own, _)| own == name)?.1?;
        Some(Self::new(source, Arc::clone(&self.permit)))
    }

    /// Sums up the measurements of a node.
    pub(crate) async fn summarize(&self, selection: Selection) -> Summary {
        if selection.cells.is_empty() {
            return Summary::default();
        }
        self.source.summarize(selection, &self.permit).await
    }

    /// Reads records. It first waits for room if they are more than the query was admitted for.
    pub(crate) async fn recall(&self, wanted: Wanted) -> Recalled {
        let minutes = *wanted.minutes.start()..wanted.minutes.end().plus(1);
        let of_events = if wanted.events { self.source.event_bytes(&minutes) } else { 0 };
        let of_rows = match wanted.source {
            None => (self.source.snapshot().members.len().pow(2) / PAIRS_PER_MEGABYTE) as u32,
            _ if wanted.is_of_minutes() => 0,
            _ => minutes.end.0.saturating_sub(minutes.start.0) / DAY / 2,
        };
        self.permit.cover(of_rows + megabytes(of_events)).await;
        if wanted.is_of_minutes() {
            return self.source.recall(wanted, &self.permit).await;
        }
        self.recall_measurements(wanted).await
    }
}

fn megabytes(event_bytes: u64) -> u32 {
    u32::try_from((event_bytes * EVENT_OVERHEAD) >> 20).unwrap_or(u32::MAX)
}
