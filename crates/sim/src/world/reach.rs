//! Rules, and the firewalls that enforce them.

use std::time::Duration;

use canary_core::reach::Rules;
use canary_core::{ConnectId, Failure, Target};

use super::input::Input;
use super::{HostId, World};

/// How long a real bot waits for a bare connection.
const TIMEOUT: Duration = Duration::from_secs(5);

impl World {
    /// Sets the rules of the bots that start from now on. Their mesh has a token.
    pub fn set_rules(&mut self, rules: Rules) {
        self.rules = rules;
    }

    /// Puts in a firewall that drops all connections which these rules do not require, or removes
    /// it. Answers pass.
    pub fn set_firewall(&mut self, rules: Option<Rules>) {
        self.firewall = rules;
    }

    /// How many probes and calls the firewall has dropped, apart from requests to join.
    pub fn dropped_by_firewall(&self) -> u64 {
        self.dropped_by_firewall
    }

    /// Whether the firewall drops the connections from one host to another.
    pub(super) fn is_walled_off(&self, from: HostId, to: HostId) -> bool {
        let record = |id: HostId| self.hosts[id.0].record();
        self.firewall.as_ref().is_some_and(|rules| !rules.requires(&record(from), &record(to)))
    }

    /// Counts a probe or a call to a target, if the firewall drops it.
    pub(super) fn count_dropped(&mut self, from: HostId, to: Option<HostId>) {
        self.dropped_by_firewall += u64::from(to.is_some_and(|to| self.is_walled_off(from, to)));
    }

    /// Tries a bare connection. Every port of a host is as open as its mesh port.
    pub(super) fn try_port(&mut self, from: HostId, id: ConnectId, target: &Target) {
        let to = self.listening.iter().find(|(of, _)| of.host() == target.host());
        let failure = match to {
            Some((_, to)) if self.linked(from, *to) => self.denied(from, *to),
            _ => Some(Failure::Timeout),
        };
        let taken = if failure == Some(Failure::Timeout) { TIMEOUT } else { self.link.delay * 2 };
        self.schedule(self.now + taken, from, Input::Connect { id, is_open: failure.is_none() });
    }
}
