//! The kinds of incidents.

use super::Severity;

/// The kind of problem.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Kind {
    /// The host answers that nothing listens at the bot's port.
    BotDown,
    /// No other node reaches the node, and it sends no heartbeats.
    NodeUnreachable,
    /// This host reaches no other node.
    HostCutOff,
    /// No other node reaches the node, but it is alive and reaches others.
    InboundBroken,
    /// The node reaches no other node, but others reach it.
    OutboundBroken,
    /// Two groups of nodes do not reach each other.
    Partition,
    /// One group of nodes does not reach another, but the other direction works.
    OneWay,
    /// One node does not reach one other node.
    PathFailing,
    /// Packets to and from a node are lost.
    NodeLossy,
    /// Packets between two groups of nodes are lost.
    GroupLossy,
    /// Packets between two nodes are lost.
    PathLossy,
    /// A node is slower than usual for all others.
    NodeSlow,
    /// Two groups of nodes are slower to each other than usual.
    GroupSlow,
    /// Two nodes are slower to each other than usual.
    PathSlow,
    /// The host has no time to measure, so its results are old.
    ObserverUnreliable,
    /// A certificate expires soon.
    CertificateExpiring,
    /// Another living node has this bot's name.
    NameConflict,
    /// A target does not admit this bot.
    TargetUnanswered,
    /// Some nodes run another release than most, and the upgrade does not continue.
    VersionSkew,
    /// An old bot answers, but its own loops are stuck.
    OriginalStuck,
}

const KINDS: [Kind; 20] = [
    Kind::BotDown,
    Kind::NodeUnreachable,
    Kind::HostCutOff,
    Kind::InboundBroken,
    Kind::OutboundBroken,
    Kind::Partition,
    Kind::OneWay,
    Kind::PathFailing,
    Kind::NodeLossy,
    Kind::GroupLossy,
    Kind::PathLossy,
    Kind::NodeSlow,
    Kind::GroupSlow,
    Kind::PathSlow,
    Kind::ObserverUnreliable,
    Kind::CertificateExpiring,
    Kind::NameConflict,
    Kind::TargetUnanswered,
    Kind::VersionSkew,
    Kind::OriginalStuck,
];

impl Kind {
    /// Whether all paths of such an incident are lossy or slow, although their probes may succeed.
    pub fn degrades_paths(self, subkind: Option<Subkind>) -> bool {
        use Kind::{GroupLossy, GroupSlow, NodeLossy, NodeSlow, PathLossy, PathSlow};
        // The sources and targets of an exceeded limit also enclose healthy paths.
        subkind != Some(Subkind::LimitExceeded)
            && matches!(self, NodeLossy | GroupLossy | PathLossy | NodeSlow | GroupSlow | PathSlow)
    }

    /// All kinds.
    pub fn all() -> impl Iterator<Item = Self> {
        KINDS.into_iter()
    }

    /// The lower-case name, as in metrics and APIs.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::BotDown => "bot_down",
            Self::NodeUnreachable => "node_unreachable",
            Self::HostCutOff => "host_cut_off",
            Self::InboundBroken => "inbound_broken",
            Self::OutboundBroken => "outbound_broken",
            Self::Partition => "partition",
            Self::OneWay => "one_way",
            Self::PathFailing => "path_failing",
            Self::NodeLossy => "node_lossy",
            Self::GroupLossy => "group_lossy",
            Self::PathLossy => "path_lossy",
            Self::NodeSlow => "node_slow",
            Self::GroupSlow => "group_slow",
            Self::PathSlow => "path_slow",
            Self::ObserverUnreliable => "observer_unreliable",
            Self::CertificateExpiring => "certificate_expiring",
            Self::NameConflict => "name_conflict",
            Self::TargetUnanswered => "target_unanswered",
            Self::VersionSkew => "version_skew",
            Self::OriginalStuck => "original_stuck",
        }
    }

    /// The usual severity. A certificate that expires within a day is more severe than this.
    pub fn severity(self) -> Severity {
        match self {
            Self::BotDown
            | Self::NodeUnreachable
            | Self::HostCutOff
            | Self::InboundBroken
            | Self::OutboundBroken
            | Self::Partition
            | Self::OneWay => Severity::Critical,
            Self::PathFailing
            | Self::NodeLossy
            | Self::GroupLossy
            | Self::PathLossy
            | Self::NodeSlow
            | Self::GroupSlow
            | Self::PathSlow
            | Self::ObserverUnreliable
            | Self::CertificateExpiring
            | Self::NameConflict
            | Self::TargetUnanswered
            | Self::VersionSkew
            | Self::OriginalStuck => Severity::Warning,
        }
    }

    /// The name of this kind with a subkind, as in metrics and APIs.
    pub(crate) fn name_with(self, subkind: Option<Subkind>) -> &'static str {
        match subkind {
            Some(subkind) if Subkind::KINDS.contains(&subkind) => subkind.as_str(),
            _ => self.as_str(),
        }
    }

    /// Whether a node or its bot does not answer at all.
    pub fn is_down(self) -> bool {
        matches!(self, Self::BotDown | Self::NodeUnreachable)
    }
}

