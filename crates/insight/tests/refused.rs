//! Tests reports about refused hosts, expired certificates, and a bot that reaches no other node.

use std::time::Duration;

use crate::support::{Lab, name, watch};
use canary_core::{
    Client, Failure, JoinFailure, RefusedFor, RefusedHost, Secured, Snapshot, Status, Target, Wall,
};
use canary_insight::{Assessment, IncidentState, Insight, Kind, Severity};

fn refused(lab: &Lab, address: &str, why: RefusedFor, node: Option<usize>) -> RefusedHost {
    RefusedHost {
        client: Client::of(address.parse().unwrap()),
        is_proxy: false,
        why,
        since: lab.now().time,
        node: node.map(name),
    }
}

fn only(report: &Assessment) -> &IncidentState {
    let [incident] = &report.open[..] else { panic!("{} {:#?}", report.verdict, report.open) };
    incident
}

#[test]
fn a_host_that_left_and_is_refused_is_one_critical_incident_for_all_until_it_is_back() {
    let (mut lab, mut insight) = (Lab::new(5, 0), Insight::new());
    watch(&mut lab, &mut insight, 5);
    (lab.status[3], lab.changed[3]) = (Status::Left, Some(5));
    assert_eq!(
        watch(&mut lab, &mut insight, 5).verdict,
        "All 4 nodes can reach each other. host-0003 left in the last hour."
    );
    // Two nodes refuse the host, and only one of them can map the address to a name.
    lab.refused[1] = vec![refused(&lab, "10.66.1.12", RefusedFor::TokenWrong, Some(3))];
    lab.refused[2] = vec![refused(&lab, "10.66.1.12", RefusedFor::TokenWrong, None)];
    let report = watch(&mut lab, &mut insight, 2);
    let incident = only(&report);
    assert_eq!(incident.kind, Kind::NodeRefused);
    assert_eq!(incident.severity, Severity::Critical);
    assert_eq!(
        report.verdict,
        "host-0003 left at 22:13:25 UTC, and a host at 10.66.1.12 has been unable to join the \
         mesh since 22:13:30 UTC. Its mesh token is wrong. Give it the same mesh token as the \
         other nodes."
    );
    assert!(
        incident.text.evidence[0].contains("host-0001 and host-0002"),
        "{:?}",
        incident.text.evidence
    );
    let id = incident.id;
    // Another bot that never had this host as a member gives the incident the same id.
    let mut other = Insight::new();
    assert_eq!(only(&watch(&mut lab, &mut other, 1)).id, id);
    // The host is a member again before the others publish that they no longer refuse it.
    lab.status[3] = Status::Alive;
    assert!(watch(&mut lab, &mut insight, 15).open.is_empty());
}

#[test]
fn a_refused_host_that_stops_asking_stays_an_incident_until_it_is_admitted() {
    let (mut lab, mut insight) = (Lab::new(5, 0), Insight::new());
    watch(&mut lab, &mut insight, 5);
    (lab.status[3], lab.changed[3]) = (Status::Left, Some(5));
    lab.refused[1] = vec![refused(&lab, "10.66.1.12", RefusedFor::TokenWrong, Some(3))];
    let id = only(&watch(&mut lab, &mut insight, 10)).id;
    lab.refused[1].clear();
    let report = watch(&mut lab, &mut insight, 600);
    assert_eq!(only(&report).id, id);
    assert!(format!("{:?}", only(&report)).contains("stopped trying"), "{:?}", only(&report));
    lab.status[3] = Status::Alive;
    assert!(watch(&mut lab, &mut insight, 15).open.is_empty());
}

#[test]
fn the_reason_says_what_to_do_and_a_stranger_is_a_warning() {
    let expired = RefusedFor::CertificateExpired(Wall::from_unix_millis(1_699_990_000_000));
    // A peer can send any time.
    let never = RefusedFor::CertificateExpired(Wall::from_unix_millis(u64::MAX));
    let table = [
        (RefusedFor::TokenMissing, "It has no mesh token"),
        (RefusedFor::TokenWrong, "Its mesh token is wrong"),
        (expired, "Its certificate expired at 19:26:40 UTC. Renew it"),
        (never, "Its certificate expired at 9999-12-31 23:59:59 UTC"),
        (RefusedFor::CertificateEarly, "Check the clocks"),
        (RefusedFor::AuthorityUnknown, "Compare --ca-cert-path"),
        (RefusedFor::Impostor, "is for a different host"),
        (RefusedFor::OtherMesh, "Compare --mesh-name"),
        (RefusedFor::Unreachable, "Open its mesh port"),
        (canary_core::name_taken(&name(2)), "The name host-0002 is already used by the node at "),
        (RefusedFor::Other, "a newer version"),
    ];
    for (why, expected) in table {
        let (mut lab, mut insight) = (Lab::new(3, 0), Insight::new());
        lab.refused[1] = vec![refused(&lab, "2001:db8::7", why, None)];
        let report = watch(&mut lab, &mut insight, 2);
        let incident = only(&report);
        assert_eq!(incident.severity, Severity::Warning);
        let summary = &incident.text.summary;
        let head = "A host at 2001:db8::/64 has been unable to join the mesh since";
        assert!(summary.starts_with(head), "{summary}");
        assert!(summary.contains(expected), "{summary}");
    }
}

