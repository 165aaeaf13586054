//! Property tests. Merging gives the same result in any order and with any repetition. Unpacking
//! returns the packed value. Invalid packed data never causes a panic.

use std::sync::Arc;
use std::time::Duration;

use crate::support::{
    admit, at, core, core_of, deliver, deliver_undrained, drain, edited, news_of, orders,
    with_records,
};
use canary_core::limits::{INCARNATION_MAX, INCARNATION_ROOM_FIRST_HAND};
use canary_core::liveness::Liveness;
use canary_core::{
    CallError, CallId, Cell, Config, Core, Entry, Exchange, Failure, Frame, Incarnation, Instance,
    JitterCode, JoinAnswer, LatencyCode, Line, Lines, Moment, NodeName, Now, Output, PackedRoster,
    Patch, Record, Request, RequestId, Response, Roster, Row, RowNews, State, Target, Time, Wall,
    pack_entries, unpack_entries,
};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

fn now() -> Now {
    at(0)
}

fn record(name: &str, incarnation: u64) -> Arc<Record> {
    // Each incarnation has exactly one instance.
    let instance = Instance(incarnation.wrapping_mul(1000) + u64::from(name.as_bytes()[0]));
    let node = crate::support::record(name);
    Arc::new(edited(&node, |new| {
        new.incarnation = Incarnation(incarnation);
        new.instance = instance;
    }))
}

/// Returns a core that admitted `peer`.
fn core_with_peer() -> (Core, Arc<Record>) {
    let (mut core, peer) = (core(Config::default()), record("peer", 1));
    admit(&mut core, &peer, now());
    (core, peer)
}

fn frame(names: &[&str], version: u64) -> (Arc<Roster>, Arc<Frame>) {
    let roster = Roster::new(names.iter().map(|name| name.parse::<NodeName>().unwrap()));
    let cell = Cell {
        state: State::Failed(Failure::ALL[version as usize % 9]),
        age_ticks: version as u32,
        loss: 1,
        retransmissions: 0,
    };
    let frame =
        Frame::new(version, roster.id(), Wall::from_unix_millis(version), &vec![cell; names.len()]);
    (roster, Arc::new(frame))
}

/// Returns the complete result of merging as text, for comparison.
fn state(core: &Core) -> String {
    let snapshot = core.snapshot(now());
    let members = snapshot.members.iter().map(|member| {
        let row = member.row.as_ref().map(|row| (row.version(), row.cells().len()));
        format!(
            "{} {:?} {:?} {:?}\n",
            member.record.name,
            member.record.succession(),
            member.status,
            row
        )
    });
    members.collect()
}

/// A gossip message about one of four names.
fn message() -> impl Strategy<Value = Exchange> {
    let names = prop::sample::select(vec!["ant", "bee", "cat", "dog"]);
    (names, 1..4_u64, 1..6_u64, 0..40_u64, 0..3_u64).prop_map(
        |(name, incarnation, version, heartbeat, kind)| {
            let record = record(name, incarnation);
            let (roster, frame) = frame(&["ant", "bee", "cat"], version);
            let instance = record.instance;
            let mut exchange = Exchange::default();
            match kind {
                0 => exchange.records.push(news_of(&record, heartbeat)),
                1 => {
                    let line = Line { heartbeat, left: heartbeat == 0, ..Line::default() };
                    exchange.entries.push(Entry { instance, line });
                }
                _ => {
                    let age = Duration::from_secs(1);
                    exchange.rows.push(RowNews {
                        source: instance,
                        frame: Some((frame, age)),
                        patches: Vec::new(),
                        age,
                    });
                    exchange.rosters.push(roster.pack());
                }
            }
            exchange
        },
    )
}

fn deliver_all(core: &mut Core, peer: &Record, messages: &[Exchange]) {
    messages.iter().for_each(|message| deliver(core, peer, message.clone(), now()));
}

/// Sends all messages repeatedly until nothing changes, as anti-entropy does.
fn converge(messages: &[Exchange]) -> (Core, Arc<Record>) {
    let (mut core, peer) = core_with_peer();
    for _ in 0..3 {
        deliver_all(&mut core, &peer, messages);
    }
    (core, peer)
}

