//! Causes that have ended, and the outdated failures that they leave behind.
//!
//! After a repair, rows report it one after the other, over a minute in a large mesh. Rows that do
//! not report it yet look like faults of their sources. So a failure from before the end of its
//! cause is ignored until that pair is measured again.

use std::collections::BTreeSet;

use canary_core::Time;
use fixedbitset::FixedBitSet;

use crate::evidence::block::{Block, Direction};
use crate::evidence::matrix::{FailingPair, Index, Matrix};
use crate::limits::{ALERT_REPLACED, ENDED_KEPT, ENDED_MAX, HOLD};
use crate::search::cause::Cause;

/// Stated causes, and causes that have ended.
#[derive(Debug, Default)]
pub(crate) struct EndedCauses {
    /// Stated causes, with the pairs that they explained when they were last found.
    standing: Vec<StatedCause>,
    ended: Vec<EndedCause>,
}

/// A cause and the pairs that it breaks.
#[derive(Clone, Debug)]
pub(crate) struct CauseWithPairs {
    pub(crate) cause: Cause,
    pub(crate) block: Block,
}

#[derive(Debug)]
struct StatedCause {
    cause: Cause,
    block: Block,
    /// About when the cause began. Pairs that recovered before had another cause.
    since: Time,
    /// The most pairs that failed at once, for each direction.
    most: [usize; 2],
}

/// A cause that has ended.
#[derive(Debug)]
pub(crate) struct EndedCause {
    pub(crate) cause: Cause,
    pub(crate) block: Block,
    at: Time,
    /// Pairs that another cause still breaks.
    spared: Vec<Block>,
    /// Whether it was found again, from failures after its end.
    is_back: bool,
}

impl EndedCause {
    fn outdates(&self, source: Index, failing: &FailingPair) -> bool {
        let covers = |block: &Block| block.covers(source, failing.target as usize);
        failing.latest < self.at && covers(&self.block) && !self.spared.iter().any(covers)
    }
}

impl EndedCauses {
    /// Whether a failure is outdated: its cause ended after the latest known attempt.
    pub(crate) fn is_outdated(&self, source: Index, failing: &FailingPair) -> bool {
        self.ended.iter().any(|ended| ended.outdates(source, failing))
    }

    /// The causes that have just ended, although some of their pairs with present nodes have not been
    /// measured again. The repair may be partial. Rows that are known to be late do not count.
    pub(crate) fn unconfirmed(&self, matrix: &Matrix) -> Vec<&EndedCause> {
        let is_present = |index| matrix.node(index).is_some_and(|node| node.status.is_present());
        let is_awaited = |ended: &&EndedCause| {
            matrix.nodes().filter(|(_, node)| node.is_witness && node.row_holds).any(
                |(source, node)| {
                    let mut failing = node.row_data.failing.iter();
                    failing.any(|pair| {
                        ended.outdates(source, pair) && is_present(pair.target as usize)
                    })
                },
            )
        };
        let recent =
            self.ended.iter().filter(|ended| matrix.now().since(ended.at) < ALERT_REPLACED);
        recent.filter(is_awaited).collect()
    }

    /// Whether a stated cause has ended. Then the search has to find it again like any other.
    pub(crate) fn has_ended(&self, cause: &Cause) -> bool {
        self.ended.iter().any(|ended| ended.cause == *cause && !ended.is_back)
    }

    /// Reads which causes are stated, and which were found now, with their pairs. A stated cause
    /// has ended if at most half of the pairs that failed at its worst still fail, and as many
    /// have worked since it began. For a cause in two directions, one direction is
    /// enough.
    pub(crate) fn update(
        &mut self,
        matrix: &Matrix,
        stated: &BTreeSet<Cause>,
        found: Vec<CauseWithPairs>,
        now: Time,
    ) {
        self.ended.retain(|ended| now.since(ended.at) < ENDED_KEPT);
        for ended in &mut self.ended {
            ended.is_back |= found.iter().any(|found| found.cause == ended.cause);
        }
        self.standing.retain(|standing| stated.contains(&standing.cause));
        for CauseWithPairs { cause, block } in
            found.into_iter().filter(|found| stated.contains(&found.cause))
        {
            if !self.standing.iter().any(|standing| standing.cause == cause) {
                self.standing.push(StatedCause {
                    cause,
                    block,
                    since: now.back(HOLD * 2),
                    most: [0; 2],
                });
            }
        }
        let (mut over, mut standing) = (Vec::new(), Vec::new());
        for mut stands in std::mem::take(&mut self.standing) {
            let is_over = self.is_over(matrix, &mut stands);
            if is_over { &mut over } else { &mut standing }.push(stands);
        }
        let spared: Vec<_> = standing.iter().map(|standing| standing.block.clone()).collect();
        for StatedCause { cause, block, .. } in over {
            let spared = spared.clone();
            self.ended.retain(|ended| ended.cause != cause);
            self.ended.push(EndedCause { cause, block, at: now, spared, is_back: false });
        }
        self.standing = standing;
        let excess = self.ended.len().saturating_sub(ENDED_MAX);
        self.ended.drain(..excess);
    }

    /// Removes causes with these nodes, because their indexes will be assigned to other nodes.
    pub(crate) fn forget(&mut self, freed: &[Index]) {
        let is_of = |set: &FixedBitSet| freed.iter().any(|index| set.contains(*index));
        let is_kept = |block: &Block| !is_of(&block.from) && !is_of(&block.to);
        if !freed.is_empty() {
            self.standing.retain(|standing| is_kept(&standing.block));
            self.ended.retain(|ended| is_kept(&ended.block));
        }
    }

    /// Whether, in one direction, at most half of the pairs that failed at its worst still fail,
    /// and as many have worked since it began.
    fn is_over(&self, matrix: &Matrix, standing: &mut StatedCause) -> bool {
        let StatedCause { block, since, most, .. } = standing;
        let mut ways = block.directions().zip(most);
        ways.any(|(Direction { from, to }, most)| {
            let (mut fail, mut work) = (0, 0);
            for source in from.ones() {
                let Some(node) = matrix.node(source).filter(|node| node.is_witness) else {
                    continue;
                };
                let is_of = |target: u32| to.contains(target as usize);
                let failing = || node.row_data.failing.iter().filter(|pair| is_of(pair.target));
                let lasts = |pair: &&FailingPair| {
                    !self.is_outdated(source, pair) && !pair.is_intermittent()
                };
                fail += failing().filter(lasts).count();
                let recovered = node
                    .row_data
                    .recovered
                    .iter()
                    .filter(|pair| is_of(pair.target) && pair.at > *since);
                // If a whole row was measured after the cause began, all pairs that work in it
                // count.
                work += if node.row_data.framed_at.back(matrix.pair_interval()) > *since {
                    node.row_data.known.intersection(to).count().saturating_sub(failing().count())
                } else {
                    recovered.count()
                };
            }
            *most = fail.max(*most);
            work >= fail.max(1) && fail * 2 <= *most
        })
    }
}
