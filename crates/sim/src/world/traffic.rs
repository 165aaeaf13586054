//! Counts the traffic within and between zones.

use super::{HostId, World};

/// The traffic of all bots together.
#[derive(Clone, Copy, Debug, Default)]
pub struct Traffic {
    /// Probes of all kinds.
    pub probes: u64,
    /// Requests on connections that stay open.
    pub calls: u64,
    /// Connections that were opened for those requests.
    pub connections: u64,
    /// The bytes of gossip in requests and answers.
    pub gossip_bytes: u64,
}

#[derive(Debug)]
pub(super) struct Counter {
    zone_of: fn(HostId) -> usize,
    within: Traffic,
    between: Traffic,
}

impl World {
    /// Returns the traffic within zones and between them while `run` runs the world.
    pub fn traffic_during(
        &mut self,
        zone_of: fn(HostId) -> usize,
        run: impl FnOnce(&mut Self),
    ) -> (Traffic, Traffic) {
        let (within, between) = Default::default();
        self.traffic = Some(Counter { zone_of, within, between });
        run(self);
        self.traffic.take().map(|counter| (counter.within, counter.between)).unwrap_or_default()
    }

    pub(super) fn count_traffic(
        &mut self,
        from: HostId,
        to: Option<HostId>,
        add: impl FnOnce(&mut Traffic),
    ) {
        let (Some(counter), Some(to)) = (&mut self.traffic, to) else { return };
        let is_within = (counter.zone_of)(from) == (counter.zone_of)(to);
        add(if is_within { &mut counter.within } else { &mut counter.between });
    }
}
