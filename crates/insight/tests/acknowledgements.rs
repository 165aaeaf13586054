//! Tests what an acknowledgement covers, and when it ends.

use std::sync::Arc;

use canary_core::{CheckResult, CheckState, Failure, ServiceCheck, Snapshot, Status};
use canary_insight::silences::recoveries::Recoveries;
use canary_insight::silences::victims::Victims;
use canary_insight::silences::{LENGTH_MAX, Silence, SilenceMarker, Silences};
use canary_insight::{Assessment, Culprit, Id, IncidentState, Insight, Kind, Severity, Spread};

use crate::support::{Lab, name};

const CHECKS: [&str; 3] =
    ["tcp:10.9.0.1:80#name=db", "tcp:10.9.0.1:81#name=shop", "tcp:10.9.0.2:80#name=cache"];
const ALL: &[usize] = &[0, 1, 2, 3];

/// A check, and the hosts on which it fails.
type Failing = (&'static str, &'static [usize]);

/// One bot in a mesh of four.
struct Bot {
    lab: Lab,
    insight: Insight,
    marker: SilenceMarker,
    silences: Silences,
    recoveries: Recoveries,
    snapshot: Snapshot,
    report: Assessment,
}

impl Bot {
    fn new() -> Self {
        let (mut lab, mut insight) = (Lab::new(4, 0), Insight::new());
        let snapshot = lab.second();
        let report = insight.assess(&snapshot);
        let (marker, silences, recoveries) = Default::default();
        let mut bot = Self { lab, insight, marker, silences, recoveries, snapshot, report };
        bot.pass(30, &[]);
        bot
    }

    fn pass(&mut self, seconds: u64, failing: &[Failing]) {
        for _ in 0..seconds {
            for host in 0..self.lab.nodes {
                self.measure(host, failing);
            }
            self.snapshot = self.lab.second();
            self.report = self.insight.assess(&self.snapshot);
            self.marker.mark(&mut self.report, &self.silences.in_force(), &self.snapshot);
            self.recoveries.update(&mut self.silences, &self.report, &self.snapshot, |_| vec![]);
        }
    }

    fn measure(&mut self, host: usize, failing: &[Failing]) {
        let now = self.lab.now().time;
        let before = std::mem::take(&mut self.lab.checks[host].results);
        for (at, text) in CHECKS.into_iter().enumerate() {
            let check: ServiceCheck = text.parse().unwrap();
            let fails = failing.iter().any(|(of, on)| *of == check.title() && on.contains(&host));
            let state =
                if fails { CheckState::Failed(Failure::Refused) } else { CheckState::Ok(None) };
            let same = before.get(at).filter(|before| before.state == state);
            self.lab.checks[host].results.push(CheckResult {
                check,
                state,
                since: same.map_or(now, |before| before.since),
                at: now,
                status: None,
                expires: None,
                has_recovered: false,
            });
        }
    }

    fn silence_of(&self, incident: &IncidentState) -> Silence {
        let victims = Victims::new(&self.snapshot);
        let covers = victims.covers(victims.of_incident(incident));
        let (reason, by, from) = ("ticket".to_owned(), "ann".to_owned(), self.snapshot.now.time);
        Silence {
            id: 1,
            covers,
            reason,
            by,
            from,
            until: from + LENGTH_MAX,
            ended: None,
            every: None,
        }
    }

    fn acknowledge(&mut self) {
        let [incident] = &self.report.open[..] else { panic!("{:#?}", self.report.open) };
        let mut silence = self.silence_of(incident);
        silence.end_at_recovery();
        self.silences.add(silence);
    }

    fn has_unsilenced(&self) -> bool {
        assert!(!self.report.open.is_empty());
        self.report.open.iter().any(|incident| incident.silence.is_none())
    }
}

fn acknowledged(silences: &Silences) -> Vec<String> {
    let all = silences.in_force();
    let entries = all.iter().filter(|silence| silence.ended.is_none()).flat_map(Silence::entries);
    entries.map(|entry| entry.name.to_owned()).collect()
}

#[test]
fn an_acknowledged_check_is_only_covered_from_the_same_nodes() {
    let table: [(&[Failing], bool); 4] = [
        (&[("db", &[1])], false),
        (&[("db", &[1]), ("cache", &[1])], true),
        (&[("db", &[1, 2])], true),
        (&[("db", ALL)], true),
    ];
    for (later, alerts) in table {
        let mut bot = Bot::new();
        bot.pass(120, &[("db", &[1])]);
        bot.acknowledge();
        bot.pass(120, later);
        assert_eq!(bot.has_unsilenced(), alerts, "{later:?}");
    }
}

