//! The matrix that all readers use: one state for every pair of known nodes, from one snapshot.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use canary_core::reach::{Need, Role};
use canary_core::{
    CellView, Delay, Failure, FailureDetail, JitterCode, LatencyCode, Lost, MemberView, NodeName,
    Outcome, Record, RosterId, Row, RowState, Slower, Snapshot, State, Status, Time, Unmeasured,
    Wall, is_slow, unmeasured,
};
use canary_queries::moment::RETRANSMISSION_DELAY;

/// The evidence from which a pair is shown as slower than usual, in tenths of a nat. Three slow
/// probes in a row reach it. In a large mesh, some pairs always have one or two by chance.
const SLOWER_FROM: u8 = 45;
/// TCP waits so long before it sends the first packet of a connection again.
const HANDSHAKE_DELAY: Duration = Duration::from_secs(1);

/// All nodes that belong to the mesh, alive or dead, with the state of their pairs.
#[derive(Debug)]
pub(crate) struct PairMatrix {
    snapshot: Arc<Snapshot>,
    /// Sorted by name. Includes the answering bot, but not nodes that left.
    nodes: Vec<Node>,
    /// For each roster, the indexes of its names in `nodes`.
    indices: BTreeMap<RosterId, Vec<Option<u32>>>,
    /// The role of each of `nodes`. Empty without rules.
    roles: Vec<Role>,
    /// How long a success is valid between two nodes that take part in gossip.
    valid_for: Duration,
}

/// How often this bot measures each pair. A pair skips its turn while its previous probe is still
/// running. The slowest pair that answers therefore determines the interval.
pub(crate) fn pair_interval(snapshot: &Snapshot) -> Duration {
    let took = |member: &MemberView| {
        let timing = member.pair.main().latest()?.0.timing()?;
        Some(timing.resolve + timing.total())
    };
    let slowest = snapshot.present().filter(|member| member.takes_part).filter_map(took).max();
    let interval = snapshot.pair_interval.max(Duration::from_millis(1));
    let turns = slowest.unwrap_or_default().as_secs_f64() / interval.as_secs_f64();
    interval.mul_f64(turns.ceil().max(1.0))
}

/// One node of a matrix.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Node {
    /// The index of the node in the snapshot. `None` for the answering bot.
    member: Option<usize>,
    /// Whether the row of the node is current.
    pub(crate) row: RowState,
}

impl Node {
    /// Whether new results of the node reach the answering bot.
    pub(crate) fn is_visible(self) -> bool {
        self.row.is_heard()
    }
}

/// A time as it was received. A latency code is decoded only when it is read, because a matrix can
/// have a million of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MeasuredTime {
    Exact(Duration),
    Latency(LatencyCode),
    Jitter(JitterCode),
}

impl MeasuredTime {
    pub(crate) fn duration(self) -> Duration {
        match self {
            Self::Exact(duration) => duration,
            Self::Latency(code) => code.decode(),
            Self::Jitter(code) => code.decode(),
        }
    }

    pub(crate) fn code(self) -> LatencyCode {
        match self {
            Self::Latency(code) => code,
            other => LatencyCode::encode(other.duration()),
        }
    }
}

