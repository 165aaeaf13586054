//! The record of one measurement of a service, for all kinds of checks.

use std::net::IpAddr;
use std::time::Duration;

use crate::row::cell::Failure;
use crate::util::time::Wall;

/// The result of one measurement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CheckReport {
    /// The time until the answer if there was one, or how it failed.
    pub outcome: Result<Option<Duration>, Failure>,
    /// The status of the HTTP response, if there was one.
    pub status: Option<u16>,
    /// When the certificate of the service expires, if it has one.
    pub expires: Option<Wall>,
    /// How it came to that.
    pub measurement: Measurement,
}

/// A step of a request. They follow each other in this order, and a check may lack any.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    /// The resolver of the system finds the addresses of the name.
    LookUp,
    /// Until an address accepts the connection, and a proxy has opened its tunnel.
    Connection,
    /// The handshake of TLS.
    Tls,
    /// From the request to its answer.
    Answer,
}

impl Phase {
    /// All phases, in their order.
    pub const ALL: [Self; 4] = [Self::LookUp, Self::Connection, Self::Tls, Self::Answer];

    /// The lower-case name, as in APIs.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::LookUp => "look_up",
            Self::Connection => "connection",
            Self::Tls => "tls",
            Self::Answer => "answer",
        }
    }
}

/// The course of a request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Phases {
    times: [Option<Duration>; Phase::ALL.len()],
    /// `None` if the service worked.
    pub failed: Option<Phase>,
}

impl Phases {
    /// `None` if the request did not complete this phase.
    pub fn time(&self, phase: Phase) -> Option<Duration> {
        self.times[phase as usize]
    }

    /// Adds to the time of a phase.
    pub fn add(&mut self, phase: Phase, time: Duration) {
        *self.times[phase as usize].get_or_insert_default() += time;
    }

    /// The time that a client has waited. `None` without an answer.
    pub fn total(&self) -> Option<Duration> {
        let has_answer = self.failed.is_none() && self.times.iter().any(Option::is_some);
        has_answer.then(|| self.sum_from(Phase::LookUp))
    }

    /// Whether the request failed although its connection was accepted.
    pub fn has_failed_after_connection(&self) -> bool {
        self.time(Phase::Connection).is_some() && self.failed > Some(Phase::Connection)
    }

    fn sum_from(&self, first: Phase) -> Duration {
        self.times[first as usize..].iter().flatten().sum()
    }
}

/// All that happened in one measurement.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Measurement {
    /// The addresses of the service, if this host has resolved its name.
    pub found: Vec<IpAddr>,
    /// The address that answered, or else the first one that was tried.
    pub address: Option<IpAddr>,
    /// The addresses that were tried besides that one, and did not answer or refused.
    pub given_up: Vec<IpAddr>,
    /// Another address that has responded, which shows that this host can use its family.
    pub also_reached: Option<IpAddr>,
    /// Its times, and where it failed.
    pub phases: Phases,
    /// The round trip of the network. `None` if it cannot be told from the time of the server.
    pub round_trip: Option<Duration>,
    /// The packets that were lost. One whose answer came late is not among them.
    pub lost: u8,
    /// The phase in which the server sent large packets. Their loss may only show as a delay.
    pub large_phase: Option<Phase>,
    /// Whether a packet of the server came before an earlier one.
    pub is_reordered: bool,
}

impl Measurement {
    /// The time after the look-up that the round trips do not explain. `None` without an answer, and
    /// after a lost packet.
    pub fn server_time(&self) -> Option<Duration> {
        self.phases.time(Phase::Answer).filter(|_| self.lost == 0)?;
        let Some(round_trip) = self.round_trip else {
            // The wait for another address is no slow answer.
            return self.given_up.is_empty().then(|| self.phases.sum_from(Phase::Connection));
        };
        let round_trips = 1 + u32::from(self.phases.time(Phase::Tls).is_some());
        Some(self.phases.sum_from(Phase::Tls).saturating_sub(round_trip * round_trips))
    }

    /// How much longer than a round trip the phase with large packets took.
    pub fn wait_for_large_packets(&self) -> Duration {
        let time = self.large_phase.and_then(|phase| self.phases.time(phase)).unwrap_or_default();
        time.saturating_sub(self.round_trip.unwrap_or_default())
    }
}
