//! Keeps calls that may block away from the thread that measures.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use canary_core::ServiceCheck;

/// Long enough for a disk that wakes up. With the longest request, a measurement still ends before
/// the core orders the next one.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The checks whose calls are under way. A call that hangs holds one thread, and no other check waits.
#[derive(Debug, Default)]
pub(super) struct Blocking(Arc<Mutex<BTreeSet<ServiceCheck>>>);

impl Blocking {
    /// `None` if the call takes too long, or if an earlier one of this check still hangs.
    pub(super) async fn run<T: Send + 'static>(
        &self,
        check: &ServiceCheck,
        call: impl FnOnce() -> T + Send + 'static,
    ) -> Option<T> {
        if !canary_net::lock(&self.0).insert(check.clone()) {
            return None;
        }
        let under_way = Arc::clone(&self.0);
        let check = check.clone();
        let task = tokio::task::spawn_blocking(move || {
            let result = call();
            canary_net::lock(&under_way).remove(&check);
            result
        });
        tokio::time::timeout(TIMEOUT, task).await.ok()?.ok()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[tokio::test]
    async fn a_call_that_hangs_stops_only_its_own_check() {
        let blocking = Blocking::default();
        let [hanging, other] = ["tcp:a:1", "tcp:b:1"].map(|text| text.parse().unwrap());
        let (release, released) = std::sync::mpsc::channel();
        let others = async {
            assert_eq!(blocking.run(&hanging, || 1).await, None);
            assert_eq!(blocking.run(&other, || 2).await, Some(2));
            release.send(3).unwrap();
        };
        let first = blocking.run(&hanging, move || released.recv().unwrap());
        assert_eq!(futures_util::future::join(first, others).await.0, Some(3));
        assert_eq!(blocking.run(&hanging, || 4).await, Some(4));
    }
}
