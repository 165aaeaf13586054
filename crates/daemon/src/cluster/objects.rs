//! The fields of Kubernetes objects that the bots read, and on which nodes a DaemonSet runs.

use std::collections::BTreeMap;
use std::net::IpAddr;

use canary_core::Wall;
use canary_insight::cluster::State;
use serde::Deserialize;

/// Taints with which autoscalers and clouds announce that they delete a node.
const LEAVING: [&str; 4] = [
    "ToBeDeletedByClusterAutoscaler",
    "karpenter.sh/disrupted",
    "karpenter.sh/disruption",
    "cloud.google.com/impending-node-termination",
];
/// Taints with which a cloud or an administrator reports that a machine was switched off.
const STOPPED: [&str; 2] =
    ["node.cloudprovider.kubernetes.io/shutdown", "node.kubernetes.io/out-of-service"];

/// The words with which kubelet announces a graceful shutdown, as of a reclaimed spot node.
const SHUTTING_DOWN: &str = "node is shutting down";

/// An object of any kind. The kinds have different fields, and those of the others stay empty.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Object {
    pub(super) metadata: Metadata,
    pub(super) spec: Spec,
    pub(super) status: Status,
    /// Those of an EndpointSlice. They are null if there are none.
    pub(super) endpoints: Option<Vec<Endpoint>>,
    pub(super) ports: Option<Vec<Port>>,
    /// The subject of an Event.
    #[serde(rename = "involvedObject")]
    pub(super) involved_object: Metadata,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Metadata {
    pub(super) name: String,
    pub(super) labels: BTreeMap<String, String>,
    creation_timestamp: Option<String>,
    deletion_timestamp: Option<String>,
    /// The token for the next page of a list.
    pub(super) r#continue: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Spec {
    unschedulable: bool,
    taints: Vec<Taint>,
    pub(super) node_name: String,
    node_selector: BTreeMap<String, String>,
    tolerations: Vec<Taint>,
    affinity: serde_json::Value,
    pub(super) selector: serde_json::Value,
    pub(super) template: Option<Box<Object>>,
    pub(super) ports: Vec<Port>,
}

/// A taint, or a toleration.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Taint {
    key: String,
    value: String,
    effect: String,
    operator: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Status {
    conditions: Vec<Fact>,
    addresses: Vec<Fact>,
    #[serde(rename = "podIP")]
    pub(super) pod_ip: String,
    reason: String,
    container_statuses: Vec<Container>,
    pub(super) desired_number_scheduled: usize,
    pub(super) number_misscheduled: usize,
    pub(super) number_ready: usize,
}

