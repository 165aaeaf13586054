//! Which other nodes this bot reports if the bots of a mesh share this work.
//!
//! If every bot reports every other node, the number of series grows with the square of the number
//! of nodes. Most of them repeat each other, because all bots agree on the state of a node.

use canary_core::{MemberView, NodeName, Snapshot, Status, rendezvous};

/// The number of present bots that report a node. The others still do if one of them fails or
/// Prometheus cannot reach it.
const REPORTERS: usize = 3;

/// A node is reported only by the first bots in its order, dead ones included. This limits the
/// series if every bot considers most others dead, as when a firewall closes the mesh port on all
/// hosts. If half of the bots are dead, hardly any node has no reporter.
const CANDIDATES_MAX: usize = 32;

/// Whether this bot is one of the reporters of `node`. Rendezvous hashing selects them, so the bots
/// need no agreement, and few series move if a bot starts or stops.
pub(super) fn reports(snapshot: &Snapshot, node: &MemberView) -> bool {
    let weight = |name: &NodeName| rendezvous(name, &node.record.name);
    let mine = weight(&snapshot.me.name);
    // Old (Go) bots take no part, because they do not have these metrics.
    let others = snapshot.members.iter().filter(|member| {
        member.known
            && member.takes_part
            && member.status != Status::Left
            && member.record.name != node.record.name
    });
    let ahead = others.filter(|member| weight(&member.record.name) > mine);
    let mut present = 0;
    for (index, member) in ahead.enumerate() {
        present += usize::from(member.status.is_present());
        if present == REPORTERS || index + 1 == CANDIDATES_MAX {
            return false;
        }
    }
    true
}
