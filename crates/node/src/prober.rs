//! One measurement, on its own connection. Each phase is timed next to its system calls.
//!
//! A bot gets a fast probe: one fixed sequence of bytes, which it answers by another ([`codec`]).
//! Proxies and old bots get two HTTP/2 requests. The time of the first request includes
//! all set-up. The second one measures the warm connection. The prober reads the clock right before
//! the system call that sends, and the kernel reports when the answer arrived. So the result does
//! not contain the time that our own code takes.
//!
//! Some probes send a request that fills a whole packet ([`large`]).

pub(crate) mod dial;
mod fallback;
mod fast_probe;
mod http2;
mod mtu;
mod route;
#[cfg(test)]
mod tests;

use std::io;
use std::net::IpAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use canary_core::{
    Failure, FailureDetail, Flow, Incarnation, Instance, NodeName, Packets, ProbeReport, Record,
    Secured, Target, Timing,
};
use canary_net::{Guard, LogThrottle, Preamble};
use canary_rpc::ErrorCode;
use canary_rpc::client::CallError;
use http::StatusCode;

use crate::clock::StallWatch;
use crate::connect::LatestFlow;
use crate::connect::failure::{ErrorSource, error_source};
use crate::connect::resolve::{LookupError, Resolver};
use crate::connect::tls::SecureError;
use crate::connect::via::Via;
use dial::ProbeTarget;
use fallback::Http2Fallback;
use fast_probe::fast_probe;
use mtu::{Sent, deliver, fast_probe_full_packet, is_size_to_blame, shows_slow_handshake};

pub use mtu::PacketSizes;
pub use route::TraceError;

/// If this bot's own event loop is later than this during a probe, the probe is discarded: it would
/// measure this host, not the network.
const LATE_MAX: Duration = Duration::from_millis(100);

/// Why a probe has no answer, with a description for people.
#[derive(Debug)]
enum ProbeError {
    Failed(Failure, Option<FailureDetail>, String),
    /// This host lacks a resource that the probe needs.
    Discarded(String),
    /// The probe had too little time, which is not the fault of its target.
    Late(Late),
}

/// Why a probe needs another attempt.
#[derive(Clone, Copy, Debug, thiserror::Error)]
enum Late {
    #[error("this host was stalled")]
    Stalled,
    #[error("the target supports only HTTP/2, and there was no time left to try it")]
    Http2,
    #[error("a full-size request got no response")]
    FullPacket {
        /// Whether the packet got lost. Otherwise the target does not support such requests.
        is_lost: bool,
    },
}

impl ProbeError {
    fn failed(failure: Failure, detail: impl Into<String>) -> Self {
        Self::Failed(failure, None, detail.into())
    }

    fn caused_by(source: ErrorSource, error: &io::Error) -> Self {
        match source {
            ErrorSource::Network(failure) => Self::failed(failure, error.to_string()),
            // Fewer probes would free no ports, and the programs of this host fail in the same way.
            ErrorSource::ThisHost if error.kind() == io::ErrorKind::AddrNotAvailable => {
                Self::Failed(Failure::Local, Some(FailureDetail::Exhausted), error.to_string())
            }
            ErrorSource::ThisHost => Self::Discarded(error.to_string()),
        }
    }
}

impl From<io::Error> for ProbeError {
    fn from(error: io::Error) -> Self {
        Self::caused_by(error_source(&error), &error)
    }
}

impl From<h2::Error> for ProbeError {
    fn from(error: h2::Error) -> Self {
        let (reset, detail) = (error.is_reset(), error.to_string());
        if let Some(io) = error.into_io() {
            return io.into();
        }
        Self::failed(if reset { Failure::Reset } else { Failure::Protocol }, detail)
    }
}

impl From<CallError> for ProbeError {
    fn from(error: CallError) -> Self {
        let detail = error.to_string();
        match (error.code(), error) {
            (_, CallError::Connection(error)) => error.into(),
            (Some(ErrorCode::PermissionDenied | ErrorCode::Unauthenticated), _)
            | (_, CallError::Http(StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN)) => {
                Self::failed(Failure::Auth, detail)
            }
            // A bot never answers a probe with these statuses, but a proxy does.
            (Some(ErrorCode::Unavailable), _)
            | (
                _,
                CallError::Http(
                    StatusCode::TOO_MANY_REQUESTS
                    | StatusCode::BAD_GATEWAY
                    | StatusCode::SERVICE_UNAVAILABLE
                    | StatusCode::GATEWAY_TIMEOUT,
                ),
            ) => {
                let detail = format!("{detail}: the proxy responds, but the bot behind it is down");
                Self::Failed(Failure::Protocol, Some(FailureDetail::Gateway), detail)
            }
            _ => Self::failed(Failure::Protocol, detail),
        }
    }
}

