//! The one deliberate delay: while a receiver has three recent pages open, additional ones are batched.

use canary_insight::Severity;

use super::alert::{Alert, second};
use crate::bots::Behaviour;

// All times are in seconds. They aren't read from the product, so that longer ones show.

const PAGES_MIN: usize = 3;
const PAGES_WITHIN: usize = 1800;
const BATCH_INTERVAL: usize = 300;
/// The first sender may be gone, and then the next one has its turn.
const SENT_WITHIN: usize = 30;

/// If a page that is due in this second may wait for a batch, the second by which that must arrive.
pub(super) fn batch_deadline(
    alerts: &[Alert<'_>],
    behaviour: Behaviour,
    at: usize,
) -> Option<usize> {
    let mut open = 0;
    let mut latest = 0;
    for alert in alerts {
        let pages = alert.openings.iter().filter(|of| of.alert.severity == Severity::Critical);
        let arrivals = pages.map(|page| second(page.arrived)).filter(|arrived| *arrived <= at);
        let Some(paged) = arrivals.max() else { continue };
        latest = latest.max(paged);
        open += usize::from(at < alert.closed() && at < paged + PAGES_WITHIN);
    }
    let deadline = latest + BATCH_INTERVAL + SENT_WITHIN;
    (behaviour != Behaviour::Forgetful && open >= PAGES_MIN && at < deadline).then_some(deadline)
}
