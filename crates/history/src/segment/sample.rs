//! The packed form of one sample: the difference to the previous one of its pair.

use canary_core::{Failure, JitterCode, LatencyCode};

use crate::pack::{Malformed, Reader, Values as _, put, unzigzag, zigzag};
use crate::sample::{Latency, Sample};

/// The parts of a sample's first byte. Its upper half is the change of the median.
mod tag {
    /// The lower two bits: how the number of attempts changed.
    pub(super) const ATTEMPTS: u8 = 0b11;
    pub(super) const MORE: u8 = 1;
    pub(super) const FEWER: u8 = 2;
    pub(super) const OTHER: u8 = 3;
    /// Failures, losses and the state follow.
    pub(super) const TROUBLE: u8 = 1 << 2;
    /// A latency follows.
    pub(super) const LATENCY: u8 = 1 << 3;
    /// The change of the median does not fit into four bits, and follows as a varint.
    pub(super) const FAR: u8 = 15;
}

/// The values of a pair's previous sample.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Before {
    attempts: u16,
    median: u16,
}

pub(super) fn put_sample(out: &mut Vec<u8>, sample: &Sample, before: &mut Before) {
    let mut first = match i32::from(sample.attempts) - i32::from(before.attempts) {
        0 => 0,
        1 => tag::MORE,
        -1 => tag::FEWER,
        _ => tag::OTHER,
    };
    let is_troubled = sample.failures > 0 || sample.losses > 0 || sample.failure.is_some();
    if is_troubled {
        first |= tag::TROUBLE;
    }
    let far = sample.latency.map(|latency| {
        first |= tag::LATENCY;
        let median = latency.median.get();
        zigzag(i32::from(median) - i32::from(before.median))
    });
    if let Some(far) = far {
        first |= (far.min(tag::FAR.into()) as u8) << 4;
    }
    out.push(first);
    if first & tag::ATTEMPTS == tag::OTHER {
        put(out, sample.attempts.into());
    }
    before.attempts = sample.attempts;
    if is_troubled {
        put(out, sample.failures.into());
        put(out, sample.losses.into());
        out.push(state(sample.failure, sample.is_accepted));
    }
    if let (Some(far), Some(Latency { median, worst })) = (far, sample.latency) {
        if far >= tag::FAR.into() {
            put(out, far.into());
        }
        before.median = median.get();
        let above = worst.decode().saturating_sub(median.decode());
        out.push(JitterCode::encode(above).get());
    }
}

/// A sample as a segment has it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StoredSample {
    /// The number of the name of its target.
    pub(crate) target: usize,
    /// Its worst latency is the median, because the right one takes time to compute.
    pub(crate) sample: Sample,
    /// The distance of the worst latency from the median.
    pub(crate) above: Option<JitterCode>,
}

impl StoredSample {
    pub(super) fn to_sample(self) -> Sample {
        let mut sample = self.sample;
        if let Some((latency, above)) = sample.latency.as_mut().zip(self.above) {
            latency.worst = worst(latency.median, above);
        }
        sample
    }
}

/// The latency that is so far above a median.
pub(crate) fn worst(median: LatencyCode, above: JitterCode) -> LatencyCode {
    // The smallest code stands for no distance.
    if above.get() == 1 { median } else { LatencyCode::encode(median.decode() + above.decode()) }
}

#[inline]
pub(super) fn read_sample(
    reader: &mut Reader<'_>,
    target: usize,
    before: &mut Before,
) -> Result<StoredSample, Malformed> {
    let first = reader.byte()?;
    let attempts = match first & tag::ATTEMPTS {
        0 => before.attempts,
        tag::MORE => before.attempts.checked_add(1).ok_or(Malformed)?,
        tag::FEWER => before.attempts.checked_sub(1).ok_or(Malformed)?,
        _ => reader.number()?,
    };
    before.attempts = attempts;
    let mut sample = Sample { attempts, ..Sample::default() };
    let mut above = None;
    if first & tag::TROUBLE != 0 {
        sample.failures = reader.number()?;
        sample.losses = reader.number()?;
        (sample.failure, sample.is_accepted) = read_state(reader.byte()?);
    }
    if first & tag::LATENCY != 0 {
        let far = match first >> 4 {
            tag::FAR => reader.number()?,
            near => near.into(),
        };
        let median = i32::from(before.median).checked_add(unzigzag(far)).ok_or(Malformed)?;
        let median = u16::try_from(median).ok().and_then(LatencyCode::from_raw);
        let median = median.ok_or(Malformed)?;
        before.median = median.get();
        above = Some(JitterCode::from_raw(reader.byte()?).ok_or(Malformed)?);
        sample.latency = Some(Latency { median, worst: median });
    }
    Ok(StoredSample { target, sample, above })
}

/// The part of a state that tells that the host accepts connections.
const ACCEPTED: u8 = 1 << 6;
/// The pair failed before, too. Only changes have this bit.
pub(super) const FAILED_BEFORE: u8 = 1 << 7;
/// The part that has the failure. The other bits are free for later releases.
const FAILURE: u8 = (1 << 6) - 1;

/// 0 if the pair works, or else 1 plus the code of the failure.
pub(crate) fn state(failure: Option<Failure>, is_accepted: bool) -> u8 {
    let accepted = if is_accepted { ACCEPTED } else { 0 };
    failure.map_or(0, |failure| (failure.code() + 1) | accepted)
}

pub(crate) fn read_state(state: u8) -> (Option<Failure>, bool) {
    let code = (state & FAILURE).checked_sub(1);
    (code.map(|code| Failure::from_code(code.into())), state & ACCEPTED != 0)
}
