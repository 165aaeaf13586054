//! Runs queries about the past away from the thread that serves health checks, and refuses them if too
//! many are under way.

use std::convert::Infallible;
use std::sync::Arc;

use axum::extract::{FromRef, FromRequestParts};
use axum::response::{IntoResponse, Response};
use canary_core::Wall;
use canary_queries::HistorySource;
use canary_queries::budget::MemoryBudget;
use canary_queries::reading::{Reading, verify_room};
use http::request::Parts;
use http::{StatusCode, header};
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

use super::response::ApiError;
use crate::permit::hold_until_sent;

/// The dashboard sends this header with the value `low`.
const PRIORITY: &str = "canary-priority";

/// The history, with a budget for each priority.
#[derive(Clone)]
pub(crate) struct Budgets {
    source: Arc<dyn HistorySource>,
    normal: MemoryBudget,
    low: MemoryBudget,
}

impl Budgets {
    pub(crate) fn new(source: Arc<dyn HistorySource>) -> Self {
        let normal = MemoryBudget::default();
        Self { source, low: normal.for_dashboards(), normal }
    }
}

/// The only way from a handler to the history.
pub(crate) struct Questions {
    source: Arc<dyn HistorySource>,
    budget: MemoryBudget,
}

impl<S: Sync> FromRequestParts<S> for Questions
where
    Budgets: FromRef<S>,
{
    type Rejection = Infallible;

    async fn from_request_parts(request: &mut Parts, state: &S) -> Result<Self, Infallible> {
        let Budgets { source, normal, low } = Budgets::from_ref(state);
        let is_low = request.headers.get(PRIORITY).is_some_and(|value| value == "low");
        Ok(Self { source, budget: if is_low { low } else { normal } })
    }
}

impl Questions {
    /// Like [`ask`](Self::ask), for a query that reads the events of a whole period.
    pub(crate) async fn ask_about<F>(
        &self,
        period: (Wall, Wall),
        megabytes: u32,
        work: impl FnOnce(Reading) -> F,
    ) -> Result<Response, ApiError>
    where
        F: Future<Output = Result<Response, ApiError>> + Send + 'static,
    {
        verify_room(&*self.source, period)?;
        self.ask(megabytes, work).await
    }

    /// Answers a query that needs so many megabytes, or refuses it.
    pub(crate) async fn ask<F>(
        &self,
        megabytes: u32,
        work: impl FnOnce(Reading) -> F,
    ) -> Result<Response, ApiError>
    where
        F: Future<Output = Result<Response, ApiError>> + Send + 'static,
    {
        let Some(permit) = self.budget.admit(megabytes).map(Arc::new) else {
            let detail = "this bot is handling too many history queries; try again in a few \
                seconds, or query a different bot";
            let refusal = ApiError::new(StatusCode::TOO_MANY_REQUESTS, detail);
            return Ok(([(header::RETRY_AFTER, "2")], refusal).into_response());
        };
        let reading = Reading::new(Arc::clone(&self.source), Arc::clone(&permit));
        let answer = in_own_thread(work(reading)).await;
        let response = answer.ok_or_else(|| ApiError::internal("the query failed"))??;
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
