//! Tests incidents about services outside the mesh.

mod changes;
mod devices;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::support::{Lab, name};
use canary_core::{
    CheckNote, CheckResult, CheckState, Failure, FailureDetail, HostChecks, JoinFailure, RowEntry,
    Secured, ServiceCheck, Wall, stable_hash,
};
use canary_insight::{Assessment, Culprit, IncidentState, Insight, Kind, Severity, Tense};

const WORKS: CheckState = CheckState::Ok(None);
const TIMEOUT: CheckState = CheckState::Failed(Failure::Timeout);

/// Hosts that measure services every second.
struct Outside {
    lab: Lab,
    insight: Insight,
    /// The latest result of each check on each host.
    latest: BTreeMap<(usize, ServiceCheck), CheckResult>,
    /// Checks that begin with this text are measured every ten seconds. The hosts take turns.
    seldom: Option<&'static str>,
    /// Whether hosts without a result still try to measure.
    keeps_trying: bool,
    /// The end of the certificate of a service that works.
    expires: Option<Wall>,
}

impl Outside {
    fn new(nodes: usize, zones: usize) -> Self {
        let lab = Lab::new(nodes, zones);
        Self {
            lab,
            insight: Insight::new(),
            latest: BTreeMap::new(),
            seldom: None,
            keeps_trying: false,
            expires: None,
        }
    }

    /// Returns the report after this many seconds, in which `state` is the state of each check on each
    /// host.
    fn watch(
        &mut self,
        seconds: u64,
        checks: &[&str],
        state: impl Fn(usize, &str) -> CheckState,
    ) -> Assessment {
        let mut report = None;
        for _ in 0..seconds {
            let now = self.lab.now();
            for host in 0..self.lab.nodes {
                let result = |text: &&str| {
                    let check: ServiceCheck = text.parse().unwrap();
                    let before = self.latest.get(&(host, check.clone()));
                    let is_seldom = self.seldom.is_some_and(|seldom| text.starts_with(seldom));
                    let is_turn = (self.lab.seconds + host as u64).is_multiple_of(10);
                    if let Some(before) = before.filter(|_| is_seldom && !is_turn) {
                        return before.clone();
                    }
                    let state = state(host, text);
                    let same = before.filter(|before| before.state == state);
                    let has_failed = before
                        .is_some_and(|before| before.state.is_failed() || before.has_recovered);
                    let result = CheckResult {
                        check: check.clone(),
                        state,
                        since: same.map_or(now.time, |before| before.since),
                        at: now.time,
                        status: None,
                        expires: self.expires.filter(|_| state == WORKS),
                        has_recovered: has_failed && !state.is_failed(),
                    };
                    self.latest.insert((host, check), result.clone());
                    result
                };
                let results: Vec<_> = checks.iter().map(result).collect();
                let is_measured = |result: &CheckResult| {
                    self.keeps_trying || result.state != CheckState::Unmeasured
                };
                let (results, others): (Vec<_>, Vec<_>) =
                    results.into_iter().partition(is_measured);
                let others = others.iter().map(|result| result.check.id()).collect();
                self.lab.checks[host] = HostChecks { results, others };
            }
            report = Some(self.insight.assess(&self.lab.second()));
        }
        report.unwrap()
    }
}

fn only(report: &Assessment) -> &IncidentState {
    let [incident] = &report.open[..] else { panic!("{} {:#?}", report.verdict, report.open) };
    incident
}

#[test]
fn a_failing_check_is_listed_however_many_others_the_mesh_has() {
    let mut lab = Lab::new(40, 0);
    let now = lab.now().time;
    let result = |text: String, state| CheckResult {
        check: text.parse().unwrap(),
        state,
        since: now,
        at: now,
        status: None,
        expires: None,
        has_recovered: false,
    };
    for host in 0..40 {
        let ports = (0..200).map(|port| result(format!("tcp:10.1.0.{host}:{port}"), WORKS));
        lab.checks[host].results = ports.collect();
    }
    lab.checks[39].results.push(result("tcp:db.test:5432".to_owned(), TIMEOUT));
    let checks = (0..15).map(|_| lab.second().checks()).last().unwrap();
    assert_eq!(checks.len(), canary_core::limits::SERVICE_CHECKS_LISTED_MAX);
    assert!(checks.contains_key(&"tcp:db.test:5432".parse().unwrap()));
}

