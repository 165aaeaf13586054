//! The order of the cells in a row: a sorted list of names, identified by a hash of its content.
//!
//! Bots that know the same nodes have the same roster. A stable mesh therefore has a single one,
//! and its rows only contain cells.

use std::fmt;
use std::iter;
use std::sync::Arc;

use crate::identity::NodeName;
use crate::limits::ROSTER_NAMES_MAX;
use crate::row::cell::{PackError, Reader, put_varint};

/// Memory of a name in a roster in bytes, in addition to its text.
const NAME_OVERHEAD: usize = 48;
/// Memory of a roster without names, in bytes.
const ROSTER_OVERHEAD: usize = 64;

/// The fingerprint of a roster's content (128-bit FNV-1a).
///
/// It protects against accidental collisions, not against attackers. A malicious member does not
/// need a collision: it can publish false rows anyway.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RosterId(pub u128);

impl fmt::Display for RosterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

/// Names in ascending order.
#[derive(Debug, PartialEq, Eq)]
pub struct Roster {
    id: RosterId,
    names: Box<[NodeName]>,
    /// Memory that it uses, in bytes.
    bytes: usize,
}

impl Roster {
    /// Creates the roster of `names`, in any order.
    pub fn new(names: impl IntoIterator<Item = NodeName>) -> Arc<Self> {
        let mut names: Vec<_> = names.into_iter().collect();
        names.sort_unstable();
        names.dedup();
        let id = fingerprint(names.iter().map(|name| name.as_str().as_bytes()));
        let bytes = names.iter().map(bytes_of).sum::<usize>() + ROSTER_OVERHEAD;
        Arc::new(Self { id, names: names.into(), bytes })
    }

    /// Its fingerprint.
    pub fn id(&self) -> RosterId {
        self.id
    }

    /// The names in the order of the cells.
    pub fn names(&self) -> &[NodeName] {
        &self.names
    }

    /// The position of `name`.
    pub fn position(&self, name: &NodeName) -> Option<usize> {
        self.names.binary_search(name).ok()
    }

    /// The form in which it travels.
    pub fn pack(&self) -> PackedRoster {
        let mut packed = Vec::with_capacity(self.packed_len());
        put_varint(&mut packed, self.names.len() as u64);
        for name in &self.names {
            put_varint(&mut packed, name.as_str().len() as u64);
            packed.extend_from_slice(name.as_str().as_bytes());
        }
        PackedRoster { id: self.id, packed: packed.into() }
    }

    /// The largest size that the packed form can have, in bytes.
    pub(crate) fn packed_len(&self) -> usize {
        4 + self.names.iter().map(|name| name.as_str().len() + 2).sum::<usize>()
    }

    /// Memory that it uses, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }
}

/// A roster as it travels: the count, then length and bytes of each name. The names are valid and
/// in ascending order.
///
/// While a mesh grows, nearly every row refers to a new roster, and the receiver already knows
/// nearly all of its names. So they are only unpacked if a row needs them, and share their text
/// with the names that the receiver has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PackedRoster {
    id: RosterId,
    packed: Box<[u8]>,
}

impl PackedRoster {
    /// Validates the packed form.
    pub fn read(packed: impl Into<Box<[u8]>>) -> Result<Self, PackError> {
        let packed = packed.into();
        let mut reader = Reader(&packed);
        let count = usize::try_from(reader.varint()?).map_err(|_| PackError::Range)?;
        if count > ROSTER_NAMES_MAX {
            return Err(PackError::Long);
        }
        let mut last: &[u8] = &[];
        for _ in 0..count {
            let name = take_name(&mut reader)?;
            // No name is empty, so the first one is larger than the initial value.
            if last >= name {
                return Err(if name.is_empty() { PackError::Range } else { PackError::Order });
            }
            let text = std::str::from_utf8(name).map_err(|_| PackError::Tag)?;
            NodeName::validate(text).map_err(|_| PackError::Range)?;
            last = name;
        }
        if !reader.0.is_empty() {
            return Err(PackError::Count);
        }
        Ok(Self { id: fingerprint(names_in(&packed)), packed })
    }

    /// The fingerprint of the roster.
    pub fn id(&self) -> RosterId {
        self.id
    }

    /// The bytes for the wire.
    pub fn as_bytes(&self) -> &[u8] {
        &self.packed
    }

    pub(crate) fn packed_len(&self) -> usize {
        self.packed.len()
    }

    /// Unpacks the names. They share their text with the `held` ones where possible, so that many
    /// rosters of one mesh need little more time and memory than one. `held` must be in ascending
    /// order.
    pub fn unpack<'a>(&self, held: impl IntoIterator<Item = &'a NodeName>) -> Arc<Roster> {
        let mut held = held.into_iter().peekable();
        let mut bytes = ROSTER_OVERHEAD;
        let unpack = |name: &[u8]| {
            let is = |held: &&NodeName| held.as_str().as_bytes() == name;
            // The next name nearly always matches. The lists are only searched where they differ.
            let shared = held.next_if(is).or_else(|| {
                while held.next_if(|held| held.as_str().as_bytes() < name).is_some() {}
                held.next_if(is)
            });
            if let Some(shared) = shared {
                bytes += size_of::<NodeName>();
                return shared.clone();
            }
            let text = std::str::from_utf8(name).ok().and_then(|text| text.parse().ok());
            let name = text.expect("the names were validated when the roster was read");
            bytes += bytes_of(&name);
            name
        };
        let names = names_in(&self.packed).map(unpack).collect();
        Arc::new(Roster { id: self.id, names, bytes })
    }
}

fn take_name<'a>(reader: &mut Reader<'a>) -> Result<&'a [u8], PackError> {
    let len = usize::try_from(reader.varint()?).map_err(|_| PackError::Range)?;
    reader.take(len)
}

/// The names in valid packed bytes.
fn names_in(packed: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut reader = Reader(packed);
    let count = reader.varint().unwrap_or_default() as usize;
    iter::from_fn(move || take_name(&mut reader).ok()).take(count)
}

/// Memory of a name with its own text, in bytes.
fn bytes_of(name: &NodeName) -> usize {
    name.as_str().len() + NAME_OVERHEAD
}

fn fingerprint<'a>(names: impl Iterator<Item = &'a [u8]>) -> RosterId {
    const BASIS: u128 = 0x6c62_272e_07bb_0142_62b8_2175_6295_c58d;
    const PRIME: u128 = 0x0000_0000_0100_0000_0000_0000_0000_013b;
    let mut hash = BASIS;
    let mut add = |byte: u8| hash = (hash ^ u128::from(byte)).wrapping_mul(PRIME);
    for name in names {
        name.iter().copied().for_each(&mut add);
        // This byte never occurs in UTF-8, so it separates names without ambiguity.
        add(0xff);
    }
    RosterId(hash)
}
