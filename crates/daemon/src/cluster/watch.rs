//! The work of a bot in a DaemonSet: it asks the API server if it is its turn, publishes the census,
//! removes deleted nodes, and names the parts of the cluster to measure.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::atomic::Ordering;
use std::time::Duration;

use canary_core::limits::ENDS_PUBLISHED_MAX;
use canary_core::{
    MemberView, NodeName, RowEntry, Snapshot, Status, Target, Time, Topic, stable_hash,
};
use canary_insight::cluster::{Census, Entry, Problem};
use canary_net::clock;
use canary_net::url::encoded;
use canary_node::{Part, Platform, Reader};
use tokio::sync::watch;
use tracing::{info, warn};

use super::api::{Api, Failed};
use super::census::{self, Node, PAUSE_MIN, PULLING, Pod, Roll};
use super::daemon_set::DaemonSet;
use super::dns::{self, DnsPods};
use super::objects::Object;
use crate::published::Published;

/// How often the mesh is looked at.
const INTERVAL: Duration = Duration::from_secs(1);
/// A bot that has just started does not know yet whether it is one of those that ask.
const START: Duration = Duration::from_secs(3);
/// If a bot is lost or overdue, the next list comes this many times sooner: its node may be deleted.
const HASTE: u32 = 4;
/// The most pods to join at, and nodes whose own address is tried.
const PEERS_MAX: usize = 16;
const NODES_TRIED_MAX: usize = 3;
/// After this time of failures to reach a bot, its node is tried.
const FAILING: Duration = Duration::from_secs(3);

/// The state of this work.
#[derive(Debug)]
pub(super) struct Watch {
    api: Api,
    set: DaemonSet,
    reader: Reader,
    /// A hash of the name of the DaemonSet and of the present CA. 0.5.0 computes the same.
    cluster: u64,
    started: Time,
    asked_at: Option<Time>,
    listed_at: Option<Time>,
    /// The length of a list of nodes, also with those that the DaemonSet is not meant for.
    size: usize,
    /// The nodes that had a bot at the latest request.
    present: BTreeSet<NodeName>,
    /// Nodes that have been in this cluster, and are still in the mesh.
    ours: BTreeSet<NodeName>,
    roll: Roll,
    census: Option<Census>,
    peers: Vec<Target>,
    node_port: Option<u16>,
}

impl Watch {
    pub(super) fn new(api: Api, set: DaemonSet, reader: Reader) -> Self {
        let (cluster, present, ours, roll, peers) = Default::default();
        let (asked_at, listed_at, census, node_port) = Default::default();
        let (started, size) = (clock::now().time, 0);
        Self {
            api,
            set,
            reader,
            cluster,
            started,
            asked_at,
            listed_at,
            size,
            present,
            ours,
            roll,
            census,
            peers,
            node_port,
        }
    }

