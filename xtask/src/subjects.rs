//! Checks that the table of subjects in `ARCHITECTURE.md` lists exactly the modules that have the
//! name of each subject.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use crate::files::files_below;

const HEADING: &str = "\n## Subjects\n";

pub(crate) fn problems(root: &Path) -> Vec<String> {
    let document = fs::read_to_string(root.join("ARCHITECTURE.md")).unwrap_or_default();
    differences(&document, &modules(&root.join("crates")))
}

/// Returns the crates and their modules as the table writes them, such as `api/v2/history`.
fn modules(crates: &Path) -> BTreeSet<String> {
    let mut modules = BTreeSet::new();
    for path in files_below(crates, &[""], "rs") {
        let path = path.strip_prefix(crates).unwrap_or(&path).with_extension("");
        let path = path.display().to_string();
        let Some((name, module)) = path.split_once("/src/") else { continue };
        if !module.contains("tests") {
            modules.insert(name.to_owned());
            modules.insert(format!("{name}/{module}"));
        }
    }
    modules
}

fn differences(document: &str, modules: &BTreeSet<String>) -> Vec<String> {
    let section = document.split(HEADING).nth(1).unwrap_or_default();
    let section = section.split("\n## ").next().unwrap_or_default();
    let rows: Vec<_> = section.lines().filter(|line| line.starts_with("| `")).collect();
    if rows.is_empty() {
        return vec!["ARCHITECTURE.md has no table of subjects".to_owned()];
    }
    let mut problems = Vec::new();
    for row in rows {
        let subject = row.split('`').nth(1).unwrap_or_default();
        let last_cell = row.rsplit('|').nth(1).unwrap_or_default();
        let listed: BTreeSet<_> = last_cell.split('`').skip(1).step_by(2).collect();
        let mut found = BTreeSet::new();
        for module in modules {
            if is_home_of(subject, module) {
                found.insert(module.as_str());
            }
        }
        for module in found.difference(&listed) {
            problems.push(format!("ARCHITECTURE.md: add `{module}` to the subject {subject}"));
        }
        for module in listed.difference(&found) {
            problems.push(format!("ARCHITECTURE.md: `{module}` is no module called {subject}"));
        }
    }
    problems
}

/// Whether a module has the name of the subject, and lies in no other module of that name.
fn is_home_of(subject: &str, module: &str) -> bool {
    let module = module.replace('-', "_");
    let mut names = module.rsplit('/');
    names.next() == Some(subject) && names.all(|name| name != subject)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_must_list_each_module_of_a_subject_and_no_other() {
        let modules = ["old-bots", "old-bots/old_bots", "node/old_bots", "node/prober"];
        let modules = modules.map(String::from).into();
        let complete = format!("{HEADING}| `old_bots` | `mesh.v1` | `old-bots`, `node/old_bots` |");
        assert!(differences(&complete, &modules).is_empty());

        let renamed = complete.replace("node/old_bots", "node/prober");
        assert_eq!(
            differences(&renamed, &modules),
            [
                "ARCHITECTURE.md: add `node/old_bots` to the subject old_bots",
                "ARCHITECTURE.md: `node/prober` is no module called old_bots",
            ]
        );
        assert_eq!(differences("", &modules), ["ARCHITECTURE.md has no table of subjects"]);
    }
}
