//! Writes down all that the diagnosis of a case says, so that two builds can be compared.

use std::collections::BTreeMap;
use std::time::Duration;

use canary_core::Snapshot;
use canary_insight::pulse::View;
use canary_insight::{AlertPlanner, Report};

/// Every change in the reports of one bot, and the alerts that it would send alone.
#[derive(Debug)]
pub(super) struct Transcript {
    planner: AlertPlanner,
    /// The latest text about each subject.
    latest: BTreeMap<String, String>,
    pub(super) lines: Vec<String>,
}

impl Transcript {
    pub(super) fn new() -> Self {
        Self { planner: AlertPlanner::new(0, false), latest: BTreeMap::new(), lines: Vec::new() }
    }

    pub(super) fn add(&mut self, snapshot: &Snapshot, report: &Report, pulse: &View, at: Duration) {
        let Report { is_green, verdict, sight, coverage, .. } = report;
        self.write(at, "verdict".to_owned(), format!("{is_green} {verdict}"));
        self.write(at, "pairs".to_owned(), format!("{sight:?} {coverage:?}"));
        for incident in report.open.iter().chain(&report.closed) {
            self.write(at, format!("incident {}", incident.id), format!("{incident:?}"));
        }
        for event in &report.events {
            let text = format!("{} {}", event.change.as_str(), event.incident.id);
            self.write(at, format!("event {}", event.sequence), text);
        }
        for found in &pulse.breaks {
            let text = format!("{:?} {:?} {}", found.kind, found.location, found.text);
            self.write(at, format!("break {}", found.number), text);
        }
        let facts: Vec<_> = pulse.facts.iter().map(|fact| fact.text.as_str()).collect();
        self.write(at, "facts".to_owned(), facts.join(" | "));
        for message in self.planner.due(snapshot, report) {
            self.planner.sent(&message, report.now.time);
            self.lines.push(format!("{:4} s alert: {message:?}", at.as_secs()));
        }
    }

    /// Adds a line, unless the text about this subject is unchanged.
    fn write(&mut self, at: Duration, subject: String, text: String) {
        if self.latest.get(&subject) != Some(&text) {
            self.lines.push(format!("{:4} s {subject}: {text}", at.as_secs()));
            self.latest.insert(subject, text);
        }
    }
}
