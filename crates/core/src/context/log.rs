//! Writes the log: one line for each event, no matter how many bots, pairs or attempts show it.
//!
//! Changes of one kind are collected for a moment, so that a partition is one line and not one for
//! each node behind it. Repeated events are logged once a minute, with the number of lines left
//! out.

use std::collections::BTreeMap;
use std::time::Duration;

use tracing::{debug, error, info, warn};

use super::{Context, PartnerRows, ROWS_READ_MAX};
use crate::context::log_throttle::LogThrottle;
use crate::context::members::Slot;
use crate::context::per_member::PerMember;
use crate::identity::{NodeName, Record, Target};
use crate::row::cell::{Failure, State};
use crate::row::section::failure_detail::FailureDetail;
use crate::util::time::{Moment, Time};

/// How long a change waits for others of its kind. Every further change starts the wait again, up
/// to the second value in all.
const GATHER: (Duration, Duration) = (Duration::from_millis(1500), Duration::from_secs(5));
/// Up to this many changes of one kind get a line each.
const LINES_MAX: usize = 3;
/// How many names a line contains if it stands for many changes.
const NAMES_MAX: usize = 8;
/// How many changes of one kind are kept until they are logged. Additional ones are counted.
const GATHERED_MAX: usize = 64;
/// How often this bot checks whether others reach it, and whether its clock agrees with theirs.
const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// Offset of this host's clock in milliseconds above which it is logged, and the pause until it is
/// logged again.
const CLOCK: (u64, Duration) = (5000, Duration::from_secs(3600));

/// The kinds of changes, in the order in which they are logged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Topic {
    Dead,
    Back,
    Unreached,
    Reached,
    LargeLost,
    LargeArrive,
}

/// Changes of one kind that are collected before they are logged.
#[derive(Debug)]
struct PendingChanges {
    first_at: Time,
    latest_at: Time,
    changes: Vec<Change>,
    more: usize,
}

#[derive(Debug)]
struct Change {
    name: NodeName,
    target: Target,
    kind: Option<Failure>,
    detail: Option<FailureDetail>,
    lasted: Duration,
}

/// Changes that wait to be logged, and when repeated events may be logged again.
#[derive(Debug)]
pub(crate) struct Log {
    gathered: BTreeMap<Topic, PendingChanges>,
    names_claimed: LogThrottle,
    joiners: LogThrottle,
    other_meshes: LogThrottle,
    unknown_nodes: LogThrottle,
    stalls: LogThrottle,
    looked_at: Time,
    /// Since when all others have failed to reach this bot, and whether that was logged.
    unreached: Option<(Time, bool)>,
    clock_again: Time,
    /// Since when probes to each member have been failing, once the log has a message about it.
    failing_since: PerMember<Option<Time>>,
}

impl Log {
    pub(crate) fn new(started: Time) -> Self {
        Self {
            gathered: BTreeMap::new(),
            names_claimed: LogThrottle::default(),
            joiners: LogThrottle::default(),
            other_meshes: LogThrottle::default(),
            unknown_nodes: LogThrottle::default(),
            stalls: LogThrottle::default(),
            looked_at: started,
            unreached: None,
            clock_again: started,
            failing_since: PerMember::default(),
        }
    }

    /// Logs that a node claims the name of a living one.
    pub(crate) fn name_claimed(&mut self, claimant: &Record, held_at: &Target, now: Moment) {
        if let Some(left_out) = self.names_claimed.allows(now.time) {
            let (name, target) = (&claimant.name, &claimant.target);
            warn!(
                %name, %target, %held_at, left_out,
                "refused a node whose name is already in use; give it a different name"
            );
        }
    }

    /// Whether a stall is recorded as an event. An overloaded host has several a second.
    pub(crate) fn may_tell_stall(&mut self, now: Moment) -> bool {
        self.stalls.allows(now.time).is_some()
    }

    /// Logs that a joiner does not answer at its target.
    pub(crate) fn joiner_unreachable(&mut self, joiner: &Record, why: &str, now: Moment) {
        if let Some(left_out) = self.joiners.allows(now.time) {
            let (node, target) = (&joiner.name, &joiner.target);
            warn!(
                %node, %target, why, left_out,
                "a node is trying to join, but isn't reachable at its address"
            );
        }
    }

