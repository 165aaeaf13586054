//! `ntp:HOST`: a time server must respond and be synchronised (RFC 5905).

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use canary_core::check_path::Phase;
use canary_core::{Failure, Target};
use canary_net::options::{OptionSpec, OptionValue};
use futures_util::future::BoxFuture;
use tokio::time::timeout;

use super::options::Options;
use super::probe::{self, Attempt, Destination, Kind, Outcome, Probe};
use super::problem::{MeasureError, echoes};
use super::{LOOK_UP_TIMEOUT, dns};
use crate::connect::by_turns;

const PORT: u16 = 123;
/// ntpd and chrony drop queries that follow each other faster than this.
const REPEAT: Duration = Duration::from_secs(2);
const QUERIES: u8 = 3;
/// Version 4, and the mode of a client.
const CLIENT: u8 = 0x23;
const SERVER_MODE: u8 = 4;
const UNSYNCHRONISED: u8 = 3;
const STRATUM_MAX: u8 = 15;
/// From 1900 to 1970.
const UNIX_EPOCH_SECONDS: u64 = 2_208_988_800;
/// How long to stay away after the kiss code `RATE`.
const RATE_PAUSE: Duration = Duration::from_secs(64);

pub(super) const KIND: Kind = Kind {
    schemes: &["ntp:"],
    form: "ntp:HOST",
    options: &[OptionSpec::new(
        "offset",
        OptionValue::Text,
        "Fail if the server's clock differs by more than this, such as 100ms",
    )],
    parse,
};

#[derive(Debug)]
struct TimeServer {
    target: Target,
    offset_max: Option<Duration>,
}

fn parse(text: &str, options: &Options) -> Result<Arc<dyn Probe>, String> {
    let target = probe::host_with_default_port(probe::after_scheme(text), PORT);
    let target = target.ok_or("it needs a valid host; use ntp:HOST with a name or an address")?;
    probe::allow_host(target.host())?;
    let offset_max = options.read("offset", "a duration such as offset=100ms", |value| {
        canary_core::parse_duration(value).filter(|offset| !offset.is_zero())
    })?;
    Ok(Arc::new(TimeServer { target, offset_max }))
}

/// A response, with the time at which its query was sent.
pub(super) struct Reply {
    pub(super) packet: [u8; 48],
    pub(super) sent_at: SystemTime,
    pub(super) took: Duration,
}

impl Reply {
    /// How many seconds the server's clock is ahead of ours.
    pub(super) fn offset(&self) -> Result<f64, MeasureError> {
        let [flags, stratum, ..] = self.packet;
        match (stratum, &self.packet[12..16]) {
            (0, b"RATE") => return Err(MeasureError::RateLimited),
            (0, b"DENY" | b"RSTR") => {
                return Err(MeasureError::unexpected("it responds, but denies this host access"));
            }
            (1..=STRATUM_MAX, _) if flags >> 6 != UNSYNCHRONISED => {}
            _ => return Err(MeasureError::unexpected("it responds, but isn't synchronised")),
        }
        let sent = timestamp(self.sent_at);
        let back = timestamp(self.sent_at + self.took);
        Ok(f64::midpoint(between(sent, self.field(32)), between(back, self.field(40))))
    }

    fn field(&self, at: usize) -> u64 {
        self.packet[at..at + 8].iter().fold(0, |number, byte| number << 8 | u64::from(*byte))
    }
}

fn timestamp(at: SystemTime) -> u64 {
    let since = at.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    let fraction = (u64::from(since.subsec_nanos()) << 32) / 1_000_000_000;
    (since.as_secs() + UNIX_EPOCH_SECONDS) << 32 | fraction
}

/// In seconds. Timestamps wrap around in 2036, and so does this difference.
fn between(earlier: u64, later: u64) -> f64 {
    later.wrapping_sub(earlier) as i64 as f64 / (1_u64 << 32) as f64
}

/// `None` if no response arrives in time.
async fn query(server: SocketAddr) -> io::Result<Option<Reply>> {
    let socket = dns::udp_to(server).await?;
    // The server echoes this field. A random value makes a response hard to forge.
    let nonce = getrandom::u64().map_err(io::Error::other)?.to_be_bytes();
    let mut packet = [0; 48];
    packet[0] = CLIENT;
    packet[40..].copy_from_slice(&nonce);
    let (sent_at, begun) = (SystemTime::now(), Instant::now());
    socket.send(&packet).await?;
    let receiving = async {
        loop {
            let length = socket.recv(&mut packet).await?;
            if length == packet.len() && packet[0] & 7 == SERVER_MODE && packet[24..32] == nonce {
                return Ok(Reply { packet, sent_at, took: begun.elapsed() });
            }
        }
    };
    timeout(REPEAT, receiving).await.ok().transpose()
}

impl TimeServer {
    /// Each repeat goes to the next address, if the name has several.
    async fn check(&self, attempt: &mut Attempt<'_>) -> Outcome {
        let found = by_turns(&attempt.look_up(&self.target, LOOK_UP_TIMEOUT).await?);
        let measurement = &mut attempt.details.measurement;
        measurement.phases.failed = Some(Phase::Answer);
        let mut error = MeasureError::Failed(Failure::Timeout);
        for &server in found.iter().cycle().take(QUERIES.into()) {
            measurement.address = Some(server.ip());
            match query(server).await {
                Ok(Some(reply)) => {
                    let report = echoes(reply.took, measurement);
                    return self.judge(&reply, attempt).map(|()| report);
                }
                // A dead address of a pool is no packet loss.
                Ok(None) => measurement.lost += u8::from(found.len() == 1),
                Err(cause) if found.len() == 1 => return Err(MeasureError::of_connect(&cause)),
                Err(cause) => error = MeasureError::of_connect(&cause),
            }
        }
        Err(error)
    }

    fn judge(&self, reply: &Reply, attempt: &mut Attempt<'_>) -> Result<(), MeasureError> {
        let offset = reply.offset().inspect_err(|error| {
            attempt.details.retry_after =
                (*error == MeasureError::RateLimited).then_some(RATE_PAUSE);
        })?;
        let side = if offset < 0.0 { "behind" } else { "ahead of" };
        let difference = format!("{} {side} this host's", rounded(offset.abs()));
        let remark = if offset.abs() < 0.001 { "within 1 ms of this host's" } else { &difference };
        attempt.details.remarks.push(format!("its clock is {remark}"));
        // A delay in one direction shifts the result by up to half the round trip.
        let certain = offset.abs() - reply.took.as_secs_f64() / 2.0;
        match self.offset_max.map(|limit| limit.as_secs_f64()) {
            Some(limit) if certain > limit => Err(MeasureError::unexpected(format!(
                "it responds, but its clock is {difference}, and the limit is {}",
                rounded(limit)
            ))),
            _ => Ok(()),
        }
    }
}

/// Coarse, because a reason that changes is published again.
fn rounded(seconds: f64) -> String {
    if seconds < 1.0 { format!("{:.0} ms", seconds * 1e3) } else { format!("{seconds:.1} s") }
}

impl Probe for TimeServer {
    fn identity(&self) -> String {
        format!("ntp:{}", probe::without_default_port(&self.target, PORT))
    }

    fn destination(&self) -> Destination {
        Destination::Device(self.target.clone())
    }

    fn measure<'a>(&'a self, attempt: &'a mut Attempt<'_>) -> BoxFuture<'a, Outcome> {
        Box::pin(self.check(attempt))
    }
}
