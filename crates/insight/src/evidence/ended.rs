//! Causes that have ended, and the outdated failures that they leave behind.
//!
//! After a repair, rows report it one after the other, over a minute in a large mesh. Rows that do
//! not report it yet look like faults of their sources. So a failure from before the end of its
//! cause is ignored until that pair is measured again.

use std::collections::BTreeSet;
use std::ops::{Range, RangeInclusive};

use canary_core::Time;
use fixedbitset::FixedBitSet;

use crate::evidence::Evidence;
use crate::evidence::matrix::{Failing, Index, Matrix};
use crate::limits::{ALERT_REPLACED, ATTEMPT, ENDED_KEPT, ENDED_MAX, HOLD};
use crate::model::{Layer, MODEL};
use crate::search::block::Block;
use crate::search::cause::Cause;

/// Stated causes, and causes that have ended.
#[derive(Debug, Default)]
pub(crate) struct EndedCauses {
    /// Stated causes, with the pairs that they explained when they were last found.
    standing: Vec<Standing>,
    ended: Vec<Ended>,
}

#[derive(Debug)]
struct Standing {
    cause: Cause,
    block: Block,
    /// About when the cause began. Pairs that recovered before had another cause.
    since: Time,
    /// The most pairs that failed at once, for each direction.
    most: [usize; 2],
}

#[derive(Debug)]
struct Ended {
    cause: Cause,
    block: Block,
    at: Time,
    /// Pairs that another cause still breaks.
    spared: Vec<Block>,
    /// Whether it was found again, from failures after its end.
    is_back: bool,
}

impl Ended {
    fn outdates(&self, source: Index, failing: &Failing) -> bool {
        let covers = |block: &Block| block.covers(source, failing.target as usize);
        failing.latest < self.at && covers(&self.block) && !self.spared.iter().any(covers)
    }
}

impl EndedCauses {
    /// Whether a failure is outdated: its cause ended after the latest known attempt.
    pub(crate) fn is_outdated(&self, source: Index, failing: &Failing) -> bool {
        self.ended.iter().any(|ended| ended.outdates(source, failing))
    }

    /// The causes that have just ended, although some of their pairs with present nodes have not been
    /// measured again. The repair may be partial. Rows that are known to be late do not count.
    pub(crate) fn unconfirmed(&self, matrix: &Matrix) -> Vec<(&Cause, &Block)> {
        let is_present = |index| matrix.node(index).is_some_and(|node| node.status.is_present());
        let is_awaited = |ended: &&Ended| {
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
        recent.filter(is_awaited).map(|ended| (&ended.cause, &ended.block)).collect()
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
        found: Vec<(Cause, Block)>,
        now: Time,
    ) {
        self.ended.retain(|ended| now.since(ended.at) < ENDED_KEPT);
        for ended in &mut self.ended {
            ended.is_back |= found.iter().any(|(cause, _)| *cause == ended.cause);
        }
        self.standing.retain(|standing| stated.contains(&standing.cause));
        for (cause, block) in found.into_iter().filter(|(cause, _)| stated.contains(cause)) {
            if !self.standing.iter().any(|standing| standing.cause == cause) {
                self.standing.push(Standing {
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
        for Standing { cause, block, .. } in over {
            let spared = spared.clone();
            self.ended.retain(|ended| ended.cause != cause);
            self.ended.push(Ended { cause, block, at: now, spared, is_back: false });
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
    fn is_over(&self, matrix: &Matrix, standing: &mut Standing) -> bool {
        let Standing { block, since, most, .. } = standing;
        let mut ways = block.directions().zip(most);
        ways.any(|((from, to), most)| {
            let (mut fail, mut work) = (0, 0);
            for source in from.ones() {
                let Some(node) = matrix.node(source).filter(|node| node.is_witness) else {
                    continue;
                };
                let is_of = |target: u32| to.contains(target as usize);
                let failing = || node.row_data.failing.iter().filter(|pair| is_of(pair.target));
                let lasts =
                    |pair: &&Failing| !self.is_outdated(source, pair) && !pair.is_intermittent();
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

/// The pairs and the times of incidents in which all attempts failed. These failures are no evidence
/// of anything else.
#[derive(Debug, Default)]
pub(crate) struct KnownOutages(Vec<(Block, RangeInclusive<Time>)>);

impl KnownOutages {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Adds the pairs of the open incidents, each with its beginning.
    pub(crate) fn update(&mut self, open: &[(Block, Time)], matrix: &Matrix) {
        // Attempts fail a little before the first known one, and end a turn after the last.
        let (now, turn) = (matrix.now(), matrix.pair_interval() + ATTEMPT);
        self.0.retain(|(_, time)| now.since(*time.end()) < MODEL.window);
        for (block, since) in open {
            let is_same = |(known, time): &(Block, RangeInclusive<Time>)| {
                known == block && time.contains(&now)
            };
            let before =
                self.0.extract_if(.., |known| is_same(known)).map(|(_, time)| *time.start()).min();
            self.0.push((block.clone(), before.unwrap_or(since.back(turn))..=now + turn));
        }
        let excess = self.0.len().saturating_sub(ENDED_MAX);
        self.0.drain(..excess);
    }

    /// The times in which their pairs show nothing in a layer, the latest first.
    pub(crate) fn times(&self, of: &Evidence<'_>) -> impl Iterator<Item = (&Block, Range<Time>)> {
        // An attempt that was answered is slow or fast, however close to an outage.
        let margin = (of.matrix.pair_interval() + ATTEMPT) * u32::from(of.layer == Layer::Slow);
        let all = self.0.iter().rev();
        all.map(move |(block, time)| (block, *time.start() + margin..time.end().back(margin)))
    }

    /// Whether one of them explains a failure of this pair, or of the opposite one, at this time.
    pub(crate) fn explain(&self, source: Index, target: Index, at: Time) -> bool {
        self.0.iter().any(|(block, time)| {
            time.contains(&at) && (block.covers(source, target) || block.covers(target, source))
        })
    }
}