    /// Never returns.
    pub(super) async fn run(mut self, dns: &DnsPods, platform: &watch::Sender<Platform>) {
        let mut published = Published::default();
        let mut port_asked_at = None;
        loop {
            if let Ok(ca) = std::fs::read(&self.api.ca) {
                self.cluster = stable_hash(self.set.path("", &self.set.name).bytes().chain(ca));
            }
            let snapshot = self.reader.snapshot();
            let (me, now) = (&snapshot.me.name, snapshot.now.time);
            let bots = self.bots(&snapshot);
            let is_present = |name: &&NodeName| has_bot(&snapshot, name);
            let is_asker = census::asks(me, bots.keys().filter(is_present));
            let visible = 1 + snapshot.present().count();
            self.ours.retain(|name| snapshot.member(name).is_some());
            self.ours.extend(bots.keys().cloned());
            self.roll.see(|name| has_bot(&snapshot, name), now);
            // Otherwise the next absence of a bot would continue its previous one.
            if let Some(census) = &mut self.census {
                census.drop_present(&snapshot);
            }
            let is_lost = !self.present.iter().all(|name| has_bot(&snapshot, name));
            let has_expired = self.listed_at.is_some_and(|at| self.roll.has_expired(at, now));
            let haste = if is_lost || has_expired { HASTE } else { 1 };
            let pause = self.pause() / haste;
            let has_started = now.since(self.started) >= START;
            dns.is_asker.store(is_asker && has_started, Ordering::Relaxed);
            if !is_asker {
                (self.census, self.roll, self.peers) = Default::default();
            } else if self.asked_at.map_or(has_started, |at| now.since(at) >= pause) {
                self.ask(&snapshot, &bots, visible, haste).await;
            }
            if self.node_port.is_none()
                && port_asked_at.is_none_or(|at| now.since(at) >= PAUSE_MIN * 3)
            {
                (self.node_port, port_asked_at) = (self.read_node_port().await, Some(now));
            }
            if let Some(census) = &mut self.census {
                census.hides_dns_pods = dns.are_hidden.load(Ordering::Relaxed);
            }
            let entry = self.entry(&snapshot);
            let is_news = entry.census.is_some();
            published.update(&self.reader, RowEntry::new(Topic::Cluster, entry.pack()), is_news);
            let others = bots.iter().filter(|(name, _)| is_present(name));
            let censuses =
                others.filter_map(|(_, entry)| entry.census.as_ref()).chain(&self.census);
            let problem = censuses.map(|census| census.problem).min().flatten();
            let has_nodes = problem != Some(Problem::Forbidden);
            let mut parts = self.parts(&snapshot, &bots);
            platform.send_if_modified(|known| {
                parts.extend(known.parts.iter().filter(|part| dns::is_pod(part)).cloned());
                let is_new = (known.has_nodes, &known.peers, &known.parts)
                    != (has_nodes, &self.peers, &parts);
                (known.has_nodes, known.peers, known.parts) =
                    (has_nodes, self.peers.clone(), parts);
                is_new
            });
            tokio::time::sleep(INTERVAL).await;
        }
    }

    /// The pause between two lists while the mesh is whole.
    fn pause(&self) -> Duration {
        census::pause(self.size, 1, 1)
    }

    /// The entries of the other bots of this DaemonSet, also of the dead ones.
    fn bots(&self, snapshot: &Snapshot) -> BTreeMap<NodeName, Entry> {
        let bots = entries(snapshot).filter(|(_, entry)| self.is_known_to(entry));
        bots.map(|(name, entry)| (name.clone(), entry)).collect()
    }

    fn is_known_to(&self, entry: &Entry) -> bool {
        entry.identities().any(|identity| identity == self.cluster)
    }

    /// The entry of this bot. After a change of the CA, some bots on the nodes of this DaemonSet
    /// have another identity. The entry links them all, so that the cluster counts once.
    fn entry(&self, snapshot: &Snapshot) -> Entry {
        let mut others = BTreeSet::new();
        for (name, entry) in entries(snapshot).filter(|(_, entry)| !self.is_known_to(entry)) {
            let Some(node) = self.roll.nodes.get(name) else { continue };
            // Another cluster may have a node with the same name.
            let is_same = node.address.zip(entry.address).is_none_or(|(own, its)| own == its);
            if is_same && has_bot(snapshot, name) {
                others.insert(entry.cluster);
            }
        }
        let mut entry = Entry::default();
        // The identity that the other bots already use comes first, and our own is then an alias.
        let mut identities = others.into_iter().chain([self.cluster]);
        entry.cluster = identities.next().unwrap_or(self.cluster);
        entry.aliases = identities.rev().collect();
        entry.address = self.set.address;
        entry.census.clone_from(&self.census);
        entry
    }

    async fn ask(
        &mut self,
        snapshot: &Snapshot,
        bots: &BTreeMap<NodeName, Entry>,
        visible: usize,
        haste: u32,
    ) {
        self.asked_at = Some(snapshot.now.time);
        self.present = snapshot.present().map(|node| node.record.name.clone()).collect();
        let read = self.read(snapshot, visible, haste).await;
        let problem = read.as_ref().err().map(|failed| failed.problem);
        match (read, self.census.as_ref().and_then(|census| census.problem)) {
            (Ok(false), _) => return,
            (Err(Failed { why, .. }), None) => warn!(
                why,
                "cannot list the cluster's nodes; continuing with the nodes already known"
            ),
            (Ok(true), Some(_)) => info!("the cluster's nodes can be listed again"),
            _ => {}
        }
        let others = bots.iter().filter(|(name, _)| has_bot(snapshot, name));
        let censuses = others.filter_map(|(_, entry)| entry.census.as_ref()).chain(&self.census);
        let missing: Vec<_> = censuses.flat_map(|census| &census.missing).collect();
        let mut census = self.roll.census(&missing, clock::now());
        (census.namespace, census.problem) = (self.set.namespace.clone(), problem);
        self.census = Some(census);
    }

