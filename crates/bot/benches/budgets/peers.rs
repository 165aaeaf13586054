//! The other hosts of a large mesh, for one real bot. They cause the work that real bots would: they
//! answer its fast probes and digests, probe it, send it digests, and fetch rows from it. They use
//! `--tls shared`, take part in a calm mesh, and have no pulse.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock, Mutex, OnceLock};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use canary_core::{
    Cell, Config, Entry, Frame, Instance, JitterCode, LatencyCode, Line, Lines, Roster, RowEntry,
    State, Topic, Wall, limits,
};
use canary_net::Token;
use canary_net::tls::{PlainText, Set};
use rustls::{ClientConnection, StreamOwned};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio_rustls::TlsAcceptor;

use crate::support::own_address;
use crate::support::puppet::{self, Message, Puppet, fingerprint};

/// A fast probe as the previous release sends it.
const FAST_PROBE: &[u8] = include_bytes!("../../tests/released/messages/flight-request");
/// The bytes at the start and at the end that all fast probes have in common.
const FAST_PROBE_ENDS: (usize, usize) = (45, 14);
/// How old the rows of a peer that sends a digest are. So it fetches about as many as the bot does.
const BEHIND: Duration = Duration::from_millis(1500);

pub(crate) const MESH_TOKEN: &str = "the-token-of-the-mesh-in-this-benchmark";
static TLS: LazyLock<Set> =
    LazyLock::new(|| Set::shared(&[Token::new(MESH_TOKEN).unwrap()], PlainText::Refuse).unwrap());

/// The hosts, and what the bot knows of them.
pub(crate) struct Peers {
    /// In the order of their instances.
    pub(crate) puppets: Vec<Puppet>,
    /// The names of the mesh, with that of the bot.
    pub(crate) names: Vec<String>,
    pub(crate) publish_interval: Duration,
    begun: Instant,
    /// The instance of the bot, once it has sent a message.
    bot: OnceLock<u64>,
    /// The version of each row that the bot has received.
    given: Mutex<Vec<u64>>,
    is_lossy: AtomicBool,
}

impl Peers {
    pub(crate) fn start(count: usize, bot: &str) -> Arc<Self> {
        let (all, address) = (Arc::new(OnceLock::<Arc<Self>>::new()), own_address());
        let start = |number| {
            let all = Arc::clone(&all);
            Puppet::serving(&format!("host-{number:04}"), address, 1, move |stream, me, probe| {
                serve(stream, me, probe, Arc::clone(&all))
            })
        };
        let mut puppets: Vec<_> = (0..count).map(start).collect();
        puppets.sort_by_key(|puppet| puppet.instance);
        let names = puppets.iter().map(|puppet| puppet.name.clone());
        let mut names: Vec<_> = names.chain([bot.to_owned()]).collect();
        names.sort();
        let config = Config::default();
        let hosts = names.len() as f64;
        let all_rows = frame(&names, "", 1, false).0.len() as f64 * hosts;
        let seconds = (hosts / config.probe_rate_max)
            .max(all_rows / (config.gossip_rate_max as f64 * limits::ROW_RATE_SHARE));
        let publish_interval = config.publish_interval.max(Duration::from_secs_f64(seconds));
        let (begun, bot, given) = (Instant::now(), OnceLock::new(), Mutex::new(vec![0; count]));
        let peers =
            Self { puppets, names, publish_interval, begun, bot, given, is_lossy: false.into() };
        Arc::clone(all.get_or_init(|| Arc::new(peers)))
    }

    /// From now on, the rows report a loss between a quarter of the hosts and the others.
    pub(crate) fn lose_packets(&self) {
        self.is_lossy.store(true, Ordering::Relaxed);
    }

    /// The state of a host some time ago. The hosts publish their rows one after the other.
    fn line(&self, host: usize, ago: Duration) -> Line {
        let time = self.begun.elapsed().saturating_sub(ago);
        let turns = time.div_duration_f64(self.publish_interval);
        let version = (1.0 + turns + host as f64 / self.puppets.len() as f64) as u64;
        Line { version, heartbeat: 1 + time.as_millis() as u64 / 500, age: ago, ..Line::default() }
    }

    /// The hosts of a range of instances, the bot included.
    fn entries(&self, (low, high): (u64, u64), ago: Duration) -> Vec<Entry> {
        let hosts = self.puppets.iter().enumerate();
        let hosts = hosts.map(|(host, puppet)| (puppet.instance, self.line(host, ago)));
        let all = hosts.chain(self.bot.get().map(|bot| (*bot, Line::default())));
        let in_range = all.filter(|(instance, _)| (low..=high).contains(instance));
        let mut entries: Vec<_> =
            in_range.map(|(instance, line)| Entry { instance: Instance(instance), line }).collect();
        entries.sort_by_key(|entry| entry.instance);
        entries
    }

