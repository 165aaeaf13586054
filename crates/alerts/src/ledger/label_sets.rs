//! The record of the sets of labels under which an Alertmanager has one alert.

use std::collections::{BTreeMap, BTreeSet};

use canary_core::{Reader, put_varint};
use canary_insight::packed;

use super::labels::AlertLabels;
use crate::types::component::ComponentId;

/// The most places of one alert. So many zones take about a quarter of a row's entry.
const LABEL_SETS_MAX: usize = 256;
/// A place with more victims lasts until its alert ends. Rows have no room for longer lists.
const COMPONENTS_MAX: usize = 16;

/// It is empty if the alert has only the labels of its subject, as with released bots.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct LabelSets {
    pub(crate) all: BTreeMap<AlertLabels, LabelSet>,
    /// Whether each host among the victims is a place, even if it is not recorded here.
    pub(crate) names_hosts: bool,
}

/// One set of labels.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct LabelSet {
    /// It ends when these have recovered. Without any, it ends with its alert.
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
        let set = self.all.entry(labels).or_insert_with(|| new.clone());
        let lasts = set.components.is_empty() || new.components.is_empty();
        set.is_over |= new.is_over;
        set.components.extend(new.components);
        if lasts || set.components.len() > COMPONENTS_MAX {
            set.components.clear();
        }
        // Labels without a node come first, and stay.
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

    /// `None` if it is absent or malformed.
    pub(crate) fn read(reader: &mut Reader<'_>) -> Option<Self> {
        let mut label_sets = Self { names_hosts: packed::read_flag(reader)?, ..Self::default() };
        for _ in 0..reader.varint().ok()? {
            let labels = AlertLabels::read(reader)?;
            let mut set =
                LabelSet { is_over: packed::read_flag(reader)?, components: BTreeSet::new() };
            for _ in 0..reader.byte().ok()? {
                set.components.insert(ComponentId(reader.varint().ok()?));
            }
            label_sets.insert(labels, set);
        }
        Some(label_sets)
    }
}
