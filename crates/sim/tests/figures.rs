//! `canary-sim --figures` in a small checkout, and the sizes of samples.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

const FIXED: &str = "crates/sim/figures/fixed.txt";
const FIGURES: &str = "BENCHMARKS.md";
/// The fastest suite.
const PLAY: &str = "--figures --suite crash-and-cut";
const CHECK: &str = "--figures --suite crash-and-cut --check";

/// The exit code, and all that was printed.
fn run(folder: &Path, arguments: &str) -> (i32, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_canary-sim"));
    let output = command.args(arguments.split(' ')).current_dir(folder).output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    (output.status.code().unwrap(), text)
}

/// A checkout in which the suite has been played.
fn checkout(name: &str) -> PathBuf {
    let root = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    _ = fs::remove_dir_all(&root);
    for folder in ["crates/sim/figures", "docs/reference"] {
        fs::create_dir_all(root.join(folder)).unwrap();
    }
    for other in ["README.md", "docs/reference/figures.md"] {
        fs::write(root.join(other), "").unwrap();
    }
    let page = "Above\n\n<!-- figures: crash-and-cut -->outdated<!-- end -->\n\nBelow\n";
    fs::write(root.join(FIGURES), page).unwrap();
    assert_eq!(run(&root, CHECK).0, 1, "there are no results yet");
    let (code, printed) = run(&root, PLAY);
    assert!(code == 0 && printed.contains("crash-and-cut: 10 of 10"), "{printed}");
    root
}

fn replace_first(file: &Path, old: &str, new: &str) {
    let text = fs::read_to_string(file).unwrap();
    assert!(text.contains(old), "{text}");
    fs::write(file, text.replacen(old, new, 1)).unwrap();
}

#[test]
fn a_case_with_another_outcome_fails_the_check_until_its_result_is_written() {
    let root = checkout("changed-case");
    let written = fs::read_to_string(root.join(FIXED)).unwrap();
    assert_eq!(run(&root, CHECK).0, 0);

    replace_first(&root.join(FIXED), "right=1", "right=0");
    let replay = "canary-sim --insight --scenario \"crash\" --nodes 5 --seed 1 --script";
    let (code, printed) = run(&root, CHECK);
    assert!(code == 1 && printed.contains(replay) && printed.contains(": 0 -> 1"), "{printed}");
    let (code, printed) = run(&root, &format!("{CHECK} --quick"));
    assert!(code == 1 && printed.contains("played 1 of 10 cases"), "{printed}");

    let (_, printed) = run(&root, PLAY);
    let score = printed.lines().find(|line| line.contains("correctly in time")).unwrap();
    assert!(score.contains("90.0%, 9 of 10") && score.contains("100.0%, 10 of 10"), "{printed}");
    assert!(printed.contains(replay), "{printed}");
    assert_eq!(fs::read_to_string(root.join(FIXED)).unwrap(), written);
}

#[test]
fn the_manual_shows_the_results_and_an_edited_figure_fails_the_check() {
    let root = checkout("edited-page");
    let page = fs::read_to_string(root.join(FIGURES)).unwrap();
    assert!(page.starts_with("Above\n") && page.ends_with("\nBelow\n"), "{page}");
    assert!(!page.contains("outdated"), "{page}");

    replace_first(&root.join(FIGURES), "| 100.0%, 10 of 10 |", "| 100.0%, 99 of 99 |");
    let (code, printed) = run(&root, CHECK);
    assert!(code == 1 && printed.contains("BENCHMARKS.md does not show the results"), "{printed}");

    replace_first(&root.join(FIXED), "right=1", "<<<<<<<");
    let (code, printed) = run(&root, PLAY);
    assert!(code == 2 && printed.contains("fixed.txt: line 4"), "{printed}");
}

#[test]
fn a_sample_has_the_stated_size_and_an_empty_one_fails() {
    let here = Path::new(".");
    let (_, printed) = run(here, "--generate 3 --nodes-max 2 --script");
    let titles = printed.lines().filter(|line| line.starts_with("2 hosts in "));
    assert_eq!(titles.count(), 3, "{printed}");
    assert_eq!(run(here, "--story collapse --check").0, 2);
    for empty in ["--generate 0", "--generate 0 --pager", "--story all --seeds 0"] {
        let (code, printed) = run(here, empty);
        assert!(code == 2 && printed.contains("no case to play"), "{empty}: {printed}");
    }
}
