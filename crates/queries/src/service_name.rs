//! Finds the check that people mean by a name.

use std::collections::BTreeSet;

use canary_core::check_path::{has_path, target_name};
use canary_core::{CheckedBy, NodeName, ServiceCheck, Snapshot};

use crate::error::QueryError;
use crate::nodes::node;

/// The most choices that a message lists.
const CHOICES_MAX: usize = 8;

/// The service of a question.
pub struct Service {
    /// Its current check.
    pub check: ServiceCheck,
    /// Whether the question has its name, and not its address.
    pub(crate) is_by_name: bool,
}

impl Service {
    /// Of several checks, only those of the `hosts` count, if these have any. A check that no bot has any
    /// more is found by its whole text. `None` if the name is that of a node, or of no check.
    pub fn called(
        name: &str,
        hosts: &BTreeSet<NodeName>,
        snapshot: &Snapshot,
    ) -> Result<Option<Self>, QueryError> {
        if name.parse().is_ok_and(|name| node(snapshot, &name).is_some()) {
            return Ok(None);
        }
        let mut called = checks_called(name, snapshot);
        if called.iter().any(|(check, _)| check.as_str() == name) {
            called.retain(|(check, _)| check.as_str() == name);
        }
        if called.iter().any(|(_, by)| has_any(by, hosts)) {
            called.retain(|(_, by)| has_any(by, hosts));
        }
        let paths: BTreeSet<_> = called.iter().map(|(check, _)| target_name(check)).collect();
        if paths.len() > 1 {
            return Err(QueryError::Invalid(format!(
                "{} checks are named {name:?}; use one of these instead: {}",
                called.len(),
                choices(&called)
            )));
        }
        let check = called.into_iter().next().map(|(check, _)| check);
        let check = check.or_else(|| name.parse().ok().filter(has_path));
        Ok(check.map(|check| Self { is_by_name: check.name() == Some(name), check }))
    }

    /// Whether a check of the past stood for this service.
    pub fn was(&self, other: &ServiceCheck) -> bool {
        target_name(other) == target_name(&self.check)
            || self.is_by_name && other.name() == self.check.name()
    }
}

/// Says so if checks have the name of a node. `None` if none has.
pub fn namesakes(name: &str, snapshot: &Snapshot) -> Option<String> {
    node(snapshot, &name.parse().ok()?)?;
    let mut called = checks_called(name, snapshot);
    called.retain(|(check, _)| check.name() == Some(name));
    (!called.is_empty()).then(|| {
        format!(
            "This is about the node {name}. For the check with the same name, use {}.",
            choices(&called)
        )
    })
}

fn checks_called(name: &str, snapshot: &Snapshot) -> Vec<(ServiceCheck, CheckedBy)> {
    let all = snapshot.checks().into_iter().filter(|(check, _)| has_path(check));
    all.filter(|(check, _)| check.is_called(name) || check.service() == name).collect()
}

fn has_any(by: &CheckedBy, hosts: &BTreeSet<NodeName>) -> bool {
    by.results.iter().map(|(host, _)| host).chain(&by.others).any(|host| hosts.contains(&host.name))
}

fn choices(called: &[(ServiceCheck, CheckedBy)]) -> String {
    Vec::from_iter(called.iter().take(CHOICES_MAX).map(|(check, _)| check.as_str())).join(", ")
}
