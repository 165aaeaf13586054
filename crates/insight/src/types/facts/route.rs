//! Facts about the routers at which failing paths end.

use std::collections::BTreeSet;
use std::net::IpAddr;

use canary_core::{NodeName, Trace};

/// Where the failing paths of an incident end.
#[derive(Clone, Debug)]
pub(crate) enum FaultyRoute {
    /// The paths of one direction.
    From {
        /// The label of the sources, if they have one.
        label: Option<String>,
        sources: Vec<NodeName>,
        end: RouteEnd,
        traces: Agreement,
        /// Whether it places the fault, and is more than evidence.
        is_culprit: bool,
    },
    /// The paths of many zones went on to these routers before. So many working ones avoid them.
    Avoided { routers: BTreeSet<IpAddr>, traces: Agreement, working: usize },
}

/// How many of the failing traces show the same.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Agreement {
    pub(crate) agreeing: usize,
    pub(crate) failing: usize,
}

/// The end of the failing paths of one direction.
#[derive(Clone, Debug)]
pub(crate) enum RouteEnd {
    /// These routers report that they reject the packets.
    Rejected(BTreeSet<IpAddr>),
    /// No answers come from beyond this router.
    Silent {
        router: IpAddr,
        /// Whether the next router never answers, so that the paths may end there, too.
        is_next_silent: bool,
        onward: Onward,
    },
}

/// The routers after the last one that answers.
#[derive(Clone, Debug)]
pub(crate) enum Onward {
    Unknown,
    /// Paths that work go on to these.
    Working(BTreeSet<IpAddr>),
    /// The failing paths went on to these before. So many working paths avoid them.
    Avoided {
        routers: BTreeSet<IpAddr>,
        working: usize,
    },
}

/// The part of a working route after a router.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NextHop {
    Router(IpAddr),
    /// The target itself.
    Target,
    /// A router that does not answer, or the route did not contain the router.
    Unknown,
}

impl NextHop {
    pub(crate) fn after(router: IpAddr, trace: &Trace) -> Self {
        let mut hops = trace.hops.iter();
        let position = hops.rposition(|hop| hop.is_some_and(|hop| hop.address == router));
        let Some(position) = position else { return Self::Unknown };
        match trace.hops.get(position + 1) {
            None => Self::Target,
            Some(None) => Self::Unknown,
            Some(Some(hop)) => Self::Router(hop.address),
        }
    }

    pub(crate) fn router(self) -> Option<IpAddr> {
        match self {
            Self::Router(router) => Some(router),
            Self::Target | Self::Unknown => None,
        }
    }
}
