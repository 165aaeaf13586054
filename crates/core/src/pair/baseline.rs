//! The baseline latency of a pair: a median over ten minutes, which ignores slow periods, and the tail
//! above it. The source computes it and publishes it with its row. So all bots agree on it, and a
//! restarted bot at once knows the baseline latencies of all other nodes. A return to a latency that was
//! usual within the last day is not slow.

mod highest;

use std::time::Duration;

use self::highest::Highest;
use crate::limits::SLOW_MIN;
use crate::row::latency_code::LatencyCode;
use crate::util::time::Time;

/// Number of attempts of which the median is taken. A host that stalls for a moment spoils only one
/// or two of them.
const WINDOW: usize = 5;
/// Number of medians that are kept. The baseline latency is the median of them.
const MEDIANS_KEPT: usize = 40;
/// Number of medians after which the baseline latency is known. That takes 45 s if pairs are measured
/// every 3 s. A median that was measured during a fault does not count.
const KNOWN_FROM: u8 = 3;
/// Number of slow medians after which the baseline latency is learned from the start. That takes two
/// hours if pairs are measured every 3 s. Until then slow medians are ignored.
const SLOW_MEDIANS_MAX: u16 = 480;
/// One median that is not slow cancels this many slow ones.
const CANCELLED_BY_FAST_MEDIAN: u16 = 8;
/// A pair is slow if it takes more than this many times its baseline latency, and at least
/// [`SLOW_MIN`] more.
const SLOW_TIMES: f64 = 1.5;
/// An unusual attempt exceeds the baseline latency by more than this many times the spread of its
/// pair. Jitter rarely does that.
const UNUSUAL_SPREADS: f64 = 4.0;
/// It also exceeds the baseline latency by more than this share. The changes during a day stay below
/// that.
const UNUSUAL_SHARE: f64 = 0.2;
/// The number of attempts over which the spread is smoothed.
const SPREAD_ATTEMPTS: u32 = 32;
/// The tail rises by this part with each window that exceeds it. So it takes hours to learn spikes
/// that are new, as it does to learn a new median.
const TAIL_RISE: u32 = 128;
/// It falls by this part with each other window. So one of five windows exceeds it in the end.
const TAIL_FALL: u32 = 512;
/// The tail can only rise from a value above zero.
const TAIL_MIN: Duration = Duration::from_micros(100);
/// A longer tail is a fault, even if the pair has never been better.
const TAIL_MAX: Duration = Duration::from_millis(200);
/// The median and this part of the tail are about the average that `ping` reports.
const TAIL_PART: u32 = 4;
/// How much a slow attempt raises, and a fast one lowers, the cumulative sum (CUSUM) of slowness,
/// in tenths of a nat (the natural unit of information). On a slow pair nine of ten attempts are
/// slow. On any other pair one of twenty is slow by chance. Successive attempts are correlated, so
/// each counts half.
const CUSUM_RISE: u8 = 15;
const CUSUM_FALL: u8 = 11;
/// Upper limit of the sum. More would add no certainty, and would take longer to decay.
const CUSUM_MAX: u8 = 240;

/// Whether a latency is slow compared to the baseline.
pub fn is_slow(now: LatencyCode, baseline: LatencyCode) -> bool {
    if now <= baseline {
        return false;
    }
    let now = now.decode();
    let baseline = baseline.decode();
    now > baseline.mul_f64(SLOW_TIMES) && now.saturating_sub(baseline) > SLOW_MIN
}

/// Whether a latency is above the baseline by more than its pair varies. `spread` is the mean
/// distance of the pair's latencies from the baseline.
pub fn is_unusual(total: Duration, baseline: Duration, spread: Duration) -> bool {
    let margin = SLOW_MIN.max(spread.mul_f64(UNUSUAL_SPREADS)).max(baseline.mul_f64(UNUSUAL_SHARE));
    total > baseline + margin
}

