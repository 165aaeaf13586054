//! A bot in a Kubernetes pod: the zone of its node, and the nodes of its cluster.

mod api;
mod census;
mod objects;
#[cfg(test)]
mod tests;
mod watch;

use std::time::Duration;

use canary_core::Labels;
use canary_insight::cluster::Problem;
use canary_net::Live;
use canary_net::tls::{Material, Materials, Mode};
use canary_node::{Platform, Reader};
use tokio::sync::watch::{Receiver, Sender};
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use self::api::{Api, Failed, PAUSE};
use self::objects::Object;
use self::watch::{DaemonSet, Watch};
use crate::url::encoded;

/// How long the start waits for the labels. After a node starts, its network may come up late, but
/// the kubelet's probes of this pod do not wait for long.
const START_TIMEOUT: Duration = Duration::from_secs(8);
/// The pause between later attempts. All bots may make them.
const LABELS_PAUSE: Duration = Duration::from_secs(30);
/// Labels of a node that are published, with their names in the mesh.
const KEYS: [(&str, &str); 2] =
    [("topology.kubernetes.io/zone", "zone"), ("topology.kubernetes.io/region", "region")];

/// The connection of a bot to its cluster. Outside a pod it does nothing.
#[derive(Clone, Debug)]
pub(crate) struct Kubernetes {
    api: Option<Api>,
    /// The node whose labels have not been read yet.
    unread: Option<String>,
    platform: Sender<Platform>,
}

impl Kubernetes {
    /// Connects to the cluster, and adds the labels of `node` that are not among `labels`. If they
    /// cannot be read, the bot starts without them.
    pub(crate) async fn start(node: Option<String>, labels: &mut Labels) -> Self {
        let api = Api::of_pod();
        let account = api.as_ref().ok().and_then(|api| {
            let ca = vec![Material::File(api.ca.clone())];
            let trust = Materials { mode: Mode::Edge, ca, ..Materials::default() }.load().ok()?;
            Some((Live::new(trust), api.token.clone()))
        });
        let has_nodes = api.is_ok() && DaemonSet::of_pod().is_some();
        let platform = Sender::new(Platform { has_nodes, account, ..Platform::default() });
        let mut this = Self { api: api.clone().ok(), unread: None, platform };
        let Some(node) = node else { return this };
        let read = match &api {
            Ok(api) => timeout(START_TIMEOUT, first_labels(api, &node, labels)).await,
            Err(why) => Ok(Err(why.clone())),
        };
        match read.unwrap_or_else(|_| Err("the API server does not answer".to_owned())) {
            Ok(all) => *labels = all,
            Err(why) => {
                warn!(
                    node,
                    why,
                    "cannot read the labels of the Kubernetes node: this bot publishes no zone until it can; --label zone=NAME gives one"
                );
                this.unread = Some(node);
            }
        }
        this
    }

    /// The facts about the cluster, for the bot.
    pub(crate) fn platform(&self) -> Receiver<Platform> {
        self.platform.subscribe()
    }

    /// Whether there is anything to [follow](Self::follow).
    pub(crate) fn is_there(&self) -> bool {
        self.api.is_some()
    }

    /// Keeps the facts about the cluster up to date.
    pub(crate) async fn follow(self, reader: Reader) {
        let Some(api) = &self.api else { return };
        let labels = async {
            let Some(node) = &self.unread else { return };
            loop {
                sleep(LABELS_PAUSE).await;
                if let Ok(all) = with_labels_of(api, node, &reader.snapshot().me.labels).await {
                    return self.platform.send_modify(|platform| platform.labels = Some(all));
                }
            }
        };
        let nodes = async {
            if let Some(set) = DaemonSet::of_pod() {
                Watch::new(api.clone(), set, reader.clone()).run(&self.platform).await;
            }
        };
        tokio::join!(labels, nodes);
    }
}

/// Asks for the labels until the API server gives or refuses them.
async fn first_labels(api: &Api, node: &str, given: &Labels) -> Result<Labels, String> {
    loop {
        match with_labels_of(api, node, given).await {
            Ok(labels) => return Ok(labels),
            Err(Failed { problem: Problem::Forbidden, why }) => {
                return Err(format!("{why}; allow the service account to get nodes"));
            }
            Err(Failed { why, .. }) => tracing::debug!(why, "the API server cannot be asked yet"),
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
    let labels = Labels::new(all.collect::<Vec<_>>()).unwrap_or_else(|_| given.clone());
    info!(node, %labels, "read the labels of the Kubernetes node");
    Ok(labels)
}