/// The exact problem, if [`Kind`] is not specific enough. Programs match `Kind` exhaustively, so
/// new problems are added here and not there.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Subkind {
    /// A host asks to join and is refused: it has a wrong mesh token, or its certificate is not
    /// accepted.
    NodeRefused,
    /// Small packets arrive, large ones do not.
    LargePacketsLost,
    /// The clock of the host is wrong.
    ClockWrong,
    /// Host names are not resolved. The bots use the addresses that they resolved last, or
    /// fail to connect if the name server denies that the names exist.
    NamesNotResolved,
    /// The node is alive, but no new connection to or from it works.
    NoNewConnections,
    /// Some connections fail while others work.
    SomeConnectionsFail,
    /// Two machines answer at the address of the node.
    AddressConflict,
    /// The certificate of the node has expired, so no new connection to it works.
    CertificateExpired,
    /// A service outside the mesh does not work for some or all hosts.
    CheckFailed,
    /// The host lacks descriptors, ports, memory or CPU time, so its connections fail.
    HostExhausted,
    /// Held connections stand still for a moment, again and again.
    ShortBreaks,
    /// Open connections are cut again and again, while new ones work.
    ConnectionsCut,
    /// The whole machine is paused again and again.
    MachinePaused,
    /// Held connections lose packets. The loss may be too low for probes.
    BeatsLost,
    /// Bursts of packets fail or are slow, while single packets pass.
    TransfersSlow,
    /// Pairs have failed ever since their bots started, and no single cause fits them.
    NeverWorked,
    /// Many pairs fail, and no single cause fits them.
    ManyPairsFail,
    /// A connection succeeds that a never rule forbids.
    ForbiddenConnection,
    /// Pairs are slower, or lose more packets, than their rule allows.
    LimitExceeded,
    /// A bot stopped for a restart or a reboot, and has not come back.
    NodeNotBack,
}

/// All subkinds.
pub const SUBKINDS: &[Subkind] = &[
    Subkind::NodeRefused,
    Subkind::LargePacketsLost,
    Subkind::ClockWrong,
    Subkind::NamesNotResolved,
    Subkind::NoNewConnections,
    Subkind::SomeConnectionsFail,
    Subkind::AddressConflict,
    Subkind::CertificateExpired,
    Subkind::CheckFailed,
    Subkind::HostExhausted,
    Subkind::ShortBreaks,
    Subkind::ConnectionsCut,
    Subkind::MachinePaused,
    Subkind::BeatsLost,
    Subkind::TransfersSlow,
    Subkind::NeverWorked,
    Subkind::ManyPairsFail,
    Subkind::ForbiddenConnection,
    Subkind::LimitExceeded,
    Subkind::NodeNotBack,
];

impl Subkind {
    /// Subkinds that people, alerts and APIs see as a kind of their own. The others only add detail
    /// to an incident of a known kind.
    pub const KINDS: &[Self] = &[
        Self::NodeRefused,
        Self::LargePacketsLost,
        Self::ClockWrong,
        Self::NamesNotResolved,
        Self::CheckFailed,
        Self::ForbiddenConnection,
        Self::NodeNotBack,
    ];

    /// The lower-case name, as in metrics and APIs.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::NodeRefused => "node_refused",
            Self::LargePacketsLost => "large_packets_lost",
            Self::ClockWrong => "clock_wrong",
            Self::NamesNotResolved => "names_not_resolved",
            Self::NoNewConnections => "no_new_connections",
            Self::SomeConnectionsFail => "some_connections_fail",
            Self::AddressConflict => "address_conflict",
            Self::CertificateExpired => "certificate_expired",
            Self::CheckFailed => "check_failed",
            Self::HostExhausted => "host_exhausted",
            Self::ShortBreaks => "short_breaks",
            Self::ConnectionsCut => "connections_cut",
            Self::MachinePaused => "machine_paused",
            Self::BeatsLost => "beats_lost",
            Self::TransfersSlow => "transfers_slow",
            Self::NeverWorked => "never_worked",
            Self::ManyPairsFail => "many_pairs_fail",
            Self::ForbiddenConnection => "forbidden_connection",
            Self::LimitExceeded => "limit_exceeded",
            Self::NodeNotBack => "node_not_back",
        }
    }
}
