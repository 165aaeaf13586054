//! Tells a broken parallel link from a link that goes up and down: with the first, the same source
//! ports fail every time.

use std::time::Duration;

use canary_core::PortShare;

use crate::evidence::Evidence;
use crate::evidence::block::{Block, Direction};
use crate::evidence::matrix::SamePorts;

/// An incident says that a parallel link is broken once the same ports have failed for this long,
/// in all its pairs together.
const CLEAR_AFTER: Duration = Duration::from_secs(20);

/// How many connections of a block fail every time, on average. `None` if this is not clear.
pub(crate) fn failing_share(block: &Block, evidence: &Evidence<'_>) -> Option<PortShare> {
    let mut pairs: Vec<&SamePorts> = Vec::new();
    for Direction { from, to } in block.directions() {
        let sources = from.intersection(&evidence.witnesses);
        for node in sources.filter_map(|source| evidence.matrix.node(source)) {
            pairs.extend(
                node.row_data.same_ports.iter().filter(|pair| to.contains(pair.target as usize)),
            );
        }
    }
    let lasted: Duration = pairs.iter().map(|pair| CLEAR_AFTER.min(pair.lasting)).sum();
    let sum =
        |of: fn(PortShare) -> u8| pairs.iter().map(|pair| f64::from(of(pair.share))).sum::<f64>();
    let share = sum(|share| share.failed) / sum(|share| share.tried);
    let tried =
        pairs.iter().map(|pair| pair.share.tried).max().filter(|_| lasted >= CLEAR_AFTER)?;
    Some(PortShare { tried, failed: (share * f64::from(tried)).round().max(1.0) as u8 })
}