#[test]
fn in_a_cluster_the_check_of_dns_judges_look_ups() {
    for (check, incidents) in [("dns:kubernetes.default.svc.cluster.local", 0), ("dns:db.test", 1)]
    {
        let mut outside = Outside::new(4, 0);
        outside.lab.unresolved.insert(2, Duration::from_secs(20));
        let report = outside.watch(30, &[check], |_, _| WORKS);
        assert_eq!(report.open.len() + report.closed.len(), incidents, "{}", report.verdict);
    }
}

#[test]
fn lost_large_packets_explain_a_request_that_hangs_but_not_a_connection() {
    for (check, incidents) in
        [("api-server:10.96.0.1:443", 1), ("https://db.test/", 1), ("tcp:db.test:1", 2)]
    {
        let mut outside = Outside::new(6, 0);
        outside.watch(5, &[check], |_, _| WORKS);
        for (source, target) in (0..5).flat_map(|other| [(other, 5), (5, other)]) {
            outside.lab.failing.insert((source, target, Failure::Timeout));
            outside.lab.notes.insert((source, target), FailureDetail::LargeLost(Some(1400)));
        }
        let report = outside.watch(60, &[check], |host, _| if host == 5 { TIMEOUT } else { WORKS });
        assert_eq!(report.open.len(), incidents, "{check}: {}", report.verdict);
    }
}

#[test]
fn the_hosts_for_which_a_service_fails_show_where_the_fault_is() {
    const SERVER: &str = "name-server:10.0.0.2";
    const HEAD: &str = "Queries to the DNS server 10.0.0.2 have been timing out from";
    const CHECK_PATH: &str = "Check the firewalls and routes between those nodes and the service.";
    type Fails = fn(usize) -> bool;
    let table: [(Fails, &str, &str, &str); 4] = [
        (|_| true, "all 6 nodes", "Check that the service and its host are up.", SERVER),
        (|host| host >= 3, "zone 1 (3 nodes), but nowhere else,", CHECK_PATH, "zone=1"),
        (
            |host| host == 4,
            "host-0004, but no other node,",
            "Check the firewall, routes and DNS on host-0004.",
            "host-0004",
        ),
        (
            |host| host % 2 == 0,
            "3 of 6 nodes (host-0000, host-0002 and host-0004)",
            CHECK_PATH,
            SERVER,
        ),
    ];
    for (fails, nodes, tail, culprit) in table {
        let mut outside = Outside::new(6, 2);
        let report = outside.watch(20, &[SERVER], |_, _| WORKS);
        assert!(report.is_green, "{}", report.verdict);
        let report =
            outside.watch(12, &[SERVER], |host, _| if fails(host) { TIMEOUT } else { WORKS });
        let incident = only(&report);
        let verdict = &report.verdict;
        let head = format!("{HEAD} {nodes} since");
        assert!(verdict.starts_with(&head) && verdict.ends_with(tail), "{verdict}");
        assert_eq!(incident.culprit.to_string(), culprit);
        assert_eq!((incident.kind, incident.kind_name()), (Kind::CheckFailed, "check_failed"));
        let is_one = matches!(incident.culprit, Culprit::Node(_));
        assert_eq!(incident.severity == Severity::Warning, is_one);
        // The hosts notice the end one after the other.
        for ended in 1..=6 {
            let state = |host, _: &str| if host >= ended && fails(host) { TIMEOUT } else { WORKS };
            let report = outside.watch(1, &[SERVER], state);
            assert!(report.open.len() <= 1, "{:#?}", report.open);
        }
        let report = outside.watch(15, &[SERVER], |_, _| WORKS);
        assert!(report.is_green && report.closed.len() == 1, "{:#?}", report.closed);
    }
}

