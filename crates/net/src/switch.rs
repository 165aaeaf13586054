//! Lets several meshes share one listening socket.
//!
//! A connection for an additional mesh begins with a [`Preamble`]. The switch removes it, and passes the
//! connection to the lane of that mesh. All other connections go to the main lane unchanged.

use std::collections::BTreeMap;
use std::io::{self, Read as _};
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::time::Duration;

use tokio::io::AsyncReadExt as _;
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use crate::Guard;
use crate::arrival::timestamp_arrivals;
use crate::listener::{Door, Listener};
use crate::quota::Quota;
use crate::shortcut::acknowledge_with_answers;

/// Neither TLS nor HTTP nor the pulse begins with this byte.
const MARK: u8 = 0;
/// Most connections that wait in a lane.
const LANE_MAX: usize = 1024;
/// Most connections that have sent nothing yet, in all and of one address, and their time limit.
const SILENT_MAX: usize = 256;
const SILENT_PER_ADDRESS_MAX: usize = 64;
const SILENT_TIME: Duration = Duration::from_secs(10);
/// The pause if no file descriptor is free.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// The first bytes of each connection to an additional mesh.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Preamble([u8; Self::BYTES]);

impl Preamble {
    /// Its length.
    pub const BYTES: usize = 8;

    /// The preamble for a name. It is part of the protocol.
    pub fn new(name: &str) -> Self {
        let mut bytes = canary_core::stable_hash(name.bytes()).to_be_bytes();
        bytes[0] = MARK;
        Self(bytes)
    }

    /// The bytes to send.
    pub fn bytes(&self) -> &[u8] {
        &self.0
    }
}

/// Distributes the connections of a listener.
#[derive(Debug)]
pub struct Switch {
    listener: TcpListener,
    lanes: Lanes,
}

/// The lane of each preamble. `None` is the main lane.
#[derive(Debug, Default)]
struct Lanes(BTreeMap<Option<Preamble>, mpsc::Sender<(TcpStream, SocketAddr)>>);

impl Switch {
    /// A switch without lanes.
    pub fn new(listener: TcpListener) -> Self {
        Self { listener, lanes: Lanes::default() }
    }

    /// Opens the lane for a preamble, or the main lane.
    pub fn lane(&mut self, preamble: Option<Preamble>) -> Door {
        let (sender, receiver) = mpsc::channel(LANE_MAX);
        self.lanes.0.insert(preamble, sender);
        Door::Lane(receiver)
    }

    /// Accepts connections. It returns only if the runtime cannot wait for them.
    pub async fn run(self, guard: Guard) -> io::Result<()> {
        timestamp_arrivals(&self.listener);
        if guard.tls.get().mesh.is_none() {
            acknowledge_with_answers(&self.listener);
        }
        let mut listener = Listener::new(self.listener.into())?;
        let (lanes, mut silent) = (Arc::new(self.lanes), JoinSet::new());
        let quota = Quota::new(SILENT_MAX, SILENT_PER_ADDRESS_MAX, guard.proxies);
        loop {
            let accepted = tokio::select! {
                Some(_) = silent.join_next() => continue,
                accepted = listener.accept() => accepted,
            };
            let Ok((stream, peer)) = accepted else {
                tokio::time::sleep(ACCEPT_PAUSE).await;
                continue;
            };
            if let Some(preamble) = read_at_once(&stream) {
                lanes.pass(preamble, stream, peer);
                continue;
            }
            // The main lane has limits of its own, and counts what it refuses.
            let Ok(permit) = quota.take(peer.ip()) else {
                lanes.pass(None, stream, peer);
                continue;
            };
            let lanes = Arc::clone(&lanes);
            silent.spawn(async move {
                let _permit = permit;
                if let Ok(Ok((preamble, stream))) =
                    tokio::time::timeout(SILENT_TIME, read_later(stream)).await
                {
                    lanes.pass(preamble, stream, peer);
                }
            });
        }
    }
}

impl Lanes {
    /// Closes the connection if there is no such lane, or if it is full.
    fn pass(&self, preamble: Option<Preamble>, stream: TcpStream, peer: SocketAddr) {
        if let Some(lane) = self.0.get(&preamble) {
            let _ = lane.try_send((stream, peer));
        }
    }
}

/// The lane of a connection. `None` if too little has arrived.
#[expect(clippy::option_option, reason = "the inner value is the key of a lane")]
fn read_at_once(mut stream: &TcpStream) -> Option<Option<Preamble>> {
    let mut bytes = [MARK; Preamble::BYTES];
    let arrived = stream.peek(&mut bytes).ok()?;
    if arrived == 0 || bytes[0] != MARK {
        return Some(None);
    }
    let is_whole = arrived == bytes.len() && stream.read_exact(&mut bytes).is_ok();
    is_whole.then_some(Some(Preamble(bytes)))
}

async fn read_later(stream: TcpStream) -> io::Result<(Option<Preamble>, TcpStream)> {
    let mut stream = tokio::net::TcpStream::from_std(stream)?;
    let mut bytes = [MARK; Preamble::BYTES];
    if stream.peek(&mut bytes).await? == 0 || bytes[0] != MARK {
        return Ok((None, stream.into_std()?));
    }
    stream.read_exact(&mut bytes).await?;
    Ok((Some(Preamble(bytes)), stream.into_std()?))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use tokio::io::AsyncWriteExt as _;

    use super::*;

    #[tokio::test]
    async fn each_connection_reaches_its_lane_without_the_preamble() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let (mut switch, storage) = (Switch::new(listener), Preamble::new("storage"));
        let mut lanes = [None, Some(storage)].map(|of| Listener::new(switch.lane(of)).unwrap());
        let _running = tokio::spawn(switch.run(Guard::default()));
        // It says nothing, and must not hold up the others.
        let _silent = tokio::net::TcpStream::connect(address).await.unwrap();
        let mut unknown = tokio::net::TcpStream::connect(address).await.unwrap();
        unknown.write_all(Preamble::new("other").bytes()).await.unwrap();
        assert_eq!(unknown.read(&mut [0]).await.unwrap_or(0), 0, "it is closed");
        for (lane, first) in lanes.iter_mut().zip([&[][..], storage.bytes()]) {
            let mut client = tokio::net::TcpStream::connect(address).await.unwrap();
            for byte in first.iter().chain(b"hello") {
                client.write_all(&[*byte]).await.unwrap();
                tokio::task::yield_now().await;
            }
            client.shutdown().await.unwrap();
            let (stream, _) = lane.accept().await.unwrap();
            let mut text = String::new();
            let mut stream = tokio::net::TcpStream::from_std(stream).unwrap();
            stream.read_to_string(&mut text).await.unwrap();
            assert_eq!(text, "hello");
        }
    }

    #[test]
    fn the_preamble_of_a_network_never_changes() {
        assert_eq!(Preamble::new("storage").bytes(), [0, 246, 5, 79, 39, 89, 224, 230]);
    }
}
