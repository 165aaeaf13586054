//! The checks that only fail because of another critical fault. A message names them and does not
//! cover them, so one that outlasts its cause is news. So is one that no message has named.

use canary_core::CheckKind;

use crate::down::Failure;
use crate::down::origin::Origin;
use crate::ledger::Ledger;
use crate::resolve::recovery::has_recovered;
use crate::round::Round;
use crate::types::component::{Component, ComponentId};

/// Those that the next critical message names.
pub(crate) fn unnamed(ledger: &Ledger, round: &Round<'_>) -> Vec<ComponentId> {
    let all = round.down.failures.iter().filter(|(_, failure)| failure.is_consequence());
    all.map(|(id, _)| *id).filter(|id| !is_named(*id, ledger, round)).collect()
}

/// Whether a failing check needs no message of its own.
pub(crate) fn is_reported(
    id: ComponentId,
    failure: &Failure,
    ledger: &Ledger,
    round: &Round<'_>,
) -> bool {
    let Component::Check { check, .. } = &failure.component else { return false };
    match failure.origin {
        Origin::Own | Origin::Silenced(_) => false,
        // A gateway is a part of the cut, and fails up to a minute after the page about it.
        Origin::Consequence if check.kind() == CheckKind::Gateway => true,
        Origin::Consequence | Origin::Unknown => is_named(id, ledger, round),
    }
}

/// Whether an open alert has named the present outage of a check. Released bots do not list that.
fn is_named(id: ComponentId, ledger: &Ledger, round: &Round<'_>) -> bool {
    ledger.alerts().filter(|alert| alert.is_open).any(|alert| {
        let may_be_named = alert.is_outage && !alert.cover.is_complete;
        (may_be_named || alert.cover.lists(id.as_consequence())) && !has_recovered(id, alert, round)
    })
}
