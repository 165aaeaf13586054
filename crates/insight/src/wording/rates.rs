//! The sentences that say how often attempts go wrong. Figures are rounded, so that a sentence does
//! not change with every measurement.

use super::phrase::{nearest, rounded_latency};
use super::sentence::{Clause, Draft};
use crate::facts::pairs::BadPairs;
use crate::model::MODEL;

/// If a smaller share of the probes is slow, the sentence names it.
const MOSTLY: f64 = 0.6;
/// The losses that a sentence can name, in per cent.
const LOSS_STEPS: [f64; 11] = [1.0, 2.0, 3.0, 5.0, 10.0, 15.0, 20.0, 30.0, 40.0, 50.0, 75.0];

/// Adds the latency to a head such as `duck has been slow`.
pub(super) fn slow(facts: &BadPairs, head: &str, advice: impl Into<Clause>) -> Draft {
    let rates = facts.summary.rates;
    let mut latency = format!(
        "about {} instead of {}",
        rounded_latency(rates.slow),
        rounded_latency(rates.usual)
    );
    if rates.bad_share < MOSTLY {
        latency += &format!(" in {} of the probes", tenths(rates.bad_share));
    }
    let mut draft = Draft::new(format!("{head}, {latency},"), advice);
    draft.latency = Some(latency);
    draft
}

/// Says that a share of the connections on a `way` fails.
pub(super) fn some_connections(facts: &BadPairs, way: &str, advice: impl Into<Clause>) -> Draft {
    let share = tenths(facts.summary.rates.failed_share);
    Draft::new(format!("{share} of the connections {way} have failed"), advice)
}

/// Says that a share of the packets on a `way` is lost. The headline has the `short_way`.
pub(super) fn packets_lost(
    facts: &BadPairs,
    way: &str,
    short_way: &str,
    advice: impl Into<Clause>,
) -> Draft {
    // An attempt is bad if it loses any of its packets.
    let packets =
        if facts.lost.is_some() { MODEL.packets_one_way } else { MODEL.packets_both_ways };
    let good_attempts = 1.0 - facts.summary.rates.bad_share.min(0.99);
    let percent = 100.0 * (1.0 - good_attempts.powf(1.0 / packets));
    let percent = nearest(&LOSS_STEPS, |step| step.ln() - percent.max(0.1).ln());
    let share = format!("{percent} % of the packets");
    let mut draft = Draft::new(format!("about {share} {way} have been lost"), advice);
    draft.loss = Some(format!("{share} {short_way}"));
    draft
}

/// A share in steps of a tenth, such as `about 50 %`.
fn tenths(share: f64) -> String {
    format!("about {} %", (share * 10.0).round().clamp(1.0, 9.0) * 10.0)
}
