//! The parameters of the test that opens, revises and closes an incident.
//!
//! Evidence is the logarithm of a ratio of probabilities, in nats: with 7 nats, the results are a
//! thousand times as probable with the cause as without it. The *price* of a cause is also in nats.
//! It is the length of its description, and is subtracted from its evidence.

pub mod expiry;
pub mod impact;
pub mod limits;
pub(crate) mod pace;
pub mod recorded;

use std::time::Duration;

/// A way in which pairs can be bad. Each layer is explained separately.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Layer {
    /// Pairs that fail.
    Failing,
    /// Pairs in which small packets arrive and large ones do not.
    Large,
    /// Pairs in which some attempts lose packets or fail.
    Lossy,
    /// Pairs in which some attempts are slower than usual.
    Slow,
}

impl Layer {
    /// Whether its pairs fail each time, and not only now and then.
    pub(crate) fn is_hard(self) -> bool {
        matches!(self, Self::Failing | Self::Large)
    }
}

/// The parameters of the test.
#[derive(Debug)]
pub(crate) struct Model {
    /// How far back attempts count. Even pairs that are measured every 20 s have 18 by then.
    pub(crate) window: Duration,
    /// The times at which a cause may begin and end are this far apart.
    pub(crate) step: Duration,
    /// The most attempts that went wrong that one bot stores, of all sources together. With more,
    /// the window is shorter, because so many attempts show any fault.
    pub(crate) flaws_max: usize,
    /// Nats above its price with which a cause explains its pairs, so that they need no other one.
    pub(crate) explains: f64,
    /// The same for pairs that fail every time.
    pub(crate) explains_failing: f64,
    /// Nats with which a cause becomes an incident. Chance gets about a million tries in a month.
    pub(crate) opens: f64,
    /// The same for pairs that fail every time. Their bots have repeated these attempts, and other
    /// waits apply, so chance gets fewer tries.
    pub(crate) opens_failing: f64,
    /// Nats for health, after the last sign of a cause, with which it is over.
    pub(crate) closes: f64,
    /// The price in nats of each further episode of a cause that comes and goes.
    pub(crate) episode: f64,
    /// The longest pause after which such a cause is still expected to come back.
    pub(crate) pause_max: Duration,
    /// A longer outage is no episode of such a cause.
    pub(crate) episode_max: Duration,
    /// The attempts of a closed incident no longer count this long after its last sign.
    pub(crate) forgotten_after: Duration,
    /// The lead in nats over all rivals with which a cause is opened or replaces another one.
    pub(crate) lead: f64,
    /// The lead with which the confidence is high.
    pub(crate) lead_sure: f64,
    /// No fault follows the model exactly, so this share of its evidence is usually an error. A
    /// cause must lead by this share to replace another one.
    pub(crate) misfit_baseline: f64,
    /// The largest such share. A cause must lead by it for a high confidence.
    pub(crate) misfit_max: f64,
    /// After this time a cause is opened without that lead, and its rival is named.
    pub(crate) undecided_max: Duration,
    /// A cause lasts at least this long. All pairs fail together in a short break, so their number
    /// is no evidence that it will happen again.
    pub(crate) lasts: Duration,
    /// The least share of attempts that is assumed to go wrong in a healthy mesh.
    pub(crate) healthy_min: f64,
    /// The same for attempts that lose packets. Most LANs lose none.
    pub(crate) lossy_min: f64,
    /// The largest such share: that of a network that loses one packet in a hundred.
    pub(crate) healthy_max: f64,
    /// The share of attempts that fail by chance in a quiet mesh.
    pub(crate) fails_by_chance_min: f64,
    /// The largest share of attempts that may fail by chance.
    pub(crate) fails_by_chance_max: f64,
    /// The probability that a pair of an outage fails.
    pub(crate) fails_under_cause: f64,
    /// The bounds of the probability that any other pair fails. It is the share of pairs that fail
    /// now. So a failure weighs more in a large mesh, where naming its path costs more.
    pub(crate) unexplained_min: f64,
    pub(crate) unexplained_max: f64,
    /// This many pairs are added to those that fail now, for that share.
    pub(crate) unexplained_pairs: usize,
    /// The most failures in a row that count for the shape of an outage.
    pub(crate) streak_max: u8,
    /// Two outages are rivals if the weaker one explains this share of what the other one does.
    pub(crate) rival_share: f64,
    /// An open outage pays only this share of its price, so that two equal ones do not alternate.
    pub(crate) incumbent_price: f64,
    /// "Nearly all" pairs or nodes allows one exception in this many.
    pub(crate) nearly: usize,
    /// How many zones a mesh without labels is assumed to have, until its paths show them.
    pub(crate) unnamed_groups: f64,
    /// Faults that began at most this long after one another may have one cause.
    pub(crate) together: Duration,
    /// A pair that failed works reliably after so many good turns. If every third attempt fails,
    /// only one pair of 25 has that many.
    pub(crate) flicker_turns: u32,
    /// The shares of attempts that a cause is first assumed to spoil. The best one is then refined.
    pub(crate) rates: [f64; 4],
    /// If this share of the attempts to connect fails, users notice it more than lost packets.
    /// On a link that loses 15% of its packets, one attempt in twenty fails.
    pub(crate) fails_often: f64,
    /// Pairs under one cause differ by up to this factor, so less is no sign of a second cause.
    pub(crate) unevenness: f64,
    /// The packets of an attempt without TLS whose loss causes a retransmission.
    pub(crate) packets_both_ways: f64,
    /// The price in nats of a service that ignores some requests, over a fault of the hosts that
    /// sent them. If it answers with errors, the fault of these hosts pays this price.
    pub(crate) flaky_service: f64,
    /// A host lacks CPU time if it wakes up late this often for each probe that suffers.
    pub(crate) starved: f64,
    /// The bounds of the share of the results of a held connection that go wrong by chance.
    pub(crate) pulse_by_chance_min: f64,
    pub(crate) pulse_by_chance_max: f64,
    /// A cause affects at least this share of its held connections.
    pub(crate) most: f64,
}

