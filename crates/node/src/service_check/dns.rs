//! Asks the name servers of this host as its resolver does (resolv.conf(5)). The resolver of the
//! system does not tell which server answered.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::{Duration, Instant};

use canary_core::check_path::{Measurement, Phase};
use canary_core::{CheckReport, Failure};
use futures_util::future::select_ok;
use futures_util::stream::FuturesOrdered;
use futures_util::{StreamExt as _, TryFutureExt as _};
use simple_dns::{CLASS, Name, Packet, PacketFlag, Question, RCODE, TYPE, header_buffer};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpStream, UdpSocket};
use tokio::time::{timeout, timeout_at};

use super::address_policy::{Purpose, allow};
use super::host::ResolverConfig;
use super::problem::{MeasureError, until, works};
use crate::connect::by_turns;

/// A question is sent again after this time, and at most this often. One packet may be lost.
const REPEAT: Duration = Duration::from_secs(1);
const ATTEMPTS: u8 = 3;
/// After the answer to a repeat, those to earlier questions may take so long.
const LATE_ANSWER_MAX: Duration = Duration::from_secs(2);
/// The longest answer by UDP that is read. Some servers exceed the 512 bytes of RFC 1035.
const ANSWER_BYTES_MAX: usize = 4096;
/// For this long, all hosts ask their name servers for the same new name. So a shared cache passes on
/// one question in this time, and not one for each host.
const NAME_MILLIS: u64 = 10_000;
/// The domain of that name on a host without a search domain (RFC 2606). Caches answer names without
/// a dot and those under `.test` or `.invalid` by themselves.
const SPARE_DOMAIN: &str = "example.com";

/// The answer of a name server about a name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Answer {
    /// There is a record of the type in question, perhaps behind an alias.
    Found,
    /// The name exists, but has no such record.
    Empty,
    NoName,
    /// The server could not find out.
    Failed,
    /// The server does not serve this host or this name.
    Refused,
    /// The answer does not fit into a packet.
    Truncated,
}

/// The first answer to a question or to its repeats.
#[derive(Clone, Debug)]
pub(super) struct Reply {
    pub(super) answer: Answer,
    pub(super) packet: Vec<u8>,
    server: SocketAddr,
    at: Instant,
    /// How many questions were sent before the first one that got an answer.
    lost: u8,
}

impl Reply {
    /// Its time cannot be divided between the network and the server.
    pub(super) fn report(&self, begun: Instant, measurement: &mut Measurement) -> CheckReport {
        let took = self.at - begun;
        measurement.address = Some(self.server.ip());
        measurement.phases.add(Phase::Answer, took);
        measurement.lost = self.lost;
        works(Some(took))
    }
}

/// What to ask for. Without a type, that's an address of either family.
#[derive(Clone, Copy)]
pub(super) struct Query<'a> {
    pub(super) name: &'a str,
    pub(super) kind: Option<TYPE>,
    pub(super) config: &'a ResolverConfig,
}

impl Query<'_> {
    /// The caller has applied the address policy.
    async fn send(self, server: SocketAddr) -> Result<Reply, MeasureError> {
        match ask(server, self.name, self.kind.unwrap_or(TYPE::A), self.config).await? {
            Reply { answer: Answer::Empty, lost, .. } if self.kind.is_none() => {
                let reply = ask(server, self.name, TYPE::AAAA, self.config).await?;
                Ok(Reply { lost: reply.lost.max(lost), ..reply })
            }
            reply => Ok(reply),
        }
    }

    /// Asks a DNS server that this host itself uses.
    async fn send_to_own(self, server: SocketAddr) -> Result<Reply, MeasureError> {
        let servers: Vec<_> = self.config.servers.iter().map(SocketAddr::ip).collect();
        allow(server, Purpose::Dns { servers: &servers })?;
        self.send(server).await
    }

    /// Asks the first addresses of one server at once. There must be at least one.
    pub(super) async fn first_reply(self, addresses: &[SocketAddr]) -> Result<Reply, MeasureError> {
        let asking = by_turns(addresses).into_iter().take(2).map(|of| Box::pin(self.send(of)));
        select_ok(asking).await.map(|(reply, _)| reply)
    }
}

