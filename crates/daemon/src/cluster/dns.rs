//! Follows the pods of cluster DNS. Their list is short, so it does not wait for that of the nodes.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use canary_insight::cluster::Problem;
use canary_net::url::encoded;
use canary_node::{Part, Platform};
use tokio::sync::watch;
use tokio::time::sleep;

use super::api::{Api, Failed};
use super::daemon_set::DaemonSet;

/// The pause between two lists. A replaced pod must be forgotten well before the diagnosis stops
/// waiting for that, which is after 40 s.
const PAUSE: Duration = Duration::from_secs(10);
/// How often a bot that does not ask looks whether it should.
const IDLE_PAUSE: Duration = Duration::from_secs(1);
/// The most pods that are measured.
const PODS_MAX: usize = 8;

/// The state that this work shares with the census.
#[derive(Debug, Default)]
pub(super) struct DnsPods {
    /// Whether this bot is one of those that ask the API server.
    pub(super) is_asker: AtomicBool,
    /// Whether it may not list the pods.
    pub(super) are_hidden: AtomicBool,
}

impl DnsPods {
    /// Keeps the pods among the parts to measure. Never returns.
    pub(super) async fn follow(
        &self,
        api: &Api,
        set: &DaemonSet,
        platform: &watch::Sender<Platform>,
    ) {
        loop {
            let is_asker = self.is_asker.load(Ordering::Relaxed);
            let listed = if is_asker { list(api, set).await } else { Ok(Vec::new()) };
            let are_hidden = matches!(listed, Err(Failed { problem: Problem::Forbidden, .. }));
            self.are_hidden.store(are_hidden, Ordering::Relaxed);
            let pods = listed.unwrap_or_default();
            platform.send_if_modified(|known| {
                let is_new = !known.parts.iter().filter(|part| is_pod(part)).eq(&pods);
                known.parts.retain(|part| !is_pod(part));
                known.parts.extend(pods);
                is_new
            });
            sleep(if is_asker { PAUSE } else { IDLE_PAUSE }).await;
        }
    }
}

pub(super) fn is_pod(part: &Part) -> bool {
    matches!(part, Part::DnsPod(..))
}

/// The pods that are ready.
pub(super) async fn list(api: &Api, set: &DaemonSet) -> Result<Vec<Part>, Failed> {
    let Some(service) = &set.dns else { return Ok(Vec::new()) };
    let Some((namespace, name)) = service.split_once('/') else {
        let why = "the chart doesn't grant permission to list them".to_owned();
        return Err(Failed { problem: Problem::Forbidden, why });
    };
    let path =
        format!("/apis/discovery.k8s.io/v1/namespaces/{}/endpointslices", encoded(namespace));
    let labels = format!("kubernetes.io/service-name={name}");
    let slices = api.list((&path, Some(("labelSelector", &labels))), Some, |_| false).await?;
    let pods = slices.iter().flat_map(|slice| {
        let port = slice.ports.iter().flatten().find(|port| port.protocol == "UDP");
        slice.endpoints.iter().flatten().filter_map(move |pod| {
            let address = SocketAddr::new(pod.addresses.first()?.parse().ok()?, port?.port?);
            let is_ready = pod.conditions.get("ready") != Some(&Some(false));
            let is_usable = set.address.is_none_or(|own| own.is_ipv4() == address.is_ipv4());
            (is_ready && is_usable).then_some(Part::DnsPod(pod.node_name.parse().ok()?, address))
        })
    });
    Ok(pods.take(PODS_MAX).collect())
}
