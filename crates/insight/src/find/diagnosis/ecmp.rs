//! Tells a broken parallel link from a link that goes up and down: with the first, the same source
//! ports fail every time.

use std::time::Duration;

use canary_core::PortShare;

use crate::read::Evidence;
use crate::read::block::{Block, Direction};
use crate::read::matrix::SamePorts;

/// An incident says that a parallel link is broken once the same ports have failed for this long,
/// in all its pairs together.
const CLEAR_AFTER: Duration = Duration::from_secs(20);

/// How many connections of a block fail every time, on average. `None` if this is not clear.
pub(super) fn failing_share(block: &Block, evidence: &Evidence<'_>) -> Option<PortShare> {
    let mut pairs: Vec<&SamePorts> = Vec::new();
    for Direction { from, to } in block.directions() {
        let sources = from.intersection(&evidence.witnesses);
        for node in sources.filter_map(|source| evidence.matrix.node(source)) {
            let own = node.row_data.same_ports.iter();
            pairs.extend(own.filter(|pair| to.contains(pair.target as usize)));
        }
    }
    let lasted: Duration = pairs.iter().map(|pair| CLEAR_AFTER.min(pair.lasting)).sum();
    if lasted < CLEAR_AFTER {
        return None;
    }
    let all_failed: f64 = pairs.iter().map(|pair| f64::from(pair.share.failed)).sum();
    let all_tried: f64 = pairs.iter().map(|pair| f64::from(pair.share.tried)).sum();
    let tried = pairs.iter().map(|pair| pair.share.tried).max()?;
    let failed = all_failed / all_tried * f64::from(tried);
    Some(PortShare { tried, failed: failed.round().max(1.0) as u8 })
}
