//! Incidents, and the events of their life.

mod culprit;
mod failing_service;
mod impairment;
mod kind;
pub mod packed;
mod part;
mod severity;
mod symptom;

use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use canary_core::{NodeName, ServiceCheck, Wall, stable_hash};

pub use self::culprit::{Culprit, Group, Pairs, Way};
pub use self::failing_service::{FailingService, ServiceSymptom};
pub use self::impairment::{Delay, Impairment};
pub use self::kind::Kind;
pub use self::part::{Part, RouteLoss};
pub use self::severity::{Confidence, Severity};
pub use self::symptom::{Cut, PathSymptom, Spread};

/// An incident at one time. Code reads its fields, and only people read its `text`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IncidentState {
    /// All bots compute the same id, and it stays the same if the incident comes back.
    pub id: Id,
    /// The kind of problem.
    pub kind: Kind,
    /// The node, path or address to blame.
    pub culprit: Culprit,
    /// When the network broke: the time of the first bad attempt, not when this bot noticed it.
    pub since: Wall,
    /// Until when it is known to have lasted.
    pub last_sign: Wall,
    /// How it goes on and ends.
    pub course: Course,
    /// The recent times in which all its connections failed, the oldest first. They include those
    /// from before it was closed and came back.
    pub outages: Vec<Range<Wall>>,
    /// When this bot opened the incident.
    pub opened: Wall,
    /// When there was evidence for it for the last time; `None` while it is open.
    pub closed: Option<Wall>,
    /// Whether it is open, but will be closed unless new evidence arrives soon.
    pub seems_over: bool,
    /// Whether it was closed although its pairs still fail, because another incident explains them.
    pub is_replaced: bool,
    /// The severity.
    pub severity: Severity,
    /// How sure the model is.
    pub confidence: Confidence,
    /// Which pairs it explains.
    pub pairs: Pairs,
    /// The one direction in which packets are lost or late, if that is known.
    pub way: Option<Way>,
    /// The link or router that loses its packets, if that is known.
    pub lossy_part: Option<Part>,
    /// The routes whose losses have shown that part.
    pub routes: Vec<RouteLoss>,
    /// The failing checks that it is about.
    pub checks: Vec<ServiceCheck>,
    /// The hosts for which any of these fails or is impaired, sorted by name.
    pub check_hosts: Vec<NodeName>,
    /// How its services are bad, if they work.
    pub impairment: Option<Impairment>,
    /// How often it came back.
    pub reopened: u32,
    /// The reason, the author and the end of the silence that covers it, if there is one.
    pub silence: Option<String>,
    /// The additional network that it is about, if it is listed among the incidents of the main one.
    pub network: Option<String>,
    /// The incident in words.
    pub text: IncidentText,
}

impl IncidentState {
    /// An open incident of which only the id and the begin are known.
    pub fn unknown(id: Id, since: Wall) -> Self {
        Self {
            id,
            kind: Kind::TargetUnanswered,
            culprit: Culprit::unknown(),
            since,
            last_sign: since,
            course: Course::Setup,
            outages: Vec::new(),
            opened: since,
            closed: None,
            seems_over: false,
            is_replaced: false,
            severity: Severity::Warning,
            confidence: Confidence::Low,
            pairs: Pairs::default(),
            way: None,
            lossy_part: None,
            routes: Vec::new(),
            check_hosts: Vec::new(),
            impairment: None,
            checks: Vec::new(),
            reopened: 0,
            silence: None,
            network: None,
            text: IncidentText::default(),
        }
    }

    /// The name of its kind, as in metrics and APIs.
    pub fn kind_name(&self) -> &'static str {
        self.kind.listed_name()
    }

    /// Whether the incident is open.
    pub fn is_open(&self) -> bool {
        self.closed.is_none()
    }
}

/// How a problem goes on and ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Course {
    /// It stays until somebody mends it, such as a wrong clock or an expired certificate.
    Setup,
    /// All its connections fail. It may end at any moment.
    Outage,
    /// Some connections fail, stall or are slow. It may come in waves.
    Impairment,
}

/// An incident in words.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct IncidentText {
    /// What's wrong and since when, followed by the advice.
    pub summary: String,
    /// The summary's sentences about the cause and what to do, without the last full stop.
    pub advice: String,
    /// The evidence, one sentence each.
    pub evidence: Vec<String>,
    /// The parts of the summary that other texts repeat.
    pub parts: SummaryParts,
}

/// The parts of an incident's text that other texts need, such as its headline.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SummaryParts {
    /// The lost packets, such as `5% of packets from zone a to zone b`.
    pub loss: Option<String>,
    /// The latency, such as `about 80 ms instead of 1.5 ms`.
    pub latency: Option<String>,
    /// The same in numbers, if most measurements are slow compared to their baseline.
    pub delay: Option<Delay>,
    /// The two sides of a fault in both directions, the lost one first, such as `zone b and zone a`.
    pub sides: Option<String>,
    /// Whether the nodes on one side of a cut may be down instead.
    pub side_may_be_down: bool,
    /// How its services are bad, if they work.
    pub impairment: Option<Impairment>,
    /// The part of the advice that stays true after the repair: the router or gateway at which
    /// packets ended, or the reason for a refusal.
    pub found: Option<String>,
    /// The summary without the words about its silence, if it has any.
    pub summary_without_silence: Option<String>,
    /// When the breaks began that the evidence describes.
    pub breaks: Vec<Wall>,
    /// The additional network that the headline names.
    pub network: Option<String>,
    /// A sentence that names the link or router that loses the packets, or says why none is named.
    pub loss_search: Option<String>,
    /// The summary's first sentence, which says what's wrong. Empty in a stored incident.
    pub lead: String,
    /// The services whose checks fail.
    pub service: Option<FailingService>,
    /// The sentences that a message has added to the summary.
    pub notes: Vec<String>,
}

/// A hash of the culprit and its problem.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Id(pub u64);

impl Id {
    /// Converts the id of an incident on the main network to that on an additional one, and back.
    pub(crate) fn translate(self, network: &str) -> Self {
        Self(self.0 ^ stable_hash(network.bytes()))
    }
}

impl fmt::Display for Id {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// How the state of an incident changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// It was opened, or came back.
    Opened,
    /// Its symptom or severity changed.
    Changed,
    /// It was closed.
    Closed,
}

impl Change {
    /// The lower-case name, as in APIs.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Opened => "opened",
            Self::Changed => "changed",
            Self::Closed => "closed",
        }
    }
}

/// One change of one incident.
#[derive(Clone, Debug)]
pub struct IncidentEvent {
    /// Counts up from 1 in each process.
    pub sequence: u64,
    /// When it happened.
    pub at: Wall,
    /// The change.
    pub change: Change,
    /// The incident after the change.
    pub incident: Arc<IncidentState>,
}