#[test]
fn what_follows_from_a_failure_opens_no_incident_of_its_own() {
    let no_name = CheckState::Failed(Failure::Dns);
    let checks =
        ["gateway:10.0.0.1", "name-server:10.0.0.2", "dns:db.example", "tcp:db.example:5432"];
    let mut outside = Outside::new(4, 0);
    outside.watch(10, &checks, |_, _| WORKS);
    // The bots use their last addresses, and one target cannot be found.
    outside.lab.unresolved = (0..4).map(|host| (host, Duration::from_secs(3))).collect();
    let state = |_, text: &str| match text {
        "gateway:10.0.0.1" => WORKS,
        "name-server:10.0.0.2" | "dns:db.example" => TIMEOUT,
        _ => no_name,
    };
    let report = outside.watch(30, &checks, state);
    let head = "Queries to the DNS server 10.0.0.2";
    assert!(only(&report).text.summary.starts_with(head), "{}", report.verdict);
    let mut snapshot = outside.lab.second();
    let target: canary_core::Target = "seed.example:8081".parse().unwrap();
    snapshot.targets.push((target.clone(), false));
    let since = snapshot.now.time.back(Duration::from_secs(90));
    let failure = Some(Failure::Dns);
    snapshot.join_failures.push(JoinFailure { target, failure, since });
    assert_eq!(outside.insight.assess(&snapshot).open.len(), 1);
    // The name server has failed before the gateway, so its incident stays.
    let report = outside.watch(60, &checks, |_, _| TIMEOUT);
    let mut summaries: Vec<_> =
        report.open.iter().map(|open| open.text.summary.split(" 10.").next().unwrap()).collect();
    summaries.sort_unstable();
    assert_eq!(summaries, ["Probes to the gateway", "Queries to the DNS server"]);

    // If the gateway is the cause, everything behind it fails as well.
    let mut outside = Outside::new(4, 0);
    outside.watch(10, &checks, |_, _| WORKS);
    let report = outside.watch(40, &checks, |_, _| TIMEOUT);
    let head = "Probes to the gateway 10.0.0.1";
    assert!(only(&report).text.summary.starts_with(head), "{}", report.verdict);
}

#[test]
fn a_cut_names_the_dead_gateway_of_one_side() {
    let mut outside = Outside::new(9, 3);
    let checks = ["gateway:10.0.0.1"];
    outside.watch(10, &checks, |_, _| WORKS);
    let pairs = (0..3).flat_map(|one| (3..9).flat_map(move |other| [(one, other), (other, one)]));
    outside.lab.failing.extend(pairs.map(|(from, to)| (from, to, Failure::Timeout)));
    let report = outside.watch(30, &checks, |host, _| if host < 3 { TIMEOUT } else { WORKS });
    let [incident] = &report.open[..] else { panic!("{:?}", report.open) };
    assert_eq!(incident.kind, Kind::Partition);
    assert!(incident.text.summary.contains("The gateway 10.0.0.1"), "{}", incident.text.summary);
}

#[test]
fn a_host_that_starts_during_a_fault_does_not_end_the_incident() {
    let check = ["tcp:10.0.0.9:5432"];
    let mut outside = Outside::new(5, 0);
    outside.seldom = Some("tcp");
    let state = |works| {
        move |host, _: &str| match host {
            4 => works,
            _ => TIMEOUT,
        }
    };
    outside.watch(40, &check, state(CheckState::Unmeasured));
    for _ in 0..25 {
        let report = outside.watch(1, &check, state(WORKS));
        assert!(only(&report).text.summary.contains("4 "), "{}", report.verdict);
    }
}

#[test]
fn a_service_that_is_measured_before_its_name_server_opens_no_incident() {
    let checks = ["name-server:10.0.0.2", "dns:db.example", "tcp:db.example:5432"];
    let mut outside = Outside::new(4, 0);
    outside.seldom = Some("name-server");
    outside.watch(30, &checks, |_, _| WORKS);
    let no_name = CheckState::Failed(Failure::Dns);
    let state = |_, text: &str| if text.starts_with("tcp") { no_name } else { TIMEOUT };
    for _ in 0..40 {
        for incident in &outside.watch(1, &checks, state).open {
            assert!(
                incident.text.summary.starts_with("Queries to the DNS server"),
                "{}",
                incident.text.summary
            );
        }
    }
    only(&outside.watch(1, &checks, state));
}

