//! The latest measurements of the paths from a host to its services, and what is usual for them.
//!
//! A result only says whether a service works. These attempts show how well, like those of a pair.

use std::collections::BTreeMap;
use std::time::Duration;

use super::Row;
use super::cell::{Failure, Reader, TICK, put_varint};
use super::entries::{InnerTopic, RowEntry};
use super::latency_code::LatencyCode;
use super::service_check::{CheckId, CheckKind, ServiceCheck};
use crate::identity::NodeName;
use crate::limits::{CHECK_ATTEMPTS_MAX, SERVICE_CHECKS_MAX};
use crate::reach::{Limits, read_limits};
use crate::util::time::Time;

/// The option with which a check only works or fails.
pub const UP_ONLY: &str = "judge=up";

/// One measurement of a path, apart from whether the service works.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PathReport {
    /// The round trip of the network. `None` if it cannot be told from the time of the server.
    pub round_trip: Option<Duration>,
    /// The rest of the time until the answer. `None` if the server has no part in it.
    pub answer: Option<Duration>,
    /// The packets that this host had to send again.
    pub lost: u8,
}

/// A time that was measured.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timed {
    /// How long it took.
    pub took: LatencyCode,
    /// The usual time, if this one exceeds it by more than the path varies.
    pub exceeded: Option<LatencyCode>,
}

/// A published measurement.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PathAttempt {
    /// When it began.
    pub at: Time,
    /// `None` if the service worked.
    pub failure: Option<Failure>,
    /// See [`PathReport`].
    pub lost: u8,
    /// See [`PathReport`].
    pub round_trip: Option<Timed>,
    /// See [`PathReport`].
    pub answer: Option<Timed>,
}

/// The path from one host to one service.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CheckPath {
    /// The number of all attempts. It wraps around.
    pub count: u8,
    /// The usual round trip, or else the usual time until the answer. `None` until it is known.
    pub usual: Option<LatencyCode>,
    /// The latest attempts, the oldest first.
    pub attempts: Vec<PathAttempt>,
}

impl CheckPath {
    /// The attempts that followed when the count was `read`.
    pub fn since(&self, read: Option<u8>) -> &[PathAttempt] {
        let new = read.map_or(usize::MAX, |read| self.count.wrapping_sub(read).into());
        &self.attempts[self.attempts.len().saturating_sub(new)..]
    }

    fn pack(&self, now: Time) -> Vec<u8> {
        let mut packed = vec![self.count];
        put_code(&mut packed, self.usual);
        packed.push(self.attempts.len() as u8);
        for attempt in &self.attempts {
            put_varint(&mut packed, (now.since(attempt.at).as_millis() / TICK.as_millis()) as u64);
            packed.push(attempt.failure.map_or(0, |failure| 1 + failure.code()));
            packed.push(attempt.lost);
            for timed in [attempt.round_trip, attempt.answer] {
                put_code(&mut packed, timed.map(|timed| timed.took));
                if let Some(timed) = timed {
                    put_code(&mut packed, timed.exceeded);
                }
            }
        }
        packed
    }

    /// Later releases may append to a path.
    fn unpack(mut reader: Reader<'_>, given_at: Time) -> Option<Self> {
        let count = reader.byte().ok()?;
        let usual = LatencyCode::from_raw(read_raw(&mut reader)?);
        let mut attempts = Vec::new();
        for _ in 0..usize::from(reader.byte().ok()?).min(CHECK_ATTEMPTS_MAX) {
            let ticks = u32::try_from(reader.varint().ok()?).ok()?;
            let failure = reader.byte().ok()?.checked_sub(1);
            let mut attempt = PathAttempt {
                at: given_at.back(TICK.saturating_mul(ticks)),
                failure: failure.map(|code| Failure::from_code(code.into())),
                lost: reader.byte().ok()?,
                ..PathAttempt::default()
            };
            for timed in [&mut attempt.round_trip, &mut attempt.answer] {
                if let Some(took) = LatencyCode::from_raw(read_raw(&mut reader)?) {
                    let exceeded = LatencyCode::from_raw(read_raw(&mut reader)?);
                    *timed = Some(Timed { took, exceeded });
                }
            }
            attempts.push(attempt);
        }
        Some(Self { count, usual, attempts })
    }
}

fn put_code(packed: &mut Vec<u8>, code: Option<LatencyCode>) {
    put_varint(packed, code.map_or(0, LatencyCode::get).into());
}

fn read_raw(reader: &mut Reader<'_>) -> Option<u16> {
    reader.varint().ok()?.try_into().ok()
}

/// The entry of a row. It is given at `now`.
pub fn entry(paths: impl Iterator<Item = (CheckId, CheckPath)>, now: Time) -> Option<RowEntry> {
    let mut packed = Vec::new();
    for (id, path) in paths.filter(|(_, path)| !path.attempts.is_empty()) {
        let path = path.pack(now);
        packed.extend(id.to_bytes());
        put_varint(&mut packed, path.len() as u64);
        packed.extend(path);
    }
    InnerTopic::CheckPaths.entry(packed)
}

