//! Checks of services outside the mesh, such as name servers, and their results. Bots publish the
//! results with their rows.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use crate::identity::{NodeName, is_invisible};
use crate::limits::{SERVICE_CHECK_BYTES_MAX, SERVICE_CHECKS_MAX};
use crate::row::cell::{Failure, PackError, Reader, TICK, put_varint};
use crate::row::check_kind::CheckKind;
use crate::row::{Frame, Row};
use crate::util::hash::stable_hash;
use crate::util::one_line;
use crate::util::time::{Time, Wall};

/// A check of a service outside the mesh, such as `tcp:db.example:5432`. Bots with the same text
/// have the same check. Options that belong to it follow a `#`, its name last.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ServiceCheck(Arc<str>);

/// The text is empty, too long, or has characters that cannot be in the address of a service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a check can have at most {SERVICE_CHECK_BYTES_MAX} visible characters and no spaces")]
pub struct CheckTextError;

impl FromStr for ServiceCheck {
    type Err = CheckTextError;

    fn from_str(text: &str) -> Result<Self, CheckTextError> {
        let is_text = (1..=SERVICE_CHECK_BYTES_MAX).contains(&text.len());
        let is_odd = |c: char| c.is_whitespace() || is_invisible(c);
        if is_text && !text.contains(is_odd) { Ok(Self(text.into())) } else { Err(CheckTextError) }
    }
}

impl fmt::Display for ServiceCheck {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl ServiceCheck {
    /// The text.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Its kind.
    pub fn kind(&self) -> CheckKind {
        CheckKind::of(&self.0)
    }

    /// The service: its address or name, or the whole URL.
    pub fn service(&self) -> &str {
        let text = one_line::address(&self.0);
        match self.kind() {
            CheckKind::Http | CheckKind::Other => text,
            _ => text.split_once(':').map_or(text, |(_, service)| service),
        }
    }

    /// The name that the operator gave it.
    pub fn name(&self) -> Option<&str> {
        one_line::options(&self.0).last()?.strip_prefix("name=").filter(|name| !name.is_empty())
    }

    /// The text without its name.
    pub fn without_name(&self) -> &str {
        let option = self.name().map_or(0, |name| "#name=".len() + name.len());
        &self.0[..self.0.len() - option]
    }

    /// Its name, or else its text.
    pub fn title(&self) -> &str {
        self.name().unwrap_or(&self.0)
    }

    /// Whether a person may mean it by this text.
    pub fn is_called(&self, text: &str) -> bool {
        [self.as_str(), self.title(), self.without_name()].contains(&text)
    }

    /// The host of the service: a name, or an address without brackets.
    pub fn host(&self) -> &str {
        let service = self.service();
        let authority = service.split_once("://").map_or(service, |(_, rest)| rest);
        let authority = authority.split(['/', '?']).next().unwrap_or_default();
        let host = match authority.parse::<IpAddr>() {
            Ok(_) => authority,
            Err(_) if authority.ends_with(']') => authority,
            Err(_) => authority.rsplit_once(':').map_or(authority, |(host, _)| host),
        };
        host.trim_matches(['[', ']'])
    }

    /// The Kubernetes node that the service is on, if its text names one.
    pub fn node(&self) -> Option<NodeName> {
        let has_node =
            matches!(self.kind(), CheckKind::NodePort | CheckKind::DnsPod | CheckKind::Node);
        self.0.split_once('/').filter(|_| has_node)?.1.parse().ok()
    }

    /// Whether its host is the name of a Kubernetes Service.
    pub fn is_of_cluster(&self) -> bool {
        self.host().split('.').skip(2).take(1).any(|label| label == "svc")
    }

    /// Whether the address belongs to another service on each host, as `127.0.0.53` does.
    pub fn is_of_one_host(&self) -> bool {
        let host = self.host();
        host.eq_ignore_ascii_case("localhost")
            || host.parse::<IpAddr>().is_ok_and(|address| match address.to_canonical() {
                IpAddr::V4(v4) => v4.is_loopback() || v4.is_link_local(),
                IpAddr::V6(v6) => v6.is_loopback() || v6.is_unicast_link_local(),
            })
    }

