//! The source of faults in a Kubernetes cluster.
//!
//! A few bots ask the API server which nodes exist, and publish a *census*. It shows nodes without
//! a bot (`missing_bots.rs`), and refines the faults of the mesh (`refine.rs`).

mod entry;
mod missing_bots;
mod refine;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use canary_core::{NodeName, Row, Snapshot, Status, Target, Time, Topic};

pub use self::entry::Entry;
use crate::types::facts::cluster::BlindSpot;
pub use crate::types::facts::cluster::{
    Census, MISSING_LISTED_MAX, Missing, Phase, Problem, State,
};
use crate::types::facts::verdict::Verdict;
use crate::types::finding::{Finding, Key, Knowledge, SourceOutput};
use crate::types::incident::Id;

/// How long an incident about a dead node waits for Kubernetes, which may be removing the node.
const CENSUS_WAIT: Duration = Duration::from_secs(30);
/// How long a new Service may be unreachable. Cluster DNS remembers for 30 s that it did not exist.
pub(crate) const NEW_SERVICE_WAIT: Duration = Duration::from_secs(60);

/// The id of the incident that each bot opens by itself if the network of the pods fails everywhere.
pub fn pod_network_id() -> Id {
    Key::pod_network().id()
}

/// How many of the bots that this one lost at about this time come before it by name.
pub fn rank_among_lost(snapshot: &Snapshot, at: Time) -> usize {
    let entry = snapshot.own_row.as_ref().and_then(|row| Entry::of(row, snapshot.now.time));
    let census = entry.and_then(|entry| entry.census).unwrap_or_default();
    let running = census.missing.iter().filter(|missing| missing.state == State::Running);
    let mut lost: BTreeSet<_> = running.map(|missing| &missing.node).collect();
    for node in snapshot.nodes() {
        let died_lately = node.status == Status::Dead && at.since(node.since) < CENSUS_WAIT;
        if node.status.is_present() || died_lately {
            lost.insert(&node.record.name);
        }
    }
    lost.into_iter().filter(|name| **name < snapshot.me.name).count()
}

/// Whether a host name is that of a Service of the chart.
pub(crate) fn is_service(host: &str) -> bool {
    host.ends_with("-mesh") || host.contains(".svc")
}

/// The clusters whose DaemonSets have bots in the mesh.
#[derive(Debug, Default)]
pub struct Clusters {
    /// The best census of each cluster.
    censuses: Vec<AgedCensus>,
    /// The nodes whose bots run in a DaemonSet.
    nodes: BTreeSet<NodeName>,
    /// Since when each fault between such nodes has been found.
    found_at: BTreeMap<Key, Time>,
    /// Whether the latest observation blamed the network of the pods.
    reaches_no_pods: bool,
}

#[derive(Debug)]
struct AgedCensus {
    census: Census,
    age: Option<Duration>,
    /// The values by which its cluster is known.
    identities: BTreeSet<u64>,
}

/// A node without a bot, and the census that lists it.
#[derive(Clone, Copy)]
struct ListedNode<'a> {
    census: &'a Census,
    missing: &'a Missing,
}

impl Clusters {
    /// Reads the entries of all rows.
    pub fn read(&mut self, snapshot: &Snapshot) {
        self.censuses.clear();
        self.nodes.clear();
        let now = snapshot.now.time;
        for node in snapshot.nodes() {
            let Some(row) = &node.row else { continue };
            let Some(entry) = Entry::of(row, now) else { continue };
            self.nodes.insert(node.record.name.clone());
            if node.is_listed() {
                self.read_census(entry, row, snapshot);
            }
        }
        if let Some(row) = &snapshot.own_row
            && let Some(entry) = Entry::of(row, now)
        {
            self.nodes.insert(snapshot.me.name.clone());
            self.read_census(entry, row, snapshot);
        }
    }

    fn read_census(&mut self, entry: Entry, row: &Row, snapshot: &Snapshot) {
        let identities = entry.identities().collect();
        let Some(census) = entry.census else { return };
        let age = row.entry(Topic::Cluster, snapshot.now.time).map(|(_, age)| age);
        let mut best = AgedCensus { census, age, identities };
        best.census.drop_present(snapshot);
        for mut other in std::mem::take(&mut self.censuses) {
            if other.identities.is_disjoint(&best.identities) {
                self.censuses.push(other);
                continue;
            }
            // One without a problem is better, and then a newer one.
            if (other.census.problem, other.age) <= (best.census.problem, best.age) {
                std::mem::swap(&mut best, &mut other);
            }
            best.identities.extend(other.identities);
        }
        self.censuses.push(best);
    }

