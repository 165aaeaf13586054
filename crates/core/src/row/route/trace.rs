//! The route of packets to another node, as the routers on it report it.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use crate::identity::NodeName;
use crate::limits::TRACE_HOPS_MAX;
use crate::row::cell::{Reader, put_varint};

/// An attempt to connect. Routers use its ports to choose one of several parallel links.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Flow {
    /// The port of this host.
    pub source_port: u16,
    /// The address that was dialled.
    pub target: SocketAddr,
}

/// One trace of the route to a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Trace {
    /// The ports and the address of its packets.
    pub flow: Flow,
    /// Whether a probe failed with the same ports. Only then the packets take the same one of
    /// several parallel links.
    pub is_of_failure: bool,
    /// Whether these ports fail every time, while others reach the node.
    pub others_work: bool,
    /// The routers in their order. `None` for a router that did not answer.
    pub hops: Vec<Option<Hop>>,
    /// How the trace ended.
    pub end: TraceEnd,
}

/// A router that answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Hop {
    /// Its address, usually that of the interface towards the source.
    pub address: IpAddr,
    /// Time until its answer arrived.
    pub rtt: Duration,
}

/// How a trace ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TraceEnd {
    /// The target accepted the connection.
    Reached,
    /// The target, or a firewall in its name, refused the connection.
    Refused,
    /// The host with this address does not let the packets pass.
    Rejected(IpAddr),
    /// The host with this address has no way to the target.
    Unreachable(IpAddr),
    /// Two or more routers send the packets to each other.
    Loop,
    /// No answer came from anything behind the last router.
    Silent,
}

/// A trace, with its target and its age.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DatedTrace {
    /// The node that was traced.
    pub target: NodeName,
    /// Time since the trace.
    pub age: Duration,
    /// The trace.
    pub trace: Trace,
}

/// The route to a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Route {
    /// The latest trace.
    pub now: DatedTrace,
    /// An earlier trace for comparison. If the latest one did not reach the target, it is the
    /// latest one that did, or that reached another node in its zone. Otherwise it is the latest
    /// one that did not, if there is one.
    pub before: Option<DatedTrace>,
}

/// Why there is no trace.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoTrace {
    /// The setting is off, or the operating system does not support it.
    #[error("its bot doesn't trace routes: --routes is off there, or the host isn't running Linux")]
    Off,
    /// The bot speaks an earlier version of the protocol.
    #[error("its bot runs a version that can't trace routes")]
    Unsupported,
    /// Too many traces are waiting.
    #[error("too many routes are being traced; try again in a few seconds")]
    Busy,
    /// The bot that should trace does not know the target.
    #[error("its bot does not know the target")]
    UnknownTarget,
    /// The trace could not be made, for this reason.
    #[error("{0}")]
    Failed(String),
}

impl NoTrace {
    /// Its number on the wire, and its detail.
    pub fn code(&self) -> (u32, &str) {
        match self {
            Self::Failed(why) => (1, why),
            Self::Off => (2, ""),
            Self::Unsupported => (3, ""),
            Self::Busy => (4, ""),
            Self::UnknownTarget => (5, ""),
        }
    }

    /// The reason with this number. A number of a later release reads as a failure.
    pub fn from_code(code: u32, detail: String) -> Self {
        match code {
            2 => Self::Off,
            3 => Self::Unsupported,
            4 => Self::Busy,
            5 => Self::UnknownTarget,
            _ => Self::Failed(detail),
        }
    }
}

const IS_IPV6: u8 = 1;
const IS_OF_FAILURE: u8 = 2;
const OTHERS_WORK: u8 = 4;

impl Trace {
    /// Whether the packets reached the target.
    pub fn has_arrived(&self) -> bool {
        matches!(self.end, TraceEnd::Reached | TraceEnd::Refused)
    }

    /// The last router that answered.
    pub fn last_router(&self) -> Option<IpAddr> {
        self.hops.iter().rev().flatten().next().map(|hop| hop.address)
    }

    /// The number of hops up to the last router that answered.
    pub fn answered_hops(&self) -> usize {
        self.hops.iter().rposition(Option::is_some).map_or(0, |last| last + 1)
    }