    /// Its number in rows. Most bots only publish that they have a check, which takes a few bytes.
    pub fn id(&self) -> CheckId {
        CheckId((stable_hash(self.0.bytes()) >> 32) as u32)
    }
}

/// The number of a check in rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CheckId(u32);

impl CheckId {
    pub(crate) fn to_bytes(self) -> [u8; 4] {
        self.0.to_le_bytes()
    }

    pub(crate) fn read(reader: &mut Reader<'_>) -> Option<Self> {
        Some(Self(u32::from_le_bytes(reader.take(4).ok()?.try_into().ok()?)))
    }
}

/// The state of a service, as one host sees it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CheckState {
    /// It was not measured recently.
    #[default]
    Unmeasured,
    /// It works. The time from the request to the answer, if there was an answer.
    Ok(Option<Duration>),
    /// It does not work.
    Failed(Failure),
}

impl CheckState {
    /// Whether it does not work.
    pub const fn is_failed(self) -> bool {
        matches!(self, Self::Failed(_))
    }

    /// Its code on the wire.
    const fn code(self) -> u8 {
        match self {
            Self::Unmeasured => 0,
            Self::Ok(_) => 1,
            Self::Failed(failure) => FAILED + failure.code(),
        }
    }
}

/// The code of the first kind of failure.
const FAILED: u8 = 2;

/// The latest result of one check on one host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CheckResult {
    /// The check.
    pub check: ServiceCheck,
    /// The state of the service.
    pub state: CheckState,
    /// Since when the service has worked, failed, or not been measured.
    pub since: Time,
    /// When it was measured last.
    pub at: Time,
    /// The status of the HTTP response, if there was one.
    pub status: Option<u16>,
    /// When the certificate of the service expires, if it has one.
    pub expires: Option<Wall>,
    /// Whether the service works again after it failed on this host. Then `since` is the end of
    /// that fault. Otherwise it may have worked for longer.
    pub has_recovered: bool,
}

/// The checks of one host, as its row has them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HostChecks {
    /// Checks that the host measures, with their results.
    pub results: Vec<CheckResult>,
    /// Checks that the host leaves to others while all is well.
    pub others: Vec<CheckId>,
}

impl Frame {
    /// Adds the results of service checks. The frame is published at `now`.
    #[must_use]
    pub fn with_checks(self, checks: &HostChecks, now: Time) -> Self {
        self.with_packed_checks(checks.pack(now))
    }
}

impl Row {
    /// Whether its source has any service checks. This costs much less than [`Self::checks`].
    pub fn has_checks(&self) -> bool {
        self.packed_checks().is_some_and(|(packed, _)| !packed.is_empty())
    }

    /// The service checks of its source, with their results at the time of the frame. `None` if the
    /// source has none.
    pub fn checks(&self) -> Option<HostChecks> {
        let (packed, published) = self.packed_checks()?;
        Some(HostChecks::unpack(packed, published))
    }
}

impl HostChecks {
    /// The packed form, for a row that is published at `now`. Each entry has its length, the number
    /// of the check and, if it is measured, the result. Later releases may append to an entry.
    pub(crate) fn pack(&self, now: Time) -> Vec<u8> {
        let mut packed = Vec::new();
        let results = self.results.iter().map(|result| result.pack(now));
        let others = self.others.iter().map(|id| id.0.to_le_bytes().to_vec());
        for entry in results.chain(others).take(SERVICE_CHECKS_MAX) {
            put_varint(&mut packed, entry.len() as u64);
            packed.extend(entry);
        }
        packed
    }

    /// Reads the packed form of a row that was published at `published`. Malformed entries are left
    /// out.
    pub(crate) fn unpack(packed: &[u8], published: Time) -> Self {
        let mut checks = Self::default();
        for PackedCheck { id, result: rest } in entries(packed) {
            match rest {
                [] => checks.others.push(id),
                rest => checks.results.extend(CheckResult::unpack(rest, published)),
            }
        }
        checks
    }
}

/// One check in the packed form.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PackedCheck<'a> {
    pub(crate) id: CheckId,
    /// The result, which begins with the code of its state. Empty if other bots measure the check.
    result: &'a [u8],
}

