//! Whether a pair loses packets, or is slower than usual.

use std::collections::BTreeMap;

use canary_core::{Delay, LatencyCode, Lost, is_slow};

/// Packet loss of a pair, as far as frames report it.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Quality {
    /// The evidence that the pair loses packets.
    pub(crate) lossy: Cusum,
    /// Whether packets were lost in the time of the latest frame.
    pub(crate) loses: bool,
    /// Retransmissions per attempt, smoothed, in units of 1/[`RETRANSMISSION_PARTS`].
    retransmissions: u8,
}

/// Units into which [`Quality`] divides one retransmission.
const RETRANSMISSION_PARTS: f64 = 64.0;
/// Attempts over which it smooths the retransmissions.
const SMOOTHED_ATTEMPTS: f64 = 8.0;
/// Packets of an attempt whose loss causes a retransmission by the source.
pub(crate) const PACKETS: f64 = 5.0;
/// Those of them that travel in the same direction.
const PACKETS_ONE_WAY: f64 = 2.0;
/// If packets are lost in only one direction, the share of lost packets there is this many times
/// [`Quality::lost`].
pub(crate) const ONE_WAY_FACTOR: f64 = PACKETS / PACKETS_ONE_WAY;

/// For how many frames a loss is remembered. A later loss may have another cause.
pub(crate) const FRAMES: u32 = 24;

/// The pairs of one source that lost packets recently.
#[derive(Debug, Default)]
pub(crate) struct RecentlyLost(BTreeMap<u32, PairLost>);

#[derive(Debug, Default)]
struct PairLost {
    /// The packets whose direction is known.
    lost: Lost,
    /// One bit for each of the latest frames, set if it reported a loss. The lowest is the newest.
    frames: u32,
}

impl RecentlyLost {
    /// If a count exceeds this, both counts of the pair are halved. So a pair that loses many
    /// packets does not outweigh all others, and newer packets count more.
    const MAX: u64 = 32;

    /// Adds the packets that a pair lost since the previous frame.
    pub(crate) fn sample(&mut self, target: u32, retransmissions: u8, lost: Lost) {
        let shifted = |frames: u32| (frames << 1) & ((1 << FRAMES) - 1);
        if retransmissions == 0 && lost == Lost::default() {
            if let Some(pair) = self.0.get_mut(&target) {
                pair.frames = shifted(pair.frames);
                if pair.frames == 0 {
                    self.0.remove(&target);
                }
            }
            return;
        }
        let pair = self.0.entry(target).or_default();
        let mut to_target = pair.lost.to_target + lost.to_target.min(Self::MAX);
        let mut to_source = pair.lost.to_source + lost.to_source.min(Self::MAX);
        while to_target.max(to_source) > Self::MAX {
            (to_target, to_source) = (to_target / 2, to_source / 2);
        }
        *pair = PairLost { lost: Lost { to_target, to_source }, frames: shifted(pair.frames) | 1 };
    }

    /// The targets in ascending order, each with a bit for every recent frame that reported a loss.
    pub(crate) fn frames(&self) -> impl Iterator<Item = (u32, u32)> + '_ {
        self.0.iter().map(|(target, pair)| (*target, pair.frames))
    }

    pub(crate) fn of(&self, target: u32) -> Lost {
        self.0.get(&target).map(|pair| pair.lost).unwrap_or_default()
    }

    pub(crate) fn forget(&mut self, target: u32) {
        self.0.remove(&target);
    }

    pub(crate) fn clear(&mut self) {
        self.0.clear();
    }
}

/// A pair that its source suspects of being slower than usual.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Slow {
    pub(crate) target: u32,
    pub(crate) cusum: Cusum,
    pub(crate) usual: LatencyCode,
    /// The latest total latency; `None` while the pair fails.
    pub(crate) now: Option<LatencyCode>,
    /// How much longer each way takes; `None` if the direction is not clear.
    pub(crate) delay: Option<Delay>,
}

impl Slow {
    /// The evidence that the pair is slow, in nats. It is zero once the latest attempt was as fast
    /// as usual.
    pub(crate) fn nats(&self) -> f64 {
        let is_slow = self.now.is_some_and(|now| is_slow(now, self.usual));
        if is_slow { self.cusum.nats() } else { 0.0 }
    }
}

/// A running sum of evidence in tenths of a nat that never falls below zero (CUSUM, Page 1954).
/// Noise does not add up, a lasting change does.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Cusum(u8);

impl Cusum {
    /// The upper limit. More evidence adds no information, and takes longer to decay.
    const MAX: u8 = 240;

    /// The evidence that a source published, in tenths of a nat.
    pub(crate) fn published(tenths: u8) -> Self {
        Self(tenths.min(Self::MAX))
    }

    fn see(&mut self, is_bad: bool, odds: Odds) {
        self.0 = if is_bad {
            self.0.saturating_add(odds.bad).min(Self::MAX)
        } else {
            // A high sum falls faster than sample by sample, because the problem may be over.
            self.0.saturating_sub(odds.good.max(self.0 / 8))
        };
    }

    /// The sum in nats.
    pub(crate) fn nats(self) -> f64 {
        f64::from(self.0) / 10.0
    }
}

/// The weight of a bad and of a good sample, in tenths of a nat.
#[derive(Clone, Copy, Debug)]
struct Odds {
    bad: u8,
    good: u8,
}

/// On a lossy path every second sample shows lost packets. At a loss of 1 %, one sample of
/// seventeen does.
const LOSSY_ODDS: Odds = Odds { bad: 21, good: 6 };

impl Quality {
    /// Adds the retransmissions of this many attempts since the previous frame.
    pub(crate) fn sample(&mut self, retransmissions: u8, attempts: u8) {
        self.loses = retransmissions > 0;
        // Skip the many pairs that lose no packets, and have lost none recently.
        if self.loses || self.lossy != Cusum::default() {
            for attempt in 0..attempts {
                self.lossy.see(attempt < retransmissions, LOSSY_ODDS);
            }
            let now =
                f64::from(retransmissions) / f64::from(attempts.max(1)) * RETRANSMISSION_PARTS;
            let share = f64::from(attempts) / (SMOOTHED_ATTEMPTS + f64::from(attempts));
            self.retransmissions =
                (f64::from(self.retransmissions) * (1.0 - share) + now * share).round() as u8;
        }
    }

    /// The approximate share of lost packets, from 0 to 1.
    pub(crate) fn lost(&self) -> f64 {
        (f64::from(self.retransmissions) / RETRANSMISSION_PARTS / PACKETS).min(1.0)
    }

    /// Whether there is any evidence of loss.
    pub(crate) fn is_worse(&self) -> bool {
        self.lossy != Cusum::default()
    }
}
