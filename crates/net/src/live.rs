//! A value that can be replaced while it is in use.

use std::sync::Arc;

use arc_swap::ArcSwap;
use tokio::sync::Notify;

/// The current value. An operation reads it at its start, and uses the same value until its end.
/// Clones share it.
#[derive(Debug)]
pub struct Live<T>(Arc<Inner<T>>);

#[derive(Debug)]
struct Inner<T> {
    value: ArcSwap<T>,
    swapped: Notify,
}

impl<T> Clone for Live<T> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<T: Default> Default for Live<T> {
    fn default() -> Self {
        Self::new(T::default())
    }
}

impl<T> Live<T> {
    /// Creates it with a first value.
    pub fn new(value: T) -> Self {
        Self(Arc::new(Inner { value: ArcSwap::from_pointee(value), swapped: Notify::new() }))
    }

    /// The current value.
    pub fn get(&self) -> Arc<T> {
        self.0.value.load_full()
    }

    /// Replaces the value.
    pub fn swap(&self, value: T) {
        self.0.value.store(Arc::new(value));
        self.0.swapped.notify_waiters();
    }

    /// Waits until the current value is not `seen`, and returns it.
    pub async fn other_than(&self, seen: &Arc<T>) -> Arc<T> {
        loop {
            // Created before the value is read, so that no swap is missed.
            let swapped = self.0.swapped.notified();
            let current = self.get();
            if !Arc::ptr_eq(&current, seen) {
                return current;
            }
            swapped.await;
        }
    }
}