proptest! {
    // A fixed seed makes every run identical. `PROPTEST_RNG_SEED` selects another one.
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn gossip_merges_alike_in_any_order_and_any_number_of_times(
        (messages, shuffled) in prop::collection::vec(message(), 1..24).prop_flat_map(|messages| (Just(messages.clone()), Just(messages).prop_shuffle()))
    ) {
        let (one, _) = converge(&messages);
        let (mut other, peer) = converge(&shuffled);
        prop_assert_eq!(state(&one), state(&other));
        for news in messages.iter().flat_map(|message| &message.records) {
            prop_assert!(state(&other).contains(news.record.name.as_str()), "gossip of an admitted peer is taken in");
        }
        for member in &other.snapshot(now()).members {
            let found = other.record_of(member.record.instance).map(|record| &record.name);
            prop_assert_eq!(found, Some(&member.record.name), "every member is found by its instance");
        }
        let before = state(&other);
        deliver_all(&mut other, &peer, &messages);
        prop_assert_eq!(before, state(&other));
    }

    #[test]
    fn heartbeats_merge_alike_in_any_order(beats in prop::collection::vec((0..50_u64, 0..20_u64), 1..12), turn in 0..12_usize) {
        let at = |micros| Moment { time: Time::from_micros(micros), ..Moment::default() };
        let hear = |beats: &[(u64, u64)]| {
            let mut liveness = Liveness::new(0, Duration::ZERO, at(1 << 39));
            for (heartbeat, age) in beats {
                liveness.handle_heartbeat(*heartbeat, 0, Duration::from_secs(*age), at(1 << 40));
            }
            (liveness.heartbeat(), liveness.status())
        };
        let mut turned = beats.clone();
        turned.rotate_left(turn % beats.len());
        prop_assert_eq!(hear(&beats), hear(&turned));
        prop_assert_eq!(hear(&beats), hear(&[beats.clone(), beats.clone()].concat()));
    }

    #[test]
    fn a_latency_comes_back_within_its_step(nanos in 1..1_000_000_000_000_u64) {
        let back = LatencyCode::encode(Duration::from_nanos(nanos)).decode().as_nanos() as f64;
        prop_assert!((back - nanos as f64).abs() <= (nanos as f64 + 12e6) * 0.000_35 + 1.0, "{nanos} came back as {back}");
    }

    #[test]
    fn a_jitter_comes_back_within_its_step(micros in 0..10_000_000_u64) {
        let back = JitterCode::encode(Duration::from_micros(micros)).decode().as_nanos() as f64 / 1000.0;
        prop_assert!((back - micros as f64).abs() <= (micros as f64 + 100.0) * 0.05, "{micros} came back as {back}");
    }

    #[test]
    fn rosters_come_out_as_they_went_in(names in prop::collection::btree_set("[a-zäöü0-9.-]{1,20}", 0..40)) {
        let names: Vec<NodeName> = names.iter().filter_map(|name| name.parse().ok()).collect();
        let roster = Roster::new(names);
        let packed = PackedRoster::read(roster.pack().as_bytes()).unwrap();
        // The receiver may know some of the names.
        for known in [0, 1, 2] {
            let held = roster.names().iter().step_by(3).take(known * 20);
            let unpacked = packed.unpack(held);
            prop_assert_eq!(unpacked.names(), roster.names());
        }
        prop_assert_eq!((packed.id(), &packed), (roster.id(), &roster.pack()));
    }

    #[test]
    fn digests_come_out_as_they_went_in(entries in prop::collection::vec((any::<u64>(), (any::<u64>(), any::<u64>()), any::<u64>(), 0..1_000_000_u64, any::<bool>()), 0..40)) {
        let entries: Vec<_> = entries.into_iter().map(|(instance, (version, changed), heartbeat, age, left)| {
            // Ages are encoded in units of 8 ms.
            let age = Duration::from_millis(age * 8);
            Entry { instance: Instance(instance), line: Line { version, changed, heartbeat, age, left } }
        }).collect();
        let lines = Lines::of_all(&entries);
        prop_assert_eq!(Lines::unpack(&lines.pack()).unwrap(), lines);
        prop_assert_eq!(unpack_entries(&pack_entries(&entries)).unwrap(), entries);
    }

    #[test]
    fn foreign_bytes_are_refused_or_read_and_never_panic(bytes in prop::collection::vec(any::<u8>(), 0..400), kind in 0..7_u32) {
        let roster = Roster::new([]);
        let _ = unpack_entries(&bytes);
        if let Ok(lines) = Lines::unpack(&bytes) {
            prop_assert_eq!(Lines::unpack(&lines.pack()), Ok(lines));
        }
        if let Ok(packed) = PackedRoster::read(&*bytes) {
            prop_assert!(packed.unpack([]).names().is_sorted());
        }
        if let Ok(frame) = Frame::from_sections(1, roster.id(), Wall::default(), [(kind, &*bytes)]) {
            let _ = Row::new(Arc::new(frame), None, Duration::ZERO, now().time).cells();
        }
        if let Ok(patch) = Patch::from_sections(2, Wall::default(), [(kind, &*bytes)]) {
            let frame = Arc::new(Frame::new(1, roster.id(), Wall::default(), &[]));
            let mut row = Row::new(frame, Some(roster), Duration::ZERO, now().time);
            row.extend(&Arc::new(patch), Duration::ZERO, now().time);
            let _ = row.cells();
        }
    }

    #[test]
    fn targets_that_are_accepted_are_written_as_they_are_read(text in "[a-zA-Z0-9.:\\[\\]-]{0,24}") {
        if let Ok(target) = text.parse::<Target>() {
            prop_assert_eq!(target.to_string().parse::<Target>().unwrap(), target);
        }
    }
}

