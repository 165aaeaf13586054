//! A service with the habits of real ones: several addresses, errors, two latencies and a firewall.

use std::net::IpAddr;
use std::time::Duration;

use canary_core::Failure;
use canary_core::check_path::{Measurement, Phase};
use fastrand::Rng;

/// A client tries the next address after this time.
const HEAD_START: Duration = Duration::from_millis(250);
/// A server sends a lost packet again after this time.
const RETRANSMISSION: Duration = Duration::from_millis(210);

/// How a service behaves for all hosts. The default has no name, and always works.
#[derive(Clone, Debug, Default)]
pub struct Server {
    /// The addresses of its name, each with its extra round trip. `None` if it does not answer.
    pub addresses: Vec<(IpAddr, Option<Duration>)>,
    /// Whether each look-up has them in another order.
    pub rotates: bool,
    /// The time of a look-up.
    pub look_up: Duration,
    /// A share of the connections takes a route that is so much longer.
    pub detour: Option<(f64, Duration)>,
    /// A share of the requests fails in this way.
    pub errors: Option<(f64, Failure)>,
    /// Of so many connections from a host, it refuses one, like a round-robin load balancer with a
    /// dead backend.
    pub refuses_one_in: Option<usize>,
    /// It accepts connections, and does not answer.
    pub hangs: bool,
    /// This share of its answers waits for a large packet that was lost.
    pub large_loss: f64,
    /// The sixth connection of a host within 30 s fails in this way.
    pub limit: Option<Failure>,
}

impl Server {
    /// Chooses an address, and returns the extra round trip. `recent` are the connections of this host
    /// in the last 30 s.
    pub(super) fn connect(
        &self,
        recent: usize,
        measurement: &mut Measurement,
        rng: &mut Rng,
    ) -> Result<Duration, Failure> {
        let mut addresses = self.addresses.clone();
        if self.rotates {
            rng.shuffle(&mut addresses);
        }
        let mut extra = Some(Duration::ZERO);
        if !addresses.is_empty() {
            measurement.phases.add(Phase::LookUp, self.look_up);
            measurement.found = addresses.iter().map(|(address, _)| *address).collect();
        }
        // A real bot tests a dead address each time, once it has found it.
        let dead = addresses.iter().filter(|(_, distance)| distance.is_none());
        measurement.given_up = dead.map(|(address, _)| *address).collect();
        for (address, distance) in addresses {
            measurement.address = Some(address);
            extra = distance;
            if distance.is_some() {
                break;
            }
            measurement.phases.add(Phase::Connection, HEAD_START);
        }
        let error = self.errors.filter(|(share, _)| rng.f64() < *share).map(|(_, how)| how);
        if let Some(failure) = self.limit.filter(|_| recent > 5).or(error) {
            return Err(failure);
        }
        if self.hangs {
            measurement.phases.add(Phase::Connection, extra.unwrap_or_default());
            measurement.phases.failed = Some(Phase::Answer);
            return Err(Failure::Timeout);
        }
        if rng.f64() < self.large_loss {
            measurement.large_phase = Some(Phase::Answer);
            measurement.phases.add(Phase::Answer, RETRANSMISSION);
        }
        let detour = self.detour.filter(|(share, _)| rng.f64() < *share).map(|(_, time)| time);
        Ok(extra.ok_or(Failure::Timeout)? + detour.unwrap_or_default())
    }
}