impl From<LookupError> for ProbeError {
    fn from(error: LookupError) -> Self {
        if error.is_own_fault() {
            Self::Discarded(error.to_string())
        } else {
            Self::failed(Failure::Dns, error.to_string())
        }
    }
}

impl From<SecureError> for ProbeError {
    fn from(error: SecureError) -> Self {
        Self::failed(Failure::Tls, error.to_string())
    }
}

/// The identity of the node that answered, and the measured times.
#[derive(Clone, Debug)]
struct ProbeAnswer {
    name: NodeName,
    incarnation: Incarnation,
    instance: Instance,
    timing: Timing,
    secured: Option<Secured>,
}

/// The result of a probe.
#[derive(Debug)]
pub(crate) struct Probed {
    pub(crate) report: ProbeReport,
    /// The agreed TLS parameters, if the connection uses TLS.
    pub(crate) secured: Option<Secured>,
    /// The connection that failed, if one was tried.
    pub(crate) failed: Option<Flow>,
}

impl From<ProbeReport> for Probed {
    fn from(report: ProbeReport) -> Self {
        Self { report, secured: None, failed: None }
    }
}

/// The result of a single measurement outside of any mesh.
#[derive(Clone, Debug)]
pub struct Once {
    /// The name that the node reported.
    pub name: NodeName,
    /// The measured times.
    pub timing: Timing,
    /// The agreed TLS parameters, if the connection uses TLS.
    pub secured: Option<Secured>,
}

/// Why a single measurement failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unmeasured {
    /// The kind of failure; [`Failure::Local`] if this host could not run the probe.
    pub kind: Failure,
    /// A description of the failure.
    pub detail: String,
    /// A more precise cause, if it is known.
    pub failure_detail: Option<FailureDetail>,
}

/// Measures targets, and remembers which ones do not support fast probes. A bot and the commands
/// that look for faults measure in the same way.
#[derive(Debug)]
pub struct Prober {
    timeout: Duration,
    pub(crate) resolver: Resolver,
    pub(crate) guard: Guard,
    /// `None` outside of a bot. There, the result is reported even if this host is overloaded.
    stalls: Option<Arc<StallWatch>>,
    http2_fallback: Http2Fallback,
    /// Each probe that is under way holds a clone.
    under_way: Arc<()>,
}

impl Prober {
    /// Creates a prober outside of any mesh. An attempt takes at most `timeout`.
    pub fn new(timeout: Duration, guard: Guard) -> Self {
        let (resolver, http2_fallback) = (Resolver::for_operator(), Http2Fallback::default());
        Self { timeout, resolver, guard, stalls: None, http2_fallback, under_way: Arc::default() }
    }

    /// Measures the additional network of this name, in which this host has the address `source`.
    #[must_use]
    pub fn in_network(mut self, name: &str, source: IpAddr) -> Self {
        self.resolver.via = Some(Via { source, preamble: Some(Preamble::new(name)) });
        self
    }

    /// Creates the prober of a bot.
    pub(crate) fn of_bot(
        timeout: Duration,
        guard: Guard,
        resolver: Resolver,
        stalls: Arc<StallWatch>,
    ) -> Self {
        Self { resolver, stalls: Some(stalls), ..Self::new(timeout, guard) }
    }

    /// Measures a target once.
    ///
    /// # Errors
    ///
    /// Returns the kind of failure that a bot would publish, with the error of the operating
    /// system.
    pub async fn measure(&self, target: &Target) -> Result<Once, Unmeasured> {
        let used_http2 = self.http2_fallback.needs_http2(target);
        let flow = LatestFlow::default();
        let mut measured = self.attempt(target, None, Packets::Normal, &flow).await;
        // Like a bot, try again by HTTP/2 if something on the way may drop fast probes.
        let may_be_dropped = !used_http2 && self.http2_fallback.needs_http2(target);
        if matches!(measured, Err(ProbeError::Late(_))) || measured.is_err() && may_be_dropped {
            measured = self.attempt(target, None, Packets::Normal, &flow).await;
        }
        let (kind, failure_detail, detail) = match measured {
            Ok(ProbeAnswer { name, timing, secured, .. }) => {
                return Ok(Once { name, timing, secured });
            }
            Err(ProbeError::Failed(kind, failure_detail, detail)) => (kind, failure_detail, detail),
            Err(ProbeError::Discarded(detail)) => (Failure::Local, None, detail),
            Err(ProbeError::Late(why)) => (Failure::Local, None, why.to_string()),
        };
        Err(Unmeasured { kind, detail, failure_detail })
    }