#[test]
fn a_dead_name_server_hides_no_other_fault_while_the_next_one_works() {
    let checks = [
        "name-server:10.0.0.2",
        "name-server:10.0.0.3",
        "dns:gone.example",
        "tcp:gone.example:80",
        "tcp:db.example:5432",
    ];
    let mut outside = Outside::new(4, 0);
    outside.watch(10, &checks, |_, _| WORKS);
    let state = |_, text: &str| match text {
        "name-server:10.0.0.2" => TIMEOUT,
        "name-server:10.0.0.3" => WORKS,
        _ => CheckState::Failed(Failure::Dns),
    };
    let report = outside.watch(20, &checks, state);
    let mut heads: Vec<_> =
        report.open.iter().map(|incident| incident.culprit.to_string()).collect();
    heads.sort();
    // The look-up explains the service with the same name.
    assert_eq!(heads, ["dns:gone.example", "name-server:10.0.0.2", "tcp:db.example:5432"]);
    let state = |_, text: &str| match text {
        text if text.starts_with("name-server") => TIMEOUT,
        _ => CheckState::Failed(Failure::Dns),
    };
    let report = outside.watch(30, &checks, state);
    assert!(
        only(&report).text.summary.starts_with("Queries to the DNS servers"),
        "{}",
        report.verdict
    );
}

#[test]
fn several_services_that_fail_for_one_host_are_one_incident() {
    let checks = ["tcp:db.example:5432", "https://pay.example/", "closed:old.example:23"];
    let mut outside = Outside::new(5, 0);
    outside.watch(10, &checks, |_, _| WORKS);
    let fails = |host, text: &str| {
        if host == 2 && !text.starts_with("closed") { TIMEOUT } else { WORKS }
    };
    let report = outside.watch(12, &checks, fails);
    let incident = only(&report);
    let head = "Checks of https://pay.example/ and db.example:5432 have been timing out from \
                host-0002, but no other node, since";
    assert!(incident.text.summary.starts_with(head), "{}", incident.text.summary);
    assert_eq!(
        incident.text.evidence[1],
        "tcp:db.example:5432 is failing from 1 of 5 nodes: timeout"
    );
}

#[test]
fn a_service_fails_for_a_host_that_is_cut_off_without_another_incident() {
    let check = ["tcp:db.example:5432"];
    let mut outside = Outside::new(5, 0);
    outside.watch(10, &check, |_, _| WORKS);
    for other in [0, 1, 2, 4] {
        outside.lab.failing.insert((3, other, Failure::Timeout));
    }
    outside.watch(6, &check, |_, _| WORKS);
    let report = outside.watch(30, &check, |host, _| if host == 3 { TIMEOUT } else { WORKS });
    assert_eq!(only(&report).kind, Kind::OutboundBroken);
}

#[test]
fn a_fault_is_stated_only_after_the_other_hosts_have_measured_the_service() {
    let check = ["tcp:db.example:5432"];
    let mut outside = Outside::new(5, 0);
    outside.watch(10, &check, |_, _| WORKS);
    let first = |host, _: &str| if host == 1 { TIMEOUT } else { CheckState::Unmeasured };
    assert!(outside.watch(15, &check, first).open.is_empty());
    let report = outside.watch(10, &check, |_, _| TIMEOUT);
    assert!(only(&report).text.summary.contains("from all 5 nodes"), "{}", report.verdict);
}