#[test]
fn invalid_names_and_targets_are_refused() {
    // Empty names, empty targets and control characters crashed old (Go) bots. They also connected
    // to targets with other schemes.
    for name in ["", " a", "a\u{7f}", "a\nb", &"a".repeat(254)] {
        assert!(name.parse::<NodeName>().is_err(), "{name:?}");
    }
    for target in [
        "",
        ":1",
        "a",
        "a:",
        "a:0",
        "a:65536",
        "a:+1",
        "unix:/x",
        "http://a:1",
        "a\u{7f}:1",
        "a b:1",
        "::1:80",
        "[::1]",
        "[a]:1",
        "a..b:1",
    ] {
        assert!(target.parse::<Target>().is_err(), "{target:?}");
    }
    for target in ["a:1", "a-b.c_d:65535", "10.0.0.1:8081", "[2001:db8::1]:8081"] {
        assert!(target.parse::<Target>().is_ok(), "{target:?}");
    }
}

/// A hostile member can send numbers at their limits. The core must not panic or lose its own
/// identity.
#[test]
fn the_core_survives_maximum_numbers_and_false_reports_about_itself() {
    let (mut core, peer) = core_with_peer();
    let me = Arc::clone(core.record());
    let (roster, frame) = frame(&["ant"], u64::MAX);
    let age = Duration::from_millis(u64::MAX);
    let line = Line { version: u64::MAX, heartbeat: u64::MAX, ..Line::default() };
    let lie = Exchange {
        range: Some(canary_core::InstanceRange::NOBODY),
        entries: vec![
            Entry { instance: me.instance, line },
            Entry { instance: peer.instance, line: Line { age, ..line } },
        ],
        records: vec![news_of(&record("ant", u64::MAX / 2000), u64::MAX)],
        rows: vec![RowNews {
            source: peer.instance,
            frame: Some((frame, Duration::ZERO)),
            patches: vec![
                Arc::new(Patch::new(0, Wall::default(), &[])),
                Arc::new(Patch::new(u64::MAX, Wall::default(), &[])),
            ],
            age: Duration::ZERO,
        }],
        rosters: vec![roster.pack()],
        ..Exchange::default()
    };
    deliver_all(&mut core, &peer, &[lie.clone(), lie]);
    core.handle_timeout(Now { time: now().time + Duration::from_secs(5), ..now() });
    drain(&mut core);
    // After false claims about itself, the core starts a new incarnation.
    assert_ne!(core.record().instance, me.instance);
    assert!(core.record().incarnation > me.incarnation);
}

