//! The only two reasons to skip a test: a missing tool, and a missing kernel feature or privilege.

#![allow(
    dead_code,
    unreachable_pub,
    clippy::print_stderr,
    reason = "several crates include this file"
)]

use std::fs::OpenOptions;
use std::io::Write as _;

/// Skips the current test because a tool isn't installed. CI installs every tool and sets
/// `CANARY_TEST_STRICT`, which makes this a failure.
#[track_caller]
pub fn missing_tool(reason: &str) {
    assert!(
        std::env::var_os("CANARY_TEST_STRICT").is_none(),
        "{reason}, and CANARY_TEST_STRICT forbids skipping this test"
    );
    report(reason);
}

/// Skips the current test because the kernel lacks a feature, or this user isn't allowed to use it.
pub fn missing_feature(reason: &str) {
    report(reason);
}

/// Also appends to the file in `CANARY_TEST_SKIPPED`, which CI prints in its summary.
fn report(reason: &str) {
    let thread = std::thread::current();
    let test = thread.name().expect("a test checks what it needs before it starts threads");
    let line = format!("{test}: {reason}\n");
    eprint!("skipped {line}");
    if let Some(path) = std::env::var_os("CANARY_TEST_SKIPPED") {
        let mut file = OpenOptions::new().create(true).append(true).open(path).unwrap();
        file.write_all(line.as_bytes()).unwrap();
    }
}