#[test]
fn an_acknowledged_node_is_only_covered_for_the_same_problem() {
    let bot = Bot::new();
    let incident = |kind, severity, culprit: &Culprit| IncidentState {
        kind,
        severity,
        culprit: culprit.clone(),
        ..IncidentState::unknown(Id(1), bot.snapshot.now.wall)
    };
    let node = &Culprit::Node(name(1));
    let [path, other_path] =
        &[2, 3].map(|from| Culprit::Path { source: name(from), target: name(1), both_ways: false });
    let (warning, critical) = (Severity::Warning, Severity::Critical);
    let lossy = incident(Kind::NodeLossy, warning, node);
    let lossy_path = incident(Kind::PathLossy, warning, path);
    let dead = incident(Kind::NodeUnreachable, critical, node);
    for (first, second, is_covered) in [
        (&lossy, incident(Kind::BeatsLost(Spread::Node), warning, node), true),
        (&lossy, dead.clone(), false),
        (&lossy, incident(Kind::ClockWrong, warning, node), false),
        (&lossy_path, lossy_path.clone(), true),
        (&lossy_path, incident(Kind::PathLossy, warning, other_path), false),
        (&lossy_path, lossy.clone(), false),
        (&dead, incident(Kind::BotDown, critical, node), true),
        (&incident(Kind::CertificateExpiring, critical, node), dead.clone(), false),
    ] {
        let what = format!("{:?}, then {:?} {}", first.kind, second.kind, second.culprit);
        let mut report = Assessment { open: vec![Arc::new(second)], ..bot.report.clone() };
        SilenceMarker::default().mark(&mut report, &[bot.silence_of(first)], &bot.snapshot);
        assert_eq!(report.open[0].silence.is_some(), is_covered, "{what}");
    }
}

#[test]
fn an_acknowledgement_ends_check_by_check_and_never_covers_the_next_outage() {
    let mut bot = Bot::new();
    bot.pass(60, &[("db", ALL), ("shop", ALL)]);
    bot.acknowledge();
    bot.pass(600, &[("db", ALL), ("shop", ALL)]);
    assert_eq!(bot.report.open[0].silence.as_deref(), Some("ticket (acknowledged by ann)"));

    bot.pass(20, &[("shop", ALL)]);
    assert_eq!(acknowledged(&bot.silences), ["shop"]);
    let mut restarted = Silences::default();
    restarted.restore(&bot.silences.stored(bot.snapshot.now), bot.snapshot.now);
    assert_eq!(acknowledged(&restarted), ["shop"]);

    bot.pass(60, &[("db", ALL), ("shop", ALL)]);
    assert!(bot.has_unsilenced());
    bot.pass(20, &[("db", ALL)]);
    assert!(bot.silences.all().iter().all(|silence| silence.ended.is_some()));
}

#[test]
fn an_acknowledged_host_is_covered_until_it_is_back() {
    let mut bot = Bot::new();
    bot.lab.lose(2, Failure::Timeout);
    bot.pass(60, &[]);
    bot.acknowledge();
    bot.pass(600, &[]);
    assert!(!bot.has_unsilenced());
    bot.lab.failing.clear();
    (bot.lab.status[2], bot.lab.changed[2]) = (Status::Alive, Some(bot.lab.seconds + 1));
    bot.pass(25, &[]);
    assert_eq!(acknowledged(&bot.silences), [""; 0]);
}

#[test]
fn a_bot_that_has_never_seen_the_fault_waits_before_it_ends_an_acknowledgement() {
    let mut witness = Bot::new();
    witness.lab.lose(2, Failure::Timeout);
    witness.pass(60, &[]);
    witness.acknowledge();
    let mut bot = Bot::new();
    bot.pass(60, &[("db", ALL)]);
    bot.silences = witness.silences;
    bot.pass(240, &[("db", ALL)]);
    assert_eq!(acknowledged(&bot.silences).len(), 1);
    bot.pass(180, &[("db", ALL)]);
    assert_eq!(acknowledged(&bot.silences), [""; 0]);
}

#[test]
fn a_restarted_bot_ends_the_acknowledgement_of_a_check_that_works_without_that_wait() {
    let mut witness = Bot::new();
    witness.pass(60, &[("db", ALL)]);
    witness.acknowledge();
    let mut bot = Bot::new();
    bot.pass(60, &[]);
    bot.silences = witness.silences;
    bot.pass(20, &[]);
    assert_eq!(acknowledged(&bot.silences), [""; 0]);
}
