//! Finds out whether packets are lost or delayed in only one direction.

use std::time::Duration;

use canary_core::Time;
use fixedbitset::FixedBitSet;

use crate::evidence::Evidence;
use crate::evidence::attempts::LostPackets;
use crate::evidence::block::{Block, Direction};
use crate::evidence::matrix::SlowPair;
use crate::model::Layer;

/// How many lost packets must have a known direction. If both directions lose equally many, fewer
/// than one in a thousand such samples look like a loss in one direction.
const LOST_MIN: u64 = 16;
/// At most one in this many lost packets, or slow pairs, may show the other direction.
const OTHER_WAY: u64 = 10;

/// The side of a block that loses what it sends to the other side. `None` if packets are lost in
/// both directions, or if the direction is not clear.
pub(crate) fn losing_side<'a>(
    block: &'a Block,
    since: Option<Time>,
    evidence: &Evidence<'_>,
) -> Option<&'a FixedBitSet> {
    if evidence.layer != Layer::Lossy || !block.from.is_disjoint(&block.to) {
        return None;
    }
    let [mut by_from, mut by_to] = [0, 0];
    for (number, Direction { from: sources, to: targets }) in block.directions().enumerate() {
        for source in sources.intersection(&evidence.witnesses) {
            let Some(node) = evidence.matrix.node(source) else { continue };
            let is_of = |LostPackets { at, target, .. }: &&LostPackets| {
                Some(*at) >= since && targets.contains(*target as usize)
            };
            for LostPackets { lost, .. } in node.row_data.attempts.lost.iter().filter(is_of) {
                let (by_sources, by_targets) =
                    (lost.to_target.min(LOST_MIN), lost.to_source.min(LOST_MIN));
                let is_back = number > 0;
                by_from += if is_back { by_targets } else { by_sources };
                by_to += if is_back { by_sources } else { by_targets };
            }
        }
    }
    let all = by_from + by_to;
    let is_clear = all >= LOST_MIN && by_from.min(by_to) * OTHER_WAY <= all;
    is_clear.then_some(if by_from > by_to { &block.from } else { &block.to })
}

/// A delay in only one direction between the sides of a block.
pub(crate) struct OneWayDelay<'a> {
    /// The side whose packets take longer to the other side.
    pub(crate) senders: &'a FixedBitSet,
    /// The median of the additional time.
    pub(crate) longer_by: Duration,
}

/// The direction in which a slow block takes longer. `None` if both directions do, or if fewer than
/// half of its slow pairs know the direction.
pub(crate) fn delay<'a>(block: &'a Block, evidence: &Evidence<'_>) -> Option<OneWayDelay<'a>> {
    if evidence.layer != Layer::Slow || !block.from.is_disjoint(&block.to) {
        return None;
    }
    let (mut slow, mut known, mut by_from, mut by_to) = (0, 0, Vec::new(), Vec::new());
    for (number, Direction { from: sources, to: targets }) in block.directions().enumerate() {
        let nodes = sources.intersection(&evidence.witnesses);
        let nodes = nodes.filter_map(|source| evidence.matrix.node(source));
        let pairs = nodes.flat_map(|node| &node.row_data.delays);
        for SlowPair { delay, .. } in pairs.filter(|pair| targets.contains(pair.target as usize)) {
            slow += 1;
            let Some(delay) = delay else { continue };
            known += 1;
            let (by_sources, by_targets) =
                if number == 0 { (&mut by_from, &mut by_to) } else { (&mut by_to, &mut by_from) };
            match (delay.to_target_micros, delay.to_source_micros) {
                (1.., 0) => by_sources.push(delay.to_target()),
                (0, 1..) => by_targets.push(delay.to_source()),
                _ => {}
            }
        }
    }
    let (senders, mut delays) =
        if by_from.len() > by_to.len() { (&block.from, by_from) } else { (&block.to, by_to) };
    delays.sort_unstable();
    let longer_by = *delays.get(delays.len() / 2)?;
    let is_clear = known * 2 >= slow && (known - delays.len()) * OTHER_WAY as usize <= known;
    is_clear.then_some(OneWayDelay { senders, longer_by })
}
