//! The hosts that this bot has lost together, and the id of the alert about them.

use canary_core::{NodeName, Snapshot, Time, stable_hash};

use super::down::Down;
use super::isolation::Isolation;
use crate::model::MODEL;
use crate::types::incident::Id;

/// The hosts that this bot has lost since some time.
#[derive(Clone, Debug)]
pub(super) struct Cut {
    pub(super) isolation: Isolation,
    /// All that began to fail from this time on belongs to the cut.
    pub(super) from: Time,
    /// Sorted.
    pub(super) lost: Vec<NodeName>,
    /// The id that all bots use if they are cut off from most others.
    pub(super) shared_id: Id,
}

impl Cut {
    pub(super) fn since(began: Time, down: &Down, main: &Snapshot, hidden: &[NodeName]) -> Self {
        let from = began.back(MODEL.together);
        let mut lost = Vec::new();
        let mut lost_before = Vec::new();
        for failure in down.failures.values().filter(|failure| failure.goes_on()) {
            let hosts = if failure.began >= from { &mut lost } else { &mut lost_before };
            hosts.extend(failure.main_host().cloned());
        }
        lost.sort_unstable();
        lost_before.sort_unstable();
        // A bot that was cut off earlier may still hold the id of its own cut.
        let mut text = "cut off from most nodes".to_owned();
        for name in lost_before {
            text += &format!(" {name}");
        }
        let isolation = Isolation::new(lost.iter(), main, hidden);
        Self { isolation, from, lost, shared_id: Id(stable_hash(text.bytes())) }
    }

    /// The same for a series of short cuts. Its message does not wait, so under the shared id it would
    /// hide that of a larger side which has lost more. Each side counts its own outages, so a lone bot
    /// may also be far ahead of a side of several, and has another id than they do.
    pub(super) fn series_id(&self) -> Id {
        let sender = if self.isolation == Isolation::Alone { "one" } else { "several" };
        Id(stable_hash(format!("series of {} from {sender}", self.shared_id).bytes()))
    }
}
