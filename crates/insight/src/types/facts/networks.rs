//! Facts about the incidents of additional networks.

use canary_core::{NodeName, Wall};

use crate::types::incident::IncidentState;

/// An incident of an additional network, as a finding of the main one.
#[derive(Clone, Debug)]
pub(crate) struct NetworkIncident {
    /// It names its network, and has its sentences already.
    pub(crate) state: IncidentState,
    pub(crate) origin: Origin,
}

/// How this bot knows of such an incident.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    /// From its own diagnosis of that network.
    Measured {
        /// When the main network last explained it.
        explained_at: Option<Wall>,
    },
    /// This bot and others are alone in that network.
    Shared(Extent),
    /// Another bot has published it. This one never publishes it again.
    OtherBot,
}

/// Which bots of a network are alone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Extent {
    /// No bot of the island has a peer.
    All,
    /// The same, and all required pairs include this node.
    Hub(NodeName),
    /// The others have peers. A bot that is only called does not miss a caller that it never heard.
    Unheard,
}
