//! Counts the pairs of the mesh by their state.

use std::sync::Arc;

use canary_core::{NodeName, Unmeasured};
use fixedbitset::FixedBitSet;

use crate::find::diagnosis::ended::EndedCauses;
use crate::read::block::Block;
use crate::read::empty;
use crate::read::matrix::{Index, Matrix, NodeState};
use crate::types::facts::coverage::{Coverage, Sight};
use crate::types::incident::{Culprit, IncidentState, Kind};

/// The numbers from which the verdict is made.
#[derive(Debug, Default)]
pub(crate) struct PairTally {
    pub(crate) sight: Sight,
    pub(crate) coverage: Coverage,
    /// Failed pairs whose cause has ended. They have not been measured since.
    pub(super) outdated: usize,
    /// Other failed pairs that no open incident explains.
    pub(super) unexplained: usize,
    /// Pairs of visible nodes that are not measured, if no open incident blames either node.
    pub(super) not_measured: usize,
    /// Whether the rules connect this bot with only some of the nodes.
    pub(super) is_split: bool,
    /// Nodes with pairs that are not measured, by reason.
    sources: [Vec<NodeName>; Unmeasured::ALL.len()],
}

impl PairTally {
    pub(crate) fn count(matrix: &Matrix, ended: &EndedCauses, open: &[Arc<IncidentState>]) -> Self {
        let explained = ExplainedPart::new(matrix, open);
        let all = Targets::expected(matrix);
        let unblamed = all.without(&explained.blamed);
        let mut tally = Self::default();
        tally.sight.nodes = all.count;
        tally.coverage.nodes = tally.sight.nodes;
        tally.is_split = matrix.nodes().any(|(_, node)| node.is_apart);
        for (index, node) in matrix.nodes().filter(|(_, node)| node.expected) {
            let required = matrix.required().targets(index);
            let row = RowTally::count(index, node, &all, required);
            tally.coverage.not_required += tally.sight.nodes - 1 - row.pairs;
            tally.add_to_coverage(node, &row);
            if !node.is_heard {
                continue;
            }
            tally.sight.visible += 1;
            tally.sight.ok += row.ok;
            tally.sight.degraded += explained.degraded_from(index, node, &all).min(row.ok);
            tally.sight.failed += row.failed;
            tally.sight.unknown += row.not_measured();
            if row.not_measured() > 0 && !explained.blamed.contains(index) {
                tally.not_measured +=
                    RowTally::count(index, node, &unblamed, required).not_measured();
            }
            if row.failed == 0 {
                continue;
            }
            for pair in node.row_data.failing.iter().filter(|pair| all.expects(pair.target)) {
                if ended.is_outdated(index, pair) {
                    tally.outdated += 1;
                } else if !explained.has_pair(index, pair.target) {
                    tally.unexplained += 1;
                }
            }
            for pair in node.row_data.large_lost.iter().filter(|pair| all.expects(pair.target)) {
                tally.unexplained += usize::from(!explained.has_pair(index, pair.target));
            }
        }
        tally.sources.iter_mut().for_each(|names| names.sort_unstable());
        tally
    }

    /// The nodes with pairs that are not measured for this reason, sorted by name.
    pub(super) fn sources(&self, why: Unmeasured) -> &[NodeName] {
        &self.sources[why as usize]
    }

    fn add_to_coverage(&mut self, node: &NodeState, row: &RowTally) {
        self.coverage.ok += row.ok;
        self.coverage.failed += row.failed;
        for (reason, pairs) in row.unmeasured.into_iter().enumerate() {
            self.coverage.unmeasured[reason] += pairs;
            if pairs > 0 {
                self.sources[reason].push(node.name().clone());
            }
        }
    }
}

/// The nodes whose pairs are counted.
#[derive(Clone)]
struct Targets {
    expected: FixedBitSet,
    /// Those of them that are alive or suspected.
    present: FixedBitSet,
    /// The number of expected nodes.
    count: usize,
}

impl Targets {
    fn expected(matrix: &Matrix) -> Self {
        let mut targets = Self { expected: empty(matrix), present: empty(matrix), count: 0 };
        for (index, node) in matrix.nodes().filter(|(_, node)| node.expected) {
            targets.expected.insert(index);
            targets.present.set(index, node.status.is_present());
            targets.count += 1;
        }
        targets
    }

    fn without(&self, nodes: &FixedBitSet) -> Self {
        let mut rest = self.clone();
        rest.expected.difference_with(nodes);
        rest.present.difference_with(nodes);
        rest.count = rest.expected.count_ones(..);
        rest
    }