    /// Finds the largest packet that gets from this host to `target`. Returns `None` if the target
    /// cannot be reached. This takes some seconds if large packets are lost.
    pub async fn packet_sizes(&self, target: &Target) -> Option<PacketSizes> {
        let peer = ProbeTarget::find(target, self.timeout, &self.resolver).await.ok()?;
        mtu::largest(&peer, &self.guard).await
    }

    /// Probes `peer` once. With `old_bot`, it uses the protocol of the Go program.
    pub(crate) async fn probe(&self, peer: &Record, old_bot: bool, packets: Packets) -> Probed {
        let under_way = Arc::clone(&self.under_way);
        let (target, old_bot) = (&peer.target, old_bot.then_some(peer));
        if packets == Packets::Largest {
            let found = self.packet_sizes(target).await;
            let found = found.filter(|sizes| sizes.arrives < sizes.sent);
            let failure_detail = found.map(|sizes| FailureDetail::LargeLost(Some(sizes.arrives)));
            return ProbeReport::Discarded.with_detail(failure_detail).into();
        }
        let flow = LatestFlow::default();
        let (measured, is_lost) = match packets {
            Packets::Full | Packets::Again if old_bot.is_none() => {
                self.attempt_full_packet(target, &flow).await
            }
            _ => (self.attempt(target, old_bot, packets, &flow).await, false),
        };
        match measured {
            Ok(ProbeAnswer { name, incarnation, instance, timing, secured }) => {
                let report = ProbeReport::Answered { timing, name, incarnation, instance };
                let is_large_lost = is_lost
                    && (packets == Packets::Again
                        || !shows_slow_handshake(&timing) && self.is_size_to_blame(target).await);
                if is_large_lost {
                    tracing::debug!(
                        %target,
                        "large packets are being lost, but small ones get through"
                    );
                }
                let failure_detail = is_large_lost.then_some(FailureDetail::LargeLost(None));
                Probed { report: report.with_detail(failure_detail), secured, failed: None }
            }
            Err(ProbeError::Failed(failure, failure_detail, detail)) => {
                tracing::debug!(%target, kind = failure.as_str(), detail, "a probe failed");
                let report = ProbeReport::Failed(failure).with_detail(failure_detail);
                Probed { report, secured: None, failed: flow.get() }
            }
            Err(ProbeError::Late(why)) => {
                tracing::debug!(%target, %why, "a probe was discarded");
                ProbeReport::Discarded.into()
            }
            Err(ProbeError::Discarded(detail)) => {
                static DISCARDED: LogThrottle = LogThrottle::new();
                if let Some(left_out) = DISCARDED.allows() {
                    tracing::warn!(
                        %target, detail, left_out,
                        "a probe was discarded: this host ran out of a resource"
                    );
                }
                // If no other probe holds the resource, fewer probes do not help. The other nodes
                // then need to know why this one does not answer.
                drop(under_way);
                if Arc::strong_count(&self.under_way) > 1 {
                    return ProbeReport::Discarded.into();
                }
                ProbeReport::Failed(Failure::Local)
                    .with_detail(Some(FailureDetail::Exhausted))
                    .into()
            }
        }
    }

    /// Whether packets to a target are lost because of their size. Call this after a large packet
    /// was lost and a small one arrived.
    async fn is_size_to_blame(&self, target: &Target) -> bool {
        match ProbeTarget::find(target, self.timeout, &self.resolver).await {
            Ok(peer) => is_size_to_blame(&peer, &self.guard).await,
            Err(_) => false,
        }
    }

    /// Measures a target by a request that fills a packet. If that is not answered, a usual request
    /// follows. It has the whole timeout as well, so that a long round trip is no failure. Also
    /// returns whether the large request was lost.
    async fn attempt_full_packet(
        &self,
        target: &Target,
        flow: &LatestFlow,
    ) -> (Result<ProbeAnswer, ProbeError>, bool) {
        let is_lost = if self.http2_fallback.needs_http2(target) {
            // The full packet only tests the path to the proxy. The probe itself uses HTTP/2 as
            // usual.
            match ProbeTarget::find(target, self.timeout, &self.resolver).await {
                Ok(peer) => matches!(deliver(&peer, &self.guard, None).await, Sent::Lost(_)),
                Err(_) => false,
            }
        } else {
            match self.attempt(target, None, Packets::Full, flow).await {
                Err(ProbeError::Late(Late::FullPacket { is_lost })) => is_lost,
                measured => return (measured, false),
            }
        };
        let packets = if is_lost { Packets::Small } else { Packets::Normal };
        (self.attempt(target, None, packets, flow).await, is_lost)
    }

