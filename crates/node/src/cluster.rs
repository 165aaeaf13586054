//! Facts about the Kubernetes cluster of a bot. The daemon learns them, and discovery and the checks
//! follow them.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use canary_core::{Labels, NodeName, Target};
use canary_net::tls::Set;

/// The facts at one time. By default the bot is in no cluster.
#[derive(Clone, Debug, Default)]
pub struct Platform {
    /// The labels of this bot, if they have changed since its start.
    pub labels: Option<Labels>,
    /// Whether Node objects decide who belongs to the mesh, so that no DNS name does.
    pub has_nodes: bool,
    /// Bots to join at while the name of their Service is not resolved.
    pub peers: Vec<Target>,
    /// The CA of the API server, and the file with the token of the service account.
    pub account: Option<(canary_net::Live<Set>, PathBuf)>,
    /// The parts of the cluster that `--check host` measures.
    pub parts: Vec<Part>,
}

/// A part of a cluster that can be measured.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Part {
    /// The Service of the bots, by its name in the cluster.
    Service(Target),
    /// The NodePort of that Service on another node.
    NodePort(NodeName, SocketAddr),
    /// The kube-proxy of the node with this address.
    KubeProxy(IpAddr),
    /// An endpoint of cluster DNS, and its node.
    DnsPod(NodeName, SocketAddr),
    /// A node whose bot is not reached, and its own address.
    Node(NodeName, IpAddr),
}
