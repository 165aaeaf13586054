//! Pairs and their measurements.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// One page of pairs, sorted by source, then by target.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct Pairs {
    pub pairs: Vec<Pair>,
    /// The `page_token` of the next page. Null on the last page.
    pub next_page_token: Option<String>,
}

/// One direction between two nodes.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct Pair {
    /// The node that measures.
    pub source: String,
    /// The node that is measured.
    pub target: String,
    #[serde(flatten)]
    pub measured: Measured,
}

/// The latest probe of a pair, and statistics of recent probes.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct Measured {
    /// `ok`, `failed`, `unknown`, or `stale` if the latest result is too old. With rules also
    /// `not_required` or `forbidden`: such a pair is not measured, and has no values.
    pub state: String,
    /// Why the current state of the pair is unknown: `source_dead`, `source_silent` (the results of
    /// the source do not arrive), `source_busy` (the source had no time to measure), `never` (the
    /// source has not measured the pair yet) or `old` (a newer result is missing, or the target has
    /// died since the latest one). Null if the state is known. Later releases add reasons.
    pub not_measured: Option<String>,
    /// How the latest probe failed, such as `timeout` or `refused`. Null if it did not fail. Later
    /// releases add kinds.
    pub failure: Option<String>,
    /// More about the failure. Null if nothing more is known. `accepted`: the host accepts
    /// connections, but its bot does not answer. `gateway`: a proxy answers that it cannot reach
    /// the bot. `large_packets_lost`: small packets arrive, but large ones do not.
    /// `intermittent`: other connections were answered at the same time. `exhausted`: the source
    /// lacks descriptors, ports or memory. Later releases add notes.
    pub failure_note: Option<String>,
    /// The size in bytes of the largest packets that arrive, if larger packets are lost. Null if no
    /// such limit is known.
    pub packet_bytes_max: Option<u16>,
    /// Duration of the latest probe: connect, TLS and first request. Null if the probe failed.
    pub rtt_seconds: Option<f64>,
    /// The baseline value of `rtt_seconds`, if the pair is slower now. Null if it is not slower than
    /// its baseline, or if the baseline value is not known yet.
    pub usual_rtt_seconds: Option<f64>,
    /// The delay above the baseline from the source to the target. 0 if only the way
    /// back takes longer. Null if the pair is not slower than its baseline, or if the direction is not
    /// clear.
    pub delay_to_target_seconds: Option<f64>,
    /// The delay above the baseline on the way back, from the target to the source.
    /// Null if `delay_to_target_seconds` is null.
    pub delay_to_source_seconds: Option<f64>,
    /// Round-trip time of a request alone, without the processing time of the target. Null if it is
    /// not known, or if the latest probe failed.
    pub request_seconds: Option<f64>,
    /// Smoothed difference between successive round-trip times (RFC 3550). Null before the second
    /// successful probe, and after a failed one.
    pub jitter_seconds: Option<f64>,
    /// Share of failed probes among the latest 64, from 0 to 1. Null before the first probe.
    pub loss_ratio: Option<f64>,
    /// TCP segments that the kernel of the source retransmitted because packets were lost. The
    /// source counts them from one full publication of its results to the next.
    pub retransmissions: u32,
    /// Packets that were lost on the way from the source to the target, as far as the direction is
    /// known. Counted like `retransmissions`.
    pub lost_to_target: u64,
    /// Packets that were lost on the way back, from the target to the source. Counted like
    /// `retransmissions`.
    pub lost_to_source: u64,
    /// When the latest probe began, by the clock of the source. Null before the first probe.
    pub attempted_at: Option<String>,
    /// Time since the latest probe began, by the clock of the answering bot.
    pub age_seconds: Option<f64>,
}

/// One pair, its opposite direction, and details that only its source has.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct PairDetail {
    #[serde(flatten)]
    pub pair: Pair,
    /// The opposite direction, measured by the target.
    pub reverse: Measured,
    /// Details that only the source of the pair has. The answering bot requests them from the
    /// source for this response. Null if the source did not answer.
    pub detail: Option<Detail>,
    /// Age of `detail`, which is always short. Null if the source did not answer.
    pub detail_age_seconds: Option<f64>,
    /// Why the source did not answer; null if it did.
    pub detail_problem: Option<String>,
}

/// The counters of the source for a pair since it started.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct Detail {
    /// Phases of the latest probe. Null if it failed.
    pub phases: Option<Phases>,
    /// Since when every probe has failed. Null if the latest probe succeeded.
    pub failing_since: Option<String>,
    /// When a probe last succeeded. Null before the first success.
    pub last_success_at: Option<String>,
    /// Successful probes.
    pub successes: u64,
    /// Failed probes, by kind. Kinds without failures are left out.
    pub failures: BTreeMap<String, u64>,
    /// TCP segments that the kernel sent for successful probes.
    pub segments: u64,
    /// TCP segments that the kernel retransmitted for successful probes, because packets were lost.
    pub retransmissions: u64,
    /// Packets of successful probes that were lost on the way from the source to the target, as far
    /// as the direction is known. Bots of earlier releases do not report what this needs.
    pub lost_to_target: u64,
    /// Packets of successful probes that were lost on the way back, from the target to the source,
    /// as far as the direction is known.
    pub lost_to_source: u64,
}

/// The phases of one probe. Connect, TLS and first request add up to `rtt_seconds`.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct Phases {
    pub resolve_seconds: f64,
    pub connect_seconds: f64,
    /// Null without TLS.
    pub tls_seconds: Option<f64>,
    pub first_request_seconds: f64,
    /// Round-trip time of a request alone, without the processing time of the target. Null if it is
    /// not known.
    pub request_seconds: Option<f64>,
    /// Round-trip time of the TCP handshake, as the kernel measures it. Null if the kernel does not
    /// report it.
    pub kernel_rtt_seconds: Option<f64>,
}
