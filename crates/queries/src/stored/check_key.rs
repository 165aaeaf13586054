//! The short form in which notes list checks. A note may list thousands of them every day.

use std::collections::BTreeSet;

use canary_core::check_path::target_name;
use canary_core::{ServiceCheck, stable_hash};

/// A hash of the name under which the history has a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct CheckKey(u32);

impl CheckKey {
    pub(crate) fn of(check: &ServiceCheck) -> Self {
        Self(stable_hash(target_name(check).as_str().bytes()) as u32)
    }

    pub(crate) fn write_all(keys: &BTreeSet<Self>) -> String {
        Vec::from_iter(keys.iter().map(|Self(key)| format!("{key:x}"))).join(" ")
    }

    pub(crate) fn read_all(text: &str) -> impl Iterator<Item = Self> {
        text.split(' ').filter_map(|key| u32::from_str_radix(key, 16).ok()).map(Self)
    }
}
