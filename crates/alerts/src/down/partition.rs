//! The hosts that this bot has lost together, and the id of the alert about them.

use std::time::Duration;

use canary_core::{NodeName, Snapshot, Time};
use canary_insight::{Id, STARTED_TOGETHER};

use super::Down;
use super::isolation::{Isolation, side};
use crate::types::ids;

/// The hosts that this bot has lost since some time.
#[derive(Clone, Debug)]
pub(crate) struct Partition {
    pub(crate) isolation: Isolation,
    /// All that began to fail from this time on belongs to the cut.
    pub(crate) from: Time,
    /// Sorted.
    pub(crate) lost: Vec<NodeName>,
    /// The id that all bots use if they are cut off from most others.
    pub(crate) shared_id: Id,
    /// When the `lost` hosts began to fail, sorted.
    times: Vec<Time>,
    /// How many nodes the two sides have.
    nodes: usize,
}

impl Partition {
    pub(crate) fn since(began: Time, down: &Down, main: &Snapshot, hidden: &[NodeName]) -> Self {
        let from = began.back(STARTED_TOGETHER);
        let mut lost = Vec::new();
        let mut lost_before = Vec::new();
        let mut times = Vec::new();
        for failure in down.failures.values().filter(|failure| failure.goes_on()) {
            let hosts = if failure.began >= from { &mut lost } else { &mut lost_before };
            hosts.extend(failure.main_host().cloned());
            times.extend(failure.main_host().map(|_| failure.began).filter(|time| *time >= from));
        }
        lost.sort_unstable();
        lost_before.sort_unstable();
        times.sort_unstable();
        let isolation = Isolation::new(lost.iter(), main, hidden);
        let nodes = lost.len() + side(main, hidden).len();
        Self { isolation, from, lost, shared_id: ids::partition(&lost_before), times, nodes }
    }

    /// If this bot lost some hosts, and most nodes only after a `pause`, the latest begin of that
    /// older fault. Each bot has its own times, but all find the same hosts before a pause.
    pub(crate) fn older_fault_until(&self, pause: Duration) -> Option<Time> {
        let times = &self.times;
        let older = (1..times.len()).find(|at| times[*at].since(times[at - 1]) >= pause)?;
        let had_most = older * 2 < self.nodes;
        (had_most && self.isolation > Isolation::Half).then(|| times[older].back(pause))
    }
}
