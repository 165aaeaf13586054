//! Reads the interfaces, addresses, default routes, neighbours and queues of this host from the kernel
//! (rtnetlink(7)). The files in `/proc/net` have only the first next hop, and neither the type of a
//! route nor the state of a neighbour.

use std::collections::BTreeMap;
use std::io::{self, Read as _};
use std::net::IpAddr;
use std::time::Duration;

use canary_net::IpNet;
use socket2::{Domain, Socket, Type};

// The numbers of linux/netlink.h, linux/rtnetlink.h and linux/neighbour.h.
const AF_NETLINK: i32 = 16;
const AF_INET: u8 = 2;
const AF_INET6: u8 = 10;
const NLM_F_REQUEST_DUMP: u16 = 0x301;
const NLMSG_ERROR: u16 = 2;
const NLMSG_DONE: u16 = 3;
const RTM_GETLINK: u16 = 18;
const RTM_GETADDR: u16 = 22;
const RTM_GETROUTE: u16 = 26;
const RTM_GETNEIGH: u16 = 30;
const RTM_GETQDISC: u16 = 38;
const RT_TABLE_MAIN: u8 = 254;
const RTN_UNICAST: u8 = 1;
const RTA_OIF: u16 = 4;
const RTA_GATEWAY: u16 = 5;
const RTA_PRIORITY: u16 = 6;
const RTA_MULTIPATH: u16 = 9;
const RTA_VIA: u16 = 18;
const RT_SCOPE_UNIVERSE: u8 = 0;
const IFF_LOOPBACK: u32 = 8;
const IFLA_MASTER: u16 = 10;
const IFLA_LINKINFO: u16 = 18;
const IFLA_INFO_KIND: u16 = 1;
const IFA_ADDRESS: u16 = 1;
const IFA_LOCAL: u16 = 2;
const IFA_F_TEMPORARY_DADFAILED_DEPRECATED_TENTATIVE: u8 = 0x69;
const NDA_DST: u16 = 1;
const NUD_INCOMPLETE_FAILED: u16 = 0x21;
const NUD_REACHABLE_STALE_DELAY_PROBE: u16 = 0x1e;

/// The kernel answers at once, in parts of at most this size.
const TIMEOUT: Duration = Duration::from_secs(1);
const PART_BYTES_MAX: usize = 32 * 1024;

/// A default route of the main table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Route {
    pub(crate) is_v6: bool,
    pub(crate) metric: u32,
    /// Whether it passes packets on, unlike `blackhole` or `unreachable`.
    pub(crate) delivers: bool,
    /// Each gateway, with the index of its interface.
    pub(crate) next_hops: Vec<(IpAddr, u32)>,
}

/// This blocks while the kernel lists all its routes.
pub(crate) fn default_routes() -> io::Result<Vec<Route>> {
    dump(RTM_GETROUTE, route)
}

/// An address of this host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct OwnAddress {
    /// The address, with the length of its prefix.
    pub network: IpNet,
    /// Whether it can be used now and is meant to stay, unlike a temporary IPv6 address.
    pub is_lasting: bool,
    /// The index of its interface.
    pub interface: u32,
}

/// Where an interface leads. Later ones are more likely to lead to other hosts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum InterfaceKind {
    /// A bridge whose only ports lead to containers or virtual machines.
    GuestBridge,
    /// Loopback, or a dummy interface. Only routes lead to its addresses.
    Local,
    /// Any other.
    External,
}

/// The kind of each interface, by its index. This blocks.
///
/// # Errors
///
/// As for [`own_addresses`].
pub fn interface_kinds() -> io::Result<BTreeMap<u32, InterfaceKind>> {
    let links = dump(RTM_GETLINK, Link::read)?;
    let uplinks = links.iter().filter(|link| !matches!(&link.driver[..], b"veth\0" | b"tun\0"));
    let with_uplink: Vec<_> = uplinks.filter_map(|link| link.master).collect();
    let mut kinds = BTreeMap::new();
    for link in &links {
        let kind = match &link.driver[..] {
            b"bridge\0" if !with_uplink.contains(&link.index) => InterfaceKind::GuestBridge,
            b"dummy\0" => InterfaceKind::Local,
            _ if link.is_loopback => InterfaceKind::Local,
            _ => InterfaceKind::External,
        };
        kinds.insert(link.index, kind);
    }
    Ok(kinds)
}

