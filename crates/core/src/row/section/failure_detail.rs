//! Details of a failure that its kind does not show. They are published together with the cells.
//!
//! [`Failure`](crate::Failure) cannot get new variants, because other programs match it
//! exhaustively. A note adds the details instead.

use std::iter::Peekable;

use crate::row::cell::{Reader, put_varint};

/// A detail of a failure that its kind does not show. Later releases may add variants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Note {
    /// The connection was accepted, but no answer came: the host is up, but its bot hangs.
    Accepted,
    /// A proxy answered that it cannot reach the bot behind it.
    Gateway,
    /// Small packets arrive, but packets above this many bytes are lost. `None` while the size is
    /// not known.
    LargeLost(Option<u16>),
    /// Other connections to the node were answered while this one waited.
    Intermittent,
}

/// A code of at least this number is a packet size. It is the smallest packet that every network
/// must carry (RFC 791).
const SIZES_FROM: u16 = 68;

impl Note {
    /// The lower-case name, as in APIs.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Accepted => "accepted",
            Self::Gateway => "gateway",
            Self::LargeLost(_) => "large_packets_lost",
            Self::Intermittent => "intermittent",
        }
    }

    /// The size of the largest packets that arrive, if it is known that larger ones are lost.
    pub const fn packet_bytes_max(self) -> Option<u16> {
        match self {
            Self::LargeLost(bytes_max) => bytes_max,
            Self::Accepted | Self::Gateway | Self::Intermittent => None,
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
            Self::LargeLost(Some(bytes_max)) => bytes_max.max(SIZES_FROM),
        }
    }

    fn from_code(code: u64) -> Option<Self> {
        match code {
            1 => Some(Self::Accepted),
            2 => Some(Self::Gateway),
            3 => Some(Self::LargeLost(None)),
            4 => Some(Self::Intermittent),
            _ => {
                let bytes_max = u16::try_from(code).ok().filter(|bytes| *bytes >= SIZES_FROM)?;
                Some(Self::LargeLost(Some(bytes_max)))
            }
        }
    }
}

/// Packs notes in ascending order of the places of their cells. Each has the number of places that
/// are skipped before it, and a code. `None` if there are no notes.
pub(crate) fn pack(notes: impl IntoIterator<Item = (u32, Note)>) -> Option<Box<[u8]>> {
    let (mut packed, mut next) = (Vec::new(), 0);
    for (place, note) in notes {
        put_varint(&mut packed, u64::from(place - next));
        put_varint(&mut packed, note.code().into());
        next = place + 1;
    }
    (!packed.is_empty()).then(|| packed.into())
}

/// Reads notes up to the first one that is malformed. Notes of later releases are left out.
pub(crate) fn unpack(packed: &[u8]) -> impl Iterator<Item = (usize, Note)> + '_ {
    let (mut reader, mut next) = (Reader(packed), 0_usize);
    std::iter::from_fn(move || {
        let skipped = usize::try_from(reader.varint().ok()?).ok()?;
        let place = next.checked_add(skipped)?;
        next = place.checked_add(1)?;
        Some((place, Note::from_code(reader.varint().ok()?)))
    })
    .filter_map(|(place, note)| Some((place, note?)))
}

/// The note of the cell at `place`, or whatever else is listed by place. Successive calls must have
/// ascending places.
pub(crate) fn of<T>(
    notes: &mut Peekable<impl Iterator<Item = (usize, T)>>,
    place: usize,
) -> Option<T> {
    while notes.next_if(|(at, _)| *at < place).is_some() {}
    notes.next_if(|(at, _)| *at == place).map(|(_, note)| note)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packed_notes_are_unpacked_without_codes_of_later_releases() {
        let notes = [
            (0, Note::Accepted),
            (1, Note::LargeLost(Some(1400))),
            (7, Note::LargeLost(None)),
            (9, Note::Intermittent),
            (300, Note::Gateway),
            (301, Note::LargeLost(Some(u16::MAX))),
        ];
        let packed = pack(notes).unwrap();
        let read: Vec<_> = unpack(&packed).collect();
        assert_eq!(read, notes.map(|(place, note)| (place as usize, note)));
        assert!(packed.len() < 3 * notes.len() + 2, "a few bytes each: {packed:?}");
        for end in 0..packed.len() {
            assert!(read.starts_with(&unpack(&packed[..end]).collect::<Vec<_>>()));
        }
        assert_eq!(pack([]), None, "pairs without a note take no bytes");
        // The codes 5 to 67 are unused, and larger codes than `u16::MAX` are no packet size.
        let later = [0, 5, 0, 67, 0, 0xff, 0xff, 0xff, 1, 0, 1];
        assert_eq!(unpack(&later).collect::<Vec<_>>(), [(3, Note::Accepted)]);
        let endless = [0xff; 40];
        assert_eq!(unpack(&endless).count(), 0);
    }

    #[test]
    fn places_without_a_note_have_none() {
        let packed = pack([(2, Note::Accepted), (4, Note::Gateway)]).unwrap();
        let mut notes = unpack(&packed).peekable();
        let found = [0, 2, 3, 5].map(|place| of(&mut notes, place));
        assert_eq!(found, [None, Some(Note::Accepted), None, None]);
    }
}
