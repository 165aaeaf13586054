//! Facts about the problems that nodes report, and that no pair shows.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use canary_core::{Client, NodeName, RefusedFor, Release, Snapshot, Target, Time, Wall};

/// A problem that a node reports. The culprit of the finding says which node or address has it.
#[derive(Clone, Debug)]
pub(crate) enum Reported {
    /// The node is alive, but most of its results are old.
    LateResults,
    /// Its clock is so many milliseconds ahead of most others.
    WrongClock { ahead_millis: i64 },
    /// Its certificate expires soon.
    CertificateExpires(Wall),
    /// Its certificate has expired, and no connection has failed because of that.
    CertificateOutOfDate(Wall),
    /// Its certificate has expired, and others refuse it.
    CertificateRefused(Wall),
    /// Another living node has its name.
    NameConflict { other: Target },
    /// An old bot answers, but leaves calls to join without an answer.
    StuckOldBot(Vec<UnansweredJoins>),
    /// A join target has not admitted this bot, for this reason.
    JoinTarget { bot: NodeName, why: Option<String> },
    /// No bot answers at an address that this DNS name lists. A node that `left` had the address.
    DnsListing { dns_name: String, left: Option<NodeName> },
    /// The nodes cannot resolve names. So many nodes report whether they can.
    UnresolvedNames { reporting: usize },
    /// The nodes run another release than the `common` one.
    VersionSkew { common: Release, nodes_by_release: BTreeMap<Release, usize> },
    /// This bot knows no other node, and no target admits it.
    Alone { why: WhyAlone, problems: Vec<JoinProblem> },
    /// The nodes left for a restart or a reboot, or were stopped, and are overdue.
    NotBack,
    /// The host asks to join, and is refused.
    RefusedHost(RefusedJoiner),
}

/// How many calls to join one bot has made to an old bot without an answer.
#[derive(Clone, Debug)]
pub(crate) struct UnansweredJoins {
    pub(crate) caller: NodeName,
    pub(crate) calls: usize,
}

/// Why a target does not admit this bot.
#[derive(Clone, Debug)]
pub(crate) struct JoinProblem {
    pub(crate) target: Target,
    /// The error of the latest attempt.
    pub(crate) why: String,
}

impl JoinProblem {
    /// The problems of all targets of this bot.
    pub(crate) fn all(snapshot: &Snapshot) -> impl Iterator<Item = Self> {
        let problems = snapshot.join_problems.iter().cloned();
        problems.map(|(target, why)| Self { target, why })
    }
}

/// Why a bot has reached no other node.
#[derive(Clone, Debug)]
pub(crate) enum WhyAlone {
    /// A target refuses this bot, is no bot, or has no address.
    Problem(JoinProblem),
    /// No bot answers at so many targets.
    Silence { targets: usize, all_refuse: bool },
}

/// A host that asks to join, and is refused.
#[derive(Clone, Debug)]
pub(crate) struct RefusedJoiner {
    pub(crate) address: Client,
    pub(crate) identity: JoinerIdentity,
    pub(crate) why: RefusedFor,
    /// The name that it claims and the address of the node that has it, if that's the reason.
    pub(crate) name_holder: Option<(NodeName, Target)>,
    /// The nodes that refuse it, sorted by name.
    pub(crate) by: Vec<NodeName>,
    /// Set once it has stopped asking.
    pub(crate) last_request: Option<LastRequest>,
}

/// The last time that a refused host asked to join.
#[derive(Clone, Debug)]
pub(crate) struct LastRequest {
    /// When a node reported it last.
    pub(crate) reported_at: Time,
    /// The nodes that were known then.
    pub(crate) known: Arc<BTreeSet<NodeName>>,
}

/// Who a refused host is, as far as that is known.
#[derive(Clone, Debug)]
pub(crate) enum JoinerIdentity {
    /// A node that left at this time.
    Left(NodeName, Wall),
    /// A node that was considered dead at this time.
    Lost(NodeName, Wall),
    /// A node that only other bots know.
    Named(NodeName),
    /// The address is that of a proxy.
    BehindProxy,
    Unknown,
}