    /// The answer to a message of the bot: newer heartbeats, and the rows that it lacks.
    fn answer(&self, request: &[u8]) -> Message {
        let gossip = field(request, 1).unwrap_or_default();
        let number = |message, tag| Some(u64::from_le_bytes(field(message, tag)?.try_into().ok()?));
        self.bot.get_or_init(|| number(gossip, 1).unwrap());
        let Some(range) = field(gossip, 3) else { return Message::default() };
        let (low, high) = (number(range, 1).unwrap_or(0), number(range, 2).unwrap_or(0));
        let mut entries = self.entries((low, high), Duration::ZERO);
        entries.iter_mut().for_each(|entry| entry.line.version = 0);
        let mut answer = Message::default().bytes(12, &Lines::of_all(&entries).pack());
        let mut given = self.given.lock().unwrap();
        for (host, puppet) in self.puppets.iter().enumerate() {
            let version = self.line(host, Duration::ZERO).version;
            let fits = answer.0.len() < limits::EXCHANGE_CONTENT_BYTES_MAX;
            if (low..=high).contains(&puppet.instance) && given[host] < version && fits {
                given[host] = version;
                let row = Message::default().fixed(1, puppet.instance);
                let frame = frame(
                    &self.names,
                    &puppet.name,
                    version,
                    self.is_lossy.load(Ordering::Relaxed),
                );
                answer = answer.message(6, &row.message(2, &frame));
            }
        }
        answer
    }

    /// Sends the bot the probes and digests of a real mesh for some time. Each host probes it once
    /// in `pair_interval`.
    #[expect(clippy::disallowed_methods, reason = "probes and digests have a rhythm")]
    pub(crate) fn load(&self, bot: SocketAddr, pair_interval: Duration, lasting: Duration) {
        let config = Config::default();
        let rate = self.puppets.len() as f64 / pair_interval.as_secs_f64();
        let first = fastrand::usize(..self.puppets.len());
        let digests = config.gossip_fanout as f64 / config.gossip_interval.as_secs_f64();
        let every = |rate: f64, act: &dyn Fn(usize)| {
            let begun = Instant::now();
            for number in 0..(lasting.as_secs_f64() * rate) as usize {
                let due = begun + Duration::from_secs_f64(number as f64 / rate);
                std::thread::sleep(due.saturating_duration_since(Instant::now()));
                act(number);
            }
        };
        std::thread::scope(|scope| {
            scope
                .spawn(|| every(rate, &|number| probe(bot, (first + number) % self.puppets.len())));
            every(digests, &|number| self.send_digest(bot, number));
        });
    }

    /// Sends a digest of one half of the hosts.
    fn send_digest(&self, bot: SocketAddr, number: usize) {
        let range = [(0, u64::MAX / 2), (u64::MAX / 2 + 1, u64::MAX)][number % 2];
        let digest = Message::default()
            .message(3, &Message::default().fixed(1, range.0).fixed(2, range.1))
            .bytes(12, &Lines::of_all(&self.entries(range, BEHIND)).pack());
        gossip(&self.puppets[number % self.puppets.len()], bot, &digest);
    }
}

/// Opens a connection. Each host resumes a session of its own.
fn connect(bot: SocketAddr, host: usize) -> StreamOwned<ClientConnection, TcpStream> {
    let config = TLS.resuming("bot", host as u16).unwrap();
    let stream = TcpStream::connect(bot).unwrap();
    stream.set_nodelay(true).unwrap();
    StreamOwned::new(ClientConnection::new(config, bot.ip().into()).unwrap(), stream)
}

/// Whether the bot admits a host.
pub(crate) fn join(host: &Puppet, bot: SocketAddr) -> bool {
    if TcpStream::connect(bot).is_err() {
        return false;
    }
    let request = puppet::join_request(&host.node());
    let answer = puppet::call_over(connect(bot, u16::MAX.into()), "Join", &request);
    answer.is_ok_and(|(_, answer)| answer.starts_with(&[8, 1]))
}

pub(crate) fn gossip(from: &Puppet, bot: SocketAddr, more: &Message) {
    let mut gossip = Message::default().fixed(1, from.instance);
    gossip.0.extend(&more.0);
    let request = Message::default().message(1, &gossip);
    puppet::call_over(connect(bot, u16::MAX.into()), "Exchange", &request.0).unwrap();
}

