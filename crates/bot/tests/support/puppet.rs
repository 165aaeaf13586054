//! A test client for the mesh protocol that uses no code of this project. It can send any message,
//! whether it is true or not.

use std::io::{self, Read, Write};
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use bytes::Bytes;
use tokio::runtime::Handle;

/// Builds a protobuf message.
#[derive(Clone, Debug, Default)]
pub struct Message(pub Vec<u8>);

impl Message {
    pub fn raw_varint(mut self, mut value: u64) -> Self {
        while value >= 0x80 {
            self.0.push(value as u8 | 0x80);
            value >>= 7;
        }
        self.0.push(value as u8);
        self
    }

    pub fn varint(self, field: u64, value: u64) -> Self {
        self.raw_varint(field << 3).raw_varint(value)
    }

    pub fn fixed(self, field: u64, value: u64) -> Self {
        let mut message = self.raw_varint(field << 3 | 1);
        message.0.extend(value.to_le_bytes());
        message
    }

    pub fn bytes(self, field: u64, value: &[u8]) -> Self {
        let mut message = self.raw_varint(field << 3 | 2).raw_varint(value.len() as u64);
        message.0.extend(value);
        message
    }

    pub fn message(self, field: u64, value: &Self) -> Self {
        self.bytes(field, &value.0)
    }
}

/// The record of a node, as the node itself sends it.
pub fn node(name: &str, target: &str, incarnation: u64, instance: u64) -> Message {
    Message::default()
        .bytes(1, name.as_bytes())
        .bytes(2, target.as_bytes())
        .varint(4, incarnation)
        .fixed(5, instance)
}

/// A member with its heartbeat, as in gossip.
pub fn heard(node: &Message, heartbeat: u64, age_ms: u64) -> Message {
    Message::default().message(1, node).varint(2, heartbeat).varint(3, age_ms)
}

/// The bytes of one entry of a digest.
pub fn entry(instance: u64, version: u64, heartbeat: u64, age: u64) -> Vec<u8> {
    let rest = Message::default().raw_varint(version).raw_varint(heartbeat).raw_varint(age << 1);
    [&instance.to_le_bytes()[..], &rest.0].concat()
}

/// The fingerprint of a roster: FNV-1a in 128 bits over the names, each followed by 0xff.
pub fn fingerprint(names: &[String]) -> u128 {
    let bytes = names.iter().flat_map(|name| name.bytes().chain([0xff]));
    bytes.fold(0x6c62_272e_07bb_0142_62b8_2175_6295_c58d, |hash, byte| {
        (hash ^ u128::from(byte)).wrapping_mul(0x0000_0000_0100_0000_0000_0000_0000_013b)
    })
}

/// Encodes a roster. The names must be sorted.
pub fn packed_roster(names: &[String]) -> Vec<u8> {
    let mut message = Message::default().raw_varint(names.len() as u64);
    for name in names {
        message = message.raw_varint(name.len() as u64);
        message.0.extend(name.bytes());
    }
    message.0
}

/// A frame with these packed cells.
pub fn frame(version: u64, roster: &[u8], unix_ms: u64, cells: &[u8]) -> Message {
    let section = Message::default().varint(1, 5).bytes(2, cells);
    Message::default().varint(1, version).bytes(2, roster).varint(3, unix_ms).message(5, &section)
}

fn packed_runs(runs: &[(u8, usize)]) -> Vec<u8> {
    let run = |packed: Message, (tag, count): &(u8, usize)| {
        packed.raw_varint(u64::from(*tag)).raw_varint(*count as u64)
    };
    runs.iter().fold(Message::default().raw_varint(runs.len() as u64), run).0
}

/// Packed cells without results.
pub fn unknown(cells: usize) -> Vec<u8> {
    [packed_runs(&[(0, cells)]), vec![0; 14]].concat()
}

/// Packed cells of connections that were just refused.
pub fn refused(cells: usize) -> Vec<u8> {
    let head =
        [packed_runs(&[(3, cells)]), vec![0, 0, 8, 0, 8, 0, 8, 0, 0, 0, 0, 0, 0, 0]].concat();
    [head, vec![0; 3 * cells]].concat()
}