/// The latest probe of a pair, and statistics of recent probes.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Cell {
    /// Set if the pair is forbidden or not required. It then has no result.
    pub(crate) excluded: Option<Need>,
    pub(crate) latest: Outcome,
    /// More about the failure, if it is known.
    pub(crate) detail: Option<FailureDetail>,
    /// Why the current state of the pair is unknown. `None` if it is known.
    pub(crate) unmeasured: Option<Unmeasured>,
    pub(crate) total: Option<MeasuredTime>,
    /// The baseline total latency, if the pair is slower now.
    pub(crate) baseline: Option<LatencyCode>,
    /// Whether `total` is slow, even if it is the only slow result of the pair.
    pub(crate) is_slow: bool,
    /// How much longer each way takes, if the pair is slower now and the direction is clear.
    pub(crate) delay: Option<Delay>,
    pub(crate) request: Option<MeasuredTime>,
    pub(crate) jitter: Option<MeasuredTime>,
    /// The share of failed probes in the window. `None` before the first probe.
    pub(crate) loss: Option<f64>,
    /// TCP segments that the kernel retransmitted since the previous frame.
    pub(crate) retransmissions: u32,
    /// Packets that were lost in the same time, as far as their direction is known.
    pub(crate) lost: Lost,
    /// When the latest probe began, by the clock of the source.
    pub(crate) attempted: Option<Wall>,
    /// Time since the latest probe began, by the clock of the answering bot.
    pub(crate) age: Option<Duration>,
}

impl Cell {
    /// The cell of a pair for which the answering bot has no result from `source`.
    fn unmeasured(source: Node) -> Self {
        let why = source.row.unmeasured().unwrap_or(Unmeasured::Never);
        Self { unmeasured: Some(why), ..Self::default() }
    }

    /// The cell of a pair that is not required. `None` if it is required.
    pub(crate) fn excluded(need: Need) -> Option<Self> {
        (need != Need::Required).then(|| Self { excluded: Some(need), ..Self::default() })
    }

    /// The state of the pair, as filters name it: `ok`, `failed`, `unknown`, `stale`,
    /// `not_required` or `forbidden`.
    pub(crate) fn word(&self) -> &'static str {
        if let Some(need) = self.excluded {
            return need.as_str();
        }
        match self.latest {
            Outcome::Unknown => "unknown",
            _ if self.is_stale() => "stale",
            Outcome::Ok => "ok",
            Outcome::Failed(_) => "failed",
        }
    }

    /// Whether the pair has a result that is too old.
    pub(crate) fn is_stale(&self) -> bool {
        self.latest != Outcome::Unknown && self.unmeasured.is_some()
    }

    /// Whether the current result is slow, although the pair is not known to be slower than usual.
    pub(crate) fn is_spike(&self) -> bool {
        self.is_slow && self.baseline.is_none() && self.word() == "ok"
    }

    /// Whether there is a current result, and it is slow compared to this latency.
    fn exceeds(&self, baseline: LatencyCode) -> bool {
        self.unmeasured.is_none() && self.total.is_some_and(|total| is_slow(total.code(), baseline))
    }

    /// Compares the result with the baseline latency that its source has published.
    fn compare(&mut self, Slower { baseline, delay, suspicion, .. }: Slower) {
        if !self.exceeds(baseline) {
            return;
        }
        self.is_slow = true;
        if suspicion >= SLOWER_FROM {
            (self.baseline, self.delay) = (Some(baseline), delay);
        }
    }

    /// Whether the result includes the wait for a retransmission. A source compares no such probe
    /// with the baseline latency. Without a wait, a probe takes two round trips, or three with TLS.
    fn has_waited(&self) -> bool {
        let Some(total) = self.total.filter(|_| self.retransmissions > 0) else { return false };
        let total = total.duration();
        let round_trip = self.request.map_or(total / 2, MeasuredTime::duration);
        total >= HANDSHAKE_DELAY
            || total > 3 * round_trip + RETRANSMISSION_DELAY
            || total + RETRANSMISSION_DELAY < 2 * round_trip
    }

    /// How the latest probe failed. `None` if it did not fail.
    pub(crate) fn failure(&self) -> Option<Failure> {
        match self.latest {
            Outcome::Failed(kind) => Some(kind),
            Outcome::Unknown | Outcome::Ok => None,
        }
    }
}