#[test]
fn a_certificate_that_expires_soon_is_reported() {
    let mut outside = Outside::new(3, 0);
    let check: ServiceCheck = "https://pay.example/".parse().unwrap();
    let expires = |lab: &Lab, days: u64| {
        Some(Wall::from_unix_millis(lab.now().wall.unix_millis() + days * 24 * 3_600_000))
    };
    for (days, expected) in [(20, 0), (5, 1)] {
        let mut report = None;
        for _ in 0..70 {
            let now = outside.lab.now().time;
            let (since, at, state) = (now, now, WORKS);
            let expires = expires(&outside.lab, days);
            let result = CheckResult {
                check: check.clone(),
                state,
                since,
                at,
                status: Some(200),
                expires,
                has_recovered: false,
            };
            outside.lab.checks[1] = HostChecks { results: vec![result], others: Vec::new() };
            report = Some(outside.insight.assess(&outside.lab.second()));
        }
        let report = report.unwrap();
        assert_eq!(report.open.len(), expected, "{}", report.verdict);
    }
    assert_eq!(name(1).as_str(), "host-0001");
}

#[test]
fn checks_that_fail_together_at_one_address_are_one_incident() {
    let checks = ["tcp:db.example:5432", "https://db.example/health", "https://pay.example/"];
    let mut outside = Outside::new(5, 0);
    outside.watch(10, &checks, |_, _| WORKS);
    let report =
        outside.watch(20, &checks, |_, text| if text.contains("db.") { TIMEOUT } else { WORKS });
    assert!(only(&report).text.summary.contains("from all 5 nodes"), "{}", report.verdict);
}

#[test]
fn a_check_that_crosses_a_lossy_link_is_evidence_of_it() {
    let check = ["tcp:db.example:5432"];
    let mut outside = Outside::new(5, 0);
    outside.watch(10, &check, |_, _| WORKS);
    outside.lab.lossy.extend([0, 1, 2, 4].into_iter().flat_map(|other| [(3, other), (other, 3)]));
    outside.watch(20, &check, |_, _| WORKS);
    let report = outside.watch(20, &check, |host, _| if host == 3 { TIMEOUT } else { WORKS });
    let evidence = &only(&report).text.evidence;
    let crossing = "tcp:db.example:5432 is also failing from 1 node".to_owned();
    assert!(evidence.contains(&crossing), "{evidence:?}");
    // The host does not measure the service again until long after the repair.
    outside.lab.lossy.clear();
    for _ in 0..60 {
        let report = outside.insight.assess(&outside.lab.second());
        assert!(report.open.iter().all(|open| open.kind == Kind::NodeLossy), "{}", report.verdict);
    }
}

#[test]
fn a_service_that_fails_for_one_host_after_the_other_is_one_incident() {
    let check = ["https://pay.example/"];
    let mut outside = Outside::new(8, 2);
    outside.seldom = Some("https");
    outside.watch(20, &check, |_, _| WORKS);
    let mut ids = BTreeSet::new();
    for turn in 0..30_u64 {
        let fails = |host: usize| {
            (stable_hash([turn as u8, host as u8].into_iter()) >> 20).is_multiple_of(4)
        };
        let report = outside.watch(10, &check, |host, _| if fails(host) { TIMEOUT } else { WORKS });
        ids.extend(
            report
                .events
                .iter()
                .map(|event| (event.incident.id, event.incident.culprit.to_string())),
        );
    }
    let culprits: Vec<_> = ids.into_iter().map(|(_, culprit)| culprit).collect();
    assert_eq!(culprits, check);
}

#[test]
fn only_a_good_result_ends_an_incident_and_no_result_at_all_is_one() {
    const URL: &[&str] = &["http://pay/"];
    let mut outside = Outside { keeps_trying: true, ..Outside::new(4, 1) };
    outside.watch(20, URL, |_, _| WORKS);
    let failed = only(&outside.watch(20, URL, |_, _| TIMEOUT)).clone();
    // The results become too old one after the other.
    for gone in 0..10 {
        let state = |host, _: &str| if host <= gone { CheckState::Unmeasured } else { TIMEOUT };
        let report = outside.watch(20, URL, state);
        assert_eq!((&only(&report).text.summary, report.closed.len()), (&failed.text.summary, 0));
    }
    assert_eq!(outside.watch(60, URL, |_, _| WORKS).open, []);
    assert_eq!(outside.watch(50, URL, |_, _| CheckState::Unmeasured).open, []);
    let report = outside.watch(40, URL, |_, _| CheckState::Unmeasured);
    assert!(only(&report).text.summary.starts_with("No node has been able to check http://pay/"));
    assert_eq!(outside.watch(90, URL, |_, _| WORKS).open, []);
}

