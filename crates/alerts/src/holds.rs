//! Every reason for holding back the notification about a new failure, in one function: [`hold`].
//!
//! This is what keeps the promise that a host or check that is down for `wait`, and isn't silenced, is
//! named in an open alert. Resolutions and late reports choose their own time, and then pass through the
//! same last steps.

pub(crate) mod facts;
pub(crate) mod reason;
pub(crate) mod turn;

use std::time::Duration;

use canary_core::Time;

use self::facts::{Facts, Status};
use self::reason::{Reason, Wait};
use crate::down::Suppression;
use crate::ledger::peers::PeerAttempts;

/// A bot that has just started first learns from its peers which alerts are open.
pub(crate) const LEARNING_TIME: Duration = Duration::from_secs(10);
/// An announcement reaches the other bots within this time, and so does any notification they've sent.
const ANNOUNCED_FOR: Duration = Duration::from_secs(3);

/// The steps from a failure to a request, in order. A notification can be held back at each.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Step<'a> {
    /// A host, check or incident may need its first notification.
    Failure(&'a Facts),
    /// The notifications of a round are written, including resolutions and late reports.
    Written { bot_started: Time },
    /// They're queued for a receiver that would show every copy.
    Queued {
        peers: PeerAttempts,
        /// Whether this bot announced a notification in its previous round.
        has_announced: bool,
        /// If it has to announce these, when it began to.
        announced_at: Option<Time>,
    },
    /// The next one is about to be sent.
    Sending { paused_until: Time },
}

/// Why a notification doesn't go out now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Hold {
    NothingToReport,
    /// A reason that operators can see.
    Listed(Reason),
    /// The remaining ones last only seconds, or show up as a failed delivery.
    JustStarted,
    PeerIsSending,
    Announcing,
    ReceiverPaused,
}

/// Returns the first reason that applies, or `None` if the notification can go to the next step.
pub(crate) fn hold(step: Step<'_>, now: Time) -> Option<Hold> {
    use Step::{Failure, Queued, Sending, Written};

    match step {
        Failure(Facts { status: Status::Recovered, .. })
        | Failure(Facts { status: Status::OneHostWithoutIncident, .. })
        | Failure(Facts { status: Status::LeftToItsComponents, .. }) => Some(Hold::NothingToReport),

        // The receiver already knows, or doesn't want to know.
        Failure(&Facts { covered_by: Some(alert), .. }) => listed(Reason::CoveredBy(alert)),
        Failure(Facts { suppression: Some(Suppression::Silence(silence)), .. }) => {
            listed(Reason::SilencedBy(silence.clone()))
        }
        Failure(Facts { suppression: Some(Suppression::Filter), .. }) => listed(Reason::Filtered),
        Failure(&Facts { suppression: Some(Suppression::Exception(exception)), .. }) => {
            listed(Reason::Excepted(exception))
        }
        Failure(facts) if facts.severity < facts.severity_min => listed(Reason::BelowSeverity),

        // The notification isn't due yet.
        Failure(&Facts { lasts_at: Some(time), .. }) => waiting(time, Wait::Lasting),
        Failure(&Facts { batch_at: Some(time), .. }) => waiting(time, Wait::Batch),

        // It's due, and goes out once this bot has its turn.
        Failure(facts) if now >= facts.send_at() => None,
        Failure(facts) if facts.turn.has_failed() => listed(Reason::Failed(facts.send_at())),
        Failure(facts) if facts.awaits_diagnosis(now) => waiting(facts.send_at(), Wait::Diagnosis),
        Failure(facts) if facts.is_delayed(now) => waiting(facts.send_at(), facts.delay.reason),
        Failure(facts) => waiting(facts.send_at(), Wait::Turn),

        // Another bot may have sent it, or may be sending it right now.
        Written { bot_started } if now.since(bot_started) < LEARNING_TIME => {
            Some(Hold::JustStarted)
        }
        Queued { peers, .. } if peers.is_sending_before_me => Some(Hold::PeerIsSending),
        Queued { peers, has_announced: false, .. } if peers.is_sending => Some(Hold::PeerIsSending),
        Queued { announced_at: Some(at), .. } if now.since(at) < ANNOUNCED_FOR => {
            Some(Hold::Announcing)
        }

        // A delivery failed, the receiver asked for a pause, or this bot was cut off until just now.
        Sending { paused_until } if now < paused_until => Some(Hold::ReceiverPaused),

        Written { .. } | Queued { .. } | Sending { .. } => None,
    }
}

fn listed(reason: Reason) -> Option<Hold> {
    Some(Hold::Listed(reason))
}

fn waiting(until: Time, wait: Wait) -> Option<Hold> {
    listed(Reason::WaitingUntil(until, wait))
}
