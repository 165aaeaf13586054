//! The results of the pulse. The history stores breaks and facts in this form, too.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The pulse of the answering bot, and the results of all pulses.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
pub struct Pulse {
    /// Whether the answering bot holds connections.
    pub is_beating: bool,
    /// The same in a sentence, with its peers or the reason.
    pub summary: String,
    /// Why it cannot read the counters of its host. Null if it can.
    pub counters_problem: Option<String>,
    /// The results of its tests of idle connections so far, a sentence each.
    pub idle_tests: Vec<String>,
    /// How many nodes have so many steady connections that a break of 0.2 s is found.
    pub watched_nodes: usize,
    /// The latest breaks since the start of the bot, oldest first. Earlier ones are events.
    pub breaks: Vec<Break>,
    /// The facts that hold now, and the counters that rose in the last half hour.
    pub facts: Vec<PulseFact>,
}

/// A short interruption that held connections showed.
#[derive(Clone, Debug, Deserialize, Serialize, ToSchema)]
pub struct Break {
    /// `stalled`, `cut`, `service_cut`, `partial`, `machine_paused` or `process_paused`.
    pub kind: String,
    pub location: PulseLocation,
    /// When it began, to about a tenth of a second.
    pub at: String,
    /// How long connections stood still, or the pause lasted.
    pub length_seconds: f64,
    /// The break in words.
    pub summary: String,
    /// The same without how often it has happened today. Absent if `summary` does not say that.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub summary_without_count: Option<String>,
}

/// Something that held for a time. It causes no alert.
#[derive(Clone, Debug, Deserialize, Serialize, ToSchema)]
pub struct PulseFact {
    /// `loss`, `bursts`, `idle_timeout`, or `counter` for a counter of a host that rose.
    pub kind: String,
    pub location: PulseLocation,
    pub since: String,
    /// The latest time for which it is known.
    pub until: String,
    /// The fact in words.
    pub summary: String,
}

/// The connections that a break or a fact is about.
#[derive(Clone, Debug, Deserialize, Serialize, PartialEq, Eq, PartialOrd, Ord, ToSchema)]
pub struct PulseLocation {
    /// `node` or `group`: between `nodes` and all others. `path`: between the two `nodes`.
    /// `between`: between the groups of `label`. `sides`: between `nodes` and `other_nodes`. Or
    /// `everywhere`.
    pub scope: String,
    /// A label such as `zone=a` or `zone=*`. Null if there is none.
    pub label: Option<String>,
    pub nodes: Vec<String>,
    /// Only with the scope `sides`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub other_nodes: Vec<String>,
}
