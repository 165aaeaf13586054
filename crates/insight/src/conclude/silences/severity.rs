//! Silences that were created from an incident or an alert cover only its severity and below.
//!
//! On the wire and on disk, the limit is an entry of `covers`, such as `severity<=warning`, which
//! applies to the entries after it. No node, label or check can have that name.

use std::collections::BTreeMap;

use super::Silence;
use crate::types::incident::Severity;

const LIMIT: &str = "severity<=";

/// The `covers` of a silence with these entries. The `limited` ones come from incidents.
pub fn pack(mut named: Vec<String>, limited: &BTreeMap<String, Severity>) -> Vec<String> {
    for severity in [Severity::Critical, Severity::Warning] {
        let mut entries = limited.iter().filter(|(_, limit)| **limit == severity).peekable();
        if entries.peek().is_some() {
            named.push(format!("{LIMIT}{}", severity.as_str()));
            named.extend(entries.map(|(entry, _)| entry.clone()));
        }
    }
    named
}

/// The entries in the `covers` of a silence, each with its limit.
pub fn unpack(covers: &[String]) -> impl Iterator<Item = (&str, Option<Severity>)> {
    let mut limit = None;
    covers.iter().filter_map(move |entry| {
        let Some(name) = entry.strip_prefix(LIMIT) else { return Some((entry.as_str(), limit)) };
        let known = Severity::ALL.into_iter().find(|severity| severity.as_str() == name);
        limit = Some(known.unwrap_or(Severity::Warning));
        None
    })
}

/// The entries of a silence that cover a fault of this severity.
pub fn covering(silence: &Silence, severity: Severity) -> impl Iterator<Item = &str> {
    let entries = unpack(&silence.covers);
    let entries = entries.filter(move |(_, limit)| limit.is_none_or(|limit| severity <= limit));
    entries.map(|(entry, _)| entry)
}
