//! Measures a device that answers only ping. It uses the datagram socket for ICMP, which needs no
//! privileges, but must be allowed by `net.ipv4.ping_group_range`.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use canary_core::check_path::{Measurement, Phase};
use canary_core::limits::PING_TIMEOUT;
use canary_core::{CheckReport, Failure, Target};
use canary_net::options::{OptionSpec, OptionValue};
use futures_util::future::{BoxFuture, join_all};
use socket2::{Domain, Protocol, Socket, Type};
use tokio::net::UdpSocket;
use tokio::time::{Instant, sleep};

use super::LOOK_UP_TIMEOUT;
use super::options::Options;
use super::pacer::Pacer;
use super::probe::{self, Attempt, Destination, Kind, Outcome, Probe};
use super::problem::{MeasureError, echoes, fails};
use crate::connect::by_turns;

/// A measurement is one request. Like the first packet of a connection, it is repeated if it gets no
/// answer.
const REQUESTS: u8 = 3;
/// The same for the requests that only ask whether a device is there.
const QUICK_REQUESTS: u8 = 2;
const QUICK_TIMEOUT: Duration = Duration::from_millis(500);
/// If the first address of a name is silent, so many others are asked.
const OTHER_ADDRESSES_MAX: usize = 7;
/// The bytes of data that the program `ping` sends.
const DEFAULT_BYTES: u16 = 56;
const HEADER_BYTES: usize = 8;
/// The most data that an echo request over IPv4 can have.
const BYTES_MAX: u16 = 65_507;
/// Routes to a device are traced to this port.
const DISCARD_PORT: u16 = 9;

pub(super) const KIND: Kind = Kind {
    schemes: &["ping:"],
    form: "ping:HOST",
    options: &[OptionSpec::new(
        "size",
        OptionValue::Integer,
        "Bytes of data in each ping, to test the MTU",
    )],
    parse,
};

/// A check of a device by ping.
#[derive(Debug)]
struct Ping {
    target: Target,
    /// The bytes of data in each request, which must not be fragmented.
    size: Option<u16>,
}

fn parse(text: &str, options: &Options) -> Result<Arc<dyn Probe>, String> {
    let target = probe::host_with_default_port(probe::after_scheme(text), DISCARD_PORT);
    let target = target
        .filter(|target| target.port() == DISCARD_PORT)
        .ok_or("it needs a valid host; use ping:HOST with a name or an address, and no port")?;
    probe::allow_host(target.host())?;
    let advice = format!("up to {BYTES_MAX} bytes, such as #size=1472 for an MTU of 1500");
    let size = options
        .read("size", &advice, |value| value.parse().ok().filter(|size| *size <= BYTES_MAX))?;
    Ok(Arc::new(Ping { target, size }))
}

impl Probe for Ping {
    fn identity(&self) -> String {
        let size = self.size.map(|size| format!("#size={size}")).unwrap_or_default();
        format!("ping:{}{size}", self.target.host())
    }

    fn destination(&self) -> Destination {
        Destination::Device(self.target.clone())
    }

    fn measure<'a>(&'a self, attempt: &'a mut Attempt<'_>) -> BoxFuture<'a, Outcome> {
        Box::pin(async {
            let found = attempt.look_up(&self.target, LOOK_UP_TIMEOUT).await?;
            let measurement = &mut attempt.details.measurement;
            // A row need not repeat an address that the text of the check has.
            if self.target.host().parse::<IpAddr>().is_ok() {
                measurement.found.clear();
            }
            self.echo(&found, &attempt.tools.pacer, measurement).await
        })
    }
}

/// The answer to one of the requests of a measurement.
#[derive(Clone, Copy, Debug)]
struct Echo {
    round_trip: Duration,
    /// The earlier requests, which got no answer.
    lost: u8,
}

