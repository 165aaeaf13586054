//! Passes the latest report about a network to its readers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use canary_core::{Time, Wall};
use canary_insight::{Assessment, Id, NetworkView, Observation, limits, pulse};
use canary_net::clock;
use tokio::sync::watch;

use super::driver::Driver;

/// A green report expires if the next one is this late.
const LATE_MAX: Duration = Duration::from_secs(5);

/// The latest report about one network of a bot. Clones read the same report.
#[derive(Clone, Debug)]
pub struct Explained {
    pub(crate) driver: Arc<Driver>,
    latest: watch::Receiver<Latest>,
    /// `None` for the main network.
    network: Option<String>,
}

/// An observation, and the planned time from its begin until the next one. A time in which the bot
/// stood still is not part of that.
#[derive(Debug)]
pub(super) struct Latest {
    pub(super) observation: Observation,
    pub(super) pause: Duration,
}

impl Latest {
    fn view(&self, network: Option<&str>) -> &NetworkView {
        let additional = network.and_then(|name| self.observation.additional.get(name));
        additional.unwrap_or(&self.observation.main)
    }

    /// The report about a network as it holds at a later time.
    fn at(&self, network: Option<&str>, now: Time) -> Arc<Assessment> {
        let report = &self.view(network).assessment;
        let age = now.since(report.now.time);
        if report.is_green && age > self.pause.max(limits::OBSERVE_INTERVAL) + LATE_MAX {
            return Arc::new(report.outdated(age));
        }
        Arc::clone(report)
    }
}

impl Explained {
    /// The report about the main network.
    pub(super) fn new(driver: Arc<Driver>, latest: watch::Receiver<Latest>) -> Self {
        Self { driver, latest, network: None }
    }

    /// The report about an additional network in which this host takes part.
    pub(crate) fn of_network(&self, name: &str) -> Self {
        Self { network: Some(name.to_owned()), ..self.clone() }
    }

    /// The latest report. It is not green if the bot has stood still since.
    pub fn report(&self) -> Arc<Assessment> {
        self.latest.borrow().at(self.network.as_deref(), clock::now().time)
    }

    /// The latest breaks and facts of the pulse.
    pub(crate) fn pulse(&self) -> Arc<pulse::View> {
        Arc::clone(&self.latest.borrow().view(self.network.as_deref()).pulse)
    }

    /// Continues with the incidents that were open when the bot stopped, and when each began.
    pub(crate) fn resume(&self, open: BTreeMap<Id, Wall>) {
        self.driver.call(|monitor, main| monitor.resume(self.network.as_deref(), open, main.now));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_green_verdict_expires_if_the_next_one_is_late() {
        let (now, secs) = (clock::now(), Duration::from_secs);
        for (pause, age, is_green) in
            [(0, 5, true), (0, 20, false), (30, 34, true), (30, 36, false)]
        {
            let report = Assessment {
                now,
                verdict: "All 2 nodes can reach each other.".to_owned(),
                is_green: true,
                quoted: None,
                silence: None,
                waiting: Vec::new(),
                dependent_checks: Vec::new(),
                reach: Arc::default(),
                network: None,
                networks: Vec::new(),
                open: Vec::new(),
                closed: Vec::new(),
                events: Vec::new(),
                sight: canary_insight::Sight::default(),
                coverage: canary_insight::Coverage::default(),
            };
            let main = NetworkView { assessment: Arc::new(report), pulse: Arc::default() };
            let observation = Observation { main, additional: BTreeMap::new() };
            let report = Latest { observation, pause: secs(pause) }.at(None, now.time + secs(age));
            assert_eq!(report.is_green, is_green, "{age} s after a pause of {pause} s");
            assert_eq!(report.verdict.contains("This bot was paused"), !is_green);
        }
    }
}
