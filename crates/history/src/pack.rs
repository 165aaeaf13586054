//! Reads and writes the numbers and texts of a segment.

use canary_core::{NodeName, PackError};
pub(crate) use canary_core::{Reader, put_varint as put};

/// Why packed bytes cannot be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Malformed;

impl From<PackError> for Malformed {
    fn from(_: PackError) -> Self {
        Self
    }
}

/// Writes a text with its length.
pub(crate) fn put_text(out: &mut Vec<u8>, text: &str) {
    put(out, text.len() as u64);
    out.extend(text.as_bytes());
}

/// Maps small numbers of both signs to small positive numbers.
pub(crate) const fn zigzag(value: i32) -> u32 {
    ((value << 1) ^ (value >> 31)) as u32
}

/// The inverse of [`zigzag`].
pub(crate) const fn unzigzag(value: u32) -> i32 {
    (value >> 1) as i32 ^ -((value & 1) as i32)
}

/// Reads the values that only segments have.
pub(crate) trait Values<'a> {
    /// A varint that fits the wanted type.
    fn number<T: TryFrom<i64>>(&mut self) -> Result<T, Malformed>;
    fn text(&mut self) -> Result<&'a str, Malformed>;
    fn name(&mut self) -> Result<NodeName, Malformed>;
    fn u32_le(&mut self) -> Result<u32, Malformed>;
}

impl<'a> Values<'a> for Reader<'a> {
    #[inline]
    fn number<T: TryFrom<i64>>(&mut self) -> Result<T, Malformed> {
        // No number in a segment needs more than 63 bits, so the sum of two cannot overflow.
        let number = i64::try_from(self.varint()?).map_err(|_| Malformed)?;
        T::try_from(number).map_err(|_| Malformed)
    }

    fn text(&mut self) -> Result<&'a str, Malformed> {
        let len = self.number()?;
        std::str::from_utf8(self.take(len)?).map_err(|_| Malformed)
    }

    fn name(&mut self) -> Result<NodeName, Malformed> {
        self.text()?.parse().map_err(|_| Malformed)
    }

    fn u32_le(&mut self) -> Result<u32, Malformed> {
        let bytes = self.take(4)?.try_into().map_err(|_| Malformed)?;
        Ok(u32::from_le_bytes(bytes))
    }
}
