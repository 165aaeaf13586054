//! Tests alerts that group several incidents, for a receiver with a `wait`.

use std::ops::Range;

use canary_insight::Course;

use super::*;

/// One bot with a receiver that groups incidents.
struct Pager {
    play: Play,
    scheduler: AlertScheduler,
    /// The headlines of all accepted notifications.
    headlines: Vec<String>,
    /// Whether the receiver accepts notifications.
    works: bool,
}

impl Pager {
    fn new(severity_min: Severity) -> Self {
        let filter = AlertFilter { severity_min, ..AlertFilter::default() };
        let mut pager = Self {
            play: Play::new(1, false),
            scheduler: AlertScheduler::new(1, filter, false),
            headlines: Vec::new(),
            works: true,
        };
        pager.pass(20, &[]);
        pager
    }

    /// An outage of some of the ten hosts, starting now.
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

    /// Runs the bot with these incidents, and returns the id and kind of each notification.
    fn pass(&mut self, seconds: u64, incidents: &[&IncidentState]) -> Vec<(u64, MessageKind)> {
        let mut sent = Vec::new();
        for _ in 0..seconds {
            self.play.seconds += 1;
            let now = self.play.now();
            let mut assessment = report(now, &[], &[]);
            for incident in incidents {
                let last_sign = incident.closed.unwrap_or(now.wall);
                let list =
                    if incident.is_open() { &mut assessment.open } else { &mut assessment.closed };
                list.push(Arc::new(IncidentState { last_sign, ..(*incident).clone() }));
            }
            for notification in self.scheduler.due(&self.play.snapshot(0), &assessment) {
                if !self.works {
                    self.scheduler.record(&notification, Outcome::PausedUntil(now.time), now.time);
                    continue;
                }
                self.scheduler.sent(&notification, now.time);
                sent.push((notification.incident.id.0, notification.kind));
                self.headlines.push(notification.headline);
            }
        }
        sent
    }
}

#[test]
fn incidents_that_begin_together_are_one_alert_until_the_last_one_is_over() {
    let mut pager = Pager::new(Severity::Warning);
    let [first, second, third] = [1, 2, 3].map(|id| pager.outage(id, id as usize..id as usize + 1));
    assert_eq!(pager.pass(60, &[&first, &second, &third]), [(1, Opened)]);
    assert_eq!(pager.pass(60, &[&first, &third]), []);
    assert_eq!(pager.pass(60, &[&third]), []);
    assert_eq!(pager.pass(60, &[]), [(1, Ended)]);
    assert_eq!(pager.headlines[0], "bot-1, bot-2 and bot-3 are unreachable");
}

#[test]
fn a_part_that_fails_again_is_a_new_failure_only_if_it_has_recovered() {
    for (pause, expected) in [(10, &[][..]), (40, &[(2, Opened)]), (900, &[(2, Opened)])] {
        let mut pager = Pager::new(Severity::Warning);
        let [one, other] = [pager.outage(1, 0..3), pager.outage(2, 3..5)];
        assert_eq!(pager.pass(60, &[&one, &other]), [(1, Opened)]);
        assert_eq!(pager.pass(pause, &[&one]), []);
        let again = pager.outage(2, 3..5);
        assert_eq!(pager.pass(60, &[&one, &again]), expected, "{pause}");
    }
}

#[test]
fn a_new_failure_gets_another_id_if_the_id_of_its_incident_is_open() {
    let mut pager = Pager::new(Severity::Warning);
    let [one, other] = [pager.outage(1, 0..3), pager.outage(2, 3..5)];
    assert_eq!(pager.pass(60, &[&one, &other]), [(1, Opened)]);
    assert_eq!(pager.pass(60, &[&other]), []);
    let again = pager.outage(1, 0..3);
    let sent = pager.pass(60, &[&again, &other]);
    assert!(matches!(sent[..], [(id, Opened)] if id != 1), "{sent:?}");
}

#[test]
fn a_page_that_no_receiver_accepted_becomes_a_late_report() {
    let mut pager = Pager::new(Severity::Critical);
    pager.works = false;
    let outage = pager.outage(1, 1..2);
    pager.pass(60, &[&outage]);
    assert_eq!((pager.scheduler.waiting(), pager.scheduler.dropped()), (1, 0));
    pager.works = true;
    let closed = IncidentState { closed: Some(pager.play.now().wall), ..outage };
    assert_eq!(pager.pass(60, &[&closed]), [(1, Opened), (1, Ended)]);
    assert_eq!((pager.scheduler.waiting(), pager.scheduler.dropped()), (0, 0));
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
