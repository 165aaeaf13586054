//! The connections that the pulse asks its driver to open, and their results.

use std::time::Duration;

use crate::identity::{Instance, Target};

/// The number of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DialId(u64);

/// The other end of a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peer {
    /// Its address.
    pub target: Target,
    /// The run of the bot that must answer. `None` for a Service, which leads to any bot.
    pub instance: Option<Instance>,
}

/// The use of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// It carries beats.
    Beats,
    /// It carries ten full packets at once. Only a new connection is sure to send so many together.
    Burst,
    /// It is silent for this time. Then the peer sends first, because some firewalls accept a
    /// forgotten connection again if the client does.
    Silence(Duration),
}

/// A connection to open. The driver reports one [`Outcome`] for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Dial {
    /// Its number.
    pub id: DialId,
    /// Its other end.
    pub peer: Peer,
    /// Its use.
    pub purpose: Purpose,
}

/// The result of a [`Dial`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The connection shows nothing: it was not accepted, or the peer closed it.
    Failed,
    /// The connection is ready for beats.
    Held {
        /// The bot that answered.
        peer: Instance,
        /// Whether that bot saw another source port, so that a proxy may acknowledge the beats.
        is_relayed: bool,
    },
    /// A burst arrived.
    Burst {
        /// Whether some of its packets were lost first.
        has_lost: bool,
        /// The time that it took beyond two round trips.
        excess: Duration,
    },
    /// A silence is over.
    Silence {
        /// Whether the connection still worked.
        has_survived: bool,
    },
}

/// The dials that the driver has not taken yet.
#[derive(Debug, Default)]
pub(super) struct Dials {
    count: u64,
    waiting: Vec<Dial>,
}

impl Dials {
    pub(super) fn add(&mut self, peer: &Peer, purpose: Purpose) -> DialId {
        self.count += 1;
        let id = DialId(self.count);
        self.waiting.push(Dial { id, peer: peer.clone(), purpose });
        id
    }

    pub(super) fn take(&mut self) -> Vec<Dial> {
        std::mem::take(&mut self.waiting)
    }
}