/// The paths of the source of a row. Malformed ones are left out.
pub fn of_row(row: &Row, now: Time) -> BTreeMap<CheckId, CheckPath> {
    let (packed, age) = InnerTopic::CheckPaths.read(row, now).unwrap_or_default();
    let mut reader = Reader(packed);
    let mut paths = BTreeMap::new();
    for _ in 0..SERVICE_CHECKS_MAX {
        let Some(id) = CheckId::read(&mut reader) else { break };
        let length = reader.varint().ok().and_then(|length| usize::try_from(length).ok());
        let Some(path) = length.and_then(|length| reader.take(length).ok()) else { break };
        paths.extend(CheckPath::unpack(Reader(path), now.back(age)).map(|path| (id, path)));
    }
    paths
}

/// The round trips of one measurement in which a lost packet is noticed. Zero if it shows no loss.
pub fn round_trips(check: &ServiceCheck) -> u8 {
    match check.kind() {
        CheckKind::Ping | CheckKind::Tcp | CheckKind::Dns | CheckKind::NameServer => 1,
        CheckKind::Http if check.as_str().starts_with("http:") => 2,
        CheckKind::Http | CheckKind::ApiServer => 3,
        _ => 0,
    }
}

/// Whether the path of a check is published. A gateway has one, although it is not judged.
pub fn has_path(check: &ServiceCheck) -> bool {
    round_trips(check) > 0 || check.kind() == CheckKind::Gateway
}

/// The own limits of a check. `None` if only its failures count.
pub fn limits(check: &ServiceCheck) -> Option<Limits> {
    if round_trips(check) == 0 || options(check).any(|option| option == UP_ONLY) {
        return None;
    }
    let limits: Vec<_> = options(check).filter(|option| is_judging(option)).collect();
    Some(read_limits(&limits.join("&")).unwrap_or_default())
}

/// The name under which a service takes the place of a node, in the history and in requests for
/// routes. It lacks the options that only say how the check is judged.
pub fn target_name(check: &ServiceCheck) -> NodeName {
    name_with("check:", check)
}

/// The name under which the history has the times of its server.
pub fn server_name(check: &ServiceCheck) -> NodeName {
    name_with("server:", check)
}

/// The check that has this [`target_name`].
pub fn of_target(name: &NodeName) -> Option<ServiceCheck> {
    name.as_str().strip_prefix("check:")?.parse().ok().filter(has_path)
}

/// Whether a name is a [`target_name`] or a [`server_name`], and not that of a node.
pub fn is_of_service(name: &NodeName) -> bool {
    let Some((prefix, check)) = name.as_str().split_once(':') else { return false };
    matches!(prefix, "check" | "server") && check.parse().is_ok_and(|check| has_path(&check))
}

fn name_with(prefix: &str, check: &ServiceCheck) -> NodeName {
    let mut text = prefix.to_owned() + check.as_str().split('#').next().unwrap_or_default();
    for (index, option) in options(check).filter(|option| !is_judging(option)).enumerate() {
        text.push(if index == 0 { '#' } else { '&' });
        text.push_str(option);
    }
    text.parse().expect("a check is shorter than a name, and has only visible characters")
}

fn options(check: &ServiceCheck) -> impl Iterator<Item = &str> {
    check.as_str().split_once('#').into_iter().flat_map(|(_, options)| options.split('&'))
}

fn is_judging(option: &str) -> bool {
    option == UP_ONLY || option.starts_with("rtt=") || option.starts_with("loss=")
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use crate::{Frame, Roster, Wall};

    #[test]
    fn a_path_arrives_with_its_attempts_and_each_is_read_once() {
        let now = Time::ZERO + Duration::from_secs(100);
        let took = LatencyCode::encode(Duration::from_millis(80));
        let usual = Some(LatencyCode::encode(Duration::from_millis(2)));
        let slow = PathAttempt {
            at: now.back(Duration::from_secs(12)),
            round_trip: Some(Timed { took, exceeded: usual }),
            answer: Some(Timed { took, exceeded: None }),
            ..PathAttempt::default()
        };
        let failure = Some(Failure::Timeout);
        let failed = PathAttempt { at: now, failure, lost: 3, ..PathAttempt::default() };
        let path = CheckPath { count: 0, usual, attempts: vec![slow, failed] };
        let id = "tcp:db:1".parse::<ServiceCheck>().unwrap().id();
        let entry = entry([(id, path.clone())].into_iter(), now).unwrap();
        let frame = Frame::new(1, Roster::new([]).id(), Wall::default(), &[]).with_entry(entry);
        let row = Row::new(frame.into(), None, Duration::ZERO, now);
        assert_eq!(of_row(&row, now), [(id, path.clone())].into());
        let new = [None, Some(200), Some(255), Some(0)].map(|read| path.since(read).len());
        assert_eq!(new, [2, 2, 1, 0]);
        let packed = path.pack(now);
        assert!(
            (0..packed.len()).all(|end| CheckPath::unpack(Reader(&packed[..end]), now).is_none())
        );
    }
}
