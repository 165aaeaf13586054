//! The messages that the receiver gets, and those that a fault calls for.

use std::collections::BTreeSet;
use std::fmt;

use serde_json::Value;

use crate::mesh::{Fault, name};
use crate::support::webhook::Webhook;

pub(crate) struct Message(Value);

impl Message {
    /// The messages of the present step.
    pub(crate) fn all(receiver: &Webhook) -> Vec<Self> {
        receiver.got.lock().unwrap().iter().cloned().map(Self).collect()
    }

    /// Returns the messages of the present step, and begins the next one. Those about a lack of CPU
    /// time are true on a busy machine, and only printed.
    pub(crate) fn take(receiver: &Webhook) -> Vec<Self> {
        let mut messages: Vec<_> = receiver.got.lock().unwrap().drain(..).map(Self).collect();
        let is_of_load = |message: &mut Self| message.incident("kind") == "observer_unreliable";
        messages.extract_if(.., is_of_load).for_each(|message| println!("note: {message}"));
        messages
    }

    fn is_end(&self) -> bool {
        self.0["event"] == "incident_closed"
    }

    fn incident(&self, field: &str) -> &str {
        self.0["incident"][field].as_str().unwrap_or_default()
    }
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (id, kind) = (self.incident("id"), self.incident("kind"));
        write!(f, "{id} {kind} from {}: {}", self.0["node"], self.0["text"])
    }
}

/// The one alert that a fault calls for.
pub(crate) struct Expected {
    kinds: &'static [&'static str],
    /// Parts of the JSON of the culprit.
    culprit: Vec<String>,
    /// Each side of a partition sends an alert, with an id of its own.
    senders_max: usize,
}

impl Expected {
    pub(crate) fn of(fault: Fault) -> Self {
        let (kinds, culprit): (&[_], _) = match fault {
            Fault::Crash(host) => (&["bot_down"], vec![name(host)]),
            Fault::Freeze(host) => (&["bot_down", "node_unreachable"], vec![name(host)]),
            Fault::Link(host) => (&["node_unreachable"], vec![name(host)]),
            Fault::Path(from, to) => (&["path_failing"], vec![name(from), name(to)]),
            Fault::Zone => (&["partition"], vec!["zone=c".to_owned()]),
            Fault::Service => (&["check_failed"], vec!["/health".to_owned()]),
        };
        let senders_max = if matches!(fault, Fault::Zone) { 2 } else { 1 };
        Self { kinds, culprit, senders_max }
    }

    fn matches(&self, message: &Message) -> bool {
        let culprit = message.0["incident"]["culprit"].to_string();
        self.kinds.contains(&message.incident("kind"))
            && self.culprit.iter().all(|part| culprit.contains(part))
    }

    pub(crate) fn is_ended_by(&self, message: &Message) -> bool {
        self.matches(message) && message.is_end()
    }

    /// Whether an alert about the fault has no end.
    pub(crate) fn is_open(&self, messages: &[Message]) -> bool {
        let mut open = BTreeSet::new();
        for message in messages.iter().filter(|message| self.matches(message)) {
            if message.is_end() {
                open.remove(message.incident("id"));
            } else {
                open.insert(message.incident("id"));
            }
        }
        !open.is_empty()
    }

    /// Whether a message is about something else, comes too often, or has no end.
    pub(crate) fn has_surplus(&self, messages: &[Message]) -> bool {
        let ids = BTreeSet::from_iter(messages.iter().map(|message| message.incident("id")));
        if ids.len() > self.senders_max || self.is_open(messages) {
            return true;
        }
        let mut sent = BTreeSet::new();
        messages.iter().any(|message| {
            // A warning that becomes critical is sent again.
            let severity = message.incident("severity");
            let is_new = |copy| sent.insert((message.is_end(), severity, copy));
            !(self.matches(message) && (0..self.senders_max).any(is_new))
        })
    }
}
