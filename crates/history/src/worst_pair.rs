//! Finds the pair of a report that had the most trouble, in limited memory.

use std::collections::BTreeMap;
use std::time::Duration;

use canary_core::NodeName;

/// So many of the worst pairs stay when the list is full: all pairs of 128 nodes.
const PAIRS_KEPT: usize = 8_192;

/// The figures of one pair, with both of its directions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Trouble {
    /// How long it was down, without planned maintenance.
    pub down: Duration,
    /// How long it had short breaks.
    pub broken: Duration,
    /// Probes that failed.
    pub failures: u64,
    /// Segments that were sent again.
    pub losses: u64,
    /// The largest median latency of an hour.
    pub median_max: Option<Duration>,
}

/// The order of pairs: a field decides only if the earlier ones are equal.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    unavailable: Duration,
    flaws: u64,
    latency: Option<Duration>,
}

impl Trouble {
    fn rank(&self) -> Rank {
        Rank {
            unavailable: self.down + self.broken,
            flaws: self.failures + self.losses,
            latency: self.median_max,
        }
    }
}

/// Sums up the trouble of pairs. In a large mesh, it forgets those with the least so far. The
/// figures of a pair that comes back later are then too low.
#[derive(Debug, Default)]
pub(crate) struct WorstPairs {
    pairs: BTreeMap<[NodeName; 2], Trouble>,
}

impl WorstPairs {
    pub(crate) fn add(&mut self, mut pair: [&NodeName; 2], more: Trouble) {
        if more == Trouble::default() {
            return;
        }
        pair.sort_unstable();
        let sum = self.pairs.entry(pair.map(NodeName::clone)).or_default();
        sum.down += more.down;
        sum.broken += more.broken;
        sum.failures += more.failures;
        sum.losses += more.losses;
        sum.median_max = sum.median_max.max(more.median_max);
        if self.pairs.len() >= 2 * PAIRS_KEPT {
            self.forget_least();
        }
    }

    fn forget_least(&mut self) {
        let mut pairs: Vec<_> = std::mem::take(&mut self.pairs).into_iter().collect();
        pairs.sort_by_key(|(_, trouble)| trouble.rank());
        self.pairs = pairs.into_iter().rev().take(PAIRS_KEPT).collect();
    }

    /// Among equal pairs, the first by name.
    pub(crate) fn worst(&self) -> Option<(&[NodeName; 2], &Trouble)> {
        self.pairs.iter().rev().max_by_key(|(_, trouble)| trouble.rank())
    }
}
