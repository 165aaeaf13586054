//! A data directory. It has the files of the monitor, and the two things that the next run reads
//! from the history: the members, and the open incidents.

use std::collections::BTreeMap;
use std::time::Duration;

use canary_alerts::{Monitor, Receiver};
use canary_core::{MemberList, Now, Snapshot, Wall};
use canary_history::Members;
use canary_insight::{Assessment, Id};

/// After a longer stop, the daemon does not resume incidents.
const RESTART_MAX: Duration = Duration::from_secs(600);
/// A run that is shorter may not have found the incidents of the run before it again.
const FOUND_AGAIN_WITHIN: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
pub(super) struct DataDirectory {
    pub(super) files: BTreeMap<String, String>,
    /// The removed receivers that still have alerts to end, each with the index of its pager.
    pub(super) former: Vec<(usize, Receiver)>,
    /// By the name of the network, which is `None` for the main one.
    histories: BTreeMap<Option<String>, History>,
}

#[derive(Debug)]
struct History {
    members: Members,
    /// Each with its begin.
    open: BTreeMap<Id, Wall>,
}

impl DataDirectory {
    /// The members of a network, for a bot that starts now.
    pub(super) fn members(&self, network: Option<&str>, now: Wall) -> Option<MemberList> {
        let history = self.histories.get(&network.map(str::to_owned))?;
        Some(history.members.clone().aged(now))
    }

    pub(super) fn restore(&self, monitor: &mut Monitor, now: Now) {
        for name in monitor.files() {
            if let Some(text) = self.files.get(&name) {
                monitor.restore(&name, text, now);
            }
        }
        for (network, history) in &self.histories {
            if now.wall.since(history.members.at) <= RESTART_MAX {
                monitor.resume(network.as_deref(), history.open.clone(), now);
            }
        }
    }

    /// Stores the state of one network of a bot that has run for so long.
    pub(super) fn record(
        &mut self,
        network: Option<&str>,
        snapshot: &Snapshot,
        assessment: &Assessment,
        uptime: Duration,
    ) {
        let network = network.map(str::to_owned);
        let before = self.histories.remove(&network).filter(|_| uptime < FOUND_AGAIN_WITHIN);
        let mut open = before.map(|before| before.open).unwrap_or_default();
        open.retain(|id, _| assessment.closed.iter().all(|closed| closed.id != *id));
        open.extend(assessment.open.iter().map(|incident| (incident.id, incident.since)));
        let by = snapshot.me.name.clone();
        let members = Members { at: snapshot.now.wall, by, list: snapshot.member_list() };
        self.histories.insert(network, History { members, open });
    }
}
