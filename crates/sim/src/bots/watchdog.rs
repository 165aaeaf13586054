//! An outside service that the bots call.

use std::collections::BTreeSet;
use std::time::Duration;

use canary_alerts::Monitor;
use canary_insight::setup::DeliveryFailure;

use crate::world::{HostId, World};

/// It answers at once.
#[derive(Debug, Default)]
pub struct Watchdog {
    /// The time and the caller of each call that has arrived.
    pub calls: Vec<(Duration, HostId)>,
    /// The hosts that cannot connect to it.
    pub unrouted: BTreeSet<HostId>,
}

impl Watchdog {
    /// Lets a bot call, if it is its turn.
    pub(super) fn serve(&mut self, host: HostId, monitor: &mut Monitor, world: &World) {
        let Some(snapshot) = world.snapshot(host).filter(|_| !world.is_paused(host)) else {
            return;
        };
        if monitor.is_watchdog_due(1, &snapshot) {
            let failure = self.unrouted.contains(&host).then_some(DeliveryFailure::NoConnection);
            self.calls.extend(failure.is_none().then(|| (world.elapsed(), host)));
            monitor.record_watchdog_call(failure, &snapshot);
        }
    }
}
