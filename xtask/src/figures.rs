//! `cargo xtask figures`: builds only the simulator, which does the rest in
//! `crates/sim/src/figures.rs`.

use std::path::Path;
use std::process::Command;

pub(crate) fn run(root: &Path, options: impl Iterator<Item = String>) -> bool {
    command(root).args(options).status().is_ok_and(|status| status.success())
}

pub(crate) fn command(root: &Path) -> Command {
    let mut command = crate::cargo::simulator(root, "run");
    command.args(["--", "--figures"]);
    command
}
