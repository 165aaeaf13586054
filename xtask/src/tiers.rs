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
                "{shown} never runs: add it as a `mod` to the file that lists the others in its folder"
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
    let Some(tests) = path.ancestors().find(|folder| has_listed_programs(folder)) else {
        return false;
    };
    let module = path.with_extension("");
    let module = if module.ends_with("mod") { module.parent().unwrap_or(tests) } else { &module };
    let folder = module.parent().unwrap_or(tests);
    let name = module.file_name().unwrap_or_default().to_string_lossy();
    let manifest = fs::read_to_string(tests.with_file_name("Cargo.toml")).unwrap_or_default();
    if folder == tests && manifest.contains(&format!("[[test]]\nname = \"{name}\"")) {
        return false;
    }
    let declaration = format!("mod {name};");
    let source = source_of_module(folder, tests);
    !source.lines().any(|line| line.ends_with(&declaration) && !line.contains("//"))
}

/// Whether this is the `tests` directory of a crate whose manifest lists its test programs.
fn has_listed_programs(folder: &Path) -> bool {
    let manifest = folder.with_file_name("Cargo.toml");
    folder.ends_with("tests")
        && fs::read_to_string(manifest).is_ok_and(|text| text.contains("autotests = false"))
}

/// Returns all code that can declare the files of a folder: the module's own file, and its inline
/// blocks in the test programs.
fn source_of_module(folder: &Path, tests: &Path) -> String {
    let mut source = String::new();
    for file in [folder.with_extension("rs"), folder.join("mod.rs")] {
        source += &fs::read_to_string(file).unwrap_or_default();
    }
    let opening = format!("mod {} {{", folder.file_name().unwrap_or_default().display());
    for program in fs::read_dir(tests).into_iter().flatten().flatten() {
        let program = fs::read_to_string(program.path()).unwrap_or_default();
        let lines = program.lines();
        let lines: Vec<_> = if folder == tests {
            lines.filter(|line| !line.starts_with(' ')).collect()
        } else {
            lines.skip_while(|line| *line != opening).take_while(|line| *line != "}").collect()
        };
        source += &lines.join("\n");
        source.push('\n');
    }
    source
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
        fs::create_dir_all(tests.join("mesh")).unwrap();
        let manifest = "autotests = false\n[[test]]\nname = \"all\"\n";
        fs::write(package.join("Cargo.toml"), manifest).unwrap();
        let program = "mod listed;\n// mod forgotten;\nmod mesh {\n    mod joins;\n}\n";
        fs::write(tests.join("all.rs"), program).unwrap();
        fs::write(tests.join("mesh/joins.rs"), "pub(crate) mod refusals;\n").unwrap();

        let included = ["all.rs", "listed.rs", "mesh/joins.rs", "mesh/joins/refusals.rs"];
        let orphans = ["forgotten.rs", "joins.rs", "mesh/listed.rs", "mesh/joins/forgotten.rs"];
        let mut found = [included, orphans].concat();
        found.retain(|name| is_orphan(&tests.join(name)));
        fs::remove_dir_all(&package).unwrap();
        assert_eq!(found, orphans);
    }
}
