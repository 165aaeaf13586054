//! The record of the path from this host to one service: its latest attempts, and its baselines.
//!
//! A packet whose answer comes late is not lost, even if it was sent again. It counts with its time.
//!
//! | check | lost packets | round trip of the network |
//! |---|---|---|
//! | ping | requests without an answer, or that a router rejects | that of the request |
//! | port | those of the handshake | that of the handshake |
//! | URL | also those that delay the request. One of the server counts only if a later one arrives first | the same, unless a proxy is used |
//! | DNS | questions without an answer | not known apart from the time of the server |

use std::collections::VecDeque;
use std::net::IpAddr;
use std::time::Duration;

use super::baseline::CheckBaseline;
use crate::limits::{CHECK_ATTEMPTS_MAX, CHECK_LOSS_WINDOW, CHECK_RESULT_MAX, CHECK_STALL_MIN};
use crate::row::check_path::{
    self, Baselines, CheckPath, CheckReport, Measurement, OUTAGE_FAILURES, PathAttempt, Phase,
    Phases,
};
use crate::row::ping_loss::PingLoss;
use crate::row::service_check::ServiceCheck;
use crate::util::time::Time;

/// The addresses of a name that are remembered. Large services answer with eight.
const ADDRESSES_MAX: usize = 16;
/// For so long after its first appearance, an address may be the cause of a new fault.
const ADDRESS_NEW_FOR: Duration = Duration::from_secs(15 * 60);

/// The path to one service.
#[derive(Debug, Default)]
pub(super) struct Path {
    /// See the functions of [`check_path`].
    round_trips: u8,
    has_server: bool,
    stretch: u32,
    count: u8,
    /// The oldest comes first.
    attempts: VecDeque<PathAttempt>,
    /// See [`CheckPath`].
    phases: Phases,
    address: Option<IpAddr>,
    dead_address: Option<IpAddr>,
    error_status: Option<u16>,
    known: VecDeque<KnownAddress>,
    families: [bool; 2],
    look_up: CheckBaseline,
    round_trip: CheckBaseline,
    answer: CheckBaseline,
}

#[derive(Debug)]
struct KnownAddress {
    address: IpAddr,
    new_until: Time,
    /// Its shortest round trip.
    shortest: Option<Duration>,
}

impl Path {
    pub(super) fn new(check: &ServiceCheck) -> Self {
        Self {
            round_trips: check_path::round_trips(check),
            has_server: check_path::has_server(check),
            stretch: check_path::stretch(check),
            ..Self::default()
        }
    }

    /// The address of the latest attempt.
    pub(super) fn address(&self) -> Option<IpAddr> {
        self.address
    }

    pub(super) fn baselines(&self) -> Baselines {
        Baselines {
            look_up: self.look_up.times(),
            round_trip: self.round_trip.times(),
            answer: self.answer.times(),
            families: self.families,
        }
    }

    /// Continues with the baselines of the previous run, or of an earlier form of the check.
    pub(super) fn resume(&mut self, stored: Baselines) {
        self.look_up.resume(stored.look_up);
        self.round_trip.resume(stored.round_trip);
        self.answer.resume(stored.answer);
        self.families = [0, 1].map(|family| self.families[family] || stored.families[family]);
    }

    /// Adds a measurement that began at this time.
    pub(super) fn add(&mut self, at: Time, report: &CheckReport) {
        let measurement = &report.measurement;
        let failures = self.attempts.iter().rev().take_while(|earlier| earlier.failure.is_some());
        let mut attempt = PathAttempt {
            at,
            failure: report.outcome.err(),
            is_accepted: measurement.phases.has_failed_after_connection(),
            failed_before: failures.take(OUTAGE_FAILURES.into()).count() as u8,
            lost: measurement.lost,
            ..PathAttempt::default()
        };
        self.learn_addresses(&measurement.found, at);
        if report.outcome.is_ok() {
            attempt.has_dead_address = self.note_dead_address(measurement);
            self.judge_times(measurement, &mut attempt);
        } else {
            self.error_status = report.status;
        }
        self.phases = measurement.phases;
        self.address = measurement.address;
        self.count = self.count.wrapping_add(1);
        if self.attempts.len() == CHECK_ATTEMPTS_MAX {
            self.attempts.pop_front();
        }
        self.attempts.push_back(attempt);
    }

    fn learn_addresses(&mut self, found: &[IpAddr], at: Time) {
        let has_news = !self.known.is_empty() && found.len() <= ADDRESSES_MAX;
        let new_until = if has_news { at + ADDRESS_NEW_FOR } else { at };
        for &address in found.iter().take(ADDRESSES_MAX) {
            if self.known.iter().all(|known| known.address != address) {
                self.known.push_front(KnownAddress { address, new_until, shortest: None });
            }
        }
        self.known.truncate(ADDRESSES_MAX);
    }

    fn is_address_new(&self, now: Time) -> bool {
        self.known.iter().any(|known| Some(known.address) == self.address && now < known.new_until)
    }

