//! Decides which bots ask the API server, how often, and when a node without a bot is a fault.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use canary_core::{NodeName, Now, Time, Wall, stable_hash};
use canary_insight::cluster::{Census, MISSING_LISTED_MAX, Missing, Phase, State};

use super::objects::Object;

/// So many bots ask. If one of them is cut off, the others still do.
const ASKERS: usize = 3;
/// The pause between two lists in a small cluster.
pub(super) const PAUSE_MIN: Duration = Duration::from_secs(20);
/// The pause for each node of a large one. So all bots together read 100 Nodes per second.
const PAUSE_PER_NODE: Duration = Duration::from_millis(30);
/// How long a node may have no bot. A new pod has pulled its image and started by then.
const GRACE: Duration = Duration::from_secs(100);
/// The same for a node that is being added, drained or deleted.
const GRACE_EXCUSED: Duration = Duration::from_secs(600);

/// Whether this bot is one of those that ask, among these other bots of its DaemonSet.
pub(super) fn asks<'a>(me: &NodeName, others: impl Iterator<Item = &'a NodeName>) -> bool {
    let rank = |name: &NodeName| stable_hash(name.as_str().bytes());
    others.filter(|other| rank(other) < rank(me)).take(ASKERS).count() < ASKERS
}

/// The pause between two lists of so many nodes, for a bot that sees some of the running bots, itself
/// included. If the mesh falls apart, each part has bots that ask, so they ask less often.
pub(super) fn pause(nodes: usize, visible: usize, running: usize) -> Duration {
    let parts = (running / visible.max(1)).max(1);
    let reads = u32::try_from(nodes.saturating_mul(parts)).unwrap_or(u32::MAX);
    PAUSE_MIN.max(PAUSE_PER_NODE * reads)
}

/// A node on which the DaemonSet should run.
#[derive(Debug)]
pub(super) struct Node {
    pub(super) address: Option<IpAddr>,
    is_ready: bool,
    /// Whether it is being added, drained or deleted.
    is_changing: bool,
}

impl Node {
    pub(super) fn of(node: &Object, now: Wall) -> Self {
        let created = node.metadata.creation_timestamp.as_deref().unwrap_or_default();
        let created = humantime::parse_rfc3339(created).ok();
        let created = created.and_then(|at| at.duration_since(std::time::UNIX_EPOCH).ok());
        let now = Duration::from_millis(now.unix_millis());
        let is_new = created.is_some_and(|at| now.saturating_sub(at) < GRACE_EXCUSED);
        let is_ready = node.is_ready();
        let is_changing = node.is_leaving() || is_new && node.is_starting();
        Self { address: node.address(), is_ready, is_changing }
    }
}

/// The latest answers of the API server, and since when nodes have had no bot.
#[derive(Debug, Default)]
pub(super) struct Roll {
    pub(super) nodes: BTreeMap<NodeName, Node>,
    /// The state of the pod on each node without a bot. `None` if the pods could not be listed.
    pub(super) pods: Option<BTreeMap<NodeName, (State, String)>>,
    lacking_since: BTreeMap<NodeName, Time>,
}

impl Roll {
    /// Notes which nodes have a bot at this moment.
    pub(super) fn see(&mut self, has_bot: impl Fn(&NodeName) -> bool, now: Time) {
        self.lacking_since.retain(|node, _| self.nodes.contains_key(node) && !has_bot(node));
        for node in self.nodes.keys().filter(|node| !has_bot(node)) {
            self.lacking_since.entry(node.clone()).or_insert(now);
        }
    }

    pub(super) fn lacks_bots(&self) -> bool {
        !self.lacking_since.is_empty()
    }

    /// Whether the time for a bot to start has run out since the latest list. Only a new list makes
    /// its node overdue, because the node may have been deleted.
    pub(super) fn has_expired(&self, listed_at: Time, now: Time) -> bool {
        self.lacking_since.values().any(|since| listed_at < *since + GRACE && *since + GRACE <= now)
    }

    /// The census to publish. `others` are the nodes that other bots publish as missing: they may
    /// have asked for longer than this one.
    pub(super) fn census(&self, others: &[&Missing], now: Now) -> Census {
        let missing = self.lacking_since.iter().filter_map(|(name, since)| {
            let node = self.nodes.get(name)?;
            let known = || others.iter().filter(|missing| missing.node == *name);
            let lasting = now.time.since(*since);
            let phase = match (node.is_changing, lasting) {
                _ if known().any(|missing| missing.phase == Phase::Overdue) => Phase::Overdue,
                (true, lasting) if lasting < GRACE_EXCUSED => Phase::Excused,
                (false, lasting) if lasting < GRACE => Phase::Waiting,
                _ => Phase::Overdue,
            };
            let since = known().map(|missing| missing.since).min();
            let state = match self.pods.as_ref().map(|pods| pods.get(name)) {
                _ if !node.is_ready => (State::NotReady, ""),
                Some(Some((state, reason))) => (*state, reason.as_str()),
                Some(None) => (State::NoPod, ""),
                None => (State::Unknown, ""),
            };
            Some(Missing::new(name.clone(), since.unwrap_or(now.wall.back(lasting)), phase, state))
        });
        let mut census = Census::default();
        census.missing.extend(missing);
        (census.expected, census.lacking) = (self.nodes.len(), census.missing.len());
        census.missing.sort_by_key(|missing| missing.phase);
        census.missing.truncate(MISSING_LISTED_MAX);
        census
    }

    /// Replaces the nodes. When a node is no longer being added or drained, its bot gets time to start.
    pub(super) fn replace(&mut self, nodes: BTreeMap<NodeName, Node>) {
        let is_changing = |nodes: &BTreeMap<_, Node>, name: &NodeName| {
            nodes.get(name).is_some_and(|node| node.is_changing)
        };
        self.lacking_since
            .retain(|name, _| !is_changing(&self.nodes, name) || is_changing(&nodes, name));
        self.nodes = nodes;
    }
}
