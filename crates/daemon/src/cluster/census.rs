//! Decides which bots ask the API server, how often, and when a node without a bot is a fault.

use std::collections::{BTreeMap, BTreeSet};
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
/// How long a node may have no bot, or have none after Kubernetes has finished its work on it.
const GRACE: Duration = Duration::from_secs(100);
/// The same for a node that is being added, drained or deleted.
const GRACE_EXCUSED: Duration = Duration::from_secs(600);
/// A DaemonSet makes the first pod of a node within this time.
const FIRST_POD_WITHIN: Duration = Duration::from_secs(600);
/// The reason of the Event, and of a pod, while kubelet pulls an image.
pub(super) const PULLING: &str = "Pulling";
/// The reasons of a pod that waiting does not mend.
const LASTING_MISTAKES: [&str; 3] =
    ["InvalidImageName", "ErrImageNeverPull", "CreateContainerConfigError"];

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
    created: Option<Wall>,
    is_ready: bool,
    is_starting: bool,
    is_leaving: bool,
    is_shutting_down: bool,
    /// Whether it is being added, drained or deleted.
    is_changing: bool,
    has_had_bot: bool,
}

impl Node {
    /// `bot_seen` is when a bot with its name last joined or left. That may be an earlier node's.
    pub(super) fn of(node: &Object, bot_seen: Option<Wall>, now: Wall) -> Self {
        let created = node.created();
        let is_new = created.is_some_and(|at| now.since(at) < GRACE_EXCUSED);
        let is_starting = node.is_starting();
        let is_leaving = node.is_leaving() || node.is_stopped();
        Self {
            address: node.address(),
            created,
            is_ready: node.is_ready(),
            is_starting,
            is_leaving,
            is_shutting_down: node.is_shutting_down(),
            is_changing: is_leaving || is_new && is_starting,
            has_had_bot: bot_seen > created,
        }
    }

    /// The same node if its stop was not announced.
    pub(super) fn failed(self) -> Self {
        Self { is_leaving: false, is_changing: false, ..self }
    }

    /// Notes that the node has announced a shutdown, or that its bot has stopped normally. That
    /// holds for as long as its kubelet is silent.
    pub(super) fn note_shutdown(&mut self) {
        if !self.is_ready && !self.is_starting {
            self.is_shutting_down = true;
            self.is_leaving = true;
            self.is_changing = true;
        }
    }

    /// Whether Kubernetes is still installing the bot. On a node that has had one, a pod that does
    /// not start is a fault, unless it waits for its image.
    fn is_installing(&self, pod: &Pod, now: Wall) -> bool {
        let pod_created = pod.created.unwrap_or(now);
        let is_first_pod = self.created.is_some_and(|at| pod_created.since(at) < FIRST_POD_WITHIN);
        pod.state == State::Pending
            && !LASTING_MISTAKES.contains(&pod.reason.as_str())
            && (self.is_ready || self.is_starting)
            && (pod.reason == PULLING || is_first_pod && !self.has_had_bot)
    }
}

/// The pod on a node without a bot.
#[derive(Debug)]
pub(super) struct Pod {
    pub(super) name: String,
    created: Option<Wall>,
    state: State,
    pub(super) reason: String,
}

impl Pod {
    pub(super) fn of(pod: &Object) -> Self {
        let (state, reason) = pod.state();
        let name = pod.metadata.name.clone();
        Self { name, created: pod.created(), state, reason: reason.to_owned() }
    }
}

/// The time in which a node has had no bot.
#[derive(Debug)]
struct Absence {
    since: Time,
    /// Whether the node was drained or deleted from the start. If not, it has failed.
    is_announced: Option<bool>,
    /// Whether Kubernetes was working on the node at the latest list.
    is_delayed: bool,
    /// The time of the first list after that work.
    delayed_until: Option<Time>,
}

impl Absence {
    /// The phase of its node. `known` is the worst one that any bot has published.
    fn phase(&self, node: &Node, known: Option<Phase>, now: Time) -> Phase {
        let lasting = now.since(self.since);
        let was_delayed = self.delayed_until.is_some_and(|at| now.since(at) < GRACE);
        match known {
            Some(Phase::Overdue) => Phase::Overdue,
            Some(Phase::Delayed) if self.is_delayed || lasting < GRACE => Phase::Delayed,
            _ if node.is_changing && lasting < GRACE_EXCUSED => Phase::Excused,
            _ if lasting < GRACE => Phase::Waiting,
            _ if self.is_delayed || was_delayed => Phase::Delayed,
            _ => Phase::Overdue,
        }
    }
}

