//! Tests which bots measure a service outside the mesh, and what they publish about it.

use std::collections::BTreeMap;

use crate::support::{Mock, admit, answer_of, at, deliver, record, well, with_frame};
use canary_core::check_path::Measurement;
use canary_core::{
    Cell, CheckReport, CheckResult, CheckState, Config, Core, Exchange, Failure, Frame, HostChecks,
    Output, PlannedCheck, Roster, RowEntry, ServiceCheck, Wall, addresses,
};

const NAMES: [&str; 6] = ["duck", "eagle", "goose", "heron", "owl", "swan"];

fn check(text: &str) -> ServiceCheck {
    text.parse().unwrap()
}

fn planned(texts: &[&str], is_implied: bool) -> Vec<PlannedCheck> {
    texts.iter().map(|text| PlannedCheck { check: check(text), is_implied }).collect()
}

fn works() -> Option<CheckReport> {
    Some(CheckReport {
        outcome: Ok(None),
        status: None,
        expires: None,
        measurement: Measurement::default(),
    })
}

fn fails(failure: Failure) -> Option<CheckReport> {
    Some(CheckReport { outcome: Err(failure), ..works()? })
}

/// The checks of a bot that measures one service, which fails.
fn failing(text: &str, now: u64) -> HostChecks {
    let result = CheckResult {
        check: check(text),
        state: CheckState::Failed(Failure::Timeout),
        since: at(now).time,
        at: at(now).time,
        status: None,
        expires: None,
        has_recovered: false,
    };
    HostChecks { results: vec![result], ..HostChecks::default() }
}

/// The core of one of the nodes, which knows all others.
fn member_of_all(name: &str) -> Core {
    let mut core = crate::support::core_of(name, Config::default(), 1);
    for other in NAMES.iter().filter(|other| **other != name) {
        admit(&mut core, &record(other), at(0));
    }
    core
}

/// Advances the time in a healthy mesh. `measure` returns the result of each measurement. Returns how
/// often each service was measured.
fn run(
    core: &mut Core,
    (from, to): (u64, u64),
    mut measure: impl FnMut(&ServiceCheck) -> Option<CheckReport>,
) -> BTreeMap<ServiceCheck, usize> {
    let mut measured = BTreeMap::new();
    for now in (from..to).step_by(100) {
        core.handle_timeout(at(now));
        while let Some(output) = core.poll_output() {
            match &output {
                Output::Check(check) => {
                    *measured.entry(check.clone()).or_default() += 1;
                    core.handle_check(check, measure(check), at(now));
                }
                Output::Probe { id, peer, .. } => {
                    core.handle_probe(*id, answer_of(peer), at(now));
                }
                Output::Call { id, .. } => {
                    if let Mock::Call(result) = well(&output) {
                        core.handle_response(*id, result, at(now));
                    }
                }
                _ => {}
            }
        }
    }
    measured
}

/// Lets the core receive a row of `name` with these checks.
fn publish(core: &mut Core, name: &str, version: u64, checks: &HostChecks, now: u64) {
    publish_with(core, name, version, checks, None, now);
}

fn publish_with(
    core: &mut Core,
    name: &str,
    version: u64,
    checks: &HostChecks,
    entry: Option<RowEntry>,
    now: u64,
) {
    let roster = Roster::new(NAMES.map(|name| name.parse().unwrap()));
    let wall = Wall::from_unix_millis(1 << 40);
    let frame = Frame::new(version, roster.id(), wall, &[Cell::default(); NAMES.len()]);
    let source = record(name);
    let frame = entry.into_iter().fold(frame.with_checks(checks, at(now).time), Frame::with_entry);
    let exchange = Exchange { rosters: vec![roster.pack()], ..with_frame(&source, frame) };
    deliver(core, &source, exchange, at(now));
}

/// The published state of a check. `None` if the bot does not publish a result.
fn state(core: &Core, text: &str, now: u64) -> Option<CheckState> {
    let checks = core.snapshot(at(now)).own_row?.checks()?;
    let mut results = checks.results.into_iter();
    results.find(|result| result.check.as_str() == text).map(|result| result.state)
}

