//! What two bots tell each other about the mesh file. Requests and responses have the same form.

use canary_core::Reader;
use canary_insight::rollout::{KeyId, Stamp};

pub(crate) struct Message<'a> {
    /// The key that the sender trusts.
    pub(crate) key: KeyId,
    /// The sender's revision, if that key signed it.
    pub(crate) stamp: Option<Stamp>,
    /// That revision itself, or nothing.
    pub(crate) file: &'a [u8],
}

impl<'a> Message<'a> {
    pub(crate) fn pack(&self) -> Vec<u8> {
        let mut out = self.key.0.to_le_bytes().to_vec();
        if let Some(stamp) = self.stamp {
            stamp.pack(&mut out);
            out.extend(self.file);
        }
        out
    }

    pub(crate) fn read(bytes: &'a [u8]) -> Option<Self> {
        let (key, rest) = bytes.split_first_chunk()?;
        let mut reader = Reader(rest);
        let stamp = if rest.is_empty() { None } else { Some(Stamp::read(&mut reader)?) };
        Some(Self { key: KeyId(u32::from_le_bytes(*key)), stamp, file: reader.0 })
    }
}