    /// Logs that a joiner belongs to another mesh.
    pub(crate) fn other_mesh(&mut self, joiner: &Record, now: Moment) {
        if let Some(left_out) = self.other_meshes.allows(now.time) {
            let (node, target, mesh) = (&joiner.name, &joiner.target, joiner.mesh.as_str());
            warn!(
                %node, %target, mesh, left_out,
                "a node from a different mesh is trying to join and was refused; compare \
                 --mesh-name on both"
            );
        }
    }

    fn gather(&mut self, topic: Topic, change: Change, now: Moment) {
        let fresh = || PendingChanges {
            first_at: now.time,
            latest_at: now.time,
            changes: Vec::new(),
            more: 0,
        };
        let gathered = self.gathered.entry(topic).or_insert_with(fresh);
        gathered.latest_at = now.time;
        // A node that dies and comes back repeatedly counts once.
        if let Some(before) = gathered.changes.iter_mut().find(|before| before.name == change.name)
        {
            *before = change;
        } else if gathered.changes.len() < GATHERED_MAX {
            gathered.changes.push(change);
        } else {
            gathered.more += 1;
        }
    }
}

/// The meaning of a note, as text for the log.
fn meaning(detail: FailureDetail) -> Option<&'static str> {
    match detail {
        FailureDetail::Accepted => Some("the host accepts connections, but its bot is hung"),
        FailureDetail::Gateway => Some("the proxy responds, but the bot behind it is down"),
        FailureDetail::Exhausted => Some("this host is out of file descriptors, ports or memory"),
        FailureDetail::Intermittent | FailureDetail::LargeLost(_) => None,
    }
}

impl Context {
    fn gather(&mut self, slot: Slot, topic: Topic, kind: Option<Failure>, lasted: Duration) {
        if let Some(member) = self.members.get(slot) {
            let change = Change {
                name: member.record.name.clone(),
                target: member.record.target.clone(),
                kind,
                detail: member.pair.note().filter(|_| kind.is_some()),
                lasted,
            };
            self.log.gather(topic, change, self.now);
        }
    }

    /// Reports that a node is dead. A node that never answered is not reported.
    pub(crate) fn report_death(&mut self, slot: Slot) {
        let Some(member) = self.members.get(slot).filter(|member| member.known) else {
            return;
        };
        let refused = member.liveness.failed_attempts().is_some_and(|attempts| attempts.refused);
        let kind = if refused {
            Failure::Refused
        } else {
            member.pair.main().latest_failure().unwrap_or(Failure::Timeout)
        };
        let silence = member.liveness.unheard(self.now);
        self.gather(slot, Topic::Dead, Some(kind), silence);
    }

    /// Reports that a node is back which was dead or had left. `gone` is how long it was away.
    pub(crate) fn report_return(&mut self, slot: Slot, gone: Duration) {
        self.gather(slot, Topic::Back, None, gone);
    }

    /// Reports a node that others reach and this bot never did.
    pub(crate) fn report_vouched(&mut self, slot: Slot) {
        let now = self.now;
        let Some(member) = self.members.get(slot) else {
            return;
        };
        let since = member.pair.failing_since().unwrap_or(now.time);
        *self.log.failing_since.get_mut(slot) = Some(since);
        let (kind, lasted) = (member.pair.main().latest_failure(), now.time.since(since));
        self.gather(slot, Topic::Unreached, kind, lasted);
    }

    /// Handles a new result of the pair to a node. Reports the second failure in a row, and the
    /// success that ends the failures.
    pub(crate) fn report_path(&mut self, slot: Slot) {
        let now = self.now;
        let Some(member) = self.members.get(slot) else {
            return;
        };
        let failed_again =
            member.pair.failed_again().then(|| member.pair.failing_since()).flatten();
        match (self.log.failing_since.get(slot), failed_again) {
            (None, Some(since)) if member.is_present() => {
                let (kind, lasted, known) =
                    (member.pair.main().latest_failure(), now.time.since(since), member.known);
                *self.log.failing_since.get_mut(slot) = Some(since);
                if known {
                    self.gather(slot, Topic::Unreached, kind, lasted);
                } else if let Some(left_out) = self.log.unknown_nodes.allows(now.time) {
                    let (node, target) = (&member.record.name, &member.record.target);
                    let kind = kind.map_or("none", Failure::as_str);
                    warn!(
                        %node, %target, kind, left_out,
                        "a node that others know has never responded to this bot"
                    );
                }
            }
            (Some(since), None) if member.pair.failing_since().is_none() => {
                *self.log.failing_since.get_mut(slot) = None;
                let (lasted, there) = (now.time.since(since), member.is_present());
                if there {
                    self.gather(slot, Topic::Reached, None, lasted);
                }
            }
            _ => {}
        }
    }