#[test]
fn the_answer_of_a_kubernetes_node_is_published_at_once() {
    const NODE: &str = "node:10.0.0.3/swan";
    for begun in [60_000, 63_000, 66_000] {
        let mut core = member_of_all("owl");
        run(&mut core, (0, begun), |_| works());
        core.handle_planned_checks(planned(&[NODE], true), at(begun));
        run(&mut core, (begun, begun + 3500), |_| works());
        assert_eq!(state(&core, NODE, begun + 3500), Some(CheckState::Ok(None)), "{begun}");
    }
}

#[test]
fn three_bots_measure_a_service_that_works_and_all_measure_one_that_fails() {
    let texts: Vec<_> = (0..20).map(|number| format!("tcp:db-{number}:5432")).collect();
    let texts: Vec<_> = texts.iter().map(String::as_str).collect();
    let others = HostChecks {
        others: texts.iter().map(|text| check(text).id()).collect(),
        ..HostChecks::default()
    };
    let mut shares: BTreeMap<ServiceCheck, usize> = BTreeMap::new();
    for name in NAMES {
        let mut core = member_of_all(name);
        core.handle_planned_checks(planned(&texts, false), at(0));
        let first = run(&mut core, (0, 5_000), |_| works());
        assert_eq!(first.len(), texts.len(), "each bot measures each service once");
        for other in NAMES.iter().filter(|other| **other != name) {
            publish(&mut core, other, 1, &others, 5_000);
        }
        run(&mut core, (5_000, 60_000), |_| works());
        let mut mine = run(&mut core, (60_000, 100_000), |_| works());
        mine.retain(|check, _| state(&core, check.as_str(), 100_000).is_some());
        assert!(mine.values().all(|times| (3..=5).contains(times)), "{mine:?}");
        for check in mine.keys() {
            *shares.entry(check.clone()).or_default() += 1;
        }
        let other = if name == "owl" { "duck" } else { "owl" };
        let failing = failing(texts[7], 100_000);
        publish(&mut core, other, 2, &failing, 100_000);
        let measured = run(&mut core, (100_000, 103_500), |_| works());
        assert!(mine.contains_key(&check(texts[7])) || measured.contains_key(&check(texts[7])));
        let published = state(&core, texts[7], 103_500);
        assert_eq!(published, Some(CheckState::Ok(None)), "the others need this result soon");
    }
    assert!(shares.len() == texts.len() && shares.values().all(|bots| *bots == 3), "{shares:?}");
}

#[test]
fn every_bot_takes_turns_and_all_together_send_no_more_than_three_would() {
    for text in ["tcp:db:5432", "ping:10.0.0.9"] {
        let others = HostChecks { others: vec![check(text).id()], ..HostChecks::default() };
        let attempts = |name: &str, peers: &[&str]| {
            let mut core = member_of_all(name);
            core.handle_planned_checks(planned(&[text], false), at(0));
            let mut attempts = 0;
            for minute in 0..21 {
                for peer in peers.iter().filter(|peer| **peer != name) {
                    publish(&mut core, peer, minute + 1, &others, minute * 60_000);
                }
                let measured =
                    run(&mut core, (minute * 60_000, (minute + 1) * 60_000), |_| works());
                attempts += measured.values().sum::<usize>() * usize::from(minute > 0);
            }
            attempts
        };
        let of_three = 3 * attempts("owl", &[]);
        let each = NAMES.map(|name| attempts(name, &NAMES));
        assert!(each.iter().all(|attempts| *attempts >= 19), "{text}: {each:?}");
        assert!(
            each.iter().sum::<usize>().abs_diff(of_three) * 20 < of_three,
            "{each:?} {of_three}"
        );
    }
}

