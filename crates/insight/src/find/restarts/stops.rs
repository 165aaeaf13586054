//! Watches the hosts of stopped bots, to tell a forgotten bot from a host that's gone.
//!
//! A host that keeps refusing connections is still up, so its bot joins the [`Restarts`] when the
//! wait is nearly over. Any other host was switched off or scaled away. Each bot watches by itself,
//! so one that's cut off can't talk the others out of the warning.

use std::collections::BTreeMap;
use std::time::Duration;

use canary_core::{Instance, NodeName, Reader, Snapshot, Target, Time, put_varint};

use super::list::{Restart, Restarts};
use crate::model::limits::{RESTART_WAIT, SETUP_LASTS_MIN};
use crate::read::goodbye::Goodbye;
use crate::read::removals::removed_runs;
use crate::types::incident::packed;

/// The pause between two connections to one host.
pub const KNOCK_INTERVAL: Duration = Duration::from_secs(30);
/// A host is gone once so many connections in a row weren't refused. Fewer may be packet loss.
const MISSES_MAX: u8 = 3;
/// Only a goodbye this recent starts a watch. It's less than the shortest watch, so none repeats.
const NOTICED_WITHIN: Duration = Duration::from_secs(45);
/// Each watched host costs a connection. The list of restarts has no room for more anyway.
const WATCHED_MAX: usize = 128;

/// The stopped bots whose hosts may still be up.
#[derive(Debug, Default)]
pub struct Stops(BTreeMap<Instance, Stop>);

#[derive(Debug)]
struct Stop {
    run: Restart,
    target: Target,
    /// How many of the latest connections weren't refused. `None` before the first.
    misses: Option<u8>,
}

impl Stops {
    /// Reads goodbyes, and hands the bots that are about to be overdue to `restarts`.
    pub fn observe(&mut self, snapshot: &Snapshot, restarts: &mut Restarts) {
        let now = snapshot.now.time;
        for member in snapshot.nodes().filter(|of| Goodbye::of(of, now) == Some(Goodbye::Stop)) {
            let is_new = now.since(member.since) < NOTICED_WITHIN;
            let may_dial = member.proven && snapshot.dials(&member.record);
            if is_new && may_dial && self.0.len() < WATCHED_MAX {
                self.0.entry(member.record.instance).or_insert_with(|| Stop {
                    run: Restart::of_member(member, now),
                    target: member.record.target.clone(),
                    misses: None,
                });
            }
        }
        if self.0.is_empty() {
            return;
        }
        for removed in removed_runs(snapshot) {
            self.0.remove(&removed);
        }
        self.0.retain(|_, stop| !restarts.knows_outcome(&stop.run, snapshot));
        for stop in self.0.values().filter(|stop| stop.misses == Some(0)) {
            if stop.run.away(now) >= RESTART_WAIT - SETUP_LASTS_MIN {
                restarts.merge(stop.run.clone());
            }
        }
    }

    /// The addresses to connect to, once in each [`KNOCK_INTERVAL`].
    pub fn targets(&self) -> Vec<(Instance, Target)> {
        self.0.iter().map(|(run, stop)| (*run, stop.target.clone())).collect()
    }

    /// Records how a connection to one of the [`Self::targets`] ended.
    pub fn record_knock(&mut self, run: Instance, is_refused: bool) {
        let Some(stop) = self.0.get_mut(&run) else { return };
        stop.misses = Some(if is_refused { 0 } else { stop.misses.unwrap_or_default() + 1 });
        if stop.misses >= Some(MISSES_MAX) {
            self.0.remove(&run);
        }
    }

    /// Stops watching a node. `restarts` tells any bot that misses it later. Returns whether it was
    /// watched.
    pub fn forget(&mut self, name: &NodeName, restarts: &mut Restarts) -> bool {
        let own = Vec::from_iter(self.0.values().filter(|stop| stop.run.name == *name));
        for stop in &own {
            let mut run = stop.run.clone();
            run.is_settled = true;
            restarts.merge(run);
        }
        let was_watched = !own.is_empty();
        self.0.retain(|_, stop| stop.run.name != *name);
        was_watched
    }

    /// A value that changes when the list must be stored again: with its runs, and with each minute.
    pub fn version(&self, now: Time) -> Vec<(Instance, u64)> {
        self.0.iter().map(|(run, stop)| (*run, stop.run.away(now).as_secs() / 60)).collect()
    }

    /// The list for the disk.
    pub fn pack(&self, now: Time) -> Vec<u8> {
        let mut out = Vec::new();
        for Stop { run, target, .. } in self.0.values() {
            run.pack(&mut out, now);
            packed::put_text(&mut out, target.host());
            put_varint(&mut out, target.port().into());
        }
        out
    }

    /// Continues with a stored list. The time in which this bot didn't run doesn't count.
    pub fn restore(&mut self, stored: &[u8], now: Time) {
        let mut reader = Reader(stored);
        let stops = std::iter::from_fn(|| Stop::read(&mut reader, now)).take(WATCHED_MAX);
        self.0.extend(stops.map(|stop| (stop.run.run, stop)));
    }
}

impl Stop {
    fn read(reader: &mut Reader<'_>, now: Time) -> Option<Self> {
        let run = Restart::read(reader, Duration::ZERO, now)?;
        let host = packed::read_text(reader)?;
        let port = reader.varint().ok()?.try_into().ok()?;
        Some(Self { run, target: Target::new(host, port).ok()?, misses: None })
    }
}
