//! The paths of a row as bytes. As 0.5.0 expects, one entry has the basic part, and a second one has
//! the rest. Later releases may append to each part of a path.

use std::collections::BTreeMap;
use std::net::IpAddr;

use super::{Baselines, CheckPath, PathAttempt, Phase, StoredBaselines, Timed};
use crate::limits::{CHECK_ATTEMPTS_MAX, ENTRY_BYTES_MAX, SERVICE_CHECKS_MAX};
use crate::row::Row;
use crate::row::cell::{Failure, Reader, TICK, put_varint};
use crate::row::entries::{RowEntry, Topic};
use crate::row::latency_code::LatencyCode;
use crate::row::service_check::{CheckId, ServiceCheck};
use crate::util::time::Time;

/// The first entry holds no more attempts of a path.
const BASIC_ATTEMPTS_MAX: usize = 5;
/// The first byte of stored baselines.
const STORED_FORMAT: u8 = 1;

/// The entries of a row, which are given at `now`. If they are too long, they lack the oldest
/// attempts. The count of each path shows that.
pub fn entries(paths: &[(CheckId, CheckPath)], now: Time) -> Vec<RowEntry> {
    let mut depth = paths.iter().map(|(_, path)| path.attempts.len()).max().unwrap_or_default();
    loop {
        let mut basic = Vec::new();
        let mut details = Vec::new();
        for (id, path) in paths.iter().filter(|(_, path)| !path.attempts.is_empty()) {
            let attempts = &path.attempts[path.attempts.len().saturating_sub(depth)..];
            put_part(&mut basic, *id, &path.pack(attempts, now));
            put_part(&mut details, *id, &path.pack_details(attempts, now));
        }
        if depth <= 1 || basic.len().max(details.len()) <= ENTRY_BYTES_MAX {
            details.truncate(ENTRY_BYTES_MAX);
            let both = [
                RowEntry::new(Topic::CheckPaths, basic),
                RowEntry::new(Topic::CheckDetails, details),
            ];
            return both.into_iter().flatten().collect();
        }
        depth = depth * 3 / 4;
    }
}

/// The paths of the source of a row. Malformed ones are left out.
pub fn of_row(row: &Row, now: Time) -> BTreeMap<CheckId, CheckPath> {
    read_paths(row, now, |_| true)
}

/// The same for one check.
pub fn of_check(row: &Row, check: &ServiceCheck, now: Time) -> Option<CheckPath> {
    let wanted = check.id();
    read_paths(row, now, |id| id == wanted).remove(&wanted)
}

fn read_paths(
    row: &Row,
    now: Time,
    is_wanted: impl Fn(CheckId) -> bool,
) -> BTreeMap<CheckId, CheckPath> {
    let (basic, age) = row.entry(Topic::CheckPaths, now).unwrap_or_default();
    let (details, _) = row.entry(Topic::CheckDetails, now).unwrap_or_default();
    let given_at = now.back(age);
    let mut details = parts(details);
    let mut paths = BTreeMap::new();
    for (id, part) in parts(basic) {
        let rest = details.next().filter(|(other, _)| *other == id);
        if is_wanted(id)
            && let Some(mut path) = CheckPath::unpack(part, given_at)
            && rest.is_none_or(|(_, rest)| path.unpack_details(rest, given_at).is_some())
        {
            paths.insert(id, path);
        }
    }
    paths
}

impl CheckPath {
    fn pack(&self, attempts: &[PathAttempt], now: Time) -> Vec<u8> {
        let mut packed = vec![self.count];
        put_code(&mut packed, self.baseline);
        let earlier = attempts.len().saturating_sub(BASIC_ATTEMPTS_MAX);
        put_attempts(&mut packed, &attempts[earlier..], now);
        packed
    }

    fn unpack(mut reader: Reader<'_>, given_at: Time) -> Option<Self> {
        let count = reader.byte().ok()?;
        let baseline = LatencyCode::from_raw(read_raw(&mut reader)?);
        let attempts = read_attempts(&mut reader, BASIC_ATTEMPTS_MAX, given_at)?;
        Some(Self { count, baseline, attempts, ..Self::default() })
    }

