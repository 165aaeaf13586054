//! Pairs that fail now and then: some of their attempts are answered, others are not.
//!
//! A broken path fails until it is repaired. If one of several parallel links is broken, or if a
//! link goes up and down, the same pair alternately fails and works.

use std::time::Duration;

use canary_core::{Failure, PortShare, Time};
use fixedbitset::FixedBitSet;

/// A pair is steady again after this many answers in a row. If every third attempt fails, one pair
/// of 25 reaches this by chance.
pub(crate) const STEADY_AFTER: u16 = 8;
/// Evidence from a failure that comes soon after the pair recovered, in nats. By chance, a pair
/// fails again within [`STEADY_AFTER`] attempts in one of seven cases.
const AGAIN: f64 = 2.0;
/// The upper limit. More evidence adds no information.
const WEIGHT_MAX: f64 = 20.0;
/// The most failed attempts of a momentary failure. A cut lasts longer.
const MOMENT: u16 = 3;
/// Attempts have timestamps in eighths of a second. If two differ by less than this, they are the
/// same attempt.
const SAME: Duration = Duration::from_millis(250);
/// If more pairs of a source have failed once, there was an outage. Their further answers are then
/// read only from one of so many frames, because the time between two answers shows their number.
const OUTAGE_PAIRS: usize = 32;
const OUTAGE_FRAMES: u8 = 4;
/// The evidence of a pair whose ports fail every time, in nats: at first, and more for each second.
/// It begins low, so that other pairs can show whether more is broken than this one path.
const PORTS_FIRST: f64 = 2.0;
const PORTS_PER_SECOND: f64 = 0.3;

/// A pair in which the same source ports fail every time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SamePorts {
    pub(crate) lasting: Duration,
    pub(crate) share: PortShare,
}

impl SamePorts {
    pub(crate) fn weight(&self) -> f64 {
        PORTS_FIRST + PORTS_PER_SECOND * self.lasting.as_secs_f64()
    }
}

/// The results of one pair since its first failure.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Unsteady {
    pub(crate) target: u32,
    /// Start of the first failed attempt.
    pub(crate) first: Time,
    /// The kind of the latest failure.
    pub(crate) kind: Failure,
    /// Whether the target ever answered that it has no such bot.
    pub(crate) was_refused: bool,
    /// Set while its source reports that the same ports fail every time.
    pub(crate) same_ports: Option<SamePorts>,
    is_failing: bool,
    /// Whether another connection was answered during the latest failure.
    was_interrupted: bool,
    /// Start of the latest attempt that was counted.
    counted: Time,
    /// How often the pair began to fail.
    runs: u16,
    failed: u16,
    all: u16,
    /// Answered attempts in a row.
    answered: u16,
}

impl Unsteady {
    /// A pair whose first attempt failed.
    fn new(target: u32, kind: Failure, attempted: Time) -> Self {
        Self {
            target,
            first: attempted,
            kind,
            was_refused: kind.is_refusal(),
            same_ports: None,
            is_failing: true,
            was_interrupted: false,
            counted: attempted,
            runs: 1,
            failed: 1,
            all: 1,
            answered: 0,
        }
    }

    fn is_steady(&self) -> bool {
        self.answered >= STEADY_AFTER && self.same_ports.is_none()
    }

    /// The evidence that a pair fails now and then, in nats. It is zero if the pair failed only
    /// once, however long, unless the same ports still fail.
    pub(crate) fn weight(&self) -> f64 {
        let of_ports = self.same_ports.map_or(0.0, |ports| ports.weight());
        (f64::from(self.runs.saturating_sub(1)) * AGAIN).max(of_ports).min(WEIGHT_MAX)
    }

    /// The number of failed attempts, and the number of all attempts.
    pub(crate) fn counts(&self) -> (u32, u32) {
        (u32::from(self.failed), u32::from(self.all))
    }

    /// Whether it failed several times, or works again after a few failed attempts.
    pub(crate) fn flickers(&self) -> bool {
        self.runs > 1 || (!self.is_failing && self.failed <= MOMENT)
    }

    fn see(&mut self, failure: Option<Failure>, attempted: Time, interval: Duration) {
        let turns = attempted.since(self.counted).as_secs_f64() / interval.as_secs_f64().max(0.001);
        let turns = turns.round().clamp(1.0, 1000.0) as u16;
        // A source publishes a change of state at once. So attempts that were not published ended
        // like the previous one.
        let before = turns - 1;
        if self.is_failing {
            self.failed = self.failed.saturating_add(before);
        } else {
            self.answered = self.answered.saturating_add(before);
        }
        self.all = self.all.saturating_add(turns);
        match failure {
            Some(kind) => {
                let is_new = !self.is_failing | std::mem::take(&mut self.was_interrupted);
                self.runs = self.runs.saturating_add(u16::from(is_new));
                self.failed = self.failed.saturating_add(1);
                (self.kind, self.answered) = (kind, 0);
                self.was_refused |= kind.is_refusal();
            }
            None => self.answered = self.answered.saturating_add(1),
        }
        (self.is_failing, self.counted) = (failure.is_some(), attempted);
    }
}

