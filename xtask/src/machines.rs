//! Checks that the state machines of the core stay closed: no machine knows another one, and only
//! `core.rs` and its folder connect them.

use std::fs;
use std::path::Path;

use crate::files::files_below;

/// The type of each machine, and the module that defines it.
const MACHINES: &[(&str, &str)] = &[
    ("Detector", "detector"),
    ("Ecmp", "route/ecmp"),
    ("Gossip", "gossip"),
    ("Membership", "membership"),
    ("NeverTests", "never"),
    ("Publisher", "publisher"),
    ("Schedule", "measure/schedule"),
    ("ServiceChecks", "service_check/schedule"),
    ("Tracer", "route/tracer"),
];

const SOURCE: &str = "crates/core/src";

pub(crate) fn problems(root: &Path) -> Vec<String> {
    let mut problems = Vec::new();
    for path in files_below(root, &[SOURCE], "rs") {
        let shown = path.strip_prefix(root).unwrap_or(&path).display().to_string();
        let is_in = |module: &str| {
            shown == format!("{SOURCE}/{module}.rs")
                || shown.starts_with(&format!("{SOURCE}/{module}/"))
        };
        if is_in("core") {
            continue;
        }
        let text = fs::read_to_string(&path).unwrap_or_default();
        if text.lines().any(|line| line.starts_with("impl Core ")) {
            problems.push(format!("{shown}: only core.rs and its folder may extend Core"));
        }
        for (machine, module) in MACHINES.iter().filter(|(_, module)| !is_in(module)) {
            // The folder of a machine also has data types, which others may use.
            let start = format!("crate::{}::", module.replace('/', "::"));
            let names_it = |rest: &str| {
                let statement = rest.split(';').next().unwrap_or_default();
                statement.split(|c: char| !c.is_alphanumeric()).any(|word| word == *machine)
            };
            if text.split(&start).skip(1).any(names_it) {
                problems.push(format!(
                    "{shown}: only Core may know {machine}; add a Fact, and let Core follow it"
                ));
            }
        }
    }
    problems
}
