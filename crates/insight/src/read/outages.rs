//! The pairs and the times of incidents in which all attempts failed. These failures are explained,
//! so they are no evidence of another cause.

use std::ops::{Range, RangeInclusive};
use std::time::Duration;

use canary_core::Time;

use crate::model::limits::{ATTEMPT, ENDED_MAX};
use crate::model::{Layer, MODEL};
use crate::read::Evidence;
use crate::read::block::Block;
use crate::read::matrix::{Index, Matrix};

/// The outages within the window, the oldest first.
#[derive(Debug, Default)]
pub(crate) struct KnownOutages(Vec<KnownOutage>);

#[derive(Debug)]
struct KnownOutage {
    block: Block,
    time: RangeInclusive<Time>,
}

/// An outage whose incident is open.
#[derive(Debug)]
pub(crate) struct OpenOutage {
    pub(crate) block: Block,
    pub(crate) since: Time,
}

/// A time in which the attempts of some pairs do not count.
pub(super) struct IgnoredTime<'a> {
    pub(super) block: &'a Block,
    pub(super) time: Range<Time>,
}

impl KnownOutages {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Adds the open outages, or extends their times if they are known.
    pub(crate) fn update(&mut self, open: &[OpenOutage], matrix: &Matrix) {
        let now = matrix.now();
        // Attempts fail a little before the first known one, and end a turn after the last.
        let turn = matrix.pair_interval() + ATTEMPT;
        self.0.retain(|known| now.since(*known.time.end()) < MODEL.window);
        for OpenOutage { block, since } in open {
            let same =
                self.0.extract_if(.., |known| known.block == *block && known.time.contains(&now));
            let start = same.map(|known| *known.time.start()).min().unwrap_or(since.back(turn));
            self.0.push(KnownOutage { block: block.clone(), time: start..=now + turn });
        }
        let excess = self.0.len().saturating_sub(ENDED_MAX);
        self.0.drain(..excess);
    }

    /// The times in which the pairs of the outages do not count in a layer, the latest first.
    pub(super) fn ignored_times(
        &self,
        evidence: &Evidence<'_>,
    ) -> impl Iterator<Item = IgnoredTime<'_>> {
        // An attempt that was answered is slow or fast, however close to an outage.
        let margin = match evidence.layer {
            Layer::Slow => evidence.matrix.pair_interval() + ATTEMPT,
            _ => Duration::ZERO,
        };
        self.0.iter().rev().map(move |KnownOutage { block, time }| IgnoredTime {
            block,
            time: *time.start() + margin..time.end().back(margin),
        })
    }

    /// Whether an outage had mostly these pairs.
    pub(crate) fn overlap(&self, block: &Block) -> bool {
        self.0.iter().any(|known| known.block.mostly_overlaps(block))
    }

    /// Whether an outage explains a failure of this pair, or of the opposite one, at this time.
    pub(crate) fn explain(&self, source: Index, target: Index, at: Time) -> bool {
        self.0.iter().any(|KnownOutage { block, time }| {
            time.contains(&at) && (block.covers(source, target) || block.covers(target, source))
        })
    }
}
