//! Finds the key with which a bot on this host allows a test alert.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs as _, UdpSocket};
use std::path::Path;

use canary_api::TestKey;
use canary_net::origin::Origin;
use canary_queries::json::{NewAlertTest, Setup};

use super::Client;

/// Far more than a key needs.
const FILE_BYTES_MAX: u64 = 1024;

impl Client {
    /// The key of the bot that sent `setup`, if this user can read it.
    ///
    /// The server names the file, so it must not be able to choose what we send, or to get the key of
    /// another bot. It has to be on this host, and the file has to be the key for its port.
    pub fn test_key(&self, setup: &Setup) -> Option<NewAlertTest> {
        let path = Path::new(setup.test_key_file.as_ref()?);
        let endpoint = self.endpoints.get(*self.chosen.get()?).filter(|of| of.gets_token)?;
        let origin: Origin = endpoint.url.parse().ok()?;
        let addresses = match endpoint.address {
            Some(address) => vec![address],
            None => (origin.host(), origin.port()).to_socket_addrs().ok()?.collect(),
        };
        let is_here = addresses.into_iter().all(|address| is_own(address).unwrap_or(false));
        if !is_here || !path.ends_with(TestKey::file_name(origin.port())) {
            return None;
        }
        let key = canary_net::files::read(path, FILE_BYTES_MAX).ok()?;
        Some(NewAlertTest { key: String::from_utf8(key).ok()? })
    }
}

/// The kernel sends to an address of this host from that same address.
fn is_own(address: SocketAddr) -> io::Result<bool> {
    if address.ip().to_canonical().is_loopback() {
        return Ok(true);
    }
    let socket = match address {
        SocketAddr::V4(_) => UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))?,
        SocketAddr::V6(_) => UdpSocket::bind((Ipv6Addr::UNSPECIFIED, 0))?,
    };
    socket.connect(address)?;
    Ok(socket.local_addr()?.ip() == address.ip())
}