#[test]
fn a_refused_proxy_is_reported_as_a_client_behind_it() {
    let (mut lab, mut insight) = (Lab::new(3, 0), Insight::new());
    let host = refused(&lab, "10.0.0.5", RefusedFor::TokenWrong, None);
    lab.refused[1] = vec![RefusedHost { is_proxy: true, ..host }];
    let report = watch(&mut lab, &mut insight, 2);
    assert!(report.verdict.starts_with("A client behind the proxy 10.0.0.5 has been unable"));
}

#[test]
fn a_dead_host_that_is_refused_is_not_blamed_twice() {
    let (mut lab, mut insight) = (Lab::new(5, 0), Insight::new());
    watch(&mut lab, &mut insight, 5);
    lab.lose(3, Failure::Auth);
    let report = watch(&mut lab, &mut insight, 10);
    assert_eq!(only(&report).kind, Kind::InboundBroken);
    lab.refused[1] = vec![refused(&lab, "10.66.1.12", RefusedFor::TokenWrong, Some(3))];
    for _ in 0..30 {
        let report = watch(&mut lab, &mut insight, 1);
        let [first, ..] = &report.open[..] else { panic!("{}", report.verdict) };
        assert_eq!(first.kind, Kind::NodeRefused, "{}", report.verdict);
    }
    let report = watch(&mut lab, &mut insight, 1);
    assert_eq!(only(&report).pairs.targets, [name(3)]);
    assert!(report.verdict.contains("went down at"), "{}", report.verdict);
}

#[test]
fn an_expired_certificate_explains_the_failed_connections_of_its_node() {
    let (mut lab, mut insight) = (Lab::new(5, 0), Insight::new());
    let secured = |expires| Secured { version: 0x0304, group: 0, expires };
    let expires = lab.now().wall.unix_millis() / 1000 + 20;
    // The certificates of the others are valid for a long time. Only the third host publishes this
    // one.
    lab.secured_of = vec![None; 5];
    lab.secured_of[3] = Some(secured(expires));
    assert!(watch(&mut lab, &mut insight, 20).open.is_empty());
    for other in [0, 1, 2, 4] {
        lab.failing.extend([(other, 3, Failure::Tls), (3, other, Failure::Tls)]);
    }
    let report = watch(&mut lab, &mut insight, 12);
    let incident = only(&report);
    assert_eq!(incident.severity, Severity::Critical);
    // Critical alerts ask for the kind.
    assert_eq!((incident.kind_name(), incident.kind), ("inbound_broken", Kind::CertificateExpired));
    assert!(
        report.verdict.starts_with("The certificate for host-0003 has expired"),
        "{}",
        report.verdict
    );
    // The last connections of the host end, and it becomes silent.
    lab.status[3] = Status::Dead;
    for _ in 0..60 {
        let report = watch(&mut lab, &mut insight, 1);
        assert!(only(&report).text.summary.contains("has expired"), "{}", report.verdict);
    }
}

/// Returns the snapshot of a bot without other nodes, whose targets have failed for this many
/// seconds.
fn alone(seconds: u64, failures: &[(&str, Option<Failure>, &str)]) -> Snapshot {
    let mut lab = Lab::new(1, 0);
    lab.seconds = 100;
    let mut snapshot = lab.second();
    let target = |target: &str| target.parse::<Target>().unwrap();
    let since = snapshot.now.time.back(Duration::from_secs(seconds));
    for (at, failure, why) in failures {
        snapshot.targets.push((target(at), false));
        snapshot.join_problems.push((target(at), (*why).to_owned()));
        snapshot.join_failures.push(JoinFailure { target: target(at), failure: *failure, since });
    }
    snapshot
}

