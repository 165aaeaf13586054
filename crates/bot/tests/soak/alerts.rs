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
    /// Each side of a partition sends the alert.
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

    /// Whether the last message about the fault opens its alert.
    pub(crate) fn is_open(&self, messages: &[Message]) -> bool {
        let last = messages.iter().rfind(|message| self.matches(message));
        last.is_some_and(|message| !message.is_end())
    }

    /// Whether a message is about something else, has a second id, or comes too often.
    pub(crate) fn has_surplus(&self, messages: &[Message]) -> bool {
        let first = messages.iter().find(|message| self.matches(message));
        let id = first.map(|message| message.incident("id"));
        let mut sent = BTreeSet::new();
        messages.iter().any(|message| {
            let is_right = self.matches(message) && id == Some(message.incident("id"));
            // A warning that becomes critical is sent again.
            let severity = message.incident("severity");
            let is_new = |copy| sent.insert((message.is_end(), severity, copy));
            !(is_right && (0..self.senders_max).any(is_new))
        })
    }
}
