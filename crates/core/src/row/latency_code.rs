//! Compact codes for latencies: small on the wire, and as exact as the measurement.

use std::num::{NonZeroU8, NonZeroU16};
use std::time::Duration;

/// A scale of codes. Its steps have nearly the same size below `bend`, and grow with the time above
/// it. Finer steps near zero would only encode the noise of the hosts.
struct Scale {
    /// In nanoseconds.
    bend: f64,
    /// ln(1 + the longest time ÷ `bend`).
    span: f64,
    /// Number of steps from zero to the longest time.
    steps: f64,
}

impl Scale {
    /// The nearest step. Longer times get the last one.
    fn step(&self, time: Duration) -> f64 {
        ((time.as_nanos() as f64 / self.bend).ln_1p() / self.span * self.steps)
            .round()
            .min(self.steps)
    }

    /// The time of a step. It is at least a nanosecond, because no measured operation takes zero
    /// time.
    fn time(&self, step: f64) -> Duration {
        let nanos = (step / self.steps * self.span).exp_m1() * self.bend;
        Duration::from_nanos((nanos.round() as u64).max(1))
    }
}

/// The code of a latency up to 1,000 s. It is exact to 4 µs below 0.5 ms, 8 µs at 10 ms and 39 µs
/// at 100 ms. The hosts at both ends add more than that to the latency.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LatencyCode(NonZeroU16);

/// The code of 1,000 s. The code of zero is 1.
const LATENCY_MAX: u16 = 1 << 14;

const LATENCIES: Scale =
    Scale { bend: 12e6, span: 11.330_615_908_104_274, steps: (LATENCY_MAX - 1) as f64 };

impl LatencyCode {
    /// The nearest code. Longer latencies get the largest code.
    pub fn encode(latency: Duration) -> Self {
        Self(NonZeroU16::MIN.saturating_add(LATENCIES.step(latency) as u16))
    }

    /// The latency of the code, within 0.035% of (latency + 12 ms).
    pub fn decode(self) -> Duration {
        LATENCIES.time(f64::from(self.0.get() - 1))
    }

    /// The code on the wire. It is never zero.
    pub const fn get(self) -> u16 {
        self.0.get()
    }

    /// Checks a code from the wire. `None` if it is zero, or above the code of 1,000 s.
    pub const fn from_raw(raw: u16) -> Option<Self> {
        match NonZeroU16::new(raw) {
            Some(code) if raw <= LATENCY_MAX => Some(Self(code)),
            _ => None,
        }
    }
}

/// The code of a jitter up to 10 s. It is exact to 5% of (jitter + 0.1 ms), which is enough for an
/// estimate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct JitterCode(NonZeroU8);

/// The code of 10 s. The code of zero is 1.
const JITTER_MAX: u8 = 127;

const JITTERS: Scale =
    Scale { bend: 1e5, span: 11.512_935_464_920_23, steps: (JITTER_MAX - 1) as f64 };

impl JitterCode {
    /// The nearest code. Larger jitters get the largest code.
    pub fn encode(jitter: Duration) -> Self {
        Self(NonZeroU8::MIN.saturating_add(JITTERS.step(jitter) as u8))
    }

    /// The jitter of the code.
    pub fn decode(self) -> Duration {
        JITTERS.time(f64::from(self.0.get() - 1))
    }

    /// The code on the wire. It is never zero.
    pub const fn get(self) -> u8 {
        self.0.get()
    }

    /// Checks a code from the wire. `None` if it is zero, or above the code of 10 s.
    pub const fn from_raw(raw: u8) -> Option<Self> {
        match NonZeroU8::new(raw) {
            Some(code) if raw <= JITTER_MAX => Some(Self(code)),
            _ => None,
        }
    }
}
