//! Tests when rows are published, and which versions of other bots' rows can be read.

use std::sync::Arc;
use std::time::Duration;

use crate::support::{
    Mock, admit, answer, answer_timed, at, core, deliver_undrained, drain, fails, news_of, record,
    run, well, with_frame, with_members, with_records, with_roster,
};
use canary_core::{
    Cell, Config, Core, Entry, Exchange, Failure, Frame, Heard, Instance, KernelTiming, Line,
    Output, Patch, Record, Request, Roster, RowNews, Timing, Version, Wall,
};

/// Returns the readable version of a node's row, or `None` if there is none yet.
fn readable(core: &Core, node: &Record) -> Option<Version> {
    core.member(&node.name)?.row.map(|row| row.version())
}

fn gossip(source: &Record, frame: Option<Frame>, patches: &[Version]) -> Exchange {
    let patches = patches
        .iter()
        .map(|version| Arc::new(Patch::new(*version, Wall::from_unix_millis(1 << 40), &[])))
        .collect();
    let frame = frame.map(|frame| (Arc::new(frame), Duration::ZERO));
    Exchange {
        rows: vec![RowNews { source: source.instance, frame, patches, age: Duration::ZERO }],
        ..Exchange::default()
    }
}

#[test]
fn a_row_is_readable_once_its_roster_and_all_earlier_patches_arrived() {
    let (mut core, [owl]) = with_members(["owl"]);
    let roster = Roster::new(["me", "owl"].map(|name| name.parse().unwrap()));
    let cells = [Cell::default(), Cell::default()];
    let frame =
        |version| Some(Frame::new(version, roster.id(), Wall::from_unix_millis(1 << 40), &cells));
    let rosters = || with_roster(&roster);
    let news: [(_, Exchange, _); 6] = [
        ("its roster is not here yet", gossip(&owl, frame(3), &[4]), None),
        ("the roster came", rosters(), Some(4)),
        ("the same again", gossip(&owl, frame(3), &[4]), Some(4)),
        ("more patches", gossip(&owl, None, &[4, 5, 6]), Some(6)),
        ("the patch before it is lacking", gossip(&owl, None, &[8]), Some(6)),
        ("a frame", gossip(&owl, frame(9), &[]), Some(9)),
    ];
    for (millis, (what, exchange, expected)) in (1..).zip(news) {
        deliver_undrained(&mut core, &owl, exchange, at(millis));
        assert_eq!(readable(&core, &owl), expected, "{what}");
    }
}

#[test]
fn a_missing_roster_is_requested_from_one_peer_at_a_time() {
    let (mut core, [owl, duck]) = with_members(["owl", "duck"]);
    let roster = Roster::new(["me", "owl"].map(|name| name.parse().unwrap()));
    let cells = [Cell::default(), Cell::default()];
    let frame = Frame::new(1, roster.id(), Wall::from_unix_millis(1 << 40), &cells);
    let row = || gossip(&owl, Some(Frame::new(1, frame.roster(), frame.wall(), &cells)), &[]);
    drain(&mut core);
    let table = [
        ("the peer that sent the row has the roster", &owl, 1, true),
        ("it may answer soon", &duck, 500, false),
        ("it did not answer", &duck, 2100, true),
    ];
    for (what, peer, millis, is_wanted) in table {
        let wanted = answer(&mut core, peer, row(), at(millis)).wants_rosters;
        assert_eq!(wanted.contains(&roster.id()), is_wanted, "{what}");
    }
}

#[test]
fn a_bot_of_a_large_mesh_limits_how_often_it_publishes() {
    const NODES: u64 = 400;
    let mut core = core(Config::default());
    for number in 0..NODES {
        admit(&mut core, &record(&format!("owl-{number}")), at(0));
    }
    let mut probes = 0;
    let mut version_after = |from, to| {
        run(&mut core, from, to, |output, _| {
            let is_probe = matches!(output, Output::Probe { .. });
            probes += u64::from(is_probe);
            let is_lost = is_probe && probes.is_multiple_of(10);
            if is_lost { fails(output, Failure::Timeout) } else { well(output) }
        });
        core.snapshot(at(to)).own_row.unwrap().version()
    };
    let before = version_after(0, 30_000);
    let news = version_after(30_000, 60_000) - before;
    // One patch every 2 s, and some complete rows.
    assert!((10..=30 / 2 + 8).contains(&news), "{news} in 30 s");
}