struct Link {
    index: u32,
    is_loopback: bool,
    /// The index of the bridge whose port it is.
    master: Option<u32>,
    /// The name of the driver of a virtual interface, with a zero at its end.
    driver: Vec<u8>,
}

impl Link {
    fn read(message: &[u8]) -> Option<Self> {
        let attributes = message.get(16..)?;
        let master = attribute(attributes, IFLA_MASTER).and_then(|master| bytes(master, 0));
        let info = attribute(attributes, IFLA_LINKINFO).unwrap_or_default();
        Some(Self {
            index: u32::from_ne_bytes(bytes(message, 4)?),
            is_loopback: u32::from_ne_bytes(bytes(message, 8)?) & IFF_LOOPBACK != 0,
            master: master.map(u32::from_ne_bytes),
            driver: attribute(info, IFLA_INFO_KIND).unwrap_or_default().to_vec(),
        })
    }
}

/// The addresses of this host, without those of loopback and the link-local ones. This blocks.
///
/// # Errors
///
/// If the system is not Linux, or if the process may not ask the kernel.
pub fn own_addresses() -> io::Result<Vec<OwnAddress>> {
    dump(RTM_GETADDR, |message| {
        let [_, length, flags, RT_SCOPE_UNIVERSE] = bytes(message, 0)? else { return None };
        let attributes = message.get(8..)?;
        // On a point-to-point link, `IFA_ADDRESS` is that of the other end.
        let address =
            ip(attribute(attributes, IFA_LOCAL).or_else(|| attribute(attributes, IFA_ADDRESS))?)?;
        let is_lasting = match address {
            IpAddr::V4(address) => !address.is_link_local() && !address.is_loopback(),
            IpAddr::V6(_) => flags & IFA_F_TEMPORARY_DADFAILED_DEPRECATED_TENTATIVE == 0,
        };
        let interface = u32::from_ne_bytes(bytes(message, 4)?);
        Some(OwnAddress { network: IpNet::new(address, length).ok()?, is_lasting, interface })
    })
}

/// Whether a neighbour answers requests for its hardware address. `None` if the kernel does not ask
/// it, as with a static entry or a tunnel.
pub(crate) fn neighbour_answers(address: IpAddr, interface: u32) -> Option<bool> {
    let answers = |message: &[u8]| {
        let is_it = u32::from_ne_bytes(bytes(message, 4)?) == interface
            && attribute(message.get(12..)?, NDA_DST).and_then(ip) == Some(address);
        let state = u16::from_ne_bytes(bytes(message, 8)?);
        let is_asked = state & (NUD_INCOMPLETE_FAILED | NUD_REACHABLE_STALE_DELAY_PROBE) != 0;
        (is_it && is_asked).then_some(state & NUD_INCOMPLETE_FAILED == 0)
    };
    dump(RTM_GETNEIGH, answers).ok()?.pop()
}

/// The index of each interface, and how many packets its send queue has dropped.
#[cfg(target_os = "linux")]
pub(crate) fn queue_drops() -> io::Result<Vec<(u32, u32)>> {
    const TC_H_ROOT: u32 = u32::MAX;
    const TCA_STATS: u16 = 3;
    dump(RTM_GETQDISC, |message| {
        let number = |of, at| bytes(of, at).map(u32::from_ne_bytes);
        let drops = number(attribute(message.get(20..)?, TCA_STATS)?, 12)?;
        (number(message, 12)? == TC_H_ROOT).then_some((number(message, 4)?, drops))
    })
}

