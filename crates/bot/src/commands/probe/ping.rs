//! `canary-bot probe`: measures targets as a bot does, without joining a mesh.

use std::io::{self, Write};
use std::time::Duration;

use canary_core::{Failure, FailureDetail, Target, Timing};
use canary_insight::format;
use canary_node::{Once, Prober, Unmeasured};
use serde_json::{Value, json};

use crate::inspect::remedy;
use crate::render::packets::of_packets;
use crate::text::escaped;

/// The targets to measure, and how often.
#[derive(Debug)]
pub(crate) struct Ping {
    pub(crate) targets: Vec<Target>,
    /// The number of attempts for each target; `None` for no limit.
    pub(crate) count: Option<u64>,
    pub(crate) interval: Duration,
    pub(crate) prober: Prober,
    pub(crate) json: bool,
}

/// The results of one target.
#[derive(Debug, Default)]
struct Tally {
    sent: u64,
    totals: Vec<Duration>,
    /// The latest failure; `None` if the latest attempt was answered.
    failure: Option<(Failure, Option<FailureDetail>)>,
}

impl Ping {
    /// Measures until the count is reached or `stop` ends. Returns whether every target answered at
    /// least once.
    pub(crate) async fn run(
        &self,
        stop: impl Future<Output = ()>,
        out: &mut impl Write,
    ) -> io::Result<bool> {
        let mut tallies: Vec<Tally> = self.targets.iter().map(|_| Tally::default()).collect();
        tokio::pin!(stop);
        let mut turn = tokio::time::interval(self.interval);
        turn.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        let mut sequence = 0;
        'turns: while self.count.is_none_or(|count| sequence < count) {
            tokio::select! {
                () = &mut stop => break,
                _ = turn.tick() => {}
            }
            sequence += 1;
            for (target, tally) in self.targets.iter().zip(&mut tallies) {
                let measured = tokio::select! {
                    () = &mut stop => break 'turns,
                    measured = self.prober.measure(target) => measured,
                };
                tally.sent += 1;
                tally.totals.extend(measured.as_ref().ok().map(|once| once.timing.total()));
                tally.failure =
                    measured.as_ref().err().map(|failed| (failed.kind, failed.failure_detail));
                let line = if self.json {
                    as_json(target, sequence, &measured)
                } else {
                    as_text(target, sequence, &measured)
                };
                writeln!(out, "{line}")?;
            }
            out.flush()?;
        }
        for (target, tally) in self.targets.iter().zip(&tallies).filter(|_| !self.json) {
            writeln!(out, "{}", summary(target, tally))?;
        }
        out.flush()?;
        Ok(tallies.iter().all(|tally| !tally.totals.is_empty()))
    }
}

impl Ping {
    /// Finds the largest packets that arrive at each target. Returns whether all packets that this
    /// host sends arrive.
    pub(crate) async fn sizes(&self, out: &mut impl Write) -> io::Result<bool> {
        let mut all_arrive = true;
        for target in &self.targets {
            let sizes = self.prober.packet_sizes(target).await;
            all_arrive &= sizes.is_some_and(|sizes| sizes.arrives >= sizes.sent);
            if self.json {
                let value = json!({
                    "target": target.to_string(),
                    "packet_bytes_max": sizes.map(|sizes| sizes.arrives),
                    "sent_bytes_max": sizes.map(|sizes| sizes.sent),
                });
                writeln!(out, "{}", escaped(&value.to_string()))?;
            } else {
                writeln!(out, "{target}: {}", of_packets(sizes))?;
            }
            out.flush()?;
        }
        Ok(all_arrive)
    }
}

fn seconds(time: Duration) -> String {
    format::latency(time.as_secs_f64())
}

fn as_text(target: &Target, sequence: u64, measured: &Result<Once, Unmeasured>) -> String {
    let Once { name, timing, secured } = match measured {
        Ok(once) => once,
        Err(Unmeasured { kind, detail, .. }) => {
            return format!("{target}: seq={sequence} failed: {} ({detail})", kind.as_str());
        }
    };
    let Timing { resolve, connect, tls, first_request, request, kernel, .. } = timing;
    let phase =
        |name: &str, time: Option<Duration>| time.map(|time| format!("{name} {}", seconds(time)));
    let phases =
        [("connect", Some(*connect)), ("tls", *tls), ("first request", Some(*first_request))];
    let phases: Vec<_> = phases.into_iter().filter_map(|(name, time)| phase(name, time)).collect();
    let (total, phases) = (seconds(timing.total()), phases.join(", "));
    let request = request.map_or_else(|| "none".to_owned(), seconds);
    let mut line =
        format!("{name} at {target}: seq={sequence} total={total} ({phases}) request={request}");
    if !resolve.is_zero() {
        line += &format!(" resolve={}", seconds(*resolve));
    }
    if let Some(kernel) = kernel {
        line += &format!(" kernel={}", seconds(kernel.rtt));
        if kernel.retransmissions > 0 {
            line += &format!(" sent_again={}", kernel.retransmissions);
        }
    }
    if let Some(secured) = secured {
        line += &format!(" {} {}", secured.version_name(), secured.group_name());
    }
    line
}

fn as_json(target: &Target, sequence: u64, measured: &Result<Once, Unmeasured>) -> String {
    let seconds = |time: Duration| time.as_secs_f64();
    let value: Value = match measured {
        Ok(Once { name, timing, .. }) => json!({
            "target": target.to_string(), "sequence": sequence, "state": "ok", "node": name.as_str(), "rtt_seconds": seconds(timing.total()),
            "resolve_seconds": seconds(timing.resolve), "connect_seconds": seconds(timing.connect), "tls_seconds": timing.tls.map(seconds),
            "first_request_seconds": seconds(timing.first_request), "request_seconds": timing.request.map(seconds),
            "kernel_rtt_seconds": timing.kernel.map(|kernel| seconds(kernel.rtt)),
            "retransmissions": timing.kernel.map(|kernel| kernel.retransmissions),
        }),
        Err(Unmeasured { kind, detail, .. }) => json!({
            "target": target.to_string(), "sequence": sequence, "state": "failed", "failure": kind.as_str(), "detail": detail,
        }),
    };
    escaped(&value.to_string())
}

fn summary(target: &Target, Tally { sent, totals, failure }: &Tally) -> String {
    let failed = sent - totals.len() as u64;
    let share = format::exact_rate(failed, *sent);
    let attempts = format::count(*sent as usize, "attempt");
    let mut line = format!("{target}: {attempts}, {failed} failed ({share})");
    if let (Some(least), Some(most)) = (totals.iter().min(), totals.iter().max()) {
        let mean =
            totals.iter().sum::<Duration>() / u32::try_from(totals.len()).unwrap_or(u32::MAX);
        let [least, mean, most] = [*least, mean, *most].map(seconds);
        line += &format!("; total min {least}, mean {mean}, max {most}");
    } else if let Some((failure, failure_detail)) = failure {
        line.push_str(&format!("\n  -> {}", remedy(*failure, *failure_detail)));
    }
    line
}