#[test]
fn patches_do_not_delay_the_next_whole_row() {
    let longest_interval = |share_failing: u64| {
        let mut core = core(Config { gossip_rate_max: 16_000, ..Config::default() });
        for number in 0..150 {
            admit(&mut core, &record(&format!("owl-{number}")), at(0));
        }
        let mut probes = 0;
        let intervals = (0..90).map(|second| {
            run(&mut core, second * 1000, (second + 1) * 1000, |output, _| {
                let is_probe = matches!(output, Output::Probe { .. });
                probes += u64::from(is_probe);
                let fails_now = is_probe && probes % 10 < share_failing;
                if fails_now { fails(output, Failure::Timeout) } else { well(output) }
            });
            core.publish_interval()
        });
        // Skips the first rows, which come from the start of the mesh.
        intervals.skip(40).max().unwrap()
    };
    let (calm, patched) = (longest_interval(0), longest_interval(3));
    // Rows with failures are larger.
    assert!(patched < calm * 3, "{patched:?}, and {calm:?} without patches");
}

/// Returns the number of row versions in one minute. The probes that `is_slow` selects take 0.2 s
/// longer, with the returned number of retransmitted segments.
fn versions_with(config: Config, is_slow: impl Fn(u32) -> Option<u32>) -> Version {
    let mut core = core(config);
    admit(&mut core, &record("owl"), at(0));
    let mut probes = 0_u32;
    run(&mut core, 0, 60_000, |output, _| {
        let Output::Probe { peer, .. } = output else { return well(output) };
        probes += 1;
        let slow = is_slow(probes).map(|again| (Duration::from_millis(200), again));
        let (wait, retransmissions) = slow.unwrap_or_default();
        let kernel = Some(KernelTiming { retransmissions, ..KernelTiming::default() });
        let delay = |timing: &mut Timing| {
            timing.first_request += wait;
            timing.kernel = kernel;
        };
        Mock::Probe(answer_timed(peer, delay))
    });
    core.snapshot(at(60_000)).own_row.unwrap().version()
}

#[test]
fn a_latency_that_jumps_is_published_unless_packets_were_lost() {
    let versions =
        |again| versions_with(Config::default(), |probe| probe.is_multiple_of(2).then_some(again));
    let (jumps, losses) = (versions(0), versions(1));
    assert!(losses <= 8, "{losses} versions in six publish intervals");
    assert!(jumps >= losses + 4, "{jumps} versions where the path itself is slower at times");
}

#[test]
fn a_path_that_stays_slow_is_published_even_if_a_packet_was_lost_at_first() {
    let config = Config { publish_interval: Duration::from_secs(600), ..Config::default() };
    let versions = |first_slow_loses| {
        versions_with(config.clone(), |probe| {
            (probe >= 10).then_some(u32::from(probe == 10 && first_slow_loses))
        })
    };
    assert_eq!(versions(true), versions(false));
    assert!(versions(true) > versions_with(config.clone(), |_| None));
}

#[test]
fn a_row_is_valid_until_its_source_reports_a_change_that_did_not_arrive() {
    let (mut core, [owl]) = with_members(["owl"]);
    let roster = Roster::new(["me", "owl"].map(|name| name.parse().unwrap()));
    let wall = Wall::from_unix_millis(1 << 40);
    let frame = Frame::new(3, roster.id(), wall, &[Cell::default(), Cell::default()]);
    deliver_undrained(&mut core, &owl, with_frame(&owl, frame), at(1_000));
    deliver_undrained(&mut core, &owl, with_roster(&roster), at(1_000));
    let beat = |heartbeat, changed| {
        let line = Line { heartbeat, changed, ..Line::default() };
        let entries = vec![Entry { instance: owl.instance, line }];
        Exchange { entries, ..Exchange::default() }
    };
    let mut now = 1_000;
    let mut holds_at = |exchange: Exchange, millis: u64| {
        while now < millis {
            now += 100;
            core.handle_timeout(at(now));
            drain(&mut core);
        }
        deliver_undrained(&mut core, &owl, exchange, at(now));
        core.member(&owl.name).unwrap().row_holds_at
    };
    // No pair has changed yet, or the row includes the latest change. The row is valid until the
    // time of the heartbeat.
    assert_eq!(holds_at(beat(10, 0), 2_000), at(2_000).time);
    assert_eq!(holds_at(beat(11, 3), 3_000), at(3_000).time);
    // The latest change has not arrived, so the row is valid only until its own publication.
    assert_eq!(holds_at(beat(12, 4), 4_000), at(1_000).time);
    // The change arrives late. The row is then valid until the heartbeat that announced the change.
    let mut late = gossip(&owl, None, &[4]);
    late.rows[0].age = Duration::from_millis(1_500);
    assert_eq!(holds_at(late, 5_000), at(4_000).time);
    // The age of the row does not matter as long as nothing changes.
    assert_eq!(holds_at(beat(13, 4), 400_000), at(400_000).time);
}

