//! Accepts connections without registering them with the runtime.
//!
//! Most connections of the mesh port are probes, which are answered and closed at once. Registering
//! each of them would double its system calls.

use std::io;
use std::net::{SocketAddr, TcpStream};
use std::task::{Context, Poll, ready};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use socket2::Socket;
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tokio::net::TcpListener;
use tokio::sync::mpsc;

/// Listens at an address, without blocking. `::` takes IPv4 too, whatever the default of the host is.
pub fn bind(address: SocketAddr) -> io::Result<std::net::TcpListener> {
    listen(open(address)?, address)
}

/// The same for an address that this host may not have now.
pub fn bind_absent(address: SocketAddr) -> io::Result<std::net::TcpListener> {
    let socket = open(address)?;
    // This option also holds for IPv6.
    #[cfg(target_os = "linux")]
    socket.set_freebind_v4(true)?;
    listen(socket, address)
}

fn open(address: SocketAddr) -> io::Result<Socket> {
    Socket::new(socket2::Domain::for_address(address), socket2::Type::STREAM, None)
}

fn listen(socket: Socket, address: SocketAddr) -> io::Result<std::net::TcpListener> {
    /// The kernel lowers it to its own limit.
    const BACKLOG: i32 = 4096;
    if address.is_ipv6() {
        socket.set_only_v6(false)?;
    }
    socket.set_reuse_address(true)?;
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    socket.listen(BACKLOG)?;
    Ok(socket.into())
}

/// Where the connections of a port come from.
#[derive(Debug)]
pub enum Door {
    /// Its own socket.
    Socket(TcpListener),
    /// A [`crate::Switch`].
    Lane(mpsc::Receiver<(TcpStream, SocketAddr)>),
}

impl From<TcpListener> for Door {
    fn from(listener: TcpListener) -> Self {
        Self::Socket(listener)
    }
}

/// A door that is ready to accept.
#[derive(Debug)]
pub(crate) enum Listener {
    Socket(Listening),
    Lane(mpsc::Receiver<(TcpStream, SocketAddr)>),
}

impl Listener {
    pub(crate) fn new(door: Door) -> io::Result<Self> {
        match door {
            Door::Socket(listener) => Listening::new(listener).map(Self::Socket),
            Door::Lane(lane) => Ok(Self::Lane(lane)),
        }
    }

    /// Returns the next connection, which does not block, and the address of its client.
    pub(crate) async fn accept(&mut self) -> io::Result<(TcpStream, SocketAddr)> {
        match self {
            Self::Socket(socket) => std::future::poll_fn(|cx| socket.poll_accept(cx)).await,
            Self::Lane(lane) => match lane.recv().await {
                Some(accepted) => Ok(accepted),
                // The switch ends only with the bot.
                None => std::future::pending().await,
            },
        }
    }
}

/// A listening socket.
#[derive(Debug)]
pub(crate) struct Listening(AsyncFd<Socket>);

impl Listening {
    #[expect(unsafe_code, reason = "the runtime has no safe way to wait for any socket")]
    fn new(listener: TcpListener) -> io::Result<Self> {
        let socket = Socket::from(listener.into_std()?);
        // SAFETY: a `Socket` owns its descriptor, and this type never replaces the socket.
        Ok(Self(unsafe { AsyncFd::register_with_interest(socket, Interest::READABLE) }?))
    }

    fn poll_accept(&self, cx: &mut Context<'_>) -> Poll<io::Result<(TcpStream, SocketAddr)>> {
        loop {
            let mut ready = ready!(self.0.poll_read_ready(cx))?;
            let Ok(accepted) = ready.try_io(|listener| accept(listener.get_ref())) else {
                continue;
            };
            let (socket, peer) = accepted?;
            // Linux creates a socket before it looks at the queue, so an attempt that finds the
            // queue empty costs more than this check.
            if self.is_empty() {
                ready.clear_ready();
            }
            let peer = peer.as_socket().ok_or(io::ErrorKind::ConnectionAborted)?;
            return Poll::Ready(Ok((socket.into(), peer)));
        }
    }

    fn is_empty(&self) -> bool {
        let now = Timespec { tv_sec: 0, tv_nsec: 0 };
        poll(&mut [PollFd::new(self.0.get_ref(), PollFlags::IN)], Some(&now)) == Ok(0)
    }
}

#[cfg(target_os = "linux")]
fn accept(listener: &Socket) -> io::Result<(Socket, socket2::SockAddr)> {
    let flags = rustix::net::SocketFlags::CLOEXEC | rustix::net::SocketFlags::NONBLOCK;
    listener.accept4(flags.bits().cast_signed())
}

#[cfg(not(target_os = "linux"))]
fn accept(listener: &Socket) -> io::Result<(Socket, socket2::SockAddr)> {
    let (socket, peer) = listener.accept()?;
    socket.set_nonblocking(true)?;
    Ok((socket, peer))
}
