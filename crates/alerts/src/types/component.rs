//! The things that an alert can be about.

use std::fmt;

use canary_core::{NodeName, ServiceCheck, stable_hash};
use canary_insight::{Id, Severity};

/// Something that a fault can affect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Component {
    /// A host on one network.
    Host {
        /// The node's name.
        name: NodeName,
        /// `None` for the main network.
        network: Option<String>,
    },
    /// A check in one zone. A check that's down is two components, so each severity recovers separately.
    Check {
        /// The check itself.
        check: ServiceCheck,
        /// Empty for hosts without a zone.
        zone: String,
        /// Critical if the check is down, and a warning if it fails on any host.
        severity: Severity,
    },
    /// The paths of an incident, or whatever else the incident is about.
    Paths(Id),
}

impl Component {
    /// The additional network that a host is on, if any.
    pub(crate) fn network(&self) -> Option<&str> {
        match self {
            Self::Host { network, .. } => network.as_deref(),
            Self::Check { .. } | Self::Paths(_) => None,
        }
    }

    /// Whether this is a host, or a check that's down.
    pub(crate) fn is_down(&self) -> bool {
        matches!(self, Self::Host { .. } | Self::Check { severity: Severity::Critical, .. })
    }

    pub(crate) fn is_milder_than(&self, other: Severity) -> bool {
        matches!(self, Self::Check { severity, .. } if *severity < other)
    }

    pub(crate) fn id(&self) -> ComponentId {
        match self {
            Self::Host { name, network } => ComponentId::of_host(name, network.as_deref()),
            Self::Check { check, zone, severity } => ComponentId::of_check(check, zone, *severity),
            Self::Paths(incident) => ComponentId::new(&["pairs", &incident.to_string()]),
        }
    }
}

impl fmt::Display for Component {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Host { name, .. } => write!(f, "{name}"),
            Self::Check { check, .. } => f.write_str(check.title()),
            Self::Paths(incident) => write!(f, "incident {incident}"),
        }
    }
}

/// The hash that identifies a component in the ledger. Rows and files contain it, so it mustn't change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct ComponentId(pub(crate) u64);

impl ComponentId {
    /// With 5,000 hosts, about one mesh in 100,000 has two hosts with the same id.
    pub(crate) const BITS: u32 = 40;

    pub(crate) fn of_host(name: &NodeName, network: Option<&str>) -> Self {
        Self::new(&["host", name.as_str(), network.unwrap_or_default()])
    }

    pub(crate) fn of_check(check: &ServiceCheck, zone: &str, severity: Severity) -> Self {
        Self::new(&["check", check.as_str(), zone, severity.as_str()])
    }

    /// Marks a component that the alert's notification named as a consequence.
    pub(crate) fn as_consequence(self) -> Self {
        Self::new(&["consequence", &self.0.to_string()])
    }

    /// Marks a check that joined the alert after its notification.
    pub(crate) fn as_straggler(self) -> Self {
        Self::new(&["straggler", &self.0.to_string()])
    }

    /// Marks a component whose fault explains a straggler.
    pub(crate) fn as_cause(self) -> Self {
        Self::new(&["cause", &self.0.to_string()])
    }

    /// Marks a component that had already recovered when the notification named it.
    pub(crate) fn as_missed(self) -> Self {
        Self::new(&["missed", &self.0.to_string()])
    }

    fn new(words: &[&str]) -> Self {
        let bytes = words.iter().flat_map(|word| word.bytes().chain([0xff]));
        Self(stable_hash(bytes) >> (u64::BITS - Self::BITS))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    /// Don't update these values: rows and stored ledgers contain them.
    #[test]
    fn ids_in_the_ledger_never_change() {
        let name = "a1".parse().unwrap();
        let check = "tcp://db:5432".parse().unwrap();
        let host = ComponentId::of_host(&name, None);
        for (id, expected) in [
            (host, 0x0013_3b70_c1ab),
            (ComponentId::of_host(&name, Some("storage")), 0x00d4_03bf_070b),
            (ComponentId::of_check(&check, "a", Severity::Critical), 0x0036_fbe6_5b49),
            (ComponentId::of_check(&check, "", Severity::Warning), 0x00c2_e4da_d5eb),
            (Component::Paths(Id(7)).id(), 0x0034_95ef_b588),
            (host.as_consequence(), 0x0022_2bf4_9336),
            (host.as_straggler(), 0x0011_cf07_d6a6),
            (host.as_cause(), 0x00f2_a1c0_fb9a),
            (host.as_missed(), 0x0067_2534_5a61),
        ] {
            assert_eq!(id, ComponentId(expected));
        }
    }
}
