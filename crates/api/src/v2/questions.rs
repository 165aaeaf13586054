//! Runs queries about the past away from the thread that serves health checks, and refuses them if too
//! many are under way.

use std::sync::Arc;

use axum::response::{IntoResponse, Response};
use canary_queries::HistorySource;
use canary_queries::budget::MemoryBudget;
use canary_queries::reading::Reading;
use http::{StatusCode, header};
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

use crate::json::Problem;
use crate::permit::hold_until_sent;

/// The only way from a handler to the history.
#[derive(Clone)]
pub(crate) struct Questions {
    source: Arc<dyn HistorySource>,
    budget: MemoryBudget,
}

impl Questions {
    pub(crate) fn new(source: Arc<dyn HistorySource>) -> Self {
        Self { source, budget: MemoryBudget::default() }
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
        let Some(permit) = self.budget.admit(days).map(Arc::new) else {
            let detail = "this bot is handling too many history queries; try again in a few \
                seconds, or query a different bot";
            let refusal = Problem::new(StatusCode::TOO_MANY_REQUESTS, detail);
            return Ok(([(header::RETRY_AFTER, "2")], refusal).into_response());
        };
        let reading = Reading::new(Arc::clone(&self.source), Arc::clone(&permit));
        let answer = in_own_thread(work(reading)).await;
        let response = answer.ok_or_else(|| Problem::internal("the query failed"))??;
        Ok(hold_until_sent(response, permit))
    }
}

/// Runs work in a thread of its own, until it ends or the returned future is dropped.
pub(crate) fn in_own_thread<T: Send + 'static>(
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
