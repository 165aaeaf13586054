//! The contents of all rows, kept from one observation to the next.
//!
//! A row is read when it changes, and only its new data. Each node has an index that stays the same
//! while the node is known.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use canary_core::{MemberView, NodeName, Record, RosterId, Row, RowState, Snapshot, Status, Time};
use fixedbitset::FixedBitSet;

use crate::evidence::attempts::FlawedAttempt;
use crate::limits::{ATTEMPT, PROPAGATION};
use crate::model::MODEL;

mod estimate;
mod row_data;

use estimate::SourceTiming;
pub(crate) use row_data::{
    FailingPair, PresentedCertificate, RecoveredPair, RowData, SamePorts, SlowPair,
};

/// The index of a node.
pub(crate) type Index = usize;

/// Marks an entry of a roster whose node is not known here.
const UNKNOWN_NODE: u32 = u32::MAX;

/// The state of all pairs.
#[derive(Debug, Default)]
pub(crate) struct Matrix {
    nodes: Vec<Option<NodeState>>,
    index: BTreeMap<NodeName, Index>,
    /// The index of each node of the latest snapshot, in its order, after that of this bot.
    order: Vec<Index>,
    /// The node indexes of each roster, in the order of its names.
    positions: BTreeMap<RosterId, Arc<[u32]>>,
    /// This bot's own index.
    pub(crate) me: Index,
    /// Whether the latest snapshot added or removed nodes.
    pub(crate) is_renumbered: bool,
    /// Indexes of nodes that the latest snapshot removed.
    pub(crate) freed: Vec<Index>,
    pair_interval: Duration,
    publish_interval: Duration,
}

/// One node, and the contents of its row.
#[derive(Debug)]
pub(crate) struct NodeState {
    pub(crate) record: Arc<Record>,
    pub(crate) status: Status,
    /// Until when its row is right about the state of every pair.
    pub(crate) holds_at: Time,
    /// Whether the row was still right at the node's latest heartbeat.
    pub(crate) row_holds: bool,
    /// Whether its row is current, outdated or silent, or the node is dead.
    pub(crate) row_state: RowState,
    /// Whether it takes part in gossip. Old bots do not.
    pub(crate) can_gossip: bool,
    /// Whether its row is evidence of failures: the node is alive, its row advances and is current,
    /// and the results in it are recent.
    pub(crate) is_witness: bool,
    /// When this bot first saw its present process.
    restarted_at: Time,
    /// The latest ended period in which its address refused connections.
    refused: Range<Time>,
    /// Whether its row advances.
    pub(crate) is_heard: bool,
    /// Whether the node is expected: it is present, or missing.
    pub(crate) expected: bool,
    /// The time of the latest evidence that it is alive.
    pub(crate) evidence_at: Time,
    /// The latest time in which its rows did not arrive.
    pub(crate) silence: Range<Time>,
    /// Whether its row advances but most results in it are old: the host has no time to measure.
    pub(crate) is_behind: bool,
    /// How often each other node measures it, estimated from this bot's own interval.
    pub(crate) interval: Duration,
    pub(crate) row_data: RowData,
}

/// The state of one node in a snapshot.
struct Observed<'a> {
    record: &'a Arc<Record>,
    status: Status,
    expected: bool,
    evidence_at: Time,
    interval: Duration,
    can_gossip: bool,
    row: Option<&'a Row>,
    row_state: RowState,
    row_holds: bool,
    row_holds_at: Time,
}

impl<'a> Observed<'a> {
    fn of(view: &'a MemberView, snapshot: &Snapshot) -> Self {
        Self {
            record: &view.record,
            status: view.status,
            expected: view.expected,
            evidence_at: view.evidence_at,
            interval: view.interval,
            can_gossip: view.takes_part,
            row: view.row.as_deref(),
            row_state: snapshot.row_state(view),
            row_holds: view.row_holds,
            row_holds_at: view.row_holds_at,
        }
    }
}

/// The records of this bot and of all known nodes.
fn records(snapshot: &Snapshot) -> impl Iterator<Item = &Arc<Record>> {
    std::iter::once(&snapshot.me).chain(snapshot.nodes().map(|view| &view.record))
}

