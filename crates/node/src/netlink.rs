//! Reads the interfaces, addresses, default routes, neighbours and queues of this host from the kernel
//! (rtnetlink(7)). The files in `/proc/net` have only the first next hop, and neither the type of a
//! route nor the state of a neighbour.

use std::collections::BTreeMap;
use std::io::{self, Read as _};
use std::net::IpAddr;
use std::time::Duration;

use canary_net::IpNet;
use netlink_packet_core::{
    DecodeError, DefaultMessage, Emitable, NLM_F_DUMP, NLM_F_REQUEST, NetlinkMessage,
    NetlinkPayload, NlasIterator, Parseable, ParseableParametrized as _,
};
use netlink_packet_route::address::{
    AddressAttribute, AddressHeader, AddressHeaderFlags, AddressMessage,
};
use netlink_packet_route::link::{InfoKind, LinkAttribute, LinkFlags, LinkHeader, LinkMessage};
use netlink_packet_route::neighbour::{
    NeighbourAddress, NeighbourAttribute, NeighbourMessage, NeighbourState,
};
use netlink_packet_route::route::{
    RouteAddress, RouteAttribute, RouteHeader, RouteMessage, RouteNextHop, RouteNextHopAttribute,
    RouteType, RouteVia,
};
use netlink_packet_route::{AddressFamily, AddressScope, RouteNetlinkMessage};
use socket2::{Domain, Socket, Type};