/// The baseline latency of one pair, and the evidence that the pair is slower now.
#[derive(Clone, Debug)]
pub(crate) struct Baseline {
    /// The latency codes of the latest attempts. The first `filled` are in use.
    window: [u16; WINDOW],
    filled: u8,
    /// The medians of earlier windows. The first `kept` are in use.
    medians: [u16; MEDIANS_KEPT],
    kept: u8,
    /// The index at which the next median is stored.
    next: u8,
    baseline: Option<LatencyCode>,
    /// The number of slow medians, reduced by those that were not slow.
    slow_medians: u16,
    /// The evidence that the pair is slow, in tenths of a nat.
    cusum: u8,
    /// The mean distance of the latencies from the baseline, without the unusual ones.
    spread: Duration,
    /// By how much the slowest attempt of a window usually exceeds its median.
    tail: Duration,
    /// That excess in the first windows, as latency codes. The first `tails_seen` are in use.
    first_tails: [u16; KNOWN_FROM as usize],
    tails_seen: u8,
    highest: Highest,
}

impl Default for Baseline {
    fn default() -> Self {
        Self {
            window: [0; WINDOW],
            filled: 0,
            medians: [0; MEDIANS_KEPT],
            kept: 0,
            next: 0,
            baseline: None,
            slow_medians: 0,
            cusum: 0,
            spread: Duration::ZERO,
            tail: Duration::ZERO,
            first_tails: [0; KNOWN_FROM as usize],
            tails_seen: 0,
            highest: Highest::default(),
        }
    }
}

/// The evidence that a pair is slower than usual.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Slowness {
    /// In tenths of a nat.
    pub(crate) cusum: u8,
    pub(crate) baseline: LatencyCode,
}

/// Sorts `codes` and returns the middle one.
fn median(codes: &mut [u16]) -> u16 {
    codes.sort_unstable();
    codes.get(codes.len() / 2).copied().unwrap_or_default()
}

fn decode(code: u16) -> Duration {
    LatencyCode::from_raw(code).map_or(Duration::ZERO, LatencyCode::decode)
}

impl Baseline {
    /// Adds an answered attempt in which no packet was lost.
    pub(crate) fn measured(&mut self, total: Duration, now: Time) {
        let code = LatencyCode::encode(total);
        if let Some(baseline) = self.baseline {
            if !is_unusual(total, baseline.decode(), self.spread) {
                let distance = total.abs_diff(baseline.decode());
                self.spread = (self.spread * (SPREAD_ATTEMPTS - 1) + distance) / SPREAD_ATTEMPTS;
            }
            // A running sum of evidence that never falls below zero (CUSUM, Page 1954). Noise
            // cancels out, a change adds up. A high sum decays faster, because the slow period may
            // be over.
            self.cusum = if is_slow(code, baseline) && self.is_exceeded_lately(total) {
                self.cusum.saturating_add(CUSUM_RISE).min(CUSUM_MAX)
            } else {
                self.cusum.saturating_sub(CUSUM_FALL.max(self.cusum / 4))
            };
        }
        self.window[usize::from(self.filled)] = code.get();
        self.filled += 1;
        if usize::from(self.filled) == WINDOW {
            self.filled = 0;
            let mut window = self.window;
            let median = median(&mut window);
            if !self.is_exceeded(decode(median)) {
                self.learn_spread(window[1], window[WINDOW - 2]);
                self.learn_tail(decode(window[WINDOW - 1]) - decode(median));
            }
            self.add_median(median, now);
        }
    }

    /// Estimates the first spread from the middle of a window, because unusual attempts cannot be
    /// recognised yet. It does the same after a restart.
    fn learn_spread(&mut self, low: u16, high: u16) {
        if self.tails_seen < KNOWN_FROM {
            let windows = u32::from(self.tails_seen);
            self.spread = (self.spread * windows + decode(high) - decode(low)) / (windows + 1);
        }
    }

