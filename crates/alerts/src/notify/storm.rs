//! Batches pages while the on-call engineer already has several recent ones open.
//!
//! This is the one deliberate exception to the promise: a failure may wait up to five minutes longer.

use std::time::Duration;

use canary_core::{Time, Wall};
use canary_insight::Severity;
use canary_insight::clock::later;

use crate::ledger::Ledger;
use crate::round::Round;
use crate::types::filter::ReceiverKind;

/// A storm is this many open critical alerts that were sent within this time.
const PAGES_MIN: usize = 3;
const PAGES_WITHIN: Duration = Duration::from_secs(30 * 60);
/// The time from one page to the next batch. This is Alertmanager's default `group_interval`.
pub(crate) const BATCH_INTERVAL: Duration = Duration::from_secs(5 * 60);

#[derive(Debug, Default)]
pub(crate) struct Storm {
    /// When the receiver got its latest page. The ledger forgets this once the alert resolves.
    paged_at: Wall,
}

impl Storm {
    /// When the next batch goes out. `None` if pages aren't being held back.
    pub(crate) fn next_batch_at(&mut self, ledger: &Ledger, round: &Round<'_>) -> Option<Time> {
        let now = round.now;
        let mut recent = 0;
        for alert in ledger.alerts() {
            if alert.is_open && !alert.is_inherited() && alert.severity == Some(Severity::Critical)
            {
                self.paged_at = self.paged_at.max(alert.sent_at);
                recent += usize::from(now.wall.since(alert.sent_at) < PAGES_WITHIN);
            }
        }
        // The clock may have been set back.
        self.paged_at = self.paged_at.min(now.wall);
        let left = later(self.paged_at, BATCH_INTERVAL).since(now.wall);
        // Alertmanager does its own grouping.
        let is_batching = round.is_grouping() && round.receiver_kind != ReceiverKind::Alertmanager;
        (is_batching && recent >= PAGES_MIN && !left.is_zero()).then(|| now.time + left)
    }
}
