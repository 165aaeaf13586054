//! One real bot, while simulated nodes join and leave so fast that they fill its limits in minutes.

use std::collections::VecDeque;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpStream};
use std::time::{Duration, Instant};

use canary_net::Token;
use canary_net::tls::{PlainText, Set};
use rustls::{ClientConnection, StreamOwned};
use tokio::net::TcpListener;
use tokio::runtime::Runtime;
use tokio::task::JoinHandle;
use tokio_rustls::TlsAcceptor;

use crate::support::puppet::{self, Message};
use crate::support::{Plan, eventually, plans, secs, wait};
use crate::{MESH_TOKEN, check, megabytes, start};

/// The first half of a run must fill the history, which takes about 13,000 nodes. Otherwise its
/// limited growth looks like a leak.
pub(crate) const NODES: u32 = 40_000;
/// A bot remembers every node that left for a minute, so its memory also grows with this rate.
const JOIN_EVERY: Duration = Duration::from_millis(20);
/// So many nodes are present. Each lives for some snapshots of the bot.
const PRESENT: usize = 100;
/// The memory is read in so many parts of the run.
const PARTS: u32 = 10;

pub(crate) fn run(nodes: u32) -> bool {
    println!("one bot while {nodes} nodes come and go");
    let bot = start(Plan { seeds: Vec::new(), ..plans(1).remove(0) });
    eventually!(secs(20), || TcpStream::connect(bot.plan.mesh()).is_ok());
    let fleet = Fleet {
        runtime: Runtime::new().unwrap(),
        tls: Set::shared(&[Token::new(MESH_TOKEN).unwrap()], PlainText::Refuse).unwrap(),
        bot: bot.plan.mesh(),
    };
    let mut present = VecDeque::new();
    let mut resident = Vec::new();
    for number in 1..=nodes {
        let next = Instant::now() + JOIN_EVERY;
        present.push_back(fleet.join(number));
        if present.len() > PRESENT {
            fleet.leave(&present.pop_front().unwrap());
        }
        if number % (nodes / PARTS) == 0 {
            let (all, private) = (megabytes(&bot, "VmRSS"), megabytes(&bot, "RssAnon"));
            let left = bot.metric("canary_mesh_members", "left");
            let series = bot.series("canary_history_bytes");
            let history: f64 = series.into_iter().map(|(_, bytes)| bytes / 1e6).sum();
            println!(
                "         {number} nodes: {all:.1} MB, {private:.1} private, {history:.1} of history, \
                 {left} remembered"
            );
            resident.push(all);
        }
        wait(next.saturating_duration_since(Instant::now()), || false);
    }
    // Some tables are emptied at their limits, so the highest figures count.
    let (earlier, later) = resident.split_at(resident.len() / 2);
    let [earlier, later] = [earlier, later].map(|all| all.iter().copied().fold(0.0, f64::max));
    check("resident MB", earlier.max(later), 60.0)
        & check("the second half against the first", later / earlier, 1.02)
}

struct Fleet {
    runtime: Runtime,
    tls: Set,
    bot: SocketAddr,
}

struct Node {
    number: u32,
    record: Message,
    server: JoinHandle<()>,
}

impl Fleet {
    /// Starts a node with a new name, address and TLS session.
    fn join(&self, number: u32) -> Node {
        let address = IpAddr::from(Ipv4Addr::from(0x7ffe_0000 + number));
        let listener = self.runtime.block_on(TcpListener::bind((address, 0))).unwrap();
        let name = format!("ip-10-{}-{}.compute.internal", number / 250, number % 250);
        let target = listener.local_addr().unwrap().to_string();
        let record = puppet::node(&name, &target, 1, instance(number));
        let probe = Message::default().bytes(1, name.as_bytes()).varint(2, 1);
        let probe = probe.fixed(3, instance(number));
        let acceptor = TlsAcceptor::from(self.tls.mesh.clone().unwrap());
        let server = self.runtime.spawn(serve(listener, acceptor, record.clone(), probe));
        let request = puppet::join_request(&record);
        eventually!(secs(60), || self.call(number, "Join", &request).starts_with(&[8, 1]));
        Node { number, record, server }
    }

    fn leave(&self, Node { number, record, server }: &Node) {
        let goodbye = puppet::heard(record, 2, 0).varint(4, 1);
        let gossip = Message::default().fixed(1, instance(*number)).message(5, &goodbye);
        self.call(*number, "Exchange", &Message::default().message(1, &gossip).0);
        server.abort();
        self.tls.forget_session(&number.to_string(), 0);
    }

    fn call(&self, number: u32, method: &str, request: &[u8]) -> Vec<u8> {
        let config = self.tls.resuming(&number.to_string(), 0).unwrap();
        let session = ClientConnection::new(config, self.bot.ip().into()).unwrap();
        let stream = TcpStream::connect(self.bot).unwrap();
        stream.set_nodelay(true).unwrap();
        let answer = puppet::call_over(StreamOwned::new(session, stream), method, request);
        answer.map(|(_, answer)| answer).unwrap_or_default()
    }
}

fn instance(number: u32) -> u64 {
    fastrand::Rng::with_seed(number.into()).u64(1..)
}

/// Answers the calls of the bot. The connections end with this task.
async fn serve(listener: TcpListener, acceptor: TlsAcceptor, record: Message, probe: Message) {
    let mut connections = tokio::task::JoinSet::new();
    while let Ok((stream, _)) = listener.accept().await {
        let _ = stream.set_nodelay(true);
        let (accepting, record, probe) = (acceptor.accept(stream), record.clone(), probe.clone());
        connections.spawn(async move {
            let Ok(stream) = accepting.await else { return };
            puppet::answer(stream, record, probe, |_| Message::default()).await;
        });
    }
}
