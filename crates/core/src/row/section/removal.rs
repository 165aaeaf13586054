//! Why a dead node no longer belongs to the mesh. The bot that removed the node publishes this with
//! its row.

use std::sync::Arc;

use crate::identity::{Instance, is_invisible};
use crate::limits::{END_REASON_BYTES_MAX, ENDS_PUBLISHED_MAX};
use crate::row::cell::{Reader, put_varint};

/// The removal of one incarnation of a node from the mesh.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct End {
    /// Which incarnation of which node.
    pub instance: Instance,
    /// The reason, as text.
    pub why: Arc<str>,
}

impl End {
    /// Converts a reason to a form that peers accept: short, and without invisible characters.
    pub(crate) fn shortened(why: &str) -> Arc<str> {
        let mut text: String = why.chars().filter(|c| !is_invisible(*c)).collect();
        let end = (0..=END_REASON_BYTES_MAX).rev().find(|end| text.is_char_boundary(*end));
        text.truncate(end.unwrap_or_default());
        text.into()
    }

    /// The packed form. Each entry has the instance in 8 little-endian bytes, the length of the
    /// reason, and the reason.
    pub(crate) fn pack(all: &[Self]) -> Vec<u8> {
        let mut out = Vec::new();
        for Self { instance, why } in all.iter().take(ENDS_PUBLISHED_MAX) {
            out.extend(instance.0.to_le_bytes());
            put_varint(&mut out, why.len() as u64);
            out.extend(why.as_bytes());
        }
        out
    }

    /// Reads entries up to the first one that is malformed.
    pub(crate) fn unpack(bytes: &[u8]) -> Vec<Self> {
        let mut reader = Reader(bytes);
        let next = || {
            let instance = Instance(u64::from_le_bytes(reader.take(8).ok()?.try_into().ok()?));
            let len = usize::try_from(reader.varint().ok()?).ok()?;
            let text = std::str::from_utf8(reader.take(len).ok()?).ok()?;
            let is_plain = len <= END_REASON_BYTES_MAX && !text.chars().any(is_invisible);
            is_plain.then(|| Self { instance, why: text.into() })
        };
        std::iter::from_fn(next).take(ENDS_PUBLISHED_MAX).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packed_ends_are_unpacked_without_malformed_ones() {
        let end = |instance, why: &str| End { instance: Instance(instance), why: why.into() };
        let all = vec![end(7, "removed by ops at owl"), end(u64::MAX, "")];
        let packed = End::pack(&all);
        assert_eq!(End::unpack(&packed), all);
        for cut in 0..packed.len() {
            let read = End::unpack(&packed[..cut]);
            assert!(read.len() < 2 && all.starts_with(&read), "{cut}");
        }
        assert_eq!(End::unpack(&End::pack(&[end(1, "a\nb")])), []);
        let long = "ä".repeat(END_REASON_BYTES_MAX);
        assert_eq!(End::unpack(&End::pack(&[end(1, &long)])), []);
        assert_eq!(End::shortened(&long).len(), END_REASON_BYTES_MAX);
        assert_eq!(&*End::shortened("a\nb"), "ab");
        let many = vec![end(1, "why"); ENDS_PUBLISHED_MAX + 1];
        assert_eq!(End::unpack(&End::pack(&many)).len(), ENDS_PUBLISHED_MAX);
    }
}
