//! Uplinks that behave like real lines: their delay comes in waves with a long tail, and their loss
//! in bursts.
//!
//! All connections of the hosts behind one uplink share its state. The state is a function of the
//! time, so it draws nothing from the randomness of the world.

use std::cell::Cell;
use std::f64::consts::TAU;
use std::time::Duration;

use canary_core::Time;
use fastrand::Rng;

use super::{HostId, Link, World};

/// The state of a line is constant for this long.
const TICK: Duration = Duration::from_millis(100);
/// The length of a burst of loss. On measured lines, half of the lossy seconds follow another one.
const BURST: Duration = Duration::from_secs(2);
/// Beside its waves, the load of a line changes over such a time.
const SLOW_WAVE: Duration = Duration::from_secs(300);
/// The share of the variance that these slow changes have.
const SLOW_SHARE: f64 = 0.1;
/// The quantiles of a normal distribution that [`Line::queueing_millis`] stands for, after the one
/// below which nothing waits.
const QUANTILES: [f64; 5] = [-2.33, 0.0, 1.28, 2.33, 3.3];

/// A kind of line. The figures of the constants are statistics of public recordings, whose sources
/// are in `BENCHMARKS.md`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Line {
    /// For descriptions of cases.
    pub name: &'static str,
    /// The shortest round trip.
    pub round_trip: Duration,
    /// How much longer a round trip takes: the median, nine of ten, 99 of 100, and at most.
    queueing_millis: [f64; 4],
    /// The time after which the delay has nothing to do with the earlier one.
    wave: Duration,
    /// The share of the time that bursts of loss fill.
    burst_share: f64,
    /// The share of the packets that a burst loses, in each direction.
    burst_loss: f64,
}

impl Line {
    /// A link inside a data centre. It is not fitted to a recording.
    pub const LOCAL: Self = Self {
        name: "local",
        round_trip: Duration::from_micros(500),
        queueing_millis: [0.05, 0.2, 1.0, 5.0],
        wave: Duration::from_secs(1),
        burst_share: 0.0,
        burst_loss: 0.0,
    };
    /// A wired line with little traffic.
    pub const QUIET: Self = Self {
        name: "quiet",
        round_trip: Duration::from_millis(9),
        queueing_millis: [0.4, 0.7, 9.0, 40.0],
        ..Self::LOCAL
    };
    /// The same line in normal use.
    pub const IN_USE: Self = Self {
        name: "in use",
        queueing_millis: [0.7, 7.5, 34.0, 67.0],
        wave: Duration::from_secs(2),
        burst_share: 0.001,
        burst_loss: 0.5,
        ..Self::QUIET
    };
    /// Satellites in a low orbit, at a usual hour.
    pub const SATELLITE: Self = Self {
        name: "satellite",
        round_trip: Duration::from_millis(22),
        queueing_millis: [5.0, 13.0, 29.0, 42.0],
        wave: Duration::from_secs(18),
        burst_share: 0.036,
        burst_loss: 0.035,
    };
    /// The same at the hour with the most loss.
    pub const BUSY_SATELLITE: Self = Self {
        name: "busy satellite",
        queueing_millis: [9.0, 19.0, 33.0, 42.0],
        burst_share: 0.078,
        ..Self::SATELLITE
    };

    /// The same line to a place that is further away.
    #[must_use]
    pub fn longer_by(self, round_trip: Duration) -> Self {
        Self { round_trip: self.round_trip + round_trip, ..self }
    }

    /// Whether it loses no packets.
    pub fn is_clean(&self) -> bool {
        self.burst_share == 0.0
    }

    /// The median of its round trips.
    pub fn baseline_round_trip(&self) -> Duration {
        self.round_trip + self.queueing(0.0)
    }

    /// The queueing delay at a load, which has a standard normal distribution.
    fn queueing(&self, load: f64) -> Duration {
        let mut lower_millis = 0.0;
        for (quantiles, upper_millis) in QUANTILES.windows(2).zip(self.queueing_millis) {
            if load < quantiles[1] {
                let part = (load - quantiles[0]).max(0.0) / (quantiles[1] - quantiles[0]);
                let millis = lower_millis + (upper_millis - lower_millis) * part;
                return Duration::from_secs_f64(millis / 1000.0);
            }
            lower_millis = upper_millis;
        }
        Duration::from_secs_f64(lower_millis / 1000.0)
    }

    fn state(&self, seed: u64, tick: u64) -> LineState {
        let seconds = tick as f64 * TICK.as_secs_f64();
        let load = (1.0 - SLOW_SHARE).sqrt() * wave(seed, seconds / self.wave.as_secs_f64())
            + SLOW_SHARE.sqrt() * wave(!seed, seconds / SLOW_WAVE.as_secs_f64());
        let burst = (seconds / BURST.as_secs_f64()) as u64;
        let is_lossy = rng(seed.rotate_left(32), burst).f64() < self.burst_share;
        let loss = if is_lossy { self.burst_loss } else { 0.0 };
        LineState { tick, delay: (self.round_trip + self.queueing(load)) / 2, loss }
    }
}

