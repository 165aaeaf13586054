//! Runs questions about the past away from the thread that serves health, and refuses them if too
//! many are under way.

use std::sync::Arc;

use axum::response::{IntoResponse, Response};
use canary_core::Wall;
use canary_history::{SUMMARY_MINUTES, Summary, Wanted};
use http::{StatusCode, header};
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

use crate::permit::{Permit, Room, hold_until_sent};
use crate::source::{NetworkSource, Recalled, Source};
use crate::v2::Problem;

/// Each question counts for at least so many days.
pub(crate) const DAYS_MIN: u32 = 3;
/// A report, or the events of a month, count for so many. It leaves room for the month of one pair.
pub(crate) const REPORT_DAYS: u32 = 24;
/// The events of so many days fit into the least room of a question.
const EVENT_DAYS_FREE: u32 = 7;
/// One moment of so many pairs needs as much memory as a day of one pair.
const PAIRS_PER_DAY: usize = 6_000;

/// The days that a question about a period counts for.
pub(crate) fn days((from, to): (Wall, Wall)) -> u32 {
    DAYS_MIN + (to.since(from).as_secs() / 86_400).min(31) as u32
}

/// The only way from a handler to the history.
#[derive(Clone)]
pub(crate) struct Questions {
    source: Arc<dyn Source>,
    room: Room,
}

/// An admitted question. Its clones share its room.
#[derive(Clone)]
pub(crate) struct Reading {
    pub(crate) source: Arc<dyn Source>,
    pub(super) permit: Arc<Permit>,
}

impl Reading {
    /// A question that shares its room with no other.
    pub(crate) fn alone(source: Arc<dyn Source>) -> Self {
        let permit = Room::new().admit(REPORT_DAYS).expect("an empty room has space for a report");
        Self { source, permit: Arc::new(permit) }
    }

    /// The same question on a further network. `None` if this bot takes no part in it.
    pub(crate) fn in_network(&self, name: &str) -> Option<Self> {
        let mut networks = self.source.networks().into_iter();
        let (_, NetworkSource::Own(source)) = networks.find(|(own, _)| own == name)? else {
            return None;
        };
        Some(Self { source, permit: Arc::clone(&self.permit) })
    }

    /// Sums up the measurements of a node in at most a day.
    pub(super) async fn summarize(&self, source: &canary_history::Source) -> Summary {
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

impl Questions {
    pub(crate) fn new(source: Arc<dyn Source>) -> Self {
        Self { source, room: Room::new() }
    }

    /// Answers a question that counts for so many days, or refuses it.
    pub(crate) async fn ask<F>(
        &self,
        days: u32,
        work: impl FnOnce(Reading) -> F,
    ) -> Result<Response, Problem>
    where
        F: Future<Output = Result<Response, Problem>> + Send + 'static,
    {
        let Some(permit) = self.room.admit(days).map(Arc::new) else {
            let detail = "this bot answers too many questions about the past now; ask again in some seconds, or ask another bot";
            let refusal = Problem::new(StatusCode::TOO_MANY_REQUESTS, detail);
            return Ok(([(header::RETRY_AFTER, "2")], refusal).into_response());
        };
        let reading = Reading { source: Arc::clone(&self.source), permit: Arc::clone(&permit) };
        let answer = apart(work(reading)).await;
        let response = answer.ok_or_else(|| Problem::internal("the answer failed"))??;
        Ok(hold_until_sent(response, permit))
    }
}

/// Runs work in a thread of its own, until it ends or the returned future is dropped.
pub(crate) fn apart<T: Send + 'static>(
    work: impl Future<Output = T> + Send + 'static,
) -> impl Future<Output = Option<T>> {
    let (runtime, stop) = (Handle::current(), CancellationToken::new());
    let wanted = stop.clone().drop_guard();
    let work: canary_net::Boxed<T> = Box::pin(work);
    let thread =
        tokio::task::spawn_blocking(move || runtime.block_on(stop.run_until_cancelled(work)));
    async move {
        let _wanted = wanted;
        thread.await.ok().flatten()
    }
}
