//! Remembers the certificate that expires first. Behind a load balancer or among several addresses,
//! most connections may get a renewed one while one server still has the old one.

use std::net::IpAddr;
use std::time::Duration;

use canary_core::Wall;

use super::probe::Expiry;

/// The old certificate is gone once it hasn't been seen for this long. If one server in eight still has
/// it, three nodes at the normal rate miss that once in 20,000 times.
const UNSEEN_MAX: Duration = Duration::from_secs(5 * 60);
/// A node that hasn't run the check for this long knows nothing about the present.
const PAUSE_MAX: Duration = Duration::from_secs(6 * 60);

#[derive(Debug, Default)]
pub(super) struct Certificates {
    first: Option<Sighting>,
    connected_at: Wall,
}

#[derive(Debug)]
struct Sighting {
    expiry: Expiry,
    address: Option<IpAddr>,
    at: Wall,
    /// Whether its address has presented another certificate since.
    is_retested: bool,
}

impl Certificates {
    /// Notes the certificate of one connection. `found` are the current addresses of the name.
    pub(super) fn see(
        &mut self,
        expiry: Expiry,
        address: Option<IpAddr>,
        found: &[IpAddr],
        now: Wall,
    ) {
        let has_paused = now.since(std::mem::replace(&mut self.connected_at, now)) > PAUSE_MAX;
        if let Some(first) = self.first.as_mut().filter(|first| first.expiry.at < expiry.at) {
            first.is_retested |= first.address == address;
            let is_listed = first.address.is_some_and(|address| found.contains(&address));
            let is_gone = now.since(first.at) >= UNSEEN_MAX && (first.is_retested || !is_listed);
            if !is_gone && !has_paused && now < first.expiry.at {
                return;
            }
        }
        self.first = Some(Sighting { expiry, address, at: now, is_retested: false });
    }

    pub(super) fn first(&self) -> Option<Expiry> {
        self.first.as_ref().map(|first| first.expiry)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: u64 = 86_400;

    /// Shows certificates with so many days left at the last of two addresses, or at the first one.
    fn days_left(sightings: impl IntoIterator<Item = (u64, usize)>, pause: u64) -> u64 {
        let found = [IpAddr::from([10, 0, 0, 1]), IpAddr::from([10, 0, 0, 2])];
        let mut certificates = Certificates::default();
        for (number, (days, address)) in (0..).zip(sightings) {
            let at = Wall::from_unix_millis(days * DAY * 1000);
            let now = Wall::from_unix_millis(number * pause * 1000);
            certificates.see(
                Expiry { at, lifetime: Duration::ZERO },
                Some(found[address]),
                &found,
                now,
            );
        }
        certificates.first().map_or(0, |first| first.at.unix_millis() / 1000 / DAY)
    }

    #[test]
    fn an_old_certificate_counts_for_as_long_as_any_server_has_it() {
        let old_then_new = [(3, 0)].into_iter().chain([(80, 0); 29]);
        assert_eq!(days_left(old_then_new.clone().cycle().take(300), 10), 3);
        assert_eq!(days_left(old_then_new.clone().chain([(80, 0)]), 10), 80);
        assert_eq!(days_left(old_then_new.take(3), 180), 80);

        let at_spare = [(3, 1)].into_iter().chain([(80, 0); 100]);
        assert_eq!(days_left(at_spare.clone(), 10), 3);
        assert_eq!(days_left(at_spare.clone(), 3600), 80);
        assert_eq!(days_left(at_spare.chain([(80, 1)]), 10), 80);
    }
}
