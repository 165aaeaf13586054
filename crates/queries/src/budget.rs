//! Limits the memory of large answers. Only the holder of a [`Permit`] can read the history.

use std::sync::Arc;

use tokio::sync::{OnceCell, OwnedSemaphorePermit, Semaphore};

/// All queries together are admitted for so many megabytes.
const ADMITTED_MAX: u32 = 60;
/// Dashboards have a budget of their own. It has room for a month of one path, and two small queries.
const DASHBOARD_MAX: u32 = 40;
/// Queries that read more than they were admitted for share so many more.
pub(crate) const SPARE_MAX: u32 = 64;

/// The memory for all queries, in megabytes.
#[derive(Clone, Debug)]
pub struct MemoryBudget {
    admitted: Arc<Semaphore>,
    spare: Arc<Semaphore>,
}

impl Default for MemoryBudget {
    fn default() -> Self {
        Self {
            admitted: Arc::new(Semaphore::new(ADMITTED_MAX as usize)),
            spare: Arc::new(Semaphore::new(SPARE_MAX as usize)),
        }
    }
}

impl MemoryBudget {
    /// A separate budget for dashboards, so that open tabs can't use up this one. The spare memory
    /// is shared.
    #[must_use]
    pub fn for_dashboards(&self) -> Self {
        let admitted = Arc::new(Semaphore::new(DASHBOARD_MAX as usize));
        Self { admitted, spare: Arc::clone(&self.spare) }
    }

    /// Admits a query. `None` if too many are under way.
    pub fn admit(&self, megabytes: u32) -> Option<Permit> {
        let admitted = Arc::clone(&self.admitted).try_acquire_many_owned(megabytes).ok()?;
        Some(Permit { budget: self.clone(), admitted, spare: OnceCell::new() })
    }
}

/// The right of one query to read the history.
#[derive(Debug)]
pub struct Permit {
    budget: MemoryBudget,
    admitted: OwnedSemaphorePermit,
    spare: OnceCell<Option<OwnedSemaphorePermit>>,
}

impl Permit {
    /// Waits until there is room for so many megabytes. A query waits at most once, so no two wait
    /// for each other.
    pub(crate) async fn cover(&self, megabytes: u32) {
        if megabytes as usize > self.admitted.num_permits() {
            let waiting =
                Arc::clone(&self.budget.spare).acquire_many_owned(megabytes.min(SPARE_MAX));
            self.spare.get_or_init(|| async { waiting.await.ok() }).await;
        }
    }
}
