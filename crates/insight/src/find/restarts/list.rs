//! The list of the nodes that left for a restart or a reboot, and are expected back.
//!
//! Such a node marks the row that travels with its goodbye. The other bots list it in their own
//! rows and store the list, so that it is still missed after they have restarted, too.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use canary_core::{Instance, MemberView, NodeName, Reader, Row, Snapshot, Time, Topic, put_varint};

use crate::model::limits::{RESTART_WAIT, SETUP_LASTS_MIN};
use crate::read::goodbye::Goodbye;
use crate::read::removals::is_removed;

/// A node is missed for as long as a dead one is by default.
const MISSED_MAX: Duration = Duration::from_secs(7 * 24 * 3600);
/// The size of a list: over a hundred nodes. Those that left first are listed first.
const LIST_BYTES_MAX: usize = 4096;
/// How many lists of other bots are read at once. In a large mesh, nearly all are equal.
const LISTS_READ_MAX: usize = 16;
/// How long a bot lists a node as settled after another one has listed it as missed.
const DISPUTE_TIME: Duration = Duration::from_secs(120);
/// The most runs that a bot remembers. It is twice the largest mesh.
const KNOWN_MAX: usize = 10_000;

/// The runs of bots that ended with the intent to come back.
#[derive(Debug, Default)]
pub struct Restarts {
    runs: BTreeMap<Instance, Restart>,
    /// The position of the member whose list is read next.
    next_list: usize,
}

#[derive(Clone, Debug)]
pub(super) struct Restart {
    pub(super) run: Instance,
    pub(super) name: NodeName,
    /// The time that had passed since the goodbye at `noted_at`. A goodbye may be older than the
    /// clock of this bot.
    pub(super) away: Duration,
    noted_at: Time,
    /// Whether the node came back, or was removed.
    pub(super) is_settled: bool,
    /// When another bot last listed the run as missed.
    listed_at: Option<Time>,
}

impl Restart {
    pub(super) fn of_member(member: &MemberView, now: Time) -> Self {
        Self {
            run: member.record.instance,
            name: member.record.name.clone(),
            away: now.since(member.since),
            noted_at: now,
            is_settled: false,
            listed_at: None,
        }
    }

    pub(super) fn away(&self, now: Time) -> Duration {
        self.away.saturating_add(now.since(self.noted_at))
    }

    pub(super) fn pack(&self, out: &mut Vec<u8>, now: Time) {
        put_varint(out, self.run.0);
        put_varint(out, self.away(now).as_secs());
        out.push(self.is_settled.into());
        put_varint(out, self.name.as_str().len() as u64);
        out.extend(self.name.as_str().bytes());
    }

    /// Reads the runs of a list that was packed `age` ago, up to the first malformed one.
    fn unpack(packed: &[u8], age: Duration, now: Time) -> Vec<Self> {
        let mut reader = Reader(packed);
        std::iter::from_fn(|| Self::read(&mut reader, age, now)).collect()
    }

    pub(super) fn read(reader: &mut Reader<'_>, age: Duration, now: Time) -> Option<Self> {
        let run = Instance(reader.varint().ok()?);
        let away = Duration::from_secs(reader.varint().ok()?).saturating_add(age);
        let is_settled = reader.byte().ok()? != 0;
        let length = reader.varint().ok()?.try_into().ok()?;
        let name = std::str::from_utf8(reader.take(length).ok()?).ok()?.parse().ok()?;
        Some(Self { run, name, away, noted_at: now, is_settled, listed_at: None })
    }

    pub(super) fn of_row(row: &Row, now: Time) -> Vec<Self> {
        let entry = row.entry(Topic::Restarts, now);
        entry.map(|(packed, age)| Self::unpack(packed, age, now)).unwrap_or_default()
    }

    /// Whether the mesh shows that the node has run again, or that it is gone for good.
    fn has_ended(&self, restarted: &BTreeSet<NodeName>, snapshot: &Snapshot) -> bool {
        let Some(member) = snapshot.member(&self.name).filter(|member| member.known) else {
            return self.name == snapshot.me.name;
        };
        member.record.instance != self.run
            || is_removed(member, snapshot)
            || is_replaced(member, restarted, snapshot)
    }
}

/// Whether the host has come back under another name. A node that has `restarted` itself may only
/// have got its address.
fn is_replaced(gone: &MemberView, restarted: &BTreeSet<NodeName>, snapshot: &Snapshot) -> bool {
    let mut later = snapshot.present().filter(|other| other.since > gone.since);
    snapshot.dials(&gone.record)
        && later.any(|other| {
            other.record.target == gone.record.target && !restarted.contains(&other.record.name)
        })
}