    /// Returns whether a good measurement has given up an address. A family that has never worked
    /// does not count: many hosts have no route for IPv6. Neither does a proxy.
    fn note_dead_address(&mut self, measurement: &Measurement) -> bool {
        for address in measurement.address.into_iter().chain(measurement.also_reached) {
            self.families[usize::from(address.is_ipv6())] = true;
        }
        let mut given_up = measurement
            .given_up
            .iter()
            .copied()
            .filter(|address| measurement.found.contains(address));
        let dead = given_up.find(|address| self.families[usize::from(address.is_ipv6())]);
        self.dead_address = dead.or(self.dead_address);
        dead.is_some()
    }

    fn judge_times(&mut self, measurement: &Measurement, attempt: &mut PathAttempt) {
        let at = attempt.at;
        let look_up = measurement.phases.time(Phase::LookUp);
        attempt.look_up = look_up.map(|time| self.look_up.add(time, at));
        if let Some(time) = measurement.round_trip {
            self.learn_far_address(measurement.address, time);
            attempt.round_trip = Some(self.round_trip.add(time, at));
        }
        attempt.may_hide_loss = measurement.is_reordered;
        if let Some(time) = measurement.server_time().filter(|_| self.has_server) {
            let excess = self.answer.excess(time);
            attempt.may_hide_loss |=
                excess >= CHECK_STALL_MIN && measurement.wait_for_large_packets() > excess / 2;
            if measurement.is_reordered && excess >= CHECK_STALL_MIN {
                // It has waited for the packet that was missing.
                attempt.lost = 1;
            } else {
                attempt.answer = Some(self.answer.add(time, at));
            }
        }
    }

    /// If the round trip changes with the address, one server is further away. That is usual if a
    /// young path goes there, or if any path comes back from there.
    fn learn_far_address(&mut self, address: Option<IpAddr>, time: Duration) {
        let Some(known) = self.known.iter_mut().find(|known| Some(known.address) == address) else {
            return;
        };
        let shortest = known.shortest.map_or(time, |shortest| shortest.min(time));
        known.shortest = Some(shortest);
        let Some(before) = self.attempts.back().and_then(|attempt| attempt.round_trip) else {
            return;
        };
        let other = self.known.iter().find(|known| Some(known.address) == self.address);
        let Some(shortest_before) = other.and_then(|known| known.shortest) else { return };
        let baseline = &mut self.round_trip;
        let was_near = baseline.excess(before.took.decode()).is_zero();
        if was_near && baseline.is_young() && !baseline.excess(shortest).is_zero() {
            baseline.set_second(shortest);
        } else if baseline.excess(time).is_zero() && !baseline.excess(shortest_before).is_zero() {
            baseline.set_second(shortest_before);
        }
    }

    /// The attempts of the last [`CHECK_LOSS_WINDOW`].
    fn recent(&self, now: Time) -> impl Iterator<Item = &PathAttempt> + Clone {
        self.younger_than(CHECK_LOSS_WINDOW * self.stretch, now)
    }

    fn younger_than(&self, age: Duration, now: Time) -> impl Iterator<Item = &PathAttempt> + Clone {
        self.attempts.range(self.attempts.partition_point(|one| now.since(one.at) >= age)..)
    }

    /// Forgets the attempts that are neither counted nor published.
    pub(super) fn expire(&mut self, publish_interval: Duration, now: Time) {
        let kept = self.published_for(publish_interval).max(CHECK_LOSS_WINDOW * self.stretch);
        self.attempts.retain(|attempt| now.since(attempt.at) < kept);
    }

    /// The recent loss.
    pub(super) fn loss(&self, now: Time) -> PingLoss {
        let mut loss = PingLoss::default();
        for attempt in self.recent(now) {
            loss.lost += u32::from(attempt.lost);
            loss.sent += u32::from(attempt.lost);
            if attempt.failure.is_none() {
                loss.sent += u32::from(self.round_trips);
            }
        }
        loss
    }

    /// An attempt is in several frames, because other bots may miss one.
    fn published_for(&self, publish_interval: Duration) -> Duration {
        (CHECK_RESULT_MAX * self.stretch).max(publish_interval.saturating_mul(5) / 2)
    }

    /// The part that other bots get.
    pub(super) fn published(&self, publish_interval: Duration, now: Time) -> CheckPath {
        let attempts = self.younger_than(self.published_for(publish_interval), now);
        let has_dead_address = attempts.clone().any(|attempt| attempt.has_dead_address);
        let requests = self.recent(now);
        CheckPath {
            count: self.count,
            baseline: self.round_trip.median().or(self.answer.median()),
            attempts: attempts.copied().collect(),
            phases: self.phases,
            address: self.address,
            is_address_new: self.is_address_new(now),
            dead_address: self.dead_address.filter(|_| has_dead_address),
            error_status: self.error_status,
            requests: requests.clone().count() as u8,
            errors: requests.filter(|attempt| attempt.failure.is_some()).count() as u8,
            baselines: self.baselines(),
            is_young: self.round_trip.is_young(),
        }
    }
}
