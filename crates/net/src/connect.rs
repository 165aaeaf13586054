//! Connects to a server that has several addresses.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::timeout;

/// Most addresses of a name that are tried, and the time limit for each.
pub const ADDRESSES_MAX: usize = 64;
const ADDRESS_TIMEOUT: Duration = Duration::from_secs(3);
/// The head start of an address before the next one (RFC 8305 section 5).
const HEAD_START_MAX: Duration = Duration::from_millis(250);

/// Connects to the first address that answers. The attempts overlap, and all begin within the time
/// limit of one, so that dead addresses do not hide a working one.
///
/// # Errors
///
/// That of the attempt that ended last.
pub async fn connect_first(addresses: &[SocketAddr]) -> io::Result<TcpStream> {
    let addresses = &addresses[..addresses.len().min(ADDRESSES_MAX)];
    let head_start = HEAD_START_MAX.min(ADDRESS_TIMEOUT / addresses.len().max(1) as u32);
    let mut untried = addresses.iter().copied();
    let mut attempts = JoinSet::new();
    let mut problem = io::Error::other("the name has no address");
    loop {
        if let Some(address) = untried.next() {
            attempts.spawn(timeout(ADDRESS_TIMEOUT, TcpStream::connect(address)));
        }
        let Ok(ended) = timeout(head_start, attempts.join_next()).await else { continue };
        let Some(ended) = ended else { return Err(problem) };
        match ended? {
            Ok(Ok(stream)) => return Ok(stream),
            Ok(Err(error)) => problem = error,
            Err(_) => problem = io::ErrorKind::TimedOut.into(),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use tokio::net::{TcpListener, TcpSocket};

    use super::*;

    #[tokio::test]
    async fn many_addresses_that_drop_packets_do_not_hide_the_last_one() {
        // A listener whose queue is full drops further handshakes.
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let full = socket.listen(0).unwrap();
        let _queued = TcpStream::connect(full.local_addr().unwrap()).await.unwrap();
        let working = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut addresses = vec![full.local_addr().unwrap(); 12];
        addresses.push(working.local_addr().unwrap());
        let connected = timeout(ADDRESS_TIMEOUT * 4, connect_first(&addresses)).await.unwrap();
        assert_eq!(connected.unwrap().peer_addr().ok(), working.local_addr().ok());
    }
}
