//! Facts about services outside the mesh.

use std::collections::BTreeSet;
use std::net::IpAddr;

use canary_core::reach::Side;
use canary_core::{Failure, NodeName, ServiceCheck, Wall};

use crate::types::incident::{Delay, Impairment};

/// A problem of services outside the mesh.
#[derive(Clone, Debug)]
pub(crate) enum CheckProblem {
    /// Checks fail for one cause.
    Failing(FailingChecks),
    /// Services work, but they or the paths to them are impaired by one cause.
    Impaired(ImpairedChecks),
    /// No host has a result of these checks. One of them may know why.
    Unmeasured { checks: Vec<ServiceCheck>, reason: Option<String> },
    /// No live node matches the `from` of these checks. `last` is the one that left most recently.
    Unassigned { checks: Vec<ServiceCheck>, from: Vec<Side>, last: Option<NodeName> },
    /// The certificate of the service expires soon.
    CertificateExpires(Wall),
}

impl CheckProblem {
    /// The hosts that suffer, sorted by name.
    pub(crate) fn hosts(&self) -> Vec<NodeName> {
        match self {
            Self::Failing(failing) => failing.hosts.clone(),
            Self::Impaired(impaired) => {
                let hosts: BTreeSet<_> = impaired.all.iter().flat_map(|one| &one.hosts).collect();
                hosts.into_iter().cloned().collect()
            }
            Self::Unassigned { last, .. } => Vec::from_iter(last.clone()),
            Self::Unmeasured { .. } | Self::CertificateExpires(_) => Vec::new(),
        }
    }

    /// How the services are bad, if they work.
    pub(crate) fn impairment(&self) -> Option<Impairment> {
        match self {
            Self::Impaired(impaired) => Some(impaired.impairment),
            _ => None,
        }
    }

    /// The checks that do not work.
    pub(crate) fn checks(&self) -> Vec<ServiceCheck> {
        match self {
            Self::Failing(failing) => failing.all.iter().map(|one| one.check.clone()).collect(),
            Self::Impaired(impaired) => impaired.all.iter().map(|one| one.check.clone()).collect(),
            Self::Unmeasured { checks, .. } | Self::Unassigned { checks, .. } => checks.clone(),
            Self::CertificateExpires(_) => Vec::new(),
        }
    }
}

/// Checks that fail for one cause.
#[derive(Clone, Debug)]
pub(crate) struct FailingChecks {
    /// At least one. The first one stands for all.
    pub(crate) all: Vec<CheckFailure>,
    /// The hosts for which any of them fails, sorted by name.
    pub(crate) hosts: Vec<NodeName>,
    pub(crate) scope: CheckLocation,
    /// Whether it works only in other sites, where its address may belong to other devices.
    pub(crate) is_of_site: bool,
    /// The recent results of the first one, if it fails only at times.
    pub(crate) at_times: Option<RecentResults>,
    /// How many results they have, good or bad.
    pub(crate) results: usize,
}

/// Checks that are impaired by one cause.
#[derive(Clone, Debug)]
pub(crate) struct ImpairedChecks {
    pub(crate) impairment: Impairment,
    /// At least one. The first one stands for all.
    pub(crate) all: Vec<ImpairedCheck>,
}

/// How one check is impaired.
#[derive(Clone, Debug)]
pub(crate) struct ImpairedCheck {
    pub(crate) check: ServiceCheck,
    /// The hosts that suffer, sorted by name.
    pub(crate) hosts: Vec<NodeName>,
    /// How many hosts measure it.
    pub(crate) measured: usize,
    pub(crate) scope: CheckLocation,
    /// See [`FailingChecks::is_of_site`].
    pub(crate) is_of_site: bool,
    /// The round trips that lost a packet, or the measurements that went wrong.
    pub(crate) results: RecentResults,
    /// The median of the slow ones.
    pub(crate) delay: Option<Delay>,
    /// Whether its own limit decides, and not the baseline.
    pub(crate) has_limit: bool,
    /// Whether its measurements show the time of the network apart from that of the server.
    pub(crate) has_round_trip: bool,
    pub(crate) signs: PathSigns,
}

/// The latest signs of a cause on the path of one host.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct PathSigns {
    pub(crate) error: Option<RequestError>,
    pub(crate) dead_address: Option<IpAddr>,
    /// The address in use, if the name has got it lately.
    pub(crate) new_address: Option<IpAddr>,
    /// Whether a slow answer may have waited for large packets.
    pub(crate) may_hide_loss: bool,
}

/// How a request has failed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RequestError {
    pub(crate) failure: Failure,
    /// The HTTP status.
    pub(crate) status: Option<u16>,
    /// Whether its connection was accepted.
    pub(crate) is_accepted: bool,
}

/// How one check fails.
#[derive(Clone, Debug)]
pub(crate) struct CheckFailure {
    pub(crate) check: ServiceCheck,
    /// For how many hosts it fails.
    pub(crate) failing: usize,
    /// How many hosts have measured it since it began to fail.
    pub(crate) measured: usize,
    /// The most frequent failure.
    pub(crate) error: RequestError,
    /// See [`PathSigns`].
    pub(crate) new_address: Option<IpAddr>,
    /// Why it fails, if the kind of failure does not show that.
    pub(crate) reason: Option<String>,
    /// Whether it fails during the TLS handshake.
    pub(crate) is_in_handshake: bool,
}

/// How many of all recent results are failures.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RecentResults {
    pub(crate) failed: f64,
    pub(crate) all: f64,
}

/// Where the fault of a check is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum CheckLocation {
    /// At the service: it works for no host.
    Service,
    /// On one host.
    Host,
    /// On the way from all hosts with this label.
    Label(String),
    /// On the way from some hosts that have no label in common.
    Way,
    /// At the service: it fails for one host after the other, and works in between.
    AtTimes,
}

/// A fact about checks that is added to a finding.
#[derive(Clone, Debug)]
pub(crate) enum CheckRemark {
    /// The fault makes this check fail, for so many hosts if that is counted.
    AlsoFails { check: ServiceCheck, hosts: Option<usize> },
    /// The fault impairs the path of this check.
    AlsoSuffers(ServiceCheck),
    /// The fault makes look-ups of host names fail.
    LookUpsFail,
    /// The gateway of so many hosts on one side of a cut does not answer.
    GatewaySilent { gateway: ServiceCheck, hosts: usize },
    /// The failing checks point to this part of a Kubernetes cluster.
    Suspect(ClusterPart),
}

/// A part of a Kubernetes cluster that makes checks fail.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ClusterPart {
    KubeProxy,
    DnsPod,
    Services,
    NodePorts,
    ApiServer,
    Dns,
    /// The way from some nodes to cluster DNS or the API server.
    WayToServices,
}
