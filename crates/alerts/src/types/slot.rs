//! Lets several receivers share the one list of sent alerts that released bots read.
//!
//! Each receiver has a ledger of its own, so that one that fails neither delays the others nor makes
//! them get a message twice. The last bits of an id in the list name the receiver.

use canary_core::stable_hash;
use canary_insight::Id;

/// The most receivers of one bot.
pub const RECEIVERS_MAX: usize = 16;
/// The bits that name the receiver.
const BITS: u64 = RECEIVERS_MAX as u64 - 1;

/// The part of the list that belongs to one receiver.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Slot {
    /// Identifies all receivers together.
    pub(crate) group: u64,
    /// The position of this one among them.
    pub(crate) position: u8,
    /// The bits that it replaces in an id. A single receiver keeps its ids.
    replaced_bits: u64,
    /// The bits of an id that do not change the order of the bots, so that one bot sends to all.
    pub(crate) ignored_bits: u64,
}

impl Slot {
    /// The share of the receiver at a position among the ids of all.
    pub(crate) fn new(position: usize, ids: &[u64]) -> Self {
        if let [only] = ids {
            return Self { group: *only, ..Self::default() };
        }
        let group = stable_hash(ids.iter().flat_map(|id| id.to_le_bytes()));
        Self { group, position: position as u8, replaced_bits: BITS, ignored_bits: BITS }
    }

    /// The id that an alert has in the list.
    pub(crate) fn key(self, id: Id) -> Id {
        Id(id.0 & !self.replaced_bits | u64::from(self.position))
    }
}
