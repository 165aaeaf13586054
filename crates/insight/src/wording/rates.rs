//! The sentences that say how often attempts go wrong. Figures are rounded, so that a sentence does
//! not change with every measurement.

use super::sentence::{Clause, Draft};
use crate::format::{nearest, rounded_latency, rounded_percent};
use crate::model::harm::Tolerance;
use crate::types::facts::pairs::{BadPairs, CulpritFacts};
use crate::types::incident::Way;

/// If a smaller share of the probes is slow, the sentence names it.
const MOSTLY: f64 = 0.6;
/// The losses that a sentence can name, in per cent.
const LOSS_STEPS: [f64; 13] =
    [0.3, 0.5, 1.0, 2.0, 3.0, 5.0, 10.0, 15.0, 20.0, 30.0, 40.0, 50.0, 75.0];
/// The speeds that it can name, in Mbit/s.
const SPEED_STEPS: [f64; 10] = [0.1, 0.2, 0.5, 1.0, 2.0, 5.0, 10.0, 20.0, 50.0, 100.0];

/// The advice if only the connections in one direction suffer. A link would harm both.
pub(super) const LOOK_AT_FILTER: &str =
    "the other direction works; look at the firewall, and at the free ports of a NAT";

/// The round trip and the usual one, such as `about 200 ms instead of 170 ms`.
pub(super) fn latency(facts: &BadPairs) -> String {
    let rates = facts.summary.rates;
    format!("about {} instead of {}", rounded_latency(rates.slow), rounded_latency(rates.usual))
}

/// Adds the latency to a head such as `duck has been slow`.
pub(super) fn slow(facts: &BadPairs, head: &str, advice: impl Into<Clause>) -> Draft {
    let share = facts.summary.rates.bad_share;
    let mut latency = latency(facts);
    if share < MOSTLY {
        latency += &format!(" in {} of the round trips", tenths(share));
    }
    let unit = if share < MOSTLY { "" } else { " for a round trip" };
    let mut draft = Draft::new(format!("{head}, {latency}{unit},"), advice);
    draft.latency = Some(latency);
    draft
}

/// Says that a share of the connections on a `way` fails.
pub(super) fn some_connections(facts: &BadPairs, way: &str, advice: impl Into<Clause>) -> Draft {
    let harm = facts.summary.harm;
    let share = tenths(harm.share(harm.failed));
    Draft::new(format!("{share} of the connections {way} have failed"), advice)
}

/// Says that a share of the packets on a `way` is lost. The headline has the `short_way`.
pub(super) fn packets_lost(
    facts: &BadPairs,
    way: &str,
    short_way: &str,
    advice: impl Into<Clause>,
) -> Draft {
    let percent = loss_percent(facts.summary.rates.bad_share, facts.summary.harm.packets);
    let share = format!("{} of the packets", rounded_percent(percent));
    let mut draft = Draft::new(format!("about {share} {way} have been lost"), advice);
    draft.loss = Some(format!("{share} {short_way}"));
    if let Some(harm) = long_connections(facts) {
        draft.prepend(harm);
    }
    if let Some(harm) = transfer_speed(percent / 100.0, facts.summary.tolerance) {
        draft.prepend(harm);
    }
    draft
}

/// Such as `one transfer reaches only an estimated 10 Mbit/s`. `None` on a short path.
pub(super) fn transfer_speed(loss: f64, tolerance: Tolerance) -> Option<String> {
    let megabits = tolerance.transfer_bits_per_second(loss)? / 1e6;
    let megabits = nearest(&SPEED_STEPS, |step| step.ln() - megabits.ln());
    Some(format!("one transfer reaches only an estimated {megabits} Mbit/s"))
}

/// The loss at which a share of the attempts loses any of its packets.
pub(super) fn loss_percent(bad_share: f64, packets: f64) -> f64 {
    let good_attempts = 1.0 - bad_share.min(0.99);
    let percent = 100.0 * (1.0 - good_attempts.powf(1.0 / packets));
    nearest(&LOSS_STEPS, |step| step.ln() - percent.max(0.1).ln())
}

/// Such as `1 in 9 new connections from duck takes over a second`. `None` if none does.
fn long_connections(facts: &BadPairs) -> Option<String> {
    let harm = facts.summary.harm;
    if harm.long == 0.0 {
        return None;
    }
    let one_in = (1.0 / harm.share(harm.long + harm.failed)).round().max(2.0);
    let one_in = if one_in > 10.0 { (one_in / 5.0).round() * 5.0 } else { one_in };
    let way = match (&facts.culprit, facts.harmed) {
        (CulpritFacts::Node(node), Some(Way::From)) => format!(" from {}", node.name),
        (CulpritFacts::Node(node), Some(Way::To)) => format!(" to {}", node.name),
        _ => String::new(),
    };
    let or_fails = if harm.failed * 10.0 > harm.long { " or fails" } else { "" };
    Some(format!("1 in {one_in} new connections{way} takes over a second{or_fails}"))
}

/// A share in steps of a tenth, such as `about 50%`.
fn tenths(share: f64) -> String {
    format!("about {}", rounded_percent((share * 10.0).round().clamp(1.0, 9.0) * 10.0))
}
