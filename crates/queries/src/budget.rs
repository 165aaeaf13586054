//! Limits the memory of large answers. Only the holder of a [`Permit`] can read the history.

use std::sync::Arc;

use tokio::sync::{OnceCell, OwnedSemaphorePermit, Semaphore};

/// A question needs memory for each day that it reads. All questions together are admitted for so
/// many, which is less than two months.
const DAYS_MAX: u32 = 60;
/// Questions that read more than they were admitted for share so many more.
const SPARE_DAYS_MAX: u32 = 48;

/// Dashboards have a budget of their own. It has room for a month of one path, and two small queries.
const DASHBOARD_DAYS_MAX: u32 = 40;

/// The memory for all questions, in days of one pair.
#[derive(Clone, Debug)]
pub struct MemoryBudget {
    admitted: Arc<Semaphore>,
    spare: Arc<Semaphore>,
}

impl Default for MemoryBudget {
    fn default() -> Self {
        Self {
            admitted: Arc::new(Semaphore::new(DAYS_MAX as usize)),
            spare: Arc::new(Semaphore::new(SPARE_DAYS_MAX as usize)),
        }
    }
}

impl MemoryBudget {
    /// A separate budget for dashboards, so that open tabs can't use up this one. The spare days are shared.
    #[must_use]
    pub fn for_dashboards(&self) -> Self {
        let admitted = Arc::new(Semaphore::new(DASHBOARD_DAYS_MAX as usize));
        Self { admitted, spare: Arc::clone(&self.spare) }
    }

    /// Admits a question. `None` if too many are under way.
    pub fn admit(&self, days: u32) -> Option<Permit> {
        let admitted = Arc::clone(&self.admitted).try_acquire_many_owned(days).ok()?;
        Some(Permit { budget: self.clone(), admitted, spare: OnceCell::new() })
    }
}

/// The right of one question to read the history.
#[derive(Debug)]
pub struct Permit {
    budget: MemoryBudget,
    admitted: OwnedSemaphorePermit,
    spare: OnceCell<Option<OwnedSemaphorePermit>>,
}

impl Permit {
    /// Waits until there is room to read so many days. A question waits at most once, so no two
    /// wait for each other.
    pub(crate) async fn cover(&self, days: u32) {
        if days as usize > self.admitted.num_permits() {
            let waiting =
                Arc::clone(&self.budget.spare).acquire_many_owned(days.min(SPARE_DAYS_MAX));
            self.spare.get_or_init(|| async { waiting.await.ok() }).await;
        }
    }
}
