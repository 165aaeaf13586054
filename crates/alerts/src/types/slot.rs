//! Lets several receivers share the single legacy list of a row.
//!
//! Each receiver has its own ledger, so that a failing receiver neither delays the others nor
//! causes duplicates for them. In the legacy list, the lowest bits of an id identify the receiver.

use canary_core::stable_hash;
use canary_insight::Id;

/// The most receivers that one bot can have.
pub const RECEIVERS_MAX: usize = 16;
/// The bits that identify the receiver.
const BITS: u64 = RECEIVERS_MAX as u64 - 1;

/// One receiver's part of the legacy list.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Slot {
    /// Identifies the whole set of receivers.
    pub(crate) group: u64,
    /// This receiver's position in the set.
    pub(crate) position: u8,
    /// Identifies this receiver in any set. `None` if this set has it twice.
    pub(crate) identity: Option<u64>,
    /// Whether the receiver was removed, and only stays in the set until its alerts have ended.
    pub(crate) is_removed: bool,
    /// The bits of an id that the position replaces. A single receiver keeps its ids unchanged.
    replaced_bits: u64,
}

impl Slot {
    /// The slot of the receiver at `position`, given the `ids` of all receivers.
    pub(crate) fn new(position: usize, ids: &[u64]) -> Self {
        if let [only] = ids {
            return Self { group: *only, ..Self::default() };
        }
        let group = stable_hash(ids.iter().flat_map(|id| id.to_le_bytes()));
        Self { group, position: position as u8, replaced_bits: BITS, ..Self::default() }
    }

    /// An alert's id as it appears in the legacy list.
    pub(crate) fn key(self, id: Id) -> Id {
        Id(id.0 & !self.replaced_bits | u64::from(self.position))
    }
}