    fn pack_details(&self, attempts: &[PathAttempt], now: Time) -> Vec<u8> {
        let mut packed = Vec::new();
        let earlier = attempts.len().saturating_sub(BASIC_ATTEMPTS_MAX);
        put_attempts(&mut packed, &attempts[..earlier], now);
        for attempt in attempts {
            let flags = [attempt.is_accepted, attempt.may_hide_loss, attempt.has_dead_address];
            packed.push(join_bits(attempt.failed_before, flags));
            put_timed(&mut packed, attempt.look_up);
        }
        let failed = self.phases.failed.map_or(Phase::ALL.len() as u8, |phase| phase as u8);
        packed.push(join_bits(failed, [self.is_address_new, self.is_young]));
        for phase in Phase::ALL {
            put_code(&mut packed, self.phases.time(phase).map(LatencyCode::encode));
        }
        put_address(&mut packed, self.address);
        put_address(&mut packed, self.dead_address);
        put_varint(&mut packed, self.error_status.unwrap_or_default().into());
        packed.extend([self.requests, self.errors]);
        self.baselines.put(&mut packed);
        packed
    }

    fn unpack_details(&mut self, mut reader: Reader<'_>, given_at: Time) -> Option<()> {
        let earlier = read_attempts(&mut reader, CHECK_ATTEMPTS_MAX, given_at)?;
        self.attempts.splice(..0, earlier);
        for attempt in &mut self.attempts {
            let (failed_before, flags) = split_bits(reader.byte().ok()?);
            attempt.failed_before = failed_before;
            [attempt.is_accepted, attempt.may_hide_loss, attempt.has_dead_address] = flags;
            read_timed(&mut reader, &mut attempt.look_up)?;
        }
        let (failed, flags) = split_bits(reader.byte().ok()?);
        self.phases.failed = Phase::ALL.get(usize::from(failed)).copied();
        [self.is_address_new, self.is_young] = flags;
        for phase in Phase::ALL {
            if let Some(time) = LatencyCode::from_raw(read_raw(&mut reader)?) {
                self.phases.add(phase, time.decode());
            }
        }
        self.address = address(read_bytes(&mut reader)?);
        self.dead_address = address(read_bytes(&mut reader)?);
        self.error_status = Some(read_raw(&mut reader)?).filter(|status| *status > 0);
        self.requests = reader.byte().ok()?;
        self.errors = reader.byte().ok()?;
        self.baselines = Baselines::read(&mut reader)?;
        Some(())
    }
}

impl Baselines {
    fn put(&self, packed: &mut Vec<u8>) {
        packed.push(join_bits(0, self.families));
        for times in [self.look_up, self.round_trip, self.answer] {
            put_code(packed, times.first);
            put_code(packed, times.second);
        }
    }

    fn read(reader: &mut Reader<'_>) -> Option<Self> {
        let (_, families) = split_bits(reader.byte().ok()?);
        let mut read = Self { families, ..Self::default() };
        for times in [&mut read.look_up, &mut read.round_trip, &mut read.answer] {
            times.first = LatencyCode::from_raw(read_raw(reader)?);
            times.second = LatencyCode::from_raw(read_raw(reader)?);
        }
        Some(read)
    }
}

impl StoredBaselines {
    /// The contents of their file.
    pub fn pack(&self) -> Vec<u8> {
        let mut packed = vec![STORED_FORMAT];
        for (id, baselines) in &self.0 {
            let mut part = Vec::new();
            baselines.put(&mut part);
            put_part(&mut packed, *id, &part);
        }
        packed
    }

    /// `None` if the bytes have another format. Malformed baselines are left out.
    pub fn unpack(packed: &[u8]) -> Option<Self> {
        let parts = parts(packed.strip_prefix(&[STORED_FORMAT])?);
        Some(Self(
            parts.filter_map(|(id, mut part)| Some((id, Baselines::read(&mut part)?))).collect(),
        ))
    }
}

fn put_part(packed: &mut Vec<u8>, id: CheckId, part: &[u8]) {
    packed.extend(id.to_bytes());
    put_bytes(packed, part);
}

