//! The paths that are too long to suffer from a delay.
//!
//! A fault adds the same time to all its paths. On a short path that is an impact. On a long one it is
//! only a change, or too small to be seen. So the good attempts of a long path do not contradict a
//! cause, and a path that has changed supports it.

use std::collections::BTreeMap;
use std::time::Duration;

use canary_core::{Flaw, Snapshot};
use fixedbitset::FixedBitSet;

use crate::model::MODEL;
use crate::model::impact::slowness;
use crate::read::block::Block;
use crate::read::empty;
use crate::read::matrix::{Index, Matrix};

/// Only the attempts of this time are read, so that the paths of a new fault soon count. It is longer
/// than the pauses of a fault that comes and goes. Pairs that are measured seldom get more time.
const RECENT: Duration = Duration::from_secs(90);
/// A delay is suspected once a path has so many harmful attempts.
const ATTEMPTS_MIN: usize = 4;
/// The paths of so many nodes are read, those with the most impact. Each takes time for a whole row.
const NODES_MAX: usize = 32;
/// A delay of this share of a round trip is seen in spite of jitter.
const SEEN_SHARE: f64 = 0.4;
/// An attempt has the same delay if it differs by at most this factor.
const SAME_DELAY_FACTOR: u32 = 2;
/// A path suffers, or has changed, if it is slow this often for each slow attempt of the worst one.
const OFTEN_SHARE: f64 = 0.25;

/// The long paths of the nodes that suffer from a delay.
#[derive(Clone, Debug, Default)]
pub(crate) struct LongPaths {
    nodes: Vec<PathsOfNode>,
}

/// The peers at the other end of the long paths of one node.
#[derive(Clone, Debug)]
struct PathsOfNode {
    node: Index,
    /// Their round trips are longer by the same time as those that suffer.
    changed: FixedBitSet,
    /// Their round trips are too long to show it.
    unclear: FixedBitSet,
}

/// By how much the slow attempts of one path, in both directions, took longer than usual.
#[derive(Default)]
struct Delays {
    high_impact: Vec<Duration>,
    low_impact: Vec<Duration>,
}

impl LongPaths {
    pub(crate) fn find(matrix: &Matrix, snapshot: &Snapshot) -> Self {
        let delays = delays_by_path(matrix);
        let worst = delays.values().map(|path| &path.high_impact).max_by_key(|all| all.len());
        let mut worst = worst.cloned().unwrap_or_default();
        if worst.len() < ATTEMPTS_MIN {
            return Self::default();
        }
        worst.sort_unstable();
        let delay = worst[worst.len() / 2];
        let often = OFTEN_SHARE * worst.len() as f64;
        let same = delay / SAME_DELAY_FACTOR..=delay * SAME_DELAY_FACTOR;
        let no_delays = Delays::default();
        let mut nodes = Vec::new();
        for node in most_impacted(&delays) {
            let mut paths = PathsOfNode { node, changed: empty(matrix), unclear: empty(matrix) };
            for (peer, round_trip) in matrix.round_trips_from(node, snapshot).unwrap_or_default() {
                let path = delays.get(&[node.min(peer), node.max(peer)]).unwrap_or(&no_delays);
                let suffers = path.high_impact.len() as f64 >= often;
                if peer >= matrix.len()
                    || suffers
                    || slowness(round_trip + delay, round_trip) >= 1.0
                {
                    continue;
                }
                let changes = path.low_impact.iter().filter(|one| same.contains(one)).count();
                if changes as f64 >= often {
                    paths.changed.insert(peer);
                } else if delay < round_trip.mul_f64(SEEN_SHARE) {
                    paths.unclear.insert(peer);
                }
            }
            nodes.push(paths);
        }
        Self { nodes }
    }

    /// Takes these paths out of the pairs whose attempts count. `measured` has the targets of each source.
    pub(super) fn remove_from(&self, measured: &mut [FixedBitSet]) {
        for PathsOfNode { node, changed, unclear } in &self.nodes {
            for peer in changed.union(unclear) {
                for [source, target] in [[*node, peer], [peer, *node]] {
                    if target < measured[source].len() {
                        measured[source].remove(target);
                    }
                }
            }
        }
    }

    /// The evidence of these paths for a cause, in nats. It gains by those that have changed. It pays
    /// for unclear ones, so that a cause without them wins if both explain the same.
    pub(crate) fn nats_for(&self, block: &Block) -> f64 {
        let mut all_changed = 0;
        let mut covered = 0;
        let mut has_unclear = false;
        for PathsOfNode { node, changed, unclear } in &self.nodes {
            all_changed += changed.count_ones(..);
            if let Some(peers) = block.peers_of(*node).next() {
                covered += changed.intersection_count(peers);
                has_unclear |= !unclear.is_disjoint(peers);
            }
        }
        let gain = MODEL.lead_sure * covered as f64 / all_changed.max(1) as f64;
        if has_unclear { gain - MODEL.lead } else { gain }
    }
}

/// The key has the lower index first.
fn delays_by_path(matrix: &Matrix) -> BTreeMap<[Index; 2], Delays> {
    let mut delays: BTreeMap<_, Delays> = BTreeMap::new();
    let since = matrix.now().back(RECENT.max(matrix.pair_interval() * ATTEMPTS_MIN as u32));
    for (source, node) in matrix.witnesses() {
        for flawed in node.row_data.attempts.flawed.iter().filter(|flawed| flawed.at > since) {
            let Some(Flaw::Slow { total, baseline }) = flawed.flaw else { continue };
            let delay =
                total.decode().saturating_sub(baseline.decode()) / node.row_data.round_trips();
            let target = flawed.target as Index;
            let path = delays.entry([source.min(target), source.max(target)]).or_default();
            if flawed.slowness >= 1.0 {
                path.high_impact.push(delay);
            } else {
                path.low_impact.push(delay);
            }
        }
    }
    delays
}

fn most_impacted(delays: &BTreeMap<[Index; 2], Delays>) -> Vec<Index> {
    let mut attempts: BTreeMap<Index, usize> = BTreeMap::new();
    for (ends, path) in delays.iter().filter(|(_, path)| !path.high_impact.is_empty()) {
        for end in ends {
            *attempts.entry(*end).or_default() += path.high_impact.len();
        }
    }
    let mut nodes: Vec<_> = attempts.keys().copied().collect();
    nodes.sort_by_key(|node| std::cmp::Reverse(attempts[node]));
    nodes.truncate(NODES_MAX);
    nodes
}