    fn expects(&self, target: u32) -> bool {
        self.expected.contains(target as usize)
    }
}

/// The pairs of one source.
#[derive(Debug, Default)]
struct RowTally {
    /// All that are required.
    pairs: usize,
    ok: usize,
    failed: usize,
    unmeasured: [usize; Unmeasured::ALL.len()],
}

impl RowTally {
    /// Counts the results of [`canary_core::unmeasured`] over all pairs, without a call for each.
    fn count(
        source: Index,
        node: &NodeState,
        Targets { expected, present, count }: &Targets,
        required: Option<&FixedBitSet>,
    ) -> Self {
        let targets = required.map_or(*count, |required| required.intersection_count(expected));
        let others = targets - usize::from(required.unwrap_or(expected).contains(source));
        let mut row = Self { pairs: others, ..Self::default() };
        if let Some(why) = node.row_state.unmeasured() {
            row.unmeasured[why as usize] = others;
            return row;
        }
        let row_data = &node.row_data;
        let known = row_data.known.intersection_count(expected);
        let known_present =
            if present == expected { known } else { row_data.known.intersection_count(present) };
        let mut failed_present = 0;
        for failing in row_data.failing.iter().chain(&row_data.large_lost) {
            row.failed += usize::from(expected.contains(failing.target as usize));
            failed_present += usize::from(present.contains(failing.target as usize));
        }
        let overdue = row_data.overdue.intersection_count(present);
        row.ok = known_present.saturating_sub(failed_present + overdue);
        row.unmeasured[Unmeasured::SourceBusy as usize] = overdue;
        row.unmeasured[Unmeasured::Never as usize] = others.saturating_sub(known);
        row.unmeasured[Unmeasured::Old as usize] =
            (known - known_present).saturating_sub(row.failed - failed_present);
        row
    }

    fn not_measured(&self) -> usize {
        self.unmeasured.iter().sum()
    }
}

/// The nodes and pairs that open incidents explain.
struct ExplainedPart {
    /// Nodes that an open incident blames.
    blamed: FixedBitSet,
    blocks: Vec<Block>,
    /// The positions of those blocks that are lossy or slow.
    degraded: Vec<usize>,
}

impl ExplainedPart {
    fn new(matrix: &Matrix, open: &[Arc<IncidentState>]) -> Self {
        let mut part = Self { blamed: empty(matrix), blocks: Vec::new(), degraded: Vec::new() };
        // These incidents explain no failure of a pair.
        for incident in open.iter().filter(|one| {
            !matches!(one.kind, Kind::CheckFailed | Kind::ForbiddenConnection)
                && !one.kind.exceeds_limit()
        }) {
            part.blamed.union_with(&match &incident.culprit {
                Culprit::Path { source, target, .. } => indexes([source, target], matrix),
                Culprit::Groups { from, to, .. } => {
                    indexes(from.nodes.iter().chain(&to.nodes), matrix)
                }
                culprit => indexes(culprit.nodes(), matrix),
            });
            let sources = indexes(&incident.pairs.sources, matrix);
            let targets = indexes(&incident.pairs.targets, matrix);
            let first = part.blocks.len();
            if incident.pairs.both_ways {
                part.blocks.push(Block::one_way(targets.clone(), sources.clone()));
            }
            part.blocks.push(Block::one_way(sources, targets));
            if incident.kind.degrades_paths() {
                part.degraded.extend(first..part.blocks.len());
            }
        }
        part
    }

    /// How many pairs of a source work, but are lossy or slow. Incidents may overlap.
    fn degraded_from(&self, source: Index, node: &NodeState, all: &Targets) -> usize {
        let mut targets = FixedBitSet::new();
        for block in self.degraded.iter().map(|position| &self.blocks[*position]) {
            block.peers_of(source).for_each(|peers| targets.union_with(peers));
        }
        let row = &node.row_data;
        targets.intersect_with(&row.known);
        targets.intersect_with(&all.present);
        targets.difference_with(&row.overdue);
        let failing = row.failing.iter().chain(&row.large_lost);
        let failing = failing.filter(|pair| targets.contains(pair.target as usize)).count();
        targets.count_ones(..).saturating_sub(failing)
    }

    fn has_pair(&self, source: Index, target: u32) -> bool {
        self.blocks.iter().any(|block| block.covers(source, target as usize))
    }
}

fn indexes<'a>(names: impl IntoIterator<Item = &'a NodeName>, matrix: &Matrix) -> FixedBitSet {
    let mut set = empty(matrix);
    set.extend(names.into_iter().filter_map(|name| matrix.index(name)));
    set
}
