//! How the bot of an additional network connects.

use std::io;
use std::net::{IpAddr, SocketAddr};

use canary_net::Preamble;
use socket2::{SockRef, Socket};
use tokio::net::TcpStream;

/// The address of this host in a network, and the preamble that selects the bot of that network.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Via {
    pub(crate) source: IpAddr,
    /// `None` for a connection that sends nothing.
    pub(crate) preamble: Option<Preamble>,
}

impl Via {
    /// Lets a socket send from the source address. For the port 0, the kernel chooses one.
    pub(crate) fn bind(self, socket: &Socket, port: u16) -> io::Result<()> {
        // Connections to different peers can then have the same port.
        #[cfg(target_os = "linux")]
        let _ = nix::sys::socket::setsockopt(
            socket,
            nix::sys::socket::sockopt::IpBindAddressNoPort,
            &true,
        );
        match socket.bind(&SocketAddr::new(self.source, port).into()) {
            // The host has lost its address.
            Err(error) if error.raw_os_error() == Some(libc::EADDRNOTAVAIL) => {
                Err(io::Error::from_raw_os_error(libc::ENETUNREACH))
            }
            result => result,
        }
    }

    /// Writes the preamble. It leaves in one packet with the data that follows.
    pub(crate) fn introduce(self, stream: &TcpStream) -> io::Result<()> {
        let Some(preamble) = self.preamble else { return Ok(()) };
        #[cfg(target_os = "linux")]
        let flags = libc::MSG_MORE | libc::MSG_NOSIGNAL;
        #[cfg(not(target_os = "linux"))]
        let flags = 0;
        SockRef::from(stream).send_with_flags(preamble.bytes(), flags).map(drop)
    }
}
