//! At which router the failing paths of an incident end.

use super::sentence::{Clause, Draft};
use crate::format::{inflect, list};
use crate::types::facts::route::{Agreement, FaultyRoute, Onward, RouteEnd};

pub(super) fn add(route: &FaultyRoute, draft: &mut Draft) {
    match route {
        FaultyRoute::From { label, sources, end, traces, is_culprit } => {
            let sources = label.as_deref().map_or_else(|| list(sources), crate::format::label);
            draft.evidence.push(format!("from {sources}, {}", evidence(end, *traces)));
            if *is_culprit {
                draft.prepend(Clause::Found(format!("packets from {sources} {}", fate(end))));
            }
        }
        FaultyRoute::Avoided { routers, traces, working } => {
            let routers = list(routers);
            draft.prepend(Clause::Found(format!("all working paths avoid {routers}")));
            draft.evidence.push(format!(
                "{} previously went on to {routers}, and the {working} working ones don't",
                paths(*traces)
            ));
        }
    }
}

/// Describes where the packets go, such as `stop after 10.4.0.1`.
fn fate(end: &RouteEnd) -> String {
    match end {
        RouteEnd::Rejected(routers) => format!("are rejected by {}", list(routers)),
        RouteEnd::Silent { router, is_next_silent: false, .. } => format!("stop after {router}"),
        RouteEnd::Silent { router, is_next_silent: true, .. } => {
            format!("stop after {router} or after the next router, which doesn't respond")
        }
    }
}

fn evidence(end: &RouteEnd, traces: Agreement) -> String {
    let paths = paths(traces);
    match end {
        RouteEnd::Rejected(routers) => {
            format!("{} {} {paths}", list(routers), inflect(routers.len(), "rejects", "reject"))
        }
        RouteEnd::Silent { onward, .. } => format!("{paths} {}{}", fate(end), onward_text(onward)),
    }
}

fn onward_text(onward: &Onward) -> String {
    match onward {
        Onward::Unknown => String::new(),
        Onward::Working(routers) => format!(", while working paths go on to {}", list(routers)),
        Onward::Avoided { routers, working: 0 | 1 } => {
            format!(", and previously went on to {}", list(routers))
        }
        Onward::Avoided { routers, working } => {
            format!(
                ", and the {working} working ones avoid {}, which used to be the next hop",
                list(routers)
            )
        }
    }
}

/// Such as `all 14 traced failing paths`.
fn paths(Agreement { agreeing, failing }: Agreement) -> String {
    if agreeing == failing && failing == 2 {
        "both traced failing paths".to_owned()
    } else if agreeing == failing {
        format!("all {failing} traced failing paths")
    } else {
        format!("{agreeing} of {failing} traced failing paths")
    }
}
