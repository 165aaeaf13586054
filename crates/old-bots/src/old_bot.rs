//! The record of an old bot in the mesh, which is the same on every host.

use canary_core::{
    Incarnation, Instance, Labels, MemberView, MeshName, NodeName, Record, Request, Snapshot,
    Status, Target, rendezvous, stable_hash,
};

/// Makes the record of an old bot. An old bot publishes no incarnation and no instance. Hosts
/// derive both from the data that it sends, so that all hosts agree.
pub fn record(name: &NodeName, target: &Target, incarnation: Incarnation) -> Record {
    let instance = instance_of(name, target, incarnation);
    // The record has no mesh name, because a mesh with a name does not admit old bots.
    let mesh = MeshName::default();
    Record::new(mesh, name.clone(), target.clone(), Labels::default(), incarnation, instance)
}

/// The last 16 bits of the instance of every old bot. So [`is_old_bot`] computes a hash for only
/// one in 65,536 of the new bots.
const MARK: u64 = 0xca11;

/// 64-bit FNV-1a with a final mix. The last 16 bits are those of [`MARK`].
fn instance_of(name: &NodeName, target: &Target, incarnation: Incarnation) -> Instance {
    let (target, incarnation) = (target.to_string(), incarnation.0.to_le_bytes());
    let parts = [b"mesh.v1".as_slice(), name.as_str().as_bytes(), target.as_bytes(), &incarnation];
    let hash = stable_hash(parts.into_iter().flat_map(|part| part.iter().copied().chain([0xff])));
    Instance(hash & !0xffff | MARK)
}

/// Whether a record belongs to an old bot.
pub fn is_old_bot(record: &Record) -> bool {
    record.instance.0 & 0xffff == MARK
        && record.instance == instance_of(&record.name, &record.target, record.incarnation)
}

/// Whether a call of the core may go to an old bot. All other calls go to the peer directly.
pub fn may_reach_old_bot(peer: Option<&Record>, request: &Request) -> bool {
    // An old bot may answer at an address that this bot has not called yet, or that another node
    // left.
    matches!(request, Request::Join(_) | Request::Identify) || peer.is_some_and(is_old_bot)
}

/// The record of an old bot that reports the name `name` at `target`. `held` is the member that has
/// this name in the mesh.
pub fn record_for(name: &NodeName, target: &Target, held: Option<&MemberView>) -> Record {
    match held {
        Some(held)
            if is_old_bot(&held.record)
                && held.record.target == *target
                && held.status != Status::Left =>
        {
            (*held.record).clone()
        }
        // An old bot that takes over a name, or returns after it left, gets a new incarnation.
        Some(held) => record(name, target, held.record.incarnation.next()),
        None => record(name, target, Incarnation(1)),
    }
}

/// The two hosts of an old bot, by rendezvous hashing of the present hosts. All hosts choose the
/// same two.
pub fn hosts_of<'a>(
    old_bot: &NodeName,
    hosts: impl Iterator<Item = &'a NodeName>,
) -> Vec<&'a NodeName> {
    let weight = |host: &NodeName| rendezvous(host, old_bot);
    let mut hosts: Vec<_> = hosts.collect();
    hosts.sort_unstable_by_key(|host| (std::cmp::Reverse(weight(host)), *host));
    hosts.truncate(2);
    hosts
}

/// The old bot that is known to be at an address.
pub fn old_bot_at<'a>(snapshot: &'a Snapshot, target: &Target) -> Option<&'a MemberView> {
    snapshot
        .membership()
        .find(|member| member.record.target == *target && is_old_bot(&member.record))
}

/// How many of new bots come before this one at an address, and how many there are. All bots agree
/// on the order.
pub fn rank(snapshot: &Snapshot, target: &Target) -> (usize, usize) {
    let target = target.to_string();
    let weight =
        |host: &NodeName| stable_hash(host.as_str().bytes().chain([0xff]).chain(target.bytes()));
    let mine = weight(&snapshot.me.name);
    let others = || snapshot.membership().filter(|member| !is_old_bot(&member.record));
    (others().filter(|member| weight(&member.record.name) > mine).count(), others().count() + 1)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use super::*;

    fn name(text: &str) -> NodeName {
        text.parse().unwrap()
    }

    fn held(record: &Record, status: Status) -> MemberView {
        let now = canary_core::Time::ZERO;
        let mut member = MemberView::alive(Arc::new(record.clone()), now);
        member.status = status;
        member.expected = status != Status::Left;
        member
    }

    #[test]
    fn all_hosts_make_the_same_record_and_only_an_old_bots_is_one() {
        let (owl, target) = (name("owl"), "owl:8081".parse().unwrap());
        let first = record_for(&owl, &target, None);
        assert!(is_old_bot(&first));
        assert_eq!(record_for(&owl, &target, Some(&held(&first, Status::Dead))), first);
        let mut new_bot = first.clone();
        new_bot.instance = Instance(7);
        assert!(!is_old_bot(&new_bot));
        // The old bot moves, takes over a name from a new bot, or returns after another node
        // reported that it left. In each case, it gets a larger incarnation.
        let moved =
            record_for(&owl, &"elsewhere:1".parse().unwrap(), Some(&held(&first, Status::Dead)));
        let back = record_for(&owl, &target, Some(&held(&first, Status::Left)));
        assert!(
            [&moved, &back]
                .iter()
                .all(|record| is_old_bot(record) && record.incarnation > first.incarnation)
        );
        new_bot.incarnation = Incarnation(1 << 40);
        assert_eq!(
            record_for(&owl, &target, Some(&held(&new_bot, Status::Dead))).incarnation,
            new_bot.incarnation.next()
        );
    }

    #[test]
    fn every_old_bot_has_two_hosts_and_the_load_is_spread() {
        let hosts: Vec<_> = (0..10).map(|number| name(&format!("host-{number}"))).collect();
        let mut load = BTreeMap::<&NodeName, u32>::new();
        let old_bots: Vec<_> = (0..200).map(|number| name(&format!("old_bot-{number}"))).collect();
        for old_bot in &old_bots {
            let chosen = hosts_of(old_bot, hosts.iter());
            assert_eq!(chosen.len(), 2);
            assert_eq!(chosen, hosts_of(old_bot, hosts.iter().rev()));
            chosen.into_iter().for_each(|host| *load.entry(host).or_default() += 1);
        }
        assert!(load.values().all(|load| (15..80).contains(load)), "{load:?}");
        assert_eq!(hosts_of(&old_bots[0], hosts.iter().take(1)).len(), 1);
    }
}
