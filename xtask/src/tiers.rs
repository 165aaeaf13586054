//! Checks that every test runs in one of the two tiers of CI.

use std::fs;
use std::path::Path;

use crate::files::files_below;

/// How a test says that it belongs to the full tier. The reason follows.
const FULL_TIER: &str = "#[ignore = \"full tier: ";

pub(crate) fn problems(root: &Path) -> Vec<String> {
    let mut problems = Vec::new();
    for path in files_below(root, &["crates", "xtask"], "rs") {
        let shown = path.strip_prefix(root).unwrap_or(&path).display();
        let source = fs::read_to_string(&path).unwrap_or_default();
        for line in unexplained_ignores(&source) {
            problems.push(format!("{shown}:{line}: write it as {FULL_TIER}WHY\"]"));
        }
        if is_orphan(&path) {
            problems.push(format!("{shown} never runs: add it as a `mod` to a test program"));
        }
    }
    problems
}

/// Returns the numbers of the lines that ignore a test without naming its tier.
fn unexplained_ignores(source: &str) -> Vec<usize> {
    let mut numbers = Vec::new();
    for (number, line) in (1..).zip(source.lines()) {
        let line = line.trim_start();
        if line.starts_with("#[ignore") && !line.starts_with(FULL_TIER) {
            numbers.push(number);
        }
    }
    numbers
}

/// Whether a file is in a crate's `tests` directory, but not part of any test program. Crates that
/// link their tests together turn off Cargo's own discovery, so such a file would go unnoticed.
fn is_orphan(path: &Path) -> bool {
    let Some(folder) = path.parent().filter(|folder| folder.ends_with("tests")) else {
        return false;
    };
    let manifest = fs::read_to_string(folder.with_file_name("Cargo.toml")).unwrap_or_default();
    let name = path.file_stem().unwrap_or_default().to_string_lossy();
    if !manifest.contains("autotests = false")
        || manifest.contains(&format!("[[test]]\nname = \"{name}\""))
    {
        return false;
    }
    let declaration = format!("mod {name};");
    for sibling in fs::read_dir(folder).into_iter().flatten().flatten() {
        let source = fs::read_to_string(sibling.path()).unwrap_or_default();
        if source.lines().any(|line| line == declaration) {
            return false;
        }
    }
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_test_may_only_be_ignored_for_the_full_tier() {
        let source = "#[ignore]\n  #[ignore = \"flaky\"]\n#[ignore = \"full tier: waits\"]\n";
        assert_eq!(unexplained_ignores(source), [1, 2]);
    }

    #[test]
    fn a_test_file_that_no_program_includes_is_an_orphan() {
        let package = std::env::temp_dir().join(format!("xtask-tiers-{}", std::process::id()));
        let tests = package.join("tests");
        fs::create_dir_all(&tests).unwrap();
        let manifest = "autotests = false\n[[test]]\nname = \"all\"\n";
        fs::write(package.join("Cargo.toml"), manifest).unwrap();
        fs::write(tests.join("all.rs"), "mod listed;\n// mod forgotten;\n").unwrap();

        let orphans =
            ["all.rs", "listed.rs", "forgotten.rs"].map(|name| is_orphan(&tests.join(name)));
        fs::remove_dir_all(&package).unwrap();
        assert_eq!(orphans, [false, false, true]);
    }
}
