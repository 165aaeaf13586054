//! The sentences that say how often attempts go wrong. Figures are rounded, so that a sentence does
//! not change with every measurement.

use canary_core::limits::COUNTED_PROBES;

use super::sentence::{Clause, Draft, QuotedRate};
use crate::format::{nearest, rate, rate_or_range, rounded_latency, rounded_percent};
use crate::model::impact::{LossDirection, Tolerance};
use crate::types::facts::pairs::{BadPairs, CulpritFacts, FlawRates};
use crate::types::incident::{Delay, Way};

/// If a smaller share of the probes is slow, the sentence names it.
const MOSTLY: f64 = 0.6;
/// A fault that isn't an outage never affects everything, whatever a small sample shows.
pub(super) const SHARE_MAX: f64 = 0.99;
/// Nor does it affect nothing while its incident is open.
const SHARE_MIN: f64 = 0.002;
/// The speeds that a sentence can name, in Mbit/s.
const SPEED_STEPS: [f64; 10] = [0.1, 0.2, 0.5, 1.0, 2.0, 5.0, 10.0, 20.0, 50.0, 100.0];

/// The advice if only the connections in one direction suffer. A link would harm both.
pub(super) const CHECK_FILTER: &str =
    "The other direction works. Check the firewall, and whether a NAT has run out of ports";

/// The round trip and the baseline, such as `about 200 ms instead of 170 ms`.
pub(super) fn latency(facts: &BadPairs) -> String {
    let rates = facts.summary.rates;
    format!("about {} instead of {}", rounded_latency(rates.slow), rounded_latency(rates.baseline))
}

/// Says that round trips on a `way`, such as `to duck`, are slow.
pub(super) fn slow(facts: &BadPairs, way: &str, advice: impl Into<Clause>) -> Draft {
    let share = facts.summary.rates.bad_share;
    let mut latency = latency(facts);
    let head = if share < MOSTLY {
        format!("About {} of round trips", tenths(share))
    } else {
        "Round trips".to_owned()
    };
    let mut draft = Draft::new(format!("{head} {way} have been taking {latency}"), advice);
    if share < MOSTLY {
        latency += &format!(" in about {} of round trips", tenths(share));
    } else {
        let rates = facts.summary.rates;
        draft.delay = Some(Delay { took: rates.slow, baseline: rates.baseline });
    }
    draft.latency = Some(latency);
    draft
}

/// Says that a share of the connections on a `way` fails.
pub(super) fn some_connections(facts: &BadPairs, way: &str, advice: impl Into<Clause>) -> Draft {
    let impact = facts.summary.impact;
    let share = rate(impact.share(impact.failed).min(SHARE_MAX), impact.failed);
    Draft::new(format!("About {share} of connections {way} have been failing"), advice)
}

/// Says that a share of the packets on a `way` is lost. The headline has the `short_way`.
pub(super) fn packets_lost(
    facts: &BadPairs,
    way: &str,
    short_way: &str,
    advice: impl Into<Clause>,
) -> Draft {
    let impact = facts.summary.impact;
    let FlawRates { bad_share, failed_share, .. } = facts.summary.rates;
    let bad_share = failed_share + (bad_share - failed_share) / COUNTED_PROBES;
    let loss = packet_loss(bad_share, impact.packets);
    let (ratio, meaning) = match impact.direction {
        LossDirection::Unknown => (
            packet_loss(bad_share, impact.packets / 2.0),
            Some("The rate is for round trips, as ping counts them"),
        ),
        LossDirection::OneWay => (loss, None),
        LossDirection::BothWays => (loss, Some("The rate is the loss in each direction")),
    };
    let text = rate_or_range(ratio, impact.stalled + impact.failed);
    let mut draft = Draft::new(format!("About {text} of packets {way} have been lost"), advice);
    draft.loss = Some(format!("{text} of packets {short_way}"));
    draft.loss_rate = Some(QuotedRate { ratio, text });
    if let Some(impact) = long_connections(facts) {
        draft.prepend(impact);
    }
    if let Some(impact) = transfer_speed(loss, facts.summary.tolerance) {
        draft.prepend(impact);
    }
    if let Some(meaning) = meaning {
        draft.prepend(meaning);
    }
    draft
}

/// Such as `The loss limits a TCP transfer to an estimated 10 Mbit/s`. `None` on a short path.
pub(super) fn transfer_speed(loss: f64, tolerance: Tolerance) -> Option<String> {
    let megabits = tolerance.transfer_bits_per_second(loss)? / 1e6;
    let megabits = nearest(&SPEED_STEPS, |step| step.ln() - megabits.ln());
    Some(format!("The loss limits a TCP transfer to an estimated {megabits} Mbit/s"))
}

/// The packet loss at which a share of the attempts loses at least one of its `packets`.
fn packet_loss(bad_share: f64, packets: f64) -> f64 {
    let good_attempts = 1.0 - bad_share.clamp(SHARE_MIN, SHARE_MAX);
    1.0 - good_attempts.powf(1.0 / packets)
}

/// Such as `One in 9 new connections from duck takes over a second`. `None` if none does.
fn long_connections(facts: &BadPairs) -> Option<String> {
    let impact = facts.summary.impact;
    if impact.long == 0.0 {
        return None;
    }
    let one_in = (1.0 / impact.share(impact.long + impact.failed)).round().max(2.0);
    let one_in = if one_in > 10.0 { (one_in / 5.0).round() * 5.0 } else { one_in };
    let way = match (&facts.culprit, facts.impacted) {
        (CulpritFacts::Node(node), Some(Way::From)) => format!(" from {}", node.name),
        (CulpritFacts::Node(node), Some(Way::To)) => format!(" to {}", node.name),
        _ => String::new(),
    };
    let or_fails = if impact.failed * 10.0 > impact.long { " or fails" } else { "" };
    Some(format!("One in {one_in} new connections{way} takes over a second{or_fails}"))
}

/// A share in steps of a tenth, such as `50%`.
fn tenths(share: f64) -> String {
    rounded_percent((share * 10.0).round().clamp(1.0, 9.0) * 10.0)
}
