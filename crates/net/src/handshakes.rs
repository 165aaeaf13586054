//! Limits the number of TLS handshakes on a port.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};

use tokio::sync::oneshot;

/// The TLS handshakes under way. If there are too many, the oldest is ended. A normal client
/// finishes within a moment, so a flood of idle handshakes does not block other clients.
#[derive(Debug)]
pub(crate) struct Handshakes {
    most: usize,
    /// Sorted by their start. Dropping a sender ends its handshake.
    open: Mutex<(u64, BTreeMap<u64, oneshot::Sender<()>>)>,
}

impl Handshakes {
    pub(crate) fn new(most: usize) -> Self {
        Self { most, open: Mutex::default() }
    }

    /// `ended` counts the handshakes that had to make room.
    pub(crate) fn begin(&self, ended: &AtomicU64) -> (u64, oneshot::Receiver<()>) {
        let (ending, crowded_out) = oneshot::channel();
        let mut open = crate::lock(&self.open);
        if open.1.len() >= self.most {
            open.1.pop_first();
            ended.fetch_add(1, Ordering::Relaxed);
        }
        open.0 += 1;
        let number = open.0;
        open.1.insert(number, ending);
        (number, crowded_out)
    }

    pub(crate) fn end(&self, number: u64) {
        crate::lock(&self.open).1.remove(&number);
    }
}
