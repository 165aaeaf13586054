//! What `config apply` refuses in a mesh file.

use std::collections::BTreeSet;

use canary_core::Record;
use canary_core::reach::Rules;
use canary_mesh_file::{Document, Entry};

use crate::entries::{Entries, Selection, rules, verify_filters};
use crate::subject::Subject;

/// Says why a file can't be applied. A new limit belongs here, because bots never refuse a revision
/// that they have stored or get from a peer.
pub fn validate(document: &Document) -> Result<(), String> {
    let mut all = Entries::default();
    for subject in Subject::ALL {
        let (entries, count_max) = (subject.entries(document), subject.count_max());
        let noun = subject.name();
        if entries.len() > count_max {
            return Err(format!("it has {} {noun}s, but the limit is {count_max}", entries.len()));
        }
        let mut titles = BTreeSet::new();
        for entry @ Entry { title, .. } in entries {
            let added = all.add(subject, entry);
            added.map_err(|why| format!("the {noun} {title} is invalid: {why}"))?;
            // The webhooks of one chat tool all look the same without their secret paths.
            let may_repeat = subject == Subject::Receiver && entry.option("name").next().is_none()
                || subject == Subject::Maintenance;
            if !titles.insert(title) && !may_repeat {
                return Err(format!("two {noun}s are called {title}; give each its own name"));
            }
        }
    }
    verify_filters(all.receivers.iter())?;
    let rules = rules(document).collect::<Result<Vec<_>, _>>()?;
    Rules::new(rules).map(drop).map_err(|why| why.to_string())
}

/// The checks that none of these nodes would run, such as `check printer`.
pub fn unmatched(document: &Document, nodes: &[&Record]) -> Vec<String> {
    let mut unmatched = Vec::new();
    for check in &document.checks {
        let selection = Selection::of(check);
        if !nodes.iter().any(|node| selection.has(node)) {
            unmatched.push(format!("check {}", check.title));
        }
    }
    unmatched
}
