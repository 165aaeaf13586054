//! The routes and the losses of the flows that a bot measures during an incident, as an entry of its
//! row.
//!
//! The entry has the number of the search, and then each target with its flows. A hop is 0 if it did
//! not answer, or else one more than the index of its address. A new address follows its index.

use std::net::IpAddr;

use crate::identity::NodeName;
use crate::limits::{SEARCH_FLOWS, SEARCH_HOSTS, TRACE_HOPS_MAX};
use crate::row::cell::{Reader, put_varint};
use crate::row::entries::{RowEntry, Topic};

/// The route of one flow, and how many of its attempts were lost.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FlowCount {
    /// The routers in their order. `None` for one that answered no trace.
    pub hops: Vec<Option<IpAddr>>,
    /// Whether two traces of it showed different routes.
    pub has_changed: bool,
    /// Attempts to connect.
    pub sent: u16,
    /// Those without an answer. It is at most `sent`.
    pub lost: u16,
}

/// The flows to one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PairCounts {
    /// The node.
    pub target: NodeName,
    /// The flows that are traced already.
    pub flows: Vec<FlowCount>,
}

/// All that one bot has measured for one search.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SearchCounts {
    /// See [`crate::SearchOrder`].
    pub search: u64,
    /// One for each target.
    pub pairs: Vec<PairCounts>,
}

impl SearchCounts {
    /// The entry of a row. `None` if it is too long.
    pub fn entry(&self) -> Option<RowEntry> {
        let mut packed = Vec::new();
        let mut addresses = Vec::new();
        put_varint(&mut packed, self.search);
        for PairCounts { target, flows } in &self.pairs {
            put_varint(&mut packed, target.as_str().len() as u64);
            packed.extend(target.as_str().bytes());
            packed.push(flows.len() as u8);
            for flow in flows {
                put_varint(&mut packed, flow.sent.into());
                put_varint(&mut packed, flow.lost.into());
                packed.extend([flow.has_changed.into(), flow.hops.len() as u8]);
                for hop in &flow.hops {
                    put_hop(&mut packed, *hop, &mut addresses);
                }
            }
        }
        RowEntry::new(Topic::Flows, packed)
    }

    /// Reads the data of an entry. `None` if it is malformed, or beyond a limit.
    pub fn unpack(packed: &[u8]) -> Option<Self> {
        let mut reader = Reader(packed);
        let mut addresses = Vec::new();
        let mut counts = Self { search: reader.varint().ok()?, pairs: Vec::new() };
        let mut room = SEARCH_FLOWS;
        while !reader.0.is_empty() {
            let length = usize::try_from(reader.varint().ok()?).ok()?;
            let target = str::from_utf8(reader.take(length).ok()?).ok()?.parse().ok()?;
            let mut flows = Vec::new();
            for _ in 0..read_count(&mut reader, room)? {
                flows.push(read_flow(&mut reader, &mut addresses)?);
            }
            room -= flows.len();
            counts.pairs.push(PairCounts { target, flows });
        }
        (counts.pairs.len() < SEARCH_HOSTS).then_some(counts)
    }
}

fn put_hop(packed: &mut Vec<u8>, hop: Option<IpAddr>, addresses: &mut Vec<IpAddr>) {
    let Some(address) = hop else { return packed.push(0) };
    let known = addresses.iter().position(|other| *other == address);
    put_varint(packed, known.unwrap_or(addresses.len()) as u64 + 1);
    if known.is_none() {
        addresses.push(address);
        packed.push(address.is_ipv6().into());
        super::trace::put_address(packed, address, address.is_ipv6());
    }
}

fn read_count(reader: &mut Reader<'_>, max: usize) -> Option<usize> {
    Some(usize::from(reader.byte().ok()?)).filter(|count| *count <= max)
}

fn read_flow(reader: &mut Reader<'_>, addresses: &mut Vec<IpAddr>) -> Option<FlowCount> {
    let sent = u16::try_from(reader.varint().ok()?).ok()?;
    let lost = u16::try_from(reader.varint().ok()?).ok().filter(|lost| *lost <= sent)?;
    let has_changed = reader.byte().ok()? != 0;
    let mut hops = Vec::new();
    for _ in 0..read_count(reader, TRACE_HOPS_MAX)? {
        let number = usize::try_from(reader.varint().ok()?).ok()?;
        if number == addresses.len() + 1 {
            let is_ipv6 = reader.byte().ok()? != 0;
            addresses.push(super::trace::address(reader, is_ipv6)?);
        }
        hops.push(match number.checked_sub(1) {
            Some(index) => Some(*addresses.get(index)?),
            None => None,
        });
    }
    Some(FlowCount { hops, has_changed, sent, lost })
}
