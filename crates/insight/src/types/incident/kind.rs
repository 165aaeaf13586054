//! The kinds of incidents, and the table of their properties.

mod names;

use super::{Cut, PathSymptom, Severity, Spread};

/// The kind of problem. One that can affect different sets of paths also says which.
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
    /// A join target does not admit this bot.
    TargetUnanswered,
    /// Some nodes run another release than most, and the upgrade does not continue.
    VersionSkew,
    /// An old bot answers, but its own loops are stuck.
    OriginalStuck,
    /// A host asks to join and is refused: it has a wrong mesh token, or its certificate is not
    /// accepted.
    NodeRefused,
    /// Small packets arrive, large ones do not.
    LargePacketsLost(Cut),
    /// The clock of the host is wrong.
    ClockWrong,
    /// DNS lookups fail, so the bots use the addresses that they resolved last.
    NamesNotResolved,
    /// Connections fail because the DNS server denies that the nodes' names exist.
    PathsNotResolved(Cut),
    /// The node is alive, but no new connection to or from it works.
    NoNewConnections,
    /// Some connections fail while others work.
    SomeConnectionsFail(Spread),
    /// Two machines answer at the address of the node.
    AddressConflict,
    /// The certificate of the node has expired, so no new connection to it works.
    CertificateExpired,
    /// A service outside the mesh does not work for some or all hosts.
    CheckFailed,
    /// The host lacks descriptors, ports, memory or CPU time, so its connections fail.
    HostExhausted(Cut),
    /// Held connections stand still for a moment, again and again.
    ShortBreaks(Spread),
    /// Open connections are cut again and again, while new ones work.
    ConnectionsCut(Spread),
    /// The whole machine is paused again and again.
    MachinePaused(Spread),
    /// Held connections lose packets. The loss may be too low for probes.
    BeatsLost(Spread),
    /// Bursts of packets fail or are slow, while single packets pass.
    TransfersSlow(Spread),
    /// Pairs have failed ever since their bots started, and no single cause fits them.
    NeverWorked,
    /// Many pairs fail, and no single cause fits them.
    ManyPairsFail,
    /// A connection succeeds that a never rule forbids.
    ForbiddenConnection,
    /// Paths lose more packets than their reachability rule allows.
    LossLimitExceeded,
    /// Paths are slower than their reachability rule allows.
    RttLimitExceeded,
    /// A bot was restarted, or stopped on a host that's still up, and has not come back.
    NodeNotBack,
}

/// One kind for each name, in the order of the metrics.
const KINDS: &[Kind] = &[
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
    Kind::NodeRefused,
    Kind::LargePacketsLost(Cut::Path),
    Kind::ClockWrong,
    Kind::NamesNotResolved,
    Kind::NoNewConnections,
    Kind::SomeConnectionsFail(Spread::Node),
    Kind::AddressConflict,
    Kind::CertificateExpired,
    Kind::CheckFailed,
    Kind::HostExhausted(Cut::Outbound),
    Kind::ShortBreaks(Spread::Node),
    Kind::ConnectionsCut(Spread::Node),
    Kind::MachinePaused(Spread::Node),
    Kind::BeatsLost(Spread::Node),
    Kind::TransfersSlow(Spread::Node),
    Kind::NeverWorked,
    Kind::ManyPairsFail,
    Kind::ForbiddenConnection,
    Kind::LossLimitExceeded,
    Kind::NodeNotBack,
];

/// The properties of a kind.
struct Profile {
    name: &'static str,
    symptom: PathSymptom,
    listed: Listed,
}

/// How metrics and JSON list a kind.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Listed {
    /// By its name, which every release knows. A new kind can't be plain, because 0.6.0 would
    /// refuse its alerts.
    Plain,
    /// By its name, as a problem of its own.
    ByName,
    /// Under the plain kind with the same symptom, so that alerting rules for that kind cover it.
    BySymptom,
}

