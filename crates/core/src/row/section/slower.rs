//! The pairs that may be slower than usual, in a row.

use std::time::Duration;

use crate::row::cell::{PackError, Reader, put_varint};
use crate::row::latency_code::LatencyCode;

/// How much longer than usual each way of a slow pair takes. A way that did not change has 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Delay {
    /// Additional microseconds on the way to the target.
    pub to_target_micros: u32,
    /// Additional microseconds on the way back to the source.
    pub to_source_micros: u32,
}

impl Delay {
    /// The additional time on the way to the target.
    pub fn to_target(self) -> Duration {
        Duration::from_micros(self.to_target_micros.into())
    }

    /// The additional time on the way back to the source.
    pub fn to_source(self) -> Duration {
        Duration::from_micros(self.to_source_micros.into())
    }

    /// Whether the same ways are delayed in both.
    pub(crate) fn has_same_ways(self, other: Self) -> bool {
        (self.to_target_micros > 0) == (other.to_target_micros > 0)
            && (self.to_source_micros > 0) == (other.to_source_micros > 0)
    }
}

/// A pair that may be slower than usual, as its source publishes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Slower {
    /// The position of the target in the roster.
    pub place: u32,
    /// The evidence that it is slower, in tenths of a nat.
    pub suspicion: u8,
    /// The baseline total latency.
    pub baseline: LatencyCode,
    /// How much longer each way takes. `None` if the direction is not clear.
    pub delay: Option<Delay>,
}

/// This bit of a packed baseline latency is set if a delay follows. No latency code has this bit.
const HAS_DELAY: u16 = 1 << 15;

impl Slower {
    /// Packs pairs in the order of their indices.
    pub(crate) fn pack(pairs: &[Self]) -> Box<[u8]> {
        let mut packed = Vec::new();
        let mut next = 0;
        for pair in pairs {
            put_varint(&mut packed, u64::from(pair.place - next));
            packed.push(pair.suspicion);
            let mark = if pair.delay.is_some() { HAS_DELAY } else { 0 };
            packed.extend((pair.baseline.get() | mark).to_le_bytes());
            if let Some(delay) = pair.delay {
                put_varint(&mut packed, delay.to_target_micros.into());
                put_varint(&mut packed, delay.to_source_micros.into());
            }
            next = pair.place + 1;
        }
        packed.into()
    }

    /// Reads the packed form. Fails if an index is not below `indices`.
    pub(crate) fn unpack(packed: &[u8], indices: usize) -> Result<Vec<Self>, PackError> {
        let mut reader = Reader(packed);
        let mut pairs = Vec::new();
        let mut next = 0_u64;
        while !reader.0.is_empty() {
            let index = next.checked_add(reader.varint()?).ok_or(PackError::Range)?;
            if index >= indices as u64 {
                return Err(PackError::Range);
            }
            next = index + 1;
            let cusum = reader.byte()?;
            let marked = reader.u16()?;
            let baseline = LatencyCode::from_raw(marked & !HAS_DELAY).ok_or(PackError::Range)?;
            let delay = if marked & HAS_DELAY == 0 { None } else { Some(read_delay(&mut reader)?) };
            pairs.push(Self { place: index as u32, suspicion: cusum, baseline, delay });
        }
        Ok(pairs)
    }
}

fn read_delay(reader: &mut Reader<'_>) -> Result<Delay, PackError> {
    let to_target_micros = u32::try_from(reader.varint()?).map_err(|_| PackError::Range)?;
    let to_source_micros = u32::try_from(reader.varint()?).map_err(|_| PackError::Range)?;
    Ok(Delay { to_target_micros, to_source_micros })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pairs_travel_as_they_are_and_what_is_cut_or_beyond_the_roster_is_refused() {
        let baseline = LatencyCode::encode(Duration::from_millis(2));
        let pair =
            |index| Slower { place: index, suspicion: index as u8 + 1, baseline, delay: None };
        let delay = Some(Delay { to_target_micros: 10_000, to_source_micros: 0 });
        let delayed = |index| Slower { delay, ..pair(index) };
        assert_eq!([pair(0), delayed(0)].map(|pair| Slower::pack(&[pair]).len()), [4, 7]);
        let pairs = [pair(0), delayed(1), pair(2), delayed(200)];
        let packed = Slower::pack(&pairs);
        assert_eq!(Slower::unpack(&packed, 201), Ok(pairs.to_vec()));
        assert_eq!(Slower::unpack(&packed, 200), Err(PackError::Range));
        assert_eq!(Slower::unpack(&packed[..packed.len() - 1], 201), Err(PackError::Short));
        assert_eq!(Slower::unpack(&[], 201), Ok(Vec::new()));
    }
}
