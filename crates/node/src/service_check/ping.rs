//! Measures a device that answers only ping. It uses the datagram socket for ICMP, which needs no
//! privileges, but must be allowed by `net.ipv4.ping_group_range`.

use std::collections::VecDeque;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use canary_core::ping_loss::PingLoss;
use canary_core::{CheckReport, Failure, Target};
use futures_util::future::join_all;
use socket2::{Domain, Protocol, Socket, Type};
use tokio::net::UdpSocket;
use tokio::time::{Instant, timeout_at};

use super::problem::{MeasureError, works};
use crate::connect::by_turns;

/// The requests of one measurement, and the pause between them.
const REQUESTS: u16 = 10;
const PAUSE: Duration = Duration::from_millis(100);
/// How long the answer to the last request may take.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
/// The same for each of the two requests that only ask whether a device is there.
const QUICK_TIMEOUT: Duration = Duration::from_millis(500);
/// If the first address of a name is silent, so many others are asked.
const OTHER_ADDRESSES_MAX: usize = 7;
/// The bytes of data that the program `ping` sends.
const USUAL_BYTES: u16 = 56;
const HEADER_BYTES: usize = 8;
/// The time over which loss is counted.
const LOSS_WINDOW: Duration = Duration::from_secs(120);
/// A device fails if it loses one in so many packets, over at least so many measurements. It is the
/// share from which failing connections between bots are critical.
const LOSS_ONE_IN: u32 = 5;
const LOSS_MEASUREMENTS: usize = 5;

/// A check of a device by ping.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Ping {
    /// Its port has no meaning.
    pub(super) target: Target,
    /// The bytes of data in each request, which must not be fragmented.
    pub(super) size: Option<u16>,
}

/// The recent measurements of one device, the latest last.
#[derive(Clone, Debug, Default)]
pub(super) struct Losses(VecDeque<(Instant, PingLoss)>);

impl Losses {
    fn add(&mut self, loss: PingLoss) {
        self.0.retain(|(at, _)| at.elapsed() < LOSS_WINDOW);
        self.0.push_back((Instant::now(), loss));
    }

    pub(super) fn total(&self) -> PingLoss {
        self.0.iter().map(|(_, loss)| *loss).sum()
    }

    /// The recent loss, if it is high and goes on. An outage is no loss of a device that answers.
    fn lasting(&self) -> Option<PingLoss> {
        let answered = self.0.iter().rev().map(|(_, loss)| *loss).filter(|of| of.lost < of.sent);
        let recent: Vec<_> = answered.take(LOSS_MEASUREMENTS).collect();
        let goes_on = recent.len() == LOSS_MEASUREMENTS && recent[0].lost > 0;
        let total: PingLoss = recent.into_iter().sum();
        (goes_on && total.lost * LOSS_ONE_IN >= total.sent).then_some(total)
    }
}

impl Ping {
    /// Measures the device at its first address, or else at another one that answers.
    pub(super) async fn measure(
        &self,
        addresses: &[SocketAddr],
        losses: &mut Losses,
    ) -> Result<CheckReport, MeasureError> {
        let addresses = by_turns(addresses);
        let (&first, others) = addresses.split_first().ok_or(MeasureError::NotTried)?;
        let mut address = first;
        let mut times = exchange(first, self.size, REQUESTS, ANSWER_TIMEOUT).await;
        if !times.as_ref().is_ok_and(|times| !times.is_empty())
            && let Some(other) = answering(others).await
        {
            address = other;
            times = exchange(other, self.size, REQUESTS, ANSWER_TIMEOUT).await;
        }
        let sent = u32::from(REQUESTS);
        if !matches!(times, Err(PingError::Forbidden)) {
            let answered = times.as_ref().map_or(0, Vec::len) as u32;
            losses.add(PingLoss { lost: sent - answered, sent });
        }
        let mut times = times.map_err(|error| self.problem(&error))?;
        times.sort_unstable();
        let Some(median) = times.get(times.len() / 2) else {
            return Err(match self.size {
                Some(_) if answers(address).await.is_some() => self.too_large(),
                _ => MeasureError::Failed(Failure::Timeout),
            });
        };
        match losses.lasting() {
            // Rounded, so that the sentence does not change with each measurement.
            Some(loss) => {
                let percent = (loss.ratio() * 10.0).round() * 10.0;
                let why = format!("about {percent} % of the packets are lost");
                Err(MeasureError::Explained(Failure::Other, why))
            }
            None => Ok(works(Some(*median))),
        }
    }

    fn problem(&self, error: &PingError) -> MeasureError {
        match error {
            PingError::Forbidden => MeasureError::PingForbidden,
            PingError::Io(error) if error.raw_os_error() == Some(libc::EMSGSIZE) => {
                self.too_large()
            }
            PingError::Io(error) => MeasureError::of_connect(error),
        }
    }

    fn too_large(&self) -> MeasureError {
        let size = self.size.unwrap_or(USUAL_BYTES);
        MeasureError::Explained(
            Failure::Other,
            format!("{size} bytes of data exceed the MTU of the path"),
        )
    }
}