impl Restarts {
    /// Continues with a stored list. The time in which this bot did not run does not count: its wall
    /// clock may be wrong, and all hosts may have been off.
    pub fn restore(&mut self, packed: &[u8], now: Time) {
        Restart::unpack(packed, Duration::ZERO, now).into_iter().for_each(|run| self.merge(run));
    }

    /// Reads goodbyes and the lists of other bots, and notes which nodes are back.
    pub fn observe(&mut self, snapshot: &Snapshot) {
        let now = snapshot.now.time;
        for member in snapshot.nodes().filter(|of| Goodbye::of(of, now) == Some(Goodbye::Restart)) {
            self.merge(Restart::of_member(member, now));
        }
        let mut rows: Vec<_> = snapshot.present().filter_map(|of| of.row.as_ref()).collect();
        self.next_list = (self.next_list + LISTS_READ_MAX) % rows.len().max(1);
        rows.rotate_left(self.next_list);
        for row in rows.into_iter().take(LISTS_READ_MAX) {
            for listed in Restart::of_row(row, now) {
                self.merge(Restart { listed_at: (!listed.is_settled).then_some(now), ..listed });
            }
        }
        self.runs.retain(|_, restart| restart.away(now) < MISSED_MAX);
        if self.runs.values().any(|restart| !restart.is_settled) {
            let restarted = self.runs.values().map(|restart| restart.name.clone()).collect();
            for restart in self.runs.values_mut().filter(|restart| !restart.is_settled) {
                restart.is_settled = restart.has_ended(&restarted, snapshot);
            }
        }
    }

    /// Whether a stopped run needs no more watching: it's listed here, back, or gone for good.
    pub(super) fn knows_outcome(&self, stopped: &Restart, snapshot: &Snapshot) -> bool {
        self.runs.contains_key(&stopped.run) || stopped.has_ended(&BTreeSet::new(), snapshot)
    }

    pub(super) fn merge(&mut self, other: Restart) {
        if let Some(own) = self.runs.get_mut(&other.run) {
            own.is_settled |= other.is_settled;
            own.listed_at = own.listed_at.max(other.listed_at);
            // A bot that has restarted does not know how long it was off.
            if other.away > own.away(other.noted_at).saturating_add(SETUP_LASTS_MIN) {
                (own.away, own.noted_at) = (other.away, other.noted_at);
            }
            return;
        }
        if self.runs.len() >= KNOWN_MAX {
            self.runs.retain(|_, restart| !restart.is_settled);
        }
        if self.runs.len() < KNOWN_MAX {
            self.runs.insert(other.run, other);
        }
    }

    /// For how long a node has been away, if it's expected.
    pub fn away_for(&self, name: &NodeName, now: Time) -> Option<Duration> {
        let runs = self.runs.values().filter(|run| run.name == *name && !run.is_settled);
        runs.map(|run| run.away(now)).min()
    }

    /// Stops expecting a node. Returns whether it was expected.
    pub fn forget(&mut self, name: &NodeName) -> bool {
        let mut was_expected = false;
        for restart in self.runs.values_mut().filter(|restart| restart.name == *name) {
            was_expected |= !std::mem::replace(&mut restart.is_settled, true);
        }
        was_expected
    }

    /// The runs that this bot publishes and stores.
    fn listed(&self, now: Time) -> Vec<&Restart> {
        let mut listed: Vec<_> = self.runs.values().collect();
        listed.retain(|run| {
            !run.is_settled || run.listed_at.is_some_and(|at| now.since(at) < DISPUTE_TIME)
        });
        listed.sort_by_key(|restart| Reverse(restart.away(now)));
        listed
    }

    /// A value that changes when the list must be published and stored again: with its runs, and
    /// with each minute of the wait for one.
    pub fn version(&self, now: Time) -> Vec<(Instance, bool, u64)> {
        let mut version = Vec::new();
        for restart in self.listed(now) {
            let minutes = restart.away(now).min(RESTART_WAIT).as_secs() / 60;
            version.push((restart.run, restart.is_settled, minutes));
        }
        version
    }

    /// The list for a row and for the disk.
    pub fn pack(&self, now: Time) -> Vec<u8> {
        let mut packed = Vec::new();
        for restart in self.listed(now) {
            if packed.len() < LIST_BYTES_MAX {
                restart.pack(&mut packed, now);
            }
        }
        packed
    }
}
