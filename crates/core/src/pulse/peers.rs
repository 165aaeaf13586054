//! Chooses the peers of the pulse.
//!
//! All bots with a pulse form a ring, in the order of the hashes of their names. Each takes its next
//! two, so each also has two connections from others, and a new node changes only a few.

use super::dial::Peer;
use super::entry::Hindrance;
use crate::core::{MemberView, Snapshot};
use crate::identity::{Record, Target, ZONE};
use crate::pair::series::Attempt;
use crate::row::entries::Topic;
use crate::util::hash::stable_hash;

/// The usual number of peers. A quorum and another zone may need a fourth.
const PEERS: usize = 3;
/// A peer of another zone is among so many next nodes. Otherwise all bots of a large zone would
/// choose the few of a small one.
const FAR_WITHIN: usize = 8;

/// The peers, with one of another zone first.
pub(super) fn choose(
    snapshot: &Snapshot,
    service: Option<&Target>,
) -> Result<Vec<Peer>, Hindrance> {
    let has_pulse = |member: &&MemberView| {
        member.row.as_ref().is_some_and(|row| row.entry(Topic::Pulse, snapshot.now.time).is_some())
    };
    let mut ring: Vec<_> = snapshot.present().filter(has_pulse).collect();
    let service = service.filter(|_| ring.len() == snapshot.present().count());
    let has_proxies = ring.iter().any(|member| is_direct(member) == Some(false));
    let is_crowded = snapshot.crowded();
    ring.retain(|member| is_crowded(&snapshot.me) || !is_crowded(&member.record));
    // A failed probe says nothing about a proxy. The pulse must outlast it if there are none.
    ring.retain(|member| {
        member.proven && member.pair.latest().is_some() && is_direct(member).unwrap_or(!has_proxies)
    });
    if ring.is_empty() {
        return Err(if has_proxies { Hindrance::Proxies } else { Hindrance::NoPeers });
    }
    let position = |record: &Record| stable_hash(record.name.as_str().bytes());
    let (me, start) = (&*snapshot.me, position(&snapshot.me));
    let mut ring: Vec<_> = ring.into_iter().map(|member| &*member.record).collect();
    ring.sort_by_cached_key(|record| position(record).wrapping_sub(start));

    let is_near = |record: &Record| record.labels.value(ZONE) == me.labels.value(ZONE);
    let far = ring.iter().take(FAR_WITHIN).find(|record| !is_near(record));
    let voter =
        ring.iter().find(|record| quorums(me).any(|own| quorums(record).any(|of| of == own)));
    let needed = far.into_iter().chain(voter).chain(ring.iter().take(2));
    let spare =
        ring.iter().find(|record| is_near(record)).into_iter().chain(ring.iter().take(PEERS));
    let mut peers = Vec::new();
    for (record, is_needed) in needed.map(|of| (of, true)).chain(spare.map(|of| (of, false))) {
        let peer = Peer { target: record.target.clone(), instance: Some(record.instance) };
        if (is_needed || peers.len() < PEERS) && !peers.contains(&peer) {
            peers.push(peer);
        }
    }
    peers.extend(service.map(|target| Peer { target: target.clone(), instance: None }));
    Ok(peers)
}

/// Whether the bot itself answered the latest probe, and no HTTP/2 proxy. `None` without an answer.
fn is_direct(member: &MemberView) -> Option<bool> {
    match member.pair.latest()? {
        (Attempt::Ok(timing), _) => Some(timing.both_ends.is_some()),
        _ => None,
    }
}

fn quorums(record: &Record) -> impl Iterator<Item = &str> {
    record.labels.value("quorum").into_iter().flat_map(|names| names.split('+'))
}
