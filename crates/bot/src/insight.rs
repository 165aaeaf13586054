//! Finds the reason why a matrix is red.
//!
//! A single fault can make many pairs of the matrix red. [`Insight::observe`] reads a snapshot and
//! reports the fault as an [`Incident`]: its kind, its culprit, when it began, and a summary in one
//! sentence. It opens no socket and reads no clock. The same snapshots in the same order give the
//! same report, whichever bot they come from.

#[doc(hidden)]
pub use canary_alerts::{AlertMessage, AlertPlanner, MessageKind};
pub use canary_insight::{
    Change, Confidence, Coverage, Culprit, Event, Group, Id, Incident, Insight, Kind, Pairs,
    Report, Severity, Sight, Subkind, pause_after, route_text,
};

/// Faults in a Kubernetes cluster: nodes without a bot, and the layer that a fault is in.
#[doc(hidden)]
pub mod cluster {
    pub use canary_insight::cluster::{
        Census, Entry, MISSING_LISTED_MAX, Missing, Phase, Problem, State, pod_network_id,
    };
}

/// How long before its end a certificate is reported.
#[doc(hidden)]
pub mod expiry {
    pub use canary_insight::expiry::warning;
}

/// Limits and times, with their reasons.
pub mod limits {
    #[doc(hidden)]
    pub use canary_insight::limits::QUALITY_PAIRS_MAX;
    pub use canary_insight::limits::{
        CLOSED_KEPT, CLOSED_MAX, EVENTS_MAX, OBSERVE_INTERVAL, OPEN_MAX,
    };
}

/// The evidence of the pulse: short breaks, cut connections, low loss and failing bursts.
#[doc(hidden)]
pub mod pulse {
    pub use canary_insight::pulse::{
        Break, BreakKind, Fact, FactKind, Location, View, hindrance_text, idle_text,
    };
}

/// The test of the diagnosis, for counts of attempts that were recorded earlier.
#[doc(hidden)]
pub mod recorded {
    pub use canary_insight::recorded::{Weight, fail_by_chance, weigh};
}

/// Planned maintenance: the silences that a bot knows, and how they reach all other bots.
#[doc(hidden)]
pub mod silences {
    pub use canary_insight::released::Planned;
    pub use canary_insight::silences::{
        AHEAD_MAX, EVERYTHING, LENGTH_MAX, SILENCES_MAX, Silence, Silences, TEXT_BYTES_MAX,
        covers_node, ignored_by, is_passed_on,
    };
}
