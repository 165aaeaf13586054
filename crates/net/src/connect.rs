//! Connects to a server that has several addresses.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::net::TcpStream;

/// Most addresses of a name that are tried, and the time limit for each.
pub const ADDRESSES_MAX: usize = 8;
const ADDRESS_TIMEOUT: Duration = Duration::from_secs(3);

/// Tries the addresses one after the other, each with a time limit, so that an unreachable address
/// does not hide a working one.
///
/// # Errors
///
/// That of the last address.
pub async fn connect_first(addresses: &[SocketAddr]) -> io::Result<TcpStream> {
    let mut problem = io::Error::other("the name has no address");
    for address in addresses.iter().take(ADDRESSES_MAX) {
        match tokio::time::timeout(ADDRESS_TIMEOUT, TcpStream::connect(address)).await {
            Ok(Ok(stream)) => return Ok(stream),
            Ok(Err(error)) => problem = error,
            Err(_) => problem = io::ErrorKind::TimedOut.into(),
        }
    }
    Err(problem)
}
