//! Chooses the other addresses of a name for a check. If their order never changes, no attempt reaches
//! them, and clients learn that one is broken only when they need it.

use std::net::IpAddr;
use std::time::Duration;

use canary_core::Failure;
use canary_core::check_path::{Measurement, Phase};

use super::probe::{Attempt, Details, Probe};

/// One of this many attempts is repeated at another address.
const ATTEMPTS_PER_TEST: usize = 6;
/// The result of the first address waits for this one, and must come before the last one is too old.
/// This is for both together, and a little more than the longest timeout.
const TIMEOUT: Duration = Duration::from_secs(22);

#[derive(Debug, Default)]
pub(super) struct Spares {
    attempts: usize,
    /// It is tested each time, until it works.
    failing: Option<IpAddr>,
    /// Whether any address has responded over IPv4, and over IPv6.
    families: [bool; 2],
}

/// The result of the check at another address.
#[derive(Debug)]
pub(super) struct Tested {
    pub(super) address: IpAddr,
    pub(super) failure: Option<Failure>,
    pub(super) reason: Option<String>,
    pub(super) details: Details,
}

impl Spares {
    /// The address to test after a successful attempt, if it's time for that.
    pub(super) fn choose(&mut self, measurement: &Measurement) -> Option<IpAddr> {
        let used = measurement.address?;
        self.families[usize::from(used.is_ipv6())] = true;
        let mut others = measurement.found.clone();
        others.retain(|other| *other != used);
        // DNS servers rotate their answers, but each address must get its turn.
        others.sort_unstable();
        if others.is_empty() {
            return None;
        }
        let mut given_up = others.iter().filter(|other| measurement.given_up.contains(other));
        if let Some(dead) = given_up.find(|other| self.has_family(**other)) {
            self.failing = Some(*dead);
            return None;
        }
        let number = self.attempts;
        self.attempts += 1;
        let next = others[number / ATTEMPTS_PER_TEST % others.len()];
        let failing = self.failing.take().filter(|failing| others.contains(failing));
        failing.or(number.is_multiple_of(ATTEMPTS_PER_TEST).then_some(next))
    }

    /// Adds the result of another address to a successful measurement.
    pub(super) fn record(&mut self, tested: &Tested, measurement: &mut Measurement) {
        let is_accepted = tested.details.measurement.phases.time(Phase::Connection).is_some();
        if is_accepted || tested.failure == Some(Failure::Refused) {
            self.families[usize::from(tested.address.is_ipv6())] = true;
            measurement.also_reached = Some(tested.address);
        }
        if tested.failure.is_some() {
            measurement.given_up.push(tested.address);
            self.failing = Some(tested.address).filter(|address| self.has_family(*address));
        }
    }

    /// Many hosts have no route for one of the families.
    pub(super) fn has_family(&self, address: IpAddr) -> bool {
        self.families[usize::from(address.is_ipv6())]
    }
}

/// Runs the whole check at one address.
pub(super) async fn test(probe: &dyn Probe, address: IpAddr, attempt: &Attempt<'_>) -> Tested {
    let mut spare = attempt.fork(Some(address));
    let left =
        TIMEOUT.saturating_sub(attempt.details.measurement.phases.total().unwrap_or_default());
    let outcome = tokio::time::timeout(left, probe.measure(&mut spare)).await;
    let (failure, reason) = match outcome {
        Ok(Ok(report)) => {
            (report.outcome.err(), report.status.map(|status| format!("HTTP {status}")))
        }
        Ok(Err(error)) => (error.failure(), error.public_reason().map(str::to_owned)),
        Err(_) => (None, None),
    };
    Tested { address, failure, reason, details: spare.details }
}
