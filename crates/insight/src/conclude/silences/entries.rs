//! Reads and writes the entries of a silence, and the limits on each.
//!
//! On the wire and on disk, a limit is itself an entry of `covers`. A group of limits starts with
//! the severity, and applies to the entries after it:
//!
//! ```text
//! severity<=warning  problem<=check_failed  from<=duck  db  cache
//! ```
//!
//! No node, label or check can have such a name, so 0.6.0 ignores the limits that it doesn't know.

use canary_core::Record;

use super::Silence;
use crate::types::incident::{Kind, PathSymptom, Severity};

/// Covers the whole mesh.
pub const EVERYTHING: &str = "*";
const SEVERITY: &str = "severity<=";
const PROBLEM: &str = "problem<=";
const FROM: &str = "from<=";
/// The last entry of a silence that ends when its faults do.
pub(super) const UNTIL_RECOVERY: &str = "until<=recovery";
/// The problem of all faults of a node's paths, because one often turns into another.
const PATHS: &str = "paths";

/// Whether one entry of a silence covers a node.
pub fn covers_node(entry: &str, node: &Record) -> bool {
    let label = entry.split_once('=');
    let has_label = label.is_some_and(|(key, value)| node.labels.value(key) == Some(value));
    entry == EVERYTHING || entry == node.name.as_str() || has_label
}

/// What is wrong with a node or a check, and how badly.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Fault {
    /// Its severity.
    pub severity: Severity,
    /// The name of its kind, unless it's a fault of paths.
    pub problem: &'static str,
}

impl Fault {
    /// That of an incident.
    pub fn new(kind: Kind, severity: Severity) -> Self {
        match kind.symptom() {
            PathSymptom::None | PathSymptom::Unreliable if kind != Kind::NodeRefused => {
                Self { severity, problem: kind.as_str() }
            }
            _ => Self::of_paths(severity),
        }
    }

    /// A node is down, or its paths fail, lose packets or are slow.
    pub fn of_paths(severity: Severity) -> Self {
        Self { severity, problem: PATHS }
    }

    /// A check fails or is impaired.
    pub fn of_check(severity: Severity) -> Self {
        Self::new(Kind::CheckFailed, severity)
    }
}

/// One node, label or check in a silence. Only those of an acknowledgement have limits.
#[derive(Clone, Copy, Debug, Default)]
pub struct Entry<'a> {
    /// The name or label.
    pub name: &'a str,
    /// The highest severity that it covers.
    pub severity: Option<Severity>,
    /// The only [`Fault::problem`] that it covers.
    pub problem: Option<&'a str>,
    /// With their prefix.
    from: &'a [String],
}

impl<'a> Entry<'a> {
    /// The names or labels of the nodes from which it covers a fault. Empty for all nodes.
    pub fn sources(self) -> impl Iterator<Item = &'a str> {
        self.from.iter().filter_map(|limit| limit.strip_prefix(FROM))
    }

    /// Whether it covers a fault that only these nodes see. No nodes stand for all of them.
    pub fn covers(self, fault: Fault, seen_from: &[&Record]) -> bool {
        self.severity.is_none_or(|limit| fault.severity <= limit)
            && self.problem.is_none_or(|problem| problem == fault.problem)
            && (self.from.is_empty()
                || !seen_from.is_empty() && seen_from.iter().all(|node| self.has_source(node)))
    }

    pub(super) fn has_source(self, node: &Record) -> bool {
        self.from.is_empty() || self.sources().any(|source| covers_node(source, node))
    }
}

/// The entries in the `covers` of a silence, each with its position.
pub(super) fn positioned(covers: &[String]) -> impl Iterator<Item = (usize, Entry<'_>)> {
    let mut limits = Entry::default();
    covers.iter().enumerate().filter_map(move |(at, text)| {
        if let Some(name) = text.strip_prefix(SEVERITY) {
            let known = Severity::ALL.into_iter().find(|severity| severity.as_str() == name);
            limits = Entry { severity: known.or(Some(Severity::Warning)), ..Entry::default() };
        } else if let Some(problem) = text.strip_prefix(PROBLEM) {
            limits.problem = Some(problem);
        } else if text.starts_with(FROM) {
            limits.from = &covers[at - limits.from.len()..=at];
        } else if text != UNTIL_RECOVERY {
            return Some((at, Entry { name: text, ..limits }));
        }
        None
    })
}

/// The entries in the `covers` of a silence.
pub fn unpack(covers: &[String]) -> impl Iterator<Item = Entry<'_>> {
    positioned(covers).map(|(_, entry)| entry)
}

/// The limit that restricts the entries after it to a severity.
pub fn up_to(severity: Severity) -> String {
    format!("{SEVERITY}{}", severity.as_str())
}

/// The limits that restrict the entries after them to one fault, as some nodes see it.
pub(super) fn limits(fault: Fault, from: &[String]) -> Vec<String> {
    let mut limits = vec![up_to(fault.severity), format!("{PROBLEM}{}", fault.problem)];
    limits.extend(from.iter().map(|source| format!("{FROM}{source}")));
    limits
}

impl Silence {
    /// Its entries.
    pub fn entries(&self) -> impl Iterator<Item = Entry<'_>> {
        unpack(&self.covers)
    }

    /// Whether it was set by the ID of an alert or incident.
    pub fn is_acknowledgement(&self) -> bool {
        self.entries().any(|entry| entry.problem.is_some())
    }

    /// Whether each of its entries ends when that node or check recovers.
    pub fn lasts_until_recovery(&self) -> bool {
        self.covers.last().is_some_and(|last| last == UNTIL_RECOVERY)
    }

    /// Makes it last until then.
    pub fn end_at_recovery(&mut self) {
        self.covers.push(UNTIL_RECOVERY.to_owned());
    }
}
