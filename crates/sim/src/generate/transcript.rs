//! Writes down all that the diagnosis of a case says, so that two builds can be compared.

use std::collections::BTreeMap;
use std::time::Duration;

use canary_insight::{Assessment, NetworkView};

/// Every change in the assessments of one bot.
#[derive(Debug, Default)]
pub(super) struct Transcript {
    /// The latest text about each subject.
    latest: BTreeMap<String, String>,
    pub(super) lines: Vec<String>,
}

impl Transcript {
    pub(super) fn add(&mut self, NetworkView { assessment, pulse }: &NetworkView, at: Duration) {
        let Assessment { is_green, verdict, sight, coverage, events, .. } = &**assessment;
        self.write(at, "verdict".to_owned(), format!("{is_green} {verdict}"));
        self.write(at, "pairs".to_owned(), format!("{sight:?} {coverage:?}"));
        for incident in assessment.incidents() {
            self.write(at, format!("incident {}", incident.id), format!("{incident:?}"));
        }
        for event in events {
            let text = format!("{} {}", event.change.as_str(), event.incident.id);
            self.write(at, format!("event {}", event.sequence), text);
        }
        for found in &pulse.breaks {
            let text = format!("{:?} {:?} {}", found.kind, found.location, found.text);
            self.write(at, format!("break {}", found.number), text);
        }
        let facts: Vec<_> = pulse.facts.iter().map(|fact| fact.text.as_str()).collect();
        self.write(at, "facts".to_owned(), facts.join(" | "));
    }

    /// Adds a line, unless the text about this subject is unchanged.
    fn write(&mut self, at: Duration, subject: String, text: String) {
        if self.latest.get(&subject) != Some(&text) {
            self.lines.push(format!("{:4} s {subject}: {text}", at.as_secs()));
            self.latest.insert(subject, text);
        }
    }
}