/// Whether a name server resolves names. It is asked for one that no cache has.
pub(super) async fn serves(
    server: SocketAddr,
    config: &ResolverConfig,
    measurement: &mut Measurement,
) -> Result<CheckReport, MeasureError> {
    measurement.address = Some(server.ip());
    measurement.phases.failed = Some(Phase::Answer);
    let number = canary_net::clock::wall().unix_millis() / NAME_MILLIS;
    let name = format!("canary-bot-{number}.{}", config.domain.as_deref().unwrap_or(SPARE_DOMAIN));
    let begun = Instant::now();
    let query = Query { name: &name, kind: Some(TYPE::A), config };
    Ok(query.send_to_own(server).await?.report(begun, measurement))
}

/// The response that a program would get. The first server that knows an answer decides. All are
/// asked at once, so that the check takes no longer than one of them.
pub(super) async fn resolve(
    query: Query<'_>,
    measurement: &mut Measurement,
) -> Result<(Reply, CheckReport), MeasureError> {
    measurement.phases.failed = Some(Phase::Answer);
    let begun = Instant::now();
    let mut answers = FuturesOrdered::new();
    for server in &query.config.servers {
        answers.push_back(query.send_to_own(*server));
    }
    let mut problem = MeasureError::NotTried;
    while let Some(answer) = answers.next().await {
        match answer {
            Ok(reply) if matches!(problem, MeasureError::NotTried) => {
                let report = reply.report(begun, measurement);
                return Ok((reply, report));
            }
            // The wait for an earlier server is a fault of that one, and no slow answer.
            Ok(reply) => return Ok((reply, works(Some(begun.elapsed())))),
            Err(error) => problem = error,
        }
    }
    Err(problem)
}

/// Whether one server gives an address for a name.
pub(super) async fn knows(
    server: SocketAddr,
    name: &str,
    config: &ResolverConfig,
) -> Result<CheckReport, MeasureError> {
    let begun = Instant::now();
    match (Query { name, kind: None, config }).send_to_own(server).await? {
        Reply { answer: Answer::Found, at, .. } => Ok(works(Some(at - begun))),
        _ => Err(MeasureError::Failed(Failure::Dns)),
    }
}

/// Asks one server. An error is an answer after which the system asks its next server.
async fn ask(
    server: SocketAddr,
    name: &str,
    kind: TYPE,
    config: &ResolverConfig,
) -> Result<Reply, MeasureError> {
    // The port is random, and so is the number, so that no other host can forge the answer easily.
    let id = getrandom::u32().map_err(|_| MeasureError::NotTried)? as u16;
    // A repeated question has a number of its own, so that a late answer does not look like a loss.
    let questions: Vec<_> = (0..ATTEMPTS)
        .map(|attempt| question(id.wrapping_add(attempt.into()), name, kind))
        .collect();
    let deadline = Instant::now() + config.timeout();
    let asking = async {
        if !config.uses_tcp {
            let reply = by_udp(server, &questions, deadline).await?;
            if reply.answer != Answer::Truncated {
                return Ok(reply);
            }
        }
        by_tcp(server, &questions[0]).await
    };
    let reply = until(deadline, asking.map_err(|error| MeasureError::of_connect(&error))).await?;
    match reply.answer {
        Answer::Failed | Answer::Truncated => Err(MeasureError::Failed(Failure::Dns)),
        Answer::Refused => Err(MeasureError::Explained(
            Failure::Protocol,
            format!("{} refused the query", server.ip()),
        )),
        _ => Ok(reply),
    }
}

fn question(id: u16, name: &str, kind: TYPE) -> Packet<'_> {
    let mut packet = Packet::new_query(id);
    packet.set_flags(PacketFlag::RECURSION_DESIRED);
    let name = Name::new_unchecked(name);
    packet.questions.push(Question::new(name, kind.into(), CLASS::IN.into(), false));
    packet
}

