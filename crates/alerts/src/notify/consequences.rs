//! Handles the checks that only fail because of another critical fault.
//!
//! A notification names these consequences without covering them, so one that outlasts its cause is
//! a new failure. So is one that no notification has named.

use canary_core::CheckKind;

use crate::down::Failure;
use crate::down::origin::Origin;
use crate::ledger::Ledger;
use crate::round::{Round, has_recovered};
use crate::types::component::{Component, ComponentId};

/// The consequences that the next critical notification will name.
pub(crate) fn unnamed(ledger: &Ledger, round: &Round<'_>) -> Vec<ComponentId> {
    let all = round.down.failures.iter().filter(|(_, failure)| failure.is_consequence());
    all.map(|(id, _)| *id).filter(|id| !is_named(*id, ledger, round)).collect()
}

/// Whether a failing check needs no notification of its own.
pub(crate) fn is_reported(
    id: ComponentId,
    failure: &Failure,
    ledger: &Ledger,
    round: &Round<'_>,
) -> bool {
    let Component::Check { check, .. } = &failure.component else { return false };
    match failure.origin {
        Origin::Own | Origin::Silenced(_) => false,
        // A gateway is part of the partition, and fails up to a minute after the partition's page.
        Origin::Consequence if check.kind() == CheckKind::Gateway => true,
        Origin::Consequence | Origin::Unknown => is_named(id, ledger, round),
    }
}

/// Whether an open alert has named a check's current outage. Alerts stored by 0.3 don't record this.
fn is_named(id: ComponentId, ledger: &Ledger, round: &Round<'_>) -> bool {
    ledger.alerts().filter(|alert| alert.is_open).any(|alert| {
        let may_be_named = alert.is_outage && !alert.cover.is_complete;
        (may_be_named || alert.cover.lists(id.as_consequence())) && !has_recovered(id, alert, round)
    })
}
