//! The load of the bots, and whether they are calm again after a disturbance.

use std::time::Duration;

use canary_core::Config;

use super::Stage;

/// How long after a disturbance the load is the same as before.
const CALM_AFTER: Duration = Duration::from_secs(60);
/// How long the load is measured. Each pair is measured several times.
const MEASURED: Duration = Duration::from_secs(10);
/// The most requests, as a multiple of the digests that a bot sends at rest. Rows that a digest
/// lacks take further requests.
const REQUESTS_MAX: f64 = 2.0;
/// To simulate a larger mesh for another minute takes too long.
const NODES_MAX: usize = 100;

/// The load of an average bot in a second.
#[derive(Clone, Copy, Debug)]
pub struct Load {
    /// The seconds of CPU time that it needs.
    pub cpu: f64,
    /// The requests that it sends, without probes.
    pub requests: f64,
    /// The probes that it sends.
    pub probes: f64,
}

impl Stage {
    /// Runs the simulation for a while, and returns the load in this time.
    pub fn load(&mut self) -> Load {
        self.load_during(MEASURED)
    }

    /// The same for a time in which each bot publishes its whole row. In a large mesh, the load of
    /// a shorter time depends on how many rows fall into it.
    pub(crate) fn average_load(&mut self) -> Load {
        self.load_during(self.world.publish_interval().max(MEASURED))
    }

    fn load_during(&mut self, time: Duration) -> Load {
        let before = (self.world.cpu_used(), self.world.requests_sent(), self.world.probes_sent());
        self.run(time);
        let bot_seconds = time.as_secs_f64() * self.world.running().count().max(1) as f64;
        Load {
            cpu: (self.world.cpu_used() - before.0).as_secs_f64() / bot_seconds,
            requests: (self.world.requests_sent() - before.1) as f64 / bot_seconds,
            probes: (self.world.probes_sent() - before.2) as f64 / bot_seconds,
        }
    }

    /// Runs the simulation until a minute after the latest action of the scenario.
    pub(crate) fn calm_down(&mut self) {
        let latest = self.script.last().map_or(Duration::ZERO, |(at, _)| *at);
        self.run((latest + CALM_AFTER).saturating_sub(self.world.elapsed()));
    }

    /// Checks that bots do not keep each other busy after the end of all disturbances. If packets
    /// are always lost, bots have changes to report all the time.
    pub(super) fn check_calm(&mut self) {
        let free = self.world.running().all(|id| self.world.runs_freely(id));
        let is_disturbed = !free || !self.pausing.is_empty() || self.setup.loss > 0.0;
        if is_disturbed || self.world.len() > NODES_MAX {
            return;
        }
        self.calm_down();
        let load = self.load();
        let config = Config::default();
        let at_rest = config.gossip_fanout as f64 / config.gossip_interval.as_secs_f64();
        let promise = "requests per bot a minute after the last disturbance";
        self.found_number(promise, load.requests, at_rest * REQUESTS_MAX, "a second");
    }
}