/// The latest answers of the API server, and since when nodes have had no bot.
#[derive(Debug, Default)]
pub(super) struct Roll {
    pub(super) nodes: BTreeMap<NodeName, Node>,
    /// The pod on each node without a bot. `None` if the pods could not be listed.
    pub(super) pods: Option<BTreeMap<NodeName, Pod>>,
    absences: BTreeMap<NodeName, Absence>,
    /// The nodes for which Kubernetes wants no pod.
    unwanted: BTreeSet<NodeName>,
}

impl Roll {
    /// Notes which nodes have a bot at this moment.
    pub(super) fn see(&mut self, has_bot: impl Fn(&NodeName) -> bool, now: Time) {
        self.absences.retain(|node, _| self.nodes.contains_key(node) && !has_bot(node));
        for node in self.nodes.keys().filter(|node| !has_bot(node)) {
            let new =
                Absence { since: now, is_announced: None, is_delayed: false, delayed_until: None };
            self.absences.entry(node.clone()).or_insert(new);
        }
    }

    /// Notes on which nodes Kubernetes is working. Call it after each new list of nodes and pods.
    pub(super) fn note_delays(&mut self, now: Now) {
        for (name, absence) in &mut self.absences {
            let Some(node) = self.nodes.get(name) else { continue };
            let is_announced = *absence.is_announced.get_or_insert(node.is_leaving);
            let is_kept_off = is_announced && node.is_leaving && !node.is_ready;
            let pod = self.pods.as_ref().and_then(|pods| pods.get(name));
            let is_delayed =
                is_kept_off || pod.is_some_and(|pod| node.is_installing(pod, now.wall));
            if absence.is_delayed && !is_delayed {
                absence.delayed_until = Some(now.time);
            }
            absence.is_delayed = is_delayed;
        }
    }

    /// Drops the nodes for which Kubernetes wants no pod, as under the node selector of a namespace.
    /// It reports only how many nodes are `wanted`, so this is known once that many have a pod.
    /// A node that has had a bot stays while it is not ready: its fault may keep the pod away.
    pub(super) fn drop_unwanted(&mut self, wanted: usize, with_pod: &BTreeSet<NodeName>) {
        let mut without: BTreeSet<_> =
            self.absences.keys().filter(|name| !with_pod.contains(*name)).cloned().collect();
        if self.nodes.len() - without.len() < wanted {
            // A pod is missing, so only the earlier knowledge shows which nodes need none.
            without.retain(|name| self.unwanted.contains(name));
        }
        // A node that is switched off has a pod, and is not among these nodes.
        if wanted == 0 || with_pod.len().max(self.nodes.len() - without.len()) < wanted {
            without.clear();
        }
        self.nodes
            .retain(|name, node| !without.contains(name) || node.has_had_bot && !node.is_ready);
        self.absences.retain(|name, _| self.nodes.contains_key(name));
        self.unwanted = without;
    }

    pub(super) fn lacks_bots(&self) -> bool {
        !self.absences.is_empty()
    }

    /// Whether the time for a bot to start has run out since the latest list. Only a new list makes
    /// its node overdue, because the node may have been deleted.
    pub(super) fn has_expired(&self, listed_at: Time, now: Time) -> bool {
        let mut ends = self.absences.values().map(|absence| absence.since + GRACE);
        ends.any(|end| listed_at < end && end <= now)
    }

    /// The census to publish. `others` are the nodes that other bots publish as missing: they may
    /// have asked for longer than this one.
    pub(super) fn census(&self, others: &[&Missing], now: Now) -> Census {
        let missing = self.absences.iter().filter_map(|(name, absence)| {
            let node = self.nodes.get(name)?;
            let known = || others.iter().filter(|missing| missing.node == *name);
            let lasting = now.time.since(absence.since);
            let has = |phase: &Phase| known().any(|missing| missing.phase == *phase);
            let worst = [Phase::Overdue, Phase::Delayed].into_iter().find(has);
            let phase = absence.phase(node, worst, now.time);
            let since = known().map(|missing| missing.since).min();
            let state = match self.pods.as_ref().map(|pods| pods.get(name)) {
                _ if !node.is_ready => (State::NotReady, ""),
                Some(Some(pod)) => (pod.state, pod.reason.as_str()),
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
    pub(super) fn replace(&mut self, mut nodes: BTreeMap<NodeName, Node>) {
        for (name, node) in &mut nodes {
            if self.nodes.get(name).is_some_and(|before| before.is_shutting_down) {
                node.note_shutdown();
            }
        }
        let is_changing = |nodes: &BTreeMap<_, Node>, name: &NodeName| {
            nodes.get(name).is_some_and(|node| node.is_changing)
        };
        self.absences
            .retain(|name, _| !is_changing(&self.nodes, name) || is_changing(&nodes, name));
        self.nodes = nodes;
    }
}
