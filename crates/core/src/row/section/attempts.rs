//! The attempts of a source since its previous frame: how many there were, and each one that went
//! wrong. The diagnosis counts with them.

use std::time::Duration;

use crate::limits::FLAWS_MAX;
use crate::row::cell::{Failure, PackError, Reader, TICK, put_varint};
use crate::row::latency_code::LatencyCode;
use crate::row::section::kind;
use crate::row::{Frame, Row};

/// The codes of flaws. That of a failure is the last one plus the code of its kind.
const RETRANSMITTED: u8 = 0;
const SLOW: u8 = 1;
const FAILED: u8 = 2;

/// The way in which one attempt went wrong.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flaw {
    /// It failed.
    Failed(Failure),
    /// It was answered, but had to wait for lost packets.
    Retransmitted,
    /// It did not wait for a lost packet, but took longer than the pair usually varies.
    Slow {
        /// How long it took.
        total: LatencyCode,
        /// How long it usually takes.
        baseline: LatencyCode,
    },
}

/// The scheduled probes of living nodes that a source ended in the time before a frame.
#[doc(hidden)]
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Attempts {
    /// The length of this time.
    pub span: Duration,
    /// The number of probes, to all nodes together.
    pub count: u32,
    /// How often the source woke up to probe or gossip, and how often late for lack of CPU time.
    pub wake_ups: (u32, u32),
    /// Probes that went wrong: the index of the target, the time before the frame, and the flaw.
    pub flaws: Vec<(u32, Duration, Flaw)>,
}

fn ticks(time: Duration) -> u64 {
    time.div_duration_f64(TICK).round() as u64
}

impl Attempts {
    fn pack(&self) -> Vec<u8> {
        let mut packed = Vec::new();
        let counts = [self.count, self.wake_ups.0, self.wake_ups.1].map(u64::from);
        put_varint(&mut packed, ticks(self.span));
        counts.into_iter().for_each(|count| put_varint(&mut packed, count));
        for (index, age, flaw) in &self.flaws {
            put_varint(&mut packed, (*index).into());
            put_varint(&mut packed, ticks(*age));
            match flaw {
                Flaw::Retransmitted => packed.push(RETRANSMITTED),
                Flaw::Failed(kind) => packed.push(FAILED + kind.code()),
                Flaw::Slow { total, baseline } => {
                    packed.push(SLOW);
                    packed
                        .extend([total, baseline].iter().flat_map(|code| code.get().to_le_bytes()));
                }
            }
        }
        packed
    }

    fn unpack(packed: &[u8]) -> Result<Self, PackError> {
        let reader = &mut Reader(packed);
        let number =
            |reader: &mut Reader<'_>| u32::try_from(reader.varint()?).or(Err(PackError::Range));
        let code =
            |reader: &mut Reader<'_>| LatencyCode::from_raw(reader.u16()?).ok_or(PackError::Range);
        let (span, count) = (TICK * number(reader)?, number(reader)?);
        let wake_ups = (number(reader)?, number(reader)?);
        let mut flaws = Vec::new();
        while !reader.0.is_empty() {
            let (index, age) = (number(reader)?, TICK * number(reader)?);
            let flaw = match reader.byte()? {
                RETRANSMITTED => Flaw::Retransmitted,
                SLOW => Flaw::Slow { total: code(reader)?, baseline: code(reader)? },
                failed => Flaw::Failed(Failure::from_code((failed - FAILED).into())),
            };
            flaws.push((index, age, flaw));
            if flaws.len() > FLAWS_MAX.min(count as usize) {
                return Err(PackError::Count);
            }
        }
        Ok(Self { span, count, wake_ups, flaws })
    }
}

impl Frame {
    /// Adds the attempts since the previous frame.
    #[doc(hidden)]
    #[must_use]
    pub fn with_attempts(self, attempts: &Attempts) -> Self {
        self.and(Some((kind::ATTEMPTS, attempts.pack().into())))
    }

    /// Adds the data of [`Row::long_attempts`].
    pub(crate) fn with_long_attempts(self, positions: Vec<u8>) -> Self {
        self.and((!positions.is_empty()).then(|| (kind::LONG_ATTEMPTS, positions.into())))
    }
}

impl Row {
    /// The attempts in the time before its frame. `None` if the source does not count them.
    #[doc(hidden)]
    pub fn attempts(&self) -> Option<Attempts> {
        Attempts::unpack(self.frame.carried.get(kind::ATTEMPTS)?).ok()
    }

    /// The positions in [`Attempts::flaws`] of the attempts that were answered after over a second.
    #[doc(hidden)]
    pub fn long_attempts(&self) -> &[u8] {
        let positions = self.frame.carried.get(kind::LONG_ATTEMPTS).unwrap_or_default();
        &positions[..positions.len().min(FLAWS_MAX)]
    }
}
