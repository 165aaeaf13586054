//! Connects to one of several addresses. Attempts start one after the other and continue in
//! parallel (RFC 8305). So an unreachable address does not hide a working one, and a slow attempt
//! is not abandoned.

pub(crate) mod failure;
pub(crate) mod meter;
pub(crate) mod resolve;
pub(crate) mod tcp_info;
pub(crate) mod tls;
pub(crate) mod via;

use std::future::Future;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::Poll;
use std::time::{Duration, Instant};

use canary_core::Flow;
use socket2::{Domain, Protocol, Socket, Type};
use tokio::net::TcpStream;

use self::via::Via;

/// Bytes of data in a small packet. Every host accepts this size (RFC 9293 section 3.7.1).
pub(crate) const SMALL_SEGMENT: u16 = 536;
/// How long an attempt runs alone before the next address is tried in parallel: the recommended
/// Connection Attempt Delay (section 5).
const HEAD_START: Duration = Duration::from_millis(250);

type Connecting = Pin<Box<dyn Future<Output = io::Result<(TcpStream, Duration)>> + Send>>;

/// An attempt that is under way.
pub(crate) struct Attempt {
    pub(crate) address: SocketAddr,
    pub(crate) connecting: Connecting,
}

/// The attempt that has connected first, and what became of the others.
pub(crate) struct Winner {
    pub(crate) address: SocketAddr,
    pub(crate) stream: TcpStream,
    pub(crate) took: Duration,
    /// The attempts that began before it, in their order.
    pub(crate) overtaken: Vec<Attempt>,
    pub(crate) failed: Vec<(SocketAddr, io::Error)>,
}

/// The ports and the address of the latest attempt to connect. Clones share them, so they are known
/// even if the attempt is abandoned.
#[derive(Clone, Debug, Default)]
pub(crate) struct LatestFlow(Arc<Mutex<Option<Flow>>>);

impl LatestFlow {
    pub(crate) fn get(&self) -> Option<Flow> {
        *canary_net::lock(&self.0)
    }

    fn record(&self, socket: &TcpStream, target: SocketAddr) {
        if let Ok(source) = socket.local_addr() {
            *canary_net::lock(&self.0) = Some(Flow { source_port: source.port(), target });
        }
    }
}

/// Connects to the first address that answers, and returns how long this one attempt took. If none
/// answers, returns the first failure. The caller limits the time.
///
/// `segment_max` limits the bytes of a TCP segment in both directions. Each attempt is noted in `flow`.
pub(crate) async fn connect_with(
    addresses: &[SocketAddr],
    segment_max: Option<u16>,
    via: Option<Via>,
    flow: &LatestFlow,
) -> io::Result<(TcpStream, Duration)> {
    if let [address] = addresses {
        return connect(*address, segment_max, via, flow.clone()).await;
    }
    let Winner { stream, took, .. } = race(addresses, segment_max, via, flow).await?;
    Ok((stream, took))
}

/// The same with the other attempts.
pub(crate) async fn race(
    addresses: &[SocketAddr],
    segment_max: Option<u16>,
    via: Option<Via>,
    flow: &LatestFlow,
) -> io::Result<Winner> {
    let mut waiting = by_turns(addresses).into_iter();
    let mut attempts: Vec<Attempt> = Vec::new();
    let mut failed: Vec<(SocketAddr, io::Error)> = Vec::new();
    loop {
        match waiting.next() {
            Some(address) => {
                let connecting = Box::pin(connect(address, segment_max, via, flow.clone()));
                attempts.push(Attempt { address, connecting });
            }
            None if attempts.is_empty() => {
                let first = failed.into_iter().next().map(|(_, error)| error);
                return Err(first.unwrap_or_else(|| io::ErrorKind::NotFound.into()));
            }
            None => {}
        }
        let ended = std::future::poll_fn(|cx| {
            let ended =
                attempts.iter_mut().enumerate().find_map(|(index, attempt)| {
                    match attempt.connecting.as_mut().poll(cx) {
                        Poll::Ready(result) => Some((index, result)),
                        Poll::Pending => None,
                    }
                });
            ended.map_or(Poll::Pending, Poll::Ready)
        });
        let pause = if waiting.len() == 0 { Duration::MAX } else { HEAD_START };
        match tokio::time::timeout(pause, ended).await {
            Ok((index, Ok((stream, took)))) => {
                let address = attempts[index].address;
                attempts.truncate(index);
                return Ok(Winner { address, stream, took, overtaken: attempts, failed });
            }
            Ok((index, Err(error))) => failed.push((attempts.remove(index).address, error)),
            Err(_) => {}
        }
    }
}

