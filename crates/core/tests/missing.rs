//! Tests missing nodes, which are dead but still expected: which nodes can report them, and what
//! removes them.

use std::sync::Arc;
use std::time::Duration;

use crate::support::{
    Mock, admit, at, core, deliver, drain, edited, fails, idle, news_of, orders, peer_of, record,
    run, well, with_frame, with_records, with_roster,
};
use canary_core::{
    Cell, Config, Core, End, Entry, EventKind, Exchange, Failure, Frame, Heard, Incarnation,
    Instance, InstanceRange, JoinAnswer, Line, Listing, MemberList, NotRemoved, Output, Record,
    Request, Response, Roster, Status, Target,
};

mod stored;

const HOUR: Duration = Duration::from_secs(3600);

fn reporting_missing(missing: &Record) -> Exchange {
    Exchange { missing: vec![missing.instance], ..Exchange::default() }
}

/// Returns gossip with the record of a node that showed its last sign of life this long ago.
fn silent_for(node: &Arc<Record>, age: Duration) -> Exchange {
    with_records([Heard { age, ..news_of(node, 9) }])
}

/// Returns the answer of the core to an exchange from a peer.
fn answer(core: &mut Core, peer: &Record, exchange: Exchange, now: u64) -> Exchange {
    crate::support::answer(core, peer, exchange, at(now))
}

/// A healthy mesh in which all attempts to reach `node` fail in this way.
fn without(node: &Record, failure: Failure) -> impl Fn(&Output, u64) -> Mock + Copy {
    move |output, _| match peer_of(output) {
        Some(peer) if peer.name == node.name => fails(output, failure),
        _ => well(output),
    }
}

/// Returns the status of a node, or `None` if it is not listed.
fn listed(core: &Core, node: &Record, now: u64) -> Option<Status> {
    let snapshot = core.snapshot(at(now));
    snapshot.nodes().find(|member| member.record.name == node.name).map(|member| member.status)
}

fn drained_core(names: &[&str]) -> (Core, Vec<Arc<Record>>) {
    let mut core = core(Config::default());
    let members: Vec<_> = names.iter().map(|name| record(name)).collect();
    members.iter().for_each(|member| admit(&mut core, member, at(0)));
    drain(&mut core);
    (core, members)
}

fn events(core: &Core) -> Vec<EventKind> {
    core.events().since(0).map(|event| event.kind.clone()).collect()
}

/// The next run of a node.
fn next_run(node: &Record) -> Arc<Record> {
    let incarnation = Incarnation(2);
    let instance = Instance(node.instance.0 + 1);
    Arc::new(edited(node, |new| {
        new.incarnation = incarnation;
        new.instance = instance;
    }))
}

#[test]
fn a_new_bot_accepts_a_missing_node_that_two_members_report() {
    let (mut core, members) = drained_core(&["owl", "duck"]);
    let goose = record("goose");
    let asked = answer(&mut core, &members[0], reporting_missing(&goose), 1);
    assert_eq!(asked.wants_records, [goose.instance], "it asks who that is");
    deliver(&mut core, &members[0], silent_for(&goose, HOUR * 30), at(2));
    assert_eq!(listed(&core, &goose, 3), None);
    assert_eq!(core.snapshot(at(3)).unconfirmed, 1);
    deliver(&mut core, &members[0], reporting_missing(&goose), at(3));
    assert_eq!(listed(&core, &goose, 4), None, "one member says it twice");
    deliver(&mut core, &members[1], reporting_missing(&goose), at(4));
    assert_eq!(listed(&core, &goose, 5), Some(Status::Dead));
    assert_eq!(core.snapshot(at(5)).unconfirmed, 0);
    assert!(events(&core).contains(&EventKind::Missing(goose.name.clone())));
    let since = core.snapshot(at(5)).member(&goose.name).unwrap().since;
    assert_eq!(at(2).time.since(since), HOUR * 30, "it has been silent for as long as others say");
}

#[test]
fn a_report_of_a_missing_node_ends_when_the_node_is_removed() {
    let (mut core, members) = drained_core(&["owl", "duck"]);
    let goose = record("goose");
    deliver(&mut core, &members[0], reporting_missing(&goose), at(1));
    deliver(&mut core, &members[0], silent_for(&goose, HOUR), at(2));
    assert_eq!(core.snapshot(at(3)).unconfirmed, 1);
    let line = Line { left: true, age: HOUR, ..Line::default() };
    let entries = vec![Entry { instance: goose.instance, line }];
    deliver(&mut core, &members[1], Exchange { entries, ..Exchange::default() }, at(3));
    assert_eq!(core.snapshot(at(4)).member(&goose.name).unwrap().status, Status::Left);
    assert_eq!(core.snapshot(at(4)).unconfirmed, 0);
}