fn probe(bot: SocketAddr, host: usize) {
    let mut stream = connect(bot, host);
    stream.write_all(FAST_PROBE).unwrap();
    assert!(stream.read(&mut [0; 512]).unwrap() > 0, "the bot did not answer a probe");
}

/// A row of a host, with latencies as in a data centre.
fn frame(names: &[String], source: &str, version: u64, is_lossy: bool) -> Message {
    let mut rng =
        fastrand::Rng::with_seed(version << 32 | canary_core::stable_hash(source.bytes()) >> 32);
    let ticks_max = 8 * (names.len() as u32 / 50).max(3);
    let border = names[names.len() / 4].as_str();
    let cell = |name: &String| {
        let total = Duration::from_micros(rng.u64(400..900));
        let state = State::Ok {
            total: LatencyCode::encode(total),
            request: Some(LatencyCode::encode(total / 2)),
            jitter: Some(JitterCode::encode(total / 10)),
        };
        let crosses = (source < border) != (name.as_str() < border);
        let retransmissions = u8::from(is_lossy && crosses && rng.bool());
        let cell =
            Cell { state, retransmissions, age_ticks: rng.u32(..ticks_max), ..Cell::default() };
        if name == source { Cell::default() } else { cell }
    };
    let cells: Vec<_> = names.iter().map(cell).collect();
    let unix_ms = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as u64;
    let frame = Frame::new(version, Roster::new([]).id(), Wall::from_unix_millis(unix_ms), &cells);
    let frame = frame.with_entry(RowEntry::new(Topic::Calm, vec![0, 1]).unwrap());
    let roster = fingerprint(names).to_le_bytes();
    let head = Message::default().varint(1, version).bytes(2, &roster).varint(3, unix_ms);
    frame.with_slower(Some(&[])).sections().fold(head, |frame, (kind, packed)| {
        frame.message(5, &Message::default().varint(1, kind.into()).bytes(2, &packed))
    })
}

/// The bytes of the first field of a message with this number, unless it is a varint.
fn field(mut message: &[u8], number: u64) -> Option<&[u8]> {
    let varint = |bytes: &mut &[u8]| {
        let (read, rest) = bytes.split_at(bytes.iter().position(|byte| *byte < 0x80)? + 1);
        *bytes = rest;
        Some(read.iter().rev().fold(0, |value, byte| value << 7 | u64::from(byte & 0x7f)))
    };
    loop {
        let tag = varint(&mut message)?;
        let length = match tag & 7 {
            0 => varint(&mut message).map(|_| 0)?,
            1 => 8,
            _ => varint(&mut message)? as usize,
        };
        let (value, rest) = message.split_at_checked(length)?;
        if tag >> 3 == number {
            return Some(value);
        }
        message = rest;
    }
}

/// Answers a fast probe as a bot does, and all else by HTTP/2.
async fn serve(
    stream: tokio::net::TcpStream,
    me: Message,
    probe: Message,
    all: Arc<OnceLock<Arc<Peers>>>,
) {
    let (start, end) = FAST_PROBE_ENDS;
    let _ = stream.set_nodelay(true);
    let acceptor = TlsAcceptor::from(TLS.mesh.clone().unwrap());
    let Ok(mut stream) = acceptor.accept(stream).await.map(BufReader::new) else { return };
    if !stream.fill_buf().await.is_ok_and(|read| read.starts_with(&FAST_PROBE[..start])) {
        let gossip = move |request: &[u8]| all.wait().answer(request);
        return puppet::answer(stream, me, probe, gossip).await;
    }
    let mut request = Vec::new();
    while !request.ends_with(&FAST_PROBE[FAST_PROBE.len() - end..]) {
        if stream.read_buf(&mut request).await.unwrap_or(0) == 0 {
            return;
        }
    }
    let frame = |kind: u8, flags: u8, stream: u8, payload: &[u8]| {
        [&[0, 0, payload.len() as u8, kind, flags, 0, 0, 0, stream], payload].concat()
    };
    let answer = [
        frame(4, 0, 0, b"\xf0\xcc\0\0\0\0\xf0\xcb\0\0\0\x01"),
        frame(4, 1, 0, b""),
        frame(1, 4, 1, b"\x88\x0f\x10\x10application/grpc"),
        frame(0, 0, 1, &[&[0, 0, 0, 0, probe.0.len() as u8], &*probe.0].concat()),
        frame(1, 5, 1, b"\0\x0bgrpc-status\x010"),
    ];
    let _ = stream.write_all(&answer.concat()).await;
}
