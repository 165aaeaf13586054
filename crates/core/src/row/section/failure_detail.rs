//! Details of a failure that its kind does not show. They are published together with the cells.
//!
//! [`Failure`](crate::Failure) is the same in every release, and metrics use it as a label. A note
//! adds the details instead, and a bot ignores those that it doesn't know.

use std::iter::Peekable;

use crate::row::cell::{Reader, put_varint};

/// A detail of a failure that its kind does not show. Later releases may add variants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum FailureDetail {
    /// The connection was accepted, but no answer came: the host is up, but its bot hangs.
    Accepted,
    /// A proxy answered that it cannot reach the bot behind it.
    Gateway,
    /// Small packets arrive, but packets above this many bytes are lost. `None` while the size is
    /// not known.
    LargeLost(Option<u16>),
    /// Other connections to the node were answered while this one waited.
    Intermittent,
    /// The operating system of the source refused a port, a descriptor or memory. Without this
    /// detail, [`Failure::Local`](crate::Failure::Local) may also mean a lack of CPU time.
    Exhausted,
}

/// A code of at least this number is a packet size. It is the smallest packet that every network
/// must carry (RFC 791).
const SIZES_FROM: u16 = 68;

impl FailureDetail {
    /// The lower-case name, as in APIs.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Accepted => "accepted",
            Self::Gateway => "gateway",
            Self::LargeLost(_) => "large_packets_lost",
            Self::Intermittent => "intermittent",
            Self::Exhausted => "exhausted",
        }
    }

    /// The size of the largest packets that arrive, if it is known that larger ones are lost.
    pub const fn packet_bytes_max(self) -> Option<u16> {
        match self {
            Self::LargeLost(bytes_max) => bytes_max,
            Self::Accepted | Self::Gateway | Self::Intermittent | Self::Exhausted => None,
        }
    }

    /// Whether small packets arrive and large ones are lost.
    pub const fn is_large_lost(self) -> bool {
        matches!(self, Self::LargeLost(_))
    }

    fn code(self) -> u16 {
        match self {
            Self::Accepted => 1,
            Self::Gateway => 2,
            Self::LargeLost(None) => 3,
            Self::Intermittent => 4,
            Self::Exhausted => 5,
            Self::LargeLost(Some(bytes_max)) => bytes_max.max(SIZES_FROM),
        }
    }

    fn from_code(code: u64) -> Option<Self> {
        match code {
            1 => Some(Self::Accepted),
            2 => Some(Self::Gateway),
            3 => Some(Self::LargeLost(None)),
            4 => Some(Self::Intermittent),
            5 => Some(Self::Exhausted),
            _ => {
                let bytes_max = u16::try_from(code).ok().filter(|bytes| *bytes >= SIZES_FROM)?;
                Some(Self::LargeLost(Some(bytes_max)))
            }
        }
    }
}

/// Packs notes in ascending order of the indices of their cells. Each has the number of indices
/// that are skipped before it, and a code. `None` if there are no notes.
pub(crate) fn pack(details: impl IntoIterator<Item = (u32, FailureDetail)>) -> Option<Box<[u8]>> {
    let (mut packed, mut next) = (Vec::new(), 0);
    for (index, detail) in details {
        put_varint(&mut packed, u64::from(index - next));
        put_varint(&mut packed, detail.code().into());
        next = index + 1;
    }
    (!packed.is_empty()).then(|| packed.into())
}

/// Reads notes up to the first one that is malformed. Notes of later releases are left out.
pub(crate) fn unpack(packed: &[u8]) -> impl Iterator<Item = (usize, FailureDetail)> + '_ {
    let (mut reader, mut next) = (Reader(packed), 0_usize);
    std::iter::from_fn(move || {
        let skipped = usize::try_from(reader.varint().ok()?).ok()?;
        let index = next.checked_add(skipped)?;
        next = index.checked_add(1)?;
        Some((index, FailureDetail::from_code(reader.varint().ok()?)))
    })
    .filter_map(|(index, detail)| Some((index, detail?)))
}

/// The note of the cell at `place`, or whatever else is listed by index. Successive calls must have
/// ascending indices.
#[inline]
pub(crate) fn of<T>(
    details: &mut Peekable<impl Iterator<Item = (usize, T)>>,
    index: usize,
) -> Option<T> {
    // Most rows have no such list, and this is asked for each cell.
    details.peek()?;
    while details.next_if(|(at, _)| *at < index).is_some() {}
    details.next_if(|(at, _)| *at == index).map(|(_, detail)| detail)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packed_details_are_unpacked_without_codes_of_later_releases() {
        let details = [
            (0, FailureDetail::Accepted),
            (1, FailureDetail::LargeLost(Some(1400))),
            (7, FailureDetail::LargeLost(None)),
            (9, FailureDetail::Intermittent),
            (10, FailureDetail::Exhausted),
            (300, FailureDetail::Gateway),
            (301, FailureDetail::LargeLost(Some(u16::MAX))),
        ];
        let packed = pack(details).unwrap();
        let read: Vec<_> = unpack(&packed).collect();
        assert_eq!(read, details.map(|(index, detail)| (index as usize, detail)));
        assert!(packed.len() < 3 * details.len() + 2, "a few bytes each: {packed:?}");
        for end in 0..packed.len() {
            assert!(read.starts_with(&unpack(&packed[..end]).collect::<Vec<_>>()));
        }
        assert_eq!(pack([]), None, "pairs without a note take no bytes");
        // The codes 6 to 67 are unused, and larger codes than `u16::MAX` are no packet size.
        let later = [0, 6, 0, 67, 0, 0xff, 0xff, 0xff, 1, 0, 1];
        assert_eq!(unpack(&later).collect::<Vec<_>>(), [(3, FailureDetail::Accepted)]);
        let endless = [0xff; 40];
        assert_eq!(unpack(&endless).count(), 0);
    }

    #[test]
    fn cells_without_a_detail_have_none() {
        let packed = pack([(2, FailureDetail::Accepted), (4, FailureDetail::Gateway)]).unwrap();
        let mut details = unpack(&packed).peekable();
        let found = [0, 2, 3, 5].map(|index| of(&mut details, index));
        assert_eq!(found, [None, Some(FailureDetail::Accepted), None, None]);
    }
}