fn route(message: &[u8]) -> Option<Route> {
    let [family @ (AF_INET | AF_INET6), 0, 0, _, RT_TABLE_MAIN, _, _, kind] = bytes(message, 0)?
    else {
        return None;
    };
    let attributes = message.get(12..)?;
    let number = |kind| Some(u32::from_ne_bytes(bytes(attribute(attributes, kind)?, 0)?));
    // An IPv4 route may lead over an IPv6 address, which follows the number of its family.
    let gateway = |attributes: &[u8]| {
        ip(attribute(attributes, RTA_GATEWAY)
            .or_else(|| attribute(attributes, RTA_VIA)?.get(2..))?)
    };
    let several = records(attribute(attributes, RTA_MULTIPATH).unwrap_or_default(), short_len);
    let several = several
        .filter_map(|hop| Some((gateway(hop.get(8..)?)?, u32::from_ne_bytes(bytes(hop, 4)?))));
    Some(Route {
        is_v6: family == AF_INET6,
        metric: number(RTA_PRIORITY).unwrap_or(0),
        delivers: kind == RTN_UNICAST,
        next_hops: gateway(attributes).zip(number(RTA_OIF)).into_iter().chain(several).collect(),
    })
}

/// Requests a whole table, and keeps what `read` finds in its entries.
fn dump<T>(request: u16, read: impl Fn(&[u8]) -> Option<T>) -> io::Result<Vec<T>> {
    if !cfg!(target_os = "linux") {
        return Err(io::ErrorKind::Unsupported.into());
    }
    let mut socket = Socket::new(Domain::from(AF_NETLINK), Type::DGRAM, None)?;
    socket.set_read_timeout(Some(TIMEOUT))?;
    let header = match request {
        RTM_GETADDR => vec![0; 8],
        RTM_GETLINK => vec![0; 16],
        RTM_GETQDISC => vec![0; 20],
        _ => vec![0; 12],
    };
    let (len, flags) = ((16 + header.len() as u32).to_ne_bytes(), NLM_F_REQUEST_DUMP.to_ne_bytes());
    socket.send(&[&len[..], &request.to_ne_bytes(), &flags, &[0; 8], &header].concat())?;
    let (mut part, mut found) = (vec![0; PART_BYTES_MAX], Vec::new());
    loop {
        let len = socket.read(&mut part)?;
        for message in
            records(&part[..len], |rest| Some(u32::from_ne_bytes(bytes(rest, 0)?) as usize))
        {
            match bytes(message, 4).map(u16::from_ne_bytes) {
                Some(NLMSG_DONE) => return Ok(found),
                Some(NLMSG_ERROR) => {
                    return Err(io::Error::other("the kernel rejected the request"));
                }
                _ => found.extend(message.get(16..).and_then(&read)),
            }
        }
    }
}

/// Splits messages, attributes or next hops. Each begins with its length, at a multiple of four bytes.
fn records(mut rest: &[u8], len: fn(&[u8]) -> Option<usize>) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let record = rest.get(..len(rest).filter(|len| *len >= 4)?)?;
        rest = rest.get(record.len().next_multiple_of(4)..).unwrap_or_default();
        Some(record)
    })
}

fn short_len(record: &[u8]) -> Option<usize> {
    Some(u16::from_ne_bytes(bytes(record, 0)?).into())
}

fn attribute(attributes: &[u8], kind: u16) -> Option<&[u8]> {
    records(attributes, short_len).find(|record| record[2..4] == kind.to_ne_bytes())?.get(4..)
}

fn bytes<const N: usize>(all: &[u8], at: usize) -> Option<[u8; N]> {
    all.get(at..)?.first_chunk().copied()
}

fn ip(bytes: &[u8]) -> Option<IpAddr> {
    <[u8; 4]>::try_from(bytes)
        .map(IpAddr::from)
        .or(<[u8; 16]>::try_from(bytes).map(IpAddr::from))
        .ok()
}
