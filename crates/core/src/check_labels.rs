//! The labels of service checks. They come from a bot's settings, and rows don't have them.

use std::collections::BTreeMap;

use crate::identity::Labels;
use crate::row::check_kind::{CheckKind, CheckTarget};
use crate::row::service_check::ServiceCheck;

/// The labels of every check in a bot's settings, including those that only other nodes run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CheckLabels(BTreeMap<ServiceCheck, Labels>);

impl CheckLabels {
    /// Adds a check. If it's already known, it keeps the labels whose keys these lack.
    pub fn add(&mut self, check: &ServiceCheck, labels: &Labels) {
        let known = self.0.entry(check.clone()).or_default();
        let both = known.iter().chain(labels.iter());
        let both = Labels::new(both.map(|(key, value)| (key.to_owned(), value.to_owned())));
        *known = both.unwrap_or_else(|_| labels.clone());
    }

    /// Whether this bot knows which labels a check has. Those that bots discover never have any.
    pub fn knows(&self, check: &ServiceCheck) -> bool {
        let kind = check.kind();
        self.0.contains_key(check)
            || kind.target() == CheckTarget::Discovered && kind != CheckKind::Other
    }

    /// The keys and values of a check's labels.
    pub fn of(&self, check: &ServiceCheck) -> impl Iterator<Item = (&str, &str)> {
        self.0.get(check).into_iter().flat_map(Labels::iter)
    }

    /// Whether a text is the check's name, or one of its labels as `key=value`.
    pub fn matches(&self, text: &str, check: &ServiceCheck) -> bool {
        check.is_called(text) || self.has_label(text, check)
    }

    /// Whether a text is one of the check's labels, as `key=value`.
    pub fn has_label(&self, text: &str, check: &ServiceCheck) -> bool {
        text.split_once('=').is_some_and(|label| self.of(check).any(|own| own == label))
    }

    /// All checks that this bot knows the labels of.
    pub fn checks(&self) -> impl Iterator<Item = &ServiceCheck> {
        self.0.keys()
    }
}
