//! Which side of a cut has the majority of a quorum.

use crate::format::{count, list};
use crate::types::facts::quorum::{Majority, Quorum, QuorumSide};

pub(super) fn majorities(listed: &[Quorum], more: usize) -> String {
    let mut parts: Vec<_> = listed.iter().map(majority).collect();
    if more > 0 {
        parts.push(format!("{} not listed", count(more, "more quorum")));
    }
    parts.join("; ")
}

fn majority(quorum: &Quorum) -> String {
    let name = &quorum.name;
    let of_all = format!("of {}", count(quorum.size, "member"));
    match &quorum.majority {
        Majority::NotSeparated => format!("the cut separates no members of {name}"),
        Majority::Held(side) => {
            format!("{} has the majority of {name} ({} {of_all})", side_name(side), side.members)
        }
        Majority::ReachedByBoth => format!("both sides still reach a majority of {name}"),
        Majority::Reached(side) => format!(
            "{} still reaches a majority of {name} ({} {of_all})",
            side_name(side),
            side.members
        ),
        Majority::Possible(side) => format!(
            "only {} can have the majority of {name} ({} {of_all}), and it is not known from here \
             whether it does",
            side_name(side),
            side.members
        ),
        Majority::Lost { members: [one, other] } => {
            format!("no side has the majority of {name} ({one} and {other} {of_all})")
        }
        Majority::Unknown { members: [one, other], unknown } => format!(
            "no side is known to have the majority of {name} ({one} and {other} {of_all}; \
             unknown: {})",
            list(unknown)
        ),
    }
}

fn side_name(side: &QuorumSide) -> String {
    side.label.clone().unwrap_or_else(|| format!("the side of {}", list(&side.nodes)))
}