    /// Begins with the median of the first windows, because a host is often busy when its bot starts.
    fn learn_tail(&mut self, excess: Duration) {
        if self.tails_seen < KNOWN_FROM {
            self.first_tails[usize::from(self.tails_seen)] = LatencyCode::encode(excess).get();
            self.tails_seen += 1;
            if self.tails_seen == KNOWN_FROM {
                self.tail = decode(median(&mut self.first_tails)).clamp(TAIL_MIN, TAIL_MAX);
            }
        } else if excess > self.tail {
            self.tail = (self.tail + self.tail / TAIL_RISE).min(TAIL_MAX);
        } else {
            self.tail = (self.tail - self.tail / TAIL_FALL).max(TAIL_MIN);
        }
    }

    /// Whether a latency is above the median by more than the pair usually varies.
    fn is_exceeded(&self, total: Duration) -> bool {
        self.baseline.is_some_and(|baseline| is_unusual(total, baseline.decode(), self.spread))
            && self.is_exceeded_lately(total)
    }

    /// Whether a latency is above all that were usual within the last day.
    fn is_exceeded_lately(&self, total: Duration) -> bool {
        self.highest
            .latency()
            .is_none_or(|highest| is_unusual(total, highest.decode(), self.spread))
    }

    /// The baseline latency with its tail, if this one is unusual and above it.
    pub(crate) fn exceeded(&self, total: Duration) -> Option<LatencyCode> {
        if !self.is_exceeded(total) {
            return None;
        }
        self.with_tail().filter(|baseline| total > baseline.decode())
    }

    /// The latency that applications are used to. On a radio link it is far above the median.
    fn with_tail(&self) -> Option<LatencyCode> {
        Some(LatencyCode::encode(self.baseline?.decode() + self.tail / TAIL_PART))
    }

    /// The latency to store for the next run. After a shorter route it is the former one, which the
    /// next run remembers in its turn.
    pub(crate) fn to_store(&self) -> Option<LatencyCode> {
        self.with_tail().max(self.highest.latency())
    }

    fn add_median(&mut self, median_now: u16, now: Time) {
        if self.is_exceeded(decode(median_now)) {
            self.slow_medians += 1;
            if self.slow_medians >= SLOW_MEDIANS_MAX {
                self.highest.bar_high_impact(self.baseline, now);
                *self = Self { highest: self.highest, ..Self::default() };
            }
            return;
        }
        self.slow_medians = self.slow_medians.saturating_sub(CANCELLED_BY_FAST_MEDIAN);
        self.medians[usize::from(self.next)] = median_now;
        self.next = (self.next + 1) % MEDIANS_KEPT as u8;
        self.kept = (self.kept + 1).min(MEDIANS_KEPT as u8);
        if self.kept >= KNOWN_FROM {
            let mut medians = self.medians;
            self.baseline = LatencyCode::from_raw(median(&mut medians[..usize::from(self.kept)]));
            self.highest.update(self.baseline, now);
        }
    }

    /// Whether the baseline latency is known.
    pub(crate) fn is_known(&self) -> bool {
        self.baseline.is_some()
    }

    /// The median of the baseline latencies.
    pub(crate) fn latency(&self) -> Option<LatencyCode> {
        self.baseline
    }

    /// Continues with the baseline latency from before a restart of this bot, unless a new one is
    /// known already.
    pub(crate) fn resume(&mut self, baseline: LatencyCode) {
        if self.baseline.is_none() {
            *self = Self {
                kept: KNOWN_FROM,
                next: KNOWN_FROM,
                baseline: Some(baseline),
                ..Self::default()
            };
            self.medians[..usize::from(KNOWN_FROM)].fill(baseline.get());
        }
    }

