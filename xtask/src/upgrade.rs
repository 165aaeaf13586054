//! `cargo xtask upgrade`: a rolling upgrade from the last release to this version, and back, with
//! real processes. It builds the released program; `crates/bot/tests/upgrade.rs` is the test.

use std::path::{Path, PathBuf};
use std::process::Command;

/// The commit of 0.6.0, the only release that this version has to share a mesh with.
pub(crate) const LAST_RELEASE: &str = "7531ea95";

/// Where the released program is built.
const TARGET: &str = "target/upgrade/target";

/// Names the released program. If it is set, nothing is built.
const PROGRAM: &str = "CANARY_BOT_RELEASED";

pub(crate) fn run(root: &Path, commit: Option<&str>) -> bool {
    if let Some(program) = std::env::var_os(PROGRAM) {
        return upgrade_from(root, program.into());
    }
    let commit = commit.unwrap_or(LAST_RELEASE);
    println!("==> build {commit}");
    build(root, commit).is_some_and(|program| upgrade_from(root, program))
}

fn upgrade_from(root: &Path, program: PathBuf) -> bool {
    // Tests run in the folder of their package, where a relative path leads elsewhere.
    let program = std::path::absolute(&program).unwrap_or(program);
    println!("==> upgrade from {} and back", program.display());
    let mut test = crate::cargo::command(root, &["test", "-p", "canary-bot", "--test", "upgrade"]);
    test.args(["--", "--include-ignored", "--nocapture", "--test-threads", "4"]);
    let status = test.env(PROGRAM, &program).status();
    status.is_ok_and(|status| status.success())
}

/// Builds the program of a commit. All commits share the compiled dependencies, so each build
/// replaces the previous program.
fn build(root: &Path, commit: &str) -> Option<PathBuf> {
    let status = check_out(root, commit)?.status().ok()?;
    status.success().then(|| root.join(TARGET).join("debug/canary-bot"))
}

/// Checks out a commit in a worktree below `target/`, and returns the command that builds it. The
/// worktree and the build are kept for the next time.
pub(crate) fn check_out(root: &Path, commit: &str) -> Option<Command> {
    let root = root.canonicalize().ok()?;
    let (source, target) = (root.join("target/upgrade/source"), root.join(TARGET));
    if !git(&root, &["cat-file", "-e", &format!("{commit}^{{commit}}")]) {
        eprintln!(
            "commit {commit} is not in this clone. If the clone is shallow, `git fetch --unshallow` gets it"
        );
        return None;
    }
    let path = source.to_str()?;
    let is_there = source.join(".git").exists();
    let checked_out = if is_there {
        git(&source, &["checkout", "--quiet", "--force", "--detach", commit])
    } else {
        // Forced, because git still lists the worktree after somebody deleted `target/`.
        git(&root, &["worktree", "add", "--quiet", "--force", "--detach", path, commit])
    };
    let step = ["build", "--locked", "-p", "canary-bot", "--target-dir", target.to_str()?];
    checked_out.then(|| crate::cargo::command(&source, &step))
}

fn git(folder: &Path, step: &[&str]) -> bool {
    let status = Command::new("git").args(step).current_dir(folder).status();
    status.is_ok_and(|status| status.success())
}