#[test]
fn the_warning_about_a_certificate_lasts_while_its_service_is_down() {
    const URL: &[&str] = &["https://pay/"];
    let mut outside = Outside::new(3, 1);
    let soon = outside.lab.now().wall.unix_millis() + 5 * 86_400_000;
    outside.expires = Some(Wall::from_unix_millis(soon));
    let warns =
        |report: Assessment| report.open.iter().any(|one| one.kind == Kind::CertificateExpiring);
    assert!(warns(outside.watch(120, URL, |_, _| WORKS)));
    assert!(warns(outside.watch(120, URL, |_, _| TIMEOUT)));
    outside.expires = None;
    assert!(!warns(outside.watch(120, URL, |_, _| WORKS)));
}

#[test]
fn a_server_that_answers_with_errors_at_times_is_one_lasting_incident() {
    const ERROR: CheckState = CheckState::Failed(Failure::Protocol);
    let all = ["http://pay/a", "http://pay/b", "http://pay/c", "http://pay/d"];
    for (seed, hosts, checks) in (0..12).map(|seed| (seed, 3 + seed % 3, &all[..=seed % 4])) {
        let mut outside = Outside { seldom: Some("http"), ..Outside::new(hosts, 0) };
        outside.watch(20, checks, |_, _| WORKS);
        for second in 0..200 {
            let state = |host, text: &str| {
                let drawn = stable_hash(format!("{second} {host} {text} {seed} drawn").bytes());
                if (drawn >> 20).is_multiple_of(3) { ERROR } else { WORKS }
            };
            let report = outside.watch(1, checks, state);
            for advice in report.open.iter().map(|open| &open.text.advice) {
                let blames_nodes = advice.contains("host-") || advice.contains("those nodes");
                assert!(!blames_nodes, "{seed}: {advice}");
            }
            assert!(second < 120 || report.open.len() == 1, "{seed}, {second}: {}", report.verdict);
        }
        assert_eq!(outside.watch(180, checks, |_, _| WORKS).open, []);
        // A host is blamed if it keeps failing while the others keep working.
        let report = outside.watch(90, checks, |host, _| if host == 1 { ERROR } else { WORKS });
        assert_eq!(only(&report).culprit, Culprit::Node(name(1)));
    }
}

#[test]
fn a_server_that_failed_at_times_and_then_refuses_one_host_blames_that_host() {
    const CHECK: &str = "http://db.test/";
    const ERROR: CheckState = CheckState::Failed(Failure::Protocol);
    for pause in [0, 70] {
        let mut outside = Outside::new(5, 0);
        outside.seldom = Some("http");
        outside.watch(10, &[CHECK], |_, _| WORKS);
        for turn in 0..10 {
            outside.watch(
                10,
                &[CHECK],
                |host, _| if (host + turn) % 2 == 0 { ERROR } else { WORKS },
            );
        }
        let report = outside.watch(pause + 1, &[CHECK], |_, _| WORKS);
        assert_eq!(
            (report.open.len(), report.closed.len()),
            if pause > 0 { (0, 1) } else { (1, 0) }
        );
        let report = outside.watch(80, &[CHECK], |host, _| if host == 2 { ERROR } else { WORKS });
        assert_eq!(only(&report).culprit, Culprit::Node(name(2)), "{pause}");
        assert!(report.closed.iter().all(|incident| incident.reopened == 0), "{pause}");
        outside.watch(300, &[CHECK], |host, _| if host == 2 { ERROR } else { WORKS });
        outside.watch(10, &[CHECK], |host, _| if host == 2 || host == 3 { ERROR } else { WORKS });
        let report = outside.watch(20, &[CHECK], |host, _| if host == 2 { ERROR } else { WORKS });
        assert_eq!(only(&report).reopened, 0);
        assert_eq!(
            only(&report).culprit,
            Culprit::Node(name(2)),
            "after one error of another host"
        );
    }
}

