//! The past of one pair.

mod report;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub use report::*;

use super::{Break, Event, Gap, Incident, PulseFact};

/// The past of one pair, or of the path from a node to a service.
#[derive(Debug, Default, Deserialize, Serialize, ToSchema)]
pub struct PairHistory {
    pub source: String,
    pub target: String,
    /// The check, if the target is a service. Absent otherwise.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub check: Option<String>,
    /// The begin of the period.
    pub from: String,
    /// The end of the period.
    pub to: String,
    /// Whether the network was the cause of a problem in this period: `network`, `not_network`, or
    /// `unknown` if there is no record of a part of the period, or the record allows both answers.
    pub cause: String,
    /// The same in words.
    pub answer: String,
    /// The additional networks that both nodes share. `cause` and `answer` include them, and all other
    /// fields do not. Absent if there are none, or if the request names a network.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub networks: Vec<PairOnNetwork>,
    pub measured: PastMeasured,
    /// The baseline latency: the median of the day before the period. Null if there is no record.
    pub usual_seconds: Option<f64>,
    /// The smallest fault that would have been noticed. Null if nothing was measured.
    pub noticeable: Option<NoticeableFault>,
    /// Parts of the period without a record.
    pub gaps: Vec<Gap>,
    /// The measurements of the other nodes during the first break of the pair. Null if it did not fail.
    pub others: Option<Others>,
    /// The same with source and target swapped.
    pub reverse_others: Option<Others>,
    /// Says which of the two nodes could not be asked for its own record. Null if both could.
    pub away: Option<String>,
    /// Every change of the state of the pair, in both directions.
    pub changes: Vec<PairChanged>,
    /// Incidents that concern the pair.
    pub incidents: Vec<Incident>,
    /// Short breaks and pauses that concern the pair, oldest first.
    #[serde(default)]
    pub breaks: Vec<Break>,
    /// Other results of the pulse, and counters of both hosts that rose.
    #[serde(default)]
    pub pulse_facts: Vec<PulseFact>,
    /// Marks of the period.
    pub marks: Vec<Event>,
    /// The time from one point to the next.
    pub step_seconds: u64,
    /// The measurements. Parts without a record have no point.
    pub points: Vec<Point>,
    /// The measurements of the opposite direction.
    pub reverse_points: Vec<Point>,
    /// For a URL or a name server: the time until its answer, without the round trips in `points`.
    /// Absent otherwise.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub server_points: Vec<Point>,
    /// Nodes whose measurements are missing in the gaps, and why.
    pub unanswered: Vec<Unanswered>,
}

/// The past of a pair on one additional network.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct PairOnNetwork {
    pub name: String,
    /// `network`, `not_network` or `unknown`, for this network alone.
    pub cause: String,
    /// The same in words.
    pub answer: String,
    /// Null if the answering bot has no record of the pair on this network.
    pub measured: Option<PastMeasured>,
}

/// The sums over all minutes that the period touches.
#[derive(Debug, Default, Deserialize, Serialize, ToSchema)]
pub struct PastMeasured {
    /// Probes from the source to the target.
    pub attempts: u64,
    /// Probes that failed.
    pub failures: u64,
    /// For how long the pair failed within the period. A node that is down is probed less often, so
    /// this says more than `failures`.
    #[schema(value_type = f64)]
    pub failing_seconds: Option<f64>,
    /// TCP segments that the source sent again because packets were lost.
    pub retransmissions: u64,
    pub median_seconds: Option<f64>,
    pub worst_seconds: Option<f64>,
}

/// A fault of this size prevents `not_network` in 95 of 100 cases. Smaller ones may be missed.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct NoticeableFault {
    /// The length of a break of the connection.
    pub break_seconds: f64,
    /// The share of lost packets during the whole period, from 0 to 1.
    pub loss_ratio: f64,
}

/// The measurements of the other nodes at one time.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct Others {
    pub at: String,
    /// How many other nodes reached the target, and how many did not.
    pub reached_target: usize,
    pub missed_target: usize,
    /// How many other nodes the source reached, and how many it did not.
    pub reached_by_source: usize,
    pub missed_by_source: usize,
}

#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct PairChanged {
    /// When the first probe with the new state began.
    pub at: String,
    pub source: String,
    pub target: String,
    /// How the pair fails since then, such as `timeout`. Null if it works.
    pub failure: Option<String>,
}

#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct Point {
    /// The begin of the step.
    pub at: String,
    /// `ok`, `failed`, or `mixed` if the pair worked for a part of the step.
    pub state: String,
    /// How the pair failed last, in a `failed` or `mixed` step.
    pub failure: Option<String>,
    pub median_seconds: Option<f64>,
    pub worst_seconds: Option<f64>,
    pub attempts: u16,
    pub failures: u16,
    pub retransmissions: u16,
    /// For a check, the share of the packets that were lost. Absent if it does not show that.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub packet_loss_ratio: Option<f64>,
}

#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct Unanswered {
    pub node: String,
    pub why: String,
}