#[test]
fn in_a_mesh_of_two_one_report_of_a_missing_node_is_enough() {
    let (mut core, members) = drained_core(&["owl"]);
    let goose = record("goose");
    deliver(&mut core, &members[0], reporting_missing(&goose), at(1));
    deliver(&mut core, &members[0], silent_for(&goose, HOUR), at(2));
    assert_eq!(listed(&core, &goose, 3), Some(Status::Dead));
}

#[test]
fn missing_nodes_that_only_one_member_reports_are_limited_and_forgotten() {
    let (mut core, members) = drained_core(&["owl", "duck"]);
    for number in 0..20 {
        let ghost = record(&format!("ghost-{number}"));
        deliver(&mut core, &members[0], reporting_missing(&ghost), at(1));
        deliver(&mut core, &members[0], silent_for(&ghost, HOUR), at(1));
    }
    let snapshot = core.snapshot(at(2));
    assert_eq!((snapshot.nodes().count(), snapshot.unconfirmed), (2, 8));
    idle(&mut core, [660_000, 662_000]);
    assert_eq!(core.snapshot(at(662_000)).unconfirmed, 0);
}

/// Returns a core whose member `goose` has answered and then died.
fn with_dead_goose() -> (Core, Vec<Arc<Record>>) {
    let (mut core, members) = drained_core(&["owl", "duck", "goose"]);
    run(&mut core, 0, 20_000, |output, now| {
        if now > 8000 && peer_of(output) == Some(&members[2]) {
            fails(output, Failure::Refused)
        } else {
            well(output)
        }
    });
    assert_eq!(listed(&core, &members[2], 20_000), Some(Status::Dead));
    (core, members)
}

#[test]
fn a_peer_with_other_missing_nodes_gets_the_list_once() {
    let (mut core, members) = with_dead_goose();
    let digest = |missing_digest| Exchange {
        range: Some(InstanceRange::ALL),
        missing_digest,
        ..Exchange::default()
    };
    // A peer that is short of budget leaves out the hash.
    let silent = answer(&mut core, &members[1], digest(0), 60_000);
    assert_eq!(silent.missing, []);
    let first = answer(&mut core, &members[0], digest(7), 60_000);
    assert_eq!(first.missing, [members[2].instance]);
    let again = answer(&mut core, &members[0], digest(7), 60_010);
    assert_eq!(again.missing, []);
    let agrees = answer(&mut core, &members[1], digest(first.missing_digest), 60_020);
    assert_eq!(agrees.missing, []);
}

#[test]
fn a_node_that_an_operator_removed_is_not_brought_back_by_peers() {
    let (mut core, members) = with_dead_goose();
    let goose = &members[2];
    let remove = |core: &mut Core, name: &str, now| {
        core.remove_node(&name.parse().unwrap(), "ops at owl", at(now))
    };
    assert_eq!(remove(&mut core, "owl", 20_000), Err(NotRemoved::Lives));
    assert_eq!(remove(&mut core, "nobody", 20_000), Err(NotRemoved::Unknown));
    assert_eq!(remove(&mut core, "goose", 20_000), Ok(()));
    assert_eq!(listed(&core, goose, 20_001), Some(Status::Left));
    run(&mut core, 20_020, 24_000, |output, _| well(output));
    let why = "removed by ops at owl".into();
    assert!(events(&core).contains(&EventKind::Removed(goose.name.clone(), why)));
    let ends = core.snapshot(at(24_000)).own_row.unwrap().frame().ends();
    assert_eq!(
        ends.iter().map(|end| (end.instance, &*end.why)).collect::<Vec<_>>(),
        [(goose.instance, "removed by ops at owl")]
    );
    // The core corrects a peer that still expects the node, even long after it has forgotten the
    // node itself.
    let corrected = |answer: Exchange| {
        answer.entries.iter().any(|entry| entry.instance == goose.instance && entry.line.left)
    };
    assert!(corrected(answer(&mut core, &members[0], reporting_missing(goose), 24_010)));
    let later = 26 * 3_600_000;
    idle(&mut core, [later]);
    core.handle_timeout(at(later + 1100));
    assert_eq!(listed(&core, goose, later + 1200), None);
    assert!(corrected(answer(&mut core, &members[0], reporting_missing(goose), later + 1300)));
    deliver(&mut core, &members[0], silent_for(goose, HOUR), at(later + 1400));
    assert_eq!(listed(&core, goose, later + 1500), None);
}