#[test]
fn a_private_address_is_measured_in_each_site_and_a_public_one_by_three_bots() {
    let texts = ["ping:192.168.1.20", "ping:203.0.113.9"];
    let others =
        HostChecks { others: texts.map(|text| check(text).id()).into(), ..HostChecks::default() };
    type Entry = fn(u8) -> Option<RowEntry>;
    let table: [(&str, Entry, [usize; 2]); 5] = [
        ("no NAT", |_| None, [3, 3]),
        ("one NAT", |_| addresses::nat_entry([198, 51, 100, 1].into()), [3, 3]),
        ("a NAT each", |host| addresses::nat_entry([198, 51, 100, host].into()), [6, 3]),
        ("one LAN", |host| addresses::entry(&[[192, 168, 1, host].into()]), [3, 3]),
        (
            "a tunnel each",
            |host| addresses::entry(&[[192, 168, 1, 10].into(), [10, 8, 0, host].into()]),
            [6, 3],
        ),
    ];
    for (case, entry, expected) in table {
        let mut measuring = [0, 0];
        for (host, name) in (0..).zip(NAMES) {
            let mut core = member_of_all(name);
            core.handle_planned_checks(planned(&texts, false), at(0));
            entry(host).into_iter().for_each(|entry| core.handle_entry(entry, true, at(0)));
            for (host, other) in (0..).zip(NAMES).filter(|(_, other)| *other != name) {
                publish_with(&mut core, other, 1, &others, entry(host), 0);
            }
            run(&mut core, (0, 20_000), |_| works());
            let measured = run(&mut core, (20_000, 40_000), |_| works());
            for (count, text) in measuring.iter_mut().zip(texts) {
                // The other bots have one turn at most.
                *count += usize::from(measured.get(&check(text)) > Some(&1));
            }
        }
        assert_eq!(measuring, expected, "{case}");
    }
}

#[test]
fn pings_have_a_low_rate_for_each_device_and_bot_and_a_loss_lowers_it() {
    let lossy = works().map(|report| CheckReport {
        measurement: Measurement { lost: 1, ..Measurement::default() },
        ..report
    });
    // The devices, their results, and the pings of this bot in 100 s.
    for (devices, report, expected) in
        [(1, works(), 20..=26), (1, lossy, 10..=13), (250, works(), 1_500..=2_000)]
    {
        let texts: Vec<_> = (1..=devices).map(|number| format!("ping:10.9.0.{number}")).collect();
        let texts: Vec<_> = texts.iter().map(String::as_str).collect();
        let mut core = member_of_all("owl");
        core.handle_planned_checks(planned(&texts, false), at(0));
        run(&mut core, (0, 20_000), |_| report.clone());
        let pings: usize = run(&mut core, (20_000, 120_000), |_| report.clone()).values().sum();
        assert!(expected.contains(&pings), "{devices}: {pings}");
    }
}

#[test]
fn only_a_repeated_failure_is_published_and_an_old_result_shows_nothing() {
    let (db, mut core) = ("tcp:db:5432", member_of_all("owl"));
    core.handle_planned_checks(planned(&[db], false), at(0));
    run(&mut core, (0, 20_000), |_| works());
    assert_eq!(state(&core, db, 20_000), Some(CheckState::Ok(None)));
    let mut lost = 0;
    run(&mut core, (20_000, 40_000), |_| {
        lost += 1;
        if lost == 1 { fails(Failure::Timeout) } else { works() }
    });
    assert_eq!(state(&core, db, 40_000), Some(CheckState::Ok(None)));
    run(&mut core, (40_000, 55_000), |_| fails(Failure::Refused));
    assert_eq!(state(&core, db, 55_000), Some(CheckState::Failed(Failure::Refused)));
    // From now on this host cannot measure.
    run(&mut core, (55_000, 110_000), |_| None);
    assert_eq!(state(&core, db, 110_000), Some(CheckState::Unmeasured));
}

#[test]
fn a_service_that_no_person_named_is_left_out_until_it_works() {
    let (gateway, mut core) = ("gateway:10.0.0.1", member_of_all("owl"));
    core.handle_planned_checks(planned(&[gateway], true), at(0));
    run(&mut core, (0, 70_000), |_| fails(Failure::Timeout));
    assert_eq!(state(&core, gateway, 70_000), None);
    run(&mut core, (70_000, 150_000), |_| works());
    assert_eq!(state(&core, gateway, 150_000), Some(CheckState::Ok(None)));
    run(&mut core, (150_000, 170_000), |_| fails(Failure::Timeout));
    assert_eq!(state(&core, gateway, 170_000), Some(CheckState::Failed(Failure::Timeout)));
    core.handle_planned_checks(Vec::new(), at(170_000));
    run(&mut core, (170_000, 190_000), |_| panic!("it is not planned any more"));
    assert_eq!(state(&core, gateway, 190_000), None);
}

