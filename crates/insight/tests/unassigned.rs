//! Tests the warning about a check that no node runs.

use std::collections::BTreeMap;
use std::sync::Arc;

use canary_alerts::Monitor;
use canary_core::reach::Side;
use canary_core::{Failure, RowEntry, Status, Topic};
use canary_insight::restarts::{Goodbye, Restarts};
use canary_insight::silences::{LENGTH_MAX, Silence};
use canary_insight::{IncidentState, Kind, Observer, Severity};

use crate::support::Lab;

/// A bot whose mesh file has a check for host 2 alone.
struct Bot {
    lab: Lab,
    monitor: Monitor,
    observer: Observer,
    restarts: Restarts,
}

impl Bot {
    fn new() -> Self {
        let (mut lab, mut monitor) = (Lab::new(4, 0), Monitor::new(&[]));
        lab.add_label(2, "role", "hub");
        let check = "tcp:10.9.0.1:80#name=payroll".parse().unwrap();
        let from = vec![Side::parse("role=hub").unwrap()];
        monitor.set_assignments(Arc::new([(from, vec![check])].into()));
        Self { lab, monitor, observer: Observer::new(Vec::new()), restarts: Restarts::default() }
    }

    fn leave(&mut self, goodbye: Option<Goodbye>) {
        self.lab.entries.extend(goodbye.and_then(Goodbye::entry).map(|entry| (2, entry)));
        self.pass(10);
        (self.lab.status[2], self.lab.changed[2]) = (Status::Left, Some(self.lab.seconds));
    }

    /// The incident about the check after this many seconds.
    fn pass(&mut self, seconds: u64) -> Option<Arc<IncidentState>> {
        let mut found = None;
        for _ in 0..seconds {
            let snapshot = self.lab.second();
            self.restarts.observe(&snapshot);
            let entry = RowEntry::new(Topic::Restarts, self.restarts.pack(snapshot.now.time));
            self.lab.entries.insert(0, entry.unwrap());
            let seen = self.monitor.observe(&mut self.observer, &snapshot, &BTreeMap::new());
            found =
                seen.main.assessment.open.iter().find(|of| of.kind == Kind::CheckFailed).cloned();
        }
        found
    }
}

#[test]
fn a_check_is_a_warning_from_a_minute_after_its_last_node_left_until_another_runs_it() {
    for goodbye in [None, Some(Goodbye::Stop)] {
        let mut bot = Bot::new();
        assert_eq!(bot.pass(120), None);
        bot.leave(goodbye);
        assert_eq!(bot.pass(55), None);
        let incident = bot.pass(20).unwrap();
        assert_eq!((incident.severity, &incident.silence), (Severity::Warning, &None));
        let summary = &incident.text.summary;
        assert!(summary.contains("payroll") && summary.contains("role=hub"), "{summary}");
        bot.lab.add_label(3, "role", "hub");
        assert_eq!(bot.pass(60), None);
    }
}

#[test]
fn a_check_is_no_warning_while_its_node_is_reported_or_expected_back() {
    let mut bot = Bot::new();
    bot.leave(Some(Goodbye::Restart));
    assert_eq!(bot.pass(600), None);
    assert_eq!(bot.pass(600), None);

    let mut bot = Bot::new();
    bot.pass(10);
    bot.lab.lose(2, Failure::Timeout);
    assert_eq!(bot.pass(300), None);
}

#[test]
fn a_check_is_no_warning_while_a_bot_of_the_last_release_would_resolve_it() {
    let mut bot = Bot::new();
    bot.lab.releases[1] = canary_core::Release::new("0.6.0");
    bot.leave(None);
    assert_eq!(bot.pass(120), None);
}

#[test]
fn the_silence_of_the_check_or_its_node_covers_the_warning() {
    for (entry, is_covered) in [("payroll", true), ("host-0002", true), ("host-0001", false)] {
        let mut bot = Bot::new();
        let (covers, from) = (vec![entry.to_owned()], bot.lab.now().time);
        let (reason, by, until) = ("work".to_owned(), "ann".to_owned(), from + LENGTH_MAX);
        let silence = Silence { id: 1, covers, reason, by, from, until, ended: None, every: None };
        bot.monitor.add_silence(silence);
        bot.leave(Some(Goodbye::Stop));
        assert_eq!(bot.pass(90).unwrap().silence.is_some(), is_covered, "{entry}");
    }
}