/// Reads an answer. `None` if it belongs to another question.
fn answer(question: &Packet<'_>, bytes: &[u8]) -> Option<Answer> {
    let has = |flag| header_buffer::has_flags(bytes, flag).unwrap_or(false);
    if header_buffer::id(bytes).ok()? != question.id() || !has(PacketFlag::RESPONSE) {
        return None;
    }
    // Such a packet may end in the middle of a record.
    if has(PacketFlag::TRUNCATION) {
        return Some(Answer::Truncated);
    }
    let Ok(packet) = Packet::parse(bytes) else { return Some(Answer::Failed) };
    let asked = question.questions.first()?;
    // Servers may change the case of the name. An error may come without the question.
    let is_same = |other: &Question<'_>| {
        other.qtype == asked.qtype
            && other.qname.to_string().eq_ignore_ascii_case(&asked.qname.to_string())
    };
    let is_found =
        packet.answers.iter().any(|record| asked.qtype == record.rdata.type_code().into());
    let knows = has(PacketFlag::AUTHORITATIVE_ANSWER) || has(PacketFlag::RECURSION_AVAILABLE);
    packet.questions.iter().all(is_same).then_some(match packet.rcode() {
        RCODE::NoError if is_found => Answer::Found,
        RCODE::NoError if knows || !packet.answers.is_empty() => Answer::Empty,
        RCODE::NameError => Answer::NoName,
        RCODE::NoError | RCODE::Refused | RCODE::NotImplemented => Answer::Refused,
        _ => Answer::Failed,
    })
}

pub(super) async fn udp_to(server: SocketAddr) -> io::Result<UdpSocket> {
    let any = match server {
        SocketAddr::V4(_) => SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0)),
        SocketAddr::V6(_) => SocketAddr::from((Ipv6Addr::UNSPECIFIED, 0)),
    };
    let socket = UdpSocket::bind(any).await?;
    socket.connect(server).await?;
    Ok(socket)
}