impl Kind {
    fn profile(self) -> Profile {
        use Listed::{ByName, BySymptom, Plain};
        use PathSymptom::{Failing, Lossy, Slow, Unreliable};
        #[rustfmt::skip]
        let (name, symptom, listed) = match self {
            Self::BotDown => ("bot_down", Failing(Cut::Bot), Plain),
            Self::NodeUnreachable => ("node_unreachable", Failing(Cut::Node), Plain),
            Self::HostCutOff => ("host_cut_off", Failing(Cut::ThisHost), Plain),
            Self::InboundBroken => ("inbound_broken", Failing(Cut::Inbound), Plain),
            Self::OutboundBroken => ("outbound_broken", Failing(Cut::Outbound), Plain),
            Self::Partition => ("partition", Failing(Cut::Partition), Plain),
            Self::OneWay => ("one_way", Failing(Cut::OneWay), Plain),
            Self::PathFailing => ("path_failing", Failing(Cut::Path), Plain),
            Self::NodeLossy => ("node_lossy", Lossy(Spread::Node), Plain),
            Self::GroupLossy => ("group_lossy", Lossy(Spread::Group), Plain),
            Self::PathLossy => ("path_lossy", Lossy(Spread::Path), Plain),
            Self::NodeSlow => ("node_slow", Slow(Spread::Node), Plain),
            Self::GroupSlow => ("group_slow", Slow(Spread::Group), Plain),
            Self::PathSlow => ("path_slow", Slow(Spread::Path), Plain),
            Self::ObserverUnreliable => ("observer_unreliable", Unreliable, Plain),
            Self::CertificateExpiring => ("certificate_expiring", PathSymptom::None, Plain),
            Self::NameConflict => ("name_conflict", PathSymptom::None, Plain),
            Self::TargetUnanswered => ("target_unanswered", PathSymptom::None, Plain),
            Self::VersionSkew => ("version_skew", PathSymptom::None, Plain),
            Self::OriginalStuck => ("original_stuck", PathSymptom::None, Plain),
            Self::NodeRefused => ("node_refused", PathSymptom::None, ByName),
            Self::LargePacketsLost(cut) => ("large_packets_lost", Failing(cut), ByName),
            Self::ClockWrong => ("clock_wrong", Unreliable, ByName),
            Self::NamesNotResolved => ("names_not_resolved", Unreliable, ByName),
            Self::PathsNotResolved(cut) => ("names_not_resolved", Failing(cut), ByName),
            Self::NoNewConnections => ("no_new_connections", Failing(Cut::Inbound), BySymptom),
            Self::SomeConnectionsFail(spread) => ("some_connections_fail", Lossy(spread), BySymptom),
            Self::AddressConflict => ("address_conflict", Lossy(Spread::Node), BySymptom),
            Self::CertificateExpired => ("certificate_expired", Failing(Cut::Inbound), BySymptom),
            Self::CheckFailed => ("check_failed", PathSymptom::None, ByName),
            Self::HostExhausted(cut) => ("host_exhausted", Failing(cut), BySymptom),
            Self::ShortBreaks(spread) => ("short_breaks", Lossy(spread), BySymptom),
            Self::ConnectionsCut(spread) => ("connections_cut", Lossy(spread), BySymptom),
            Self::MachinePaused(spread) => ("machine_paused", Lossy(spread), BySymptom),
            Self::BeatsLost(spread) => ("beats_lost", Lossy(spread), BySymptom),
            Self::TransfersSlow(spread) => ("transfers_slow", Lossy(spread), BySymptom),
            Self::NeverWorked => ("never_worked", Failing(Cut::Path), BySymptom),
            Self::ManyPairsFail => ("many_pairs_fail", Failing(Cut::Partition), BySymptom),
            Self::ForbiddenConnection => ("forbidden_connection", PathSymptom::None, ByName),
            Self::LossLimitExceeded => ("limit_exceeded", Lossy(Spread::Group), BySymptom),
            Self::RttLimitExceeded => ("limit_exceeded", Slow(Spread::Group), BySymptom),
            Self::NodeNotBack => ("node_not_back", PathSymptom::None, ByName),
        };
        Profile { name, symptom, listed }
    }

    /// One kind for each name.
    pub fn all() -> impl Iterator<Item = Self> {
        KINDS.iter().copied()
    }

    /// The kind that has this symptom and says no more. There is none for [`PathSymptom::None`].
    pub fn plain(symptom: PathSymptom) -> Option<Self> {
        let found = Self::all().find(|kind| kind.is_plain() && kind.symptom() == symptom);
        found.filter(|_| symptom != PathSymptom::None)
    }

    /// Its own lower-case name. Metrics and JSON use [`Self::listed_name`].
    pub fn as_str(self) -> &'static str {
        self.profile().name
    }

    /// What it does to the paths of the mesh.
    pub fn symptom(self) -> PathSymptom {
        self.profile().symptom
    }

    /// Whether it's one of the basic kinds. For a fault of paths, those only name the symptom.
    pub fn is_plain(self) -> bool {
        self.profile().listed == Listed::Plain
    }

    /// Its name unless it's plain. Unlike the kind, this doesn't depend on which paths it affects.
    pub fn detail(self) -> Option<&'static str> {
        (!self.is_plain()).then(|| self.as_str())
    }

    /// The usual severity. A finding may raise it, as for a certificate that expires within a day.
    pub fn severity(self) -> Severity {
        match self.symptom() {
            PathSymptom::Failing(cut) if cut != Cut::Path => Severity::Critical,
            _ => Severity::Warning,
        }
    }

    /// Whether all paths of such an incident are lossy or slow, although their probes may succeed.
    pub fn degrades_paths(self) -> bool {
        // The sources and targets of an exceeded limit also enclose healthy paths.
        matches!(self.symptom(), PathSymptom::Lossy(_) | PathSymptom::Slow(_))
            && !self.exceeds_limit()
    }

    /// Whether paths are worse than their reachability rule allows.
    pub fn exceeds_limit(self) -> bool {
        matches!(self, Self::LossLimitExceeded | Self::RttLimitExceeded)
    }

    /// Whether a node or its bot does not answer at all.
    pub fn is_down(self) -> bool {
        matches!(self, Self::BotDown | Self::NodeUnreachable)
    }

    /// Whether this host has lost all other nodes.
    pub fn is_cut_off(self) -> bool {
        self.symptom() == PathSymptom::Failing(Cut::ThisHost)
    }
}