/// The latencies in the frame of a row, or nothing if it has no patches. A patch brings a jump of a
/// latency at once, and only the next frame brings the baseline latency.
fn totals_before_patches(row: &Row) -> Vec<Option<LatencyCode>> {
    if row.patches().is_empty() {
        return Vec::new();
    }
    let unpatched =
        Row::new(Arc::clone(row.frame()), row.roster().cloned(), Duration::ZERO, Time::ZERO);
    let total = |view: CellView<'_>| match view.cell.state {
        State::Ok { total, .. } => Some(total),
        State::Unknown | State::Failed(_) => None,
    };
    unpatched.cells().into_iter().map(total).collect()
}

impl PairMatrix {
    pub(crate) fn of(snapshot: Arc<Snapshot>) -> Self {
        let me = &snapshot.me.name;
        let before = snapshot.members.partition_point(|member| member.record.name < *me);
        let mut nodes = Vec::with_capacity(snapshot.members.len() + 1);
        for (index, member) in snapshot.members.iter().enumerate() {
            if index == before {
                nodes.push(Node { member: None, row: RowState::Current });
            }
            if member.known && member.status != Status::Left {
                nodes.push(Node { member: Some(index), row: snapshot.row_state(member) });
            }
        }
        if before == snapshot.members.len() {
            nodes.push(Node { member: None, row: RowState::Current });
        }

        let valid_for = snapshot.success_valid_for(None, None);
        let (indices, roles) = Default::default();
        let mut matrix = Self { snapshot, nodes, indices, roles, valid_for };
        matrix.indices = matrix.index_rosters();
        let rules = &matrix.snapshot.rules;
        if !rules.is_empty() {
            let roles = (0..matrix.nodes.len()).map(|index| rules.role(matrix.record(index)));
            matrix.roles = roles.collect();
        }
        matrix
    }

    fn record(&self, index: usize) -> &Record {
        self.member(index).map_or(&self.snapshot.me, |member| &member.record)
    }

    /// The cell of a pair that is not required. It hides the result of a bot with other rules.
    fn excluded(&self, source: usize, target: usize) -> Option<Cell> {
        let (source, target) = (self.roles.get(source)?, self.roles.get(target)?);
        Cell::excluded(self.snapshot.rules.need(source, target))
    }

    /// Whether the rules require a pair.
    pub(crate) fn is_required(&self, source: usize, target: usize) -> bool {
        self.excluded(source, target).is_none()
    }

    fn index_rosters(&self) -> BTreeMap<RosterId, Vec<Option<u32>>> {
        let mut indices = BTreeMap::new();
        let rows = self.snapshot.members.iter().filter_map(|member| member.row.as_ref());
        for roster in rows.chain(&self.snapshot.own_row).filter_map(|row| row.roster()) {
            let index =
                |name: &NodeName| self.index_of(name).and_then(|index| u32::try_from(index).ok());
            indices
                .entry(roster.id())
                .or_insert_with(|| roster.names().iter().map(index).collect());
        }
        indices
    }

    pub(crate) fn snapshot(&self) -> &Snapshot {
        &self.snapshot
    }

    pub(crate) fn nodes(&self) -> &[Node] {
        &self.nodes
    }

    /// Returns the member at an index. `None` for the answering bot itself.
    pub(crate) fn member(&self, index: usize) -> Option<&MemberView> {
        self.snapshot.members.get(self.nodes.get(index)?.member?)
    }

    pub(crate) fn name(&self, index: usize) -> &NodeName {
        self.member(index).map_or(&self.snapshot.me.name, |member| &member.record.name)
    }

    /// Returns the value of a label of a node.
    pub(crate) fn label(&self, index: usize, key: &str) -> Option<&str> {
        self.record(index).labels.value(key)
    }

    /// Returns the index of the node with this name.
    pub(crate) fn index_of(&self, name: &NodeName) -> Option<usize> {
        self.nodes.binary_search_by(|node| self.name_of(*node).cmp(name)).ok()
    }

    fn name_of(&self, node: Node) -> &NodeName {
        node.member
            .and_then(|index| self.snapshot.members.get(index))
            .map_or(&self.snapshot.me.name, |member| &member.record.name)
    }