async fn by_udp(
    server: SocketAddr,
    questions: &[Packet<'_>],
    deadline: Instant,
) -> io::Result<Reply> {
    let socket = udp_to(server).await?;
    for (attempt, question) in (1..).zip(questions) {
        socket.send(&question.build_bytes_vec().map_err(io::Error::other)?).await?;
        let wait = if attempt < ATTEMPTS { REPEAT } else { Duration::MAX };
        let Ok(reply) = timeout(wait, receive(&socket, questions)).await else { continue };
        let mut reply = reply?;
        // Unbound answers the latest question first. The wait leaves time for a second one by TCP.
        let end = reply.at + LATE_ANSWER_MAX.min((deadline - reply.at) / 2);
        while reply.lost > 0
            && let Ok(Ok(late)) = timeout_at(end.into(), receive(&socket, questions)).await
        {
            reply.lost = reply.lost.min(late.lost);
        }
        return Ok(reply);
    }
    Err(io::ErrorKind::TimedOut.into())
}

/// Waits for an answer to any of the questions.
async fn receive(socket: &UdpSocket, questions: &[Packet<'_>]) -> io::Result<Reply> {
    let mut packet = vec![0; ANSWER_BYTES_MAX];
    loop {
        let (len, server) = socket.recv_from(&mut packet).await?;
        for (lost, question) in (0..).zip(questions) {
            if let Some(answer) = answer(question, &packet[..len]) {
                packet.truncate(len);
                return Ok(Reply { answer, packet, server, at: Instant::now(), lost });
            }
        }
    }
}

async fn by_tcp(server: SocketAddr, question: &Packet<'_>) -> io::Result<Reply> {
    let bytes = question.build_bytes_vec().map_err(io::Error::other)?;
    let mut stream = TcpStream::connect(server).await?;
    stream.write_all(&[&(bytes.len() as u16).to_be_bytes(), &bytes[..]].concat()).await?;
    let mut packet = vec![0; stream.read_u16().await?.into()];
    stream.read_exact(&mut packet).await?;
    let answer = answer(question, &packet).unwrap_or(Answer::Failed);
    Ok(Reply { answer, packet, server, at: Instant::now(), lost: 0 })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    const A: &[u8] = b"\xc0\x0c\0\x01\0\x01\0\0\0\x05\0\x04\x0a\0\0\x01";
    const ALIAS: &[u8] = b"\xc0\x0c\0\x05\0\x01\0\0\0\x05\0\x05\x03old\0";

    /// The answer to a question, with the flags and the code of RFC 1035 section 4.1.1.
    fn reply(question: &[u8], flags: u16, records: &[&[u8]]) -> Vec<u8> {
        let counts = [0, 1, 0, records.len() as u8, 0, 0, 0, 0];
        [&question[..2], &flags.to_be_bytes(), &counts, &question[12..], &records.concat()].concat()
    }

    #[tokio::test]
    async fn a_question_is_only_lost_if_its_answer_never_comes() {
        for (order, lost) in [(&[1, 0][..], 0), (&[0], 0), (&[1], 1)] {
            let server = UdpSocket::bind("127.0.0.1:0").await.unwrap();
            let questions = [7, 8, 9].map(|id| question(id, "db.example", TYPE::A));
            let serving = async {
                server.recv_from(&mut [0; 64]).await.unwrap();
                let (_, client) = server.recv_from(&mut [0; 64]).await.unwrap();
                for number in order {
                    let question: &Packet<'_> = &questions[*number];
                    let answer = reply(&question.build_bytes_vec().unwrap(), 0x8180, &[A]);
                    server.send_to(&answer, client).await.unwrap();
                }
            };
            let asking =
                by_udp(server.local_addr().unwrap(), &questions, Instant::now() + REPEAT * 10);
            let (reply, ()) = futures_util::future::join(asking, serving).await;
            assert_eq!(reply.unwrap().lost, lost, "{order:?}");
        }
    }

    #[test]
    fn an_answer_is_read_as_the_resolver_of_the_system_reads_it() {
        let mut question = Packet::new_query(7);
        let name = Name::new_unchecked("db.example.");
        question.questions.push(Question::new(name, TYPE::A.into(), CLASS::IN.into(), false));
        let bytes = question.build_bytes_vec().unwrap();
        assert_eq!(bytes[12..], *b"\x02db\x07example\0\0\x01\0\x01");
        for (flags, records, expected) in [
            (0x8180, &[A][..], Some(Answer::Found)),
            (0x8180, &[ALIAS, A], Some(Answer::Found)),
            (0x8180, &[ALIAS], Some(Answer::Empty)),
            (0x8180, &[], Some(Answer::Empty)),
            (0x8400, &[], Some(Answer::Empty)),
            (0x8183, &[ALIAS], Some(Answer::NoName)),
            (0x8182, &[], Some(Answer::Failed)),
            (0x8184, &[], Some(Answer::Refused)),
            (0x8185, &[], Some(Answer::Refused)),
            // The server has no authority, and does not ask others.
            (0x8100, &[], Some(Answer::Refused)),
            (0x8380, &[&A[..5]], Some(Answer::Truncated)),
            (0x8180, &[&A[..5]], Some(Answer::Failed)),
            (0x0100, &[], None),
        ] {
            assert_eq!(answer(&question, &reply(&bytes, flags, records)), expected, "{flags:x}");
        }
        let changed = |at: usize, bit: u8| {
            let mut packet = reply(&bytes, 0x8180, &[A]);
            packet[at] ^= bit;
            answer(&question, &packet)
        };
        assert_eq!(
            [changed(1, 1), changed(13, 1), changed(13, 32)],
            [None, None, Some(Answer::Found)]
        );
        let bare = [0, 7, 0x80, 2, 0, 0, 0, 0, 0, 0, 0, 0];
        assert_eq!(answer(&question, &bare), Some(Answer::Failed));
        let whole = reply(&bytes, 0x8180, &[ALIAS, A]);
        assert!(
            (0..whole.len()).all(|end| answer(&question, &whole[..end]) != Some(Answer::Found))
        );
    }
}
