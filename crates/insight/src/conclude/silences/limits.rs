//! How many silences a mesh has room for. A row can hold all that are active or scheduled.

use canary_core::limits::SILENCES_BYTES_MAX;

use super::Silence;

/// The most silences. Hundreds of hosts can each have their own.
pub const COUNT_MAX: usize = 500;
/// The most bytes of each one's names, reason and author. One silence can name some hundred hosts.
pub const BYTES_EACH_MAX: usize = 16_000;
/// The most such bytes of all of them.
pub const BYTES_MAX: usize = 50_000;

/// A packed silence has at most this many bytes besides its texts.
const PACKING_BYTES: usize = 36;
const _: () = assert!(
    COUNT_MAX * PACKING_BYTES + BYTES_MAX < SILENCES_BYTES_MAX / 8 * 7,
    "ends need room, too"
);

/// The limit that a silence would exceed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Excess {
    /// [`COUNT_MAX`].
    Count,
    /// [`BYTES_EACH_MAX`].
    BytesEach,
    /// [`BYTES_MAX`].
    Bytes,
}

/// Whether these silences exceed a limit. Ended ones and maintenance windows don't count.
pub fn excess<'a>(all: impl IntoIterator<Item = &'a Silence>) -> Option<Excess> {
    let counted = all.into_iter().filter(|one| one.ended.is_none() && one.every.is_none());
    let sizes = Vec::from_iter(counted.map(Silence::text_bytes));
    if sizes.iter().any(|bytes| *bytes > BYTES_EACH_MAX) {
        Some(Excess::BytesEach)
    } else if sizes.len() > COUNT_MAX {
        Some(Excess::Count)
    } else {
        (sizes.iter().sum::<usize>() > BYTES_MAX).then_some(Excess::Bytes)
    }
}
