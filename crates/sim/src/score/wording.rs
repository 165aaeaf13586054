//! Compares the words of incidents with the fault: some must appear, and others must not.

use std::collections::{BTreeMap, BTreeSet};

use canary_insight::{Confidence, IncidentState};

use super::Expect;
use crate::world::HostId;

/// No incident may say this, unless the fault expects it.
pub(super) const PARALLEL_LINK: &str = "one of several parallel links is broken";

/// The sentences and the evidence of all open incidents, with the observers that showed them. They
/// change without an event.
#[derive(Debug, Default)]
pub(super) struct Wording(BTreeMap<(String, Confidence), BTreeSet<HostId>>);

impl Wording {
    pub(super) fn add(&mut self, observer: HostId, incident: &IncidentState) {
        for text in incident.text.evidence.iter().chain([&incident.text.summary]) {
            self.0.entry((text.clone(), incident.confidence)).or_default().insert(observer);
        }
    }

    /// The expected words that some observers have not shown, with the number of these observers.
    pub(super) fn missing(
        &self,
        expect: &Expect,
        observers: &[HostId],
    ) -> Vec<(String, usize, Confidence)> {
        let missing = |choices: &Vec<String>| {
            let mut silent: BTreeSet<_> = observers.iter().collect();
            for ((text, _), by) in &self.0 {
                if choices.iter().any(|words| text.contains(words)) {
                    silent.retain(|observer| !by.contains(observer));
                }
            }
            let what = format!("did not say: {}", choices.join(" or "));
            (!silent.is_empty()).then_some((what, silent.len(), Confidence::Low))
        };
        expect.says.iter().filter_map(missing).collect()
    }

    /// The texts with words that are not true, with the number of observers.
    pub(super) fn untrue(&self, expect: &Expect) -> Vec<(String, usize, Confidence)> {
        let is_expected = expect.says.iter().flatten().any(|words| words == PARALLEL_LINK);
        let never = expect.never.iter().map(String::as_str);
        let never: Vec<_> = never.chain((!is_expected).then_some(PARALLEL_LINK)).collect();
        let untrue =
            self.0.iter().filter(|((text, _), _)| never.iter().any(|words| text.contains(words)));
        untrue
            .map(|((text, confidence), by)| (format!("said: {text}"), by.len(), *confidence))
            .collect()
    }

    /// All texts, for the log of a run.
    pub(super) fn texts(&self) -> impl Iterator<Item = String> + '_ {
        self.0.iter().map(|((text, _), by)| format!("{:8}  {text}", format!("{} said", by.len())))
    }
}