/// Gossip with complete rows of these puppets over a roster. Every pair has a success of about 0.5
/// ms that is one second old. The latencies differ in every version.
pub fn rows_of(puppets: &[Puppet], names: &[String], version: u64, unix_ms: u64) -> Message {
    let roster = fingerprint(names).to_le_bytes();
    let row = |puppet: &Puppet| {
        let own = names.iter().take_while(|name| **name != puppet.name).count();
        let runs = [(1, own), (0, 1), (1, names.len().saturating_sub(own + 1))];
        let runs: Vec<_> = runs.into_iter().filter(|(_, count)| *count > 0).collect();
        let mut cells = packed_runs(&runs);
        // The columns of the packed cells, with the bits of each value: skipped places (0), age
        // (8), loss (8), retransmissions (8), total (16), total minus request (16), and jitter (8).
        cells.extend([0, 0, 8, 0, 8, 0, 8, 0, 16, 0, 16, 0, 8, 0]);
        for _ in 1..names.len() {
            cells.extend([8, 0, 0, version as u8, 0x1e, 0x80, 0, 90]);
        }
        Message::default()
            .fixed(1, puppet.instance)
            .message(2, &frame(version, &roster, unix_ms, &cells))
    };
    puppets.iter().fold(Message::default(), |gossip, puppet| gossip.message(6, &row(puppet)))
}

/// The message of a request to join with the record of a node.
pub fn join_request(node: &Message) -> Vec<u8> {
    Message::default().message(1, node).0
}

/// A call of the Connect protocol over HTTP/1.1. `connection` is `close` or `keep-alive`.
pub fn post(method: &str, connection: &str, body: &[u8]) -> Vec<u8> {
    let head = format!(
        "POST /{method} HTTP/1.1\r\nHost: bot\r\nContent-Type: application/proto\r\n\
 Connect-Protocol-Version: 1\r\nConnection: {connection}\r\nContent-Length: {}\r\n\r\n",
        body.len()
    );
    [head.as_bytes(), body].concat()
}

/// A message with the prefix of gRPC.
pub fn grpc_frame(body: &[u8]) -> Bytes {
    [&[0][..], &u32::try_from(body.len()).unwrap().to_be_bytes(), body].concat().into()
}

/// Calls a method with this message. Returns the status and the body of the response.
pub fn call(address: SocketAddr, method: &str, body: &[u8]) -> io::Result<(u16, Vec<u8>)> {
    let stream = TcpStream::connect_timeout(&address, Duration::from_secs(2))?;
    stream.set_read_timeout(Some(Duration::from_secs(8)))?;
    stream.set_write_timeout(Some(Duration::from_secs(8)))?;
    call_over(stream, method, body)
}

/// The same on a connection that is open.
pub fn call_over(
    mut stream: impl Read + Write,
    method: &str,
    body: &[u8],
) -> io::Result<(u16, Vec<u8>)> {
    // A server that refuses a request may close the connection before it has received the whole
    // body.
    let _ = stream.write_all(&post(&format!("mesh.v2.MeshService/{method}"), "close", body));
    let mut answer = Vec::new();
    let read = stream.read_to_end(&mut answer);
    let end = answer.windows(4).position(|window| window == b"\r\n\r\n");
    let Some(end) = end else {
        return Err(read.err().unwrap_or_else(|| io::ErrorKind::UnexpectedEof.into()));
    };
    let head = String::from_utf8_lossy(&answer[..end]).into_owned();
    let status = super::status_of(&head)?;
    let body = &answer[end + 4..];
    let chunked = head.to_lowercase().contains("transfer-encoding: chunked");
    Ok((status, if chunked { unchunk(body) } else { body.to_vec() }))
}

/// Decodes a chunked body (RFC 9112 section 7.1).
fn unchunk(mut body: &[u8]) -> Vec<u8> {
    let mut whole = Vec::new();
    while let Some(end) = body.windows(2).position(|window| window == b"\r\n") {
        let size = std::str::from_utf8(&body[..end])
            .ok()
            .and_then(|size| usize::from_str_radix(size, 16).ok())
            .unwrap_or_default();
        let Some(chunk) = body.get(end + 2..end + 2 + size).filter(|_| size > 0) else { break };
        whole.extend(chunk);
        body = body.get(end + 4 + size..).unwrap_or_default();
    }
    whole
}

/// The runtime of all puppets. It has one thread.
static RUNTIME: LazyLock<Handle> = LazyLock::new(|| {
    let runtime = super::runtime();
    let handle = runtime.handle().clone();
    std::thread::spawn(move || runtime.block_on(std::future::pending::<()>()));
    handle
});

