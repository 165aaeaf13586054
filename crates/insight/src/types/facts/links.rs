//! Facts about the link or router that loses packets.

pub use crate::types::incident::{Part, RouteLoss};

/// The result of the search for the place of a loss.
#[derive(Clone, Debug)]
pub(crate) enum LossSearch {
    Found(LossyPart),
    Unplaced(Unplaced),
}

/// A part that loses packets.
#[derive(Clone, Debug)]
pub struct LossyPart {
    /// The part.
    pub part: Part,
    /// The share of packets that it loses, in each direction in which it loses any.
    pub loss: f64,
    /// How many of the flows are seen to pass it.
    pub passing: usize,
    /// How many flows were compared.
    pub flows: usize,
    /// Their routes, first those that pass it.
    pub routes: Vec<RouteLoss>,
}

/// Why no part is named.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unplaced {
    /// The search of another incident comes first.
    Waiting,
    /// The flows are not traced yet.
    TooFewFlows,
    /// The same ports take different routes.
    ChangingRoutes,
    /// The traces show at most one router between any hosts.
    NoRouters,
    /// No two sites trace each other.
    NoWayBack,
    /// The loss is at or beside a router that does not answer.
    SilentRouters,
    /// The loss is between the hosts and their first router, or may be.
    OwnNetwork,
    /// The loss does not depend on the route.
    NoDifference,
    /// No part explains all losses.
    NoSinglePart,
    /// The counts fit several parts so far. These are the best.
    Undecided(Vec<Part>),
}