impl PackedCheck<'_> {
    pub(crate) fn fails(self) -> bool {
        self.result.first().is_some_and(|code| *code >= FAILED)
    }

    pub(crate) fn is_measured(self) -> bool {
        !self.result.is_empty() && !self.is_unmeasured()
    }

    /// Whether the bot should measure the check itself, and has no result.
    pub(crate) fn is_unmeasured(self) -> bool {
        self.result.first() == Some(&CheckState::Unmeasured.code())
    }
}

/// The entries of the packed form. This does not decode the results, because every bot reads this
/// often for all rows.
pub(crate) fn entries(packed: &[u8]) -> impl Iterator<Item = PackedCheck<'_>> {
    let mut reader = Reader(packed);
    std::iter::from_fn(move || read_entry(&mut reader)).take(SERVICE_CHECKS_MAX)
}

fn read_entry<'a>(reader: &mut Reader<'a>) -> Option<PackedCheck<'a>> {
    let len = usize::try_from(reader.varint().ok()?).ok()?;
    let (id, result) = reader.take(len).ok()?.split_first_chunk()?;
    Some(PackedCheck { id: CheckId(u32::from_le_bytes(*id)), result })
}

impl CheckResult {
    pub(crate) fn is_measured(&self) -> bool {
        self.state != CheckState::Unmeasured
    }

    fn pack(&self, now: Time) -> Vec<u8> {
        let mut packed = self.check.id().0.to_le_bytes().to_vec();
        packed.push(self.state.code());
        let micros = match self.state {
            CheckState::Ok(Some(took)) => {
                1 + u64::try_from(took.as_micros()).unwrap_or(u64::MAX / 2)
            }
            _ => 0,
        };
        let ticks = |at| (now.since(at).as_millis() / TICK.as_millis()) as u64;
        let numbers = [
            micros,
            ticks(self.at),
            ticks(self.since),
            self.status.map_or(0, u64::from),
            self.expires.map_or(0, |at| at.unix_millis() / 1000),
            self.check.0.len() as u64,
        ];
        numbers.into_iter().for_each(|number| put_varint(&mut packed, number));
        packed.extend(self.check.0.bytes());
        packed.push(u8::from(self.has_recovered));
        packed
    }

    fn unpack(entry: &[u8], published: Time) -> Option<Self> {
        let read = |entry: &[u8]| -> Result<Option<Self>, PackError> {
            let mut reader = Reader(entry);
            let code = reader.byte()?;
            let micros = reader.varint()?;
            let ticks = [reader.varint()?, reader.varint()?];
            let [age, lasting] =
                ticks.map(|ticks| TICK.saturating_mul(u32::try_from(ticks).unwrap_or(u32::MAX)));
            let (status, expires) = (reader.varint()?, reader.varint()?);
            let len = usize::try_from(reader.varint()?).map_err(|_| PackError::Long)?;
            let text = std::str::from_utf8(reader.take(len)?).ok();
            let has_recovered = reader.byte()? & 1 != 0;
            Ok(text.and_then(|text| text.parse().ok()).map(|check: ServiceCheck| Self {
                state: match code {
                    0 => CheckState::Unmeasured,
                    1 => CheckState::Ok(micros.checked_sub(1).map(Duration::from_micros)),
                    code => CheckState::Failed(failure(code - FAILED, check.kind())),
                },
                check,
                since: published.back(lasting),
                at: published.back(age),
                status: u16::try_from(status).ok().filter(|status| *status > 0),
                expires: (expires > 0)
                    .then(|| Wall::from_unix_millis(expires.saturating_mul(1000))),
                has_recovered,
            }))
        };
        read(entry).ok().flatten()
    }
}

