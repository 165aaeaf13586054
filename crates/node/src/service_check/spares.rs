//! Tests the further addresses of a name. If their order never changes, no measurement reaches them,
//! and clients learn that one is dead only when they need it.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Mutex;

use canary_core::ServiceCheck;
use canary_core::check_path::Measurement;

use super::connection::is_dead;
use super::problem::allowed;

/// One of so many measurements makes a further connection.
const MEASUREMENTS_PER_TEST: usize = 6;

#[derive(Debug, Default)]
pub(super) struct Spares(Mutex<BTreeMap<ServiceCheck, Turn>>);

#[derive(Debug, Default)]
struct Turn {
    measurements: usize,
    /// It is tested each time, until it works.
    dead: Option<IpAddr>,
}

impl Spares {
    /// Adds a dead address to a good measurement.
    pub(super) async fn test(
        &self,
        check: &ServiceCheck,
        port: u16,
        measurement: &mut Measurement,
    ) {
        let Some(spare) = self.choose(check, measurement) else { return };
        let address = SocketAddr::new(spare, port);
        if allowed(&[address], check.host()).is_ok() && is_dead(address).await {
            measurement.given_up.push(spare);
            canary_net::lock(&self.0).entry(check.clone()).or_default().dead = Some(spare);
        }
    }

    fn choose(&self, check: &ServiceCheck, measurement: &Measurement) -> Option<IpAddr> {
        let used = measurement.address?;
        let mut others = measurement.found.clone();
        others.retain(|other| *other != used && other.is_ipv4() == used.is_ipv4());
        if others.is_empty() {
            return None;
        }
        let mut turns = canary_net::lock(&self.0);
        let turn = turns.entry(check.clone()).or_default();
        if let Some(dead) = others.iter().find(|other| measurement.given_up.contains(other)) {
            turn.dead = Some(*dead);
            return None;
        }
        let number = turn.measurements;
        turn.measurements += 1;
        let next = others[number / MEASUREMENTS_PER_TEST % others.len()];
        let dead = turn.dead.take().filter(|dead| others.contains(dead));
        dead.or(number.is_multiple_of(MEASUREMENTS_PER_TEST).then_some(next))
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[tokio::test]
    async fn a_dead_address_behind_working_ones_is_found_and_followed_until_it_works() {
        let found = [1, 2, 3].map(|number| IpAddr::from([127, 0, 0, number]));
        let second = std::net::TcpListener::bind((found[1], 0)).unwrap();
        let port = second.local_addr().unwrap().port();
        let check = format!("tcp:localhost:{port}").parse().unwrap();
        let spares = Spares::default();
        let given_up = async || {
            let mut good = Measurement {
                found: found.into(),
                address: Some(found[0]),
                ..Measurement::default()
            };
            spares.test(&check, port, &mut good).await;
            good.given_up
        };
        for _ in 0..MEASUREMENTS_PER_TEST {
            assert!(given_up().await.is_empty());
        }
        assert_eq!([given_up().await, given_up().await], [[found[2]], [found[2]]]);
        let _third = std::net::TcpListener::bind((found[2], port)).unwrap();
        assert!(given_up().await.is_empty());
    }
}
