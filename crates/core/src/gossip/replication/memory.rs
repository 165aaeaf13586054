//! Limits the memory for rows and rosters of other nodes. The limit is twice what an honest mesh of
//! the known members needs, whichever peer sends them.

use crate::context::members::Members;
use crate::limits::{HOLDINGS_FLOOR, HOLDINGS_UNKNOWN};

/// Size of the largest packed cell of an honest row, in bytes.
const CELL_BYTES_MAX: usize = 14;
/// Size of a row in addition to its cells, in bytes.
const ROW_OVERHEAD: usize = 512;
/// Size of a name in a roster if its text is shared, in bytes.
const SHARED_NAME_BYTES: usize = 16;

/// Memory in use, separately for rows of known and unknown members. It is recomputed once a second.
/// In between, freed memory is not subtracted.
#[derive(Debug, Default)]
pub(super) struct Memory {
    /// Number of known members.
    known: usize,
    /// Bytes of their rows and the rosters of these rows.
    of_known: usize,
    /// The same for unknown members.
    of_unknown: usize,
}

impl Memory {
    /// The limit: twice what this many members need for a row and a roster each, because rosters
    /// differ while members join and leave. A constant is added for small meshes.
    fn allowance(&self, known: usize) -> usize {
        let known = self.known.max(known) + 1;
        HOLDINGS_FLOOR + 2 * known * (known * (CELL_BYTES_MAX + SHARED_NAME_BYTES) + ROW_OVERHEAD)
    }

    /// Whether `bytes` more for rows of a known or unknown member are allowed.
    pub(super) fn may_take(&self, bytes: usize, is_known: bool, members: &Members) -> bool {
        if is_known {
            self.of_known + bytes <= self.allowance(members.present_known())
        } else {
            // A newcomer receives the rows of a whole mesh before it has reached any of it.
            let allowance = self.allowance(members.present());
            self.of_unknown + bytes <= (allowance / HOLDINGS_UNKNOWN.0).min(HOLDINGS_UNKNOWN.1)
        }
    }

    /// Records that `after` bytes replaced `before` bytes.
    pub(super) fn replace(&mut self, before: usize, after: usize, is_known: bool) {
        let held = if is_known { &mut self.of_known } else { &mut self.of_unknown };
        *held = (*held + after).saturating_sub(before);
    }

    /// Counts a member for the limit, whether it has a row or not.
    pub(super) fn count_member(&mut self, is_known: bool) {
        self.known += usize::from(is_known);
    }
}