    /// Returns the pairs from one node to all nodes, in the order of the nodes. The cell for the
    /// node itself has no result.
    pub(crate) fn row(&self, source: usize) -> Vec<Cell> {
        let Some(node) = self.nodes.get(source) else { return Vec::new() };
        let mut cells = vec![Cell::unmeasured(*node); self.nodes.len()];
        match self.member(source) {
            None => {
                for (target, cell) in cells.iter_mut().enumerate() {
                    *cell = self.member(target).map_or(*cell, |target| self.own_cell(target));
                }
            }
            Some(member) => {
                let indices = member.row.as_ref().and_then(|row| {
                    let indices = self.indices.get(&row.roster()?.id())?;
                    Some((row, indices))
                });
                if let Some((row, indices)) = indices {
                    let mut before = totals_before_patches(row).into_iter();
                    for (view, index) in row.cells().into_iter().zip(indices) {
                        let before = before.next().flatten();
                        let Some(index) = index.map(|index| index as usize) else { continue };
                        if let Some(cell) = cells.get_mut(index) {
                            *cell = self.other_cell(*node, row, &view, index, member);
                            cell.is_slow |= before.is_some_and(|before| cell.exceeds(before));
                        }
                    }
                }
            }
        }
        for (target, cell) in cells.iter_mut().enumerate().take(self.roles.len()) {
            if let Some(excluded) = self.excluded(source, target) {
                *cell = excluded;
            }
        }
        if let Some(own) = cells.get_mut(source) {
            *own = Cell::default();
        }
        for (target, slower) in self.suspected(source) {
            if let Some(cell) = cells.get_mut(target) {
                cell.compare(slower);
            }
        }
        cells
    }

    /// Returns one pair.
    pub(crate) fn cell(&self, source: usize, target: usize) -> Cell {
        let mut cell = self.result(source, target);
        let found = self.suspected(source).into_iter().find(|(index, _)| *index == target);
        if let Some((_, slower)) = found {
            cell.compare(slower);
        }
        cell
    }

    /// Returns the targets that a node reported as slower than usual, each with its report.
    fn suspected(&self, source: usize) -> Vec<(usize, Slower)> {
        let row = match self.member(source) {
            Some(member) => member.row.as_ref(),
            None => self.snapshot.own_row.as_ref(),
        };
        let known = row
            .and_then(|row| Some((row.frame().slower()?, self.indices.get(&row.roster()?.id())?)));
        let Some((pairs, indices)) = known else { return Vec::new() };
        let index = |index: u32| indices.get(index as usize).copied().flatten();
        pairs.into_iter().filter_map(|pair| Some((index(pair.place)? as usize, pair))).collect()
    }

    /// Returns the latest result of a pair, without its baseline latency.
    fn result(&self, source: usize, target: usize) -> Cell {
        let Some(node) = self.nodes.get(source).filter(|_| source != target) else {
            return Cell::default();
        };
        if let Some(excluded) = self.excluded(source, target) {
            return excluded;
        }
        let Some(member) = self.member(source) else {
            return self.member(target).map_or_else(Cell::default, |target| self.own_cell(target));
        };

        let view = member.row.as_ref().and_then(|row| Some((row, row.view_of(self.name(target))?)));
        view.map_or_else(
            || Cell::unmeasured(*node),
            |(row, view)| self.other_cell(*node, row, &view, target, member),
        )
    }

    /// Returns the age of a node's row, or `None` if there is no row. The age is zero for the
    /// answering bot.
    pub(crate) fn row_age(&self, index: usize) -> Option<Duration> {
        let now = self.snapshot.now.time;
        match (self.nodes.get(index)?, self.member(index)) {
            (_, None) => Some(Duration::ZERO),
            (_, Some(member)) => member.row.as_ref().map(|row| row.age(now)),
        }
    }