/// `libc` only has these on Linux.
const AF_NETLINK: i32 = 16;
const IFLA_LINKINFO: u16 = 18;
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
    dump(RouteNetlinkMessage::GetRoute(RouteMessage::default()), default_route)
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
    let links = dump(RouteNetlinkMessage::GetLink(LinkMessage::default()), Link::read)?;
    let uplinks =
        links.iter().filter(|link| !matches!(link.driver, Some(InfoKind::Veth | InfoKind::Tun)));
    let with_uplink: Vec<_> = uplinks.filter_map(|link| link.master).collect();
    let mut kinds = BTreeMap::new();
    for link in &links {
        let kind = match link.driver {
            Some(InfoKind::Bridge) if !with_uplink.contains(&link.index) => {
                InterfaceKind::GuestBridge
            }
            Some(InfoKind::Dummy) => InterfaceKind::Local,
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
    /// Only virtual interfaces report one.
    driver: Option<InfoKind>,
}

impl Link {
    fn read(entry: &[u8]) -> Option<Self> {
        let header = LinkHeader::parse(entry).ok()?;
        let is_loopback = header.flags.contains(LinkFlags::Loopback);
        let mut link = Self { index: header.index, is_loopback, master: None, driver: None };
        for attribute in attributes(entry, &header)? {
            if attribute.kind_bare() == IFLA_LINKINFO {
                link.driver = attribute.nlas().ok()?.find_map(|info| InfoKind::parse(&info).ok());
            } else if let Ok(LinkAttribute::Controller(master)) =
                LinkAttribute::parse_with_param(&attribute, header.interface_family)
            {
                link.master = Some(master);
            }
        }
        Some(link)
    }
}

/// The addresses of this host, without those of loopback and the link-local ones. This blocks.
///
/// # Errors
///
/// If the system is not Linux, or if the process may not ask the kernel.
pub fn own_addresses() -> io::Result<Vec<OwnAddress>> {
    dump(RouteNetlinkMessage::GetAddress(AddressMessage::default()), own_address)
}

fn own_address(entry: &[u8]) -> Option<OwnAddress> {
    let header = AddressHeader::parse(entry).ok()?;
    if header.scope != AddressScope::Universe {
        return None;
    }
    let mut address = None;
    for attribute in attributes(entry, &header)? {
        match AddressAttribute::parse_with_param(&attribute, header.family) {
            Ok(AddressAttribute::Local(local)) => address = Some(local),
            // On a point-to-point link, this is the address of the other end.
            Ok(AddressAttribute::Address(other)) => address = address.or(Some(other)),
            _ => {}
        }
    }
    // For IPv6, `Secondary` means temporary.
    let passing = AddressHeaderFlags::Secondary
        | AddressHeaderFlags::DadFailed
        | AddressHeaderFlags::Deprecated
        | AddressHeaderFlags::Tentative;
    let is_lasting = match address? {
        IpAddr::V4(address) => !address.is_link_local() && !address.is_loopback(),
        IpAddr::V6(_) => !header.flags.intersects(passing),
    };
    let network = IpNet::new(address?, header.prefix_len).ok()?;
    Some(OwnAddress { network, is_lasting, interface: header.index })
}

/// Whether a neighbour answers requests for its hardware address. `None` if the kernel does not ask
/// it, as with a static entry or a tunnel.
pub(crate) fn neighbour_answers(address: IpAddr, interface: u32) -> Option<bool> {
    let destination = NeighbourAttribute::Destination(match address {
        IpAddr::V4(address) => NeighbourAddress::Inet(address),
        IpAddr::V6(address) => NeighbourAddress::Inet6(address),
    });
    let silent = NeighbourState::Incomplete | NeighbourState::Failed;
    let heard = NeighbourState::Reachable
        | NeighbourState::Stale
        | NeighbourState::Delay
        | NeighbourState::Probe;
    let answers = |entry: &[u8]| {
        let NeighbourMessage { header, attributes, .. } = parse(entry)?;
        let is_it = header.ifindex == interface && attributes.contains(&destination);
        let is_asked = header.state.intersects(silent | heard);
        (is_it && is_asked).then_some(!header.state.intersects(silent))
    };
    dump(RouteNetlinkMessage::GetNeighbour(NeighbourMessage::default()), answers).ok()?.pop()
}

/// The index of each interface, and how many packets its send queue has dropped.
#[cfg(target_os = "linux")]
pub(crate) fn queue_drops() -> io::Result<Vec<(u32, u32)>> {
    use netlink_packet_route::tc::{TcAttribute, TcHandle, TcHeader, TcMessage};

    dump(RouteNetlinkMessage::GetQdisc(TcMessage::default()), |entry| {
        let header = TcHeader::parse(entry).ok()?;
        let drops =
            attributes(entry, &header)?.find_map(
                |attribute| match TcAttribute::parse_with_param(&attribute, "") {
                    Ok(TcAttribute::Stats(stats)) => Some(stats.drops),
                    _ => None,
                },
            )?;
        (header.parent == TcHandle::ROOT).then_some((header.index.try_into().ok()?, drops))
    })
}

fn default_route(entry: &[u8]) -> Option<Route> {
    // A router may have a million routes, so only the header is parsed for most of them.
    let header = RouteHeader::parse(entry).ok()?;
    let is_default = matches!(header.address_family, AddressFamily::Inet | AddressFamily::Inet6)
        && header.destination_prefix_length == 0
        && header.source_prefix_length == 0
        && header.table == RouteHeader::RT_TABLE_MAIN;
    if !is_default {
        return None;
    }
    let (mut metric, mut gateway, mut interface, mut next_hops) = (0, None, None, Vec::new());
    for attribute in parse::<RouteMessage>(entry)?.attributes {
        match attribute {
            RouteAttribute::Priority(priority) => metric = priority,
            RouteAttribute::Gateway(address) => gateway = gateway_address(&address),
            RouteAttribute::Via(via) => gateway = via_address(&via),
            RouteAttribute::Oif(index) => interface = Some(index),
            RouteAttribute::MultiPath(hops) => next_hops.extend(hops.iter().filter_map(next_hop)),
            _ => {}
        }
    }
    next_hops.extend(gateway.zip(interface));
    Some(Route {
        is_v6: header.address_family == AddressFamily::Inet6,
        metric,
        delivers: header.kind == RouteType::Unicast,
        next_hops,
    })
}

fn next_hop(hop: &RouteNextHop) -> Option<(IpAddr, u32)> {
    let gateway = hop.attributes.iter().find_map(|attribute| match attribute {
        RouteNextHopAttribute::Gateway(address) => gateway_address(address),
        RouteNextHopAttribute::Via(via) => via_address(via),
        _ => None,
    })?;
    Some((gateway, hop.interface_index))
}

fn gateway_address(address: &RouteAddress) -> Option<IpAddr> {
    match *address {
        RouteAddress::Inet(address) => Some(address.into()),
        RouteAddress::Inet6(address) => Some(address.into()),
        _ => None,
    }
}

/// An IPv4 route may lead through an IPv6 gateway.
fn via_address(via: &RouteVia) -> Option<IpAddr> {
    match *via {
        RouteVia::Inet(address) => Some(address.into()),
        RouteVia::Inet6(address) => Some(address.into()),
        _ => None,
    }
}

/// The attributes after an entry's header. The library rejects a whole entry if it can't parse one of
/// them, such as a name that isn't UTF-8, so callers parse them one by one.
fn attributes<'a>(entry: &'a [u8], header: &impl Emitable) -> Option<NlasIterator<'a>> {
    let mut packed = Vec::new();
    header.emit(&mut packed).ok()?;
    NlasIterator::new(entry.get(packed.len()..)?).ok()
}

