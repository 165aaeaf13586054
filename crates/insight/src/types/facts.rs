//! All that an incident or a verdict can say, as types.
//!
//! The sources fill these types, and `wording` makes the sentences from them. So no decision
//! depends on a sentence, and no sentence reads the matrix.

pub(crate) mod cluster;
pub(crate) mod coverage;
pub(crate) mod declared;
mod doubt;
mod hold;
pub(crate) mod links;
pub(crate) mod networks;
pub(crate) mod pairs;
pub(crate) mod pulse;
pub(crate) mod quorum;
pub(crate) mod reach;
pub(crate) mod reported;
pub(crate) mod route;
pub(crate) mod service_check;
pub(crate) mod setup;
pub(crate) mod verdict;

use std::sync::Arc;

use canary_core::NodeName;

use self::cluster::{ClusterRemark, MissingBots};
pub(crate) use self::doubt::Doubt;
pub use self::hold::Hold;
use self::links::LossSearch;
use self::networks::NetworkIncident;
use self::pairs::{BadPairs, PairsRemark};
use self::pulse::{Break, LastingFault, PulseRemark};
use self::reach::{Pattern, ReachProblem};
use self::reported::Reported;
use self::service_check::{CheckProblem, CheckRemark};

/// The problem that a source has found.
#[derive(Clone, Debug)]
pub(crate) enum Statement {
    /// Pairs of the matrix fail, lose packets or are slow.
    Pairs(Box<BadPairs>),
    /// Pairs of the matrix fail, and no single cause fits them.
    Pattern(Pattern),
    /// The network does not do what a rule states.
    Reach(ReachProblem),
    /// A node reports a problem that no pair shows.
    Reported(Reported),
    /// A service outside the mesh has a problem.
    Check(CheckProblem),
    /// Nodes of a Kubernetes cluster have no bot.
    MissingBots(MissingBots),
    /// The pulse finds the same break again and again. This is the latest one.
    RepeatedBreaks(Arc<Break>),
    /// The pulse finds a fault that lasts.
    LastingPulse(LastingFault),
    /// An additional network has an incident.
    Network(Box<NetworkIncident>),
}

/// A fact that was added to a finding. A remark never changes a decision, only the text.
#[derive(Clone, Debug)]
pub(crate) enum Remark {
    Pairs(PairsRemark),
    Check(CheckRemark),
    Cluster(ClusterRemark),
    Pulse(PulseRemark),
    LossSearch(LossSearch),
    /// The blamed node left the mesh before a repair was measured.
    NodeLeft(NodeName),
    /// The blamed host answers on an additional network.
    HostIsUp {
        network: String,
    },
    /// The pairs have never worked.
    NeverWorked {
        has_rules: bool,
    },
}