    /// Measures a target once, within the timeout.
    async fn attempt(
        &self,
        target: &Target,
        old_bot: Option<&Record>,
        packets: Packets,
        flow: &LatestFlow,
    ) -> Result<ProbeAnswer, ProbeError> {
        let begun = Instant::now();
        let mut progress = Progress::Resolving;
        let (ended, is_late) = {
            let asking = self.ask((target, flow), old_bot, packets, &mut progress);
            let mut asking = pin!(tokio::time::timeout(self.timeout, asking));
            match &self.stalls {
                // If this process was stopped for a while, its event loop is late, or it notices a
                // timeout long after the deadline.
                Some(stalls) => {
                    let (ended, late) = stalls.over(asking).await;
                    (ended, late > LATE_MAX || begun.elapsed() > self.timeout + LATE_MAX)
                }
                None => (asking.as_mut().await, false),
            }
        };
        if !matches!(ended, Ok(Ok(_) | Err(ProbeError::Late(_)))) {
            self.guard.tls.get().forget_session(target.host(), target.port());
        }
        match ended {
            _ if is_late => Err(ProbeError::Late(Late::Stalled)),
            Ok(measured) => measured,
            Err(_) => self.timed_out(target, progress),
        }
    }

    /// The result of a measurement that took too long.
    fn timed_out(&self, target: &Target, progress: Progress) -> Result<ProbeAnswer, ProbeError> {
        let hangs = || {
            let timeout = self.timeout;
            let detail = format!(
                "no response within {timeout:?}: the host accepts connections, but its bot is hung"
            );
            Err(ProbeError::Failed(Failure::Timeout, Some(FailureDetail::Accepted), detail))
        };
        match progress {
            // A name that is not resolved in time is a DNS failure, not a failure of the path.
            Progress::Resolving => {
                Err(ProbeError::failed(Failure::Dns, "the DNS lookup timed out"))
            }
            Progress::Dialling => {
                let detail = format!("no response within {:?}", self.timeout);
                Err(ProbeError::failed(Failure::Timeout, detail))
            }
            Progress::Connected => hangs(),
            Progress::FastProbe => {
                self.http2_fallback.record_silent(target);
                hangs()
            }
            Progress::Fallback(spent) if spent > self.timeout / 2 => {
                Err(ProbeError::Late(Late::Http2))
            }
            Progress::Fallback(_) => hangs(),
            // The first answer proves the pair. `request` is absent if the second request was not
            // answered in time.
            Progress::Answered(answer) => Ok(answer),
        }
    }

    /// Sends a fast probe, or an HTTP/2 probe if the target does not support fast probes.
    async fn ask(
        &self,
        (target, flow): (&Target, &LatestFlow),
        old_bot: Option<&Record>,
        packets: Packets,
        progress: &mut Progress,
    ) -> Result<ProbeAnswer, ProbeError> {
        let peer = ProbeTarget::find(target, self.timeout, &self.resolver).await?;
        let peer = ProbeTarget { flow: flow.clone(), ..peer };
        *progress = Progress::Dialling;
        let peer = match packets {
            Packets::Full if old_bot.is_none() => {
                // A lost packet is noticed before the attempt times out, which would mean that the
                // bot hangs.
                let lost_at = Instant::now() + self.timeout.saturating_sub(peer.resolve) * 9 / 10;
                return fast_probe_full_packet(&peer, &self.guard, lost_at, progress).await;
            }
            Packets::Small if old_bot.is_none() => peer.by_small_packets(),
            _ => peer,
        };
        if old_bot.is_none() && self.http2_fallback.may_use_fast_probe(target) {
            let begun = Instant::now();
            match fast_probe(&peer, &self.guard, progress).await {
                Ok(Some(answer)) => {
                    self.http2_fallback.forget(target);
                    return Ok(answer);
                }
                Ok(None) => {
                    tracing::debug!(%target, "the target does not support fast probes; trying HTTP/2");
                    self.http2_fallback.record(target);
                    *progress = Progress::Fallback(begun.elapsed());
                }
                Err(ended) => {
                    if matches!(progress, Progress::FastProbe) {
                        self.http2_fallback.record_silent(target);
                    }
                    return Err(ended);
                }
            }
        }
        // Boxed: this future is twice as large as all others together, and rarely used.
        Box::pin(http2::ask(&peer, old_bot, &self.guard, progress)).await
    }
}

/// The phase that a probe has reached.
#[derive(Debug)]
enum Progress {
    Resolving,
    Dialling,
    /// The connection is established.
    Connected,
    /// A fast probe is under way.
    FastProbe,
    /// The fast probe got some other answer after this time. HTTP/2 is next.
    Fallback(Duration),
    /// The first request was answered.
    Answered(ProbeAnswer),
}
