//! Gives a case what real networks have: unequal uplinks with waves of delay and bursts of loss,
//! and a bot that restarts during a fault.

use std::fmt;
use std::time::Duration;

use fastrand::Rng;

use crate::world::Line;

/// The uplinks of a case. Without any, all hosts share one link.
#[derive(Clone, Debug, Default)]
pub(super) struct Lines {
    /// One for each zone, and perhaps one more for a single host.
    pub(super) uplinks: Vec<Line>,
    /// The number of the uplink of each site.
    pub(super) of_site: Vec<usize>,
}

/// A bot stops, and starts again some seconds later.
#[derive(Clone, Copy, Debug)]
pub(super) struct Restart {
    /// Counted from the end of the warm-up, in whole seconds.
    pub(super) at: Duration,
    /// Whether it says goodbye.
    pub(super) is_orderly: bool,
}

impl Lines {
    /// A third of the meshes are in one data centre. `zones` has the zone of each site.
    pub(super) fn draw(zones: Vec<usize>, rng: &mut Rng) -> Self {
        let is_local = rng.u8(..3) == 0;
        let mut uplinks = Vec::new();
        for zone in 0..=zones.iter().copied().max().unwrap_or_default() {
            uplinks.push(match zone {
                _ if is_local => Line::LOCAL.longer_by(Duration::from_micros(rng.u64(..1_000))),
                0 => Line::LOCAL,
                _ => remote_line(rng),
            });
        }
        let mut of_site = zones;
        if !is_local && rng.u8(..4) == 0 {
            // The last site is that of the services.
            let host = rng.usize(..of_site.len() - 1);
            of_site[host] = uplinks.len();
            uplinks.push(remote_line(rng));
        }
        Self { uplinks, of_site }
    }

    /// Whether all hosts are in one data centre.
    pub(super) fn are_local(&self) -> bool {
        self.uplinks.iter().all(|line| line.name == Line::LOCAL.name)
    }

    /// Whether the uplinks between two sites lose no packets.
    pub(super) fn are_clean(&self, one: usize, other: usize) -> bool {
        match [self.of_site.get(one), self.of_site.get(other)] {
            [Some(one), Some(other)] if one != other => {
                self.uplinks[*one].is_clean() && self.uplinks[*other].is_clean()
            }
            _ => true,
        }
    }

    /// The time that the uplinks usually add to a round trip between two sites.
    pub(super) fn baseline_round_trip(&self, one: usize, other: usize) -> Duration {
        match [self.of_site.get(one), self.of_site.get(other)] {
            [Some(one), Some(other)] if one != other => {
                self.uplinks[*one].baseline_round_trip()
                    + self.uplinks[*other].baseline_round_trip()
            }
            _ => Duration::ZERO,
        }
    }
}

fn remote_line(rng: &mut Rng) -> Line {
    let distance = Duration::from_secs_f64(0.08 * rng.f64().powi(2));
    match rng.u8(..8) {
        0..=3 => Line::QUIET.longer_by(distance),
        4 | 5 => Line::IN_USE.longer_by(distance),
        6 => Line::SATELLITE,
        _ => Line::BUSY_SATELLITE,
    }
}

impl fmt::Display for Lines {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for line in &self.uplinks {
            write!(f, "; uplink {} {:.1?}", line.name, line.round_trip)?;
        }
        Ok(())
    }
}