impl Ping {
    /// Measures the device at its first address, or else at another one that answers.
    async fn echo(
        &self,
        addresses: &[SocketAddr],
        pacer: &Pacer,
        measurement: &mut Measurement,
    ) -> Result<CheckReport, MeasureError> {
        let addresses = by_turns(addresses);
        let (&first, others) = addresses.split_first().ok_or(MeasureError::NotTried)?;
        let mut address = first;
        let mut echo = exchange(first, self.size, REQUESTS, PING_TIMEOUT, pacer).await;
        if !matches!(echo, Ok(Some(_)))
            && let Some(other) = answering(others, pacer).await
        {
            address = other;
            measurement.given_up.push(first.ip());
            echo = exchange(other, self.size, REQUESTS, PING_TIMEOUT, pacer).await;
        }
        measurement.address = Some(address.ip());
        measurement.phases.failed = Some(Phase::Answer);
        let failure = match echo.map_err(|error| self.problem(&error)) {
            Ok(Some(Echo { round_trip, lost })) => {
                measurement.lost = lost;
                return Ok(echoes(round_trip, measurement));
            }
            Ok(None) if self.size.is_some() && answers(address).await.is_some() => {
                return Err(self.too_large());
            }
            Ok(None) => Failure::Timeout,
            Err(MeasureError::Failed(failure)) => failure,
            Err(error) => return Err(error),
        };
        measurement.lost = REQUESTS;
        Ok(fails(failure))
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
        let size = self.size.unwrap_or(DEFAULT_BYTES);
        MeasureError::Explained(
            Failure::TooLarge,
            format!("{size} bytes of data exceed the path MTU"),
        )
    }
}

/// The first of these addresses that answers. They are asked at the same time.
async fn answering(addresses: &[SocketAddr], pacer: &Pacer) -> Option<SocketAddr> {
    let asked = addresses.iter().take(OTHER_ADDRESSES_MAX);
    let asked = asked.map(|address| exchange(*address, None, QUICK_REQUESTS, PING_TIMEOUT, pacer));
    let position = join_all(asked).await.iter().position(|echo| matches!(echo, Ok(Some(_))))?;
    addresses.get(position).copied()
}

/// The time until an address answers a small request. `None` if it does not, or if this host may
/// not ask.
pub(super) async fn answers(address: SocketAddr) -> Option<Duration> {
    let echo = exchange(address, None, QUICK_REQUESTS, QUICK_TIMEOUT, &Pacer::default()).await;
    Some(echo.ok()??.round_trip)
}

/// Why no request was answered.
#[derive(Debug, thiserror::Error)]
enum PingError {
    #[error("the kernel does not allow ping sockets")]
    Forbidden,
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// Sends up to `count` echo requests, until one is answered. A request that a router rejects is lost
/// like any other. Its error is the result only if all are lost.
async fn exchange(
    address: SocketAddr,
    size: Option<u16>,
    count: u8,
    timeout: Duration,
    pacer: &Pacer,
) -> Result<Option<Echo>, PingError> {
    pacer.turn().await;
    let socket = open(address, size.is_some())?;
    // The kernel fills in the identifier and the checksum, and passes on only our answers.
    let mut request = vec![0; HEADER_BYTES + usize::from(size.unwrap_or(DEFAULT_BYTES))];
    request[0] = if address.is_ipv4() { 8 } else { 128 };
    let mut sent_at = Vec::new();
    let mut error = None;
    for sequence in 0..count {
        request[HEADER_BYTES - 1] = sequence;
        socket.writable().await?;
        sent_at.push(Instant::now());
        error = socket.send(&request).await.err().or(error);
        // A late answer to an earlier request counts until the next one is sent.
        let mut waiting = pin!(async {
            sleep(timeout).await;
            if sequence + 1 < count {
                pacer.turn().await;
            }
        });
        let mut header = [0; HEADER_BYTES];
        loop {
            tokio::select! {
                biased;
                received = socket.recv(&mut header) => match received {
                    Ok(_) => {
                        let lost = header[HEADER_BYTES - 1];
                        if let Some(at) = sent_at.get(usize::from(lost)) {
                            return Ok(Some(Echo { round_trip: at.elapsed(), lost }));
                        }
                    }
                    Err(rejected) => error = Some(rejected),
                },
                () = &mut waiting => break,
            }
        }
    }
    error.map_or(Ok(None), |error| Err(error.into()))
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