/// A condition, an address, or the state of a container.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Fact {
    r#type: String,
    status: String,
    reason: String,
    message: String,
    address: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Container {
    state: BTreeMap<String, Fact>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Endpoint {
    pub(super) addresses: Vec<String>,
    pub(super) conditions: BTreeMap<String, Option<bool>>,
    pub(super) node_name: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Port {
    pub(super) protocol: String,
    pub(super) port: Option<u16>,
    pub(super) node_port: Option<u16>,
}

impl Object {
    fn condition(&self, name: &str) -> Option<&Fact> {
        self.status.conditions.iter().find(|condition| condition.r#type == name)
    }

    pub(super) fn created(&self) -> Option<Wall> {
        let created = humantime::parse_rfc3339(self.metadata.creation_timestamp.as_ref()?).ok()?;
        let since_epoch = created.duration_since(std::time::UNIX_EPOCH).ok()?;
        Some(Wall::from_unix_millis(since_epoch.as_millis().try_into().ok()?))
    }

    pub(super) fn is_ready(&self) -> bool {
        self.condition("Ready").is_some_and(|ready| ready.status == "True")
    }

    /// Whether a node is still starting. If its kubelet goes silent, its state is `Unknown` instead.
    pub(super) fn is_starting(&self) -> bool {
        self.condition("Ready").is_none_or(|ready| ready.status == "False")
    }

    /// Whether the kubelet of a node announces a shutdown. The words go when it falls silent.
    pub(super) fn is_shutting_down(&self) -> bool {
        self.condition("Ready").is_some_and(|ready| ready.message.contains(SHUTTING_DOWN))
    }

    /// Whether a node is drained, shuts down, or is about to be deleted.
    pub(super) fn is_leaving(&self) -> bool {
        self.spec.unschedulable
            || self.is_shutting_down()
            || self.metadata.deletion_timestamp.is_some()
            || self.has_taint(&LEAVING)
    }

    /// Whether a node was switched off. The taint may stay for a while after the next start.
    pub(super) fn is_stopped(&self) -> bool {
        !self.is_ready() && self.has_taint(&STOPPED)
    }

    fn has_taint(&self, keys: &[&str]) -> bool {
        self.spec.taints.iter().any(|taint| keys.contains(&&*taint.key))
    }

    /// The address of a node in the cluster.
    pub(super) fn address(&self) -> Option<IpAddr> {
        let mut addresses = self.status.addresses.iter();
        addresses.find(|address| address.r#type == "InternalIP")?.address.parse().ok()
    }

    /// The node of a pod. Until it is scheduled, only its affinity names the node.
    pub(super) fn node(&self) -> &str {
        let wanted = self.spec.terms().and_then(|terms| terms.first());
        let wanted = wanted.and_then(|term| term["matchFields"][0]["values"][0].as_str());
        if self.spec.node_name.is_empty() {
            wanted.unwrap_or_default()
        } else {
            &self.spec.node_name
        }
    }

    /// The state of a pod, and the reason that Kubernetes gives.
    pub(super) fn state(&self) -> (State, &str) {
        let containers = self.status.container_statuses.iter();
        let mut states = containers.flat_map(|container| &container.state);
        let unscheduled = self.condition("PodScheduled").map_or("", |fact| &fact.reason);
        match states.find(|(state, _)| *state != "running") {
            _ if self.metadata.deletion_timestamp.is_some() => (State::Terminating, ""),
            Some((_, fact)) if fact.reason == "CrashLoopBackOff" => (State::Stopped, &fact.reason),
            // After a restart of the node, the container has this state until the pod has a network.
            Some((_, fact)) if fact.reason == "Unknown" => (State::Pending, ""),
            Some((state, fact)) if state == "waiting" => (State::Pending, &fact.reason),
            Some((_, fact)) => (State::Stopped, &fact.reason),
            None if !self.status.reason.is_empty() => (State::Stopped, &self.status.reason),
            None if self.status.container_statuses.is_empty() => (State::Pending, unscheduled),
            None => (State::Running, ""),
        }
    }
}

impl Spec {
    fn terms(&self) -> Option<&Vec<serde_json::Value>> {
        let required = "requiredDuringSchedulingIgnoredDuringExecution";
        self.affinity["nodeAffinity"][required]["nodeSelectorTerms"].as_array()
    }

    /// Whether a DaemonSet with these pods may be meant for a node. Taints that Kubernetes sets for a
    /// fault of the node do not count. The platform may exclude further nodes.
    pub(super) fn is_meant_for(&self, node: &Object) -> bool {
        let labels = &node.metadata.labels;
        let is_selected = |term: &serde_json::Value| {
            let of = |key: &str| term[key].as_array().into_iter().flatten();
            let label = |rule: &serde_json::Value| labels.get(rule["key"].as_str()?);
            of("matchExpressions").chain(of("matchFields")).count() > 0
                && of("matchExpressions").all(|rule| holds(rule, label(rule)))
                && of("matchFields").all(|rule| holds(rule, Some(&node.metadata.name)))
        };
        let is_tolerated = |taint: &Taint| {
            taint.effect == "PreferNoSchedule"
                || taint.key.starts_with("node.kubernetes.io/")
                || self.tolerations.iter().any(|own| {
                    (own.key.is_empty() || own.key == taint.key)
                        && (own.effect.is_empty() || own.effect == taint.effect)
                        && (own.operator == "Exists" || own.value == taint.value)
                })
        };
        self.node_selector.iter().all(|(key, value)| labels.get(key) == Some(value))
            && self.terms().is_none_or(|terms| terms.iter().any(is_selected))
            && node.spec.taints.iter().all(is_tolerated)
    }
}

/// Whether a value meets a `NodeSelectorRequirement`.
fn holds(rule: &serde_json::Value, value: Option<&String>) -> bool {
    let mut values = rule["values"].as_array().into_iter().flatten();
    let is_in = value.is_some_and(|value| values.any(|listed| listed == value));
    let number = |text: Option<&str>| text?.parse::<i64>().ok();
    let numbers = number(value.map(String::as_str)).zip(number(rule["values"][0].as_str()));
    match rule["operator"].as_str().unwrap_or_default() {
        "In" => is_in,
        "NotIn" => !is_in,
        "Exists" => value.is_some(),
        "DoesNotExist" => value.is_none(),
        "Gt" => numbers.is_some_and(|(value, bound)| value > bound),
        "Lt" => numbers.is_some_and(|(value, bound)| value < bound),
        _ => false,
    }
}