fn parts(packed: &[u8]) -> impl Iterator<Item = (CheckId, Reader<'_>)> {
    let mut reader = Reader(packed);
    let all = std::iter::from_fn(move || {
        Some((CheckId::read(&mut reader)?, Reader(read_bytes(&mut reader)?)))
    });
    all.take(SERVICE_CHECKS_MAX)
}

fn put_attempts(packed: &mut Vec<u8>, attempts: &[PathAttempt], now: Time) {
    packed.push(attempts.len() as u8);
    for attempt in attempts {
        put_varint(packed, (now.since(attempt.at).as_millis() / TICK.as_millis()) as u64);
        packed.push(attempt.failure.map_or(0, |failure| 1 + failure.code()));
        packed.push(attempt.lost);
        put_timed(packed, attempt.round_trip);
        put_timed(packed, attempt.answer);
    }
}

fn read_attempts(
    reader: &mut Reader<'_>,
    count_max: usize,
    given_at: Time,
) -> Option<Vec<PathAttempt>> {
    let mut attempts = Vec::new();
    for _ in 0..usize::from(reader.byte().ok()?).min(count_max) {
        let ticks = u32::try_from(reader.varint().ok()?).ok()?;
        let failure = reader.byte().ok()?.checked_sub(1);
        let mut attempt = PathAttempt {
            at: given_at.back(TICK.saturating_mul(ticks)),
            failure: failure.map(|code| Failure::from_code(code.into())),
            lost: reader.byte().ok()?,
            ..PathAttempt::default()
        };
        read_timed(reader, &mut attempt.round_trip)?;
        read_timed(reader, &mut attempt.answer)?;
        attempts.push(attempt);
    }
    Some(attempts)
}

fn put_timed(packed: &mut Vec<u8>, timed: Option<Timed>) {
    put_code(packed, timed.map(|timed| timed.took));
    if let Some(timed) = timed {
        put_code(packed, timed.exceeded);
    }
}

fn read_timed(reader: &mut Reader<'_>, timed: &mut Option<Timed>) -> Option<()> {
    if let Some(took) = LatencyCode::from_raw(read_raw(reader)?) {
        *timed = Some(Timed { took, exceeded: LatencyCode::from_raw(read_raw(reader)?) });
    }
    Some(())
}

fn put_address(packed: &mut Vec<u8>, address: Option<IpAddr>) {
    match address {
        Some(IpAddr::V4(address)) => put_bytes(packed, &address.octets()),
        Some(IpAddr::V6(address)) => put_bytes(packed, &address.octets()),
        None => put_bytes(packed, &[]),
    }
}

fn address(bytes: &[u8]) -> Option<IpAddr> {
    let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
    v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok()
}

fn put_bytes(packed: &mut Vec<u8>, bytes: &[u8]) {
    put_varint(packed, bytes.len() as u64);
    packed.extend(bytes);
}

fn read_bytes<'a>(reader: &mut Reader<'a>) -> Option<&'a [u8]> {
    let length = usize::try_from(reader.varint().ok()?).ok()?;
    reader.take(length).ok()
}

fn put_code(packed: &mut Vec<u8>, code: Option<LatencyCode>) {
    put_varint(packed, code.map_or(0, LatencyCode::get).into());
}

fn read_raw(reader: &mut Reader<'_>) -> Option<u16> {
    reader.varint().ok()?.try_into().ok()
}

/// A byte with a small number in its high bits, and the flags in its low ones.
fn join_bits<const FLAGS: usize>(number: u8, flags: [bool; FLAGS]) -> u8 {
    flags.into_iter().rev().fold(number, |byte, flag| byte << 1 | u8::from(flag))
}