fn rng(seed: u64, number: u64) -> Rng {
    Rng::with_seed(Rng::with_seed(seed).u64(..) ^ Rng::with_seed(number).u64(..).rotate_left(17))
}

/// A standard normal number that changes smoothly. Positions that are 2 apart are independent.
fn wave(seed: u64, position: f64) -> f64 {
    let after = position.fract();
    let before = 1.0 - after;
    let sum = before * normal(seed, position as u64) + after * normal(seed, position as u64 + 1);
    sum / before.hypot(after)
}

/// The method of Box and Muller.
fn normal(seed: u64, number: u64) -> f64 {
    let mut rng = rng(seed, number);
    (-2.0 * (1.0 - rng.f64()).ln()).sqrt() * (TAU * rng.f64()).cos()
}

#[derive(Clone, Copy, Debug, Default)]
struct LineState {
    tick: u64,
    /// In each direction, as is the loss.
    delay: Duration,
    loss: f64,
}

#[derive(Debug)]
struct Uplink {
    line: Line,
    seed: u64,
    /// Many packets are sent in one tick.
    latest: Cell<LineState>,
}

impl Uplink {
    fn state(&self, now: Time) -> LineState {
        let tick = now.micros() / TICK.as_micros() as u64;
        if self.latest.get().tick != tick {
            self.latest.set(self.line.state(self.seed, tick));
        }
        self.latest.get()
    }
}

/// The uplinks of a world. Packets between hosts with different uplinks pass both.
#[derive(Debug, Default)]
pub(super) struct Uplinks {
    all: Vec<Uplink>,
    /// By host, the number of its uplink.
    of_host: Vec<Option<usize>>,
}

impl Uplinks {
    fn between(&self, from: HostId, to: HostId) -> impl Iterator<Item = &Uplink> {
        let ends = [from, to].map(|host| self.of_host.get(host.0).copied().flatten());
        let passed = if ends[0] == ends[1] { [None; 2] } else { ends };
        passed.into_iter().flatten().map(|number| &self.all[number])
    }

    /// Adds the present delay and loss of the uplinks between two hosts to a link.
    pub(super) fn apply(&self, mut link: Link, from: HostId, to: HostId, now: Time) -> Link {
        for uplink in self.between(from, to) {
            let state = uplink.state(now);
            link.delay += state.delay;
            link.loss = 1.0 - (1.0 - link.loss) * (1.0 - state.loss);
        }
        link
    }
}

impl World {
    /// Adds an uplink. They are numbered from 0.
    pub fn add_uplink(&mut self, line: Line, seed: u64) {
        self.uplinks.all.push(Uplink { line, seed, latest: Cell::default() });
    }

    /// Puts a host behind the uplink with this number.
    pub fn set_uplink(&mut self, host: HostId, uplink: usize) {
        self.uplinks.of_host.resize(self.hosts.len(), None);
        self.uplinks.of_host[host.0] = Some(uplink);
    }

    /// How much longer a round trip takes now than at best. Zero in a world without uplinks.
    pub(super) fn queueing(&self, from: HostId, to: HostId) -> Duration {
        if self.uplinks.all.is_empty() {
            return Duration::ZERO;
        }
        let lines: Duration = self.uplinks.between(from, to).map(|one| one.line.round_trip).sum();
        let round_trip = self.way(from, to).delay + self.way(to, from).delay;
        round_trip.saturating_sub(self.link.delay * 2 + lines)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// One state for each second of two days.
    fn states(line: Line) -> Vec<LineState> {
        (0..172_800).map(|second| line.state(7, second * 10)).collect()
    }

    #[test]
    fn a_line_has_the_tail_and_the_loss_that_it_states() {
        for line in [Line::QUIET, Line::IN_USE, Line::SATELLITE, Line::BUSY_SATELLITE] {
            let states = states(line);
            let queueing = states.iter().map(|state| (state.delay * 2).abs_diff(line.round_trip));
            let mut delays: Vec<_> = queueing.collect();
            delays.sort_unstable();
            for (percent, stated) in [50, 90, 99].into_iter().zip(line.queueing_millis) {
                let millis = delays[delays.len() * percent / 100].as_secs_f64() * 1000.0;
                assert!((0.6..1.5).contains(&(millis / stated)), "{line:?}: {percent}: {millis}");
            }
            let lossy = states.iter().filter(|state| state.loss > 0.0).count();
            let share = lossy as f64 / states.len() as f64;
            assert!(
                (share - line.burst_share).abs() <= 0.3 * line.burst_share,
                "{line:?}: {share}"
            );
        }
    }

    #[test]
    fn slow_seconds_come_in_waves() {
        let states = states(Line::SATELLITE);
        let slow = (Line::SATELLITE.round_trip + Duration::from_millis(13)) / 2;
        let after_slow: Vec<_> = states.windows(2).filter(|two| two[0].delay > slow).collect();
        let still_slow = after_slow.iter().filter(|two| two[1].delay > slow).count();
        assert!(still_slow * 10 > after_slow.len() * 8, "{still_slow} of {}", after_slow.len());
    }
}
