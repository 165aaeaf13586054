//! The lost packets of each direction of a pair, in a row.

use std::ops::AddAssign;

use crate::row::cell::{Reader, put_varint};

/// Lost packets of a pair whose direction is known.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Lost {
    /// Packets that were lost on the way to the target.
    pub to_target: u64,
    /// Packets that were lost on the way back to the source.
    pub to_source: u64,
}

impl Lost {
    pub(crate) fn is_none(self) -> bool {
        self == Self::default()
    }
}

impl AddAssign for Lost {
    fn add_assign(&mut self, more: Self) {
        self.to_target = self.to_target.saturating_add(more.to_target);
        self.to_source = self.to_source.saturating_add(more.to_source);
    }
}

/// Packs the counts of pairs in ascending order of their indices. Each has the number of indices
/// that are skipped before it, and both counts. `None` if there are none.
pub(crate) fn pack(lost: impl IntoIterator<Item = (u32, Lost)>) -> Option<Box<[u8]>> {
    let mut packed = Vec::new();
    let mut next = 0;
    for (index, Lost { to_target, to_source }) in lost {
        put_varint(&mut packed, u64::from(index - next));
        put_varint(&mut packed, to_target);
        put_varint(&mut packed, to_source);
        next = index + 1;
    }
    if packed.is_empty() { None } else { Some(packed.into()) }
}

/// Reads counts up to the first one that is malformed.
pub(crate) fn unpack(packed: &[u8]) -> impl Iterator<Item = (usize, Lost)> + '_ {
    let mut reader = Reader(packed);
    let mut next = 0_usize;
    std::iter::from_fn(move || {
        let skipped = usize::try_from(reader.varint().ok()?).ok()?;
        let index = next.checked_add(skipped)?;
        next = index.checked_add(1)?;
        let to_target = reader.varint().ok()?;
        let to_source = reader.varint().ok()?;
        Some((index, Lost { to_target, to_source }))
    })
}