impl Matrix {
    /// Reads the new data of a snapshot.
    pub(crate) fn read(&mut self, snapshot: &Snapshot) {
        self.pair_interval = snapshot.pair_interval;
        self.publish_interval = snapshot.publish_interval;
        if self.has_same_nodes(snapshot) {
            self.is_renumbered = false;
            self.freed.clear();
        } else {
            self.number(snapshot);
        }
        self.forget_rosters(snapshot);
        let now = snapshot.now.time;
        let present = self.present(snapshot);
        let own = Observed {
            record: &snapshot.me,
            status: Status::Alive,
            expected: true,
            evidence_at: now,
            interval: snapshot.pair_interval,
            can_gossip: true,
            row: snapshot.own_row.as_deref(),
            row_state: RowState::Current,
            row_holds: true,
            row_holds_at: now,
        };
        let others = snapshot.nodes().map(|view| Observed::of(view, snapshot));
        let old_bot = snapshot.members.iter().find(|view| !view.takes_part);
        let pace_of = |source: Option<&MemberView>| SourceTiming {
            pair_interval: snapshot.pair_interval,
            behind_after: snapshot.success_valid_for(None, None),
            publish_interval: snapshot.publish_interval,
            flaws_max: MODEL.flaws_max / self.index.len().max(1),
            old_bot_weight: old_bot.map_or(1.0, |view| {
                snapshot.pair_interval.div_duration_f64(view.interval).min(1.0)
            }),
            is_old_bot: source.is_some(),
            source: 0,
            valid_for: snapshot.success_valid_for(source, None),
            to_old_bot_valid_for: snapshot.success_valid_for(source, old_bot),
        };
        let (pace, pace_of_old_bots) = (pace_of(None), pace_of(old_bot));
        for (observed, index) in std::iter::once(own).chain(others).zip(self.order.clone()) {
            let Observed { record, can_gossip, row, row_state, .. } = observed;
            let positions = row.and_then(|row| self.indices_of(row));
            let nodes = self.nodes.len();
            let Some(Some(node)) = self.nodes.get_mut(index) else { continue };
            node.row_data.fit(nodes);
            if let (Some(row), Some(positions)) = (row, positions) {
                let pace = SourceTiming {
                    source: index,
                    ..if can_gossip { pace } else { pace_of_old_bots }
                };
                node.row_data.read(row, record.succession(), &positions, &present, now, pace);
            }
            if node.record.instance != record.instance {
                node.restarted_at = now;
            }
            node.record = Arc::clone(record);
            node.status = observed.status;
            node.interval = observed.interval;
            node.expected = observed.expected;
            node.evidence_at = observed.evidence_at;
            if !row_state.is_heard() {
                node.silence = node.row_data.framed_at..now + ATTEMPT;
            }
            node.can_gossip = can_gossip;
            node.row_state = row_state;
            node.is_heard = row_state.is_heard();
            // An old bot does not publish changes at once, and measures rarely. So its row is
            // only right up to its latest frame.
            node.holds_at =
                if can_gossip { observed.row_holds_at } else { node.row_data.framed_at };
            // If a newer row has not arrived yet, it may contradict this one.
            node.row_holds = observed.row_holds || !can_gossip;
            let is_behind = node.is_heard && node.row_data.has_no_time();
            node.is_witness = row_state == RowState::Current && !is_behind;
            // An old bot measures each pair rarely. That is no fault, but its results are
            // still old.
            node.is_behind = is_behind && can_gossip;
            for (target, refused) in std::mem::take(&mut node.row_data.ended_refusals) {
                if let Some(Some(target)) = self.nodes.get_mut(target) {
                    target.refused = refused;
                }
            }
        }
    }

    /// Present nodes without those that are measured less often than others: the age of a result
    /// about such a node shows nothing.
    fn present(&self, snapshot: &Snapshot) -> FixedBitSet {
        let mut present = FixedBitSet::with_capacity(self.nodes.len());
        present.insert(self.me);
        for (view, index) in snapshot.nodes().zip(self.order.iter().skip(1)) {
            present.set(*index, view.is_listed() && view.takes_part);
        }
        present
    }

    /// Whether a snapshot has the same nodes as the previous one. Most have, and comparing their
    /// names takes longer than reading the new rows.
    fn has_same_nodes(&self, snapshot: &Snapshot) -> bool {
        let known = self.order.iter().filter_map(|index| self.node(*index));
        known.map(|node| Arc::as_ptr(&node.record)).eq(records(snapshot).map(Arc::as_ptr))
    }

    /// Assigns an index to every known node, and frees the indexes of forgotten nodes.
    fn number(&mut self, snapshot: &Snapshot) {
        let known: BTreeMap<_, _> =
            records(snapshot).map(|record| (&record.name, record)).collect();
        let gone: Vec<_> = self
            .index
            .iter()
            .filter(|(name, _)| !known.contains_key(name))
            .map(|(name, index)| (name.clone(), *index))
            .collect();
        for (name, index) in &gone {
            self.index.remove(name);
            self.nodes[*index] = None;
            for node in self.nodes.iter_mut().flatten() {
                node.row_data.forget(*index);
            }
        }
        let mut has_changed = !gone.is_empty();
        for (name, record) in known {
            if self.index.contains_key(name) {
                continue;
            }
            has_changed = true;
            let free = self.nodes.iter().position(Option::is_none).unwrap_or(self.nodes.len());
            if free == self.nodes.len() {
                self.nodes.push(None);
            }
            self.nodes[free] = Some(NodeState::new(Arc::clone(record), snapshot.now.time));
            self.index.insert(name.clone(), free);
        }
        self.is_renumbered = has_changed;
        self.freed = gone.into_iter().map(|(_, index)| index).collect();
        if has_changed {
            self.positions.clear();
        }
        self.me = self.index.get(&snapshot.me.name).copied().unwrap_or_default();
        self.order = records(snapshot).filter_map(|record| self.index(&record.name)).collect();
    }

