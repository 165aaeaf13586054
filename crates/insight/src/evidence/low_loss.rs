//! Loss of a few per cent that lasts for minutes.
//!
//! The usual layer of loss reacts within seconds, so it needs many lost packets. This one counts for
//! each pair how many of the latest frames reported any loss, and compares that with the rest of the
//! mesh. A short break is in only one or two frames, however many packets it cost.

use std::ops::Range;

use crate::detail::one_way::losing_side;
use crate::evidence::Evidence;
use crate::evidence::quality::{FRAMES, ONE_WAY_FACTOR, PACKETS};
use crate::search::block::Block;

/// A smaller loss is no incident.
const LOSS_MIN: f64 = 0.02;
/// Whether a loss goes on is judged by so many of the latest frames that this many should show it.
const EXPECTED_LATELY: f64 = 9.0;

/// The frames of all pairs of a block.
struct Frames {
    pairs: usize,
    /// Those of the pairs with any loss.
    lossy: Vec<u32>,
}

impl Frames {
    fn of(block: &Block, evidence: &Evidence<'_>) -> Self {
        let mut all = Self { pairs: 0, lossy: Vec::new() };
        for (from, to) in block.directions() {
            let sources = from.intersection(&evidence.witnesses);
            for node in sources.filter_map(|source| evidence.matrix.node(source)) {
                all.pairs += node.row_data.known.intersection_count(to);
                let frames = node.row_data.lost.frames();
                let of_block = frames.filter(|(target, _)| to.contains(*target as usize));
                all.lossy.extend(of_block.map(|(_, frames)| frames));
            }
        }
        all
    }

    /// The share of frames that report a loss, among those of these ages. The latest has the age 0.
    fn share(&self, ages: Range<u32>) -> f64 {
        let mask = (1 << ages.end) - (1 << ages.start);
        let lossy: u32 = self.lossy.iter().map(|frames| (frames & mask).count_ones()).sum();
        f64::from(lossy) / (self.pairs * ages.len()).max(1) as f64
    }

    /// The same from the earliest loss to the latest one.
    fn share_while_lossy(&self) -> f64 {
        let any = self.lossy.iter().fold(0, |any, frames| any | frames);
        if any == 0 {
            0.0
        } else {
            self.share(any.trailing_zeros()..u32::BITS - any.leading_zeros())
        }
    }
}

/// The approximate share of the packets of a block that are lost, from 0 to 1.
pub(crate) fn lost(block: &Block, evidence: &Evidence<'_>) -> f64 {
    let attempts = f64::from(evidence.matrix.attempts_per_frame.max(1));
    let quiet = 1.0 - Frames::of(block, evidence).share_while_lossy();
    (1.0 - quiet.powf(1.0 / attempts)) / PACKETS
}

/// Whether a block still loses packets, and enough of them for an incident. One that is `stated`
/// already needs fewer, so that it does not come and go.
pub(crate) fn goes_on(block: &Block, evidence: &Evidence<'_>, is_stated: bool) -> bool {
    let frames = Frames::of(block, evidence);
    let share = frames.share_while_lossy();
    let needed = EXPECTED_LATELY / (share * frames.pairs as f64).max(f64::MIN_POSITIVE);
    let lately = frames.share(0..(needed.round() as u32).clamp(1, FRAMES));
    let factor = if losing_side(block, evidence).is_some() { ONE_WAY_FACTOR } else { 1.0 };
    let ease = if is_stated { 0.7 } else { 1.0 };
    lately >= ease * (share / 2.0).max(2.0 * evidence.chances.usual)
        && lost(block, evidence) * factor >= ease * LOSS_MIN
}
