//! What a bot knows about service checks beyond their texts: their labels, and their other forms.
//!
//! Labels come from the bot's settings, and rows don't have them. Filters, silences, alerts,
//! baselines and queries all ask here, so that they follow an edited check in the same way.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::check_edits::{CheckEdits, CheckList, Links};
use crate::identity::Labels;
use crate::limits::MESH_FILE_CHECKS_MAX;
use crate::row::check_kind::{CheckKind, CheckTarget};
use crate::row::service_check::ServiceCheck;

/// Every check in a bot's settings, including those that only other nodes run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CheckLabels {
    configured: BTreeMap<ServiceCheck, Labels>,
    /// The digests that aren't zero.
    hidden: CheckList,
    /// The last labels of checks that are gone, because their failures outlast them.
    removed: BTreeMap<ServiceCheck, Labels>,
    edits: Arc<CheckEdits>,
}

/// Changes.
impl CheckLabels {
    /// Adds a check. If it's already known, it keeps the labels whose keys these lack.
    pub fn add(&mut self, check: &ServiceCheck, labels: &Labels) {
        let known = self.configured.entry(check.clone()).or_default();
        let both = known.iter().chain(labels.iter());
        let both = Labels::new(both.map(|(key, value)| (key.to_owned(), value.to_owned())));
        *known = both.unwrap_or_else(|_| labels.clone());
    }

    /// Takes out a check that another form replaces.
    pub fn remove(&mut self, check: &ServiceCheck) {
        self.removed.extend(self.configured.remove_entry(check));
    }

    /// Sets a check's digest in the [`CheckList`].
    pub fn set_hidden(&mut self, check: &ServiceCheck, digest: u16) {
        if digest != 0 {
            self.hidden.insert(check.clone(), digest);
        }
    }

    /// Replaces the edits.
    pub fn set_edits(&mut self, edits: Arc<CheckEdits>) {
        self.edits = edits;
    }

    /// Takes over what a bot knew with its previous settings.
    pub fn succeed(&mut self, before: &Self) {
        self.edits = Arc::clone(&before.edits);
        if before.removed.len() < MESH_FILE_CHECKS_MAX {
            self.removed.extend(before.removed.clone());
        }
        self.removed.extend(before.configured.clone());
        self.removed.retain(|check, _| !self.configured.contains_key(check));
    }
}

/// Labels and names.
impl CheckLabels {
    /// Whether this bot knows which labels a check has. Those that bots discover never have any.
    pub fn knows(&self, check: &ServiceCheck) -> bool {
        let kind = check.kind();
        self.labels(check).is_some()
            || kind.target() == CheckTarget::Discovered && kind != CheckKind::Other
    }

    /// The keys and values of a check's labels.
    pub fn of(&self, check: &ServiceCheck) -> impl Iterator<Item = (&str, &str)> {
        self.labels(check).into_iter().flat_map(Labels::iter)
    }

    fn labels(&self, check: &ServiceCheck) -> Option<&Labels> {
        if let Some(labels) = self.configured.get(check) {
            return Some(labels);
        }
        let mut forms = self.other_forms(check).into_iter();
        forms.find_map(|form| self.configured.get(form)).or(self.removed.get(check))
    }

    /// Whether a text is the check's name, or one of its labels as `key=value`.
    pub fn matches(&self, text: &str, check: &ServiceCheck) -> bool {
        self.is_called(text, check) || self.has_label(text, check)
    }

    /// Whether a person may mean a check by this text. It keeps a former name until another check
    /// takes it.
    pub fn is_called(&self, text: &str, check: &ServiceCheck) -> bool {
        if check.is_called(text) {
            return true;
        }
        let forms = self.other_forms(check);
        forms.iter().any(|form| form.is_called(text))
            && self.checks().all(|other| !other.is_called(text) || forms.contains(&other))
    }

    /// Whether a text is one of the check's labels, as `key=value`.
    pub fn has_label(&self, text: &str, check: &ServiceCheck) -> bool {
        text.split_once('=').is_some_and(|label| self.of(check).any(|own| own == label))
    }

    /// All checks in this bot's settings.
    pub fn checks(&self) -> impl Iterator<Item = &ServiceCheck> {
        self.configured.keys()
    }

    /// The same checks, as needed to find edits.
    pub fn list(&self) -> CheckList {
        let mut list = CheckList::new();
        for check in self.checks() {
            list.insert(check.clone(), self.hidden.get(check).copied().unwrap_or_default());
        }
        list
    }
}

/// Forms.
impl CheckLabels {
    /// The edits of all checks.
    pub fn edits(&self) -> &CheckEdits {
        &self.edits
    }

    /// What a check was before its edits, the latest form first.
    pub fn earlier_forms(&self, check: &ServiceCheck) -> Vec<&ServiceCheck> {
        self.forms(check, &self.edits.earlier)
    }

    /// What a check has become, on this host or on another.
    pub fn later_forms(&self, check: &ServiceCheck) -> Vec<&ServiceCheck> {
        self.forms(check, &self.edits.later)
    }

    /// Its later forms, and then its earlier ones. After an edit is undone, a form is among both.
    pub fn other_forms(&self, check: &ServiceCheck) -> Vec<&ServiceCheck> {
        [self.later_forms(check), self.earlier_forms(check)].concat()
    }

    /// Two checks in the same settings are never one, as when an old form is added again.
    fn forms<'a>(&self, check: &ServiceCheck, links: &'a Links) -> Vec<&'a ServiceCheck> {
        links.follow(check, |form| {
            self.configured.contains_key(check) && self.configured.contains_key(form)
        })
    }
}
