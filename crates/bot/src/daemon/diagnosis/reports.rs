//! Passes the latest report about a network to its readers.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use canary_core::{Time, Wall};
use canary_insight::{Assessment, Id, limits, pulse};
use canary_net::clock;
use tokio::sync::watch;

use crate::daemon::networks::Further;
use crate::daemon::silences::Maintenance;

/// A green report expires if the next one is this late.
const LATE_MAX: Duration = Duration::from_secs(5);

/// The latest report about the mesh of one bot. Clones read the same report.
#[derive(Clone, Debug)]
pub(crate) struct Explained {
    reports: watch::Receiver<Latest>,
    former: Arc<Mutex<Option<Former>>>,
    pub(crate) maintenance: Arc<Mutex<Maintenance>>,
    /// The further networks, each with its own reports if this host takes part in it.
    pub(crate) networks: Vec<(Further, Option<Explained>)>,
}

/// A report, and the planned pause until the next one.
#[derive(Debug)]
struct Latest {
    report: Arc<Assessment>,
    pulse: Arc<pulse::View>,
    pause: Duration,
}

impl Latest {
    /// The report as it holds at a later time.
    fn at(&self, now: Time) -> Arc<Assessment> {
        let age = now.since(self.report.now.time);
        if self.report.is_green && age > self.pause.max(limits::OBSERVE_INTERVAL) + LATE_MAX {
            return Arc::new(self.report.outdated(age));
        }
        Arc::clone(&self.report)
    }
}

/// The incidents that were open when the bot stopped, and when each began.
pub(super) type Former = BTreeMap<Id, Wall>;

impl Explained {
    /// The latest report. It is not green if the bot has stood still since.
    pub(crate) fn report(&self) -> Arc<Assessment> {
        self.reports.borrow().at(clock::now().time)
    }

    /// The latest breaks and facts of the pulse.
    pub(crate) fn pulse(&self) -> Arc<pulse::View> {
        Arc::clone(&self.reports.borrow().pulse)
    }

    /// Continues with the incidents that were open when the bot stopped.
    pub(crate) fn resume(&self, former: Former) {
        *canary_net::lock(&self.former) = Some(former);
    }
}

/// The side of an [`Explained`] that publishes its reports.
pub(super) struct Reports {
    sender: watch::Sender<Latest>,
    former: Arc<Mutex<Option<Former>>>,
}

impl Reports {
    pub(super) fn new(
        first: Assessment,
        maintenance: &Arc<Mutex<Maintenance>>,
    ) -> (Self, Explained) {
        let first =
            Latest { report: Arc::new(first), pulse: Arc::default(), pause: Duration::ZERO };
        let ((sender, reports), former) = (watch::channel(first), Arc::default());
        let maintenance = Arc::clone(maintenance);
        (
            Self { sender, former: Arc::clone(&former) },
            Explained { reports, former, maintenance, networks: Vec::new() },
        )
    }

    pub(super) fn take_former(&self) -> Option<Former> {
        canary_net::lock(&self.former).take()
    }

    /// The number of the latest break that was published.
    pub(super) fn latest_break(&self) -> u64 {
        self.sender.borrow().pulse.breaks.last().map_or(0, |last| last.number)
    }

    pub(super) fn publish(&self, report: Assessment, pulse: Arc<pulse::View>, pause: Duration) {
        self.sender.send_replace(Latest { report: Arc::new(report), pulse, pause });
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
                verdict: "All 2 nodes reach each other.".to_owned(),
                is_green: true,
                quoted: None,
                silence: None,
                waiting: Vec::new(),
                reach: Arc::default(),
                network: None,
                networks: Vec::new(),
                open: Vec::new(),
                closed: Vec::new(),
                events: Vec::new(),
                sight: canary_insight::Sight::default(),
                coverage: canary_insight::Coverage::default(),
            };
            let latest =
                Latest { report: Arc::new(report), pulse: Arc::default(), pause: secs(pause) };
            let report = latest.at(now.time + secs(age));
            assert_eq!(report.is_green, is_green, "{age} s after a pause of {pause} s");
            assert_eq!(report.verdict.contains("this bot was paused"), !is_green);
        }
    }
}