#[test]
fn a_new_node_at_the_address_of_a_dead_one_replaces_it_and_one_that_moved_there_does_not() {
    for is_new in [true, false] {
        let (mut core, members) = with_dead_goose();
        let goose = &members[2];
        let heir = if is_new { "swan" } else { "owl" };
        let heir = edited(&record(heir), |new| {
            new.target = goose.target.clone();
            new.incarnation = Incarnation(2);
            new.instance = Instance(4711);
        });
        let heir = Arc::new(heir);
        admit(&mut core, &heir, at(20_000));
        // If the node moved, the core first checks its old address.
        for output in orders(&mut core).collect::<Vec<_>>() {
            if let Output::Call { id, request: Request::Identify, .. } = output {
                core.handle_response(id, Ok(Response::Identify(Arc::clone(&heir))), at(20_010));
            }
        }
        run(&mut core, 20_020, 24_000, without(goose, Failure::Identity));
        let status = if is_new { Status::Left } else { Status::Dead };
        assert_eq!(listed(&core, goose, 24_000), Some(status), "{}", heir.name);
    }
}

#[test]
fn a_dead_node_ends_once_the_deciding_name_no_longer_lists_it() {
    let all = ["owl", "duck", "goose"];
    #[rustfmt::skip]
    let table = [
        ("it is not listed any more",             true,  &all[..2], Status::Left, false),
        ("it is still listed",                    true,  &all[..],  Status::Dead, true),
        ("the answer lacks a living one, too",    true,  &all[..1], Status::Dead, true),
        ("the name does not decide",              false, &all[..2], Status::Dead, true),
    ];
    for (what, decides, listed, status, expected) in table {
        let (mut core, members) = with_dead_goose();
        let goose = &members[2];
        let listing = |names: &[&str]| Listing {
            source: Target::new("bots.internal", 8081).unwrap(),
            addresses: names.iter().map(|name| record(name).target.clone()).collect(),
            decides,
            is_joined: true,
        };
        core.handle_listings(vec![listing(&all)], at(20_000));
        let mock = without(goose, Failure::Refused);
        for second in 21..90 {
            core.handle_listings(vec![listing(listed)], at(second * 1000));
            run(&mut core, second * 1000, second * 1000 + 1000, mock);
            let member =
                core.snapshot(at(second * 1000 + 999)).member(&goose.name).unwrap().clone();
            assert_eq!(member.expected, expected, "{what}, after {second} s");
            assert!(member.status == Status::Dead || second > 80, "{what}: after a minute");
        }
        assert_eq!(self::listed(&core, goose, 90_000), Some(status), "{what}");
    }
}

#[test]
fn a_listed_address_at_which_no_bot_answers_is_reported_unless_a_known_node_may_have_it() {
    let (mut core, members) = drained_core(&["owl"]);
    let at_port = |host: &str| Target::new(host, 8081).unwrap();
    let source = at_port("bots.internal");
    let addresses = ["10.0.1.7", "10.0.1.8"].map(at_port).to_vec();
    let listing = Listing { source: source.clone(), addresses, decides: false, is_joined: false };
    core.handle_seeds(vec![source.clone()], at(1));
    core.handle_listings(vec![listing], at(1));
    run(&mut core, 20, 5000, |output, _| match output {
        Output::Call { target, request: Request::Join(_), .. } if target.host() == "10.0.1.7" => {
            fails(output, Failure::Refused)
        }
        Output::Call { request: Request::Join(_), .. } => {
            Mock::Call(Ok(Response::Join(JoinAnswer::Admitted(Arc::clone(&members[0])))))
        }
        output => well(output),
    });
    let snapshot = core.snapshot(at(5000));
    let silent: Vec<_> =
        snapshot.silent_addresses.iter().map(|silent| (&silent.address, &silent.source)).collect();
    assert_eq!(silent, [(&at_port("10.0.1.7"), &source)]);
    assert_eq!(snapshot.targets, [(source, true)], "the name alone is a target");
}

/// Passes a row of `source` to the core, which lists these names and ends.
fn deliver_row(core: &mut Core, source: &Record, names: &[&str], ends: &[End], now: u64) {
    let roster = Roster::new(names.iter().map(|name| name.parse().unwrap()));
    let cells = vec![Cell::default(); names.len()];
    let frame = Frame::new(now, roster.id(), at(now).wall, &cells).with_ends(ends);
    deliver(core, source, with_frame(source, frame), at(now));
    deliver(core, source, with_roster(&roster), at(now));
}