    /// Reads the cluster. Returns false if this bot sees too few bots to list the nodes yet.
    async fn read(
        &mut self,
        snapshot: &Snapshot,
        visible: usize,
        haste: u32,
    ) -> Result<bool, Failed> {
        let now = snapshot.now;
        let path = self.set.path("apis/apps", &format!("daemonsets/{}", encoded(&self.set.name)));
        let set: Object = self.api.get(&path).await?;
        let (desired, ready) = (set.status.desired_number_scheduled, set.status.number_ready);
        self.size = self.size.max(desired);
        // Bots that start together are not ready yet. They get one pause to find each other.
        let starting = if self.listed_at.is_none() { desired.min(2 * visible) } else { 0 };
        let (normal, pause) =
            (self.pause(), census::pause(self.size, visible, ready.max(starting)));
        let is_due =
            now.time.since(self.listed_at.unwrap_or(self.started.back(normal))) >= pause / haste;
        if is_due {
            self.listed_at = Some(now.time);
            let pods = set.spec.template.as_deref().map(|template| &template.spec);
            let mut size = 0;
            let keep = |node: Object| {
                size += 1;
                let name: NodeName = node.metadata.name.parse().ok()?;
                let is_meant = pods.is_some_and(|pods| pods.is_meant_for(&node));
                let bot = snapshot.member(&name);
                // A cloud also reports a machine as stopped that has failed.
                let has_failed =
                    !node.is_leaving() && bot.is_some_and(|bot| bot.status == Status::Dead);
                let is_stopped = node.is_stopped();
                let is_expected = is_meant && (!is_stopped || has_failed);
                let seen = bot.map(|bot| now.wall.back(now.time.since(bot.since)));
                // A pod stays on a node that gets a taint.
                let has_bot = has_bot(snapshot, &name)
                    && (name == snapshot.me.name || self.ours.contains(&name));
                let mut node = Node::of(&node, seen, now.wall);
                // The announcement may have come and gone between two lists.
                if bot.is_some_and(|bot| bot.status == Status::Left) {
                    node.note_shutdown();
                }
                let node = if has_failed && is_stopped { node.failed() } else { node };
                (is_expected || has_bot).then_some((name, node))
            };
            let nodes = self.api.list(("/api/v1/nodes", None), keep, |_| false).await?;
            self.size = size;
            self.roll.replace(nodes.into_iter().collect());
            self.roll.see(|name| has_bot(snapshot, name), now.time);
        }
        self.peers.clear();
        let mut pods_read = Ok(());
        if is_due && self.roll.lacks_bots() || visible == 1 {
            self.roll.pods = None;
            pods_read = self.read_pods(&set, snapshot, is_due).await;
        }
        if is_due {
            self.ours.extend(self.roll.nodes.keys().cloned());
            self.remove_deleted(snapshot).await;
        }
        pods_read?;
        if is_due {
            self.read_pulls().await;
            self.roll.note_delays(now);
        }
        Ok(is_due)
    }

    /// Reads the pods of the nodes without a bot: all of them, or only a few to join at.
    async fn read_pods(
        &mut self,
        set: &Object,
        snapshot: &Snapshot,
        is_whole: bool,
    ) -> Result<(), Failed> {
        let labels = set.spec.selector["matchLabels"].as_object().into_iter().flatten();
        let labels = labels.filter_map(|(key, value)| Some(format!("{key}={}", value.as_str()?)));
        let labels = labels.collect::<Vec<_>>().join(",");
        let mut with_pod = BTreeSet::new();
        let keep = |pod: Object| {
            let node: NodeName = pod.node().parse().ok()?;
            with_pod.insert(node.clone());
            if has_bot(snapshot, &node) {
                return None;
            }
            let target = Target::new(&pod.status.pod_ip, snapshot.me.target.port()).ok();
            Some((node, Pod::of(&pod), target))
        };
        let path = self.set.path("api", "pods");
        let selector = Some(("labelSelector", labels.as_str()));
        let pods = self.api.list((&path, selector), keep, |_| !is_whole).await?;
        self.peers =
            pods.iter().filter_map(|(.., target)| target.clone()).take(PEERS_MAX).collect();
        self.roll.pods =
            is_whole.then(|| pods.into_iter().map(|(node, pod, _)| (node, pod)).collect());
        if is_whole {
            let wanted = set.status.desired_number_scheduled + set.status.number_misscheduled;
            self.roll.drop_unwanted(wanted, &with_pod);
        }
        Ok(())
    }

