//! The reasons that operators see in `canary-bot alert list`.

use canary_core::Time;
use canary_insight::Id;

use crate::down::Exception;
use crate::types::component::Component;

/// The result for one victim and one receiver.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Decision {
    /// The host, check or incident.
    pub component: Component,
    /// Why this bot sends a message about it, or why it does not.
    pub reason: Reason,
}

/// Why a bot sends a message, or why it does not.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reason {
    /// It sends one now.
    Sent,
    /// It sends one at this time, unless the fault ends or another bot sends it.
    WaitingUntil(Time, Wait),
    /// The alert with this id has named the victim.
    CoveredBy(Id),
    /// The silence with this description covers it.
    SilencedBy(String),
    /// It does not count as down.
    Excepted(Exception),
    /// The receiver takes only more severe alerts.
    BelowSeverity,
    /// The receiver has not accepted the message. The bot tries again at this time.
    Failed(Time),
}

/// What a message waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wait {
    /// The fault has not lasted for the `wait` of the receiver.
    Lasting,
    /// The receiver has several recent pages open, so further ones go out together.
    Batch,
    /// The diagnosis may yet name the cause.
    Diagnosis,
    /// This bot is cut off, and the larger side sends first.
    LargerSide,
    /// This bot is one of many that cannot tell each other what they have sent.
    LoneBots,
    /// Other bots come before this one.
    Turn,
}

impl Reason {
    /// The lower-case name, as in the API.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Sent => "sending",
            Self::WaitingUntil(..) => "waiting",
            Self::CoveredBy(_) => "covered",
            Self::SilencedBy(_) => "silenced",
            Self::Excepted(_) => "excepted",
            Self::BelowSeverity => "below_severity",
            Self::Failed(_) => "failed",
        }
    }

    /// Whether the receiver lacks a message, or will if the fault lasts.
    pub(crate) fn needs_notification(&self) -> bool {
        matches!(self, Self::Sent | Self::WaitingUntil(..) | Self::Failed(_))
    }
}
