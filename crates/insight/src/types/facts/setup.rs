//! Facts about the set-up of the bots.

use canary_core::NodeName;

/// A problem of the set-up, and the nodes that have it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetupProblem {
    /// The kind of problem.
    pub kind: ProblemKind,
    /// The nodes, sorted by name.
    pub nodes: Vec<NodeName>,
    /// What the kind alone doesn't say.
    pub detail: Option<ProblemDetail>,
}

/// More about a problem of the set-up.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProblemDetail {
    /// How the delivery of the first node failed.
    Delivery(DeliveryFailure),
    /// The number of the newest revision, and why the nodes lack it.
    Lag(u32, Lag),
    /// The entries of the mesh file that it's about.
    Entries(Vec<String>),
}

/// Why a node doesn't run the newest revision of the mesh file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Lag {
    /// It's dead, or has left.
    Down,
    /// It's an old (Go) bot, which doesn't know the mesh file.
    OlderRelease,
    /// It has no administrator's key.
    NoKey,
    /// It has a different one.
    OtherKey,
    /// Its mesh port is too insecure for the file's secrets.
    NoTls,
    /// It has seen the revision, and can't use it.
    Refused,
    /// Nothing is known to be in the way.
    Pending,
}

impl Lag {
    /// The lower-case name, as in APIs.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Down => "down",
            Self::OlderRelease => "older_release",
            Self::NoKey => "no_key",
            Self::OtherKey => "other_key",
            Self::NoTls => "no_tls",
            Self::Refused => "refused",
            Self::Pending => "pending",
        }
    }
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
    /// Some bots don't run the newest revision of the mesh file.
    OlderRevision,
    /// Some bots can't store their revision.
    RevisionUnstored,
    /// Some bots can't run all of their checks, receivers or rules.
    EntriesUnusable,
    /// Local settings of some bots override entries of the mesh file.
    EntriesOverridden,
    /// Some checks of the mesh file are for no node.
    ChecksUnmatched,
    /// Some bots accept mesh files from another administrator's key than the rest.
    OtherAdminKeys,
}

impl ProblemKind {
    /// All kinds.
    pub const ALL: [Self; 16] = [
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
        Self::OlderRevision,
        Self::RevisionUnstored,
        Self::EntriesUnusable,
        Self::EntriesOverridden,
        Self::ChecksUnmatched,
        Self::OtherAdminKeys,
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
            Self::OlderRevision => "older_revision",
            Self::RevisionUnstored => "revision_unstored",
            Self::EntriesUnusable => "entries_unusable",
            Self::EntriesOverridden => "entries_overridden",
            Self::ChecksUnmatched => "checks_unmatched",
            Self::OtherAdminKeys => "other_admin_keys",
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
    /// A mail server asked the bot to try again later.
    MailDeferred,
    /// A mail server refused the message for good.
    MailRefused,
}

impl DeliveryFailure {
    /// Whether the receiver itself was down, so that the next attempt of any bot may work.
    pub fn is_outage(self) -> bool {
        matches!(self, Self::Refused(429 | 500..) | Self::MailDeferred)
    }

    /// The number in a row or a file. It is never 0.
    pub fn code(self) -> u16 {
        match self {
            Self::NoConnection => 1,
            Self::Credentials => 2,
            Self::NoAnswer => 3,
            Self::MailDeferred => 4,
            Self::MailRefused => 5,
            Self::Refused(status) => status,
        }
    }

    /// Reads a [`Self::code`]. 0 stands for no failure.
    pub fn of_code(code: u16) -> Option<Self> {
        match code {
            0 => None,
            1 => Some(Self::NoConnection),
            2 => Some(Self::Credentials),
            4 => Some(Self::MailDeferred),
            5 => Some(Self::MailRefused),
            3 | 6..100 => Some(Self::NoAnswer),
            status => Some(Self::Refused(status)),
        }
    }
}