/// The pairs of one source that failed lately, in ascending order of their targets.
#[derive(Debug, Default)]
pub(crate) struct Unsteadiness {
    pairs: Vec<Unsteady>,
    // After a cut, all pairs are here for minutes. These fields spare searches and passes over them.
    targets: FixedBitSet,
    /// The targets whose latest attempt was answered.
    working: FixedBitSet,
    has_weight: bool,
    has_same_ports: bool,
    /// Counts the frames up to [`OUTAGE_FRAMES`].
    frames: u8,
}

impl Unsteadiness {
    /// The index of a pair in the list, or the index at which it would be inserted.
    fn index_of(&self, target: u32) -> Result<usize, usize> {
        let target = target as usize;
        let before = self.targets.count_ones(..target.min(self.targets.len()));
        if self.targets.contains(target) { Ok(before) } else { Err(before) }
    }

    fn insert(&mut self, index: usize, pair: Unsteady) {
        self.targets.grow_and_insert(pair.target as usize);
        self.working.grow(self.targets.len());
        self.working.set(pair.target as usize, !pair.is_failing);
        self.pairs.insert(index, pair);
    }

    /// Call this before the attempts of a new frame.
    pub(crate) fn begin_frame(&mut self) {
        self.frames = (self.frames + 1) % OUTAGE_FRAMES;
    }

    fn needs_answer(&self, target: usize) -> bool {
        let is_after_outage = self.pairs.len() > OUTAGE_PAIRS && !self.has_weight;
        self.targets.contains(target)
            && !(is_after_outage && self.frames > 0 && self.working.contains(target))
    }

    /// Records how the latest attempt of a pair ended. The pair is measured once per `interval`.
    pub(crate) fn see(
        &mut self,
        target: u32,
        failure: Option<Failure>,
        attempted: Time,
        interval: Duration,
    ) {
        if failure.is_none() && !self.needs_answer(target as usize) {
            return;
        }
        match (self.index_of(target), failure) {
            (Err(_), None) => {}
            (Err(index), Some(kind)) => self.insert(index, Unsteady::new(target, kind, attempted)),
            (Ok(index), failure) => {
                let pair = &mut self.pairs[index];
                // An attempt that hung may end after a later attempt was answered.
                let is_known = failure.is_some() == pair.is_failing;
                if attempted <= pair.counted || (is_known && attempted < pair.counted + SAME) {
                    return;
                }
                pair.see(failure, attempted, interval);
                self.working.set(target as usize, failure.is_none());
                let has_weight = pair.weight() > 0.0;
                self.has_weight |= has_weight;
                if pair.is_steady() {
                    self.pairs.remove(index);
                    self.targets.remove(target as usize);
                    if has_weight {
                        self.summarise();
                    }
                }
            }
        }
    }

    /// Records that another connection of a pair was answered during its latest failure.
    pub(crate) fn interrupt(&mut self, target: u32) {
        if let Ok(index) = self.index_of(target) {
            self.pairs[index].was_interrupted = true;
        }
    }

    /// Replaces the pairs in which the same ports fail every time, as of a frame of that time.
    pub(crate) fn set_same_ports(
        &mut self,
        pairs: impl Iterator<Item = (u32, SamePorts)>,
        framed_at: Time,
    ) {
        let mut pairs = pairs.peekable();
        if !self.has_same_ports && pairs.peek().is_none() {
            return;
        }
        self.has_same_ports = pairs.peek().is_some();
        self.pairs.iter_mut().for_each(|pair| pair.same_ports = None);
        for (target, ports) in pairs {
            let index = self.index_of(target).unwrap_or_else(|index| {
                let pair = Unsteady::new(target, Failure::Timeout, framed_at.back(ports.lasting));
                self.insert(index, Unsteady { is_failing: false, ..pair });
                index
            });
            self.pairs[index].same_ports = Some(ports);
        }
        self.pairs.retain(|pair| !pair.is_steady());
        self.summarise();
    }

    fn summarise(&mut self) {
        self.has_weight = self.pairs.iter().any(|pair| pair.weight() > 0.0);
        self.targets.clear();
        self.targets.extend(self.pairs.iter().map(|pair| pair.target as usize));
    }

    /// The targets of all pairs.
    pub(crate) fn targets(&self) -> &FixedBitSet {
        &self.targets
    }

    pub(crate) fn get(&self, target: u32) -> Option<&Unsteady> {
        self.pairs.get(self.index_of(target).ok()?)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Unsteady> {
        self.pairs.iter()
    }

    /// Whether there is evidence that any pair fails now and then.
    pub(crate) fn is_any(&self) -> bool {
        self.has_weight
    }

    /// Forgets a target, because it runs another process, or because another node has its index.
    pub(crate) fn forget(&mut self, target: u32) {
        self.pairs.retain(|pair| pair.target != target);
        self.summarise();
    }

    pub(crate) fn clear(&mut self) {
        *self = Self::default();
    }
}