    /// Reports that large packets to a node are lost, or arrive again.
    pub(crate) fn report_large(&mut self, slot: Slot, is_lost: bool) {
        let topic = if is_lost { Topic::LargeLost } else { Topic::LargeArrive };
        self.gather(slot, topic, None, Duration::ZERO);
    }

    /// Logs the collected changes that are due. Runs once a second.
    pub(crate) fn report(&mut self, rows: &PartnerRows) {
        let now = self.now;
        let due = |gathered: &PendingChanges| {
            now.time.since(gathered.latest_at) >= GATHER.0
                || now.time.since(gathered.first_at) >= GATHER.1
        };
        let topics: Vec<_> = self
            .log
            .gathered
            .iter()
            .filter(|(_, gathered)| due(gathered))
            .map(|(topic, _)| *topic)
            .collect();
        for topic in topics {
            if let Some(gathered) = self.log.gathered.remove(&topic) {
                self.log(topic, &gathered, rows);
            }
        }
        if now.time.since(self.log.looked_at) >= POLL_INTERVAL {
            self.log.looked_at = now.time;
            self.report_unreached(rows);
            self.report_clock(rows);
        }
    }

    fn log(&self, topic: Topic, gathered: &PendingChanges, rows: &PartnerRows) {
        let count = gathered.changes.len() + gathered.more;
        if count <= LINES_MAX {
            return gathered.changes.iter().for_each(|change| log_one(topic, change, rows));
        }
        let names: Vec<_> =
            gathered.changes.iter().take(NAMES_MAX).map(|change| change.name.as_str()).collect();
        let (names, known) =
            (names.join(" "), self.members.others().filter(|(_, member)| member.known).count());
        match topic {
            Topic::Dead => warn!(
                nodes = count,
                known,
                names,
                "many nodes are dead at once; either the network is partitioned or this host is \
                 cut off"
            ),
            Topic::Back => info!(nodes = count, known, names, "nodes are back"),
            Topic::Unreached => warn!(
                nodes = count,
                known,
                names,
                "this bot cannot reach many nodes; either its outbound traffic is failing or the \
                 network is partitioned"
            ),
            Topic::Reached => info!(nodes = count, known, names, "this bot can reach nodes again"),
            Topic::LargeLost => warn!(
                nodes = count,
                known,
                names,
                "large packets to many nodes are being lost, but small ones get through; check the \
                 MTU along the paths"
            ),
            Topic::LargeArrive => {
                info!(nodes = count, known, names, "large packets are reaching these nodes again");
            }
        }
        for change in &gathered.changes {
            debug!(
                node = %change.name, target = %change.target,
                kind = change.kind.map(Failure::as_str), ?topic,
                "one of many affected nodes"
            );
        }
    }

    /// Logs that all others fail to reach this bot while it reaches them. The fault is then near
    /// this bot.
    fn report_unreached(&mut self, rows: &PartnerRows) {
        let now = self.now;
        let me = self.record().clone();
        // Stop at the first row that shows a success. Searching every row each time would cost more
        // than all gossip.
        let failures: Option<Vec<_>> = rows
            .iter()
            .take(ROWS_READ_MAX)
            .filter_map(|(_, row)| row.cell_of(&me.name))
            .map(|cell| match cell.state {
                State::Failed(kind) => Some(kind),
                State::Ok { .. } | State::Unknown => None,
            })
            .collect();
        let failures = failures.unwrap_or_default();
        let unreached = failures.len() >= 2 && !self.local_health.is_isolated();
        match (&mut self.log.unreached, unreached) {
            (None, true) => self.log.unreached = Some((now.time, false)),
            (Some((_, logged)), true) if !*logged => {
                *logged = true;
                let (others, kind) = (failures.len(), failures.first().map(|kind| kind.as_str()));
                warn!(
                    address = %me.target, others, kind,
                    "no other node can reach this bot; check its firewall and its address"
                );
            }
            (Some((since, logged)), false) => {
                if *logged {
                    info!(
                        failed_for = shown(now.time.since(*since)),
                        "other nodes can reach this bot again"
                    );
                }
                self.log.unreached = None;
            }
            _ => {}
        }
    }