#[test]
fn each_host_measures_its_own_name_server_although_others_have_the_same() {
    let (server, api) = ("name-server:10.0.0.2", "api-server:10.96.0.1:443");
    let others =
        HostChecks { others: vec![check(server).id(), check(api).id()], ..HostChecks::default() };
    let mut measure_api = 0;
    for name in NAMES {
        let mut core = member_of_all(name);
        core.handle_planned_checks(planned(&[server, api], true), at(0));
        for other in NAMES.iter().filter(|other| **other != name) {
            publish(&mut core, other, 1, &others, 0);
        }
        run(&mut core, (0, 20_000), |_| works());
        let measured = run(&mut core, (20_000, 60_000), |_| works());
        assert!(measured[&check(server)] >= 3, "{measured:?}");
        // The other bots have one turn at most.
        measure_api += usize::from(measured.get(&check(api)) > Some(&1));
    }
    assert_eq!(measure_api, 3);
}

#[test]
fn a_bot_that_starts_during_an_outage_publishes_what_other_hosts_know_to_have_worked() {
    let (server, mut core) = ("name-server:10.0.0.2", member_of_all("owl"));
    core.handle_planned_checks(planned(&[server], true), at(0));
    run(&mut core, (0, 5_000), |_| fails(Failure::Timeout));
    assert_eq!(state(&core, server, 5_000), None);
    publish(&mut core, "duck", 1, &failing(server, 5_000), 5_000);
    run(&mut core, (5_000, 60_000), |_| fails(Failure::Timeout));
    assert_eq!(state(&core, server, 60_000), Some(CheckState::Failed(Failure::Timeout)));
}

#[test]
fn a_service_that_fails_gets_twenty_requests_per_second_of_all_bots_together() {
    const BOTS: u64 = 400;
    let (db, mut core) = ("tcp:db:5432", member_of_all("owl"));
    core.handle_planned_checks(planned(&[db], false), at(0));
    run(&mut core, (0, 1_000), |_| works());
    for other in 1..BOTS {
        let name = format!("bot-{other}");
        admit(&mut core, &record(&name), at(1_000));
        publish(&mut core, &name, 1, &failing(db, 1_000), 1_000);
    }
    let measured = run(&mut core, (1_000, 201_000), |_| works());
    let expected = 200 * 20 / BOTS as usize;
    assert!((expected - 1..=expected + 2).contains(&measured[&check(db)]), "{measured:?}");
    assert_eq!(state(&core, db, 201_000), Some(CheckState::Ok(None)), "it is still recent");
}

#[test]
fn after_the_last_check_was_removed_no_result_is_published() {
    let (server, mut core) = ("name-server:10.0.0.2", member_of_all("owl"));
    core.handle_planned_checks(planned(&[server], true), at(0));
    run(&mut core, (0, 20_000), |_| works());
    assert_eq!(state(&core, server, 20_000), Some(CheckState::Ok(None)));
    core.handle_planned_checks(Vec::new(), at(20_000));
    run(&mut core, (20_000, 60_000), |_| panic!("it is not planned any more"));
    assert_eq!(state(&core, server, 60_000), None);
}

#[test]
fn a_bot_without_peers_shows_the_results_of_its_checks() {
    let mut core = crate::support::core_of("owl", Config::default(), 1);
    core.handle_planned_checks(planned(&["tcp:db:1"], false), at(0));
    run(&mut core, (0, 15_000), |_| works());
    assert_eq!(state(&core, "tcp:db:1", 15_000), Some(CheckState::Ok(None)));
    assert!(!core.snapshot(at(15_000)).has_failed_check());
    run(&mut core, (15_000, 35_000), |_| fails(Failure::Refused));
    assert!(core.snapshot(at(35_000)).has_failed_check());
}

#[test]
fn a_gateway_that_falls_silent_is_measured_more_often_while_the_kernel_may_remember_it() {
    let mut core = member_of_all("owl");
    let gateway = "gateway:10.0.0.1";
    core.handle_planned_checks(planned(&[gateway], true), at(0));
    run(&mut core, (0, 30_000), |_| works());
    let silent = run(&mut core, (30_000, 90_000), |_| None)[&check(gateway)];
    let later = run(&mut core, (90_000, 150_000), |_| None)[&check(gateway)];
    assert!(silent > 30 && later <= 7, "{silent}, then {later}");
}
