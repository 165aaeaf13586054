//! The settings of `/metrics` and `/metrics/mesh`.

/// How much detail `/metrics` has about each pair. The number of series grows with the number of
/// pairs, and the metrics database has to store all of them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum MetricsLevel {
    /// No series of pairs, only of the bot and its mesh.
    Off,
    /// Counters, the time of the last success, and sums of the phases.
    Pairs,
    /// Also histograms.
    #[default]
    Histograms,
}

/// The content of `/metrics` and `/metrics/mesh`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Metrics {
    /// How much detail each pair has.
    pub level: MetricsLevel,
    /// Whether only three bots report each node in `/metrics`, and not all. With many nodes this
    /// saves most series of [`MetricsLevel::Off`].
    pub nodes_shared: bool,
    /// Whether to add the families of old (Go) bots: `node_count`, and with histograms also `rtt`.
    pub legacy: bool,
    /// The maximum number of pairs that have series in `/metrics/mesh`.
    pub pairs_max: usize,
}

impl Default for Metrics {
    fn default() -> Self {
        Self {
            level: MetricsLevel::default(),
            nodes_shared: false,
            legacy: true,
            pairs_max: 10_000,
        }
    }
}