pub(crate) const MODEL: Model = Model {
    window: Duration::from_secs(360),
    step: Duration::from_secs(5),
    flaws_max: 150_000,
    explains: 4.0,
    explains_failing: 2.0,
    opens: 14.0,
    opens_failing: 9.0,
    closes: 7.0,
    episode: 6.0,
    pause_max: Duration::from_secs(70),
    episode_max: Duration::from_secs(40),
    forgotten_after: Duration::from_secs(60),
    lead: 4.6,
    lead_sure: 9.0,
    misfit_baseline: 0.01,
    misfit_max: 0.05,
    undecided_max: Duration::from_secs(90),
    lasts: Duration::from_secs(8),
    healthy_min: 0.01,
    lossy_min: 0.003,
    healthy_max: 0.055,
    fails_by_chance_min: 0.000_3,
    fails_by_chance_max: 0.5,
    fails_under_cause: 0.985,
    unexplained_min: 0.000_2,
    unexplained_max: 0.02,
    unexplained_pairs: 20,
    streak_max: 5,
    rival_share: 0.7,
    incumbent_price: 0.25,
    nearly: 10,
    unnamed_groups: 4.0,
    together: Duration::from_secs(6),
    flicker_turns: 8,
    rates: [0.05, 0.15, 0.4, 0.9],
    fails_often: 0.15,
    unevenness: 1.6,
    packets_both_ways: 4.0,
    flaky_service: 4.0,
    starved: 0.25,
    pulse_by_chance_min: 0.000_1,
    pulse_by_chance_max: 0.5,
    most: 0.75,
};

/// The number of steps in the window.
pub(crate) const STEPS: usize = (MODEL.window.as_secs() / MODEL.step.as_secs()) as usize;
/// How far back the diagnosis looks for packet loss and latency.
pub const COUNTING_WINDOW: Duration = MODEL.window;
/// Failures that start within this time of each other started together.
pub const STARTED_TOGETHER: Duration = MODEL.together;

/// The evidence of `bad` among `all` attempts for the rate `with` against the rate `without`.
pub(crate) fn nats(bad: f64, all: f64, with: f64, without: f64) -> f64 {
    let good = (all - bad).max(0.0);
    // The searches spend much of their time in these logarithms.
    let of_bad = if bad == 0.0 { 0.0 } else { bad * (with / without).ln() };
    let of_good = if good == 0.0 { 0.0 } else { good * ((1.0 - with) / (1.0 - without)).ln() };
    of_bad + of_good
}