/// Sorts addresses so that their families alternate (section 4). Each family keeps its order.
pub(crate) fn by_turns(addresses: &[SocketAddr]) -> Vec<SocketAddr> {
    let first_is_v6 = addresses.first().is_some_and(SocketAddr::is_ipv6);
    let (mut one, mut other): (Vec<_>, Vec<_>) =
        addresses.iter().rev().partition(|address| address.is_ipv6() == first_is_v6);
    let mut turns = Vec::with_capacity(addresses.len());
    while !one.is_empty() || !other.is_empty() {
        turns.extend(one.pop().into_iter().chain(other.pop()).copied());
    }
    turns
}

async fn connect(
    address: SocketAddr,
    segment_max: Option<u16>,
    via: Option<Via>,
    flow: LatestFlow,
) -> io::Result<(TcpStream, Duration)> {
    let socket = open(address)?;
    socket.set_tcp_nodelay(true)?;
    if let Some(via) = via {
        via.bind(&socket, 0)?;
    }
    if let Some(segment_max) = segment_max {
        limit_segments(&socket, segment_max)?;
    }
    speak_first(&socket);
    let begun = Instant::now();
    let stream = begin(socket, address).map_err(|error| refine_error(error, address))?;
    flow.record(&stream, address);
    stream.writable().await?;
    if let Some(error) = stream.take_error()? {
        return Err(refine_error(error, address));
    }
    let took = begun.elapsed();
    complete_handshake(&stream);
    if let Some(via) = via {
        via.introduce(&stream)?;
    }
    Ok((stream, took))
}

/// Opens a socket for connections to `address`.
pub(crate) fn open(address: SocketAddr) -> io::Result<Socket> {
    let open = |kind| Socket::new(Domain::for_address(address), kind, Some(Protocol::TCP));
    #[cfg(target_os = "linux")]
    let socket = open(Type::STREAM.nonblocking())?;
    #[cfg(not(target_os = "linux"))]
    let socket = open(Type::STREAM).and_then(|new| new.set_nonblocking(true).map(|()| new))?;
    if address.is_ipv6() {
        tcp_info::fix_flow_label(&socket);
    }
    Ok(socket)
}

/// Opens a socket that only tests the way of a flow. It has the flow's source port unless that is 0.
/// It ends by a reset, so that neither kernel keeps the ports, and they can be used again at once.
pub(crate) fn open_from(
    Flow { source_port, target }: Flow,
    via: Option<Via>,
) -> io::Result<Socket> {
    let socket = open(target)?;
    socket.set_linger(Some(Duration::ZERO))?;
    if source_port != 0 {
        socket.set_reuse_address(true)?;
    }
    match via {
        Some(via) => via.bind(&socket, source_port)?,
        None if source_port == 0 => {}
        None => socket.bind(&SocketAddr::new(any_address(target), source_port).into())?,
    }
    Ok(socket)
}

/// The unspecified address of the same family.
pub(crate) fn any_address(of: SocketAddr) -> IpAddr {
    if of.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() }
}

/// Sends the packet that opens a connection. The stream is writable when the attempt has ended.
pub(crate) fn begin(socket: Socket, address: SocketAddr) -> io::Result<TcpStream> {
    match socket.connect(&address.into()) {
        Err(error) if error.raw_os_error() != Some(libc::EINPROGRESS) => return Err(error),
        Ok(()) | Err(_) => {}
    }
    TcpStream::from_std(socket.into())
}

/// Lets the last packet of the handshake carry our first data, because the client sends first. On
/// systems that do not support this, it takes one packet more.
pub(crate) fn speak_first(socket: &Socket) {
    #[cfg(target_os = "linux")]
    let _ = socket.set_tcp_quickack(false);
    #[cfg(not(target_os = "linux"))]
    let _ = socket;
}

