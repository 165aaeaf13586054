//! A bot in a Kubernetes pod: the zone of its node, and the nodes of its cluster.

mod api;
mod census;
mod daemon_set;
mod dns;
pub mod hook;
mod objects;
pub(crate) mod state;
#[cfg(test)]
mod tests;
mod watch;

use std::time::{Duration, Instant};

use canary_core::Labels;
use canary_insight::cluster::Problem;
use canary_net::Live;
use canary_net::tls::{Material, Materials, Mode, Set};
use canary_net::url::encoded;
use canary_node::{Platform, Reader};
use tokio::sync::watch::{Receiver, Sender};
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use self::api::{Api, Failed, PAUSE};
use self::daemon_set::DaemonSet;
use self::dns::DnsPods;
use self::objects::Object;
use self::state::StateStore;
use self::watch::Watch;

/// How long the start waits for the labels. After a node starts, its network may come up late, but
/// the kubelet's probes of this pod do not wait for long.
const START_TIMEOUT: Duration = Duration::from_secs(8);
/// The pause between later requests for the labels, which may be set late or change.
const LABELS_PAUSE: Duration = Duration::from_secs(30);
/// The pause for each node of a large mesh. So all bots together make 20 requests per second.
const LABELS_PAUSE_PER_NODE: Duration = Duration::from_millis(50);
/// How often the CA of the API server is read again. Kubelet replaces the file.
const CA_PAUSE: Duration = Duration::from_secs(2);
/// Labels of a node that are published, with their names in the mesh.
const KEYS: [(&str, &str); 2] =
    [("topology.kubernetes.io/zone", "zone"), ("topology.kubernetes.io/region", "region")];

/// The arguments of `kubectl` that forward a port to the bots. The chart gives their workload as
/// `NAMESPACE/KIND/NAME`.
pub(crate) fn port_forward() -> Option<String> {
    let workload = std::env::var("CANARY_WORKLOAD").ok()?;
    // People paste the command into a shell.
    let is_plain = workload.chars().all(|c| c.is_ascii_alphanumeric() || "/.-".contains(c));
    let (namespace, name) = workload.split_once('/').filter(|_| is_plain)?;
    Some(format!("-n {namespace} port-forward {name}"))
}

/// The connection of a bot to its cluster. Outside a pod it does nothing.
#[derive(Clone, Debug)]
pub(crate) struct Kubernetes {
    api: Option<Api>,
    /// The node of this bot.
    node: Option<String>,
    /// The labels from the settings.
    given: Labels,
    platform: Sender<Platform>,
}

impl Kubernetes {
    /// Connects to the cluster, and adds the labels of `node` that are not among `labels`. If they
    /// cannot be read, the bot starts without them.
    pub(crate) async fn start(node: Option<String>, labels: &mut Labels) -> Self {
        let api = Api::of_pod();
        let account =
            api.as_ref().ok().and_then(|api| Some((Live::new(trust(api)?), api.token.clone())));
        let has_nodes = api.is_ok() && DaemonSet::of_pod().is_some();
        let platform = Sender::new(Platform { has_nodes, account, ..Platform::default() });
        let this =
            Self { api: api.clone().ok(), node: node.clone(), given: labels.clone(), platform };
        let Some(node) = node else { return this };
        let read = match &api {
            Ok(api) => timeout(START_TIMEOUT, first_labels(api, &node, labels)).await,
            Err(why) => Ok(Err(why.clone())),
        };
        match read.unwrap_or_else(|_| Err("the API server is not responding".to_owned())) {
            Ok(all) => {
                info!(node, labels = %all, "read the Kubernetes node's labels");
                *labels = all;
            }
            Err(why) => {
                warn!(
                    node,
                    why,
                    "cannot read the Kubernetes node's labels, so this node has no zone for now; \
                     you can set one with --label zone=NAME"
                );
            }
        }
        this
    }

    /// The facts about the cluster, for the bot.
    pub(crate) fn platform(&self) -> Receiver<Platform> {
        self.platform.subscribe()
    }

    /// The ConfigMap for alerts and silences, if the chart has created one.
    pub(crate) fn state_store(&self) -> Option<StateStore> {
        StateStore::of_pod(self.api.clone()?)
    }

