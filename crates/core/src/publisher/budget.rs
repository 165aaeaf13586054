//! The size of the mesh, and the time that gossip needs for its rows.

use std::time::Duration;

use crate::context::Context;
use crate::limits::{ROW_RATE_SHARE, UNANSWERED_LISTED};

/// The time in which gossip may send this many bytes of whole rows.
pub(super) fn time_to_send(bytes: usize, cx: &Context) -> Duration {
    Duration::from_secs_f64(bytes as f64 / (cx.config.gossip_rate_max as f64 * ROW_RATE_SHARE))
}

/// How many of the present members have not answered yet.
pub(super) fn unanswered(cx: &Context) -> usize {
    cx.members.present() - cx.members.present_known()
}

/// Estimated number of nodes in the mesh. A peer that sends names which never answer can raise it
/// by [`UNANSWERED_LISTED`] at most. First samples then arrive a few seconds late.
pub(super) fn likely_nodes(cx: &Context) -> usize {
    1 + cx.members.present_known() + unanswered(cx).min(UNANSWERED_LISTED)
}