#[test]
fn the_first_row_of_a_member_is_not_valid_after_a_reported_change() {
    let ((mut core, [owl]), duck) = (with_members(["owl"]), record("duck"));
    deliver_undrained(
        &mut core,
        &owl,
        with_records([Heard { changed: 4, ..news_of(&duck, 9) }]),
        at(10),
    );
    let roster = Roster::new(["duck", "owl"].map(|name| name.parse().unwrap()));
    let wall = Wall::from_unix_millis(1 << 40);
    let frame = Frame::new(3, roster.id(), wall, &[Cell::default(), Cell::default()]);
    deliver_undrained(&mut core, &owl, with_frame(&duck, frame), at(20));
    deliver_undrained(&mut core, &owl, with_roster(&roster), at(30));
    let view = core.member(&duck.name).unwrap();
    assert!(view.row.is_some() && !view.row_holds, "it changed in version 4: {view:?}");
}

/// Whether the core pushes a row of `source` within one second from `millis` on, and all its
/// patches are urgent.
fn pushes(core: &mut Core, source: Instance, millis: u64, answers: bool) -> bool {
    let mut patches = Vec::new();
    run(core, millis, millis + 1_000, |output, _| {
        if let Output::Call { request: Request::Exchange(exchange), .. } = output {
            let rows = exchange.rows.iter().filter(|news| news.source == source);
            patches.extend(rows.flat_map(|news| news.patches.clone()));
        }
        let is_probe = matches!(output, Output::Probe { .. });
        if is_probe && !answers { fails(output, Failure::Refused) } else { well(output) }
    });
    assert!(patches.iter().all(|patch| patch.is_urgent()), "{patches:?}");
    !patches.is_empty()
}

#[test]
fn urgent_patches_are_pushed_and_others_wait_for_a_request() {
    let (mut core, [owl, _]) = with_members(["owl", "duck"]);
    let me = core.record().instance;
    run(&mut core, 0, 30_000, |output, _| well(output));

    // Rows of other nodes.
    let roster = Roster::new(["me", "owl"].map(|name| name.parse().unwrap()));
    let wall = Wall::from_unix_millis(1 << 40);
    let frame = Frame::new(3, roster.id(), wall, &[Cell::default(), Cell::default()]);
    deliver_undrained(&mut core, &owl, with_frame(&owl, frame), at(30_000));
    deliver_undrained(&mut core, &owl, with_roster(&roster), at(30_000));
    let patched = |version, is_urgent| {
        let mut exchange = gossip(&owl, None, &[]);
        let patch = Patch::new(version, wall, &[(0, Cell::default())]).with_urgency(is_urgent);
        exchange.rows[0].patches.push(Arc::new(patch));
        exchange
    };
    deliver_undrained(&mut core, &owl, patched(4, false), at(30_000));
    assert!(!pushes(&mut core, owl.instance, 30_000, true));
    deliver_undrained(&mut core, &owl, patched(5, true), at(31_000));
    assert!(pushes(&mut core, owl.instance, 31_000, true));
    deliver_undrained(&mut core, &owl, patched(5, true), at(32_000));
    assert!(!pushes(&mut core, owl.instance, 32_000, true), "it was known");

    // The row of this core.
    assert!(!pushes(&mut core, me, 33_000, true));
    let failing = (34..40).any(|second| pushes(&mut core, me, second * 1_000, false));
    assert!(failing, "a pair that fails is news");
}