/// Tests join requests while a discovery service repeatedly removes and adds a target.
#[test]
fn a_target_that_is_listed_again_is_contacted_again() {
    let mut core = core(Config::default());
    let seed = Target::new("seed", 8081).unwrap();
    let mut time = now();
    for round in 0..3 {
        core.handle_seeds(vec![seed.clone()], time);
        core.handle_timeout(time);
        let asked = orders(&mut core).filter_map(|output| match output {
            Output::Call { id, request: Request::Join(_), .. } => Some(id),
            _ => None,
        });
        let asked = asked.last().unwrap_or_else(|| panic!("not asked in round {round}"));
        let refused = CallError { failure: Failure::Refused, detail: "refused".to_owned() };
        core.handle_response(asked, Err(refused), time);
        core.handle_seeds(Vec::new(), time);
        time.time = time.time + Duration::from_secs(60);
        core.handle_timeout(time);
        for output in orders(&mut core) {
            assert!(
                !matches!(output, Output::Call { request: Request::Join(_), .. }),
                "what is not listed is not asked"
            );
        }
    }
}

/// Returns the pending requests to other nodes, with the ids of their calls.
fn asked(core: &mut Core) -> Vec<(CallId, Request)> {
    let outputs = orders(core);
    outputs
        .filter_map(|output| {
            if let Output::Call { id, request, .. } = output { Some((id, request)) } else { None }
        })
        .collect()
}

/// Lets `joiner` join `other`, and answers at its target. Returns the answer to the join request.
fn join(other: &mut Core, joiner: &Arc<Record>) -> JoinAnswer {
    other.handle_request(RequestId(1), Request::Join(Arc::clone(joiner)), now());
    for _ in 0..3 {
        for output in orders(other).collect::<Vec<_>>() {
            match output {
                Output::Call { id, target, request: Request::Identify, .. }
                    if target == joiner.target =>
                {
                    other.handle_response(id, Ok(Response::Identify(Arc::clone(joiner))), now());
                }
                Output::Call { id, request: Request::Identify, .. } => {
                    other.handle_response(id, Err(refused()), now());
                }
                Output::Reply { response: Response::Join(answer), .. } => return answer,
                _ => {}
            }
        }
    }
    panic!("no answer");
}

/// A seed answers that it has a larger incarnation of this node. Returns whether the seed got a
/// join request.
fn says_outdated(core: &mut Core, seed: &Target, held: Incarnation) -> bool {
    core.handle_seeds(vec![seed.clone()], now());
    core.handle_timeout(Now { time: now().time + Duration::from_secs(10_000), ..now() });
    let joins = asked(core).into_iter().filter(|(_, request)| matches!(request, Request::Join(_)));
    joins
        .map(|(call, _)| {
            core.handle_response(call, Ok(Response::Join(JoinAnswer::Outdated(held))), now());
        })
        .count()
        > 0
}

fn refused() -> CallError {
    CallError { failure: Failure::Refused, detail: String::new() }
}