#[test]
fn a_fault_of_one_host_does_not_hide_that_the_service_fails_for_more() {
    const CHECK: &str = "tcp:db.test:1";
    for failing in [2, 5] {
        let mut outside = Outside { seldom: Some("tcp"), ..Outside::new(5, 0) };
        outside.watch(10, &[CHECK], |_, _| WORKS);
        let report =
            outside.watch(120, &[CHECK], |host, _| if host == 0 { TIMEOUT } else { WORKS });
        assert_eq!(only(&report).culprit, Culprit::Node(name(0)));
        let report =
            outside.watch(45, &[CHECK], |host, _| if host < failing { TIMEOUT } else { WORKS });
        assert!(matches!(only(&report).culprit, Culprit::Target(_)), "{}", report.verdict);
        assert!(report.closed[0].is_replaced, "{:?}", report.closed);
        assert_eq!(outside.watch(40, &[CHECK], |_, _| WORKS).open, []);
    }
}

#[test]
fn a_steady_outage_is_not_remembered_as_intermittent_because_its_repair_was_uneven() {
    const CHECK: &str = "http://web.test/";
    const ERROR: CheckState = CheckState::Failed(Failure::Protocol);
    let mut outside = Outside::new(6, 0);
    outside.watch(10, &[CHECK], |_, _| WORKS);
    outside.watch(120, &[CHECK], |_, _| ERROR);
    let mut seemed_intermittent = false;
    for turn in 0..20 {
        let fails = |host: usize| (host + turn).is_multiple_of(2);
        let report = outside.watch(2, &[CHECK], |host, _| if fails(host) { ERROR } else { WORKS });
        seemed_intermittent |= report.open[0].headline(Tense::Present).contains("intermittently");
    }
    assert!(seemed_intermittent);
    let report = outside.watch(240, &[CHECK], |_, _| WORKS);
    let headline = report.closed[0].headline(Tense::Past);
    assert!(headline.ends_with("was failing"), "{headline}");
}

#[test]
fn a_service_that_fails_at_times_for_some_hosts_only_blames_these_hosts_once() {
    const CHECK: &str = "tcp:db.test:1";
    for (hosts, culprit) in [(4..5, "host-0004"), (8..12, "zone=2")] {
        let mut outside = Outside { seldom: Some("tcp"), ..Outside::new(12, 3) };
        let mut report = outside.watch(10, &[CHECK], |_, _| WORKS);
        for turn in 0..30 {
            let fails = |host| hosts.contains(&host) && (host + turn) % 3 == 0;
            report =
                outside.watch(10, &[CHECK], |host, _| if fails(host) { TIMEOUT } else { WORKS });
        }
        assert_eq!((only(&report).culprit.to_string(), report.events.len()), (culprit.into(), 1));
        assert!(report.verdict.contains("failing intermittently from"), "{}", report.verdict);
        assert_eq!(outside.watch(240, &[CHECK], |_, _| WORKS).open, []);
    }
}

#[test]
fn a_service_that_is_repaired_for_some_hosts_stays_an_incident_of_the_others() {
    const CHECK: &str = "tcp:db.test:1";
    let mut outside = Outside { seldom: Some("tcp"), ..Outside::new(6, 2) };
    outside.watch(10, &[CHECK], |_, _| WORKS);
    let mut report = outside.watch(60, &[CHECK], |_, _| TIMEOUT);
    for _ in 0..60 {
        report = outside.watch(1, &[CHECK], |host, _| if host < 3 { WORKS } else { TIMEOUT });
        assert!(report.closed.iter().all(|incident| incident.is_replaced), "{:?}", report.closed);
    }
    assert_eq!(only(&report).culprit.to_string(), "zone=1");
}

