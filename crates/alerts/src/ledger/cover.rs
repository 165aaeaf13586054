//! The hosts and checks that an alert has named, and which of them it still covers.
//!
//! Once a component has recovered, the same alert never covers it again. That's why copies of a
//! list merge to the same result in any order.

use std::collections::BTreeMap;

use canary_core::{Reader, Wall, put_varint};
use canary_insight::packed;

use super::label_sets::LabelSets;
use crate::types::component::ComponentId;

/// The most components that an alert adopts from other bots. It's more than a mesh has hosts.
pub(crate) const COMPONENTS_MAX: usize = 8_192;

/// The components of one alert.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cover {
    pub(crate) components: ComponentList,
    /// Whether this lists every component that the notifications named. Alerts stored by 0.3 list none.
    pub(crate) is_complete: bool,
    /// When the most recently listed components started failing.
    pub(crate) began: Wall,
    /// When those components were listed.
    pub(crate) listed_at: Wall,
    /// The components' labels in Alertmanager. The alert packs these, not [`Self::pack`].
    pub(crate) label_sets: LabelSets,
}

pub(crate) type ComponentList = BTreeMap<ComponentId, Listing>;

/// How an alert lists a component. Rows and files contain these numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Listing {
    /// It's only on record, for example because it has recovered. If it fails now, it pages again.
    Named = 0,
    /// The alert stays open for it, and it needs no other notification.
    Covered = 1,
}

impl Cover {
    pub(crate) fn covers(&self, component: ComponentId) -> bool {
        self.components.get(&component) == Some(&Listing::Covered)
    }

    pub(crate) fn lists(&self, component: ComponentId) -> bool {
        self.components.contains_key(&component)
    }

    pub(crate) fn covered(&self) -> impl Iterator<Item = ComponentId> {
        self.components
            .iter()
            .filter(|(_, listing)| **listing == Listing::Covered)
            .map(|(component, _)| *component)
    }

    /// Merges a copy from the same notification.
    pub(crate) fn merge(&mut self, copy: &Self) {
        for (component, listing) in &copy.components {
            self.components.entry(*component).and_modify(|own| *own = (*own).min(*listing));
        }
        self.is_complete |= copy.is_complete;
        self.extend(copy);
    }

    /// Adds the components that only another notification about the same fault has named.
    pub(crate) fn extend(&mut self, other: &Self) {
        for (component, listing) in &other.components {
            if self.components.len() < COMPONENTS_MAX {
                self.components.entry(*component).or_insert(*listing);
            }
        }
        self.label_sets.merge(&other.label_sets);
        self.began = self.began.max(other.began);
        self.listed_at = self.listed_at.max(other.listed_at);
    }

    /// The ids are sorted, so their deltas take about five bytes each. A bot's receivers mostly get
    /// the same components, so a list that equals the `previous` one isn't repeated.
    pub(crate) fn pack(&self, out: &mut Vec<u8>, previous: &ComponentList, now: Wall) {
        packed::put_age(out, self.began, now);
        packed::put_age(out, self.listed_at, now);
        let is_repeated = self.components == *previous;
        out.extend([self.is_complete, is_repeated].map(u8::from));
        if is_repeated {
            return;
        }
        put_varint(out, self.components.len() as u64);
        let mut before = 0;
        for (ComponentId(id), listing) in &self.components {
            put_varint(out, (id - before) << 1 | *listing as u64);
            before = *id;
        }
    }

    /// Returns `None` if the cover is missing or malformed.
    pub(crate) fn read(
        reader: &mut Reader<'_>,
        previous: &ComponentList,
        at: Wall,
    ) -> Option<Self> {
        let mut cover = Self {
            began: packed::read_age(reader, at)?,
            listed_at: packed::read_age(reader, at)?,
            label_sets: LabelSets::default(),
            is_complete: packed::read_flag(reader)?,
            components: ComponentList::new(),
        };
        if packed::read_flag(reader)? {
            cover.components.clone_from(previous);
            return Some(cover);
        }
        let mut id = 0;
        for _ in 0..reader.varint().ok()? {
            let entry = reader.varint().ok()?;
            id += entry >> 1;
            if id >> ComponentId::BITS > 0 {
                return None;
            }
            let listing = if entry & 1 == 1 { Listing::Covered } else { Listing::Named };
            cover.components.insert(ComponentId(id), listing);
        }
        Some(cover)
    }
}