#[test]
fn no_false_incarnation_keeps_a_restarted_bot_outside() {
    let me = |core: &Core| Arc::clone(core.record());
    let nowhere = |claimed| {
        Arc::new(edited(&record("me", claimed), |new| {
            new.target = Target::new("nowhere", 1).unwrap();
        }))
    };
    let lie = |claimed| with_records([news_of(&nowhere(claimed), 9)]);
    let goodbye = |left: &Record| {
        let line = Line { heartbeat: 99, left: true, ..Line::default() };
        Exchange { entries: vec![Entry { instance: left.instance, line }], ..Exchange::default() }
    };
    let claims = [
        1,
        INCARNATION_MAX - 1,
        INCARNATION_MAX,
        INCARNATION_MAX + 1,
        INCARNATION_MAX + INCARNATION_ROOM_FIRST_HAND,
        1 << 62,
        u64::MAX,
    ];
    for claimed in claims {
        let (mut core, peer) = core_with_peer();
        let former = me(&core);
        for round in 0..3_u64 {
            let later = Now { time: now().time + Duration::from_secs(3600 * round), ..now() };
            deliver_undrained(&mut core, &peer, lie(claimed.saturating_add(round)), later);
            for (call, _) in asked(&mut core)
                .into_iter()
                .filter(|(_, request)| matches!(request, Request::Identify))
            {
                core.handle_response(call, Err(refused()), later);
            }
        }
        // A peer reports the larger incarnation itself when the node joins.
        assert!(says_outdated(&mut core, &peer.target, Incarnation(claimed)));
        // The other core has no record of the node, its previous incarnation, or a false one. In
        // all cases it must accept the current incarnation, or answer which incarnation it has.
        for knows in 0..5 {
            let mut other = core_of("other", Config::default(), 2);
            if knows > 0 {
                assert!(matches!(join(&mut other, &former), JoinAnswer::Admitted(_)));
            }
            if knows > 1 {
                deliver_undrained(&mut other, &former, goodbye(&former), now());
            }
            let liar = record("liar", 1);
            if knows > 2 {
                // No node ever answered with the false incarnation, and no node corrected it.
                assert!(matches!(join(&mut other, &liar), JoinAnswer::Admitted(_)));
                deliver_undrained(&mut other, &liar, lie(claimed), now());
            }
            if knows == 3 {
                // Another node answers at its own address with this name, and then leaves.
                let impostor = nowhere(claimed.min(INCARNATION_MAX + INCARNATION_ROOM_FIRST_HAND));
                join(&mut other, &impostor);
                deliver_undrained(&mut other, &liar, goodbye(&impostor), now());
            }
            let mut answers = 0;
            while let JoinAnswer::Outdated(held) = join(&mut other, &me(&core)) {
                answers += 1;
                assert!(answers < 3, "claimed {claimed}, knows {knows}: {held:?} again");
                let seed = format!("other-{knows}:{answers}").parse().unwrap();
                assert!(says_outdated(&mut core, &seed, held));
            }
            let held = other.member(&me(&core).name).map(|member| member.record.succession());
            assert_eq!(held, Some(me(&core).succession()), "claimed {claimed}, knows {knows}");
            // The node comes back immediately with an incarnation from the clock, before other
            // nodes have noticed its absence.
            assert!(
                matches!(join(&mut other, &former), JoinAnswer::Admitted(_))
                    || me(&core).incarnation.0 <= INCARNATION_MAX
            );
        }
        // Another core learns the node only by gossip.
        let mut other = core_of("other", Config::default(), 2);
        assert!(matches!(join(&mut other, &peer), JoinAnswer::Admitted(_)));
        deliver_undrained(&mut other, &peer, with_records([news_of(&me(&core), 9)]), now());
        let held = other.member(&me(&core).name).map(|member| member.record.succession());
        assert_eq!(held, Some(me(&core).succession()), "claimed {claimed}, by gossip");
    }
}

#[test]
fn a_reported_larger_incarnation_does_not_replace_a_living_member() {
    let (mut core, peer) = core_with_peer();
    let liar = record("peer", 1_000);
    let elsewhere = Arc::new(edited(&liar, |new| new.target = Target::new("nowhere", 1).unwrap()));
    deliver_undrained(&mut core, &peer, with_records([news_of(&elsewhere, 9)]), now());
    let identified = |core: &mut Core, expected: &Target| {
        let mut asked = None;
        for output in orders(core) {
            if let Output::Call { id, target, request: Request::Identify, .. } = output {
                assert_eq!(target, *expected);
                asked = Some(id);
            }
        }
        asked
    };
    // The core first checks the running node. It checks the other one only if the first one is
    // gone.
    let incumbent = identified(&mut core, &peer.target).unwrap();
    let gone = CallError { failure: Failure::Timeout, detail: String::new() };
    core.handle_response(incumbent, Err(gone), now());
    let asked = identified(&mut core, &elsewhere.target);
    let name: NodeName = "peer".parse().unwrap();
    let held = |core: &Core| core.snapshot(now()).member(&name).unwrap().record.instance;
    assert_eq!(held(&core), peer.instance);
    // When the other node answers there with this name, this is a restart.
    core.handle_response(asked.unwrap(), Ok(Response::Identify(Arc::clone(&elsewhere))), now());
    assert_eq!(held(&core), elsewhere.instance);
    // The core rejects an incarnation that leaves no space for a next one.
    let last = edited(&liar, |new| {
        new.incarnation = Incarnation(u64::MAX);
        new.instance = Instance(u64::MAX);
        new.name = "owl".parse().unwrap();
    });
    deliver_undrained(&mut core, &elsewhere, with_records([news_of(&last, 9)]), now());
    assert!(core.snapshot(now()).member(&"owl".parse().unwrap()).is_none());
}
