//! Tells a host without CPU time from a slow network. A host that wakes up late also answers late,
//! whatever the network does.

use fixedbitset::FixedBitSet;

use crate::evidence::block::Block;
use crate::evidence::counts::AttemptCounts;
use crate::evidence::matrix::Index;
use crate::limits::CANDIDATES_MAX;
use crate::model::{Layer, MODEL};
use crate::search::fit::Fit;

/// How late wake-ups explain the slow attempts of a cause.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lateness {
    /// Its hosts are punctual, so the network is slow.
    None,
    /// It blames one host, which is late far more often than the others.
    OneHost(Index),
    /// Many hosts are late.
    Common,
}

impl Lateness {
    pub(crate) fn classify(block: &Block, fit: &Fit, counts: &AttemptCounts<'_>) -> Self {
        if counts.evidence.layer != Layer::Slow {
            return Self::None;
        }
        let active = fit.steps().filter(|step| fit.has(*step));
        let times: Vec<_> = active.map(|step| counts.time(&(step..step + 1))).collect();
        let late = |node: Index| {
            let node = counts.evidence.matrix.node(node);
            node.and_then(|node| node.row_data.attempts.late_share(&times)).unwrap_or_default()
        };
        // The size of a side, the median of some of its hosts, and its first host.
        let of_side = |side: &FixedBitSet| {
            let size = side.count_ones(..);
            let mut shares: Vec<_> =
                side.ones().step_by(size / CANDIDATES_MAX + 1).map(late).collect();
            shares.sort_by(f64::total_cmp);
            (size, shares.get(shares.len() / 2).copied().unwrap_or_default(), side.minimum())
        };
        let mut sides = [&block.from, &block.to].map(of_side);
        sides.sort_by(|a, b| a.0.cmp(&b.0).then(b.1.total_cmp(&a.1)));
        match sides {
            [(_, own, _), _] if own < MODEL.starved * fit.bad / fit.all.max(fit.bad) => Self::None,
            [(1, own, Some(host)), (_, others, _)] if own * MODEL.starved > others => {
                Self::OneHost(host)
            }
            _ => Self::Common,
        }
    }
}
