//! `cargo xtask cluster`: builds the program, and plays scenes with it on a real Kubernetes cluster.
//! The scripts are in `xtask/cluster`.

use std::path::Path;
use std::process::Command;

pub(crate) fn run(root: &Path, scenes: impl Iterator<Item = String>) -> bool {
    let mut play = Command::new(root.join("xtask/cluster/play"));
    play.arg(crate::cargo::target(root).join("debug/canary-bot")).args(scenes);
    crate::cargo::cargo(root, &["build"]) && play.status().is_ok_and(|status| status.success())
}
