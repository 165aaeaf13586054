//! Requests the details of pairs from their sources when a user looks at them. Only a few requests
//! run at once, and results are kept for a moment.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use canary_core::{Detail, Instance, MemberView, NodeName};
use tokio::runtime::Handle;
use tokio::sync::Semaphore;

use crate::old_bots;
use crate::transport::Links;

/// Most requests under way. Only a few people look at details at the same time, and each request
/// may wait for a node that is gone.
const UNDER_WAY_MAX: usize = 8;
/// Time limit for the answer of a source. It is short because a person waits for it.
const TIMEOUT: Duration = Duration::from_secs(2);
/// How long an answer or a failure is reused, so that several pages with the same pair do not need
/// a new request.
const KEPT: Duration = Duration::from_secs(2);
/// Most answers that are kept. The oldest are dropped first.
const KEPT_MAX: usize = 256;

/// The details of a pair, as its source reported them.
#[derive(Clone, Debug, PartialEq)]
pub struct Described {
    /// The reported details.
    pub detail: Detail,
    /// How long ago the source reported them.
    pub age: Duration,
}

/// Why the details of a pair are not available.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DescribeError {
    /// The source does not speak `mesh.v2`.
    #[error("{0} is an old (Go) bot, which doesn't report details")]
    OldBot(NodeName),
    /// Too many requests are under way.
    #[error("too many requests for details; try again in a second")]
    Busy,
    /// The source did not answer.
    #[error("could not query {0}: {1}")]
    Unanswered(NodeName, String),
}

type Kept = HashMap<(Instance, NodeName), (Instant, Result<Detail, DescribeError>)>;

/// Requests details from sources. Clones share the limit for requests and the kept answers.
#[derive(Clone, Debug)]
pub(crate) struct Describer {
    links: Arc<Links>,
    /// The runtime on which the connections to peers run.
    runtime: Handle,
    under_way: Arc<Semaphore>,
    kept: Arc<Mutex<Kept>>,
}

impl Describer {
    pub(crate) fn new(links: Arc<Links>, runtime: Handle) -> Self {
        let under_way = Arc::new(Semaphore::new(UNDER_WAY_MAX));
        Self { links, runtime, under_way, kept: Arc::default() }
    }

    /// Requests the details of the pair from `source` to `target`. `from` is this bot's own
    /// instance.
    pub(crate) async fn describe(
        &self,
        from: Instance,
        source: &MemberView,
        target: &NodeName,
    ) -> Result<Described, DescribeError> {
        let name = &source.record.name;
        if old_bots::is_old_bot(&source.record) {
            return Err(DescribeError::OldBot(name.clone()));
        }
        let key = (source.record.instance, target.clone());
        if let Some((at, result)) = self.kept(&key) {
            return result.map(|detail| Described { detail, age: at.elapsed() });
        }
        let Ok(permit) = Arc::clone(&self.under_way).try_acquire_owned() else {
            return Err(DescribeError::Busy);
        };
        let (links, record, target) =
            (Arc::clone(&self.links), Arc::clone(&source.record), target.clone());
        let asking = self.runtime.spawn(async move {
            let _permit = permit;
            let asked = links.describe(&record, from, &target);
            match tokio::time::timeout(TIMEOUT, asked).await {
                Ok(result) => result.map_err(|error| error.detail),
                Err(_) => Err(format!("no response within {} s", TIMEOUT.as_secs())),
            }
        });
        let result = asking.await.unwrap_or_else(|_| Err("this bot is shutting down".to_owned()));
        let result = result.map_err(|why| DescribeError::Unanswered(name.clone(), why));
        self.keep(key, result.clone());
        result.map(|detail| Described { detail, age: Duration::ZERO })
    }

    fn kept(&self, key: &(Instance, NodeName)) -> Option<(Instant, Result<Detail, DescribeError>)> {
        let kept = canary_net::lock(&self.kept);
        kept.get(key).filter(|(at, _)| at.elapsed() < KEPT).cloned()
    }

    fn keep(&self, key: (Instance, NodeName), result: Result<Detail, DescribeError>) {
        let mut kept = canary_net::lock(&self.kept);
        kept.retain(|_, (at, _)| at.elapsed() < KEPT);
        if kept.len() >= KEPT_MAX {
            let oldest = kept.iter().min_by_key(|(_, (at, _))| *at).map(|(key, _)| key.clone());
            oldest.and_then(|key| kept.remove(&key));
        }
        kept.insert(key, (Instant::now(), result));
    }
}
