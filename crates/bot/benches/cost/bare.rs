//! Bare TCP exchanges between processes: the physical limit for the cost of a measurement.
//!
//! Each process connects to every other one at the interval at which a bot would measure it, sends
//! 40 bytes, reads 64 bytes and closes the connection. There are several [`Kind`]s of such programs.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::{Child, Command, Stdio, id};
use std::time::{Duration, Instant};

use canary_net::Token;
use canary_net::tls::{PlainText, Set};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio_rustls::{TlsAcceptor, TlsConnector};

use super::{BOTS, cpu_of};

/// The argument of a process that exchanges bytes with others.
pub(crate) const ARGUMENT: &str = "bare-exchanges";
pub(crate) const MESH_TOKEN: &str = "the-token-of-the-mesh-in-this-benchmark";
const INTERVAL: Duration = Duration::from_secs(3);
const REQUEST: [u8; 40] = [1; 40];
const RESPONSE: [u8; 64] = [2; 64];

/// How a program waits for its sockets.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Kind {
    /// In an event loop, with a task for each connection. A program that measures many hosts has to
    /// work like this, because one that does not answer must not delay the others.
    EventLoop,
    /// In its system calls, for one connection at a time. Nothing can be cheaper.
    Blocking,
    /// In an event loop, with the TLS settings of `--tls shared` and resumed sessions.
    Tls,
}

/// As many running processes as there are bots.
pub(crate) struct Mesh(Vec<Peer>);

impl Mesh {
    pub(crate) fn start(kind: Kind) -> Self {
        let peers: Vec<_> = (0..BOTS).map(|_| Peer::start(kind)).collect();
        for peer in &peers {
            let others = peers.iter().map(|other| other.port.as_str());
            let others: Vec<_> = others.filter(|port| *port != peer.port).collect();
            writeln!(peer.child.stdin.as_ref().unwrap(), "{}", others.join(" ")).unwrap();
        }
        Self(peers)
    }

    /// Returns a function that computes the seconds of CPU for one exchange since now, both ends
    /// included.
    pub(crate) fn meter(&self) -> impl Fn() -> f64 {
        let cpu = || self.0.iter().map(|peer| cpu_of(peer.child.id())).sum::<f64>();
        let (before, begun) = (cpu(), Instant::now());
        move || {
            let rounds = begun.elapsed().div_duration_f64(INTERVAL);
            (cpu() - before) / (rounds * (BOTS * (BOTS - 1)) as f64)
        }
    }
}

struct Peer {
    child: Child,
    port: String,
}

impl Peer {
    fn start(kind: Kind) -> Self {
        let mut child = Command::new(std::env::current_exe().unwrap())
            .args([ARGUMENT, &format!("{kind:?}")])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut port = String::new();
        BufReader::new(child.stdout.take().unwrap()).read_line(&mut port).unwrap();
        Self { child, port: port.trim().to_owned() }
    }
}

impl Drop for Peer {
    fn drop(&mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }
}

/// The work of one process: it prints its port, reads those of the others, and runs until it is
/// killed.
pub(crate) fn exchange() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    println!("{}", listener.local_addr().unwrap().port());
    let mut ports = String::new();
    std::io::stdin().read_line(&mut ports).unwrap();
    let ports: Vec<u16> = ports.split_whitespace().map(|port| port.parse().unwrap()).collect();
    let pause = INTERVAL / u32::try_from(ports.len()).unwrap();
    // The processes start together, but must not wake up together.
    let first = Instant::now() + pause.mul_f64(fastrand::Rng::with_seed(id().into()).f64());
    let times = std::iter::successors(Some(first), move |due| Some(*due + pause));
    let turns = times.zip(ports.into_iter().cycle());
    if std::env::args().any(|argument| argument == format!("{:?}", Kind::Blocking)) {
        return blocking(listener, turns);
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    if std::env::args().any(|argument| argument == format!("{:?}", Kind::Tls)) {
        return runtime.block_on(with_tls(listener, turns));
    }
    runtime.block_on(event_loop(listener, turns));
}

// All kinds ignore failed exchanges: the processes are killed one after the other.

#[expect(clippy::disallowed_methods, reason = "the exchanges have a rhythm, as probes do")]
fn blocking(listener: TcpListener, turns: impl Iterator<Item = (Instant, u16)>) {
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            let (mut stream, mut request) = (stream.unwrap(), REQUEST);
            let _ = stream.read_exact(&mut request).and_then(|()| stream.write_all(&RESPONSE));
        }
    });
    for (due, port) in turns {
        std::thread::sleep(due.saturating_duration_since(Instant::now()));
        let _ = TcpStream::connect(("127.0.0.1", port)).and_then(|mut stream| {
            stream.write_all(&REQUEST)?;
            stream.read_exact(&mut [0; RESPONSE.len()])
        });
    }
}

async fn event_loop(listener: TcpListener, turns: impl Iterator<Item = (Instant, u16)>) {
    listener.set_nonblocking(true).unwrap();
    let listener = tokio::net::TcpListener::from_std(listener).unwrap();
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            tokio::spawn(async move {
                stream.read_exact(&mut [0; REQUEST.len()]).await?;
                stream.write_all(&RESPONSE).await
            });
        }
    });
    for (due, port) in turns {
        tokio::time::sleep_until(due.into()).await;
        tokio::spawn(async move {
            let mut stream = tokio::net::TcpStream::connect(("127.0.0.1", port)).await?;
            stream.write_all(&REQUEST).await?;
            stream.read_exact(&mut [0; RESPONSE.len()]).await
        });
    }
}

async fn with_tls(listener: TcpListener, turns: impl Iterator<Item = (Instant, u16)>) {
    let set = Set::shared(&[Token::new(MESH_TOKEN).unwrap()], PlainText::Refuse).unwrap();
    let acceptor = TlsAcceptor::from(set.mesh.clone().unwrap());
    listener.set_nonblocking(true).unwrap();
    let listener = tokio::net::TcpListener::from_std(listener).unwrap();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let accepting = stream.set_nodelay(true).map(|()| acceptor.accept(stream));
            tokio::spawn(async move {
                let mut stream = accepting?.await?;
                stream.read_exact(&mut [0; REQUEST.len()]).await?;
                stream.write_all(&RESPONSE).await
            });
        }
    });
    for (due, port) in turns {
        tokio::time::sleep_until(due.into()).await;
        let connector = TlsConnector::from(set.resuming("127.0.0.1", port).unwrap());
        tokio::spawn(async move {
            let stream = tokio::net::TcpStream::connect(("127.0.0.1", port)).await?;
            stream.set_nodelay(true)?;
            let mut stream = connector.connect("127.0.0.1".try_into().unwrap(), stream).await?;
            stream.write_all(&REQUEST).await?;
            stream.read_exact(&mut [0; RESPONSE.len()]).await
        });
    }
}
