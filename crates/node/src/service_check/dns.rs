//! Asks the name servers of this host as its resolver does (resolv.conf(5)). The resolver of the
//! system does not tell which server answered.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::{Duration, Instant};

use canary_core::check_path::PathReport;
use canary_core::{CheckReport, Failure};
use futures_util::StreamExt as _;
use futures_util::stream::FuturesOrdered;
use simple_dns::{CLASS, Name, Packet, PacketFlag, Question, RCODE, TYPE, header_buffer};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpStream, UdpSocket};

use super::address_policy::{Purpose, allow};
use super::host::ResolverConfig;
use super::problem::{MeasureError, works};

/// A question is sent again after this time, and at most this often. One packet may be lost.
const REPEAT: Duration = Duration::from_secs(1);
const ATTEMPTS: u8 = 3;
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
enum Answer {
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

/// An answer, and how many questions were sent before the one that it belongs to.
#[derive(Clone, Copy, Debug)]
struct Reply {
    answer: Answer,
    lost: u8,
}

impl Reply {
    /// Its time cannot be divided between the network and the server.
    fn report(self, begun: Instant) -> CheckReport {
        let took = begun.elapsed();
        let answer = (self.lost == 0).then_some(took);
        CheckReport {
            path: PathReport { round_trip: None, answer, lost: self.lost },
            ..works(Some(took))
        }
    }

    /// The same for a name that must have an address.
    fn found(self, begun: Instant) -> Result<CheckReport, MeasureError> {
        let is_found = self.answer == Answer::Found;
        is_found.then(|| self.report(begun)).ok_or(MeasureError::Failed(Failure::Dns))
    }
}

/// Whether a name server resolves names. It is asked for one that no cache has.
pub(super) async fn serves(
    server: SocketAddr,
    config: &ResolverConfig,
) -> Result<CheckReport, MeasureError> {
    let number = canary_net::clock::wall().unix_millis() / NAME_MILLIS;
    let name = format!("canary-bot-{number}.{}", config.domain.as_deref().unwrap_or(SPARE_DOMAIN));
    let begun = Instant::now();
    Ok(ask(server, &name, TYPE::A, config).await?.report(begun))
}

/// Whether a program gets an address for a name. The first server that knows an answer decides. All
/// are asked at once, so that the check takes no longer than one of them.
pub(super) async fn resolves(
    name: &str,
    config: &ResolverConfig,
) -> Result<CheckReport, MeasureError> {
    let begun = Instant::now();
    let mut answers = FuturesOrdered::new();
    for server in &config.servers {
        answers.push_back(look_up(*server, name, config));
    }
    let mut problem = MeasureError::NotTried;
    while let Some(answer) = answers.next().await {
        match answer {
            Ok(reply) if matches!(problem, MeasureError::NotTried) => return reply.found(begun),
            // The wait for an earlier server is a fault of that one, and no slow answer.
            Ok(reply) => {
                return Ok(CheckReport { path: PathReport::default(), ..reply.found(begun)? });
            }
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
    look_up(server, name, config).await?.found(begun)
}

async fn look_up(
    server: SocketAddr,
    name: &str,
    config: &ResolverConfig,
) -> Result<Reply, MeasureError> {
    match ask(server, name, TYPE::A, config).await? {
        Reply { answer: Answer::Empty, .. } => ask(server, name, TYPE::AAAA, config).await,
        reply => Ok(reply),
    }
}

/// Asks one server. An error is an answer after which the system asks its next server.
async fn ask(
    server: SocketAddr,
    name: &str,
    kind: TYPE,
    config: &ResolverConfig,
) -> Result<Reply, MeasureError> {
    let servers: Vec<_> = config.servers.iter().map(SocketAddr::ip).collect();
    allow(server, Purpose::Dns { servers: &servers })?;
    // The port is random, and so is the number, so that no other host can forge the answer easily.
    let id = getrandom::u32().map_err(|_| MeasureError::NotTried)? as u16;
    // A repeated question has a number of its own, so that a late answer does not look like a loss.
    let questions: Vec<_> = (0..ATTEMPTS)
        .map(|attempt| question(id.wrapping_add(attempt.into()), name, kind))
        .collect();
    let asking = async {
        if !config.uses_tcp {
            let reply = by_udp(server, &questions).await?;
            if reply.answer != Answer::Truncated {
                return Ok(reply);
            }
        }
        by_tcp(server, &questions[0]).await
    };
    let reply = tokio::time::timeout(config.timeout(), asking).await;
    let reply = reply.map_err(|_| MeasureError::Failed(Failure::Timeout))?;
    let reply = reply.map_err(|error| MeasureError::of_connect(&error))?;
    match reply.answer {
        Answer::Failed | Answer::Truncated => Err(MeasureError::Failed(Failure::Dns)),
        Answer::Refused => Err(MeasureError::Explained(
            Failure::Protocol,
            format!("{} refuses the question", server.ip()),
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

async fn by_udp(server: SocketAddr, questions: &[Packet<'_>]) -> io::Result<Reply> {
    let any = match server {
        SocketAddr::V4(_) => SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0)),
        SocketAddr::V6(_) => SocketAddr::from((Ipv6Addr::UNSPECIFIED, 0)),
    };
    let socket = UdpSocket::bind(any).await?;
    socket.connect(server).await?;
    let mut packet = vec![0; ANSWER_BYTES_MAX];
    for (attempt, question) in (1..).zip(questions) {
        socket.send(&question.build_bytes_vec().map_err(io::Error::other)?).await?;
        let answered = async {
            loop {
                let len = socket.recv(&mut packet).await?;
                for (lost, question) in (0..).zip(questions) {
                    if let Some(answer) = answer(question, &packet[..len]) {
                        return Ok(Reply { answer, lost });
                    }
                }
            }
        };
        let wait = if attempt < ATTEMPTS { REPEAT } else { Duration::MAX };
        if let Ok(answered) = tokio::time::timeout(wait, answered).await {
            return answered;
        }
    }
    Err(io::ErrorKind::TimedOut.into())
}

async fn by_tcp(server: SocketAddr, question: &Packet<'_>) -> io::Result<Reply> {
    let bytes = question.build_bytes_vec().map_err(io::Error::other)?;
    let mut stream = TcpStream::connect(server).await?;
    stream.write_all(&[&(bytes.len() as u16).to_be_bytes(), &bytes[..]].concat()).await?;
    let mut packet = vec![0; stream.read_u16().await?.into()];
    stream.read_exact(&mut packet).await?;
    Ok(Reply { answer: answer(question, &packet).unwrap_or(Answer::Failed), lost: 0 })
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