    /// Whether there is anything to [follow](Self::follow).
    pub(crate) fn is_there(&self) -> bool {
        self.api.is_some()
    }

    /// Keeps the facts about the cluster up to date.
    pub(crate) async fn follow(self, reader: Reader) {
        let Some(api) = &self.api else { return };
        let nodes = async {
            let Some(set) = DaemonSet::of_pod() else { return };
            let dns = DnsPods::default();
            let watch = Watch::new(api.clone(), set.clone(), reader.clone());
            tokio::join!(watch.run(&dns, &self.platform), dns.follow(api, &set, &self.platform));
        };
        tokio::join!(nodes, self.follow_labels(api, &reader), self.follow_ca(api));
    }

    async fn follow_labels(&self, api: &Api, reader: &Reader) {
        let Some(node) = &self.node else { return };
        let started = Instant::now();
        loop {
            let nodes = u32::try_from(reader.snapshot().nodes().count()).unwrap_or(u32::MAX);
            // Most labels are set soon after a node is added.
            let pause = (LABELS_PAUSE_PER_NODE * nodes).min(started.elapsed());
            sleep(pause.max(LABELS_PAUSE)).await;
            if let Ok(labels) = with_labels_of(api, node, &self.given).await
                && labels != reader.snapshot().me.labels
            {
                info!(node, %labels, "read the Kubernetes node's labels");
                self.platform.send_modify(|platform| platform.labels = Some(labels));
            }
        }
    }

    /// Lets the check of the API server trust a new CA.
    async fn follow_ca(&self, api: &Api) {
        let mut known = None;
        loop {
            let ca = std::fs::read(&api.ca).ok();
            if ca != known
                && let Some(trust) = trust(api)
            {
                known = ca;
                let account = Some((Live::new(trust), api.token.clone()));
                self.platform.send_modify(|platform| platform.account = account);
            }
            sleep(CA_PAUSE).await;
        }
    }
}

/// Something that the service account of this pod cannot read.
#[derive(Debug)]
pub struct BlindSpot {
    pub consequence: &'static str,
    pub why: String,
}

/// Makes the requests of a bot in a DaemonSet, and returns those that fail. `None` elsewhere.
pub async fn blind_spots() -> Option<Vec<BlindSpot>> {
    let (api, set) = (Api::of_pod().ok()?, DaemonSet::of_pod()?);
    let (nodes, dns) =
        tokio::join!(api.get::<Object>("/api/v1/nodes?limit=1"), dns::list(&api, &set));
    let failures = [
        (
            "the cluster's nodes cannot be listed, so a node without a bot goes unnoticed",
            nodes.err(),
        ),
        ("cluster DNS pods are not checked individually", dns.err()),
    ];
    let spot = |(consequence, failed): (_, Option<Failed>)| {
        Some(BlindSpot { consequence, why: failed?.why })
    };
    Some(failures.into_iter().filter_map(spot).collect())
}

fn trust(api: &Api) -> Option<Set> {
    let ca = vec![Material::File(api.ca.clone())];
    Materials { mode: Mode::Edge, ca, ..Materials::default() }.load().ok()
}

/// Asks for the labels until the API server gives or refuses them.
async fn first_labels(api: &Api, node: &str, given: &Labels) -> Result<Labels, String> {
    loop {
        match with_labels_of(api, node, given).await {
            Ok(labels) => return Ok(labels),
            Err(Failed { problem: Problem::Forbidden, why }) => {
                return Err(format!("{why}; allow the service account to get nodes"));
            }
            Err(Failed { why, .. }) => tracing::debug!(why, "cannot query the API server yet"),
        }
        sleep(PAUSE).await;
    }
}

/// These labels, and those of the node that are not among them.
async fn with_labels_of(api: &Api, node: &str, given: &Labels) -> Result<Labels, Failed> {
    let object: Object = api.get(&format!("/api/v1/nodes/{}", encoded(node))).await?;
    let found = KEYS.iter().filter_map(|(key, name)| {
        let value = object.metadata.labels.get(*key).filter(|value| !value.is_empty())?;
        given.value(name).is_none().then_some((*name, value.as_str()))
    });
    let all = given.iter().chain(found).map(|(key, value)| (key.to_owned(), value.to_owned()));
    Ok(Labels::new(all.collect::<Vec<_>>()).unwrap_or_else(|_| given.clone()))
}
