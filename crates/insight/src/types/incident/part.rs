//! The link or router that an incident names.

use std::net::IpAddr;

use canary_core::NodeName;

/// The attempts to connect that took one route during the search for a lossy part.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RouteLoss {
    /// A host at its start, and one at its end.
    pub ends: [NodeName; 2],
    /// Its routers in their order. `None` for one that did not answer.
    pub hops: Vec<Option<IpAddr>>,
    /// Whether it passes the part. The answers may take another route.
    pub passes: bool,
    /// Each attempt is one packet.
    pub sent: u32,
    /// Those without an answer.
    pub lost: u32,
}

/// A part of a network, by the addresses that traces show.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Part {
    /// The link between two routers, with an address of each.
    Link([IpAddr; 2]),
    /// A router.
    Router(Vec<IpAddr>),
    /// The first router of some hosts. All their flows also pass its links.
    Gateway(Vec<IpAddr>),
    /// Several links and routers that carry exactly the same flows.
    Stretch {
        /// An address of each router, in their order.
        routers: Vec<IpAddr>,
        /// Whether it includes the link to the hosts at one end.
        has_hosts: bool,
    },
}

impl Part {
    /// The lower-case name of its kind, as in the API.
    pub const fn kind(&self) -> &'static str {
        match self {
            Self::Link(_) => "link",
            Self::Router(_) => "router",
            Self::Gateway(_) => "gateway",
            Self::Stretch { .. } => "stretch",
        }
    }

    /// All addresses that describe it.
    pub fn addresses(&self) -> &[IpAddr] {
        match self {
            Self::Link(ends) => ends,
            Self::Router(all) | Self::Gateway(all) | Self::Stretch { routers: all, .. } => all,
        }
    }
}
