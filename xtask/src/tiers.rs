//! Checks that every test runs in one of the two tiers of CI.

use std::fs;
use std::path::Path;

use crate::files::files_below;

/// How a test says that it belongs to the full tier. The reason follows.
const FULL_TIER: &str = "#[ignore = \"full tier: ";
/// The test programs that `cargo test` leaves out, and that CI runs in steps of their own.
const PROGRAMS_WITH_A_STEP: [&str; 2] = ["slow", "upgrade"];

pub(crate) fn problems(root: &Path) -> Vec<String> {
    let mut problems = Vec::new();
    for path in files_below(root, &["crates", "xtask"], "rs") {
        let shown = path.strip_prefix(root).unwrap_or(&path).display();
        let source = fs::read_to_string(&path).unwrap_or_default();
        for line in unexplained_ignores(&source) {
            problems.push(format!("{shown}:{line}: remove it, or write it as {FULL_TIER}WHY\"]"));
        }
        if is_orphan(&path) {
            problems.push(format!(
                "{shown} never runs: add it as a `mod` to the file beside it that lists the others"
            ));
        }
    }
    for path in files_below(root, &["crates"], "toml") {
        let manifest = fs::read_to_string(&path).unwrap_or_default();
        for name in programs_without_a_step(&manifest) {
            problems
                .push(format!("the test program {name} never runs: add a step to xtask/src/ci.rs"));
        }
    }
    problems
}

/// Returns the test programs of a manifest that neither `cargo test` nor a step of CI runs.
fn programs_without_a_step(manifest: &str) -> Vec<&str> {
    let mut names = Vec::new();
    for section in manifest.split("[[test]]").skip(1) {
        let section = section.split("\n[").next().unwrap_or_default();
        let name = section.split('"').nth(1).unwrap_or_default();
        if section.contains("\ntest = false") && !PROGRAMS_WITH_A_STEP.contains(&name) {
            names.push(name);
        }
    }
    names
}

/// Returns the numbers of the lines that ignore a test without naming its tier.
fn unexplained_ignores(source: &str) -> Vec<usize> {
    let mut numbers = Vec::new();
    for (number, line) in (1..).zip(source.lines()) {
        let line = line.trim_start();
        let is_conditional = line.starts_with("#[cfg_attr(") && line.contains(", ignore");
        if is_conditional || line.starts_with("#[ignore") && !line.starts_with(FULL_TIER) {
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
        let source = "#[ignore]\n  #[ignore = \"flaky\"]\n#[ignore = \"full tier: waits\"]\n#[cfg_attr(unix, ignore)]";
        assert_eq!(unexplained_ignores(source), [1, 2, 4]);
    }

    #[test]
    fn a_program_that_cargo_test_leaves_out_needs_a_step() {
        let manifest = "[[test]]\nname = \"quick\"\n[[test]]\nname = \"slow\"\ntest = false\n\
                        [[test]]\nname = \"new\"\ntest = false\n";
        assert_eq!(programs_without_a_step(manifest), ["new"]);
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