#[test]
fn a_bot_without_peers_names_the_cause_after_half_a_minute() {
    let token = "owl:8081 says that the mesh token is wrong; give both the same";
    let mesh = "it belongs to the mesh \"b\" and this bot to \"a\"";
    let none = "cannot connect to owl:8081: Connection refused";
    let late = "owl:8081 did not answer within 5s";
    let page = "owl:8081 is not a bot: it answers with a web page";
    let unknown = "the name owl does not exist";
    let table: [(&[_], &str); 7] = [
        (&[("owl:8081", Some(Failure::Auth), token)], token),
        (&[("owl:8081", None, mesh)], mesh),
        (&[("owl:8081", Some(Failure::Protocol), page)], page),
        (&[("owl:8081", Some(Failure::Dns), unknown)], unknown),
        (
            &[("jay:8081", Some(Failure::Timeout), late), ("owl:8081", Some(Failure::Auth), token)],
            token,
        ),
        (&[("owl:8081", Some(Failure::Refused), none)], "no bot is running there"),
        (
            &[
                ("jay:8081", Some(Failure::Refused), none),
                ("owl:8081", Some(Failure::Timeout), late),
            ],
            "None of its 2 join targets is responding. Either the other bots are down or haven't \
             started yet, or this host is cut off",
        ),
    ];
    for (failures, expected) in table {
        let report = Insight::new().assess(&alone(29, failures));
        assert!(report.open.is_empty(), "{}", report.verdict);
        assert!(report.verdict.starts_with("host-0000 is waiting for its first peer"));
        let report = Insight::new().assess(&alone(31, failures));
        let incident = only(&report);
        assert_eq!((incident.kind, incident.severity), (Kind::HostCutOff, Severity::Critical));
        let head = "host-0000 hasn't reached any other node since 22:14:30 UTC. ";
        assert!(report.verdict.starts_with(head), "{}", report.verdict);
        assert!(report.verdict.contains(expected), "{}", report.verdict);
    }
}

#[test]
fn a_bot_without_targets_or_with_itself_as_the_only_one_waits() {
    let mut only_itself = alone(100, &[]);
    only_itself.targets.push(("owl:8081".parse().unwrap(), true));
    for snapshot in [alone(1000, &[]), only_itself] {
        let report = Insight::new().assess(&snapshot);
        assert!(report.open.is_empty());
        let verdict = report.verdict;
        assert!(verdict.starts_with("host-0000 is waiting for its first peer"), "{verdict}");
    }
}

#[test]
fn behind_proxies_an_expiring_certificate_is_blamed_on_the_host_that_presented_it() {
    let (mut lab, mut insight) = (Lab::new(5, 0), Insight::new());
    let now = lab.now().wall.unix_millis() / 1000;
    let days = |host: usize| if host == 3 { 5 } else { 300 };
    lab.presented = (0..5).map(|host| now + days(host) * 24 * 3600).collect();
    // A bot without a certificate publishes the earliest one of its peers as its own.
    let earliest = |host: usize| lab.presented[if host == 3 { 0 } else { 3 }];
    let secured = |host| Some(Secured { version: 0x0304, group: 0, expires: earliest(host) });
    lab.secured_of = (0..5).map(secured).collect();
    let report = watch(&mut lab, &mut insight, 70);
    assert_eq!(only(&report).kind, Kind::CertificateExpiring);
    assert_eq!(only(&report).culprit.to_string(), "host-0003");
}

#[test]
fn a_join_target_that_falls_silent_with_a_node_is_no_incident_of_its_own() {
    // The new state of the node, after how many seconds, and whether the target is reported.
    for (status, after, is_reported) in [
        (Status::Dead, 0, false),
        (Status::Left, 0, false),
        (Status::Alive, 0, true),
        (Status::Dead, 100, true),
    ] {
        let (mut lab, mut insight) = (Lab::new(4, 0), Insight::new());
        watch(&mut lab, &mut insight, 5);
        let target: Target = "db.example.net:8081".parse().unwrap();
        let join = JoinFailure { target, failure: Some(Failure::Timeout), since: lab.now().time };
        let mut report = watch(&mut lab, &mut insight, 1);
        for second in 0..200 {
            if second == after {
                (lab.status[3], lab.changed[3]) = (status, Some(lab.seconds));
            }
            let mut snapshot = lab.second();
            snapshot.targets.push((join.target.clone(), false));
            snapshot.join_failures.push(join.clone());
            report = insight.assess(&snapshot);
        }
        assert_eq!(report.is_green, status == Status::Left, "{}", report.verdict);
        let has_it = report.open.iter().any(|incident| incident.kind == Kind::TargetUnanswered);
        assert_eq!(has_it, is_reported, "{status:?} after {after} s");
    }
}

#[test]
fn a_node_that_left_minutes_ago_does_not_explain_a_join_target_that_falls_silent_now() {
    let (mut lab, mut insight) = (Lab::new(4, 0), Insight::new());
    (lab.status[3], lab.changed[3]) = (Status::Left, Some(lab.seconds));
    watch(&mut lab, &mut insight, 120);
    let target: Target = "db.example.net:8081".parse().unwrap();
    let mut snapshot = lab.second();
    snapshot.targets.push((target.clone(), false));
    let since = snapshot.now.time;
    snapshot.join_failures.push(JoinFailure { target, failure: Some(Failure::Timeout), since });
    assert!(!insight.assess(&snapshot).is_green);
}