/// A server that answers as the node that it claims to be.
pub struct Puppet {
    pub name: String,
    pub target: SocketAddr,
    pub incarnation: u64,
    pub instance: u64,
    /// The number of accepted connections.
    pub dials: Arc<AtomicU64>,
}

impl Puppet {
    pub fn start(name: &str, address: IpAddr, incarnation: u64) -> Self {
        Self::serving(name, address, incarnation, |stream, me, probe| {
            answer(stream, me, probe, |_| Message::default())
        })
    }

    /// A puppet whose connections `serve` handles. It gets the puppet's record, and its answer to
    /// probes.
    pub fn serving<F: Future<Output = ()> + Send + 'static>(
        name: &str,
        address: IpAddr,
        incarnation: u64,
        serve: impl Fn(tokio::net::TcpStream, Message, Message) -> F + Send + 'static,
    ) -> Self {
        let listener = std::net::TcpListener::bind((address, 0)).unwrap();
        listener.set_nonblocking(true).unwrap();
        let target = listener.local_addr().unwrap();
        let seed = u64::from(target.port()) << 32 | u64::from(std::process::id());
        let instance = fastrand::Rng::with_seed(seed).u64(1..);
        let dials = Arc::new(AtomicU64::new(0));
        let me = node(name, &target.to_string(), incarnation, instance);
        let probe =
            Message::default().bytes(1, name.as_bytes()).varint(2, incarnation).fixed(3, instance);
        let counted = Arc::clone(&dials);
        RUNTIME.spawn(async move {
            let listener = tokio::net::TcpListener::from_std(listener).unwrap();
            while let Ok((stream, _)) = listener.accept().await {
                counted.fetch_add(1, Ordering::Relaxed);
                tokio::spawn(serve(stream, me.clone(), probe.clone()));
            }
        });
        Self { name: name.to_owned(), target, incarnation, instance, dials }
    }

    pub fn node(&self) -> Message {
        node(&self.name, &self.target.to_string(), self.incarnation, self.instance)
    }

    /// Sends a join request. Returns the number of the result.
    pub fn join(&self, bot: SocketAddr) -> Option<u8> {
        let (status, answer) = call(bot, "Join", &join_request(&self.node())).ok()?;
        (status == 200 && answer.first() == Some(&8)).then(|| answer[1])
    }

    /// Sends gossip with these fields and the sender's instance.
    pub fn gossip(&self, bot: SocketAddr, more: &Message) -> io::Result<(u16, Vec<u8>)> {
        let mut gossip = Message::default().fixed(1, self.instance);
        gossip.0.extend(&more.0);
        call(bot, "Exchange", &Message::default().message(1, &gossip).0)
    }
}

/// Answers the calls of a connection. `gossip` returns the answer to the message of an exchange.
pub async fn answer(
    stream: impl tokio::io::AsyncRead + tokio::io::AsyncWrite + Unpin,
    me: Message,
    probe: Message,
    gossip: impl Fn(&[u8]) -> Message + Clone + Send + 'static,
) {
    let Ok(mut connection) = h2::server::handshake(stream).await else { return };
    while let Some(Ok((request, respond))) = connection.accept().await {
        let (me, probe, gossip) = (me.clone(), probe.clone(), gossip.clone());
        tokio::spawn(async move {
            let (head, mut body) = request.into_parts();
            let mut received = Vec::new();
            while let Some(Ok(part)) = body.data().await {
                let _ = body.flow_control().release_capacity(part.len());
                received.extend(part);
            }
            let answer = match head.uri.path().rsplit('/').next() {
                Some("Probe") => probe,
                Some("Identify") => me,
                Some("Exchange") => {
                    Message::default().message(1, &gossip(received.get(5..).unwrap_or_default()))
                }
                _ => Message::default().varint(1, 3),
            };
            send_answer(respond, &answer.0);
        });
    }
}

fn send_answer(mut respond: h2::server::SendResponse<Bytes>, body: &[u8]) {
    let head =
        http::Response::builder().header("content-type", "application/grpc").body(()).unwrap();
    let mut trailers = http::HeaderMap::new();
    trailers.insert("grpc-status", "0".parse().unwrap());
    if let Ok(mut send) = respond.send_response(head, false) {
        let _ = send.send_data(grpc_frame(body), false);
        let _ = send.send_trailers(trailers);
    }
}
