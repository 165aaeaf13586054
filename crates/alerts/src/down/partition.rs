//! Finds the hosts that this bot lost together, and the id of the alert about them.

use std::time::Duration;

use canary_core::{NodeName, Snapshot, Time};
use canary_insight::{Id, STARTED_TOGETHER};

use super::Down;
use super::isolation::{Isolation, side};
use crate::types::ids;

/// The hosts that this bot has lost since a given time.
#[derive(Clone, Debug)]
pub(crate) struct Partition {
    pub(crate) isolation: Isolation,
    /// Everything that started failing from this time on belongs to the partition.
    pub(crate) from: Time,
    /// Sorted.
    pub(crate) lost: Vec<NodeName>,
    /// The alert id that every bot uses when it's cut off from most others.
    pub(crate) shared_id: Id,
    /// When the `lost` hosts started failing, sorted.
    times: Vec<Time>,
    /// The number of nodes on both sides together.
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

    /// If this bot first lost a few hosts, and most nodes only after a `pause`, returns the latest
    /// possible start of the older fault. Each bot has its own times, but all of them find the same
    /// hosts before the pause.
    pub(crate) fn older_fault_until(&self, pause: Duration) -> Option<Time> {
        let times = &self.times;
        let older = (1..times.len()).find(|at| times[*at].since(times[at - 1]) >= pause)?;
        let had_most = older * 2 < self.nodes;
        (had_most && self.isolation > Isolation::Half).then(|| times[older].back(pause))
    }
}
