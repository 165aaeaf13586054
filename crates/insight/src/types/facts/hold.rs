//! The reasons why a finding is no incident yet.

use crate::model::impact::{Impact, Tolerance};

/// A reason why a finding waits. A hold only delays the opening: it closes no incident.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Hold {
    /// It has not lasted long enough.
    TooNew,
    /// Too few measurements show it.
    MayBeChance,
    /// Results that could contradict it have not arrived.
    ResultsMissing,
    /// Another culprit explains it almost as well.
    CulpritUnclear,
    /// Its failures may be a burst of a wider loss.
    MayBeLoss,
    /// Its pairs have not worked since they began to fail, so it may be an outage and no loss.
    MayBeOutage,
    /// A healthy network loses or delays as much.
    TooMild,
    /// Its impact has not lasted long enough for its size.
    NotLasting,
    /// The latest measurements do not show it.
    MayBeOver,
    /// It may be left over from a repaired fault.
    MayBeRepaired,
    /// Several hosts lack CPU time, so the network may not be the cause.
    HostsBusy,
    /// The Kubernetes Service of the mesh may be too new for cluster DNS.
    ServiceMayBeNew,
    /// The own address of the node has not answered, so it is not clear which network is broken.
    NodeNotChecked,
    /// Kubernetes may be adding, draining or deleting the node.
    NodeMayBeRemoved,
    /// Kubernetes may be replacing a pod of DNS or kube-proxy.
    PodMayBeReplaced,
}

impl Hold {
    /// Why an impact is no reason for an incident; `None` if it is one.
    pub(crate) fn for_impact(impact: &Impact, tolerance: Tolerance) -> Option<Self> {
        if !impact.exceeds(tolerance) {
            return Some(Self::TooMild);
        }
        (!impact.is_outage() && !impact.has_lasted(tolerance)).then_some(Self::NotLasting)
    }

    /// The lower-case name, as in the API.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::TooNew => "too_new",
            Self::MayBeChance => "may_be_chance",
            Self::ResultsMissing => "results_missing",
            Self::CulpritUnclear => "culprit_unclear",
            Self::MayBeLoss => "may_be_loss",
            Self::MayBeOutage => "may_be_outage",
            Self::TooMild => "too_mild",
            Self::NotLasting => "not_lasting",
            Self::MayBeOver => "may_be_over",
            Self::MayBeRepaired => "may_be_repaired",
            Self::HostsBusy => "hosts_busy",
            Self::ServiceMayBeNew => "service_may_be_new",
            Self::NodeNotChecked => "node_not_checked",
            Self::NodeMayBeRemoved => "node_may_be_removed",
            Self::PodMayBeReplaced => "pod_may_be_replaced",
        }
    }
}