/// The first of these addresses that answers. They are asked at the same time.
async fn answering(addresses: &[SocketAddr]) -> Option<SocketAddr> {
    let asked = addresses.iter().take(OTHER_ADDRESSES_MAX);
    let times = join_all(asked.map(|address| exchange(*address, None, 2, ANSWER_TIMEOUT))).await;
    let position =
        times.iter().position(|times| times.as_ref().is_ok_and(|all| !all.is_empty()))?;
    addresses.get(position).copied()
}

/// The time until an address answers a small request. `None` if it does not, or if this host may
/// not ask.
pub(super) async fn answers(address: SocketAddr) -> Option<Duration> {
    for _ in 0..2 {
        if let Some(time) = exchange(address, None, 1, QUICK_TIMEOUT).await.ok()?.pop() {
            return Some(time);
        }
    }
    None
}

/// Why no request was answered.
#[derive(Debug, thiserror::Error)]
enum PingError {
    #[error("the kernel does not allow the socket")]
    Forbidden,
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// Sends `count` echo requests, and returns the round trips of those that were answered. A request
/// that a router rejects is lost like any other. Its error is the result only if all are lost.
async fn exchange(
    address: SocketAddr,
    size: Option<u16>,
    count: u16,
    timeout: Duration,
) -> Result<Vec<Duration>, PingError> {
    let socket = open(address, size.is_some())?;
    // The kernel fills in the identifier and the checksum, and passes on only our answers.
    let mut request = vec![0; HEADER_BYTES + usize::from(size.unwrap_or(USUAL_BYTES))];
    request[0] = if address.is_ipv4() { 8 } else { 128 };
    let (mut unanswered, mut times, mut errors) = (Vec::new(), Vec::new(), Vec::new());
    for sequence in 0..count {
        request[6..HEADER_BYTES].copy_from_slice(&sequence.to_be_bytes());
        socket.writable().await?;
        unanswered.push(Some(Instant::now()));
        errors.extend(socket.send(&request).await.err());
        let until = Instant::now() + if sequence + 1 < count { PAUSE } else { timeout };
        let mut header = [0; HEADER_BYTES];
        while times.len() + errors.len() < usize::from(count)
            && let Ok(received) = timeout_at(until, socket.recv(&mut header)).await
        {
            if let Err(error) = received {
                errors.push(error);
                continue;
            }
            let answered = usize::from(u16::from_be_bytes([header[6], header[7]]));
            let sent_at = unanswered.get_mut(answered).and_then(Option::take);
            times.extend(sent_at.map(|at| at.elapsed()));
        }
    }
    match errors.pop() {
        Some(error) if times.is_empty() => Err(error.into()),
        _ => Ok(times),
    }
}

fn open(address: SocketAddr, is_whole: bool) -> Result<UdpSocket, PingError> {
    let protocol = if address.is_ipv4() { Protocol::ICMPV4 } else { Protocol::ICMPV6 };
    let socket = match Socket::new(Domain::for_address(address), Type::DGRAM, Some(protocol)) {
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => Err(PingError::Forbidden),
        // Other systems put the IP header in front of an answer.
        _ if !cfg!(target_os = "linux") => Err(PingError::Forbidden),
        opened => opened.map_err(PingError::Io),
    }?;
    socket.set_nonblocking(true)?;
    if is_whole {
        forbid_fragments(&socket, address);
    }
    socket.connect(&address.into())?;
    Ok(UdpSocket::from_std(socket.into())?)
}

/// The socket also ignores the MTU that the kernel has learned, which outlasts a repair.
#[cfg(target_os = "linux")]
fn forbid_fragments(socket: &Socket, address: SocketAddr) {
    use crate::connect::tcp_info::set_option;
    if address.is_ipv4() {
        set_option(socket, libc::IPPROTO_IP, libc::IP_MTU_DISCOVER, libc::IP_PMTUDISC_PROBE);
    } else {
        set_option(socket, libc::IPPROTO_IPV6, libc::IPV6_MTU_DISCOVER, libc::IPV6_PMTUDISC_PROBE);
        set_option(socket, libc::IPPROTO_IPV6, libc::IPV6_DONTFRAG, 1);
    }
}

#[cfg(not(target_os = "linux"))]
fn forbid_fragments(_socket: &Socket, _address: SocketAddr) {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_high_loss_that_goes_on_fails_a_device() {
        for (lost, fails) in [
            (&[3, 3, 3, 3, 3][..], true),
            (&[3, 3, 10, 3, 3, 3], true),
            (&[1, 1, 2, 1, 1], false),
            (&[9, 9], false),
            (&[5, 5, 5, 5, 0], false),
            (&[0, 0, 0, 0, 10, 10, 10, 4], false),
        ] {
            let mut losses = Losses::default();
            lost.iter().for_each(|&lost| losses.add(PingLoss { lost, sent: 10 }));
            assert_eq!(losses.lasting().is_some(), fails, "{lost:?}");
        }
    }
}
