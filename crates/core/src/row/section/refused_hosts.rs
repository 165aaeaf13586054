//! Hosts that a node refuses, and why. The node publishes them with its row, so that every bot can
//! report them.

use std::fmt;
use std::net::{IpAddr, Ipv6Addr};
use std::time::Duration;

use crate::identity::NodeName;
use crate::limits::REFUSED_HOSTS_MAX;
use crate::row::cell::{PackError, Reader, put_varint};
use crate::util::time::{Time, Wall};

/// Why a host is not admitted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum RefusedFor {
    /// A reason that this release does not know.
    Other,
    /// It sends no mesh token.
    TokenMissing,
    /// It sends a wrong mesh token.
    TokenWrong,
    /// Its certificate expired at this time.
    CertificateExpired(Wall),
    /// Its certificate is not valid yet.
    CertificateEarly,
    /// It presents no certificate.
    CertificateMissing,
    /// Its certificate was issued by an authority that is not trusted.
    AuthorityUnknown,
    /// Its certificate is invalid for another reason.
    CertificateInvalid,
    /// It does not trust the certificate of the node that it dials.
    Distrusts,
    /// It sends plain text to a port that requires TLS.
    Plain,
    /// Its certificate names another node.
    Impostor,
    /// It belongs to another mesh.
    OtherMesh,
    /// No node with its identity answers at the target that it reports.
    Unreachable,
    /// Another living node has its name. The number is a hash of that name.
    NameTaken(u32),
}

/// The reason for a host that claims the name of this living node.
pub fn name_taken(name: &NodeName) -> RefusedFor {
    RefusedFor::NameTaken(crate::stable_hash(name.as_str().bytes()) as u32)
}

impl RefusedFor {
    /// Its code on the wire; a code never changes its meaning.
    const fn code(self) -> u8 {
        match self {
            Self::Other => 0,
            Self::TokenMissing => 1,
            Self::TokenWrong => 2,
            Self::CertificateExpired(_) => 3,
            Self::CertificateEarly => 4,
            Self::CertificateMissing => 5,
            Self::AuthorityUnknown => 6,
            Self::CertificateInvalid => 7,
            Self::Distrusts => 8,
            Self::Plain => 9,
            Self::Impostor => 10,
            Self::OtherMesh => 11,
            Self::Unreachable => 12,
            Self::NameTaken(_) => 13,
        }
    }

    fn of(code: u8, detail: u64) -> Self {
        match code {
            1 => Self::TokenMissing,
            2 => Self::TokenWrong,
            3 => Self::CertificateExpired(Wall::from_unix_millis(detail.saturating_mul(1000))),
            4 => Self::CertificateEarly,
            5 => Self::CertificateMissing,
            6 => Self::AuthorityUnknown,
            7 => Self::CertificateInvalid,
            8 => Self::Distrusts,
            9 => Self::Plain,
            10 => Self::Impostor,
            11 => Self::OtherMesh,
            12 => Self::Unreachable,
            13 => Self::NameTaken(detail as u32),
            _ => Self::Other,
        }
    }

    /// Whether only bots are refused for this reason. Browsers, health checks and port scans also
    /// present no certificate, or do not trust the one of a bot.
    pub const fn is_of_a_bot(self) -> bool {
        !matches!(self, Self::Other | Self::CertificateMissing | Self::Distrusts | Self::Plain)
    }
}

/// One client, as rate limits count it: an IPv4 address, or an IPv6 network of 64 bits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Client(IpAddr);

impl Client {
    /// The client to which an address belongs.
    pub fn of(address: IpAddr) -> Self {
        match address.to_canonical() {
            IpAddr::V6(address) => Self::of_network((u128::from(address) >> 64) as u64),
            v4 => Self(v4),
        }
    }

    fn of_network(network: u64) -> Self {
        Self(Ipv6Addr::from(u128::from(network) << 64).into())
    }
}

impl fmt::Display for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            IpAddr::V4(address) => write!(f, "{address}"),
            IpAddr::V6(network) => write!(f, "{network}/64"),
        }
    }
}

/// A host that repeatedly asks to join and is refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RefusedHost {
    /// Its address.
    pub client: Client,
    /// Whether this is the address of a proxy, which forwards many clients.
    pub is_proxy: bool,
    /// The reason of the latest refusal.
    pub why: RefusedFor,
    /// Since when it has been refused.
    pub since: Time,
    /// The latest node with this address, as far as the refusing node knows.
    pub node: Option<NodeName>,
}

/// The address is that of a proxy.
const PROXY: u8 = 1;
/// The address is an IPv6 network.
const V6: u8 = 2;

impl RefusedHost {
    /// The packed form, for a row that is published at `now`. Hosts beyond [`REFUSED_HOSTS_MAX`]
    /// are left out.
    pub(crate) fn pack(all: &[Self], now: Time) -> Vec<u8> {
        let mut out = Vec::new();
        for host in all.iter().take(REFUSED_HOSTS_MAX) {
            let one = host.pack_one(now);
            put_varint(&mut out, one.len() as u64);
            out.extend(one);
        }
        out
    }

