//! Faults of hosts, and of the links between them.

use std::time::Duration;

use canary_core::{Core, Failure, NodeName, Now, Target};

use super::host::Starvation;
use super::{HostId, Link, World, set_or_remove};

impl World {
    /// The process ends without a goodbye. From now on, its port refuses connections.
    pub fn crash(&mut self, id: HostId) {
        self.hosts[id.0].end_run();
    }

    /// The host moves to another target; connections to the old one are refused.
    pub fn move_to(&mut self, id: HostId, target: Target) {
        let host = &mut self.hosts[id.0];
        // Another host may already listen there.
        if self.listening.get(&host.target) == Some(&id) {
            self.listening.remove(&host.target);
        }
        host.target = target;
    }

    /// The next process on the host has another name.
    pub fn rename(&mut self, id: HostId, name: NodeName) {
        self.hosts[id.0].name = name;
    }

    /// The process sends a goodbye and ends.
    pub fn leave(&mut self, id: HostId) {
        self.tell(id, Core::leave);
    }

    /// At one host, an operator removes another node that this host considers dead.
    pub fn remove(&mut self, at: HostId, removed: HostId) {
        let name = self.hosts[removed.0].name.clone();
        // If this host considers the node alive, nothing happens.
        self.tell(at, |core, now| _ = core.remove_node(&name, "an operator", now));
    }

    /// Calls the core of a host, if one runs, and carries out its outputs.
    pub fn tell(&mut self, id: HostId, call: impl FnOnce(&mut Core, Now)) {
        let now = self.now_of(id);
        if let Some(core) = &mut self.hosts[id.0].core {
            call(core, now);
        }
        self.drain(id);
    }

    /// Stops the process without ending it.
    pub fn pause(&mut self, id: HostId) {
        self.hosts[id.0].paused = true;
    }

    /// Lets the process run again. It receives at once what arrived in the meantime.
    pub fn resume(&mut self, id: HostId) {
        self.hosts[id.0].paused = false;
        self.thaw(id);
    }

    /// Lets the process run only for short periods, or freely again.
    pub fn starve(&mut self, id: HostId, starvation: Option<Starvation>) {
        self.hosts[id.0].starved = starvation;
        if starvation.is_none() {
            self.thaw(id);
        }
    }

    /// Changes the host's wall clock. The monotonic clock, on which bots decide, never changes.
    pub fn step_wall_clock(&mut self, id: HostId, millis: i64) {
        self.hosts[id.0].wall_ahead += millis;
    }

    /// Packets from one host to another are lost, or arrive again. A connection needs both
    /// directions.
    pub fn cut(&mut self, from: HostId, to: HostId, cut: bool) {
        if cut {
            self.cuts.insert((from, to))
        } else {
            self.cuts.remove(&(from, to))
        };
    }

    /// All packets between two hosts are lost for a time. Unlike with [`cut`](Self::cut), the
    /// kernel sends the first packet of a connection again, so a short break only delays a probe.
    pub fn interrupt(&mut self, a: HostId, b: HostId, duration: Duration) {
        self.breaks.insert((a.min(b), a.max(b)), self.now + duration);
    }

    /// Connections from one host to another are refused, or accepted again. The other direction
    /// does not change.
    pub fn refuse(&mut self, from: HostId, to: HostId, refuse: bool) {
        self.deny(from, to, refuse.then_some(Failure::Refused));
    }

    /// Connections from one host to another fail in this way, or work again. The other direction
    /// does not change.
    pub fn deny(&mut self, from: HostId, to: HostId, how: Option<Failure>) {
        set_or_remove(&mut self.denials, (from, to), how);
    }

    /// All connections to the host fail in this way, or work again.
    pub fn deny_inbound(&mut self, id: HostId, how: Option<Failure>) {
        self.hosts[id.0].inbound = how;
    }

    /// All connections that the host opens fail in this way, or work again.
    pub fn deny_outbound(&mut self, id: HostId, how: Option<Failure>) {
        self.hosts[id.0].outbound = how;
    }

    /// New connections to and from the host fail in this way, or work again. Gossip continues,
    /// because its connections are older.
    pub fn bar(&mut self, id: HostId, how: Option<Failure>) {
        self.hosts[id.0].barred = how;
    }

    /// Sets the link between two hosts; `None` restores the default.
    pub fn set_way(&mut self, a: HostId, b: HostId, link: Option<Link>) {
        set_or_remove(&mut self.ways, (a.min(b), a.max(b)), link);
    }

    /// Sets the link for all packets to and from the host; `None` restores the default.
    pub fn set_way_of(&mut self, id: HostId, link: Option<Link>) {
        self.hosts[id.0].way = link;
    }

    /// Packets from one host to another are lost if they have more bytes than this; `None` removes
    /// the limit.
    pub fn limit_packets(&mut self, from: HostId, to: HostId, bytes_max: Option<u16>) {
        set_or_remove(&mut self.limits, (from, to), bytes_max);
    }

    /// All packets to and from the host are lost, or arrive again.
    pub fn silence(&mut self, id: HostId, silent: bool) {
        self.hosts[id.0].silent = silent;
    }

    /// Puts a host on an island. Packets only travel within an island.
    pub fn put_on_island(&mut self, id: HostId, island: u32) {
        self.hosts[id.0].island = island;
    }

    /// Sets the default link.
    pub fn set_link(&mut self, link: Link) {
        self.link = link;
    }
}
