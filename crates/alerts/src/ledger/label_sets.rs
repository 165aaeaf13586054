//! Records the label sets under which Alertmanager has one alert.

use std::collections::{BTreeMap, BTreeSet};

use canary_core::{Reader, put_varint};
use canary_insight::packed;

use super::labels::AlertLabels;
use crate::types::component::ComponentId;

/// The most label sets per alert. This many zones take up about a quarter of a row entry.
const LABEL_SETS_MAX: usize = 256;
/// A label set with more components lasts until its alert resolves. Rows can't fit longer lists.
const COMPONENTS_MAX: usize = 16;
/// The same for a set with the labels of checks: 16 checks that are down in three zones.
const CHECK_COMPONENTS_MAX: usize = 96;

/// Empty if the alert only has the labels of its subject, like those stored by 0.3.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct LabelSets {
    pub(crate) all: BTreeMap<AlertLabels, LabelSet>,
    /// Whether every host in the alert has its own label set, even if it isn't recorded here.
    pub(crate) names_hosts: bool,
}

/// The state of one label set.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct LabelSet {
    /// The label set resolves when these have recovered. If there are none, it resolves with its alert.
    pub(crate) components: BTreeSet<ComponentId>,
    pub(crate) is_over: bool,
}

impl LabelSets {
    pub(crate) fn add(
        &mut self,
        labels: AlertLabels,
        components: impl IntoIterator<Item = ComponentId>,
    ) {
        self.insert(
            labels,
            LabelSet { components: components.into_iter().collect(), is_over: false },
        );
    }

    /// Copies merge to the same record in any order.
    pub(crate) fn merge(&mut self, other: &Self) {
        self.names_hosts |= other.names_hosts;
        for (labels, set) in &other.all {
            self.insert(labels.clone(), set.clone());
        }
    }

    fn insert(&mut self, labels: AlertLabels, new: LabelSet) {
        let limit = if labels.of_checks.is_empty() { COMPONENTS_MAX } else { CHECK_COMPONENTS_MAX };
        let set = self.all.entry(labels).or_insert_with(|| new.clone());
        let lasts = set.components.is_empty() || new.components.is_empty();
        set.is_over |= new.is_over;
        set.components.extend(new.components);
        if lasts || set.components.len() > limit {
            set.components.clear();
        }
        // Label sets without a node sort first, so they're kept.
        if self.all.len() > LABEL_SETS_MAX {
            self.all.pop_last();
        }
    }

    pub(crate) fn pack(&self, out: &mut Vec<u8>) {
        out.push(self.names_hosts.into());
        put_varint(out, self.all.len() as u64);
        for (labels, set) in &self.all {
            labels.pack(out);
            out.extend([set.is_over.into(), set.components.len() as u8]);
            for ComponentId(id) in &set.components {
                put_varint(out, *id);
            }
        }
    }

    /// Packs the labels of checks. They follow everything that 0.5.0 reads of an alert.
    pub(crate) fn pack_of_checks(&self, out: &mut Vec<u8>) {
        if self.all.keys().all(|labels| labels.of_checks.is_empty()) {
            return;
        }
        for AlertLabels { of_checks, .. } in self.all.keys() {
            out.push(of_checks.len() as u8);
            for (key, value) in of_checks {
                packed::put_text(out, key);
                packed::put_text(out, value);
            }
        }
    }
}

/// Label sets that still lack the labels of their checks, so that some may look alike.
#[derive(Default)]
pub(crate) struct PartialLabelSets {
    all: Vec<(AlertLabels, LabelSet)>,
    names_hosts: bool,
}

impl PartialLabelSets {
    /// Reads the labels of the checks, if there are any.
    pub(crate) fn complete(self, reader: &mut Reader<'_>) -> LabelSets {
        let mut label_sets = LabelSets { names_hosts: self.names_hosts, ..LabelSets::default() };
        for (mut labels, set) in self.all {
            for _ in 0..reader.byte().unwrap_or_default() {
                let label = packed::read_text(reader).zip(packed::read_text(reader));
                labels.of_checks.extend(label.map(|(key, value)| (key.into(), value.into())));
            }
            label_sets.insert(labels, set);
        }
        label_sets
    }

    /// Returns `None` if the label sets are missing or malformed.
    pub(crate) fn read(reader: &mut Reader<'_>) -> Option<Self> {
        let mut label_sets = Self { names_hosts: packed::read_flag(reader)?, ..Self::default() };
        for _ in 0..reader.varint().ok()? {
            let labels = AlertLabels::read(reader)?;
            let mut set =
                LabelSet { is_over: packed::read_flag(reader)?, components: BTreeSet::new() };
            for _ in 0..reader.byte().ok()? {
                set.components.insert(ComponentId(reader.varint().ok()?));
            }
            label_sets.all.push((labels, set));
        }
        Some(label_sets)
    }
}