/// Skips an entry that the library rejects, so that it doesn't hide the rest of its table.
fn parse<T: Parseable<[u8]>>(entry: &[u8]) -> Option<T> {
    let log = |error: &DecodeError| tracing::debug!(%error, "skipping an entry of a kernel table");
    T::parse(entry).inspect_err(log).ok()
}

/// Requests a whole table, and keeps what `read` finds in its entries.
fn dump<T>(request: RouteNetlinkMessage, read: impl Fn(&[u8]) -> Option<T>) -> io::Result<Vec<T>> {
    if !cfg!(target_os = "linux") {
        return Err(io::ErrorKind::Unsupported.into());
    }
    let mut socket = Socket::new(Domain::from(AF_NETLINK), Type::DGRAM, None)?;
    socket.set_read_timeout(Some(TIMEOUT))?;
    let mut request = NetlinkMessage::from(request);
    request.header.flags = NLM_F_REQUEST | NLM_F_DUMP;
    let mut packed = Vec::new();
    request.emit(&mut packed).map_err(io::Error::other)?;
    socket.send(&packed)?;
    let (mut part, mut found) = (vec![0; PART_BYTES_MAX], Vec::new());
    loop {
        let len = socket.read(&mut part)?;
        let mut rest = &part[..len];
        while !rest.is_empty() {
            let message =
                NetlinkMessage::<DefaultMessage>::deserialize(rest).map_err(io::Error::other)?;
            let len = message.header.length.next_multiple_of(4) as usize;
            rest = rest.get(len..).unwrap_or_default();
            match message.payload {
                NetlinkPayload::InnerMessage(entry) => found.extend(read(entry.payload())),
                NetlinkPayload::Done(_) => return Ok(found),
                NetlinkPayload::Error(error) => return Err(error.to_io()),
                _ => {}
            }
        }
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn the_tables_of_this_host_can_be_read() {
        const LOOPBACK: u32 = 1;
        let kinds = interface_kinds().unwrap();
        assert_eq!(kinds[&LOOPBACK], InterfaceKind::Local);
        for address in own_addresses().unwrap() {
            assert!(kinds.contains_key(&address.interface), "{address:?}");
        }
        default_routes().unwrap();
        queue_drops().unwrap();
    }

    #[test]
    fn an_attribute_that_cannot_be_parsed_does_not_hide_its_interface() {
        use netlink_packet_core::DefaultNla;
        use netlink_packet_route::link::LinkInfo;
        const IFLA_IFALIAS: u16 = 20;

        let mut message = LinkMessage::default();
        message.header.index = 7;
        message.attributes = vec![
            LinkAttribute::Other(DefaultNla::new(IFLA_IFALIAS, b"Z\xfcrich\0".to_vec())),
            LinkAttribute::Controller(3),
            LinkAttribute::LinkInfo(vec![LinkInfo::Kind(InfoKind::Bridge)]),
        ];
        let mut entry = Vec::new();
        message.emit(&mut entry).unwrap();
        let Link { index, master, driver, .. } = Link::read(&entry).unwrap();
        assert_eq!((index, master, driver), (7, Some(3), Some(InfoKind::Bridge)));
    }
}
