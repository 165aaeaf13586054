//! Which side of a partition has the majority of a quorum.

use crate::format::{count, list};
use crate::types::facts::quorum::{Majority, Quorum, QuorumSide};

pub(super) fn majorities(listed: &[Quorum], more: usize) -> String {
    let mut sentences: Vec<_> = listed.iter().map(majority).collect();
    if more > 0 {
        sentences.push(format!("This leaves out {}", count(more, "more quorum")));
    }
    sentences.join(". ")
}

fn majority(quorum: &Quorum) -> String {
    let name = &quorum.name;
    let of_all = format!("of {}", count(quorum.size, "member"));
    match &quorum.majority {
        Majority::NotSeparated => format!("All members of {name} are on the same side"),
        Majority::Held(side) => {
            let members = side.members;
            format!("The {name} majority is on {} ({members} {of_all})", side_name(side))
        }
        Majority::ReachedByBoth => format!("Both sides can still reach a majority of {name}"),
        Majority::Reached(side) => format!(
            "A majority of {name} is still reachable from {} ({} {of_all})",
            side_name(side),
            side.members
        ),
        Majority::Possible(side) => format!(
            "Only {} can have the {name} majority ({} {of_all}), but this node can't confirm it",
            side_name(side),
            side.members
        ),
        Majority::Lost { members: [one, other] } => {
            format!("Neither side has a majority of {name} ({one} and {other} {of_all})")
        }
        Majority::Unknown { members: [one, other], unknown } => format!(
            "Neither side is known to have a majority of {name} ({one} and {other} {of_all}; no \
             data from {})",
            list(unknown)
        ),
    }
}

fn side_name(side: &QuorumSide) -> String {
    match &side.label {
        Some(label) => format!("the {} side", crate::format::label(label)),
        None => format!("the side with {}", list(&side.nodes)),
    }
}
