//! The reasons that operators see in `canary-bot alert list`.

use canary_core::Time;
use canary_insight::Id;

use crate::down::Exception;
use crate::types::component::Component;

/// What a bot has decided for one component and one receiver.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Decision {
    /// The host, check or incident.
    pub component: Component,
    /// Why this bot is or isn't sending a notification about the component.
    pub reason: Reason,
}

/// Why a bot is or isn't sending a notification.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reason {
    /// The bot is sending one now.
    Sent,
    /// The bot will send one at this time, unless the fault ends or another bot sends it first.
    WaitingUntil(Time, Wait),
    /// The alert with this id has already named the component.
    CoveredBy(Id),
    /// The silence with this description covers the component.
    SilencedBy(String),
    /// The host or check doesn't count as down.
    Excepted(Exception),
    /// The receiver's `only` or `except` leaves the component out.
    Filtered,
    /// The receiver only takes more severe alerts.
    BelowSeverity,
    /// The receiver didn't accept the notification. The bot will retry at this time.
    Failed(Time),
}

/// What a notification is waiting for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wait {
    /// The fault hasn't lasted for the receiver's `wait` yet.
    Lasting,
    /// The receiver has several recent pages open, so new ones go out together.
    Batch,
    /// The diagnosis may still find the cause.
    Diagnosis,
    /// This bot is cut off, and the larger side sends first.
    LargerSide,
    /// This bot is one of many that can't tell each other what they've sent.
    LoneBots,
    /// Other bots get their turn first.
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
            Self::Filtered => "filtered",
            Self::BelowSeverity => "below_severity",
            Self::Failed(_) => "failed",
        }
    }

    /// Whether the receiver needs a notification, or will if the fault lasts.
    pub(crate) fn needs_notification(&self) -> bool {
        matches!(self, Self::Sent | Self::WaitingUntil(..) | Self::Failed(_))
    }
}
