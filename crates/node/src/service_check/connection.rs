//! Connects to a service as a client does, and finds out what became of each attempt.
//!
//! A kernel repeats the first packet after a second, whether it was lost or its answer is late. Only a
//! further round trip of the same connection shows which: after a loss, that one is a second shorter.

use std::net::{IpAddr, Shutdown, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use canary_core::check_path::{Measurement, Phase};
use futures_util::future::join_all;
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

use super::problem::{MeasureError, timed};
use crate::connect::tcp_info::{self, Progress};
use crate::connect::{Attempt, LatestFlow, Winner, race};

/// Kernels repeat the first packets of a connection after this time (RFC 6298).
const SYN_REPEAT: Duration = Duration::from_secs(1);
/// Two round trips of a slow line may differ by so much.
const JITTER: Duration = Duration::from_millis(200);
/// An address is given up so long after another one has answered. By then it got three packets.
const OVERTAKEN_TIMEOUT: Duration = Duration::from_millis(3500);
/// How long the further round trip may take.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);
/// No event says that a packet was acknowledged, so the kernel is asked at this interval.
const CLOSE_POLL: Duration = Duration::from_millis(20);

/// An open connection.
pub(super) struct Connection {
    pub(super) stream: Arc<TcpStream>,
    /// The time of its own handshake.
    pub(super) took: Duration,
    /// The counters after that.
    pub(super) opened: Progress,
}

/// The attempts that another one has overtaken.
pub(super) struct Overtaken(Vec<Attempt>);

/// The end of those attempts.
#[derive(Default)]
pub(super) struct LateAnswers {
    /// The handshake of the first one that has connected after all.
    first: Option<Measurement>,
    given_up: Vec<IpAddr>,
}

/// Connects to the first address that answers. The caller limits the time.
pub(super) async fn open(
    addresses: &[SocketAddr],
    measurement: &mut Measurement,
) -> Result<(Connection, Overtaken), MeasureError> {
    measurement.address = addresses.first().map(SocketAddr::ip);
    let flow = LatestFlow::default();
    let won = timed(Phase::Connection, measurement, race(addresses, None, None, &flow)).await;
    let Winner { address, stream, took, overtaken, failed } =
        won.map_err(|error| MeasureError::of_connect(&error))?;
    measurement.address = Some(address.ip());
    for (address, error) in failed {
        if MeasureError::of_connect(&error) != MeasureError::NotTried {
            measurement.given_up.push(address.ip());
        }
    }
    Ok((Connection::new(stream, took), Overtaken(overtaken)))
}

impl Overtaken {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) async fn wait(self) -> LateAnswers {
        let ends = self.0.into_iter().map(|Attempt { address, connecting }| async move {
            let Ok(Ok((stream, took))) = timeout(OVERTAKEN_TIMEOUT, connecting).await else {
                return Err(address.ip());
            };
            let mut handshake =
                Measurement { address: Some(address.ip()), ..Measurement::default() };
            Connection::new(stream, took).record(&mut handshake).await;
            Ok(handshake)
        });
        let mut late = LateAnswers::default();
        for end in join_all(ends).await {
            match end {
                Ok(handshake) => late.first = late.first.or(Some(handshake)),
                Err(address) => late.given_up.push(address),
            }
        }
        late
    }
}

impl LateAnswers {
    /// The first address that answers at all stands for the path. So neither its loss nor its delay
    /// depends on the number of addresses.
    pub(super) fn record(self, measurement: &mut Measurement) {
        if let Some(Measurement { address, round_trip, lost, .. }) = self.first {
            measurement.address = address;
            measurement.round_trip = round_trip;
            measurement.lost = lost;
        }
        measurement.given_up.extend(self.given_up);
    }
}

impl Connection {
    fn new(stream: TcpStream, took: Duration) -> Self {
        Self { opened: tcp_info::progress(&stream), stream: Arc::new(stream), took }
    }

