//! Runs Cargo for the other tasks.

use std::path::{Path, PathBuf};
use std::process::Command;

/// Runs Cargo with these arguments in a folder. Returns whether it succeeded.
pub(crate) fn cargo(folder: &Path, arguments: &[&str]) -> bool {
    println!("==> cargo {}", arguments.join(" "));
    command(folder, arguments).status().is_ok_and(|status| status.success())
}

/// A command for Cargo with these arguments in a folder.
pub(crate) fn command(folder: &Path, arguments: &[&str]) -> Command {
    // `.ci/run` starts this program without Cargo. Going through rustup then keeps one toolchain for
    // the whole build, even for a dependency that ships its own `rust-toolchain.toml`.
    let mut command = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.args(arguments).current_dir(folder);
    command
}

/// Cargo's target directory.
pub(crate) fn target(root: &Path) -> PathBuf {
    root.join(std::env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into()))
}

/// A command of Cargo, such as `test`, for the simulator. Its tests and figures share one build.
pub(crate) fn simulator(folder: &Path, subcommand: &str) -> Command {
    command(folder, &[subcommand, "--profile", "sim", "-p", "canary-sim"])
}
