//! Checks that the state machines of the core stay closed: no machine knows another one, and only
//! `core.rs` and its folder connect them.

use std::fs;
use std::path::Path;

use crate::tidy::files_below;

/// The machines, each with the modules that belong to it.
const MACHINES: &[(&str, &[&str])] = &[
    ("checks", &[]),
    ("external", &[]),
    ("gossip", &["replication"]),
    ("membership", &[]),
    ("own_row", &[]),
    ("parallel", &[]),
    ("routes", &[]),
    ("schedule", &[]),
];

/// Modules that all machines use. They must not know any machine.
const SHARED: &[&str] = &["context", "members", "member", "orders", "probes"];

const SOURCE: &str = "crates/core/src";

pub(crate) fn problems(root: &Path) -> Vec<String> {
    let mut problems = Vec::new();
    for path in files_below(root, &[SOURCE], "rs") {
        let shown = path.strip_prefix(root).unwrap_or(&path).display().to_string();
        let inside = shown.trim_start_matches(SOURCE).trim_start_matches('/');
        let module = inside.split(['/', '.']).next().unwrap_or_default();
        let text = fs::read_to_string(&path).unwrap_or_default();
        if module != "core" && text.lines().any(|line| line.starts_with("impl Core ")) {
            problems.push(format!("{shown}: only core.rs and its folder may extend Core"));
        }
        let own = MACHINES.iter().find(|(name, parts)| *name == module || parts.contains(&module));
        if own.is_none() && !SHARED.contains(&module) {
            continue;
        }
        let others = MACHINES.iter().filter(|other| Some(*other) != own);
        for (other, parts) in others {
            for name in std::iter::once(other).chain(*parts) {
                if text.contains(&format!("crate::{name}::")) {
                    problems.push(format!(
                        "{shown}: a machine must not know {name}; add a Fact, and let Core follow it"
                    ));
                }
            }
        }
    }
    problems
}