    fn pack_one(&self, now: Time) -> Vec<u8> {
        let proxy = if self.is_proxy { PROXY } else { 0 };
        let mut out = Vec::new();
        match self.client.0 {
            IpAddr::V4(address) => {
                out.push(proxy);
                out.extend(address.octets());
            }
            IpAddr::V6(network) => {
                out.push(proxy | V6);
                out.extend(&network.octets()[..8]);
            }
        }
        out.push(self.why.code());
        let detail = match self.why {
            RefusedFor::CertificateExpired(at) => at.unix_millis() / 1000,
            RefusedFor::NameTaken(name) => name.into(),
            _ => 0,
        };
        put_varint(&mut out, detail);
        put_varint(&mut out, now.since(self.since).as_secs());
        let name = self.node.as_ref().map_or("", NodeName::as_str);
        put_varint(&mut out, name.len() as u64);
        out.extend(name.as_bytes());
        out
    }

    /// Reads the packed form, from a row that was published at `published`. Malformed entries are
    /// left out.
    pub(crate) fn unpack(bytes: &[u8], published: Time) -> Vec<Self> {
        let mut reader = Reader(bytes);
        let mut next = || -> Result<&[u8], PackError> {
            let len = usize::try_from(reader.varint()?).map_err(|_| PackError::Long)?;
            reader.take(len)
        };
        let entries = std::iter::from_fn(|| next().ok()).take(REFUSED_HOSTS_MAX);
        entries.filter_map(|entry| Self::unpack_one(entry, published)).collect()
    }

    fn unpack_one(entry: &[u8], published: Time) -> Option<Self> {
        let mut reader = Reader(entry);
        let flags = reader.byte().ok()?;
        let client = if flags & V6 == 0 {
            Client::of(IpAddr::from(<[u8; 4]>::try_from(reader.take(4).ok()?).ok()?))
        } else {
            Client::of_network(u64::from_be_bytes(reader.take(8).ok()?.try_into().ok()?))
        };
        let code = reader.byte().ok()?;
        let why = RefusedFor::of(code, reader.varint().ok()?);
        let since = published.back(Duration::from_secs(reader.varint().ok()?));
        let len = usize::try_from(reader.varint().ok()?).ok()?;
        let name = std::str::from_utf8(reader.take(len).ok()?).ok()?;
        let node = if name.is_empty() { None } else { Some(name.parse().ok()?) };
        Some(Self { client, is_proxy: flags & PROXY != 0, why, since, node })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn at(seconds: u64) -> Time {
        Time::ZERO + Duration::from_secs(seconds)
    }

    fn host(address: &str, why: RefusedFor, node: Option<&str>) -> RefusedHost {
        RefusedHost {
            client: Client::of(address.parse().unwrap()),
            is_proxy: node.is_none(),
            why,
            since: at(70),
            node: node.map(|name| name.parse().unwrap()),
        }
    }

    #[test]
    fn packed_hosts_are_unpacked_with_their_age() {
        let expired = RefusedFor::CertificateExpired(Wall::from_unix_millis(1_700_000_000_000));
        let whys = (0..=13).map(|code| RefusedFor::of(code, 1_700_000_000));
        let mut all: Vec<_> = whys.map(|why| host("10.66.1.12", why, Some("web-2"))).collect();
        assert_eq!(all[3].why, expired);
        all.push(host("2001:db8::7", RefusedFor::TokenWrong, None));
        let packed = RefusedHost::pack(&all, at(100));
        assert_eq!(RefusedHost::unpack(&packed, at(100)), all);
        // Another bot has another clock, so the same moment has another number there.
        let read = RefusedHost::unpack(&packed, at(5100));
        assert!(read.iter().all(|host| host.since == at(5070)));
    }

    #[test]
    fn a_malformed_entry_is_skipped_and_at_most_sixteen_are_read() {
        let good = host("10.66.1.12", RefusedFor::TokenWrong, Some("web-2"));
        let mut later = good.pack_one(at(100));
        later.extend([1, 2, 3]);
        let mut unnamed = good.pack_one(at(100));
        *unnamed.last_mut().unwrap() = 0xff;
        let framed = |entry: &[u8]| [&[entry.len() as u8], entry].concat();
        let packed = [framed(&unnamed), framed(&[]), framed(&later)].concat();
        assert_eq!(RefusedHost::unpack(&packed, at(100)), std::slice::from_ref(&good));
        let many = vec![good; REFUSED_HOSTS_MAX + 1];
        let packed = RefusedHost::pack(&many, at(100));
        assert_eq!(RefusedHost::unpack(&packed, at(100)).len(), REFUSED_HOSTS_MAX);
        let twice = [packed.clone(), packed].concat();
        assert_eq!(RefusedHost::unpack(&twice, at(100)).len(), REFUSED_HOSTS_MAX);
    }

    #[test]
    fn all_addresses_of_one_host_are_one_client() {
        let client = |address: &str| Client::of(address.parse().unwrap());
        assert_eq!(client("2001:db8::1"), client("2001:db8::ffff:1"));
        assert_eq!(client("::ffff:192.0.2.1"), client("192.0.2.1"));
        assert_ne!(client("2001:db8:0:1::1"), client("2001:db8:0:2::1"));
        assert_eq!(client("2001:db8::1").to_string(), "2001:db8::/64");
        assert_eq!(client("192.0.2.1").to_string(), "192.0.2.1");
    }
}
