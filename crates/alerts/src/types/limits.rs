//! The times and limits that several stages share.

use std::time::Duration;

/// How long a bot waits for each sender ahead of it. By then that sender has delivered the
/// notification or given up, and the others know.
pub(crate) const TURN_LENGTH: Duration = Duration::from_secs(15);
/// No bot waits for more senders than this, because the others may not see the incident at all.
pub(crate) const TURNS_MAX: usize = 8;
/// Two bots' estimates of when a fault began, or of when a notification was sent, differ by up to this.
pub(crate) const PEER_TIME_ERROR: Duration = Duration::from_secs(15);
/// Failures that start or end within this time of each other may belong to one fault.
pub(crate) const SAME_FAULT_WITHIN: Duration = Duration::from_secs(30);
/// The recovery time of a fault that keeps coming back.
pub(crate) const RECOVERY_TIME_MAX: Duration = Duration::from_secs(300);
/// An alert only ends as removed once no member has had its check or receiver for this long. People
/// may be moving it from one file to another, or correcting a mistake.
pub(crate) const REMOVED_AFTER: Duration = Duration::from_secs(60);
/// How many bots publish the whole ledger and journal, so that a restart loses nothing.
pub(crate) const KEEPERS: usize = 3;
/// The most alerts that a bot remembers for one receiver.
pub(crate) const ALERTS_MAX: usize = 256;