    /// Returns the pair from this bot to another node, which may have left.
    pub(crate) fn reached(&self, member: &MemberView) -> Cell {
        let rules = &self.snapshot.rules;
        let need = rules.need(&rules.role(&self.snapshot.me), &rules.role(&member.record));
        Cell::excluded(need).unwrap_or_else(|| self.own_cell(member))
    }

    /// Returns the results of this bot for another node.
    fn own_cell(&self, member: &MemberView) -> Cell {
        let series = member.pair.main();
        let Some((attempt, wall)) = member.pair.latest() else {
            return Cell { unmeasured: Some(Unmeasured::Never), ..Cell::default() };
        };
        let age = self.snapshot.now.wall.since(wall);
        let (attempts, lost) = series.loss();
        let latest = attempt.failure().map_or(Outcome::Ok, Outcome::Failed);
        let timing = attempt.timing();
        let within = self.snapshot.success_valid_for(None, Some(member));
        let total = timing.map(|timing| LatencyCode::encode(timing.total()));
        let compared = total.zip(member.pair.baseline_total());
        let mut cell = Cell {
            excluded: None,
            latest,
            detail: member.pair.note(),
            unmeasured: unmeasured(latest, age, within, member.status.is_present()),
            total: timing.map(|timing| MeasuredTime::Exact(timing.total())),
            baseline: None,
            is_slow: false,
            delay: None,
            request: timing.and_then(|timing| timing.request).map(MeasuredTime::Exact),
            jitter: series.jitter().filter(|_| timing.is_some()).map(MeasuredTime::Exact),
            loss: Some(f64::from(lost) / f64::from(attempts.max(1))),
            retransmissions: series.sent_again(),
            lost: member.pair.lost_lately(),
            attempted: Some(wall),
            age: Some(age),
        };
        cell.is_slow = match compared {
            Some((total, baseline)) => is_slow(total, baseline),
            None => cell.has_waited(),
        };
        cell
    }

    /// Returns the result that another bot published for one of its pairs.
    fn other_cell(
        &self,
        source: Node,
        row: &Row,
        view: &CellView<'_>,
        target: usize,
        publisher: &MemberView,
    ) -> Cell {
        let latest = Outcome::from(view.cell.state);
        let (total, request, jitter) = match view.cell.state {
            State::Unknown => return Cell::unmeasured(source),
            State::Failed(_) => (None, None, None),
            State::Ok { total, request, jitter } => (Some(total), request, jitter),
        };
        let target = self.member(target);
        let within = match publisher.takes_part && target.is_none_or(|target| target.takes_part) {
            true => self.valid_for,
            false => self.snapshot.success_valid_for(Some(publisher), target),
        };
        let is_present = target.is_none_or(|target| target.status.is_present());
        let of_cell = || unmeasured(latest, view.cell.age(), within, is_present);
        // Both times are by the clock of the source, so only their difference is used.
        let (label, frame_age) = (row.frame().wall(), row.frame_age(self.snapshot.now.time));
        let age = (frame_age + label.since(view.wall)).saturating_sub(view.wall.since(label));
        let cell = Cell {
            excluded: None,
            latest,
            detail: view.note.filter(|_| matches!(latest, Outcome::Failed(_))),
            unmeasured: source.row.unmeasured().or_else(of_cell),
            total: total.map(MeasuredTime::Latency),
            baseline: None,
            is_slow: false,
            delay: None,
            request: request.map(MeasuredTime::Latency),
            jitter: jitter.map(MeasuredTime::Jitter),
            loss: Some(view.cell.loss_ratio()),
            retransmissions: u32::from(view.cell.retransmissions),
            lost: view.lost,
            attempted: Some(view.wall),
            age: Some(age),
        };
        Cell { is_slow: cell.has_waited(), ..cell }
    }

    /// Converts a time of this bot's loop to wall-clock time.
    pub(crate) fn wall(&self, at: Time) -> Wall {
        let now = self.snapshot.now;
        now.wall.back(now.time.since(at))
    }
}
