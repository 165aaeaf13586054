//! Finds the check that people mean by a name.

use std::collections::BTreeSet;
use std::sync::Arc;

use canary_core::check_path::{has_path, target_name};
use canary_core::{CheckLabels, CheckedBy, Kept, NodeName, ServiceCheck, Snapshot};

use crate::error::QueryError;
use crate::nodes::node;

/// The most choices that a message lists.
const CHOICES_MAX: usize = 8;
/// A request for a summary can name 64 targets, and each form has up to three.
const FORMS_MAX: usize = 21;

/// The service of a question.
pub struct Service {
    /// Its current check.
    pub check: ServiceCheck,
    /// That check, and those of its other forms that the history has under other targets.
    pub(crate) forms: Vec<ServiceCheck>,
    pub(crate) targets: BTreeSet<NodeName>,
    /// Its current and former names. Empty if the question has its address instead.
    pub(crate) names: BTreeSet<String>,
    known: Arc<CheckLabels>,
}

impl Service {
    /// A question about an address follows a check through renames, but not to other addresses.
    pub(crate) fn new(check: &ServiceCheck, is_by_name: bool, snapshot: &Snapshot) -> Self {
        let known = &snapshot.check_labels;
        let (mut forms, mut targets, mut names) = (Vec::new(), BTreeSet::new(), BTreeSet::new());
        for form in [check].into_iter().chain(known.other_forms(check)) {
            let is_wanted = is_by_name || Kept::Target.of(form) == Kept::Target.of(check);
            if is_wanted && forms.len() < FORMS_MAX && targets.insert(target_name(form)) {
                forms.push(form.clone());
                let name = form.name().filter(|name| is_by_name && known.is_called(name, check));
                names.extend(name.map(str::to_owned));
            }
        }
        Self { check: check.clone(), forms, targets, names, known: Arc::clone(known) }
    }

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
        let Some(check) = check else { return Ok(None) };
        let mut forms = snapshot.check_labels.other_forms(&check).into_iter().chain([&check]);
        let is_by_name = forms.any(|form| form.name() == Some(name));
        Ok(Some(Self::new(&check, is_by_name, snapshot)))
    }

    /// Whether a check of the past stood for this service.
    pub fn was(&self, other: &ServiceCheck) -> bool {
        self.had_target(&target_name(other), other)
    }

    /// The same for a check whose target is at hand. Its name counts too, because nobody may have
    /// recorded its edit.
    pub(crate) fn had_target(&self, target: &NodeName, other: &ServiceCheck) -> bool {
        self.targets.contains(target) || self.has_name_of(other) && !self.was_renamed(target, other)
    }

    pub(crate) fn has_name_of(&self, other: &ServiceCheck) -> bool {
        other.name().is_some_and(|name| self.names.contains(name))
    }

    /// Whether a namesake has taken its past along to another name.
    fn was_renamed(&self, target: &NodeName, other: &ServiceCheck) -> bool {
        let edited = self.known.edits().all().map(|edit| &edit.old);
        let own = edited.filter(|old| old.name() == other.name() && target_name(old) == *target);
        own.flat_map(|old| self.known.later_forms(old)).any(|form| !self.has_name_of(form))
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

/// A former name only counts if no check has it now.
fn checks_called(name: &str, snapshot: &Snapshot) -> Vec<(ServiceCheck, CheckedBy)> {
    let all = snapshot.checks().into_iter().filter(|(check, _)| has_path(check));
    let (current, mut others): (Vec<_>, Vec<_>) =
        all.partition(|(check, _)| check.is_called(name) || check.service() == name);
    if !current.is_empty() {
        return current;
    }
    others.retain(|(check, _)| snapshot.check_labels.is_called(name, check));
    others
}

fn has_any(by: &CheckedBy, hosts: &BTreeSet<NodeName>) -> bool {
    by.results.iter().map(|(host, _)| host).chain(&by.others).any(|host| hosts.contains(&host.name))
}

fn choices(called: &[(ServiceCheck, CheckedBy)]) -> String {
    Vec::from_iter(called.iter().take(CHOICES_MAX).map(|(check, _)| check.as_str())).join(", ")
}