    /// Adds its handshake to a measurement.
    pub(super) async fn record(&self, measurement: &mut Measurement) {
        measurement.lost = self.lost_in_handshake().await;
        // The round trip of the kernel lacks the delays of this process.
        let round_trip = self.opened.round_trip.unwrap_or(self.took);
        measurement.round_trip = (measurement.lost == 0).then_some(round_trip);
    }

    /// This may end the connection.
    async fn lost_in_handshake(&self) -> u8 {
        // If the server has repeated its packet first, this kernel has counted nothing.
        let has_waited = self.opened.round_trip.unwrap_or(self.took) >= SYN_REPEAT;
        let repeated = self.opened.repeated.max(has_waited.into());
        if repeated == 0 {
            return 0;
        }
        lost_packets(repeated, self.took, self.shortest_round_trip().await.unwrap_or_default())
    }

    /// `None` if the handshake may have waited for a lost packet, and no other was answered.
    async fn shortest_round_trip(&self) -> Option<Duration> {
        let progress = tcp_info::progress(&self.stream);
        let is_short = progress.round_trip.is_some_and(|time| time < SYN_REPEAT);
        if is_short || progress.has_sent_data {
            return progress.round_trip;
        }
        let begun = Instant::now();
        socket2::SockRef::from(&*self.stream).shutdown(Shutdown::Write).ok()?;
        while !tcp_info::segments(&self.stream)?.have_arrived {
            if begun.elapsed() > CLOSE_TIMEOUT {
                return None;
            }
            sleep(CLOSE_POLL).await;
        }
        let closed = tcp_info::progress(&self.stream);
        Some(begun.elapsed().min(closed.round_trip.unwrap_or(Duration::MAX)))
    }
}

/// How many of the `repeated` packets of a handshake were lost. It has waited for each of those.
fn lost_packets(repeated: u32, took: Duration, round_trip: Duration) -> u8 {
    let waits = (took.saturating_sub(round_trip) + JITTER).div_duration_f64(SYN_REPEAT) as u32;
    repeated.min(waits).try_into().unwrap_or(u8::MAX)
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    #![allow(clippy::unwrap_used)]
    use tokio::net::{TcpListener, TcpSocket};

    use super::*;

    #[test]
    fn a_repeated_packet_is_only_lost_if_the_handshake_has_waited_for_it() {
        // The repeats, the milliseconds of the handshake and of a round trip, and the lost packets.
        for (repeated, took, round_trip, lost) in [
            (1, 1010, 1, 1),
            (1, 1600, 700, 1),
            (2, 3040, 20, 2),
            (1, 1200, 1200, 0),
            (1, 1300, 800, 0),
            (2, 2200, 1200, 1),
        ] {
            let [took, round_trip] = [took, round_trip].map(Duration::from_millis);
            assert_eq!(lost_packets(repeated, took, round_trip), lost, "{took:?} {round_trip:?}");
        }
    }

    /// A port that drops the first packets of connections, until it accepts one.
    async fn full_queue() -> (TcpListener, TcpStream) {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind(([127, 0, 0, 2], 0).into()).unwrap();
        let listener = socket.listen(0).unwrap();
        let waiting = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        (listener, waiting)
    }

    #[tokio::test]
    async fn an_attempt_that_is_overtaken_counts_as_a_loss_or_as_a_dead_address() {
        for answers_later in [true, false] {
            let (first, _waiting) = full_queue().await;
            let second = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let addresses = [&first, &second].map(|listener| listener.local_addr().unwrap());
            let mut measurement = Measurement::default();
            let (connection, overtaken) = open(&addresses, &mut measurement).await.unwrap();
            if answers_later {
                first.accept().await.unwrap();
            }
            connection.record(&mut measurement).await;
            overtaken.wait().await.record(&mut measurement);
            assert_eq!(measurement.lost > 0, answers_later);
            assert_eq!(measurement.given_up == [addresses[0].ip()], !answers_later);
        }
    }
}
