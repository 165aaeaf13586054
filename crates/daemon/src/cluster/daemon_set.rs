//! The settings of a bot in a DaemonSet.

use std::net::IpAddr;

use canary_core::Target;
use canary_net::url::encoded;

/// The DaemonSet of this bot. The chart describes it in variables.
#[derive(Clone, Debug)]
pub(super) struct DaemonSet {
    pub(super) namespace: String,
    pub(super) name: String,
    /// The address of this bot's node.
    pub(super) address: Option<IpAddr>,
    /// The Service of the mesh port.
    pub(super) service: Option<Target>,
    /// The name of a Service of the type NodePort.
    pub(super) node_port: Option<String>,
    /// The Service of cluster DNS, as `NAMESPACE/NAME`, or `none` if the bots may not read it.
    pub(super) dns: Option<String>,
}

impl DaemonSet {
    pub(super) fn of_pod() -> Option<Self> {
        let read = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
        let name = read("CANARY_DAEMON_SET")?;
        let (namespace, name) = name.split_once('/')?;
        Some(Self {
            namespace: namespace.to_owned(),
            name: name.to_owned(),
            address: read("CANARY_NODE_ADDRESS").and_then(|address| address.parse().ok()),
            service: read("CANARY_SERVICE").and_then(|service| service.parse().ok()),
            node_port: read("CANARY_NODE_PORT_SERVICE"),
            dns: read("CANARY_DNS_SERVICE"),
        })
    }

    pub(super) fn path(&self, group: &str, rest: &str) -> String {
        format!("/{group}/v1/namespaces/{}/{rest}", encoded(&self.namespace))
    }
}