#[test]
fn the_reason_for_the_end_of_a_node_may_arrive_late_even_if_the_node_died_long_ago() {
    let (owl, goose) = (record("owl"), record("goose"));
    let mut core = stored::restarted(&[&owl, &goose], HOUR * 30);
    let owl = next_run(&owl);
    admit(&mut core, &owl, at(10));
    let mock = |output: &Output, _| match peer_of(output).is_none_or(|peer| peer.name == goose.name)
    {
        true => fails(output, Failure::Timeout),
        false => well(output),
    };
    run(&mut core, 20, 16_000, mock);
    assert_eq!(listed(&core, &goose, 16_000), Some(Status::Dead));
    let line = Line { left: true, age: HOUR * 30, ..Line::default() };
    let entries = vec![Entry { instance: goose.instance, line }];
    deliver(&mut core, &owl, Exchange { entries, ..Exchange::default() }, at(16_000));
    run(&mut core, 16_000, 20_000, mock);
    let end = End { instance: goose.instance, why: "removed by ops".into() };
    deliver_row(&mut core, &owl, &["me", "owl"], &[end], 20_000);
    run(&mut core, 20_000, 22_000, mock);
    let removed = EventKind::Removed(goose.name.clone(), "removed by ops (owl)".into());
    assert!(events(&core).contains(&removed), "{:?}", events(&core));
}

#[test]
fn a_node_that_restarted_and_died_while_this_bot_was_cut_off_is_dialled() {
    let (mut core, members) = with_dead_goose();
    let goose = next_run(&members[2]);
    let mut now = 3_600_000;
    idle(&mut core, [now]);
    let silent = silent_for(&goose, HOUR / 2);
    members[..2]
        .iter()
        .for_each(|member| deliver(&mut core, member, reporting_missing(&goose), at(now)));
    deliver(&mut core, &members[0], silent, at(now));
    assert_eq!(core.snapshot(at(now)).member(&goose.name).unwrap().record, goose);
    assert_eq!(listed(&core, &goose, now), Some(Status::Dead));
    assert!(!events(&core).contains(&EventKind::Restarted(goose.name.clone())));
    now += 20;
    run(&mut core, now, now + 5000, |output, _| well(output));
    assert_eq!(listed(&core, &goose, now + 5000), Some(Status::Alive));
}

#[test]
fn only_the_latest_of_many_nodes_that_left_are_remembered_and_no_other_comes_back() {
    let (mut core, members) = drained_core(&["owl"]);
    let visitors: Vec<_> = (0..300).map(|number| record(&format!("visitor-{number}"))).collect();
    for (visitor, now) in visitors.iter().zip((100..).step_by(100)) {
        admit(&mut core, visitor, at(now));
        let line = Line { left: true, ..Line::default() };
        let entries = vec![Entry { instance: visitor.instance, line }];
        deliver(&mut core, &members[0], Exchange { entries, ..Exchange::default() }, at(now));
    }
    run(&mut core, 30_000, 95_000, |output, _| well(output));
    deliver(&mut core, &members[0], silent_for(&visitors[0], HOUR), at(95_000));
    let remembered = visitors.iter().filter(|visitor| listed(&core, visitor, 95_000).is_some());
    assert!(remembered.eq(&visitors[300 - 256..]));
}

#[test]
fn a_node_that_left_is_not_missing_for_a_bot_that_was_away_during_its_last_run() {
    let goose = record("goose");
    let is_corrected = |answer: Exchange| {
        answer.entries.iter().any(|entry| entry.instance == goose.instance && entry.line.left)
    };
    for (what, later, is_restarted) in [
        ("it left lately", 20_000, false),
        ("it was forgotten", 26 * 3_600_000, false),
        ("this bot was restarted", 20_000, true),
    ] {
        let (mut core, members) = drained_core(&["owl", "duck"]);
        let last_run = next_run(&goose);
        admit(&mut core, &last_run, at(10));
        let line = Line { left: true, ..Line::default() };
        let entries = vec![Entry { instance: last_run.instance, line }];
        deliver(&mut core, &members[0], Exchange { entries, ..Exchange::default() }, at(20));
        assert_eq!(listed(&core, &goose, 30), Some(Status::Left), "{what}");
        idle(&mut core, [later, later + 1100]);
        if is_restarted {
            let ended = core.snapshot(at(later)).member_list().ended;
            core = drained_core(&["owl", "duck"]).0;
            core.handle_stored(MemberList { expected: Vec::new(), ended }, at(later));
        }
        // The owl was away since an earlier run, and still expects that one.
        let now = later + 1200;
        let asked = answer(&mut core, &members[0], reporting_missing(&goose), now);
        assert_eq!(asked.wants_records, [goose.instance], "{what}");
        let reported = silent_for(&goose, HOUR * 72);
        assert!(is_corrected(answer(&mut core, &members[0], reported, now + 10)), "{what}");
        assert!(
            is_corrected(answer(&mut core, &members[1], reporting_missing(&goose), now + 20)),
            "{what}"
        );
        assert_ne!(listed(&core, &goose, now + 30), Some(Status::Dead), "{what}");
    }
}