fn split_bits<const FLAGS: usize>(byte: u8) -> (u8, [bool; FLAGS]) {
    (byte >> FLAGS, std::array::from_fn(|bit| byte >> bit & 1 == 1))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::time::Duration;

    use super::*;
    use crate::check_path::{BaselineTimes, Phases};
    use crate::{Frame, Roster, Wall};

    fn now() -> Time {
        Time::ZERO + Duration::from_secs(100)
    }

    fn id(port: usize) -> CheckId {
        format!("tcp:db:{port}").parse::<ServiceCheck>().unwrap().id()
    }

    /// It has eight attempts, and a value in each field.
    fn path() -> CheckPath {
        let took = LatencyCode::encode(Duration::from_millis(80));
        let baseline = Some(LatencyCode::encode(Duration::from_millis(2)));
        let slow = PathAttempt {
            at: now().back(Duration::from_secs(12)),
            failed_before: 3,
            has_dead_address: true,
            look_up: Some(Timed { took, exceeded: baseline }),
            round_trip: Some(Timed { took, exceeded: baseline }),
            answer: Some(Timed { took, exceeded: None }),
            ..PathAttempt::default()
        };
        let failure = Some(Failure::Timeout);
        let failed = PathAttempt {
            at: now(),
            failure,
            is_accepted: true,
            lost: 3,
            ..PathAttempt::default()
        };
        let mut phases = Phases::default();
        phases.add(Phase::Connection, took.decode());
        phases.failed = Some(Phase::Tls);
        let answer = BaselineTimes { first: baseline, second: Some(took) };
        CheckPath {
            count: 0,
            baseline,
            attempts: [slow, failed].repeat(4),
            phases,
            address: "192.0.2.1".parse().ok(),
            is_address_new: true,
            dead_address: "2001:db8::1".parse().ok(),
            error_status: Some(502),
            requests: 12,
            errors: 3,
            baselines: Baselines { answer, families: [true, false], ..Baselines::default() },
            is_young: false,
        }
    }

    fn read(entries: &[RowEntry]) -> BTreeMap<CheckId, CheckPath> {
        let empty = Frame::new(1, Roster::new([]).id(), Wall::default(), &[]);
        let frame = entries.iter().cloned().fold(empty, Frame::with_entry);
        of_row(&Row::new(frame.into(), None, Duration::ZERO, now()), now())
    }

    #[test]
    fn a_path_arrives_with_its_attempts_and_each_is_read_once() {
        let path = path();
        let entries = entries(&[(id(1), path.clone())], now());
        assert_eq!(read(&entries), [(id(1), path.clone())].into());
        assert_eq!(read(&entries[..1])[&id(1)].attempts.len(), BASIC_ATTEMPTS_MAX);
        let new = [None, Some(200), Some(255), Some(0)].map(|read| path.since(read).len());
        assert_eq!(new, [8, 8, 1, 0]);
        assert_eq!([247, 248].map(|read| path.has_gap_since(read)), [true, false]);
    }

    #[test]
    fn a_path_that_is_cut_short_is_refused() {
        let path = path();
        let packed = path.pack(&path.attempts, now());
        for end in 0..packed.len() {
            assert_eq!(CheckPath::unpack(Reader(&packed[..end]), now()), None);
        }
        let details = path.pack_details(&path.attempts, now());
        for end in 0..details.len() {
            let mut read = CheckPath::unpack(Reader(&packed), now()).unwrap();
            assert_eq!(read.unpack_details(Reader(&details[..end]), now()), None);
        }
    }

    #[test]
    fn the_paths_of_the_most_checks_fit_into_a_row_with_their_latest_attempts() {
        let paths = Vec::from_iter((0..SERVICE_CHECKS_MAX).map(|port| (id(port), path())));
        let read = read(&entries(&paths, now()));
        assert_eq!(read.len(), SERVICE_CHECKS_MAX);
        assert!(
            read.values()
                .all(|one| one.attempts.len() > 2 && path().attempts.ends_with(&one.attempts))
        );
    }

    #[test]
    fn stored_baselines_of_format_1_are_read() {
        let packed = [&[1][..], &id(1).to_bytes(), &[8, 2, 0, 0, 0x81, 1, 0, 0, 0]].concat();
        let stored = StoredBaselines::unpack(&packed).unwrap();
        let Baselines { round_trip, families, .. } = stored.0[&id(1)];
        assert_eq!((round_trip.first, families), (LatencyCode::from_raw(129), [false, true]));
        assert_eq!(stored.pack(), packed);
        assert_eq!(StoredBaselines::unpack(&[2]), None);
    }
}
