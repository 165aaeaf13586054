//! Tests which nodes the mesh expects. Restarts, partitions and newcomers must not change this.

use std::time::Duration;

use canary_core::{Client, Listing, RefusedFor, RefusedHost, Target};

use super::{HEALED, whole_again};
use crate::invariant;
use crate::stage::Stage;
use crate::world::HostId;

/// The longest time from the start of a bot until it knows which nodes the mesh expects.
const LEARNED: Duration = Duration::from_secs(10);
/// After ten minutes, digests no longer contain a dead node.
const LONG_DEAD: Duration = Duration::from_secs(900);

/// One node dies, and all others restart one after the other, as in an upgrade. With an odd seed,
/// the node has been dead for a long time.
pub(super) fn outage(stage: &mut Stage) {
    stage.settle();
    let dead = HostId(stage.world.len() - 1);
    stage.crash(dead);
    let is_long = !stage.setup.seed.is_multiple_of(2);
    stage.run(if is_long { LONG_DEAD } else { Duration::from_secs(20) });
    let others: Vec<_> = stage.world.running().collect();
    // A restart of all bots of a large mesh would take minutes, and show nothing new.
    for id in others.iter().copied().take(12) {
        stage.leave(id);
        stage.run(Duration::from_secs(2));
        stage.start(id);
        let learned = stage.wait(LEARNED * 3, |world| invariant::misses(world, id).is_ok());
        stage.found("a bot that starts in an outage learns of it", learned, LEARNED);
    }
    stage.run(Duration::from_secs(60));
    for id in others {
        let wrong = invariant::misses(&stage.world, id).err().unwrap_or_default();
        stage.found_that("no bot forgets a dead node during restarts", wrong.is_empty(), wrong);
    }
    stage.start(dead);
    whole_again(stage);
}

/// During a partition, an operator removes the nodes that are dead to one side. The two sides must
/// still find each other again. Also, a node that was away for a long time must not bring back a
/// node that was removed in the meantime.
pub(super) fn removed(stage: &mut Stage) {
    stage.settle();
    let nodes = stage.world.len();
    let island: Vec<_> = (nodes.div_ceil(2)..nodes).map(HostId).collect();
    stage.part(&island);
    stage.run(Duration::from_secs(30));
    let operator = HostId(0);
    for id in &island {
        stage.remove(operator, *id);
    }
    stage.run(Duration::from_secs(30));
    stage.unite();
    // Nodes that other bots removed are dialled every two minutes.
    let met = stage.wait_known(Duration::from_secs(150));
    stage.found("sides meet again that removed each other", met, Duration::from_secs(150));
    let (dead, away) = (HostId(nodes - 1), HostId(nodes - 2));
    stage.crash(dead);
    stage.run(Duration::from_secs(20));
    stage.silence(away);
    stage.run(Duration::from_secs(20));
    stage.remove(operator, dead);
    stage.run(LONG_DEAD);
    stage.unsilence(away);
    stage.wait_known(HEALED * 2);
    stage.run(Duration::from_secs(60));
    let name = stage.world.name(dead).clone();
    let missed = stage.world.running().filter(|id| stage.world.misses(*id).contains(&name)).count();
    stage.found_none("a bot that was away brings no removed node back", missed, "bots miss it");
    stage.start(dead);
    whole_again(stage);
}

/// A DNS name decides which nodes belong to the mesh. It lists an address at which no bot answers.
/// After a while it no longer lists a dead node.
pub(super) fn listed(stage: &mut Stage) {
    stage.settle();
    let gone = HostId(stage.world.len() - 1);
    let nowhere = Target::new("nowhere", 8081).expect("a valid target");
    let answer = |stage: &mut Stage, is_listed: bool| {
        let hosts = stage.world.ids().filter(|id| is_listed || *id != gone);
        let mut addresses: Vec<_> = hosts.map(|id| stage.world.target(id).clone()).collect();
        addresses.push(nowhere.clone());
        let source = Target::new("peers", 8081).expect("a valid target");
        let listing = Listing { source, addresses, decides: true, is_joined: false };
        for id in stage.world.running().collect::<Vec<_>>() {
            stage.world.tell(id, |core, now| core.handle_listings(vec![listing.clone()], now));
        }
        stage.run(Duration::from_secs(10));
    };
    (0..12).for_each(|_| answer(stage, true));
    let is_known = |id| {
        let snapshot = stage.world.snapshot(id);
        snapshot.is_some_and(|seen| seen.silent_addresses.iter().any(|one| one.address == nowhere))
    };
    let unaware = stage.world.running().filter(|id| !is_known(*id)).count();
    stage.found_none("all know a listed address without a bot", unaware, "do not");
    stage.crash(gone);
    stage.run(Duration::from_secs(20));
    (0..12).for_each(|_| answer(stage, false));
    let name = stage.world.name(gone).clone();
    let missed = stage.world.running().filter(|id| stage.world.misses(*id).contains(&name)).count();
    stage.found_none("no bot misses a node that is not listed", missed, "bots miss it");
    stage.ambiguous.insert(name);
    stage.start(gone);
    whole_again(stage);
}

/// If two bots refuse a host, all bots must know it.
pub(super) fn refused(stage: &mut Stage) {
    stage.settle();
    let gone = HostId(stage.world.len() - 1);
    stage.leave(gone);
    stage.run(Duration::from_secs(5));
    let name = stage.world.name(gone).clone();
    for id in [HostId(0), HostId(1)] {
        let node = Some(name.clone());
        stage.world.tell(id, |core, now| {
            let client = Client::of([198, 18, 0, 7].into());
            let (why, since) = (RefusedFor::TokenWrong, now.time);
            let host = RefusedHost { client, is_proxy: false, why, since, node };
            core.handle_refused(vec![host], now);
        });
    }
    let known = stage.wait(HEALED, |world| {
        world.snapshots().all(|seen| {
            let rows = seen.present().filter_map(|member| member.row.as_ref());
            rows.chain(&seen.own_row).any(|row| !row.refused().is_empty())
        })
    });
    stage.found("all know who is refused", known, HEALED);
    for id in [HostId(0), HostId(1)] {
        stage.world.tell(id, |core, now| core.handle_refused(Vec::new(), now));
    }
    stage.start(gone);
    whole_again(stage);
}