    /// The findings about nodes without a bot that no `earlier` finding explains.
    pub(crate) fn findings(&self, earlier: &[Finding], snapshot: &Snapshot) -> SourceOutput {
        let mut output = SourceOutput::from(missing_bots::findings(self.censuses(), earlier));
        if self.knows_nodes() {
            let addresses = self.silent_pods(snapshot).map(Target::to_string).collect();
            output.knowledge.push(Knowledge::Census { addresses });
        }
        output
    }

    /// The addresses of pods that do not answer, if a census says whether a bot is missing. The
    /// Service of the bots also lists the pod of a stopped node.
    pub(crate) fn silent_pods<'a>(
        &self,
        snapshot: &'a Snapshot,
    ) -> impl Iterator<Item = &'a Target> {
        let knows_nodes = self.knows_nodes();
        let silent = snapshot.silent_addresses.iter();
        let of_pods = silent.filter(move |one| knows_nodes && one.source.host().ends_with(".svc"));
        of_pods.map(|one| &one.address)
    }

    /// Whether nodes are dead, and all of them are being added, drained or deleted.
    pub(crate) fn excuses_dead_nodes(&self, snapshot: &Snapshot) -> bool {
        let mut dead = snapshot.nodes().filter(|node| node.status == Status::Dead).peekable();
        dead.peek().is_some()
            && dead
                .all(|node| self.phase(&node.record.name, snapshot).is_some_and(Phase::is_planned))
    }

    /// The verdict if a node has no bot, or if that is not known yet.
    pub(crate) fn verdict(&self, snapshot: &Snapshot) -> Option<Verdict> {
        if let Some(census) = self.censuses().find(|census| census.lacking > 0) {
            return Some(Verdict::NodesWithoutBot(census.clone()));
        }
        let expected: usize = self.censuses().map(|census| census.expected).sum();
        let bots = 1 + snapshot.nodes().filter(|node| node.status != Status::Left).count();
        let is_unasked = !self.nodes.is_empty() && self.censuses.is_empty();
        (is_unasked || bots < expected).then_some(Verdict::NoCensus)
    }

    /// The parts of the clusters that the bots do not see.
    pub(crate) fn blind_spots(&self, snapshot: &Snapshot) -> Vec<BlindSpot> {
        let problem = self.censuses().filter_map(|census| census.problem).max();
        let mut spots = Vec::from_iter(problem.map(BlindSpot::Nodes));
        let me = &snapshot.me;
        let lacks_zone = self.nodes.contains(&me.name) && me.labels.value("zone").is_none();
        if problem == Some(Problem::Forbidden) && lacks_zone {
            spots.push(BlindSpot::Zones);
        }
        if self.censuses().any(|census| census.hides_dns_pods) {
            spots.push(BlindSpot::DnsPods);
        }
        spots
    }

    /// The nodes that are known to have no bot.
    pub fn lacking(&self) -> impl Iterator<Item = &NodeName> {
        self.censuses().flat_map(|census| &census.missing).map(|missing| &missing.node)
    }

    /// Whether more nodes may soon turn out to have no bot. There's no census yet, or so many bots
    /// are starting that it can't name them all.
    pub fn are_being_counted(&self) -> bool {
        let cut_short = self.censuses().filter(|census| census.lacking > census.missing.len());
        let mut last_named = cut_short.filter_map(|census| census.missing.last());
        let is_unasked = !self.nodes.is_empty() && self.censuses.is_empty();
        is_unasked || last_named.any(|missing| missing.phase == Phase::Waiting)
    }

    fn censuses(&self) -> impl Iterator<Item = &Census> {
        self.censuses.iter().map(|best| &best.census)
    }

    /// Whether the API server of any cluster lists its nodes.
    fn knows_nodes(&self) -> bool {
        self.censuses().any(|census| census.problem.is_none())
    }

    /// The phase of a node that is considered to have no bot.
    fn phase(&self, node: &NodeName, snapshot: &Snapshot) -> Option<Phase> {
        if let Some(listed) = self.listed(node) {
            return Some(listed.missing.phase);
        }
        // A census is sorted by phase, so the nodes that it only counts are like its last one. With
        // several clusters, the census of a node is not known.
        let is_lost = snapshot.member(node).is_none_or(|bot| !bot.status.is_present());
        let [only] = &self.censuses[..] else { return None };
        let is_counted = is_lost && only.census.lacking > only.census.missing.len();
        let last = only.census.missing.last()?.phase;
        (is_counted && last.is_planned()).then_some(last)
    }

    fn listed(&self, node: &NodeName) -> Option<ListedNode<'_>> {
        self.censuses().find_map(|census| {
            let missing = census.missing.iter().find(|missing| missing.node == *node)?;
            Some(ListedNode { census, missing })
        })
    }
}
