//! `cargo xtask library`: lists all that a program can reach from `canary_bot`.
//!
//! The list is committed, and CI fails if it differs from the code. So each addition to the library
//! is a line in a review.
//!
//! The list comes from the JSON output of rustdoc, because only the compiler sees through macros
//! and imports, and knows which types are `Send`. That format is unstable. The code reads only
//! parts that rarely change, and fails on a kind of item or type that it does not know.

mod crates;
mod rustdoc;
mod signature;
mod surface;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

/// The committed list.
const LIST: &str = "crates/bot/library.txt";
/// The crate that programs depend on.
const LIBRARY: &str = "canary_bot";
/// Its modules that are public only for the program and the fuzzers.
const UNSTABLE_MODULES: [&str; 2] = ["cli", "fuzz"];
/// The first lines of the list.
const HEADER: &str = "\
# All that a program can reach from `canary_bot`. `cargo xtask library` writes this file.
# A name that begins with `canary_` has no name in the library, but a signature leads to it.
";
/// The advice that is printed with a difference.
const REMEDY: &str = "\
+ is new. After a release it cannot be removed. If programs do not need it, make it private, or
  move it to a type that `canary_bot` does not reach. `#[doc(hidden)]` does not make it private.
- is gone or changed. If it was released, restore it.
If the change is intended, run `cargo xtask library` and commit the file.
See \"Change the library\" in crates/bot/README.md.";

/// Updates the list, and prints its changes.
pub(crate) fn write(root: &Path) -> bool {
    report(update(root))
}

/// Whether the list is up to date. It reuses the output of `cargo build`, which CI already has.
pub(crate) fn check(root: &Path) -> bool {
    report(compare(root, &["build"]))
}

fn report(result: Result<(), String>) -> bool {
    if let Err(why) = &result {
        eprintln!("{why}");
    }
    result.is_ok()
}

fn update(root: &Path) -> Result<(), String> {
    let current = list(root, &["check"])?;
    let committed = fs::read_to_string(root.join(LIST)).unwrap_or_default();
    for change in changes(&committed, &current) {
        println!("{change}");
    }
    fs::write(root.join(LIST), current).map_err(|error| format!("{LIST}: {error}"))
}

fn compare(root: &Path, compile: &[&str]) -> Result<(), String> {
    let committed = fs::read_to_string(root.join(LIST))
        .map_err(|error| format!("{LIST}: {error}; run cargo xtask library"))?;
    let changes = changes(&committed, &list(root, compile)?);
    if changes.is_empty() {
        return Ok(());
    }
    Err(format!("the library differs from {LIST}:\n\n{}\n\n{REMEDY}", changes.join("\n")))
}

/// Returns the list for the code in `root`. `compile` is the Cargo command that compiles it.
fn list(root: &Path, compile: &[&str]) -> Result<String, String> {
    let crates = crates::Crates::new(rustdoc::describe(root, compile)?);
    let mut lines = surface::lines(&crates, LIBRARY, &UNSTABLE_MODULES)?;
    lines.sort();
    Ok(format!("{HEADER}{}\n", lines.join("\n")))
}

/// Returns the added lines with `+` and the removed ones with `-`, in the order of the list. It
/// counts equal lines, because two types without a name in the library can share their own name.
fn changes(before: &str, after: &str) -> Vec<String> {
    let mut growth: BTreeMap<&str, i32> = BTreeMap::new();
    for line in before.lines() {
        *growth.entry(line).or_default() -= 1;
    }
    for line in after.lines() {
        *growth.entry(line).or_default() += 1;
    }
    let mut changes = Vec::new();
    for (line, count) in growth {
        let sign = if count > 0 { '+' } else { '-' };
        for _ in 0..count.abs() {
            changes.push(format!("{sign} {line}"));
        }
    }
    changes
}
