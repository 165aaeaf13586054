//! Alerts about several incidents, for a receiver with a wait.

use std::ops::Range;

use super::*;
use crate::alerts::{AlertFilter, AlertScheduler};
use crate::types::incident::{Course, IncidentState};

/// One bot with a receiver that groups incidents.
struct Pager {
    play: Play,
    scheduler: AlertScheduler,
    /// Those of all messages.
    headlines: Vec<String>,
}

impl Pager {
    fn new(severity_min: Severity) -> Self {
        let filter = AlertFilter { severity_min, ..AlertFilter::default() };
        let mut pager = Self {
            play: Play::new(1, false),
            scheduler: AlertScheduler::new(1, filter, false),
            headlines: Vec::new(),
        };
        pager.pass(20, &[]);
        pager
    }

    /// An outage of some hosts of ten, which begins now.
    fn outage(&self, id: u64, hosts: Range<usize>) -> IncidentState {
        let targets: Vec<_> = hosts.clone().map(name).collect();
        let sources = (0..10).filter(|host| !hosts.contains(host)).map(name).collect();
        IncidentState {
            kind: Kind::NodeUnreachable,
            culprit: Culprit::from_nodes(targets.clone()),
            course: Course::Outage,
            severity: Severity::Critical,
            confidence: Confidence::High,
            pairs: Pairs { sources, targets, both_ways: true, ..Pairs::default() },
            ..IncidentState::unknown(Id(id), self.play.now().wall)
        }
    }

    /// The id and the kind of each message while these incidents are open.
    fn pass(&mut self, seconds: u64, open: &[&IncidentState]) -> Vec<(u64, MessageKind)> {
        let mut sent = Vec::new();
        for _ in 0..seconds {
            self.play.seconds += 1;
            let now = self.play.now();
            let mut assessment = report(now, &[], &[]).to_assessment();
            for incident in open {
                assessment
                    .open
                    .push(Arc::new(IncidentState { last_sign: now.wall, ..(*incident).clone() }));
            }
            for message in self.scheduler.due(&self.play.snapshot(0), &assessment) {
                self.scheduler.sent(&message, now.time);
                sent.push((message.incident.id.0, message.kind));
                self.headlines.push(message.headline);
            }
        }
        sent
    }
}

#[test]
fn hosts_that_fail_together_are_one_alert_and_the_last_one_gets_its_own() {
    let mut pager = Pager::new(Severity::Warning);
    let [first, second, third] = [1, 2, 3].map(|id| pager.outage(id, id as usize..id as usize + 1));
    assert_eq!(pager.pass(60, &[&first, &second, &third]), [(1, Opened)]);
    assert_eq!(pager.pass(60, &[&first, &third]), []);
    assert_eq!(pager.pass(60, &[&first]), [(1, Ended), (1, Opened)]);
    assert_eq!(pager.pass(60, &[]), [(1, Ended)]);
    assert_eq!(pager.headlines[0], "bot-1, bot-2, bot-3 are unreachable");
}

#[test]
fn the_end_of_an_alert_names_the_part_that_still_fails() {
    for remaining in [0, 1] {
        let mut pager = Pager::new(Severity::Warning);
        let hosts = [pager.outage(1, 0..1), pager.outage(2, 1..2)];
        pager.pass(60, &[&hosts[0], &hosts[1]]);
        assert_eq!(pager.pass(60, &[&hosts[remaining]]).len(), 2);
        let end =
            format!("bot-0 and bot-1 were unreachable (not over: bot-{remaining} is unreachable)");
        assert!(pager.headlines.contains(&end), "{:?}", pager.headlines);
    }
}

#[test]
fn a_part_that_was_repaired_long_ago_and_fails_again_gets_an_alert() {
    let mut pager = Pager::new(Severity::Warning);
    let [one, other] = [pager.outage(1, 0..3), pager.outage(2, 3..5)];
    assert_eq!(pager.pass(60, &[&one, &other]), [(1, Opened)]);
    assert_eq!(pager.pass(900, &[&one]), []);
    let again = pager.outage(2, 3..5);
    assert_eq!(pager.pass(60, &[&one, &again]), [(2, Opened)]);
}

#[test]
fn a_lasting_warning_about_all_paths_does_not_keep_a_critical_alert_open() {
    for is_older in [true, false] {
        let mut pager = Pager::new(Severity::Critical);
        let all: Vec<_> = (0..10).map(name).collect();
        let mut slow = IncidentState {
            course: Course::Impairment,
            severity: Severity::Warning,
            pairs: Pairs { sources: all.clone(), targets: all, ..Pairs::default() },
            ..pager.outage(9, 0..10)
        };
        assert_eq!(pager.pass(100, &[]), []);
        let host = pager.outage(1, 1..2);
        assert_eq!(pager.pass(60, &[&host]), [(1, Opened)]);
        if !is_older {
            slow.since = pager.play.now().wall;
        }
        assert_eq!(pager.pass(60, &[&slow]), [(1, Ended)], "{is_older}");
    }
}
