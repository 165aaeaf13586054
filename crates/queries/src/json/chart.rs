//! Latency and loss over time.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::ReportIncident;

/// The latency and the loss of a pair or a service in a period.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct Chart {
    /// The check, if the target is a service. Null otherwise.
    pub check: Option<String>,
    pub from: String,
    pub to: String,
    /// The time from one point to the next.
    pub step_seconds: u64,
    /// The directions of a pair, or the zones of a service. Those without a record are left out.
    pub lines: Vec<ChartLine>,
    /// How many additional zones there are. `source` adds a host of any zone.
    pub zones_left_out: usize,
    pub incidents: Vec<ReportIncident>,
    /// The silences that covered either end.
    pub silences: Vec<ChartSilence>,
}

/// The measurements behind an incident.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct IncidentChart {
    /// For paths, the first line is the direction that's most affected.
    #[serde(flatten)]
    pub chart: Chart,
    /// The metrics that are worth showing. The first one shows the fault.
    pub metrics: Vec<ChartMetric>,
    /// How many of the incident's paths each line combines. 0 for a service.
    pub paths: usize,
    /// Whether the first line leads from the incident's `pairs.targets` to its `pairs.sources`.
    pub is_reversed: bool,
    /// Whether this is a packet loss whose direction the measurements don't show yet.
    pub is_direction_unknown: bool,
}

/// A quantity in a chart. Later releases may add more.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum ChartMetric {
    /// `failure_ratio` in `points`.
    Failures,
    /// `packet_loss_ratio` in `points`.
    Loss,
    /// The latencies in `points`.
    Latency,
    /// The latencies in `server_points`.
    Server,
    /// The latencies in `look_up_points`.
    LookUp,
}

/// One direction, zone or host.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct ChartLine {
    pub label: String,
    /// The network. Steps without a record have no point.
    pub points: Vec<ChartPoint>,
    /// For a URL or a name server: the time until its answer, without the round trips.
    pub server_points: Vec<ChartPoint>,
    /// The look-ups of the name of a service.
    pub look_up_points: Vec<ChartPoint>,
}

/// One step. Its latencies are single round trips, and are null if nothing was answered.
///
/// A step without `p25_seconds` only has a median and a worst latency. For a path between nodes,
/// they're then the times of whole probes. That's the case for data from 0.5.0, and for copies of a
/// node that's gone.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct ChartPoint {
    /// Its begin.
    pub at: String,
    /// The 5th percentile, or else the median.
    pub low_seconds: Option<f64>,
    /// The 25th percentile.
    pub p25_seconds: Option<f64>,
    pub median_seconds: Option<f64>,
    /// The 75th percentile.
    pub p75_seconds: Option<f64>,
    /// The 95th percentile, or else the worst latency.
    pub high_seconds: Option<f64>,
    pub worst_seconds: Option<f64>,
    /// The mean difference between successive round trips.
    pub jitter_seconds: Option<f64>,
    /// The share of lost packets. Null if no measurement shows it.
    pub packet_loss_ratio: Option<f64>,
    /// The share of failed measurements.
    pub failure_ratio: f64,
}

/// The part of a silence that lies in the period.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct ChartSilence {
    pub from: String,
    pub to: String,
    pub reason: String,
}
