//! Whether the bots of an additional network still reach any peer there. A bot that is alone blames its
//! own host, so only the main mesh can show that others are alone, too.

use canary_core::reach::{Need, Role, Rules};
use canary_core::{Snapshot, Status};

/// The state of the required pairs of one bot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Contact {
    /// It has just started, or has no peer.
    Unknown,
    Connected,
    LostOnlyPeer,
    LostAllPeers,
}

impl Contact {
    const ALL: [Self; 4] = [Self::Unknown, Self::Connected, Self::LostOnlyPeer, Self::LostAllPeers];

    /// That of this bot. `own` is its snapshot of the network.
    pub(crate) fn of(own: &Snapshot) -> Self {
        let rules = &own.rules;
        let me = rules.role(&own.me);
        let mut lost = 0;
        for peer in own.nodes().filter(|node| is_pair(rules, &me, &rules.role(&node.record))) {
            if peer.status.is_present() {
                return Self::Connected;
            }
            lost += usize::from(peer.status == Status::Dead);
        }
        match lost {
            0 => Self::Unknown,
            1 => Self::LostOnlyPeer,
            _ => Self::LostAllPeers,
        }
    }

    pub(crate) fn word(self) -> &'static str {
        match self {
            Self::Unknown => "unknown",
            Self::Connected => "connected",
            Self::LostOnlyPeer => "lost-one",
            Self::LostAllPeers => "lost-all",
        }
    }

    /// A word of a later release is [`Self::Unknown`].
    pub(crate) fn parse(word: &str) -> Self {
        Self::ALL.into_iter().find(|contact| contact.word() == word).unwrap_or(Self::Unknown)
    }

    pub(crate) fn is_alone(self) -> bool {
        matches!(self, Self::LostOnlyPeer | Self::LostAllPeers)
    }
}

/// Whether either of two nodes must reach the other.
pub(super) fn is_pair(rules: &Rules, one: &Role, other: &Role) -> bool {
    rules.need(one, other) == Need::Required || rules.need(other, one) == Need::Required
}
