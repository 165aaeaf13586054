//! A query that has been admitted, and its way to the records.

use std::sync::Arc;

use canary_core::Wall;
use canary_history::{SUMMARY_MINUTES, Summary, Wanted};

use crate::budget::{MemoryBudget, Permit};
use crate::source::{HistorySource, Recalled};

/// Each question counts for at least so many days.
pub const DAYS_MIN: u32 = 3;
/// A report, or the events of a month, count for so many. It leaves room for the month of one pair.
pub const REPORT_DAYS: u32 = 24;
/// The events of so many days fit into the least room of a question.
const EVENT_DAYS_FREE: u32 = 7;
/// One moment of so many pairs needs as much memory as a day of one pair.
const PAIRS_PER_DAY: usize = 6_000;

/// The days that a question about a period counts for.
pub fn days((from, to): (Wall, Wall)) -> u32 {
    DAYS_MIN + (to.since(from).as_secs() / 86_400).min(31) as u32
}

/// An admitted question. Its clones share its room.
#[derive(Clone)]
pub struct Reading {
    /// The bot that is asked.
    pub source: Arc<dyn HistorySource>,
    pub(crate) permit: Arc<Permit>,
}

impl Reading {
    /// A query with its permit.
    pub fn new(source: Arc<dyn HistorySource>, permit: Arc<Permit>) -> Self {
        Self { source, permit }
    }

    /// A question that shares its room with no other.
    pub fn alone(source: Arc<dyn HistorySource>) -> Self {
        let permit = MemoryBudget::default()
            .admit(REPORT_DAYS)
            .expect("an empty room has space for a report");
        Self { source, permit: Arc::new(permit) }
    }

    /// The same question on an additional network. `None` if this bot takes no part in it.
    pub fn in_network(&self, name: &str) -> Option<Self> {
        let mut networks = self.source.network_histories().into_iter();
        let source = networks.find(|(own, _)| own == name)?.1?;
        Some(Self { source, permit: Arc::clone(&self.permit) })
    }

    /// Sums up the measurements of a node in at most a day.
    pub(crate) async fn summarize(&self, source: &canary_history::Source) -> Summary {
        let canary_history::Source { name, target, minutes } = source.clone();
        if target.is_none() {
            return self.source.summarize(name, minutes, &self.permit).await;
        }
        // The minutes of one pair are cheaper than a summary of all pairs.
        let wanted = Wanted::for_summary(&name, target, &minutes);
        Summary::of(&minutes, self.recall(wanted).await.records)
    }

    /// Reads records. It first waits for room if they are more than the question was admitted for.
    pub(crate) async fn recall(&self, wanted: Wanted) -> Recalled {
        let days =
            wanted.minutes.end().0.saturating_sub(wanted.minutes.start().0) / SUMMARY_MINUTES;
        let days = match wanted.source {
            None => (self.source.snapshot().members.len().pow(2) / PAIRS_PER_DAY) as u32,
            _ if wanted.source == wanted.target => {
                days.saturating_sub(EVENT_DAYS_FREE).min(REPORT_DAYS)
            }
            _ => days,
        };
        self.permit.cover(days).await;
        self.source.recall(wanted, &self.permit).await
    }
}
