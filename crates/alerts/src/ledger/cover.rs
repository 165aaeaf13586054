//! The hosts and checks that an alert has named, and which of them it still covers.
//!
//! A victim that has recovered is never covered by the same alert again. So all copies of a list
//! merge to the same one, in any order.

use std::collections::BTreeMap;

use canary_core::{Reader, Wall, put_varint};
use canary_insight::packed;

use super::label_sets::Places;
use crate::types::component::VictimId;

/// The most victims that an alert takes over from other bots. It is more than the hosts of a mesh.
pub(crate) const VICTIMS_MAX: usize = 8_192;

/// The victims of one alert.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cover {
    pub(crate) victims: VictimList,
    /// Whether it has all victims of the messages. Released bots list none.
    pub(crate) is_complete: bool,
    /// When the victims that were listed last began to fail.
    pub(crate) began: Wall,
    /// When they were listed.
    pub(crate) listed_at: Wall,
    /// Their labels at an Alertmanager. The alert packs them.
    pub(crate) places: Places,
}

/// Whether each victim is still covered.
pub(crate) type VictimList = BTreeMap<VictimId, bool>;

impl Cover {
    pub(crate) fn covers(&self, victim: VictimId) -> bool {
        self.victims.get(&victim) == Some(&true)
    }

    pub(crate) fn lists(&self, victim: VictimId) -> bool {
        self.victims.contains_key(&victim)
    }

    pub(crate) fn covered(&self) -> impl Iterator<Item = VictimId> {
        self.victims.iter().filter(|(_, is_covered)| **is_covered).map(|(victim, _)| *victim)
    }

    /// Adds a copy from the same message.
    pub(crate) fn merge(&mut self, copy: &Self) {
        for (victim, is_covered) in &copy.victims {
            self.victims.entry(*victim).and_modify(|own| *own &= is_covered);
        }
        self.is_complete |= copy.is_complete;
        self.extend(copy);
    }

    /// Adds the victims that only another message about the same fault has named.
    pub(crate) fn extend(&mut self, other: &Self) {
        for (victim, is_covered) in &other.victims {
            if self.victims.len() < VICTIMS_MAX {
                self.victims.entry(*victim).or_insert(*is_covered);
            }
        }
        self.places.merge(&other.places);
        self.began = self.began.max(other.began);
        self.listed_at = self.listed_at.max(other.listed_at);
    }

    /// The ids are sorted, so their differences take about five bytes each. All receivers of a bot
    /// mostly get the same victims, so a list that equals the `previous` one is not repeated.
    pub(crate) fn pack(&self, out: &mut Vec<u8>, previous: &VictimList, now: Wall) {
        packed::put_age(out, self.began, now);
        packed::put_age(out, self.listed_at, now);
        let is_repeated = self.victims == *previous;
        out.extend([self.is_complete, is_repeated].map(u8::from));
        if is_repeated {
            return;
        }
        put_varint(out, self.victims.len() as u64);
        let mut before = 0;
        for (VictimId(id), is_covered) in &self.victims {
            put_varint(out, (id - before) << 1 | u64::from(*is_covered));
            before = *id;
        }
    }

    /// `None` if it is absent or malformed.
    pub(crate) fn read(reader: &mut Reader<'_>, previous: &VictimList, at: Wall) -> Option<Self> {
        let mut cover = Self {
            began: packed::read_age(reader, at)?,
            listed_at: packed::read_age(reader, at)?,
            places: Places::default(),
            is_complete: packed::read_flag(reader)?,
            victims: VictimList::new(),
        };
        if packed::read_flag(reader)? {
            cover.victims.clone_from(previous);
            return Some(cover);
        }
        let mut id = 0;
        for _ in 0..reader.varint().ok()? {
            let entry = reader.varint().ok()?;
            id += entry >> 1;
            if id >> VictimId::BITS > 0 {
                return None;
            }
            cover.victims.insert(VictimId(id), entry & 1 == 1);
        }
        Some(cover)
    }
}
