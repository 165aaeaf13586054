//! Finds the times in which each node belonged to the mesh.
//!
//! A pair counts from its first due probe. A time without a record of the mesh, or with only one node,
//! counts as not measured for the nodes before and after it. Probes, lost packets and latencies are
//! counted in whole minutes, and include the times between two stays on the same day.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use canary_core::{NodeName, Wall};

use crate::spans::{Spans, Times, later};

/// The bots of a mesh that starts or stops as a whole do so within this time.
const FORMS_WITHIN: Duration = Duration::from_secs(60);
/// A node that the lists omit for longer had left.
const OMITTED_MAX: Duration = Duration::from_secs(3600);
/// The end of a stay that goes on.
const NEVER: Wall = Wall::from_unix_millis(u64::MAX);

/// A record of the nodes that belong to the mesh. Dead nodes do.
#[derive(Debug)]
pub struct NodeList {
    /// When it was recorded.
    pub at: Wall,
    /// Nodes that belong from then on.
    pub nodes: BTreeSet<NodeName>,
    /// Nodes that left.
    pub gone: Vec<NodeName>,
    /// Whether `nodes` has all nodes.
    pub is_whole: bool,
}

/// The stays of all nodes, as far as they were read.
#[derive(Default)]
struct Stays {
    periods: BTreeMap<NodeName, Vec<Range<Wall>>>,
    present: BTreeSet<NodeName>,
    /// Nodes that a whole list lacks, and that are not known to have left. A bot that has just
    /// started may not know them, so their stay goes on if they are soon listed again.
    omitted: BTreeSet<NodeName>,
}

impl Stays {
    fn begin(&mut self, node: &NodeName, at: Wall) {
        if !self.present.insert(node.clone()) {
            return;
        }
        let periods = self.periods.entry(node.clone()).or_default();
        let was_omitted = self.omitted.remove(node);
        match periods.last_mut() {
            Some(last) if was_omitted && at.since(last.end) <= OMITTED_MAX => last.end = NEVER,
            _ => periods.push(at..NEVER),
        }
    }

    fn end(&mut self, node: &NodeName, at: Wall) {
        self.omitted.remove(node);
        if self.present.remove(node)
            && let Some(last) = self.periods.get_mut(node).and_then(|all| all.last_mut())
        {
            last.end = at;
        }
    }

    /// The times in which fewer than two nodes belong.
    fn holes(&self) -> Vec<Range<Wall>> {
        let mut changes: BTreeMap<Wall, i64> = BTreeMap::new();
        for period in self.periods.values().flatten() {
            *changes.entry(period.start).or_default() += 1;
            *changes.entry(period.end).or_default() -= 1;
        }
        let mut holes = Vec::new();
        let mut begun = Some(Wall::default());
        let mut nodes = 0;
        for (at, change) in changes {
            nodes += change;
            if nodes < 2 {
                begun.get_or_insert(at);
            } else if let Some(begun) = begun.take() {
                holes.push(begun..at);
            }
        }
        holes.extend(begun.map(|begun| begun..NEVER));
        holes
    }

    /// Adds a time without a mesh to the stays of the nodes before and after it. A report then counts
    /// it as not measured.
    fn fill(&mut self, hole: &Range<Wall>, period: &Range<Wall>) {
        let instant = Duration::from_millis(1);
        let moments = [
            hole.start.back(FORMS_WITHIN).max(period.start),
            hole.start.back(instant),
            hole.end,
            later(hole.end, FORMS_WITHIN).min(period.end.back(instant)),
        ];
        for periods in self.periods.values_mut() {
            if periods.iter().any(|stay| moments.iter().any(|at| stay.contains(at))) {
                periods.push(hole.clone());
            }
        }
    }
}

/// The nodes that belonged to the mesh in a period, each with its time. The lists may be in any
/// order, and should begin before the period.
pub fn stays(mut lists: Vec<NodeList>, period: &Range<Wall>) -> Times {
    lists.sort_by_key(|list| list.at);
    let mut stays = Stays::default();
    // The oldest files may have only changes. Nodes that these do not add were there before.
    let mut first = lists.first().map(|list| list.at);
    for NodeList { at, nodes, gone, is_whole } in lists {
        if let Some(first) = first {
            for node in nodes.iter().filter(|_| is_whole).chain(&gone) {
                if !stays.periods.contains_key(node) {
                    stays.begin(node, first);
                }
            }
        }
        if is_whole {
            first = None;
            for node in &stays.present - &nodes {
                stays.end(&node, at);
                stays.omitted.insert(node);
            }
        }
        gone.iter().for_each(|node| stays.end(node, at));
        nodes.iter().for_each(|node| stays.begin(node, at));
    }
    for hole in stays.holes() {
        if hole.start < period.end && period.start < hole.end {
            stays.fill(&hole, period);
        }
    }
    let whole = Spans::from_iter([period.clone()]);
    let times = stays.periods.into_iter();
    let times = times.map(|(node, periods)| (node, Spans::from_iter(periods).and(&whole)));
    times.filter(|(_, time)| !time.is_empty()).collect()
}
