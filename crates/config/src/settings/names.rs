//! Finds checks and receivers that share a name.

use std::collections::BTreeSet;

use canary_delivery::alerts::{AlertReceiver, receiver_name};
use canary_node::CheckSetting;

use super::Parser;
use crate::flags::Key;
use crate::tables::{Subject, shown};

impl Parser<'_> {
    /// The names in tables must be unique. Flags may repeat one, as for the same service on two
    /// ports.
    pub(super) fn distinct_names(
        &mut self,
        checks: &[CheckSetting],
        receivers: Option<&AlertReceiver>,
    ) {
        let receivers = receivers.into_iter().flat_map(AlertReceiver::all);
        let of_checks =
            Vec::from_iter(checks.iter().filter_map(|of| of.check().name().map(str::to_owned)));
        let of_receivers = Vec::from_iter(receivers.filter_map(receiver_name));
        for (key, given) in &self.sources.tables.given {
            let (subject, names) = match key {
                Key::Check => (Subject::Check, &of_checks),
                _ => (Subject::Receiver, &of_receivers),
            };
            let titles = given.values.iter().map(|line| shown::of_line(subject, line).title);
            for title in BTreeSet::from_iter(titles) {
                if names.iter().filter(|name| **name == title).count() > 1 {
                    let noun = subject.name();
                    self.problem(
                        given,
                        format!("two {noun}s are called {title}; give each its own name"),
                    );
                }
            }
        }
    }
}
