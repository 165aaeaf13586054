//! Runs Cargo for the other tasks.

use std::path::Path;
use std::process::Command;

/// Runs Cargo with these arguments in a folder. Returns whether it succeeded.
pub(crate) fn cargo(folder: &Path, arguments: &[&str]) -> bool {
    println!("==> cargo {}", arguments.join(" "));
    let status = Command::new(env!("CARGO")).args(arguments).current_dir(folder).status();
    status.is_ok_and(|status| status.success())
}
