//! Facts about the set-up of the bots.

use canary_core::NodeName;

/// A problem of the set-up, and the nodes that have it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetupProblem {
    /// The kind of problem.
    pub kind: ProblemKind,
    /// The nodes, sorted by name.
    pub nodes: Vec<NodeName>,
    /// How the delivery of the first node failed, if that is the problem.
    pub failure: Option<DeliveryFailure>,
}

/// The kind of a problem of the set-up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProblemKind {
    /// The latest delivery of an alert failed.
    DeliveryFails,
    /// The files of a bot have changed, and it would refuse them.
    WouldNotStart,
    /// The files of a bot have changed since its start.
    NeedsRestart,
    /// No running bot has a receiver.
    NoReceiver,
    /// Only one of several bots has a receiver.
    OneReceiver,
    /// Some bots have other receivers than most, or none.
    OtherReceivers,
    /// Some bots have other mesh tokens than most, as during a rotation.
    OtherMeshTokens,
    /// Some bots accept other API tokens than most.
    OtherApiTokens,
    /// Some bots have other checks than most.
    OtherChecks,
    /// Some bots have other rules than most.
    OtherRules,
}

impl ProblemKind {
    /// All kinds.
    pub const ALL: [Self; 10] = [
        Self::DeliveryFails,
        Self::WouldNotStart,
        Self::NeedsRestart,
        Self::NoReceiver,
        Self::OneReceiver,
        Self::OtherReceivers,
        Self::OtherMeshTokens,
        Self::OtherApiTokens,
        Self::OtherChecks,
        Self::OtherRules,
    ];

    /// The lower-case name, as in metrics and APIs.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::DeliveryFails => "delivery_fails",
            Self::WouldNotStart => "would_not_start",
            Self::NeedsRestart => "needs_restart",
            Self::NoReceiver => "no_receiver",
            Self::OneReceiver => "one_receiver",
            Self::OtherReceivers => "other_receivers",
            Self::OtherMeshTokens => "other_mesh_tokens",
            Self::OtherApiTokens => "other_api_tokens",
            Self::OtherChecks => "other_checks",
            Self::OtherRules => "other_rules",
        }
    }
}

/// How the delivery of an alert failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeliveryFailure {
    /// The bot could not connect to the receiver.
    NoConnection,
    /// The bot could not read the credentials for the receiver.
    Credentials,
    /// The receiver did not answer.
    NoAnswer,
    /// The receiver refused the message in an answer with this HTTP status.
    Refused(u16),
}

impl DeliveryFailure {
    /// Whether the receiver itself was down, so that the next attempt of any bot may work.
    pub fn is_outage(self) -> bool {
        matches!(self, Self::Refused(429 | 500..))
    }

    /// The number in a row or a file. It is never 0.
    pub fn code(self) -> u16 {
        match self {
            Self::NoConnection => 1,
            Self::Credentials => 2,
            Self::NoAnswer => 3,
            Self::Refused(status) => status,
        }
    }

    /// Reads a [`Self::code`]. 0 stands for no failure.
    pub fn of_code(code: u16) -> Option<Self> {
        match code {
            0 => None,
            1 => Some(Self::NoConnection),
            2 => Some(Self::Credentials),
            3..100 => Some(Self::NoAnswer),
            status => Some(Self::Refused(status)),
        }
    }
}