    /// Logs that this host's clock is far from those of the others. Samples carry the time of their
    /// source, so a wrong clock misleads readers.
    fn report_clock(&mut self, rows: &PartnerRows) {
        let now = self.now;
        if now.time < self.log.clock_again {
            return;
        }
        let mut offsets: Vec<_> =
            rows.iter().map(|(_, row)| row.clock_offset_millis(now.read())).collect();
        if offsets.len() < 2 {
            return;
        }
        // Include our own clock: of three clocks the median is right, and that may be ours.
        offsets.push(0);
        offsets.sort_unstable();
        let median = offsets[offsets.len() / 2];
        if median.unsigned_abs() > CLOCK.0 {
            self.log.clock_again = now.time + CLOCK.1;
            let direction = if median > 0 { "behind" } else { "ahead of" };
            let seconds = median.unsigned_abs() / 1000;
            error!(
                seconds,
                direction,
                "this host's clock is far off from the other nodes'; correct it, or its samples \
                 will have wrong timestamps"
            );
        }
    }
}

fn log_one(topic: Topic, change: &Change, rows: &PartnerRows) {
    let (node, target, lasted) = (&change.name, &change.target, shown(change.lasted));
    let (kind, found) = (change.kind.map(Failure::as_str), change.detail.and_then(meaning));
    match topic {
        Topic::Dead => {
            warn!(%node, %target, kind, found, silent_for = lasted, "a node is dead");
        }
        Topic::Back => info!(%node, %target, gone_for = lasted, "a node is back"),
        Topic::Reached => {
            info!(%node, %target, failed_for = lasted, "this bot can reach a node again");
        }
        Topic::LargeLost => {
            warn!(
                %node, %target,
                "large packets to a node are being lost, but small ones get through; check the MTU \
                 along the path"
            );
        }
        Topic::LargeArrive => {
            info!(%node, %target, "large packets are reaching a node again");
        }
        Topic::Unreached => {
            let (reached_by, asked) = reached_by(node, rows);
            warn!(%node, %target, kind, found, failing_for = lasted, reached_by, others = asked, "this bot cannot reach a node");
        }
    }
}

/// How many others reach a node according to their rows, and how many have a result for it at
/// all.
fn reached_by(node: &NodeName, rows: &PartnerRows) -> (usize, usize) {
    let rows = rows.iter().filter(|(record, _)| record.name != *node);
    let cells = rows.take(ROWS_READ_MAX).filter_map(|(_, row)| row.cell_of(node));
    cells.fold((0, 0), |(reached, asked), cell| match cell.state {
        State::Ok { .. } => (reached + 1, asked + 1),
        State::Failed(_) => (reached, asked + 1),
        State::Unknown => (reached, asked),
    })
}

/// Formats a duration for people, to a tenth of a second.
fn shown(duration: Duration) -> String {
    format!("{:.1}s", duration.as_secs_f64())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn a_node_that_dies_repeatedly_is_counted_once() {
        let now = Moment::default();
        let mut log = Log::new(now.time);
        for name in ["owl", "owl", "duck", "owl"] {
            let target = Target::new(name, 8081).unwrap();
            let change = Change {
                name: name.parse().unwrap(),
                target,
                detail: None,
                kind: Some(Failure::Timeout),
                lasted: Duration::from_secs(3),
            };
            log.gather(Topic::Dead, change, now);
        }
        let gathered = &log.gathered[&Topic::Dead];
        assert_eq!((gathered.changes.len(), gathered.more), (2, 0));
    }
}
