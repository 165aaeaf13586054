//! The keys that identify findings.
//!
//! The id of an incident is a hash of its key. All releases compute the same ids, and receivers
//! know alerts by them. So the texts in this file are a protocol, and must not change.

use std::fmt::Display;

use canary_core::reach::RuleId;
use canary_core::{NodeName, Release, ServiceCheck, stable_hash};

use crate::model::Layer;
use crate::types::facts::networks::Extent;
use crate::types::incident::{Culprit, Id, Impairment, Kind};

/// Names a culprit and its problem. It stays the same when the kind of the incident changes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Key {
    text: String,
    id: Id,
}

/// The id that the diagnosis gives to the outage of a culprit's paths. `None` is the main network.
pub fn outage_id(culprit: &Culprit, network: Option<&str>) -> Id {
    let id = Key::pairs(Layer::Failing, culprit).id();
    network.map_or(id, |name| id.translate(name))
}

/// The id that the diagnosis gives to the outage of a check.
pub fn check_outage_id(check: &ServiceCheck) -> Id {
    Key::checks(check).id()
}

impl Key {
    fn new(text: String) -> Self {
        Self { id: Id(stable_hash(text.bytes())), text }
    }

    pub(crate) fn id(&self) -> Id {
        self.id
    }

    /// An incident of an additional network, which has its id already.
    pub(crate) fn of_network(id: Id) -> Self {
        Self { text: String::new(), id }
    }

    /// A fault of the pairs of a culprit. All sources use it, so that they continue each other's
    /// incidents.
    pub(crate) fn pairs(layer: Layer, culprit: &Culprit) -> Self {
        let layer = match layer {
            Layer::Failing => "failing",
            Layer::Large => "large",
            Layer::Lossy => "lossy",
            Layer::Slow => "slow",
        };
        Self::new(format!("{layer} {culprit}"))
    }

    /// A problem whose kind never changes.
    pub(crate) fn kind(kind: Kind, culprit: &Culprit) -> Self {
        Self::new(format!("{} {culprit}", kind.as_str()))
    }

    /// A mesh has one pattern of each kind, whichever pairs it has.
    pub(crate) fn pattern(kind: Kind) -> Self {
        Self::new(kind.as_str().to_owned())
    }

    /// A rule whose limit on packet loss is exceeded, on whichever paths.
    pub(crate) fn rule_loss(rule: RuleId) -> Self {
        Self::new(format!("rule loss {}", rule.0))
    }

    pub(crate) fn rule_rtt(rule: RuleId) -> Self {
        Self::new(format!("rule rtt {}", rule.0))
    }

    pub(crate) fn rule_never(rule: RuleId) -> Self {
        Self::new(format!("rule never {}", rule.0))
    }

    /// The outage of several bots that are alone in an additional network. `first` names their
    /// island, if the network has several.
    pub(crate) fn island(extent: &Extent, first: Option<&NodeName>) -> Self {
        let extent = match extent {
            Extent::All | Extent::Hub(_) => "all alone",
            Extent::Unheard => "unheard",
        };
        Self::new(format!("{extent} {}", first.map_or("", NodeName::as_str)))
    }

    pub(crate) fn busy_host(node: &NodeName) -> Self {
        Self::new(format!("observer {node}"))
    }

    pub(crate) fn wrong_clock(node: &NodeName) -> Self {
        Self::new(format!("clock {node}"))
    }

    /// An expired certificate is another incident than the warning before: it began later.
    pub(crate) fn expired_certificate(node: &NodeName) -> Self {
        Self::new(format!("certificate_expired {node}"))
    }

    pub(crate) fn not_back(node: &NodeName) -> Self {
        Self::new(format!("node_not_back {node}"))
    }

    pub(crate) fn refused_host(culprit: &Culprit) -> Self {
        Self::new(format!("node_refused {culprit}"))
    }

    /// The affected nodes become known one after the other, so the key does not contain them.
    pub(crate) fn unresolved_names() -> Self {
        Self::new("names".to_owned())
    }

    /// When any node changes its release, this is another key, and the wait begins again.
    pub(crate) fn version_skew<'a>(
        culprit: &Culprit,
        releases: impl Iterator<Item = &'a Release>,
    ) -> Self {
        let releases: Vec<_> = releases.map(Release::as_str).collect();
        Self::new(format!("version_skew {culprit} {}", releases.join(" ")))
    }

    /// Failing checks, by the check, the host or the label that they have in common.
    pub(crate) fn checks(common: impl Display) -> Self {
        Self::new(format!("checks {common}"))
    }

    /// Impaired checks, by the first one.
    pub(crate) fn impaired(impairment: Impairment, check: &ServiceCheck) -> Self {
        let impairment = match impairment {
            Impairment::Loss => "lossy",
            Impairment::SlowPath => "slow",
            Impairment::SlowAnswer => "late",
            Impairment::SlowLookUp => "slowly resolved",
            Impairment::Errors => "unreliable",
            Impairment::DeadAddress => "partly dead",
        };
        Self::new(format!("{impairment} checks {check}"))
    }

    /// If one name server fails after the other, it is one incident.
    pub(crate) fn name_servers() -> Self {
        Self::checks("name-server")
    }

    pub(crate) fn way_to_name_servers() -> Self {
        Self::checks("way to name-server")
    }

    pub(crate) fn nodes_without_bot() -> Self {
        Self::new("nodes without a bot".to_owned())
    }

    /// This bot reaches no pod, although the network of the nodes works. A bot cannot tell whether
    /// all bots have that fault, so they all use one key.
    pub(crate) fn pod_network() -> Self {
        Self::new("failing network of the pods".to_owned())
    }
}

#[cfg(test)]
mod tests;
