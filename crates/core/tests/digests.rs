//! Tests digests by lines. Two bots with the same members do not need to send names.

use std::sync::Arc;

use crate::support::{
    answer, at, deliver_undrained, entry, news_of, record, with_frame, with_members, with_records,
};
use canary_core::{
    Core, Entry, Event, EventKind, Exchange, Frame, Heard, InstanceRange, Lines, Record, Roster,
};

/// Returns a digest of all nodes by lines. `by_name` has the nodes that the list does not include.
fn digest(list: &[Entry], by_name: &[Entry]) -> Exchange {
    let mut list = list.to_vec();
    list.sort_unstable_by_key(|entry| entry.instance);
    Exchange {
        range: Some(InstanceRange::ALL),
        lines: Some(Lines::of_all(&list)),
        entries: by_name.to_vec(),
        ..Exchange::default()
    }
}

fn heartbeat(core: &Core, of: &Record) -> u64 {
    core.heartbeat_of(of.instance).unwrap()
}

/// Returns a core with two other members.
fn three() -> (Core, Arc<Record>, Arc<Record>, Arc<Record>) {
    let (core, [owl, duck]) = with_members(["owl", "duck"]);
    let me = Arc::clone(core.record());
    (core, me, owl, duck)
}

#[test]
fn a_peer_with_the_same_members_is_answered_by_lines() {
    let (mut core, me, owl, duck) = three();
    let mine = heartbeat(&core, &me);
    let list = [entry(&me, mine), entry(&owl, 7), entry(&duck, 9)];
    let said = answer(&mut core, &owl, digest(&list, &[]), at(1));
    assert_eq!((heartbeat(&core, &owl), heartbeat(&core, &duck)), (7, 9));
    assert!(said.range.is_none() && said.lines.is_none(), "nothing is newer here: {said:?}");

    // This core has newer data about one node. One line is enough for it, and the core's own entry
    // is sent by name.
    let list = [entry(&me, mine), entry(&owl, 8), entry(&duck, 3)];
    let said = answer(&mut core, &owl, digest(&list, &[]), at(2));
    assert_eq!((heartbeat(&core, &owl), heartbeat(&core, &duck)), (8, 9));
    assert_eq!(said.lines.unwrap().count(), 1);
    assert!(said.range.is_none());
    let named: Vec<_> = said.entries.iter().map(|entry| entry.instance).collect();
    assert_eq!(named, [me.instance]);
}

#[test]
fn a_peer_with_other_members_is_answered_by_entries_and_its_lines_are_ignored() {
    let (mut core, me, owl, duck) = three();
    let mine = heartbeat(&core, &me);
    let stranger = record("stranger");
    let known = [heartbeat(&core, &owl), heartbeat(&core, &duck)];
    for list in [
        vec![entry(&me, mine), entry(&owl, 70), entry(&duck, 90), entry(&stranger, 1)],
        vec![entry(&me, mine), entry(&owl, 70)],
        vec![entry(&me, mine), entry(&owl, 70), entry(&stranger, 90)],
        vec![],
    ] {
        let said = answer(&mut core, &owl, digest(&list, &[]), at(1));
        assert_eq!([heartbeat(&core, &owl), heartbeat(&core, &duck)], known, "{list:?}");
        assert_eq!(said.range, Some(InstanceRange::ALL));
        assert!(said.lines.is_none());
        assert_eq!(said.entries.len(), 3, "{:?}", said.entries);
    }
    // The core still accepts entries by name beside such lines.
    answer(&mut core, &owl, digest(&[], &[entry(&duck, 90)]), at(2));
    assert_eq!(heartbeat(&core, &duck), 90);
}

/// A bot that answers a digest could request all data that it is missing. In an idle mesh, this
/// would add one message to nearly every digest.
#[test]
fn a_newer_row_without_a_changed_state_is_not_requested_at_once() {
    let (mut core, _, owl, duck) = three();
    let frame = Frame::new(5, Roster::new([]).id(), at(1).wall, &[]);
    let asks = |core: &mut Core, version, changed, now| {
        let mut offered = entry(&duck, now);
        (offered.line.version, offered.line.changed) = (version, changed);
        let digest = Exchange { range: Some(InstanceRange::ALL), ..Exchange::default() };
        let said = answer(core, &owl, Exchange { entries: vec![offered], ..digest }, at(now));
        said.wants_rows.iter().any(|(source, _)| *source == duck.instance)
    };
    assert!(asks(&mut core, 5, 0, 1), "nothing is held of it");
    deliver_undrained(&mut core, &owl, with_frame(&duck, frame), at(10));
    assert!(!asks(&mut core, 6, 5, 3000), "no pair changed its state since");
    assert!(asks(&mut core, 7, 7, 3001), "a pair did");
    assert!(asks(&mut core, 8, 5, 20_000), "our own digests do not bring it");
}

#[test]
fn a_node_that_left_before_this_bot_started_is_no_event() {
    let (mut core, _, owl, duck) = three();
    let goose = record("goose");
    let left = [&goose, &duck].map(|node| Heard { left: true, ..news_of(node, 9) });
    deliver_undrained(&mut core, &owl, with_records(left), at(1));
    let events = core.snapshot(at(2)).events;
    let has_left = |event: &&Arc<Event>| matches!(event.kind, EventKind::Left(_));
    let departures: Vec<_> = events.since(0).filter(has_left).map(|event| &event.kind).collect();
    assert_eq!(departures, [&EventKind::Left(duck.name.clone())]);
}

#[test]
fn a_peer_that_never_knew_a_long_dead_node_has_the_same_list() {
    let (mut core, me, owl, duck) = three();
    let mut list = vec![entry(&me, 0), entry(&owl, 0)];
    let mut gone = entry(&duck, 2);
    gone.line.left = true;
    answer(&mut core, &owl, digest(&list, &[gone]), at(1));
    let mut latest = 100;
    for second in 1..700 {
        core.handle_timeout(at(1000 * second));
        latest += 1;
        let beat = Exchange { entries: vec![entry(&owl, latest)], ..Exchange::default() };
        answer(&mut core, &owl, beat, at(1000 * second));
    }
    assert!(core.heartbeat_of(duck.instance).is_some(), "it is kept for a day");
    list[0].line.heartbeat = heartbeat(&core, &me);
    list[1].line.heartbeat = latest + 1;
    let said = answer(&mut core, &owl, digest(&list, &[]), at(699_001));
    assert_eq!(heartbeat(&core, &owl), latest + 1, "{said:?}");
    assert!(said.range.is_none(), "{said:?}");
}