#[test]
fn a_cut_that_drops_packets_does_not_explain_a_service_that_refuses() {
    let mut outside = Outside::new(6, 0);
    outside.watch(5, &["tcp:db.test:1"], |_, _| WORKS);
    for (a, b) in (0..4).flat_map(|host| [(host, 4), (host, 5)]) {
        outside.lab.failing.extend([(a, b, Failure::Timeout), (b, a, Failure::Timeout)]);
    }
    let refused = CheckState::Failed(Failure::Refused);
    let report = outside.watch(60, &["tcp:db.test:1"], |host, _| {
        if host < 4 { refused } else { CheckState::Unmeasured }
    });
    assert_eq!(report.open.len(), 2, "{}", report.verdict);
}

#[test]
fn names_that_are_not_resolved_since_a_cut_are_its_evidence() {
    for (unresolved_before, incidents) in [(0, 1), (600, 2)] {
        let mut outside = Outside::new(9, 3);
        outside.watch(20, &[], |_, _| WORKS);
        (6..9).for_each(|host| outside.lab.lose(host, Failure::Timeout));
        for second in 0..60 {
            let lasting = Duration::from_secs(unresolved_before + second);
            outside.lab.unresolved = (0..6).map(|host| (host, lasting)).collect();
            let report = outside.watch(1, &[], |_, _| WORKS);
            assert!(second < 30 || report.open.len() == incidents, "{:#?}", report.open);
        }
    }
}

#[test]
fn warnings_about_a_clock_and_a_certificate_last_while_nodes_are_cut_off() {
    for (faulty, lost) in [(3, 3..4), (1, 2..6), (0, 1..6)] {
        let mut outside = Outside::new(6, 0);
        let expires = outside.lab.now().wall.unix_millis() / 1000 + 5 * 86_400;
        outside.lab.secured_of = vec![None; 6];
        outside.lab.secured_of[faulty] = Some(Secured { version: 0x0304, group: 0, expires });
        outside.lab.ahead[faulty] = 600;
        let before = outside.watch(80, &[], |_, _| WORKS).open;
        assert_eq!(before.len(), 2);
        lost.for_each(|host| outside.lab.lose(host, Failure::Timeout));
        let after = outside.watch(60, &[], |_, _| WORKS).open;
        assert!(before.iter().all(|one| after.iter().any(|open| open.id == one.id)), "{after:#?}");
    }
}

#[test]
fn the_names_of_one_dead_server_are_one_incident() {
    let names = ["http://mail/", "http://pay/", "http://shop/", "tcp:10.0.0.80:80"];
    let checks = names.map(|name| name.parse().unwrap());
    let notes = [25, 80, 80, 80].map(|last: u8| CheckNote {
        address: Some([10, 0, 0, last].into()),
        ..CheckNote::default()
    });
    let mut outside = Outside::new(3, 0);
    outside.lab.entries.insert(1, RowEntry::of_checks(checks.iter().zip(&notes)).unwrap());
    outside.watch(10, &names, |_, _| WORKS);
    let open = outside.watch(20, &names, |_, _| TIMEOUT).open;
    let culprits: BTreeSet<_> = open.iter().map(|one| one.culprit.to_string()).collect();
    assert_eq!(culprits, [names[0].to_owned(), names[1..].join(", ")].into());
}

#[test]
fn a_bot_that_reaches_nodes_but_no_pods_opens_the_incident_that_all_bots_share() {
    use canary_insight::cluster::{Entry, pod_network_id};
    for node in [WORKS, TIMEOUT] {
        let mut outside = Outside::new(4, 0);
        let entry = RowEntry::new(canary_core::Topic::Cluster, Entry::default().pack()).unwrap();
        outside.lab.entries.extend((0..4).map(|host| (host, entry.clone())));
        outside.watch(5, &[], |_, _| WORKS);
        (1..4).for_each(|host| outside.lab.lose(host, Failure::Timeout));
        // The incident stays the same when the nodes are no longer tried.
        for checks in [&["node:192.0.2.1/host-0001"][..], &[]] {
            let report = outside.watch(40, checks, |_, _| node);
            assert_eq!(only(&report).id == pod_network_id(), node == WORKS, "{}", report.verdict);
            assert!(report.closed.is_empty(), "{:?}", report.closed);
        }
    }
}
