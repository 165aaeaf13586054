//! Keeps the promise: a host or check that is down for `wait`, and not silenced, is named in an open
//! alert. [`decide`] gives the reason whenever a first message waits.

pub(crate) mod turn;

use std::time::Duration;

use canary_core::Time;
use canary_insight::{Id, Severity};

use self::turn::Turn;
use crate::down::{Exception, Suppression};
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

/// All that decides about one victim.
#[derive(Clone, Debug)]
pub(crate) struct Facts {
    pub(crate) component: Component,
    pub(crate) severity: Severity,
    pub(crate) covered_by: Option<Id>,
    pub(crate) suppression: Option<Suppression>,
    /// When its fault will have lasted for the wait. `None` if it has.
    pub(crate) lasts_at: Option<Time>,
    /// Until when it waits for the next batch of a storm.
    pub(crate) batch_at: Option<Time>,
    /// Until when it waits for the diagnosis. `None` if an incident describes it.
    pub(crate) diagnosed_by: Option<Time>,
    /// A further wait, and its reason.
    pub(crate) delay: (Duration, Wait),
    /// How many bots come before this one.
    pub(crate) rank: usize,
}

impl Facts {
    /// Whether its fault has lasted, and neither an alert nor an excuse applies.
    pub(crate) fn is_due(&self) -> bool {
        self.covered_by.is_none() && self.suppression.is_none() && self.lasts_at.is_none()
    }
}

/// `turn` began when the fault had lasted.
pub(crate) fn decide(facts: &Facts, severity_min: Severity, turn: Turn, now: Time) -> Reason {
    if let Some(alert) = facts.covered_by {
        return Reason::CoveredBy(alert);
    }
    match &facts.suppression {
        Some(Suppression::Silence(silence)) => return Reason::SilencedBy(silence.clone()),
        Some(Suppression::Exception(exception)) => return Reason::Excepted(*exception),
        None => {}
    }
    if facts.severity < severity_min {
        return Reason::BelowSeverity;
    }
    if let Some(time) = facts.lasts_at {
        return Reason::WaitingUntil(time, Wait::Lasting);
    }
    if let Some(time) = facts.batch_at {
        return Reason::WaitingUntil(time, Wait::Batch);
    }
    let (delay, wait) = facts.delay;
    let diagnosis = facts.diagnosed_by.map_or(Duration::ZERO, |time| time.since(turn.due_since()));
    let time = turn.begins_at(facts.rank, diagnosis + delay);
    if now >= time {
        Reason::Sent
    } else if turn.has_failed() {
        Reason::Failed(time)
    } else if now < turn.begins_at(0, diagnosis) && !diagnosis.is_zero() {
        Reason::WaitingUntil(time, Wait::Diagnosis)
    } else if now < turn.begins_at(0, diagnosis + delay) {
        Reason::WaitingUntil(time, wait)
    } else {
        Reason::WaitingUntil(time, Wait::Turn)
    }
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
