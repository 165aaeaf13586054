//! One question to one name server (RFC 1035). The resolver of the system does not tell which server
//! answered.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use tokio::net::UdpSocket;

/// How often the question is sent, and how long each time waits for an answer. One packet may be
/// lost.
const ATTEMPTS: usize = 3;
const TIMEOUT: Duration = Duration::from_secs(1);
/// The longest answer without extensions (RFC 1035 section 2.3.4).
const ANSWER_BYTES_MAX: usize = 512;

/// The type of a question.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Record {
    A = 1,
    Soa = 6,
    Aaaa = 28,
}

/// The answer of a name server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct DnsAnswer {
    /// The response code: 0 no error, 2 the server failed, 3 there is no such name.
    pub(super) code: u8,
    /// Whether there are records, in this answer or in a longer one.
    pub(super) has_records: bool,
}

impl DnsAnswer {
    /// The server could not find out the answer.
    pub(super) const SERVER_FAILED: u8 = 2;
    /// It does not support the question, or does not serve this host.
    const NOT_IMPLEMENTED: u8 = 4;
    const REFUSED: u8 = 5;

    /// Whether it shows nothing about the name. The system then asks its next name server.
    pub(super) fn is_unknown(self) -> bool {
        matches!(self.code, Self::SERVER_FAILED | Self::NOT_IMPLEMENTED | Self::REFUSED)
    }
}

/// The bytes of a question. `None` if the name is no domain name.
fn question(id: u16, name: &str, record: Record) -> Option<Vec<u8>> {
    // The question asks the server to ask others, and there is one question.
    let mut packet = [&id.to_be_bytes()[..], &[1, 0, 0, 1, 0, 0, 0, 0, 0, 0]].concat();
    let labels = name.strip_suffix('.').unwrap_or(name).split('.').filter(|_| name != ".");
    for label in labels {
        let len = u8::try_from(label.len()).ok().filter(|len| (1..64).contains(len))?;
        packet.push(len);
        packet.extend(label.bytes());
    }
    packet.push(0);
    packet.extend([0, record as u8, 0, 1]);
    // The name has at most 255 bytes.
    (packet.len() <= 12 + 255 + 4).then_some(packet)
}

/// Whether a text is a domain name.
pub(super) fn is_name(text: &str) -> bool {
    let is_plain = |c: u8| c.is_ascii_alphanumeric() || b"-_.".contains(&c);
    text != "." && text.bytes().all(is_plain) && question(0, text, Record::A).is_some()
}

/// Reads an answer. `None` if it belongs to another question.
fn answer(question: &[u8], packet: &[u8]) -> Option<DnsAnswer> {
    let (head, rest) = packet.split_at_checked(12)?;
    let (is_answer, is_cut) = (head[2] & 0x80 != 0, head[2] & 2 != 0);
    // Servers may change the case of the name. An error may come without the question.
    let is_same = rest.len() < question.len() - 12
        || rest[..question.len() - 12].eq_ignore_ascii_case(&question[12..]);
    let count = u16::from_be_bytes([head[6], head[7]]);
    (is_answer && head[..2] == question[..2] && is_same)
        .then_some(DnsAnswer { code: head[3] & 0xf, has_records: count > 0 || is_cut })
}

/// Sends a question to a name server, and returns its answer.
pub(super) async fn ask(server: SocketAddr, name: &str, record: Record) -> io::Result<DnsAnswer> {
    let any = match server {
        SocketAddr::V4(_) => SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0)),
        SocketAddr::V6(_) => SocketAddr::from((Ipv6Addr::UNSPECIFIED, 0)),
    };
    // The port is random, and so is the number, so that no other host can forge the answer easily.
    let id = getrandom::u32().map_err(io::Error::other)? as u16;
    let question = question(id, name, record)
        .ok_or_else(|| io::Error::new(io::ErrorKind::InvalidInput, "no domain name"))?;
    let socket = UdpSocket::bind(any).await?;
    socket.connect(server).await?;
    let mut packet = [0; ANSWER_BYTES_MAX];
    for _ in 0..ATTEMPTS {
        socket.send(&question).await?;
        let answered = async {
            loop {
                let len = socket.recv(&mut packet).await?;
                if let Some(answer) = answer(&question, &packet[..len]) {
                    return Ok(answer);
                }
            }
        };
        if let Ok(answered) = tokio::time::timeout(TIMEOUT, answered).await {
            return answered;
        }
    }
    Err(io::ErrorKind::TimedOut.into())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn a_question_has_the_form_of_rfc_1035() {
        let packet = question(0x1234, "db.example.", Record::Aaaa).unwrap();
        assert_eq!(packet[..12], [0x12, 0x34, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0]);
        assert_eq!(packet[12..], *b"\x02db\x07example\x00\x00\x1c\x00\x01");
        assert_eq!(question(0, ".", Record::Soa).unwrap()[12..], [0, 0, 6, 0, 1]);
        for name in ["", "a..b", ".a", &"a".repeat(64), &"abc.".repeat(64)] {
            assert!(!is_name(name), "{name:?}");
        }
        for name in [".", "a b", "süd.example", "a:53"] {
            assert!(!is_name(name), "{name:?}");
        }
        assert!(is_name("_http._tcp.db-1.example"));
    }

    #[test]
    fn only_the_answer_to_the_question_is_read() {
        let asked = question(7, "db.example", Record::A).unwrap();
        let mut packet = asked.clone();
        assert_eq!(answer(&asked, &packet), None, "it is a question");
        (packet[2], packet[3], packet[7]) = (0x81, 0x83, 0);
        assert_eq!(answer(&asked, &packet), Some(DnsAnswer { code: 3, has_records: false }));
        (packet[3], packet[7]) = (0x80, 2);
        assert_eq!(answer(&asked, &packet), Some(DnsAnswer { code: 0, has_records: true }));
        // A long answer is cut, and another server fails without repeating the question.
        (packet[2], packet[7]) = (0x83, 0);
        assert!(answer(&asked, &packet).unwrap().has_records);
        assert_eq!(answer(&asked, &[0, 7, 0x80, 2, 0, 0, 0, 0, 0, 0, 0, 0]).unwrap().code, 2);
        for (code, is_unknown) in [(0, false), (2, true), (3, false), (4, true), (5, true)] {
            assert_eq!(DnsAnswer { code, has_records: false }.is_unknown(), is_unknown, "{code}");
        }
        packet[14] ^= 1;
        assert_eq!(answer(&asked, &packet), None, "another name");
        assert_eq!(answer(&asked, &[0, 8, 0x80, 2, 0, 0, 0, 0, 0, 0, 0, 0]), None);
        assert_eq!(answer(&asked, &[0, 7]), None);
    }
}
