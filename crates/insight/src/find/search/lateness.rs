//! Tells a host without CPU time from a slow network. A host that wakes up late also answers late,
//! whatever the network does.

use std::ops::Range;

use canary_core::Time;
use fixedbitset::FixedBitSet;

use crate::find::search::fit::Fit;
use crate::model::limits::CANDIDATES_MAX;
use crate::model::{Layer, MODEL};
use crate::read::block::Block;
use crate::read::counts::AttemptCounts;
use crate::read::matrix::{Index, Matrix};

/// How late wake-ups explain the slow attempts of a cause.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lateness {
    /// Its hosts wake up on time, so the network is slow.
    None,
    /// It blames one host, which is late far more often than the others.
    OneHost(Index),
    /// Many hosts are late.
    Common,
}

impl Lateness {
    /// Compares the late wake-ups of both sides of a block, in the time of its fit.
    pub(crate) fn classify(block: &Block, fit: &Fit, counts: &AttemptCounts<'_>) -> Self {
        if counts.evidence.layer != Layer::Slow {
            return Self::None;
        }
        let active = fit.steps().filter(|step| fit.has(*step));
        let times: Vec<_> = active.map(|step| counts.time(&(step..step + 1))).collect();
        let matrix = counts.evidence.matrix;
        let mut sides =
            [&block.from, &block.to].map(|side| SideLateness::new(side, &times, matrix));
        // The smaller side is blamed. Of two equal ones, it is the one that is late more often.
        sides.sort_by(|a, b| a.size.cmp(&b.size).then(b.late_share.total_cmp(&a.late_share)));
        let [blamed, others] = sides;
        if blamed.late_share < MODEL.starved * fit.bad / fit.all.max(fit.bad) {
            return Self::None;
        }
        let stands_out = blamed.size == 1 && blamed.late_share * MODEL.starved > others.late_share;
        match blamed.first_host {
            Some(host) if stands_out => Self::OneHost(host),
            _ => Self::Common,
        }
    }
}

/// How often the hosts on one side of a block wake up late.
struct SideLateness {
    size: usize,
    /// The median share of wake-ups that were late, in a sample of the hosts.
    late_share: f64,
    first_host: Option<Index>,
}

impl SideLateness {
    fn new(side: &FixedBitSet, times: &[Range<Time>], matrix: &Matrix) -> Self {
        let size = side.count_ones(..);
        let mut shares = Vec::new();
        for host in side.ones().step_by(size / CANDIDATES_MAX + 1) {
            let share = matrix.node(host).and_then(|node| node.row_data.attempts.late_share(times));
            shares.push(share.unwrap_or_default());
        }
        shares.sort_by(f64::total_cmp);
        let late_share = shares.get(shares.len() / 2).copied().unwrap_or_default();
        Self { size, late_share, first_host: side.minimum() }
    }
}
