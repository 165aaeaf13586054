//! The record of the sets of labels under which an Alertmanager has one alert.

use std::collections::{BTreeMap, BTreeSet};

use canary_core::{Reader, put_varint};
use canary_insight::packed;

use super::labels::AlertLabels;
use crate::types::component::VictimId;

/// The most places of one alert. So many zones take about a quarter of a row's entry.
const PLACES_MAX: usize = 256;
/// A place with more victims lasts until its alert ends. Rows have no room for longer lists.
const VICTIMS_MAX: usize = 16;

/// It is empty if the alert has only the labels of its subject, as with released bots.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Places {
    pub(crate) all: BTreeMap<AlertLabels, Place>,
    /// Whether each host among the victims is a place, even if it is not recorded here.
    pub(crate) names_hosts: bool,
}

/// One set of labels.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Place {
    /// It ends when these have recovered. Without any, it ends with its alert.
    pub(crate) victims: BTreeSet<VictimId>,
    pub(crate) is_over: bool,
}

impl Places {
    pub(crate) fn add(&mut self, labels: AlertLabels, victims: impl IntoIterator<Item = VictimId>) {
        self.insert(labels, Place { victims: victims.into_iter().collect(), is_over: false });
    }

    /// Copies merge to the same record in any order.
    pub(crate) fn merge(&mut self, other: &Self) {
        self.names_hosts |= other.names_hosts;
        for (labels, place) in &other.all {
            self.insert(labels.clone(), place.clone());
        }
    }

    fn insert(&mut self, labels: AlertLabels, new: Place) {
        let place = self.all.entry(labels).or_insert_with(|| new.clone());
        let lasts = place.victims.is_empty() || new.victims.is_empty();
        place.is_over |= new.is_over;
        place.victims.extend(new.victims);
        if lasts || place.victims.len() > VICTIMS_MAX {
            place.victims.clear();
        }
        // Labels without a node come first, and stay.
        if self.all.len() > PLACES_MAX {
            self.all.pop_last();
        }
    }

    pub(crate) fn pack(&self, out: &mut Vec<u8>) {
        out.push(self.names_hosts.into());
        put_varint(out, self.all.len() as u64);
        for (labels, place) in &self.all {
            labels.pack(out);
            out.extend([place.is_over.into(), place.victims.len() as u8]);
            for VictimId(id) in &place.victims {
                put_varint(out, *id);
            }
        }
    }

    /// `None` if it is absent or malformed.
    pub(crate) fn read(reader: &mut Reader<'_>) -> Option<Self> {
        let mut places = Self { names_hosts: packed::read_flag(reader)?, ..Self::default() };
        for _ in 0..reader.varint().ok()? {
            let labels = AlertLabels::read(reader)?;
            let mut place = Place { is_over: packed::read_flag(reader)?, victims: BTreeSet::new() };
            for _ in 0..reader.byte().ok()? {
                place.victims.insert(VictimId(reader.varint().ok()?));
            }
            places.insert(labels, place);
        }
        Some(places)
    }
}