    /// The packed form.
    pub fn pack(&self) -> Vec<u8> {
        let is_ipv6 = self.flow.target.is_ipv6();
        let flags = u8::from(is_ipv6) * IS_IPV6
            + u8::from(self.is_of_failure) * IS_OF_FAILURE
            + u8::from(self.others_work) * OTHERS_WORK;
        let (end, by) = match self.end {
            TraceEnd::Reached => (1, None),
            TraceEnd::Refused => (2, None),
            TraceEnd::Rejected(by) => (3, Some(by)),
            TraceEnd::Unreachable(by) => (4, Some(by)),
            TraceEnd::Loop => (5, None),
            TraceEnd::Silent => (6, None),
        };
        let mut packed = vec![flags, end];
        packed.extend(self.flow.source_port.to_le_bytes());
        packed.extend(self.flow.target.port().to_le_bytes());
        put_address(&mut packed, self.flow.target.ip(), is_ipv6);
        if let Some(by) = by {
            put_address(&mut packed, by, is_ipv6);
        }
        let hops = self.hops.iter().take(TRACE_HOPS_MAX);
        put_varint(&mut packed, hops.len() as u64);
        for hop in hops {
            let micros = |hop: &Hop| u64::try_from(hop.rtt.as_micros()).unwrap_or(u64::MAX - 1);
            put_varint(&mut packed, hop.as_ref().map_or(0, |hop| micros(hop) + 1));
            if let Some(hop) = hop {
                put_address(&mut packed, hop.address, is_ipv6);
            }
        }
        packed
    }

    /// Reads the packed form. `None` if it is malformed, or has an end of a later release.
    pub fn unpack(packed: &[u8]) -> Option<Self> {
        let mut reader = Reader(packed);
        let (flags, end) = (reader.byte().ok()?, reader.byte().ok()?);
        let is_ipv6 = flags & IS_IPV6 != 0;
        let (source_port, port) = (reader.u16().ok()?, reader.u16().ok()?);
        let target = SocketAddr::new(address(&mut reader, is_ipv6)?, port);
        let end = match end {
            1 => TraceEnd::Reached,
            2 => TraceEnd::Refused,
            3 => TraceEnd::Rejected(address(&mut reader, is_ipv6)?),
            4 => TraceEnd::Unreachable(address(&mut reader, is_ipv6)?),
            5 => TraceEnd::Loop,
            6 => TraceEnd::Silent,
            _ => return None,
        };
        let count = usize::try_from(reader.varint().ok()?).ok()?;
        if count > TRACE_HOPS_MAX {
            return None;
        }
        let mut hops = Vec::new();
        for _ in 0..count {
            hops.push(match reader.varint().ok()? {
                0 => None,
                micros => Some(Hop {
                    address: address(&mut reader, is_ipv6)?,
                    rtt: Duration::from_micros(micros - 1),
                }),
            });
        }
        let (is_of_failure, others_work) = (flags & IS_OF_FAILURE != 0, flags & OTHERS_WORK != 0);
        Some(Self { flow: Flow { source_port, target }, is_of_failure, others_work, hops, end })
    }
}

pub(super) fn put_address(packed: &mut Vec<u8>, address: IpAddr, is_ipv6: bool) {
    match address {
        IpAddr::V4(address) if !is_ipv6 => packed.extend(address.octets()),
        IpAddr::V4(address) => packed.extend(address.to_ipv6_mapped().octets()),
        IpAddr::V6(address) if is_ipv6 => packed.extend(address.octets()),
        IpAddr::V6(_) => packed.extend(Ipv4Addr::UNSPECIFIED.octets()),
    }
}

pub(super) fn address(reader: &mut Reader<'_>, is_ipv6: bool) -> Option<IpAddr> {
    if is_ipv6 {
        let bytes: [u8; 16] = reader.take(16).ok()?.try_into().ok()?;
        return Some(Ipv6Addr::from(bytes).into());
    }
    let bytes: [u8; 4] = reader.take(4).ok()?.try_into().ok()?;
    Some(Ipv4Addr::from(bytes).into())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn trace(target: &str, routers: &[&str], end: TraceEnd) -> Trace {
        let hop = |router: &&str| {
            let address = router.parse().ok()?;
            Some(Hop { address, rtt: Duration::from_micros(300) })
        };
        let flow = Flow { source_port: 41234, target: target.parse().unwrap() };
        let hops = routers.iter().map(hop).collect();
        Trace { flow, is_of_failure: true, others_work: end == TraceEnd::Silent, hops, end }
    }

    fn traces() -> Vec<Trace> {
        let [v4, v6] = ["10.4.0.2", "fd00::2"].map(|address| address.parse().unwrap());
        vec![
            trace("10.0.0.1:8081", &["10.4.0.1", "", "10.4.0.2"], TraceEnd::Reached),
            trace("10.0.0.1:8081", &[], TraceEnd::Rejected(v4)),
            trace("[fd00::9]:8081", &["fd00::1", ""], TraceEnd::Unreachable(v6)),
            trace("[fd00::9]:8081", &["fd00::1"], TraceEnd::Silent),
        ]
    }

    #[test]
    fn a_packed_trace_is_read_again_and_a_part_of_it_is_not() {
        for trace in traces() {
            let packed = trace.pack();
            assert_eq!(Trace::unpack(&packed).as_ref(), Some(&trace));
            for cut in 0..packed.len() {
                assert_eq!(Trace::unpack(&packed[..cut]), None, "{cut}");
            }
        }
    }
}