    /// Finds the pods that wait for their image. Only an Event shows this: their state is the same
    /// as with a broken CNI plugin.
    async fn read_pulls(&mut self) {
        let pods = self.roll.pods.iter_mut().flat_map(BTreeMap::values_mut);
        let creating: Vec<_> = pods.filter(|pod| pod.reason == "ContainerCreating").collect();
        if creating.is_empty() {
            return;
        }
        let path = self.set.path("api", "events");
        let reason = format!("reason={PULLING}");
        let keep = |event: Object| Some(event.involved_object.name);
        let listed =
            self.api.list((&path, Some(("fieldSelector", &reason))), keep, |_| false).await;
        let pulling = listed.unwrap_or_default();
        for pod in creating.into_iter().filter(|pod| pulling.contains(&pod.name)) {
            PULLING.clone_into(&mut pod.reason);
        }
    }

    async fn read_node_port(&self) -> Option<u16> {
        let path =
            self.set.path("api", &format!("services/{}", encoded(self.set.node_port.as_ref()?)));
        self.api.get::<Object>(&path).await.ok()?.spec.ports.first()?.node_port
    }

    /// Removes the nodes from the mesh that the cluster no longer expects. Nodes of other sites stay.
    async fn remove_deleted(&self, snapshot: &Snapshot) {
        let rows = snapshot.nodes().filter_map(|node| node.row.as_ref()).chain(&snapshot.own_row);
        let ended: BTreeSet<_> =
            rows.flat_map(|row| row.frame().ends()).map(|end| end.instance).collect();
        let deleted = snapshot.nodes().filter(|node| {
            let is_recent = snapshot.now.time.since(node.since) < self.pause() * 30;
            (node.status == Status::Dead || node.status == Status::Left && is_recent)
                && self.ours.contains(&node.record.name)
                && !self.roll.nodes.contains_key(&node.record.name)
                && !ended.contains(&node.record.instance)
        });
        let mut deleted: Vec<_> = deleted.collect();
        deleted.sort_by_key(|node| node.status != Status::Dead);
        for node in deleted.into_iter().take(ENDS_PUBLISHED_MAX) {
            // If the bot is busy, the next list repeats this.
            let _ = self.reader.remove(node.record.name.clone(), "Kubernetes".to_owned()).await;
        }
    }

    fn parts(&self, snapshot: &Snapshot, bots: &BTreeMap<NodeName, Entry>) -> Vec<Part> {
        let address = |name: &NodeName| {
            let listed = self.roll.nodes.get(name).and_then(|node| node.address);
            listed.or_else(|| bots.get(name)?.address)
        };
        let mut parts: Vec<_> = self.set.service.clone().map(Part::Service).into_iter().collect();
        parts.extend(self.set.address.map(Part::KubeProxy));
        // Each bot tries the next node by name, so that every node is tried once.
        let present = || bots.keys().filter(|name| has_bot(snapshot, name));
        let next = present().find(|name| **name > snapshot.me.name).or_else(|| present().next());
        parts.extend(next.zip(self.node_port).and_then(|(node, port)| {
            Some(Part::NodePort(node.clone(), SocketAddr::new(address(node)?, port)))
        }));
        let failing = snapshot.nodes().filter(|node| {
            let since = node.pair.failing_since();
            node.status != Status::Left
                && since.is_some_and(|at| snapshot.now.time.since(at) >= FAILING)
        });
        let tried = failing.filter_map(|node| {
            Some(Part::Node(node.record.name.clone(), address(&node.record.name)?))
        });
        parts.extend(tried.take(NODES_TRIED_MAX));
        parts
    }
}

/// The entries of all other bots that run in a DaemonSet.
fn entries(snapshot: &Snapshot) -> impl Iterator<Item = (&NodeName, Entry)> {
    snapshot.nodes().filter_map(|node| {
        Some((&node.record.name, Entry::of(node.row.as_ref()?, snapshot.now.time)?))
    })
}

fn has_bot(snapshot: &Snapshot, node: &NodeName) -> bool {
    *node == snapshot.me.name || snapshot.member(node).is_some_and(MemberView::is_listed)
}
