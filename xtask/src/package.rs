//! Checks the profile of the program that packages contain, without building it.

use std::path::Path;

use serde_json::Value;

use crate::cargo::command;

/// Asks Cargo for its plan, because an override of a package resets settings of the profile.
pub(crate) fn problems(root: &Path) -> Vec<String> {
    let mut cargo = command(root, &["build", "--profile", "dist", "-p", "canary-bot", "--bins"]);
    cargo.env("RUSTC_BOOTSTRAP", "1").args(["-Zunstable-options", "--unit-graph"]);
    let Some(profile) = cargo.output().ok().and_then(|output| profile(&output.stdout)) else {
        return vec!["cargo build --unit-graph gave no plan for the profile dist".to_owned()];
    };
    if profile["strip"].to_string().contains("symbols") {
        return Vec::new();
    }
    vec!["the program of a package keeps its symbols: set strip in [profile.dist.package.canary-bot]".to_owned()]
}

fn profile(plan: &[u8]) -> Option<Value> {
    let mut plan: Value = serde_json::from_slice(plan).ok()?;
    let program = usize::try_from(plan["roots"][0].as_u64()?).ok()?;
    Some(plan["units"].get_mut(program)?["profile"].take())
}
