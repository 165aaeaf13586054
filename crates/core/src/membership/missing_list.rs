//! The missing nodes that this bot has on record. Two bots compare a hash of them, and send each
//! other the whole list only if the hashes differ.

use std::time::Duration;

use crate::context::Context;
use crate::context::liveness::Status;
use crate::context::member::Member;
use crate::identity::Instance;
use crate::limits::MISSING_MAX;
use crate::util::hash::stable_hash;

/// A missing node is no longer reported if this bot will forget it within this time.
const EXPIRY_MARGIN: Duration = Duration::from_secs(60);

/// The missing nodes that this bot has on record, in order of instances.
pub(crate) fn missing(cx: &Context) -> Vec<Instance> {
    let longest = cx.config.retain_nodes.saturating_sub(EXPIRY_MARGIN);
    let is_missing = |member: &Member| {
        member.known
            && member.liveness.status() == Status::Dead
            && member.liveness.silence(cx.now) <= longest
    };
    let missing = cx.members.others().filter(|(_, member)| is_missing(member));
    let mut missing: Vec<_> = missing.map(|(_, member)| member.record.instance).collect();
    missing.sort_unstable();
    missing.truncate(MISSING_MAX);
    missing
}

/// The hash of missing nodes. It is never 0, which marks a bot that does not report them.
pub(crate) fn digest_of(missing: &[Instance]) -> u64 {
    stable_hash(missing.iter().flat_map(|instance| instance.0.to_le_bytes())).max(1)
}