/// The failure with this code in a result of this kind of check.
fn failure(code: u8, kind: CheckKind) -> Failure {
    match kind {
        CheckKind::Closed if code == Failure::PortOpen.code() => Failure::PortOpen,
        CheckKind::Ping if code == Failure::TooLarge.code() => Failure::TooLarge,
        _ => Failure::from_code(code.into()),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn at(seconds: u64) -> Time {
        Time::ZERO + Duration::from_secs(seconds)
    }

    fn result(text: &str, state: CheckState) -> CheckResult {
        CheckResult {
            check: text.parse().unwrap(),
            state,
            since: at(40),
            at: at(95),
            status: None,
            expires: None,
            has_recovered: false,
        }
    }

    #[test]
    fn packed_results_are_unpacked_and_malformed_ones_left_out() {
        let took = Some(Duration::from_micros(812));
        let mut answered = result("https://pay.example/health", CheckState::Ok(took));
        answered.status = Some(204);
        answered.expires = Some(Wall::from_unix_millis(1_800_000_000_000));
        answered.has_recovered = true;
        let checks = HostChecks {
            results: vec![
                answered,
                result("gateway:10.0.0.1", CheckState::Ok(None)),
                result("tcp:db:5432", CheckState::Unmeasured),
                result("dns:db.example", CheckState::Failed(Failure::Dns)),
                result("closed:db:23", CheckState::Failed(Failure::PortOpen)),
                result("ping:switch", CheckState::Failed(Failure::TooLarge)),
                result("tcp:db:24", CheckState::Failed(Failure::Other)),
            ],
            others: vec![result("tcp:owl:1", CheckState::Unmeasured).check.id()],
        };
        let packed = checks.pack(at(100));
        assert_eq!(HostChecks::unpack(&packed, at(100)), checks);
        let fails: Vec<_> = entries(&packed).map(PackedCheck::fails).collect();
        assert_eq!(fails, [false, false, false, true, true, true, true, false]);
        // Another bot has another clock.
        let read = HostChecks::unpack(&packed, at(5100));
        assert!(read.results.iter().all(|result| result.since == at(5040)));
        for cut in 0..packed.len() {
            let read = HostChecks::unpack(&packed[..cut], at(100));
            assert!(checks.results.starts_with(&read.results), "{cut}");
        }
        let mut hidden = checks.results[1].pack(at(100));
        let last = hidden.len() - 2;
        hidden[last] = b'\n';
        hidden.insert(0, hidden.len() as u8);
        assert_eq!(HostChecks::unpack(&hidden, at(100)), HostChecks::default());
        let many = HostChecks { others: vec![checks.others[0]; 999], ..HostChecks::default() };
        let read = HostChecks::unpack(&many.pack(at(1)), at(1));
        assert_eq!(read.others.len(), SERVICE_CHECKS_MAX);
    }

    #[test]
    fn the_text_tells_kind_and_service_and_whether_each_host_has_its_own() {
        for (text, kind, service, is_of_one_host) in [
            ("name-server:127.0.0.53", CheckKind::NameServer, "127.0.0.53", true),
            ("name-server:169.254.20.10", CheckKind::NameServer, "169.254.20.10", true),
            ("name-server:::1", CheckKind::NameServer, "::1", true),
            ("name-server:fd00::1", CheckKind::NameServer, "fd00::1", false),
            ("gateway:10.0.0.1", CheckKind::Gateway, "10.0.0.1", false),
            ("api-server:10.96.0.1:443", CheckKind::ApiServer, "10.96.0.1:443", false),
            ("dns:db.example", CheckKind::Dns, "db.example", false),
            ("tcp:[::1]:5432", CheckKind::Tcp, "[::1]:5432", true),
            ("tcp:localhost:5432", CheckKind::Tcp, "localhost:5432", true),
            ("closed:db:23", CheckKind::Closed, "db:23", false),
            ("http://127.0.0.1/x:1", CheckKind::Http, "http://127.0.0.1/x:1", true),
            ("https://a.example:8443/x", CheckKind::Http, "https://a.example:8443/x", false),
            ("dns:a.example#server=10.0.0.2", CheckKind::DnsAtServer, "a.example", false),
            ("ntp:a.example", CheckKind::Ntp, "a.example", false),
            ("udp:a.example", CheckKind::Other, "udp:a.example", false),
        ] {
            let check: ServiceCheck = text.parse().unwrap();
            let read = (check.kind(), check.service(), check.is_of_one_host());
            assert_eq!(read, (kind, service, is_of_one_host), "{text}");
        }
        for text in ["", "tcp:a b:1", "tcp:\u{202e}a:1", &"x".repeat(SERVICE_CHECK_BYTES_MAX + 1)] {
            assert!(text.parse::<ServiceCheck>().is_err(), "{text:?}");
        }
    }
}
