//! The link or router that loses packets, or why none is named.

use super::sentence::{Clause, Draft};
use crate::format::{capitalized, list, rounded_percent};
use crate::types::facts::links::{LossSearch, LossyPart, Part, Unplaced};

pub(super) fn add(search: &LossSearch, draft: &mut Draft) {
    let sentence = match search {
        LossSearch::Found(LossyPart { part, loss, passing, flows, .. }) => {
            let found = format!("{} loses about {}", name(part), rounded_percent(percent(*loss)));
            draft.replace_advice(Clause::Found(found.clone()));
            draft.evidence.push(format!(
                "of {flows} connections with fixed ports, {passing} were traced through this part, and it explains the losses of all"
            ));
            capitalized(found)
        }
        LossSearch::Unplaced(why) => format!("No lossy link or router is named: {}", reason(why)),
    };
    draft.loss_search = Some(sentence + ".");
}

fn name(part: &Part) -> String {
    let addresses = list(part.addresses());
    match part {
        Part::Link([one, other]) => format!("the link between {one} and {other}"),
        Part::Router(_) => format!("the router at {addresses}"),
        Part::Gateway(_) => format!("the router at {addresses} (or all its links)"),
        Part::Stretch { routers, has_hosts } => {
            let routers: Vec<_> = routers.iter().map(ToString::to_string).collect();
            let hosts = if *has_hosts { ", or the link to its hosts," } else { "" };
            format!("a link or router on the stretch {}{hosts}", routers.join(" - "))
        }
    }
}

/// Larger losses are rounded to 5%.
fn percent(loss: f64) -> f64 {
    let step = if loss < 0.2 { 1.0 } else { 5.0 };
    (loss * 100.0 / step).round().max(1.0) * step
}

fn reason(why: &Unplaced) -> String {
    let text = match why {
        Unplaced::Waiting => "the search of a newer incident comes first. Each takes four minutes",
        Unplaced::TooFewFlows => {
            "too few connections are traced. That takes a minute, and earlier releases and bots with --routes off trace none"
        }
        Unplaced::ChangingRoutes => {
            "the same ports take different routes, as behind a NAT or with balancing by packet"
        }
        Unplaced::NoRouters => {
            "the traces show no link between routers, as in a switched network or a tunnel"
        }
        Unplaced::NoWayBack => {
            "only one side can connect, as behind a NAT or a firewall, so the way back is not known"
        }
        Unplaced::SilentRouters => {
            "the lossy connections pass routers that do not answer traces, or that a tunnel hides"
        }
        Unplaced::OwnNetwork => {
            "all paths of the hosts lose packets, so it may be their own cable, port or switch"
        }
        Unplaced::NoDifference => "so far, no route loses clearly more than the others",
        Unplaced::NoSinglePart => {
            "no single one explains all losses. There may be several, or a LAG or tunnel hides it"
        }
        Unplaced::Undecided(parts) => {
            let names: Vec<_> = parts.iter().map(name).collect();
            return format!("so far, it may be {}", names.join(", or "));
        }
    };
    text.to_owned()
}
