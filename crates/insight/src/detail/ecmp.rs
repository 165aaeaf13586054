//! Tells a broken parallel link from a link that goes up and down: with the first, the same source
//! ports fail every time.

use canary_core::PortShare;

use crate::evidence::Evidence;
use crate::evidence::unsteady::SamePorts;
use crate::search::block::Block;

/// With this much evidence, an incident says that a parallel link is broken. One pair needs 20 s.
const CLEAR: f64 = 8.0;

/// How many connections of a block fail every time, on average. `None` if this is not clear.
pub(crate) fn failing_share(block: &Block, evidence: &Evidence<'_>) -> Option<PortShare> {
    let mut pairs = Vec::new();
    for (from, to) in block.directions() {
        let sources = from.intersection(&evidence.witnesses);
        for node in sources.filter_map(|source| evidence.matrix.node(source)) {
            let of_block = node.row_data.unsteady.iter();
            let of_block = of_block.filter(|pair| to.contains(pair.target as usize));
            pairs.extend(of_block.filter_map(|pair| pair.same_ports));
        }
    }
    if pairs.iter().map(SamePorts::weight).sum::<f64>() < CLEAR {
        return None;
    }
    let sum =
        |of: fn(PortShare) -> u8| pairs.iter().map(|pair| f64::from(of(pair.share))).sum::<f64>();
    let share = sum(|share| share.failed) / sum(|share| share.tried);
    let tried = pairs.iter().map(|pair| pair.share.tried).max()?;
    Some(PortShare { tried, failed: (share * f64::from(tried)).round().max(1.0) as u8 })
}
