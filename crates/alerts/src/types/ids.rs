//! The ids of alerts that don't take the id of an incident.
//!
//! Receivers know an alert by its id, and bots of all releases must choose the same one. So the texts
//! in this file are protocol, and must not be reworded.

use canary_core::{NodeName, stable_hash};
use canary_insight::Id;

/// Shared by all bots that are cut off from most nodes. A bot that was cut off earlier may still hold
/// the id of its own partition, so the id depends on the hosts that were `lost_before`, sorted.
pub(crate) fn partition(lost_before: &[NodeName]) -> Id {
    let mut text = "cut off from most nodes".to_owned();
    for name in lost_before {
        text += &format!(" {name}");
    }
    hash(&text)
}

/// The same for a partition that flaps. Its notification doesn't wait, so under the shared id it would
/// hide that of a larger side. Each side counts its own outages, so a lone bot may be far ahead of a
/// side with several, and needs a different id.
pub(crate) fn flapping_partition(shared: Id, is_alone: bool) -> Id {
    let sender = if is_alone { "one" } else { "several" };
    hash(&format!("series of {shared} from {sender}"))
}

/// Leaves the id of an incident to the larger side of a partition, which can't learn that it's open.
pub(crate) fn from_smaller_side(incident: Id) -> Id {
    hash(&format!("{incident} from a smaller side"))
}

/// The same for a bot that's alone. Several bots that still hear each other may be a smaller side too.
pub(crate) fn from_lone_bot(incident: Id) -> Id {
    hash(&format!("{incident} from a lone bot"))
}

/// The late report about failures that recovered while their page waited.
pub(crate) fn missed_failures() -> Id {
    hash("recovered before its page")
}

/// The id of every reminder, which belongs to no alert.
pub(crate) fn reminder() -> Id {
    hash("reminder")
}

/// The id to use if this one belongs to an open alert.
pub(crate) fn next_after(id: Id) -> Id {
    Id(stable_hash(id.0.to_le_bytes().into_iter()))
}

fn hash(text: &str) -> Id {
    Id(stable_hash(text.bytes()))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    /// Don't update these values: bots of different releases would page twice for one fault.
    #[test]
    fn alert_ids_never_change() {
        let lost = ["a1", "a2"].map(|name| name.parse().unwrap());
        for (id, expected) in [
            (partition(&[]), 0xb478_10d4_1ec5_538a),
            (partition(&lost), 0xbd87_40e9_d153_f570),
            (flapping_partition(Id(7), true), 0xf2f0_647b_afe0_e34a),
            (flapping_partition(Id(7), false), 0x289e_8aac_a196_09c9),
            (from_smaller_side(Id(7)), 0x7253_e33c_0213_b644),
            (missed_failures(), 0x598c_aaa1_8f54_fce6),
            (next_after(Id(7)), 0x0bb6_08e9_b1f6_0d99),
        ] {
            assert_eq!(id, Id(expected));
        }
    }
}
