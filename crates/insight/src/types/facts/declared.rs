//! Facts about the rules, networks and checks that people have declared.

/// One rule, network or check, and how far it is measured.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Declared {
    /// `reach rule`, `never rule`, `network`, `check`, or `checks of` for all checks of one node.
    pub kind: &'static str,
    /// Its text, or the name of the network or node.
    pub name: String,
    /// Its state.
    pub state: State,
}

/// The state of something that is declared.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum State {
    /// It is measured, and works.
    Measured,
    /// It is measured, and fails.
    Failing,
    /// All or a part of it is not tested.
    NotTested(Gap),
}

/// Why something is not tested.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Gap {
    /// A rule applies to no pair. If that is a mistake, the rules have a problem.
    NoPair,
    /// So many pairs of a rule have no recent result.
    PairsWithoutResult(usize),
    /// So many forbidden pairs cannot be tested, because of NAT or a shared address.
    Untestable(usize),
    /// Fewer than two hosts have an address in the prefix of a network.
    TooFewHosts {
        /// The prefix.
        prefix: String,
        /// How many have one.
        hosts: usize,
    },
    /// All hosts measure a network from their main address.
    OnlyMainAddresses,
    /// No rule applies to a pair of the hosts in a network.
    NoRule,
    /// So many forbidden pairs of a network are not known to be closed.
    NotKnownClosed(usize),
    /// A bot has not published its checks yet.
    JustStarted,
    /// No bot has a recent result of a check.
    NoResult,
    /// A bot says why it cannot measure a check.
    Reported(String),
}

impl Gap {
    /// Whether time or a setting can close it. The others follow from the design of the network.
    pub fn can_be_closed(&self) -> bool {
        !matches!(self, Self::NoPair | Self::Untestable(_))
    }
}