/// Sends the last packet of the handshake at once if the other side does not accept data yet. A SYN
/// proxy behaves like this: it connects to the host behind it only after that packet.
fn complete_handshake(stream: &TcpStream) {
    #[cfg(target_os = "linux")]
    if tcp_info::window(stream) == Some(0) {
        let _ = socket2::SockRef::from(stream).set_tcp_quickack(true);
    }
    #[cfg(not(target_os = "linux"))]
    let _ = stream;
}

/// Limits the size of TCP segments. If this is set before the handshake, the other side does not
/// send larger ones either (RFC 9293 section 3.7.1). Other systems than Linux reject many sizes,
/// and do not report which packets arrived. So the size stays unchanged there.
#[cfg(target_os = "linux")]
fn limit_segments(socket: &Socket, bytes_max: u16) -> io::Result<()> {
    socket.set_tcp_mss(bytes_max.into())
}

#[cfg(not(target_os = "linux"))]
fn limit_segments(_socket: &Socket, _bytes_max: u16) -> io::Result<()> {
    Ok(())
}

/// The error "Cannot assign requested address" has two causes: no port is free, or this host has no
/// address of the family. A UDP socket needs no TCP port, so it shows which one it is.
fn refine_error(error: io::Error, address: SocketAddr) -> io::Error {
    if error.raw_os_error() != Some(libc::EADDRNOTAVAIL) {
        return error;
    }
    let any = (any_address(address), 0);
    let has_way = UdpSocket::bind(any).and_then(|socket| socket.connect(address)).is_ok();
    if has_way { error } else { io::Error::from_raw_os_error(libc::ENETUNREACH) }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    async fn connect_any(addresses: &[SocketAddr]) -> io::Result<(TcpStream, Duration)> {
        connect_with(addresses, None, None, &LatestFlow::default()).await
    }

    /// No process listens there: the kernel picks ports far above.
    fn closed(port: u16) -> SocketAddr {
        ([127, 0, 0, 1], port).into()
    }

    #[test]
    fn families_take_turns() {
        let addresses: Vec<SocketAddr> =
            ["[2001:db8::1]:1", "[2001:db8::2]:1", "[2001:db8::3]:1", "192.0.2.1:1", "192.0.2.2:1"]
                .iter()
                .map(|text| text.parse().unwrap())
                .collect();
        let turns: Vec<_> = by_turns(&addresses).iter().map(ToString::to_string).collect();
        assert_eq!(
            turns,
            ["[2001:db8::1]:1", "192.0.2.1:1", "[2001:db8::2]:1", "192.0.2.2:1", "[2001:db8::3]:1"]
        );
    }

    #[tokio::test]
    async fn the_last_of_many_addresses_is_reached() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let good = listener.local_addr().unwrap();
        let addresses: Vec<_> = (1..=9).map(closed).chain([good]).collect();
        let (stream, _) = connect_any(&addresses).await.unwrap();
        assert_eq!(stream.peer_addr().unwrap(), good);
        assert_eq!(
            connect_any(&addresses[..9]).await.unwrap_err().kind(),
            io::ErrorKind::ConnectionRefused
        );
    }

    #[tokio::test]
    async fn a_silent_address_hides_no_good_one_and_is_not_given_up() {
        // A listener with a full queue drops new connections, so its address does not answer.
        let silent = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
        silent.bind(&"127.0.0.1:0".parse::<SocketAddr>().unwrap().into()).unwrap();
        silent.listen(0).unwrap();
        let address = silent.local_addr().unwrap().as_socket().unwrap();
        let mut held = Vec::new();
        let is_silent = loop {
            let stream =
                tokio::time::timeout(Duration::from_millis(300), TcpStream::connect(address)).await;
            match stream {
                Ok(stream) => held.push(stream.unwrap()),
                Err(_) => break true,
            }
            if held.len() > 8 {
                break false;
            }
        };
        assert!(is_silent, "this host's listeners have no bounded queue");
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let good = listener.local_addr().unwrap();
        let begun = Instant::now();
        let (stream, took) = connect_any(&[address, good]).await.unwrap();
        assert_eq!(stream.peer_addr().unwrap(), good);
        assert!(begun.elapsed() >= took + HEAD_START, "only its own attempt is counted");
        drop(held);
        // With only the silent address left, the attempt continues after the others have failed.
        let only =
            tokio::time::timeout(Duration::from_secs(1), connect_any(&[address, closed(1)])).await;
        assert!(only.is_err(), "the silent address was given up");
    }
}