    fn indices_of(&mut self, row: &Row) -> Option<Arc<[u32]>> {
        let roster = row.roster()?;
        let index = &self.index;
        let positions = self.positions.entry(roster.id()).or_insert_with(|| {
            let position =
                |name: &NodeName| index.get(name).map_or(UNKNOWN_NODE, |index| *index as u32);
            roster.names().iter().map(position).collect()
        });
        Some(Arc::clone(positions))
    }

    fn forget_rosters(&mut self, snapshot: &Snapshot) {
        if self.positions.len() > 8 {
            let rows = snapshot
                .members
                .iter()
                .filter_map(|view| view.row.as_deref())
                .chain(snapshot.own_row.as_deref());
            let used: std::collections::BTreeSet<_> =
                rows.filter_map(|row| Some(row.roster()?.id())).collect();
            self.positions.retain(|id, _| used.contains(id));
        }
    }

    /// The number of indexes. Some may be free.
    pub(crate) fn len(&self) -> usize {
        self.nodes.len()
    }

    /// The node with an index.
    pub(crate) fn node(&self, index: Index) -> Option<&NodeState> {
        self.nodes.get(index)?.as_ref()
    }

    /// All nodes with their indexes.
    pub(crate) fn nodes(&self) -> impl Iterator<Item = (Index, &NodeState)> {
        self.nodes.iter().enumerate().filter_map(|(index, node)| Some((index, node.as_ref()?)))
    }

    /// The index of a node.
    pub(crate) fn index(&self, name: &NodeName) -> Option<Index> {
        self.index.get(name).copied()
    }

    /// How often others measure a node.
    pub(crate) fn interval_of(&self, target: Index) -> Duration {
        self.node(target).map_or(self.pair_interval, |node| node.interval)
    }

    /// How often a node is measured, as a share of how often most are.
    pub(crate) fn weight_of(&self, node: &NodeState) -> f64 {
        self.pair_interval.div_duration_f64(node.interval).min(1.0)
    }

    /// Forgets the attempts that went wrong for a reason that is known.
    pub(crate) fn forget_flaws(&mut self, is_explained: impl Fn(Index, &FlawedAttempt) -> bool) {
        let restarted: Vec<_> = self
            .nodes
            .iter()
            .map(|node| node.as_ref().map_or(Time::ZERO, |node| node.restarted_at))
            .collect();
        // A restart shows nothing about the path to a node.
        let is_of_restart = |flawed: &FlawedAttempt| {
            flawed.failure().is_some()
                && restarted.get(flawed.target as usize).is_some_and(|at| flawed.at < *at + ATTEMPT)
        };
        for (source, node) in self.nodes.iter_mut().enumerate() {
            let Some(node) = node else { continue };
            node.row_data
                .attempts
                .flawed
                .retain(|flawed| !is_of_restart(flawed) && !is_explained(source, flawed));
        }
    }

    /// When the latest snapshot was made. This bot was alive then.
    pub(crate) fn now(&self) -> Time {
        self.node(self.me).map_or(Time::ZERO, |me| me.evidence_at)
    }

    /// Whether a node has reported no attempt for two whole rows: it no longer measures. Rows that
    /// have not arrived do not count.
    pub(crate) fn has_stopped(&self, node: &NodeState) -> bool {
        let rows = self.publish_interval * 2 + self.pair_interval;
        node.holds_at.since(node.row_data.attempted_at) > rows + ATTEMPT
    }

    /// How often each pair is measured.
    pub(crate) fn pair_interval(&self) -> Duration {
        self.pair_interval
    }
}

impl NodeState {
    fn new(record: Arc<Record>, now: Time) -> Self {
        Self {
            record,
            status: Status::Alive,
            holds_at: Time::ZERO,
            row_holds: false,
            row_state: RowState::Silent,
            can_gossip: true,
            is_witness: false,
            restarted_at: now,
            refused: Range::default(),
            is_heard: false,
            expected: false,
            evidence_at: Time::ZERO,
            silence: Range::default(),
            is_behind: false,
            interval: Duration::ZERO,
            row_data: RowData::default(),
        }
    }

    /// Whether its address refused connections while its bot ran, shortly before this time or later.
    /// Then a refusal does not show that the bot is down. Restarts of old bots are not known.
    pub(crate) fn refused_while_running(&self, since: Option<Time>) -> bool {
        self.can_gossip
            && self.refused.start > self.restarted_at + PROPAGATION
            && since.is_some_and(|since| since < self.refused.end + MODEL.pause_max)
    }

    /// The name.
    pub(crate) fn name(&self) -> &NodeName {
        &self.record.name
    }
}