    /// The evidence to publish. `None` while there is none that the pair is slow.
    pub(crate) fn slower(&self) -> Option<Slowness> {
        let baseline = self.baseline?;
        (self.cusum > 0).then_some(Slowness { cusum: self.cusum, baseline })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn measure(baseline: &mut Baseline, millis: u64, minutes: u64) {
        // Each pair is measured every 3 s.
        (0..minutes * 20).for_each(|_| baseline.measured(Duration::from_millis(millis), tick()));
    }

    /// The time of the next attempt of this test.
    fn tick() -> Time {
        thread_local!(static NOW: std::cell::Cell<Time> = const { std::cell::Cell::new(Time::ZERO) });
        NOW.set(NOW.get() + Duration::from_secs(3));
        NOW.get()
    }

    fn known(baseline: &Baseline) -> Option<u128> {
        baseline.baseline.map(|code| (code.decode().as_micros() + 500) / 1000)
    }

    #[test]
    fn the_baseline_latency_is_known_within_a_minute_and_ignores_slow_periods() {
        let mut pair = Baseline::default();
        pair.measured(Duration::from_millis(2), tick());
        assert!(!pair.is_known());
        measure(&mut pair, 2, 1);
        assert_eq!((known(&pair), pair.slower()), (Some(2), None));
        measure(&mut pair, 80, 60);
        assert_eq!((known(&pair), pair.slower().unwrap().cusum), (Some(2), CUSUM_MAX));
        measure(&mut pair, 2, 1);
        assert_eq!((known(&pair), pair.slower()), (Some(2), None));
        // A new latency that persists becomes the baseline after some hours.
        measure(&mut pair, 80, 3 * 60);
        assert_eq!((known(&pair), pair.slower()), (Some(80), None));
    }

    #[test]
    fn a_return_to_a_latency_of_the_last_day_is_not_slow_unless_that_had_impact() {
        // The latencies with their minutes, and whether 160 ms are slow after them.
        let table: [(&[(u64, u64)], bool); 6] = [
            (&[(160, 2), (50, 6)], false),
            (&[(160, 2), (50, 23 * 60)], false),
            (&[(160, 2), (50, 25 * 60)], true),
            (&[(100, 10), (160, 3 * 60), (50, 60)], false),
            (&[(50, 10), (160, 3 * 60), (50, 60)], true),
            (&[(50, 10), (160, 30 * 60), (50, 60)], false),
        ];
        for (periods, is_slow) in table {
            let mut pair = Baseline::default();
            for &(millis, minutes) in periods {
                measure(&mut pair, millis, minutes);
            }
            assert_eq!(known(&pair), Some(50));
            let mut restarted = Baseline::default();
            restarted.resume(pair.to_store().unwrap());
            measure(&mut restarted, 50, 10);
            for pair in [pair, restarted] {
                assert_eq!(
                    pair.exceeded(Duration::from_millis(160)).is_some(),
                    is_slow,
                    "{periods:?}"
                );
                assert!(pair.exceeded(Duration::from_millis(400)).is_some(), "{periods:?}");
            }
        }
    }

    /// Every fifth attempt takes `spike_millis`, and all others 6 ms.
    fn measure_spikes(baseline: &mut Baseline, spike_millis: u64, minutes: u64) -> u128 {
        for attempt in 0..minutes * 20 {
            baseline.measured(
                Duration::from_millis(if attempt % 5 == 0 { spike_millis } else { 6 }),
                tick(),
            );
        }
        (baseline.with_tail().unwrap().decode().as_micros() + 500) / 1000
    }

    #[test]
    fn a_tail_is_normal_if_the_pair_has_always_had_it_and_it_is_not_too_long() {
        assert_eq!(measure_spikes(&mut Baseline::default(), 106, 1), 31);
        assert_eq!(measure_spikes(&mut Baseline::default(), 2_000, 600), 56);
        let mut steady = Baseline::default();
        measure(&mut steady, 6, 1);
        assert_eq!(measure_spikes(&mut steady, 106, 60), 6);
    }
}
